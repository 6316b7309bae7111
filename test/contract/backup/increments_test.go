//go:build integration

package backup

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/jsm.go"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// increments returns the retained copies that have stored an increment, as STREAM@RUN.
func (s schedule) increments() []string {
	repo := must.Get(repository.Open(context.Background(), s.Destination, ""))
	var items []task.Item
	for _, run := range must.Get(repo.Catalog(context.Background())) {
		for _, c := range (repository.Catalog{run}).Latest() {
			if c.StoredIn == run.Name && c.Chain() != run.Name {
				items = append(items, c.Item)
			}
		}
	}
	return copies(items)
}

// storedBytes returns the size of what a run has stored in a directory without encryption.
func (s schedule) storedBytes(run int) (size int64) {
	for _, file := range must.Get(filepath.Glob(filepath.Join(s.Directory, s.Path, "runs", runName(run), "*/*/*/*"))) {
		size += must.Get(os.Stat(file)).Size()
	}
	return size
}

// metered returns the account behind a relay that counts the bytes from the server.
func (a *account) metered(tb testing.TB, read *atomic.Int64) *account {
	tb.Helper()
	listener := must.Get(net.Listen("tcp", "127.0.0.1:0"))
	tb.Cleanup(func() { listener.Close() })
	relay := func(to net.Conn, from io.Reader) {
		defer to.Close()
		_, _ = io.Copy(to, from)
	}
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			server := must.Get(net.Dial("tcp", must.Get(url.Parse(a.Servers[0])).Host))
			go relay(server, client)
			go relay(client, io.TeeReader(server, counter{read}))
		}
	}()

	relayed := *a
	relayed.Servers = []string{"nats://" + listener.Addr().String()}
	return &relayed
}

type counter struct{ *atomic.Int64 }

func (c counter) Write(p []byte) (int, error) {
	c.Add(int64(len(p)))
	return len(p), nil
}

// grow publishes messages of 1,000 bytes to the subject that has the stream's name.
func (a *account) grow(stream string, count int) {
	a.publish(count, func(int) (string, []byte) { return stream, random(1000) })
}

func TestStreamBackupCostsWhatHasChanged(t *testing.T) {
	t.Parallel()
	accounts := startNATS(t, "", 1)
	source := accounts[0]
	stream := source.fill(jetstream.StreamConfig{Name: "BIG"}, 0)
	consumer := must.Get(stream.CreateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: "worker"}))
	source.grow("BIG", 2000)
	var read atomic.Int64
	s := schedule{Destination: directory(t, ""), nats: source.metered(t, &read).asSource()}
	s.expectVerifiedBackup(t, 1)
	s.expectVerifiedBackup(t, 2) // which begins the second chain
	const fewBytes = 20_000      // of 2 MB
	expectCheap := func(run int) {
		t.Helper()
		read.Store(0)
		s.expectVerifiedBackup(t, run)
		if read.Load() > fewBytes || s.storedBytes(run) > fewBytes {
			t.Errorf("run %d: read %d and stored %d bytes, want at most %d", run, read.Load(), s.storedBytes(run), fewBytes)
		}
	}

	source.grow("BIG", 1)
	expectCheap(3)
	expectCheap(4)
	expectEqual(t, "bytes stored for an unchanged stream", s.storedBytes(4), 0)
	must.Do(must.Get(consumer.Next()).DoubleAck(t.Context()))
	expectCheap(5)
	must.Do(stream.DeleteMsg(t.Context(), 1000))
	expectCheap(6)

	chosen := expectSuccess(t, s.task(task.Inspect, 0)).Items
	expectEqual(t, "the copy after a client has deleted a message", copies(chosen), []string{"BIG@6"})
	expectEqual(t, "doubt", chosen[0].Problem, "")
	expectSuccess(t, s.keepLast(1))
	expectSuccess(t, s.restoreStreams(6, accounts[1], "BIG"))
	expectEqual(t, "stream", accounts[1].contentsOf("BIG"), source.contentsOf("BIG"))

	s.expectVerifiedBackup(t, nextMonth)
	expectEqual(t, "the periodic check is a full copy", s.storedBytes(nextMonth) > 2_000_000, true)
}

func TestOneDamagedPieceLeavesACopyAndEndsItsChain(t *testing.T) {
	t.Parallel()
	accounts := startNATS(t, "", 1)
	source := accounts[0]
	source.fill(jetstream.StreamConfig{Name: "BIG"}, 0)
	source.grow("BIG", 200)
	s := schedule{Destination: directory(t, ""), nats: source.asSource()}
	for run := 1; run <= 7; run++ {
		source.grow("BIG", 2)
		s.expectVerifiedBackup(t, run)
		expectSuccess(t, s.pruneAfter(run, 2))
	}
	expectEqual(t, "runs", s.runs(t), []string{runName(1), runName(6), runName(7)})

	damage(t, s, 5, "streams/app/BIG/increment.arc.s2", flip)
	expectFailure(t, s.restoreStreams(7, accounts[1], "BIG"), task.Corrupt, "")
	expectFailure(t, s.task(task.Verify, 6), task.Corrupt, "")
	expectEqual(t, "runs", s.runs(t), []string{runName(1), runName(6) + "?", runName(7) + "?"})
	expectSuccess(t, s.restoreStreams(1, accounts[1], "BIG"))

	s.expectVerifiedBackup(t, 8)
	expectSuccess(t, s.restoreStreams(8, accounts[2], "BIG"))
	expectEqual(t, "stream", accounts[2].contentsOf("BIG"), source.contentsOf("BIG"))
}

func TestSubjectThatIsNotTextIsKept(t *testing.T) {
	t.Parallel()
	accounts := startNATS(t, "", 1)
	source := accounts[0]
	source.fill(jetstream.StreamConfig{Name: "BIG", Subjects: []string{"BIG", "BIG.*"}}, 0)
	source.grow("BIG", 200)
	s := schedule{Destination: directory(t, ""), nats: source.asSource(), retention: onlyNewest}
	s.expectVerifiedBackup(t, 1)
	const subject = "BIG.\xff"
	source.add(subject, 1)
	s.expectVerifiedBackup(t, 2)

	expectSuccess(t, s.restoreStreams(2, accounts[1], "BIG"))

	last := jetstream.ConsumerConfig{DeliverPolicy: jetstream.DeliverLastPolicy}
	consumer := must.Get(accounts[1].CreateConsumer(t.Context(), "BIG", last))
	expectEqual(t, "subject", must.Get(consumer.Next()).Subject(), subject)
}

// A server without flushing can lose the end of a stream in a power cut, and then uses those sequences again.
func TestStreamThatReusesSequencesIsCopiedInFull(t *testing.T) {
	t.Parallel()
	accounts := startNATS(t, "", 1)
	source := accounts[0]
	server := source.servers[0]
	source.fill(jetstream.StreamConfig{Name: "BIG"}, 0)
	source.grow("BIG", 200)
	messages := filepath.Dir(storeFile(server, "1.blk"))
	restart := func(change func()) {
		must.Do(server.Stop())
		change()
		must.Do(server.Start())
		for _, a := range accounts {
			a.awaitJetStream(t)
		}
	}
	earlier := t.TempDir()
	restart(func() { must.Do(os.CopyFS(earlier, os.DirFS(messages))) })
	source.grow("BIG", 5)
	s := schedule{Destination: directory(t, ""), nats: source.asSource(), retention: onlyNewest}
	s.expectVerifiedBackup(t, 1)

	restart(func() {
		must.Do(os.RemoveAll(messages))
		must.Do(os.CopyFS(messages, os.DirFS(earlier)))
	})
	source.grow("BIG", 6)
	s.expectVerifiedBackup(t, 2)

	expectSuccess(t, s.restoreStreams(2, accounts[1], "BIG"))
	expectEqual(t, "stream", accounts[1].contentsOf("BIG"), source.contentsOf("BIG"))
}

func (a *account) awaitJetStream(tb testing.TB) {
	tb.Helper()
	gomega.NewWithT(tb).Eventually(func() error {
		ctx, cancel := context.WithTimeout(tb.Context(), time.Second)
		defer cancel()
		_, err := a.AccountInfo(ctx)
		return err
	}, time.Minute, 20*time.Millisecond).Should(gomega.Succeed())
}

func TestIncrementUnderWritesKeepsEveryKey(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	for _, revisions := range []uint8{1, 3} {
		accounts := startNATS(t, "", 1)
		source := accounts[0]
		const keys = 1000
		kv := source.fillKeys(jetstream.KeyValueConfig{History: revisions}, keys, 1000)
		s := schedule{Destination: directory(t, ""), nats: source.asSource(), retention: onlyNewest}
		s.expectVerifiedBackup(t, 1)
		write := func(count int) {
			source.publish(count, func(i int) (string, []byte) { return fmt.Sprint("$KV.busy.", i), random(1000) })
		}

		write(200)
		atStart := source.values("busy")
		s.nats = source.pausing(t, towardsClient, 30_000, func() {
			for range revisions {
				write(300) // which replaces new messages, and those of the earlier piece
			}
		}).asSource()
		s.expectVerifiedBackup(t, 2)
		atEnd := source.values(kv.Bucket())
		expectSuccess(t, s.restoreStreams(2, accounts[1], "KV_busy"))

		restored := accounts[1].values("busy")
		expectEqual(t, "keys", len(restored), keys)
		for key, value := range restored {
			if value != atStart[key] && value != atEnd[key] {
				t.Errorf("history %d: key %s has neither its first nor its last value", revisions, key)
			}
		}
		s.expectVerifiedBackup(t, 3)
		expectSuccess(t, s.restoreStreams(3, accounts[2], "KV_busy"))
		expectEqual(t, "the next copy", accounts[2].contentsOf("KV_busy"), source.contentsOf("KV_busy"))
		expectEqual(t, "the first increment", s.increments()[0], "KV_busy@2")
	}
}

// values returns the values of a key-value bucket, or their hashes if they are long.
func (a *account) values(bucket string) map[string]string {
	values := map[string]string{}
	for _, m := range storedMessages(must.Get(a.Stream(context.Background(), "KV_"+bucket))) {
		key := strings.TrimPrefix(m.Subject, "$KV."+bucket+".")
		values[key] = abridge(m.Data)
		if m.Header.Get("KV-Operation") != "" {
			delete(values, key)
		}
	}
	return values
}

func TestPiecesAreJoinedWithoutACluster(t *testing.T) {
	t.Parallel()
	accounts := startNATS(t, "", 1)
	source := accounts[0]
	stream := source.fill(jetstream.StreamConfig{Name: "BIG"}, 0)
	must.Get(stream.CreateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: "worker"}))
	source.grow("BIG", 200)
	s := schedule{Destination: directory(t, ""), nats: source.asSource(), retention: onlyNewest}
	for run := 1; run <= 3; run++ {
		source.grow("BIG", 3)
		must.Do(stream.DeleteMsg(t.Context(), uint64(100+run)))
		s.expectVerifiedBackup(t, run)
	}

	out := filepath.Join(t.TempDir(), "stream")
	join := func(run int) int {
		cmd := exec.CommandContext(t.Context(), must.Get(os.Executable()),
			filepath.Join(s.Directory, s.Path), runName(run), "app/BIG", out)
		cmd.Env = []string{taskVariable + "=join"}
		_ = cmd.Run() // the exit status is the result
		return cmd.ProcessState.ExitCode()
	}
	expectEqual(t, "exit status for an unknown run", join(9), 1)
	expectEqual(t, "exit status", join(3), 0)
	expectEqual(t, "exit status for an existing output", join(2), 1)

	manager := must.Get(jsm.New(accounts[1].Conn()))
	_, _, err := manager.RestoreSnapshotFromDirectory(t.Context(), "BIG", out)
	must.Do(err)
	expectEqual(t, "stream", accounts[1].contentsOf("BIG"), source.contentsOf("BIG"))
}

func TestUnreplicatedStreamIsRestoredThroughASpareReplica(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	accounts := startNATSWith(t, "", 3, flushing)
	source := accounts[0]
	stream := source.fill(jetstream.StreamConfig{Name: "BIG", Replicas: 3}, 0)
	source.publish(6000, func(int) (string, []byte) { return "BIG", random(100) })
	consumer := must.Get(stream.CreateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: "worker"}))
	s := schedule{Destination: directory(t, ""), nats: source.asSource(), retention: onlyNewest}
	expectSuccess(t, s.task(task.Backup, 1))
	source.grow("BIG", 5)
	must.Do(must.Get(consumer.Next()).DoubleAck(t.Context()))
	expectSuccess(t, s.task(task.Backup, 2))
	expectEqual(t, "increments", s.increments(), []string{"BIG@2"})
	target := accounts[1]
	target.fill(jetstream.StreamConfig{Name: "BIG", Replicas: 1}, 0)
	updates := must.Get(target.Conn().SubscribeSync("$JS.API.STREAM.RESTORE.BIG"))

	expectSuccess(t, s.restoreStreams(2, target, "BIG"))

	request := string(must.Get(updates.NextMsg(time.Minute)).Data)
	expectEqual(t, "the transfer has two replicas", strings.Contains(request, `"num_replicas":2`), true)
	expectEqual(t, "transfers after the first", must.Get(pendingOf(updates)), 0)
	info := target.info("BIG")
	expectEqual(t, "replicas", info.Config.Replicas+len(info.Cluster.Replicas), 1)
	expectEqual(t, "messages", info.State.Msgs, 6005)
	expectEqual(t, "the spare's marker", info.Config.Metadata["backup.holdfast.dev/spare-replica"], "")
	expectEqual(t, "the consumer's next message", nextSequence(t, target, "BIG", "worker"), 2)
}

func pendingOf(subscription *nats.Subscription) (int, error) {
	messages, _, err := subscription.Pending()
	return messages, err
}

func TestPruneReadsOneIndexOfAChangingBucket(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	g := startGarage(t)
	source := g.bucket("source")
	source.put("constant", "content")
	s := schedule{Destination: g.bucket("backups").asDestination(""), garage: source.asSource()}
	const runs = 6
	for run := 1; run <= runs; run++ {
		source.put("changing", fmt.Sprint(run))
		s.expectVerifiedBackup(t, run)
	}

	indexes := 0
	g.traffic("backups", func(r *http.Request) {
		if r.Method == http.MethodGet && strings.HasSuffix(r.URL.Path, "index.jsonl.gz") {
			indexes++
		}
	}, func() { expectSuccess(t, s.pruneAfter(runs, runs-1)) })

	expectEqual(t, "indexes read", indexes, 1)
	target := g.bucket("target")
	expectSuccess(t, s.restoreBucket(runs, target))
	expectEqual(t, "objects", target.contents(), source.contents())
}
