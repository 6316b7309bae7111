//go:build integration

package natsauth

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/discard"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestDiscardedCredentialsArePredictedAndReported(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := newLab(t, 1, 0)
	l.options.SystemConnection = client.ObjectKey{}
	l.start()
	l.Create(operatorKind, "demo", "systemAccountRef: {name: sys}")
	l.Create(systemKind, "sys", l.operatorRef())
	l.Create(accountKind, "orders", l.operatorRef())
	l.addUser("shop", "orders", narrowed)
	l.addSeed("next", nkeys.PrefixByteAccount)
	l.addSeed("next-operator", nkeys.PrefixByteOperator)

	predict := func(object client.Object, name, edit string) string {
		l.Must(l.Client.Patch(t.Context(), env.Get(l, name, object), l.mergePatch("spec: {"+edit+"}"), client.DryRunAll))
		steps, err := discard.Preview(t.Context(), l.Client, object)
		l.Must(err)
		return strings.Join(steps.Loss().Phrases(), ", ")
	}

	user := l.user("shop").PublicKey
	account := l.account("orders").SigningKeys[0]
	l.Expect(predict(&v1beta1.NatsUser{}, "shop", "permissions: null")).To(gomega.BeEmpty())
	l.Expect(predict(&v1beta1.NatsUser{}, "shop", "credentials: {secretKeyRef: {name: x}}")).To(gomega.HaveSuffix(user))
	l.Expect(predict(&v1beta1.NatsAccount{}, "orders", signingKeys("next", "orders-account-signing-1"))).
		To(gomega.BeEmpty())
	l.Expect(predict(&v1beta1.NatsOperator{}, "demo", signingKeys("next-operator"))).
		To(gomega.HaveSuffix(l.operator().SigningKeys[0]))

	lost := predict(&v1beta1.NatsUser{}, "shop", "preset: readonly, permissions: null")
	l.Expect(lost).To(gomega.HaveSuffix(user))
	l.edit(userKind, "shop", "preset: readonly, permissions: null")
	l.awaitEvent("Discarding " + lost)

	t.Log("A missing signing seed is not replaced, because that would invalidate every user.")
	l.Delete("Secret", "orders-account-signing-1")
	l.resync(accountKind, "orders")
	l.awaitReady(accountKind, "orders", v1beta1.ReasonSeedLost)
	l.Expect(l.Exists("Secret", "orders-account-signing-1")).To(gomega.BeFalse())

	lost = predict(&v1beta1.NatsAccount{}, "orders", signingKeys("next"))
	l.Expect(lost).To(gomega.HaveSuffix(account))

	l.edit(accountKind, "orders", signingKeys("next"))
	l.awaitEvent("Discarding " + lost)
	l.awaitReady(accountKind, "orders", v1beta1.ReasonSigned)
}

// The malformed values do not look like seeds, so redaction cannot hide a leak.
func TestSecretValuesStayInTheirSecrets(t *testing.T) {
	t.Parallel()
	l := runningLab(t, 1, 1)
	const canary = "CANARY"
	seed, err := l.newKey(nkeys.PrefixByteCluster).Pair.Seed()
	l.Must(err)
	valid := l.credentials("shop")
	realSeed := seedPattern.Find(valid)
	token, err := jwt.ParseDecoratedJWT(valid)
	l.Must(err)

	values := [][]byte{
		[]byte(canary), []byte("SA" + canary + "\x00\n"), seed, realSeed[:len(realSeed)-1],
		bytes.Replace(valid, realSeed, []byte("SU"+canary), 1), bytes.Replace(valid, []byte(token), []byte(canary), 1),
	}
	store := func(name string, data map[string][]byte, generatedFor string) {
		l.Must(l.Client.Create(t.Context(), &corev1.Secret{Data: data, ObjectMeta: metav1.ObjectMeta{
			Namespace: l.Namespace, Name: name, Annotations: map[string]string{v1beta1.AnnotationGeneratedFor: generatedFor},
		}}))
	}

	for i, value := range values {
		name := fmt.Sprint("canary-", i)
		store(name+"-account-identity", map[string][]byte{"seed": value}, "account/"+name)
		l.Create(accountKind, name, l.operatorRef())
		l.Create(accountKind, name+"-signer", l.operatorRef(), signingKeys(name+"-account-identity"))
		l.Create(operatorKind, name, "systemAccountRef: {name: sys}", signingKeys(name+"-account-identity"))
		l.addUser(name, "orders")
		secret := env.Get(l, name+"-creds", &corev1.Secret{})
		secret.Data["user.creds"] = value
		l.Must(l.Client.Update(t.Context(), secret))
		l.edit(userKind, name, narrowed)
	}

	for i := range values {
		name := fmt.Sprint("canary-", i)
		l.awaitReady(accountKind, name, v1beta1.ReasonInvalidKeys)
		l.awaitReady(accountKind, name+"-signer", v1beta1.ReasonInvalidKeys)
		l.awaitReady(operatorKind, name, v1beta1.ReasonInvalidKeys)
		l.credentials(name)
	}

	accountSeed, err := l.newKey(nkeys.PrefixByteAccount).Pair.Seed()
	l.Must(err)
	archive := `[{"publicKey":"` + canary + `","at":"2020-01-01T00:00:00Z"},` +
		`{"publicKey":"*","at":"2020-01-01T00:00:00Z","issuers":["` + canary + `"]}]`
	var records bytes.Buffer
	writer := gzip.NewWriter(&records)
	_, err = writer.Write([]byte(`{"revocations":` + archive + `}`))
	l.Must(errors.Join(err, writer.Close()))
	store("restored-account-identity", map[string][]byte{"seed": accountSeed, "records.json.gz": records.Bytes()},
		"account/restored")
	l.addAccount("restored")

	t.Log("A seed that is pasted into a spec is not repeated.")
	pasted := string(realSeed)
	for i, tc := range []struct{ kind, spec, reason string }{
		{
			kind:   operatorKind,
			spec:   fmt.Sprintf("systemAccountRef: {name: sys}, %s, jwt: %q", signingKeys("x"), valid),
			reason: "InvalidJWT",
		},
		{
			kind:   operatorKind,
			spec:   "systemAccountRef: {name: sys}, " + signingKeys("x") + ", jwt: " + pasted,
			reason: "InvalidJWT",
		},
		{kind: accountKind, spec: l.operatorRef() + ", " + signingKeys(pasted), reason: "KeysPending"},
		{
			kind:   accountKind,
			spec:   l.operatorRef() + ", keys: {identity: {secretKeyRef: {name: shop-creds, key: " + pasted + "}}}",
			reason: "InvalidKeys",
		},
		{
			kind:   userKind,
			spec:   l.accountRef("orders") + ", permissions: {publish: {allow: [a " + pasted + "]}}",
			reason: "InvalidJWT",
		},
		{
			kind:   userKind,
			spec:   l.accountRef("orders") + ", credentials: {secretKeyRef: {name: " + pasted + "}}",
			reason: "InvalidKeys",
		},
	} {
		name := fmt.Sprint("pasted-", i)
		if l.Client.Create(t.Context(), l.Build(tc.kind, name, tc.spec)) != nil {
			continue // the schema rejects it
		}
		l.awaitReady(tc.kind, name, tc.reason)
		l.Expect(fmt.Sprint(env.Get(l, name, l.Object(tc.kind, name)).Object["status"])).
			NotTo(gomega.ContainSubstring(pasted))

		l.removeAndWait(tc.kind, name)
	}

	for _, kind := range []string{accountKind, systemKind, userKind} {
		ref := map[bool]string{true: l.accountRef("orders"), false: l.operatorRef() + ", " + signingKeys("x")}
		err := l.Client.Create(t.Context(), l.Build(kind, "key", ref[kind == userKind], "publicKey: "+pasted))
		l.Expect(err).To(gomega.MatchError(gomega.ContainSubstring("spec.publicKey")))
	}

	t.Log("Neither is a malformed Secret of the system connection.")
	l.stop()
	store("malformed", map[string][]byte{"user.creds": values[4]}, "")
	l.edit("NatsConnection", "auth-controller", "credentials: {secretKeyRef: {name: malformed}}")

	l.start()
	l.Await(accountKind, "orders", v1beta1.ConditionDistributed, v1beta1.ReasonUnreachable)
	l.Expect(os.ReadFile(l.logFile)).To(gomega.ContainSubstring("does not contain an account seed"))
	for _, secret := range []string{canary, string(seed), pasted[:len(pasted)-1]} {
		l.Expect(bytes.Contains(l.output(), []byte(secret))).To(gomega.BeFalse(), "%s leaked", secret)
	}
}
