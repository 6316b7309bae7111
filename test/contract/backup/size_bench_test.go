//go:build integration

package backup

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/benchutil"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

// slowestPut overwrites 60 random keys a second during action, and returns the longest put in seconds.
func slowestPut(kv jetstream.KeyValue, keys int, action func()) (slowest float64) {
	var writer sync.WaitGroup
	writing, stop := context.WithCancel(context.Background())
	writer.Go(func() {
		for tick := time.Tick(time.Second / 60); writing.Err() == nil; <-tick {
			put := func() { must.Get(kv.Put(context.Background(), strconv.Itoa(rand.IntN(keys)), random(48))) }
			slowest = max(slowest, seconds(put))
		}
	})
	action()
	stop()
	writer.Wait()
	return slowest
}

// reportRecovery verifies and restores the first run, and reports the memory and the time of both.
func reportRecovery(b *testing.B, s schedule, target *account, streams ...string) {
	b.Helper()
	for name, work := range map[string]task.Task{
		"verify": s.task(task.Verify, 1), "restore": s.restoreStreams(1, target, streams...),
	} {
		elapsed := seconds(func() { b.ReportMetric(peakMiB(b, work), name+"-MiB") })
		b.ReportMetric(elapsed, name+"-s")
	}
}

// BenchmarkBackupBusyKeys backs up a bucket with three replicas and a million keys, which a client overwrites.
func BenchmarkBackupBusyKeys(b *testing.B) {
	keys := scaled(1_000_000)
	source := startNATS(b, "", 3)[0]
	must.Get(realnats.CreateStream(b.Context(), source, jetstream.StreamConfig{Name: "READY", Replicas: 3}))
	must.Do(source.DeleteStream(b.Context(), "READY"))
	kv := source.fillKeys(jetstream.KeyValueConfig{History: 1, Replicas: 3}, keys, 48)
	s := schedule{nats: source.asSource()}

	samples := map[string][]float64{}
	for range benchutil.Rounds {
		var theirs, ours, peak float64
		s.Destination = directory(b, "")
		syscall.Sync()
		theirPut := slowestPut(kv, keys, func() {
			theirs = seconds(func() { shell(b, "nats backup stream KV_busy out --no-progress", source.asContext()...) })
		})
		syscall.Sync()
		ourPut := slowestPut(kv, keys, func() {
			ours = seconds(func() { peak = peakMiB(b, s.task(task.Backup, 1)) })
		})

		expectEqual(b, "copied keys", expectSuccess(b, s.task(task.Inspect, 1)).Items[0].Entries, int64(keys))
		b.Logf("copy: %.2f s, stock %.2f s; slowest put: %.3f s, stock %.3f s", ours, theirs, ourPut, theirPut)
		for unit, value := range map[string]float64{
			"time/stock": ours / theirs, "put/stock": ourPut / theirPut, "backup-MiB": peak,
		} {
			samples[unit] = append(samples[unit], value)
		}
	}
	for unit, values := range samples {
		b.ReportMetric(benchutil.Median(values), unit)
	}

	target := startNATS(b, "", 1)[0]
	reportRecovery(b, s, target, "KV_busy")
	expectEqual(b, "restored keys", target.info("KV_busy").State.NumSubjects, uint64(keys))
}

// BenchmarkBackupGaps backs up a work queue with a million gaps behind one stuck message.
func BenchmarkBackupGaps(b *testing.B) {
	gaps := scaled(1_000_000)
	accounts := startNATS(b, "", 1)
	source := accounts[0]
	queue := must.Get(source.CreateStream(b.Context(), jetstream.StreamConfig{
		Name: "JOBS", Subjects: []string{"stuck", "done"}, Retention: jetstream.WorkQueuePolicy,
	}))
	must.Get(source.Publish(b.Context(), "stuck", nil))
	source.publish(gaps, func(int) (string, []byte) { return "done", nil })
	must.Do(queue.Purge(b.Context(), jetstream.WithPurgeSubject("done")))
	must.Get(source.Publish(b.Context(), "done", nil))
	addConsumers(queue, 1)

	s := schedule{Destination: directory(b, ""), nats: source.asSource()}
	b.ReportMetric(peakMiB(b, s.task(task.Backup, 1)), "backup-MiB")
	reportRecovery(b, s, accounts[1], "JOBS")
	expectEqual(b, "restored gaps", accounts[1].info("JOBS").State.NumDeleted, gaps)
}

// BenchmarkBackupConsumers backs up 500 streams with 10,000 consumers, of which one stream has half.
func BenchmarkBackupConsumers(b *testing.B) {
	const each = 10
	streams := scaled(500)
	accounts := startNATS(b, "", 1)
	var names []string
	for i := range streams {
		config := jetstream.StreamConfig{Name: fmt.Sprint("S", i), MaxConsumers: each}
		if i == 0 {
			config.MaxConsumers += each * streams
		}
		addConsumers(accounts[0].fill(config, each), config.MaxConsumers)
		names = append(names, config.Name)
	}

	s := schedule{Destination: directory(b, ""), nats: accounts[0].asSource()}
	b.ReportMetric(peakMiB(b, s.task(task.Backup, 1)), "backup-MiB")
	reportRecovery(b, s, accounts[1], names...)
	expectEqual(b, "restored consumers", must.Get(accounts[1].AccountInfo(b.Context())).Consumers, 2*each*streams)
}
