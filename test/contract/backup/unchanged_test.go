//go:build integration

package backup

import (
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// firstRunWithoutFiles follows an unchanged stream's two full copies, their verified record and two shared records.
const firstRunWithoutFiles = 6

// files returns the paths in a directory without encryption that contain a text.
func (s schedule) files(text string) (names []string) {
	folder := os.DirFS(filepath.Join(s.Directory, s.Path))
	must.Do(fs.WalkDir(folder, ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && strings.Contains(name, text) {
			names = append(names, name)
		}
		return err
	}))
	return names
}

// An idlePair is a schedule with the stream BIG and a bucket.
type idlePair struct {
	schedule
	g        *garage
	source   *bucket
	accounts []*account
}

func startIdlePair(t *testing.T, runs int) idlePair {
	t.Helper()
	p := idlePair{g: startGarage(t), accounts: startNATS(t, "", 1)}
	p.source = p.g.bucket("source")
	p.source.put("key", "content")
	p.accounts[0].fill(jetstream.StreamConfig{Name: "BIG"}, 0)
	p.accounts[0].grow("BIG", 100)
	p.schedule = schedule{Destination: directory(t, ""), nats: p.accounts[0].asSource(), garage: p.source.asSource()}
	for run := 1; run <= runs; run++ {
		p.expectVerifiedBackup(t, run)
	}
	return p
}

func TestUnchangedItemsAddNoFiles(t *testing.T) {
	t.Parallel()
	const last = firstRunWithoutFiles + 1
	p := startIdlePair(t, last)

	folder := "catalog/" + runName(last) + "/"
	expectEqual(t, "files of the run", p.files(runName(last)), []string{
		folder + "00000001.verified", folder + "manifest.json", folder + "started.json", folder + "unchanged.json",
	})
	pruned := expectSuccess(t, p.pruneAfter(last, 2))
	expectEqual(t, "verified copies", copies(pruned.Items), []string{"BIG@7", "source@7"})
	expectEqual(t, "pins that stop the prune of an earlier version", len(p.files("pins/format-3.")), 1)
	expectEqual(t, "the bucket was read in the last run", pruned.Items[1].Checked.After(pruned.Runs[2].Started), true)
	expectEqual(t, "runs, with the stream's spare", p.runs(t), []string{runName(1), runName(6), runName(7)})

	inspect := p.task(task.Inspect, 0)
	inspect.Moment = pruned.Runs[2].Started.Add(-time.Nanosecond)
	expectEqual(t, "copies as of a time", copies(expectSuccess(t, inspect).Items), []string{"BIG@6", "source@6"})
	target := p.g.bucket("target")
	expectSuccess(t, p.restoreBucket(last, target))
	expectSuccess(t, p.restoreStreams(last, p.accounts[1], "BIG"))
	expectEqual(t, "objects", target.contents(), p.source.contents())
	expectEqual(t, "messages", p.accounts[1].messages("BIG"), p.accounts[0].messages("BIG"))
	expectFailure(t, p.restoreBucket(last-2, target), task.RunNotFound, "")

	p.source.put("key", "changed")
	p.accounts[0].grow("BIG", 1)
	p.expectVerifiedBackup(t, last+1)
	expectSuccess(t, p.pruneAfter(last+1, 1))
	expectEqual(t, "shared records after a change", p.files("shared.json"), nil)
	expectEqual(t, "objects after a change", len(p.files("/objects/")), 1)
	expectSuccess(t, p.task(task.Verify, last+1))
}

func TestDamagedSharedIndexIsNotRepeated(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	p := startIdlePair(t, 6)

	damage(t, p.schedule, 3, "buckets/main/source/index.jsonl.gz", flip) // that of the odd runs
	expectSuccess(t, p.task(task.Backup, 7))
	expectFailure(t, p.task(task.Verify, 7), task.Corrupt, "index.jsonl.gz")

	chosen := expectSuccess(t, p.task(task.Inspect, 0)).Items
	expectEqual(t, "verified copies", copies(chosen), []string{"BIG@7", "source@6"})
	for run := 8; run <= 12; run++ {
		p.expectVerifiedBackup(t, run)
	}
}

// The file of an object is left out, because its damage affects no other object.
func TestNoDamagedFileDestroysAllCopies(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	for name, c := range map[string]struct{ runs, growth int }{
		"a new stream that grows": {runs: 2, growth: 1},
		"nothing changes":         {runs: firstRunWithoutFiles + 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := startIdlePair(t, 0)
			for run := 1; run <= c.runs; run++ {
				p.accounts[0].grow("BIG", c.growth)
				p.expectVerifiedBackup(t, run)
				expectSuccess(t, p.pruneAfter(run, 2))
			}

			target := p.g.bucket("target")
			for _, file := range slices.DeleteFunc(p.files(""), func(name string) bool { return filepath.Base(name) == "key" }) {
				damaged := p.schedule
				damaged.Directory = t.TempDir()
				must.Do(os.CopyFS(damaged.Directory, os.DirFS(p.Directory)))
				path := filepath.Join(damaged.Directory, p.Path, file)
				must.Do(os.WriteFile(path, truncate(must.Get(os.ReadFile(path))), 0o600))
				attempt(t, damaged.pruneAfter(c.runs, 2)) // it may refuse

				hasStream := false
				hasBucket := false
				for _, run := range []int{c.runs, c.runs - 1, 1} {
					hasStream = hasStream || attempt(t, damaged.restoreStreams(run, p.accounts[1], "BIG")).Failure == nil
					hasBucket = hasBucket || attempt(t, damaged.restoreBucket(run, target)).Failure == nil
				}
				expectEqual(t, "a copy of the stream is restored without "+file, hasStream, true)
				expectEqual(t, "a copy of the bucket is restored without "+file, hasBucket, true)
				must.Do(p.accounts[1].DeleteStream(t.Context(), "BIG"))
				target.remove("key")
			}
		})
	}
}

func TestPruneOfUnchangedCopiesSurvivesACrashAtEachWrite(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	g := startGarage(t)
	source := g.bucket("source")
	backups := g.bucket("backups")
	s := schedule{Destination: backups.asDestination(""), garage: source.asSource()}
	const last = 6
	for run := 1; run <= last; run++ {
		if run == 1 || run == last {
			source.put("key", fmt.Sprint(run))
		}
		s.expectVerifiedBackup(t, run)
	}

	// Each prune is allowed one write, and so begins where the previous one has crashed.
	target := g.bucket("target")
	for range backups.keys() {
		var mutex sync.Mutex
		writes := 0
		var result task.Result
		g.during(func(w http.ResponseWriter, r *http.Request, forward func()) {
			mutex.Lock() // so that the allowed write has taken effect at the crash
			defer mutex.Unlock()
			if r.Method != http.MethodGet {
				writes++
			}
			if r.Method == http.MethodGet || writes == 1 {
				forward()
			} else {
				w.WriteHeader(http.StatusForbidden)
			}
		}, func() { result = attempt(t, s.pruneAfter(last, 2)) })

		for _, run := range result.Runs { // whatever looks complete is complete
			restore := s.restoreBucket(0, target)
			restore.Run = run.Name
			expectSuccess(t, restore)
			target.remove("key")
		}
		if result.Failure == nil {
			break
		}
	}

	expectEqual(t, "runs", s.runs(t), []string{runName(last - 1), runName(last)})
	records := slices.DeleteFunc(backups.keys(), func(key string) bool { return !strings.HasSuffix(key, "/shared.json") })
	expectEqual(t, "shared records", len(records), 1)
}

func TestDiscardedCopiesLeaveBeforeTheyExpire(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	const last = firstRunWithoutFiles + 1
	p := startIdlePair(t, last-1)
	prune := p.task(task.Prune, last)
	prune.Retention.Released = "streams/app/*@" + runName(last-1) + ",buckets/main/source@" + runName(last-1)
	expectEqual(t, "runs pruned while the items exist", expectSuccess(t, prune).Removed, nil)

	p.nats = nil
	p.expectVerifiedBackup(t, last)
	prune.Retention.Released = "streams/app/*@" + runName(last) + ",buckets/main/source@" + runName(last)
	expectSuccess(t, prune)

	expectEqual(t, "files of the stream", p.files("BIG"), nil)
	expectEqual(t, "runs of the bucket", len(p.runs(t)), last)
	target := p.g.bucket("target")
	expectSuccess(t, p.restoreBucket(last-1, target))
	expectEqual(t, "objects", target.contents(), p.source.contents())
}

func TestPruneIgnoresADamagedGuardPin(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	p := startIdlePair(t, firstRunWithoutFiles)
	must.Do(os.WriteFile(filepath.Join(p.Directory, p.Path, p.files("pins/format-3.")[0]), []byte("{"), 0o600))

	expectSuccess(t, p.pruneAfter(firstRunWithoutFiles, 1))

	expectEqual(t, "the second run remains", slices.Contains(p.runs(t), runName(2)), false)
}

// Each run leaves an object in its folder that all later copies need.
func TestPruneListsManyOldFoldersAtOnce(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	const runs = 24
	g := startGarage(t)
	source := g.bucket("source")
	backups := g.bucket("backups")
	s := schedule{Destination: backups.asDestination(""), garage: source.asSource()}
	for run := 1; run <= runs; run++ {
		source.put(fmt.Sprint("added-", run), "content")
		source.put("replaced", fmt.Sprint(run))
		s.expectVerifiedBackup(t, run)
	}

	var listings atomic.Int64
	g.during(func(_ http.ResponseWriter, r *http.Request, forward func()) {
		if strings.Contains(r.URL.Query().Get("prefix"), "runs/") {
			listings.Add(1)
		}
		forward()
	}, func() { expectSuccess(t, s.pruneAfter(runs, 2)) })

	expectEqual(t, "listings of the data", listings.Load(), 2)
	isOther := func(key string) bool { return !strings.HasSuffix(key, "/replaced") }
	expectEqual(t, "versions of the replaced object", len(slices.DeleteFunc(backups.keys(), isOther)), 2)
	expectSuccess(t, s.task(task.Verify, runs-1))
	target := g.bucket("target")
	expectSuccess(t, s.restoreBucket(runs, target))
	expectEqual(t, "objects", target.contents(), source.contents())
}
