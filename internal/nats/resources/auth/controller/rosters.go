package controller

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/resolver"
)

// rosters keeps one roster of servers for each NatsOperator, from its first use until the NatsOperator is deleted. It
// is safe for concurrent use.
type rosters struct {
	cache client.Reader
	pool  *connect.Pool
	// fallback is the connection of a NatsOperator without spec.systemConnectionRef. Its name can be empty.
	fallback      client.ObjectKey
	period, grace time.Duration

	// started is closed when lifetime is set.
	started  chan struct{}
	lifetime context.Context //nolint:containedctx // a roster outlives the reconcile that starts it
	// changing serializes the lookups of one NatsOperator, so that an older reference cannot replace a newer one.
	changing keyLocks

	mu       sync.Mutex
	running  map[refs.ID]*runningRoster
	watchers []func(context.Context, refs.ID)
}

// A route is the way to a NatsOperator's servers.
type route struct {
	connection client.ObjectKey
	// refusal is the reason why the connection must not be used, if there is one.
	refusal string
}

type runningRoster struct {
	*resolver.Roster
	route route
	stop  context.CancelFunc
}

// Start lets rosters poll until ctx is done.
func (r *rosters) Start(ctx context.Context) error {
	r.lifetime = ctx
	close(r.started)
	<-ctx.Done()

	r.mu.Lock() // current checks the lifetime under this lock
	defer r.mu.Unlock()
	r.pool.Close()
	return nil
}

// watch calls onChange with the NatsOperator whenever its roster changes.
func (r *rosters) watch(onChange func(context.Context, refs.ID)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.watchers = append(r.watchers, onChange)
}

func (r *rosters) notify(ctx context.Context, operator refs.ID) {
	r.mu.Lock()
	watchers := r.watchers
	r.mu.Unlock()
	for _, onChange := range watchers {
		onChange(ctx, operator)
	}
}

// connectionOf returns the NatsConnection that a NatsOperator uses. The name is empty if there is none.
func (r *rosters) connectionOf(operator *v1beta1.NatsOperator) client.ObjectKey {
	if id, isNamed := refs.SystemConnectionOf(operator); isNamed {
		return id.ObjectKey
	}
	return r.fallback
}

// routeOf checks the NatsOperator's reference. The default connection needs no grant, because an administrator set it.
func (r *rosters) routeOf(ctx context.Context, operator *v1beta1.NatsOperator) (route, error) {
	way := route{connection: r.connectionOf(operator)}
	if way.connection.Name == "" {
		way.refusal = refs.Of(operator).String() + " has no spec.systemConnectionRef"
	}

	id, isNamed := refs.SystemConnectionOf(operator)
	if !isNamed {
		return way, nil
	}
	err := refs.Authorize(ctx, r.cache, operator, id)
	if refs.IsDenied(err) {
		way.refusal = fmt.Sprintf("no NatsReferenceGrant admits %s to %s", refs.Of(operator), id)
	}
	return way, resource.IgnoreProblem(err)
}

// servers returns the servers that a NatsOperator's current connection reaches. The error wraps
// resolver.ErrNotConfigured if the NatsOperator or its connection does not exist, or the connection is not its own.
func (r *rosters) servers(ctx context.Context, operator refs.ID) (*resolver.Servers, error) {
	for {
		roster, err := r.current(ctx, operator)
		if err != nil {
			return nil, err
		}

		servers, err := roster.Servers(ctx)
		if !errors.Is(err, resolver.ErrStopped) { // otherwise, the reference has just changed
			return servers, err
		}
	}
}

// lookup returns the JWTs that a NatsOperator's servers store for an account. An error makes the result incomplete.
func (r *rosters) lookup(ctx context.Context, operator refs.ID, account string) (stored resolver.Stored) {
	if servers, err := r.servers(ctx, operator); err == nil {
		stored, _ = servers.Lookup(ctx, account)
	}
	return stored
}

// current returns the roster for the NatsOperator's present route, and starts it if necessary.
func (r *rosters) current(ctx context.Context, id refs.ID) (*resolver.Roster, error) {
	select {
	case <-r.started:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	defer r.changing.lock(id.String())()

	operator, err := peekOperator(ctx, r.cache, id)
	if apierrors.IsNotFound(err) {
		return nil, fmt.Errorf("%w: %s does not exist", resolver.ErrNotConfigured, id)
	}
	if err != nil {
		return nil, err
	}
	way, err := r.routeOf(ctx, operator)
	if err != nil {
		return nil, err
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.lifetime.Err(); err != nil {
		return nil, err
	}

	previous := r.running[id]
	if previous != nil && previous.route == way {
		return previous.Roster, nil
	}
	r.running[id] = r.start(id, way, previous)
	r.release(previous)
	return r.running[id].Roster, nil
}

// start begins to poll. previous is the NatsOperator's roster for another route, or nil.
func (r *rosters) start(id refs.ID, way route, previous *runningRoster) *runningRoster {
	ctx, stop := context.WithCancel(log.IntoContext(r.lifetime, log.FromContext(r.lifetime, "operator", id.ObjectKey)))
	dialer := &systemDialer{cache: r.cache, pool: r.pool, operator: id, route: way}
	options := resolver.Options{
		Connection: way.connection,
		Connect:    dialer.connect,
		OnChange:   func() { r.notify(ctx, id) },
		Namespace:  id.Namespace,
		Period:     r.period,
		Grace:      r.grace,
	}
	if previous != nil {
		options.Earlier = previous.LastKnown()
	}

	roster := resolver.NewRoster(options)
	go func() { _ = roster.Start(ctx) }() // never fails
	return &runningRoster{Roster: roster, route: way, stop: stop}
}

// forget stops the roster of a NatsOperator that no longer exists.
func (r *rosters) forget(key client.ObjectKey) {
	id := refs.ID{Kind: v1beta1.KindNatsOperator, ObjectKey: key}
	defer r.changing.lock(id.String())()
	r.mu.Lock()
	defer r.mu.Unlock()

	previous := r.running[id]
	delete(r.running, id)
	r.release(previous)
}

// release stops a roster that was removed from r.running, and closes its connection unless another roster uses it.
func (r *rosters) release(roster *runningRoster) {
	if roster == nil {
		return
	}

	roster.stop()
	for _, other := range r.running {
		if other.route == roster.route {
			return
		}
	}
	if roster.route.refusal == "" {
		r.pool.Forget(roster.route.connection)
	}
}

// peekOperator reads a NatsOperator without waiting for pending writes. The result shares memory with the cache.
func peekOperator(ctx context.Context, cache client.Reader, id refs.ID) (*v1beta1.NatsOperator, error) {
	operator := &v1beta1.NatsOperator{}
	err := cache.Get(ctx, id.ObjectKey, operator, client.UnsafeDisableDeepCopy, client.DisableReadYourWritesConsistency)
	return operator, err
}
