//go:build integration

package speed

import (
	"cmp"
	"fmt"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// BenchmarkIdleConsumers measures what it costs to watch 5,000 consumers for failures, over four resync periods.
// A second server has the same consumers, and gets only the lists that drift correction needs anyway.
// HOLDFAST_BENCH_PERCENT scales the number.
func BenchmarkIdleConsumers(b *testing.B) {
	const (
		streams = 10
		// period is the shortest at which the controller would check a few consumers between two resyncs.
		period = 2 * time.Minute
		// periods evens out the servers' garbage collections, each of which costs a good part of one period's work.
		periods = 4
	)
	percent := must.Return(strconv.Atoi(cmp.Or(os.Getenv("HOLDFAST_BENCH_PERCENT"), "100")))(b)
	count := 5000 * percent / 100
	l := newLab(b, env.Start(b), &programs{dir: b.TempDir()}, map[string]cost{})
	bare := l.withJetStream(fmt.Sprint("--resync-period=", period))
	watched := must.Return(jetstream.New(l.connect(bare.managed)))(l)
	for i := range streams {
		for _, js := range []jetstream.JetStream{watched, bare.js} {
			must.Return(js.CreateStream(l.Context(), jetstream.StreamConfig{Name: nameOf("stream", i)}))(l)
		}
	}

	l.concurrently(count, func(i int) error {
		stream := nameOf("stream", i%streams)
		return l.Client.Create(l.Context(),
			l.Build("NatsConsumer", nameOf("consumer", i), connectionRef, "maxDeliver: 5, stream: "+stream))
	})
	l.Eventually(l.countReadyConsumers).WithPolling(5 * time.Second).Should(gomega.Equal(count))
	for i := range streams { // the copies include the ownership markers
		listed := must.Return(watched.Stream(l.Context(), nameOf("stream", i)))(l).ListConsumers(l.Context())
		for info := range listed.Info() {
			must.Return(bare.js.CreateConsumer(l.Context(), info.Stream, info.Config))(l)
		}
		l.Must(listed.Err())
	}

	var watchedCPU, bareCPU time.Duration
	var requests int
	c := l.measure(func() {
		start := time.Now()
		requests = -l.messages[0]()
		watchedCPU = -cpuTime(l.servers[:1])
		bareCPU = -cpuTime(l.servers[1:])
		for elapsed := period; elapsed <= periods*period; elapsed += period {
			for i := range streams {
				bare.listConsumers(nameOf("stream", i))
			}
			l.Eventually(time.Now).WithPolling(time.Second).Should(gomega.BeTemporally(">", start.Add(elapsed)))
		}

		requests += l.messages[0]()
		watchedCPU += cpuTime(l.servers[:1])
		bareCPU += cpuTime(l.servers[1:])
	})

	b.ReportMetric(float64(count), "consumers")
	b.ReportMetric(float64(requests), "nats-requests")
	b.ReportMetric(float64(c.servers-requests), "bare-nats-requests")
	b.ReportMetric(float64(c.writes), "kubernetes-writes")
	b.ReportMetric(float64(watchedCPU.Milliseconds()), "server-cpu-ms")
	b.ReportMetric(float64(bareCPU.Milliseconds()), "bare-server-cpu-ms")
}

func (l *lab) countReadyConsumers() int {
	var list v1beta1.NatsConsumerList
	l.Must(l.Client.List(l.Context(), &list, client.InNamespace(l.Namespace)))
	return lists.Count(list.Items, func(consumer v1beta1.NatsConsumer) bool {
		return meta.IsStatusConditionTrue(consumer.Status.Conditions, v1beta1.ConditionReady)
	})
}

// listConsumers sends the requests of one resync.
func (j *bareJetStream) listConsumers(stream string) {
	api := jsapi.Client{Transport: jswire.Over(j.js.Conn()), Stream: stream}
	j.Must(api.List(j.Context(), func(string, *jsapi.Info) {}))
}
