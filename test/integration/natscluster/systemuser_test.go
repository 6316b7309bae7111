//go:build integration

package natscluster

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// withoutSystemUser gives the cluster the configuration that it had before system users were generated.
func withoutSystemUser(cluster *v1beta1.NatsCluster) *v1beta1.NatsCluster {
	cluster.Spec.SystemUser.Enabled = new(false)
	return cluster
}

func (l *lab) seed(secret string) []byte {
	return env.Get(l, secret, &corev1.Secret{}).Data[render.KeySeed]
}

func (l *lab) withSeed(seed []byte) nats.Option {
	l.Helper()
	pair, err := nkeys.FromSeed(seed)
	l.Expect(err).NotTo(gomega.HaveOccurred())
	return nats.Nkey(sysapi.PublicKey(seed), pair.Sign)
}

// login returns a connection that stays open until the test ends, or the reason why the server refuses it.
func (l *lab) login(server string, options ...nats.Option) (*nats.Conn, error) {
	conn, err := nats.Connect(l.clientURL(server), append(options, nats.Timeout(time.Minute), nats.NoReconnect())...)
	if err == nil {
		l.Cleanup(conn.Close)
	}
	return conn, err
}

func (l *lab) mustLogin(options ...nats.Option) *nats.Conn {
	l.Helper()
	conn, err := l.login("demo-0", options...)
	l.Expect(err).NotTo(gomega.HaveOccurred())
	return conn
}

// One edit adds the system user and removes the server of a single-replica stream, which must wait for that user.
func TestExistingClusterGainsSystemUser(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	l.Add(withoutSystemUser(withJetStream("demo", 3)))
	l.untilSteady("demo")
	l.untilMeshed(trio...)

	fill(t, l.clientURL(trio...), 2)
	js, end := connect(t, l.clientURL(trio...))

	// A placement cannot name a server, but a stream that shrinks to one replica stays on its leader.
	single, err := realnats.CreateStream(t.Context(), js, jetstream.StreamConfig{Name: "ONE", Replicas: 3})
	l.Expect(err).NotTo(gomega.HaveOccurred())
	l.Eventually(func(g gomega.Gomega) {
		_, _ = js.Conn().Request("$JS.API.STREAM.LEADER.STEPDOWN.ONE", []byte(`{"placement":{"preferred":"demo-2"}}`),
			time.Second) // refused once demo-2 leads
		g.Expect(single.Info(t.Context())).To(gomega.HaveField("Cluster.Leader", "demo-2"))
	}).Should(gomega.Succeed())
	l.Expect(js.UpdateStream(t.Context(), jetstream.StreamConfig{Name: "ONE", Replicas: 1})).NotTo(gomega.BeNil())
	l.Eventually(func() (*jetstream.StreamInfo, error) { return single.Info(t.Context()) }).Should(gomega.And(
		gomega.HaveField("Cluster.Leader", "demo-2"), gomega.HaveField("Cluster.Replicas", gomega.BeEmpty())))
	l.Expect(js.Publish(t.Context(), "ONE", []byte("kept"))).NotTo(gomega.BeNil())

	end()
	from := l.mark()

	l.change("demo", func(s *v1beta1.NatsClusterSpec) {
		s.SystemUser = v1beta1.SystemUser{}
		s.Replicas = 2
	})
	l.until("demo", "two servers", func(c *v1beta1.NatsCluster) bool { return len(c.Status.Servers) == 2 })
	l.untilSteady("demo")
	l.Expect(l.stops(from)).To(gomega.ConsistOf(trio))

	l.oneAtATimeOf(from, "demo-0", "demo-1")
	l.untilMeshed("demo-0", "demo-1")
	expectStoredMessages(t, l.clientURL("demo-0"))

	js, end = connect(t, l.clientURL("demo-0"))
	defer end()
	single, err = js.Stream(t.Context(), "ONE")
	l.Expect(err).NotTo(gomega.HaveOccurred())
	l.Expect(single.GetMsg(t.Context(), 1)).To(gomega.HaveField("Data", []byte("kept")))
}

// Each generated user can do only its own work. A lost seed is replaced: by reload for balancers, and by restart for
// the controller, which waits for memory streams.
func TestGeneratedSystemUsers(t *testing.T) {
	t.Parallel()
	l := start(t)
	l.Add(withJetStream("demo", 1))
	l.untilSteady("demo")

	fill(t, l.clientURL("demo-0"), 1)
	from := l.mark()
	anonymous := l.mustLogin()
	balancer := l.seed("demo-balancer-user")

	for _, c := range []struct{ secret, inbox, allowed, denied string }{
		{secret: "demo-system-user", inbox: "_INBOX.cluster-controller", allowed: "VARZ", denied: "CONNZ"},
		{secret: "demo-balancer-user", inbox: "_INBOX.jetstream-controller", allowed: "JSZ", denied: "VARZ"},
	} {
		conn := l.mustLogin(l.withSeed(l.seed(c.secret)), nats.CustomInboxPrefix(c.inbox),
			nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
		l.Expect(conn.Request(sysapi.Ping(c.allowed), nil, wait)).NotTo(gomega.BeNil())
		l.Expect(conn.Publish(sysapi.Ping(c.denied), nil)).To(gomega.Succeed())
		l.Eventually(conn.LastError).Should(gomega.MatchError(nats.ErrPermissionViolation))
		conn.Close()
	}

	l.delete(env.Get(l, "demo-balancer-user", &corev1.Secret{}))
	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.ServerTags = map[string]string{"disk": "fast"} })
	l.Expect(l.untilSteady("demo").Status.Config.AppliedBy).To(gomega.Equal(v1beta1.ApplyReload))
	l.Expect(l.login("demo-0", l.withSeed(balancer))).Error().To(gomega.MatchError(nats.ErrAuthorization))

	l.mustLogin(l.withSeed(l.seed("demo-balancer-user"))).Close()
	l.Expect(anonymous.Flush()).To(gomega.Succeed())
	l.Expect(l.stops(from)).To(gomega.BeEmpty())

	anonymous.Close()
	js, end := connect(t, l.clientURL("demo-0"))
	l.Expect(js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "MEMORY", Storage: jetstream.MemoryStorage})).
		NotTo(gomega.BeNil())

	l.delete(env.Get(l, "demo-system-user", &corev1.Secret{}))
	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.ServerTags = nil })
	l.untilProgress("only replica of $G/MEMORY in memory")

	l.Expect(js.DeleteStream(t.Context(), "MEMORY")).To(gomega.Succeed())
	end()
	l.Expect(l.untilSteady("demo").Status.Config.RestartReason).
		To(gomega.Equal("the generated system user is restart-only"))
	expectStoredMessages(t, l.clientURL("demo-0"))
}

func TestSystemUserWaitsForClientsThatItWouldLockOut(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := start(t)
	l.Add(withoutSystemUser(withJetStream("demo", 1)))
	l.untilSteady("demo")
	from := l.mark()
	named := l.mustLogin(nats.UserInfo("sensor", "ignored"))

	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.SystemUser = v1beta1.SystemUser{} })
	l.untilProgress("a client of demo-0 sends credentials")
	l.Expect(l.stops(from)).To(gomega.BeEmpty())
	named.Close()
	l.untilSteady("demo")
	l.Expect(l.login("demo-0", nats.UserInfo("sensor", "ignored"))).Error().To(gomega.MatchError(nats.ErrAuthorization))
}
