package key

import (
	"cmp"
	"context"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
)

const rotationCause = "spec.rotation.revision changed"

// maxInheritedBuckets is the number of buckets left to copy above which the previous key loses createBucket. A client
// with that key could otherwise create buckets faster than they are copied.
const maxInheritedBuckets = 100

// prepareRotation copies to the new key what the previous key has outside the spec, before the Secret changes.
func (s *syncer) prepareRotation(ctx context.Context) error {
	rotation := s.key.Status.PreviousKey
	if rotation == nil || rotation.ReplacedAt != nil {
		return nil
	}
	if err := s.endValidity(ctx); err != nil {
		return err
	}

	previous, err := s.Garage.GetKey(ctx, rotation.AccessKeyID)
	returned, unread := s.readReturned(ctx, previous)
	if err := cmp.Or(err, unread); err != nil {
		return ignoreMissingOrTooLarge(err)
	}
	if previous.Permissions.CreateBucket && !s.observed.Permissions.CreateBucket && !returned.CreateBucket {
		if _, err := s.Garage.UpdateKey(ctx, s.observed.ID, adminapi.KeyUpdate{Allow: previous.Permissions}); err != nil {
			return err
		}
		s.observed.Permissions = previous.Permissions
	}

	inherited := policy.Inherited(s.key, accessOf(previous), accessOf(s.observed))
	if previous.Permissions.CreateBucket && len(inherited) > maxInheritedBuckets {
		if _, err := s.Garage.UpdateKey(ctx, previous.ID, adminapi.KeyUpdate{Deny: previous.Permissions}); err != nil {
			return err
		}
	}
	return s.inherit(ctx, previous)
}

// inherit copies the previous key's undeclared access to the current key. It ignores an alias that the current key
// already uses for another bucket. deleteKey then names that bucket.
func (s *syncer) inherit(ctx context.Context, previous adminapi.Key) error {
	inherited := policy.Inherited(s.key, accessOf(previous), accessOf(s.observed))
	if !s.keyExists() || len(inherited) == 0 {
		return nil
	}

	returned, err := s.readReturned(ctx, previous)
	if err != nil {
		return err
	}

	withdrawn := policy.AccessOf(returned.Grants.Journal(previous)...)
	missing := inherited.Without(withdrawn)
	needsNoCheck := func(string) error { return nil }
	return s.addAll(ctx, "Copying access", missing, len(missing), needsNoCheck, func(_ string, err error) error {
		if isRejected(err) {
			return nil
		}
		return adminapi.IgnoreNotFound(err)
	})
}

// startOverlap starts the time in which both keys of a rotation work. It must run after the Secret has the current key.
func (s *syncer) startOverlap(ctx context.Context) error {
	previous := s.key.Status.PreviousKey
	if previous == nil || previous.ReplacedAt != nil {
		return nil
	}

	previous.ReplacedAt = managed.Timestamp(s.Clock.Now())
	// Without an overlap there is no time to record. A write would make each bucket report both keys first.
	if end, _ := policy.OverlapEnd(s.key); end.After(s.Clock.Now()) {
		if err := s.SaveStatus(ctx); err != nil {
			return err
		}
	}
	s.Emit("KeyRotated", "Replaced key %s with %s in Secret %s", previous.AccessKeyID, s.observed.ID, s.secret.Name)
	return s.retirePrevious(ctx)
}

// retirePrevious deletes the previous key after its overlap. Until then it sets the key's expiry, so that the overlap
// ends on time even if the operator is down, and passes on the buckets that the key creates.
func (s *syncer) retirePrevious(ctx context.Context) error {
	end, started := policy.OverlapEnd(s.key)
	if !started {
		return nil
	}

	id := s.key.Status.PreviousKey.AccessKeyID
	if !end.After(s.Clock.Now()) {
		previous, err := s.expire(ctx, id)
		if err != nil {
			return err
		}
		if err := s.inherit(ctx, previous); err != nil {
			return err
		}
		if err := s.deleteKey(ctx, previous, accessOf(s.observed)); err != nil {
			return err
		}
		s.key.Status.PreviousKey = nil
		return nil
	}

	previous, err := s.Garage.GetKey(ctx, id)
	outlivesOverlap := previous.Expiration.IsZero() || previous.Expiration.After(end)
	if adminapi.IgnoreTooLarge(err) == nil && outlivesOverlap {
		_, err = s.Garage.UpdateKey(ctx, id, adminapi.KeyUpdate{Expiration: end.UTC()})
	}
	if err != nil {
		return ignoreMissingOrTooLarge(err)
	}
	return s.inherit(ctx, previous)
}
