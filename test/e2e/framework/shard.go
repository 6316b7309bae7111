//go:build linux

package framework

import (
	"cmp"
	"context"
	"flag"
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/test/cluster"
)

// runCtx is canceled by the first interrupt, which fails the tests but lets them remove their clusters.
var runCtx = context.Background()

// Main runs the tests of a package that uses shards. Call it from TestMain.
func Main(m *testing.M) {
	flag.Parse()
	// Tests that wait for their shard count against -parallel, so a low limit would leave other shards idle.
	if err := flag.Set("test.parallel", "256"); err != nil {
		panic(err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second interrupt exits immediately
	runCtx = ctx                 //nolint:fatcontext // assigned once
	m.Run()
}

// Shard is a cluster that several top-level tests share. Its tests run in any order, and in parallel with those of
// other shards. The first test starts the cluster and the last removes it. After a failure, the next test gets a new
// cluster unless a concurrent test still uses the old one.
//
// The default fs.inotify.max_user_instances of 128 allows about three clusters at a time.
type Shard struct {
	// Name is the cluster's name. It must be unique across packages.
	Name string
	// Nodes is the number of Kubernetes nodes, by default cluster.DefaultNodes.
	Nodes int
	// VolumeDisks enables power cuts that lose unflushed writes.
	VolumeDisks bool
	// Hardened selects the hardened profile of the cluster, and the chart values that it needs.
	Hardened bool
	// Bare loads the system's images, but leaves the installation to the shard's only test.
	Bare bool
	// Concurrency is how many tests that called StartConcurrent run at a time, by default 2.
	Concurrency int

	turn      sync.RWMutex // held exclusively by a test that called Start, and shared by the others
	slots     chan struct{}
	makeSlots sync.Once
	pending   atomic.Int32 // tests that have not finished

	mu      sync.Mutex
	env     *Env
	running int
}

// Start marks the test as parallel, waits until it has the cluster to itself, installs the system and creates a
// namespace.
func (s *Shard) Start(t *testing.T, system System) *Test {
	t.Helper()
	s.pending.Add(1)
	t.Parallel()
	s.turn.Lock()
	t.Cleanup(s.turn.Unlock)
	return s.begin(t, system, false)
}

// StartAlone is like Start, but no other test of the package runs meanwhile. It is for a shard's only test, if
// several such clusters at once would overload a slow machine.
func (s *Shard) StartAlone(t *testing.T, system System) *Test {
	t.Helper()
	s.pending.Add(1)
	return s.begin(t, system, false)
}

// StartConcurrent is like Start, but shares the cluster with other tests that called it. Such a test must not disrupt
// Kubernetes nodes or the operator, and its system must have the same chart settings as theirs.
func (s *Shard) StartConcurrent(t *testing.T, system System) *Test {
	t.Helper()
	s.pending.Add(1)
	t.Parallel()
	s.makeSlots.Do(func() { s.slots = make(chan struct{}, cmp.Or(s.Concurrency, 2)) })
	s.turn.RLock()
	s.slots <- struct{}{}
	t.Cleanup(func() {
		<-s.slots
		s.turn.RUnlock()
	})
	return s.begin(t, system, true)
}

func (s *Shard) begin(t *testing.T, system System, concurrent bool) *Test {
	t.Helper()
	started := time.Now()
	t.Cleanup(func() {
		if err := s.release(t.Failed()); err != nil {
			t.Error(err)
		}
		t.Logf("used cluster %s for %s", s.Name, time.Since(started).Round(time.Second))
	})
	env, err := s.acquire(system)
	if err == nil && s.Bare {
		env.disposable, err = true, env.LoadImages(runCtx, system.Images(env.Box)...)
	} else if err == nil {
		err = env.Use(runCtx, system)
	}
	if err != nil {
		t.Fatal(err)
	}
	return env.newTest(runCtx, t, system, concurrent)
}

func (s *Shard) acquire(system System) (*Env, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running++

	if s.env == nil {
		// Progress does not go to the test's log, because the cluster outlives the test that starts it.
		config := cluster.Config{
			Name: s.Name, Nodes: s.Nodes, VolumeDisks: s.VolumeDisks, Hardened: s.Hardened, Progress: os.Stdout,
		}
		env, err := Up(runCtx, config, system)
		if err != nil {
			return nil, err
		}
		if err := env.enforce(runCtx, metav1.NamespaceDefault, Restricted); err != nil { // the samples name it
			return nil, err
		}
		s.env = env
	}
	return s.env, nil
}

func (s *Shard) release(failed bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running--
	if s.pending.Add(-1) == 0 || failed && s.running == 0 {
		s.env = nil
		return Down(s.Name)
	}
	return nil
}
