package controller

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/blocked"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/keys"
)

// maxClockSkew is how far in the future a previous leader may have issued a JWT.
const maxClockSkew = 24 * time.Hour

// credentials are a user's key and current JWT. Both can be empty.
type credentials struct {
	key    keys.Key
	token  string
	header jwt.ClaimsData
	// secret is nil if the user has no Secret.
	secret *corev1.Secret
}

// issuedAt returns the time of issue of the JWT, or zero unless one of the keys signed it. A tenant can write the
// Secret, and a forged time must not reach the account's revocations.
func (c credentials) issuedAt(signingKeys []string) int64 {
	if !slices.Contains(signingKeys, c.header.Issuer) {
		return 0
	}
	return min(c.header.IssuedAt, time.Now().Add(maxClockSkew).Unix())
}

func (u *userRun) secretRef() (name, key string) {
	ref := keys.CredentialsOf(u.user)
	return ref.Name, ref.Key
}

// readSecret returns nil if the Secret does not exist, and also a blocked.Error if the user does not control it.
func (u *userRun) readSecret(ctx context.Context, name string) (*corev1.Secret, error) {
	isNew := u.next.SecretName == "" && !controllerutil.ContainsFinalizer(u.user, v1beta1.FinalizerRevoke)
	// An invalid name must not block deletion.
	if isNew || len(validation.IsDNS1123Subdomain(name)) > 0 {
		return nil, nil
	}
	var secret corev1.Secret
	if err := u.live.Get(ctx, client.ObjectKey{Namespace: u.user.Namespace, Name: name}, &secret); err != nil {
		return nil, client.IgnoreNotFound(err)
	}
	if !metav1.IsControlledBy(&secret, u.user) {
		return &secret, blocked.Errorf(v1beta1.ReasonSecretConflict,
			"Secret %s does not belong to this NatsUser. Delete it, or set another name in spec.credentials.", name)
	}
	return &secret, nil
}

func (u *userRun) readCredentials(ctx context.Context) (credentials, error) {
	name, dataKey := u.secretRef()
	secret, err := u.readSecret(ctx, name)
	if secret == nil {
		return credentials{}, err
	}
	// Malformed content counts as absent and is replaced.
	key, _ := keys.Parse(secret.Data[dataKey], nkeys.PrefixByteUser)
	token, _ := jwt.ParseDecoratedJWT(secret.Data[dataKey])
	header := claims.Header(token)
	return credentials{key: key, token: token, header: header, secret: secret}, err
}

// storeCredentials records the key and JWT in the status, writes the Secret if the JWT changed, and deletes a Secret
// that the spec no longer names.
func (u *userRun) storeCredentials(ctx context.Context, creds credentials, token string) error {
	name, _ := u.secretRef()
	changed := name != "" && token != creds.token
	// A tenant could copy the credentials, delete the Secret and make the status write fail. The dry run keeps a Secret
	// that cannot be written from costing a key and a revocation at each retry.
	if changed && u.user.Namespace != u.accountID.Namespace {
		if err := u.writeSecret(ctx, client.NewDryRunClient(u.client), creds, token); err != nil {
			return err
		}
		u.recordKey(creds.key.Public, token)
		u.set(v1beta1.ConditionReady, metav1.ConditionUnknown, v1beta1.ReasonPending, "The Secret is being written.")
		if err := u.write(ctx); err != nil {
			return err
		}
	}
	if changed {
		if err := u.writeSecret(ctx, u.client, creds, token); err != nil {
			return err
		}
	}
	u.recordKey(creds.key.Public, token)
	if u.next.SecretName != name {
		if err := u.deleteSecret(ctx, u.next.SecretName); err != nil {
			return err
		}
	}
	u.next.SecretName = name
	return nil
}

// writeSecret creates or updates the Secret. Either fails if the Secret changed after it was read, so a key that a
// concurrent writer issued is never lost.
func (u *userRun) writeSecret(ctx context.Context, api client.Client, creds credentials, token string) error {
	seed, err := creds.key.Pair.Seed()
	if err != nil {
		return err
	}
	content, err := jwt.FormatUserConfig(token, seed)
	if err != nil {
		return err
	}
	name, dataKey := u.secretRef()
	if len(validation.IsDNS1123Subdomain(name))+len(validation.IsConfigMapKey(dataKey)) > 0 {
		return blocked.Errorf(v1beta1.ReasonInvalidKeys, "spec.credentials has an invalid Secret name or key. Correct it.")
	}
	if creds.secret != nil && ptr.Deref(creds.secret.Immutable, false) {
		return blocked.Errorf(v1beta1.ReasonSecretConflict, "Secret %s is immutable and out of date. Delete it.", name)
	} else if creds.secret != nil {
		_, err := apply.Patch(ctx, api, creds.secret, func(next *corev1.Secret) {
			// Other entries stay, except for credentials that the spec stored under another key before.
			maps.DeleteFunc(next.Data, func(_ string, value []byte) bool {
				key, _ := keys.Parse(value, nkeys.PrefixByteUser)
				return slices.ContainsFunc(u.next.ReplacedKeys, func(r v1beta1.RevokedKey) bool {
					return r.PublicKey == key.Public
				})
			})
			if next.Data == nil {
				next.Data = map[string][]byte{}
			}
			next.Data[dataKey] = content
		})
		return err
	}
	owner := metav1.NewControllerRef(u.user, v1beta1.GroupVersion.WithKind(v1beta1.KindNatsUser))
	return api.Create(ctx, &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: u.user.Namespace, Name: name, OwnerReferences: []metav1.OwnerReference{*owner},
		},
		Data: map[string][]byte{dataKey: content},
	})
}

// deleteSecrets deletes the Secrets named in the spec and in the status.
func (u *userRun) deleteSecrets(ctx context.Context) error {
	wanted, _ := u.secretRef()
	for name := range sets.New(wanted, u.next.SecretName) {
		if err := u.deleteSecret(ctx, name); err != nil {
			return err
		}
	}
	u.next.SecretName = ""
	return nil
}

func (u *userRun) deleteSecret(ctx context.Context, name string) error {
	secret, err := u.readSecret(ctx, name)
	if secret == nil || err != nil {
		return blocked.Ignore(err)
	}
	fence := client.Preconditions{UID: &secret.UID, ResourceVersion: &secret.ResourceVersion}
	if err := u.client.Delete(ctx, secret, fence); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("deleting Secret %s: %w", name, err)
	}
	log.FromContext(ctx).Info("Deleted the credentials Secret", "secret", name)
	return nil
}
