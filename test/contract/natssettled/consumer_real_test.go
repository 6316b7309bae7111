//go:build integration

package natssettled

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// This pins a defect of nats-server. See "Defects of nats-server" in docs/reference/nats-limits.md.
func TestConsumerWithCorruptRaftStateDeliversAcknowledgedMessagesAgain(t *testing.T) {
	tier.FullOnly(t)
	g := gomega.NewWithT(t)
	r := start(t, 3, 0)
	js, stream := r.createStream(jetstream.StreamConfig{Name: "S"})
	must.Succeed(t, realnats.Publish(t.Context(), js, "S", 1, 10))
	consumer := must.Return(stream.CreateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: "C"}))(t)
	acknowledgeNext := func() {
		message := must.Return(consumer.Next())(t)
		must.Succeed(t, message.DoubleAck(t.Context()))
	}
	acknowledgeNext()

	victim := r.servers[1]
	snapshots := filepath.Join(filepath.Dir(victim.Log()), "jetstream/jetstream/*/_js_/C-R3F-*/snapshots/*")
	must.Succeed(t, victim.Stop()) // it takes a snapshot
	must.Succeed(t, realnats.FlipBit(snapshots))
	g.Eventually(func() (*jetstream.ConsumerInfo, error) { return consumer.Info(t.Context()) }, timeout, pollInterval).
		Should(gomega.HaveField("Cluster.Leader", gomega.BeElementOf(r.servers[0].Name, r.servers[2].Name)))
	for range 9 {
		acknowledgeNext()
	}
	must.Succeed(t, victim.Start())

	g.Eventually(func() (jetstream.Msg, error) { return consumer.Next(jetstream.FetchMaxWait(time.Second)) }).
		WithTimeout(timeout).ShouldNot(gomega.BeNil())
}
