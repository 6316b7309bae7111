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
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
)

// ErrNotConfigured means that there is no system connection to use, as opposed to one that fails.
var ErrNotConfigured = errors.New("no system connection")

// Options configure a Roster.
type Options struct {
	// Connect returns the system account connection, or an error that wraps ErrNotConfigured.
	Connect func(context.Context) (*nats.Conn, error)
	// OnChange is called when a server joins, restarts, stops responding or leaves, and when the connection changes.
	OnChange func()
	// Period is the interval between polls.
	Period time.Duration
	// Grace is how long a server stays on the roster after it stops responding and its peers drop their routes to it.
	Grace time.Duration
}

// A Roster polls the servers with STATSZ. It is safe for concurrent use.
type Roster struct {
	options Options
	// polled is closed after the first poll.
	polled chan struct{}

	mu      sync.Mutex
	servers *Servers
	err     error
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
	return &Roster{options: options, polled: make(chan struct{}), servers: &Servers{}}
}

// Start polls until ctx is cancelled.
func (r *Roster) Start(ctx context.Context) error {
	signal := sync.OnceFunc(func() { close(r.polled) })
	previous := ""
	wait.UntilWithContext(ctx, func(ctx context.Context) {
		servers, err := r.poll(ctx)
		r.mu.Lock()
		r.servers = cmp.Or(servers, r.servers)
		r.err = err
		r.mu.Unlock()
		signal()
		if state := fmt.Sprint(r.servers.processes(), err); state != previous && ctx.Err() == nil {
			previous = state
			log.FromContext(ctx).Info("The server roster changed",
				"servers", r.servers.Len(), "silent", r.servers.Silent(), "problem", err)
			r.options.OnChange()
		}
	}, r.options.Period)
	return nil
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

// Lookup returns the JWTs that the servers store for an account. An error makes the result incomplete.
func (r *Roster) Lookup(ctx context.Context, account string) (stored Stored) {
	if servers, err := r.Servers(ctx); err == nil {
		stored, _ = servers.Lookup(ctx, account)
	}
	return stored
}

// poll returns the next snapshot. A server that does not respond stays in it for the grace period.
func (r *Roster) poll(ctx context.Context) (*Servers, error) {
	conn, err := r.options.Connect(ctx)
	if err != nil {
		return nil, err
	}

	next := &Servers{conn: conn, members: map[string]member{}}
	now := time.Now()
	for name, known := range r.servers.members {
		if r.err != nil { // the servers had no chance to respond while the connection was down
			known.lastSeen = now
		}
		if known.responding || now.Sub(known.lastSeen) < r.options.Grace {
			known.responding = false
			next.members[name] = known
		}
	}

	expected := 0
	err = sysapi.Broadcast(ctx, next.conn, sysapi.Ping("STATSZ"), nil, func(data []byte) bool {
		var stats reply
		if stats.Parse(data) {
			next.record(stats, now)
			expected = max(expected, stats.Stats.ActiveServers)
		}
		return next.Len() >= expected && len(next.Silent()) == 0
	})
	if err == nil && !maps.Equal(next.processes(), r.servers.processes()) {
		err = next.findCacheResolvers(ctx)
	}
	if err != nil {
		return nil, err
	}
	return next, nil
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
	s.members[sender(stats)] = from

	for _, route := range stats.Stats.Routes {
		if route.Name == "" {
			continue
		}
		name := path.Join(stats.Server.Cluster, route.Name)
		peer := s.members[name]
		peer.lastSeen = now
		peer.verdicts = cmp.Or(peer.verdicts, &sync.Map{})
		s.members[name] = peer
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
