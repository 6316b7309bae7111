//go:build integration

package backup

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func prefixes(values ...string) task.ObjectSelection  { return task.ObjectSelection{Prefixes: values} }
func exactKeys(values ...string) task.ObjectSelection { return task.ObjectSelection{Keys: values} }

func (s schedule) restoreObjects(run int, into *bucket, objects task.ObjectSelection) task.Task {
	t := s.restoreBucket(run, into)
	t.Garage[0].Buckets[0].Objects = objects
	return t
}

func (s schedule) restoreMissing(run int, into *bucket, objects task.ObjectSelection) task.Task {
	t := s.restoreObjects(run, into, objects)
	t.Garage[0].Buckets[0].OnlyMissing = true
	return t
}

// inspectFor returns the task that precedes the restore of a selection.
func (s schedule) inspectFor(run int, objects task.ObjectSelection) task.Task {
	t := s.task(task.Inspect, run)
	t.Wanted = []task.Wanted{{Source: "main", Objects: objects}}
	return t
}

// backUpKeys backs up a bucket whose objects have their keys as their contents.
func backUpKeys(t *testing.T, g *garage, destination task.Destination, keys ...string) (schedule, *bucket) {
	t.Helper()
	source := g.bucket("source")
	for _, key := range keys {
		source.put(key, key)
	}
	s := schedule{Destination: destination, garage: source.asSource()}
	s.expectVerifiedBackup(t, 1)
	return s, source
}

// refusingUploads answers the uploads of some keys as Garage does when a quota is reached.
func refusingUploads(isRefused func(path string) bool) func(http.ResponseWriter, *http.Request, func()) {
	return func(w http.ResponseWriter, r *http.Request, forward func()) {
		if r.Method != http.MethodPut || !isRefused(r.URL.Path) {
			forward()
			return
		}
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprint(w, "<Error><Code>AccessDenied</Code><Message>not this one</Message></Error>")
	}
}

func TestOnlyMissingBringsBackDeletedObjectsAndTouchesNoOther(t *testing.T) {
	t.Parallel()
	g := startGarage(t)
	s, source := backUpKeys(t, g, g.bucket("backups").asDestination("secret"),
		"contracts", "contracts/changed", "contracts/deleted, too", "contracts/same", "other/deleted")
	source.putAsHTML("contracts/page", "page")
	s.expectVerifiedBackup(t, 2)
	source.put("contracts/changed", "newer")
	source.put("contracts/added", "newer")
	source.remove("other/deleted")
	source.remove("contracts")
	want := source.contents()
	source.remove("contracts/deleted, too")
	source.remove("contracts/page")

	result := expectSuccess(t, s.restoreMissing(2, source, prefixes("contracts/")))

	expectEqual(t, "objects", source.contents(), want)
	expectEqual(t, "results", result.ObjectResults, task.ObjectResults{Restored: 2, Kept: 2})
	expectEqual(t, "selected objects", result.Items[0].Entries, 4)

	whole := expectSuccess(t, s.restoreMissing(2, source, task.ObjectSelection{}))
	expectEqual(t, "results without a selection", whole.ObjectResults, task.ObjectResults{Restored: 2, Kept: 4})
	expectEqual(t, "the changed object", string(source.get("contracts/changed")), "newer")
}

func TestEveryKeyCanBeSelected(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	g := startGarage(t)
	source := g.bucket("source")
	source.putUnusual()
	source.put(`"quoted" <a&b>`, "content")
	s := schedule{Destination: directory(t, "secret"), garage: source.asSource()}
	s.expectVerifiedBackup(t, 1)
	source.put("not selected", "content")
	s.expectVerifiedBackup(t, 2)
	source.remove("not selected")

	for name, objects := range map[string]task.ObjectSelection{
		"keys": exactKeys(source.keys()...), "prefixes": prefixes(source.keys()...),
	} {
		target := g.bucket(name)
		expectSuccess(t, s.inspectFor(2, objects))
		expectSuccess(t, s.restoreObjects(2, target, objects))
		expectEqual(t, "objects by "+name, target.contents(), source.contents())
		expectEqual(t, "uploads of a repeat", expectSuccess(t, s.restoreMissing(2, target, objects)).Restored, 0)
	}
}

func TestOnlyMissingKeepsWhatAClientDoesDuringTheRestore(t *testing.T) {
	t.Parallel()
	g := startGarage(t)
	s, source := backUpKeys(t, g, g.bucket("backups").asDestination(""), "deleted later", "key")
	restore := s.restoreMissing(1, source, task.ObjectSelection{})

	source.remove("key")
	g.at(http.MethodGet, "/objects/key", func() {
		source.put("key", "written before the upload")
		source.remove("deleted later")
	}, func() { expectEqual(t, "restored", expectSuccess(t, restore).Restored, 0) })
	expectEqual(t, "keys", source.keys(), []string{"key"})
	expectEqual(t, "content", string(source.get("key")), "written before the upload")

	source.remove("key")
	var hasUploaded atomic.Bool
	g.during(func(_ http.ResponseWriter, r *http.Request, forward func()) {
		if r.URL.Path == "/source/key" && hasUploaded.Swap(r.Method == http.MethodPut) {
			source.put("key", "written after the upload")
		}
		forward()
	}, func() { expectSuccess(t, restore) })
	expectEqual(t, "content", string(source.get("key")), "written after the upload")
}

func TestOnlyMissingYieldsToAClientDuringAnUploadInParts(t *testing.T) {
	t.Parallel()
	g := startGarage(t)
	source := g.bucket("source")
	source.put("video", string(random(9<<20)))
	s := schedule{Destination: directory(t, ""), garage: source.asSource()}
	s.expectVerifiedBackup(t, 1)
	source.remove("video")

	var result task.Result
	g.at(http.MethodPut, "/source/video", func() { source.put("video", "newer") }, func() {
		result = expectSuccess(t, s.restoreMissing(1, source, exactKeys("video")))
	})

	expectEqual(t, "results", result.ObjectResults, task.ObjectResults{Kept: 1})
	expectEqual(t, "content", string(source.get("video")), "newer")
}

func TestOnlyMissingKeepsAnObjectWithAClientsKey(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	s, source := backUpKeys(t, startGarage(t), directory(t, ""), "private")
	source.putWith(s3.PutObjectInput{
		Key: new("private"), Body: strings.NewReader("1"), SSECustomerAlgorithm: new("AES256"),
		SSECustomerKey: new(strings.Repeat("A", 43) + "="), SSECustomerKeyMD5: new("cLyPS3KoaSFGi/joRB3OUQ=="),
	})

	result := expectSuccess(t, s.restoreMissing(1, source, exactKeys("private")))

	expectEqual(t, "results", result.ObjectResults, task.ObjectResults{Kept: 1})
}

func TestConsentCountsOnlyTheSelectedObjectsThatDiffer(t *testing.T) {
	t.Parallel()
	s, source := backUpKeys(t, startGarage(t), directory(t, ""), "a/changed", "a/deleted", "a/retyped", "a/same", "b")
	source.put("a/added", "newer")
	source.put("b", "newer")
	want := source.contents()
	restore := s.restoreObjects(1, source, prefixes("a/"))

	source.remove("a/deleted")
	expectSuccess(t, restore)
	expectEqual(t, "objects after a restore without conflicts", source.contents(), want)

	source.put("a/changed", "newer")
	source.putAsHTML("a/retyped", "a/retyped")
	source.remove("a/deleted")
	before := source.contents()
	conflicts := expectFailure(t, restore, task.WouldOverwrite, "source").Conflicts
	expectEqual(t, "conflicts", conflicts, []task.Item{{
		Kind: task.Bucket, Source: "main", Name: "source", Entries: 2, Bytes: int64(len("newer" + "a/retyped")),
		Problem: `2 of the 4 selected objects differ from the backup, such as ["a/changed" "a/retyped"]`,
	}})
	expectEqual(t, "objects after a blocked restore", source.contents(), before)

	restore.Garage[0].Buckets[0].Overwrite = true
	restore.Accepted = conflicts
	source.put("a/same", "changed after the question")
	source.put("a/deleted", "written after the question")
	restore.Accepted = expectFailure(t, restore, task.WouldOverwrite, "source").Conflicts
	expectEqual(t, "objects in the second question", restore.Accepted[0].Entries, 4)

	expectSuccess(t, restore)
	expectEqual(t, "objects", source.contents(), want)
}

func TestSelectionThatMatchesNothingNamesAnEarlierRun(t *testing.T) {
	t.Parallel()
	s, source := backUpKeys(t, startGarage(t), directory(t, ""), "a/deleted", "a/kept")
	source.remove("a/deleted")
	s.expectVerifiedBackup(t, 2)

	expectFailure(t, s.inspectFor(0, exactKeys("a/kept", "a/deleted")), task.NothingSelected,
		`The newest run with the key "a/deleted" is `+runName(1))
	expectFailure(t, s.inspectFor(0, exactKeys("a/")), task.NothingSelected, `matches the key "a/". To search all runs`)
	expectFailure(t, s.inspectFor(0, prefixes("b")), task.NothingSelected, `matches the prefix "b"`)
	expectFailure(t, s.restoreMissing(2, source, prefixes("b")), task.NothingSelected, "none of the selected objects")
	expectSuccess(t, s.inspectFor(1, exactKeys("a/kept", "a/deleted")))
}

func TestObjectsOfTheReleasedBackupAreFoundAndRestored(t *testing.T) {
	t.Parallel()
	withReleasedBackups(t, expectObjectsAreFoundAndRestored)
}

func expectObjectsAreFoundAndRestored(t *testing.T, s schedule, runs []releasedRun) {
	t.Helper()
	live := startGarage(t).bucket("source")
	expectSuccess(t, s.restoreBucket(2, live))

	search := s.task(task.Inspect, 0)
	search.Search = &task.Search{Source: "main", Bucket: "source", Objects: prefixes("contracts/a", "notes/"), Limit: 10}
	versions := lists.Map(expectSuccess(t, search).Versions, func(v task.Version) string {
		return fmt.Sprint(v.Key, " ", v.Size, " ", v.LastRun, " ", v.InNextRun)
	})
	expectEqual(t, "versions", versions, []string{
		"contracts/a.txt 8 " + runName(2) + " ", "contracts/a.txt 7 " + runName(1) + " Changed",
		"notes/added.txt 22 " + runName(2) + " ", "notes/deleted.txt 21 " + runName(1) + " Absent",
	})

	live.put("contracts/a.txt", "changed after the backup")
	want := live.contents()
	for _, key := range []string{"contracts/b, é.txt", "contracts/page", "video"} {
		live.remove(key)
	}
	selection := task.ObjectSelection{Prefixes: []string{"contracts/"}, Keys: []string{"video"}}
	expectEqual(t, "restored", expectSuccess(t, s.restoreMissing(2, live, selection)).Restored, 3)
	expectEqual(t, "objects", live.contents(), want)

	expectSuccess(t, s.restoreObjects(1, live, exactKeys("notes/deleted.txt")))
	want["notes/deleted.txt"] = runs[0].Objects["notes/deleted.txt"]
	expectEqual(t, "objects with one of the first run", live.contents(), want)
}

func TestSelectionReadsAndListsNothingElse(t *testing.T) {
	t.Parallel()
	g := startGarage(t)
	s, source := backUpKeys(t, g, g.bucket("backups").asDestination(""), "a", "b/1", "b/2", "b0", "c", "c.bak", "d")
	selection := task.ObjectSelection{Prefixes: []string{"b/"}, Keys: []string{"c"}}

	for name, restore := range map[string]task.Task{
		"only missing": s.restoreMissing(1, source, selection), "all": s.restoreObjects(1, source, selection),
	} {
		source.remove("b/1")
		source.remove("c")
		var mutex sync.Mutex
		var files []string
		touched := map[string]bool{}

		g.during(func(_ http.ResponseWriter, r *http.Request, forward func()) {
			mutex.Lock()
			if _, file, isData := strings.Cut(r.URL.Path, "/runs/"+runName(1)+"/buckets/main/source/"); isData {
				files = append(files, file)
			}
			listsUploads := r.URL.Query().Has("uploads") // it returns no object
			if key, isLive := strings.CutPrefix(r.URL.Path, "/source"); isLive && !listsUploads {
				touched[strings.TrimPrefix(key, "/")+r.URL.Query().Get("prefix")] = true
			}
			mutex.Unlock()
			forward()
		}, func() { expectSuccess(t, restore) })

		delete(touched, "b/2") // it is selected, and only a restore of all compares it
		slices.Sort(files)
		expectEqual(t, name+": files read", files, []string{"index.jsonl.gz", "objects/b/1", "objects/c"})
		expectEqual(t, name+": keys and prefixes", slices.Sorted(maps.Keys(touched)), []string{"b/", "b/1", "c"})
	}
}

func TestRefusedObjectsDoNotStopTheOthers(t *testing.T) {
	t.Parallel()
	const refused, accepted = task.MaxFailedObjects + 10, 40
	g := startGarage(t)
	var keys []string
	for i := range refused + accepted {
		keys = append(keys, fmt.Sprintf("%03d", i))
	}
	s, _ := backUpKeys(t, g, directory(t, ""), keys...)
	target := g.bucket("target")

	var result task.Result
	g.during(refusingUploads(func(path string) bool { return path < "/target/"+keys[refused] }), func() {
		result = expectFailure(t, s.restoreBucket(1, target), task.SourceFailed, "110 objects are not restored")
	})

	expectEqual(t, "restored keys", target.keys(), keys[refused:])
	expectEqual(t, "found", *result.Items[0].Found, accepted)
	expectEqual(t, "failed", result.Failed, refused)
	expectEqual(t, "named", len(result.FailedObjects), task.MaxFailedObjects)
	for _, object := range result.FailedObjects {
		expectEqual(t, "the cause for "+object.Key, object.Problem, "403 AccessDenied: not this one")
	}
}

func TestObjectAboveAQuotaIsNamedWithGaragesReason(t *testing.T) {
	t.Parallel()
	g := startGarage(t)
	source := g.bucket("source")
	source.put("a-large", string(random(10_000)))
	source.put("b-small", "content")
	s := schedule{Destination: directory(t, ""), garage: source.asSource()}
	s.expectVerifiedBackup(t, 1)
	target := g.bucket("target")
	id := g.admin(http.MethodGet, "GetBucketInfo?globalAlias=target", "")["id"]
	g.admin(http.MethodPost, fmt.Sprint("UpdateBucket?id=", id), `{"quotas": {"maxSize": 5000}}`)

	for _, restore := range []task.Task{s.restoreBucket(1, target), s.restoreMissing(1, target, prefixes("a", "b"))} {
		target.remove("b-small")
		failed := expectFailure(t, restore, task.SourceFailed, `["a-large"]`).FailedObjects

		expectEqual(t, "keys", target.keys(), []string{"b-small"})
		expectEqual(t, "failures", len(failed), 1)
		if want := "size quota is reached"; !strings.Contains(failed[0].Problem, want) {
			t.Errorf("problem = %q, want it to contain %q", failed[0].Problem, want)
		}
	}
}

func TestRestoreStopsWhenTheTargetRefusesEverything(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	const objects = 300
	g := startGarage(t)
	source := g.bucket("source")
	seed(g, source, objects, 10)
	s := schedule{Destination: directory(t, ""), garage: source.asSource()}
	expectSuccess(t, s.task(task.Backup, 1))

	var uploads atomic.Int64
	g.during(func(w http.ResponseWriter, r *http.Request, forward func()) {
		if r.Method == http.MethodPut {
			uploads.Add(1)
		}
		if uploads.Load() > 0 && r.Method != http.MethodHead {
			w.WriteHeader(http.StatusForbidden)
		} else {
			forward()
		}
	}, func() { expectFailure(t, s.restoreBucket(1, g.bucket("target")), task.SourceFailed, "403") })

	if got := uploads.Load(); got >= objects {
		t.Errorf("uploads = %d, want fewer than %d", got, objects)
	}
}
