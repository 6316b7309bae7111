package keys

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nkeys"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilcache "k8s.io/apimachinery/pkg/util/cache"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	kitowner "github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
)

const (
	// seedKey is the data key of a generated Secret.
	seedKey = "seed"
	// Signing keys are cached so that signing many users does not read the same Secret for each of them.
	cacheSize = 4096
	cacheTTL  = 2 * time.Minute
)

// LostSignerRemedies are the ways out if the Secret with a generated signing key is missing.
var LostSignerRemedies = []wait.Remedy{
	wait.Do("Restore it from a backup"),
	wait.EditSpec("Otherwise, set spec.keys.signing to a new key").Discarding(loss.Whole("the JWTs of", "the lost key")),
}

// A Role is the kind of a key's owner, as it appears in the names of generated Secrets.
type Role string

// Values of Role.
const (
	Operator      Role = "operator"
	SystemAccount Role = "systemaccount"
	Account       Role = "account"
)

// An Owner is an object that has an identity and signing keys.
type Owner struct {
	client.Object
	Role Role
	Keys v1beta1.Keys
	// Offline is the public key of an identity whose seed is not in Kubernetes.
	Offline string
	// Recorded is the identity in the object's status, if any.
	Recorded string
	// KeepSigning is true if a generated signing key exists and must not be replaced, because that would invalidate
	// credentials.
	KeepSigning bool
	// ID is the installation.
	ID kitowner.ID
	// Seeds, if set, keeps one reconcile from reading a generated seed Secret twice.
	Seeds Seeds
	// BeforeGenerate, if set, can prevent the creation of a seed Secret. identity is empty unless the seed is that of
	// a signing key.
	BeforeGenerate func(ctx context.Context, secret, identity string) error
}

// OwnerOf describes the keys of a NatsOperator, NatsSystemAccount or NatsAccount.
func OwnerOf(object client.Object) Owner {
	account := func(role Role, spec v1beta1.AccountSpec, status v1beta1.AccountStatus) Owner {
		return Owner{
			Object:      object,
			Role:        role,
			Keys:        ptr.Deref(spec.Keys, v1beta1.Keys{}),
			Offline:     spec.PublicKey,
			Recorded:    status.PublicKey,
			KeepSigning: len(status.SeedSecrets.Signing) > 0,
		}
	}

	switch o := object.(type) {
	case *v1beta1.NatsOperator:
		return Owner{
			Object:      o,
			Role:        Operator,
			Keys:        ptr.Deref(o.Spec.Keys, v1beta1.Keys{}),
			Recorded:    o.Status.PublicKey,
			KeepSigning: len(o.Status.SeedSecrets.Signing) > 0,
		}
	case *v1beta1.NatsSystemAccount:
		return account(SystemAccount, o.Spec.AccountSpec, o.Status.AccountStatus)
	case *v1beta1.NatsAccount:
		return account(Account, o.Spec.AccountSpec, o.Status.AccountStatus)
	}
	return Owner{Object: object}
}

// IsAdopted reports whether the user supplied the identity.
func (o Owner) IsAdopted() bool { return o.Offline != "" || o.Keys.Identity.SecretKeyRef.Name != "" }

// Generated returns the names of the Secrets for the records, and for the keys that the spec omits.
func (o Owner) Generated() v1beta1.SeedSecrets {
	prefix := o.GetName() + "-" + string(o.Role)
	names := v1beta1.SeedSecrets{Records: prefix + "-records"}
	if !o.IsAdopted() {
		names.Identity = prefix + "-identity"
	}
	if len(o.Keys.Signing) == 0 {
		names.Signing = []string{prefix + "-signing-1"}
	}
	return names
}

// Marker returns the value of AnnotationGeneratedFor.
func (o Owner) Marker() string { return string(o.Role) + "/" + o.GetName() }

func (o Owner) identity() kitowner.Identity { return o.ID.Of(refs.Of(o.Object).Kind, o) }

func (o Owner) cacheKey() string { return fmt.Sprintf("%s/%d", o.GetUID(), o.GetGeneration()) }

func (o Owner) prefix() nkeys.PrefixByte {
	if o.Role == Operator {
		return nkeys.PrefixByteOperator
	}
	return nkeys.PrefixByteAccount
}

// A Set contains all keys of an Owner.
type Set struct {
	Identity Key
	Signers  Signers
}

// IsInherited reports whether an earlier object generated one of the keys.
func (s Set) IsInherited() bool {
	return s.Identity.inherited || slices.ContainsFunc(s.Signers, func(key Key) bool { return key.inherited })
}

// A Store reads and writes the Secrets of the auth kinds. It is safe for concurrent use.
type Store struct {
	reader  client.Reader
	writer  client.Client
	signers *utilcache.LRUExpireCache
}

// NewStore returns a Store. reader must not be cached.
func NewStore(reader client.Reader, writer client.Client) *Store {
	return &Store{reader: reader, writer: writer, signers: utilcache.NewLRUExpireCache(cacheSize)}
}

// Ensure reads the owner's keys and generates those that the spec omits. It never replaces a recorded identity.
func (s *Store) Ensure(ctx context.Context, owner Owner) (Set, error) {
	var signers Signers
	var err error
	if len(owner.Keys.Signing) > 0 { // nothing is generated for an invalid spec
		signers, err = s.signing(ctx, owner, readOnly)
		if err != nil {
			return Set{}, err
		}
	}

	identity, err := s.identity(ctx, owner)
	if err != nil {
		return Set{}, err
	}
	if owner.Recorded != "" && owner.Recorded != identity.Public {
		return Set{}, resource.Stalled(v1beta1.ReasonInvalidKeys, "The identity cannot change from %s to %s.",
			owner.Recorded, identity.Public).With(wait.Do("To keep the first, restore its key"),
			wait.Do("To use the second, delete this object and create it again").
				Discarding(loss.Whole("identity", owner.Recorded)),
			wait.Do("If you restored the seeds too late, and no running NatsCluster uses the new ones, "+
				"delete the NatsOperator, its accounts and users, and their new "+
				"seed and records Secrets. Then restore the old Secrets and apply the manifests again").
				Discarding(loss.Whole("identity", owner.Recorded)))
	}

	if identity.isNew { // it cannot have had a signing key
		owner.BeforeGenerate = nil
	}
	if signers == nil {
		signers, err = s.signing(ctx, owner, identity.Public)
		if err != nil {
			return Set{}, err
		}
	}

	s.signers.Add(owner.cacheKey(), signers, cacheTTL)
	return Set{Identity: identity, Signers: signers}, nil
}

// CheckSupplied returns the first problem with the seeds that the owner's spec names. It generates nothing.
func (s *Store) CheckSupplied(ctx context.Context, owner Owner) (err error) {
	if len(owner.Keys.Signing) > 0 {
		_, err = s.signing(ctx, owner, readOnly)
	}
	if err == nil && owner.IsAdopted() {
		_, err = s.identity(ctx, owner)
	}
	return err
}

// Signers returns the signing keys of another object, possibly from the cache. It skips unusable keys, which the
// owner reports itself, and generates nothing.
func (s *Store) Signers(ctx context.Context, owner Owner) (Signers, error) {
	cached, _ := s.signers.Get(owner.cacheKey())
	if signers, ok := cached.(Signers); ok {
		return signers, nil
	}
	signers, err := s.signing(ctx, owner, readOnly)
	if err == nil {
		s.signers.Add(owner.cacheKey(), signers, cacheTTL)
	}
	return signers, resource.IgnoreProblem(err)
}

// Listed returns the signing keys of an object that have a seed and are listed in its JWT.
func (s *Store) Listed(ctx context.Context, object client.Object, listed []string) (Signers, error) {
	signers, err := s.Signers(ctx, OwnerOf(object))
	signers = signers.Only(listed...)
	if err == nil && len(signers) == 0 {
		err = resource.Waiting(v1beta1.ReasonKeysPending,
			"%s has no usable signing key.", refs.Of(object)).With(refs.Of(object).Inspect(v1beta1.ConditionReady))
	}
	return signers, err
}

// identity returns the owner's offline, supplied or generated identity. It generates one only for a new owner.
func (s *Store) identity(ctx context.Context, owner Owner) (Key, error) {
	if owner.Offline != "" {
		if !nkeys.IsValidPublicKey(owner.Offline) || nkeys.Prefix(owner.Offline) != owner.prefix() {
			return Key{}, resource.Stalled(v1beta1.ReasonInvalidKeys, "The public key is not a valid %s key.", owner.prefix()).
				With(wait.EditSpec("Correct the spec"))
		}
		return Key{Public: owner.Offline}, nil
	}

	if owner.IsAdopted() {
		return s.supplied(ctx, owner, owner.Keys.Identity.SecretKeyRef)
	}

	name := owner.Generated().Identity
	key, found, err := s.generated(ctx, owner, name, true /* claim */)
	switch {
	case err != nil:
		return key, err
	case found:
		return key, nil
	case owner.Recorded != "":
		return Key{}, resource.Stalled(v1beta1.ReasonSeedLost, "Secret %s, which contained the seed of %s, is missing.",
			name, owner.Recorded).With(wait.Do("Restore it from a backup"))
	}
	return s.generate(ctx, owner, name, "")
}

// readOnly replaces the identity in a call to signing that must neither generate nor mark a Secret.
const readOnly = ""

// signing returns the usable signing keys, and the first problem with the others. It writes a Secret only if it is
// given the owner's identity.
func (s *Store) signing(ctx context.Context, owner Owner, identity string) (signers Signers, problem error) {
	if len(owner.Keys.Signing) == 0 {
		return s.defaultSigning(ctx, owner, identity)
	}

	for _, spec := range owner.Keys.Signing {
		key, err := s.supplied(ctx, owner, spec.SecretKeyRef)
		if resource.IgnoreProblem(err) != nil {
			return nil, err
		}
		if err != nil {
			problem = cmp.Or(problem, err)
			continue
		}
		key.Retiring = ptr.Deref(spec.Retiring, false)
		signers = append(signers, key)
	}
	return signers, problem
}

// defaultSigning returns the generated signing key of an owner whose spec lists none.
func (s *Store) defaultSigning(ctx context.Context, owner Owner, identity string) (Signers, error) {
	name := owner.Generated().Signing[0]
	key, found, err := s.generated(ctx, owner, name, identity != readOnly)
	switch {
	case err != nil:
		return nil, err
	case found:
		return Signers{key}, nil
	case identity == readOnly || owner.KeepSigning:
		return nil, resource.Stalled(v1beta1.ReasonSeedLost,
			"Secret %s, which contained the signing seed, is missing.", name).With(LostSignerRemedies...)
	}

	key, err = s.generate(ctx, owner, name, identity)
	if err != nil {
		return nil, err
	}
	return Signers{key}, nil
}

// generated reads a generated seed, and reports whether its Secret exists. If claim is true, it also checks and records
// the installation.
func (s *Store) generated(ctx context.Context, owner Owner, name string, claim bool) (Key, bool, error) {
	secret, err := s.GetSeed(ctx, owner, name)
	if err != nil {
		return Key{}, false, err
	}
	if secret == nil {
		return Key{}, false, nil
	}
	if secret.Annotations[v1beta1.AnnotationGeneratedFor] != owner.Marker() {
		return Key{}, true, resource.Stalled(v1beta1.ReasonSecretConflict,
			"Secret %s was not generated for %s.", name, owner.Marker()).
			With(wait.EditSpec("Reference it in spec.keys, or use another name for this object"))
	}

	key, err := parseSeed(owner, secret, seedKey)
	key.inherited = secret.Annotations[v1beta1.AnnotationGeneratedBy] != string(owner.GetUID())
	if err == nil && claim {
		err = s.claim(ctx, owner, secret)
	}
	return key, true, err
}

// claim marks a seed Secret, unless another installation has. An object that already has the key follows a change of
// the owner ID.
func (s *Store) claim(ctx context.Context, owner Owner, secret *corev1.Secret) error {
	identity := owner.identity()
	marked, isMarked := kitowner.Parse(secret.Annotations[kitowner.Annotation])
	_, requested := secret.Annotations[kitowner.AnnotationAdopt]
	ofOtherInstallation := isMarked && marked.ID != identity.ID

	switch {
	case isMarked && marked.ID == identity.ID && !requested:
		return nil
	case ofOtherInstallation && owner.Recorded == "" && identity.Relation(owner, secret) == kitowner.Unrelated:
		var seeds []client.Object
		for _, name := range append([]string{owner.Generated().Identity}, owner.Generated().Signing...) {
			if name != "" {
				seeds = append(seeds, consent.Object("Secret", secret.Namespace, name, nil))
			}
		}
		return resource.Stalled(v1beta1.ReasonSecretConflict, "Secret %s belongs to an installation with another owner ID.",
			secret.Name).With(identity.Adoption().RemedyFor("To use its keys here, run", seeds...))
	}
	return apply.Edit(ctx, s.writer, secret, func(next *corev1.Secret) { identity.Mark(next) })
}

func (s *Store) generate(ctx context.Context, owner Owner, name, identity string) (Key, error) {
	if owner.BeforeGenerate != nil {
		if err := owner.BeforeGenerate(ctx, name, identity); err != nil {
			return Key{}, err
		}
	}

	key, err := Generate(owner.prefix())
	if err != nil {
		return Key{}, err
	}

	seed, _ := key.Pair.Seed() // a generated key has one
	secret := &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: owner.GetNamespace(), Name: name, Annotations: map[string]string{
			v1beta1.AnnotationGeneratedFor: owner.Marker(),
			v1beta1.AnnotationGeneratedBy:  string(owner.GetUID()),
		}},
		Data: map[string][]byte{seedKey: seed},
	}

	owner.identity().Mark(secret)
	if err := s.writer.Create(ctx, secret); err != nil {
		return Key{}, fmt.Errorf("creating Secret %s: %w", name, err)
	}

	owner.Seeds.remember(name, secret)
	key.isNew = true
	log.FromContext(ctx).Info("Generated a key", "secret", name, "publicKey", key.Public)
	return key, nil
}

// supplied returns the key in a Secret that the spec names.
func (s *Store) supplied(ctx context.Context, owner Owner, ref v1beta1.SeedSecretKeySelector) (Key, error) {
	secret, err := s.Get(ctx, owner.GetNamespace(), ref.Name)
	if err != nil {
		return Key{}, err
	}
	if secret == nil {
		return Key{}, resource.Waiting(v1beta1.ReasonKeysPending, "Secret %s does not exist.", ref.Name).
			With(wait.Do("Create it, or correct spec.keys"))
	}
	return parseSeed(owner, secret, ref.Key)
}

func parseSeed(owner Owner, secret *corev1.Secret, field string) (Key, error) {
	key, ok := Parse(secret.Data[field], owner.prefix())
	if !ok {
		return Key{}, resource.Stalled(v1beta1.ReasonInvalidKeys, "Key %s of Secret %s does not contain an %s seed.", field,
			secret.Name, owner.prefix()).With(wait.Do("Correct the Secret"))
	}
	return key, nil
}
