// Package jsapi is a client for the stream and consumer endpoints of the JetStream API. Unlike the typed client in
// nats.go, it preserves configuration fields that it does not know.
package jsapi

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/latency"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
)

const (
	// requestTimeout exceeds the four seconds that a cluster waits for offline streams when it builds a list.
	requestTimeout = 10 * time.Second
	// maxListed bounds the paging of a list.
	maxListed = 1 << 18
)

// A Transport sends one request and returns the payload of the reply.
type Transport func(ctx context.Context, subject string, body []byte) ([]byte, error)

// Over returns a Transport that uses conn and explains missing replies.
func Over(conn *nats.Conn) Transport {
	return func(ctx context.Context, subject string, body []byte) ([]byte, error) {
		ctx, cancel := latency.WithTimeout(ctx, requestTimeout)
		defer cancel()
		reply, err := conn.RequestWithContext(ctx, subject, body)
		switch {
		case err == nil:
			return reply.Data, nil
		case errors.Is(err, nats.ErrNoResponders):
			return nil, fmt.Errorf("JetStream is disabled or unavailable in this account: %w", err)
		case errors.Is(err, nats.ErrMaxPayload):
			return nil, fmt.Errorf("%w: it has %d bytes, and the limit is %d: %w", errNotSent, len(body), conn.MaxPayload(), err)
		case isDenied(conn.LastError(), subject):
			return nil, conn.LastError()
		}
		return nil, fmt.Errorf("no reply to %s: %w", subject, err)
	}
}

// InDomain returns a Transport that sends JetStream API requests to a domain. It returns t if domain is empty.
func (t Transport) InDomain(domain string) Transport {
	if domain == "" {
		return t
	}

	return func(ctx context.Context, subject string, body []byte) ([]byte, error) {
		if rest, found := strings.CutPrefix(subject, "$JS.API."); found {
			subject = "$JS." + domain + ".API." + rest
		}
		reply, err := t(ctx, subject, body)
		if errors.Is(err, nats.ErrNoResponders) {
			err = fmt.Errorf("JetStream domain %s is unknown, disconnected or disabled for this account: %w",
				domain, nats.ErrNoResponders)
		}
		return reply, err
	}
}

var readOnly = regexp.MustCompile(`^\$SYS\.|^\$JS\.API\.INFO$|^\$JS\.API\.(STREAM|CONSUMER)\.(INFO|LIST)(\.|$)`)

// Guarded returns a Transport that sends a request that can change something only if allow returns nil.
func (t Transport) Guarded(allow func(context.Context) error) Transport {
	return func(ctx context.Context, subject string, body []byte) ([]byte, error) {
		if !readOnly.MatchString(subject) {
			if err := allow(ctx); err != nil {
				return nil, fmt.Errorf("%w: %w", errNotSent, err)
			}
		}
		return t(ctx, subject, body)
	}
}

// isDenied reports whether err is a permission violation for subject or for the reply inbox.
func isDenied(err error, subject string) bool {
	return IsInboxDenied(err) || (errors.Is(err, nats.ErrPermissionViolation) && strings.Contains(err.Error(), subject))
}

// IsInboxDenied reports whether a connection's last error means that it may not receive replies.
func IsInboxDenied(err error) bool {
	return errors.Is(err, nats.ErrPermissionViolation) && strings.Contains(err.Error(), "_INBOX.")
}

// Info describes a stream or consumer.
type Info struct {
	Config  config.Config `json:"config"`
	Created time.Time     `json:"created"`
	// Time is the server's clock at the time of the reply.
	Time    time.Time `json:"ts"`
	Cluster Cluster   `json:"cluster"`
	// State is zero for consumers.
	State State `json:"state"`
	// Mirror and Sources are reported by the leader of a stream that replicates others.
	Mirror  *Origin  `json:"mirror"`
	Sources []Origin `json:"sources"`

	// Only consumers have these counters.
	Pending     int64               `json:"num_pending"`
	AckPending  int64               `json:"num_ack_pending"`
	Redelivered int64               `json:"num_redelivered"`
	Delivered   monitorapi.Position `json:"delivered"`
	AckFloor    monitorapi.Position `json:"ack_floor"`
	// NumWaiting counts the open pull requests. PushBound is true if a push consumer has a subscriber.
	NumWaiting int64 `json:"num_waiting"`
	PushBound  bool  `json:"push_bound"`
}

// Name returns the name of the stream or consumer.
func (i *Info) Name() string { return cmp.Or(i.Config.Text("name"), i.Config.Text("durable_name")) }

// CreatedAt returns the creation time as a resource's status has it.
func (i *Info) CreatedAt() v1beta1.Timestamp {
	return v1beta1.Timestamp(i.Created.UTC().Format(time.RFC3339Nano))
}

// IsClustered reports whether the reply is from a NATS cluster instead of a standalone server.
func (i *Info) IsClustered() bool { return i.Cluster.Name != "" }

// IsAuthoritative reports whether a leader replied. Without one, a replica that is behind can answer.
func (i *Info) IsAuthoritative() bool { return !i.IsClustered() || i.Cluster.Leader != "" }

// Origin describes the replication from a mirrored or sourced stream.
type Origin struct {
	Name     string `json:"name"`
	External struct {
		API string `json:"api"`
	} `json:"external"`
	Lag uint64 `json:"lag"`
	// Active is the time since the last message or heartbeat. It is negative if there has been none.
	Active time.Duration `json:"active"`
	Error  *Error        `json:"error"`
}

// State describes the contents of a stream.
type State struct {
	Messages  int64     `json:"messages"`
	Bytes     int64     `json:"bytes"`
	Subjects  int64     `json:"num_subjects"`
	Consumers int64     `json:"consumer_count"`
	FirstSeq  uint64    `json:"first_seq"`
	LastSeq   uint64    `json:"last_seq"`
	FirstTime time.Time `json:"first_ts"`
	LastTime  time.Time `json:"last_ts"`
	// Lost has the damaged messages that the server has dropped since it started, if details were requested.
	Lost *struct {
		Sequences []uint64 `json:"msgs"`
	} `json:"lost"`
}

// Cluster describes the Raft group of a stream or consumer.
type Cluster struct {
	// Name is the NATS cluster of the reporting server. It is empty on a standalone server.
	Name   string `json:"name"`
	Leader string `json:"leader"`
	// RaftGroup is a name with a random part, which all replicas share. It is empty for a single replica.
	RaftGroup string `json:"raft_group"`
	// Replicas lists the other members.
	Replicas []Peer `json:"replicas"`
	// Desired is set while the group changes its members.
	Desired *struct {
		// Name is the target NATS cluster.
		Name     string    `json:"name"`
		Created  time.Time `json:"created"`
		Replicas []Peer    `json:"replicas"`
	} `json:"desired"`
}

// Peer is a member of a Raft group.
type Peer struct {
	Name    string `json:"name"`
	Current bool   `json:"current"`
	Offline bool   `json:"offline"`
	Lag     uint64 `json:"lag"`
	// Active is the time since the reporting server last heard from the peer, or zero if it never has.
	Active time.Duration `json:"active"`
}

// reply is the union of the replies that Client reads.
type reply struct {
	Info

	Error     *Error `json:"error"`
	Total     int    `json:"total"`
	Limit     int    `json:"limit"`
	Streams   []Info `json:"streams"`
	Consumers []Info `json:"consumers"`
	// Missing names the objects of a list whose leaders did not answer.
	Missing []string `json:"missing"`
}

// A Client manages either the streams of an account or the consumers of one stream.
type Client struct {
	Transport Transport
	// Stream, if set, selects the consumers of that stream.
	Stream string
	// Received, if set, counts the bytes that ReadAll has received.
	Received *atomic.Int64
}

func (c Client) managesConsumers() bool { return c.Stream != "" }

func (c Client) request(ctx context.Context, verb, name string, body any) (*reply, error) {
	subject := "$JS.API.STREAM." + verb
	if c.managesConsumers() {
		subject = "$JS.API.CONSUMER." + verb + "." + c.Stream
	}
	if name != "" {
		subject += "." + name
	}
	return c.Transport.call(ctx, subject, body)
}

// call sends a request to the JetStream API and returns an error reply as an *Error.
func (t Transport) call(ctx context.Context, subject string, body any) (*reply, error) {
	out := &reply{}
	if err := t.Request(ctx, subject, body, out); err != nil {
		return nil, err
	}
	if out.Error != nil {
		return nil, out.Error
	}
	return out, nil
}

// Level returns the JetStream API level of the server that manages the account's streams. It is 0 before 2.11.
func (t Transport) Level(ctx context.Context) (int, error) {
	var out struct {
		Error *Error `json:"error"`
		API   struct {
			Level int `json:"level"`
		} `json:"api"`
	}

	if err := t.Request(ctx, "$JS.API.INFO", nil, &out); err != nil {
		return 0, err
	}
	if out.Error != nil {
		return 0, out.Error
	}
	return out.API.Level, nil
}

// Request sends body as JSON, unless it is nil, and decodes the reply into out.
func (t Transport) Request(ctx context.Context, subject string, body, out any) (err error) {
	var data []byte
	if body != nil {
		data, err = json.Marshal(body)
		if err != nil {
			return err
		}
	}

	data, err = t(ctx, subject, data)
	if err != nil {
		return err
	}
	if err := memlimit.Unmarshal(ctx, data, out); err != nil {
		return fmt.Errorf("decode the reply to %s: %w", subject, err)
	}
	return nil
}

func (c Client) requestInfo(ctx context.Context, verb, name string, body any) (*Info, error) {
	out, err := c.request(ctx, verb, name, body)
	if err != nil {
		return nil, err
	}
	if len(out.Config) == 0 {
		return nil, errors.New("the server's reply contains no configuration")
	}
	return &out.Info, nil
}

// Get returns an object, or nil if the server replies that it does not exist. A consumer's missing stream is an error.
func (c Client) Get(ctx context.Context, name string) (*Info, error) {
	info, err := c.requestInfo(ctx, "INFO", name, nil)
	if hasCode(err, codeConsumerNotFound) || (!c.managesConsumers() && IsStreamNotFound(err)) {
		return nil, nil
	}
	return info, err
}

// Parent returns the stream whose consumers the client manages. It is an error if the stream does not exist.
func (c Client) Parent(ctx context.Context) (*Info, error) {
	return Client{Transport: c.Transport}.requestInfo(ctx, "INFO", c.Stream, nil)
}

// List calls visit for each object. It can miss objects that are offline or that shift between pages.
func (c Client) List(ctx context.Context, visit func(name string, info *Info)) error {
	_, err := c.ListAndFindMissing(ctx, visit)
	return err
}

// ListAndFindMissing is like List, and returns the names of the objects whose leaders did not answer.
func (c Client) ListAndFindMissing(
	ctx context.Context, visit func(name string, info *Info),
) (missing []string, err error) {
	for offset := 0; offset < maxListed; {
		page, err := c.request(ctx, "LIST", "", map[string]int{"offset": offset})
		if err != nil {
			return nil, err
		}

		for _, info := range slices.Concat(page.Streams, page.Consumers) {
			visit(info.Name(), &info)
		}
		missing = append(missing, page.Missing...)
		offset += page.Limit
		if page.Limit <= 0 || offset >= page.Total {
			break
		}
	}
	return missing, nil
}

// Create creates an object. It fails if one exists with a different configuration.
func (c Client) Create(ctx context.Context, name string, desired config.Config) (*Info, error) {
	if c.managesConsumers() {
		return c.putConsumer(ctx, "create", name, desired)
	}
	// The server seals only existing streams.
	info, err := c.requestInfo(ctx, "CREATE", name, desired.With(config.Config{"sealed": nil}))
	if err != nil {
		return nil, err
	}
	if config.Same(info.Config, desired, "sealed") {
		return info, nil
	}
	return c.Update(ctx, name, desired)
}

// Update replaces the configuration of an existing object.
func (c Client) Update(ctx context.Context, name string, desired config.Config) (*Info, error) {
	if !c.managesConsumers() {
		return c.requestInfo(ctx, "UPDATE", name, desired)
	}
	info, err := c.putConsumer(ctx, "update", name, desired)
	if err != nil {
		return nil, err
	}
	if desired["pause_until"] == nil || config.Same(info.Config, desired, "pause_until") {
		return info, nil
	}
	// Updates ignore this field.
	pause := config.Config{"pause_until": desired["pause_until"]}
	info.Config = info.Config.With(pause)
	_, err = c.request(ctx, "PAUSE", name, pause)
	return info, err
}

// Resume removes the pause of a consumer, which Update leaves in place.
func (c Client) Resume(ctx context.Context, name string) error {
	_, err := c.request(ctx, "PAUSE", name, nil)
	return err
}

func (c Client) putConsumer(ctx context.Context, action, name string, desired config.Config) (*Info, error) {
	return c.requestInfo(ctx, "CREATE", name, map[string]any{"stream_name": c.Stream, "config": desired, "action": action})
}

// ValidateConsumer checks a consumer configuration without applying it. The API has no dry run, but the server
// validates an update before it looks for the consumer, so this updates one that does not exist.
func (c Client) ValidateConsumer(ctx context.Context, desired config.Config) error {
	name := "validate-" + rand.Text()
	_, err := c.putConsumer(ctx, "update", name, desired.With(config.Config{"name": name, "durable_name": name}))
	if !hasCode(err, codeNoConsumerToUpdate) {
		return err
	}

	// The server checks the rules of work queues only at creation.
	stream, err := c.Parent(ctx)
	if err != nil {
		return err
	}
	if stream.Config.Text("retention") != "workqueue" {
		return nil
	}

	ack := desired.Text("ack_policy")
	if ack == "none" || ack == "all" || desired.Text("deliver_policy") != "all" {
		return errWorkQueue
	}
	return nil
}

// Delete deletes an object. It succeeds if the object does not exist.
func (c Client) Delete(ctx context.Context, name string) error {
	_, err := c.request(ctx, "DELETE", name, nil)
	if hasCode(err, codeStreamNotFound, codeConsumerNotFound) {
		return nil
	}
	return err
}

// StoredSubjects returns the subjects of the parent stream that match filter and have messages. The server limits their
// number, so isComplete can be false. It is also false without a leader.
func (c Client) StoredSubjects(ctx context.Context, filter string) (subjects []string, isComplete bool, err error) {
	var out struct {
		Error   *Error  `json:"error"`
		Total   int     `json:"total"`
		Cluster Cluster `json:"cluster"`
		State   struct {
			Subjects map[string]uint64 `json:"subjects"`
		} `json:"state"`
	}

	request := map[string]string{"subjects_filter": filter}
	if err := c.Transport.Request(ctx, "$JS.API.STREAM.INFO."+c.Stream, request, &out); err != nil {
		return nil, false, err
	}
	if out.Error != nil {
		return nil, false, out.Error
	}

	isAuthoritative := (&Info{Cluster: out.Cluster}).IsAuthoritative()
	return slices.Sorted(maps.Keys(out.State.Subjects)), isAuthoritative && len(out.State.Subjects) >= out.Total, nil
}
