//go:build integration

package natssettled

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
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
		stream, stop := r.startInterestStream(1)

		leaving := stream.CachedInfo().Cluster.Leader
		r.evacuate(leaving)
		g.Eventually(stream.Info, timeout, pollInterval).WithArguments(t.Context()).Should(gomega.And(
			gomega.HaveField("Cluster.Leader", gomega.Not(gomega.BeElementOf(leaving, ""))),
			gomega.HaveField("Cluster.Replicas", gomega.BeEmpty())))
		acknowledged := stop()

		state := must.Return(stream.Info(t.Context()))(t).State
		t.Logf("%d messages were acknowledged, and %d are stored", acknowledged, state.Msgs)
		g.Expect(state.Msgs).To(gomega.BeNumerically("<", acknowledged))
	})
}

// With three replicas, the same defect needs a new replica that takes ten seconds to receive the Raft log. A busy
// stream does that on some machines. The test freezes the server, so that it does not depend on the machine.
func TestSlowNewReplicaOfAnInterestStreamDropsMessages(t *testing.T) {
	onEachVersion(t, func(t *testing.T) {
		t.Helper()
		g := gomega.NewWithT(t)
		r := startWith(t, 4, 0, func(config map[string]any) {
			config["jetstream"].(map[string]any)["sync_interval"] = "always"
		})
		stream, stop := r.startInterestStream(3)
		g.Eventually(stream.Info, timeout, pollInterval).WithArguments(t.Context()).
			Should(gomega.HaveField("State.Msgs", gomega.BeNumerically(">", 3000)))

		hasStream := func(server *realnats.Server) bool {
			store := server.Config["jetstream"].(map[string]any)["store_dir"].(string)
			_, err := os.Stat(filepath.Join(store, "jetstream", realnats.Accounts[0], "streams", "S", "msgs", "1.blk"))
			return err == nil
		}
		spare := r.servers[slices.IndexFunc(r.servers, func(s *realnats.Server) bool { return !hasStream(s) })]
		r.evacuate(stream.CachedInfo().Cluster.Leader)
		g.Eventually(hasStream, timeout, pollInterval).WithArguments(spare).Should(gomega.BeTrue())
		time.Sleep(100 * time.Millisecond) // until it has begun to wait for the consumer
		must.Succeed(t, spare.Freeze())
		time.Sleep(11 * time.Second)
		must.Succeed(t, spare.Thaw())

		acknowledged := stop()
		replicas := r.wait("the move", func(o settled.Observation, v settled.Verdict) bool {
			return healthy(o, v) && !v.Replicas[streamS].Moving
		}).Replicas[streamS]
		stored := replicas.On(spare.Name)
		t.Logf("%d messages were acknowledged, and the new replica has %d", acknowledged, stored.Messages.Max)
		g.Expect(stored.LastSeq.Max).To(gomega.BeNumerically(">=", acknowledged))
		g.Expect(stored.Messages.Max).To(gomega.BeNumerically("<", acknowledged))
	})
}

var streamS = settled.Group{Account: realnats.Accounts[0], Stream: "S"}

// startInterestStream creates the stream S with a consumer that reads nothing. It publishes until stop is called, which
// returns the number of acknowledged messages.
func (r peers) startInterestStream(replicas int) (stream jetstream.Stream, stop func() uint64) {
	r.Helper()
	r.wait("the servers", healthy)
	r.mesh()
	js := r.connect()
	config := jetstream.StreamConfig{Name: "S", Retention: jetstream.InterestPolicy, Replicas: replicas}
	stream = must.Return(realnats.CreateStream(r.Context(), js, config))(r.T)
	must.Return(stream.CreateConsumer(r.Context(), jetstream.ConsumerConfig{Durable: "idle"}))(r.T)
	r.publishBatch(js, "S")

	acknowledged := uint64(batchSize)
	var publisher sync.WaitGroup
	ctx, cancel := context.WithCancel(r.Context())
	publisher.Go(func() {
		k8swait.UntilWithContext(ctx, func(ctx context.Context) {
			if _, err := js.Publish(ctx, "S", nil); err == nil {
				acknowledged++
			}
		}, time.Millisecond)
	})

	return stream, func() uint64 {
		cancel()
		publisher.Wait()
		return acknowledged
	}
}

func (r peers) evacuate(server string) {
	r.Helper()
	system := must.Return(nats.Connect(r.servers[0].Client, nats.UserInfo("SYS", "SYS")))(r.T)
	defer system.Close()
	reply := must.Return(system.Request("$JS.API.SERVER.EVACUATE", fmt.Appendf(nil, `{"peer":%q}`, server), timeout))(r.T)
	gomega.NewWithT(r.T).Expect(reply.Data).To(gomega.ContainSubstring(`"success":true`))
}
