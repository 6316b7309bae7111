package policy

import (
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
)

// Limits are the lowest limits of a tenant's grants. nil means unlimited.
type Limits struct {
	Buckets, Keys *int64
	Quotas        adminapi.Quotas
}

// With returns the limits after one more grant.
func (l Limits) With(grant v1beta1.GrantLimits) Limits {
	return Limits{
		Buckets: lower(l.Buckets, grant.MaxBuckets), Keys: lower(l.Keys, grant.MaxKeys),
		Quotas: l.Cap(Quotas(grant.BucketQuotas)),
	}
}

// Cap returns the quotas that a bucket gets if it asks for the given ones.
func (l Limits) Cap(wanted adminapi.Quotas) adminapi.Quotas {
	return adminapi.Quotas{
		MaxSize: lower(wanted.MaxSize, l.Quotas.MaxSize), MaxObjects: lower(wanted.MaxObjects, l.Quotas.MaxObjects),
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
