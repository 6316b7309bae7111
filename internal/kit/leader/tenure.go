// Package leader elects one replica of an operator, and lets it act only while its Lease is valid.
//
// A leader that cannot renew its Lease pauses instead of exiting: its reconciles are cancelled, and no new ones start.
// It resumes once it has renewed the Lease. An outage of the API server therefore restarts no operator. Only if another
// replica has held the Lease in the meantime must the process start again, because what it remembers is out of date.
package leader

import (
	"context"
	"sync"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

// A Tenure records until when this replica may act. It consists of terms, each of which lasts as long as the Lease is
// renewed in time.
type Tenure struct {
	mu sync.Mutex
	// term is cancelled when the current term ends. It is nil between two terms.
	term   context.Context
	cancel context.CancelFunc
	until  time.Time
	expiry *time.Timer
	// next is closed when the next term begins.
	next chan struct{}
}

// NewTenure returns a Tenure whose first term has not begun.
func NewTenure() *Tenure { return &Tenure{next: make(chan struct{})} }

type (
	tenureKey    struct{}
	termStartKey struct{}
)

// Context returns the context from which a manager must derive those of its controllers.
func (t *Tenure) Context() context.Context {
	return context.WithValue(context.Background(), tenureKey{}, t)
}

// extend lets the replica act until the given time.
func (t *Tenure) extend(until time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.expireLocked()
	t.until = until
	if t.term != nil {
		t.expiry.Reset(time.Until(until))
		return
	}

	log.Log.Info("Holding the Lease, and reconciling")
	t.term, t.cancel = context.WithCancel(context.WithValue(context.Background(), termStartKey{}, time.Now()))
	t.expiry = time.AfterFunc(time.Until(until), func() { t.current() })
	close(t.next)
	t.next = make(chan struct{})
}

// end ends the current term, if there is one.
func (t *Tenure) end() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.endLocked()
}

// current returns the context of the current term, or nil, and a channel that is closed when the next term begins. It
// reads the clock, because a process that was frozen can get here before its timers have fired.
func (t *Tenure) current() (term context.Context, next <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expireLocked()
	return t.term, t.next
}

func (t *Tenure) expireLocked() {
	if t.term != nil && !time.Now().Before(t.until) {
		log.Log.Info("The Lease could not be renewed in time. Pausing until the API server renews it")
		t.endLocked()
	}
}

func (t *Tenure) endLocked() {
	if t.term != nil {
		t.cancel()
		t.expiry.Stop()
		t.term = nil
	}
}

// Act calls work with a context that is cancelled when the current term ends, and reports whether the term outlasted
// the work. Between two terms it does not call work, but waits for the next term or the end of ctx, and returns false.
// Without leader election it always calls work.
func Act(ctx context.Context, work func(context.Context)) (completed bool) {
	tenure, isElected := ctx.Value(tenureKey{}).(*Tenure)
	if !isElected {
		work(ctx)
		return true
	}

	term, next := tenure.current()
	if term == nil {
		select {
		case <-next:
		case <-ctx.Done():
		}
		return false
	}

	ctx, cancel := context.WithCancel(context.WithValue(ctx, termStartKey{}, term.Value(termStartKey{})))
	defer cancel()
	stop := context.AfterFunc(term, cancel)
	defer stop()

	work(ctx)
	return term.Err() == nil
}

// Since returns the later of start and the beginning of the term in which Act has passed ctx to its work. A paused
// leader observes and attempts nothing, so a period of waiting that ends in a loss must start again with each term.
func Since(ctx context.Context, start time.Time) time.Time {
	if began, isElected := ctx.Value(termStartKey{}).(time.Time); isElected && began.After(start) {
		return began
	}
	return start
}

// Complete builds a controller that reconciles only during a term. The linter forbids every other way to build one.
func Complete[T comparable](b *builder.TypedBuilder[T], r reconcile.TypedReconciler[T]) error {
	return b.Complete(only(r)) //nolint:forbidigo // the one permitted call
}

// only returns a reconciler that calls r only during a term. A reconcile that a pause has delayed or cancelled is
// queued again without a backoff, and starts with its whole timeout.
func only[T comparable](r reconcile.TypedReconciler[T]) reconcile.TypedReconciler[T] {
	return reconcile.TypedFunc[T](func(ctx context.Context, request T) (result reconcile.Result, err error) {
		completed := Act(ctx, func(ctx context.Context) { result, err = r.Reconcile(ctx, request) })
		if !completed {
			return reconcile.Result{RequeueAfter: time.Millisecond}, nil
		}
		return result, err
	})
}
