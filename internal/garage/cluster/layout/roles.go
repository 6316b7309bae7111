package layout

import (
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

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
	return lists.Count(roles, adminapi.NodeRole.Stores)
}

// StorageNodesExcept counts the storage roles other than that of id.
func StorageNodesExcept(roles []adminapi.NodeRole, id adminapi.NodeID) int {
	return lists.Count(roles, func(role adminapi.NodeRole) bool { return role.Stores() && role.ID != id })
}
