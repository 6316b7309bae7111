package policy

import (
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
)

// DefaultMaxKeys keeps one tenant from filling the list of keys, on which the revocation of orphaned keys depends.
const DefaultMaxKeys = 1000

// belowAnyLimit is the count that lets a key pass even a limit of zero.
const belowAnyLimit = -1

// CountKeys returns the number of keys that a GarageKey's namespace has or has left behind. It returns -1 if a key with
// the given ID would not add to them, because it is one of them or rotates the GarageKey's only key.
func CountKeys(all []adminapi.Key, own owner.Identity, id string, imports bool) (count int) {
	byName := map[string]int{}
	for _, key := range all {
		other := marker.OfKey(key).Identity
		if suspension, suspended := SuspensionOf(key); suspended {
			other = owner.Identity{ID: own.ID, Namespace: suspension.Namespace, Name: "/" + key.ID}
		}
		if other.ID != own.ID || other.Namespace != own.Namespace {
			continue
		}

		if key.ID == id {
			return belowAnyLimit
		}

		byName[other.Name]++
		if byName[other.Name] != 2 { // the second key is that of a rotation
			count++
		}
	}
	if byName[own.Name] == 1 && !imports {
		return belowAnyLimit
	}
	return count
}

// Limits are the lowest limits of a tenant's grants. nil means unlimited.
type Limits struct {
	Buckets, Keys *int64
	Quotas        adminapi.Quotas
}

// With returns the limits after one more grant.
func (l Limits) With(grant v1beta1.GrantLimits) Limits {
	return Limits{
		Buckets: lower(l.Buckets, grant.MaxBuckets),
		Keys:    lower(l.Keys, grant.MaxKeys),
		Quotas:  l.Cap(Quotas(grant.BucketQuotas)),
	}
}

// Declared returns the limits as one grant would declare them, or nil if there are none.
func (l Limits) Declared() *v1beta1.GrantLimits {
	if l == (Limits{}) {
		return nil
	}

	declared := &v1beta1.GrantLimits{MaxBuckets: l.Buckets, MaxKeys: l.Keys}
	if l.HasQuotas() {
		declared.BucketQuotas = &v1beta1.BucketQuotas{MaxObjects: l.Quotas.MaxObjects}
	}
	if size := l.Quotas.MaxSize; size != nil {
		declared.BucketQuotas.MaxSize = resource.NewQuantity(*size, resource.BinarySI)
	}
	return declared.DeepCopy()
}

// Cap returns the quotas that a bucket gets if it asks for the given ones.
func (l Limits) Cap(wanted adminapi.Quotas) adminapi.Quotas {
	return adminapi.Quotas{
		MaxSize:    lower(wanted.MaxSize, l.Quotas.MaxSize),
		MaxObjects: lower(wanted.MaxObjects, l.Quotas.MaxObjects),
	}
}

// Refuses reports whether Cap lowers a quota that is set.
func (l Limits) Refuses(wanted adminapi.Quotas) bool {
	return exceeds(wanted.MaxSize, l.Quotas.MaxSize) || exceeds(wanted.MaxObjects, l.Quotas.MaxObjects)
}

// HasQuotas reports whether every bucket needs a quota.
func (l Limits) HasQuotas() bool { return l.Quotas != adminapi.Quotas{} }

func exceeds(value, limit *int64) bool { return value != nil && limit != nil && *value > *limit }

func lower(a, b *int64) *int64 {
	if a == nil || exceeds(a, b) {
		return b
	}
	return a
}

// Quotas returns the quotas of a spec, which may be nil.
func Quotas(spec *v1beta1.BucketQuotas) adminapi.Quotas {
	if spec == nil {
		return adminapi.Quotas{}
	}
	want := adminapi.Quotas{MaxObjects: spec.MaxObjects}
	if spec.MaxSize != nil {
		want.MaxSize = new(spec.MaxSize.Value())
	}
	return want
}
