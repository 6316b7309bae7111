package replicas

import (
	"cmp"
	"math"
	"slices"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/seqset"
)

// Evidence compares the replicas of a stream sequence by sequence.
type Evidence struct {
	// Group must have been observed after the scans ended.
	Group Group
	// Scans has the result for each server that has one.
	Scans map[string]scrub.Stream
	// Lacking has the servers that are known to lack messages. The tolerance does not apply to them.
	Lacking []string
}

// IsComplete reports whether the sequences of every replica are known. The other methods require that.
func (e Evidence) IsComplete() bool {
	return len(e.Group.Replicas) >= e.Group.Size &&
		lists.All(e.Group.Replicas, func(r Replica) bool { return e.Scans[r.Server].Sequences != nil })
}

// readable returns the scanned messages that a replica may still have.
func (e Evidence) readable(r Replica) seqset.Set {
	return e.Scans[r.Server].Sequences.Readable.Within(r.First.Max, math.MaxInt64)
}

// isExact reports whether the replica's counters show that none of its readable messages has been deleted.
func (e Evidence) isExact(r Replica) bool {
	newer := r.Last.Max - e.Scans[r.Server].Sequences.Last
	addsUp := e.readable(r).Count()+newer == r.Messages.Min
	return r.State == Current && (r.Gaps.Max == 0 || addsUp)
}

// lacking returns the messages that other can read, and that kept neither holds nor has provably deleted.
func (e Evidence) lacking(kept, other Replica) seqset.Set {
	files := e.Scans[kept.Server].Sequences
	wanted := e.readable(other)
	if kept.State == Current { // it has stored these since its scan began
		wanted = wanted.Without(seqset.Between(files.Last+1, kept.Last.Max))
	}
	if kept.mayExpireLike(other.Contents) {
		wanted = wanted.Within(kept.First.Max, math.MaxInt64)
	}

	// A deletion that a current replica does not share proves nothing, because NATS copies a leader's holes as deletions.
	if e.isExact(other) {
		return e.unlessTolerated(kept, wanted.Without(files.Readable))
	}
	return e.unlessTolerated(kept, wanted.Without(files.Held).Without(files.Deleted))
}

// unlessTolerated returns the messages that a replica lacks, or none if they are within the tolerance.
func (e Evidence) unlessTolerated(r Replica, lacking seqset.Set) seqset.Set {
	tolerance := e.Group.Tolerance
	isAtBeginning := len(lacking.Within(r.First.Max, math.MaxInt64)) == 0
	isWithin := lacking.Count() <= tolerance.Messages && (isAtBeginning || tolerance.Gaps)
	if isWithin && !slices.Contains(e.Lacking, r.Server) {
		return nil
	}
	return lacking
}

// HasHole reports whether a replica has no record of messages that another has, neither as stored nor as deleted,
// although it has older ones and no rule deletes messages there.
func (e Evidence) HasHole() bool {
	return slices.ContainsFunc(e.Group.Current(), func(r Replica) bool {
		files := e.Scans[r.Server].Sequences
		unrecorded := e.Missing(r.Server).Without(files.Held).Without(files.Deleted)
		return !e.Group.leavesGaps(r) && len(unrecorded.Within(r.First.Max, files.Last)) > 0
	})
}

// Missing returns the messages that the server's replica lacks, and that another certainly has.
func (e Evidence) Missing(server string) (missing seqset.Set) {
	for _, other := range lists.Filter(e.Group.Replicas, e.isExact) {
		missing = missing.Union(e.lacking(e.Group.On(server), other))
	}
	return missing
}

// Lost returns those of the Missing messages that show damage to the server's replica.
//
// A server that has lost a block counts its records again, and its limits then have room for messages that they had
// removed. The others have not lost those. Discards and Proves still count them, so a repair needs consent.
func (e Evidence) Lost(server string) (lost seqset.Set) {
	r := e.Group.On(server)
	for _, other := range lists.Filter(e.Group.Replicas, e.isExact) {
		lacking := e.lacking(r, other)
		lostByOther := e.lacking(other, r).Without(e.Scans[other.Server].Sequences.Held)
		if len(lostByOther) > 0 {
			lacking = lacking.Without(e.removableByLimits(r))
		}
		lost = lost.Union(lacking)
	}
	return lost
}

// removableByLimits returns the sequences whose absence from a replica a present or former limit explains. Unless the
// counters show that limit, the files must still have their records.
func (e Evidence) removableByLimits(r Replica) seqset.Set {
	former := e.Group.Tolerance.Former
	files := e.Scans[r.Server].Sequences
	beforeFirst := excess(r.First.Max, 1)

	trimmedUntil := min(beforeFirst, excess(former.First, 1))
	if r.IsFull() {
		trimmedUntil = beforeFirst
	}

	heldUntil := beforeFirst
	if r.Rules.PerSubject > 0 {
		heldUntil = files.Last
	} else if former.PerSubject > 0 {
		heldUntil = max(beforeFirst, former.Until)
	}
	return seqset.Between(1, trimmedUntil).Union(files.Held.Within(1, heldUntil))
}

// Discards returns the most messages that are lost if all replicas copy the server's.
func (e Evidence) Discards(server string) uint64 {
	kept := e.Group.On(server)
	lost := e.Scans[server].Sequences.Lost
	for _, other := range e.Group.Replicas {
		lost = lost.Union(e.lacking(kept, other))
		if e.hasUnexplainedDeletions(kept, other) {
			lost = lost.Union(e.readable(other).Without(e.readable(kept)))
		}
		if e.Group.hasOtherSize(kept, other) { // any of its messages can be the one that differs
			lost = lost.Union(e.readable(other))
		}
	}
	return lost.Count()
}

// hasUnexplainedDeletions reports whether kept counts fewer messages than other, and the scans cannot name them.
func (e Evidence) hasUnexplainedDeletions(kept, other Replica) bool {
	return e.Group.lacks(kept, other) && !e.isExact(other)
}

// Proves reports whether each damaged replica can copy any intact one without losing a message or a deletion.
func (e Evidence) Proves(f Finding) bool {
	for _, source := range lists.Map(f.Intact, e.Group.On) {
		if source.State != Current || !e.Scans[source.Server].IsIntact() {
			return false
		}

		// A majority must agree on which messages exist.
		agreeing := len(f.Intact)
		for _, rebuilt := range lists.Map(f.Damaged, e.Group.On) {
			hasMore := len(e.lacking(source, rebuilt)) > 0 || e.hasUnexplainedDeletions(source, rebuilt)
			if hasMore || e.Group.hasOtherSize(source, rebuilt) {
				return false
			}
			if !e.mayHaveMissedDeletions(source, rebuilt) {
				agreeing++
			}
		}
		if 2*agreeing <= e.Group.Size {
			return false
		}
	}
	return len(f.Intact) > 0
}

// mayHaveMissedDeletions reports whether other no longer counts some messages of source. Many deletions leave no
// record, so its files cannot show that it has lost them.
func (e Evidence) mayHaveMissedDeletions(source, other Replica) bool {
	return e.Scans[other.Server].Damage == "" || e.Group.lacks(other, source)
}

// Ignoring compares the counts without those of the given servers. A server counts messages that it cannot read.
func (g Group) Ignoring(servers []string) Finding {
	if len(servers) == 0 {
		return g.Finding
	}
	return g.Without(servers).Compare()
}

// Equals reports whether both findings have the same reason and sides.
func (f Finding) Equals(other Finding) bool {
	return f.Reason == other.Reason && slices.Equal(f.Damaged, other.Damaged) && slices.Equal(f.Intact, other.Intact)
}

// Digest identifies the finding. It is empty if there is no damage.
func (f Finding) Digest() string {
	const length = 8
	if f.Reason == "" {
		return ""
	}
	return digest.Of(f)[:length]
}

// LacksMessages reports whether the reason is about holes in replicas that share one history.
func LacksMessages(reason string) bool {
	return reason == v1beta1.ReasonMessagesMissing || reason == v1beta1.ReasonReplicasDiffer ||
		reason == v1beta1.ReasonFilesDamaged
}

// EntryOf returns the entry of a group, or the zero value.
func EntryOf(damage []v1beta1.DamagedStream, id v1beta1.GroupReference) v1beta1.DamagedStream {
	return lists.FirstOrZero(damage, func(d v1beta1.DamagedStream) bool { return d.GroupReference == id })
}

// CompareGroups is the order of status.damagedStreams. Consumers come last.
func CompareGroups(a, b v1beta1.GroupReference) int {
	return cmp.Or(cmp.Compare(a.Consumer, b.Consumer), cmp.Compare(a.Account, b.Account), cmp.Compare(a.Stream, b.Stream))
}

// FindingOf returns the reason and the sides of an entry.
func FindingOf(d v1beta1.DamagedStream) Finding {
	return Finding{Reason: d.Reason, Damaged: d.Damaged, Intact: d.Intact}
}

// ScanOf returns the scan of the server's replica, or the zero value.
func ScanOf(d v1beta1.DamagedStream, server string) v1beta1.ReplicaScan {
	return lists.FirstOrZero(d.Scans, func(scan v1beta1.ReplicaScan) bool { return scan.Server == server })
}

// IsCorrupt reports whether the server counts messages that it cannot read. A copy of its replica may never finish.
func IsCorrupt(d v1beta1.DamagedStream, server string) bool { return ScanOf(d, server).Corrupt != nil }

// CanKeep reports whether a repair can keep the server's replica. It trims a corrupt one, if the scans show the cost.
func CanKeep(d v1beta1.DamagedStream, server string) bool {
	if slices.Contains(d.Unloaded, server) {
		return false
	}
	return !IsCorrupt(d, server) || ScanOf(d, server).Discards != nil
}

// Copyable returns those of the servers whose replica is not corrupt.
func Copyable(d v1beta1.DamagedStream, servers []string) []string {
	return lists.Filter(servers, func(server string) bool { return !IsCorrupt(d, server) })
}

// Faulty returns the servers on which a scan has found damage.
func Faulty(d v1beta1.DamagedStream) (servers []string) {
	for _, scan := range d.Scans {
		if scan.Damage != "" {
			servers = append(servers, scan.Server)
		}
	}
	return servers
}

// CreationTimes returns the times that identify the stream of an entry. A restored stream can have two.
func CreationTimes(d v1beta1.DamagedStream) []string {
	if d.OtherCreated == "" {
		return []string{d.Created}
	}
	return []string{d.Created, d.OtherCreated}
}

// Faultless returns the intact servers on which no scan has found damage. Damage to Raft sets its sides without scans.
func Faultless(d v1beta1.DamagedStream) []string {
	return lists.Filter(d.Intact, func(server string) bool { return ScanOf(d, server).Damage == "" })
}
