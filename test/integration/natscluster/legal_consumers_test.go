//go:build integration

package natscluster

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/api/meta"
	utilwait "k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/test/integration/env/natsenv"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// startLegalConsumers runs the JetStream controller with consumers that work, each in its own way. The returned
// function stops them, and checks that none was ever reported as failing.
func (l *lab) startLegalConsumers() (stopAndCheck func()) {
	urls := l.clientURL(trio...)
	natsenv.Run(&l.Fixture, natsenv.NewJetStream(&l.Fixture, "--resync-period=5s"), l.Namespace)
	l.Create("NatsConnection", "demo", fmt.Sprintf("servers: [%q]", strings.Split(urls, ",")[0]))
	l.Create("NatsStream", "jobs", `connectionRef: {name: demo}, subjects: ["jobs.*"]`)
	specs := map[string]string{
		"slow":    "maxAckPending: 1",
		"working": "maxAckPending: 1, ackWait: 20s",
		"bursty":  "deadLetters: {}",
		"paused":  `pauseUntil: "2200-01-01T00:00:00Z"`,
		"idle":    "",
	}
	for name, spec := range specs {
		l.Create("NatsConsumer", name, "streamRef: {name: jobs}, maxDeliver: 5, filterSubject: jobs."+name, spec)
		l.Await("NatsConsumer", name, "Ready", natsjetstream.ReasonSynced)
	}

	conn := must.Return(nats.Connect(urls))(l)
	l.Cleanup(conn.Close)
	js := must.Return(jetstream.New(conn, jetstream.WithDefaultTimeout(time.Minute)))(l)
	ctx, cancel := context.WithCancel(l.Context())
	var clients sync.WaitGroup
	every := func(period time.Duration, work func()) {
		clients.Go(func() { utilwait.Until(work, period, ctx.Done()) })
	}
	publish := func(name string, count int) {
		for range count {
			_, _ = js.Publish(ctx, "jobs."+name, nil) // the final check shows that enough have arrived
		}
	}
	fetcher := func(name string, count int) func() {
		consumer := must.Return(js.Consumer(ctx, "jobs", name))(l)
		return func() {
			if batch, err := consumer.FetchNoWait(count); err == nil {
				for message := range batch.Messages() {
					_ = message.Ack()
				}
			}
		}
	}

	for _, name := range []string{"slow", "working", "paused"} {
		publish(name, 100)
	}
	every(25*time.Second, fetcher("slow", 1))
	every(20*time.Second, func() { publish("bursty", 30) })
	every(45*time.Second, fetcher("bursty", 1000))
	unfinished := must.Return(must.Return(js.Consumer(ctx, "jobs", "working"))(l).Next())(l)
	every(2*time.Second, func() { _ = unfinished.InProgress() })

	return func() {
		cancel()
		clients.Wait()
		var consumers natsjetstream.NatsConsumerList
		l.Must(l.Client.List(l.Context(), &consumers, client.InNamespace(l.Namespace)))
		l.Expect(consumers.Items).To(gomega.HaveLen(len(specs)))
		for _, consumer := range consumers.Items { // the condition would have stayed, as False
			failing := meta.FindStatusCondition(consumer.Status.Conditions, natsjetstream.ConditionFailing)
			l.Expect(failing).To(gomega.BeNil(), consumer.Name)
		}
		for _, name := range []string{"slow", "bursty"} {
			info := must.Return(js.Consumer(l.Context(), "jobs", name))(l).CachedInfo()
			l.Expect(info.AckFloor.Consumer).To(gomega.BeNumerically(">", 1), name)
		}
	}
}
