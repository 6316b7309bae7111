//go:build integration

package backup

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"

	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// defaultSample is the percentage of the unchanged files that a schedule verifies by default.
const defaultSample = 5

// atADistance runs an action while each request to the server takes 40 ms longer. It returns the time, the number of
// requests, and the bytes that they have uploaded.
func (g *garage) atADistance(action func()) (took, requests, uploaded float64) {
	var count, size atomic.Int64
	g.during(func(_ http.ResponseWriter, r *http.Request, forward func()) {
		count.Add(1)
		size.Add(max(r.ContentLength, 0))
		<-time.After(40 * time.Millisecond)
		forward()
	}, func() { took = seconds(action) })
	return took, float64(count.Load()), float64(size.Load())
}

// growHalfRandom publishes messages of 1 KiB, which compress by half, to the stream BIG.
func (a *account) growHalfRandom(count int) {
	a.publish(count, func(int) (string, []byte) {
		data := make([]byte, 1<<10)
		rand.Read(data[:512])
		return "BIG", data
	})
}

// BenchmarkBackupIncrement backs up and verifies a stream of 1 GiB that has grown by 1%.
func BenchmarkBackupIncrement(b *testing.B) {
	g := startGarage(b)
	source := startNATSWith(b, "", 3, flushing)[0]
	stream := source.fill(jetstream.StreamConfig{Name: "BIG", Replicas: 3}, 0)
	must.Get(stream.CreateConsumer(b.Context(), jetstream.ConsumerConfig{Durable: "worker"}))
	messages := scaled(1 << 20)
	source.growHalfRandom(messages)
	var read atomic.Int64
	relayed := source.metered(b, &read)
	s := schedule{Destination: g.bucket("backups").asDestination(""), nats: relayed.asSource()}
	s.expectVerifiedBackup(b, 1)
	s.expectVerifiedBackup(b, 2) // which begins the second chain
	source.growHalfRandom(messages / 100)

	out := b.TempDir() + "/BIG"
	read.Store(0)
	theirs := seconds(func() {
		shell(b, "nats backup stream BIG $OUT --no-progress", append(relayed.asContext(), "OUT="+out)...)
	})
	theirRead := float64(read.Swap(0))
	theirSize := float64(must.Get(os.Stat(filepath.Join(out, "stream.arc.s2"))).Size())
	ours, requests, uploaded := g.atADistance(func() {
		expectSuccess(b, s.task(task.Backup, 3))
		expectSuccess(b, s.sample(3, defaultSample))
	})

	expectEqual(b, "increments", s.increments(), []string{"BIG@3"})
	b.ReportMetric(uploaded/theirSize, "stored/stock")
	b.ReportMetric(float64(read.Load())/theirRead, "read/stock")
	b.ReportMetric(ours/theirs, "time/stock")
	b.ReportMetric(theirs, "stock-s")
	b.ReportMetric(requests, "requests")
}

// BenchmarkRestoreIncrements restores 1 GiB, of which half is in 100 increments, and then a full copy of it.
func BenchmarkRestoreIncrements(b *testing.B) {
	const increments = 100
	g := startGarage(b)
	accounts := startNATSWith(b, "", 3, flushing)
	source := accounts[0]
	source.fill(jetstream.StreamConfig{Name: "BIG", Replicas: 3}, 0)
	half := scaled(1 << 19)
	source.growHalfRandom(half)
	s := schedule{Destination: g.bucket("backups").asDestination(""), nats: source.asSource()}
	const lastRun = 2 + increments // the second run begins the second chain
	for run := 1; run <= lastRun; run++ {
		if run > 2 {
			source.growHalfRandom(half / increments)
		}
		expectSuccess(b, s.task(task.Backup, run))
	}
	expectEqual(b, "increments", len(s.increments()), increments)
	expectSuccess(b, s.task(task.Backup, nextMonth))

	joined, requests, _ := g.atADistance(func() { expectSuccess(b, s.restoreStreams(lastRun, accounts[1], "BIG")) })
	must.Do(accounts[1].DeleteStream(b.Context(), "BIG"))
	full, _, _ := g.atADistance(func() { expectSuccess(b, s.restoreStreams(nextMonth, accounts[2], "BIG")) })

	b.ReportMetric(joined/full, "time/full")
	b.ReportMetric(full, "full-s")
	b.ReportMetric(requests, "requests")
}

// BenchmarkRestoreUnreplicated restores 1 GiB into a stream with one replica, on servers that flush every write. The
// nats command restores it into servers that do not.
func BenchmarkRestoreUnreplicated(b *testing.B) {
	for name, servers := range map[string]int{"cluster": 3, "standalone": 1} {
		b.Run(name, func(b *testing.B) {
			g := startGarage(b)
			lax := startNATS(b, "", servers)
			source := lax[0]
			source.fill(jetstream.StreamConfig{Name: "BIG"}, 0)
			source.growHalfRandom(scaled(1 << 20))
			s := schedule{Destination: g.bucket("backups").asDestination(""), nats: source.asSource()}
			expectSuccess(b, s.task(task.Backup, 1))
			out := "OUT=" + b.TempDir() + "/BIG"
			shell(b, "nats backup stream BIG $OUT --no-progress", append(source.asContext(), out)...)
			target := startNATSWith(b, "", servers, flushing)[0]
			target.awaitJetStream(b)

			theirs := seconds(func() {
				shell(b, "nats backup restore stream $OUT --no-progress", append(lax[1].asContext(), out)...)
			})
			ours, _, _ := g.atADistance(func() { expectSuccess(b, s.restoreStreams(1, target, "BIG")) })

			expectEqual(b, "messages", target.info("BIG").State.Msgs, source.info("BIG").State.Msgs)
			b.ReportMetric(ours/theirs, "time/stock")
			b.ReportMetric(theirs, "stock-s")
		})
	}
}

// BenchmarkLongHistory compares a run of 100 unchanged streams and 100 unchanged buckets after 1,000 retained runs with
// the second run, and with the first that writes no file for them. A run is a backup, its verification and a prune.
func BenchmarkLongHistory(b *testing.B) {
	const items = 100
	const steadyRun = firstRunWithoutFiles
	g := startGarage(b)
	source := startNATSWith(b, "", 1, flushing)[0]
	destination := g.bucket("backups")
	s := schedule{Destination: destination.asDestination(""), nats: source.asSource()}
	for i := range items {
		source.fill(jetstream.StreamConfig{Name: fmt.Sprint("S", i)}, 1)
		data := g.bucket(fmt.Sprint("data-", i))
		data.put("object", "content")
		data.Endpoint = g.S3 // only the destination is distant
		s.garage = append(s.garage, data.asSource()...)
	}
	retained := max(scaled(1000), steadyRun+1)
	peak := 0.0
	run := func(number int) func() {
		return func() {
			for _, t := range []task.Task{
				s.task(task.Backup, number), s.sample(number, defaultSample), s.pruneAfter(number, retained),
			} {
				t.Clusters = []string{"home"}
				peak = max(peak, peakMiB(b, t))
			}
		}
	}

	s.expectVerifiedBackup(b, 1)
	second, secondRequests, _ := g.atADistance(run(2))
	for number := 3; number < steadyRun; number++ {
		run(number)()
	}
	steady, _, _ := g.atADistance(run(steadyRun))
	run(steadyRun + 1)()
	repeatRun(b, destination, steadyRun, retained)
	repeatRun(b, destination, steadyRun+1, retained)
	last, lastRequests, _ := g.atADistance(run(retained + 1))

	b.ReportMetric(last/second, "time/second")
	b.ReportMetric(last/steady, "time/steady")
	b.ReportMetric(last, "last-s")
	b.ReportMetric(secondRequests, "second-requests")
	b.ReportMetric(lastRequests, "last-requests")
	b.ReportMetric(peak, "MiB")
}

// repeatRun copies the files of a run without changes to every second later run, up to the last.
func repeatRun(b *testing.B, destination *bucket, run, last int) {
	b.Helper()
	var group errgroup.Group
	group.SetLimit(repository.Transfers)
	for _, key := range destination.keys() {
		if !strings.Contains(key, runName(run)) {
			continue
		}
		original := string(destination.get(key))
		var sealed struct{ Content json.RawMessage }
		isSealed := json.Unmarshal([]byte(original), &sealed) == nil && sealed.Content != nil
		for next := run + 2; next <= last; next += 2 {
			rename := strings.NewReplacer(runName(run), runName(next)).Replace
			content := original
			if isSealed {
				hash := sha256.Sum256([]byte(rename(string(sealed.Content))))
				content = fmt.Sprintf(`{"format":3,"sha256":"%x","content":%s}`, hash, rename(string(sealed.Content)))
			}
			group.Go(func() error {
				destination.put(rename(key), content)
				return nil
			})
		}
	}
	must.Do(group.Wait())
}
