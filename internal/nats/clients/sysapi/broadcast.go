package sysapi

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go"

	"github.com/holdfast-dev/holdfast/internal/kit/latency"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
)

// Subjects of the account resolver.
const (
	ClaimsUpdate = "$SYS.REQ.CLAIMS.UPDATE"
	ClaimsDelete = "$SYS.REQ.CLAIMS.DELETE"
)

// ClaimsLookup returns the subject on which full resolvers reply with the JWT of an account, instead of a Reply.
func ClaimsLookup(account string) string { return "$SYS.REQ.ACCOUNT." + account + ".CLAIMS.LOOKUP" }

// Ping returns the subject on which every server serves a monitoring endpoint, such as JSZ.
func Ping(endpoint string) string { return "$SYS.REQ.SERVER.PING." + endpoint }

// Kick returns the subject on which the process with the given ID closes a client connection.
func Kick(id string) string { return "$SYS.REQ.SERVER." + id + ".KICK" }

// Sender identifies the server that sent a reply.
type Sender struct {
	Name, ID, Cluster, Domain string
	Tags                      []string
	JetStream                 bool
}

// Stats is the part of a STATSZ reply that shows which other servers exist, and the JetStream storage.
type Stats struct {
	Routes        []struct{ Name string }
	ActiveServers int `json:"active_servers"`
	JetStream     JetStreamStats
}

// JetStreamStats has a server's storage limits, and what its streams reserve with their maximum sizes, in bytes.
type JetStreamStats struct {
	// Config is nil without JetStream, and Meta is nil for a standalone server.
	Config *struct {
		Memory int64 `json:"max_memory"`
		Disk   int64 `json:"max_storage"`
	}
	Stats struct {
		Memory uint64 `json:"reserved_memory"`
		Disk   uint64 `json:"reserved_storage"`
	}
	Meta *struct{}
}

// A Reply is one server's response to a broadcast.
type Reply[Data any] struct {
	Server Sender
	Error  struct{ Description string }
	Data   Data
	Stats  Stats `json:"statsz"`
}

var errNoReply = errors.New(
	"no server replied; the connection needs a user with the auth-controller preset and servers with a full resolver")

// maxQueuedReplies is the number of replies to one broadcast that can wait to be processed.
const maxQueuedReplies = 1024

// Broadcast sends a request and passes each reply to receive, until receive returns true or the request times out. It
// returns an error only if there is no reply.
func Broadcast(ctx context.Context, conn *nats.Conn, subject string, body []byte, receive func([]byte) bool) error {
	if err := ctx.Err(); err != nil { // publishing takes no context, and a paused leader must change nothing
		return fmt.Errorf("sending the request: %w", err)
	}

	ctx, cancel := latency.WithTimeout(ctx, requestTimeout)
	defer cancel()

	// SubscribeSync would allocate a 512 KiB channel for every request.
	replies := make(chan *nats.Msg, maxQueuedReplies)
	inbox, err := conn.ChanSubscribe(conn.NewInbox(), replies)
	if err != nil {
		return fmt.Errorf("subscribing to replies: %w", err)
	}
	defer func() { _ = inbox.Unsubscribe() }()

	if err := conn.PublishRequest(subject, inbox.Subject, body); err != nil {
		return fmt.Errorf("sending the request: %w", err)
	}

	err = errNoReply
	for {
		select {
		case message := <-replies:
			if message.Header.Get("Status") != "" { // no responders
				return err
			}
			if receive(message.Data) {
				return nil
			}
			err = nil // one reply is enough
		case <-ctx.Done():
			return err
		}
	}
}

// DescribeAll returns the description of every server, in any cluster, that replies within two seconds. It stops at
// the first that has a meta leader. It needs a dialed client.
func (c *Client) DescribeAll(ctx context.Context) []Description {
	return c.describeUntil(ctx, func(jsz monitorapi.Jsz) bool { return jsz.Meta != nil && jsz.Meta.Leader != "" })
}

// RollCall is like DescribeAll, but always waits for further replies.
func (c *Client) RollCall(ctx context.Context) []Description {
	return c.describeUntil(ctx, func(monitorapi.Jsz) bool { return false })
}

func (c *Client) describeUntil(ctx context.Context, isLast func(monitorapi.Jsz) bool) (all []Description) {
	_ = Broadcast(ctx, c.conn, Ping("JSZ"), nil, func(text []byte) bool { // an error means that there is no reply
		var reply Reply[monitorapi.Jsz]
		if err := memlimit.Unmarshal(ctx, text, &reply); err == nil && reply.Server.ID != "" {
			all = append(all, Description{Server: reply.Server, Jsz: reply.Data})
		}
		return isLast(reply.Data)
	})
	return all
}
