package resolver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/claims"
)

// requestTimeout bounds the wait for the replies to one request.
const requestTimeout = 2 * time.Second

// Servers is an immutable snapshot of the roster. Servers are named cluster/server.
type Servers struct {
	conn    *nats.Conn
	members map[string]member
}

// Len returns the number of known servers.
func (s *Servers) Len() int { return len(s.members) }

// MaxPayload returns the size of the largest JWT that can be pushed, in bytes.
func (s *Servers) MaxPayload() int { return int(s.conn.MaxPayload()) }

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
type reply struct {
	Server struct {
		Name, ID, Cluster string
		JetStream         bool
	}
	Error struct{ Description string }
	Data  struct {
		Disabled    bool
		Connections []struct{ CID uint64 }
		Accounts    []struct {
			Streams []claims.Stream `json:"stream_detail"`
		} `json:"account_details"`
		Meta struct {
			Size int `json:"cluster_size"`
		} `json:"meta_cluster"`
	}
	Stats struct {
		Routes        []struct{ Name string }
		ActiveServers int `json:"active_servers"`
	} `json:"statsz"`
}

func parseReply(data []byte) (reply, bool) {
	var parsed reply
	err := json.Unmarshal(data, &parsed)
	return parsed, err == nil && parsed.Server.ID != ""
}

func (r reply) sender() string { return path.Join(r.Server.Cluster, r.Server.Name) }

// broadcast sends a request and passes each reply to receive, until receive returns true or the request times out. It
// returns an error only if there is no reply.
func (s *Servers) broadcast(ctx context.Context, subject string, body []byte, receive func([]byte) bool) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	// SubscribeSync would allocate a 512 KiB channel for every request.
	replies := make(chan *nats.Msg, 1024)
	inbox, err := s.conn.ChanSubscribe(s.conn.NewInbox(), replies)
	if err != nil {
		return fmt.Errorf("subscribing to replies: %w", err)
	}
	defer func() { _ = inbox.Unsubscribe() }()
	if err := s.conn.PublishRequest(subject, inbox.Subject, body); err != nil {
		return fmt.Errorf("sending the request: %w", err)
	}
	for err = errNoReply; ; err = nil {
		select {
		case message := <-replies:
			if message.Header.Get("Status") != "" { // no responders
				return err
			}
			if receive(message.Data) {
				return nil
			}
		case <-ctx.Done():
			return err
		}
	}
}

var errNoReply = errors.New(
	"no server replied; the connection needs a user with the auth-controller preset and servers with a full resolver")

// gather broadcasts a request and returns the replies by server name.
func (s *Servers) gather(ctx context.Context, subject string, body []byte) (map[string]reply, error) {
	awaited := sets.New(s.names(func(_ string, server member) bool { return server.responding })...)
	replies := map[string]reply{}
	err := s.broadcast(ctx, subject, body, func(data []byte) bool {
		if parsed, ok := parseReply(data); ok {
			replies[parsed.sender()] = parsed
			awaited.Delete(parsed.sender())
		}
		return awaited.Len() == 0
	})
	return replies, err
}

// Failures maps each server that did not confirm a request to the cause.
type Failures map[string]string

// String lists the first few failures.
func (f Failures) String() string {
	var causes []string
	for _, name := range slices.Sorted(maps.Keys(f)) {
		causes = append(causes, msgfmt.Because(name, f[name]))
	}
	return msgfmt.Reasons(causes)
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
