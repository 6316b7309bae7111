package settled

import (
	"cmp"
	"hash/maphash"
	"slices"
	"strings"
	"time"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/excuse"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
)

// contents returns what a replica stores. now is the time of its server.
func contents(stream monitorapi.Stream, now time.Time) *replicas.Contents {
	state := stream.State
	c := replicas.Sample(state.FirstSeq, state.LastSeq, state.Messages)
	c.Bytes = state.Bytes
	c.Subjects = replicas.Range{Min: state.Subjects, Max: state.Subjects}
	c.Created = stream.Created
	c.LastTime = state.LastTime
	if stream.Config == nil {
		return &c
	}

	oldest := state.FirstTime
	if state.Messages == 0 {
		oldest = state.LastTime
	}
	if !oldest.IsZero() {
		c.Age = now.Sub(oldest)
	}
	c.Expiring = stream.Config.MaxAge > 0 && c.Age > stream.Config.MaxAge-excuse.MaxSkew
	c.InMemory = stream.Config.Storage == "memory"
	c.Rules = rulesOf(stream)
	c.AllowsTTL = stream.Config.AllowMsgTTL
	c.DeletesAcknowledged = deletesAcknowledged(stream)
	return &c
}

func deletesAcknowledged(stream monitorapi.Stream) bool {
	return stream.Config != nil && (stream.Config.Retention == "interest" || stream.Config.Retention == "workqueue")
}

var rulesSeed = maphash.MakeSeed()

// rulesOf returns the settings that each server applies for itself. The leader alone applies all others.
func rulesOf(stream monitorapi.Stream) replicas.Rules {
	config := stream.Config
	rollsUp := config.AllowRollup && !config.DenyPurge
	rules := replicas.Rules{
		MaxAge:          config.MaxAge,
		PerSubject:      uint64(max(config.MaxMsgsPer, 0)),
		RollUp:          rollsUp,
		Transform:       config.Transform.Destination != "",
		LeaveGaps:       config.MaxMsgsPer > 0 || config.AllowMsgTTL || rollsUp || deletesAcknowledged(stream),
		FollowConsumers: config.Retention == "interest",
	}
	if config.Discard != "new" { // otherwise the leader refuses messages, and no server deletes one for these limits
		rules.MaxMessages = uint64(max(config.MaxMsgs, 0))
		rules.MaxBytes = uint64(max(config.MaxBytes, 0))
	}

	settings := [...]any{config.Retention, config.Transform}
	rules.Digest = maphash.Comparable(rulesSeed, settings)
	if !rules.FollowConsumers {
		return rules
	}

	// A sum does not depend on their order. The count includes the consumers of mirrors, which are not listed.
	rules.Digest += uint64(stream.State.Consumers)
	for _, consumer := range stream.Ephemeral {
		rules.Digest += maphash.String(rulesSeed, consumer.Name)
	}
	for _, consumer := range stream.Consumers {
		filters := ptr.Deref(consumer.Config, monitorapi.ConsumerConfig{})
		interest := [...]any{consumer.Name, consumer.Created.Unix(), filters.Filter, strings.Join(filters.Filters, " ")}
		rules.Digest += maphash.Comparable(rulesSeed, interest)
	}
	return rules
}

// compare fills Replicas.
func (v *Verdict) compare(groups []merged, tolerances map[Group]replicas.Tolerance) {
	v.Replicas = map[Group]replicas.Group{}
	for _, g := range groups { // a stream precedes its consumers
		if g.Group.Stream == "" {
			continue
		}

		group := v.compareGroup(g, tolerances[g.Group])
		if g.Group.Consumer != "" {
			stream := v.Replicas[Group{Account: g.Group.Account, Stream: g.Group.Stream}]
			if stream.Consumers != nil {
				stream.Consumers[g.Group.Consumer] = group.Leader
				stream.Positions[g.Group.Consumer] = group.Passed
			}
			isStreamSound := stream.IsComparable() && (stream.Reason == "" || stream.IsSuspicion())
			if group.Reason == "" && isStreamSound {
				group = compareWithEnd(group, g, stream.On(stream.Leader).Last.Max)
			}
			if group.Agrees() && stream.Agrees() {
				continue
			}
		}
		group.Title = g.title()
		v.Replicas[g.Group] = group
	}
}

// WithMissedPurges returns the verdict with what status.suspectedStreams knows about replicas that have missed a purge.
// It modifies Replicas.
func (v Verdict) WithMissedPurges(suspected []v1beta1.DamagedStream) Verdict {
	for _, d := range suspected {
		if g, exists := v.Replicas[d.GroupReference]; exists && d.Reason == v1beta1.ReasonPurgeMissed {
			v.Replicas[d.GroupReference] = g.WithPurgeMissedBy(d.Damaged)
		}
	}
	return v
}

// compareWithEnd adds the finding for a consumer that is beyond the end of its stream. If a majority of its replicas is
// not, the others have a damaged position. Otherwise the stream has lost its end.
func compareWithEnd(consumer replicas.Group, g merged, end uint64) replicas.Group {
	var ahead []int
	within := 0
	for i, h := range g.holders {
		if h.Position > end {
			ahead = append(ahead, i)
		} else if h.Position > 0 && consumer.Replicas[i].State == replicas.Current {
			within++
		}
	}

	switch {
	case len(ahead) > 0 && 2*within > consumer.Size:
		for _, i := range ahead {
			consumer.Replicas[i].InvalidPosition = true
			consumer.Position = g.holders[i].Position
		}
		consumer.Finding = consumer.Compare()
	case g.Position > end:
		consumer.Reason = v1beta1.ReasonConsumerAhead
		consumer.Position = g.Position
	}
	return consumer
}

// hasImpossibleOverrun reports whether a consumer replica would skip messages that no replica of its stream has
// removed. Only the leader and the replica on the same server must be current, so a server can be down.
func (v *Verdict) hasImpossibleOverrun(h holder) bool {
	if h.Overrun == 0 {
		return false
	}

	stream := v.Replicas[Group{Account: h.Group.Account, Stream: h.Group.Stream}]
	if stream.On(h.name).State != replicas.Current || stream.On(stream.Leader).State != replicas.Current {
		return false
	}

	explainsOverrun := func(r replicas.Replica) bool { return !h.Overrun.IsImpossible(r.First.Max) }
	return !slices.ContainsFunc(stream.Replicas, explainsOverrun)
}

// compareGroup compares the replicas of one stream or consumer.
func (v *Verdict) compareGroup(g merged, tolerance replicas.Tolerance) replicas.Group {
	group := replicas.Group{Size: g.Replicas, Moving: g.Moving, Tolerance: tolerance}
	group.Replicas = make([]replicas.Replica, len(g.holders))
	if g.Replicas == 1 && len(g.holders) == 1 { // a standalone server names no leader
		group.Leader = g.holders[0].name
	} else if g.hasOneLeader() {
		group.Leader = g.leader
	} else {
		group.SilentLeader = v.silentLeaderOf(g)
	}

	for i, h := range g.holders {
		group.RaftGroup = cmp.Or(group.RaftGroup, h.RaftGroup)
		group.Replicas[i].Server = h.name
		group.Replicas[i].InvalidPosition = v.hasImpossibleOverrun(h)
		if group.Leader == "" || group.Leader == h.name { // without a leader, any replica can become it
			group.Passed = max(group.Passed, h.Passed)
		}

		if h.Contents != nil {
			group.Replicas[i].Contents = *h.Contents
			group.Replicas[i].Overdue = v.keepsLastingMessage(g, h)
		}
		if !g.Moving && !slices.Contains(v.Down, h.name) {
			group.Replicas[i].State = v.stateOf(g, h, group.Leader)
		}
	}

	group.Finding = group.Compare()
	if g.Group.Consumer == "" {
		group.Positions = map[string]uint64{}
		group.Consumers = map[string]string{}
		addEphemeral(group, g.holders)
	}
	return group
}

// silentLeaderOf returns the leader that all responding replicas name, if that server did not answer, or else "".
func (v *Verdict) silentLeaderOf(g merged) string {
	disagrees := func(h holder) bool { return h.Leader != g.Leader }
	if !slices.Contains(v.Silent, g.Leader) || slices.ContainsFunc(g.holders, disagrees) {
		return ""
	}
	return g.Leader
}

// addEphemeral adds the leaders and positions of a stream's ephemeral consumers, which a repair must respect.
func addEphemeral(stream replicas.Group, holders []holder) {
	for _, h := range holders {
		for _, consumer := range h.Ephemeral {
			switch {
			case consumer.Leader == h.name:
				stream.Consumers[consumer.Name] = h.name
				stream.Positions[consumer.Name] = consumer.Passed
			case stream.Consumers[consumer.Name] == "": // without a leader, any replica can become it
				stream.Positions[consumer.Name] = max(stream.Positions[consumer.Name], consumer.Passed)
			}
		}
	}
}

// stateOf returns the part that a server's replica plays in its group.
func (v *Verdict) stateOf(g merged, h holder, leader string) replicas.State {
	server := v.Servers[h.name]
	problem := server.Health.Groups[g.Group]
	i := slices.IndexFunc(g.Members, func(m Member) bool { return m.Name == h.name && !m.Offline })
	followsLeader := leader != "" && h.Leader == leader && i >= 0

	switch {
	case h.name == leader:
		return replicas.Current
	case !h.Raft && g.failedToLoad(problem):
		return replicas.Unloaded
	case !followsLeader || server.Health.WriteFailed || strings.HasSuffix(problem, "catching up"):
		return replicas.Unknown
	case g.Members[i].Current:
		return replicas.Current
	}
	return replicas.Lagging
}

// failedToLoad reports whether a failed health check points at the server's Raft state. nats-server does not always
// keep the cause. If no server runs the group, the cause is more likely the group's account.
func (g merged) failedToLoad(problem string) bool {
	if strings.HasSuffix(problem, " corrupt") || strings.HasSuffix(problem, "corrupt peer state") {
		return true
	}
	runsElsewhere := slices.ContainsFunc(g.holders, func(h holder) bool { return h.Raft })
	return strings.HasSuffix(problem, "group node missing") && runsElsewhere
}

// HasFindings reports whether any comparison shows a difference.
func (v *Verdict) HasFindings() bool {
	for _, group := range v.Replicas {
		if group.Reason != "" {
			return true
		}
	}
	return false
}

// Excusing returns the verdict for SettledExcept without what only a repair can settle: the lag of damaged replicas,
// and the groups that have no majority without those that are out of Raft.
func (v *Verdict) Excusing(damage []v1beta1.DamagedStream) *Verdict {
	next := *v
	next.Groups = nil
	for _, g := range v.Groups {
		rest := slices.DeleteFunc(slices.Clone(g.Servers), func(server string) bool {
			return slices.ContainsFunc(damage, func(d v1beta1.DamagedStream) bool { return v.explains(d, g, server) })
		})
		if g.Reason == v1beta1.ReasonGroupsCatchingUp {
			g.Servers = rest
		}

		noneExcused := len(rest) == len(g.Servers)
		majorityRemains := 2*len(rest) > len(g.Servers)
		if g.Reason != v1beta1.ReasonGroupsLeaderless || noneExcused || majorityRemains {
			next.Groups = append(next.Groups, g)
		}
	}
	return &next
}

// explains reports whether the damage is why the server does not play its part in the group.
func (v *Verdict) explains(d v1beta1.DamagedStream, g Unsettled, server string) bool {
	title := v.Replicas[d.GroupReference].Title
	outOfRaft := d.Reason == v1beta1.ReasonReplicasDiverged || d.Reason == v1beta1.ReasonRaftStateCorrupt
	leftGroup := outOfRaft && g.IsPartOf(title)
	lags := g.Group == title && g.Reason == v1beta1.ReasonGroupsCatchingUp
	return slices.Contains(d.Damaged, server) && (leftGroup || lags)
}
