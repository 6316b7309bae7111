package replicationfactor

import (
	"cmp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

const (
	// taskRetry is the minimum interval between the attempts of a task Pod that fails.
	taskRetry     = time.Minute
	purgeIDLength = 8
	maxMessage    = 2048
)

// Input is the observed state that Decide works from. Each fact explains what to wait for, and is empty if nothing.
type Input struct {
	observe.Snapshot
	Layout layout.Plan
	Now    time.Time
	// Image is the operator's own image.
	Image string
	// Unhealthy covers the members' health and their agreement on the layout.
	Unhealthy fact.Fact[string]
	// Unsynced covers the blocks that are moving or failing to resync before the migration.
	Unsynced fact.Fact[wait.Wait]
	// Contents is the size of the buckets before the migration.
	Contents fact.Fact[Contents]
	// Rejected is why the API server would refuse a task Pod, or empty.
	Rejected string
	// Snapshots covers the metadata snapshots.
	Snapshots fact.Fact[wait.Wait]
	// SnapshotRequested is the set of nodes that need no further request for a snapshot now.
	SnapshotRequested map[string]bool
	// Rebuild covers the verification of the new replicas. TablesSynced and BlocksFetched are its milestones.
	Rebuild                     fact.Fact[wait.Wait]
	TablesSynced, BlocksFetched bool
	// Drifted is the set of nodes whose workload differs from the rendered one in any field.
	Drifted map[string]bool
	// PVCProblems explains, for each node that the migration may stop, why a new Pod may not get its current volumes.
	PVCProblems map[string]wait.Wait
}

// Kind is the type of an Action.
type Kind string

const (
	// noAction leaves the node as it is.
	noAction = ""
	// Stop deletes a node's workload.
	Stop Kind = "Stop"
	// Correct reverts an edit to a node's workload, and restarts nothing.
	Correct Kind = "Correct"
	// StartTask creates a task Pod.
	StartTask Kind = "StartTask"
	// DeleteTask deletes a task Pod.
	DeleteTask Kind = "DeleteTask"
)

// An Action is one write to a node's Kubernetes objects.
type Action struct {
	Kind Kind
	Node string
	// Target is the task for StartTask, and the Pod's name for DeleteTask.
	Target string
}

// Plan is the result of Decide. A plan that changes the phase has no actions.
type Plan struct {
	// Record is the next status.factorMigration, and Factor is the next status.replicationFactor.
	Record v1beta2.FactorMigration
	Factor int32
	// Gates block the current phase.
	Gates []wait.Wait
	// TakeSnapshots reports whether only the metadata snapshots are missing for the start.
	TakeSnapshots bool
	Actions       []Action
}

// Operation names a change of the replication factor in status.waits.
const Operation = "FactorMigration"

var phases = []v1beta2.FactorMigrationPhase{
	v1beta2.FactorValidating, v1beta2.FactorScalingDown, v1beta2.FactorPurging, v1beta2.FactorVerifying,
	v1beta2.FactorRebuildingLayout, v1beta2.FactorConverging,
}

// Waits returns what the migration waits for. It is empty if none is requested or running.
func (p Plan) Waits() []wait.Wait {
	done := slices.Index(phases, p.Record.Phase)
	if done < 0 {
		return nil
	}

	waits := p.Gates
	if wait.Has(waits, layout.GateTurn) { // the other operation changes the state of the members, and reports it
		waits = layout.Only(waits,
			layout.GateTurn, GateConfirmed, GateSupported, layout.GateEnoughNodes, layout.GateNodeResumed)
	}

	waits = layout.Explained(waits, GateRoles, health.GateHealthy, GateForeign, GateSpace, rollout.GatePVCsFound)
	waits = layout.Explained(waits, health.GateHealthy, layout.GateAnswers)
	return wait.Operation{Name: Operation, Step: string(p.Record.Phase), Done: done, Total: len(phases)}.Running(waits...)
}

// Pending reports whether spec.replication.factor differs from the factor that the nodes use.
func Pending(cluster *v1beta2.GarageCluster) bool {
	return render.Factor(cluster) != render.DesiredFactor(cluster)
}

// Discards returns the replicas that a migration to a lower factor removes, and the user's consent to that.
func Discards(cluster *v1beta2.GarageCluster, from, to int32) (lost loss.Loss, consent string) {
	if to < from {
		lost = loss.Loss{loss.Exactly("cluster", cluster.Name, uint64(from-to), "data replica")}
	}
	return lost, "spec.replication.factor is lowered"
}

// KeepsNodesStopped reports whether no Garage process may run in the phase.
func KeepsNodesStopped(phase v1beta2.FactorMigrationPhase) bool {
	return phase == v1beta2.FactorScalingDown || phase == v1beta2.FactorPurging
}

// Decide returns the next phase, or the actions of the current one.
func Decide(in Input) Plan {
	d := decision{Input: in, Plan: Plan{Record: in.Cluster.Status.FactorMigration, Factor: render.Factor(in.Cluster)}}
	phase := d.Record.Phase
	switch {
	case !d.Record.Running():
		d.validate()
	case phase == v1beta2.FactorScalingDown:
		d.scaleDown()
	case d.abortConsent().Given():
		d.finish(v1beta2.FactorFailed)
		d.Record.Message = "the migration was abandoned, and the replicas are not verified"
	case phase == v1beta2.FactorPurging:
		purged := d.stopAndRun(render.TaskPurgeLayout)
		if purged {
			d.enter(v1beta2.FactorVerifying)
		}
	default:
		d.restore()
	}

	return d.Plan
}

type decision struct {
	Input
	Plan
}

func (d *decision) enter(phase v1beta2.FactorMigrationPhase) {
	d.Record.Phase = phase
	d.Record.PhaseStartedAt = new(metav1.NewTime(d.Now))
	d.Record.Message = ""
	d.Actions = nil
}

func (d *decision) finish(phase v1beta2.FactorMigrationPhase) {
	d.enter(phase)
	d.Record.CompletedAt = d.Record.PhaseStartedAt
}

// setGates replaces the plan's gates and the record's message with those of the waits that block.
func (d *decision) setGates(waits ...wait.Wait) {
	d.Gates = wait.Closed(waits...)
	shown := slices.Clone(d.Gates)
	for i := range shown {
		if !shown[i].Gate.NeedsUser() { // status.waits has the remedies, for when the wait is overdue
			shown[i].Remedies = nil
		}
	}

	d.Record.Message = msgfmt.Truncate(wait.Describe(shown...), maxMessage)
}

func (d *decision) isBlocked() bool { return len(d.Gates) > 0 }

// problem returns the fact's value, or an explanation if it is unknown.
func problem(f fact.Fact[string]) string {
	if why, known := f.Get(); known {
		return why
	}
	return cmp.Or(f.Why(), "the state is unknown")
}

// validate runs the checks of a requested migration, and starts it once they pass and the snapshots are written.
func (d *decision) validate() {
	if !Pending(d.Cluster) {
		if d.Record.Phase == v1beta2.FactorValidating {
			d.Record = v1beta2.FactorMigration{}
		}
		return
	}

	if d.Record.Phase != v1beta2.FactorValidating || d.Record.ToFactor != render.DesiredFactor(d.Cluster) {
		d.Record = v1beta2.FactorMigration{FromFactor: d.Factor, ToFactor: render.DesiredFactor(d.Cluster)}
		d.enter(v1beta2.FactorValidating)
	}

	d.setGates(d.closedGates()...)
	if d.isBlocked() {
		return
	}

	d.setGates(d.orUnknown(d.Snapshots))
	d.TakeSnapshots = d.isBlocked()
	if !d.TakeSnapshots {
		d.enter(v1beta2.FactorScalingDown)
		d.Record.StartedAt = d.Record.PhaseStartedAt
		d.Record.PurgeID = digest.Of([]any{d.Cluster.UID, d.Cluster.ResourceVersion})[:purgeIDLength]
	}
}

// scaleDown cancels the migration if the request no longer holds. The regular steps then restart the nodes.
func (d *decision) scaleDown() {
	if d.Record.ToFactor != render.DesiredFactor(d.Cluster) || len(wait.Check(d.Input, specChecks...)) > 0 {
		d.Record = v1beta2.FactorMigration{}
		return
	}

	probed := d.stopAndRun(render.TaskProbeMetadata)
	if probed {
		d.enter(v1beta2.FactorPurging)
		d.Factor = d.Record.ToFactor
	}
}

// stopAndRun plans to stop all nodes, and then to run the task on their volumes. It reports whether both are done.
func (d *decision) stopAndRun(task string) bool {
	stopping := d.stopNodes()
	d.setGates(stopping)
	if d.isBlocked() {
		return false
	}
	running := d.runTask(task)
	d.setGates(running)
	return !d.isBlocked()
}

// stopNodes plans to stop every workload, and blocks until the Pods are gone.
func (d *decision) stopNodes() wait.Wait {
	return d.inspect(forEach(GateStopped, d.Nodes, func(node observe.Node) string {
		switch {
		case node.Workload != nil:
			d.Actions = append(d.Actions, Action{Kind: Stop, Node: node.Name()})
		case node.Pod == nil:
			return ""
		}
		return "is stopping"
	}))
}

// runTask runs the task on every metadata volume that may have a layout, and returns what it is waiting for.
func (d *decision) runTask(task string) wait.Wait {
	closed := forEach(GateTasks, members(d.Snapshot), func(node observe.Node) string {
		set := d.Rendered[node.Name()].StatefulSet
		switch {
		case set == nil:
			return "has no valid StatefulSet spec"
		case render.EphemeralMetadata(set.Spec.Template.Spec):
			return ""
		}
		return d.runTaskOn(node, task)
	})

	firstMember := cmp.Or(closed.Members...)
	pod := render.MetadataTaskName(firstMember, task, d.Record.PurgeID)
	return closed.With(wait.InspectPod(d.Cluster.Namespace, pod))
}

// runTaskOn plans the next action for the node's task Pod. It returns what the node waits for, or "" after success.
func (d *decision) runTaskOn(node observe.Node, task string) string {
	name := render.MetadataTaskName(node.Name(), task, d.Record.PurgeID)
	// The sidecar of an earlier task's Pod would keep the volume attached, and use the namespace's quota.
	for _, pod := range node.TaskPods {
		if pod.Name != name {
			d.deleteTask(node, pod)
		}
	}

	at := slices.IndexFunc(node.TaskPods, func(pod corev1.Pod) bool { return pod.Name == name })
	if at < 0 && len(node.TaskPods) > 0 {
		return "is waiting for the deletion of Pod " + node.TaskPods[0].Name
	}
	if at < 0 {
		d.Actions = append(d.Actions, Action{Kind: StartTask, Node: node.Name(), Target: task})
		return "is waiting for Pod " + name
	}

	pod := node.TaskPods[at]
	phase := pods.TaskPhase(&pod, task)
	switch {
	case phase == corev1.PodSucceeded:
		return ""
	case phase == corev1.PodFailed && d.Now.Sub(pod.CreationTimestamp.Time) >= taskRetry:
		d.deleteTask(node, pod)
	}
	return msgfmt.Because("is waiting for Pod "+name, pods.TaskProblem(&pod, task))
}

func (d *decision) deleteTask(node observe.Node, pod corev1.Pod) {
	if pod.DeletionTimestamp == nil {
		d.Actions = append(d.Actions, Action{Kind: DeleteTask, Node: node.Name(), Target: pod.Name})
	}
}

// restore covers the phases after the purge, in which the regular steps start the nodes and write the layout.
func (d *decision) restore() {
	for _, node := range d.Nodes {
		for _, pod := range node.TaskPods {
			d.deleteTask(node, pod)
		}
	}

	d.repairNodes()

	d.setGates(d.checkAnswers())
	if d.isBlocked() {
		return
	}

	if d.Record.Phase == v1beta2.FactorVerifying {
		d.enter(v1beta2.FactorRebuildingLayout)
		return
	}

	d.setGates(d.checkRolesAssigned())
	if d.isBlocked() {
		return
	}
	d.setGates(d.checkHealthy())
	if d.isBlocked() {
		return
	}

	if d.Record.Phase == v1beta2.FactorRebuildingLayout {
		d.enter(v1beta2.FactorConverging)
		return
	}

	d.converge()
}

// repairNodes stands in for the rollout, which does not run during a migration. Nodes that may still serve their peers
// stop one at a time.
func (d *decision) repairNodes() {
	stopping := false
	for _, node := range d.Nodes {
		kind := d.repairAction(node)
		if kind == Stop && d.mayServePeers(node) {
			if stopping || !d.othersAvailable(node) {
				continue
			}
			stopping = true
		}
		if kind != noAction {
			d.Actions = append(d.Actions, Action{Kind: kind, Node: node.Name()})
		}
	}
}

// repairAction returns the action that may bring back a node that is not ready or does not respond, or noAction.
func (in Input) repairAction(node observe.Node) Kind {
	mayChange := node.Workload != nil && !node.IsSuspended() && !in.PVCProblems[node.Name()].Blocks()
	if isWorking(in.Snapshot, node) || !mayChange {
		return noAction
	}

	newSpec := in.isOutdated(node, node.Workload.Template().Annotations)
	switch {
	case newSpec && !node.Ready():
		return Stop
	case !newSpec && in.Drifted[node.Name()]:
		return Correct
	case in.needsNewPod(node) && !in.mayServe(node):
		return Stop
	}
	return noAction
}

// isWorking reports whether the node is ready and responds with its recorded ID.
func isWorking(snap observe.Snapshot, node observe.Node) bool {
	_, verified := snap.Processes.Verified(node).Get()
	return verified && node.Ready()
}

// needsNewPod reports whether the node's Pod predates the spec or the last change to its template.
func (in Input) needsNewPod(node observe.Node) bool {
	return node.Pod != nil && node.Workload != nil &&
		(in.isOutdated(node, node.Workload.Template().Annotations) || node.Workload.Outdated(node.Pod))
}

// mayServe reports whether the node may have S3 clients, even if the operator cannot reach it.
func (in Input) mayServe(node observe.Node) bool {
	return node.Ready() && !in.Cluster.Status.FactorMigration.Offline()
}

// mayServePeers reports whether S3 is up and the node's Garage process runs, even if its Pod is not ready.
func (in Input) mayServePeers(node observe.Node) bool {
	_, responds := in.Processes.Of(node.Name()).Get()
	runs := node.Pod != nil && (responds || in.Processes.SeenByPeer(node))
	return runs && !in.Cluster.Status.FactorMigration.Offline()
}

// othersAvailable reports whether every other storage node is ready, or responds while it waits for its own restart.
// Without that exception, two nodes with a failing sidecar would block each other.
func (in Input) othersAvailable(node observe.Node) bool {
	return !slices.ContainsFunc(storageNodes(in.Snapshot), func(other observe.Node) bool {
		_, responds := in.Processes.Verified(other).Get()
		waits := responds && in.needsNewPod(other) && other.Pod.DeletionTimestamp == nil
		available := other.Workload != nil && (other.Ready() || waits)
		return other.Name() != node.Name() && !available
	})
}

// isOutdated reports whether the annotations of a Pod or its template differ from the rendered ones.
func (in Input) isOutdated(node observe.Node, annotations map[string]string) bool {
	desired := in.Rendered[node.Name()]
	return annotations[v1beta2.AnnotationConfigHash] != desired.ConfigHash ||
		annotations[v1beta2.AnnotationPodSpecHash] != desired.PodSpecHash
}

// checkAnswers names the storage nodes that do not respond. It advises at most one restart, because the cause may
// affect every node.
func (d *decision) checkAnswers() wait.Wait {
	var restart wait.Remedy
	closed := forEach(layout.GateAnswers, storageNodes(d.Snapshot), func(node observe.Node) string {
		response := d.Processes.Verified(node)
		if _, known := response.Get(); known {
			return ""
		}

		why := "has not reported its node ID: " + cmp.Or(node.WhySuspended(), response.Why())
		needsManualRestart := d.mayServe(node) && d.needsNewPod(node) && !node.IsSuspended()
		switch {
		case d.PVCProblems[node.Name()].Blocks():
			why += " (" + d.PVCProblems[node.Name()].Cause + ")"
		case restart.Text == "" && needsManualRestart && d.othersAvailable(node):
			restart = wait.Do("Restart "+node.Name()+" with the current spec, which interrupts its clients",
				"kubectl", "delete", "statefulset", node.Name(), "-n", d.Cluster.Namespace)
		}
		return why
	})
	return d.inspect(closed).With(restart)
}

// checkRolesAssigned blocks while a storage node has no role. The layout change reports why it assigns none.
func (d *decision) checkRolesAssigned() wait.Wait { return d.checkHaveRoles(storageNodes(d.Snapshot)) }

// converge resumes S3 once the objects are readable, and completes the migration once every replica is verified.
func (d *decision) converge() {
	// With this many replicas, one of a block's new owners is also an old one, and the others can read it there.
	overlaps := int(d.Record.FromFactor+d.Record.ToFactor) > len(storageNodes(d.Snapshot))
	readable := d.BlocksFetched || (overlaps && d.TablesSynced)
	if d.Record.ResumedAt == nil && readable {
		d.Record.ResumedAt = new(metav1.NewTime(d.Now))
	}
	d.setGates(d.orUnknown(d.Rebuild))
	if !d.isBlocked() {
		d.finish(v1beta2.FactorCompleted)
	}
}

// RestrictLayout returns the layout plan without its action, if a running migration does not allow that.
func RestrictLayout(snap observe.Snapshot, plan layout.Plan) layout.Plan {
	record := snap.Cluster.Status.FactorMigration
	forbidden := record.Running() && plan.Action != nil && !AllowsLayout(snap, *plan.Action)
	if forbidden {
		plan.Action = nil
		plan.Journal = layout.JournalFromStatus(snap.Cluster.Status.LayoutChange)
	}
	if forbidden || KeepsNodesStopped(record.Phase) || record.Phase == v1beta2.FactorVerifying {
		plan.Gates = wait.Closed(layout.GateTurn.Closed("the replication factor is changing"))
	}
	return plan
}

// AllowsLayout reports whether a running migration permits the layout action. The first version must include every
// storage node, and later versions must move no data.
func AllowsLayout(snap observe.Snapshot, action layout.Action) bool {
	phase := snap.Cluster.Status.FactorMigration.Phase
	switch {
	case phase != v1beta2.FactorRebuildingLayout && phase != v1beta2.FactorConverging:
		return false
	case action.Kind != layout.Apply:
		return !action.AllowMissing
	}

	changes := func(node observe.Node) bool {
		return slices.ContainsFunc(action.Change.Roles, func(change adminapi.RoleChange) bool {
			return change.Node() == observe.RecordedID(node.GarageNode)
		})
	}

	if action.Version == layout.FirstVersion {
		omitted := slices.DeleteFunc(storageNodes(snap), changes)
		return len(omitted) == 0
	}
	return action.Change.Redundancy == nil && !slices.ContainsFunc(snap.WithoutGateways().Nodes, changes)
}

// members returns the nodes that take part in the migration: those that have had a role, and the new ones that have run
// with the old factor. A GarageNode that is created during the migration is not one of them.
func members(snap observe.Snapshot) observe.Nodes {
	record := snap.Cluster.Status.FactorMigration
	isPurged := record.Running() && !KeepsNodesStopped(record.Phase)
	return lists.Filter(snap.Nodes, func(node observe.Node) bool {
		hasOldFactor := node.GarageNode.Status.NodeID != "" && !isPurged
		return hasOldFactor || !observe.NeverInLayout(node.GarageNode.Status)
	})
}

// PromisesRole reports whether the migration can no longer be cancelled, and will give the node a role. The status of a
// new node must record that, so that the node remains a member after the purge.
func PromisesRole(cluster *v1beta2.GarageCluster, node observe.Node) bool {
	return cluster.Status.FactorMigration.Phase == v1beta2.FactorPurging && node.GarageNode.Status.NodeID != ""
}

func storageNodes(snap observe.Snapshot) observe.Nodes { return members(snap.WithoutGateways()) }

// forEach closes the gate with the non-empty results of check, each preceded by the node's name.
func forEach(gate wait.Gate, nodes observe.Nodes, check func(observe.Node) string) wait.Wait {
	var found layout.Findings
	for _, node := range nodes {
		if why := check(node); why != "" {
			found.Add(node.Name(), node.Name()+" "+why)
		}
	}
	return found.At(gate)
}

// firstOf returns the wait of the first node that blocks.
func firstOf(nodes observe.Nodes, check func(observe.Node) wait.Wait) wait.Wait {
	for _, node := range nodes {
		if closed := check(node); closed.Blocks() {
			return closed.On(node.Name())
		}
	}
	return wait.Wait{}
}
