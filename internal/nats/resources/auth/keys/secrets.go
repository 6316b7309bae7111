package keys

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	kitowner "github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Credentials are a user's key and current JWT. Both can be empty.
type Credentials struct {
	Key   Key
	Token string
	// secret is nil if the user has no Secret.
	secret *corev1.Secret
}

// CredentialsOf returns where a user's spec stores the credentials. It is empty if the client keeps its own seed.
func CredentialsOf(user *v1beta1.NatsUser) v1beta1.SeedSecretKeySelector {
	if user.Spec.PublicKey != "" {
		return v1beta1.SeedSecretKeySelector{}
	}
	ref := user.Spec.Credentials.SecretKeyRef
	return v1beta1.SeedSecretKeySelector{Name: cmp.Or(ref.Name, user.Name+"-creds"), Key: cmp.Or(ref.Key, "user.creds")}
}

// Get returns nil if the Secret does not exist, cannot have that name, or is deleted with its namespace.
func (s *Store) Get(ctx context.Context, namespace, name string) (*corev1.Secret, error) {
	if len(validation.IsDNS1123Subdomain(name)) > 0 {
		return nil, nil
	}

	var secret corev1.Secret
	err := s.reader.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, &secret)
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if s.IsClosed(ctx, namespace, err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("reading Secret %s: %w", name, err)
	}
	return &secret, nil
}

// IsClosed reports whether a request was refused because the namespace is being deleted, with its Secrets. With
// watchNamespaces, the controller's RoleBinding can go first.
func (s *Store) IsClosed(ctx context.Context, namespace string, err error) bool {
	if apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause) {
		return true
	}
	if !apierrors.IsForbidden(err) {
		return false
	}
	var found corev1.Namespace
	readErr := s.reader.Get(ctx, client.ObjectKey{Name: namespace}, &found)
	return readErr == nil && found.DeletionTimestamp != nil
}

// ReadCredentials reads a user's Secret. Malformed content counts as absent. If the Secret does not belong to the user
// or to an earlier incarnation, it returns the content together with a problem.
func (s *Store) ReadCredentials(ctx context.Context, id kitowner.ID, user *v1beta1.NatsUser) (Credentials, error) {
	ref := CredentialsOf(user)
	secret, err := s.Get(ctx, user.Namespace, ref.Name)
	if err != nil {
		return Credentials{}, err
	}
	if secret == nil {
		return Credentials{}, nil
	}
	if !belongsTo(id, user, secret) {
		err = resource.Stalled(v1beta1.ReasonSecretConflict, "Secret %s does not belong to this NatsUser.", ref.Name).
			With(wait.EditSpec("Set another name in spec.credentials"),
				id.Of(v1beta1.KindNatsUser, user).Adoption().RemedyFor("If it was restored for this user, adopt it", secret))
	}

	key, _ := Parse(secret.Data[ref.Key], nkeys.PrefixByteUser)
	token, _ := jwt.ParseDecoratedJWT(secret.Data[ref.Key])
	return Credentials{Key: key, Token: token, secret: secret}, err
}

func belongsTo(id kitowner.ID, user *v1beta1.NatsUser, secret *corev1.Secret) bool {
	return id.Of(v1beta1.KindNatsUser, user).Relation(user, secret) != kitowner.Unrelated
}

// Reclaim makes the user the controller of the Secret that the credentials were read from, and marks it. It reports
// whether the Secret was an orphan.
func (c Credentials) Reclaim(ctx context.Context, applier *apply.Applier, user *v1beta1.NatsUser) (bool, error) {
	if c.secret == nil {
		return false, nil
	}
	wasOrphan := !metav1.IsControlledBy(c.secret, user)
	controlled, err := applier.Reclaim(ctx, user, c.secret)
	return wasOrphan && controlled && err == nil, err
}

// Account returns the account that the JWT claims to be for, or "".
func (c Credentials) Account() string {
	decoded, err := jwt.DecodeUserClaims(c.Token)
	if err != nil || !nkeys.IsValidPublicAccountKey(decoded.IssuerAccount) {
		return ""
	}
	return decoded.IssuerAccount
}

// LacksBearerToken reports whether the Secret should contain the JWT by itself, and does not.
func (c Credentials) LacksBearerToken(user *v1beta1.NatsUser) bool {
	return user.Spec.IsBearer() && c.secret != nil && string(c.secret.Data[v1beta1.BearerTokenKey]) != c.Token
}

// WriteCredentials creates or updates a user's Secret through api. Either fails if the Secret changed after it was
// read, so a key that a concurrent writer issued is never lost.
func WriteCredentials(
	ctx context.Context, api client.Client, id kitowner.ID, user *v1beta1.NatsUser, creds Credentials,
) error {
	ref := CredentialsOf(user)
	seed, _ := creds.Key.Pair.Seed() // a key that was parsed or generated has one
	content, err := jwt.FormatUserConfig(creds.Token, seed)
	data := map[string][]byte{ref.Key: content}
	if user.Spec.IsBearer() {
		data[v1beta1.BearerTokenKey] = []byte(creds.Token)
	}

	err = cmp.Or(err, CheckTarget(user))
	switch {
	case err != nil:
		return err
	case creds.secret == nil:
		owner := metav1.NewControllerRef(user, v1beta1.GroupVersion.WithKind(v1beta1.KindNatsUser))
		return api.Create(ctx, &corev1.Secret{Data: data, ObjectMeta: metav1.ObjectMeta{
			Namespace:       user.Namespace,
			Name:            ref.Name,
			OwnerReferences: []metav1.OwnerReference{*owner},
			Annotations:     map[string]string{kitowner.Annotation: id.Of(v1beta1.KindNatsUser, user).String()},
		}})
	case ptr.Deref(creds.secret.Immutable, false):
		return resource.Stalled(v1beta1.ReasonSecretConflict, "Secret %s is immutable and out of date.", ref.Name).
			With(wait.Do("Delete it", wait.Kubectl("delete", creds.secret)...).Discarding(loss.Whole("Secret", ref.Name)))
	default:
		// Other entries stay, except for revoked credentials that the spec stored under another key before.
		others := maps.Clone(creds.secret.Data)
		maps.DeleteFunc(others, func(name string, value []byte) bool {
			key, _ := Parse(value, nkeys.PrefixByteUser)
			isRevoked := slices.ContainsFunc(user.Status.ReplacedKeys, func(replaced v1beta1.RevokedKey) bool {
				return replaced.PublicKey == key.Public
			})
			return name == ref.Key || name == v1beta1.BearerTokenKey || isRevoked
		})
		maps.Copy(data, others)
		_, err = apply.Patch(ctx, api, creds.secret, func(next *corev1.Secret) { next.Data = data })
		return err
	}
}

// CheckTarget returns a problem if no Secret can have the name and key in a user's spec.credentials.
func CheckTarget(user *v1beta1.NatsUser) error {
	if isValidTarget(CredentialsOf(user)) {
		return nil
	}
	return resource.Stalled(v1beta1.ReasonInvalidKeys, "spec.credentials has an invalid Secret name or key.").
		With(wait.Do("Correct it"))
}

func isValidTarget(ref v1beta1.SeedSecretKeySelector) bool {
	return ref.Key != v1beta1.BearerTokenKey &&
		len(validation.IsDNS1123Subdomain(ref.Name)) == 0 && len(validation.IsConfigMapKey(ref.Key)) == 0
}

// DeleteCredentials deletes the named Secret, if it exists and belongs to the user.
func (s *Store) DeleteCredentials(ctx context.Context, id kitowner.ID, user *v1beta1.NatsUser, name string) error {
	secret, err := s.Get(ctx, user.Namespace, name)
	if err != nil {
		return err
	}
	if secret == nil || !belongsTo(id, user, secret) {
		return nil
	}
	return s.DeleteRead(ctx, Credentials{secret: secret})
}

// DeleteRead deletes the Secret that ReadCredentials returned without an error. It fails if the Secret has changed.
func (s *Store) DeleteRead(ctx context.Context, creds Credentials) error {
	secret := creds.secret
	if secret == nil {
		return nil
	}
	fence := client.Preconditions{UID: &secret.UID, ResourceVersion: &secret.ResourceVersion}
	if err := s.writer.Delete(ctx, secret, fence); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("deleting Secret %s: %w", secret.Name, err)
	}
	log.FromContext(ctx).Info("Deleted the credentials Secret", "secret", secret.Name)
	return nil
}
