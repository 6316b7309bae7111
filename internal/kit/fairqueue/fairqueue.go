// Package fairqueue shares a controller's workers, so that the objects and servers of one namespace cannot occupy them
// all.
//
// Every reconcile runs in a lane, and every lane belongs to a group. The busier the controller, the fewer requests
// qualify for a worker: at first any whose lane has room, then only those of an idle lane, and finally only those of an
// idle group. A request that waits occupies no worker, and is enqueued again when its turn comes. See ADR 54.
package fairqueue

import (
	"slices"
	"sync"

	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/internal/kit/leader"
)

const (
	// sharedWorkers is the number of workers that any lane can take, unless one lane is wider.
	sharedWorkers = 32
	// laneReserve and groupReserve are the further workers that only an idle lane or an idle group can take.
	laneReserve  = 32
	groupReserve = 96
	// entryReserve is the number of workers that no lane can take, so that new requests always reach their lanes.
	entryReserve = 4
	// oldestFirstEvery is how often a tenant's turn goes to its oldest request, whatever the priority. Otherwise a few
	// objects that are always due would keep the others from being reconciled at all.
	oldestFirstEvery = 4
)

// A Lane is a set of requests that can delay each other.
type Lane struct {
	// Group names the namespace that chooses the server. A namespace must have only a fixed number of groups.
	Group string
	// Name distinguishes the lanes of a group.
	Name string
	// Tenant is the request's namespace, if several share the lane. They take turns.
	Tenant string
}

// A Queue is the work queue of one controller.
type Queue[T comparable] struct {
	priorityqueue.PriorityQueue[T]
	options controller.TypedOptions[T]
	width   int
	laneOf  func(T) Lane

	mu      sync.Mutex
	tickets map[T][]*ticket[T]
	waiting []*ticket[T] // in order of arrival
	shares  map[shareKey]*share
	running int
	turn    int
}

// The levels at which workers are shared, from the widest to the narrowest.
const (
	groupLevel = iota
	laneLevel
	tenantLevel
	levels
)

// A ticket is a request's place in a lane.
type ticket[T comparable] struct {
	request  T
	lane     Lane
	priority int
	// shares belong to the group, the lane and the tenant.
	shares   [levels]*share
	admitted bool
	// entered and refused record the answer that the current reconcile got.
	entered, refused bool
}

type shareKey struct {
	level int
	lane  Lane
}

// A share counts the tickets of a group, a lane or a tenant.
type share struct {
	key              shareKey
	tickets, running int
	// turns counts the share's admissions, and lastTurn is Queue.turn at the latest one.
	turns, lastTurn int
}

// New returns a queue for one controller, which Complete builds. options.MaxConcurrentReconciles is the width of a
// lane. If laneOf is nil, the reconciler must call Enter before it sends a request to a server.
func New[T comparable](options controller.TypedOptions[T], laneOf func(T) Lane) *Queue[T] {
	return &Queue[T]{
		options: options,
		width:   max(options.MaxConcurrentReconciles, 1),
		laneOf:  laneOf,
		tickets: map[T][]*ticket[T]{},
		shares:  map[shareKey]*share{},
	}
}

// ByNamespace returns a queue that has a lane for each namespace.
func ByNamespace(options controller.Options) *Queue[reconcile.Request] {
	return New(options, func(request reconcile.Request) Lane { return Lane{Group: request.Namespace} })
}

// Complete builds the queue's controller, in place of b.Complete. It can be called once.
func (q *Queue[T]) Complete(b *builder.TypedBuilder[T], r reconcile.TypedReconciler[T]) error {
	return leader.Complete(b.WithOptions(q.controllerOptions()), r)
}

// controllerOptions returns the options of a controller that uses the queue, and has the workers for all its reserves.
func (q *Queue[T]) controllerOptions() controller.TypedOptions[T] {
	options := q.options
	options.MaxConcurrentReconciles = max(q.width, sharedWorkers) + laneReserve + groupReserve + entryReserve
	options.NewQueue = func(name string, limiter workqueue.TypedRateLimiter[T]) workqueue.TypedRateLimitingInterface[T] {
		q.PriorityQueue = priorityqueue.New(name, func(o *priorityqueue.Opts[T]) { o.RateLimiter = limiter })
		return q
	}
	return options
}

// GetWithPriority returns the next request that may run.
func (q *Queue[T]) GetWithPriority() (request T, priority int, shutdown bool) {
	for {
		request, priority, shutdown = q.PriorityQueue.GetWithPriority()
		if shutdown || q.laneOf == nil {
			return request, priority, shutdown
		}
		if admitted := q.enter(request, q.laneOf(request), priority); admitted {
			return request, priority, false
		}
		q.Done(request)
	}
}

// Enter moves a running reconcile to a lane, and reports whether it may continue there. Otherwise the request keeps
// its place in line for as long as each of its reconciles asks again. A nil queue admits every request.
func (q *Queue[T]) Enter(request T, lane Lane) bool {
	if q == nil {
		return true
	}
	const defaultPriority = 0
	return q.enter(request, lane, defaultPriority)
}

func (q *Queue[T]) enter(request T, lane Lane, priority int) bool {
	q.mu.Lock()
	defer q.mu.Unlock()

	own := q.tickets[request]
	var t *ticket[T]
	if i := slices.IndexFunc(own, func(t *ticket[T]) bool { return t.lane == lane }); i >= 0 {
		t = own[i]
	} else {
		t = q.issue(request, lane, priority)
	}

	hasWorker := slices.ContainsFunc(own, func(t *ticket[T]) bool { return t.admitted })
	mayBringWorker := hasWorker && t.shares[laneLevel].running < q.width
	if !t.admitted && (q.qualifies(t) || mayBringWorker) {
		q.admit(t)
	}

	q.drop(request, func(other *ticket[T]) bool { return other != t && other.entered })
	t.priority = max(t.priority, priority)
	t.entered = t.admitted
	t.refused = !t.admitted
	return t.admitted
}

// Forget resets the request's backoff, unless its reconcile ended only because it has to wait.
func (q *Queue[T]) Forget(request T) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !slices.ContainsFunc(q.tickets[request], func(t *ticket[T]) bool { return t.refused }) {
		q.PriorityQueue.Forget(request)
	}
}

// Done ends a reconcile. The request leaves every lane except those that have just refused it.
func (q *Queue[T]) Done(request T) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.drop(request, func(t *ticket[T]) bool { return !t.refused })
	for _, t := range q.tickets[request] {
		t.refused = false
	}
	q.PriorityQueue.Done(request)
}

// issue creates a waiting ticket.
func (q *Queue[T]) issue(request T, lane Lane, priority int) *ticket[T] {
	t := &ticket[T]{request: request, lane: lane, priority: priority}
	parts := [levels]Lane{
		groupLevel:  {Group: lane.Group},
		laneLevel:   {Group: lane.Group, Name: lane.Name},
		tenantLevel: lane,
	}

	for level, part := range parts {
		key := shareKey{level: level, lane: part}
		if q.shares[key] == nil {
			q.shares[key] = &share{key: key}
		}
		t.shares[level] = q.shares[key]
		t.shares[level].tickets++
	}

	q.tickets[request] = append(q.tickets[request], t)
	q.waiting = append(q.waiting, t)
	return t
}

// qualifies reports whether a worker is available to the ticket.
func (q *Queue[T]) qualifies(t *ticket[T]) bool {
	group := t.shares[groupLevel]
	lane := t.shares[laneLevel]
	limit := max(q.width, sharedWorkers)
	if lane.running == 0 {
		limit += laneReserve
	}
	if group.running == 0 {
		limit += groupReserve
	}
	return lane.running < q.width && q.running < limit
}

// admit gives a waiting ticket a worker.
func (q *Queue[T]) admit(t *ticket[T]) {
	q.waiting = slices.DeleteFunc(q.waiting, func(other *ticket[T]) bool { return other == t })
	t.admitted = true
	q.running++
	q.turn++
	for _, s := range t.shares {
		s.running++
		s.turns++
		s.lastTurn = q.turn
	}
}

// drop removes some tickets of a request, and passes their workers on.
func (q *Queue[T]) drop(request T, selects func(*ticket[T]) bool) {
	before := q.running
	for _, t := range q.tickets[request] {
		if selects(t) {
			q.remove(t)
		}
	}

	q.tickets[request] = slices.DeleteFunc(q.tickets[request], selects)
	if len(q.tickets[request]) == 0 {
		delete(q.tickets, request)
	}
	if q.running == before {
		return
	}

	for t := q.next(); t != nil; t = q.next() {
		q.admit(t)
		q.AddWithOpts(priorityqueue.AddOpts{Priority: new(t.priority)}, t.request)
	}
}

func (q *Queue[T]) remove(t *ticket[T]) {
	if t.admitted {
		q.running--
	} else {
		q.waiting = slices.DeleteFunc(q.waiting, func(other *ticket[T]) bool { return other == t })
	}

	for _, s := range t.shares {
		if t.admitted {
			s.running--
		}
		s.tickets--
		if s.tickets == 0 {
			delete(q.shares, s.key)
		}
	}
}

// next returns the waiting ticket that runs next, or nil if none qualifies.
func (q *Queue[T]) next() (best *ticket[T]) {
	for _, t := range q.waiting {
		if q.qualifies(t) && (best == nil || t.precedes(best)) {
			best = t
		}
	}
	return best
}

// precedes prefers the group, lane and tenant with fewer workers, and then the one whose last turn is longer ago.
// Within a tenant, the priority usually decides. other must have arrived before t.
func (t *ticket[T]) precedes(other *ticket[T]) bool {
	for level, a := range t.shares {
		b := other.shares[level]
		if a == b {
			continue
		}
		if a.running != b.running {
			return a.running < b.running
		}
		return a.lastTurn < b.lastTurn
	}

	nextTurn := t.shares[tenantLevel].turns + 1
	oldestFirst := nextTurn%oldestFirstEvery == 0
	return !oldestFirst && t.priority > other.priority
}
