package forecast

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
)

func reply(code jswire.Code, description string) *jswire.Error {
	return &jswire.Error{Status: http.StatusBadRequest, Code: code, Description: description}
}

// The replies of nats-server that depend on an account, its other objects or its servers.
var (
	errNoPeers        = reply(jswire.CodeNoPeers, "no suitable peers for placement")
	errConsumerLimit  = reply(jswire.CodeConsumerLimit, "maximum consumers limit reached")
	errStreamLimit    = reply(jswire.CodeStreamLimit, "maximum number of streams reached")
	errMemory         = reply(jswire.CodeMemoryExceeded, "insufficient memory resources available")
	errStorage        = reply(jswire.CodeStorageExceeded, "insufficient storage resources available")
	errOnlyOneReplica = reply(jswire.CodeInvalidConfig,
		"persistMode Async and the subject > need a stream with one replica")
	errAboveAccount     = reply(jswire.CodeInvalidConfig, "maxConsumers exceeds the account's limit of consumers")
	errOverlap          = reply(jswire.CodeSubjectOverlap, "subjects overlap with an existing stream")
	errNotClustered     = reply(jswire.CodeNotClustered, "replicas > 1 not supported in non-clustered mode")
	errMaxBytesRequired = reply(jswire.CodeMaxBytesRequired, "account requires a stream config to have max bytes set")
	errNoTier           = reply(jswire.CodeNoLimits, "no JetStream default or applicable tiered limit present")
	errAckPending       = reply(jswire.CodeAckPendingLimit, "consumer max ack pending exceeds system limit")
	errStreamSize       = reply(jswire.CodeStreamSizeLimit, "stream max bytes exceeds account limit max stream bytes")
	errMoreReplicas     = reply(jswire.CodeReplicasExceedStream, "consumer config replica count exceeds parent stream")
	errOtherReplicas    = reply(jswire.CodeReplicasMustMatch,
		"consumer config replicas must match interest retention stream's replicas")
)

var errUnanswered = errors.New("some streams of the account do not answer, so their subjects and sizes are unknown")

// putStream creates or updates a stream.
func (v view) putStream(ctx context.Context, name string, desired config.Config) (*jsapi.Info, error) {
	current, err := v.get(ctx, "", name)
	if err != nil {
		return nil, err
	}

	accepted, err := v.tryStream(ctx, current, desired)
	if err != nil {
		return nil, err
	}

	// If the account cannot be read, an update can still be judged, unless it needs other subjects or more storage.
	err = v.admitStream(ctx, current, accepted)
	if IsRefusal(err) || (err != nil && changes(current, accepted, "subjects", "max_bytes", "num_replicas")) {
		return nil, err
	}

	if current == nil {
		v.inventories[name] = &inventory{known: map[string]*jsapi.Info{}, isListed: true}
	}
	return v.store("", name, current, accepted), nil
}

// changes reports whether an object is new, or gets another value in one of the fields.
func changes(current *jsapi.Info, desired config.Config, fields ...string) bool {
	return current == nil || !lists.All(fields, func(f string) bool { return config.Same(current.Config, desired, f) })
}

// admitStream returns the refusal of a valid stream that does not fit the servers, the account or its other streams.
func (v view) admitStream(ctx context.Context, current *jsapi.Info, desired config.Config) error {
	servers, err := v.Servers(ctx)
	if err != nil {
		return err
	}
	all, missing, err := v.list(ctx, "")
	if err != nil {
		return err
	}
	info, err := v.readInfo(ctx)
	if err != nil {
		return err
	}

	a := admission{stream: desired, isNew: current == nil, account: info.Account}
	if changes(current, desired, "max_bytes", "num_replicas") { // the servers have already placed any other stream
		a.servers = servers
	}
	for _, other := range all {
		if other.Name() == desired.Text("name") {
			continue
		}
		a.others = append(a.others, other.Config)
		if servers.Cluster == "" || servers.Cluster == clusterOf(other) {
			a.neighbours = append(a.neighbours, other.Config)
		}
	}

	for _, check := range []func() *jswire.Error{a.replicas, a.size, a.subjects, a.accountTotals, a.serverTotals} {
		if refused := check(); refused != nil {
			return refusalError{reply: refused}
		}
	}
	if len(missing) > 0 {
		return errUnanswered
	}
	return nil
}

// clusterOf returns the cluster to which a stream is pinned, or else the one that stores it. It is "" if unknown.
func clusterOf(stream *jsapi.Info) string {
	placement, _ := stream.Config["placement"].(map[string]any)
	pinned, _ := placement["cluster"].(string)
	return cmp.Or(pinned, stream.Cluster.Name)
}

// An admission is a stream with everything that decides whether the servers accept it.
type admission struct {
	stream  config.Config
	isNew   bool
	others  []config.Config
	account jsapi.Account
	servers Servers
	// neighbours has those of the others that are on the same servers.
	neighbours []config.Config
}

func replicasOf(stream config.Config) int64 { return max(stream.Int("num_replicas"), 1) }

// byStorage returns the value for the stream's storage.
func byStorage[T any](stream config.Config, memory, file T) T {
	if stream.Text("storage") == "memory" {
		return memory
	}
	return file
}

func (a admission) limits() jsapi.Limits { return a.account.UsageFor(replicasOf(a.stream)).Limits }

func (a admission) replicas() *jswire.Error {
	count := replicasOf(a.stream)
	allowsOnlyOne := a.stream.Text("persist_mode") == "async" || slices.Contains(a.stream.Texts("subjects"), ">")
	switch {
	case count > 1 && allowsOnlyOne:
		return errOnlyOneReplica
	case count > 1 && a.servers.IsStandalone:
		return errNotClustered
	case a.account.HasTiers() && a.limits() == jsapi.Limits{}:
		return errNoTier
	case a.servers.Members > 0 && count > a.servers.Members:
		return errNoPeers
	}
	return nil
}

func (a admission) size() *jswire.Error {
	limits := a.limits()
	size := a.stream.Int("max_bytes")
	switch {
	case limits.MaxBytesRequired && size <= 0:
		return errMaxBytesRequired
	case exceeds(size, byStorage(a.stream, limits.MaxMemoryStream, limits.MaxFileStream)):
		return errStreamSize
	case exceeds(a.stream.Int("max_consumers"), limits.MaxConsumers):
		return errAboveAccount
	}
	return nil
}

// exceeds compares a value with a limit that applies only if it is positive.
func exceeds(value, limit int64) bool { return limit > 0 && value > limit }

func (a admission) subjects() *jswire.Error {
	for _, subject := range a.stream.Texts("subjects") {
		if slices.ContainsFunc(a.others, func(other config.Config) bool { return overlaps(other, subject) }) {
			return errOverlap
		}
	}
	return nil
}

func (a admission) accountTotals() *jswire.Error {
	hasTiers := a.account.HasTiers()
	inTier := lists.Filter(a.others, func(other config.Config) bool {
		return !hasTiers || replicasOf(other) == replicasOf(a.stream)
	})
	if a.isNew && exceeds(int64(len(inTier))+1, a.limits().MaxStreams) {
		return errStreamLimit
	}

	limit := byStorage(a.stream, a.limits().MaxMemory, a.limits().MaxStorage)
	if limit >= 0 && a.reserved(inTier, !hasTiers) > float64(limit) {
		return byStorage(a.stream, errMemory, errStorage)
	}
	return nil
}

// serverTotals refuses only what cannot fit, however the replicas are placed and whatever other accounts reserve.
func (a admission) serverTotals() *jswire.Error {
	size := a.stream.Int("max_bytes")
	limit := byStorage(a.stream, a.servers.MaxMemory, a.servers.MaxFile)
	if limit <= 0 || size <= 0 {
		return nil
	}
	if size > limit || a.reserved(a.neighbours, true /* perReplica */) > float64(limit)*float64(a.servers.Members) {
		return byStorage(a.stream, errMemory, errStorage)
	}
	return nil
}

// reserved returns the bytes that the stream and the others with its storage reserve. An integer could overflow.
func (a admission) reserved(others []config.Config, perReplica bool) (sum float64) {
	add := func(stream config.Config, least int64) {
		size := float64(max(stream.Int("max_bytes"), least))
		if perReplica {
			size *= float64(replicasOf(stream))
		}
		sum += size
	}

	for _, other := range others {
		if other.Text("storage") == a.stream.Text("storage") {
			add(other, 0)
		}
	}
	if a.isNew {
		add(a.stream, 1) // even without maxBytes, a new stream needs room
	} else {
		add(a.stream, 0)
	}
	return sum
}

// putConsumer creates or updates a consumer.
func (v view) putConsumer(ctx context.Context, stream, name string, in request) (*jsapi.Info, error) {
	parent, err := v.require(ctx, "", stream)
	if err != nil {
		return nil, err
	}
	current, err := v.get(ctx, stream, name)
	if err != nil {
		return nil, err
	}

	isNew := in.Action == "create"
	info, err := v.readInfo(ctx)
	if err != nil && changes(current, in.Config, "max_ack_pending") {
		return nil, err
	}
	if refused := admitConsumer(parent, in.Config, isNew, info.Account); refused != nil {
		return nil, refusalError{reply: refused}
	}

	accepted, err := v.tryConsumer(ctx, parent, current, in)
	if err != nil {
		return nil, err
	}
	if current == nil {
		parent.State.Consumers++
	}
	return v.store(stream, name, current, accepted), nil
}

func admitConsumer(parent *jsapi.Info, desired config.Config, isNew bool, account jsapi.Account) *jswire.Error {
	own := desired.Int("num_replicas")
	inherited := replicasOf(parent.Config)
	replicas := inherited
	if own > 0 {
		replicas = own
	}

	limits := account.UsageFor(replicas).Limits
	count := parent.State.Consumers + 1
	switch {
	case replicas > inherited:
		return errMoreReplicas
	case replicas != inherited && parent.Config.Text("retention") != "limits":
		return errOtherReplicas
	case account.HasTiers() && limits == jsapi.Limits{}:
		return errNoTier
	case exceeds(desired.Int("max_ack_pending"), limits.MaxAckPending):
		return errAckPending
	case isNew && (exceeds(count, parent.Config.Int("max_consumers")) || exceeds(count, limits.MaxConsumers)):
		return errConsumerLimit
	}
	return nil
}

func (v view) deleteConsumer(ctx context.Context, stream, name string) error {
	parent, err := v.require(ctx, "", stream)
	if err == nil {
		parent.State.Consumers--
		v.inventoryOf(stream).known[name] = nil
	}
	return err
}
