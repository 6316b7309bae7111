package monitorapi

import (
	"context"
	"errors"
	"sync"
)

// A reconcile holds at most two leases, so eight workers use at most 320 MiB of the default 512Mi memory limit.
const (
	// leaseAllowance is the memory that every lease can use regardless of other leases. It covers several thousand
	// stream and consumer replicas.
	leaseAllowance = 4 << 20
	// sharedBudget is the memory that all leases together can use beyond their allowances.
	sharedBudget = 256 << 20
)

// ErrMemoryBudget means that a reply was dropped because the memory reserved for replies is in use.
var ErrMemoryBudget = errors.New("the memory budget for server replies is exhausted")

// processBudget is shared by all clients, because it protects the memory limit of the process.
var processBudget = &budget{allowance: leaseAllowance, free: sharedBudget}

// budget limits the estimated memory of decoded replies. Callers never wait for it, and a reply is charged only for
// the data that has arrived, so a slow server cannot block requests to other servers.
type budget struct {
	allowance int64

	mu   sync.Mutex
	free int64
}

// lease is one observation's use of a budget.
type lease struct {
	budget *budget
	used   int64 // guarded by budget.mu
}

type leaseKey struct{}

// WithLease returns a context under which decoded replies stay charged to the process-wide memory budget. Call release
// once all requests have returned and their results are no longer needed. Without a lease, a reply is charged only
// while it is being decoded.
func WithLease(ctx context.Context) (leased context.Context, release func()) {
	l := &lease{budget: processBudget}
	return context.WithValue(ctx, leaseKey{}, l), l.release
}

// add changes the lease's usage by bytes and reports whether the budget allowed it. A decrease always succeeds.
func (l *lease) add(bytes int64) bool {
	b := l.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	shared := max(0, l.used+bytes-b.allowance) - max(0, l.used-b.allowance)
	if shared > b.free {
		return false
	}
	b.free -= shared
	l.used += bytes
	return true
}

func (l *lease) release() {
	b := l.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	b.free += max(0, l.used-b.allowance)
	l.used = 0
}
