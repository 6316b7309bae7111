//go:build integration

package natscluster

import (
	"errors"
	"fmt"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/callout"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// calloutSample returns spec.staticAuth of the sample, with the passwords of loginSecret.
func (l *lab) calloutSample() *v1beta1.StaticAuth {
	var sample v1beta1.NatsCluster
	object := env.Samples(l.TB)["static-callout.yaml"][0].Object
	l.Expect(runtime.DefaultUnstructuredConverter.FromUnstructured(object, &sample)).To(gomega.Succeed())
	auth := sample.Spec.StaticAuth
	for i, key := range []string{"other", "app"} {
		auth.Accounts[i].Users[0].PasswordSecretRef = v1beta1.SecretKeyReference{Name: "logins", Key: key}
	}
	return auth
}

// mapped returns the subjects on which 300 messages to subject arrive.
func (l *lab) mapped(conn *nats.Conn, subject string) map[string]int {
	l.Helper()
	all, err := conn.SubscribeSync(">")
	found := map[string]int{}
	for range 300 {
		l.Expect(errors.Join(err, conn.Publish(subject, nil))).To(gomega.Succeed())
		message, err := all.NextMsg(wait)
		l.Expect(err).NotTo(gomega.HaveOccurred())
		found[message.Subject]++
	}

	l.Expect(all.Unsubscribe()).To(gomega.Succeed())
	return found
}

// applyAs checks the plan for an edit, and applies it.
func (l *lab) applyAs(action preview.Action, how func(*v1beta1.NatsClusterSpec)) {
	l.Helper()
	l.Expect(l.previewChange(how)).To(gomega.ConsistOf(gomega.HaveField("Action", action)))
	l.change("demo", how)
	l.untilSteady("demo")
}

func TestStaticCalloutAndMappings(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	cluster := withJetStream("demo", 4)
	service := callout.Service{Account: "orders"}
	auth := l.calloutSample()
	service.Issuer, _ = nkeys.CreateAccount()
	service.XKey, _ = nkeys.CreateCurveKeys()
	auth.AuthCallout.XKey, _ = service.XKey.PublicKey()
	auth.AuthCallout.Timeout = "10s"
	auth.Accounts[1].JetStream = &v1beta1.AccountJetStream{}
	auth.Accounts[1].MaxConnections = 20
	cluster.Spec.StaticAuth = auth

	l.Add(loginSecret(), cluster)
	l.untilSteady("demo")

	// No service runs yet. The controller removes, restarts and reloads servers, and declared users log in.
	fill(t, l.appURL("demo-0", oldPassword), 3)
	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.Replicas = 3 })
	l.Eventually(func() []v1beta1.ServerStatus { return l.cluster("demo").Status.Servers }).Should(gomega.HaveLen(3))
	l.untilSteady("demo")

	l.applyAs(preview.Restart, func(s *v1beta1.NatsClusterSpec) {
		s.StaticAuth.AuthCallout.Issuer, _ = service.Issuer.PublicKey()
	})
	expectStoredMessages(t, l.appURL("demo-0", oldPassword))
	l.expectBalancerReaches("orders")

	app := l.mustLogin(nats.UserInfo("app", oldPassword))
	l.Expect(l.mapped(app, "legacy.a")).To(gomega.HaveKey("orders.a"))
	l.Expect(l.mapped(app, "jobs.a")).To(gomega.HaveKey(gomega.MatchRegexp(`^shard\.[0-2]\.a$`)))
	l.Expect(l.mapped(app, "price")).To(gomega.And(gomega.HaveKey("price.v1"), gomega.HaveKey("price.v2")))

	l.applyAs(preview.Reload, func(s *v1beta1.NatsClusterSpec) {
		orders := &s.StaticAuth.Accounts[1]
		orders.Mappings = orders.Mappings[:1]
		orders.Users = append(orders.Users, orders.Users[0])
		orders.Users[1].Name = "second"
	})

	l.Expect(l.mapped(app, "price")).To(gomega.HaveKey("price"))

	l.Expect(service.Serve(l.mustLogin(nats.UserInfo("callout", newPassword)))).To(gomega.Succeed())
	l.Expect(l.mapped(l.mustLogin(nats.Token(callout.Token)), "legacy.b")).To(gomega.HaveKey("orders.b"))
	l.untilRefused("demo-0", nats.Token("wrong"))
	l.applyAs(preview.Reload, func(s *v1beta1.NatsClusterSpec) { s.StaticAuth.Accounts[1].MaxConnections = 1 })
	l.Expect(l.login("demo-0", nats.UserInfo("app", oldPassword))).Error().
		To(gomega.MatchError(gomega.ContainSubstring("maximum account active connections")))
}

func TestCalloutAndMappingsInTheDefaultAccount(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	cluster := withJetStream("demo", 1)
	cluster.Spec.StaticAuth = l.staticAuth(`users: [` + appUser +
		`, {name: callout, passwordSecretRef: {name: logins, key: other}}]`)

	l.Add(loginSecret(), cluster)
	l.untilSteady("demo")

	fill(t, l.appURL("demo-0", oldPassword), 1)
	app := l.mustLogin(nats.UserInfo("app", oldPassword))
	mappings := l.calloutSample().Accounts[1].Mappings
	l.applyAs(preview.Reload, func(s *v1beta1.NatsClusterSpec) { s.StaticAuth.Mappings = mappings })
	l.Expect(l.mapped(app, "legacy.a")).To(gomega.HaveKey("orders.a"))
	expectStoredMessages(t, l.appURL("demo-0", oldPassword))

	l.applyAs(preview.Reload, func(s *v1beta1.NatsClusterSpec) { s.StaticAuth.Mappings = nil })
	l.Expect(l.mapped(app, "legacy.a")).To(gomega.HaveKey("legacy.a"))

	// A password changes on a server that still awaits its restart for the callout.
	service := callout.Service{Account: "$G"}
	service.Issuer, _ = nkeys.CreateAccount()
	issuer, _ := service.Issuer.PublicKey()
	service.XKey, _ = nkeys.CreateCurveKeys()
	xkey, _ := service.XKey.PublicKey()
	l.change("demo", func(s *v1beta1.NatsClusterSpec) {
		s.StaticAuth.AuthCallout = v1beta1.StaticAuthCallout{User: "callout", Issuer: issuer, XKey: xkey, Timeout: "10s"}
		s.Rollout.Paused = new(true)
	})

	l.setLogin("app", []byte(newPassword))
	l.untilRefused("demo-0", nats.UserInfo("app", oldPassword))

	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.Rollout.Paused = nil })
	l.untilSteady("demo")
	expectStoredMessages(t, l.appURL("demo-0", newPassword))

	spy := l.mustLogin(nats.UserInfo("app", newPassword))
	seen, err := spy.SubscribeSync("$SYS.REQ.>")
	l.Expect(errors.Join(err, spy.FlushTimeout(wait), service.Serve(l.mustLogin(nats.UserInfo("callout", newPassword))))).
		To(gomega.Succeed())
	expectStoredMessages(t, "nats://"+callout.Token+"@"+l.kubelet.Addr("demo-0-0")+":4222")
	l.Expect(spy.Publish("$SYS.REQ.END", nil)).To(gomega.Succeed())
	l.Expect(seen.NextMsg(wait)).To(gomega.HaveField("Subject", "$SYS.REQ.END"))

	// Without encryption, the service needs an account without streams. It gets there with a second user.
	l.expectBlocked("demo", v1beta1.ReasonInvalidSpec, []string{"could capture"},
		func(s *v1beta1.NatsClusterSpec) { s.StaticAuth.AuthCallout.XKey = "" })

	move := func(s *v1beta1.NatsClusterSpec) {
		s.StaticAuth.AuthCallout.User = "second"
		s.StaticAuth.AuthCallout.XKey = ""
		s.Rollout.Paused = new(true)
		s.StaticAuth.Accounts = l.staticAuth(
			`accounts: [{name: $SYS, users: [{name: second, passwordSecretRef: {name: logins, key: other}}]}]`).Accounts
	}

	announced := gomega.ContainSubstring("refuses user second")
	l.Expect(l.previewChange(move)).To(gomega.ContainElement(gomega.HaveField("Reason", announced)))

	l.change("demo", move)
	l.Eventually(func() string { return fmt.Sprint(l.cluster("demo").Status.Waits) }).Should(announced)

	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.Rollout.Paused = nil })
	l.untilSteady("demo")

	service.XKey = nil
	l.Expect(service.Serve(l.mustLogin(nats.UserInfo("second", newPassword)))).To(gomega.Succeed())
	expectStoredMessages(t, "nats://"+callout.Token+"@"+l.kubelet.Addr("demo-0-0")+":4222")

	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.StaticAuth.AuthCallout = v1beta1.StaticAuthCallout{} })
	l.untilSteady("demo")
	l.Expect(service.Serve(l.mustLogin(nats.UserInfo("second", newPassword)))).To(gomega.Succeed())
	l.untilRefused("demo-0", nats.Token(callout.Token))
	l.expectNoCanary()
}
