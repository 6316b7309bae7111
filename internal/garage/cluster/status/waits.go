package status

import (
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/deletion"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/drain"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/lostnode"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/outofservice"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/replace"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/replicationfactor"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/retiresite"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/blocksync"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/monitor"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/verify"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/disksettings"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/expansion"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/nodepool/membership"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/statefulset"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/reach"
	"github.com/holdfast-dev/holdfast/internal/kit/redact"
	kitstatus "github.com/holdfast-dev/holdfast/internal/kit/status"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// The operations in status.waits that no step has.
const (
	operationHealth      = wait.Health
	operationScaling     = "Scaling"
	operationMaintenance = wait.Maintenance
)

var (
	// gateResumed waits for the user to unset spec.maintenance.suspended of the GarageCluster.
	gateResumed = wait.Gate{Name: "Resumed", Reason: v1beta2.ReasonMaintenanceSuspended}
	// gateScaleDown waits for the user to undo a scale-down that would leave fewer nodes than the replication factor.
	gateScaleDown = wait.Gate{Name: "ScaleDownSafe", Reason: v1beta2.ReasonStorageScaleDownBlocked}
	// gateAdded waits for a layout change, after which further nodes are created or a scale-down becomes safe.
	gateAdded = wait.Gate{Name: "NodesAdded", Patience: wait.Delegated, Reason: v1beta2.ReasonAddingMembers}
	// gateTurn waits for the drain or replacement of another node, after which a scale-down continues.
	gateTurn = wait.Gate{Name: "ScaleDownTurn", Patience: wait.Delegated, Reason: v1beta2.ReasonDrainingMember}
	// gateNodes waits for a node that no operation restarts to run, prove its identity and connect to its peers.
	gateNodes = wait.Gate{Name: "NodesReady", Patience: wait.Startup, Reason: v1beta2.ReasonNotAllReplicasReady}
	// gateDisk waits for the user to make room on a volume that is full.
	gateDisk = wait.Gate{Name: "StorageWritable", Reason: v1beta2.ReasonDiskFull}
)

// operationWaits returns the waits of the operations that this reconcile has evaluated, by operation.
func (r Report) operationWaits() map[string][]wait.Wait {
	found := map[string][]wait.Wait{}
	if len(r.Failures) > 0 || !r.Retrying {
		found[wait.Reconcile] = r.Failures
	}
	if r.Layout != nil {
		found[layout.Operation] = r.layoutWaits()
		found[blocksync.Operation] = r.Setbacks
	}
	if r.Rollout != nil {
		found[rollout.Operation] = r.Rollout.Waits()
	}
	if r.Drain != nil {
		found[drain.Operation] = r.drainWaits()
		found[operationScaling] = r.scalingWaits()
	}
	if r.Factor != nil {
		found[replicationfactor.Operation] = r.Factor.Waits()
	}
	if r.Recovery != nil {
		found[lostnode.Operation] = r.Recovery.Waits()
	}
	if r.Cycles != nil {
		found[replace.Operation] = r.Cycles.Waits()
	}
	if r.Replication != nil {
		found[monitor.Operation] = r.Replication.Waits
	}
	if r.Pools != nil {
		found[membership.Operation] = r.Pools.Changes()
	}
	if r.OutOfService != nil {
		found[outofservice.Operation] = r.OutOfService.Waits
	}
	if r.Access != nil {
		found[reach.Operation] = r.Access.Waits(r.Cluster, r.Cluster.Status.Waits)
	}
	if r.deletionEvaluated() {
		found[deletion.Operation] = r.Deletion.Waits(r.Cluster.Namespace)
	}
	return found
}

// publish returns status.waits. An operation that was not evaluated keeps its waits, unless they may be obsolete.
func (r Report) publish(now time.Time, problems ...wait.Wait) common.Waits {
	found := r.operationWaits()
	previous := r.Cluster.Status.Waits
	found[operationMaintenance] = r.maintenanceWaits()
	if r.expansionEvaluated() {
		found[expansion.Operation] = r.Expansion.Waits
	}
	if waits := r.retirementWaits(); r.Retirement != nil || len(waits) > 0 {
		found[retiresite.Operation] = waits
	}
	if r.Processes != nil || len(problems) > 0 {
		found[operationHealth] = problems
	}

	var waits []wait.Wait
	for _, operation := range slices.Sorted(maps.Keys(found)) {
		for _, w := range found[operation] {
			waits = append(waits, r.withPodProblems(r.measured(w)))
		}
	}
	if r.Routine != nil { // these are already in their published form, so they take the place of the previous ones
		previous = lists.Filter(previous, func(w common.Wait) bool { return w.Operation != monitor.RoutineOperation })
		previous = append(previous, *r.Routine...)
	}

	// In these states the other steps do not run for a long time, so nothing would end their waits.
	failures := wait.Publish(r.Cluster, previous, now, r.Failures, nil)
	halted := r.suspended() || r.Idle || wait.NeedsUser(failures)
	return wait.Publish(r.Cluster, previous, now, waits, func(operation string) bool {
		if operation == monitor.RoutineOperation && r.Routine != nil {
			return true
		}
		_, evaluated := found[operation]
		return !evaluated && !halted && r.mayStillWait(operation)
	})
}

// withPodProblems adds to the wait of an operation why the Pods that it waits for do not run. The operations see only
// the Pods, but Kubernetes reports some causes in events. A layout change leaves that to healthWaits.
func (r Report) withPodProblems(w wait.Wait) wait.Wait {
	awaitsPods := w.Gate.HasDeadline() && !w.Gate.NeedsUser()
	if !awaitsPods || w.Operation.Name == operationHealth || w.Operation.Name == layout.Operation {
		return w
	}

	for _, name := range w.Members {
		if problem := r.PodProblems[name]; !strings.Contains(w.Cause, problem) {
			w.Cause = strings.TrimSuffix(w.Cause, ".") + "; the Pod of " + name + " is not running: " + problem
		}
	}
	return w
}

// longestBackoff is the longest time after which Garage retries a block.
const longestBackoff = 64 * time.Minute

// resyncGates wait for the resync queues of the members that they name.
var resyncGates = []wait.Gate{
	layout.GateBlocks, drain.GateCopied, drain.GateQueue, verify.GateRepairs,
}

// measured adds the reading of the nodes' workers to a wait for long work.
func (r Report) measured(w wait.Wait) wait.Wait {
	switch {
	case w.Gate == drain.GateScrubbed, w.Gate == drain.GateRescrubbed:
		return r.Work.MeasureScrub(w)
	case w.Gate.Patience != wait.Measured, w.Gate == drain.GateScanning: // a scan is not the work of Garage
		return w
	}

	failures := common.Wait{Operation: w.Operation.Name, Step: w.Operation.Step, Gate: layout.GateErrors.Name}
	if published := wait.Find(r.Cluster.Status.Waits, failures); published != nil {
		w = w.Until(published.Since.Add(longestBackoff))
	}

	work := r.Work
	if r.Drain != nil {
		work.Rows = r.Drain.Progress.Rows
	}
	if slices.Contains(resyncGates, w.Gate) {
		return work.MeasureResync(w)
	}
	return work.Measure(w)
}

// mayStillWait reports whether the previous waits of an operation can still apply. They cannot after an edit of the
// spec, which may have been the remedy, or while a migration keeps the operation from running.
func (r Report) mayStillWait(operation string) bool {
	runs := !r.Cluster.Status.FactorMigration.Running() ||
		slices.Contains([]string{replicationfactor.Operation, layout.Operation, wait.Reconcile}, operation)
	return runs && r.Cluster.Status.ObservedGeneration == r.Cluster.Generation
}

// message returns the text of the operation's published waits, or "".
func (r Report) message(operation string) string { return wait.Message(wait.Of(r.waits, operation)) }

// failure returns why the reconcile stopped, or "".
func (r Report) failure() string { return r.message(wait.Reconcile) }

// finish sets the waits, the warnings and the conditions, of which Ready comes first.
func (r Report) finish(next *v1beta2.GarageClusterStatus, now time.Time, conditions []metav1.Condition) {
	next.Waits = r.waits
	ready := conditions[0]
	if len(r.waits) == 0 && ready.Status != metav1.ConditionTrue { // a cluster that is not ready always has a wait
		unexplained := wait.Operation{Name: operationHealth}.Waits(wait.GateProgress.Closed(ready.Message))
		next.Waits = r.publish(now, unexplained...)
	}
	if r.Complete {
		next.Warnings = r.warnings(ready)
	}

	conditions = append(conditions, wait.Stalled(next.Waits)...)
	conditions = kitstatus.Set(r.Cluster.Status.Conditions, r.Cluster.Generation, now, conditions...)
	next.Conditions = r.keepUnevaluated(conditions)
}

func (r Report) warnings(ready metav1.Condition) (warnings []string) {
	const (
		maxWarnings = 16
		maxLength   = 2048
	)
	nodes := lists.Map(r.nodes(), func(node observe.Node) *v1beta1.GarageNode { return node.GarageNode })
	all := slices.Concat([]string{r.strandedWarning()}, render.Risks(r.Cluster, nodes...), r.Warnings)
	if ready.Status == metav1.ConditionTrue && len(r.Expansion.Waits) == 0 { // such as a PVC that is too large
		all = append(all, msgfmt.Clauses(r.Expansion.Stuck))
	}

	for _, warning := range all {
		if warning != "" && len(warnings) < maxWarnings {
			warnings = append(warnings, msgfmt.Truncate(redact.Text(warning), maxLength))
		}
	}
	return warnings
}

func (r Report) maintenanceWaits() []wait.Wait {
	suspended := gateResumed.If(r.suspended(), "spec.maintenance.suspended is true").With(wait.Resume(r.Cluster))
	return wait.Operation{Name: operationMaintenance}.Waits(suspended)
}

// scalingWaits returns the waits of the nodes that have yet to be added or drained. r.Drain must not be nil.
func (r Report) scalingWaits() []wait.Wait {
	missing := slices.DeleteFunc(slices.Clone(r.Wanted), func(name string) bool {
		_, exists := r.nodes().Get(name)
		return exists
	})

	// The same edit may have added the nodes that make the scale-down safe.
	gate := gateScaleDown
	staying := r.Expected
	for _, node := range r.snapshot().WithoutGateways().Nodes {
		if !observe.IsSurplus(r.Cluster, node.GarageNode) {
			staying++
		}
	}
	if staying >= int(render.Factor(r.Cluster)) {
		gate = gateAdded
	}

	queued := lists.Filter(r.Workload.Surplus, func(name string) bool { return name != r.Drain.Source })
	isReplacing := r.Cycles != nil && len(r.Cycles.Waits()) > 0
	busy := r.Drain.Source != "" || isReplacing
	return wait.Operation{Name: operationScaling}.Waits(
		gateTurn.If(busy && len(queued) > 0 && r.ScaleDown == "",
			msgfmt.Names(queued)+" will be removed after the operations in progress").On(queued...),
		gate.If(r.ScaleDown != "", r.ScaleDown).With(restoreReplicas),
		gateAdded.If(len(missing) > 0, msgfmt.Names(missing)+" will be added").On(missing...))
}

var restoreReplicas = wait.EditSpec("Restore spec.storage.replicas, or add nodes first")

// ScaleDownMessage adds the remedy to the cause that blocks a scale-down. It returns "" without a cause.
func ScaleDownMessage(cause string) string {
	return wait.Describe(gateScaleDown.If(cause != "", cause).With(restoreReplicas))
}

// healthWaits returns the problems that none of the published operations accounts for.
func (r Report) healthWaits(next v1beta2.GarageClusterStatus, nodes map[string]v1beta1.GarageNodeStatus) []wait.Wait {
	if r.Processes == nil {
		return nil
	}

	var down []wait.Wait
	waits := r.serviceWaits(next, nodes)
	if len(r.historyLostCondition()) > 0 {
		waits = append(waits, disksettings.AwaitAcknowledgement(r.Cluster))
	}
	for _, node := range r.nodes() {
		name := node.Name()
		ready := meta.FindStatusCondition(nodes[name].Conditions, v1beta1.ConditionReady)
		full := r.checkDiskSpace(node)
		switch {
		case full.Blocks():
			waits = append(waits, full)
		case r.isStoppedByUser(node):
			cause := name + " has no Pod, and stays stopped while its spec.maintenance.suspended is true"
			waits = append(waits, layout.NewAdvisor(r.snapshot()).CheckSuspended(name, cause))
		case node.Refusal.Blocks() && !r.snapshot().IsLost(node):
			waits = append(waits, node.Refusal)
		case node.DeadHost.Blocks() && !r.snapshot().IsLost(node):
			waits = append(waits, node.DeadHost)
		case node.S3Closed && !node.NeedsRestart(): // it is still connected, and no rollout waits for it
			down = append(down, gateNodes.Closed(name+": "+node.S3Problem()).On(name))
		case ready != nil && !next.FactorMigration.Running() && r.isUnexplained(node, *ready):
			down = append(down, gateNodes.Closed(name+": "+strings.TrimSuffix(ready.Message, ".")).On(name))
		}
	}

	if len(down) == 0 {
		if !wait.Has(waits, layout.GateNodeResumed) {
			waits = append(waits, r.checkHealthy(next))
		}
		return wait.Operation{Name: operationHealth}.Waits(waits...)
	}

	// Naming the node as the wait's step gives each node its own deadline while Kubernetes restarts one after another.
	first, _ := r.nodes().Get(down[0].Members[0])
	down[0] = down[0].With(first.Inspect())
	return append(wait.Operation{Name: operationHealth}.Waits(waits...),
		wait.Operation{Name: operationHealth, Step: first.Name()}.Waits(down...)...)
}

// isStoppedByUser reports whether the node is suspended and its StatefulSet is scaled to zero.
func (r Report) isStoppedByUser(node observe.Node) bool {
	set, isStatefulSet := node.Workload.(statefulset.Workload)
	isStopped := isStatefulSet && set.IsScaledToZero() && node.Pod == nil
	return node.IsSuspended() && isStopped && !r.snapshot().IsLost(node)
}

// isUnexplained reports whether the node is down or in conflict, and no wait that can become overdue says why.
func (r Report) isUnexplained(node observe.Node, ready metav1.Condition) bool {
	name := node.Name()
	failing := ready.Reason == v1beta1.ReasonNodeDisconnected || r.Identity.Conflicts[name] != ""
	if !failing || r.snapshot().IsLost(node) || node.GarageNode.DeletionTimestamp != nil {
		return false
	}
	return !slices.ContainsFunc(r.waits, func(w common.Wait) bool {
		lacksCause := w.Operation == layout.Operation && r.PodProblems[name] != ""
		return w.Deadline != nil && slices.Contains(w.Members, name) && !lacksCause
	})
}

// checkHealthy returns the wait for members without a GarageNode, such as those of another site.
func (r Report) checkHealthy(next v1beta2.GarageClusterStatus) wait.Wait {
	explained := next.FactorMigration.Running() || r.recoveringNode() != "" ||
		slices.ContainsFunc(r.waits, func(w common.Wait) bool { return w.Deadline != nil })
	if explained || next.Health == nil || ptr.Deref(next.Health.StorageNodes, 0) == 0 {
		return wait.Wait{}
	}

	w := health.GateHealthy.If(!ptr.Deref(next.Health.Healthy, false), notConnected)
	if quorum := r.quorum(next.Health); quorum.Status == metav1.ConditionTrue {
		w = health.GateHealthy.Closed(quorum.Message)
	}
	if len(r.Stranded) > 0 {
		w = w.With(wait.EditSpec("If the layout still has the nodes of the unused PVCs, raise spec.storage.replicas"))
	}
	return layout.NewAdvisor(r.snapshot()).Inspect(w)
}
