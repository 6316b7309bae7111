//go:build integration

package backup

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// putMultipart writes an object whose ETag is not the MD5 of its content.
func (b *bucket) putMultipart(key string, content []byte) {
	ctx := context.Background()
	id := must(b.client.CreateMultipartUpload(ctx, &s3.CreateMultipartUploadInput{
		Bucket: &b.name, Key: &key, ContentType: new("video/mp4"), Metadata: map[string]string{"camera": "one"},
	})).UploadId
	part := must(b.client.UploadPart(ctx, &s3.UploadPartInput{
		Bucket: &b.name, Key: &key, UploadId: id, PartNumber: new(int32(1)), Body: bytes.NewReader(content),
	}))
	must(b.client.CompleteMultipartUpload(ctx, &s3.CompleteMultipartUploadInput{
		Bucket: &b.name, Key: &key, UploadId: id, MultipartUpload: &types.CompletedMultipartUpload{
			Parts: []types.CompletedPart{{ETag: part.ETag, PartNumber: new(int32(1))}},
		},
	}))
}

func TestEveryKeyAndHeaderIsRestored(t *testing.T) {
	t.Parallel()
	g := startGarage(t)
	source := g.bucket("source")
	for _, key := range []string{
		"a", "a-b", "a/b", "a/b/c", "folder/", "/leading", "two//slashes", "../../../escape", "dot/./dot", "new\nline",
		"plus+ space%20?#&", " é／␀‛ ", `back\slash`, strings.Repeat("long", 70), strings.Repeat("d/", 200) + "eep",
		"x-v2001-02-03-040506-123.txt", "link.rclonelink",
	} {
		source.put(key, "content of "+key)
	}
	source.put("empty", "")
	source.putWith(s3.PutObjectInput{
		Key: new("page"), Body: strings.NewReader("not really gzip"), ContentType: new("text/html"),
		ContentEncoding: new("gzip"), CacheControl: new("max-age=60"), Metadata: map[string]string{"mtime": "1", "a": "b"},
	})
	source.putMultipart("large", random(tier.Scale(100_000, 9<<20))) // the latter is restored in parts
	want := source.contents()
	destinations := map[string]task.Destination{
		"volume": directory(t, ""), "encrypted-bucket": g.bucket("encrypted").asDestination("secret"),
	}
	if tier.Full() {
		destinations["encrypted-volume"] = directory(t, "secret")
		destinations["bucket"] = g.bucket("plain").asDestination("")
	}
	for name, destination := range destinations {
		s, target := schedule{Destination: destination, garage: source.asSource()}, g.bucket("from-"+name)
		s.backUpAndVerify(t, 1)
		equal(t, "settings", string(succeed(t, s.task(task.Inspect, 0)).Items[0].Settings), `{"a":1}`)
		succeed(t, s.restoreBucket(1, target))
		equal(t, "objects from "+name, target.contents(), want)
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
	downloads := func(run int) int { return g.count(http.MethodGet, "/source/", func() { s.backUpAndVerify(t, run) }) }
	equal(t, "downloads of the first run", downloads(1), 5)
	equal(t, "downloads without a change", downloads(2), 0)
	before := source.contents()

	source.put("added", "two")
	source.put("changed", "two")
	source.putMultipart("multipart", []byte("two"))
	source.putWith(s3.PutObjectInput{Key: new("retyped"), Body: strings.NewReader("one"), ContentType: new("text/html")})
	source.remove("deleted")
	equal(t, "downloads after changes of the same size", downloads(3), 4)

	prune := s.task(task.Prune, 0)
	prune.Retention.KeepLast = 2
	equal(t, "pruned runs", succeed(t, prune).Removed, []string{runName(1)})
	for run, want := range map[int]map[string]object{2: before, 3: source.contents()} {
		target := g.bucket(fmt.Sprint("run", run))
		succeed(t, s.restoreBucket(run, target))
		equal(t, "objects", target.contents(), want)
	}
	fail(t, s.task(task.Inspect, 1), task.RunNotFound, runName(1))
}

func TestBucketRestoreResumesAndOverwritesOnlyWithAcknowledgement(t *testing.T) {
	t.Parallel()
	g := startGarage(t)
	source, target := g.bucket("source"), g.bucket("target")
	source.putMultipart("0", []byte("one"))
	for i := range 19 {
		source.put(fmt.Sprint(i+1), "one")
	}
	s := schedule{Destination: directory(t, ""), garage: source.asSource()}
	succeed(t, s.task(task.Backup, 1))

	restore := s.restoreBucket(1, target)
	var uploads atomic.Int64
	g.during(func(w http.ResponseWriter, r *http.Request, forward func()) {
		if r.Method == http.MethodPut && uploads.Add(1) > 12 {
			w.WriteHeader(http.StatusForbidden)
		} else {
			forward()
		}
	}, func() { fail(t, restore, task.SourceFailed, "403") })
	fail(t, restore, task.WouldOverwrite, "target")
	restore.Resume = true
	succeed(t, restore)
	equal(t, "objects", target.contents(), source.contents())
	equal(t, "uploads of another attempt", g.count(http.MethodPut, "/target/", func() { succeed(t, restore) }), 0)

	target.put("5", "two")
	target.put("extra", "two")
	target.remove("1")
	newer := target.contents()
	equal(t, "conflicting objects", fail(t, restore, task.WouldOverwrite, "target").Conflicts[0].Entries, 20)
	equal(t, "objects after a blocked restore", target.contents(), newer)
	restore.Garage[0].Buckets[0].Overwrite = true
	repair := damage(t, s, 1, "buckets/main/source/objects/5", flip)
	fail(t, restore, task.Corrupt, "SHA-256")
	equal(t, "the object after a restore from a corrupt file", target.contents()["5"], newer["5"])
	repair()
	succeed(t, restore)
	want := source.contents()
	want["extra"] = newer["extra"]
	equal(t, "objects", target.contents(), want)
}

func TestObjectWrittenDuringARestoreIsKept(t *testing.T) {
	t.Parallel()
	g := startGarage(t)
	source, target := g.bucket("source"), g.bucket("target")
	source.put("key", "old")
	s := schedule{Destination: g.bucket("backups").asDestination(""), garage: source.asSource()}
	succeed(t, s.task(task.Backup, 1))
	g.at(http.MethodGet, "/objects/key", func() { target.put("key", "new") }, func() {
		result := fail(t, s.restoreBucket(1, target), task.WouldOverwrite, "target")
		equal(t, "conflicts", len(result.Conflicts), 1)
		equal(t, "the next Job resumes", result.Begun, true)
	})
	equal(t, "content", string(target.get("key")), "new")
}
