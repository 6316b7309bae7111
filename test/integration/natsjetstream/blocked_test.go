//go:build integration

package natsjetstream

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestFirstSeqNeverPurgesAnExistingStream(t *testing.T) {
	f := start(t)
	edited := f.createSynced("Stream", "edited", "")
	f.createSynced("Stream", "armed", "")
	f.createSynced("Stream", "created", "firstSeq: 50")
	names := []string{"edited", "armed", "created"}
	for _, name := range names {
		f.publish(name, 3)
	}
	f.edit(edited, "firstSeq: 2", synced)

	f.ok(f.js.UpdateStream(t.Context(), jetstream.StreamConfig{Name: "armed", FirstSeq: 2}))
	f.Eventually(f.events).Should(gomega.ContainElement("armed DriftCorrected"))

	f.restartServer()
	for _, name := range names {
		f.expectMessages(name, 3)
	}
	f.Expect(f.stream("created").Config.FirstSeq).To(gomega.BeEquivalentTo(50))
}

func TestAckLimitIsRefusedWhileARestartWouldLoseAConsumer(t *testing.T) {
	f := start(t)
	stream := f.createSynced("Stream", "s", "")
	f.ok(f.js.CreatePushConsumer(t.Context(), "s", jetstream.ConsumerConfig{
		Durable: "c", DeliverSubject: "out", AckPolicy: jetstream.AckNonePolicy,
	}))
	f.edit(stream, "consumerLimits: {maxAckPending: 5}", "Ready=False/Conflict", "applies to consumer c")

	f.restartServer()
	f.Expect(f.consumer("s", "c")).NotTo(gomega.BeNil())

	f.Must(f.js.DeleteConsumer(t.Context(), "s", "c"))
	f.await(stream, synced)
}

func (f *fixture) restartServer() {
	f.Helper()
	f.Must(f.servers[0].Stop())
	f.Must(f.servers[0].Start())
	f.js = f.dial()
}

// blockStream returns a stream that reports WouldDiscard, because a client has removed its limit and its marker.
func blockStream(t *testing.T) (*fixture, object) {
	t.Helper()
	f := start(t)
	stream := f.createSynced("Stream", "s", "maxAge: 9m")
	f.publish("s", 1)
	f.ok(f.js.UpdateStream(t.Context(), jetstream.StreamConfig{Name: "s"}))
	f.await(stream, "Ready=False/WouldDiscard")
	return f, stream
}

func TestBlockedStreamKeepsItsMarker(t *testing.T) {
	tier.Exhaustive(t)
	f, stream := blockStream(t)
	config := f.stream("s").Config
	f.Expect(config.Metadata).To(gomega.HaveKeyWithValue(v1beta1.MetadataOwner, string(stream.GetUID())))
	f.Expect(config.MaxAge).To(gomega.BeZero())
	f.edit(stream, "description: unrelated", "Ready=False/WouldDiscard")
	f.Expect(f.sent("UPDATE")).To(gomega.Equal(1))
}

func TestBlockedStreamServesItsConsumers(t *testing.T) {
	f, _ := blockStream(t)

	consumer := f.create("Consumer", "c", "streamRef: {name: s}")

	f.await(consumer, synced)
}

// The marker cannot be restored here, because any update would make the consumer expire.
func TestUnmarkedConsumerKeepsItsOwner(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t, 1)
	f.serve(1, nil)
	f.connect()
	f.foreignStream("s")
	stop := f.run(f.user, f.intercept)
	owner := f.createSynced("Consumer", "c", "stream: s, deliverPolicy: New")
	stop()
	f.publish("s", 3)
	f.ok(f.js.UpdateConsumer(t.Context(), "s", jetstream.ConsumerConfig{
		Durable: "c", DeliverPolicy: jetstream.DeliverNewPolicy,
	}))
	f.ok(f.js.UpdateStream(t.Context(), jetstream.StreamConfig{
		Name: "s", ConsumerLimits: jetstream.StreamConsumerLimits{InactiveThreshold: time.Hour},
	}))

	f.run(f.user, f.intercept)
	f.await(owner, "Ready=False/WouldDiscard")

	rival := f.create("Consumer", "rival", "name: c, stream: s, adoptionPolicy: Adopt")
	f.await(rival, "Terminal=True/OwnedByOther", string(f.status(owner).Server.Created))
	f.Expect(f.consumer("s", "c").Config.InactiveThreshold).To(gomega.BeZero())
}
