//go:build integration

package natscluster

import (
	"context"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	k8swait "k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/agent"
)

var busyStreams = []jetstream.StreamConfig{
	{Name: "age", MaxAge: 5 * time.Second},
	{Name: "count", MaxMsgs: 100},
	{Name: "interest", Retention: jetstream.InterestPolicy},
	{Name: "queue", Retention: jetstream.WorkQueuePolicy},
	{Name: "purged"},
	{Name: "mirror", Mirror: &jetstream.StreamSource{Name: "count"}, MaxMsgs: 500},
}

// startLoad keeps busyStreams and a bucket changing. Requests fail while servers restart, so it ignores errors.
func (l *disks) startLoad(js jetstream.JetStream) (stop func()) {
	ctx, cancel := context.WithCancel(l.Context())
	var all sync.WaitGroup
	every := func(period time.Duration, do func(context.Context)) {
		all.Go(func() {
			k8swait.UntilWithContext(ctx, func(ctx context.Context) {
				ctx, cancel := context.WithTimeout(ctx, time.Second)
				defer cancel()
				do(ctx)
			}, period)
		})
	}

	for _, config := range busyStreams {
		config.Replicas = 3
		stream, err := js.CreateStream(ctx, config)
		l.ok(nil, err)
		consumer, err := stream.CreateConsumer(ctx, jetstream.ConsumerConfig{Durable: "worker", AckWait: 3 * time.Second})
		l.ok(nil, err)
		l.ok(consumer.Consume(func(message jetstream.Msg) {
			if rand.N(10) > 0 { // the others leave gaps until they are delivered again
				_ = message.Ack()
			}
		}))
		if config.Mirror == nil {
			every(100*time.Millisecond, func(ctx context.Context) { _, _ = js.Publish(ctx, config.Name, []byte("x")) })
		}
		if config.Name == "purged" {
			every(3*time.Second, func(ctx context.Context) { _ = stream.Purge(ctx) })
		}
	}

	bucket, err := js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "busy", Replicas: 3, History: 2})
	l.ok(nil, err)
	every(
		25*time.Millisecond,
		func(ctx context.Context) { _, _ = bucket.Put(ctx, strconv.Itoa(rand.N(200)), []byte("x")) },
	)
	every(time.Second, func(ctx context.Context) { _ = bucket.Purge(ctx, strconv.Itoa(rand.N(200))) })
	return func() {
		cancel()
		all.Wait()
	}
}

// scanWithoutPause scans all servers at once, beside the controller, which takes one at a time.
func (l *disks) scanWithoutPause() (stop func()) {
	ctx, cancel := context.WithCancel(l.Context())
	var all sync.WaitGroup
	var scans atomic.Int32
	for _, server := range trio {
		all.Go(func() {
			k8swait.UntilWithContext(ctx, func(ctx context.Context) {
				var pod corev1.Pod
				err := l.Client.Get(ctx, client.ObjectKey{Namespace: l.Namespace, Name: server + "-0"}, &pod)
				if err != nil || pod.DeletionTimestamp != nil || pod.Status.Phase != corev1.PodRunning {
					return
				}

				store := agent.OpenStore(l.file(server, ""), "", "http://"+pod.Status.PodIP+":8222")
				report, err := store.Scan(ctx, scrub.Request{}, func(scrub.Progress) {})
				if err != nil { // the server restarts
					return
				}
				scans.Add(1)
				for _, found := range report.Streams {
					l.Logf("%s: %+v", server, found)
					l.Expect(found.Damage).To(gomega.BeEmpty())
				}
			}, 50*time.Millisecond)
		})
	}

	return func() {
		cancel()
		all.Wait()
		l.Logf("%d further scans", scans.Load())
		l.Expect(scans.Load()).To(gomega.BeNumerically(">", 100))
	}
}

func TestLoadAndRolloutCauseNoDamageReport(t *testing.T) {
	options := scrubbing
	options.resync = 5 * time.Second
	l := startDisksUnder(t, 1, "", options)
	js, end := connect(t, l.clientURL(trio...))
	defer end()
	stop := l.startLoad(js)
	before := l.processes()
	polls := 0
	defer stop()
	stopScans := l.scanWithoutPause()
	defer stopScans()

	rounds := 0
	l.Consistently(func() []v1beta1.DamagedStream {
		polls++
		if polls == 30 {
			l.change("demo", moreMemory)
		}

		status := l.cluster("demo").Status
		l.Expect(status.Verification.Result).
			NotTo(gomega.BeElementOf(common.Damaged, common.Differs), "%+v", status.Verification)

		if rounds == 0 || hasVerified(strconv.Itoa(rounds))(l.cluster("demo")) {
			rounds++
			l.annotate(common.AnnotationVerify, strconv.Itoa(rounds))
		}
		return status.DamagedStreams
	}).WithTimeout(10 * time.Minute).WithPolling(4 * time.Second).Should(gomega.BeEmpty())

	l.expectAllRestarted(before)
	t.Logf("%d verifications of all servers", rounds)
	l.Expect(rounds).To(gomega.BeNumerically(">", 5))
	last := l.cluster("demo").Status.Verification
	l.Expect(last.Result).To(gomega.Equal(common.Verified), "%+v", last.Members)
	l.until("demo", "compared", isRepaired)

	for _, config := range append(busyStreams, jetstream.StreamConfig{Name: "KV_busy"}) {
		stream, err := js.Stream(t.Context(), config.Name)
		l.ok(nil, err)
		t.Logf("%s: %d messages in total", config.Name, stream.CachedInfo().State.LastSeq)
		l.Expect(stream.CachedInfo().State.LastSeq).To(gomega.BeNumerically(">", 2000))
	}
}
