package key

import (
	"context"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
)

const rotationCause = "spec.rotation.revision changed"

// Preview returns what applying the GarageKey would discard.
func Preview(key *v1beta1.GarageKey) (steps preview.Steps) {
	steps.Discard(rotationCause, policy.RotationLoss(key))
	return steps
}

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
	if err != nil {
		return adminapi.IgnoreNotFound(adminapi.IgnoreTooLarge(err))
	}
	if previous.Permissions.CreateBucket && !s.observed.Permissions.CreateBucket {
		if _, err := s.Garage.UpdateKey(ctx, s.observed.ID, adminapi.KeyUpdate{Allow: previous.Permissions}); err != nil {
			return err
		}
		s.observed.Permissions = previous.Permissions
	}
	// A client with the previous key could otherwise create buckets faster than they are copied.
	const many = 100
	if previous.Permissions.CreateBucket && len(policy.Inherited(s.key, accessOf(previous), accessOf(s.observed))) > many {
		if _, err := s.Garage.UpdateKey(ctx, previous.ID, adminapi.KeyUpdate{Deny: previous.Permissions}); err != nil {
			return err
		}
	}
	return s.inherit(ctx, previous)
}

// inherit ignores an alias that the current key already uses for another bucket. deleteKey then names that bucket.
func (s *syncer) inherit(ctx context.Context, previous adminapi.Key) error {
	if s.observed.ID == "" {
		return nil
	}
	for _, entry := range policy.Inherited(s.key, accessOf(previous), accessOf(s.observed)).List() {
		if err := s.add(ctx, entry); adminapi.IgnoreNotFound(err) != nil && !isRejected(err) {
			return err
		}
	}
	return nil
}

// startOverlap must run after the Secret has the current key.
func (s *syncer) startOverlap(ctx context.Context) error {
	previous := s.key.Status.PreviousKey
	if previous == nil || previous.ReplacedAt != nil {
		return nil
	}
	previous.ReplacedAt = managed.Timestamp(s.Clock.Now())
	if err := s.SaveStatus(ctx); err != nil {
		return err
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
		if err == nil {
			err = s.inherit(ctx, previous)
		}
		if err == nil {
			err = s.deleteKey(ctx, previous, accessOf(s.observed))
		}
		if err == nil {
			s.key.Status.PreviousKey = nil
		}
		return err
	}
	previous, err := s.Garage.GetKey(ctx, id)
	if adminapi.IgnoreTooLarge(err) == nil && (previous.Expiration.IsZero() || previous.Expiration.After(end)) {
		_, err = s.Garage.UpdateKey(ctx, id, adminapi.KeyUpdate{Expiration: end.UTC()})
	}
	if err != nil {
		return adminapi.IgnoreNotFound(adminapi.IgnoreTooLarge(err))
	}
	return s.inherit(ctx, previous)
}
