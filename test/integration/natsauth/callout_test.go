//go:build integration

package natsauth

import (
	"testing"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/account"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/preflight"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/callout"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func (l *lab) signingKey(account string) nkeys.KeyPair {
	l.Helper()
	pair, err := nkeys.FromSeed(env.Get(l, account+"-account-signing-1", &corev1.Secret{}).Data["seed"])
	l.Must(err)
	return pair
}

// requireXKey checks the account login while its new callout has no xkey, and then gives it one.
func (l *lab) requireXKey() nkeys.KeyPair {
	l.AwaitGate(accountKind, "login", "CalloutXKey", "0s")
	l.Expect(account.PreviewCallout(env.Get(l, "login", &v1beta1.NatsAccount{}))).To(gomega.HaveLen(1))

	listener := l.connect(0, l.credentials("login-service"))
	requests, err := listener.SubscribeSync(callout.Subject)
	l.Must(err)
	l.Must(callout.Service{}.Serve(listener))
	l.Expect(dial(l.servers[0], l.credentials("sentinel"))).Error().To(gomega.HaveOccurred())

	captured, err := requests.NextMsg(timeout)
	l.Must(err)
	l.Expect(string(captured.Data)).To(gomega.HavePrefix(nkeys.XKeyVersionV1))

	l.addUser("leaver", "login")
	l.removeAndWait(userKind, "leaver") // waits until the servers have the revocation
	listener.Close()

	pair, err := nkeys.CreateCurveKeys()
	l.Must(err)
	public, err := pair.PublicKey()
	l.Must(err)
	l.edit(accountKind, "login", "authCallout: {xkey: "+public+"}")
	l.awaitDistributed("login")
	return pair
}

func TestCalloutAndMappings(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := runningLab(t, 1, 1)
	l.applySample("auth-callout.yaml")
	xkey := l.requireXKey()
	l.awaitDistributed("portal")

	l.serve(l.connect(0, l.addUser("backend", "portal")), "orders.*")
	service := callout.Service{
		Issuer: l.signingKey("login"), Account: l.account("portal").PublicKey, Signer: l.signingKey("portal"), XKey: xkey,
	}
	l.Must(service.Serve(l.connect(0, l.credentials("login-service"))))
	sentinel := l.credentials("sentinel")
	l.Must(l.checkRejected(sentinel))

	app := l.connect(0, sentinel, nats.Token(callout.Token))
	l.awaitReply(app, "legacy.a", "served")

	l.edit(accountKind, "portal", `mappings: [{source: "a.*", destinations: [{subject: "orders.{{partition(3, 1)}}"}]}]`)
	l.awaitReply(app, "a.b", "served")
	l.Expect(request(app, "legacy.a")).NotTo(gomega.ContainSubstring("served"))

	l.edit(accountKind, "login", "authCallout: {xkey: null}")
	l.Expect(l.Await(accountKind, "login", v1beta1.ConditionReady, v1beta1.ReasonInvalidJWT)).
		To(gomega.ContainSubstring("keeps its last key"))
	l.connect(0, sentinel, nats.Token(callout.Token))

	// While the rest of the spec is invalid, the callout follows its users, and stays on without any.
	l.edit(accountKind, "login", `mappings: [{source: a, destinations: [{subject: "b.>"}]}]`)
	l.awaitReady(accountKind, "login", v1beta1.ReasonInvalidJWT)

	edited := env.Get(l, "login", &v1beta1.NatsAccount{})
	edited.Spec.AuthCallout = v1beta1.AuthCallout{}
	checker := preflight.Checker{Planned: l.Client, Stored: l.Client}
	l.Expect(checker.Preview(t.Context(), edited)).To(gomega.ConsistOf(
		gomega.HaveField("Action", preview.Update), gomega.HaveField("Action", preview.Blocked)))

	l.removeAndWait(userKind, "login-service")
	l.Must(service.Serve(l.connect(0, l.addUser("login-service", "login"))))
	l.connect(0, sentinel, nats.Token(callout.Token))
	l.edit(accountKind, "login", "mappings: null, authCallout: {users: [typo]}")
	l.awaitReady(accountKind, "login", v1beta1.ReasonReferenceNotFound)
	l.Expect(dial(l.servers[0], sentinel)).Error().To(gomega.HaveOccurred())

	l.Patch(l.Object(accountKind, "login"),
		`{"metadata":{"annotations":{"`+v1beta1.AnnotationForceUnencryptedCallout+`":"login"}}}`)
	l.Await(accountKind, "login", v1beta1.ConditionCalloutEncrypted, v1beta1.ReasonLoginsExposed)

	l.edit(accountKind, "login", "authCallout: null")
	l.connect(0, sentinel)
}

func TestAdoptionKeepsCalloutAndMappings(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := runningLab(t, 1, 1)
	identity := l.addSeed("legacy", nkeys.PrefixByteAccount)
	user := l.newKey(nkeys.PrefixByteUser)
	existing := jwt.NewAccountClaims(identity.Public)
	existing.AddMapping("old", jwt.WeightedMapping{Subject: "new"})
	existing.EnableExternalAuthorization(user.Public)
	existing.Authorization.AllowedAccounts.Add(jwt.AnyAccount)
	existing.Limits.LeafNodeConn = 2
	l.pushExternally(l.connect(0, l.addUser("admin", "sys")), existing)
	service := l.connect(0, l.credentialsFile(l.encode(jwt.NewUserClaims(user.Public), identity), user))
	l.Must(callout.Service{Issuer: identity.Pair}.Serve(service))
	l.serve(service, "new")

	l.Create(accountKind, "legacy", l.operatorRef(), "keys: {identity: {secretKeyRef: {name: legacy, key: seed}}}",
		"authCallout: {users: [other]}")
	l.awaitReady(accountKind, "legacy", v1beta1.ReasonTakeoverDropsClaims)
	l.Expect(l.account("legacy").DroppedClaims).To(gomega.ConsistOf("mappings[old to new]", "limits.leaf",
		"authorization.allowed_accounts[*]", "authorization.auth_users["+user.Public+"]"))

	l.edit(accountKind, "legacy", `mappings: [{source: old, destinations: [{subject: new}]}], limits: {leafNodes: 2}, `+
		`authCallout: {allowedAccounts: ["*"], users: [`+user.Public+`]}`)
	l.awaitDistributed("legacy")
	l.Await(accountKind, "legacy", v1beta1.ConditionCalloutEncrypted, v1beta1.ReasonLoginsExposed)
	l.Expect(claims.DecodeAccount(storedJWT(l.servers[0], identity.Public), identity.Public).Authorization).
		To(gomega.Equal(existing.Authorization))

	sentinel := l.addUser("sentinel", "legacy")
	l.awaitReply(l.connect(0, sentinel, nats.Token(callout.Token)), "old", "served")

	l.Must(l.checkRejected(sentinel))

	// Only the record then knows of the callout, as after the loss of the status and the servers.
	l.edit(accountKind, "legacy", "authCallout: null")
	l.awaitDistributed("legacy")

	l.stop()
	l.start()
	l.edit(accountKind, "legacy", "authCallout: {users: ["+user.Public+"]}")
	l.Await(accountKind, "legacy", v1beta1.ConditionCalloutEncrypted, v1beta1.ReasonLoginsExposed)
	l.awaitDistributed("legacy")

	l.edit(accountKind, "legacy", "authCallout: null")
	l.awaitDistributed("legacy")
	l.edit(accountKind, "legacy", "authCallout: {users: [sentinel]}")
	l.AwaitGate(accountKind, "legacy", "CalloutXKey", "0s")
}
