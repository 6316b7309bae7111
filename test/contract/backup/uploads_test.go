//go:build integration

package backup

import (
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// beginUpload sends the only part of an upload in parts, and returns the function that completes it.
func (b *bucket) beginUpload(t *testing.T, key, content string) (complete func()) {
	t.Helper()
	id := must.Get(b.client.CreateMultipartUpload(t.Context(),
		&s3.CreateMultipartUploadInput{Bucket: &b.name, Key: &key})).UploadId
	part := must.Get(b.client.UploadPart(t.Context(), &s3.UploadPartInput{
		Bucket: &b.name, Key: &key, UploadId: id, PartNumber: new(int32(1)), Body: strings.NewReader(content),
	}))
	return func() {
		must.Get(b.client.CompleteMultipartUpload(t.Context(), &s3.CompleteMultipartUploadInput{
			Bucket: &b.name, Key: &key, UploadId: id,
			MultipartUpload: &types.CompletedMultipartUpload{
				Parts: []types.CompletedPart{{PartNumber: new(int32(1)), ETag: part.ETag}},
			},
		}))
	}
}

func TestOnlyMissingLeavesAKeyWithAnUploadInPartsAlone(t *testing.T) {
	t.Parallel()
	const early, late = "before the restore + é", "late"
	g := startGarage(t)
	s, source := backUpKeys(t, g, g.bucket("backups").asDestination(""), early, late, "before")
	for _, key := range source.keys() {
		source.remove(key)
	}
	completeEarly := source.beginUpload(t, early, "newer")

	result := expectFailure(t, s.restoreMissing(1, source, prefixes("before")), task.Differs, "a client is uploading")
	var completeLate func()
	g.at(http.MethodGet, "/objects/"+late, func() { completeLate = source.beginUpload(t, late, "newer") }, func() {
		expectFailure(t, s.restoreMissing(1, source, exactKeys(late)), task.Differs, "a client is uploading")
	})
	completeEarly()
	completeLate()

	expectEqual(t, "named key", result.FailedObjects[0].Key, early)
	for key, want := range map[string]string{early: "newer", late: "newer", "before": "before"} {
		expectEqual(t, key, string(source.get(key)), want)
	}
}

// If this fails, a restore can leave the check for a missing key to Garage.
func TestGarageIgnoresTheConditionOfAWrite(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	b := startGarage(t).bucket("source")
	b.put("key", "first")

	must.Get(b.client.PutObject(t.Context(), &s3.PutObjectInput{
		Bucket: &b.name, Key: new("key"), Body: strings.NewReader("second"), IfNoneMatch: new("*"),
	}))

	expectEqual(t, "content", string(b.get("key")), "second")
}

func TestOnlyMissingIgnoresTheUploadThatAnEarlierJobHasLeft(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	g := startGarage(t)
	source := g.bucket("source")
	source.put("video", string(random(9<<20)))
	s := schedule{Destination: directory(t, ""), garage: source.asSource()}
	s.expectVerifiedBackup(t, 1)
	want := source.contents()
	source.remove("video")
	restore := s.restoreMissing(1, source, exactKeys("video"))
	g.during(func(w http.ResponseWriter, r *http.Request, forward func()) {
		if r.Method == http.MethodDelete || r.URL.Query().Get("partNumber") == "2" {
			w.WriteHeader(http.StatusForbidden)
		} else {
			forward()
		}
	}, func() { expectFailure(t, restore, task.SourceFailed, "403") })
	left := must.Get(source.client.ListMultipartUploads(t.Context(), &s3.ListMultipartUploadsInput{Bucket: &source.name}))
	expectEqual(t, "unfinished uploads", len(left.Uploads), 1)

	expectSuccess(t, restore)

	expectEqual(t, "objects", source.contents(), want)
}

func TestOnlyMissingWritesOnlyInspectedKeysDuringPlainUploads(t *testing.T) {
	t.Parallel()
	g := startGarage(t)
	s, source := backUpKeys(t, g, directory(t, ""), "a", "b", "c", "d", "e")
	for _, key := range []string{"a", "b", "c", "e"} {
		source.remove(key)
	}
	restore := s.restoreMissing(1, source, task.ObjectSelection{})
	restore.Garage[0].Buckets[0].Uploads = &task.Uploads{Bucket: "main/source", Until: "b", Running: []string{"a"}}

	result := attempt(t, restore)

	expectEqual(t, "keys", source.keys(), []string{"b", "d"})
	expectEqual(t, "named key", result.FailedObjects[0].Key, "a")
	expectEqual(t, "state", result.Uploads, []task.Uploads{
		{Bucket: "main/source", Until: "b", Running: []string{"a"}, HasDeferred: true, Next: []string{"c", "e"}},
	})
}
