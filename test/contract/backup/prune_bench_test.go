//go:build integration

package backup

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

func generatedObject(i int) task.Object {
	return task.Object{Key: fmt.Sprintf("object-%09d", i), Run: runName(1)}
}

// generateRun writes a verified copy of one bucket, whose index has that many objects of the first run.
func generateRun(b *testing.B, s schedule, run, objects int) repository.Item {
	b.Helper()
	ctx := b.Context()
	repo := must.Get(repository.Open(ctx, s.Destination, b.TempDir()))
	draft := must.Get(repo.Begin(ctx, s.task(task.Backup, run), nil))
	name := task.Item{Kind: task.Bucket, Source: "main", Name: "source", Run: runName(run)}
	index := must.Get(draft.NewIndex())
	defer index.Close()
	for i := range objects {
		must.Do(index.Add(generatedObject(i)))
	}

	item := must.Get(index.Upload(ctx, repository.Item{Summary: repository.Summary{Item: name}}))
	must.Do(draft.Commit(ctx, item))
	must.Do(draft.AddNote(ctx, draft.Entry(item), repository.Verified, repository.Rotation{}))
	must.Do(draft.End(ctx, nil))
	return item
}

// BenchmarkPruneIndex prunes a run from which the next one inherits ten million objects. One in a thousand has its
// file, and as many files are no longer needed.
func BenchmarkPruneIndex(b *testing.B) {
	const stride = 1000
	objects := scaled(10_000_000)
	s := schedule{Destination: directory(b, "")}
	generateRun(b, s, 1, 0)
	item := generateRun(b, s, 2, objects)
	fileOf := func(i int) string { return filepath.Join(s.Directory, s.Path, item.ObjectPath(generatedObject(i))) }
	for i := 0; i < 2*objects; i += stride {
		createEmpty(fileOf(i))
	}

	b.ReportMetric(peakMiB(b, s.keepLast(1)), "prune-MiB")

	for i := 0; i < 2*objects; i += stride {
		_, err := os.Stat(fileOf(i))
		expectEqual(b, "whether "+fileOf(i)+" exists", err == nil, i < objects)
	}
}

func createEmpty(file string) {
	must.Do(os.MkdirAll(filepath.Dir(file), 0o700))
	must.Do(os.WriteFile(file, nil, 0o600))
}
