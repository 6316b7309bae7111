// Package resolver manages the account JWTs on nats-servers through the system account. It uses only the subjects of
// the auth-controller preset.
//
// NATS has no cluster-wide view of accounts: each server replies to a broadcast for itself. A Roster therefore tracks
// which servers exist, so that a missing reply is distinguishable from a complete result.
package resolver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
)

// ErrNotConfigured means that there is no system connection to use, as opposed to one that fails.
var ErrNotConfigured = errors.New("no system connection")

// ErrStopped means that the roster no longer polls.
var ErrStopped = errors.New("the roster has stopped")

const (
	// maxRosterBytes bounds the memory for the servers that replies name. It is enough for several hundred.
	maxRosterBytes = 192 << 10
	// memberBytes estimates the memory of a member, without its name and ID.
	memberBytes = 256
)

var (
	errTooManyServers = errors.New("the replies name more servers than the controller can track")
	errInterrupted    = errors.New("the connection was closed during a request")
)

// Options configure a Roster.
type Options struct {
	// Connection is the NatsConnection that Connect uses.
	Connection types.NamespacedName
	// Connect returns the system account connection and the NatsConnection's URLs, or an error that wraps
	// ErrNotConfigured.
	Connect func(context.Context) (*nats.Conn, []string, error)
	// OnChange is called when a server joins, restarts, stops responding or leaves, and when the connection changes.
	OnChange func()
	// Earlier, if set, has the servers that another connection reached. If this connection reaches one of them, the
	// others stay on the roster as if they had stopped responding.
	Earlier *Servers
	// Namespace is charged for the memory of the replies to a poll.
	Namespace string
	// Period is the interval between polls.
	Period time.Duration
	// Grace is how long a server stays on the roster after it stops responding and its peers drop their routes to it.
	Grace time.Duration
}

// A Roster polls the servers with STATSZ. It is safe for concurrent use.
type Roster struct {
	options Options
	// polled is closed after the first poll, or when the roster stops.
	polled chan struct{}

	mu      sync.Mutex
	servers *Servers
	err     error
	// earlier is Options.Earlier until a server responds.
	earlier *Servers
}

// A member is one server on the roster.
type member struct {
	// id identifies the process. It is empty if the server is known only from the routes of its peers.
	id         string
	responding bool
	lastSeen   time.Time
	// cacheOnly is true for a cache resolver, which accepts updates but does not reply to lookups.
	cacheOnly bool
	// verdicts maps a signing key to a verdict. Trusted keys cannot change without a restart.
	verdicts  *sync.Map
	jetStream sysapi.JetStreamStats
}

// NewRoster returns a Roster, which the caller must start.
func NewRoster(options Options) *Roster {
	return &Roster{options: options, polled: make(chan struct{}), servers: &Servers{}, earlier: options.Earlier}
}

// Start polls until ctx is cancelled.
func (r *Roster) Start(ctx context.Context) error {
	signal := sync.OnceFunc(func() { close(r.polled) })
	defer signal()
	defer r.store(nil, ErrStopped)

	previous := ""
	wait.UntilWithContext(ctx, func(ctx context.Context) {
		servers, err := r.poll(ctx)
		if errors.Is(err, errInterrupted) { // only a new connection shows whether the servers are gone or refuse the login
			servers, err = r.poll(ctx)
		}
		if ctx.Err() != nil {
			return
		}

		r.store(servers, err)
		signal()
		if state := fmt.Sprint(r.servers.processes(), r.servers.address, err); state != previous {
			previous = state
			log.FromContext(ctx).Info("The server roster changed",
				"servers", r.servers.Len(), "silent", r.servers.Silent(), "problem", err)
			r.options.OnChange()
		}
	}, r.options.Period)
	return nil
}

// store records the result of a poll. servers is nil after an error.
func (r *Roster) store(servers *Servers, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.servers = cmp.Or(servers, r.servers)
	r.err = err
	if r.servers.Len() > 0 {
		r.earlier = nil
	}
}

// LastKnown returns the result of the latest successful poll, or else Options.Earlier.
func (r *Roster) LastKnown() *Servers {
	r.mu.Lock()
	defer r.mu.Unlock()
	return cmp.Or(r.earlier, r.servers)
}

// Servers returns the result of the latest poll, and waits for the first one.
func (r *Roster) Servers(ctx context.Context) (*Servers, error) {
	select {
	case <-r.polled:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.err != nil {
		return nil, r.err
	}
	return r.servers, nil
}

// poll returns the next snapshot. A server that does not respond stays in it for the grace period.
func (r *Roster) poll(ctx context.Context) (*Servers, error) {
	conn, urls, err := r.options.Connect(ctx)
	if err != nil {
		return nil, err
	}

	ctx, lease := memlimit.OpenFor(ctx, r.options.Namespace)
	defer lease.Release()

	next := &Servers{connection: r.options.Connection, conn: conn, members: map[string]member{}}
	next.address = addressOf(urls, conn.Opts.Url)
	previous := r.servers
	if !next.address.matches(previous.address) { // the NatsConnection may lead to another cluster now
		previous = &Servers{}
	}

	now := time.Now()
	for name, known := range previous.members {
		if r.err != nil { // the servers had no chance to respond while the connection was down
			known.lastSeen = now
		}
		if known.responding || now.Sub(known.lastSeen) < r.options.Grace {
			known.responding = false
			next.put(name, known)
		}
	}

	expected := 0
	err = next.collect(ctx, sysapi.Ping("STATSZ"), nil, func(stats reply) bool {
		next.record(stats, now)
		expected = max(expected, stats.Stats.ActiveServers)
		return next.isOverfull() || (next.Len() >= expected && len(next.Silent()) == 0)
	})
	if previous.Len() == 0 {
		next.inherit(r.LastKnown(), now)
	}
	if next.isOverfull() {
		err = errTooManyServers
	}
	if err == nil && !maps.Equal(next.processes(), previous.processes()) {
		err = next.findCacheResolvers(ctx)
	}
	if err != nil && conn.IsClosed() {
		err = errInterrupted
	}
	if err != nil {
		return nil, err
	}
	return next, nil
}

// put adds or replaces a member, unless the snapshot is too large.
func (s *Servers) put(name string, server member) {
	if old, known := s.members[name]; known {
		s.size += len(server.id) - len(old.id)
	} else {
		s.size += memberBytes + len(name) + len(server.id)
	}
	if !s.isOverfull() {
		s.members[name] = server
	}
}

func (s *Servers) isOverfull() bool { return s.size > maxRosterBytes }

// inherit adds the missing members of earlier, if both snapshots have a process in common.
func (s *Servers) inherit(earlier *Servers, now time.Time) {
	if !s.includesAny(earlier.ids(earlier.Len())) {
		return
	}

	for name, server := range earlier.members {
		if _, known := s.members[name]; !known {
			server.responding = false
			server.lastSeen = now
			s.put(name, server)
		}
	}
}

// record adds the sender of a STATSZ reply and the peers that it has routes to.
func (s *Servers) record(stats reply, now time.Time) {
	from := s.members[sender(stats)]
	if from.id != stats.Server.ID {
		from = member{id: stats.Server.ID, verdicts: &sync.Map{}}
	}

	from.responding = true
	from.lastSeen = now
	from.jetStream = stats.Stats.JetStream
	s.put(sender(stats), from)

	for _, route := range stats.Stats.Routes {
		if route.Name == "" {
			continue
		}
		name := path.Join(stats.Server.Cluster, route.Name)
		peer := s.members[name]
		peer.lastSeen = now
		peer.verdicts = cmp.Or(peer.verdicts, &sync.Map{})
		s.put(name, peer)
	}
}

// findCacheResolvers marks the servers that never reply to lookups. Only the reply to an update reveals the resolver
// type. Servers log the empty update as an error, so it is sent only if a lookup reply is missing.
func (s *Servers) findCacheResolvers(ctx context.Context) error {
	unused, err := keys.Generate(nkeys.PrefixByteAccount)
	if err != nil {
		return err
	}

	stored, err := s.Lookup(ctx, unused.Public)
	if err != nil {
		return err
	}
	if len(stored.JWTs) >= s.fullResolvers() {
		return nil
	}

	replies, err := s.gather(ctx, sysapi.ClaimsUpdate, nil)
	for name, reply := range replies {
		if server, known := s.members[name]; known {
			server.cacheOnly = strings.Contains(reply.Error.Description, "jwt update cache")
			s.members[name] = server
		}
	}
	return err
}
