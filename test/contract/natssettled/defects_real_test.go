//go:build integration

package natssettled

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// These tests check "Defects of nats-server" in docs/reference/nats-limits.md against the pinned version.

// createStream waits for the servers, and creates a stream with a replica on each.
func (r peers) createStream(config jetstream.StreamConfig) (jetstream.JetStream, jetstream.Stream) {
	r.Helper()
	r.wait("the servers", healthy)
	r.mesh()
	js := r.connect()
	config.Replicas = len(r.servers)
	stream, err := realnats.CreateStream(r.Context(), js, config)
	must.Succeed(r.T, err)
	return js, stream
}

func TestLimitPerSubjectHoldsAfterTheNewestMessageIsCompactedAway(t *testing.T) {
	tier.FullOnly(t)
	g := gomega.NewWithT(t)
	var dir string
	r := startWith(t, 1, 0, func(config map[string]any) {
		store := config["jetstream"].(map[string]any)
		store["sync_interval"] = "1s" // each sync compacts the blocks
		dir = store["store_dir"].(string)
	})
	js, stream := r.createStream(jetstream.StreamConfig{Name: "S", Subjects: []string{"s.*"}, MaxMsgsPerSubject: 4})

	// Four messages fill the first block, and the fifth ends it.
	const size = 1_000_000
	for _, subject := range []string{"s.a", "s.a", "s.a", "s.a", "s.b"} {
		g.Expect(js.Publish(t.Context(), subject, make([]byte, size))).NotTo(gomega.BeNil())
	}
	for _, sequence := range []uint64{4, 3, 1} {
		must.Succeed(t, stream.DeleteMsg(t.Context(), sequence))
	}
	block := filepath.Join(dir, "jetstream", realnats.Accounts[0], "streams/S/msgs/1.blk")
	g.Eventually(os.Stat, timeout, pollInterval).WithArguments(block).
		Should(gomega.WithTransform(os.FileInfo.Size, gomega.BeNumerically("<", 2*size)))

	for range 8 {
		g.Expect(js.Publish(t.Context(), "s.a", nil)).NotTo(gomega.BeNil())
	}
	g.Expect(stream.Info(t.Context())).To(gomega.HaveField("State.Msgs", uint64(5)))
}

func TestSealedStreamWithSchedulesDoesNotLoad(t *testing.T) {
	tier.FullOnly(t)
	g := gomega.NewWithT(t)
	r := start(t, 1, 0)
	js, stream := r.createStream(jetstream.StreamConfig{Name: "S", AllowMsgSchedules: true})

	config := stream.CachedInfo().Config
	config.Sealed = true
	g.Expect(js.UpdateStream(t.Context(), config)).NotTo(gomega.BeNil())
	must.Succeed(t, r.servers[0].Stop())
	must.Succeed(t, r.servers[0].Start())

	g.Eventually(os.ReadFile, timeout, pollInterval).WithArguments(r.servers[0].Log()).
		Should(gomega.ContainSubstring("message scheduling cannot use discard new"))
}

var workQueue = jetstream.StreamConfig{Name: "jobs", Subjects: []string{"jobs.*"}, Retention: jetstream.WorkQueuePolicy}

func (r peers) filter(stream jetstream.Stream, name, subject string) (jetstream.Consumer, error) {
	return stream.CreateOrUpdateConsumer(r.Context(), jetstream.ConsumerConfig{Durable: name, FilterSubject: subject})
}

func TestClusterRefusesOverlappingFiltersOfAWorkQueue(t *testing.T) {
	tier.FullOnly(t)
	g := gomega.NewWithT(t)
	r := start(t, 3, 0)
	_, stream := r.createStream(workQueue)
	notUnique := gomega.MatchError(gomega.ContainSubstring("not unique"))

	g.Expect(r.filter(stream, "wide", "")).NotTo(gomega.BeNil())
	g.Expect(r.filter(stream, "refused", "jobs.eu")).Error().To(notUnique)

	// The filter is free, so the servers have not kept the refused consumer.
	g.Expect(r.filter(stream, "wide", "jobs.us")).NotTo(gomega.BeNil())
	g.Expect(r.filter(stream, "eu", "jobs.eu")).NotTo(gomega.BeNil())

	g.Expect(r.filter(stream, "wide", "jobs.*")).Error().To(notUnique)
	g.Expect(r.filter(stream, "wide", "")).Error().To(gomega.MatchError(gomega.ContainSubstring("non-filtered")))
}

func TestWorkQueueLosesTheMessagesThatAChangedFilterSkips(t *testing.T) {
	tier.FullOnly(t)
	g := gomega.NewWithT(t)
	r := start(t, 1, 0)
	js, stream := r.createStream(workQueue)
	for _, subject := range []string{"jobs.us", "jobs.eu"} {
		g.Expect(js.Publish(t.Context(), subject, nil)).NotTo(gomega.BeNil())
	}

	consumer, err := r.filter(stream, "worker", "jobs.eu")
	must.Succeed(t, err)
	message, err := consumer.Next()
	must.Succeed(t, err)
	must.Succeed(t, message.DoubleAck(t.Context()))
	g.Expect(r.filter(stream, "worker", "jobs.*")).NotTo(gomega.BeNil())

	// A start brings forward the periodic removal of acknowledged messages.
	must.Succeed(t, r.servers[0].Stop())
	must.Succeed(t, r.servers[0].Start())
	g.Eventually(func() (*jetstream.StreamInfo, error) { return stream.Info(t.Context()) }, timeout, pollInterval).
		Should(gomega.HaveField("State.Msgs", uint64(0)))
}
