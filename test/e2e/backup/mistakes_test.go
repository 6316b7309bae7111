//go:build linux && e2e

package backup_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestGuideUndoesAnApplicationsMistakes(t *testing.T) {
	tier.FullOnly(t)
	ctx := t.Context()
	guide := framework.ReadPage(t, "how-to/backup-restore.md")
	d := &drill{T: t, Gomega: gomega.NewWithT(t), git: t.TempDir()}
	d.startOffsite()
	d.startCluster()
	d.commit()
	d.kubectl("apply -k " + d.git)
	d.kubectl("wait -n messaging --all natsstreams,natsconsumers,natskeyvalues,natsobjectstores,natsusers " +
		"--for=condition=Ready --timeout=8m")
	follow := func(command, until string) string {
		return d.terminal.Run(strings.NewReplacer("nightly", "nightly -n messaging", "demo/KV_config", "orders/KV_sessions",
			"demo/ORDERS", "orders/AUDIT --overwrite orders/AUDIT", "2026-12-26T14:05:00Z", until).Replace(command))
	}

	js := value(d.connect(d.user("app")))(d)
	sessions := value(js.KeyValue(ctx, "sessions"))(d)
	value(sessions.PutString(ctx, "feature.search", "on"))(d)
	d.publish(js, largeStream, 4*smallMessages)
	d.consume(value(js.Consumer(ctx, largeStream, "declared"))(d), declaredAcks)
	stopWriting := d.keepCounting(sessions)
	d.backUp("messaging")

	d.Expect(sessions.Delete(ctx, "feature.search")).To(gomega.Succeed())
	output := follow(guide.Section("Get a deleted key-value entry back").Commands()[0], "")

	written := stopWriting()
	d.Expect(output).To(gomega.MatchRegexp(`Entries restored from run \S+: 1\.`))
	d.Expect(value(sessions.Get(ctx, "feature.search"))(d).Value()).To(gomega.BeEquivalentTo("on"))
	d.Expect(value(sessions.Get(ctx, "counter"))(d).Value()).To(gomega.BeEquivalentTo(fmt.Sprint(written)))

	d.publish(js, largeStream, smallMessages)
	good := value(js.Stream(ctx, largeStream))(d).CachedInfo().State
	until := good.LastTime.Truncate(time.Second).Add(time.Second)
	d.Eventually(time.Now, time.Minute).Should(gomega.BeTemporally(">", until))
	d.publish(js, largeStream, smallMessages)

	follow(guide.Section("Restore a stream as of a time").Commands()[0], until.UTC().Format(time.RFC3339))

	restored := value(js.Stream(ctx, largeStream))(d).CachedInfo().State
	d.Expect([]uint64{restored.Msgs, restored.Bytes, restored.LastSeq}).
		To(gomega.Equal([]uint64{good.Msgs, good.Bytes, good.LastSeq}))
	d.Expect(d.consume(value(js.Consumer(ctx, largeStream, "declared"))(d), 1)).To(gomega.BeEquivalentTo(declaredAcks + 1))
}

// keepCounting overwrites the key "counter", without retries, until stop returns its last value.
func (d *drill) keepCounting(kv jetstream.KeyValue) (stop func() int) {
	ctx, cancel := context.WithCancel(d.Context())
	count := make(chan int, 1)
	go func() {
		defer close(count)
		written := 0
		for ticks := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-ticks {
			if _, err := kv.PutString(context.WithoutCancel(ctx), "counter", fmt.Sprint(written+1)); err != nil {
				d.Errorf("write %d: %v", written+1, err)
				break
			}
			written++
		}
		count <- written
	}()

	stop = func() int {
		cancel()
		return <-count
	}
	d.Cleanup(func() { stop() })
	return stop
}
