package settled

import (
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
)

// This file finds what nats-server 2.15 keeps while it runs, but loses when it starts again. See "Defects of
// nats-server" in docs/reference/nats-limits.md.

const (
	// expiryTime is how long a busy server may need to remove a message that has reached the age limit. An idle one
	// checks within two seconds.
	expiryTime = 10 * time.Second
	// stayTime is the pause before the second reading of a message that is older than that. A server that is still
	// removing expired messages has moved on by then.
	stayTime = time.Second
)

// A Defect is a way in which a start of nats-server loses data. Its value is part of a consent.
type Defect string

const (
	// AppliesMaxAge means that the start deletes all messages beyond the age limit, also those with Nats-TTL: never. A
	// longer TTL is not affected, because a running server applies the age limit to it too.
	AppliesMaxAge Defect = "max-age"
	// RefusesStream means that the server has derived a setting which is invalid with another. Schedules and counters
	// forbid the discard policy of a seal, and counters forbid the TTLs of subject delete markers.
	RefusesStream Defect = "settings"
	// RefusesConsumers means that push consumers without acknowledgements inherit a limit that is invalid for them.
	RefusesConsumers Defect = "consumers"
)

// A Hazard is a stream that a restart of one server would harm.
type Hazard struct {
	Defect Defect
	Stream StoredStream
	// Name is ACCOUNT/STREAM, with the account's display name.
	Name string
}

// StartSettings has what decides whether a stream survives the start of a server.
type StartSettings struct {
	// ExpiresAtStart is true if a start applies an age limit to the files. A subject delete marker TTL prevents that.
	ExpiresAtStart bool
	// CanHaveMarkers is true if that TTL is valid for the stream, and makes no stored TTL take effect.
	CanHaveMarkers bool
	// CanStoreTTLs is true if the stream accepts messages with a TTL, or copies messages from other streams.
	CanStoreTTLs bool
	// Origin names the stream that this one mirrors, if that is in the same account.
	Origin string
	// IsInvalid is true for RefusesStream, and InvalidConsumers has the names for RefusesConsumers.
	IsInvalid        bool
	InvalidConsumers []string
}

func startSettings(stream monitorapi.Stream) StartSettings {
	config := stream.Config
	isMirror := config.Mirror.Name != ""
	settings := StartSettings{
		ExpiresAtStart: config.MaxAge > 0 && config.MarkerTTL == 0 && config.Storage != "memory",
		CanHaveMarkers: config.AllowMsgTTL && !isMirror && !config.DenyPurge,
		CanStoreTTLs:   config.AllowMsgTTL || isMirror || len(config.Sources) > 0,
		IsInvalid:      isInvalid(config),
	}
	if config.Mirror.External == nil {
		settings.Origin = config.Mirror.Name
	}

	for _, consumer := range stream.Consumers {
		c := consumer.Config
		inheritsLimit := c != nil && c.MaxAckPending == 0 && config.ConsumerLimits.MaxAckPending > 0
		if inheritsLimit && c.DeliverSubject != "" && c.AckPolicy == "none" {
			settings.InvalidConsumers = append(settings.InvalidConsumers, consumer.Name)
		}
	}
	slices.Sort(settings.InvalidConsumers)
	return settings
}

func isInvalid(config *monitorapi.StreamConfig) bool {
	if config.AllowCounter {
		return config.Sealed || config.MarkerTTL > 0
	}
	return config.Sealed && config.AllowSchedules
}

// isOverdue reports whether the server has had the time to remove the stream's first message for its age, and has not.
func (a *Answer) isOverdue(stream monitorapi.Stream) bool {
	state := stream.State
	if stream.Config == nil || stream.Config.MaxAge <= 0 || state.Messages == 0 || state.FirstTime.IsZero() {
		return false
	}

	now := a.Start.Add(a.Uptime)
	pastLimit := now.Sub(state.FirstTime) - stream.Config.MaxAge
	return min(pastLimit, now.Sub(stream.Created), a.Uptime) > expiryTime
}

// keepsLastingMessage reports whether the replica has an overdue message, and only its TTL can explain that.
func (v *Verdict) keepsLastingMessage(g merged, h holder) bool {
	if !h.Contents.Overdue {
		return false
	}
	stream := v.Servers[h.name].stream(g.Group.Account, g.Group.Stream)
	if v.mirrorsPlainStream(stream) {
		return false
	}

	canExpire := func(r holder) bool { return r.Contents != nil && !v.Servers[r.name].Health.WriteFailed }
	witnesses := lists.Filter(g.holders, canExpire)
	switch {
	case len(witnesses) == 0:
		return stream.CanStoreTTLs
	case !canExpire(h): // a store removes nothing after a write error
		return slices.ContainsFunc(witnesses, func(r holder) bool { return r.Contents.Overdue })
	}

	// A replica that catches up can set its timer too late. Only a start removes a lasting message from the others.
	return !slices.ContainsFunc(witnesses, func(r holder) bool {
		hasRemoved := !r.Contents.Overdue && r.Contents.First.Min > h.Contents.First.Max
		return hasRemoved && v.Servers[r.name].Uptime > h.Contents.Age
	})
}

// stream returns the server's replica of a stream, or the zero value.
func (f ServerFacts) stream(account, name string) StoredStream {
	return lists.FirstOrZero(f.Streams, func(s StoredStream) bool { return s.Account == account && s.Name == name })
}

// mirrorsPlainStream reports whether the stream mirrors one that has no messages with a TTL. A mirror keeps the times
// of its messages, and can keep the expired ones that it copies for the length of its own age limit.
func (v *Verdict) mirrorsPlainStream(mirror StoredStream) bool {
	if mirror.Origin == "" {
		return false
	}
	for _, facts := range v.Servers {
		if origin := facts.stream(mirror.Account, mirror.Origin); origin.Name != "" {
			return !origin.CanStoreTTLs
		}
	}
	return false
}

// Hazards returns what the server would lose if it started again on its files. It omits the memory streams with one
// replica, which no restart keeps.
func (v *Verdict) Hazards(server string) (hazards []Hazard) {
	for _, stream := range v.Servers[server].Streams {
		isVolatile := stream.Memory && stream.Replicas <= 1
		isAtRisk := stream.ExpiresAtStart || stream.IsInvalid || len(stream.InvalidConsumers) > 0
		if isVolatile || !isAtRisk {
			continue
		}

		g := v.Replicas[Group{Account: stream.Account, Stream: stream.Name}]
		add := func(defect Defect) {
			name := strings.TrimPrefix(g.Title, kindStream+" ")
			hazards = append(hazards, Hazard{Defect: defect, Stream: stream, Name: name})
		}

		if stream.ExpiresAtStart && g.On(server).Overdue {
			add(AppliesMaxAge)
		}
		if stream.IsInvalid {
			add(RefusesStream)
		}
		if len(stream.InvalidConsumers) > 0 {
			add(RefusesConsumers)
		}
	}
	return hazards
}

// needsSecondReading reports whether a hazard rests on one reading of an overdue message. Until another reading refutes
// it, the hazard counts.
func (v *Verdict) needsSecondReading() bool {
	for server := range v.Servers {
		for _, h := range v.Hazards(server) {
			id := Group{Account: h.Stream.Account, Stream: h.Stream.Name}
			if h.Defect == AppliesMaxAge && v.Replicas[id].On(server).Samples == 1 {
				return true
			}
		}
	}
	return false
}
