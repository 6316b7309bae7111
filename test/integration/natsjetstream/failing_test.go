//go:build integration

package natsjetstream

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/deadletters"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// failOn publishes messages to stream s, and rejects each until its consumer c, with five attempts, has given it up.
func (f *fixture) failOn(messages int) {
	f.Helper()
	const attempts = 5
	for range messages {
		f.ok(f.js.Publish(f.Context(), "s", nil))
	}

	consumer := must.Return(f.js.Consumer(f.Context(), "s", "c"))(f)
	for range messages * attempts {
		f.Must(must.Return(consumer.Next())(f).Nak())
	}
	f.Eventually(func() int {
		f.ok(consumer.FetchNoWait(1)) // the server gives up when it looks for the next delivery
		return f.consumer("s", "c").NumAckPending
	}).Should(gomega.BeZero())
}

func TestMessagesThatWereGivenUpAreReportedByDefault(t *testing.T) {
	f := newFixture(t, 1)
	f.period = time.Hour
	f.serve(1, nil)
	f.connect()
	stop := f.run(f.user, f.intercept)
	f.createSynced("Stream", "s", "")
	consumer := f.createSynced("Consumer", "c", "streamRef: {name: s}, maxDeliver: 5")
	f.Expect(f.conditions(consumer)).NotTo(gomega.ContainSubstring("Failing"))
	f.Expect(testutil.GatherAndCount(f.registry, "nats_operator_consumer_given_up_messages")).To(gomega.BeZero())

	f.failOn(10)

	status := f.await(consumer, "Ready=True", "Failing=True/MessagesGivenUp 10 messages were given up, "+
		"of which the oldest is message 1.")
	f.Expect(status.Waits).To(gomega.BeEmpty())
	f.Expect(f.metric("consumer_given_up_messages")).To(gomega.BeEquivalentTo(10))
	f.Eventually(f.events).Should(gomega.ContainElement("c MessagesGivenUp"))

	// The server's counters reveal the failures whose advisories nobody has heard.
	stop()
	f.failOn(2)
	f.run(f.user, f.intercept)
	f.await(consumer, "Ready=True", "12 messages were given up")
}

func TestDeadLettersAreBoundedAndFollowTheirStream(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t, 1)
	f.serve(3, nil)
	f.connect()
	f.run(f.user, f.intercept)
	stream := f.createSynced("Stream", "s", "replicas: 1")
	consumer := f.createSynced("Consumer", "c", "streamRef: {name: s}, maxDeliver: 5, deadLetters: {maxMessages: 3}")
	list := deadletters.List{Stream: "s", Consumer: "c"}.Name()

	f.failOn(4)
	f.await(consumer, "3 messages were given up, of which the oldest is message 2")

	f.edit(stream, "replicas: 3", synced)
	f.Eventually(func() int { return f.stream(list).Config.Replicas }).Should(gomega.Equal(3))

	f.remove(consumer)
	f.Expect(f.stream(list).State.Msgs).To(gomega.BeEquivalentTo(3))
}

func TestDeadLettersThatCannotBeStoredAreReported(t *testing.T) {
	f := start(t)
	f.createSynced("Stream", "s", "")
	f.ok(f.js.CreateStream(t.Context(), jetstream.StreamConfig{
		Name: "audit", Subjects: []string{"$JS.EVENT.ADVISORY.CONSUMER.>"},
	}))

	consumer := f.create("Consumer", "c", "streamRef: {name: s}, deadLetters: {}")
	f.await(consumer, "Ready=False/DeadLettersUnavailable", "overlap")
	f.Expect(f.consumer("s", "c")).NotTo(gomega.BeNil())

	f.Must(f.js.DeleteStream(t.Context(), "audit"))
	list := f.edit(consumer, "description: again", synced).Consumer.DeadLetters.Stream
	f.Expect(f.stream(list)).NotTo(gomega.BeNil())

	f.remove(consumer)
	f.Expect(f.stream(list)).To(gomega.BeNil(), "an empty list is deleted")
}
