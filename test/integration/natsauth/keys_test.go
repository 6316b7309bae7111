//go:build integration

package natsauth

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestKeysWithoutSystemConnection(t *testing.T) {
	t.Parallel()
	l := newLab(t, 1, 1)
	l.options.SystemConnection = client.ObjectKey{}
	l.start()

	l.applySample("auth-managed.yaml")
	l.Await(accountKind, "orders", v1beta1.ConditionDistributed, v1beta1.ReasonNoSystemConnection)
	l.Await(userKind, "shop", v1beta1.ConditionDistributed, v1beta1.ReasonNoSystemConnection)
	l.awaitReady(userKind, "shop", v1beta1.ReasonSigned)
	l.AwaitGate(accountKind, "orders", "AccountDistributed", "15m0s")
	l.Eventually(l.Waits).WithArguments(systemKind, "sys").Should(gomega.BeEmpty(), "servers preload it")

	l.addSeed("taken-account-identity", nkeys.PrefixByteAccount)
	l.addSeed("taken-creds", nkeys.PrefixByteUser)

	for _, tc := range []struct{ kind, name, spec, reason string }{
		{kind: accountKind, name: "taken", spec: l.operatorRef(), reason: v1beta1.ReasonSecretConflict},
		{
			kind:   accountKind,
			name:   "wrong-type",
			spec:   l.operatorRef() + "," + signingKeys("taken-creds"),
			reason: v1beta1.ReasonInvalidKeys,
		},
		{
			kind:   accountKind,
			name:   "no-seed",
			spec:   l.operatorRef() + "," + signingKeys("missing"),
			reason: v1beta1.ReasonKeysPending,
		},
		{kind: accountKind, name: "orphan", spec: "operatorRef: {name: missing}", reason: v1beta1.ReasonReferenceNotFound},
		{kind: systemKind, name: "spare", spec: l.operatorRef(), reason: v1beta1.ReasonNotReferenced},
		{kind: operatorKind, name: "second", spec: "systemAccountRef: {name: sys}", reason: v1beta1.ReasonOperatorMismatch},
		{kind: userKind, name: "taken", spec: l.accountRef("orders"), reason: v1beta1.ReasonSecretConflict},
		{
			kind:   userKind,
			name:   "checksum",
			spec:   l.accountRef("orders") + ", publicKey: U" + strings.Repeat("A", 55),
			reason: v1beta1.ReasonInvalidKeys,
		},
		{
			kind:   userKind,
			name:   "subject",
			spec:   l.accountRef("orders") + ", permissions: {publish: {allow: [a b]}}",
			reason: v1beta1.ReasonInvalidJWT,
		},
	} {
		l.Create(tc.kind, tc.name, tc.spec)
		l.awaitReady(tc.kind, tc.name, tc.reason)

		status := env.Get(l, tc.name, l.Object(tc.kind, tc.name)).Object["status"]
		l.Expect(status).NotTo(gomega.HaveKey("jwt"))

		waits := slices.Contains([]string{"no-seed", "orphan", "spare"}, tc.name)
		l.Expect(strings.Contains(fmt.Sprint(status), "type:Stalled")).To(gomega.Equal(!waits), tc.name)
		if tc.name == "spare" {
			l.AwaitGate(tc.kind, tc.name, "SystemAccountReferenced", "unlimited")
		}

		l.removeAndWait(tc.kind, tc.name)
	}

	l.Expect(env.Get(l, "taken-creds", &corev1.Secret{}).Data).To(gomega.HaveKey("seed"))

	key := l.account("orders").PublicKey
	l.removeAndWait(accountKind, "orders")
	l.Create(accountKind, "orders", l.operatorRef())
	l.awaitReady(accountKind, "orders", v1beta1.ReasonSigned)
	l.Expect(l.account("orders").PublicKey).To(gomega.Equal(key))

	t.Log("A lost identity is not replaced, and the account still revokes users.")
	l.Delete("Secret", "orders-account-identity")
	l.removeAndWait(userKind, "shop")
	l.awaitReady(accountKind, "orders", v1beta1.ReasonSeedLost)
	l.Expect(l.Exists("Secret", "orders-account-identity")).To(gomega.BeFalse())
	l.Expect(claims.DecodeAccount(l.account("orders").JWT, key).Revocations).To(gomega.HaveLen(1))
}

func TestOfflineIdentities(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := newLab(t, 1, 1)
	identity := l.newKey(nkeys.PrefixByteOperator)
	system := l.newKey(nkeys.PrefixByteAccount)
	signer := l.addSeed("operator", nkeys.PrefixByteOperator)
	l.addSeed("system", nkeys.PrefixByteAccount)
	operator := claims.Operator("offline", identity.Public, system.Public, nil)
	l.applySample("auth-managed.yaml")
	l.edit(operatorKind, "demo", signingKeys("operator")+", jwt: "+l.encode(operator, identity))
	l.edit(systemKind, "sys", signingKeys("system")+", publicKey: "+system.Public)

	l.start()
	l.awaitReady(operatorKind, "demo", v1beta1.ReasonInvalidJWT)

	operator.SigningKeys.Add(signer.Public)
	operator.StrictSigningKeyUsage = true
	l.edit(operatorKind, "demo", "jwt: "+l.encode(operator, identity))
	l.awaitReady(operatorKind, "demo", v1beta1.ReasonSigned)
	l.restart(l.servers[0])
	l.connect(0, l.credentials("shop"))
	l.Expect(l.Exists("Secret", "demo-operator-identity")).To(gomega.BeFalse())
}

func TestAdoptionDropsNoClaimsSilently(t *testing.T) {
	t.Parallel()
	l := runningLab(t, 1, 1)
	identity := l.addSeed("legacy", nkeys.PrefixByteAccount)
	issue := func(user keys.Key) []byte {
		return l.credentialsFile(l.encode(jwt.NewUserClaims(user.Public), identity), user)
	}
	revokedKey := l.newKey(nkeys.PrefixByteUser)
	valid := issue(l.newKey(nkeys.PrefixByteUser))
	revoked := issue(revokedKey)
	existing := jwt.NewAccountClaims(identity.Public)
	existing.AddMapping("old", jwt.WeightedMapping{Subject: "new"})
	existing.Revoke(revokedKey.Public)
	token := l.pushExternally(l.connect(0, l.addUser("admin", "sys")), existing)
	conn := l.connect(0, valid)

	const adopt = "keys: {identity: {secretKeyRef: {name: legacy, key: seed}}}"
	l.Create(accountKind, "legacy", l.operatorRef(), adopt)
	l.awaitReady(accountKind, "legacy", v1beta1.ReasonTakeoverDropsClaims)
	l.Expect(l.account("legacy").DroppedClaims).To(gomega.ConsistOf("mappings[old to new]"))
	l.removeAndWait(accountKind, "legacy")
	l.Expect(l.operator().DeletedAccounts).To(gomega.BeEmpty())
	l.Expect(storedJWT(l.servers[0], identity.Public)).To(gomega.Equal(token))

	l.addAccount("legacy", adopt, "takeover: {droppedClaims: Accept}")
	l.Must(errors.Join(conn.Flush(), l.checkRejected(revoked)))
	l.connect(0, valid)
}

func TestAccountKeyRotationRewritesEverySecret(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := runningLab(t, 1, 3)
	const users = 100
	for i := range users {
		l.Create(userKind, userName(i), l.accountRef("orders"))
	}
	var old [users][]byte
	var conns [users]*nats.Conn
	for i := range users {
		old[i] = l.credentials(userName(i))
		conns[i] = l.connect(i%3, old[i])
	}
	deleted := l.credentials("shop")
	l.removeAndWait(userKind, "shop")

	l.addSeed("next", nkeys.PrefixByteAccount)
	l.edit(accountKind, "orders", signingKeys("next", "orders-account-signing-1"))
	l.Await(accountKind, "orders", v1beta1.ConditionRetiringKeysInUse, v1beta1.ReasonNoneInUse)

	var renewed [users]*nats.Conn
	for i := range users {
		l.Must(conns[i].Flush())
		renewed[i] = l.connect(i%3, l.credentials(userName(i)))
	}

	l.edit(accountKind, "orders", signingKeys("next"))
	l.awaitDistributed("orders")

	for i := range users {
		l.awaitLockedOut(conns[i], old[i])
		l.Must(renewed[i].Flush())
	}
	l.Expect(l.account("orders").Revocations).To(gomega.BeEmpty())

	l.Must(l.checkRejected(deleted))
}

func userName(i int) string { return fmt.Sprint("user-", i) }

func TestOperatorKeyRotationWaitsForEveryServer(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	for name, spec := range map[string]string{
		"with a retiring key": signingKeys("next", "demo-operator-signing-1"), "in one step": signingKeys("next"),
	} {
		t.Run(name, func(t *testing.T) {
			l := runningLab(t, 1, 2)
			issuer := func() string { return claims.Header(l.account("orders").JWT).Issuer }
			old := issuer()
			next := l.addSeed("next", nkeys.PrefixByteOperator)

			l.edit(operatorKind, "demo", spec)
			l.Await(operatorKind, "demo", v1beta1.ConditionRetiringKeysInUse, v1beta1.ReasonInUse)

			l.restart(l.servers[0])
			l.connect(0, l.credentials("shop"))
			l.Consistently(issuer, 3*time.Second).Should(gomega.Equal(old))

			l.restart(l.servers[1])
			l.Eventually(issuer).Should(gomega.Equal(next.Public))
			l.Await(operatorKind, "demo", v1beta1.ConditionRetiringKeysInUse, v1beta1.ReasonNoneInUse)

			l.edit(operatorKind, "demo", signingKeys("next"))
			l.Eventually(l.operator).Should(gomega.HaveField("SigningKeys", gomega.ConsistOf(next.Public)))
			l.restart(l.servers[0])
			l.connect(0, l.credentials("shop"))
		})
	}
}

func TestControllerSurvivesReplacementOfItsOwnSigningKey(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := runningLab(t, 1, 1)
	old := l.credentials("auth-controller")
	l.addSeed("next", nkeys.PrefixByteAccount)
	l.edit(systemKind, "sys", signingKeys("next"))
	l.awaitReady(systemKind, "sys", v1beta1.ReasonDistributed)

	l.Must(l.checkRejected(old))
	l.addAccount("later")

	t.Log("If the key is replaced during an outage, the servers learn it from their configuration.")
	l.Must(l.servers[0].Kill())
	third := l.addSeed("third", nkeys.PrefixByteAccount)
	l.edit(systemKind, "sys", signingKeys("third"))
	l.Eventually(l.user).WithArguments("auth-controller").Should(gomega.HaveField("Issuer", third.Public))
	l.restart(l.servers[0])
	l.awaitReady(systemKind, "sys", v1beta1.ReasonDistributed)

	t.Log("The controller's own user can be deleted and created again.")
	l.abandon(userKind, "auth-controller")
	l.Await(accountKind, "orders", v1beta1.ConditionDistributed, v1beta1.ReasonUnreachable)
	l.addUser("auth-controller", "sys", "preset: auth-controller")
	l.awaitDistributed("orders")
}
