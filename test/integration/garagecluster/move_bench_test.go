//go:build integration

package garagecluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
)

// A moveSize is the data of one run of BenchmarkMoveBlocks.
type moveSize struct {
	name             string
	blockKiB, blocks int
	// window ends the measurement of a setting that has not moved most blocks by then.
	window time.Duration
}

var moveSizes = []moveSize{
	{name: "usual/16KiB", blockKiB: 16, blocks: 4000, window: 30 * time.Second},
	{name: "usual/1MiB", blockKiB: 1024, blocks: 500, window: 30 * time.Second},
	{name: "large/16KiB", blockKiB: 16, blocks: 40_000, window: 3 * time.Minute},
	{name: "large/1MiB", blockKiB: 1024, blocks: 5000, window: 3 * time.Minute},
}

// A move is a cause for which Garage copies blocks.
type move struct {
	name  string
	nodes int32
	// share is the number of copies divided by the number of blocks, and receivers are the nodes that fetch them.
	share     float64
	receivers []int
	begin     func(*drainFixture)
}

var moves = []move{
	{name: "drain", nodes: 4, share: 0.75, receivers: []int{0, 1, 2}, begin: func(l *drainFixture) {
		l.scale(l.cluster, 3)
	}},
	{name: "rebuild", nodes: 3, share: 1, receivers: []int{2}, begin: func(l *drainFixture) {
		l.loseVolumes("garage-storage-2", "data")
		l.followAdvice(v1beta2.ReasonDataVolumeLost)
		l.awaitBlockRepair(2) // until then, the node fetches only what the clients wrote while it was down
	}},
	{name: "scale-up", nodes: 3, share: 0.75, receivers: []int{3}, begin: func(l *drainFixture) {
		l.scale(l.cluster, 4)
	}},
}

func (l *fixture) awaitBlockRepair(ordinal int) {
	name, _ := adminapi.RepairBlocks.Worker()
	l.Eventually(func(g gomega.Gomega) []adminapi.Worker {
		api, err := adminapi.New(l.server(ordinal).Admin, realgarage.Token, nil)
		g.Expect(err).NotTo(gomega.HaveOccurred())
		workers, _ := api.ListWorkers(l.Context()) // the node may be restarting
		return workers.Value
	}, drainTimeout, time.Second).Should(gomega.ContainElement(gomega.HaveField("Name", name)))
}

// BenchmarkMoveBlocks times the copying of blocks in a drain, a rebuild and a scale-up, while clients read and write.
// Each runs with Garage's defaults, with its fastest setting, and with our defaults. HOLDFAST_BENCH_PERCENT scales
// the data.
func BenchmarkMoveBlocks(b *testing.B) {
	percent := must.Return(strconv.Atoi(cmp.Or(os.Getenv("HOLDFAST_BENCH_PERCENT"), "100")))(b)
	for _, size := range moveSizes {
		size.blocks = size.blocks * percent / 100
		for _, m := range moves {
			b.Run(size.name+"/"+m.name, func(b *testing.B) { compareWorkers(b, size, m) })
		}
	}
}

func compareWorkers(b *testing.B, size moveSize, m move) {
	b.Helper()
	rates := map[string]float64{}
	for _, setting := range []struct {
		name    string
		workers v1beta2.WorkersSpec
	}{
		{name: "garage", workers: v1beta2.WorkersSpec{ResyncWorkerCount: 1, ResyncTranquility: new(int32(2))}},
		{name: "fastest", workers: v1beta2.WorkersSpec{ResyncWorkerCount: 8, ResyncTranquility: new(int32(0))}},
		{name: "holdfast"},
	} {
		b.Run(setting.name, func(b *testing.B) {
			rates[setting.name] = timeMove(b, size, m, setting.workers)
			for other, rate := range rates {
				if setting.name == "holdfast" && other != setting.name {
					b.ReportMetric(rate/rates[setting.name], "time/"+other)
				}
			}
		})
	}
}

// timeMove reports the clients' latency, and returns the blocks per second.
func timeMove(b *testing.B, size moveSize, m move, workers v1beta2.WorkersSpec) float64 {
	b.Helper()
	const calmWindow = 10 * time.Second
	l := startFilled(b, size, m.nodes, workers)
	load := l.startTimedClients()
	calm := time.Now()
	<-time.After(calmWindow)

	before := l.sumMetric(blocksFetched, m.receivers)
	fetched := func() float64 { return l.sumMetric(blocksFetched, m.receivers) - before }
	m.begin(l)
	// The first and the last blocks arrive as Garage's timers end, whatever the workers could do.
	copies := m.share * float64(size.blocks)
	l.Eventually(fetched, drainTimeout, 200*time.Millisecond).Should(gomega.BeNumerically(">", 0.02*copies))
	begun := time.Now()
	first := fetched()
	l.Eventually(func() bool { return fetched() > 0.9*copies || time.Since(begun) > size.window }).
		WithPolling(200 * time.Millisecond).Should(gomega.BeTrue())
	rate := (fetched() - first) / time.Since(begun).Seconds()
	ended := time.Now()
	load.stop()

	p99 := load.p99(begun, ended)
	b.ReportMetric(rate, "blocks/s")
	b.ReportMetric(float64(p99.Milliseconds()), "p99-ms")
	b.ReportMetric(float64(p99)/float64(load.p99(calm, calm.Add(calmWindow))), "p99/calm")
	b.ReportMetric(float64(load.failed), "failed-requests")
	return rate
}

// startFilled returns a cluster that has checked all of its blocks. Only two settings differ from the defaults: the
// block size, and the RPC timeout, twice which a new node waits before it fetches a block.
func startFilled(b *testing.B, size moveSize, nodes int32, workers v1beta2.WorkersSpec) *drainFixture {
	b.Helper()
	l := &drainFixture{fixture: startServers(b, kubelet.GarageFromEnv(b))}
	l.startController(controllerOptions{defaultImage: "dxflrs/garage:v" + must.Return(newestGarage())(b)})
	l.cluster = l.fixture.cluster(l.withToken(), func(cluster *v1beta2.GarageCluster) {
		cluster.Spec.Storage.Replicas = &nodes
		cluster.Spec.Storage.Data.Size = new(resource.MustParse("20Gi"))
		cluster.Spec.Blocks.Size = resource.NewQuantity(int64(size.blockKiB)<<10, resource.BinarySI)
		cluster.Spec.Network = &v1beta2.NetworkSpec{RPCTimeout: "10s"}
		cluster.Spec.Workers = workers
	})
	l.awaitReady(l.cluster)
	l.bucket = must.Return(realgarage.NewBucket(b.Context(), l.server(0), "bucket"))(b)

	const clients, blocksPerObject = 4, 5
	var uploads sync.WaitGroup
	for range clients {
		uploads.Go(func() {
			for range size.blocks / blocksPerObject / clients {
				if err := l.bucket.Put(b.Context(), l.server(0), rand.Text(), noise(blocksPerObject*size.blockKiB)); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	uploads.Wait()

	l.Eventually(func() float64 { return l.sumMetric(blocksQueued, []int{0, 1, 2, 3}) }, drainTimeout, time.Second).
		Should(gomega.BeZero())
	l.awaitReplication(v1beta2.ReasonReplicasVerified)
	return l
}

func newestGarage() (string, error) {
	programs, err := realgarage.Programs()
	if err != nil {
		return "", err
	}
	return programs[len(programs)-1].Version, nil
}

// noise returns data that Garage can neither compress nor deduplicate.
func noise(kiB int) []byte {
	data := make([]byte, kiB<<10)
	_, _ = rand.Read(data) // never fails
	return data
}

// Garage's metrics.
var (
	blocksQueued  = regexp.MustCompile(`(?m)^block_resync_queue_length\S* (\d+)$`)
	blocksFetched = regexp.MustCompile(`(?m)^block_resync_recv_counter\S* (\d+)$`)
)

// sumMetric adds up a metric of the nodes that respond. A counter is absent until it is above zero.
func (l *fixture) sumMetric(metric *regexp.Regexp, ordinals []int) (sum float64) {
	for _, ordinal := range ordinals {
		if l.kubelet.Addr(fmt.Sprintf("garage-storage-%d-0", ordinal)) == "" {
			continue
		}
		response, err := http.Get(l.server(ordinal).Admin + "/metrics")
		if err != nil {
			continue
		}

		body, _ := io.ReadAll(response.Body)
		_ = response.Body.Close()
		if match := metric.FindSubmatch(body); match != nil {
			sum += must.Return(strconv.ParseFloat(string(match[1]), 64))(l.TB)
		}
	}
	return sum
}

// timedClients write objects and read them back, through the two nodes that no move restarts or removes.
type timedClients struct {
	stop func()

	mu       sync.Mutex
	requests []timedRequest
	failed   int
}

type timedRequest struct {
	at   time.Time
	took time.Duration
}

func (l *drainFixture) startTimedClients() *timedClients {
	const clients, objectKiB, pause = 4, 16, 100 * time.Millisecond
	running, cancel := context.WithCancel(l.Context())
	var done sync.WaitGroup
	c := &timedClients{stop: func() {
		cancel()
		done.Wait()
	}}
	l.Cleanup(c.stop)

	for i := range clients {
		server := l.server(i % 2)
		done.Go(func() {
			for running.Err() == nil {
				key := rand.Text()
				c.record(func() error { return l.bucket.Put(l.Context(), server, key, noise(objectKiB)) })
				c.record(func() error {
					_, err := l.bucket.Get(l.Context(), server, key)
					return err
				})
				<-time.After(pause)
			}
		})
	}
	return c
}

func (c *timedClients) record(send func() error) {
	request := timedRequest{at: time.Now()}
	err := send()
	request.took = time.Since(request.at)

	c.mu.Lock()
	defer c.mu.Unlock()
	c.requests = append(c.requests, request)
	if err != nil {
		c.failed++
	}
}

// p99 returns the 99th percentile of the requests that were open in a period. The clients must have stopped.
func (c *timedClients) p99(from, until time.Time) time.Duration {
	var took []time.Duration
	for _, request := range c.requests {
		if request.at.Add(request.took).After(from) && request.at.Before(until) {
			took = append(took, request.took)
		}
	}
	slices.Sort(took)
	return took[len(took)*99/100]
}
