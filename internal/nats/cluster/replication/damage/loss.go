package damage

import (
	"math"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/repairplan"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
)

// A damaged replica also looks intact once the good ones are gone. Each entry therefore records who had the messages.

// gateLossDismissed waits for the user to accept that messages were lost with the last good replica of a stream, or
// with the disk that had the only one. It blocks no other operation.
var gateLossDismissed = wait.Gate{Name: "LostMessagesDismissed"}

// WithLoss returns the result with the losses that the change from the status to its entries shows.
func (r Result) WithLoss(snap observe.Snapshot) Result {
	status := snap.Cluster.Status
	if !IsLossAccepted(snap.Cluster) {
		r.Loss = status.MessageLoss
	}

	for _, previous := range status.DamagedStreams {
		if r.exonerates(previous) && hasLostItsSource(snap, previous) {
			findings := lists.Unique(slices.Concat(r.Loss.Findings, []string{previous.Message}))
			r.Loss.Findings = findings[:min(len(findings), v1beta1.MaxDamagedStreams)]
			r.Loss.ID = digest.Of([]string{r.Loss.ID, previous.ID})[:idLength]
			r.Loss.Streams = withIdentities(r.Loss.Streams, previous)
		}
	}

	r.Streams = lists.Map(r.Streams, func(d v1beta1.DamagedStream) v1beta1.DamagedStream { return withSource(snap, d) })

	// A suspicion cannot turn into a loss. It stays instead, so that the earlier backups do.
	for _, previous := range status.SuspectedStreams {
		hasEnded := replicas.EntryOf(r.Streams, previous.GroupReference).ID == ""
		hadFullerReplica := len(previous.IntactProcesses) > 0
		if hasEnded && hadFullerReplica && !isAccepted(snap, previous) && hasLostItsSource(snap, previous) {
			r.Streams = listed(snap, append(r.Streams, withoutFullerReplica(previous)))
		}
	}
	return r
}

// withoutFullerReplica returns a suspicion after its replicas have become equal, because the fuller ones were lost.
func withoutFullerReplica(d v1beta1.DamagedStream) v1beta1.DamagedStream {
	const note = "; no replica has the additional messages any more"
	d.Reason = v1beta1.ReasonMessagesLost
	d.Intact = nil
	d.Scans = nil
	d.Message = msgfmt.Truncate(strings.TrimSuffix(d.Message, note), maxMessage-len(note)) + note
	return d
}

// withIdentities adds the stream of an entry to the list, once for each of its creation times.
func withIdentities(streams []v1beta1.StreamIdentity, d v1beta1.DamagedStream) []v1beta1.StreamIdentity {
	for _, created := range replicas.CreationTimes(d) {
		stream := v1beta1.StreamIdentity{Name: d.Stream, Created: created}
		if !slices.Contains(streams, stream) && len(streams) < v1beta1.MaxDamagedStreams {
			streams = append(slices.Clone(streams), stream)
		}
	}
	return streams
}

// exonerates reports whether a replica that the previous entry called damaged now counts as intact.
func (r Result) exonerates(previous v1beta1.DamagedStream) bool {
	d := replicas.EntryOf(r.Streams, previous.GroupReference)
	if d.ID != "" {
		return replicas.LacksMessages(d.Reason) && len(except(previous.Damaged, d.Intact)) < len(previous.Damaged)
	}

	mayBeCrowdedOut := len(replicas.Proven(r.Streams)) == v1beta1.MaxDamagedStreams
	return !mayBeCrowdedOut
}

// hasLostItsSource reports whether a damaged replica remains, and nothing shows that any replica has what it lacked.
func hasLostItsSource(snap observe.Snapshot, d v1beta1.DamagedStream) bool {
	if d.Absent == 0 || isRebuilt(snap, d) {
		return false
	}

	remains := false
	for _, r := range snap.Settled.Replicas[d.GroupReference].Replicas {
		// An emptied replica has no absent sequences until it has copied the hole, which can happen between two replies.
		hasMore := r.State == replicas.Current && r.Removed.Max < uint64(d.Absent)
		if hasMore || slices.Contains(d.IntactProcesses, snap.Settled.Servers[r.Server].ID) {
			return false
		}
		if slices.Contains(d.Damaged, r.Server) && isReplicaOf(d, r) {
			remains = true
		}
	}
	return remains
}

// withSource sets IntactProcesses and Absent. They change only while the servers confirm the entry.
func withSource(snap observe.Snapshot, d v1beta1.DamagedStream) v1beta1.DamagedStream {
	if isRebuilt(snap, d) {
		d.IntactProcesses = nil
		d.Absent = 0
		return d
	}

	previous := replicas.EntryOf(replicas.Entries(snap.Cluster.Status), d.GroupReference)
	d.IntactProcesses = previous.IntactProcesses
	d.Absent = previous.Absent

	g := snap.Settled.Replicas[d.GroupReference]
	unconfirmed := except(d.Damaged, g.Damaged)
	if d.Absent == 0 || d.Examination == Occasion(snap, d) {
		unconfirmed = except(unconfirmed, replicas.Faulty(d))
	}
	if !replicas.LacksMessages(d.Reason) || len(unconfirmed) > 0 {
		return d
	}

	d.IntactProcesses = nil
	for _, server := range except(d.Intact, g.Damaged) {
		if id := snap.Settled.Servers[server].ID; id != "" && g.On(server).State == replicas.Current {
			d.IntactProcesses = append(d.IntactProcesses, id)
		}
	}
	if d.Absent == 0 || d.ID != previous.ID { // deletions raise the count all the time
		d.Absent = fewestAbsent(d, g)
	}
	return d
}

func fewestAbsent(d v1beta1.DamagedStream, g replicas.Group) int64 {
	fewest := uint64(math.MaxInt64)
	for _, server := range d.Damaged {
		absent := g.On(server).Removed.Min
		if replicas.IsCorrupt(d, server) && !slices.Contains(g.Damaged, server) { // it counts an unreadable message
			absent++
		}
		fewest = min(fewest, absent)
	}
	return int64(fewest)
}

// isRebuilt reports whether a repair has replaced the entry's messages. The user has accepted any loss in that.
func isRebuilt(snap observe.Snapshot, d v1beta1.DamagedStream) bool {
	repair := snap.Cluster.Status.Repair
	return repairOf(repair, d).Messages != nil && repairplan.HasRebuilt(repair, d.GroupReference)
}

func dismissLoss(cluster *v1beta1.NatsCluster, lost v1beta1.MessageLoss) consent.Consent {
	return consent.Consent{On: cluster, Key: v1beta1.AnnotationDismissLostMessages, Token: lost.ID}
}

// DescribeLoss returns the message for a loss.
func DescribeLoss(lost v1beta1.MessageLoss) string {
	causes := lists.Map(lost.Disks, DescribeDisk)
	if len(lost.Findings) > 0 {
		const cause = "messages are probably lost, because no good replica is left of "
		causes = slices.Insert(causes, 0, cause+msgfmt.Reasons(lost.Findings))
	}

	message := msgfmt.Clauses(causes)
	if len(lost.Streams) == v1beta1.MaxDamagedStreams {
		message += ". New backups of all replicated streams count as incomplete while " +
			"status.messageLoss.streams is full"
	}
	return message
}

func lossWaits(cluster *v1beta1.NatsCluster, lost v1beta1.MessageLoss) []wait.Wait {
	w := gateLossDismissed.If(len(lost.Findings)+len(lost.Disks) > 0, DescribeLoss(lost)).With(
		dismissLoss(cluster, lost).Remedy("Restore any messages that you need from a backup, and then end this report"))
	streams := lists.Map(lost.Streams, func(s v1beta1.StreamIdentity) string { return s.Name })
	return wait.Operation{Name: Operation, Step: msgfmt.Names(lists.Unique(streams))}.Waits(w)
}
