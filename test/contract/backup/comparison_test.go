//go:build integration

package backup

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// backUpTwo backs up the objects "first" and "second", and returns their bucket, an empty one, and its restore.
func backUpTwo(t *testing.T, g *garage) (source, target *bucket, restore task.Task) {
	t.Helper()
	source = g.bucket("source")
	target = g.bucket("target")
	source.put("first", "content")
	source.put("second", "content")
	s := schedule{Destination: directory(t, ""), garage: source.asSource()}
	expectSuccess(t, s.task(task.Backup, 1))
	return source, target, s.restoreBucket(1, target)
}

// beforeReadBack calls interlude before the first listing of the target that follows an upload.
func (g *garage) beforeReadBack(interlude, action func()) {
	var hasUploaded atomic.Bool
	once := sync.OnceFunc(interlude)
	g.during(func(_ http.ResponseWriter, r *http.Request, forward func()) {
		if r.Method == http.MethodPut {
			hasUploaded.Store(true)
		}
		if r.URL.Query().Has("list-type") && hasUploaded.Load() {
			once()
		}
		forward()
	}, action)
}

func (b *bucket) putAsHTML(key, content string) {
	b.putWith(s3.PutObjectInput{Key: &key, Body: strings.NewReader(content), ContentType: new("text/html")})
}

func TestRestoreUploadsAnObjectAgainThatTheTargetLacks(t *testing.T) {
	t.Parallel()
	g := startGarage(t)
	source, target, restore := backUpTwo(t, g)

	g.beforeReadBack(func() { target.remove("second") }, func() {
		expectEqual(t, "found", *expectSuccess(t, restore).Items[0].Found, 2)
	})

	expectEqual(t, "objects", target.contents(), source.contents())
}

func TestRestoreNamesAnObjectWithOtherContentOfTheSameSize(t *testing.T) {
	t.Parallel()
	g := startGarage(t)
	_, target, restore := backUpTwo(t, g)

	g.beforeReadBack(func() { target.put("second", "CONTENT") }, func() {
		result := expectFailure(t, restore, task.Differs, `["second"]: the target has other content`)
		expectEqual(t, "found", *result.Items[0].Found, 1)
	})

	expectFailure(t, restore, task.WouldOverwrite, "target")
	expectEqual(t, "the newer content", string(target.get("second")), "CONTENT")
}

// The proxy answers the upload with the status 200 in each case. The restore fails after 20 seconds of retries.
func TestRestoreNamesAnUploadThatTheTargetDidNotStore(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	for name, c := range map[string]struct {
		replaces bool
		store    func(target *bucket)
		want     string
	}{
		"dropped":     {store: func(*bucket) {}, want: "does not have it"},
		"not written": {replaces: true, store: func(*bucket) {}, want: "has other content"},
		"retyped":     {store: func(target *bucket) { target.putAsHTML("key", "content") }, want: "has other headers"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := startGarage(t)
			source := g.bucket("source")
			target := g.bucket("target")
			source.put("key", "content")
			s := schedule{Destination: directory(t, ""), garage: source.asSource()}
			expectSuccess(t, s.task(task.Backup, 1))
			restore := s.restoreBucket(1, target)
			if c.replaces {
				target.put("key", "CONTENT")
				restore.Garage[0].Buckets[0].Overwrite = true
			}

			g.during(func(_ http.ResponseWriter, r *http.Request, forward func()) {
				if r.Method == http.MethodPut {
					c.store(target)
				} else {
					forward()
				}
			}, func() { expectFailure(t, restore, task.Differs, `["key"]: the target `+c.want) })
		})
	}
}

func TestRestoreAsksUnlessTheBucketHasOnlyObjectsOfTheCopy(t *testing.T) {
	t.Parallel()
	source, target, restore := backUpTwo(t, startGarage(t))

	for name, write := range map[string]func(){
		"another key":   func() { target.put("extra", "content") },
		"other content": func() { target.put("first", "CONTENT") },
		"other headers": func() { target.putAsHTML("first", "content") },
	} {
		target.put("first", "content")
		write()
		before := target.contents()
		expectFailure(t, restore, task.WouldOverwrite, "target")
		expectEqual(t, name+": objects", target.contents(), before)
		target.remove("extra")
	}

	target.put("first", "content")
	expectSuccess(t, restore)
	expectEqual(t, "objects", target.contents(), source.contents())
}

// removeContentType makes the SDK behave like the many clients that send no content type by default.
func removeContentType(stack *middleware.Stack) error {
	return stack.Build.Add(middleware.BuildMiddlewareFunc("RemoveContentType", func(
		ctx context.Context, in middleware.BuildInput, next middleware.BuildHandler,
	) (middleware.BuildOutput, middleware.Metadata, error) {
		in.Request.(*smithyhttp.Request).Header.Del("Content-Type")
		return next.HandleBuild(ctx, in)
	}), middleware.After)
}

func TestRestoreAndCopyAddNoContentType(t *testing.T) {
	t.Parallel()
	g := startGarage(t)
	g.proxy = g.S3 // the proxy would add a content type to its replies
	source := g.bucket("source")
	must.Get(source.client.PutObject(context.Background(), &s3.PutObjectInput{
		Bucket: &source.name, Key: new("untyped"), Body: strings.NewReader("content"),
		Metadata: map[string]string{"empty": "", "under_score": "é"},
	}, s3.WithAPIOptions(removeContentType)))
	s := schedule{Destination: directory(t, ""), garage: source.asSource()}
	expectSuccess(t, s.task(task.Backup, 1))
	restored := g.bucket("restored")
	copied := g.bucket("copied")

	expectSuccess(t, s.restoreBucket(1, restored))
	expectSuccess(t, copyTask(source, copied))

	want := map[string]object{"untyped": {Content: "content", Headers: "map[empty: under_score:é]"}}
	expectEqual(t, "source", source.contents(), want)
	expectEqual(t, "restored objects", restored.contents(), want)
	expectEqual(t, "copied objects", copied.contents(), want)
}

func TestComparisonOfAlikeObjectsNeedsNoRequestForEach(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	const objects, firstUploads = 200, 32
	g := startGarage(t)
	source := g.bucket("source")
	seed(g, source, objects, 10)
	s := schedule{Destination: directory(t, ""), garage: source.asSource()}
	expectSuccess(t, s.task(task.Backup, 1))
	restore := s.restoreBucket(1, g.bucket("target"))

	var mutex sync.Mutex
	requests := map[string]int{}
	g.during(func(_ http.ResponseWriter, r *http.Request, forward func()) {
		mutex.Lock()
		requests[r.Method]++
		mutex.Unlock()
		forward()
	}, func() { expectSuccess(t, restore) })

	t.Log("requests:", requests)
	expectEqual(t, "uploads", requests[http.MethodPut], objects)
	expectEqual(t, "listings", requests[http.MethodGet], 3)
	if got, limit := requests[http.MethodHead], objects+firstUploads; got > limit {
		t.Errorf("HEAD requests = %d, want at most %d", got, limit)
	}
}
