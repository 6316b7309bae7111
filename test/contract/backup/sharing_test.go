//go:build integration

package backup

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestIdleStreamKeepsTwoArchives(t *testing.T) {
	t.Parallel()
	accounts := startNATS(t, "", 1)
	fillOrders(accounts[0], 1)
	s := schedule{Destination: directory(t, ""), nats: accounts[0].asSource()}
	for run := 1; run <= 5; run++ {
		s.expectVerifiedBackup(t, run)
	}

	expectEqual(t, "archives",
		len(must.Get(filepath.Glob(filepath.Join(s.Directory, s.Path, "runs/*/streams/app/ORDERS/*.s2")))), 2)

	damage(t, s, 2, "streams/app/ORDERS/stream.arc.s2", flip)
	expectFailure(t, s.restoreStreams(5, accounts[1], "ORDERS"), task.Corrupt, "SHA-256")
	expectSuccess(t, s.restoreStreams(1, accounts[1], "ORDERS"))
}

func TestDamagedFileAffectsEveryCopyThatHasIt(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	source := startGarage(t).bucket("source")
	s := schedule{Destination: directory(t, ""), garage: source.asSource()}
	for i, content := range []string{"first", "second"} {
		source.put("a", content)
		s.expectVerifiedBackup(t, 1+i)
	}

	damage(t, s, 2, "buckets/main/source/objects/a", truncate)
	expectSuccess(t, s.task(task.Backup, 3))
	expectFailure(t, s.task(task.Verify, 3), task.Corrupt, "truncated")
	s.expectVerifiedBackup(t, 4)
	expectSuccess(t, s.keepLast(2))
	expectEqual(t, "runs", s.runs(t), []string{runName(1), runName(2) + "?", runName(4)})
}

func TestConflictNamesAnOlderCopy(t *testing.T) {
	t.Parallel()
	a := startNATS(t, "", 1)[0]
	a.fill(jetstream.StreamConfig{Name: "A"}, 1)
	a.fill(jetstream.StreamConfig{Name: "B"}, 1)

	s := schedule{Destination: directory(t, ""), nats: a.asSource()}
	expectSuccess(t, s.task(task.Backup, 1))
	expectSuccess(t, s.task(task.Backup, 2))

	restore := s.restoreStreams(2, a, "A", "B")
	restore.NATS[0].Streams[0].Run = runName(1)
	conflicts := expectFailure(t, restore, task.WouldOverwrite, "2 conflicts").Conflicts
	expectEqual(t, "problems", []string{conflicts[0].Problem, conflicts[1].Problem},
		[]string{"its copy is from the older run " + runName(1), ""})
}

func TestFollowerInAnotherAccountIsPredicted(t *testing.T) {
	t.Parallel()
	accounts := startNATS(t, "", 1)
	accounts[0].fill(jetstream.StreamConfig{Name: "ORDERS"}, 1)
	accounts[1].fill(jetstream.StreamConfig{Name: "ALL", Subjects: []string{"ALL"}, Sources: []*jetstream.StreamSource{
		{Name: "ORDERS", External: &jetstream.ExternalStream{APIPrefix: "shop.API", DeliverPrefix: "shop.deliver"}},
	}}, 1)
	s := schedule{Destination: directory(t, ""), nats: accounts[0].asSource()}
	s.nats = append(s.nats, task.NATS{Source: "audit", Connection: accounts[1].Connection})

	s.expectVerifiedBackup(t, 1)
	expectSuccess(t, s.restoreStreams(1, accounts[0], "ORDERS>COPY"))

	must.Do(accounts[0].DeleteStream(t.Context(), "ORDERS"))
	restore := s.restoreStreams(1, accounts[0], "ORDERS")
	restore.Accepted = expectFailure(t, restore, task.WouldOverwrite, "audit/ALL").Conflicts
	expectEqual(t, "restored", copies(expectFailure(t, restore, task.Differs, "as accepted").Items), []string{"ORDERS@1"})
}

func TestCopyOfAShortReplicaIsNotVerified(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	a := startNATS(t, "", 3)[0]
	a.fill(jetstream.StreamConfig{Name: "A", Replicas: 3}, 1)
	s := schedule{Destination: directory(t, ""), nats: a.asSource()}
	cluster := a.info("A").Cluster
	id := task.StreamID("A", a.info("A").Created)
	s.nats[0].Damaged = map[string][]string{id: {cluster.Leader}}

	expectFailure(t, s.task(task.Backup, 1), task.SourceFailed, "other replicas have")
	expectFailure(t, s.task(task.Verify, 1), task.SourceFailed, "other replicas have")

	s.nats[0].Damaged[id][0] = cluster.Replicas[0].Name
	s.expectVerifiedBackup(t, 2)
}

func TestCopyOfADamagedSingleReplicaIsNotVerified(t *testing.T) {
	t.Parallel()
	a := startNATS(t, "", 1)[0]
	a.fill(jetstream.StreamConfig{Name: "A"}, 1)
	s := schedule{Destination: directory(t, ""), nats: a.asSource()}
	s.expectVerifiedBackup(t, 1)

	s.nats[0].Damaged = map[string][]string{task.StreamID("A", a.info("A").Created): {task.Any}}
	expectFailure(t, s.task(task.Backup, 2), task.SourceFailed, "its only replica is damaged")
	expectFailure(t, s.task(task.Verify, 2), task.SourceFailed, "its only replica is damaged")

	s.nats[0].Damaged = nil
	s.expectVerifiedBackup(t, 3)
}

func TestFolderBelongsToOneKubernetesCluster(t *testing.T) {
	t.Parallel()
	accounts := startNATS(t, "", 1)
	accounts[0].fill(jetstream.StreamConfig{Name: "A"}, 1)
	accounts[1].fill(jetstream.StreamConfig{Name: "A"}, 0)
	s := schedule{Destination: directory(t, "password"), nats: accounts[0].asSource()}

	in := func(t task.Task, clusters ...string) task.Task {
		t.Clusters = clusters
		t.Writer = clusters[0]
		return t
	}
	expectSuccess(t, in(s.task(task.Backup, 1), "old"))

	s.nats = accounts[1].asSource()
	for _, refused := range []task.Task{s.task(task.Backup, 2), s.task(task.Inspect, 0), s.keepLast(1)} {
		result := expectFailure(t, in(refused, "new", "other"), task.OwnedByOtherCluster, "old")
		expectEqual(t, "result", result, task.Result{Failure: result.Failure, OwnerCluster: "old"})
	}

	expectFailure(t, in(s.task(task.Backup, 2), "new", "old"), task.NotRestored, "it is empty")
	expectSuccess(t, s.restoreStreams(1, accounts[1], "A"))
	expectSuccess(t, in(s.task(task.Backup, 3), "new"))
	expectFailure(t, in(s.task(task.Backup, 4), "old"), task.OwnedByOtherCluster, "new")
}

func TestIdentitiesAreNeverReportedInTheClear(t *testing.T) {
	t.Parallel()
	s := schedule{Destination: directory(t, "password")}
	secrets := []byte(`{"seed":"SOSECRET"}`)
	s.Path = "default/shop/nightly"

	var reports bytes.Buffer
	for run := 1; run <= 2; run++ {
		backup := s.task(task.Backup, run)
		backup.Identities = &task.Item{Kind: task.Secrets, Source: "shop", Name: "identities", Entries: 1, Settings: secrets}
		for _, step := range []task.Task{backup, s.task(task.Verify, run), s.keepLast(1), s.task(task.Inspect, 0)} {
			must.Do(task.Write(&reports, task.Report{Result: new(expectSuccess(t, step))}))
		}
	}

	expectEqual(t, "runs", s.runs(t), []string{runName(2)})
	inspect := s.task(task.Inspect, 0)
	inspect.ReportKey = random(32)
	found := expectSuccess(t, inspect)
	must.Do(task.Write(&reports, task.Report{Result: &found}))

	expectEqual(t, "the seed is in a log", bytes.Contains(reports.Bytes(), []byte("SOSECRET")), false)
	expectEqual(t, "identities", must.Get(must.Get(inspect.Cipher()).Open(nil, nil, found.Sealed, nil)), secrets)

	for _, file := range must.Get(filepath.Glob(filepath.Join(s.Directory, s.Path, "*/*/*/*/*/*"))) {
		if must.Get(os.Stat(file)).Size() < 100 { // every file of the catalog is larger
			must.Do(os.Remove(file))
		}
	}

	expectEqual(t, "damage concerns only the item", expectSuccess(t, inspect).Items[0].Problem != "", true)
	s.Path = ""
	expectEqual(t, "folders", expectSuccess(t, s.task(task.List, 0)).Folders, []string{"default/shop/nightly"})
}

func TestOnlyAReplacedSeedIsALossOfIdentities(t *testing.T) {
	t.Parallel()
	s := schedule{Destination: directory(t, "")}
	backUp := func(i int, seed string) {
		backup := s.task(task.Backup, 1+i)
		backup.Identities = &task.Item{
			Kind: task.Secrets, Source: "shop", Name: "identities", Entries: max(100-100*int64(i), 1),
			Settings: []byte(`{"items":[{"metadata":{"name":"a-identity"},"data":{"seed":"` + seed + `"}}]}`),
		}
		expectSuccess(t, backup)
		expectSuccess(t, s.task(task.Verify, 1+i))
	}

	for i, seed := range []string{"AAAA", "AAAA", "BBBB", "BBBB"} {
		backUp(i, seed)
	}
	expectEqual(t, "held", copies(expectSuccess(t, s.keepLast(1)).Held), []string{"identities@2"})

	inspect := s.task(task.Inspect, 0)
	inspect.ReportKey = random(32)
	expectEqual(t, "identities without encryption", expectSuccess(t, inspect).Sealed, nil)

	backUp(4, "AAAA")
	expectEqual(t, "doubt after the seed has returned", expectSuccess(t, inspect).Items[0].Problem, "")
}
