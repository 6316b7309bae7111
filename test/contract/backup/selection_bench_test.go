//go:build integration

package backup

import (
	"crypto/md5" //nolint:gosec // S3 defines this checksum
	"crypto/sha256"
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/benchutil"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// selectedObjects is the number of objects that BenchmarkRestoreSelection restores.
const selectedObjects = 10

// BenchmarkRestoreSelection restores ten objects from an encrypted backup in S3 of 100,000 objects, and from one of
// 1,000. It times the processes of both Jobs, without the start of their Pods. The last key is selected, so each Job
// scans the whole index.
func BenchmarkRestoreSelection(b *testing.B) {
	g := startGarage(b)
	g.proxy = g.S3
	target := g.bucket("target")
	var peak float64
	prepare := func(name string, objects int) (restore func() float64) {
		s := schedule{Destination: g.bucket(name).asDestination("secret")}
		keys := generateSparseRun(b, s, objects)
		return func() float64 {
			took := seconds(func() {
				peak = max(peak, peakMiB(b, s.inspectFor(0, exactKeys(keys...))))
				peak = max(peak, peakMiB(b, s.restoreMissing(1, target, exactKeys(keys...))))
			})
			expectEqual(b, "restored keys", target.keys(), keys)
			for _, key := range keys {
				target.remove(key)
			}
			return took
		}
	}
	fromSmall := prepare("small", 1000)
	fromLarge := prepare("large", 100_000)

	var small, large []float64
	for range benchutil.Rounds {
		small = append(small, fromSmall())
		large = append(large, fromLarge())
	}

	b.ReportMetric(benchutil.Median(small), "small-s")
	b.ReportMetric(benchutil.Median(large), "large-s")
	b.ReportMetric(benchutil.Median(large)/benchutil.Median(small), "large/small")
	b.ReportMetric(peak, "restore-MiB")
}

// generateSparseRun writes a verified run whose index has that many objects, and returns evenly spread keys. Only those
// have a file, so a restore that reads any other object fails.
func generateSparseRun(b *testing.B, s schedule, objects int) (keys []string) {
	b.Helper()
	ctx := b.Context()
	repo := must.Get(repository.Open(ctx, s.Destination, b.TempDir()))
	draft := must.Get(repo.Begin(ctx, s.task(task.Backup, 1), nil))
	name := task.Item{Kind: task.Bucket, Source: "main", Name: "source", Run: runName(1)}
	item := repository.Item{Summary: repository.Summary{Item: name}}
	index := must.Get(draft.NewIndex())
	defer index.Close()

	for i := 1; i <= objects; i++ {
		content := random(1 << 10)
		object := task.Object{
			Key: fmt.Sprintf("customers/%09d/contract.pdf", i), Run: runName(1), Modified: time.Now().UTC(),
			Digest:  task.Digest{Size: int64(len(content)), SHA256: fmt.Sprintf("%x", sha256.Sum256(content))},
			ETag:    fmt.Sprintf(`"%x"`, md5.Sum(content)), //nolint:gosec // see the import
			Headers: map[string]string{"content-type": "application/pdf"},
		}
		if i%(objects/selectedObjects) == 0 {
			must.Get(draft.PutBytes(ctx, item.ObjectPath(object), content))
			keys = append(keys, object.Key)
		}
		must.Do(index.Add(object))
	}

	item = must.Get(index.Upload(ctx, item))
	must.Do(draft.Commit(ctx, item))
	must.Do(draft.AddNote(ctx, draft.Entry(item), repository.Verified, repository.Rotation{}))
	must.Do(draft.End(ctx, nil))
	return keys
}
