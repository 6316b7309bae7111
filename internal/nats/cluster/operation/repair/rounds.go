package repair

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/verification"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/repairplan"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
)

// GateListed waits for the scans that find the next damaged streams of a server that had more than the status can list.
var GateListed = wait.Gate{Name: "DamageListed", Patience: wait.Measured}

// gateScanned waits for the user to repeat a failed scan for the next damaged streams of a repaired server.
var gateScanned = wait.Gate{Name: "RepairedServerScanned"}

// afterLastStep ends the repair, or continues it with the damage that did not fit in the status.
func afterLastStep(snap observe.Snapshot, now metav1.Time) *Result {
	cluster := snap.Cluster
	j := cluster.Status.Repair
	if w := checkCompared(snap); w.Blocks() {
		w = w.With(wait.InspectPod(cluster.Namespace, render.PodName(j.Server)), cancelRemedy(cluster, j.Server))
		return &Result{Journal: j, Waits: wait.Operation{Name: Operation, Step: "Compare"}.Running(w.On(j.Server))}
	}
	if j.ContinueAfter == nil {
		return &Result{}
	}

	operation := wait.Operation{Name: Operation, Step: "Scan " + j.Server}
	if len(j.Groups) > 0 {
		j = &v1beta1.RepairStatus{Server: j.Server, Since: now, ContinueAfter: j.ContinueAfter}
		return &Result{Journal: j, Waits: operation.Running()}
	}

	if w := checkListed(snap, j); w.Blocks() {
		w = w.With(wait.InspectPod(cluster.Namespace, render.PodName(j.Server)), cancelRemedy(cluster, j.Server))
		return &Result{Journal: j, Waits: operation.Running(w.On(j.Server))}
	}

	next := repairplan.Accept(repairplan.Request{
		Server: j.Server,
		Damage: cluster.Status.DamagedStreams,
		Groups: snap.Settled.Replicas,
		After:  j.ContinueAfter,
		Keeps:  func(v1beta1.DamagedStream, string) bool { return false },
	}, now)
	if next == nil {
		return &Result{}
	}
	return &Result{Journal: next, Waits: operation.Running()}
}

// checkCompared blocks while the status still lists a repaired group, only because its replicas have not been compared
// since the last restart. A repair that ended then would seem to have failed.
func checkCompared(snap observe.Snapshot) wait.Wait {
	status := snap.Cluster.Status
	for _, repaired := range status.Repair.Groups {
		entry := replicas.EntryOf(replicas.Entries(status), repaired.GroupReference)
		now, exists := snap.Settled.Replicas[repaired.GroupReference]
		showsDamage := now.Reason != "" || len(replicas.Faulty(entry)) > 0
		if entry.ID != "" && exists && !showsDamage {
			return observe.GateSettled.Closed("waiting to compare the replicas of " + now.Title + " after the last restart")
		}
	}
	return wait.Wait{}
}

// checkListed blocks until the status has the next damaged streams of the repaired server, with their examinations.
func checkListed(snap observe.Snapshot, j *v1beta1.RepairStatus) wait.Wait {
	status := snap.Cluster.Status
	if !isSettled(snap.ExcusingDamage(), j.Server) {
		return observe.GateSettled.Closed("waiting for " + j.Server + " and its streams to recover from its restart")
	}

	// A server that cannot load some Raft state stays unready, and so cannot be verified.
	server := snap.Known().Get(j.Server)
	isOutOfRaft := slices.ContainsFunc(status.DamagedStreams, func(d v1beta1.DamagedStream) bool {
		return !replicas.LacksMessages(d.Reason) && slices.Contains(d.Damaged, j.Server)
	})
	record := verification.Of(status.Verification, j.Server)
	isScanned := record.StartedAt != nil && record.StartedAt.After(j.Since.Time)
	if isScanned && record.RetryAt != nil && record.Result == common.Damaged { // the result is still the earlier one
		return gateScanned.Closed("the scan of " + j.Server + " has failed").With(damage.ScanAgain(snap.Cluster))
	}

	needsScan := server.HasScrub() && !isOutOfRaft && !isScanned
	if needsScan && !server.WithoutSidecars().IsServing() {
		return observe.GateReady.Closed(j.Server + " is not ready")
	}

	hasRoom := len(status.DamagedStreams) < v1beta1.MaxDamagedStreams
	needsConfirmation := hasRoom && len(damage.UnlistedOn(snap, j.Server)) > 0
	needsExamination := slices.ContainsFunc(status.DamagedStreams, func(d v1beta1.DamagedStream) bool {
		return damage.NeedsExamination(snap, d) && damage.CanConclude(snap, d)
	})
	return GateListed.If(needsScan || needsConfirmation || needsExamination, "looking for more damage on "+j.Server)
}

// isSettled reports whether every group is settled, apart from the damage that the server is known to have.
func isSettled(snap observe.Snapshot, server string) bool {
	verdict := snap.Settled.Excusing(damage.UnlistedOn(snap, server)).IgnoringDisputes().IgnoringUnchecked()
	return snap.Reports(server) && verdict.SettledExcept(func(string) bool { return false })
}
