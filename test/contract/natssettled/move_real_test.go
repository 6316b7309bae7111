//go:build integration

package natssettled

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	k8swait "k8s.io/apimachinery/pkg/util/wait"

	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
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
		r.evacuate(leaving)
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

// With three replicas, the same defect needs a new server that takes over ten seconds to get the consumers, while many
// groups move at once. The test freezes that server, so that it does not depend on a slow machine.
func TestSlowEvacuationOfInterestStreamsDropsMessages(t *testing.T) {
	onEachVersion(t, func(t *testing.T) {
		t.Helper()
		g := gomega.NewWithT(t)
		r := startWith(t, 4, 0, func(config map[string]any) {
			config["jetstream"].(map[string]any)["sync_interval"] = "always"
		})
		r.wait("the servers", healthy)
		r.mesh()
		js := r.connect()

		const streams, consumers, messages = 60, 3, 10
		for i := range streams {
			config := jetstream.StreamConfig{Name: fmt.Sprint("S", i), Retention: jetstream.InterestPolicy, Replicas: 3}
			stream := must.Return(realnats.CreateStream(t.Context(), js, config))(t)
			for j := range consumers {
				must.Return(stream.CreateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: fmt.Sprint("idle", j)}))(t)
			}
			for range messages {
				must.Return(js.Publish(t.Context(), config.Name, nil))(t)
			}
		}

		leaving, slow := r.servers[2], r.servers[3]
		store := slow.Config["jetstream"].(map[string]any)["store_dir"].(string)
		stored := func() ([]string, error) { return filepath.Glob(filepath.Join(store, "jetstream/*/streams/*")) }
		before := len(must.Return(stored())(t))
		r.evacuate(leaving.Name)
		g.Eventually(stored, timeout, pollInterval).Should(gomega.WithTransform(
			func(dirs []string) int { return len(dirs) }, gomega.BeNumerically(">", before+3)))
		must.Succeed(t, slow.Freeze())
		time.Sleep(11 * time.Second) //nolint:forbidigo // the server waits ten seconds for the consumers
		must.Succeed(t, slow.Thaw())

		after := r.wait("the evacuation", func(o settled.Observation, v settled.Verdict) bool {
			return healthy(o, v) && len(v.Servers[leaving.Name].Streams) == 0
		})
		var short []string
		for id, group := range after.Replicas {
			replica := group.On(slow.Name)
			if id.Consumer == "" && replica.Last.Max == messages && replica.Messages.Max < messages {
				short = append(short, id.Stream)
			}
		}
		t.Logf("%s has skipped messages of %v", slow.Name, short)
		g.Expect(short).NotTo(gomega.BeEmpty())
	})
}

func (r peers) evacuate(server string) {
	r.Helper()
	system := must.Return(nats.Connect(r.servers[0].Client, nats.UserInfo("SYS", "SYS")))(r.T)
	defer system.Close()
	reply := must.Return(system.Request("$JS.API.SERVER.EVACUATE", fmt.Appendf(nil, `{"peer":%q}`, server), timeout))(r.T)
	gomega.NewWithT(r.T).Expect(reply.Data).To(gomega.ContainSubstring(`"success":true`))
}
