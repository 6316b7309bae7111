package key

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

var (
	// gateOverlap waits for the overlap of the previous rotation to end.
	gateOverlap = wait.Gate{Name: "OverlapEnded", Patience: wait.Measured, Reason: v1beta1.ReasonRotationPending}
	// gateReleased waits for another GarageKey to give up a key.
	gateReleased = wait.Gate{Name: "KeyReleased", Patience: resource.Patience, Reason: v1beta1.ReasonKeyConflict}
	// gateHandover waits for the user's consent to take a key from an installation with another owner ID.
	gateHandover = wait.Gate{Name: "KeyHandover", Reason: v1beta1.ReasonKeyConflict}
)

// ensureKey creates, imports or rotates the key, and journals the access that later steps grant.
func (s *syncer) ensureKey(ctx context.Context) error {
	status := &s.key.Status
	revision := s.key.Spec.Rotation.Revision
	replaced := policy.RotationLoss(s.key)
	switch {
	case s.key.Spec.ImportKey != nil:
		if err := s.importKey(ctx); err != nil {
			return err
		}
	case !hasKeyID(s.key):
		status.RotationRevision = revision
		if err := s.restoreKey(ctx); err != nil {
			return err
		}
		status.AccessKeyID = cmp.Or(s.observed.ID, managed.NewKeyID())
	case len(replaced) == 0 && !policy.IsHalfDeleted(s.key, s.observed): // the current key stays
	case status.PreviousKey != nil:
		previous := status.PreviousKey.AccessKeyID
		overlap := gateOverlap.Closedf("The rotation is waiting for the overlap of key %s to end.", previous)
		if end, started := policy.OverlapEnd(s.key); started {
			overlap = overlap.Until(end)
		}
		endNow := wait.EditSpec("To end it now, set spec.rotation.overlap to 0s").
			Discarding(loss.Whole("key", previous))
		s.declared.note(resource.Blocked(overlap).With(endNow))
	default:
		s.Events.Discard(s.key, nil, rotationCause, replaced)
		if len(replaced) == 0 {
			s.Events.Warning(s.key, nil, "KeyReplaced", "Replace",
				"Key "+status.AccessKeyID+" was revoked by an earlier deletion or rotation, and gets new credentials")
		}
		status.PreviousKey = &v1beta1.PreviousKey{AccessKeyID: status.AccessKeyID}
		status.AccessKeyID = managed.NewKeyID()
		status.RotationRevision = revision
		status.ExpiresAt = nil
		s.observed = adminapi.Key{}
	}

	journal := s.declared.journal(s.key)
	status.SharedBucketIDs = s.sharedBuckets(ctx, journal)
	status.OwnerUID = s.Holder()
	status.ManagedGrants = journal
	status.ManagedCreateBucket = s.key.Spec.Permissions.CreateBucket
	if err := s.SaveStatus(ctx); err != nil {
		return err
	}
	if err := s.ClearReclaim(ctx); err != nil {
		return err
	}
	if s.keyExists() {
		return nil
	}
	return s.generateKey(ctx)
}

// generateKey creates the journalled key. If the cluster lost it, the credentials in the Secret become valid again. If
// an administrator deleted it, Garage refuses the ID and the key gets new credentials.
func (s *syncer) generateKey(ctx context.Context) error {
	id := s.key.Status.AccessKeyID
	secret := cmp.Or(s.storedSecretKey(), managed.NewSecretKey())
	err := s.createKey(ctx, id, secret)
	wasDeleted := err == nil && !s.keyExists()
	if !wasDeleted {
		_, foreign := s.verdict(ctx, s.observed) // the key may have existed
		return cmp.Or(err, foreign)
	}

	s.key.Status.AccessKeyID = managed.NewKeyID()
	if err := s.SaveStatus(ctx); err != nil {
		return err
	}
	s.Events.Warning(s.key, nil, "KeyReplaced", "Replace", "Key "+id+" was deleted in Garage and gets new credentials")
	return s.createKey(ctx, s.key.Status.AccessKeyID, managed.NewSecretKey())
}

// createKey imports the credentials into Garage, or reads the key that already has the ID. It leaves s.observed zero if
// the ID belongs to a deleted key.
func (s *syncer) createKey(ctx context.Context, id, secret string) error {
	if adminapi.IsMarkerKey(id) {
		return s.rejectCredentials("the access key ID is reserved for the operator")
	}

	var created adminapi.Key
	err := s.withinKeyLimit(ctx, id, func() (err error) {
		created, err = s.Garage.ImportKey(ctx, id, secret, s.name(neverChecked))
		s.Inventory.NoteMarked(s.Identity(), err)
		return err
	})
	if errors.Is(err, adminapi.ErrKeyExists) {
		return s.refresh(ctx, id)
	}
	if err != nil {
		return err
	}

	created.Secret = secret
	s.observed = created
	s.isFresh = true
	s.Emit("KeyCreated", "Created key %s", id)
	return nil
}

func (s *syncer) importKey(ctx context.Context) error {
	if s.keyExists() {
		return nil
	}

	id, secret, err := s.readImport(ctx)
	if err != nil {
		return err
	}
	if err := s.claimKey(ctx, id, secret); err != nil {
		return err
	}
	if !s.keyExists() {
		return resource.Stalled(v1beta1.ReasonKeyConflict, "Key %s was deleted, and Garage never accepts its ID again.", id).
			With(s.editImport("Import a different key, or remove spec.importKey"))
	}

	s.key.Status.AccessKeyID = id
	return nil
}

// restoreKey keeps the credentials in a restored Secret whose key has no marker, or is missing from Garage.
func (s *syncer) restoreKey(ctx context.Context) error {
	id, secret := s.storedCredentials()
	if secret == "" {
		return nil
	}
	replace := wait.Do("To replace the credentials in Secret "+s.secret.Name+" instead, delete it",
		wait.Kubectl("delete", s.secret)...).Discarding(loss.Whole("Secret", s.secret.Name))
	return resource.WithRemedies(s.claimKey(ctx, id, secret), replace)
}

var (
	keyIDCharacters = regexp.MustCompile(`^[-._a-zA-Z0-9]*$`)
	garageKeyID     = regexp.MustCompile(`^GK[0-9a-f]{24}$`)
)

// The lengths of an access key ID that Garage and the status accept.
const (
	minKeyIDLength = 8
	maxKeyIDLength = 128
)

// whyUnusable returns what is wrong with credentials, without quoting them, or "". The ID is published, so a value that
// may be or contain the secret key is not used.
func whyUnusable(id, secret string) string {
	switch {
	case id == secret:
		return "the access key ID and the secret key are equal"
	case garageKeyID.MatchString(secret):
		return "the secret key looks like an access key ID, so the two may be swapped"
	case strings.Contains(id, secret):
		return "the access key ID contains the secret key"
	case len(id) < minKeyIDLength:
		return fmt.Sprintf("the access key ID is shorter than the %d characters that Garage requires", minKeyIDLength)
	case len(id) > maxKeyIDLength:
		return fmt.Sprintf("the access key ID is longer than %d characters", maxKeyIDLength)
	case !keyIDCharacters.MatchString(id):
		return "the access key ID has a character other than letters, digits, hyphens, dots and underscores"
	}
	return ""
}

// checkClaimable returns a Problem if the credentials are unusable, or another GarageKey manages their key.
func (s *syncer) checkClaimable(ctx context.Context, id, secret string) error {
	if cause := whyUnusable(id, secret); cause != "" {
		return s.rejectCredentials(cause)
	}
	return s.checkUnmanaged(ctx, id)
}

// claimKey creates a key with the user's credentials, or proves that the GarageKey may manage the existing one. It
// leaves s.observed zero if the ID belongs to a deleted key.
func (s *syncer) claimKey(ctx context.Context, id, secret string) error {
	if err := s.checkClaimable(ctx, id, secret); err != nil {
		return err
	}

	err := s.createKey(ctx, id, secret)
	if errors.Is(err, adminapi.ErrInvalidRequest) {
		return s.rejectCredentials(err.Error())
	}
	if err != nil {
		return err
	}
	if !s.keyExists() {
		return nil
	}

	hasOwnMarker := s.observed.Name == s.name(marker.OfKey(s.observed).Checked)
	if hasOwnMarker {
		return nil
	}
	return s.claimExisting(ctx, secret)
}

// claimExisting proves that the GarageKey may manage the observed key, whose secret key it claims to know.
func (s *syncer) claimExisting(ctx context.Context, secret string) error {
	id := s.observed.ID
	imports := s.key.Spec.ImportKey != nil
	marked := marker.OfKey(s.observed)
	_, suspended := policy.SuspensionOf(s.observed)
	isOwn := marked.Identity == s.Identity()
	switch {
	case !imports && (suspended || marked.Imported): // a deletion or rotation would destroy the user's credentials
		s.observed = adminapi.Key{}
		return nil
	case isOwn && s.observed.Secret == secret:
		return s.takeBack(ctx, id)
	case !imports && !isOwn && !marked.IsZero():
		return resource.Stalled(v1beta1.ReasonKeyConflict, "Key %s belongs to another GarageKey.", id)
	}
	if err := s.authorizeExisting(ctx, secret); err != nil {
		return err
	}
	if marked.IsZero() {
		return nil
	}
	return s.takeOver(ctx)
}

// takeOver imports the observed key from another GarageKey. Permissions that were retained, or that another
// installation declared, stay like those that an administrator granted. The others join the journal to be revoked.
func (s *syncer) takeOver(ctx context.Context) error {
	label, earlier := marker.SplitKey(s.observed.Name)
	marked := marker.Key{
		Identity:   s.Identity(),
		Holder:     s.Holder(),
		Cluster:    s.ClusterID,
		Imported:   true,
		Disabled:   earlier.Disabled,
		Expiration: earlier.Expiration,
	}

	if !earlier.Retained && earlier.Identity.ID == marked.Identity.ID {
		marked.Grants = earlier.Grants
		marked.CreateBucket = earlier.CreateBucket
	}
	if err := s.rename(ctx, s.observed.ID, marked.Name(label)); err != nil {
		return err
	}
	return s.takeBack(ctx, s.observed.ID)
}

// authorizeExisting returns a Problem unless the GarageKey has the grant, the secret key and any consent that importing
// the observed key needs.
func (s *syncer) authorizeExisting(ctx context.Context, secret string) error {
	id := s.observed.ID
	marked := marker.OfKey(s.observed)

	// Knowing the secret is not enough for a tenant, who could otherwise revive an expired key and its permissions.
	if !policy.MayResume(s.observed, s.key.Namespace) {
		if err := s.AuthorizeUnmanaged(ctx, v1beta1.KindGarageKey, id); err != nil {
			return err
		}
	}
	if s.observed.Secret != secret {
		return resource.Stalled(v1beta1.ReasonKeyConflict, "Key %s already exists with a different secret key.", id).
			With(wait.Do("Correct the credentials to import"))
	}

	if err := s.CheckSite("key "+id, marked.Cluster); err != nil {
		return err
	}
	if !marked.IsZero() && marked.Identity.ID != s.Identity().ID {
		return s.CheckHandover(gateHandover, "key "+id, marked.Holder)
	}
	return nil
}

func (s *syncer) rejectCredentials(cause string) error {
	spec := s.key.Spec.ImportKey
	if spec != nil && spec.SecretRef == nil {
		return resource.Stalled(v1beta1.ReasonInvalidSpec, "spec.importKey is invalid: %s.", cause).
			With(s.editImport("Correct spec.importKey, or remove it to get generated credentials"))
	}

	problem := s.invalidSecret("The credentials are invalid: %s.", cause)
	if spec == nil {
		return problem
	}
	return problem.With(s.editImport("Otherwise, remove spec.importKey to get generated credentials"))
}

// invalidSecret returns the problem of a Secret whose contents only the user can correct. Secrets are not watched.
func (e editor) invalidSecret(format string, args ...any) *resource.Problem {
	return resource.Stalled(v1beta1.ReasonSecretNotReady, format, args...).With(wait.Do("Correct the Secret")).
		After(e.RetryPeriod)
}

// editImport returns a remedy that changes spec.importKey, which the API server accepts only until the key exists.
func (e editor) editImport(text string) wait.Remedy {
	if hasKeyID(e.key) {
		return wait.Do("To import other credentials, create another GarageKey")
	}
	return wait.EditSpec(text)
}

func (s *syncer) checkUnmanaged(ctx context.Context, id string) error {
	var managers v1beta1.GarageKeyList
	if err := s.Client.List(ctx, &managers, managed.WithKeyID(id)); err != nil {
		return fmt.Errorf("listing GarageKeys: %w", err)
	}

	for _, other := range managers.Items {
		if other.UID != s.key.UID && s.InCluster(ctx, &other, other.Spec.ClusterRef) {
			manager := "A GarageKey in another namespace" // its name is not this team's to know
			if other.Namespace == s.key.Namespace || !s.IsTenant() {
				manager = "GarageKey " + client.ObjectKeyFromObject(&other).String()
			}
			return resource.Blocked(gateReleased.Closedf("%s already manages key %s.", manager, id)).
				With(s.editImport("Import a different key, or remove spec.importKey"))
		}
	}
	return nil
}

func (e editor) readImport(ctx context.Context) (id, secret string, err error) {
	spec := e.key.Spec.ImportKey
	if spec.SecretRef == nil {
		return spec.AccessKeyID, spec.SecretAccessKey, nil
	}
	if managed.Locate(e.key, *spec.SecretRef).Namespace != e.key.Namespace {
		return "", "", resource.Stalled(v1beta1.ReasonInvalidSpec,
			"spec.importKey.secretRef must be in the GarageKey's namespace.").
			With(e.editImport("Copy the Secret, and remove spec.importKey.secretRef.namespace"))
	}

	source, err := e.ReadSecret(ctx, spec.SecretRef.Name)
	if err != nil {
		return "", "", err
	}

	if source.UID == "" {
		return "", "", resource.Waiting(v1beta1.ReasonSecretNotReady, "Secret %s does not exist.", source.Name).
			With(wait.Do("Create it"), e.editImport("Otherwise, correct spec.importKey.secretRef"))
	}

	id, idErr := e.readValue(source, cmp.Or(spec.AccessKeyIDKey, defaultIDKey), "spec.importKey.accessKeyIdKey")
	secret, secretErr := e.readValue(source, cmp.Or(spec.SecretAccessKeyKey, defaultSecretKey),
		"spec.importKey.secretAccessKeyKey")
	if err := cmp.Or(idErr, secretErr); err != nil {
		return "", "", err
	}
	return id, secret, nil
}

// readValue returns one value of the Secret to import. field selects its data key.
func (e editor) readValue(source *corev1.Secret, key, field string) (string, error) {
	data, exists := source.Data[key]
	value := strings.TrimSpace(string(data))
	switch {
	case !exists:
		present := cmp.Or(msgfmt.Names(slices.Sorted(maps.Keys(source.Data))), "none")
		return "", e.invalidSecret("Secret %s has no key %s. It has: %s.", source.Name, key, present).
			With(e.editImport("Otherwise, set " + field + " to one of its keys"))
	case value == "":
		return "", e.invalidSecret("Key %s of Secret %s is empty.", key, source.Name)
	}
	return value, nil
}
