// Package repairplan makes the decisions of a repair. All its functions are pure.
package repairplan

import (
	"maps"
	"math"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
)

// Groups has the present state of the streams, and of the consumers that are not known to be healthy.
type Groups = map[v1beta1.GroupReference]replicas.Group

// metaRaftGroup is the name of the meta group's directory.
const metaRaftGroup = "_meta_"

// A Request asks for the repair of a server.
type Request struct {
	Server string
	// Damage has the damaged and the suspected streams. A suspected one is repaired only if the user Keeps a replica.
	Damage []v1beta1.DamagedStream
	Groups Groups
	// After is the ContinueAfter of the repair that this one continues, or nil. No group is thus rebuilt twice.
	After *v1beta1.GroupReference
	// Keeps reports whether the user has chosen the server's replica.
	Keeps func(d v1beta1.DamagedStream, server string) bool
}

// Accept returns the journal of a repair, or nil if the server has no damage that can be repaired with the given
// choices. Streams that go offline or are trimmed are repaired apart from all others, because their kept server must
// not restart for those.
func Accept(r Request, now metav1.Time) *v1beta1.RepairStatus {
	var online, offline, trimmed []v1beta1.RepairedGroup
	for _, d := range r.Damage {
		g := r.group(d)
		switch {
		case !r.covers(g):
		case g.Choice != "" && replicas.IsCorrupt(d, g.Keep[0]):
			trimmed = appendIfSameSource(trimmed, g)
		case d.Reason == v1beta1.ReasonReplicasDiverged && !r.canLead(d, g.Keep[0]):
			offline = appendIfSameSource(offline, g)
		default:
			online = append(online, g)
		}
	}

	j := &v1beta1.RepairStatus{Server: r.Server, Since: now, Groups: online}
	switch {
	case len(offline) > 0:
		j.Groups = offline
		j.Offline = new(true)
	case len(trimmed) > 0:
		j.Groups = trimmed
		j.Trim = new(true)
	case len(online) == 0:
		return nil
	case len(replicas.Proven(r.Damage)) == v1beta1.MaxDamagedStreams:
		j.ContinueAfter = r.lastProven(online)
	}
	j.Groups = j.Groups[:min(len(j.Groups), v1beta1.MaxDamagedStreams)] // the suspected streams come last
	if r.hasFreshScans(j) {
		j.ReusesScans = new(true)
	}
	return j
}

// freshTime allows for the status to show the result of an examination, and for a request that follows at once.
const freshTime = 2 * time.Minute

// hasFreshScans reports whether an examination has just proven the repair harmless. A second verified replica must be
// kept, because that shows any later damage of the source before the old files are deleted.
func (r Request) hasFreshScans(j *v1beta1.RepairStatus) bool {
	streams := lists.Filter(j.Groups, func(g v1beta1.RepairedGroup) bool { return g.Messages != nil })
	return len(streams) > 0 && lists.All(streams, func(g v1beta1.RepairedGroup) bool {
		d := replicas.EntryOf(r.Damage, g.GroupReference)
		isFresh := d.Examination != "" && d.ExaminedAt != nil && j.Since.Sub(d.ExaminedAt.Time) < freshTime
		return isFresh && hasVerifiedSources(g, d)
	})
}

// lastProven returns the last of the groups that status.damagedStreams lists, or nil.
func (r Request) lastProven(groups []v1beta1.RepairedGroup) *v1beta1.GroupReference {
	for _, g := range slices.Backward(groups) {
		if !replicas.IsSuspected(replicas.EntryOf(r.Damage, g.GroupReference)) {
			return &g.GroupReference
		}
	}
	return nil
}

// WithoutEnded returns a repair that has not restarted a server, without the groups that are no longer reported. It
// returns nil if none remains.
func WithoutEnded(j *v1beta1.RepairStatus, reported []v1beta1.DamagedStream) *v1beta1.RepairStatus {
	if j.Restarts > 0 || j.PodUID != "" || len(j.Groups) == 0 {
		return j
	}

	next := *j
	next.Groups = lists.Filter(j.Groups, func(g v1beta1.RepairedGroup) bool {
		d := replicas.EntryOf(reported, g.GroupReference)
		return d.ID != "" && d.Reason != v1beta1.ReasonMessagesLost // nothing is left to copy then
	})
	if len(next.Groups) == 0 && j.ContinueAfter == nil {
		return nil
	}
	return &next
}

// covers reports whether the group changes the requested server's replica, and has not had its turn yet.
func (r Request) covers(g v1beta1.RepairedGroup) bool {
	if g.RaftGroup == "" { // a single replica can only be trimmed
		return r.Groups[g.GroupReference].Size == 1 && len(g.Rebuild) == 0 && slices.Contains(g.Keep, r.Server)
	}
	if r.After != nil { // the user has not been told what the restart of another server would discard
		return replicas.CompareGroups(g.GroupReference, *r.After) > 0 && slices.Equal(g.Rebuild, []string{r.Server})
	}
	return slices.Contains(g.Rebuild, r.Server)
}

func appendIfSameSource(groups []v1beta1.RepairedGroup, g v1beta1.RepairedGroup) []v1beta1.RepairedGroup {
	if len(groups) > 0 && !slices.Equal(groups[0].Keep, g.Keep) {
		return groups
	}
	return append(groups, g)
}

func (r Request) canLead(d v1beta1.DamagedStream, server string) bool {
	return slices.Contains(d.Intact, server) && r.Groups[d.GroupReference].Leader != ""
}

// group returns the repair of one entry. It rebuilds nothing without a replica to keep.
func (r Request) group(d v1beta1.DamagedStream) v1beta1.RepairedGroup {
	if d.Stream == "" { // the meta group
		isOtherServer := func(server string) bool { return server != r.Server }
		rebuild := slices.DeleteFunc(slices.Clone(d.Damaged), isOtherServer)
		return v1beta1.RepairedGroup{RaftGroup: metaRaftGroup, Rebuild: rebuild}
	}

	now := r.Groups[d.GroupReference]
	g := v1beta1.RepairedGroup{GroupReference: d.GroupReference, RaftGroup: now.RaftGroup}
	g.Keep, g.Rebuild = r.sides(d)
	if len(g.Keep) == 0 || !stillApplies(d, now) {
		return v1beta1.RepairedGroup{}
	}

	if replicas.NeedsChoice(d.Reason) {
		g.Choice = d.ID
		g.Discards = replicas.ScanOf(d, g.Keep[0]).Discards
	}

	kept := now.On(g.Keep[0])
	if kept.Server == "" || kept.State == replicas.Unloaded {
		return v1beta1.RepairedGroup{}
	}
	if d.Reason != v1beta1.ReasonRaftStateCorrupt && d.Consumer == "" {
		g.Messages = &v1beta1.KeptMessages{
			LastSequence: int64(min(kept.Last.Min, math.MaxInt64)), Removed: int64(min(kept.Removed.Max, math.MaxInt64)),
		}
		g.Messages.Removed += replicas.ScanOf(d, kept.Server).Unreadable
	}

	// A replica that takes no part in the quorum comes first.
	slices.SortStableFunc(g.Rebuild, func(a, b string) int { return int(now.On(b).State - now.On(a).State) })
	return g
}

// stillApplies reports whether the servers show the reported damage, or are too busy to rule it out.
func stillApplies(d v1beta1.DamagedStream, now replicas.Group) bool {
	if d.Consumer != "" && now.Reason == "" { // a forked log shows only as lag
		return !now.Agrees()
	}

	// An election hides a hole from the comparison. checkSource compares the kept replicas before the restart.
	isElecting := len(now.Replicas) == now.Size && !now.Moving && !now.IsComparable()
	isHidden := isElecting && d.Reason == v1beta1.ReasonMessagesMissing
	isRescanned := len(d.Scans) > 0 && replicas.LacksMessages(d.Reason)
	if isHidden || isRescanned {
		return now.Reason == "" || replicas.LacksMessages(now.Reason)
	}

	sameCounts := d.Comparison != "" && d.Comparison == now.Digest()
	sameDamage := now.Reason == d.Reason && slices.Equal(now.Damaged, d.Damaged)
	inconclusive := now.Agrees() && !now.Matches()
	return sameCounts || sameDamage || inconclusive
}

// sides returns the replicas to keep and to rebuild. Both are empty if the damage needs a choice, and the user has not
// chosen exactly one replica that can be kept.
func (r Request) sides(d v1beta1.DamagedStream) (keep, rebuild []string) {
	isChosen := slices.ContainsFunc(d.Intact, func(server string) bool { return r.Keeps(d, server) })
	if !replicas.NeedsChoice(d.Reason) {
		if replicas.IsSuspected(d) && !isChosen { // such as by automatic recovery, for another stream on the server
			return nil, nil
		}
		return replicas.Faultless(d), slices.Clone(d.Damaged)
	}

	all := slices.Concat(d.Damaged, d.Intact)
	chosen := slices.DeleteFunc(slices.Clone(all), func(server string) bool { return !r.Keeps(d, server) })
	switch {
	case len(chosen) != 1 || !replicas.CanKeep(d, chosen[0]):
		return nil, nil
	case !slices.Contains(d.Intact, chosen[0]):
		return chosen, slices.DeleteFunc(all, func(server string) bool { return server == chosen[0] })
	}
	return replicas.Copyable(d, d.Intact), slices.Clone(d.Damaged)
}

// intactMayLeadConsumers reports whether the report alone is reason enough to have an intact replica lead the
// stream's consumers.
func intactMayLeadConsumers(d v1beta1.DamagedStream, now replicas.Group) bool {
	isProven := d.Reason == v1beta1.ReasonMessagesMissing && len(d.Scans) > 0
	isMajority := d.Reason != v1beta1.ReasonFilesDamaged && 2*len(d.Intact) > now.Size
	isInterest := slices.ContainsFunc(now.Replicas, func(r replicas.Replica) bool { return r.Rules.FollowConsumers })
	return isProven || isMajority || (isInterest && replicas.IsSuspected(d))
}

// LeaderMoves returns the consumers whose leader should move to a server. An empty name stands for the stream.
// There is no such server unless the scans, the counts of a majority or the user have chosen it. Without that, the
// fuller replica of a suspected stream leads only the stream, because copies and backups read its leader. That of
// an Interest stream leads the consumers too. They would otherwise skip messages, which the stream then deletes, and
// they receive no acknowledged message again from a replica that has missed its deletion.
func LeaderMoves(d v1beta1.DamagedStream, now replicas.Group, j *v1beta1.RepairStatus) (to string, consumers []string) {
	good := d.Intact
	trusted := intactMayLeadConsumers(d, now)
	for _, g := range ptr.Deref(j, v1beta1.RepairStatus{}).Groups {
		if g.GroupReference == d.GroupReference {
			good = g.Keep
			trusted = true
		}
	}

	good = replicas.Copyable(d, good)
	i := slices.IndexFunc(good, func(server string) bool { return now.On(server).State == replicas.Current })
	isOver := now.Matches() && len(replicas.Faulty(d)) == 0
	awaitsScans := !trusted && d.Reason == v1beta1.ReasonFilesDamaged && d.Examination == ""
	switch {
	case i < 0 || isOver || awaitsScans:
		return "", nil
	case d.Consumer != "" && now.On(now.Leader).InvalidPosition:
		return good[i], []string{d.Consumer}
	case d.Consumer != "":
		return "", nil
	}

	leaders := map[string]string{"": now.Leader}
	if trusted || !replicas.IsSuspected(d) {
		maps.Copy(leaders, now.Consumers)
	}
	maps.DeleteFunc(leaders, func(_, leader string) bool { return leader == "" || slices.Contains(good, leader) })
	if trusted || replicas.IsSuspected(d) {
		to = good[i]
	}
	return to, slices.Sorted(maps.Keys(leaders))
}
