//go:build integration

package natssettled

import (
	"context"
	"crypto/rand"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// A consumer's leader that returns completes the delivery that it had begun. Its successor has long since delivered
// that message, and confirmed the acknowledgement. The chaos test tolerates such a repeat only after these two faults.
func TestReturningLeaderDeliversAnAcknowledgedMessageAgain(t *testing.T) {
	tier.FullOnly(t)
	for name, leave := range absences {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNetwork(t)
			r := startWith(t, 3, 0, n.relayRoutes)
			js, _ := r.createStream(jetstream.StreamConfig{Name: "S"})
			must.Succeed(t, realnats.Publish(t.Context(), js, "S", 1, backlog))

			// The absence must begin in the middle of a delivery.
			const rounds = 20
			for round := 1; round <= rounds; round++ {
				if sequence := r.repeatAsLeaderReturns(n, leave); sequence > 0 {
					t.Logf("round %d: message %d was delivered again", round, sequence)
					return
				}
			}
			t.Errorf("no message was delivered again in %d rounds", rounds)
		})
	}
}

// The server redelivers a message whose acknowledgement is overdue. A client with an open pull request can then read
// that copy after the confirmation.
func TestRedeliveryCanCrossTheConfirmation(t *testing.T) {
	tier.FullOnly(t)
	g := gomega.NewWithT(t)
	r := start(t, 3, 0)
	js, stream := r.createStream(jetstream.StreamConfig{Name: "S"})
	must.Succeed(t, realnats.Publish(t.Context(), js, "S", 1, 1))
	config := jetstream.ConsumerConfig{Durable: "C", MaxAckPending: 1, AckWait: time.Second}
	consumer := must.Return(stream.CreateConsumer(t.Context(), config))(t)
	messages := must.Return(consumer.Messages())(t)
	defer messages.Stop()

	first := must.Return(messages.Next())(t)
	g.Eventually(func() (*jetstream.ConsumerInfo, error) { return consumer.Info(t.Context()) }, timeout, pollInterval).
		Should(gomega.HaveField("NumRedelivered", 1))
	must.Succeed(t, first.DoubleAck(t.Context()))

	g.Expect(messages.Next(jetstream.NextMaxWait(timeout))).To(gomega.HaveField("Data()", first.Data()))
}

// backlog is the number of messages that a consumer must read. It is still busy when its leader leaves.
const backlog = 1000

// repeatAsLeaderReturns reads the stream S through a new consumer, whose leader is away until the last acknowledgement
// has been confirmed. It returns the sequence of a message that arrives after that, or 0.
func (r peers) repeatAsLeaderReturns(n *network, leave absence) uint64 {
	r.Helper()
	g := gomega.NewWithT(r.T)
	r.wait("the servers", healthy)
	created := must.Return(r.connect().CreateConsumer(r.Context(), "S",
		jetstream.ConsumerConfig{Durable: rand.Text(), MaxAckPending: 1, AckWait: time.Second}))(r.T).CachedInfo()
	at := slices.IndexFunc(r.servers, func(s *realnats.Server) bool { return s.Name == created.Cluster.Leader })
	former, js := r.servers[at], r.connectTo(r.servers[(at+1)%len(r.servers)])

	var confirmed atomic.Uint64
	late := make(chan uint64, backlog)
	receive := func(message jetstream.Msg) {
		meta, err := message.Metadata()
		if err != nil {
			return
		}
		if confirmed.Load() == backlog {
			if meta.Sequence.Stream < backlog { // a second copy of the last one can be an ordinary redelivery
				late <- meta.Sequence.Stream
			}
			return
		}

		ctx, cancel := context.WithTimeout(r.Context(), time.Second)
		defer cancel()
		if message.DoubleAck(ctx) == nil {
			confirmed.Store(meta.Sequence.Stream)
		}
	}
	consumer := must.Return(js.Consumer(r.Context(), "S", created.Name))(r.T)
	reading := must.Return(consumer.Consume(receive, jetstream.PullHeartbeat(time.Second)))(r.T)
	defer reading.Stop()

	g.Eventually(confirmed.Load, timeout, time.Millisecond).Should(gomega.BeNumerically(">", 10))
	comeBack := leave(r.T, n, former)
	defer n.delay(former.Name, noRoute)
	g.Eventually(confirmed.Load, timeout, pollInterval).Should(gomega.BeEquivalentTo(backlog))
	comeBack()

	select {
	case sequence := <-late:
		return sequence
	case <-time.After(2 * time.Second):
		return 0
	}
}
