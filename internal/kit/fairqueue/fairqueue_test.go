package fairqueue

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

// A fixture is a running controller. A request is GROUP/LANE/TENANT/NAME, and hangs until it is finished.
type fixture struct {
	*Queue[string]
	started chan string
	// releases has a channel for each running request.
	releases *sync.Map
}

func start(t *testing.T, width int) fixture {
	t.Helper()
	const moreThanTheWorkers = 1000
	f := fixture{started: make(chan string, moreThanTheWorkers), releases: &sync.Map{}}
	f.Queue = New(controller.TypedOptions[string]{MaxConcurrentReconciles: width}, func(request string) Lane {
		parts := strings.Split(request, "/")
		return Lane{Group: parts[0], Name: parts[1], Tenant: parts[2]}
	})
	run(t.Context(), t, f.Queue, f.hang)
	return f
}

// run starts the queue's controller, and returns a channel that is closed when that has stopped.
func run(ctx context.Context, t *testing.T, q *Queue[string], r reconcile.TypedFunc[string]) <-chan struct{} {
	t.Helper()
	options := q.controllerOptions()
	options.Reconciler = r
	options.SkipNameValidation = new(true)
	built, err := controller.NewTypedUnmanaged(t.Name(), options) //nolint:forbidigo // it has no manager
	if err != nil {
		t.Fatal(err)
	}

	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		if err := built.Start(ctx); err != nil {
			t.Error(err)
		}
	}()
	synctest.Wait()
	return stopped
}

func (f fixture) hang(ctx context.Context, request string) (reconcile.Result, error) {
	release := make(chan struct{})
	f.releases.Store(request, release)
	f.started <- request
	select {
	case <-release:
	case <-ctx.Done():
	}
	return reconcile.Result{}, nil
}

func (f fixture) add(priority int, requests ...string) (started []string) {
	for _, request := range requests {
		f.AddWithOpts(priorityqueue.AddOpts{Priority: &priority}, request)
		synctest.Wait()
	}
	for synctest.Wait(); len(f.started) > 0; {
		started = append(started, <-f.started)
	}
	return started
}

func (f fixture) finish(request string) []string {
	release, _ := f.releases.LoadAndDelete(request)
	close(release.(chan struct{}))
	return f.add(0)
}

func expect(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Fatalf("started %q, want %q", got, want)
	}
}

func TestHangingNamespacesLeaveAWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, 8)
		for i := range 1000 {
			f.add(0, fmt.Sprintf("greedy/%d//%d", i/10, i))
		}

		for i := range (groupReserve - 1) * 10 {
			f.add(0, fmt.Sprintf("hostile%d/%d//", i/10, i))
		}
		expect(t, f.add(0, "victim///", "late///"), "victim///")
		expect(t, f.finish("hostile0/0//"), "late///") // ahead of every backlog
	})
}

func TestTenantsTakeTurnsInALane(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, 1)
		expect(t, f.add(-1, "//a/1", "//a/2", "//a/3", "//a/4", "//b/1", "//b/2"), "//a/1")
		expect(t, f.add(0, "//a/4"))

		order := []string{"//a/1", "//b/1", "//a/4", "//b/2", "//a/2", "//a/3"}
		for i, request := range order {
			expect(t, f.finish(request), order[i+1:min(i+2, len(order))]...)
		}
		if len(f.tickets)+len(f.shares)+len(f.waiting)+f.running != 0 {
			t.Error("the idle queue keeps state")
		}
	})
}

func TestWaitingKeepsTheBackoffAndAnUnusedTurnPassesOn(t *testing.T) {
	q := New(controller.TypedOptions[string]{}, nil)
	backoff := workqueue.DefaultTypedItemBasedRateLimiter[string]()
	q.PriorityQueue = priorityqueue.New("", func(o *priorityqueue.Opts[string]) { o.RateLimiter = backoff })
	defer q.ShutDown()
	q.Enter("first", Lane{})

	for _, request := range []string{"deleted", "last"} {
		backoff.When(request)
		admitted := q.Enter(request, Lane{})
		q.Forget(request)
		q.Done(request)
		if admitted || backoff.NumRequeues(request) != 1 {
			t.Fatalf("%s was admitted, or lost its backoff", request)
		}
	}

	q.Done("first")
	q.Done("deleted")
	if q.Enter("newcomer", Lane{}) || !q.Enter("last", Lane{}) {
		t.Error("the turn did not pass to the next in line")
	}

	q.Forget("last")
	if backoff.NumRequeues("last") != 0 {
		t.Error("a successful reconcile kept its backoff")
	}
}

func TestAReconcileChangesLanesWhenTheControllerIsFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, 1)
		for i := range 200 {
			f.add(0, fmt.Sprint(i, "///"))
		}
		if !f.Enter("0///", Lane{Group: "0", Name: "next"}) || f.Enter("1///", Lane{Group: "2"}) {
			t.Error("only the width of the next lane may stop a reconcile")
		}
	})
}

// The objects that exist when the operator starts have a low priority, and a requeued request keeps its priority.
func TestBusyObjectsDoNotStarveALowPriority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, 1)
		running := f.add(0, "///busy1", "///busy2")[0]
		f.add(-1, "///quiet")

		for range 10 {
			finished := running
			running = f.finish(finished)[0]
			if running == "///quiet" {
				return
			}
			f.add(0, finished)
		}

		t.Error("the request with the low priority did not start")
	})
}
