package accounts

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nkeys"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// logins are the values that spec.staticAuth selects from Secrets.
type logins struct {
	token string
	// byUser has the password or public NKey of each user whose Secret is valid.
	byUser map[string]string
	// problems describes the other Secrets, without their content.
	problems []string
	// previous names the logins that keep the value of their last applied Secret because of such a problem.
	previous []string
}

// gateNewSecret waits for the Secret to which an edit of spec.staticAuth points a login. Until then, the login keeps
// its previous password, NKey or token.
var gateNewSecret = wait.Gate{Name: "NewSecretReady", Reason: v1beta1.ReasonSecretNotReady}

// check blocks if a Secret of the spec is missing or invalid.
func (l logins) check() wait.Wait {
	cause := msgfmt.Reasons(l.problems)
	missing := step.GateSecrets.If(cause != "", cause)
	if len(l.previous) > 0 {
		missing = gateNewSecret.Closedf("%s. The previous Secret stays valid for %s", cause, msgfmt.Names(l.previous))
	}
	return missing.With(wait.Do("Correct the Secret or spec.staticAuth"))
}

// readLogins returns the cluster's spec.staticAuth and its logins. A login whose new Secret is missing or invalid
// refers to the one that it has in applied.
func readLogins(
	ctx context.Context, live client.Reader, cluster *v1beta1.NatsCluster, applied *v1beta1.StaticAuth,
) (*v1beta1.StaticAuth, logins, error) {
	wanted := cluster.Spec.StaticAuth
	secrets := map[string]map[string][]byte{}
	if err := readSecrets(ctx, live, cluster.Namespace, wanted, secrets); err != nil {
		return wanted, logins{}, err
	}
	found := loginsOf(wanted, secrets)
	if len(found.problems) == 0 {
		return wanted, found, nil
	}

	auth := found.withPreviousSecrets(wanted, applied)
	if err := readSecrets(ctx, live, cluster.Namespace, auth, secrets); err != nil {
		return wanted, logins{}, err
	}
	kept := loginsOf(auth, secrets)
	kept.problems = found.problems
	if kept.token != found.token {
		kept.previous = []string{"the token"}
	}
	for _, user := range render.StaticUsers(auth) {
		if found.byUser[user.Name] == "" && kept.byUser[user.Name] != "" {
			kept.previous = append(kept.previous, "user "+user.Name)
		}
	}
	return auth, kept, nil
}

// withPreviousSecrets returns a copy of wanted, in which each login that l lacks has its Secret of applied. A user of
// another account is another login.
func (l logins) withPreviousSecrets(wanted, applied *v1beta1.StaticAuth) *v1beta1.StaticAuth {
	out := wanted.DeepCopy()
	if out.TokenSecretRef.Name != "" && l.token == "" {
		out.TokenSecretRef = cmp.Or(applied.TokenSecretRef, out.TokenSecretRef)
	}

	for _, account := range withGlobal(out) { // it shares the lists of users with out
		for i, user := range account.Users {
			if !hasSecret(user) || l.byUser[user.Name] != "" {
				continue
			}
			if old, home := findUser(applied, user.Name); hasSecret(old) && home.Name == account.Name {
				account.Users[i].PasswordSecretRef = old.PasswordSecretRef
				account.Users[i].NKeySecretRef = old.NKeySecretRef
			}
		}
	}
	return out
}

// readSecrets adds the data of each Secret that auth refers to, unless secrets has it already.
func readSecrets(
	ctx context.Context, live client.Reader, namespace string, auth *v1beta1.StaticAuth,
	secrets map[string]map[string][]byte,
) error {
	refs := []v1beta1.SecretKeyReference{auth.TokenSecretRef}
	for _, user := range render.StaticUsers(auth) {
		refs = append(refs, user.PasswordSecretRef, user.NKeySecretRef)
	}

	for _, ref := range refs {
		if _, read := secrets[ref.Name]; read || ref.Name == "" {
			continue
		}
		var secret corev1.Secret
		err := live.Get(ctx, client.ObjectKey{Namespace: namespace, Name: ref.Name}, &secret)
		if client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("reading Secret %s: %w", ref.Name, err)
		}
		secrets[ref.Name] = secret.Data
	}
	return nil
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
