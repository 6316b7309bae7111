package damage

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/repairplan"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// This file combines the findings of scans with those of the counts. Equal counts do not clear what a scan has found.

// maxDamage is the schema's limit on the damage in a scan.
const maxDamage = 256

// AddReport returns the entries with the findings of a scan of all the server's streams. The scan may be old, so it
// clears nothing. It has the server's other entries examined again.
func AddReport(
	snap observe.Snapshot, entries []v1beta1.DamagedStream, server string, report scrub.Report, now time.Time,
) []v1beta1.DamagedStream {
	entries = slices.Clone(entries)
	for i, d := range entries {
		if slices.Contains(d.Damaged, server) {
			entries[i].Examination = ""
		}
	}

	for _, found := range report.Streams {
		id := settled.Group{Account: found.Account, Stream: found.Name}
		g := snap.Settled.Replicas[id]
		exists := g.On(server).Server != "" && !g.On(server).Created.After(found.Created)
		d := replicas.EntryOf(entries, id)
		if found.Damage == "" || !exists || replicas.IsCorrupt(d, server) {
			continue
		}

		d.GroupReference = id
		d.Suspected = nil
		d.ID = digest.Of([]any{id, now})[:idLength]
		d = withCreationTimes(d, g, server)
		d.Scans = lists.Filter(faultyScans(d), func(scan v1beta1.ReplicaScan) bool { return scan.Server != server })
		d.Scans = append(d.Scans, corruptScan(server, found, g))
		entries = slices.DeleteFunc(entries, func(old v1beta1.DamagedStream) bool { return old.GroupReference == id })
		entries = append(entries, unexamined(d, g))
	}
	return listed(snap, entries)
}

func corruptScan(server string, found scrub.Stream, g replicas.Group) v1beta1.ReplicaScan {
	// A corrupt record without a message can still take the rest of its block with it.
	last := g.On(server).Last.Max
	if files := found.Sequences; files != nil {
		last = cmp.Or(files.Lost.Last(), files.Last)
	}
	return v1beta1.ReplicaScan{
		Server: server, Damage: describeScan(found, g), Corrupt: new(true), LastSequence: signed(last),
	}
}

// signed returns a number for the status, whatever a server has reported.
func signed(number uint64) int64 { return int64(min(number, math.MaxInt64)) }

// outdatedScans returns the scans whose damage was in messages that have since been purged, or have expired.
func outdatedScans(snap observe.Snapshot, d v1beta1.DamagedStream) []v1beta1.ReplicaScan {
	g := snap.Settled.Replicas[d.GroupReference]
	return lists.Filter(d.Scans, func(scan v1beta1.ReplicaScan) bool {
		beginsLater := func(r replicas.Replica) bool { return r.First.Min > uint64(scan.LastSequence) }
		isMissing := scan.Corrupt == nil && !lists.All(g.Replicas, beginsLater) // it may have lost its beginning
		return scan.LastSequence > 0 && beginsLater(g.On(scan.Server)) && !isMissing
	})
}

// describeScan returns the damage of a replica, with the consumers that may have skipped it.
func describeScan(found scrub.Stream, g replicas.Group) string {
	var past []string
	for consumer, position := range g.Positions {
		if found.FirstLost > 0 && position >= found.FirstLost {
			past = append(past, consumer)
		}
	}

	text := found.Damage
	if len(past) > 0 {
		text += ", which consumer " + msgfmt.Names(lists.Unique(past)) + " may have missed"
	}
	return msgfmt.Truncate(text, maxDamage)
}

// faultyScans returns the scans that found damage, without the numbers that depended on the other replicas.
func faultyScans(d v1beta1.DamagedStream) []v1beta1.ReplicaScan {
	return lists.Map(replicas.Faulty(d), func(server string) v1beta1.ReplicaScan {
		scan := replicas.ScanOf(d, server)
		scan.Discards = nil
		return scan
	})
}

// remainingScans returns the scans of an entry without those of replicas that were deleted, moved or repaired.
func remainingScans(snap observe.Snapshot, d v1beta1.DamagedStream) []v1beta1.ReplicaScan {
	g, exists := snap.Settled.Replicas[d.GroupReference]
	if !exists && isResolved(snap, d) {
		return nil
	}

	var rebuilt []string
	repair := snap.Cluster.Status.Repair
	d.Scans = afterTrim(repair, d)
	if repaired := repairOf(repair, d); repaired.Messages != nil && repairplan.HasRebuilt(repair, d.GroupReference) {
		accepted := lists.Filter(repaired.Keep, func(server string) bool { return !replicas.IsCorrupt(d, server) })
		rebuilt = slices.Concat(repaired.Rebuild, accepted)
	}

	isComplete := exists && len(g.Replicas) >= g.Size && !g.Moving
	isRecreated := lists.All(g.Replicas, func(r replicas.Replica) bool { return !isReplicaOf(d, r) })
	return lists.Filter(d.Scans, func(scan v1beta1.ReplicaScan) bool {
		isGone := isComplete && (isRecreated || g.On(scan.Server).Server == "")
		return !isGone && !slices.Contains(rebuilt, scan.Server)
	})
}

// afterTrim returns the scans of an entry. A replica that the repair has trimmed has holes, but can be copied.
func afterTrim(repair *v1beta1.RepairStatus, d v1beta1.DamagedStream) []v1beta1.ReplicaScan {
	if repair == nil || repair.Trim == nil || repair.Restarts == 0 {
		return d.Scans
	}
	return lists.Map(d.Scans, func(scan v1beta1.ReplicaScan) v1beta1.ReplicaScan {
		if slices.Contains(repairOf(repair, d).Keep, scan.Server) {
			scan.Corrupt = nil
		}
		return scan
	})
}

// repairOf returns the part of a repair that covers the entry, or the zero value. The repair may be nil.
func repairOf(repair *v1beta1.RepairStatus, d v1beta1.DamagedStream) v1beta1.RepairedGroup {
	groups := ptr.Deref(repair, v1beta1.RepairStatus{}).Groups
	return lists.FirstOrZero(groups, func(g v1beta1.RepairedGroup) bool { return g.GroupReference == d.GroupReference })
}

// isInRepair reports whether a repair, which may be nil, covers the entry.
func isInRepair(repair *v1beta1.RepairStatus, d v1beta1.DamagedStream) bool {
	return repair != nil && slices.ContainsFunc(repair.Groups, func(g v1beta1.RepairedGroup) bool {
		return g.GroupReference == d.GroupReference
	})
}

// inherit adds what the previous entry knew to the one that supersedes it.
func inherit(d, previous v1beta1.DamagedStream, g replicas.Group) v1beta1.DamagedStream {
	d.Scans = faultyScans(previous)
	d.Missing = cmp.Or(previous.Missing, d.Missing)
	wasProvenByRaft := len(previous.Unloaded) > 0
	hadProvenLoss := replicas.LacksMessages(previous.Reason) && !replicas.IsSuspected(previous) && !wasProvenByRaft
	if (hadProvenLoss && d.Reason != v1beta1.ReasonPurgeMissed) || hasCorruptReplica(d) {
		d.Suspected = nil
	}
	if replicas.LacksMessages(previous.Reason) && d.Reason == v1beta1.ReasonRaftStateCorrupt {
		// Replicas that share a hole look intact once the one without it has left Raft.
		if lists.All(d.Intact, func(server string) bool { return slices.Contains(previous.Damaged, server) }) {
			d.Reason = v1beta1.ReasonReplicasDiverged
			d.Message = describe(d, g)
		}
	}

	if len(d.Scans) == 0 {
		return d
	}
	return unexamined(d, g)
}

func hasCorruptReplica(d v1beta1.DamagedStream) bool {
	return slices.ContainsFunc(d.Scans, func(scan v1beta1.ReplicaScan) bool { return scan.Corrupt != nil })
}

// withEqualCounts returns an entry with faulty replicas once the counts show nothing.
func withEqualCounts(d v1beta1.DamagedStream, g replicas.Group) v1beta1.DamagedStream {
	d.Comparison = ""
	d.Unloaded = nil
	if replicas.LacksMessages(d.Reason) && slices.Equal(d.Damaged, lists.Unique(replicas.Faulty(d))) {
		return d
	}
	d.Reason = v1beta1.ReasonFilesDamaged
	return unexamined(d, g)
}

// unexamined returns the entry for faulty replicas while the others have yet to be scanned. Damage to Raft keeps its
// reason and sides, because it must be repaired first.
func unexamined(d v1beta1.DamagedStream, g replicas.Group) v1beta1.DamagedStream {
	d.Examination = ""
	if d.Reason == "" || replicas.LacksMessages(d.Reason) {
		d = withFinding(d, sides(d, g))
	}
	if d.Reason == v1beta1.ReasonRaftStateCorrupt && len(replicas.Faultless(d)) == 0 {
		d.Reason = v1beta1.ReasonReplicasDiverged // the replica without Raft may be the only good one
	}
	d.Message = describe(d, g)
	return d
}

// sides returns the finding of an entry with faulty replicas, without proof. A silent server stays on its side.
func sides(d v1beta1.DamagedStream, g replicas.Group) replicas.Finding {
	isSilent := func(server string) bool { return len(g.Replicas) < g.Size && g.On(server).Server == "" }
	faulty := replicas.Faulty(d)
	damaged := lists.Unique(slices.Concat(faulty, g.Ignoring(faulty).Damaged, lists.Filter(d.Damaged, isSilent)))
	all := lists.Unique(slices.Concat(holders(g), lists.Filter(d.Intact, isSilent)))
	return replicas.Finding{Reason: v1beta1.ReasonFilesDamaged, Damaged: damaged, Intact: except(all, damaged)}
}

// withFinding sets the reason and the sides. Other sides get another ID, so that no earlier choice applies to them.
func withFinding(d v1beta1.DamagedStream, f replicas.Finding) v1beta1.DamagedStream {
	d.Reason = f.Reason
	if !f.Equals(replicas.FindingOf(d)) {
		d.ID = digest.Of([]any{d.ID, f})[:idLength]
	}
	d.Damaged = f.Damaged
	d.Intact = f.Intact
	return d
}

// describe returns the message of a stream's entry.
func describe(d v1beta1.DamagedStream, g replicas.Group) string {
	var parts []string
	for _, server := range replicas.Faulty(d) {
		parts = append(parts, server+" has "+replicas.ScanOf(d, server).Damage)
	}
	for _, server := range unloaded(g) {
		parts = append(parts, server+" cannot use its Raft state")
	}
	if d.Comparison != "" {
		parts = append(parts, describeCounts(g))
	}
	return msgfmt.Truncate(g.Title+": "+strings.Join(parts, "; "), maxMessage)
}

func holders(g replicas.Group) []string {
	return lists.Map(g.Replicas, func(r replicas.Replica) string { return r.Server })
}

func unloaded(g replicas.Group) []string {
	return lists.Filter(holders(g), func(server string) bool { return g.On(server).State == replicas.Unloaded })
}

func except(servers, excluded []string) []string {
	return lists.Filter(servers, func(server string) bool { return !slices.Contains(excluded, server) })
}
