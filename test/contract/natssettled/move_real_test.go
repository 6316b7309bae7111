//go:build integration

package natssettled

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	k8swait "k8s.io/apimachinery/pkg/util/wait"

	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

// This pins a defect of nats-server. See "Defects of nats-server" in docs/reference/nats-limits.md.
func TestMoveOfAnInterestStreamDropsMessages(t *testing.T) {
	onEachVersion(t, func(t *testing.T) {
		t.Helper()
		g := gomega.NewWithT(t)
		r := start(t, 3, 0)
		r.wait("the servers", healthy)
		r.mesh()
		js := r.connect()
		config := jetstream.StreamConfig{Name: "S", Retention: jetstream.InterestPolicy}
		stream := must.Return(realnats.CreateStream(t.Context(), js, config))(t)
		g.Expect(stream.CreateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: "idle"})).NotTo(gomega.BeNil())
		r.publishBatch(js, "S")

		var acknowledged uint64
		var publisher sync.WaitGroup
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		publisher.Go(func() {
			k8swait.UntilWithContext(ctx, func(ctx context.Context) {
				if _, err := js.Publish(ctx, "S", nil); err == nil {
					acknowledged++
				}
			}, time.Millisecond)
		})

		leaving := stream.CachedInfo().Cluster.Leader
		system := must.Return(nats.Connect(r.servers[0].Client, nats.UserInfo("SYS", "SYS")))(t)
		defer system.Close()
		g.Expect(system.Request("$JS.API.SERVER.EVACUATE", fmt.Appendf(nil, `{"peer":%q}`, leaving), timeout)).
			To(gomega.HaveField("Data", gomega.ContainSubstring(`"success":true`)))
		g.Eventually(stream.Info, timeout, pollInterval).WithArguments(t.Context()).Should(gomega.And(
			gomega.HaveField("Cluster.Leader", gomega.Not(gomega.BeElementOf(leaving, ""))),
			gomega.HaveField("Cluster.Replicas", gomega.BeEmpty())))
		stop()
		publisher.Wait()

		state := must.Return(stream.Info(t.Context()))(t).State
		t.Logf("%d messages were acknowledged, and %d are stored", batchSize+acknowledged, state.Msgs)
		g.Expect(state.Msgs).To(gomega.BeNumerically("<", batchSize+acknowledged))
	})
}
