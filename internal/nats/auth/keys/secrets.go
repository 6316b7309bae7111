package keys

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/refs"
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

// get returns nil if the Secret does not exist or cannot have that name.
func (s *Store) get(ctx context.Context, namespace, name string) (*corev1.Secret, error) {
	if len(validation.IsDNS1123Subdomain(name)) > 0 {
		return nil, nil
	}
	var secret corev1.Secret
	if err := s.reader.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, &secret); err != nil {
		return nil, client.IgnoreNotFound(err)
	}
	return &secret, nil
}

// ReadCredentials reads a user's Secret. Malformed content counts as absent. If the user does not control the Secret,
// it returns the content together with a problem.
func (s *Store) ReadCredentials(ctx context.Context, user *v1beta1.NatsUser) (Credentials, error) {
	if user.Status.SecretName == "" && !slices.Contains(user.Finalizers, v1beta1.FinalizerRevoke) {
		return Credentials{}, nil // a new user
	}
	ref := CredentialsOf(user)
	secret, err := s.get(ctx, user.Namespace, ref.Name)
	if secret == nil {
		return Credentials{}, err
	} else if !metav1.IsControlledBy(secret, user) {
		err = resource.Stalled(v1beta1.ReasonSecretConflict,
			"Secret %s does not belong to this NatsUser. Delete it, or set another name in spec.credentials.", ref.Name)
	}
	key, _ := Parse(secret.Data[ref.Key], nkeys.PrefixByteUser)
	token, _ := jwt.ParseDecoratedJWT(secret.Data[ref.Key])
	return Credentials{Key: key, Token: token, secret: secret}, err
}

// WriteCredentials creates or updates a user's Secret through api. Either fails if the Secret changed after it was
// read, so a key that a concurrent writer issued is never lost.
func WriteCredentials(ctx context.Context, api client.Client, user *v1beta1.NatsUser, creds Credentials) error {
	ref := CredentialsOf(user)
	seed, _ := creds.Key.Pair.Seed() // a key that was parsed or generated has one
	content, err := jwt.FormatUserConfig(creds.Token, seed)
	switch data := map[string][]byte{ref.Key: content}; {
	case err != nil:
		return err
	case len(validation.IsDNS1123Subdomain(ref.Name))+len(validation.IsConfigMapKey(ref.Key)) > 0:
		return resource.Stalled(v1beta1.ReasonInvalidKeys, "spec.credentials has an invalid Secret name or key. Correct it.")
	case creds.secret == nil:
		owner := metav1.NewControllerRef(user, v1beta1.GroupVersion.WithKind(v1beta1.KindNatsUser))
		return api.Create(ctx, &corev1.Secret{Data: data, ObjectMeta: metav1.ObjectMeta{
			Namespace: user.Namespace, Name: ref.Name, OwnerReferences: []metav1.OwnerReference{*owner},
		}})
	case ptr.Deref(creds.secret.Immutable, false):
		return resource.Stalled(v1beta1.ReasonSecretConflict, "Secret %s is immutable and out of date. Delete it.", ref.Name)
	default:
		// Other entries stay, except for revoked credentials that the spec stored under another key before.
		others := maps.Clone(creds.secret.Data)
		maps.DeleteFunc(others, func(name string, value []byte) bool {
			key, _ := Parse(value, nkeys.PrefixByteUser)
			return name == ref.Key || slices.ContainsFunc(user.Status.ReplacedKeys,
				func(replaced v1beta1.RevokedKey) bool { return replaced.PublicKey == key.Public })
		})
		maps.Copy(data, others)
		_, err = apply.Patch(ctx, api, creds.secret, func(next *corev1.Secret) { next.Data = data })
		return err
	}
}

// DeleteCredentials deletes the named Secret, if it exists and the user controls it.
func (s *Store) DeleteCredentials(ctx context.Context, user *v1beta1.NatsUser, name string) error {
	secret, err := s.get(ctx, user.Namespace, name)
	if secret == nil || !metav1.IsControlledBy(secret, user) {
		return err
	}
	fence := client.Preconditions{UID: &secret.UID, ResourceVersion: &secret.ResourceVersion}
	if err := s.writer.Delete(ctx, secret, fence); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("deleting Secret %s: %w", name, err)
	}
	log.FromContext(ctx).Info("Deleted the credentials Secret", "secret", name)
	return nil
}

// archiveKey is the data key under which a generated seed Secret keeps the revocations of a deleted account. An account
// that is recreated with the same keys would otherwise accept its deleted users again.
const archiveKey = "revocations"

// archiveOf returns the Secret with an account's generated identity, else that with its generated signing key, or nil.
func (s *Store) archiveOf(ctx context.Context, account refs.ID) (*corev1.Secret, error) {
	object := refs.EmptyAccount(account.Kind)
	object.SetName(account.Name)
	owner := OwnerOf(object)
	for _, name := range []string{owner.Generated().Identity, owner.Generated().Signing[0]} {
		secret, err := s.get(ctx, account.Namespace, name)
		if err != nil || secret != nil && secret.Annotations[v1beta1.AnnotationGeneratedFor] == owner.marker() {
			return secret, err
		}
	}
	return nil, nil
}

// ReadArchive returns the archived revocations of an account. Malformed content counts as absent.
func (s *Store) ReadArchive(ctx context.Context, account refs.ID) ([]v1beta1.Revocation, error) {
	secret, err := s.archiveOf(ctx, account)
	if secret == nil {
		return nil, err
	}
	return decodeArchive(secret.Data[archiveKey]), nil
}

// Archive updates the archived revocations of an account, which does not have to exist, if it has a mutable generated
// Secret.
func (s *Store) Archive(
	ctx context.Context, account refs.ID, update func([]v1beta1.Revocation) []v1beta1.Revocation,
) error {
	secret, err := s.archiveOf(ctx, account)
	if secret == nil || len(secret.Data) == 0 || ptr.Deref(secret.Immutable, false) {
		return err
	}
	revocations := update(decodeArchive(secret.Data[archiveKey]))
	content, err := json.Marshal(revocations)
	if err != nil || len(revocations) == 0 {
		return err
	}
	return apply.Edit(ctx, s.writer, secret, func(next *corev1.Secret) { next.Data[archiveKey] = content })
}

func decodeArchive(content []byte) (found []v1beta1.Revocation) {
	if json.Unmarshal(content, &found) != nil {
		return nil
	}
	return slices.DeleteFunc(found, func(entry v1beta1.Revocation) bool {
		return entry.PublicKey != jwt.All && !nkeys.IsValidPublicUserKey(entry.PublicKey) ||
			slices.ContainsFunc(entry.Issuers, func(key string) bool { return !nkeys.IsValidPublicAccountKey(key) })
	})
}
