//go:build integration

package flush

import (
	"crypto/rand"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

const (
	rounds    = 3
	roundTime = 2 * time.Second
)

// A writer stores a body and waits for the acknowledgement.
type writer func(body []byte) error

// BenchmarkFlushNATS publishes to streams with three replicas and with one. Only the former flushes several messages
// at once, which matters most if many are in flight.
func BenchmarkFlushNATS(b *testing.B) {
	for _, replicas := range []int{3, 1} {
		b.Run(fmt.Sprint("replicas=", replicas), func(b *testing.B) {
			flushed := startNATS(b, "always", replicas)
			cached := startNATS(b, "2m", replicas)
			for _, clients := range []int{1, 16, 128} {
				compare(b, flushed, cached, clients, 1<<10)
			}
		})
	}
}

// BenchmarkFlushGarage uploads to three nodes. The smallest objects are stored in the metadata database.
func BenchmarkFlushGarage(b *testing.B) {
	flushed := startGarage(b, withFsync)
	cached := startGarage(b, withoutFsync)
	compare(b, flushed, cached, 1, 1<<10)
	for _, size := range []int{1 << 10, 64 << 10, 8 << 20} {
		compare(b, flushed, cached, 8, size)
	}
}

// compare alternates between the servers, so that other load on the machine affects both.
func compare(b *testing.B, flushed, cached writer, clients, size int) {
	b.Helper()
	b.Run(fmt.Sprintf("clients=%d/KiB=%d", clients, size>>10), func(b *testing.B) {
		var with, without float64
		for range rounds {
			with += rate(b, flushed, clients, size) / rounds
			without += rate(b, cached, clients, size) / rounds
		}
		b.ReportMetric(with, "flushed/s")
		b.ReportMetric(without, "cached/s")
		b.ReportMetric(with/without, "ratio")
	})
}

func rate(b *testing.B, write writer, clients, size int) float64 {
	b.Helper()
	var done atomic.Int64
	var group sync.WaitGroup
	started := time.Now()

	for range clients {
		group.Go(func() {
			body := make([]byte, size)
			for time.Since(started) < roundTime {
				_, _ = rand.Read(body) // Garage stores equal blocks once
				if err := write(body); err != nil {
					b.Error(err)
					return
				}
				done.Add(1)
			}
		})
	}

	group.Wait()
	return float64(done.Load()) / time.Since(started).Seconds()
}

func startNATS(b *testing.B, syncInterval string, replicas int) writer {
	b.Helper()
	g := gomega.NewWithT(b)

	program, err := realnats.Program()
	g.Expect(err).To(gomega.Succeed())
	servers, err := realnats.Make(program, b.TempDir(), 3, func(dir string) map[string]any {
		return map[string]any{"jetstream": map[string]any{"store_dir": dir, "sync_interval": syncInterval}}
	})
	g.Expect(err).To(gomega.Succeed())
	for _, server := range servers {
		g.Expect(server.Start()).To(gomega.Succeed())
		b.Cleanup(func() { _ = server.Kill() })
	}
	conn, err := nats.Connect(servers[0].Client, nats.RetryOnFailedConnect(true))
	g.Expect(err).To(gomega.Succeed())
	b.Cleanup(conn.Close)

	js, err := jetstream.New(conn)
	g.Expect(err).To(gomega.Succeed())
	g.Eventually(func() error {
		_, err := js.CreateStream(b.Context(), jetstream.StreamConfig{Name: "orders", Replicas: replicas})
		return err
	}, time.Minute, time.Second).Should(gomega.Succeed())
	return func(body []byte) error {
		_, err := js.Publish(b.Context(), "orders", body)
		return err
	}
}

const (
	withFsync    = true
	withoutFsync = false
)

func startGarage(b *testing.B, fsync bool) writer {
	b.Helper()
	g := gomega.NewWithT(b)

	program, err := realgarage.Default()
	g.Expect(err).To(gomega.Succeed())
	server := realgarage.StartCluster(b, program, 3, map[string]any{
		"block_size": 1 << 20, "metadata_fsync": fsync, "data_fsync": fsync,
	})[0]
	bucket, err := realgarage.NewBucket(b.Context(), server, "bucket")
	g.Expect(err).To(gomega.Succeed())
	return func(body []byte) error { return bucket.Put(b.Context(), server, rand.Text(), body) }
}
