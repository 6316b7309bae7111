package accounts

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nkeys"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// logins are the values that spec.staticAuth selects from Secrets.
type logins struct {
	token string
	// byUser has the password or public NKey of each user whose Secret is valid.
	byUser map[string]string
	// problems describes the other Secrets, without their content.
	problems []string
}

// readLogins reads each referenced Secret once.
func readLogins(ctx context.Context, live client.Reader, cluster *v1beta1.NatsCluster) (logins, error) {
	auth := cluster.Spec.StaticAuth
	refs := []v1beta1.SecretKeyReference{auth.TokenSecretRef}
	for _, user := range render.StaticUsers(auth) {
		refs = append(refs, user.PasswordSecretRef, user.NKeySecretRef)
	}

	secrets := map[string]map[string][]byte{}
	for _, ref := range refs {
		if _, read := secrets[ref.Name]; read || ref.Name == "" {
			continue
		}
		var secret corev1.Secret
		err := live.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: ref.Name}, &secret)
		if client.IgnoreNotFound(err) != nil {
			return logins{}, fmt.Errorf("reading Secret %s: %w", ref.Name, err)
		}
		secrets[ref.Name] = secret.Data
	}
	return loginsOf(auth, secrets), nil
}

// loginsOf extracts the logins from the data of the Secrets, which is keyed by their names.
func loginsOf(auth *v1beta1.StaticAuth, secrets map[string]map[string][]byte) logins {
	l := logins{byUser: map[string]string{}}
	reject := func(ref v1beta1.SecretKeyReference, of, why string) {
		l.problems = append(l.problems, fmt.Sprintf("Key %s of Secret %s, for %s, %s", ref.Key, ref.Name, of, why))
	}

	value := func(ref v1beta1.SecretKeyReference, of string) string {
		text := strings.TrimRight(string(secrets[ref.Name][ref.Key]), "\r\n")
		if ref.Name != "" && text == "" {
			reject(ref, of, "is missing or empty")
		}
		return text
	}

	l.token = value(auth.TokenSecretRef, "the token")
	var keys []string
	for _, user := range render.StaticUsers(auth) {
		of := "user " + user.Name
		l.byUser[user.Name] = value(user.PasswordSecretRef, of)
		text := value(user.NKeySecretRef, of)
		if text == "" {
			continue
		}

		switch key := publicKey(text); {
		case key == "":
			reject(user.NKeySecretRef, of, "is not a user's public NKey or seed")
		case slices.Contains(keys, key):
			reject(user.NKeySecretRef, of, "is the NKey of another user")
		default:
			l.byUser[user.Name] = key
			keys = append(keys, key)
		}
	}
	return l
}

// publicKey returns the user's public key that text is or derives from, or "".
func publicKey(text string) string {
	if key := strings.TrimSpace(text); nkeys.IsValidPublicUserKey(key) {
		return key
	}
	pair, err := nkeys.ParseDecoratedUserNKey(bytes.TrimSpace([]byte(text)))
	if err != nil {
		return ""
	}
	key, _ := pair.PublicKey() // a parsed seed has one
	return key
}
