package letters

import (
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/cli/operate"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/deadletters"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// Terminating a message that was given up would make the work queue delete the payload of a dead letter.
func TestSkipDoesNotSelectAMessageThatWasGivenUp(t *testing.T) {
	g := gomega.NewWithT(t)
	ctx := t.Context()
	options := &server.Options{DontListen: true, NoSigs: true, JetStream: true, StoreDir: t.TempDir()}
	embedded := must.Return(server.NewServer(options))(t)
	embedded.Start()
	defer embedded.WaitForShutdown()
	defer embedded.Shutdown()
	g.Expect(embedded.ReadyForConnections(time.Minute)).To(gomega.BeTrue())
	conn := must.Return(nats.Connect("", nats.InProcessServer(embedded)))(t)
	defer conn.Close()

	js := must.Return(jetstream.New(conn))(t)
	stream := must.Return(js.CreateStream(ctx, jetstream.StreamConfig{Name: "s", Retention: jetstream.WorkQueuePolicy}))(t)
	worker := must.Return(stream.CreateConsumer(ctx, jetstream.ConsumerConfig{
		Durable: "c", MaxDeliver: 2, MaxAckPending: 1, AckWait: time.Hour,
	}))(t)
	for range 2 {
		must.Return(js.Publish(ctx, "s", nil))(t)
	}
	c := &Consumer{
		conn: conn, api: jsapi.Client{Transport: jswire.Over(conn), Stream: "s"},
		names: deadletters.List{Stream: "s", Consumer: "c"},
	}
	c.stream = must.Return(c.api.Parent(ctx))(t)
	skip := func() (*Action, error) {
		g.Expect(c.readConsumer(ctx)).To(gomega.Succeed())
		return c.Skip(ctx, 0)
	}

	g.Expect(must.Return(worker.Next())(t).Nak()).To(gomega.Succeed())
	lastAttempt := must.Return(worker.Next())(t)
	g.Expect(must.Return(skip())(t).letters).To(gomega.ConsistOf(&Letter{Sequence: 1}))

	g.Expect(lastAttempt.Nak()).To(gomega.Succeed())
	g.Expect(must.Return(must.Return(worker.Next())(t).Metadata())(t).Sequence.Stream).To(gomega.BeEquivalentTo(2))
	g.Expect(skip()).Error().To(gomega.MatchError(operate.ErrRefused))
}
