//go:build integration

package natscluster

import (
	"errors"
	"net/url"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"
	"github.com/onsi/gomega/types"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/reach"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/callout"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// userNamed returns a user with newPassword.
func userNamed(name, fields string) string {
	return `{name: ` + name + `, passwordSecretRef: {name: logins, key: other}, ` + fields + `}`
}

func asUser(name string) nats.Option { return nats.UserInfo(name, newPassword) }

var ignoreErrors = nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})

func (l *lab) useAuth(text string) func(*v1beta1.NatsClusterSpec) {
	return func(s *v1beta1.NatsClusterSpec) { s.StaticAuth = l.staticAuth(text) }
}

func (l *lab) startWithAuth(text string) {
	l.Helper()
	cluster := withJetStream("demo", 1)
	cluster.Spec.StaticAuth = l.staticAuth(text)
	l.Add(loginSecret(), cluster)
	l.untilSteady("demo")
}

// delivery subscribes, and returns a function that reports whether a message of a client of the same server arrives.
func (l *lab) delivery(from, to *nats.Conn, subject string) func() bool {
	l.Helper()
	received := make(chan *nats.Msg, 1)
	_, err := to.ChanSubscribe(subject, received)
	l.Must(errors.Join(err, to.FlushTimeout(wait)))

	return func() bool {
		l.Must(errors.Join(from.Publish(subject, nil), from.FlushTimeout(wait), to.FlushTimeout(wait)))
		select {
		case <-received:
			return true
		default:
			return false
		}
	}
}

func plannedStep(action preview.Action, reason string) types.GomegaMatcher {
	return gomega.And(gomega.HaveField("Action", action), gomega.HaveField("Reason", gomega.ContainSubstring(reason)))
}

func TestRemovedAccountLosesAccessAndKeepsItsStreams(t *testing.T) {
	t.Parallel()

	l := start(t)
	shop := `{name: shop, users: [` + userNamed("shop", "") + `]`
	l.startWithAuth(`accounts: [` + shop + `, exports: [{type: Stream, subject: "events.>"}]},
  {name: team, jetstream: {}, users: [` + appUser + `],
   imports: [{account: shop, type: Stream, subject: "events.>"}]}]`)
	fill(t, l.appURL("demo-0", oldPassword), 1)
	publisher := l.mustLogin(asUser("shop"))
	member := l.mustLogin(nats.UserInfo("app", oldPassword))
	l.Expect(l.delivery(publisher, member, "events.paid")()).To(gomega.BeTrue())
	from := l.mark()

	removal := l.useAuth(`accounts: [` + shop + `}, {name: new, users: [` + userNamed("new", "") + `]}]`)
	l.Expect(l.previewChange(removal)).To(gomega.ConsistOf(
		plannedStep(preview.Reload, "users or accounts"), plannedStep(preview.Blocked, "team/KEEP")))
	l.change("demo", removal)

	l.untilRefused("demo-0", nats.UserInfo("app", oldPassword))
	l.Eventually(member.IsClosed).Should(gomega.BeTrue())
	l.until("demo", "retaining", blockedBy(v1beta1.ReasonAccountInUse, "removed users and imports have no access"))
	l.mustLogin(asUser("new")).Close()
	l.Expect(l.stops(from)).To(gomega.BeEmpty())

	t.Log("Other changes proceed, and the streams survive the restart.")
	publisher.Close()
	l.change("demo", withMemory("300Mi"))
	l.Eventually(func() []string { return l.stops(from) }).Should(gomega.HaveLen(1))
	l.until("demo", "retaining", blockedBy(v1beta1.ReasonAccountInUse, "a new user of your own"))

	t.Log("The remedy needs no earlier login.")
	l.change("demo", l.useAuth(`accounts: [`+shop+`}, {name: team, jetstream: {}, users: [`+userNamed("admin", "")+`]}]`))
	l.untilSteady("demo")
	admin := "nats://" + url.UserPassword("admin", newPassword).String() + "@" + l.kubelet.Addr("demo-0-0") + ":4222"
	expectStoredMessages(t, admin)
	js, end := connect(t, admin)
	l.Must(js.DeleteStream(t.Context(), "KEEP"))
	end()

	l.change("demo", removal)
	l.untilSteady("demo")
	l.untilRefused("demo-0", asUser("admin"))
}

func TestRemovalOfStaticAuthThatStreamsBlockKeepsTheLogins(t *testing.T) {
	t.Parallel()

	l := start(t)
	team := `accounts: [{name: team, jetstream: {}, users: [` + appUser + `]}]`
	l.startWithAuth(team)
	fill(t, l.appURL("demo-0", oldPassword), 1)

	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.StaticAuth = nil })

	blocked := l.until("demo", "blocked", blockedBy(v1beta1.ReasonAccountInUse, "team/KEEP"))
	l.Expect(blocked.Status.Waits).To(gomega.HaveEach(gomega.HaveField("Operation", "Validation")))
	expectStoredMessages(t, l.appURL("demo-0", oldPassword))
	l.untilRefused("demo-0")

	l.change("demo", l.useAuth(team))
	l.untilSteady("demo")
	expectStoredMessages(t, l.appURL("demo-0", oldPassword))
}

func TestRefusedRemovalOfStaticAuthKeepsTheLogins(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	l := start(t)
	cluster := plain("demo", 1)
	cluster.Spec.StaticAuth = l.staticAuth(`users: [` + appUser + `]`)
	cluster.Spec.Service = balanced()
	l.Add(loginSecret(), cluster)
	l.untilSteady("demo")

	l.change("demo", func(s *v1beta1.NatsClusterSpec) {
		s.StaticAuth = nil
		s.Service.LoadBalancerSourceRanges = []string{"203.0.113.0/24"}
	})

	l.until("demo", "blocked", needsConsent)
	l.mustLogin(nats.UserInfo("app", oldPassword)).Close()
	l.untilRefused("demo-0")

	l.change("demo", l.useAuth(`users: [`+appUser+`]`))
	l.untilSteady("demo")
	l.mustLogin(nats.UserInfo("app", oldPassword)).Close()
}

func TestNewPasswordOfARenamedAccountDoesNotOpenTheOldOne(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	l := start(t)
	const fields = `, jetstream: {}, users: [` + appUser + `]}`
	l.startWithAuth(`accounts: [{name: former` + fields + `]`)
	fill(t, l.appURL("demo-0", oldPassword), 1)

	l.change("demo", l.useAuth(`accounts: [{name: next`+fields+`]`))
	l.until("demo", "blocked", blockedBy(v1beta1.ReasonAccountInUse, "former/KEEP"))
	l.setLogin("app", []byte(newPassword))

	l.untilRefused("demo-0", nats.UserInfo("app", oldPassword))
	l.Expect(l.login("demo-0", asUser("app"))).Error().To(gomega.MatchError(nats.ErrAuthorization))

	l.change("demo", l.useAuth(`accounts: [{name: former, jetstream: {}}, {name: next`+fields+`]`))
	l.untilSteady("demo")
	l.mustLogin(asUser("app")).Close()
}

func TestInvalidEditStillRemovesAccess(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	l := start(t)
	const (
		exports = `exports: [{type: Stream, subject: "events.>"}]`
		imports = `imports: [{account: shop, type: Stream, subject: "events.>"}]`
	)
	reader := userNamed("reader", `permissions: {subscribe: {allow: [secret, open]}}`)
	original := `accounts: [{name: shop, users: [` + userNamed("shop", "") + `, ` + reader + `,
  {name: guest, anonymous: true}], ` + exports + `}, {name: team, users: [` + userNamed("team", "") + `], ` +
		imports + `}, {name: former, users: [` + appUser + `]}]`
	l.startWithAuth(original)
	publisher := l.mustLogin(asUser("shop"))
	readerConn := l.mustLogin(asUser("reader"), ignoreErrors)
	imported := l.delivery(publisher, l.mustLogin(asUser("team")), "events.paid")
	secret := l.delivery(publisher, readerConn, "secret")
	open := l.delivery(publisher, readerConn, "open")
	guest := l.mustLogin()
	former := l.mustLogin(nats.UserInfo("app", oldPassword))
	l.Expect([]bool{imported(), secret(), open()}).To(gomega.HaveEach(true))

	// The edit removes the export, but not its import.
	reader = userNamed("reader", `permissions: {subscribe: {allow: [open, added]}}`)
	invalid := l.useAuth(`accounts: [{name: shop, users: [` + userNamed("shop", "") + `, ` + reader + `]},
  {name: team, users: [` + userNamed("team", "") + `], ` + imports + `}]`)
	l.Expect(l.previewChange(invalid)).To(gomega.ConsistOf(
		plannedStep(preview.Blocked, "no such Stream export"), plannedStep(preview.Reload, "imports end")))
	l.change("demo", invalid)

	l.untilRefused("demo-0")
	l.untilRefused("demo-0", nats.UserInfo("app", oldPassword))
	l.Eventually(guest.IsClosed).Should(gomega.BeTrue())
	l.Eventually(former.IsClosed).Should(gomega.BeTrue())
	l.Eventually(imported).Should(gomega.BeFalse())
	l.Eventually(secret).Should(gomega.BeFalse())
	l.Expect(open()).To(gomega.BeTrue())
	l.Expect(l.delivery(publisher, readerConn, "added")()).To(gomega.BeFalse())

	l.change("demo", l.useAuth(original))
	l.untilSteady("demo")
	l.Expect(imported()).To(gomega.BeTrue())
	l.mustLogin().Close()
}

func TestRestartOnlyChangeDelaysNoRevocation(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	l := start(t)
	service := callout.Service{Account: "apps"}
	service.Issuer, _ = nkeys.CreateAccount()
	issuer, _ := service.Issuer.PublicKey()
	accounts := func(users string) string {
		return `accounts: [{name: login, users: [` + userNamed("service", "") + `]}, {name: apps, users: [` + users + `]}]`
	}
	l.startWithAuth(accounts(appUser) + "\nauthCallout: {user: service, issuer: " + issuer + "}")
	serviceConn := l.mustLogin(asUser("service"), ignoreErrors)
	l.Must(service.Serve(serviceConn))
	admitted := l.mustLogin(nats.Token(callout.Token))
	app := l.mustLogin(nats.UserInfo("app", oldPassword))
	from := l.mark()

	// A server can reload neither a new anonymous user nor the removal of the callout.
	l.change("demo", func(s *v1beta1.NatsClusterSpec) {
		s.StaticAuth = l.staticAuth(accounts(`{name: guest, anonymous: true}`))
		s.Rollout.Paused = new(true)
	})

	l.Eventually(app.IsClosed).Should(gomega.BeTrue())
	l.Eventually(admitted.IsClosed).Should(gomega.BeTrue())
	l.Expect(l.login("demo-0", nats.UserInfo("app", oldPassword))).Error().To(gomega.HaveOccurred())
	l.Expect(l.login("demo-0", nats.Token(callout.Token))).Error().To(gomega.HaveOccurred())
	l.Expect(l.stops(from)).To(gomega.BeEmpty())

	serviceConn.Close()
	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.Rollout.Paused = nil })
	l.untilSteady("demo")
	guest := l.mustLogin()

	t.Log("The anonymous user gets a password.")
	l.change("demo", func(s *v1beta1.NatsClusterSpec) {
		s.StaticAuth = l.staticAuth(accounts(userNamed("guest", "")))
		s.Rollout.Paused = new(true)
	})
	l.untilRefused("demo-0")
	l.Eventually(guest.IsClosed).Should(gomega.BeTrue())
	l.Expect(l.stops(from)).To(gomega.HaveLen(1))
}

func TestTokenStaysUntilItsSuccessorExists(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	l := start(t)
	l.startWithAuth(loginToken)
	from := l.mark()

	l.change("demo", l.useAuth(`tokenSecretRef: {name: absent, key: token}`))

	l.untilWait("NewSecretReady", "stays valid for the token")
	l.mustLogin(nats.Token(oldPassword)).Close()
	l.untilRefused("demo-0")
	l.Expect(l.stops(from)).To(gomega.BeEmpty())

	l.change("demo", l.useAuth(`tokenSecretRef: {name: logins, key: other}`))
	l.untilSteady("demo")
	l.mustLogin(nats.Token(newPassword)).Close()
}

// blockSpec makes the spec invalid.
var blockSpec = inline(`{"port": 1}`)

func TestBlockedEditStillClosesTheNetwork(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	l := start(t)
	peer := func(cidr string) networkingv1.NetworkPolicyPeer {
		return networkingv1.NetworkPolicyPeer{IPBlock: &networkingv1.IPBlock{CIDR: cidr}}
	}
	kept := peer("10.1.0.0/16")
	removed := peer("10.2.0.0/16")
	added := peer("10.3.0.0/16")
	cluster := plain("demo", 1)
	cluster.Spec.StaticAuth = l.staticAuth(`users: [` + appUser + `]`)
	cluster.Spec.ClientsFrom = []networkingv1.NetworkPolicyPeer{kept, removed}
	cluster.Spec.Service = &v1beta1.ServiceTemplate{Type: corev1.ServiceTypeLoadBalancer}
	cluster.Spec.WebSocket = &v1beta1.AdvertisedListener{}
	l.Add(loginSecret(), cluster)
	l.untilSteady("demo")
	peers := func() (all []networkingv1.NetworkPolicyPeer) {
		for _, rule := range env.Get(l, "demo", &networkingv1.NetworkPolicy{}).Spec.Ingress {
			all = append(all, rule.From...)
		}
		return all
	}

	edit := func(s *v1beta1.NatsClusterSpec) {
		blockSpec(s)
		s.ClientsFrom = []networkingv1.NetworkPolicyPeer{kept, added}
		s.Service = nil
		s.WebSocket = nil
	}
	l.Expect(l.previewChange(edit)).To(gomega.ContainElement(
		gomega.HaveField("Targets", gomega.ConsistOf("NetworkPolicy/demo", "Service/demo", "Service/demo-websocket"))))
	l.change("demo", edit)

	l.until("demo", "blocked", reason(v1beta1.ConditionProgressing, v1beta1.ReasonInvalidSpec))
	l.Expect(peers()).To(gomega.ContainElement(kept))
	l.Expect(peers()).NotTo(gomega.ContainElement(gomega.BeElementOf(removed, added)))
	l.Expect(env.Get(l, "demo", &corev1.Service{}).Spec.Type).To(gomega.Equal(corev1.ServiceTypeClusterIP))
	l.Expect(env.Get(l, "demo-websocket", &corev1.Service{}).Spec.Selector).To(gomega.HaveKey("holdfast.dev/closed"))
	l.untilWait(reach.GateApplied.Name, "10.2.0.0/16 on port 4222")

	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.ExtraConfig.Inline = nil })
	l.untilSteady("demo")
	l.Expect(peers()).To(gomega.ContainElements(kept, added))
	l.Expect(l.Client.Get(t.Context(), l.Key("demo-websocket"), &corev1.Service{})).
		To(gomega.Satisfy(apierrors.IsNotFound))
}

func TestBlockedEditCreatesTheFirstNetworkPolicy(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	l := start(t)
	cluster := plain("demo", 1)
	cluster.Spec.Monitor.NetworkPolicy = new(false)
	l.Add(cluster)
	l.untilSteady("demo")
	peer := networkingv1.NetworkPolicyPeer{IPBlock: &networkingv1.IPBlock{CIDR: "10.1.0.0/16"}}

	l.change("demo", func(s *v1beta1.NatsClusterSpec) {
		blockSpec(s)
		s.Monitor.NetworkPolicy = nil
		s.ClientsFrom = []networkingv1.NetworkPolicyPeer{peer}
	})

	l.until("demo", "blocked", reason(v1beta1.ConditionProgressing, v1beta1.ReasonInvalidSpec))
	l.Expect(env.Get(l, "demo", &networkingv1.NetworkPolicy{}).Spec.Ingress).
		To(gomega.ContainElement(gomega.HaveField("From", gomega.ContainElement(peer))))
}

func TestRefusedServiceStillLosesItsSourceRange(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	l := start(t)
	cluster := plain("demo", 1)
	cluster.Spec.StaticAuth = l.staticAuth(`users: [` + appUser + `]`)
	cluster.Spec.Service = &v1beta1.ServiceTemplate{
		Type: corev1.ServiceTypeLoadBalancer, LoadBalancerSourceRanges: []string{"10.1.0.0/16", "10.2.0.0/16"},
	}
	l.Add(loginSecret(), cluster)
	l.untilSteady("demo")

	l.change("demo", func(s *v1beta1.NatsClusterSpec) {
		s.Service.Annotations = map[string]string{"not a name": "x"}
		s.Service.LoadBalancerSourceRanges = []string{"10.1.0.0/16"}
	})

	l.Eventually(func() []string { return env.Get(l, "demo", &corev1.Service{}).Spec.LoadBalancerSourceRanges }).
		Should(gomega.ConsistOf("10.1.0.0/16"))
	l.untilProgress("not a name")

	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.Service.Annotations = nil })
	l.untilSteady("demo")
}

func TestRemovedClientCAEndsWithoutTheRestOfTheEdit(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	cluster := plain("demo", 1)
	l := startSecured(t, cluster)
	cluster.Spec.TLS.ClientAuth = verified
	l.Add(cluster)
	l.untilSteady("demo")
	from := l.mark()
	expectReplaced := func(hold func(*v1beta1.NatsClusterSpec)) {
		old := l.presenting(l.clients, "a")
		l.Expect(l.admits("tls", old)).To(gomega.BeTrue())
		l.change("demo", hold)
		l.until("demo", "held", func(c *v1beta1.NatsCluster) bool { return c.Status.ObservedGeneration == c.Generation })

		l.clients = newAuthority(t)
		l.replaceSecret("clients", pair(t, l.clients, "a", time.Hour))
		l.poke("demo")

		l.Eventually(func() bool { return l.admits("tls", old) }).Should(gomega.BeFalse())
		l.Expect(l.admits("tls", l.presenting(l.clients, "a"))).To(gomega.BeTrue())
	}

	expectReplaced(blockSpec)
	expectReplaced(func(s *v1beta1.NatsClusterSpec) {
		s.ExtraConfig.Inline = nil
		s.Rollout.Paused = new(true)
		withMemory("300Mi")(s)
	})
	l.Expect(l.stops(from)).To(gomega.BeEmpty())

	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.Rollout.Paused = nil })
	l.untilSteady("demo")
	l.Expect(l.admits("tls", l.presenting(l.clients, "a"))).To(gomega.BeTrue())
}

func blockFirstClientCA(s *v1beta1.NatsClusterSpec) {
	blockSpec(s)
	s.TLS.ClientAuth = verified
}

func TestFirstClientCARestartsABlockedServerAsPlanned(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	cluster := plain("demo", 1)
	l := startSecured(t, cluster)
	cluster.Spec.SystemUser.Enabled = new(false)
	l.Add(cluster)
	l.untilSteady("demo")

	l.Expect(l.previewChange(blockFirstClientCA)).To(gomega.ContainElement(plannedStep(preview.Restart, "tls.clientAuth")))
	l.change("demo", blockFirstClientCA)

	l.Eventually(func() bool {
		return !l.admits("tls", l.presenting(nil, "")) && l.admits("tls", l.presenting(l.clients, "a"))
	}).Should(gomega.BeTrue())
}

func TestFirstClientCAAppliesWithoutTheRestOfTheEdit(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	cluster := plain("demo", 1)
	l := startSecured(t, cluster)
	l.Add(cluster)
	l.untilSteady("demo")
	from := l.mark()
	admitsAnyone := func() bool { return l.admits("tls", l.presenting(nil, "")) }
	l.Expect(admitsAnyone()).To(gomega.BeTrue())

	l.Expect(l.previewChange(blockFirstClientCA)).To(
		gomega.ContainElement(plannedStep(preview.Reload, "new connections need a certificate")))
	l.change("demo", blockFirstClientCA)

	l.Eventually(admitsAnyone).Should(gomega.BeFalse())
	l.Expect(l.admits("tls", l.presenting(l.clients, "a"))).To(gomega.BeTrue())

	t.Log("The controller can still reload the server, so reverting the edit needs no restart")
	l.change("demo", func(s *v1beta1.NatsClusterSpec) {
		s.ExtraConfig.Inline = nil
		s.TLS.ClientAuth = v1beta1.ClientAuth{}
	})

	l.untilSteady("demo")
	l.Expect(admitsAnyone()).To(gomega.BeTrue())
	l.Expect(l.stops(from)).To(gomega.BeEmpty())
}

func TestRemovedClientCARestartsABlockedServerWithoutASystemUser(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	cluster := plain("demo", 1)
	l := startSecured(t, cluster)
	cluster.Spec.TLS.ClientAuth = verified
	cluster.Spec.SystemUser.Enabled = new(false)
	l.Add(cluster)
	l.untilSteady("demo")
	old := l.presenting(l.clients, "a")
	l.change("demo", blockSpec)
	l.until("demo", "blocked", reason(v1beta1.ConditionProgressing, v1beta1.ReasonInvalidSpec))

	l.clients = newAuthority(t)
	l.replaceSecret("clients", pair(t, l.clients, "a", time.Hour))
	l.poke("demo")

	l.Eventually(func() bool { return l.admits("tls", l.presenting(l.clients, "a")) }).Should(gomega.BeTrue())
	l.Expect(l.admits("tls", old)).To(gomega.BeFalse())

	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.ExtraConfig.Inline = nil })
	l.untilSteady("demo")
}

func TestRemovedLeafRemoteIsClosedWithoutTheRestOfTheEdit(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	l := startLinked(t)
	cluster := plain("demo", 1)
	cluster.Spec.Leafnodes = &v1beta1.AdvertisedListener{}
	cluster.Spec.StaticAuth = l.staticAuth(`users: [` + userNamed("edge", "") + `]`)
	edge, hub := l.edgeOf(l.Namespace)
	hub.Spec.Password.Username = "edge"
	hub.Spec.Password.SecretKeyRef.Name = "logins"
	hub.Spec.Password.SecretKeyRef.Key = "other"
	l.Add(loginSecret(), cluster, hub.DeepCopy(), edge)
	l.untilSteady("demo")
	l.untilSteady("edge")
	l.Eventually(l.leavesOfDemo).Should(gomega.HaveLen(1))
	from := l.mark()

	l.delete(hub.DeepCopy())
	l.Eventually(l.leavesOfDemo).Should(gomega.BeEmpty())
	l.Add(hub.DeepCopy())
	l.Eventually(l.leavesOfDemo).Should(gomega.HaveLen(1))

	// Removing the last remote changes the Pod.
	l.change("edge", func(s *v1beta1.NatsClusterSpec) {
		s.LeafRemotes = nil
		s.Rollout.Paused = new(true)
	})
	l.Eventually(l.leavesOfDemo).Should(gomega.BeEmpty())
	l.Expect(l.stops(from)).To(gomega.BeEmpty())

	l.change("edge", func(s *v1beta1.NatsClusterSpec) { s.Rollout.Paused = nil })
	l.untilSteady("edge")
}
