// Package key reconciles GarageKeys and their Secrets. It applies all permissions and local aliases of a key, including
// those that GarageBuckets declare.
//
// # Crash safety
//
// A generated access key ID is journalled before the key is created, so a retry creates no second key. Garage stores
// the secret, from which the Secret is restored. An imported ID is journalled only after ownership is proved.
//
// The key's name ends with a marker that repeats the journal, and is written before access is granted. A GarageKey
// without a status finds its key by that marker, becomes its holder, and only then writes the status.
//
// A permission is journalled before it is granted, and leaves the journal after it is revoked. Revocation runs first,
// needs no grant, and decides without a request to Garage. A failed read keeps only the access that depends on it.
//
// A rotation journals both IDs. The previous key's overlap starts only after the new key has all of its access and is
// in the Secret. A key is expired before it is deleted, so it cannot create a bucket that the deletion would miss.
package key

import (
	"cmp"
	"context"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Survey returns the drift check of all keys.
func Survey(env managed.Env) managed.Survey[adminapi.Key] {
	return managed.Survey[adminapi.Key]{
		Observations: env.Keys,
		Clusters:     env.Client,
		Pool:         env.Pool,
		List:         (*adminapi.Client).ListKeysInfo,
		ID:           func(key adminapi.Key) string { return key.ID },
		Agrees:       agrees,
	}
}

// bucketChanges filters out the updates of a GarageBucket that no key depends on, such as its usage.
var bucketChanges = predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
	summary := func(b *v1beta1.GarageBucket) any {
		s := b.Status
		return [...]any{
			b.UID, b.Generation, isCreated(*b), isReleased(*b), s.BucketID, s.GlobalAlias, s.OwnerUID, s.Phase, s.WebsiteURL,
		}
	}
	return summary(e.ObjectOld.(*v1beta1.GarageBucket)) != summary(e.ObjectNew.(*v1beta1.GarageBucket))
}}

// Setup registers the reconciler with the manager.
func Setup(mgr ctrlmanager.Manager, options controller.Options, env managed.Env) error {
	if err := mgr.Add(Survey(env)); err != nil {
		return err
	}

	list := &v1beta1.GarageKeyList{}
	watches := builder.ControllerManagedBy(mgr).
		For(&v1beta1.GarageKey{}, managed.Edits).
		Watches(&v1beta1.GarageBucket{}, env.EnqueueLinked(list), builder.WithPredicates(bucketChanges)).
		Watches(&v1beta2.GarageCluster{}, env.EnqueueAll(list), managed.Moves).
		Watches(&v1beta1.GarageReferenceGrant{}, env.EnqueueAll(list), managed.SpecChanges)
	return managed.Complete(watches, options, env, managed.Kind[*v1beta1.GarageKey]{
		Kind: resource.Kind[*v1beta1.GarageKey]{
			Name:         v1beta1.KindGarageKey,
			Object:       &v1beta1.GarageKey{},
			Finalizer:    v1beta1.FinalizerKey,
			ReadyReason:  v1beta1.ReasonSynced,
			ReadyMessage: "The key and its Secret match the spec.",

			PendingAnnotation: v1beta1.AnnotationDeletionPending,
		},
		Sync:     sync,
		Finalize: finalize,
		Cluster:  func(key *v1beta1.GarageKey) v1beta1.ObjectReference { return key.Spec.ClusterRef },
		Revoke:   revocations,
	})
}

// A syncer is the state of one reconcile.
type syncer struct {
	editor
	// secret is the output Secret as it was read.
	secret *corev1.Secret
	// observed is Garage's latest report, or zero if the key does not exist.
	observed adminapi.Key
	// isFresh is false if observed is from an earlier reconcile.
	isFresh bool
	// coversCluster is true if spec.allBuckets covers every bucket of the cluster.
	coversCluster bool
	declared      declaration
	region        string
	// revokedUpTo is the next value of the marker's Checked, or neverChecked.
	revokedUpTo int64
	// checkedAt is when checkpoint last looked for withdrawn access, and isInterrupted is true if it found any.
	checkedAt     time.Time
	isInterrupted bool
}

// keyExists reports whether Garage had the key when it was last observed.
func (s *syncer) keyExists() bool { return s.observed.ID != "" }

func sync(ctx context.Context, session *managed.Session, key *v1beta1.GarageKey) error {
	for _, revoke := range revocations {
		if err := revoke(ctx, session, key); err != nil {
			return err
		}
	}

	started := time.Now()
	s := &syncer{editor: editor{Session: session, key: key}, checkedAt: started}
	denied := s.Authorize(ctx, v1beta2.KindGarageCluster, key.Spec.ClusterRef)
	if denied != nil && !hasKeyID(key) {
		return denied
	}
	if err := s.Connect(ctx, key.Spec.ClusterRef); err != nil {
		return err
	}

	steps := []func(context.Context) error{
		s.awaitQueuedBucket, s.observe, s.shortenValidity, s.resolveAccess, s.retirePrevious,
	}
	if denied == nil {
		steps = append(steps,
			s.validate,
			s.claimSecret,
			s.AddFinalizer,
			s.ensureKey,
			s.endSuspension,
			s.applyRecords,
			s.updateKey,
			s.grant,
			s.prepareRotation,
			s.checkEndpoint,
			s.writeSecret,
			s.startOverlap,
		)
	}

	for _, run := range steps {
		if err := run(ctx); err != nil {
			s.Keys.Forget(s.Target, key.Status.AccessKeyID)
			return err
		}
	}
	if s.isFresh && s.keyExists() {
		public := s.observed
		public.Secret = ""
		s.Keys.Put(s.Target, public.ID, s.version(s.observed.Secret), public, started)
	}

	s.fillStatus()
	s.reportAllBuckets(denied == nil)
	expired := s.checkExpiry()
	return cmp.Or(denied, s.declared.blocked, expired, s.checkNotHidden())
}

// awaitQueuedBucket ends the reconcile of a new GarageKey whose GarageBucket has had none yet, before it sends a
// request of its own. A key that can be reclaimed does not wait.
func (s *syncer) awaitQueuedBucket(ctx context.Context) error {
	left := queuePatience - s.Clock.Since(s.key.CreationTimestamp.Time)
	if hasKeyID(s.key) || left <= 0 || !s.declareOffline(ctx).isBucketQueued {
		return nil
	}

	all, err := s.Inventory.Keys(ctx, s.Garage, s.Inventory.LastMarked(s.Identity()))
	if err != nil {
		return adminapi.IgnoreTooLarge(err)
	}
	if len(withIdentity(all, s.Identity(), s.key.Spec)) > 0 {
		return nil
	}
	return resource.Skip(left, "the operator has not reached the key's GarageBucket yet")
}

// observe reads the Secret and the key. A cached key is used only while the Secret still has the right secret key.
func (s *syncer) observe(ctx context.Context) error {
	secret, secretErr := s.ReadSecret(ctx, secretName(s.key))
	s.secret = secret
	previousErr := s.dropForeignPrevious(ctx)
	if err := cmp.Or(secretErr, previousErr); err != nil {
		return err
	}
	if !hasOwnStatus(s.key) {
		if err := s.reclaim(ctx); err != nil {
			return err
		}
	}

	stored := s.storedSecretKey()
	reachesAll, _ := s.ReachesAllBuckets(ctx) // resolveAccess reports the error
	s.coversCluster = reachesAll && s.key.Spec.AllBuckets != nil

	// A Survey of keys would not notice a new unmanaged bucket.
	surveyed := !s.coversCluster
	if cached, ok := s.Keys.Get(s.Target, s.key.Status.AccessKeyID, s.version(stored), surveyed); ok {
		s.observed = cached
		s.observed.Secret = stored
	} else if err := s.refresh(ctx, s.key.Status.AccessKeyID); err != nil {
		return err
	}
	return s.verify(ctx)
}

// version identifies the inputs that make a cached key obsolete. A wider grant needs a new list of the buckets.
func (s *syncer) version(secretKey string) string {
	return s.Version(secretKey, strconv.FormatBool(s.coversCluster))
}

func (s *syncer) refresh(ctx context.Context, id string) (err error) {
	s.isFresh = true
	if id != "" {
		s.observed, err = s.readKey(ctx, id, s.key.Status.ManagedGrants...)
	}
	return adminapi.IgnoreNotFound(err)
}

// validate delays a new key until its buckets exist, so that a Pod that waits for the Secret can use it at once.
func (s *syncer) validate(ctx context.Context) error {
	if s.declared.failed != nil {
		return s.declared.failed
	}

	if !hasKeyID(s.key) && s.declared.blocked != nil {
		return s.declared.blocked
	}
	if _, err := s.secretData(); err != nil {
		return err
	}

	sourceErr := s.checkImportSource()
	limitErr := s.checkCreateBucket(ctx)
	return cmp.Or(sourceErr, limitErr)
}

// checkImportSource preempts the usual advice for a name conflict, which would delete the credentials to import.
func (s *syncer) checkImportSource() error {
	spec := s.key.Spec.ImportKey
	if spec == nil || spec.SecretRef == nil || spec.SecretRef.Name != s.secret.Name || hasKeyID(s.key) {
		return nil
	}
	return resource.Stalled(v1beta1.ReasonInvalidSpec,
		"The GarageKey would overwrite Secret %s, from which it imports the key.", s.secret.Name).
		With(wait.EditSpec("Set spec.secretTemplate.name to another name"))
}

// pendingUpdate returns the settings and the marker that differ from Garage's.
func (s *syncer) pendingUpdate() (update adminapi.KeyUpdate) {
	marked := marker.OfKey(s.observed)
	wanted := s.key.Spec.Permissions.CreateBucket
	granted := s.observed.Permissions.CreateBucket
	update.Allow.CreateBucket = wanted && !granted
	update.Deny.CreateBucket = !wanted && granted && marked.CreateBucket // a rollback has brought it back

	if name := s.name(max(s.revokedUpTo, marked.Checked)); s.observed.Name != name {
		update.Name = name
	}
	if expiration := policy.Expiration(s.key, s.observed); expiration.Unix() != s.observed.Expiration.Unix() {
		update.Expiration = expiration
		update.NeverExpires = expiration.IsZero()
	}
	return update
}

func (s *syncer) updateKey(ctx context.Context) error {
	update := s.pendingUpdate()
	expiration := policy.Expiration(s.key, s.observed)

	// The revocations trust status.expiresAt, so the key must never outlive it, even if a later step fails.
	if at := s.key.Status.ExpiresAt; at != nil && (expiration.IsZero() || expiration.Unix() > at.Unix()) {
		s.key.Status.ExpiresAt = nil
		if err := s.SaveStatus(ctx); err != nil {
			return err
		}
	}
	if update != (adminapi.KeyUpdate{}) {
		updated, err := s.Garage.UpdateKey(ctx, s.observed.ID, update)
		s.Inventory.NoteMarked(s.Identity(), err)
		if err != nil {
			return err
		}
		updated.Secret = s.observed.Secret
		s.observed = s.withHiddenAliases(ctx, updated, accessOf(s.observed).List())
		s.isFresh = true
		s.key.Status.ExpiresAt = managed.Timestamp(updated.Expiration)
		s.Emit("KeyUpdated", "Applied the name, expiry and createBucket permission of key %s", updated.ID)
	}

	s.key.Status.ManagedExpiry = s.key.Spec.ExpiresAt != nil
	return nil
}

func (s *syncer) checkExpiry() error {
	if at := s.observed.Expiration; !at.IsZero() && !at.After(s.Clock.Now()) {
		return resource.Stalled(v1beta1.ReasonKeyExpired, "The key expired at %s.", at.UTC().Format(time.RFC3339)).
			With(wait.Do("If the key has leaked or is no longer needed, delete its GarageKey"),
				wait.EditSpec("To use it again, set a later spec.expiresAt, or replace that field with spec.neverExpires"))
	}
	return nil
}

func (s *syncer) fillStatus() {
	status := &s.key.Status
	status.CreatedAt = managed.Timestamp(s.observed.Created)
	status.ExpiresAt = managed.Timestamp(s.observed.Expiration)
	status.Permissions = v1beta1.KeyPermissions(s.observed.Permissions)
	access := accessOf(s.observed)
	for _, bucket := range s.observed.Buckets {
		if entry, ok := access[bucket.ID]; ok {
			entry.GlobalAlias = cmp.Or(bucket.GlobalAliases...)
			entry.LocalAliases = managed.Listed(entry.LocalAliases)
			access[bucket.ID] = entry
		}
	}
	status.Buckets = managed.Listed(access.List())
}
