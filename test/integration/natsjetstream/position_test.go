//go:build integration

package natsjetstream

import (
	"strings"
	"testing"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// acknowledgeNext has a client process one message.
func (f *fixture) acknowledgeNext(stream, name string) {
	f.Helper()
	consumer, err := f.js.Consumer(f.Context(), stream, name)
	f.Must(err)
	m, err := consumer.Next()
	f.Must(err)
	f.Must(m.DoubleAck(f.Context()))
}

// awaitRecreation waits until the resource is synced with another consumer than the one created at that time.
func (f *fixture) awaitRecreation(o object, created v1beta1.Timestamp) {
	f.Helper()
	f.Eventually(f.status).WithArguments(o).ShouldNot(gomega.HaveField("Server.Created", created), o.GetName())
	f.await(o, "Ready=True")
}

func TestConsumerThatARestoreLacksReportsItsLostPosition(t *testing.T) {
	f := newFixture(t, 1)
	f.serve(1, nil)
	f.connect()
	stop := f.run(f.user, f.intercept)
	stream := f.createSynced("Stream", "s", "")
	consumer := f.createSynced("Consumer", "billing", "streamRef: {name: s}")
	f.publish("s", 5)
	f.acknowledgeNext("s", "billing")
	f.Eventually(f.status).WithArguments(stream).Should(gomega.HaveField("Server.Messages", int64(5)))
	config := f.stream("s").Config

	f.Must(f.js.DeleteStream(t.Context(), "s"))
	f.await(stream, "Ready=False/DataLossSuspected")
	f.await(consumer, "Ready=False")

	t.Log("The stream returns with its marker and messages, but without the consumer.")
	stop()
	f.ok(f.js.CreateStream(t.Context(), config))
	f.publish("s", 5)
	f.run(f.user, f.intercept)
	f.edit(stream, "description: restored", synced)

	f.Eventually(f.events).Should(gomega.ContainElement("billing Recreated"))
	f.Expect(f.notes()).To(gomega.MatchRegexp("Warning.*consumer billing was lost with its position"))
	f.await(consumer, "Ready=True")
	f.Expect(f.consumer("s", "billing").NumPending).To(gomega.BeEquivalentTo(5))
}

func TestLegalRecreationOfAConsumerReportsNoLostPosition(t *testing.T) {
	f := start(t)
	f.createSynced("Stream", "s", "")
	f.createSynced("Stream", "cache", "storage: Memory")
	f.createSynced("Stream", "empty", "")
	f.publish("s", 5)
	f.publish("cache", 5)

	for _, c := range []struct {
		name, stream, spec string
		// edit replaces the deletion by a client, and so does an expiry.
		edit    string
		expires bool
	}{
		{name: "unused", stream: "empty"},
		{name: "in-memory", stream: "s", spec: "memoryStorage: true"},
		{name: "of-a-cache", stream: "cache"},
		{name: "expired", stream: "s", spec: "inactiveThreshold: 2s", expires: true},
		{name: "edited", stream: "s", spec: "recreateOnImmutableChange: true", edit: "deliverPolicy: New"},
		{name: "deleted", stream: "s"},
	} {
		o := f.create("Consumer", c.name, "streamRef: {name: "+c.stream+"}, "+c.spec)
		created := f.await(o, "Ready=True").Server.Created
		if c.stream != "empty" && !c.expires {
			f.acknowledgeNext(c.stream, c.name)
		}

		if c.edit != "" {
			f.patch(o, "spec: {"+c.edit+"}")
		} else if !c.expires {
			f.Must(f.js.DeleteConsumer(t.Context(), c.stream, c.name))
		}
		f.awaitRecreation(o, created)
	}

	warnings := func() []string {
		return lists.Filter(f.events(), func(event string) bool { return strings.HasSuffix(event, " Recreated") })
	}
	f.Eventually(warnings).Should(gomega.ConsistOf("deleted Recreated"))
}
