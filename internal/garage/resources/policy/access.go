package policy

import (
	"cmp"
	"maps"
	"slices"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// Access is a key's set of permissions and local aliases, by bucket ID.
type Access map[string]v1beta1.BucketAccess

// AccessOf returns the union of the entries.
func AccessOf(entries ...v1beta1.BucketAccess) Access {
	access := Access{}
	for _, entry := range entries {
		access.Add(entry.BucketID, entry.Permissions, entry.LocalAliases...)
	}
	return access
}

// Add adds permissions and local aliases on one bucket.
func (a Access) Add(bucketID string, p v1beta1.Permissions, aliases ...string) {
	if p == (v1beta1.Permissions{}) && len(aliases) == 0 {
		return
	}

	had := a[bucketID]
	all := slices.Concat(had.LocalAliases, aliases)
	a[bucketID] = v1beta1.BucketAccess{
		BucketID:     bucketID,
		Permissions:  Union(had.Permissions, p),
		LocalAliases: lists.Unique(all),
	}
}

// Union returns the permissions that a or b has.
func Union(a, b v1beta1.Permissions) v1beta1.Permissions {
	return v1beta1.Permissions{Read: a.Read || b.Read, Write: a.Write || b.Write, Owner: a.Owner || b.Owner}
}

// Without returns what a has and other lacks. The operator revokes journalled.Without(declared) and grants
// declared.Without(observed), so it never changes a permission that was never declared.
func (a Access) Without(other Access) Access {
	left := Access{}
	for id, has := range a {
		drop := other[id]
		aliases := slices.DeleteFunc(slices.Clone(has.LocalAliases), func(alias string) bool {
			return slices.Contains(drop.LocalAliases, alias)
		})
		left.Add(id, v1beta1.Permissions{
			Read:  has.Read && !drop.Read,
			Write: has.Write && !drop.Write,
			Owner: has.Owner && !drop.Owner,
		}, aliases...)
	}
	return left
}

// Permissions returns the access without its local aliases.
func (a Access) Permissions() Access {
	permissions := Access{}
	for id, entry := range a {
		permissions.Add(id, entry.Permissions)
	}
	return permissions
}

// List returns the entries, sorted by bucket ID.
func (a Access) List() []v1beta1.BucketAccess {
	return slices.SortedFunc(maps.Values(a), func(x, y v1beta1.BucketAccess) int {
		return cmp.Compare(x.BucketID, y.BucketID)
	})
}
