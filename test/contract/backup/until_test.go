//go:build integration

package backup

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// restoreUntil returns the restore of the copies that an inspection chooses for a time.
func (s schedule) restoreUntil(tb testing.TB, until time.Time, into *account) task.Task {
	tb.Helper()
	inspect := s.task(task.Inspect, 0)
	inspect.Moment = until
	restore := s.restoreStreams(0, into)
	for _, item := range expectSuccess(tb, inspect).Items {
		if item.Kind != task.Stream {
			continue
		}
		expectEqual(tb, "doubt about "+item.Name, item.Problem, "")
		restore.NATS[0].Streams = append(restore.NATS[0].Streams,
			task.Target{Name: item.Name, As: item.Name, Run: item.Run, Later: item.Later, Until: until})
	}
	return restore
}

func TestStreamsAreRestoredAsOfATime(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	accounts := startNATS(t, "", 1)
	source := accounts[0]
	log := source.fill(jetstream.StreamConfig{Name: "LOG"}, 0)
	source.fill(jetstream.StreamConfig{Name: "LIMITED", MaxMsgs: 200}, 0)
	kv := source.fillKeys(jetstream.KeyValueConfig{History: 2}, 100, 1000)
	store := must.Get(source.CreateObjectStore(ctx, jetstream.ObjectStoreConfig{Bucket: "files"}))
	for _, name := range []string{"replaced", "deleted", "spoiled", "kept"} {
		must.Get(store.PutBytes(ctx, name, random(200_000)))
	}
	source.grow("LOG", 200)
	source.grow("LIMITED", 200)
	must.Get(log.CreateConsumer(ctx, jetstream.ConsumerConfig{Durable: "worker"}))
	s := schedule{Destination: directory(t, ""), nats: source.asSource(), retention: onlyNewest}
	s.expectVerifiedBackup(t, 1)

	source.grow("LOG", 5)
	source.grow("LIMITED", 5)
	must.Get(kv.Put(ctx, "1", []byte("good")))
	must.Get(kv.Put(ctx, "new", []byte("good")))
	must.Do(kv.Delete(ctx, "2"))
	must.Do(kv.Purge(ctx, "3"))
	must.Get(store.PutBytes(ctx, "replaced", random(1000)))
	must.Do(store.Delete(ctx, "deleted"))
	names := []string{"LOG", "LIMITED", "KV_busy", "OBJ_files"}
	want := source.contentsOf(names...)
	until := time.Now()

	source.grow("LOG", 5)
	source.grow("LIMITED", 5)
	must.Do(log.DeleteMsg(ctx, 10))
	for range 3 {
		must.Get(kv.Put(ctx, "4", []byte("garbage")))
	}
	must.Do(kv.Purge(ctx, "5"))
	must.Get(store.PutBytes(ctx, "spoiled", []byte("garbage")))
	source.fill(jetstream.StreamConfig{Name: "NEW"}, 1)
	s.expectVerifiedBackup(t, 2)
	source.grow("LOG", 5)
	s.expectVerifiedBackup(t, 3)

	restored := expectSuccess(t, s.restoreUntil(t, until, accounts[1])).Items

	expectEqual(t, "streams", len(restored), len(names))
	expectEqual(t, "contents", accounts[1].contentsOf(names...), want)
	for _, item := range restored {
		state := accounts[1].info(item.Name).State
		expectEqual(t, "totals of "+item.Name, []int64{item.Entries, item.Bytes},
			[]int64{int64(state.Msgs), int64(state.Bytes)})
	}
}

func TestRestoreAsOfATimeSaysWhatItCannotKnow(t *testing.T) {
	t.Parallel()
	accounts := startNATS(t, "", 1)
	source := accounts[0]
	stream := source.fill(jetstream.StreamConfig{Name: "LOG"}, 0)
	kv := source.fillKeys(jetstream.KeyValueConfig{History: 1}, 2, 10)
	beforeMessages := time.Now()
	source.grow("LOG", 3)
	beforeBackup := time.Now()
	source.grow("LOG", 3)
	must.Get(kv.Put(t.Context(), "0", []byte("garbage")))
	consumer := must.Get(stream.CreateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: "worker"}))
	for range 5 {
		must.Do(must.Get(consumer.Next()).DoubleAck(t.Context()))
	}
	s := schedule{Destination: directory(t, ""), nats: source.asSource()}
	s.expectVerifiedBackup(t, 1)

	expectFailure(t, s.restoreUntil(t, beforeMessages, accounts[1]), task.NothingSelected, "no copy has a message")
	expectFailure(t, s.restoreUntil(t, beforeBackup, accounts[1]), task.NothingSelected, "had replaced or removed")
	expectEqual(t, "messages from a later copy", accounts[1].messages("LOG"), source.messages("LOG")[:3])
	accounts[1].grow("LOG", 1)
	expectEqual(t, "the consumer's next message", nextSequence(t, accounts[1], "LOG", "worker"), 4)

	conflict := expectFailure(t, s.restoreUntil(t, time.Now(), source), task.WouldOverwrite, "").Conflicts[0]
	expectEqual(t, conflict.Problem, strings.Contains(conflict.Problem, "run a backup first"), true)
}

func TestBucketAsOfATimeIsNotFromARunThatReadItLater(t *testing.T) {
	t.Parallel()
	g := startGarage(t)
	source := g.bucket("source")
	source.put("key", "good")
	s := schedule{Destination: directory(t, ""), garage: source.asSource()}
	s.expectVerifiedBackup(t, 1)

	moments := make(chan time.Time, 1)
	spoil := sync.OnceFunc(func() {
		moments <- time.Now()
		source.put("key", "garbage")
	})
	g.during(func(_ http.ResponseWriter, r *http.Request, forward func()) {
		if r.URL.Query().Has("list-type") {
			spoil()
		}
		forward()
	}, func() { s.expectVerifiedBackup(t, 2) })

	inspect := s.task(task.Inspect, 0)
	inspect.Moment = <-moments
	expectEqual(t, "copies during the run", copies(expectSuccess(t, inspect).Items), []string{"source@1"})
	inspect.Moment = time.Now()
	expectEqual(t, "copies after the run", copies(expectSuccess(t, inspect).Items), []string{"source@2"})
}

// restoreEntries returns the restore of some keys of the bucket "busy".
func (s schedule) restoreEntries(run int, into *account, onlyMissing bool, keys ...string) task.Task {
	restore := s.restoreStreams(run, into, "KV_busy")
	restore.NATS[0].Streams[0].Objects.Keys = keys
	restore.NATS[0].Streams[0].OnlyMissing = onlyMissing
	return restore
}

func TestEntriesAreFoundAndRestored(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	accounts := startNATS(t, "", 1)
	source := accounts[0]
	kv := source.fillKeys(jetstream.KeyValueConfig{History: 1}, 100, 1000)
	s := schedule{Destination: directory(t, ""), nats: source.asSource(), retention: onlyNewest}
	s.expectVerifiedBackup(t, 1)
	want := source.values("busy")
	must.Do(kv.Delete(ctx, "1"))
	must.Get(kv.Put(ctx, "empty", nil))
	s.expectVerifiedBackup(t, 2)

	search := s.task(task.Inspect, 0)
	search.Search = &task.Search{
		Source: "app", Bucket: "KV_busy", IsStream: true, Limit: 9, Objects: task.ObjectSelection{Keys: []string{"1", "2"}},
	}
	var found []string
	for _, v := range expectSuccess(t, search).Versions {
		found = append(found, fmt.Sprintf("%s: %d runs %s", v.Key, v.Runs, v.InNextRun))
	}
	expectEqual(t, "versions", found, []string{"1: 1 runs Absent", "2: 2 runs "})
	inspect := s.task(task.Inspect, 0)
	inspect.Wanted = []task.Wanted{{Source: "app", IsStream: true, Objects: task.ObjectSelection{Keys: []string{"1"}}}}
	expectFailure(t, inspect, task.NothingSelected, `the key "1" is `+runName(1))

	must.Do(kv.Purge(ctx, "2"))
	must.Do(kv.Delete(ctx, "empty"))
	must.Get(kv.Put(ctx, "3", []byte("changed")))
	expectEqual(t, "restored", expectSuccess(t, s.restoreEntries(1, source, false, "1")).Restored, 1)
	results := expectSuccess(t, s.restoreEntries(2, source, true)).ObjectResults
	expectEqual(t, "results", results, task.ObjectResults{Restored: 2, Kept: 98})
	expectEqual(t, "a changed value", source.values("busy")["3"], "changed")

	overwrite := s.restoreEntries(2, source, false, "3", "4")
	overwrite.Accepted = expectFailure(t, overwrite, task.WouldOverwrite, "").Conflicts
	expectEqual(t, "keys that differ", overwrite.Accepted[0].Entries, 1)
	overwrite.NATS[0].Streams[0].Overwrite = true
	expectSuccess(t, overwrite)
	want["empty"] = ""
	expectEqual(t, "values", source.values("busy"), want)
	expectFailure(t, s.restoreEntries(2, accounts[1], true), task.SourceFailed, "does not exist")
}

func TestOnlyMissingYieldsToAClientThatWritesTheKey(t *testing.T) {
	t.Parallel()
	source := startNATS(t, "", 1)[0]
	const size = 200_000
	kv := source.fillKeys(jetstream.KeyValueConfig{History: 1}, 1, size)
	s := schedule{Destination: directory(t, ""), nats: source.asSource()}
	s.expectVerifiedBackup(t, 1)
	must.Do(kv.Delete(t.Context(), "0"))
	racing := source.pausing(t, towardsServer, size/2, func() { must.Get(kv.Put(t.Context(), "0", []byte("client"))) })

	results := expectSuccess(t, s.restoreEntries(1, racing, true)).ObjectResults

	expectEqual(t, "results", results, task.ObjectResults{Kept: 1})
	expectEqual(t, "values", source.values("busy"), map[string]string{"0": "client"})
}
