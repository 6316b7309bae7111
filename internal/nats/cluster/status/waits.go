package status

import (
	"cmp"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/autorecovery"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/scheduling"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/member/evictions"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/removal"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/repair"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload/storage"
)

// The operations in status.waits. A failed write belongs to wait.Reconcile.
const (
	opValidation     = "Validation"
	opCertificates   = "Certificates"
	opCreation       = "Creation"
	opScaling        = "Scaling"
	opReplacement    = "Replacement"
	opRollingRestart = "RollingRestart"
	opReload         = "Reload"
	opExpansion      = "Expansion"
	opCARotation     = "CARotation"
	opWithdrawal     = "Withdrawal"
	opEviction       = "Eviction"
	opCleanup        = "Cleanup"
	opDeletion       = "Deletion"
	opHealth         = wait.Health
)

// publish returns status.waits. next must have its servers.
func publish(r Report, next v1beta1.NatsClusterStatus, now time.Time) common.Waits {
	of := func(name string, waits ...wait.Wait) []wait.Wait { return wait.Operation{Name: name}.Waits(waits...) }
	_, known := r.Servers.Get()
	unknown := observe.GateObserved.If(!known, r.Servers.Why()).With(wait.Do("Check the controller's RBAC permissions"))
	changes := serverChanges(r, next, now)
	open := r.Withdrawal.Open
	if r.Repair != nil {
		changes = append(changes, repairWaits(r)...)
	}
	changes = withMeasures(r, changes)
	unissued := slices.DeleteFunc(slices.Clone(r.Waiting), step.IsFailure)
	rejection := r.Blocker
	if rejection.Gate == step.GateResumed {
		rejection = wait.Wait{}
	}
	reloads := append(r.Accounts.Waits(r.snapshot()), r.Reload.Wait(r.Cluster.Namespace),
		r.CAReload.Wait(r.Cluster.Namespace))
	reloads = append(reloads, r.Credentials.Waits...)

	waits := slices.Concat(changes, damageWaits(r, next.Repair),
		of(wait.Reconcile, r.Failure),
		of(wait.Maintenance, step.Suspended(r.Cluster)),
		of(opValidation, step.First(rejection, unknown), r.Login),
		of(opCertificates, unissued...),
		of(opReload, reloads...),
		of(opExpansion, r.Expansion.Wait(r.Cluster)),
		of(opCARotation, r.Rotations...),
		of(opDeletion, r.Deletion.Wait),
		wait.Operation{Name: opWithdrawal, Step: msgfmt.Names(open.Members)}.Waits(open))
	if !r.Blocker.Blocks() {
		waits = append(waits, of(opReload, r.Zones.Wait)...)
	}
	if !wait.Has(changes, removal.GateLeftover) {
		waits = append(waits, of(opCleanup, removal.CheckLeftoverPVCs(r.Cluster.Namespace, next.LeftoverPVCs...))...)
	}

	for _, refusal := range evictions.CheckBudget(r.snapshot()) {
		if !wait.Has(changes, refusal.Gate) { // otherwise the same remedies are listed already
			waits = append(waits, of(opEviction, refusal)...)
		}
	}

	neverCreated := len(r.snapshot().Known().Running()) == 0 && len(waits) > 0
	if !r.skipped(opHealth) && !neverCreated && !slices.ContainsFunc(changes, coversHealth) {
		problem := diagnose(r, checkHealth(r, next), now)
		waits = append(waits, of(opHealth, problem)...)
	}

	if r.Settled.Settled && !wait.Has(changes, observe.GateQuorum) { // otherwise the cluster's own servers come first
		waits = append(waits, of(opHealth, r.snapshot().Quorum().Check(r.snapshot().Known().Names()...))...)
	}
	if len(r.Expansion.InProgress)+len(r.Reload.Pending()) == 0 { // otherwise the limit may be about to rise
		waits = append(waits, of(opHealth, storage.CheckRoom(r.snapshot().Known(), r.Settled))...)
	}
	waits = append(waits, of(opHealth, checkConsumersLoaded(r), checkElectable(r))...)
	waits = append(waits, r.Accounts.Access.And(r.Network).Waits(r.Cluster, r.Cluster.Status.Waits)...)
	waits = withCauses(waits, slices.Concat(r.DeadNodes, awaitedPVCs(r), refusals(r)))
	waits = withRecovery(r, waits)
	previous := shareClock(r.Cluster.Status.Waits, waits)
	return wait.Publish(r.Cluster, previous, now, waits, r.skipped)
}

// refusals returns the waits for the Pods that the API server refuses, whichever operation is running.
func refusals(r Report) (waits []wait.Wait) {
	for _, server := range r.snapshot().Known() {
		if server.PodRefused() {
			waits = append(waits, scheduling.CheckAdmitted(r.Cluster.Namespace, server.Name, server.Cause))
		}
	}
	return wait.Closed(waits...)
}

// skipped reports whether the operation keeps its previous waits, because the reconcile was interrupted before its
// step. After a lasting failure, or while the spec is blocked, they would be out of date.
func (r Report) skipped(operation string) bool {
	previous := r.Cluster.Status
	switch operation {
	case wait.Reconcile:
		return r.Unfinished && previous.ObservedGeneration == r.Cluster.Generation
	case repair.Operation:
		return r.Repair == nil
	case autorecovery.Operation:
		return r.Recovery == nil
	case damage.Operation, wait.Maintenance, opValidation, opWithdrawal, opEviction, opCleanup, opDeletion:
		return false
	}

	failed := r.Failure.Gate == apply.GateRequest || !r.serversKnown()
	briefly := failed && !wait.NeedsUser(wait.Of(previous.Waits, wait.Reconcile, opValidation))
	interrupted := r.Unfinished || briefly
	return interrupted && r.Rollout == nil
}

// serverChanges returns the waits of the operations that start and stop servers. The others wait for the leading one.
func serverChanges(r Report, next v1beta1.NatsClusterStatus, now time.Time) []wait.Wait {
	var beforeRemoval, beforeRollout string
	creation := creationWaits(r, next)
	switch {
	case r.snapshot().Repairing():
		beforeRemoval = "the repair"
		beforeRollout = "the repair"
	case len(creation) > 0:
		beforeRemoval = "the new servers"
		beforeRollout = "the new servers"
	case removalLeads(r):
		beforeRollout = "the removal of " + r.Removal.Server
	case isRolling(r):
		beforeRemoval = "the rolling restart"
	}

	changes := slices.Concat(creation, removalWaits(r, beforeRemoval, now), rolloutWaits(r, beforeRollout, now))
	if next.Repair != nil {
		return lists.Map(changes, queueBehindRepair)
	}
	return changes
}

// queueBehindRepair keeps a change from asking for a repair while one is running, because a second would be refused.
// Damage that the running repair does not cover has its own wait.
func queueBehindRepair(w wait.Wait) wait.Wait {
	if w.Gate != damage.GateRepaired {
		return w
	}

	queued := step.GateTurn.Closed("waiting for the repair")
	queued.Operation = w.Operation
	return queued
}

// queue reports w as waiting for the leading operation, if there is one and finishing it can open w's gate.
func queue(w wait.Wait, yieldsTo string) wait.Wait {
	endsWithMove := w.Gate == rollout.GateEvacuated || rollout.IsUnschedulable(w)
	canEnd := !w.Gate.NeedsUser() || endsWithMove
	if yieldsTo == "" || !canEnd {
		return w
	}
	return step.GateTurn.Closed("waiting for " + yieldsTo)
}

// gateStarted waits for each new server to start and to answer the controller.
var gateStarted = wait.Gate{Name: "ServersStarted", Patience: wait.Startup, Reason: v1beta1.ReasonCreating}

// creationWaits blocks while a planned server has never reported a version, or cannot be created.
func creationWaits(r Report, next v1beta1.NatsClusterStatus) []wait.Wait {
	stopped := r.Rendered == nil || r.Blocker.Blocks() || r.Failure.Blocks() || len(r.Waiting) > 0
	if stopped || !r.serversKnown() {
		return nil
	}

	w := checkStarted(r, next)
	total := len(plannedNames(r))
	operation := wait.Operation{Name: opCreation, Done: total - len(w.Members), Total: total}
	if w.Blocks() {
		operation.Step = w.Members[0]
	}
	return operation.Waits(step.First(r.Workload.Wait(r.Cluster.Namespace), w))
}

func checkStarted(r Report, next v1beta1.NatsClusterStatus) wait.Wait {
	var missing, why []string
	for _, entry := range next.Servers {
		if !wasSeenRunning(entry) && slices.Contains(plannedNames(r), entry.Name) {
			missing = append(missing, entry.Name)
			why = append(why, cmp.Or(r.snapshot().Known().Get(entry.Name).WhyNotReady(), entry.Name+" does not answer yet"))
		}
	}

	if !r.Settled.Known && countReady(next.Servers) > 0 {
		why = []string{"the controller cannot reach the ready servers: " + r.Settled.Message}
	}
	if slices.Contains(missing, next.SpareServer) {
		why = append(why, next.SpareServer+" is a temporary spare for a replacement")
	}
	return gateStarted.If(len(missing) > 0, msgfmt.Reasons(why)).On(missing...).With(serverRemedies(r, missing)...)
}
