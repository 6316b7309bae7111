package record

import (
	"context"
	"fmt"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
)

const (
	// dataKey has the record, as compressed JSON, in the records Secret and in the seed Secret with its copy.
	dataKey = "records.json.gz"

	cacheTTL = 2 * time.Minute
)

// Stored is a record as it was read.
type Stored struct {
	Record
	// IsCopy is true if the record came from a seed Secret or a backup, so that it may be out of date.
	IsCopy bool
	// HasSecret is true if there is a records Secret or a generated seed Secret.
	HasSecret bool

	owner keys.Owner
	// secret is the records Secret, or nil. digest is that of the record in it.
	secret *corev1.Secret
	digest string
}

// Exists reports whether the owner had a record. Without one, there can still be revocations.
func (s Stored) Exists() bool { return s.PublicKey != "" }

// Seeds returns the seed Secrets that Load has read. Save also uses those that the caller reads or creates with them.
func (s Stored) Seeds() keys.Seeds { return s.owner.Seeds }

// A Store reads and writes records. It is safe for concurrent use.
type Store struct {
	secrets *keys.Store
	writer  client.Client
	cache   sync.Map // UID to *cached
}

// NewStore returns a Store.
func NewStore(secrets *keys.Store, writer client.Client) *Store {
	return &Store{secrets: secrets, writer: writer}
}

// Load reads the record of an account or NatsOperator, of which it needs only the kind, namespace and name.
// Malformed content counts as absent.
func (s *Store) Load(ctx context.Context, object client.Object) (stored Stored, err error) {
	if namespace := object.GetNamespace(); namespace != memlimit.Namespace(ctx) { // its tenant chooses the size
		leased, lease := memlimit.OpenFor(ctx, namespace)
		defer lease.Release()
		ctx = leased
	}

	stored.owner = keys.OwnerOf(object)
	stored.owner.Seeds = keys.Seeds{}
	stored.secret, err = s.secrets.Get(ctx, object.GetNamespace(), stored.owner.Generated().Records)
	if err != nil {
		return Stored{}, err
	}
	if secret := stored.secret; isGenerated(secret, stored.owner) {
		record, ok, err := decode(ctx, secret.Data[dataKey])
		if err != nil {
			return Stored{}, err
		}

		if ok {
			stored.Record = record
			stored.digest = digest.Of(record)
			stored.IsCopy = !isOriginal(secret)
			stored.HasSecret = true
			s.remember(object, record)
			return stored, nil
		}
	}

	seed, err := s.seedSecret(ctx, stored.owner)
	stored.HasSecret = seed != nil
	if seed != nil {
		record, ok, err := decode(ctx, seed.Data[dataKey])
		if err != nil {
			return Stored{}, err
		}
		if ok {
			stored.Record = record
			stored.IsCopy = true
		}
	}

	if err == nil {
		s.remember(object, stored.Record)
	}
	return stored, err
}

type cached struct {
	Record
	charge memlimit.Cached
}

// remember caches a record for cacheTTL, if the memory budget of its namespace allows that.
func (s *Store) remember(owner client.Object, record Record) {
	uid := owner.GetUID()
	entry := &cached{Record: record}
	fits := entry.charge.Set(owner.GetNamespace(), &record, cacheTTL, func() { s.cache.Delete(uid) })
	if old, found := s.cache.Swap(uid, entry); found {
		old.(*cached).charge.Release()
	}
	if !fits {
		s.cache.Delete(uid)
	}
}

// Cached returns the record of an object that exists, as this process last read or wrote it.
func (s *Store) Cached(ctx context.Context, object client.Object) (Record, error) {
	if entry, ok := s.cache.Load(object.GetUID()); ok {
		return entry.(*cached).Record, nil
	}
	stored, err := s.Load(ctx, object)
	return stored.Record, err
}

func isGenerated(secret *corev1.Secret, owner keys.Owner) bool {
	return secret != nil && secret.Annotations[v1beta1.AnnotationGeneratedFor] == owner.Marker()
}

func isOriginal(secret *corev1.Secret) bool {
	return secret.Annotations[v1beta1.AnnotationSecretUID] == string(secret.UID)
}

// seedSecret returns the Secret with the generated identity, else that with the generated signing key, or nil.
func (s *Store) seedSecret(ctx context.Context, owner keys.Owner) (*corev1.Secret, error) {
	names := owner.Generated()
	for _, name := range append([]string{names.Identity}, names.Signing...) {
		secret, err := s.secrets.GetSeed(ctx, owner, name)
		if err != nil {
			return nil, err
		}
		if isGenerated(secret, owner) {
			return secret, nil
		}
	}
	return nil, nil
}

// Save replaces a loaded record, unless it is unchanged. It returns a conflict if the Secret changed in the meantime.
// It succeeds without a Secret in a namespace that is being deleted.
func (s *Store) Save(ctx context.Context, stored Stored, next Record) error {
	owner := stored.owner
	secret := stored.secret
	name := owner.Generated().Records
	changed := digest.Of(next) != stored.digest

	switch {
	case !changed && isOriginal(secret):
		return nil
	case secret != nil && !isGenerated(secret, owner):
		return resource.Stalled(v1beta1.ReasonSecretConflict,
			"Secret %s is needed for the records of %s.", name, owner.Marker()).With(wait.Do("Use another name for this object"),
			wait.Do("If nothing else uses the Secret, delete it", wait.Kubectl("delete", secret)...).
				Discarding(loss.Whole("Secret", name)))
	}

	content := encode(next)
	if err := s.saveCopy(ctx, owner, content); err != nil { // first, so that a retry repeats it
		return err
	}
	if secret != nil && ptr.Deref(secret.Immutable, false) {
		return resource.Stalled(v1beta1.ReasonSecretConflict, "Secret %s is immutable and out of date.", name).
			With(wait.Do("Delete it, and the controller writes it again", wait.Kubectl("delete", secret)...).
				Discarding(loss.Whole("Secret", name)))
	}

	if err := s.write(ctx, stored, content); err != nil {
		if !s.secrets.IsClosed(ctx, owner.GetNamespace(), err) {
			return fmt.Errorf("writing Secret %s: %w", name, err)
		}
	}

	s.remember(owner, next)
	return nil
}

func (s *Store) write(ctx context.Context, stored Stored, content []byte) error {
	secret := stored.secret
	if secret == nil {
		secret = &corev1.Secret{Data: map[string][]byte{dataKey: content}, ObjectMeta: metav1.ObjectMeta{
			Namespace:   stored.owner.GetNamespace(),
			Name:        stored.owner.Generated().Records,
			Annotations: map[string]string{v1beta1.AnnotationGeneratedFor: stored.owner.Marker()},
		}}
		if err := s.writer.Create(ctx, secret); err != nil {
			return err
		}
	}

	return apply.Edit(ctx, s.writer, secret, func(next *corev1.Secret) {
		next.Data = map[string][]byte{dataKey: content}
		if stored.owner.GetUID() != "" { // only the owner reports that its record was restored
			next.Annotations[v1beta1.AnnotationSecretUID] = string(secret.UID)
		}
	})
}

// saveCopy puts the record next to a generated seed, so that a backup of only the seeds has it. It skips a Secret that
// cannot take it, and is not repeated if a GitOps tool reverts that Secret.
func (s *Store) saveCopy(ctx context.Context, owner keys.Owner, content []byte) error {
	seed, err := s.seedSecret(ctx, owner)
	if err != nil {
		return err
	}
	if seed == nil || len(seed.Data) == 0 || ptr.Deref(seed.Immutable, false) {
		return nil
	}
	err = apply.Edit(ctx, s.writer, seed, func(next *corev1.Secret) { next.Data[dataKey] = content })
	if apierrors.IsInvalid(err) || apierrors.IsForbidden(err) || apierrors.IsNotFound(err) {
		return nil
	}
	return err
}
