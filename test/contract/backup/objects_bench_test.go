//go:build integration

package backup

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path"
	"slices"
	"strconv"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// BenchmarkRestoreObjects restores 10,000 objects of 1 KiB from a backup in S3. In one case their headers are alike. In
// the other, each object has its own metadata, which costs the comparison one more request.
func BenchmarkRestoreObjects(b *testing.B) {
	b.Run("alike", func(b *testing.B) { benchmarkRestoreObjects(b, func(http.Header, int) {}) })
	b.Run("metadata", func(b *testing.B) {
		benchmarkRestoreObjects(b, func(header http.Header, i int) { header.Set("X-Amz-Meta-Number", strconv.Itoa(i)) })
	})
}

// benchmarkRestoreObjects divides the time of the agent's process by that of the fastest rclone. Each reads the same
// files of the backup, and writes to an empty bucket of its own on the same server.
func benchmarkRestoreObjects(b *testing.B, addHeaders func(header http.Header, i int)) {
	b.Helper()
	objects := scaled(10_000)
	g := startGarage(b)
	direct := func(name string) *bucket {
		created := g.bucket(name)
		created.Endpoint = g.S3
		return created
	}
	source := direct("source")
	backups := direct("backups")
	seedWith(g, source, objects, 1<<10, addHeaders)
	s := schedule{Destination: backups.asDestination(""), garage: source.asSource()}
	expectSuccess(b, s.task(task.Backup, 1))

	var stock []float64
	files := path.Join(backups.name, s.Path, "runs", runName(1), "buckets/main/source/objects")
	for _, transfers := range []int{8, 32, 64} {
		target := direct(fmt.Sprint("rclone-", transfers))
		rclone := exec.CommandContext(b.Context(), os.Getenv("HOLDFAST_RCLONE"), "copy", "--s3-no-check-bucket",
			"--transfers", strconv.Itoa(transfers), "backup:"+files, "target:"+target.name)
		rclone.Env = slices.Concat(backups.asRemote("BACKUP"), target.asRemote("TARGET"), []string{"HOME=" + b.TempDir()})

		took := seconds(func() {
			if out, err := rclone.CombinedOutput(); err != nil {
				b.Fatalf("HOLDFAST_RCLONE: err = %v, want nil; out = %s", err, out)
			}
		})
		expectEqual(b, "objects that rclone has copied", len(target.keys()), objects)
		b.ReportMetric(took, fmt.Sprintf("rclone-%d-s", transfers))
		stock = append(stock, took)
	}

	target := direct("target")
	var peak float64
	ours := seconds(func() { peak = peakMiB(b, s.restoreBucket(1, target)) })
	expectEqual(b, "restored objects", len(target.keys()), objects)

	b.ReportMetric(ours, "restore-s")
	b.ReportMetric(ours/slices.Min(stock), "time/stock")
	b.ReportMetric(peak, "restore-MiB")
}
