package managed

import (
	"context"
	"fmt"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// ForBucket returns a session in which another controller checks the limits of a GarageBucket.
func ForBucket(loop *resource.Session, locks *Inventory, target connect.Target, bucket *v1beta1.GarageBucket) *Session {
	return &Session{
		Session:  loop,
		Services: Services{Inventory: locks},
		Target:   target,
		kind:     v1beta1.KindGarageBucket,
		object:   bucket,
	}
}

// Limits returns the limits of the object's namespace in the connected cluster. A grant for buckets also binds keys,
// which could otherwise create buckets, and a grant for a GarageCluster also binds every GarageCluster whose
// connectTo.clusterRef leads there.
func (s *Session) Limits(ctx context.Context, reader client.Reader) (policy.Limits, error) {
	var limits policy.Limits
	if !s.IsTenant() {
		return limits, nil
	}

	var grants v1beta1.GarageReferenceGrantList
	namespace := s.Target.Cluster.Namespace
	if err := reader.List(ctx, &grants, client.InNamespace(namespace), client.UnsafeDisableDeepCopy); err != nil {
		return limits, fmt.Errorf("listing GarageReferenceGrants: %w", err)
	}

	for _, grant := range grants.Items {
		if grant.Spec.Limits == (v1beta1.GrantLimits{}) {
			continue
		}

		for _, name := range s.Target.Path {
			for _, kind := range []string{v1beta1.KindGarageBucket, v1beta1.KindGarageKey} {
				to := v1beta1.ObjectReference{Namespace: namespace, Name: name}
				applies, err := s.Allows(ctx, &grant, Reference(kind, s.object, v1beta2.KindGarageCluster, to))
				if err != nil {
					return limits, err
				}
				if applies {
					limits = limits.With(grant.Spec.Limits)
				}
			}
		}
	}
	return limits, nil
}

// OverLimit returns the problem of a request that the limits do not allow.
func (s *Session) OverLimit(cause, advice string) error {
	return resource.Stalled(v1beta1.ReasonGrantLimitExceeded, "%s", cause).With(wait.Do(advice),
		wait.Do("Otherwise, ask for other spec.limits in the GarageReferenceGrant of namespace "+s.Target.Cluster.Namespace),
	).After(s.RetryPeriod)
}

// WithinLimit calls create unless the namespace has reached the limit for the object's kind. count must use a list from
// Garage that was requested after the given time, so that neither a status nor a deletion hides anything.
func (s *Session) WithinLimit(limit *int64, count func(after time.Time) (int, error), create func() error) error {
	if limit == nil {
		return create()
	}

	tenant := owner.Identity{Kind: s.kind, Namespace: s.object.GetNamespace()}
	unlock := s.Inventory.TryLock(tenant.String())
	if unlock == nil {
		return resource.ErrReadAgain
	}
	defer unlock()

	started := time.Now()
	used, err := count(s.Inventory.LastMarked(tenant))
	if err == nil && int64(used) < *limit { // only a refusal may rest on an old list: a restore creates buckets too
		used, err = count(started)
	}
	if err != nil {
		return err
	}

	if int64(used) >= *limit {
		return s.OverLimit(fmt.Sprintf("This namespace has reached its limit of %d %ss, which includes what deleted ones "+
			"have retained.", *limit, s.kind), "Use an existing one")
	}
	defer s.Inventory.Invalidate(tenant)
	return create()
}
