package resolver

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
)

// Servers is an immutable snapshot of the roster. Servers are named cluster/server.
type Servers struct {
	connection types.NamespacedName
	conn       *nats.Conn
	address    address
	members    map[string]member
	// size estimates the memory of the members, in bytes.
	size int
}

// Connection returns the NatsConnection that reaches the servers.
func (s *Servers) Connection() types.NamespacedName { return s.connection }

// Len returns the number of known servers.
func (s *Servers) Len() int { return len(s.members) }

// idLength is the length of a server ID, which is a public key.
const idLength = 56

// ids returns the first IDs of the known processes, in order.
func (s *Servers) ids(limit int) []string {
	ids := sets.New[string]()
	for _, server := range s.members {
		if server.id != "" && len(server.id) <= idLength {
			ids.Insert(server.id)
		}
	}
	return sets.List(ids)[:min(ids.Len(), limit)]
}

// includesAny reports whether a known process has one of the IDs.
func (s *Servers) includesAny(ids []string) bool {
	return sets.New(s.ids(s.Len())...).HasAny(ids...)
}

// MaxPayload returns the size of the largest JWT that can be pushed, in bytes.
func (s *Servers) MaxPayload() int { return int(s.conn.MaxPayload()) }

// Standalone returns the JetStream storage of the connected server, and reports whether it has no JetStream cluster.
func (s *Servers) Standalone() (sysapi.JetStreamStats, bool) {
	for _, server := range s.members {
		stats := server.jetStream
		if server.id == s.conn.ConnectedServerId() {
			return stats, stats.Config != nil && stats.Meta == nil
		}
	}
	return sysapi.JetStreamStats{}, false
}

// Silent returns the servers that did not respond to the poll.
func (s *Servers) Silent() []string {
	return s.names(func(_ string, server member) bool { return !server.responding })
}

func (s *Servers) names(matches func(name string, server member) bool) []string {
	var names []string
	for name, server := range s.members {
		if matches(name, server) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// fullResolvers returns the number of replies to expect for a lookup.
func (s *Servers) fullResolvers() int {
	return len(s.names(func(_ string, server member) bool { return server.responding && !server.cacheOnly }))
}

// processes maps each server to its ID, or to "" if it is silent.
func (s *Servers) processes() map[string]string {
	ids := map[string]string{}
	for name, server := range s.members {
		ids[name] = ""
		if server.responding {
			ids[name] = server.id
		}
	}
	return ids
}

// A reply contains the fields of the system API responses that this package uses.
type reply = sysapi.Reply[payload]

type payload struct {
	Disabled    bool
	Connections []struct {
		CID  uint64
		Kind string
	}
	// Total counts the connections of all pages.
	Total    int64
	Accounts []struct {
		ID      string
		Streams []claims.Stream `json:"stream_detail"`
	} `json:"account_details"`
	Meta struct {
		Size int `json:"cluster_size"`
	} `json:"meta_cluster"`
}

func sender(r reply) string { return path.Join(r.Server.Cluster, r.Server.Name) }

// gather broadcasts a request and returns the replies by server name.
func (s *Servers) gather(ctx context.Context, subject string, body []byte) (map[string]reply, error) {
	awaited := sets.New(s.names(func(_ string, server member) bool { return server.responding })...)
	replies := map[string]reply{}
	err := s.collect(ctx, subject, body, func(parsed reply) bool {
		replies[sender(parsed)] = parsed
		awaited.Delete(sender(parsed))
		return awaited.Len() == 0
	})
	return replies, err
}

// collect broadcasts a request, and passes each reply that names its server to receive until that returns true. The
// replies are charged to the memory budget, and the first that exceeds it is an error.
func (s *Servers) collect(ctx context.Context, subject string, body []byte, receive func(reply) bool) error {
	var exhausted error
	err := sysapi.Broadcast(ctx, s.conn, subject, body, func(data []byte) bool {
		var parsed reply
		err := memlimit.Unmarshal(ctx, data, &parsed)
		if errors.Is(err, memlimit.ErrExhausted) {
			exhausted = err
			return true
		}
		return err == nil && parsed.Server.ID != "" && receive(parsed)
	})
	return cmp.Or(exhausted, err)
}

// Failures maps each server that did not confirm a request to the cause.
type Failures map[string]string

// String lists the first few failures.
func (f Failures) String() string {
	causes := lists.Map(slices.Sorted(maps.Keys(f)), func(name string) string { return msgfmt.Because(name, f[name]) })
	return msgfmt.Reasons(causes)
}

// HasDeleted reports whether a server has refused a JWT that was not issued after the last deletion of its account.
// Servers remember deletions from version 2.15.4.
func (f Failures) HasDeleted() bool {
	for _, cause := range f {
		if strings.Contains(cause, "jwt was deleted") {
			return true
		}
	}
	return false
}

func (s *Servers) failures(replies map[string]reply) Failures {
	failed := Failures{}
	for name := range s.members {
		if reply, replied := replies[name]; !replied {
			failed[name] = "no reply"
		} else if reply.Error.Description != "" {
			failed[name] = reply.Error.Description
		}
	}
	return failed
}
