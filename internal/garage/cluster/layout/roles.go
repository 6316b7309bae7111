package layout

import "github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"

// MayHave reports whether the node may have a role: one of the reported layouts contains it, or none was reported.
func MayHave(shown []adminapi.Layout, id adminapi.NodeID) bool {
	none := true
	for _, one := range shown {
		if adminapi.HasRole(one.Roles, id) {
			return true
		}
		none = none && one.Version == 0
	}
	return none
}

// StorageNodes counts the storage roles.
func StorageNodes(roles []adminapi.NodeRole) int {
	const noNode = ""
	return StorageNodesExcept(roles, noNode)
}

// StorageNodesExcept counts the storage roles other than that of id.
func StorageNodesExcept(roles []adminapi.NodeRole, id adminapi.NodeID) int {
	storing := 0
	for _, role := range roles {
		if _, stores := role.Capacity.Storage(); stores && role.ID != id {
			storing++
		}
	}
	return storing
}
