package policy

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
)

// RotationLoss returns the credentials that the spec asks to replace, if any.
func RotationLoss(key *v1beta1.GarageKey) loss.Loss {
	revision := key.Spec.Rotation.Revision
	if key.Status.AccessKeyID == "" || revision == "" || revision == key.Status.RotationRevision {
		return nil
	}
	return loss.Loss{loss.Whole("key", key.Status.AccessKeyID)}
}

// LongAgo is an expiry that has passed on every node, whatever its clock.
var LongAgo = time.Unix(1, 0).UTC()

// IsHalfDeleted reports whether the deletion of an earlier GarageKey expired the key, and got no further.
func IsHalfDeleted(resource *v1beta1.GarageKey, key adminapi.Key) bool {
	marked := marker.OfKey(key)
	declared := ptr.Deref(resource.Spec.ExpiresAt, metav1.Time{})
	return !marked.IsZero() && !marked.Disabled && key.Expiration.Equal(LongAgo) && !declared.Time.Equal(LongAgo)
}

// Overdue returns the expiry to set on each key that must no longer work and may still do so. Every expiry is in the
// past, so applying it needs no grant.
func Overdue(key *v1beta1.GarageKey, now time.Time) map[string]time.Time {
	overdue := map[string]time.Time{}
	status := key.Status
	passed := func(at *metav1.Time) bool { return at != nil && !at.After(now) }
	deleted := key.DeletionTimestamp != nil && key.Spec.DeletionPolicy != v1beta1.DeletionRetain
	// The rotation itself can be blocked, for example by the Secret.
	isReplaced := key.Spec.ImportKey == nil && len(RotationLoss(key)) > 0 && overlapOf(key.Spec) == 0
	if deleted || (isReplaced && !passed(status.ExpiresAt)) {
		overdue[status.AccessKeyID] = LongAgo
	} else if passed(key.Spec.ExpiresAt) && !passed(status.ExpiresAt) {
		overdue[status.AccessKeyID] = key.Spec.ExpiresAt.UTC()
	}

	end, started := OverlapEnd(key)
	overlapIsOver := overlapOf(key.Spec) == 0 || (started && !end.After(now))
	if status.PreviousKey != nil && (deleted || overlapIsOver || passed(key.Spec.ExpiresAt)) {
		overdue[status.PreviousKey.AccessKeyID] = LongAgo
	}
	return overdue
}

// Inherited returns what a rotation must still copy from the previous key to the current one. Journalled access is
// never copied, because a grant may have been withdrawn. Once the overlap has started, only the buckets that the
// previous key names are copied, so that an administrator can revoke the current key's other permissions.
func Inherited(key *v1beta1.GarageKey, previous, current Access) Access {
	missing := previous.Without(AccessOf(key.Status.ManagedGrants...)).Without(current)
	if _, started := OverlapEnd(key); started {
		maps.DeleteFunc(missing, func(_ string, entry v1beta1.BucketAccess) bool { return len(entry.LocalAliases) == 0 })
	}
	return missing
}

// hasOnlyLocalNames reports whether only the key's own aliases name a bucket, as when the key has created it.
func hasOnlyLocalNames(bucket adminapi.KeyBucket) bool {
	return len(bucket.GlobalAliases) == 0 && len(bucket.LocalAliases) > 0
}

// RescueAliases returns a global alias for each bucket that has none, that the key names, and that its successor does
// not. The alias is the key's name for the bucket, followed by the start of the bucket's ID.
func RescueAliases(key adminapi.Key, successor Access) []adminapi.Alias {
	var aliases []adminapi.Alias
	for _, bucket := range key.Buckets {
		if hasOnlyLocalNames(bucket) && len(successor[bucket.ID].LocalAliases) == 0 {
			// An alias has at most 63 characters.
			name := fmt.Sprintf("%.46s-%.16s", slices.Min(bucket.LocalAliases), bucket.ID)
			aliases = append(aliases, adminapi.Alias{BucketID: bucket.ID, Global: name})
		}
	}
	return aliases
}

// A Suspension describes an imported key whose GarageKey was deleted. It is stored as the key's name in Garage.
type Suspension struct {
	// Namespace is the GarageKey's namespace.
	Namespace string
	// Expiration is the key's expiry before the suspension, or zero.
	Expiration time.Time
}

const suspensionPrefix = "garage-rsv-suspended "

// Name returns the key name that stores the suspension.
func (s Suspension) Name() string {
	return suspensionPrefix + s.Namespace + " " + s.Expiration.UTC().Format(time.RFC3339)
}

// SuspensionOf returns the key's suspension. It returns false if there is none.
func SuspensionOf(key adminapi.Key) (Suspension, bool) {
	rest, found := strings.CutPrefix(key.Name, suspensionPrefix)
	namespace, text, _ := strings.Cut(rest, " ")
	expiration, err := time.Parse(time.RFC3339, text)
	return Suspension{Namespace: namespace, Expiration: expiration}, found && err == nil
}

// MayResume reports whether a tenant that knows the key's secret may import it without a grant. The key must have been
// suspended in that namespace, and may have access only to the buckets that it created. Any other permission came from
// an administrator, who must agree again.
func MayResume(key adminapi.Key, namespace string) bool {
	suspension, suspended := SuspensionOf(key)
	if !suspended || suspension.Namespace != namespace {
		return false
	}
	hasGrantedAccess := slices.ContainsFunc(key.Buckets, func(bucket adminapi.KeyBucket) bool {
		return !hasOnlyLocalNames(bucket) && bucket.Permissions != adminapi.Permissions{}
	})
	return !key.Permissions.CreateBucket && !hasGrantedAccess
}

// Expiration returns the expiry that the key should have, or zero for none.
func Expiration(resource *v1beta1.GarageKey, key adminapi.Key) time.Time {
	suspension, suspended := SuspensionOf(key)
	marked := marker.OfKey(key)
	switch {
	case resource.Spec.ImportKey == nil && IsHalfDeleted(resource, key): // it is replaced instead
		return key.Expiration
	case resource.Spec.ExpiresAt != nil:
		return resource.Spec.ExpiresAt.UTC()
	case resource.Spec.NeverExpires || resource.Status.ManagedExpiry || IsHalfDeleted(resource, key):
		return time.Time{}
	case suspended:
		return suspension.Expiration
	case marked.Disabled:
		return marked.Expiration
	}
	return key.Expiration
}
