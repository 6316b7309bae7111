//go:build integration

package backup

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/backup/agent"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// fillKeys creates the bucket "busy", and writes each key as often as the history allows.
func (a *account) fillKeys(config jetstream.KeyValueConfig, keys, size int) jetstream.KeyValue {
	config.Bucket = "busy"
	kv := must.Get(a.CreateKeyValue(context.Background(), config))
	a.publish(keys*int(config.History), func(i int) (string, []byte) {
		return fmt.Sprint("$KV.busy.", i%keys), random(size)
	})
	return kv
}

// watchListings returns a function that counts the requests for a list of subjects so far.
func (a *account) watchListings() func() int {
	requests := must.Get(a.Conn().SubscribeSync("$JS.API.STREAM.INFO.*"))
	must.Do(a.Conn().Flush())
	return func() (count int) {
		must.Do(a.Conn().Flush())
		pending, _, _ := requests.Pending()
		for range pending {
			if bytes.Contains(must.Get(requests.NextMsg(time.Minute)).Data, []byte("subjects_filter")) {
				count++
			}
		}
		return count
	}
}

func TestOverwrittenKeysAreFoundWithoutListingTheBucket(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	const keys = 1000
	for name, c := range map[string]struct {
		history uint8
		// step is the distance between the keys that are overwritten during the snapshot.
		step, wantListings int
	}{
		"one revision":           {history: 1, step: 10},
		"full history":           {history: 2, step: 10},
		"more changes than keys": {history: 2, step: 1, wantListings: 1},
	} {
		t.Run(name, func(t *testing.T) {
			accounts := startNATS(t, "", 1)
			source := accounts[0]
			source.fillKeys(jetstream.KeyValueConfig{History: c.history}, keys, 20_000/int(c.history))
			listings := source.watchListings()
			s := schedule{Destination: directory(t, ""), nats: source.pausing(t, towardsClient, 256<<10, func() {
				source.publish(3*keys/c.step, func(i int) (string, []byte) { return fmt.Sprint("$KV.busy.", i*c.step%keys), nil })
			}).asSource()}

			s.expectVerifiedBackup(t, 1)
			expectSuccess(t, s.restoreStreams(1, accounts[1], "KV_busy"))

			expectEqual(t, "restored keys", accounts[1].info("KV_busy").State.NumSubjects, keys)
			expectEqual(t, "listings", listings(), c.wantListings)
		})
	}
}

func TestKeysThatKeepMovingAheadOfTheBackupAreKept(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const keys, hotKeys = 2000, 50
	accounts := startNATS(t, "", 1)
	source := accounts[0]
	source.fillKeys(jetstream.KeyValueConfig{History: 1}, keys, 10_000)
	var writer sync.WaitGroup
	defer writer.Wait()
	writing, stop := context.WithCancel(t.Context())
	defer stop()
	writer.Go(func() {
		for writing.Err() == nil {
			source.publish(hotKeys, func(i int) (string, []byte) { return fmt.Sprint("$KV.busy.", i), nil })
		}
	})

	s := schedule{Destination: directory(t, ""), nats: source.asSource()}
	for run := 1; run <= 5; run++ {
		expectEqual(t, "copied keys", expectSuccess(t, s.task(task.Backup, run)).Items[0].Entries, keys)
	}
}

// withScratch gives a task an ephemeral storage limit.
func withScratch(t task.Task, limit int64) task.Task {
	t.ScratchLimit = limit
	return t
}

// scratchPeak runs a task, and returns the most bytes that it was seen to have in its scratch directory.
func scratchPeak(tb testing.TB, t task.Task) (peak int64) {
	tb.Helper()
	t.ScratchDir = tb.TempDir()
	done := make(chan error)
	go func() { done <- agent.Run(tb.Context(), t, io.Discard) }()
	for {
		select {
		case err := <-done:
			must.Do(err)
			return peak
		case <-time.After(10 * time.Millisecond):
		}

		var used int64
		_ = filepath.Walk(t.ScratchDir, func(_ string, info os.FileInfo, err error) error {
			if err == nil { // files come and go
				used += info.Size()
			}
			return nil
		})
		peak = max(peak, used)
	}
}

func TestStreamLargerThanTheScratchVolume(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const keys, limit = 250, 80 << 20
	accounts := startNATS(t, "", 1)
	accounts[0].fillKeys(jetstream.KeyValueConfig{History: 1}, keys, 500_000)
	s := schedule{Destination: startGarage(t).bucket("backups").asDestination(""), nats: accounts[0].asSource()}

	for _, work := range []task.Task{
		s.task(task.Backup, 1), s.task(task.Backup, 2), s.task(task.Verify, 2), s.restoreStreams(2, accounts[1], "KV_busy"),
	} {
		peak := scratchPeak(t, withScratch(work, limit))
		t.Logf("%s used %d bytes of scratch space", work.Operation, peak)
		if peak > limit {
			t.Errorf("%s: scratch space = %d, want at most %d", work.Operation, peak, limit)
		}
	}
	expectEqual(t, "restored keys", accounts[1].info("KV_busy").State.NumSubjects, keys)
}

func TestVerificationChecksItsScratchSpace(t *testing.T) {
	t.Parallel()
	const limit = 100
	a := startNATS(t, "", 1)[0]
	fillOrders(a, 1)
	s := schedule{Destination: directory(t, ""), nats: a.asSource()}
	expectSuccess(t, withScratch(s.task(task.Backup, 1), limit))

	expectFailure(t, withScratch(s.task(task.Verify, 1), limit), task.NoRoom, "spec.job.scratchVolume")
}

func TestLackOfScratchSpaceIsFoundBeforeARestoreBegins(t *testing.T) {
	t.Parallel()
	const limit = 10_000
	a := startNATS(t, "", 1)[0]
	a.fill(jetstream.StreamConfig{Name: "ORDERS"}, 1)
	must.Get(a.CreateStream(t.Context(), jetstream.StreamConfig{
		Name: "ALL", Subjects: []string{"large"}, Sources: []*jetstream.StreamSource{{Name: "ORDERS"}},
	}))
	must.Get(a.Publish(t.Context(), "large", random(limit)))
	s := schedule{Destination: directory(t, ""), nats: a.asSource()}
	expectSuccess(t, s.task(task.Backup, 1))
	created := func() []time.Time { return []time.Time{a.info("ORDERS").Created, a.info("ALL").Created} }
	before := created()
	overwriting := func(names ...string) task.Task {
		restore := withScratch(s.restoreStreams(1, a, names...), limit)
		for i := range names {
			restore.NATS[0].Streams[i].Overwrite = true
		}
		return restore
	}

	expectFailure(t, overwriting("ALL"), task.NoRoom, "or restore under another name")
	both := expectFailure(t, overwriting("ORDERS", "ALL"), task.WouldOverwrite, "ALL")
	expectSuccess(t, overwriting("ALL>COPY"))

	expectEqual(t, "effect on the stream that does not fit", both.Conflicts[0].Effect, task.Replication)
	expectEqual(t, "creation of the targets", created(), before)
}

func TestFailedUploadIsRepeatedFromALocalFile(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	g := startGarage(t)
	a := startNATS(t, "", 1)[0]
	fillOrders(a, 1)
	snapshots := must.Get(a.Conn().SubscribeSync("$JS.EVENT.ADVISORY.STREAM.SNAPSHOT_CREATE.*"))
	s := schedule{Destination: g.bucket("backups").asDestination(""), nats: a.asSource()}

	const failedUploads = 3
	var uploads atomic.Int64
	g.during(func(w http.ResponseWriter, r *http.Request, forward func()) {
		if r.Method == http.MethodPut && strings.HasSuffix(r.URL.Path, ".s2") {
			if upload := uploads.Add(1); upload <= failedUploads {
				w.WriteHeader(http.StatusNotImplemented) // which the S3 client does not retry by itself
				return
			}
		}
		forward()
	}, func() { s.expectVerifiedBackup(t, 1) })

	taken, _, _ := snapshots.Pending()
	expectEqual(t, "snapshots", taken, 2)
}

// hiccup is longer than the five seconds for which a server waits during a transfer.
const hiccup = 7 * time.Second

func TestSnapshotOutlastsAStalledUploadAndReportsProgress(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	g := startGarage(t)
	a := startNATS(t, "", 1)[0]
	a.fillKeys(jetstream.KeyValueConfig{History: 1}, 80, 500_000)
	snapshots := must.Get(a.Conn().SubscribeSync("$JS.EVENT.ADVISORY.STREAM.SNAPSHOT_CREATE.*"))
	s := schedule{Destination: g.bucket("backups").asDestination(""), nats: a.asSource()}
	stall := sync.OnceFunc(func() { <-time.After(hiccup) })

	var log []byte
	g.during(func(_ http.ResponseWriter, r *http.Request, forward func()) {
		if r.URL.Query().Has("partNumber") {
			stall()
		}
		forward()
	}, func() { log = must.Get(command(t, s.task(task.Backup, 1)).Output()) })

	taken, _, _ := snapshots.Pending()
	expectEqual(t, "snapshots", taken, 1)
	gomega.NewWithT(t).Expect(string(log)).To(gomega.MatchRegexp(`"done":0,"total":1,"bytes":\d{7}`))
}

func TestRestoreOutlastsABrokenDownload(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	g := startGarage(t)
	accounts := startNATS(t, "", 1)
	accounts[0].fillKeys(jetstream.KeyValueConfig{History: 1}, 20, 500_000)
	restores := must.Get(accounts[1].Conn().SubscribeSync("$JS.EVENT.ADVISORY.STREAM.RESTORE_CREATE.*"))
	backups := g.bucket("backups")
	s := schedule{Destination: backups.asDestination("secret"), nats: accounts[0].asSource()}
	expectSuccess(t, s.task(task.Backup, 1))

	const delivered = 3_000_000
	var resumed atomic.Int64
	g.during(func(w http.ResponseWriter, r *http.Request, forward func()) {
		begun, _, _ := restores.Pending()
		key, isObject := strings.CutPrefix(r.URL.Path, "/backups/")
		if r.Header.Get("Range") != "" {
			resumed.Add(1)
			<-time.After(time.Duration(begun) * hiccup)
		} else if r.Method == http.MethodGet && isObject && slices.Contains(backups.keys(), key) {
			content := backups.get(key)
			w.Header().Set("Content-Length", strconv.Itoa(len(content)))
			_, _ = w.Write(content[:min(len(content), delivered)])
			return
		}
		forward()
	}, func() { expectSuccess(t, s.restoreStreams(1, accounts[1], "KV_busy")) })

	begun, _, _ := restores.Pending()
	expectEqual(t, "restores", begun, 1)
	expectEqual(t, "resumed downloads", resumed.Load(), 1)
	expectEqual(t, "messages", accounts[1].messages("KV_busy"), accounts[0].messages("KV_busy"))
}

func TestConsumersAboveTheLimitAreRestored(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	type scenario struct{ consumers, limit, servers int }
	lowered := scenario{consumers: 3, limit: 2, servers: 1}
	aboveDefault := []scenario{{consumers: 1001, limit: -1, servers: 1}, {consumers: 1001, limit: -1, servers: 3}}
	for _, c := range tier.Scale([]scenario{lowered}, append(aboveDefault, lowered)) {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			source := startNATS(t, "", 1)[0]
			target := startNATS(t, "", c.servers)[0]
			stream := must.Get(source.CreateStream(t.Context(), jetstream.StreamConfig{Name: "WIDE", MaxConsumers: c.consumers}))
			addConsumers(stream, c.consumers)
			must.Get(source.UpdateStream(t.Context(), jetstream.StreamConfig{Name: "WIDE", MaxConsumers: c.limit}))
			s := schedule{Destination: directory(t, ""), nats: source.asSource()}

			s.expectVerifiedBackup(t, 1)
			expectSuccess(t, s.restoreStreams(1, target, "WIDE"))

			consumers := func() int { return target.info("WIDE").State.Consumers }
			gomega.NewWithT(t).Eventually(consumers, time.Minute, 100*time.Millisecond).Should(gomega.Equal(c.consumers))
			expectEqual(t, "limit", target.info("WIDE").Config.MaxConsumers, c.limit)
		})
	}
}

func TestAccountLimitOnConsumersDoesNotCostTheTarget(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	a := startNATS(t, "", 1)[0]
	addConsumers(a.fill(jetstream.StreamConfig{Name: "WIDE"}, 1), 3)
	s := schedule{Destination: directory(t, ""), nats: a.asSource()}
	expectSuccess(t, s.task(task.Backup, 1))
	restore := s.restoreStreams(1, a, "WIDE")
	restore.NATS[0].Streams[0].Overwrite = true

	a.limitConsumers(t, 2)
	expectFailure(t, restore, task.SourceFailed, "Raise the account's limit, which is 2")
	expectEqual(t, "messages", len(a.messages("WIDE")), 1)

	a.limitConsumers(t, 3)
	expectSuccess(t, restore)
}

// limitConsumers restarts a single server with a limit for the account.
func (a *account) limitConsumers(t *testing.T, limit int) {
	t.Helper()
	single := a.servers[0]
	accounts, _ := single.Config["accounts"].(map[string]any)
	own, _ := accounts[a.Username].(map[string]any)
	own["jetstream"] = map[string]any{"max_consumers": limit}
	reconnects := func() uint64 { return a.Conn().Stats().Reconnects }
	before := reconnects()

	must.Do(single.Stop())
	must.Do(single.Write(single.Config))
	must.Do(single.Start())
	gomega.NewWithT(t).Eventually(reconnects, time.Minute, 20*time.Millisecond).Should(gomega.BeNumerically(">", before))
}

func TestBusyBucketIsPutBackWithEveryKey(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const keys = 200
	a := startNATS(t, "", 1)[0]
	kv := a.fillKeys(jetstream.KeyValueConfig{History: 1}, keys, 100_000)
	s := schedule{Destination: directory(t, ""), nats: a.asSource()}
	expectSuccess(t, s.task(task.Backup, 1))
	restore := s.restoreStreams(1, a.pausing(t, towardsClient, 256<<10, func() {
		must.Get(kv.Put(t.Context(), strconv.Itoa(keys-1), nil))
		must.Do(os.Remove(pathOf(s, 1, "streams/app/KV_busy/stream.arc.s2")))
	}), "KV_busy")
	restore.NATS[0].Streams[0].Overwrite = true

	expectFailure(t, restore, task.Corrupt, "was put back")

	expectEqual(t, "keys", a.info("KV_busy").State.NumSubjects, keys)
}

func addConsumers(stream jetstream.Stream, count int) {
	for i := range count {
		must.Get(stream.CreateConsumer(context.Background(), jetstream.ConsumerConfig{Durable: strconv.Itoa(i)}))
	}
}
