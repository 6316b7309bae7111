// Package jsapi is a client for the stream and consumer endpoints of the JetStream API. Unlike the typed client in
// nats.go, it preserves configuration fields that it does not know.
package jsapi

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
)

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
	Pending     int64    `json:"num_pending"`
	AckPending  int64    `json:"num_ack_pending"`
	Redelivered int64    `json:"num_redelivered"`
	Delivered   Activity `json:"delivered"`
	AckFloor    Activity `json:"ack_floor"`
	Paused      bool     `json:"paused"`
	// NumWaiting counts the open pull requests. PushBound is true if a push consumer has a subscriber.
	NumWaiting int64 `json:"num_waiting"`
	PushBound  bool  `json:"push_bound"`
}

// Activity is how far a consumer has delivered or acknowledged.
type Activity struct {
	monitorapi.Position

	// LastActive is the time of the last delivery or acknowledgement, or zero if the leader has seen none.
	LastActive time.Time `json:"last_active,omitzero"`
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
	Error  *jswire.Error `json:"error"`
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

// A Client manages either the streams of an account or the consumers of one stream.
type Client struct {
	Transport jswire.Transport
	// Stream, if set, selects the consumers of that stream.
	Stream string
	// Received, if set, counts the bytes that ReadAll has received.
	Received *atomic.Int64
}

func (c Client) managesConsumers() bool { return c.Stream != "" }

func (c Client) subject(verb string) string {
	if c.managesConsumers() {
		return "$JS.API.CONSUMER." + verb + "." + c.Stream
	}
	return "$JS.API.STREAM." + verb
}

// request sends a request about one object. Some replies, such as that to a deletion, leave the result empty.
func (c Client) request(ctx context.Context, verb, name string, body any) (*Info, error) {
	out := &Info{}
	err := c.Transport.Request(ctx, c.subject(verb)+"."+name, body, out)
	return out, err
}

func (c Client) requestInfo(ctx context.Context, verb, name string, body any) (*Info, error) {
	out, err := c.request(ctx, verb, name, body)
	if err != nil {
		return nil, err
	}
	if len(out.Config) == 0 {
		return nil, errors.New("the server's reply contains no configuration")
	}
	return out, nil
}

// Get returns an object, or nil if the server replies that it does not exist. A consumer's missing stream is an error.
func (c Client) Get(ctx context.Context, name string) (*Info, error) {
	info, err := c.requestInfo(ctx, "INFO", name, nil)
	if jswire.HasCode(err, jswire.CodeConsumerNotFound) || (!c.managesConsumers() && IsStreamNotFound(err)) {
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
	return jswire.List(ctx, c.Transport, c.subject("LIST"), func(info Info) { visit(info.Name(), &info) })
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
	if !jswire.HasCode(err, jswire.CodeNoConsumerToUpdate) {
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
	if jswire.HasCode(err, jswire.CodeStreamNotFound, jswire.CodeConsumerNotFound) {
		return nil
	}
	return err
}

// StoredSubjects returns the subjects of the parent stream that match filter and have messages. The server limits their
// number, so isComplete can be false. It is also false without a leader.
func (c Client) StoredSubjects(ctx context.Context, filter string) (subjects []string, isComplete bool, err error) {
	var out struct {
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

	isAuthoritative := (&Info{Cluster: out.Cluster}).IsAuthoritative()
	return slices.Sorted(maps.Keys(out.State.Subjects)), isAuthoritative && len(out.State.Subjects) >= out.Total, nil
}
