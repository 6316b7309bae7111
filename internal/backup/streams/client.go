// Package streams backs up, verifies and restores JetStream streams, which include key-value buckets and object stores.
//
// jsm.go reads and writes the archives. The transfers are implemented here, because jsm.go's own buffer a snapshot
// without limit, drop configuration fields that they do not know, and refuse memory streams and new names. The server
// ends a transfer after five seconds of silence, so both directions keep it alive while the destination is slow.
// After a full copy, a backup stores increments, and a restore joins them while it sends the messages.
// A local file is used for servers before 2.15, for the stream that a restore replaces, and after a failed upload.
package streams

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/jsm.go/api"
	"github.com/nats-io/nats.go"
	"k8s.io/apimachinery/pkg/util/version"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
)

const (
	// defaultPrefix is that of the JetStream API without a domain.
	defaultPrefix = "$JS.API."

	requestTimeout = 30 * time.Second
	dialTimeout    = 10 * time.Second

	// maxPages ends a listing that a server would continue forever.
	maxPages = 100_000
	// overlapFraction makes each page of a listing repeat a tenth of the previous one.
	overlapFraction = 10
)

// A Client is a connection to one account.
type Client struct {
	conn      *nats.Conn
	prefix    string
	damaged   map[string][]string
	suspected []string
	// A cluster keeps the name of a stream whose restore failed, and of one that it cannot load, but reports both as not
	// found. begun has the streams that this client has deleted or begun to restore, and unloaded has the other such
	// names that it met.
	begun, unloaded sync.Map
	// refusedSpares has the streams whose restore with a spare replica has failed.
	refusedSpares sync.Map
	// account caches the result of accountInfo.
	account     *api.JetStreamAccountStats
	accountOnce sync.Once
}

// Dial connects to an account.
func Dial(ctx context.Context, config task.Connection) (*Client, error) {
	c := &Client{prefix: defaultPrefix}
	if config.JetStreamDomain != "" {
		c.prefix = "$JS." + config.JetStreamDomain + ".API."
	}

	options, err := config.Options()
	if err != nil {
		return c, failure.Wrap(task.SourceFailed, err)
	}

	options = append(options,
		nats.Name("holdfast-backup"), nats.CustomInboxPrefix(task.InboxPrefix), nats.Timeout(dialTimeout))
	err = failure.Retry(ctx, func() (err error) {
		c.conn, err = nats.Connect(strings.Join(config.Servers, ","), options...)
		if isUnreachable(err) {
			return failure.Outage(err)
		}
		return err
	})
	return c, failure.Wrap(task.SourceFailed, err)
}

// Close closes the connection.
func (c *Client) Close() { c.conn.Close() }

// readsArchives reports whether the server has the archive format of nats-server 2.15.
func (c *Client) readsArchives() bool {
	running, err := version.ParseGeneric(c.conn.ConnectedServerVersion())
	return err != nil || running.AtLeast(version.MajorMinor(2, 15)) // an unknown version counts as current
}

// A refusalError is an error reply in the server's own words.
type refusalError struct{ reply *jswire.Error }

func (e refusalError) Error() string { return e.reply.Description }
func (e refusalError) Unwrap() error { return e.reply }

// HTTPStatusCode tells failure.Retry whether the error is permanent.
func (e refusalError) HTTPStatusCode() int { return e.reply.Status }

// call makes one request of the JetStream API. The request and the response may be nil.
func (c *Client) call(ctx context.Context, operation string, request, response any) error {
	return c.request(ctx, c.prefix+operation, request, response, requestTimeout)
}

// request ignores the memory budget, because a backup must read a message of any size.
func (c *Client) request(ctx context.Context, subject string, request, response any, timeout time.Duration) error {
	return c.requestWith(ctx, subject, nil, request, response, timeout)
}

// publish stores a message in a key-value bucket, and waits for the server's confirmation.
func (c *Client) publish(ctx context.Context, subject string, header nats.Header, data []byte) error {
	if c.prefix != defaultPrefix {
		subject = c.prefix + subject
	}
	return c.requestWith(ctx, subject, header, data, &object{}, requestTimeout)
}

func (c *Client) requestWith(
	ctx context.Context, subject string, header nats.Header, request, response any, timeout time.Duration,
) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	transport := jswire.Transport(func(ctx context.Context, subject string, body []byte) ([]byte, error) {
		return c.exchange(ctx, &nats.Msg{Subject: subject, Header: header, Data: body})
	})
	err := transport.RequestWith(ctx, subject, request, response, json.Unmarshal)
	if reply, isRefused := errors.AsType[*jswire.Error](err); isRefused {
		err = refusalError{reply}
	}
	if isOutage(err) {
		err = failure.Outage(err)
	}
	return failure.Wrap(task.SourceFailed, err)
}

// exchange returns the reply to a request. It marks the errors that a restarting server can cause.
func (c *Client) exchange(ctx context.Context, request *nats.Msg) ([]byte, error) {
	reply, err := c.conn.RequestMsgWithContext(ctx, request)
	if err == nil {
		return reply.Data, nil
	}

	// A denied request only times out. The connection has the reason.
	cause := cmp.Or(c.conn.LastError(), err)
	if !errors.Is(cause, nats.ErrPermissionViolation) && !c.conn.IsClosed() {
		cause = unansweredError{cause}
	}
	return nil, failure.New(task.SourceFailed, "request to %s: %w", request.Subject, cause)
}

// A description is a stream's configuration and state. It is also the content of backup.json.
type description struct {
	Config object          `json:"config"`
	State  api.StreamState `json:"state"`
	// The other fields are set only in the answer to STREAM.INFO.
	Cluster object    `json:"cluster,omitempty"`
	Created time.Time `json:"created,omitzero"`
	Mirror  object    `json:"mirror,omitempty"`
	Sources []object  `json:"sources,omitempty"`
}

var errNoLeader = failure.New(task.SourceFailed, "the stream has no leader")

// isLeaderless reports whether the state is only that of one member, which may be behind or have an empty disk.
func (d *description) isLeaderless() bool { return d.Cluster != nil && d.Cluster.text("leader") == "" }

// describe returns nil if the stream does not exist. It waits for an election, but the result can still be leaderless.
func (c *Client) describe(ctx context.Context, stream string) (found *description, err error) {
	err = failure.Retry(ctx, func() (err error) {
		found, err = c.describeOnce(ctx, stream)
		if found != nil && found.isLeaderless() {
			return errNoLeader
		}
		return err
	})
	if errors.Is(err, errNoLeader) {
		return found, nil
	}
	return found, err
}

// describeOnce returns nil if the stream does not exist, or if the request fails.
func (c *Client) describeOnce(ctx context.Context, stream string) (*description, error) {
	var found description
	err := c.call(ctx, "STREAM.INFO."+stream, nil, &found)
	if jswire.HasCode(err, jswire.CodeStreamNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return &found, nil
}

// getMessage asks a stream's leader for a message. It returns nil if there is none.
func (c *Client) getMessage(ctx context.Context, stream string, request object) (*api.StoredMsg, error) {
	var response struct {
		Message *api.StoredMsg `json:"message"`
	}
	err := failure.Retry(ctx, func() error { return c.call(ctx, "STREAM.MSG.GET."+stream, request, &response) })
	if jswire.HasCode(err, jswire.CodeMessageNotFound) {
		return nil, nil
	}
	return response.Message, err
}

// Names returns the names of the account's streams, including those that are offline.
func (c *Client) Names(ctx context.Context) ([]string, error) {
	return c.listNames(ctx, "STREAM.NAMES")
}

// listNames returns all pages of a request for the names of streams or of consumers.
func (c *Client) listNames(ctx context.Context, operation string) (names []string, err error) {
	listPage := func(offset int) ([]string, int, error) {
		var page struct {
			Streams   []string `json:"streams"`
			Consumers []string `json:"consumers"`
			Total     int      `json:"total"`
		}
		err := c.call(ctx, operation, object{"offset": offset}, &page)
		return append(page.Streams, page.Consumers...), page.Total, err
	}
	err = eachSorted(ctx, listPage, func(name string) error {
		names = append(names, name)
		return nil
	})
	return names, err
}

// eachSorted visits a sorted list that the server pages by offset. A removal between two requests shifts the list, so
// each page must overlap what was visited, or an entry that existed throughout could be skipped.
func eachSorted(ctx context.Context, fetch func(offset int) ([]string, int, error), visit func(string) error) error {
	last := ""
	offset := 0
	for range maxPages {
		var page []string
		var total int
		err := failure.Retry(ctx, func() (err error) {
			page, total, err = fetch(offset)
			return err
		})
		if err != nil {
			return err
		}

		slices.Sort(page)
		overlaps := len(page) > 0 && page[0] <= last
		if offset > 0 && !overlaps {
			offset /= 2
			continue
		}
		for _, entry := range page {
			if entry > last {
				if err := visit(entry); err != nil {
					return err
				}
				last = entry
			}
		}
		if offset+len(page) >= total {
			return nil
		}
		offset += len(page) - len(page)/overlapFraction
	}
	return failure.New(task.SourceFailed, "the server's list does not end")
}

// An object is a JSON object whose unknown fields are preserved.
type object map[string]any

// UnmarshalJSON keeps 64-bit integers exact.
func (o *object) UnmarshalJSON(data []byte) error {
	decoder := json.NewDecoder(strings.NewReader(string(data)))
	decoder.UseNumber()
	*o = nil
	return decoder.Decode((*map[string]any)(o))
}

func (o object) text(field string) string {
	value, _ := o[field].(string)
	return value
}

func (o object) number(field string) int64 {
	value, _ := o[field].(json.Number)
	number, _ := value.Int64()
	return number
}

func (o object) child(field string) object {
	value, _ := o[field].(map[string]any)
	return value
}
