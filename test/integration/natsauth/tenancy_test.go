//go:build integration

package natsauth

import (
	"encoding/base64"
	"fmt"
	"testing"

	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestWithdrawingAGrantRevokesAccess(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	shared := runningLab(t, 3, 1)
	t.Run("user", func(t *testing.T) {
		l := shared.bind(t, 0)
		team := shared.bind(t, 1)
		stranger := shared.bind(t, 2)
		l.grant("users", team, userKind, accountKind)
		team.Create(userKind, "app", l.accountRef("orders"))
		credentials := team.credentials("app")
		key := team.user("app").PublicKey
		conn := l.connect(0, credentials)

		stranger.Create(userKind, "app", l.accountRef("orders"), "publicKey: "+key)
		stranger.awaitReady(userKind, "app", v1beta1.ReasonReferenceNotPermitted)
		stranger.Await(userKind, "app", v1beta1.ConditionReferencesResolved, v1beta1.ReasonNoGrant)
		l.Expect(stranger.user("app").JWT).To(gomega.BeEmpty())
		stranger.removeAndWait(userKind, "app")
		l.Must(conn.Flush())

		// The invalid subject keeps the controller from restoring the finalizer.
		evade := l.mergePatch("{metadata: {finalizers: null}, spec: {permissions: {publish: {allow: [a b]}}}}")
		l.Must(l.Client.Patch(t.Context(), team.Object(userKind, "app"), evade))
		team.awaitReady(userKind, "app", v1beta1.ReasonInvalidJWT)

		team.forgeTimeOfIssue("app-creds")
		l.Delete(grantKind, "users")
		l.awaitLockedOut(conn, credentials)
		team.AwaitGone("Secret", "app-creds")

		team.edit(userKind, "app", "permissions: null")
		l.grant("users", team, userKind, accountKind)
		l.connect(0, team.credentials("app"))
		l.Expect(team.user("app").PublicKey).NotTo(gomega.Equal(key))

		l.Must(l.checkRejected(credentials))
	})

	t.Run("account", func(t *testing.T) {
		l := shared.bind(t, 0)
		team := shared.bind(t, 1)
		team.Create(accountKind, "team", l.operatorRef())
		team.awaitReady(accountKind, "team", v1beta1.ReasonReferenceNotPermitted)
		l.Expect(team.account("team").PublicKey).To(gomega.BeEmpty())

		l.grant("accounts", team, accountKind, operatorKind)
		kept := team.addUser("kept", "team")
		deleted := team.addUser("deleted", "team")
		conn := l.connect(0, kept)

		l.Delete(grantKind, "accounts")
		l.awaitLockedOut(conn, kept)
		team.awaitReady(userKind, "kept", v1beta1.ReasonAccountNotAdmitted)

		team.removeAndWait(userKind, "deleted")
		l.Expect(team.account("team").JWT).To(gomega.BeEmpty())

		l.grant("accounts", team, accountKind, operatorKind)
		l.connect(0, kept)
		l.Must(l.checkRejected(deleted))
		l.Expect(l.operator().DeletedAccounts).To(gomega.BeEmpty())
	})

	t.Run("import", func(t *testing.T) {
		l := shared.bind(t, 0)
		team := shared.bind(t, 2)
		l.grant("importers", team, accountKind, operatorKind)
		l.grant("imports", team, accountKind, accountKind)
		l.addAccount("api", "exports: [{name: api, type: Service, subject: api}]")
		team.addAccount("caller", "imports: [{export: api, "+l.accountRef("api")+"}]")
		l.serve(l.connect(0, l.addUser("api", "api")), "api")

		conn := l.connect(0, team.addUser("caller", "caller"))
		l.awaitReply(conn, "api", "served")

		l.Delete(grantKind, "imports")
		team.Await(accountKind, "caller", v1beta1.ConditionReferencesResolved, v1beta1.ReasonNoGrant)
		l.awaitReply(conn, "api", "no responders")
	})

	t.Run("trust", func(t *testing.T) {
		l := shared.bind(t, 0)
		team := shared.bind(t, 1)
		l.grant("trusts", team, "NatsOperatorTrust", operatorKind)
		team.Create("NatsOperatorTrust", "demo", l.operatorRef())
		team.awaitReady("NatsOperatorTrust", "demo", v1beta1.ReasonMirrored)

		l.Delete(grantKind, "trusts")
		team.awaitReady("NatsOperatorTrust", "demo", v1beta1.ReasonReferenceNotPermitted)
		l.Expect(env.Get(team, "demo", &natsv1beta1.NatsOperatorTrust{}).Status.OperatorJWT).To(gomega.BeEmpty())
	})
}

// forgeTimeOfIssue stores a JWT whose time of issue is not a valid Kubernetes timestamp.
func (l *lab) forgeTimeOfIssue(name string) {
	l.Helper()
	signer := l.newKey(nkeys.PrefixByteAccount)
	user := l.newKey(nkeys.PrefixByteUser)
	encode := base64.RawURLEncoding.EncodeToString
	token := encode([]byte(`{"typ":"JWT","alg":"ed25519-nkey"}`)) + "." + encode(fmt.Appendf(nil,
		`{"iat":999999999999,"iss":%q,"sub":%q,"nats":{"type":"user","version":2}}`, signer.Public, user.Public))
	signature, err := signer.Pair.Sign([]byte(token))
	l.Must(err)
	secret := env.Get(l, name, &corev1.Secret{})
	secret.Data["user.creds"] = l.credentialsFile(token+"."+encode(signature), user)
	l.Must(l.Client.Update(l.Context(), secret))
}

func TestTenantCannotRemoveFinalizers(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := runningLab(t, 1, 1)
	tenant := l.WildcardUser()
	credentials := l.credentials("shop")

	strip := l.mergePatch("metadata: {finalizers: null}")
	for kind, name := range map[string]string{userKind: "shop", accountKind: "orders"} {
		l.Eventually(func() error { return tenant.Patch(t.Context(), l.Object(kind, name), strip, client.DryRunAll) }).
			Should(gomega.MatchError(gomega.ContainSubstring("would skip the revocation")))
		l.Must(tenant.Patch(t.Context(), l.Object(kind, name), l.mergePatch("metadata: {labels: {a: b}}")))
		l.Must(l.Client.Patch(t.Context(), l.Object(kind, name), strip, client.DryRunAll))
	}

	l.removeAndWait(userKind, "shop")
	l.Must(l.checkRejected(credentials))
	l.removeAndWait(accountKind, "orders")
}

func TestTenantCannotTakeAnotherAccount(t *testing.T) {
	t.Parallel()
	l := runningLab(t, 2, 1)
	team := l.tenant(1)
	orders := l.account("orders")
	l.grant("accounts", team, accountKind, operatorKind)
	team.addSeed("signer", nkeys.PrefixByteAccount)

	for _, key := range []string{orders.PublicKey, l.operator().SystemAccount.PublicKey} {
		team.Create(accountKind, "thief", l.operatorRef(), "publicKey: "+key, signingKeys("signer"))
		team.awaitReady(accountKind, "thief", v1beta1.ReasonPublicKeyInUse)
		team.removeAndWait(accountKind, "thief")
	}
	l.Expect(l.operator().DeletedAccounts).To(gomega.BeEmpty())

	t.Log("The JWTs of a tenant's own NatsOperator never reach the servers.")
	team.Create(operatorKind, "own", "systemAccountRef: {name: sys}")
	team.Create(systemKind, "sys", "operatorRef: {name: own}")

	team.Create(accountKind, "thief", "operatorRef: {name: own}", "publicKey: "+orders.PublicKey, signingKeys("signer"),
		"exports: [{name: e, type: Stream, subject: e}]")
	team.Await(accountKind, "thief", v1beta1.ConditionDistributed, v1beta1.ReasonNoSystemConnection)
	l.Expect(storedJWT(l.servers[0], orders.PublicKey)).To(gomega.Equal(orders.JWT))

	team.Create(accountKind, "importer", l.operatorRef(), "imports: [{export: e, "+team.accountRef("thief")+"}]")
	team.awaitReady(accountKind, "importer", v1beta1.ReasonImportsUnresolved)

	t.Log("A tenant can take an unrecorded key, and sign with a seed in its namespace that it cannot read.")
	writer, err := client.New(l.Env.UserWithRole(t, &rbacv1.Role{
		ObjectMeta: metav1.ObjectMeta{Namespace: team.Namespace},
		Rules: []rbacv1.PolicyRule{
			{APIGroups: []string{v1beta1.GroupVersion.Group}, Resources: []string{"natsaccounts"}, Verbs: []string{"create"}},
		},
	}), client.Options{})
	l.Must(err)

	unrecorded := "publicKey: " + l.newKey(nkeys.PrefixByteAccount).Public
	l.Eventually(func() error {
		return writer.Create(t.Context(),
			team.Build(accountKind, "first", l.operatorRef(), unrecorded, signingKeys("signer")))
	}).Should(gomega.Succeed())
	team.awaitDistributed("first")

	t.Log("Seeds in other namespaces are out of reach.")
	team.Create(accountKind, "borrower", l.operatorRef(), signingKeys("orders-account-signing-1"))
	team.awaitReady(accountKind, "borrower", v1beta1.ReasonKeysPending)
}

func TestInvalidSpecsAreRejected(t *testing.T) {
	t.Parallel()
	l := newLab(t, 1, 0)

	const identity = "keys: {identity: {secretKeyRef: {name: a, key: b}}}"
	account := l.newKey(nkeys.PrefixByteAccount).Public
	user := l.newKey(nkeys.PrefixByteUser).Public
	base := map[string]string{
		operatorKind: "systemAccountRef: {name: sys}", systemKind: l.operatorRef(), accountKind: l.operatorRef(),
		userKind: l.accountRef("orders"), "NatsAccountTrust": "accountRef: {name: orders}",
	}

	for _, tc := range []struct{ kind, spec, message string }{
		{kind: operatorKind, spec: "jwt: x, " + identity, message: "mutually exclusive"},
		{kind: operatorKind, spec: "jwt: x", message: "at least one key"},
		{
			kind:    operatorKind,
			spec:    "keys: {signing: [{name: a, retiring: true, secretKeyRef: {name: a, key: b}}]}",
			message: "not be retiring",
		},
		{kind: systemKind, spec: "publicKey: " + account, message: "at least one key"},
		{kind: accountKind, spec: "publicKey: " + account + ", " + identity, message: "mutually exclusive"},
		{kind: accountKind, spec: "jwtTTL: 1s", message: "at least 5s"},
		{kind: accountKind, spec: "jwtTTL: 3600", message: "or a duration"},
		{kind: accountKind, spec: "jwtTTL: 2d", message: "jwtTTL"},
		{kind: accountKind, spec: "limits: {jetstream: {streams: 1, tiers: [{name: R1}]}}", message: "mutually exclusive"},
		{kind: accountKind, spec: "exports: [{preset: jetstream-stepdown, name: a}]", message: "preset alone"},
		{
			kind:    accountKind,
			spec:    "exports: [{name: a, type: Stream, subject: a, responseType: Chunked}]",
			message: "requires type Service",
		},
		{
			kind:    accountKind,
			spec:    "exports: [{name: a, type: Stream, subject: a, importers: []}]",
			message: "requires access Private",
		},
		{kind: userKind, spec: "preset: readonly, permissions: {}", message: "mutually exclusive"},
		{kind: userKind, spec: "preset: leafnode, connectionTypes: [MQTT]", message: "mutually exclusive"},
		{kind: userKind, spec: "role: a, permissions: {}", message: "role excludes"},
		{kind: userKind, spec: "role: a, bearer: true", message: "role excludes"},
		{kind: userKind, spec: "publicKey: " + user + ", bearer: true", message: "would be a credential"},
		{kind: userKind, spec: "connectionTypes: [MQTT], bearer: false", message: "need a bearer token"},
		{kind: userKind, spec: "connectionTypes: [MQTT], publicKey: " + user, message: "need a bearer token"},
		{kind: userKind, spec: "jwtTTL: 10s", message: "between 1m"},
		{kind: accountKind, spec: "roles: [{name: a, connectionTypes: [MQTT]}]", message: "need a bearer token"},
		{
			kind:    accountKind,
			spec:    "imports: [{publicKey: " + account + ", export: a}]",
			message: "either accountRef and export",
		},
		{kind: userKind, spec: "preset: auth-controller", message: "require a NatsSystemAccount"},
		{
			kind:    userKind,
			spec:    "publicKey: " + user + ", credentials: {secretKeyRef: {name: a}}",
			message: "mutually exclusive",
		},
		{kind: userKind, spec: "publicKey: " + account, message: "should match"},
		{kind: "NatsAccountTrust", spec: "publicKey: " + account, message: "either accountRef or publicKey"},
		{kind: "NatsAccountTrust", spec: "jwt: x", message: "requires publicKey"},
	} {
		err := l.Client.Create(t.Context(), l.Build(tc.kind, "invalid", base[tc.kind], tc.spec))
		l.Expect(err).To(gomega.MatchError(gomega.ContainSubstring(tc.message)), tc.spec)
	}

	l.Create("NatsAccountTrust", "literal", "publicKey: "+account, "jwt: x")
	for kind, field := range map[string]string{accountKind: "operatorRef", userKind: "accountRef"} {
		l.Create(kind, "valid", base[kind])
		err := l.Client.Patch(t.Context(), l.Object(kind, "valid"), l.mergePatch("spec: {"+field+": {name: other}}"))
		l.Expect(err).To(gomega.MatchError(gomega.ContainSubstring("immutable")))
	}
}
