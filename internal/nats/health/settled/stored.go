package settled

import (
	"strings"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/quota"
)

// AccountsRevisionKey is the key of server_metadata under which a server reports the revision of its static accounts.
const AccountsRevisionKey = "accounts_revision"

// MaxReserved caps reservations, so that their sums do not overflow.
const MaxReserved = 1 << 55

// A StoredStream is what a stream needs from the limits of its account, and from its servers.
type StoredStream struct {
	Account, Name string
	// Reserved is max_bytes for all replicas together, or 0. Memory is true if that is memory instead of disk space.
	Reserved int64
	Memory   bool
	// Consumers is the larger of the stream's max_consumers and its number of consumers.
	Consumers int
	// Replicas is the configured replica count, and ZoneTags are the placement tags that require or exclude a zone.
	Replicas int
	ZoneTags []string
	// Retention is limits, interest or workqueue.
	Retention string
	// LastSeq is the sequence of the last message that the replica has stored, or 0.
	LastSeq uint64
	StartSettings
}

// AllowsZone reports whether the stream's placement tags admit a server in the zone.
func (s StoredStream) AllowsZone(zone string) bool {
	return lists.All(s.ZoneTags, func(tag string) bool {
		name, excluded := strings.CutPrefix(tag, "!")
		return strings.EqualFold(name, monitorapi.TagZone+zone) != excluded
	})
}

func isZoneTag(tag string) bool {
	return strings.HasPrefix(strings.TrimPrefix(tag, "!"), monitorapi.TagZone)
}

func zoneOf(tags []string) string {
	return strings.TrimPrefix(lists.FirstOrZero(tags, isZoneTag), monitorapi.TagZone)
}

func storedStream(account string, stream monitorapi.Stream) StoredStream {
	out := StoredStream{
		Account: account, Name: stream.Name, Consumers: stream.State.Consumers, LastSeq: stream.State.LastSeq,
	}
	if config := stream.Config; config != nil {
		out.Memory = config.Storage == "memory"
		out.Consumers = max(out.Consumers, config.MaxConsumers)
		out.Replicas = config.Replicas
		out.ZoneTags = lists.Filter(config.Placement.Tags, isZoneTag)
		out.Retention = config.Retention
		out.StartSettings = startSettings(stream)
		out.Reserved = min(max(config.MaxBytes, 0), MaxReserved) * int64(max(config.Replicas, 1))
	}
	return out
}

// A LimitedAccount has the storage limits of an account, and replicas of its streams.
type LimitedAccount struct {
	Limits  quota.Tier
	Streams []quota.Stream
}

// addLimits records an account that has a storage limit.
func (a *Answer) addLimits(account monitorapi.Account) {
	limits := quota.Tier{MaxMemory: int64(account.MaxMemory), MaxDisk: int64(account.MaxStorage)}
	if !limits.LimitsStorage() {
		return
	}

	if a.Limited == nil {
		a.Limited = map[string]LimitedAccount{}
	}
	a.Limited[account.ID] = LimitedAccount{Limits: limits, Streams: lists.Map(account.Streams, quotaOf)}
}

func quotaOf(stream monitorapi.Stream) quota.Stream {
	config := ptr.Deref(stream.Config, monitorapi.StreamConfig{})
	return quota.Stream{
		Name:        stream.Name,
		InMemory:    config.Storage == "memory",
		Sealed:      config.Sealed,
		Replicas:    int64(config.Replicas),
		Messages:    int64(stream.State.Messages),
		Bytes:       int64(stream.State.Bytes),
		MaxMessages: config.MaxMsgs,
		MaxBytes:    config.MaxBytes,
	}
}
