package damage

import (
	"cmp"
	"math"
	"slices"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/repairplan"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/seqset"
)

// An examination scans all replicas of a damaged stream, to find out which of them can be copied without a loss.

var (
	// GateExamined waits for all replicas of a damaged stream to be scanned, and again for a later repair.
	GateExamined = wait.Gate{Name: "ReplicasExamined", Patience: wait.Measured}
	// gateExaminable waits for all replicas of those streams to respond, and for the kept ones to be current.
	gateExaminable = wait.Gate{Name: "ReplicasExaminable", Patience: wait.Startup}
	// gateConfirmed waits for the user to repeat the scans after a repair's request, or to cancel the repair that they
	// contradict.
	gateConfirmed = wait.Gate{Name: "RepairConfirmed"}
)

// Occasion identifies the requests, and the Pods with a replica, that an examination holds for. It also changes when
// damaged messages leave the stream.
func Occasion(snap observe.Snapshot, d v1beta1.DamagedStream) string {
	parts := []any{snap.Cluster.Status.Verification.Request}
	for _, scan := range outdatedScans(snap, d) {
		parts = append(parts, scan.Server, scan.LastSequence)
	}
	if repair := snap.Cluster.Status.Repair; repairOf(repair, d).Messages != nil && repair.ReusesScans == nil {
		parts = append(parts, repair.Since.Unix())
	}
	for _, server := range Examinees(snap, d) {
		if pod := snap.Known().Get(server).Pod; pod != nil {
			parts = append(parts, pod.UID)
		}
	}
	return digest.Of(parts)[:idLength]
}

// Examinees returns the servers with a replica of the entry's stream.
func Examinees(snap observe.Snapshot, d v1beta1.DamagedStream) []string {
	return lists.Unique(slices.Concat(d.Damaged, d.Intact, holders(snap.Settled.Replicas[d.GroupReference])))
}

// usesScans reports whether scans judge the entry. Otherwise the counts do.
func usesScans(snap observe.Snapshot, d v1beta1.DamagedStream) bool {
	hasSidecar := func(server string) bool { return snap.Known().Get(server).HasScrub() }
	return replicas.LacksMessages(d.Reason) && (len(d.Scans) > 0 || slices.ContainsFunc(Examinees(snap, d), hasSidecar))
}

// NeedsExamination reports whether the entry lacks an examination for the present Occasion.
func NeedsExamination(snap observe.Snapshot, d v1beta1.DamagedStream) bool {
	return usesScans(snap, d) && d.Examination != Occasion(snap, d) && !snap.Repairing()
}

// CanConclude reports whether the replicas are in a state in which their scans can be compared.
func CanConclude(snap observe.Snapshot, d v1beta1.DamagedStream) bool {
	g, exists := snap.Settled.Replicas[d.GroupReference]
	sharesHistory := g.Reason == "" || replicas.LacksMessages(g.Reason)
	allTakePart := lists.All(g.Replicas, func(r replicas.Replica) bool {
		return r.State == replicas.Current || slices.Contains(d.Damaged, r.Server)
	})
	return exists && len(g.Replicas) >= g.Size && sharesHistory && allTakePart
}

// Conclude returns the entry after an examination, and false if no damage remains. It requires CanConclude, in a
// snapshot from after the scans. scans has a result for each of the Examinees.
func Conclude(
	snap observe.Snapshot, d v1beta1.DamagedStream, scans map[string]scrub.Stream,
) (v1beta1.DamagedStream, bool) {
	g := snap.Settled.Replicas[d.GroupReference]
	evidence := replicas.Evidence{Group: g, Scans: scans}
	if d.Missing.Last > 0 {
		evidence.Lacking = replicas.Faulty(d)
	}
	previous := d
	isClustered := len(snap.Known()) > 1 // a standalone server carries out no repair
	d.Scans = limitRepeats(scanResults(d, evidence, isClustered), outdatedScans(snap, d), evidence)
	if hasCorruptReplica(d) || (evidence.IsComplete() && evidence.HasHole()) {
		d.Suspected = nil
	}
	d.Unloaded = unloaded(g)
	d.Comparison = cmp.Or(g.Digest(), d.Comparison)

	f := g.Finding
	switch {
	case len(replicas.Faulty(d)) > 0:
		f = sides(d, g)
	case d.Comparison == "":
		return d, false
	case f.Reason == "": // load can hide the reported difference
		f.Reason = v1beta1.ReasonReplicasDiffer
		f.Intact = except(holders(g), d.Damaged)
		f.Damaged = except(holders(g), f.Intact)
	case evidence.IsComplete(): // the counts decide only without it
		f.Reason = v1beta1.ReasonReplicasDiffer
	}
	if evidence.IsComplete() && evidence.Proves(f) {
		f.Reason = v1beta1.ReasonMessagesMissing
	}

	d = withFinding(d, f)
	d.Missing = cmp.Or(d.Missing, spanOfMissing(d, evidence))
	withoutScans := d
	withoutScans.Scans = nil // the new ones can be outdated already
	d.Examination = Occasion(snap, withoutScans)

	watched := d.Scans
	if chosen := repairOf(snap.Cluster.Status.Repair, d); chosen.Discards != nil { // the others are rebuilt anyway
		watched = []v1beta1.ReplicaScan{replicas.ScanOf(d, chosen.Keep[0])}
	}
	if hasNewDamage(previous, watched) {
		d.ID = digest.Of([]any{d.ID, d.Examination})[:idLength]
	}
	d.Message = msgfmt.Truncate(describe(d, g)+describeUnverified(evidence), maxMessage)
	return d, len(d.Damaged) > 0
}

// spanOfMissing returns what the scans show a suspicion to be about, so that accepting it also holds in a verification.
func spanOfMissing(d v1beta1.DamagedStream, e replicas.Evidence) v1beta1.SequenceRange {
	var span seqset.Range
	if replicas.IsSuspected(d) && e.IsComplete() {
		for _, missing := range lists.FlatMap(holders(e.Group), e.Missing) {
			span = span.Span(missing)
		}
	}
	return signedRange(span)
}

// limitRepeats keeps a replica from being scanned for ever, if its corrupt records outlast all its messages.
// repeated has the scans that the new ones repeat for that reason.
func limitRepeats(scans, repeated []v1beta1.ReplicaScan, e replicas.Evidence) []v1beta1.ReplicaScan {
	return lists.Map(scans, func(scan v1beta1.ReplicaScan) v1beta1.ReplicaScan {
		isRepeated := slices.ContainsFunc(repeated, func(old v1beta1.ReplicaScan) bool { return old.Server == scan.Server })
		files := e.Scans[scan.Server].Sequences
		if isRepeated && scan.Corrupt != nil && (files == nil || len(files.Lost) == 0) {
			scan.LastSequence = 0
		}
		return scan
	})
}

// hasNewDamage reports whether a replica is worse than when the user may have chosen it.
func hasNewDamage(previous v1beta1.DamagedStream, scans []v1beta1.ReplicaScan) bool {
	return slices.ContainsFunc(scans, func(now v1beta1.ReplicaScan) bool {
		before := replicas.ScanOf(previous, now.Server)
		discardsMore := before.Discards != nil && (now.Discards == nil || *now.Discards > *before.Discards)
		turnedCorrupt := now.Corrupt != nil && before.Corrupt == nil
		return turnedCorrupt || discardsMore
	})
}

// scanResults returns the new scans of an entry. Without enough evidence, known damage stays.
func scanResults(d v1beta1.DamagedStream, e replicas.Evidence, isClustered bool) []v1beta1.ReplicaScan {
	counted := leftToCounts(d, e)
	return lists.Map(e.Group.Replicas, func(r replicas.Replica) v1beta1.ReplicaScan {
		found := e.Scans[r.Server]
		before := replicas.ScanOf(d, r.Server)
		wasCorrupt := replicas.IsCorrupt(d, r.Server)
		result := v1beta1.ReplicaScan{Server: r.Server}
		switch {
		case found.Damage != "":
			result = corruptScan(r.Server, found, e.Group)
			if e.IsComplete() && found.Sequences.CanTrim && isClustered {
				result.CorruptBlocks = found.Sequences.CorruptBlocks
				result.Unreadable = signed(found.Sequences.Lost.Count())
				result.Discards = discards(e, r.Server)
			}
		case wasCorrupt && !found.IsIntact():
			before.Discards = nil
			before.LastSequence = 0 // or a scan that keeps failing is repeated without a pause
			return before
		case e.IsComplete():
			result.Discards = discards(e, r.Server)
			mayBeTolerated := slices.Contains(e.Lacking, r.Server) && e.Group.Tolerance.Messages > 0
			if !slices.Contains(counted, r.Server) || mayBeTolerated {
				result.Damage = describeMissing(e, r, before.Damage)
			}
			if result.Damage != "" {
				result.LastSequence = signed(e.Missing(r.Server).Last())
			}
		default:
			result.Damage = before.Damage
		}
		return result
	})
}

func discards(e replicas.Evidence, server string) *int64 {
	return new(signed(e.Discards(server)))
}

// leftToCounts returns the replicas that the counts show as damaged, unless the scans fault their other side too.
func leftToCounts(d v1beta1.DamagedStream, e replicas.Evidence) []string {
	corrupt := lists.Filter(holders(e.Group), func(server string) bool { return e.Scans[server].Damage != "" })
	counts := e.Group.Ignoring(corrupt)
	hasHole := func(server string) bool {
		return describeMissing(e, e.Group.On(server), replicas.ScanOf(d, server).Damage) != ""
	}
	if e.IsComplete() && slices.ContainsFunc(counts.Intact, hasHole) {
		return nil
	}
	return counts.Damaged
}

// describeMissing returns the damage of a replica whose files are valid, but lack messages that another has, or "".
// Load can hide a missing file from a scan, so known damage stays while the replica may lack a message.
func describeMissing(e replicas.Evidence, r replicas.Replica, known string) string {
	if e.Discards(r.Server) == 0 {
		return ""
	}

	missing := e.Lost(r.Server)
	if len(missing) == 0 || r.State != replicas.Current {
		return known
	}
	return describeScan(scrub.Stream{Damage: "lost sequence " + missing.String(), FirstLost: missing[0].First}, e.Group)
}

// describeUnverified returns a suffix for a message that names the first replica without a result, or "".
func describeUnverified(e replicas.Evidence) string {
	for _, server := range holders(e.Group) {
		if why := e.Scans[server].Unverified; why != "" {
			return "; " + server + " is unverified: " + why
		}
	}
	return ""
}

// SkipScans returns the override that lets a repair rely on the findings from before its request.
func SkipScans(cluster *v1beta1.NatsCluster, repair *v1beta1.RepairStatus) consent.Consent {
	id := repairplan.ID(repair)
	return consent.Consent{
		On:    cluster,
		Key:   v1beta1.AnnotationAcceptEarlierScans,
		Token: id,
		Loss:  loss.Loss{loss.Whole("the messages that a kept replica has lost unnoticed before repair", id)},
	}
}

// CheckEvidence blocks the first step of a repair until scans support it. They must be from after its request, unless
// it reuses those that ended directly before.
func CheckEvidence(snap observe.Snapshot, repair *v1beta1.RepairStatus) wait.Wait {
	cluster := snap.Cluster
	skip := SkipScans(cluster, repair)
	override := skip.Remedy("If the repair cannot wait, rely on the earlier findings")
	for _, d := range replicas.Entries(cluster.Status) {
		g := repairOf(repair, d)
		if repair.Restarts > 0 || g.Messages == nil || !usesScans(snap, d) {
			continue
		}

		needsScans := d.Examination != Occasion(snap, d) && !skip.Given()
		switch {
		case needsScans && !CanConclude(snap, d):
			return gateExaminable.Closedf("a replica of stream %s does not respond, or is not current", d.Stream).
				With(wait.Do("Bring its server back"), override)
		case needsScans:
			return GateExamined.Closedf("scanning the replicas of stream %s", d.Stream).With(override)
		case !supports(d, repair):
			w := gateConfirmed.Closed("the findings have changed since the request: " + d.Message)
			if g.Choice == "" { // a choice has expired with the entry's ID
				w = w.With(ScanAgain(cluster))
			}
			return w
		}
	}
	return wait.Wait{}
}

// supports reports whether the entry proves the repair harmless, or the user's choice was for this entry and discards
// no more than it did then.
func supports(d v1beta1.DamagedStream, repair *v1beta1.RepairStatus) bool {
	g := repairOf(repair, d)
	if !replicas.NeedsChoice(d.Reason) && len(except(g.Keep, d.Intact)) == 0 {
		return true
	}

	const unknown = math.MaxInt64
	kept := replicas.ScanOf(d, g.Keep[0])
	canBeCopied := kept.Corrupt == nil || repair.Trim != nil
	return g.Choice == d.ID && canBeCopied && ptr.Deref(kept.Discards, unknown) <= ptr.Deref(g.Discards, unknown)
}

// ConfirmedRepair returns status.repair, or nil while the findings do not support it.
func ConfirmedRepair(snap observe.Snapshot) *v1beta1.RepairStatus {
	repair := snap.Cluster.Status.Repair
	if repair != nil && !snap.Repairing() && CheckEvidence(snap, repair).Blocks() {
		return nil
	}
	return repair
}

// ScanAgain returns the remedy for a failed scan. A new request changes the Occasion.
func ScanAgain(cluster *v1beta1.NatsCluster) wait.Remedy {
	return wait.Do("If a replica could not be scanned, fix the cause and scan again",
		"kubectl", "holdfast", "verify", cluster.Name, "-n", cluster.Namespace, "--wait=false")
}
