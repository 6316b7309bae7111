//go:build integration

package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// fillOrders creates the stream ORDERS with ten messages, a gap, and a consumer that has acknowledged three.
func fillOrders(a *account, replicas int) {
	ctx := context.Background()
	marker := map[string]string{v1beta1.MetadataOwner: "uid", v1beta1.MetadataIdentity: "shop/orders"}
	stream := must.Get(realnats.CreateStream(ctx, a, jetstream.StreamConfig{
		Name: "ORDERS", Subjects: []string{"orders.>"}, Replicas: replicas, Metadata: marker, MaxMsgs: 1000,
	}))
	for i := range 10 {
		header := nats.Header{"Order": {fmt.Sprint(i)}}
		must.Get(a.PublishMsg(ctx, &nats.Msg{Subject: "orders.new", Header: header, Data: random(99)}))
	}
	must.Do(stream.DeleteMsg(ctx, 7))
	consumer := must.Get(stream.CreateConsumer(ctx,
		jetstream.ConsumerConfig{Durable: "billing", Replicas: replicas, Metadata: marker}))
	for range 3 {
		must.Do(must.Get(consumer.Next()).DoubleAck(ctx))
	}
}

func expectOrders(t *testing.T, source, target *account) {
	t.Helper()
	expectEqual(t, "messages", target.messages("ORDERS"), source.messages("ORDERS"))
	expectEqual(t, "max_msgs", target.info("ORDERS").Config.MaxMsgs, 1000)
	expectEqual(t, "the consumer's next message", nextSequence(t, target, "ORDERS", "billing"), 4)
}

// nextSequence fetches one message from a restored consumer.
func nextSequence(t *testing.T, target *account, stream, name string) uint64 {
	t.Helper()
	var consumer jetstream.Consumer
	gomega.NewWithT(t).Eventually(func() (err error) { // a cluster assigns consumers after the restore
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		consumer, err = target.Consumer(ctx, stream, name)
		if err != nil || target.Conn().ConnectedClusterName() == "" {
			return err
		}
		if group := consumer.CachedInfo().Cluster; group == nil || group.Leader == "" {
			return errors.New("the consumer has no leader")
		}
		return nil
	}, time.Minute, 20*time.Millisecond).Should(gomega.Succeed())
	return must.Get(must.Get(consumer.Next()).Metadata()).Sequence.Stream
}

func TestStreamsOfEveryKindAreRestored(t *testing.T) {
	t.Parallel()
	accounts := startNATS(t, "", 1)
	ctx := t.Context()
	source := accounts[0]
	target := accounts[1]
	fillOrders(source, 1)
	must.Get(
		must.Get(source.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "config"})).PutString(ctx, "color", "red"),
	)
	file := random(300_000)
	must.Get(
		must.Get(source.CreateObjectStore(ctx, jetstream.ObjectStoreConfig{Bucket: "files"})).PutBytes(ctx, "a b", file),
	)
	longName := strings.Repeat("N", 200)
	others := []jetstream.StreamConfig{
		{Name: "MEMORY", Storage: jetstream.MemoryStorage}, {Name: "QUEUE", Retention: jetstream.WorkQueuePolicy},
		{Name: "SEALED"}, {Name: "SHRUNK"}, {Name: longName}, {Name: "SKIPPED"},
	}
	for _, config := range others {
		must.Get(source.CreateStream(ctx, config))
		must.Get(source.Publish(ctx, config.Name, random(50)))
	}
	must.Get(source.UpdateStream(ctx, jetstream.StreamConfig{Name: "SEALED", Sealed: true}))
	must.Get(source.UpdateStream(ctx, jetstream.StreamConfig{Name: "SHRUNK", MaxMsgSize: 10}))
	must.Get(source.CreateStream(ctx, jetstream.StreamConfig{Name: "EMPTY"}))
	must.Get(
		source.CreateStream(ctx, jetstream.StreamConfig{Name: "MIRROR", Mirror: &jetstream.StreamSource{Name: "MEMORY"}}),
	)
	must.Get(
		source.CreatePushConsumer(ctx, "ORDERS", jetstream.ConsumerConfig{Durable: "push", DeliverSubject: "deliver"}),
	)
	s := schedule{Destination: directory(t, "secret"), nats: source.asSource()}
	s.nats[0].Select.Exclude = []string{"SKIP*"}

	expectEqual(t, "items", len(s.expectVerifiedBackup(t, 1).Items), 10)

	plain := []string{"MEMORY", "QUEUE", "SEALED", "SHRUNK", longName, "EMPTY", "KV_config", "OBJ_files"}
	expectSuccess(t, s.restoreStreams(1, target, append(plain, "ORDERS", "MIRROR")...))
	expectOrders(t, source, target)

	for _, name := range plain {
		expectEqual(t, "messages of "+name, target.messages(name), source.messages(name))
		got := target.info(name).Config
		want := source.info(name).Config
		got.Metadata = nil
		want.Metadata = nil
		expectEqual(t, "configuration of "+name, got, want)
	}

	for _, metadata := range []map[string]string{
		target.info("ORDERS").Config.Metadata,
		must.Get(target.Consumer(ctx, "ORDERS", "billing")).CachedInfo().Config.Metadata,
	} {
		expectEqual(t, "marker", metadata[v1beta1.MetadataOwner]+metadata[v1beta1.MetadataIdentity], "shop/orders")
	}

	// Copies beside their originals.
	expectSuccess(t, s.restoreStreams(1, source, "ORDERS>COPY", "KV_config>KV_copy", "OBJ_files>OBJ_copy"))
	expectEqual(t, "messages of the copy", source.messages("COPY"), source.messages("ORDERS"))
	expectEqual(t, "the copy's marker", source.info("COPY").Config.Metadata[v1beta1.MetadataIdentity], "")
	expectEqual(t, "paused", must.Get(source.PushConsumer(ctx, "COPY", "push")).CachedInfo().Paused, true)

	copied := must.Get(source.KeyValue(ctx, "copy"))
	expectEqual(t, "value", string(must.Get(copied.Get(ctx, "color")).Value()), "red")

	must.Get(copied.PutString(ctx, "color", "blue"))
	store := must.Get(source.ObjectStore(ctx, "copy"))
	expectEqual(t, "object", abridge(must.Get(store.GetBytes(ctx, "a b"))), abridge(file))
	expectEqual(t, "the object's bucket", must.Get(store.GetInfo(ctx, "a b")).Bucket, "copy")
}

func TestStreamIsOverwrittenOnlyWithAcknowledgement(t *testing.T) {
	t.Parallel()
	accounts := startNATS(t, "", 1)
	ctx := t.Context()
	source := accounts[0]
	target := accounts[1]
	fillOrders(source, 1)
	must.Get(source.CreateStream(ctx, jetstream.StreamConfig{Name: "OTHER"}))

	s := schedule{Destination: directory(t, ""), nats: source.asSource()}
	expectSuccess(t, s.task(task.Backup, 1))

	// An empty stream is replaced, and its resource keeps it.
	marker := map[string]string{v1beta1.MetadataOwner: "new", v1beta1.MetadataIdentity: "other/orders"}
	must.Get(target.CreateStream(ctx, jetstream.StreamConfig{Name: "ORDERS", Metadata: marker}))
	first := s.restoreStreams(1, target, "ORDERS")
	expectSuccess(t, first)
	expectEqual(t, "owner", target.info("ORDERS").Config.Metadata[v1beta1.MetadataOwner], "new")

	must.Get(target.Publish(ctx, "orders.new", []byte("newer")))
	newer := target.messages("ORDERS")
	first.NATS[0].Streams[0].Overwrite = true
	expectSuccess(t, first)
	expectEqual(t, "messages after the same restore ran again", target.messages("ORDERS"), newer)

	second := s.restoreStreams(1, target, "OTHER", "ORDERS")
	expectEqual(t, "conflicting messages", expectFailure(t, second, task.WouldOverwrite, "ORDERS").Conflicts[0].Entries,
		10)
	if _, err := target.Stream(ctx, "OTHER"); err == nil {
		t.Fatal("a blocked restore wrote another stream")
	}

	second.NATS[0].Streams[1].Overwrite = true
	repair := damage(t, s, 1, "streams/app/ORDERS/stream.arc.s2", flip)
	expectFailure(t, second, task.Corrupt, "ORDERS")
	expectEqual(t, "messages after a restore from a corrupt archive", target.messages("ORDERS"), newer)

	repair()
	expectSuccess(t, second)
	expectOrders(t, source, target)
}

func TestKilledStreamRestoreResumes(t *testing.T) {
	tier.FullOnly(t) // the server needs five seconds to notice
	t.Parallel()

	accounts := startNATS(t, "", 1)
	source := accounts[0]
	target := accounts[1]
	used := accounts[2]
	must.Get(source.CreateStream(t.Context(), jetstream.StreamConfig{Name: "BIG"}))
	source.publish(500, func(int) (string, []byte) { return "BIG", random(10_000) })

	s := schedule{Destination: directory(t, ""), nats: source.asSource()}
	expectSuccess(t, s.task(task.Backup, 1))

	s.killRestore(t, target)
	expectSuccess(t, s.restoreStreams(1, target, "BIG"))
	expectEqual(t, "messages", target.messages("BIG"), source.messages("BIG"))

	killed := s.killRestore(t, used)
	gomega.NewWithT(t).Eventually(func() (*jetstream.PubAck, error) { // once the server has given up on the transfer
		return used.Publish(t.Context(), "BIG", []byte("newer"))
	}, time.Minute).ShouldNot(gomega.BeNil())
	expectFailure(t, killed, task.WouldOverwrite, "BIG")
	expectFailure(t, s.restoreStreams(1, used, "BIG"), task.WouldOverwrite, "BIG")
}

// killRestore kills the agent during a restore of the stream BIG, and returns its task.
func (s schedule) killRestore(t *testing.T, target *account) task.Task {
	t.Helper()
	kill := make(chan *os.Process, 1)
	restore := s.restoreStreams(1, target.pausing(t, towardsServer, 3<<20, func() { must.Do((<-kill).Kill()) }), "BIG")
	cmd := command(t, restore)
	must.Do(cmd.Start())

	kill <- cmd.Process
	if cmd.Wait() == nil {
		t.Fatal("the agent was not killed")
	}
	if partial := target.info("BIG").State.Msgs; partial == 0 || partial == 500 {
		t.Fatalf("the killed restore left %d messages, want a part", partial)
	}
	return restore
}

// A cluster keeps the name of a stream whose restore failed, although it reports that the stream does not exist.
func TestFailedRestoreInAClusterDoesNotBlockTheNext(t *testing.T) {
	tier.FullOnly(t) // the server needs five seconds to notice
	t.Parallel()

	accounts := startNATS(t, "", 3)
	source := accounts[0]
	stalled := accounts[1]
	killed := accounts[2]
	for name, replicas := range map[string]int{"R3": 3, "R1": 1} {
		must.Get(realnats.CreateStream(t.Context(), source, jetstream.StreamConfig{Name: name, Replicas: replicas}))
		source.publish(100, func(int) (string, []byte) { return name, random(10_000) })
	}

	s := schedule{Destination: directory(t, ""), nats: source.asSource()}
	expectSuccess(t, s.task(task.Backup, 1))

	const withinFirstChunk = 100 << 10
	abandoned := func(target *account) func() {
		advisories := must.Get(target.Conn().SubscribeSync("$JS.EVENT.ADVISORY.STREAM.RESTORE_COMPLETE.*"))
		must.Do(target.Conn().Flush())
		return func() { must.Get(advisories.NextMsg(time.Minute)) }
	}

	expectSuccess(t, s.restoreStreams(1, stalled.pausing(t, towardsServer, withinFirstChunk, abandoned(stalled)), "R3"))
	expectEqual(t, "messages after a stall", stalled.messages("R3"), source.messages("R3"))

	// Another Job cannot tell such a name from that of a stream with damaged files. With more replicas, the others
	// eventually start an empty stream.
	kill := make(chan *os.Process, 1)
	wait := abandoned(killed)
	doomed := killed.pausing(t, towardsServer, withinFirstChunk, func() { must.Do((<-kill).Kill()) })
	cmd := command(t, s.restoreStreams(1, doomed, "R1"))
	must.Do(cmd.Start())

	kill <- cmd.Process
	if cmd.Wait() == nil {
		t.Fatal("the agent was not killed")
	}

	wait()
	restore := s.restoreStreams(1, killed, "R1")
	expectFailure(t, restore, task.WouldOverwrite, "R1")

	restore.NATS[0].Streams[0].Overwrite = true
	expectSuccess(t, restore)
	expectEqual(t, "messages after a kill", killed.messages("R1"), source.messages("R1"))
}

// expectBusyKeysRestored backs up and restores a bucket of 20,000 keys that are overwritten meanwhile. The snapshot is
// also held before it reaches the last keys until those are replaced, so that a plain snapshot is certain to lose them.
func expectBusyKeysRestored(t *testing.T, source, target *account, history int) {
	t.Helper()
	const keys = 20_000
	must.Get(source.CreateKeyValue(t.Context(), jetstream.KeyValueConfig{Bucket: "busy", History: uint8(history)}))
	write := func(first, count int, value string) {
		source.publish(count, func(i int) (string, []byte) {
			return fmt.Sprint("$KV.busy.", first+i), append([]byte(value), random(900)...)
		})
	}
	write(keys-300, 300, "stale")
	write(0, keys, "start")
	var writer sync.WaitGroup
	writing, stop := context.WithCancel(t.Context())
	writer.Go(func() {
		for i := 0; writing.Err() == nil; i++ {
			write(i*7919%(keys-300), 1, "later")
		}
	})
	s := schedule{Destination: directory(t, ""), nats: source.pausing(t, towardsClient, 256<<10, func() {
		for range history {
			write(keys-300, 300, "later")
		}
	}).asSource()}
	result := attempt(t, s.task(task.Backup, 1))
	stop()

	writer.Wait()
	expectEqual(t, "failure", result.Failure, nil)
	expectSuccess(t, s.task(task.Verify, 1))
	expectSuccess(t, s.restoreStreams(1, target, "KV_busy"))
	expectEqual(t, "restored keys", target.info("KV_busy").State.NumSubjects, keys)

	restored := must.Get(target.KeyValue(t.Context(), "busy"))
	for key := keys - 300; key < keys; key++ {
		if bytes.HasPrefix(must.Get(restored.Get(t.Context(), fmt.Sprint(key))).Value(), []byte("stale")) {
			t.Fatalf("key %d has a value that was replaced before the backup began", key)
		}
	}
}

func TestBusyKeyValueBucketKeepsEveryKey(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	accounts := startNATS(t, "", 1)
	expectBusyKeysRestored(t, accounts[0], accounts[1], 1)
}

func TestBusyKeyValueBucketWithHistoryHasNoStaleValue(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	accounts := startNATS(t, "", 1)
	expectBusyKeysRestored(t, accounts[0], accounts[1], 3)
}

func TestObjectReplacedDuringTheSnapshotIsWhole(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	accounts := startNATS(t, "", 1)
	ctx := t.Context()
	store := must.Get(accounts[0].CreateObjectStore(ctx, jetstream.ObjectStoreConfig{Bucket: "files"}))
	must.Get(store.PutBytes(ctx, "first", random(20<<20)))
	must.Get(store.PutBytes(ctx, "last", random(500_000)))
	replacement := random(400_000)
	s := schedule{Destination: directory(t, ""), nats: accounts[0].pausing(t, towardsClient, 256<<10, func() {
		must.Get(store.PutBytes(ctx, "last", replacement))
	}).asSource()}

	expectSuccess(t, s.task(task.Backup, 1))
	expectSuccess(t, s.restoreStreams(1, accounts[1], "OBJ_files"))

	must.Get(must.Get(accounts[1].ObjectStore(ctx, "files")).GetBytes(ctx, "last")) // which checks the object's digest
}

func TestReplicatedStreamIsRestoredIntoAClusterAndASingleServer(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	cluster := startNATS(t, "", 3)
	single := startNATS(t, "", 1)[0]
	fillOrders(cluster[0], 3)
	s := schedule{Destination: directory(t, ""), nats: cluster[0].asSource()}
	s.expectVerifiedBackup(t, 1)

	must.Get(realnats.CreateStream(t.Context(), cluster[2], jetstream.StreamConfig{Name: "ORDERS", Replicas: 3}))
	for target, replicas := range map[*account]int{cluster[1]: 3, cluster[2]: 3, single: 1} {
		expectSuccess(t, s.restoreStreams(1, target, "ORDERS"))
		expectOrders(t, cluster[0], target)
		expectEqual(t, "replicas", target.info("ORDERS").Config.Replicas, replicas)
	}

	expectSuccess(t, s.restoreStreams(1, cluster[0], "ORDERS>COPY"))
	expectEqual(t, "messages of the copy", cluster[0].messages("COPY"), cluster[0].messages("ORDERS"))
	expectBusyKeysRestored(t, cluster[1], cluster[2], 1)
}

func TestOlderServers(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	for entry := range strings.SplitSeq(os.Getenv("HOLDFAST_OLDER_NATS_SERVERS"), ",") {
		version, program, found := strings.Cut(entry, "=")
		if !found {
			t.Fatal("HOLDFAST_OLDER_NATS_SERVERS is not set")
		}

		t.Run(version, func(t *testing.T) {
			older := startNATS(t, program, 1)
			current := startNATS(t, "", 1)
			fillOrders(older[0], 1)
			s := schedule{Destination: directory(t, ""), nats: older[0].asSource()}
			s.expectVerifiedBackup(t, 1)

			for _, target := range []*account{older[1], current[0]} {
				expectSuccess(t, s.restoreStreams(1, target, "ORDERS"))
				expectOrders(t, older[0], target)
			}
			expectSuccess(t, s.restoreStreams(1, current[1], "ORDERS>COPY"))

			s.nats = current[0].asSource()
			expectSuccess(t, s.task(task.Backup, 2))
			expectFailure(t, s.restoreStreams(2, older[2], "ORDERS"), task.SourceFailed, "Restore into 2.15")
			expectBusyKeysRestored(t, older[2], current[2], 1)
		})
	}
}

func TestDeletingEveryKeyOrObjectKeepsTheRunFromBefore(t *testing.T) {
	t.Parallel()
	source := startNATS(t, "", 1)[0]
	ctx := t.Context()
	keys := must.Get(source.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "config"}))
	files := must.Get(source.CreateObjectStore(ctx, jetstream.ObjectStoreConfig{Bucket: "files"}))
	must.Get(keys.PutString(ctx, "key", "value"))
	must.Get(files.PutString(ctx, "file", "content"))

	s := schedule{Destination: directory(t, ""), nats: source.asSource()}
	s.expectVerifiedBackup(t, 1)

	must.Do(keys.Delete(ctx, "key"))
	s.expectVerifiedBackup(t, 2)

	must.Do(files.Delete(ctx, "file"))
	s.expectVerifiedBackup(t, 3)
	s.expectVerifiedBackup(t, 4)
	expectEqual(t, "held", copies(expectSuccess(t, s.keepLast(1)).Held), []string{"KV_config@1", "OBJ_files@2"})
}

// A member of a cluster gives this answer for a stream that it has not loaded yet.
func TestListedStreamThatIsNotFoundIsNotSkipped(t *testing.T) {
	t.Parallel()
	source := startNATS(t, "", 1)[0]
	fillOrders(source, 1)

	loaded := false
	must.Get(source.Conn().Subscribe("$JS.relay.API.>", func(m *nats.Msg) {
		if !loaded && strings.Contains(m.Subject, ".STREAM.INFO.") {
			loaded = true
			must.Do(m.Respond([]byte(`{"error":{"code":404,"err_code":10059,"description":"stream not found"}}`)))
			return
		}
		must.Do(source.Conn().PublishRequest(strings.Replace(m.Subject, ".relay", "", 1), m.Reply, m.Data))
	}))

	must.Do(source.Conn().Flush())
	s := schedule{Destination: directory(t, ""), nats: source.asSource()}
	s.nats[0].Connection.JetStreamDomain = "relay"
	expectEqual(t, "streams", len(expectSuccess(t, s.task(task.Backup, 1)).Items), 1)
}

func TestDrainedStreamIsReplacedOnlyWithAcknowledgement(t *testing.T) {
	t.Parallel()
	source := startNATS(t, "", 1)[0]
	ctx := t.Context()
	fillOrders(source, 1)
	must.Get(source.CreateStream(ctx, jetstream.StreamConfig{Name: "UNUSED", FirstSeq: 100}))

	s := schedule{Destination: directory(t, ""), nats: source.asSource()}
	expectSuccess(t, s.task(task.Backup, 1))

	must.Do(must.Get(source.Stream(ctx, "ORDERS")).Purge(ctx))
	result := expectFailure(t, s.restoreStreams(1, source, "ORDERS", "UNUSED"), task.WouldOverwrite, "ORDERS")
	expectEqual(t, "conflicts", len(result.Conflicts), 1)
}

func TestRunIsKeptWhileItsRestoreAwaitsAcknowledgement(t *testing.T) {
	t.Parallel()
	source := startNATS(t, "", 1)[0]
	fillOrders(source, 1)
	s := schedule{Destination: directory(t, ""), nats: source.asSource()}
	s.expectVerifiedBackup(t, 1)
	s.expectVerifiedBackup(t, 2)

	restore := s.restoreStreams(1, source, "ORDERS")
	expectFailure(t, restore, task.WouldOverwrite, "ORDERS")
	expectEqual(t, "runs pruned during the wait", expectSuccess(t, s.keepLast(1)).Removed, nil)

	restore.NATS[0].Streams[0].Overwrite = true
	expectSuccess(t, restore)
	expectEqual(t, "runs pruned afterwards", expectSuccess(t, s.keepLast(1)).Removed, []string{runName(1)})
}

func TestRefusedRestorePutsTheStreamBack(t *testing.T) {
	tier.FullOnly(t) // the agent retries for 20 seconds
	t.Parallel()

	source := startNATS(t, "", 1)[0]
	ctx := t.Context()
	fillOrders(source, 1)
	s := schedule{Destination: directory(t, ""), nats: source.asSource()}
	expectSuccess(t, s.task(task.Backup, 1))

	must.Get(source.UpdateStream(ctx, jetstream.StreamConfig{Name: "ORDERS", Subjects: []string{"moved"}}))
	must.Get(source.Publish(ctx, "moved", []byte("newer")))
	must.Get(source.CreateStream(ctx, jetstream.StreamConfig{Name: "OTHER", Subjects: []string{"orders.>"}}))
	messages := source.messages("ORDERS")
	before := source.info("ORDERS")
	restore := s.restoreStreams(1, source, "ORDERS")
	restore.NATS[0].Streams[0].Overwrite = true

	expectFailure(t, restore, task.SourceFailed, "was put back")
	expectEqual(t, "messages", source.messages("ORDERS"), messages)
	expectEqual(t, "configuration", source.info("ORDERS").Config, before.Config)
	expectEqual(t, "consumers", source.info("ORDERS").State.Consumers, 1)
}

func TestCopyDoesNotFollowTheSourcesOfItsOriginal(t *testing.T) {
	t.Parallel()
	source := startNATS(t, "", 1)[0]
	ctx := t.Context()
	fillOrders(source, 1)

	must.Get(source.CreateStream(ctx, jetstream.StreamConfig{
		Name: "ALL", Sources: []*jetstream.StreamSource{{Name: "ORDERS"}},
	}))
	gomega.NewWithT(t).Eventually(func() []string { return source.messages("ALL") }, time.Minute, 20*time.Millisecond).
		Should(gomega.HaveLen(9))

	s := schedule{Destination: directory(t, ""), nats: source.asSource()}
	expectSuccess(t, s.task(task.Backup, 1))
	expectSuccess(t, s.restoreStreams(1, source, "ALL>COPY"))
	expectEqual(t, "sources of the copy", len(source.info("COPY").Config.Sources), 0)
	expectEqual(t, "messages of the copy", source.messages("COPY"), source.messages("ALL"))
}

func TestSnapshotThatTheServerEndsIsTakenAgain(t *testing.T) {
	tier.FullOnly(t) // the server waits five seconds for the reader
	t.Parallel()

	source := startNATS(t, "", 1)[0]
	must.Get(source.CreateStream(t.Context(), jetstream.StreamConfig{Name: "BIG"}))
	source.publish(200, func(int) (string, []byte) { return "BIG", random(100_000) })
	ended := must.Get(source.Conn().SubscribeSync("$JS.EVENT.ADVISORY.STREAM.SNAPSHOT_COMPLETE.BIG"))
	must.Do(source.Conn().Flush())

	s := schedule{Destination: directory(t, ""), nats: source.pausing(t, towardsClient, 256<<10, func() {
		must.Get(ended.NextMsg(time.Minute))
	}).asSource()}
	expectEqual(t, "messages", s.expectVerifiedBackup(t, 1).Items[0].Entries, 200)
}

func TestCopyOfAMirroredBucketIsABucketOfItsOwn(t *testing.T) {
	t.Parallel()
	source := startNATS(t, "", 1)[0]
	ctx := t.Context()
	origin := must.Get(source.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "origin"}))
	must.Get(origin.PutString(ctx, "color", "red"))
	mirror := jetstream.KeyValueConfig{Bucket: "mirror", Mirror: &jetstream.StreamSource{Name: "origin"}}
	must.Get(source.CreateKeyValue(ctx, mirror))

	gomega.NewWithT(t).Eventually(func() []string { return source.messages("KV_mirror") }, time.Minute,
		20*time.Millisecond).Should(gomega.HaveLen(1))

	s := schedule{Destination: directory(t, ""), nats: source.asSource()}
	expectSuccess(t, s.task(task.Backup, 1))

	must.Get(origin.PutString(ctx, "color", "green"))
	expectSuccess(t, s.restoreStreams(1, source, "KV_mirror>KV_copy"))
	expectEqual(t, "the copy's mirror", source.info("KV_copy").Config.Mirror, nil)

	copied := must.Get(source.KeyValue(ctx, "copy"))
	expectEqual(t, "value", string(must.Get(copied.Get(ctx, "color")).Value()), "red")

	must.Get(copied.PutString(ctx, "color", "blue"))
	expectEqual(t, "messages of the origin", source.info("KV_origin").State.LastSeq, 2)
}

func TestCopiesOfAScheduleKeepEachOthersRuns(t *testing.T) {
	t.Parallel()
	source := startNATS(t, "", 1)[0]
	fillOrders(source, 1)

	s := schedule{Destination: directory(t, ""), nats: source.asSource()}
	for i, writer := range []string{"original", "copy", "copy"} {
		backup := s.task(task.Backup, i+1)
		backup.Writer = writer
		expectSuccess(t, backup)
		expectSuccess(t, s.task(task.Verify, i+1))
	}

	prune := s.keepLast(1)
	prune.Retention.Writer = "copy"
	expectEqual(t, "pruned runs", expectSuccess(t, prune).Removed, []string{runName(2)})
}

func TestDeadLettersSurviveARestore(t *testing.T) {
	t.Parallel()
	const replicas = 3
	g := gomega.NewWithT(t)
	ctx := t.Context()
	accounts := startNATS(t, "", replicas)
	source := accounts[0]
	target := accounts[1]
	queue := source.fill(jetstream.StreamConfig{Name: "JOBS", Retention: jetstream.WorkQueuePolicy, Replicas: replicas}, 4)
	limited := jetstream.ConsumerConfig{Durable: "worker", MaxDeliver: 1, AckWait: time.Second}
	worker := must.Get(queue.CreateConsumer(ctx, limited))

	// Jobs 1 and 2 use up their deliveries, 3 is done, and 4 is undelivered.
	must.Get(worker.Next())
	must.Get(worker.Next())
	must.Do(must.Get(worker.Next()).DoubleAck(ctx))
	g.Eventually(func() int { return must.Get(worker.Info(ctx)).NumAckPending }, time.Minute).Should(gomega.BeZero())
	g.Eventually(source.messages, time.Minute).WithArguments("JOBS").Should(gomega.HaveLen(3))
	s := schedule{Destination: directory(t, ""), nats: source.asSource()}
	s.expectVerifiedBackup(t, 1)

	expectSuccess(t, s.restoreStreams(1, target, "JOBS"))
	expectEqual(t, "the next job", nextSequence(t, target, "JOBS", "worker"), 4)

	// The stream's leader looks for finished messages when it wins or loses the consumer, or else after two minutes.
	storedAfterElection := func() []string {
		_, _ = target.Conn().Request("$JS.API.CONSUMER.LEADER.STEPDOWN.JOBS.worker", nil, time.Second)
		return target.messages("JOBS")
	}
	g.Consistently(storedAfterElection, 8*time.Second, time.Second).Should(gomega.HaveLen(3))
}
