package lifecycle

import (
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/quota"
)

// This file decides when a stream that had to take fewer replicas than the default gets the rest. The marker records
// that the controller chose the number. No number is ever lowered.

// Room is what limits the added replicas of an account's streams.
type Room struct {
	// Tiers is nil if the account's limits could not be read.
	Tiers []quota.Tier
	// Streams has every stream of the account by name. It can be empty if the account has no limits.
	Streams map[string]quota.Stream
	// FreeBytes is what each server can still store in files. It omits the servers for which that is unknown.
	FreeBytes map[string]int64
}

// awaitsReplicas returns the next value of Marker.AwaitsReplicas. Removing spec.replicas hands the number to the
// controller. A resource that reclaims a stream has made no such edit.
func (s State) awaitsReplicas(marker config.Marker, declared config.Config) bool {
	if s.IsConsumer() || declared["num_replicas"] != nil || s.Current.Config.Int("num_replicas") >= DefaultReplicas {
		return false
	}
	isEdit := s.Status.Applied.Generation != 0 && s.Status.Applied.Generation != s.Object.GetGeneration()
	return marker.AwaitsReplicas || (isEdit && slices.Contains(marker.Fields, "num_replicas"))
}

// WithReplicas returns the configuration of a stream with a number of replicas that the controller has chosen.
func WithReplicas(stream config.Config, count int64) config.Config {
	marker := stream.Owner()
	marker.AwaitsReplicas = count < DefaultReplicas
	return stream.WithInt("num_replicas", count).OwnedBy(marker)
}

// WhyNotRaised returns why a stream cannot get DefaultReplicas, or "" if only the servers can still refuse them.
func WhyNotRaised(current *jsapi.Info, around Surroundings, room Room) string {
	stream := current.Config
	if current.State.Messages > 0 { // only an empty mirror is at risk
		stream = stream.With(config.Config{"mirror": nil})
	} else if mirror, _ := stream["mirror"].(map[string]any); len(mirrorFilters(mirror)) > 0 {
		return "NATS can break a replicated mirror that has a filter and no message yet"
	}

	if choice := ChooseReplicas(stream, around); choice.Count < DefaultReplicas {
		return choice.Cause
	}
	if room.Tiers == nil {
		return "the controller cannot read the account's limits"
	}
	if limit := room.exceededLimit(current); limit != "" {
		return "more would nearly reach or exceed the account's limit " + limit
	}
	if !room.fitsServers(current) {
		return "too few servers have room for it"
	}
	return ""
}

// exceededLimit names a limit of the account that would be near after the raise. NATS itself checks only the reserved
// maxBytes, and refuses every publisher of the account once the copies have filled it.
func (r Room) exceededLimit(current *jsapi.Info) string {
	raised := raisedQuota(current)
	streams := []quota.Stream{raised}
	for name, other := range r.Streams {
		if name != current.Name() && other.InMemory == raised.InMemory {
			streams = append(streams, other)
		}
	}

	tier := lists.FirstOrZero(r.Tiers, func(t quota.Tier) bool { return t.Covers(raised) })
	for _, usage := range tier.Usages(streams) {
		if usage.Ratio() > 1 || (usage.IsWatched() && usage.IsNear(true /* isWarning */)) {
			return usage.Field
		}
	}
	return ""
}

// fitsServers reports whether enough servers have room for the files. One that has the stream needs none.
func (r Room) fitsServers(current *jsapi.Info) bool {
	if len(r.FreeBytes) < DefaultReplicas || raisedQuota(current).InMemory {
		return true
	}

	var fitting int
	for server, free := range r.FreeBytes {
		if free >= current.State.Bytes || hasReplica(current, server) {
			fitting++
		}
	}
	return fitting >= DefaultReplicas
}

// Reserve records a raise, so that the next stream is judged by what remains.
func (r Room) Reserve(current *jsapi.Info) {
	raised := raisedQuota(current)
	r.Streams[current.Name()] = raised
	for server := range r.FreeBytes {
		if !raised.InMemory && !hasReplica(current, server) {
			r.FreeBytes[server] -= raised.Bytes
		}
	}
}

func hasReplica(stream *jsapi.Info, server string) bool {
	return server == stream.Cluster.Leader ||
		slices.ContainsFunc(stream.Cluster.Replicas, func(p jsapi.Peer) bool { return p.Name == server })
}

func raisedQuota(current *jsapi.Info) quota.Stream {
	return quota.Stream{
		InMemory: current.Config.Text("storage") == "memory",
		Replicas: DefaultReplicas,
		Messages: current.State.Messages,
		Bytes:    current.State.Bytes,
	}
}

// DescribeRaise returns the change of a stream's replicas and the storage that it adds, as a predicate.
func DescribeRaise(current *jsapi.Info) string {
	count := max(current.Config.Int("num_replicas"), 1)
	added := msgfmt.Size(current.State.Bytes * (DefaultReplicas - count))
	return fmt.Sprintf("goes from %d to the default of %d replicas, which adds %s", count, DefaultReplicas, added)
}
