//go:build integration

package backup

import (
	"cmp"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/benchutil"
)

// scaled applies HOLDFAST_BENCH_PERCENT, which makes the benchmarks smaller.
func scaled(count int) int {
	return max(count*must(strconv.Atoi(cmp.Or(os.Getenv("HOLDFAST_BENCH_PERCENT"), "100")))/100, 1)
}

// peakMiB runs a task in a process of its own, and returns the peak of its resident memory.
func peakMiB(b *testing.B, t task.Task) float64 {
	b.Helper()
	out, err := command(b, t).CombinedOutput()
	if err != nil {
		b.Fatalf("%s: %v: %s", t.Operation, err, out)
	}
	return must(strconv.ParseFloat(string(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(out)[1]), 64)) / 1024
}

func seconds(action func()) float64 {
	start := time.Now()
	action()
	return time.Since(start).Seconds()
}

// compare times the agent and a stock command that writes to $OUT, and measures the memory of all operations. The last
// round's backup stays in the schedule.
func compare(b *testing.B, s *schedule, rounds int, stock string, env []string, restore func() task.Task) {
	b.Helper()
	var ratios, flushedRatios, speeds []float64
	var peak float64
	for range rounds {
		check(os.RemoveAll(s.Directory))
		out := b.TempDir()
		syscall.Sync()
		theirs := seconds(func() { shell(b, stock, append(env, "OUT="+out)...) })
		flush := seconds(syscall.Sync)
		check(os.RemoveAll(out))
		s.Destination = directory(b, "")
		syscall.Sync()
		ours := seconds(func() { peak = max(peak, peakMiB(b, s.task(task.Backup, 1))) })
		ratios, flushedRatios = append(ratios, ours/theirs), append(flushedRatios, ours/(theirs+flush))
		speeds = append(speeds, float64(succeed(b, s.task(task.Inspect, 1)).Runs[0].Bytes)/(1<<20)/ours)
	}
	b.ReportMetric(benchutil.Median(ratios), "time/stock")
	b.ReportMetric(benchutil.Median(flushedRatios), "time/stock+flush")
	b.ReportMetric(benchutil.Median(speeds), "MiB/s")
	b.ReportMetric(peak, "backup-MiB")
	b.ReportMetric(peakMiB(b, s.task(task.Verify, 1)), "verify-MiB")
	b.ReportMetric(peakMiB(b, restore()), "restore-MiB")
}

// BenchmarkBackupStream backs up 2 GiB of messages of 1 KiB, which compress by half.
func BenchmarkBackupStream(b *testing.B) {
	accounts := startNATS(b, "", 1)
	must(accounts[0].CreateStream(b.Context(), jetstream.StreamConfig{Name: "BIG"}))
	accounts[0].publish(scaled(2<<20), func(int) (string, []byte) {
		return "BIG", append(random(512), make([]byte, 512)...)
	})
	s := &schedule{nats: accounts[0].asSource()}
	compare(b, s, benchutil.Rounds, "nats stream backup BIG $OUT --no-progress", accounts[0].asContext(),
		func() task.Task { return s.restoreStreams(1, accounts[1], "BIG") })
}

// BenchmarkBackupBucket backs up 100,000 objects of 1 KiB, and 64 of 16 MiB.
func BenchmarkBackupBucket(b *testing.B) {
	b.Run("small", func(b *testing.B) { benchmarkBucket(b, scaled(100_000), 1<<10, 1) })
	b.Run("large", func(b *testing.B) { benchmarkBucket(b, scaled(64), 16<<20, benchutil.Rounds) })
}

func benchmarkBucket(b *testing.B, objects, size, rounds int) {
	b.Helper()
	g := startGarage(b)
	source, target := g.bucket("source"), g.bucket("target")
	var writers errgroup.Group
	writers.SetLimit(8)
	for i := range objects {
		writers.Go(func() error {
			source.put(fmt.Sprintf("%03d/object-%d", i%100, i), string(random(size)))
			return nil
		})
	}
	check(writers.Wait())
	source.Endpoint, target.Endpoint = g.S3, g.S3
	s := &schedule{garage: source.asSource()}
	compare(b, s, rounds, "rclone copy source:source $OUT", source.asRemote("SOURCE"),
		func() task.Task { return s.restoreBucket(1, target) })

	s.garage[0].S3.Endpoint = g.proxy
	b.ReportMetric(float64(g.count(http.MethodGet, "/source/", func() {
		b.ReportMetric(peakMiB(b, s.task(task.Backup, 2)), "unchanged-MiB")
	})), "unchanged-downloads")
	peakMiB(b, s.task(task.Verify, 2))
	b.ReportMetric(peakMiB(b, s.keepLast(1)), "prune-MiB")
}
