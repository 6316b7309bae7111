//go:build integration

package backup

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/benchutil"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// scaled applies HOLDFAST_BENCH_PERCENT, which makes the benchmarks smaller.
func scaled(count int) int {
	return max(count*must.Get(strconv.Atoi(cmp.Or(os.Getenv("HOLDFAST_BENCH_PERCENT"), "100")))/100, 1)
}

// peakMiB runs a task in a process of its own, and returns the peak of its resident memory.
func peakMiB(b *testing.B, t task.Task) float64 {
	b.Helper()
	start := time.Now()
	out, err := command(b, t).CombinedOutput()
	b.Logf("%s took %s", t.Operation, time.Since(start).Round(time.Millisecond))
	if err != nil {
		b.Fatalf("%s: err = %v, want nil; out = %s", t.Operation, err, out)
	}
	return must.Get(strconv.ParseFloat(string(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(out)[1]), 64)) / 1024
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
		must.Do(os.RemoveAll(s.Directory))
		out := b.TempDir()
		syscall.Sync()
		theirs := seconds(func() { shell(b, stock, append(env, "OUT="+out)...) })
		flush := seconds(syscall.Sync)
		must.Do(os.RemoveAll(out))
		s.Destination = directory(b, "")
		syscall.Sync()
		ours := seconds(func() { peak = max(peak, peakMiB(b, s.task(task.Backup, 1))) })
		ratios = append(ratios, ours/theirs)
		flushedRatios = append(flushedRatios, ours/(theirs+flush))
		speeds = append(speeds, float64(expectSuccess(b, s.task(task.Inspect, 1)).Runs[0].Bytes)/(1<<20)/ours)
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
	must.Get(accounts[0].CreateStream(b.Context(), jetstream.StreamConfig{Name: "BIG"}))

	messages := scaled(2 << 20)
	data := make([]byte, 1<<10)
	for left := messages - 1; left >= 0; left-- {
		rand.Read(data[:512])
		if left%4096 == 0 { // one acknowledgement is enough to pace the others
			must.Get(accounts[0].Publish(b.Context(), "BIG", data))
		} else {
			must.Do(accounts[0].Conn().Publish("BIG", data))
		}
	}

	expectEqual(b, "messages", int(accounts[0].info("BIG").State.Msgs), messages)
	s := &schedule{nats: accounts[0].asSource()}
	compare(b, s, benchutil.Rounds, "nats stream backup BIG $OUT --no-progress", accounts[0].asContext(),
		func() task.Task { return s.restoreStreams(1, accounts[1], "BIG") })
}

// BenchmarkBackupBucket backs up 100,000 objects of 1 KiB, and 64 of 16 MiB.
func BenchmarkBackupBucket(b *testing.B) {
	b.Run("small", func(b *testing.B) { benchmarkBucket(b, scaled(100_000), 1<<10, 1) })
	b.Run("large", func(b *testing.B) { benchmarkBucket(b, scaled(64), 16<<20, benchutil.Rounds) })
}

// seed writes objects without the SDK's client and without checksums, which together cost as much as the server.
func seed(g *garage, into *bucket, objects, size int) {
	seedWith(g, into, objects, size, func(http.Header, int) {})
}

// seedWith is like seed, and lets addHeaders extend the request for each object.
func seedWith(g *garage, into *bucket, objects, size int, addHeaders func(header http.Header, i int)) {
	const writers, unsigned = 16, "UNSIGNED-PAYLOAD"
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: writers}}
	signer := v4.NewSigner()
	defer client.CloseIdleConnections()
	key := aws.Credentials{AccessKeyID: into.AccessKeyID, SecretAccessKey: into.SecretAccessKey}
	var group errgroup.Group
	group.SetLimit(writers)

	for i := range objects {
		group.Go(func() error {
			address := fmt.Sprintf("%s/%s/%03d/object-%d", g.S3, into.name, i%100, i)
			request := must.Get(http.NewRequest(http.MethodPut, address, bytes.NewReader(random(size))))
			request.Header = http.Header{"Content-Type": {"text/plain"}, "X-Amz-Content-Sha256": {unsigned}}
			addHeaders(request.Header, i)
			must.Do(signer.SignHTTP(request.Context(), key, request, unsigned, "s3", into.Region, time.Now()))
			reply, err := client.Do(request)
			must.Do(err)
			defer reply.Body.Close()
			if reply.StatusCode != http.StatusOK {
				return fmt.Errorf("writing %s: %s", address, reply.Status)
			}
			return nil
		})
	}

	must.Do(group.Wait())
}

func benchmarkBucket(b *testing.B, objects, size, rounds int) {
	b.Helper()
	g := startGarageWith(b, map[string]any{"lmdb_map_size": 16 << 30})
	source := g.bucket("source")
	target := g.bucket("target")
	seed(g, source, objects, size)
	source.Endpoint = g.S3
	target.Endpoint = g.S3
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

// BenchmarkBackupInterrupted stops the backup of 400 objects of 100 kB three times.
func BenchmarkBackupInterrupted(b *testing.B) {
	b.ReportMetric(interruptThrice(b, 400, 100_000, syscall.SIGTERM), "upload/data")
	b.ReportMetric(interruptThrice(b, 400, 100_000, syscall.SIGKILL), "killed-upload/data")
}

// BenchmarkBackupChange changes 1% of 400 objects of 100 kB before each backup of one rotation. It counts the traffic
// of the source and the destination.
func BenchmarkBackupChange(b *testing.B) {
	const (
		objects = 400
		size    = 100_000
		percent = 5
	)
	g := startGarage(b)
	source := g.bucket("source")
	seed(g, source, objects, size)

	s := schedule{Destination: g.bucket("backups").asDestination(""), garage: source.asSource()}
	s.expectVerifiedBackup(b, 1)

	var ratios []float64
	for i := range 100 / percent {
		seed(g, source, objects/100, size)
		up, down := g.traffic("", func(*http.Request) {}, func() {
			expectSuccess(b, s.task(task.Backup, 2+i))
			expectSuccess(b, s.sample(2+i, percent))
		})
		ratios = append(ratios, float64(up+down)/(objects*size))
	}

	b.ReportMetric(benchutil.Median(ratios), "moved/data")
	b.ReportMetric(slices.Max(ratios), "worst-moved/data")
}
