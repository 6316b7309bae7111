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
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// putMultipart writes an object whose ETag is not the MD5 of its content.
func (b *bucket) putMultipart(key string, content []byte) {
	ctx := context.Background()
	id := must.Get(b.client.CreateMultipartUpload(ctx, &s3.CreateMultipartUploadInput{
		Bucket: &b.name, Key: &key, ContentType: new("video/mp4"), Metadata: map[string]string{"camera": "one"},
	})).UploadId
	part := must.Get(b.client.UploadPart(ctx, &s3.UploadPartInput{
		Bucket: &b.name, Key: &key, UploadId: id, PartNumber: new(int32(1)), Body: bytes.NewReader(content),
	}))
	must.Get(b.client.CompleteMultipartUpload(ctx, &s3.CompleteMultipartUploadInput{
		Bucket: &b.name, Key: &key, UploadId: id, MultipartUpload: &types.CompletedMultipartUpload{
			Parts: []types.CompletedPart{{ETag: part.ETag, PartNumber: new(int32(1))}},
		},
	}))
}

// putUnusual writes valid objects whose keys or headers do not suit a file system.
func (b *bucket) putUnusual() {
	for _, key := range []string{
		"a", "a-b", "a/b", "a/b/c", "folder/", "/leading", "two//slashes", "../../../escape", "dot/./dot", "new\nline",
		"plus+ space%20?#&", " é／␀‛ ", `back\slash`, strings.Repeat("long", 70), strings.Repeat("d/", 200) + "eep",
		"x-v2001-02-03-040506-123.txt", "link.rclonelink",
	} {
		b.put(key, "content of "+key)
	}

	b.put("empty", "")
	b.putWith(s3.PutObjectInput{
		Key: new("page"), Body: strings.NewReader("not really gzip"), ContentType: new("text/html"),
		ContentEncoding: new("gzip"), CacheControl: new("max-age=60"), Metadata: map[string]string{"mtime": "1", "a": "b"},
	})
	b.putMultipart("large", random(tier.Scale(100_000, 9<<20))) // the latter is restored in parts
}

func TestEveryKeyAndHeaderIsRestored(t *testing.T) {
	t.Parallel()
	g := startGarage(t)
	source := g.bucket("source")
	source.putUnusual()
	want := source.contents()
	destinations := map[string]task.Destination{
		"volume": directory(t, ""), "encrypted-bucket": g.bucket("encrypted").asDestination("secret"),
	}
	if tier.Full() {
		destinations["encrypted-volume"] = directory(t, "secret")
		destinations["bucket"] = g.bucket("plain").asDestination("")
	}

	for name, destination := range destinations {
		s := schedule{Destination: destination, garage: source.asSource()}
		target := g.bucket("from-" + name)
		s.expectVerifiedBackup(t, 1)
		expectEqual(t, "settings", string(expectSuccess(t, s.task(task.Inspect, 0)).Items[0].Settings), `{"a":1}`)
		expectSuccess(t, s.restoreBucket(1, target))
		expectEqual(t, "objects from "+name, target.contents(), want)
	}
}

func TestBackupDownloadsOnlyWhatChanged(t *testing.T) {
	t.Parallel()
	g := startGarage(t)
	source := g.bucket("source")
	for _, key := range []string{"changed", "deleted", "retyped", "unchanged"} {
		source.put(key, "one")
	}
	source.putMultipart("multipart", []byte("one"))
	s := schedule{Destination: g.bucket("backups").asDestination("secret"), garage: source.asSource()}
	downloads := func(run int) int {
		return g.count(http.MethodGet, "/source/", func() { s.expectVerifiedBackup(t, run) })
	}

	expectEqual(t, "downloads of the first run", downloads(1), 5)
	expectEqual(t, "downloads without a change", downloads(2), 0)

	before := source.contents()

	source.put("added", "two")
	source.put("changed", "two")
	source.putMultipart("multipart", []byte("two"))
	source.putWith(s3.PutObjectInput{Key: new("retyped"), Body: strings.NewReader("one"), ContentType: new("text/html")})
	source.remove("deleted")
	expectEqual(t, "downloads after changes of the same size", downloads(3), 4)

	prune := s.task(task.Prune, 0)
	prune.Retention.KeepLast = 2
	expectEqual(t, "pruned runs", expectSuccess(t, prune).Removed, []string{runName(1)})

	for run, want := range map[int]map[string]object{2: before, 3: source.contents()} {
		target := g.bucket(fmt.Sprint("run", run))
		expectSuccess(t, s.restoreBucket(run, target))
		expectEqual(t, "objects", target.contents(), want)
	}

	expectFailure(t, s.task(task.Inspect, 1), task.RunNotFound, runName(1))
}

func TestBucketRestoreResumesAndOverwritesOnlyWithAcknowledgement(t *testing.T) {
	t.Parallel()
	g := startGarage(t)
	source := g.bucket("source")
	target := g.bucket("target")
	source.putMultipart("0", []byte("one"))
	for i := range 19 {
		source.put(fmt.Sprint(i+1), "one")
	}

	s := schedule{Destination: directory(t, ""), garage: source.asSource()}
	expectSuccess(t, s.task(task.Backup, 1))

	restore := s.restoreBucket(1, target)
	var uploads atomic.Int64
	g.during(func(w http.ResponseWriter, r *http.Request, forward func()) {
		if r.Method == http.MethodPut && uploads.Add(1) > 12 {
			w.WriteHeader(http.StatusForbidden)
		} else {
			forward()
		}
	}, func() { expectFailure(t, restore, task.SourceFailed, "403") })

	expectSuccess(t, restore) // a new restore needs no acknowledgement to complete the failed one
	expectEqual(t, "objects", target.contents(), source.contents())
	restore.Resume = true
	expectEqual(t, "uploads of another attempt", g.count(http.MethodPut, "/target/", func() { expectSuccess(t, restore) }),
		0)

	target.put("5", "two")
	target.put("extra", "two")
	target.remove("1")
	newer := target.contents()
	expectEqual(t, "conflicting objects", expectFailure(t, restore, task.WouldOverwrite, "target").Conflicts[0].Entries,
		20)
	expectEqual(t, "objects after a blocked restore", target.contents(), newer)

	restore.Garage[0].Buckets[0].Overwrite = true
	repair := damage(t, s, 1, "buckets/main/source/objects/5", flip)
	expectFailure(t, restore, task.Corrupt, "SHA-256")
	expectEqual(t, "the object after a restore from a corrupt file", target.contents()["5"], newer["5"])

	repair()
	expectSuccess(t, restore)

	want := source.contents()
	want["extra"] = newer["extra"]
	expectEqual(t, "objects", target.contents(), want)
}

func TestObjectWrittenDuringARestoreIsKept(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	g := startGarage(t)
	source := g.bucket("source")
	target := g.bucket("target")
	source.put("key", "old")

	s := schedule{Destination: g.bucket("backups").asDestination(""), garage: source.asSource()}
	expectSuccess(t, s.task(task.Backup, 1))

	g.at(http.MethodGet, "/objects/key", func() { target.put("key", "new") }, func() {
		result := expectFailure(t, s.restoreBucket(1, target), task.WouldOverwrite, "target")
		expectEqual(t, "conflicts", len(result.Conflicts), 1)
		expectEqual(t, "the next Job resumes", result.Begun, true)
	})

	expectEqual(t, "content", string(target.get("key")), "new")
}

// killAtWrite runs a task, and kills it before (crash is even) or after the request crash/2 of those that write. It
// returns false if the task has succeeded with fewer.
func (g *garage) killAtWrite(t *testing.T, work task.Task, crash int) (killed bool) {
	t.Helper()
	var mutex sync.Mutex
	cmd := command(t, work)
	writes := 0

	g.during(func(_ http.ResponseWriter, r *http.Request, forward func()) {
		if r.Method == http.MethodGet || r.Method == http.MethodHead {
			forward()
			return
		}
		body, _ := io.ReadAll(r.Body) // it fails only after the kill
		mutex.Lock()
		defer mutex.Unlock()
		writes++
		if writes == crash/2+1 {
			must.Do(cmd.Process.Kill())
		}
		if writes <= (crash+1)/2 { // the request outlives its client
			*r = *r.WithContext(t.Context())
			r.Body = io.NopCloser(bytes.NewReader(body))
			forward()
		}
	}, func() {
		mutex.Lock()
		must.Do(cmd.Start())
		mutex.Unlock()
		err := cmd.Wait()
		mutex.Lock()
		defer mutex.Unlock()

		killed = writes > crash/2
		expectEqual(t, fmt.Sprint("failed with ", err), err != nil, killed)
	})
	return killed
}

func TestBucketRestoreAndCopySurviveACrashAtEachWrite(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	g := startGarageWith(t, map[string]any{"block_size": 1 << 20})
	source := g.bucket("source")
	target := g.bucket("target")
	source.put("missing", "source")
	source.put("changed", "source")
	source.put("parts", strings.Repeat("s", 8<<20+1))

	s := schedule{Destination: directory(t, ""), garage: source.asSource()}
	expectSuccess(t, s.task(task.Backup, 1))

	for operation, writes := range map[task.Operation]int{task.Restore: 6, task.Copy: 7} {
		want := source.contents()
		for crash := range 2*writes + 1 {
			target.remove("missing")
			for _, key := range []string{"changed", "parts", "extra"} {
				target.put(key, "target")
			}
			work := copyTask(source, target)
			before := target.contents()
			work.Copy.DeleteExtra = true

			if operation == task.Copy {
				work = acknowledged(t, work, "deletes 1")
			} else {
				work = s.restoreBucket(1, target)
				want["extra"] = before["extra"]
				work.Garage[0].Buckets[0].Overwrite = true
			}

			expectEqual(t, "killed", g.killAtWrite(t, work, crash), crash < 2*writes)
			left := target.contents()
			for key := range want {
				if left[key] != before[key] && left[key] != want[key] {
					t.Fatalf("crash %d of the %s left %s as %v", crash, operation, key, left[key])
				}
			}

			work.Resume = true
			expectSuccess(t, work)
			expectEqual(t, fmt.Sprint("objects after crash ", crash, " of the ", operation), target.contents(), want)
		}
	}
}

func TestRestoreReportsAnUnreadableObjectThatItKeeps(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	g := startGarage(t)
	source := g.bucket("source")
	source.put("key", string(random(128<<10)))

	s := schedule{Destination: directory(t, ""), garage: source.asSource()}
	expectSuccess(t, s.task(task.Backup, 1))

	restore := s.restoreBucket(1, source)
	restore.Resume = true
	expectSuccess(t, restore)

	for _, file := range must.Get(filepath.Glob(g.DataDir + "/*/*/*")) {
		must.Do(os.WriteFile(file, flip(must.Get(os.ReadFile(file))), 0o600))
	}
	expectFailure(t, restore, task.Differs, "acknowledge the overwrite")
}

func TestCopyFromBeforeAStoppedDeletionIsHeld(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	source := startGarage(t).bucket("source")
	source.put("deleted", "content")
	source.put("rest", "content")
	s := schedule{Destination: directory(t, ""), garage: source.asSource()}
	s.expectVerifiedBackup(t, 1)

	source.remove("deleted")
	s.garage[0].Buckets[0].PartlyDeleted = true
	s.expectVerifiedBackup(t, 2)
	expectEqual(t, "held copies", len(expectSuccess(t, s.pruneAfter(2, 1)).Held), 1)
}

func TestAcknowledgedRestoreReplacesAnUnreadableObject(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	g := startGarage(t)
	source := g.bucket("source")
	source.put("key", string(random(128<<10)))
	s := schedule{Destination: directory(t, ""), garage: source.asSource()}

	want := source.contents()
	expectSuccess(t, s.task(task.Backup, 1))

	files := must.Get(filepath.Glob(g.DataDir + "/*/*/*"))
	expectEqual(t, "blocks", len(files), 2)

	for _, file := range files {
		must.Do(os.WriteFile(file, flip(must.Get(os.ReadFile(file))), 0o600))
	}
	restore := s.restoreBucket(1, source)
	restore.Garage[0].Buckets[0].Overwrite = true

	expectSuccess(t, restore)
	expectEqual(t, "objects", source.contents(), want)

	g.during(func(w http.ResponseWriter, r *http.Request, forward func()) {
		if r.Method == http.MethodGet && r.URL.Path == "/source/key" {
			w.WriteHeader(http.StatusForbidden)
		} else {
			forward()
		}
	}, func() { expectFailure(t, restore, task.Differs, "cannot read it") })
}
