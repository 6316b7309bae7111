//go:build integration

package backup

import (
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func copyTask(from, to *bucket) task.Task {
	return task.Task{
		Operation: task.Copy, Destination: from.asDestination(""), Copy: task.CopyOptions{Free: 1 << 40},
		Garage: []task.Garage{{Source: "main", S3: to.S3, Buckets: []task.Target{{As: to.name}}}},
	}
}

// acknowledged returns the task with consent to what it asks for.
func acknowledged(t *testing.T, work task.Task, question string) task.Task {
	t.Helper()
	shown := expectFailure(t, work, task.WouldOverwrite, question).Comparison
	work.Copy.Until = shown.LastWrite
	work.Copy.Extra = shown.Extra
	return work
}

func TestCopyFromAnotherService(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	onOtherServices(t, expectExactCopy)
}

func expectExactCopy(t *testing.T, service *garage) {
	t.Helper()
	g := startGarage(t)
	source := service.lockedBucket("source")
	target := g.bucket("target")
	for _, key := range []string{"a/b", "a.txt", "a b/é+%41", "z"} {
		source.put(key, key)
	}
	source.put("empty", "")
	source.putWith(s3.PutObjectInput{
		Key: new("page"), Body: strings.NewReader("1"), ContentType: new("text/html"), CacheControl: new("no-cache"),
		Metadata: map[string]string{"author": "ada"},
	})

	work := copyTask(source, target)
	service.during(func(_ http.ResponseWriter, r *http.Request, forward func()) {
		forward()
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			t.Errorf("%s at the source", r.Method)
		}
	}, func() {
		notKept := expectSuccess(t, work).Comparison.NotKept
		expectEqual(t, notKept, strings.HasPrefix(notKept, "earlier versions; object locks; any ACLs"), true)
	})

	expectEqual(t, "objects", target.contents(), source.contents())

	downloads := func(work task.Task) int {
		return service.count(http.MethodGet, "/source/", func() { expectSuccess(t, work) })
	}
	source.put("large", string(random(9<<20)))
	expectEqual(t, "downloads of a new object", downloads(work), 1)
	expectEqual(t, "downloads without a change", downloads(work), 0)

	source.put("large", string(random(9<<20)))
	expectSuccess(t, acknowledged(t, work, "overwrites 1 objects"))
	expectEqual(t, "content", abridge(target.get("large")), abridge(source.get("large")))

	work.Copy.CompareContent = true
	expectEqual(t, "downloads to compare the content", downloads(work), 7)
}

func TestCopyNeedsRoomAndConsent(t *testing.T) {
	t.Parallel()
	g := startGarage(t)
	source := g.bucket("source")
	target := g.bucket("target")
	source.put("new", "12345")
	source.put("changed", "new")
	target.put("changed", "old")
	source.put("retyped", "1")
	target.putWith(s3.PutObjectInput{Key: new("retyped"), Body: strings.NewReader("1")})
	target.put("extra", "1")
	work := copyTask(source, target)
	before := target.contents()

	for message, options := range map[string]task.CopyOptions{
		"4 objects": {MaxObjects: new(int64(3))}, "10 bytes": {MaxSize: new(int64(9))}, "writes 9": {Free: 8},
	} {
		work.Copy = options
		expectFailure(t, work, task.NoRoom, message)
	}

	work.Copy = task.CopyOptions{MaxObjects: new(int64(4)), MaxSize: new(int64(10)), Free: 9, DryRun: true}
	c := expectSuccess(t, work).Comparison
	expectEqual(t, "comparison", []int64{c.Same, c.Missing, c.Changed, c.Extra}, []int64{0, 1, 2, 1})

	work = copyTask(source, target)
	agreed := acknowledged(t, work, "and deletes 0")
	expectEqual(t, "objects before the consent", target.contents(), before)
	expectFailure(t, agreed, task.Differs, "0 changed, 0 unreadable and 1 only in the target")

	work.Copy.DeleteExtra = true
	agreed = acknowledged(t, work, "and deletes 1")
	source.remove("new")
	source.remove("retyped")
	agreed = acknowledged(t, agreed, "and deletes 3")
	<-time.After(time.Until(agreed.Copy.Until.Add(time.Second))) // objects have their times in seconds

	target.put("changed", "by a client")
	expectSuccess(t, acknowledged(t, agreed, "1 of them with older ones"))
	expectEqual(t, "objects", target.contents(), source.contents())
}

func TestCopyListsTheTargetAgainOnlyForItsOwnObjects(t *testing.T) {
	t.Parallel()
	g := startGarage(t)
	source := g.bucket("source")
	target := g.bucket("target")
	for _, key := range []string{"b", "d"} {
		source.put(key, key)
		target.put(key, key)
	}
	work := copyTask(source, target)
	work.Copy.DryRun = true

	var listings atomic.Int64
	g.during(func(_ http.ResponseWriter, r *http.Request, forward func()) {
		if strings.HasPrefix(r.URL.Path, "/target") && r.URL.Query().Has("list-type") {
			listings.Add(1)
		}
		forward()
	}, func() { expectEqual(t, "equal", expectSuccess(t, work).Comparison.IsEqual(), true) })
	expectEqual(t, "listings of the target", listings.Load(), 1)

	for _, key := range []string{"a", "c", "e"} {
		target.put(key, key)
		expectEqual(t, "extra objects with "+key, expectSuccess(t, work).Comparison.Extra, 1)
		target.remove(key)
	}
}

func TestCopyGoesOnAroundFailuresAndClients(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	g := startGarage(t)
	source := g.bucket("source")
	target := g.bucket("target")
	for _, key := range []string{"denied", "plain", "raced"} {
		source.put(key, "source")
	}
	target.put("denied", "stays")
	work := copyTask(source, target)
	work.Copy.DeleteExtra = true

	var once sync.Once
	g.during(func(w http.ResponseWriter, r *http.Request, forward func()) {
		if r.Method == http.MethodGet && r.URL.Path == "/source/raced" {
			once.Do(func() { target.put("raced", "client") })
		}
		if r.URL.Path == "/source/denied" {
			w.WriteHeader(http.StatusForbidden)
		} else {
			forward()
		}
	}, func() { expectFailure(t, work, task.Differs, `["denied" "raced"]`) })

	for key, want := range map[string]string{"denied": "stays", "plain": "source", "raced": "client"} {
		expectEqual(t, key, string(target.get(key)), want)
	}
}

func TestKilledCopyContinues(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	g := startGarage(t)
	source := g.bucket("source")
	target := g.bucket("target")
	const objects = 200
	for i := range objects {
		source.put("objects/"+runName(i), "content")
	}
	work := copyTask(source, target)
	g.interrupt(t, work, objects/2, syscall.SIGKILL)
	left := objects - len(target.keys())

	downloads := g.count(http.MethodGet, "/source/", func() { expectSuccess(t, work) })
	expectEqual(t, "only the rest was copied", 0 < downloads && downloads <= left && left < objects, true)
	expectEqual(t, "objects", target.contents(), source.contents())
}

// If rclone ever passes this comparison, the agent can use it for buckets.
func TestCopyKeepsWhatRcloneLoses(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	g := startGarage(t)
	source := g.bucket("source")
	ours := g.bucket("ours")
	theirs := g.bucket("theirs")
	source.putUnusual()
	source.put("marker/", "")

	want := source.contents()
	expectSuccess(t, copyTask(source, ours))
	expectEqual(t, "objects", ours.contents(), want)

	t.Log(shell(t, "rclone copy from:source to:theirs --metadata --fast-list --s3-no-check-bucket --retries=1 "+
		"--low-level-retries=1 --s3-list-url-encode=true --s3-encoding=None || echo failed",
		append(source.asRemote("FROM"), theirs.asRemote("TO")...)...))
	got := theirs.contents()
	for key, object := range want {
		if got[key].Content != object.Content {
			t.Logf("rclone has also lost %q", key)
		}
	}

	expectEqual(t, "a plain key", got["a-b"].Content, want["a-b"].Content)
	expectEqual(t, "its metadata is unchanged", got["a-b"] == want["a-b"], false)
	expectEqual(t, "an empty key that ends in a slash", got["marker/"], object{})
}
