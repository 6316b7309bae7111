// Package memlimit bounds the memory that the replies of all servers occupy in one process.
//
// Memory is charged to a lease, which belongs to a namespace. Any namespace can use the whole budget. Once that is
// full, the namespace that uses the most loses its cached values and then its largest lease, so each can count on an
// equal share. See ADR 54.
package memlimit

import (
	"cmp"
	"context"
	"errors"
	"math"
	"runtime/debug"
	"sync"
	"time"
)

const (
	// baseline is the part of GOMEMLIMIT that is left to the informers and the runtime.
	baseline = 80 << 20
	// defaultSize applies without GOMEMLIMIT.
	defaultSize = 256 << 20
	minSize     = 32 << 20
	// smallValue is the size up to which a cached value costs no more than its object, and is not charged.
	smallValue = 8 << 10
	// evictionGrace is how long a lease waits for the holder of an evicted one to return its memory.
	evictionGrace = 100 * time.Millisecond
)

// ErrExhausted means that a reply was dropped because the budget is full and its namespace uses the most.
var ErrExhausted = errors.New("the memory budget for server replies is exhausted")

// process is the budget of this process. A negative argument makes SetMemoryLimit only read the limit.
var process = &pool{free: sizeFor(debug.SetMemoryLimit(-1)), accounts: map[string]*account{}}

// sizeFor returns the budget for a GOMEMLIMIT. It leaves a third of the memory above the baseline for garbage.
func sizeFor(memoryLimit int64) int {
	if memoryLimit == math.MaxInt64 {
		return defaultSize
	}
	return max(int(memoryLimit-baseline)/3*2, minSize)
}

type pool struct {
	mu       sync.Mutex
	free     int
	accounts map[string]*account // by namespace
}

// An account has the charges of one namespace, in bytes.
type account struct {
	used   int
	leases map[*Lease]int
	// reader is the last lease that had the turn to read a large reply.
	reader *Lease
}

// A Lease is the memory of one reply, reconcile, connection or cache entry. It is safe for concurrent use.
type Lease struct {
	pool      *pool
	namespace string
	parent    *Lease
	isCache   bool
	cancel    context.CancelCauseFunc
	released  chan struct{}
	once      sync.Once
	ended     bool // guarded by pool.mu
}

type leaseKey struct{}

// OpenFor returns a lease of the namespace, and a context that ends when the lease is evicted or released.
func OpenFor(ctx context.Context, namespace string) (context.Context, *Lease) {
	l := &Lease{pool: process, namespace: namespace, released: make(chan struct{})}
	l.parent, _ = ctx.Value(leaseKey{}).(*Lease)
	ctx, l.cancel = context.WithCancelCause(ctx)
	return context.WithValue(ctx, leaseKey{}, l), l
}

// Open is like OpenFor, with the namespace of the context's lease.
func Open(ctx context.Context) (context.Context, *Lease) { return OpenFor(ctx, Namespace(ctx)) }

// Namespace returns the namespace of the context's lease, or "".
func Namespace(ctx context.Context) string {
	if l, ok := ctx.Value(leaseKey{}).(*Lease); ok {
		return l.namespace
	}
	return ""
}

// Keep charges the context's lease, if it has one, for a decoded reply. Every reconcile has a lease.
func Keep(ctx context.Context, bytes int) error {
	if l, ok := ctx.Value(leaseKey{}).(*Lease); ok {
		return l.Add(bytes)
	}
	return nil
}

// A Cached is the charge for a value that outlives its reconcile. The zero value has no charge.
type Cached struct{ release func() }

// Set replaces the charge by one for value, and reports whether that fits. It calls drop in another goroutine if the
// value does not fit, if its memory is needed later, or when its lifetime ends. A lifetime of zero never ends.
func (c *Cached) Set(namespace string, value any, lifetime time.Duration, drop func()) bool {
	c.Release()
	size := SizeOf(value) - smallValue
	if size <= 0 && lifetime == 0 {
		return true
	}

	ctx, l := OpenFor(context.Background(), namespace)
	l.isCache = true
	const forever time.Duration = math.MaxInt64
	expiry := time.AfterFunc(cmp.Or(lifetime, forever), l.Release)
	stop := context.AfterFunc(ctx, func() {
		drop()
		expiry.Stop()
		l.Release()
	})
	c.release = func() {
		stop()
		expiry.Stop()
		l.Release()
	}
	if size > 0 {
		if err := l.Add(size); err != nil {
			l.Release()
		}
	}
	return ctx.Err() == nil
}

// Release ends the charge without calling drop.
func (c *Cached) Release() {
	if c.release != nil {
		c.release()
	}
}

// Add changes the charge by bytes, which may be negative, or returns ErrExhausted.
func (l *Lease) Add(bytes int) error {
	evicted, err := l.pool.charge(l, bytes)
	if len(evicted) == 0 {
		return err
	}

	grace, cancel := context.WithTimeout(context.Background(), evictionGrace)
	defer cancel()

	for _, other := range evicted {
		select {
		case <-other.released:
		case <-grace.Done():
		}
	}
	return err
}

// Release ends the lease. It can be called repeatedly.
func (l *Lease) Release() {
	l.pool.mu.Lock()
	defer l.pool.mu.Unlock()
	l.pool.end(l, nil)
	l.once.Do(func() { close(l.released) })
}

// charge adds bytes to the lease, and evicts other leases until the budget is met.
func (p *pool) charge(l *Lease, bytes int) (evicted []*Lease, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if l.ended {
		return nil, ErrExhausted
	}
	if p.accounts[l.namespace] == nil {
		p.accounts[l.namespace] = &account{leases: map[*Lease]int{}}
	}

	p.book(l, bytes)
	for p.free < 0 {
		victim := p.largest()
		for own := l; own != nil; own = own.parent { // a request must not cancel its own reconcile
			if victim == own {
				p.book(l, -bytes)
				return evicted, ErrExhausted
			}
		}
		p.end(victim, ErrExhausted)
		evicted = append(evicted, victim)
	}
	return evicted, nil
}

// takeTurn makes the lease its namespace's reader of a large reply, or returns the lease to wait for.
func (p *pool) takeTurn(l *Lease) *Lease {
	p.mu.Lock()
	defer p.mu.Unlock()
	if a := p.accounts[l.namespace]; a != nil {
		if a.reader != nil && a.reader != l && !a.reader.ended {
			return a.reader
		}
		a.reader = l
	}
	return nil
}

func (p *pool) book(l *Lease, bytes int) {
	a := p.accounts[l.namespace]
	a.leases[l] += bytes
	a.used += bytes
	p.free -= bytes
}

// largest returns the largest cached value, or else the largest lease, of the namespace that uses the most.
func (p *pool) largest() (found *Lease) {
	top := &account{}
	for _, a := range p.accounts {
		if a.used > top.used {
			top = a
		}
	}

	for l, used := range top.leases {
		switch {
		case found == nil:
			found = l
		case l.isCache && !found.isCache:
			found = l
		case l.isCache == found.isCache && used > top.leases[found]:
			found = l
		}
	}
	return found
}

// end cancels the lease and returns its memory to the pool. The caller must hold p.mu.
func (p *pool) end(l *Lease, cause error) {
	l.ended = true
	l.cancel(cause)
	if a := p.accounts[l.namespace]; a != nil {
		p.book(l, -a.leases[l])
		delete(a.leases, l)
		if len(a.leases) == 0 {
			delete(p.accounts, l.namespace)
		}
	}
}
