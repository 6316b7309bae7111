//go:build integration

package backup

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/rclone/rclone/backend/crypt"
	"github.com/rclone/rclone/fs/config/configmap"
	"github.com/rclone/rclone/fs/config/obscure"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/ports"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func flip(data []byte) []byte {
	data[len(data)*2/3] ^= 1
	return data
}

func truncate(data []byte) []byte { return data[:len(data)*2/3] }

// pathOf returns the path of a file of a run in a directory.
func pathOf(s schedule, run int, file string) string {
	name := "runs/" + runName(run) + "/" + file
	if base := filepath.Base(file); base == "copy.json" || base == "manifest.json" {
		name = "catalog/" + runName(run) + "/" + file
	}

	if s.Password != "" {
		name = must.Get(crypt.NewCipher(configmap.Simple{
			"password": obscure.MustObscure(s.Password), "filename_encryption": "standard", "filename_encoding": "base32",
			"directory_name_encryption": "true", "suffix": ".bin",
		})).EncryptFileName(name)
	}
	return filepath.Join(s.Directory, s.Path, name)
}

// damage changes a file of a run, or removes it if change is nil.
func damage(t *testing.T, s schedule, run int, file string, change func([]byte) []byte) (repair func()) {
	t.Helper()
	path := pathOf(s, run, file)
	original := must.Get(os.ReadFile(path))
	must.Do(os.Remove(path))
	if change != nil {
		must.Do(os.WriteFile(path, change(slices.Clone(original)), 0o600))
	}
	return func() { must.Do(os.WriteFile(path, original, 0o600)) }
}

func TestDamageToAnyFileFailsVerification(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	source := startGarage(t).bucket("source")
	account := startNATS(t, "", 1)[0]
	fillOrders(account, 1)

	for _, password := range tier.Scale([]string{""}, []string{"", "secret"}) {
		s := schedule{Destination: directory(t, password), garage: source.asSource(), nats: account.asSource()}
		source.put("key", "the first content")
		s.expectVerifiedBackup(t, 1)

		source.put("key", "the second content")
		must.Get(account.Publish(t.Context(), "orders.new", nil))
		s.expectVerifiedBackup(t, 2)

		for _, file := range []string{
			"streams/app/ORDERS/copy.json", "streams/app/ORDERS/backup.json", "streams/app/ORDERS/stream.arc.s2",
			"buckets/main/source/index.jsonl.gz", "buckets/main/source/files.txt", "buckets/main/source/objects/key",
		} {
			for _, change := range []func([]byte) []byte{flip, truncate, nil} {
				repair := damage(t, s, 2, file, change)
				expectFailure(t, s.task(task.Verify, 2), task.Corrupt, filepath.Base(file))
				want := map[byte][]string{'s': {"ORDERS@1", "source@2"}, 'b': {"ORDERS@2", "source@1"}}[file[0]]
				expectEqual(t, "the newest verified copies", copies(expectSuccess(t, s.task(task.Inspect, 0)).Items), want)
				repair()
			}
			expectSuccess(t, s.task(task.Verify, 2))
		}

		damage(t, s, 1, "manifest.json", flip)
		expectEqual(t, "copies without the manifest", len(expectSuccess(t, s.task(task.Verify, 1)).Items), 2)
	}
}

func TestCorruptObjectIsNotInherited(t *testing.T) {
	t.Parallel()
	g := startGarage(t)
	source := g.bucket("source")
	source.put("bad", "content")
	source.put("good", "content")

	s := schedule{Destination: directory(t, "secret"), garage: source.asSource()}
	s.expectVerifiedBackup(t, 1)

	damage(t, s, 1, "buckets/main/source/objects/bad", flip)
	expectSuccess(t, s.task(task.Backup, 2))
	expectFailure(t, s.task(task.Verify, 2), task.Corrupt, "cannot be decrypted")
	expectEqual(t, "downloads", g.count(http.MethodGet, "/source/", func() { s.expectVerifiedBackup(t, 3) }), 1)

	damage(t, s, 3, "buckets/main/source/index.jsonl.gz", truncate)
	expectEqual(t, "downloads without an index",
		g.count(http.MethodGet, "/source/", func() { s.expectVerifiedBackup(t, 4) }), 2)
}

func TestWrongKeyIsRefusedBeforeAnyWrite(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ written, given, message string }{
		{written: "secret", given: "other", message: "another key"},
		{written: "secret", message: "are encrypted"},
		{written: "", given: "secret", message: "not encrypted"},
	} {
		s := schedule{Destination: directory(t, c.written)}
		expectSuccess(t, s.task(task.Backup, 1))

		wrong := s
		wrong.Password = c.given
		for _, operation := range []task.Operation{task.Backup, task.Verify, task.Prune, task.Inspect, task.Restore} {
			expectFailure(t, wrong.task(operation, 2), task.WrongKey, c.message)
		}
		expectEqual(t, "folders", len(must.Get(os.ReadDir(filepath.Join(s.Directory, s.Path)))), 1)
	}
}

func TestFailingDestinationHarmsNoEarlierRun(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	g := startGarage(t)
	source := g.bucket("source")
	backups := g.bucket("backups")
	source.put("old", "content")
	s := schedule{Destination: backups.asDestination(""), garage: source.asSource()}

	volume := schedule{Destination: directory(t, ""), garage: source.asSource()}
	s.expectVerifiedBackup(t, 1)
	volume.expectVerifiedBackup(t, 1)

	files := backups.contents()

	source.put("new", string(random(200_000)))
	id := g.admin(http.MethodGet, "GetBucketInfo?globalAlias=backups", "")["id"]
	g.admin(http.MethodPost, fmt.Sprint("UpdateBucket?id=", id), `{"quotas":{"maxSize":100000,"maxObjects":null}}`)
	expectFailure(t, s.task(task.Backup, 2), task.DestinationFailed, "quota")
	after := backups.contents()
	maps.DeleteFunc(after, func(key string, _ object) bool { return filepath.Base(filepath.Dir(key)) == runName(2) })
	expectEqual(t, "files after the bucket was full", after, files)

	full := pathOf(volume, 2, "buckets/main/source/objects/new")
	must.Do(os.MkdirAll(filepath.Dir(full), 0o700))
	must.Do(os.Symlink("/dev/full", full))
	expectFailure(t, volume.task(task.Backup, 2), task.DestinationFailed, "no space left")
	expectEqual(t, "runs on the volume", volume.runs(t), []string{runName(1)})
	expectSuccess(t, volume.task(task.Verify, 1))

	s.Bucket = "missing"
	expectFailure(t, s.task(task.Inspect, 0), task.DestinationFailed, "does not exist")
	s.S3.Endpoint = "http://" + ports.Address(t)
	expectFailure(t, s.task(task.Backup, 3), task.DestinationFailed, "connection refused")
}

func TestKilledBackupNeverLooksComplete(t *testing.T) {
	t.Parallel()
	g := startGarage(t)
	source := g.bucket("source")
	backups := g.bucket("backups")
	source.put("old", "content")

	s := schedule{Destination: backups.asDestination(""), garage: source.asSource()}
	s.expectVerifiedBackup(t, 1)

	source.put("new", "content")
	// The writes are the start marker, the object, the index, the file list and the record.
	for write := range int64(5) {
		run := 2 + int(write)
		cmd := command(t, s.task(task.Backup, run))
		started := make(chan struct{})
		var writes atomic.Int64

		g.during(func(_ http.ResponseWriter, r *http.Request, forward func()) {
			<-started
			if r.Method == http.MethodPut && writes.Add(1) > write {
				_ = cmd.Process.Kill()
			} else {
				forward()
			}
		}, func() {
			must.Do(cmd.Start())
			close(started)
			expectEqual(t, "exit", fmt.Sprint(cmd.Wait()), "signal: killed")
		})

		expectEqual(t, "runs", s.runs(t), []string{runName(1)})
		expectEqual(t, "verified copies", attempt(t, s.task(task.Verify, run)).Items, nil)
	}

	s.expectVerifiedBackup(t, 7)
	expectSuccess(t, s.pruneAfter(7, 2))
	for _, key := range backups.keys() {
		if !strings.Contains(key, runName(1)) && !strings.Contains(key, runName(7)) {
			t.Errorf("the prune left %s", key)
		}
	}
	expectSuccess(t, s.task(task.Verify, 1))
}

// threeRuns writes runs of which the last needs one object from each.
func threeRuns(t *testing.T, g *garage) (s schedule, source, backups *bucket) {
	t.Helper()
	source = g.bucket("source")
	backups = g.bucket("backups")
	s = schedule{Destination: backups.asDestination(""), garage: source.asSource()}
	for run := 1; run <= 3; run++ {
		source.put(fmt.Sprint("since-", run), "content")
		source.put("replaced", fmt.Sprint(run))
		s.expectVerifiedBackup(t, run)
	}
	return s, source, backups
}

func (s schedule) keepLast(count int) task.Task { return s.pruneAfter(0, count) }

func (s schedule) pruneAfter(run, count int) task.Task {
	prune := s.task(task.Prune, run)
	prune.Retention.KeepLast = count
	return prune
}

// A crash after one write is a crash before the next. Every later request fails, as if the agent were dead.
func TestPruneSurvivesACrashAtEachWrite(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	g := startGarage(t)
	s, _, backups := threeRuns(t, g)
	files := map[string][]byte{}
	for _, key := range backups.keys() {
		files[key] = backups.get(key)
	}

	expectSuccess(t, s.keepLast(1))
	want := backups.keys()
	writes := len(files) - len(want)
	expectEqual(t, "files that a prune removes", writes, 14)

	for allowed := range int64(writes) {
		for key, content := range files {
			if !slices.Contains(want, key) {
				backups.put(key, string(content))
			}
		}

		var mutex sync.Mutex
		var seen int64
		g.during(func(w http.ResponseWriter, r *http.Request, forward func()) {
			mutex.Lock() // so that the allowed writes have taken effect at the crash
			defer mutex.Unlock()
			if r.Method != http.MethodGet {
				seen++
			}
			if seen > allowed {
				w.WriteHeader(http.StatusForbidden)
			} else {
				forward()
			}
		}, func() { expectFailure(t, s.keepLast(1), task.DestinationFailed, "403") })

		left := s.runs(t)
		expectEqual(t, "the newest run", left[len(left)-1], runName(3))

		// Whatever looks complete is complete. The records are removed in parallel, so either expired run can be left.
		for _, name := range left {
			verify := s.task(task.Verify, 0)
			verify.Run = name
			expectSuccess(t, verify)
		}
		expectSuccess(t, s.keepLast(1))

		backups.remove(s.Path + "/catalog/" + runName(3) + "/buckets/main/source/00000002.verified")
		expectEqual(t, fmt.Sprint("files after a crash at write ", allowed+1), backups.keys(), want)
	}
}

// at runs interlude once, before the first request with a method whose path contains a text.
func (g *garage) at(method, text string, interlude, action func()) {
	var done atomic.Bool
	g.during(func(_ http.ResponseWriter, r *http.Request, forward func()) {
		if r.Method == method && strings.Contains(r.URL.Path, text) && done.CompareAndSwap(false, true) {
			interlude()
		}
		forward()
	}, action)
}

func TestPruneDuringOtherOperations(t *testing.T) {
	t.Parallel()
	g := startGarage(t)
	s, source, _ := threeRuns(t, g)
	var pruned task.Result
	prune := func() { pruned = attempt(t, s.keepLast(1)) }

	target := g.bucket("target")
	g.at(http.MethodGet, "index.jsonl.gz", prune, func() { expectSuccess(t, s.restoreBucket(1, target)) })
	expectEqual(t, "runs pruned during a restore of the first", pruned.Removed, []string{runName(2)})
	expectEqual(t, "restored content", target.contents()["replaced"].Content, "1")

	g.at(http.MethodPut, "copy.json", prune, func() { s.expectVerifiedBackup(t, 4) })
	expectEqual(t, "runs pruned during a backup", pruned.Removed, []string{runName(1)})

	// Another cluster completes a run and prunes the copy from which this backup has inherited.
	g.at(http.MethodPut, "shared.json", func() {
		source.put("replaced", "again")
		attempt(t, s.task(task.Backup, 5))
		attempt(t, s.task(task.Verify, 5))
		prune()
	}, func() { s.expectVerifiedBackup(t, 6) })
	expectEqual(t, "runs", s.runs(t), []string{runName(5), runName(6)})

	// A restore pins and reads a record just before the prune removes it.
	restore := s.restoreBucket(5, target)
	late := make(chan task.Result, 1)
	restore.Garage[0].Buckets[0].Overwrite = true

	reading := make(chan struct{})
	resume := make(chan struct{})
	g.during(func(_ http.ResponseWriter, r *http.Request, forward func()) {
		if r.Method == http.MethodDelete && strings.HasSuffix(r.URL.Path, "copy.json") {
			go func() { late <- attempt(t, restore) }()
			<-reading
		} else if r.Method == http.MethodGet && strings.HasSuffix(r.URL.Path, "/objects/replaced") {
			close(reading)
			<-resume
		}
		forward()
	}, prune)

	expectEqual(t, "pruned runs", pruned.Removed, []string{runName(5)})
	prune()
	close(resume)
	expectEqual(t, "the failure of the restore", (<-late).Failure, nil)
	expectEqual(t, "restored content", target.contents()["replaced"].Content, "again")
}

func TestPruneKeepsAllDataWhileARunIsUnreadable(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	source := startGarage(t).bucket("source")
	source.put("key", "content")
	s := schedule{Destination: directory(t, ""), garage: source.asSource()}
	s.expectVerifiedBackup(t, 1)
	s.expectVerifiedBackup(t, 2)

	for _, file := range []string{"buckets/main/source/copy.json", "buckets/main/source/index.jsonl.gz"} {
		repair := damage(t, s, 2, file, flip)
		expectFailure(t, s.keepLast(1), task.Corrupt, "discard it by deleting")
		repair()
	}

	expectSuccess(t, s.task(task.Verify, 2))

	source.put("key", "other")
	s.expectVerifiedBackup(t, 3)
	damage(t, s, 2, "buckets/main/source/copy.json", nil)
	expectSuccess(t, s.keepLast(1))
	expectEqual(t, "folders", len(must.Get(os.ReadDir(filepath.Join(s.Directory, s.Path, "runs")))), 1)
}

func TestPruneReadsOneIndexOfAnUnchangedBucket(t *testing.T) {
	t.Parallel()
	const runs = 4
	g := startGarage(t)
	source := g.bucket("source")
	source.put("key", "content")
	s := schedule{Destination: g.bucket("backups").asDestination(""), garage: source.asSource()}
	for run := 1; run <= runs; run++ {
		s.expectVerifiedBackup(t, run)
	}

	reads := g.count(http.MethodGet, "/backups/"+s.Path+"/runs/", func() { expectSuccess(t, s.keepLast(runs-1)) })
	expectEqual(t, "indexes read", reads, 1)
	expectSuccess(t, s.task(task.Verify, runs))
}

func TestDamagedFileDoesNotStopTheRestOfARestore(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	g := startGarage(t)
	accounts := startNATS(t, "", 1)
	source := g.bucket("source")
	target := g.bucket("target")
	for i := range 20 {
		source.put(fmt.Sprint(i), "content")
	}
	fillOrders(accounts[0], 1)

	s := schedule{Destination: directory(t, ""), garage: source.asSource(), nats: accounts[0].asSource()}
	expectSuccess(t, s.task(task.Backup, 1))

	damage(t, s, 1, "streams/app/ORDERS/stream.arc.s2", flip)
	damage(t, s, 1, "buckets/main/source/objects/0", nil)
	damage(t, s, 1, "buckets/main/source/objects/1", flip)
	restore := s.restoreBucket(1, target)
	restore.NATS = s.restoreStreams(1, accounts[1], "ORDERS").NATS

	restore.Workers = 1
	expectFailure(t, restore, task.Corrupt, `2 objects are not restored, such as ["0" "1"]`)
	expectEqual(t, "restored objects", target.keys(), source.keys()[2:])
}

func TestPruneDoesNotTakeAnUnreadableFolderForAnEmptyOne(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	source := startGarage(t).bucket("source")
	s := schedule{Destination: directory(t, ""), garage: source.asSource()}
	source.put("key", "one")
	s.expectVerifiedBackup(t, 1)
	s.expectVerifiedBackup(t, 2)

	source.put("key", "two")
	s.expectVerifiedBackup(t, 3)
	expectSuccess(t, s.keepLast(2))

	folder := filepath.Dir(pathOf(s, 2, "manifest.json"))
	aside := filepath.Join(s.Directory, "aside")
	must.Do(os.Rename(folder, aside))
	must.Do(os.Symlink(folder, folder)) // unlike a file mode, this stops root too
	result := attempt(t, s.keepLast(2))
	must.Do(os.Remove(folder))

	must.Do(os.Rename(aside, folder))
	expectSuccess(t, s.task(task.Verify, 2))
	expectEqual(t, "the prune failed", result.Failure != nil, true)
}

func TestPruneLeavesWhatIsNoRun(t *testing.T) {
	t.Parallel()
	s := schedule{Destination: directory(t, "")}
	s.expectVerifiedBackup(t, 1)

	runs := filepath.Join(s.Directory, s.Path, "runs")
	notes := filepath.Join(runs, "1/streams/a/b/notes")
	must.Do(os.MkdirAll(filepath.Dir(notes), 0o700))
	must.Do(os.WriteFile(notes, nil, 0o600))
	expectSuccess(t, s.keepLast(1))

	must.Get(os.Stat(notes))
}

func TestOneRunRepairsAllDamage(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	g := startGarage(t)
	source := g.bucket("source")
	for i := range 12 {
		source.put(fmt.Sprint("lost-", i), "content")
	}

	downloads := func(t *testing.T, s schedule) int {
		t.Helper()
		return g.count(http.MethodGet, "/source/", func() { expectSuccess(t, s.task(task.Backup, 3)) })
	}
	t.Run("beyond the sample", func(t *testing.T) {
		s := schedule{Destination: directory(t, ""), garage: source.asSource()}
		s.expectVerifiedBackup(t, 1)
		expectSuccess(t, s.task(task.Backup, 2))

		for i := range 12 {
			damage(t, s, 1, fmt.Sprint("buckets/main/source/objects/lost-", i), flip)
		}
		damage(t, s, 1, "buckets/main/source/objects/lost-0", nil)
		expectFailure(t, s.sample(2, 0), task.Corrupt, "missing")
		expectEqual(t, "downloads", downloads(t, s), 12)
	})

	t.Run("unreadable objects", func(t *testing.T) {
		source.put("intact", "content")
		s := schedule{Destination: g.bucket("backups").asDestination(""), garage: source.asSource()}
		expectSuccess(t, s.task(task.Backup, 1))

		g.during(func(w http.ResponseWriter, r *http.Request, forward func()) {
			if strings.Contains(r.URL.Path, "/objects/lost-") {
				w.WriteHeader(http.StatusForbidden)
			} else {
				forward()
			}
		}, func() { expectFailure(t, s.task(task.Verify, 1), task.DestinationFailed, "403") })

		expectEqual(t, "downloads", downloads(t, s), 12)
	})

	t.Run("a prune causes none", func(t *testing.T) {
		source.put("-v2001-02-03-040506-123.txt", "rclone takes this name for a version")
		s := schedule{Destination: directory(t, "secret"), garage: source.asSource()}
		s.expectVerifiedBackup(t, 1)
		s.expectVerifiedBackup(t, 2)
		expectSuccess(t, s.keepLast(1))
		expectSuccess(t, s.task(task.Verify, 2))
	})
}
