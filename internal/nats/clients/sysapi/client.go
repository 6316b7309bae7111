// Package sysapi is the client for the system account of nats-servers, which all three NATS controllers use.
//
// A Client queries one server at a time. Queries address a server by name and reloads address a process by ID; the
// connected server routes them. Replies use the monitorapi types. Broadcast collects the replies of all servers. There
// are no retries and no caching, and errors never include credentials.
//
// Dial and Pool provide the cluster controller's connections, and Over uses one that exists.
// docs/reference/nats-permissions.md lists the subjects that each controller needs.
package sysapi

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/holdfast-dev/holdfast/internal/kit/latency"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
)

const (
	// requestTimeout bounds a VARZ request, so that an unresponsive server delays an observation only briefly.
	requestTimeout = 2 * time.Second
	// reloadTimeout is longer, because the server replies only after applying the configuration.
	reloadTimeout = 10 * time.Second
	// inbox is the reply prefix, the only subject that the system user needs to subscribe to.
	inbox = "_INBOX.cluster-controller"
)

// Client queries the servers of one NATS cluster over one connection.
type Client struct {
	// conn is nil unless the client was dialed.
	conn *nats.Conn
	send func(ctx context.Context, subject string, body []byte) (*nats.Msg, error)
	// filter restricts queries to one cluster or JetStream domain.
	filter map[string]any
	// refused holds the last permissions violation.
	refused atomic.Pointer[violation]
	suspect atomic.Bool
}

// Over returns a client for the JetStream domain of the connected server, which has the given ID, and that server's
// description. send returns the payload of the reply to one request. The client cannot be closed.
func Over(
	ctx context.Context, send func(ctx context.Context, subject string, body []byte) ([]byte, error), id string,
) (*Client, Description, error) {
	c := &Client{send: func(ctx context.Context, subject string, body []byte) (*nats.Msg, error) {
		data, err := send(ctx, subject, body)
		return &nats.Msg{Data: data}, err
	}}
	var connected Description
	err := c.request(ctx, "$SYS.REQ.SERVER."+id+".JSZ", nil, "the connected server", connected.fields())
	if errors.Is(err, nats.ErrNoResponders) {
		err = errors.New("the connection's user is not in the system account")
	}

	c.filter = map[string]any{"domain": connected.Server.Domain}
	return c, connected, err
}

// A Description is a server's identity, and its JetStream state without accounts.
type Description struct {
	Server Sender
	Jsz    monitorapi.Jsz
}

func (d *Description) fields() monitorapi.Fields {
	return monitorapi.Fields{"server": &d.Server, "data": &d.Jsz}
}

// Describe returns the description of the named server.
func (c *Client) Describe(ctx context.Context, server string) (Description, error) {
	var reply Description
	err := c.query(ctx, monitorapi.GroupsTimeout, server, "JSZ", nil, reply.fields())
	return reply, err
}

// Stats returns the routes of the named server.
func (c *Client) Stats(ctx context.Context, server string) (Stats, error) {
	var reply Stats
	err := c.query(ctx, monitorapi.GroupsTimeout, server, "STATSZ", nil, monitorapi.Fields{"statsz": &reply})
	return reply, err
}

// Varz returns information about the named server's process.
func (c *Client) Varz(ctx context.Context, server string) (monitorapi.Varz, error) {
	var reply monitorapi.Varz
	err := c.query(ctx, requestTimeout, server, "VARZ", nil, &reply)
	if err == nil && (reply.ID == "" || reply.Name == "") {
		err = fmt.Errorf("query %s over $SYS: the reply to VARZ names no server", server)
	}
	return reply, err
}

// Jsz returns the named server's Raft groups for up to limit accounts starting at offset, sorted by account ID.
func (c *Client) Jsz(ctx context.Context, server string, offset, limit int) (monitorapi.Jsz, error) {
	return c.Streams(ctx, server, offset, limit, true /* withConsumers */)
}

// Streams is like Jsz, but can omit the consumers.
func (c *Client) Streams(
	ctx context.Context, server string, offset, limit int, consumers bool,
) (monitorapi.Jsz, error) {
	var reply monitorapi.Jsz
	err := c.query(ctx, monitorapi.GroupsTimeout, server, "JSZ", map[string]any{
		"accounts": true, "streams": true, "consumer": consumers, "config": true, "offset": offset, "limit": limit,
	}, &reply)
	if err == nil && reply.ServerID == "" {
		err = fmt.Errorf("query %s over $SYS: the reply to JSZ names no server", server)
	}
	return reply, err
}

// Healthz runs all health checks of the named server. It fails immediately if that was recently denied.
func (c *Client) Healthz(ctx context.Context, server string) (monitorapi.Healthz, error) {
	var reply monitorapi.Healthz
	if strings.Contains(c.LastDenial(), "HEALTHZ") {
		return reply, c.refused.Load().err
	}
	err := c.query(ctx, monitorapi.GroupsTimeout, server, "HEALTHZ", map[string]any{"details": true}, &reply)
	return reply, err
}

// Reload makes the process with the given server ID re-read its configuration. It returns ErrRefused if the server
// rejects the file and keeps its old configuration. Success does not prove that the kubelet had updated the file.
func (c *Client) Reload(ctx context.Context, id string) error {
	ctx, cancel := latency.WithTimeout(ctx, reloadTimeout)
	defer cancel()
	return c.request(ctx, "$SYS.REQ.SERVER."+id+".RELOAD", nil, id, nil)
}

// query broadcasts a request with a filter that only the named server matches.
func (c *Client) query(
	ctx context.Context, timeout time.Duration, server, what string, options map[string]any, reply any,
) error {
	ctx, cancel := latency.WithTimeout(ctx, timeout)
	defer cancel()
	body := map[string]any{"server_name": server, "exact_match": true}
	maps.Copy(body, c.filter)
	maps.Copy(body, options)
	return c.request(ctx, Ping(what), body, server, reply)
}

// request sends one request and decodes the data of its reply. If reply is a monitorapi.Fields, it selects the fields
// of the whole reply instead.
func (c *Client) request(ctx context.Context, subject string, body map[string]any, to string, reply any) error {
	failed := func(err error) error { return fmt.Errorf("query %s over $SYS: %s: %w", to, subject, err) }
	var payload []byte
	if body != nil {
		payload, _ = json.Marshal(body) // the values are strings, numbers and booleans
	}

	answer, err := c.send(ctx, subject, payload)
	if err != nil {
		return failed(err)
	}

	data, err := unpack(answer)
	if err != nil {
		return failed(err)
	}

	envelope, whole := reply.(monitorapi.Fields)
	if !whole {
		envelope = monitorapi.Fields{"data": reply}
	}

	var refusal *jswire.Error
	envelope["error"] = &refusal
	if err := monitorapi.Decode(ctx, data, len(answer.Data), envelope); err != nil {
		return failed(fmt.Errorf("read the reply: %w", err))
	}
	if refusal != nil {
		return failed(fmt.Errorf("%w: %s", ErrRefused, refusal.Description))
	}
	return nil
}

var (
	// ErrRefused means that the server replied with an error, as opposed to not replying.
	ErrRefused = errors.New("the server refused")
	errSilent  = errors.New("no answer")
)

// sendCompressed requests a compressed reply.
func (c *Client) sendCompressed(ctx context.Context, subject string, body []byte) (*nats.Msg, error) {
	message := &nats.Msg{Subject: subject, Header: nats.Header{}, Data: body}
	if strings.HasPrefix(subject, "$SYS.") { // the JetStream API drops system account requests that have a header
		message.Header.Set("Accept-Encoding", "gzip")
	}
	return c.exchange(ctx, message)
}

// exchange sends a request over the client's own connection, and explains a missing reply. Permissions violations
// arrive asynchronously, so the request itself only times out.
func (c *Client) exchange(ctx context.Context, message *nats.Msg) (*nats.Msg, error) {
	answer, err := c.conn.RequestMsgWithContext(ctx, message)
	switch {
	case err != nil && strings.Contains(c.LastDenial(), message.Subject):
		return nil, c.refused.Load().err
	case errors.Is(err, context.DeadlineExceeded) || errors.Is(err, nats.ErrNoResponders):
		return nil, errSilent
	}
	return answer, err
}

// violation is a permissions violation and the time of its report.
type violation struct {
	err error
	at  time.Time
}

// violationTTL limits how long a violation counts. An account's default permissions can change on an open connection.
const violationTTL = time.Minute

// LastDenial returns the last permissions violation that a server has reported within a minute, or "". It explains
// requests that time out.
func (c *Client) LastDenial() string {
	if last := c.refused.Load(); last != nil && time.Since(last.at) < violationTTL {
		return last.err.Error()
	}
	return ""
}

// MarkSuspect makes the pool replace this connection on the next Get. Call it when most servers appear unresponsive,
// because the connected server may be the one that is partitioned.
func (c *Client) MarkSuspect() { c.suspect.Store(true) }

// unpack returns a reader of the uncompressed message.
func unpack(message *nats.Msg) (io.Reader, error) {
	switch encoding := message.Header.Get("Content-Encoding"); encoding {
	case "":
		return bytes.NewReader(message.Data), nil
	case "gzip":
		zipped, err := gzip.NewReader(bytes.NewReader(message.Data))
		if err != nil {
			return nil, fmt.Errorf("unpack the reply: %w", err)
		}
		return zipped, nil
	default:
		return nil, fmt.Errorf("the reply has the unsupported encoding %q", encoding)
	}
}

// Close closes the connection.
func (c *Client) Close() { c.conn.Close() }
