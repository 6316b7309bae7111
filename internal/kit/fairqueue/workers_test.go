package fairqueue

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"
	"sigs.k8s.io/controller-runtime/pkg/metrics"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

// count returns the sum of the series of one of controller-runtime's counters that have all the label values.
func count(t *testing.T, name string, values ...string) (sum float64) {
	t.Helper()
	families, err := metrics.Registry.Gather()
	if err != nil {
		t.Fatal(err)
	}

	for _, family := range families {
		for _, series := range family.GetMetric() {
			matches := 0
			for _, label := range series.GetLabel() {
				if slices.Contains(values, label.GetValue()) {
					matches++
				}
			}
			if family.GetName() == name && matches == len(values) {
				sum += series.GetCounter().GetValue()
			}
		}
	}
	return sum
}

func TestWorkersOutsideLanesAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New(controller.TypedOptions[string]{}, nil)
		var started atomic.Int32
		run(t.Context(), t, q, func(ctx context.Context, _ string) (reconcile.Result, error) {
			started.Add(1)
			<-ctx.Done()
			return reconcile.Result{}, nil
		})

		for i := range 1000 {
			q.Add(fmt.Sprint(i))
		}
		synctest.Wait()

		const want = sharedWorkers + laneReserve + groupReserve + entryReserve
		if got := started.Load(); got != want {
			t.Errorf("started reconciles = %d, want %d", got, want)
		}
	})
}

func TestResultsAreRequeuedAndCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New(controller.TypedOptions[string]{
			RateLimiter:           workqueue.NewTypedItemExponentialFailureRateLimiter[string](time.Second, time.Hour),
			ReconciliationTimeout: 10 * time.Second,
		}, nil)
		begin := time.Now()
		var seconds []int
		run(t.Context(), t, q, func(ctx context.Context, _ string) (reconcile.Result, error) {
			seconds = append(seconds, int(time.Since(begin).Seconds()))
			switch len(seconds) {
			case 1:
				return reconcile.Result{}, errors.New("failure")
			case 2:
				panic("bug")
			case 3:
				return reconcile.Result{RequeueAfter: time.Minute}, nil
			case 4:
				<-ctx.Done()
				return reconcile.Result{}, ctx.Err()
			default:
				return reconcile.Result{}, nil
			}
		})

		q.Add("request")
		<-time.After(time.Hour)
		synctest.Wait()

		// The backoff doubles, and starts again after the reconcile without an error.
		if want := []int{0, 1, 3, 63, 74}; !slices.Equal(seconds, want) {
			t.Errorf("reconciled at %v seconds, want %v", seconds, want)
		}
		if got := q.NumRequeues("request"); got != 0 {
			t.Errorf("failures in the backoff = %d, want 0", got)
		}
		for result, want := range map[string]float64{"error": 3, "requeue_after": 1, "success": 1} {
			if got := count(t, "controller_runtime_reconcile_total", t.Name(), result); got != want {
				t.Errorf("reconciles with the result %s = %v, want %v", result, got, want)
			}
		}
		if got := count(t, "controller_runtime_reconcile_errors_total", t.Name()); got != 3 {
			t.Errorf("errors = %v, want 3", got)
		}
	})
}

func TestAResultSetsThePriorityOfTheRequeue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New(controller.TypedOptions[string]{}, func(string) Lane { return Lane{} })
		priorities := make(chan int, 2)
		run(t.Context(), t, q, func(_ context.Context, request string) (reconcile.Result, error) {
			q.mu.Lock()
			defer q.mu.Unlock()
			priorities <- q.tickets[request][0].priority
			return reconcile.Result{RequeueAfter: time.Minute, Priority: new(-1)}, nil
		})

		q.AddWithOpts(priorityqueue.AddOpts{Priority: new(1)}, "request")

		if got, want := []int{<-priorities, <-priorities}, []int{1, -1}; !slices.Equal(got, want) {
			t.Errorf("priorities = %v, want %v", got, want)
		}
	})
}

// The manager releases the leader election Lease when its controllers have stopped.
func TestTheControllerStopsAfterItsCancelledReconciles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const cleanup = 5 * time.Second
		q := New(controller.TypedOptions[string]{}, nil)
		ctx, stop := context.WithCancel(t.Context())
		stopped := run(ctx, t, q, func(ctx context.Context, _ string) (reconcile.Result, error) {
			<-ctx.Done()
			<-time.After(cleanup)
			return reconcile.Result{}, nil
		})
		q.Add("request")
		synctest.Wait()
		begin := time.Now()

		stop()
		<-stopped

		if got := time.Since(begin); got != cleanup {
			t.Errorf("stopped after %v, want %v", got, cleanup)
		}
	})
}
