package claims

import (
	"cmp"
	"fmt"

	"github.com/nats-io/jwt/v2"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/holdfast-dev/holdfast/internal/nats/shared/quota"
)

// A Stream contains the fields of a JSZ reply that a server checks against the account's limits when it starts.
type Stream struct {
	Name   string
	Config struct {
		Storage, Retention string
		Replicas           int   `json:"num_replicas"`
		MaxBytes           int64 `json:"max_bytes"`
		MaxMessages        int64 `json:"max_msgs"`
		Sealed             bool
	}
	State     struct{ Messages, Bytes int64 }
	Consumers []Consumer `json:"consumer_detail"`
}

// A Consumer is a consumer of a Stream.
type Consumer struct {
	Name   string
	Config struct {
		Durable       string `json:"durable_name"`
		Replicas      int    `json:"num_replicas"`
		MaxAckPending int64  `json:"max_ack_pending"`
	}
}

// untiered is the key of the limits that apply to every replication factor.
const untiered = ""

// tiers maps a tier name to its limits. It is empty for an account without JetStream.
type tiers map[string]jwt.JetStreamLimits

func tiersOf(account *jwt.AccountClaims) tiers {
	limits := account.Limits
	switch {
	case !limits.IsJSEnabled():
		return nil
	case len(limits.JetStreamTieredLimits) > 0:
		return tiers(limits.JetStreamTieredLimits)
	default:
		return tiers{untiered: limits.JetStreamLimits}
	}
}

// nameFor returns the key of the limits for a replication factor. The entry may not exist.
func (t tiers) nameFor(replicas int) string {
	if _, found := t[untiered]; found {
		return untiered
	}
	return fmt.Sprintf("R%d", max(replicas, 1))
}

// MayRejectStreams reports whether next could reject a stream or consumer that exists under previous. Lower totals do
// not count, because servers still load what exceeds them.
func MayRejectStreams(previous, next *jwt.AccountClaims) bool {
	lowers := func(from, to int64) bool { return to > 0 && (from <= 0 || to < from) }
	for name, before := range tiersOf(previous) {
		after, found := tiersOf(next)[name]
		requiresMaxBytes := after.MaxBytesRequired && !before.MaxBytesRequired
		lowersStreamSize := lowers(before.DiskMaxStreamBytes, after.DiskMaxStreamBytes) ||
			lowers(before.MemoryMaxStreamBytes, after.MemoryMaxStreamBytes)
		if !found || requiresMaxBytes || lowersStreamSize || lowers(before.MaxAckPending, after.MaxAckPending) {
			return true
		}
	}
	return false
}

// RejectedStreams describes, in sorted order, the streams and consumers that would fail if next replaced previous.
func RejectedStreams(previous, next *jwt.AccountClaims, streams []Stream) []string {
	before := tiersOf(previous)
	after := tiersOf(next)
	rejected := sets.New[string]()
	for _, stream := range streams {
		if problem := stream.problem(before, after); problem != "" {
			rejected.Insert(fmt.Sprintf("stream %s %s", stream.Name, problem))
			continue
		}

		for _, consumer := range stream.Consumers {
			if problem := consumer.problem(stream, after); problem != "" {
				rejected.Insert(fmt.Sprintf("consumer %s/%s %s", stream.Name, consumer.Name, problem))
			}
		}
	}
	return sets.List(rejected)
}

// problem returns why the new limits reject the stream, or "".
func (s Stream) problem(before, after tiers) string {
	tier := before.nameFor(s.Config.Replicas) // a loaded stream keeps its tier, and drops messages without it
	limits, found := after[tier]
	maxBytes := limits.DiskMaxStreamBytes
	if s.Config.Storage == "memory" {
		maxBytes = limits.MemoryMaxStreamBytes
	}

	switch {
	case !found && tier == untiered:
		return "needs JetStream limits without tiers"
	case !found:
		return "needs tier " + tier
	case limits.MaxBytesRequired && s.Config.MaxBytes <= 0:
		return "has no maxBytes"
	case maxBytes > 0 && s.Config.MaxBytes > maxBytes:
		return fmt.Sprintf("has maxBytes %d", s.Config.MaxBytes)
	}
	return ""
}

// problem returns why the new limits reject the consumer, or "".
func (c Consumer) problem(stream Stream, after tiers) string {
	inherited := stream.Config.Replicas
	if c.Config.Durable == "" && stream.Config.Retention == "limits" {
		inherited = 1
	}

	replicas := min(cmp.Or(c.Config.Replicas, inherited), stream.Config.Replicas)
	tier := after.nameFor(replicas)
	limits, found := after[tier]
	switch {
	case !found:
		return "needs tier " + tier
	case limits.MaxAckPending > 0 && c.Config.MaxAckPending > limits.MaxAckPending:
		return fmt.Sprintf("has maxAckPending %d", c.Config.MaxAckPending)
	}
	return ""
}

// QuotaTiers returns the tiers of an account that limit its storage or its number of streams.
func QuotaTiers(account *jwt.AccountClaims) (limited []quota.Tier) {
	all := tiersOf(account)
	for replicas := range quota.MaxReplicas + 1 {
		name := untiered
		if replicas > 0 {
			name = fmt.Sprintf("R%d", replicas)
		}

		limits := all[name]
		tier := quota.Tier{
			Replicas:   int64(replicas),
			MaxMemory:  limits.MemoryStorage,
			MaxDisk:    limits.DiskStorage,
			MaxStreams: limits.Streams,
		}
		if tier.LimitsStorage() || tier.MaxStreams > 0 {
			limited = append(limited, tier)
		}
	}
	return limited
}

// Quota returns what the replica takes from the limits of its account.
func (s Stream) Quota() quota.Stream {
	return quota.Stream{
		Name:        s.Name,
		InMemory:    s.Config.Storage == "memory",
		Sealed:      s.Config.Sealed,
		Replicas:    int64(s.Config.Replicas),
		Messages:    s.State.Messages,
		Bytes:       s.State.Bytes,
		MaxMessages: s.Config.MaxMessages,
		MaxBytes:    s.Config.MaxBytes,
	}
}
