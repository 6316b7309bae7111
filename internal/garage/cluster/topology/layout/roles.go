package layout

import "github.com/holdfast-dev/holdfast/internal/garage/adminapi"

// MayHave says that the node has a role by the word of one member, or that none of them shows a layout.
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

// StoringWithout is how many nodes store data by these roles, the one of that identity aside.
func StoringWithout(roles []adminapi.NodeRole, id adminapi.NodeID) int {
	storing := 0
	for _, role := range roles {
		if _, stores := role.Capacity.Storage(); stores && role.ID != id {
			storing++
		}
	}
	return storing
}
