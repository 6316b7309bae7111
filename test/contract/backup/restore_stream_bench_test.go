//go:build integration

package backup

import (
	"crypto/rand"
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

// BenchmarkRestoreStream restores 1 GiB of messages of 1 KiB, which compress by half, with three replicas and five
// consumers. The nats command returns when the leader has the messages, and the agent when a majority has them. The
// second ratio therefore adds the time that the replicas of the stock restore still need.
func BenchmarkRestoreStream(b *testing.B) {
	accounts := startNATS(b, "", 3)
	source := accounts[0]
	stream := must.Get(realnats.CreateStream(b.Context(), source, jetstream.StreamConfig{Name: "BIG", Replicas: 3}))
	messages := scaled(1 << 20)
	source.publish(messages, func(int) (string, []byte) {
		data := make([]byte, 1<<10)
		rand.Read(data[:512])
		return "BIG", data
	})
	for i := range 5 {
		consumer := must.Get(stream.CreateConsumer(b.Context(), jetstream.ConsumerConfig{Durable: fmt.Sprint("c", i)}))
		must.Do(must.Get(consumer.Next()).DoubleAck(b.Context()))
	}

	s := &schedule{Destination: directory(b, ""), nats: source.asSource()}
	expectSuccess(b, s.task(task.Backup, 1))
	out := "OUT=" + b.TempDir() + "/BIG"
	shell(b, "nats stream backup BIG $OUT --no-progress", append(source.asContext(), out)...)
	must.Do(source.DeleteStream(b.Context(), "BIG"))
	gomega.NewWithT(b).Eventually(func() time.Duration { // no restore is to meet the search for orphans
		return time.Since(stream.CachedInfo().Created)
	}, time.Minute).Should(gomega.BeNumerically(">", 35*time.Second))

	syscall.Sync()
	theirs := seconds(
		func() { shell(b, "nats stream restore $OUT --no-progress", append(accounts[1].asContext(), out)...) },
	)
	catchUp := seconds(func() { accounts[1].awaitMajority(b, "BIG") })
	must.Do(accounts[1].DeleteStream(b.Context(), "BIG"))

	syscall.Sync()
	var peak float64
	ours := seconds(func() { peak = peakMiB(b, s.restoreStreams(1, accounts[2], "BIG")) })
	expectEqual(b, "messages", int(accounts[2].info("BIG").State.Msgs), messages)

	b.ReportMetric(ours, "s")
	b.ReportMetric(ours/theirs, "time/stock")
	b.ReportMetric(ours/(theirs+catchUp), "time/stock+replicas")
	b.ReportMetric(peak, "restore-MiB")
}

// awaitMajority waits until a follower has been current in two polls. It can look current just after a restore.
func (a *account) awaitMajority(b *testing.B, stream string) {
	b.Helper()
	gomega.NewWithT(b).Eventually(func() bool {
		return slices.ContainsFunc(a.info(stream).Cluster.Replicas, func(p *jetstream.PeerInfo) bool { return p.Current })
	}, 10*time.Minute, 100*time.Millisecond).MustPassRepeatedly(2).Should(gomega.BeTrue())
}
