package key

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/policy"
)

// Garage before 2.3 accepts only credentials in these formats.
func newAccessKeyID() string { return "GK" + managed.RandomHex(12) }
func newSecretKey() string   { return managed.RandomHex(32) }

// reservation is the name of an imported key until its ID is journalled.
func (s *syncer) reservation() string { return "garage-rsv-" + string(s.key.UID) }

// ensureKey creates, imports or rotates the key, and journals the access that later steps grant.
func (s *syncer) ensureKey(ctx context.Context) error {
	status := &s.key.Status
	switch revision := s.key.Spec.Rotation.Revision; {
	case s.key.Spec.ImportKey != nil:
		if err := s.importKey(ctx); err != nil {
			return err
		}
	case status.AccessKeyID == "":
		status.AccessKeyID, status.RotationRevision = newAccessKeyID(), revision
	case revision == "" || revision == status.RotationRevision:
	case status.PreviousKey != nil:
		s.block(v1beta1.ReasonRotationPending, "The rotation is waiting for the overlap of key %s to end. "+
			"To end it now, set spec.rotation.overlapSeconds to 0.", status.PreviousKey.AccessKeyID)
	default:
		status.PreviousKey = &v1beta1.PreviousKey{AccessKeyID: status.AccessKeyID}
		status.AccessKeyID, status.RotationRevision, s.observed = newAccessKeyID(), revision, adminapi.Key{}
	}
	status.ManagedGrants, status.ManagedCreateBucket = s.declared.List(), s.key.Spec.Permissions.CreateBucket
	if err := s.SaveStatus(ctx); err != nil || s.observed.ID != "" {
		return err
	}
	return s.generateKey(ctx)
}

// generateKey creates the journalled key. If the cluster lost it, the credentials in the Secret become valid again. If
// an administrator deleted it, Garage refuses the ID and the key gets new credentials.
func (s *syncer) generateKey(ctx context.Context) error {
	id := s.key.Status.AccessKeyID
	if err := s.createKey(ctx, id, cmp.Or(s.storedSecretKey(), newSecretKey()), s.name()); err != nil ||
		s.observed.ID != "" {
		return err
	}
	s.key.Status.AccessKeyID = newAccessKeyID()
	if err := s.SaveStatus(ctx); err != nil {
		return err
	}
	s.Events.Warning(s.key, nil, "KeyReplaced", "Replace", "Key "+id+" was deleted in Garage and gets new credentials")
	return s.createKey(ctx, s.key.Status.AccessKeyID, newSecretKey(), s.name())
}

// createKey leaves s.observed zero if the ID belongs to a deleted key.
func (s *syncer) createKey(ctx context.Context, id, secret, name string) error {
	created, err := s.Garage.ImportKey(ctx, id, secret, name)
	if errors.Is(err, adminapi.ErrKeyExists) {
		return s.refresh(ctx, id)
	}
	if err != nil {
		return err
	}
	created.Secret = secret
	s.observed, s.isFresh = created, true
	s.Emit("KeyCreated", "Created key %s", id)
	return nil
}

func (s *syncer) importKey(ctx context.Context) error {
	if s.observed.ID != "" {
		return nil
	}
	id, secret, err := s.readImport(ctx)
	if err != nil {
		return err
	}
	if err := s.checkUnmanaged(ctx, id); err != nil {
		return err
	}
	if err := s.createKey(ctx, id, secret, s.reservation()); err != nil {
		return err
	}
	if s.observed.ID == "" {
		return managed.Blocked(v1beta1.ReasonKeyConflict,
			"Key %s was deleted, and Garage never accepts its ID again. Import a different key.", id)
	}
	// Knowing the secret is not enough for a tenant, who could otherwise revive an expired key and its permissions.
	if s.observed.Name != s.reservation() {
		if err := s.AuthorizeUnmanaged(ctx, v1beta1.KindGarageKey, id); err != nil {
			return err
		}
	}
	if s.observed.Secret != secret {
		return managed.Blocked(v1beta1.ReasonKeyConflict,
			"Key %s already exists with a different secret key. Correct the credentials to import.", id)
	}
	s.key.Status.AccessKeyID = id
	return nil
}

func (s *syncer) checkUnmanaged(ctx context.Context, id string) error {
	var others v1beta1.GarageKeyList
	if err := s.Client.List(ctx, &others, managed.WithKeyID(id)); err != nil {
		return fmt.Errorf("listing GarageKeys: %w", err)
	}
	for _, other := range others.Items {
		if other.UID != s.key.UID && s.InCluster(ctx, &other, other.Spec.ClusterRef) {
			return managed.Blocked(v1beta1.ReasonKeyConflict,
				"Another GarageKey already manages key %s. Import a different key.", id)
		}
	}
	return nil
}

func (s *syncer) readImport(ctx context.Context) (id, secret string, err error) {
	spec := s.key.Spec.ImportKey
	if spec.SecretRef == nil {
		return spec.AccessKeyID, spec.SecretAccessKey, nil
	}
	if managed.Locate(s.key, *spec.SecretRef).Namespace != s.key.Namespace {
		return "", "", managed.Blocked(v1beta1.ReasonInvalidSpec,
			"spec.importKey.secretRef must be in the GarageKey's namespace. Copy the Secret and recreate the GarageKey.")
	}
	source, err := s.ReadSecret(ctx, spec.SecretRef.Name)
	if err != nil {
		return "", "", err
	}
	idKey, secretKey := cmp.Or(spec.AccessKeyIDKey, defaultIDKey), cmp.Or(spec.SecretAccessKeyKey, defaultSecretKey)
	id, secret = strings.TrimSpace(string(source.Data[idKey])), strings.TrimSpace(string(source.Data[secretKey]))
	if id == "" || secret == "" || id == secret { // the ID is published in the status
		return "", "", managed.Blocked(v1beta1.ReasonSecretNotReady,
			"Waiting for Secret %s with different values in the keys %s and %s.", source.Name, idKey, secretKey)
	}
	return id, secret, nil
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
// ends on time even if the operator is down.
func (s *syncer) retirePrevious(ctx context.Context) error {
	end, started := policy.OverlapEnd(s.key)
	if !started {
		return nil
	}
	id := s.key.Status.PreviousKey.AccessKeyID
	if !end.After(s.Clock.Now()) {
		err := s.deleteKey(ctx, id)
		if err == nil {
			s.key.Status.PreviousKey = nil
		}
		return err
	}
	if !s.isFresh {
		return nil
	}
	previous, err := s.Garage.GetKey(ctx, id)
	if err == nil && (previous.Expiration.IsZero() || previous.Expiration.After(end)) {
		_, err = s.Garage.UpdateKey(ctx, id, adminapi.KeyUpdate{Expiration: end.UTC()})
	}
	return adminapi.IgnoreNotFound(err)
}
