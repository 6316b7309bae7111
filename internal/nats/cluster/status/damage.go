package status

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/disruption"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/removal"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/repair"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/repairplan"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/verify"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
)

// fillReplicaStatus sets the damage, the repair and the verification.
func fillReplicaStatus(r Report, next *v1beta1.NatsClusterStatus) {
	next.DamagedStreams = replicas.Proven(r.Damage.Streams)
	next.SuspectedStreams = lists.Filter(r.Damage.Streams, replicas.IsSuspected)
	next.ToleratedDifferences = r.Damage.Tolerated
	next.MessageLoss = r.Damage.Loss
	if r.Repair != nil {
		next.Repair = r.Repair.Journal
	}
	if r.Verification != nil {
		next.Verification = r.Verification.Status
		next.PartialScans = r.Verification.Partial
		next.Examination = r.Verification.Examination
	}
}

// agreement returns the ReplicasAgree condition of a JetStream cluster. Brief lag and unconfirmed findings are normal
// under load, so they keep it from becoming True, but not from staying so.
func agreement(r Report) []metav1.Condition {
	const kind = v1beta1.ConditionReplicasAgree
	describe := func(entries []v1beta1.DamagedStream) string {
		return msgfmt.Reasons(lists.Map(entries, func(d v1beta1.DamagedStream) string { return d.Message }))
	}
	proven := replicas.Proven(r.Damage.Streams)
	stays := meta.IsStatusConditionTrue(r.Cluster.Status.Conditions, kind)
	switch {
	case r.Cluster.Spec.JetStream == nil:
		return nil
	case len(proven) > 0:
		return []metav1.Condition{condition(kind, metav1.ConditionFalse, proven[0].Reason, describe(proven))}
	case len(r.Damage.Loss.Findings) > 0:
		return []metav1.Condition{
			condition(kind, metav1.ConditionFalse, v1beta1.ReasonMessagesLost, damage.DescribeLoss(r.Damage.Loss)),
		}
	case len(r.Damage.Streams) > 0:
		message := fmt.Sprintf("%s. To repair or accept the difference, see: kubectl holdfast status %s -n %s",
			describe(r.Damage.Streams), r.Cluster.Name, r.Cluster.Namespace)
		return []metav1.Condition{condition(kind, metav1.ConditionUnknown, v1beta1.ReasonDamageSuspected, message)}
	case r.Settled.Settled && (stays || !r.Damage.Unconfirmed):
		return []metav1.Condition{condition(kind, metav1.ConditionTrue, v1beta1.ReasonCountsMatch,
			"the message counts of the replicas show no lasting difference")}
	}
	return []metav1.Condition{condition(kind, metav1.ConditionUnknown, v1beta1.ReasonNotCompared,
		"some replicas are unavailable, or are still being compared")}
}

func (r Report) suspectsInterestStream() bool {
	return slices.ContainsFunc(r.Damage.Streams, func(d v1beta1.DamagedStream) bool {
		g := r.Settled.Replicas[d.GroupReference]
		return replicas.IsSuspected(d) && len(d.Intact) > 0 && g.On(d.Intact[0]).Rules.FollowConsumers
	})
}

func damageWaits(r Report, journal *v1beta1.RepairStatus) []wait.Wait {
	return withMeasures(r, r.Damage.Waits(r.snapshot(), journal))
}

// withMeasures adds the progress of the scans or copies that an operation waits for.
func withMeasures(r Report, waits []wait.Wait) []wait.Wait {
	scans := ptr.Deref(r.Verification, verify.Result{})
	return lists.Map(waits, func(w wait.Wait) wait.Wait {
		switch w.Gate {
		case repairplan.GateRebuilt:
			return withCopies(r, w)
		case damage.GateExamined:
			if scans.ExaminedShare != "" { // the measure changes only once a minute
				w.Cause += "; " + scans.ExaminedShare
			}
			return w.Measuring(scans.Examined)
		case removal.GateVerified:
			return w.Measuring(scans.Verified)
		case repair.GateListed:
			if scans.Examined.Item != "" {
				return w.Measuring(scans.Examined)
			}
			return w.Measuring(scans.Verified)
		}
		return w
	})
}

func previewRepair(r Report) (steps preview.Steps) {
	name := r.Cluster.Annotations[v1beta1.AnnotationRepairServer]
	journal := r.Cluster.Status.Repair
	if name == "" || name == v1beta1.CancelRequest {
		return nil
	}
	if journal == nil || journal.Server != name {
		return preview.Only(preview.Blocked, repair.Refusal)
	}

	var servers []string
	for _, step := range repairplan.Steps(journal) {
		servers = append(servers, step.Server)
		steps.Add(preview.Restart, "repair step "+string(step.Action), step.Server)
	}
	if ptr.Deref(journal.Offline, false) {
		steps.Note(preview.Wait, "The repaired streams are unavailable until the last Rebuild step")
	}
	if journal.ContinueAfter != nil {
		steps.Note(preview.Wait, "These steps repeat for any damaged streams that the status has no room for")
	}

	steps.Note(preview.Blocked, wait.Describe(disruption.CheckStart(r.snapshot(), servers...)))
	previewLoss(&steps, "the servers restart", disruption.TotalLoss(r.snapshot(), disruption.Gated, servers...))
	steps.Discard("a replica to keep was chosen", damage.ChosenLoss(r.Cluster))
	return steps
}
