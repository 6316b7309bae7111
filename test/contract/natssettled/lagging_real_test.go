//go:build integration

package natssettled

import (
	"slices"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

// withoutCatchUp drops the requests for a stream's existing messages, so that a new replica keeps copying.
func withoutCatchUp(config map[string]any) {
	deny := map[string]any{"deny": []string{"$JSC.SYNC.*"}}
	config["cluster"].(map[string]any)["permissions"] = map[string]any{"import": deny, "export": deny}
}

// Automatic recovery checks the survivors alone. An offline member must not hide one that is still copying.
func TestSurvivorThatIsStillCopyingIsSeen(t *testing.T) {
	g := gomega.NewWithT(t)
	r := startWith(t, 3, 0, withoutCatchUp)
	r.wait("the meta group", healthy)
	r.mesh()
	conn, err := nats.Connect(r.servers[0].Client, nats.UserInfo(realnats.Accounts[0], realnats.Accounts[0]))
	must.Succeed(t, err)
	defer conn.Close()
	js, err := jetstream.New(conn)
	must.Succeed(t, err)

	g.Expect(realnats.CreateStream(t.Context(), js, jetstream.StreamConfig{Name: "CURRENT", Replicas: 3})).
		NotTo(gomega.BeNil())
	single, err := realnats.CreateStream(t.Context(), js, jetstream.StreamConfig{Name: "COPYING"})
	must.Succeed(t, err)
	must.Succeed(t, realnats.Publish(t.Context(), js, "COPYING", 1, 3))
	r.wait("the streams", healthy)

	g.Expect(js.UpdateStream(t.Context(), jetstream.StreamConfig{Name: "COPYING", Replicas: 3})).NotTo(gomega.BeNil())
	r.wait("three replicas", func(_ settled.Observation, v settled.Verdict) bool {
		hasBoth := func(server *realnats.Server) bool { return len(v.Servers[server.Name].Streams) == 2 }
		return lists.All(r.servers, hasBoth)
	})

	isCopying := func(server *realnats.Server) bool { return server.Name != single.CachedInfo().Cluster.Leader }
	lost := slices.IndexFunc(r.servers, isCopying)
	must.Succeed(t, r.servers[lost].Stop())

	survivors := lists.Map(slices.Delete(slices.Clone(r.servers), lost, lost+1), func(s *realnats.Server) settled.Target {
		return settled.Target{Name: s.Name, At: s.URL}
	})
	g.Eventually(func(g gomega.Gomega) {
		verdict := settled.Check(t.Context(), monitorapi.Client{}, survivors, settled.WithJetStream)
		g.Expect(verdict.Lagging).To(gomega.ConsistOf(gomega.HaveSuffix("/COPYING")), "%+v", verdict.Groups)
	}, timeout, pollInterval).Should(gomega.Succeed())
}
