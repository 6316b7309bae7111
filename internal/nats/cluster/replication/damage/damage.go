// Package damage decides which differences between replicas are reported, and what the user can do about them.
//
// An explained difference is tolerated, and a proven one is damage. Any other is suspected: it is scanned and can be
// repaired like damage, but it blocks only the destruction of the one replica that has more messages.
package damage

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/repairplan"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

const (
	// confirmTime is how long every observation must have the same finding before it is reported.
	confirmTime = 25 * time.Second
	// enoughSamples is the number of replies below which a finding must recur with the same sequences.
	enoughSamples = 4
	// idLength is the number of digest characters in the ID of an entry.
	idLength = 8
	// maxMessage is the schema's limit on the message of an entry.
	maxMessage = 1024
)

// A Tracker remembers since when each unreported finding has lasted, and the recent past of each stream. Losing it
// delays a report, and leaves a difference from a change in that time to a comparison of sequences.
type Tracker struct {
	since     map[string]time.Time
	histories map[settled.Group]*history
	// processes has the IDs of the servers in the previous observation, and observedAt its time.
	processes  map[string]string
	observedAt time.Time
}

// Result is the damage of a cluster.
type Result struct {
	// Streams has the entries of status.damagedStreams and status.suspectedStreams.
	Streams []v1beta1.DamagedStream
	// Tolerated is status.toleratedDifferences.
	Tolerated []v1beta1.ToleratedDifference
	// Loss is status.messageLoss, once WithLoss has set it.
	Loss v1beta1.MessageLoss
	// Unconfirmed is true if a finding has yet to be confirmed, and Unmeasured if the effect of a change has yet to be.
	Unconfirmed, Unmeasured bool
	// ShortCopies has the findings without an entry in which a new replica of an Interest stream lacks messages. A
	// consumer that such a replica leads skips them for good, so its leader moves before the finding is confirmed.
	ShortCopies []v1beta1.DamagedStream
	// Misled lists the streams and consumers that a damaged replica leads, and that the controller has not moved.
	Misled []settled.Group
}

// Observe returns the differences to report and to tolerate. An entry stays until its replicas have been compared
// again, so that stopping an intact server does not clear it.
func (t *Tracker) Observe(snap observe.Snapshot, now time.Time) Result {
	tolerated, unmeasured := t.explain(snap, now)
	found := findings(snap)
	for id, g := range found {
		if h := t.histories[id]; h != nil {
			found[id] = g.WithPurgeMissedBy(h.unpurged)
		}
	}

	entries := map[settled.Group]v1beta1.DamagedStream{}
	for _, d := range replicas.Entries(snap.Cluster.Status) {
		id := d.GroupReference
		if isAccepted(snap, d) {
			accepted := toleranceFor(snap.Settled.Replicas[id])
			accepted.Accepted = replicas.RangeOf(d.Missing)
			tolerated[id] = tolerated[id].Join(accepted)
			continue
		}

		g, persists := found[id]
		d = withEarlierCreation(d, snap.Settled.Replicas[id])
		d.Scans = remainingScans(snap, d)
		if persists || !isResolved(snap, d) {
			entries[id] = d
		} else if len(replicas.Faulty(d)) > 0 {
			entries[id] = withEqualCounts(d, snap.Settled.Replicas[id])
		}
		if !supersedes(snap, g, d) {
			delete(found, id)
		}
	}

	since := map[string]time.Time{}
	for id, g := range found {
		key := fingerprint(id, g)
		since[key] = cmp.Or(t.since[key], now)
		if now.Sub(since[key]) < confirmTime {
			continue
		}

		previous, isListed := entries[id]
		if isListed || !t.histories[id].postpones(snap, g, now) {
			entries[id] = inherit(entry(id, g, since[key]), previous, g)
		}
	}

	isSilent := func(name string) bool { return slices.Contains(snap.Settled.Silent, name) }
	if slices.ContainsFunc(snap.Serving(), isSilent) {
		maps.Copy(since, t.since) // a missed reply does not contradict a finding
	}
	t.since = since

	return Result{
		Streams:     listed(snap, slices.Collect(maps.Values(entries))),
		Tolerated:   tolerated.listed(),
		Unconfirmed: len(since) > 0,
		Unmeasured:  unmeasured,
		ShortCopies: t.shortCopies(found, entries),
	}
}

// shortCopies returns Result.ShortCopies.
func (t *Tracker) shortCopies(
	found map[settled.Group]replicas.Group, entries map[settled.Group]v1beta1.DamagedStream,
) (copies []v1beta1.DamagedStream) {
	for id, g := range found {
		_, isListed := entries[id]
		if h := t.histories[id]; h != nil && !isListed && h.isShortCopy(g) && !g.IsSampledOnce() {
			copies = append(copies, entry(id, g, time.Time{}))
		}
	}
	return sorted(copies)
}

// listed returns the entries that fit in the status. Those of a repair always do, because it ends without them.
func listed(snap observe.Snapshot, all []v1beta1.DamagedStream) []v1beta1.DamagedStream {
	isRepaired := func(d v1beta1.DamagedStream) bool { return isInRepair(snap.Cluster.Status.Repair, d) }
	fitting := func(entries []v1beta1.DamagedStream) []v1beta1.DamagedStream {
		repaired := lists.Filter(entries, isRepaired)
		others := slices.DeleteFunc(sorted(entries), isRepaired)
		return sorted(slices.Concat(repaired, others)[:min(len(entries), v1beta1.MaxDamagedStreams)])
	}
	return slices.Concat(fitting(replicas.Proven(all)), fitting(lists.Filter(all, replicas.IsSuspected)))
}

func sorted(entries []v1beta1.DamagedStream) []v1beta1.DamagedStream {
	return slices.SortedFunc(slices.Values(entries), func(a, b v1beta1.DamagedStream) int {
		return replicas.CompareGroups(a.GroupReference, b.GroupReference)
	})
}

// supersedes reports whether a finding differs from the entry, and does not rest on fewer replicas.
func supersedes(snap observe.Snapshot, g replicas.Group, d v1beta1.DamagedStream) bool {
	isNowProven := replicas.IsSuspected(d) && g.Reason != "" && !g.IsSuspicion()
	if accountsFor(d, g) && !isNowProven {
		return false
	}
	if observe.IsMetaGroup(d.GroupReference) {
		return true
	}
	partial := slices.ContainsFunc(g.Replicas, func(r replicas.Replica) bool { return r.State == replicas.Unknown })
	worse := g.Reason == v1beta1.ReasonReplicasDiverged && d.Reason != g.Reason
	return allReport(snap, slices.Concat(d.Damaged, d.Intact)) && (!partial || worse)
}

// accountsFor reports whether the entry rests on the group's present finding.
func accountsFor(d v1beta1.DamagedStream, g replicas.Group) bool {
	return g.Equals(replicas.FindingOf(d)) || d.Comparison == g.Digest()
}

// findings returns the groups that show damage now, except the streams that a repair is rebuilding.
func findings(snap observe.Snapshot) map[settled.Group]replicas.Group {
	found := map[settled.Group]replicas.Group{}
	for id, g := range snap.Settled.Replicas {
		if g.Reason == "" && id.Consumer != "" {
			g.Finding = forkedLog(snap, g)
		}
		if g.Reason != "" {
			found[id] = g
		}
	}

	if snap.Repairing() {
		for _, g := range snap.Cluster.Status.Repair.Groups {
			delete(found, g.GroupReference)
		}
	}

	meta := replicas.Group{Title: "the meta group", Finding: replicas.Finding{Reason: v1beta1.ReasonRaftStateCorrupt}}
	for _, server := range snap.Known() {
		cannotLoad := server.MetaStateCorrupt() && !snap.Reports(server.Name)
		if cannotLoad || hasForked(snap, server.Name, "meta") {
			meta.Damaged = append(meta.Damaged, server.Name)
			found[settled.Group{}] = meta
		}
	}
	return found
}

// Unlisted returns the findings of damage that have no entry in the status.
func Unlisted(snap observe.Snapshot) (entries []v1beta1.DamagedStream) {
	for id, g := range findings(snap) {
		if g.IsProven() && replicas.EntryOf(snap.Cluster.Status.DamagedStreams, id).ID == "" {
			entries = append(entries, entry(id, g, time.Time{}))
		}
	}
	return sorted(entries)
}

// UnlistedOn returns those of the Unlisted findings that name only the server.
func UnlistedOn(snap observe.Snapshot, server string) []v1beta1.DamagedStream {
	only := []string{server}
	return lists.Filter(Unlisted(snap), func(d v1beta1.DamagedStream) bool { return slices.Equal(d.Damaged, only) })
}

// hasForked reports whether a server with a diverged stream lags in the group with the title. A stream diverges when
// the server's peers lose writes. The peers can lose the end of other Raft logs at the same time, and the server then
// never catches up in those groups either.
func hasForked(snap observe.Snapshot, server, title string) bool {
	diverged := slices.ContainsFunc(snap.Cluster.Status.DamagedStreams, func(d v1beta1.DamagedStream) bool {
		return d.Reason == v1beta1.ReasonReplicasDiverged && slices.Contains(d.Damaged, server)
	})
	if !diverged || snap.Repairing() {
		return false
	}

	return slices.ContainsFunc(snap.Settled.Groups, func(g settled.Unsettled) bool {
		return g.Group == title && g.Reason == v1beta1.ReasonGroupsCatchingUp && slices.Contains(g.Servers, server)
	})
}

// forkedLog compares the replicas of a consumer as if those with a forked log had not loaded it.
func forkedLog(snap observe.Snapshot, g replicas.Group) replicas.Finding {
	g.Replicas = slices.Clone(g.Replicas)
	for i, r := range g.Replicas {
		if r.State == replicas.Lagging && hasForked(snap, r.Server, g.Title) {
			g.Replicas[i].State = replicas.Unloaded
		}
	}
	return g.Compare()
}

// allReport reports whether each of the servers lists all its streams, or has been removed.
func allReport(snap observe.Snapshot, servers []string) bool {
	return snap.Settled.Known && !slices.ContainsFunc(servers, func(name string) bool {
		server := snap.Known().Get(name)
		return (server.StatefulSet != nil || server.PVC != nil) && !snap.Reports(name)
	})
}

// isResolved reports whether the replicas agree, or the group has been deleted.
func isResolved(snap observe.Snapshot, d v1beta1.DamagedStream) bool {
	if g, exists := snap.Settled.Replicas[d.GroupReference]; exists {
		return g.Matches() || (g.Agrees() && repairplan.HasRebuilt(snap.Cluster.Status.Repair, d.GroupReference))
	}
	return allReport(snap, slices.Concat(d.Damaged, d.Intact, snap.Settled.Silent, snap.Settled.Down))
}

// fingerprint identifies a finding across observations. It changes if a replica that seemed to stand still has
// advanced.
func fingerprint(id settled.Group, g replicas.Group) string {
	key := []any{id, g.Finding, g.Position, g.IsSuspicion()}
	for _, server := range g.Damaged {
		if r := g.On(server); r.Samples < enoughSamples && r.State != replicas.Unloaded {
			key = append(key, r.Last, r.Messages)
		} else if g.Reason == v1beta1.ReasonReplicasDiverged && r.Last.Min == r.Last.Max {
			key = append(key, r.Last)
		}
	}
	return fmt.Sprint(key)
}

// entry returns the entry for a confirmed finding.
func entry(id settled.Group, g replicas.Group, since time.Time) v1beta1.DamagedStream {
	d := v1beta1.DamagedStream{
		GroupReference: id,
		ID:             digest.Of([]any{id, g.Finding, since})[:idLength],
		Reason:         g.Reason,
		Damaged:        g.Damaged,
		Intact:         g.Intact,
		Unloaded:       unloaded(g),
		Comparison:     g.Digest(),
	}

	if g.IsSuspicion() {
		d.Suspected = new(true)
	}

	var parts []string
	switch {
	case g.Reason == v1beta1.ReasonConsumerAhead:
		parts = []string{fmt.Sprintf("its position %d is beyond the stream's end, so it skips new messages", g.Position)}
	case slices.ContainsFunc(g.Replicas, func(r replicas.Replica) bool { return r.InvalidPosition }):
		parts = []string{msgfmt.Names(g.Damaged) + " has an impossible position, and can skip messages as the leader"}
	case id.Consumer != "" && len(d.Unloaded) > 0:
		// nats-server runs a consumer whose Raft state fails to load as a second leader. One with a forked log only lags.
		parts = []string{msgfmt.Names(g.Damaged) + " cannot use its Raft state, and can deliver messages a second time"}
	case id.Consumer != "" || g.Reason == v1beta1.ReasonRaftStateCorrupt:
		parts = []string{msgfmt.Names(g.Damaged) + " cannot use its Raft state"}
	case g.Reason == v1beta1.ReasonPurgeMissed:
		d.Missing = signedRange(purgedSpan(g))
		parts = []string{
			"since a crash, " + msgfmt.Names(g.Damaged) + " has messages that were probably purged", describeCounts(g),
		}
	default:
		parts = []string{describeCounts(g)}
	}

	if id.Stream != "" && id.Consumer == "" {
		d = withCreationTimes(d, g, cmp.Or(g.Leader, g.Damaged[0]))
	}

	d.Message = msgfmt.Truncate(g.Title+": "+strings.Join(parts, ", "), maxMessage)
	return d
}

// describeCounts lists what each replica stores. It adds their sizes if only those differ.
func describeCounts(g replicas.Group) string {
	hasEqualCounts := lists.All(g.Replicas, func(r replicas.Replica) bool { return r.Latest == g.Replicas[0].Latest })
	return strings.Join(lists.Map(g.Replicas, func(r replicas.Replica) string {
		text := fmt.Sprintf("%s had %d messages (sequences %d to %d)", r.Server, r.Messages.Max, r.First.Max, r.Last.Max)
		if hasEqualCounts && !g.HasEqualReplies() {
			text += fmt.Sprintf(" with %d bytes", r.Bytes)
		}
		return text
	}), ", ")
}

// withCreationTimes records when the stream was created according to the server, and to any replica that differs.
func withCreationTimes(d v1beta1.DamagedStream, g replicas.Group, server string) v1beta1.DamagedStream {
	created := g.On(server).Created
	d.Created = timestamp(created)
	d.OtherCreated = ""
	for _, r := range g.Replicas {
		if !r.Created.IsZero() && !r.Created.Equal(created) {
			d.OtherCreated = timestamp(r.Created)
		}
	}
	return d
}

// withEarlierCreation records a second creation time in d if a replica reports an earlier one than d.Created.
//
// A restored stream reports the time of the restore at first, and the time in its archive after a server restarts.
// Without the second time, it would look like another stream, and its damage would no longer be reported. As a side
// effect, a replacement that was restored with its original creation time inherits the report.
func withEarlierCreation(d v1beta1.DamagedStream, g replicas.Group) v1beta1.DamagedStream {
	created, err := time.Parse(time.RFC3339Nano, d.Created)
	if err != nil {
		return d
	}
	for _, r := range g.Replicas {
		if d.OtherCreated == "" && !r.Created.IsZero() && r.Created.Before(created) {
			d.OtherCreated = timestamp(r.Created)
		}
	}
	return d
}

// isReplicaOf reports whether a replica belongs to the stream of the entry, and not to a later one with its name.
func isReplicaOf(d v1beta1.DamagedStream, r replicas.Replica) bool {
	return slices.Contains(replicas.CreationTimes(d), timestamp(r.Created))
}

func timestamp(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }
