//go:build integration

package backup

import (
	"net/http"
	"os"
	"os/exec"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// A distantGarage delays each request by 40 ms, and counts it.
type distantGarage struct {
	*garage
	requests atomic.Int64
}

func startDistantGarage(b *testing.B) *distantGarage {
	b.Helper()
	const distance = 40 * time.Millisecond
	g := &distantGarage{garage: startGarageWith(b, map[string]any{"lmdb_map_size": 16 << 30})}
	g.intercept.Store(new(func(_ http.ResponseWriter, _ *http.Request, forward func()) {
		g.requests.Add(1)
		<-time.After(distance)
		forward()
	}))
	return g
}

// measure reports the time of an action and its distant requests, and returns the time.
func (g *distantGarage) measure(b *testing.B, name string, action func()) float64 {
	b.Helper()
	g.requests.Store(0)
	took := seconds(action)
	b.ReportMetric(took, name+"-s")
	b.ReportMetric(float64(g.requests.Load()), name+"-requests")
	return took
}

// rclone runs the stock program with the remotes "from" and "to".
func rclone(b *testing.B, from, to *bucket, args ...string) {
	b.Helper()
	args = append(args, "from:"+from.name, "to:"+to.name, "--s3-no-check-bucket", "--fast-list", "--transfers=64",
		"--checkers=64")
	cmd := exec.CommandContext(b.Context(), os.Getenv("HOLDFAST_RCLONE"), args...)
	cmd.Env = slices.Concat(from.asRemote("FROM"), to.asRemote("TO"), []string{"HOME=" + b.TempDir()})
	if out, err := cmd.CombinedOutput(); err != nil {
		b.Fatalf("HOLDFAST_RCLONE: err = %v, want nil; out = %s", err, out)
	}
}

// BenchmarkBackupDistantObjects backs up and verifies 20,000 objects of 1 KiB at a destination that is 40 ms away.
func BenchmarkBackupDistantObjects(b *testing.B) {
	g := startDistantGarage(b)
	source := g.bucket("source").at(g.S3)
	seed(g.garage, source, scaled(20_000), 1<<10)
	copied := g.bucket("copied")
	s := schedule{Destination: g.bucket("backups").asDestination(""), garage: source.asSource()}

	stock := g.measure(b, "rclone", func() {
		rclone(b, source, copied, "copy")
		rclone(b, source, copied, "check", "--download")
	})
	ours := g.measure(b, "backup", func() {
		b.ReportMetric(peakMiB(b, s.task(task.Backup, 1)), "backup-MiB")
		b.ReportMetric(peakMiB(b, s.task(task.Verify, 1)), "verify-MiB")
	})
	b.ReportMetric(ours/stock, "time/stock")
}

// BenchmarkRepeatedCopy repeats the copy of 20,000 unchanged objects from a source that is 40 ms away.
func BenchmarkRepeatedCopy(b *testing.B) {
	g := startDistantGarage(b)
	source := g.bucket("source")
	target := g.bucket("target").at(g.S3)
	seed(g.garage, source, scaled(20_000), 1<<10)
	work := copyTask(source, target)
	work.Copy.Baseline = expectSuccess(b, work).Baseline

	stock := g.measure(b, "rclone", func() { rclone(b, source, target, "check") })
	ours := g.measure(b, "copy", func() { b.ReportMetric(peakMiB(b, work), "copy-MiB") })
	b.ReportMetric(ours/stock, "time/stock")
}
