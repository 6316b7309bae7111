package deletion

import (
	"maps"
	"slices"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Operation names the deletion of a GarageCluster or GarageNode in status.waits.
const Operation = "Deletion"

var (
	// GatePods waits for the Pods of deleted nodes to terminate.
	GatePods = wait.Gate{Name: "PodsTerminated", Patience: wait.Startup, Reason: v1beta2.ReasonDeleting}
	// gateDrain waits for the user to drain a deleted node that may still have data, to give it up, or to keep it.
	gateDrain = wait.Gate{Name: "DeletedNodeDrained", Reason: v1beta2.ReasonDeleting}
	// gateRelease waits for consent to release PVCs that were deleted before their GarageCluster.
	gateRelease = wait.Gate{Name: "DeletedPVCsReleased", Reason: v1beta2.ReasonDeleting}
	// gateRoleKnown waits for the members to report whether a deleted node has a layout role.
	gateRoleKnown = wait.Gate{Name: "DeletedNodeRoleKnown", Patience: wait.Startup, Reason: v1beta2.ReasonDeleting}
	// gateLeft waits for the drain, recovery or layout change that takes a deleted node out of the layout.
	gateLeft = wait.Gate{Name: "DeletedNodeLeftLayout", Patience: wait.Delegated, Reason: v1beta2.ReasonDeleting}
)

// A Kind is a type of removal action. Most are irreversible.
type Kind string

const (
	// Mark records in a node's status that its GarageCluster was deleted.
	Mark Kind = "Mark"
	// DeleteNode deletes a GarageNode that the deleted GarageCluster owns.
	DeleteNode Kind = "DeleteNode"
	// Stop stops a node's workload.
	Stop Kind = "Stop"
	// DeletePVC deletes a PVC.
	DeletePVC Kind = "DeletePVC"
	// FinalizePVC removes the operator's finalizers from a PVC, including the rollout finalizer.
	FinalizePVC Kind = "FinalizePVC"
	// FinalizeNode removes the finalizer from a GarageNode, which completes its deletion.
	FinalizeNode Kind = "FinalizeNode"
	// FinalizeCluster removes the finalizer from the GarageCluster, which completes its deletion.
	FinalizeCluster Kind = "FinalizeCluster"
)

// An Action is one removal action and its target.
type Action struct {
	Kind Kind
	// Node and PVC name the target. Both are empty if the target is the GarageCluster.
	Node, PVC string
}

// A Guard is a finalizer to add.
type Guard struct {
	// Node and PVC name the target. PVC is empty for a GarageNode, and both are empty for the GarageCluster.
	Node, PVC string
	// ClusterUID and Engine are the annotation values to set on a PVC.
	ClusterUID, Engine string
}

// Plan lists the finalizers to add, the next action, and what blocks deletion.
type Plan struct {
	// Guards are the finalizers to add now.
	Guards []Guard
	// Action is nil if there is nothing to do.
	Action *Action
	// Blocked explains, by node name, why a deleted node cannot be finalized.
	Blocked map[string]wait.Wait
	// Stopping names the nodes whose Pods still have to terminate.
	Stopping []string
}

// Decide returns the missing finalizers and at most one removal action.
func Decide(in Input) Plan {
	plan := Plan{Blocked: map[string]wait.Wait{}}
	if in.Cluster != nil && !in.Cluster.Deleting && !in.Cluster.Guarded {
		plan.Guards = append(plan.Guards, Guard{}) // the GarageCluster's own finalizer
	}

	for _, node := range in.Nodes {
		if node.Deleting || in.clusterDeleted(node) {
			in.planRemoval(node, &plan)
			continue
		}
		plan.Guards = append(plan.Guards, in.guards(node)...)
		if plan.Action == nil {
			plan.Action = releaseGatewayPVC(node)
		}
	}

	nodesDone := plan.Action == nil && len(plan.Stopping) == 0 && len(plan.Blocked) == 0
	if nodesDone && in.teardownComplete() {
		plan.Action = &Action{Kind: FinalizeCluster}
	}
	return plan
}

// releaseGatewayPVC returns the action that completes the deletion of a gateway's PVC, or nil.
func releaseGatewayPVC(node Node) *Action {
	for _, pvc := range node.PVCs {
		if node.Gateway && pvc.Deleting && pvc.Guarded {
			return &Action{Kind: FinalizePVC, Node: node.Name, PVC: pvc.Name}
		}
	}
	return nil
}

// planRemoval adds to the plan what blocks the node's removal, or its next action if the plan has none yet.
func (in Input) planRemoval(node Node, plan *Plan) {
	if why := in.checkDeletable(node); why.Blocks() {
		plan.Blocked[node.Name] = why
		if in.mustRun(node) {
			plan.Guards = append(plan.Guards, in.guards(node)...) // it keeps running and may have new PVCs
		}
		return
	}

	kind, pvc := in.nextAction(node)
	switch {
	case kind == terminating:
		plan.Stopping = append(plan.Stopping, node.Name)
	case kind != noAction && plan.Action == nil:
		plan.Action = &Action{Kind: kind, Node: node.Name, PVC: pvc}
	}
}

// KeepRunning returns the set of deleted nodes that must run until they are drained or have reported their ID.
func (in Input) KeepRunning() map[string]bool {
	found := map[string]bool{}
	for _, node := range in.Nodes {
		found[node.Name] = node.Deleting && !node.Gateway && in.mustRun(node)
	}
	return found
}

// mustRun reports whether the node's own data blocks its deletion. A node that is blocked only by unresponsive members
// may already have been stopped.
func (in Input) mustRun(node Node) bool {
	role, unknown := in.role(node)
	return in.checkDeletable(node).Blocks() && !node.Proved() && (role || node.EverInLayout || len(unknown) == 0)
}

func (in Input) clusterDeleted(node Node) bool {
	return in.Cluster == nil || in.Cluster.Deleting || node.Orphaned
}

// guards returns the finalizers and PVC annotations that a running node lacks.
func (in Input) guards(node Node) []Guard {
	var guards []Guard
	if !node.Guarded {
		guards = append(guards, Guard{Node: node.Name})
	}

	for _, pvc := range node.PVCs {
		if pvc.Deleting || pvc.Outdated {
			continue
		}

		// A pre-existing PVC joins this cluster only when its node gets a role.
		clusterUID := pvc.ClusterUID
		joins := clusterUID == "" && (!pvc.Older || node.EverInLayout)
		if joins || in.gaveRole(node) {
			clusterUID = in.Cluster.UID
		}
		if !pvc.Guarded || pvc.ClusterUID != clusterUID || pvc.Engine != in.Cluster.Engine {
			guards = append(guards, Guard{Node: node.Name, PVC: pvc.Name, ClusterUID: clusterUID, Engine: in.Cluster.Engine})
		}
	}

	return guards
}

// gaveRole reports whether the node's own layout shows that this GarageCluster assigned its role.
func (in Input) gaveRole(node Node) bool {
	reported, known := node.Layout.Get()
	return known && slices.ContainsFunc(reported.Roles, func(role adminapi.NodeRole) bool {
		return role.ID == node.ID && slices.Contains(role.Tags, v1beta2.TagClusterUID+in.Cluster.UID)
	})
}

// terminating is the pseudo-action for a node whose Pod is terminating.
const terminating Kind = "terminating"

// noAction means that nothing is left to do for a node.
const noAction = ""

// nextAction returns the next action for a node that may be removed, and the PVC that it applies to, if any.
func (in Input) nextAction(node Node) (kind Kind, pvc string) {
	switch {
	case in.clusterDeleted(node) && !node.Marked:
		return Mark, ""
	case node.Deleting:
		if !node.Guarded {
			return noAction, ""
		}
	case in.Cluster == nil || node.Orphaned || in.Cluster.Orphaning:
		return noAction, "" // the user or the garbage collector deletes it
	case node.Owned:
		return DeleteNode, ""
	}

	if kind, pvc := in.stop(node); kind != noAction || !node.Deleting {
		return kind, pvc
	}
	return FinalizeNode, ""
}

// stop is the part of nextAction that stops the workload, and then deletes or finalizes each PVC.
func (in Input) stop(node Node) (kind Kind, pvc string) {
	switch {
	case node.Orphaning: // its workload keeps running
	case node.HasWorkload:
		return Stop, ""
	case node.HasPod:
		return terminating, ""
	}

	for _, pvc := range node.PVCs {
		switch {
		case !pvc.Guarded || in.staysGuarded(node, pvc):
			continue
		case node.DeletePVCs && pvc.Recorded && !pvc.Deleting && !in.mustRetain(node, pvc):
			return DeletePVC, pvc.Name
		default:
			return FinalizePVC, pvc.Name
		}
	}

	return noAction, ""
}

// staysGuarded reports whether a deleted PVC keeps its finalizer for a recreated node, which could not add it again.
// The next restart of the orphaned Pod would otherwise release the volume.
func (in Input) staysGuarded(node Node, pvc PVC) bool {
	return node.Orphaning && slices.Contains(node.Unconfirmed, pvc.Name) &&
		!in.isExpendable(node.Name, pvc.Name)
}

// mustRetain reports whether a PVC is retained regardless of the retention policy. The policy does not cover an orphan
// deletion, or nodes of a previous GarageCluster. A PVC that predates the node, or names another cluster, may contain
// that cluster's data until this one gives the node a role.
func (in Input) mustRetain(node Node, pvc PVC) bool {
	if node.Orphaning || (in.Cluster != nil && in.Cluster.Orphaning) {
		return true
	}
	gaveRole := node.EverInLayout && !slices.ContainsFunc(node.PVCs, func(pvc PVC) bool { return !in.ours(pvc) })
	mayHaveForeignData := in.mayBeForeign(pvc) && node.Proof == "" && !gaveRole
	return node.Orphaned || mayHaveForeignData
}

func (in Input) ours(pvc PVC) bool { return in.Cluster != nil && pvc.ClusterUID == in.Cluster.UID }

func (in Input) mayBeForeign(pvc PVC) bool {
	return pvc.Older || (pvc.ClusterUID != "" && !in.ours(pvc))
}

// isExpendable reports whether the PVC contains no needed data: its node was drained, or started empty and never had
// a role.
func (in Input) isExpendable(nodeName, pvcName string) bool {
	return slices.ContainsFunc(in.Nodes, func(node Node) bool {
		if node.Name != nodeName {
			return false
		}
		startedEmpty := slices.ContainsFunc(node.PVCs, func(pvc PVC) bool {
			return pvc.Name == pvcName && !in.mayBeForeign(pvc)
		})
		return node.Gateway || node.Proved() || (startedEmpty && !node.EverInLayout)
	})
}

// Discards returns the data that the action gives up without a drain, and the user's consent to that.
func (in Input) Discards(action Action) (lost loss.Loss, because string) {
	i := slices.IndexFunc(in.Nodes, func(node Node) bool { return node.Name == action.Node })
	if i < 0 || in.isExpendable(action.Node, action.PVC) {
		return nil, ""
	}

	node := in.Nodes[i]
	switch {
	case action.Kind == DeletePVC:
		return loss.Loss{loss.Unknown("PVC", action.PVC, "object replica")},
			"spec.storage.pvcRetentionPolicy is Delete"
	case action.Kind == FinalizePVC && node.deletedByUser(action.PVC):
		return loss.Loss{loss.Unknown("PVC", action.PVC, "object replica")}, "the PVC or its namespace was deleted"
	case action.Kind == Stop && node.Ephemeral && node.EverInLayout:
		return observe.ReplicasOf(node.Name), "the node was deleted, and stores them on an EmptyDir"
	case action.Kind == FinalizeNode && !node.recordedAsLost() && in.leavesAsLost(node):
		return observe.ReplicasOf(node.Name), "the annotation " + v1beta2.AnnotationAllowMissingData + " names the node"
	}

	return nil, ""
}

// leavesAsLost reports whether an undrained node is deleted from a cluster that continues without it.
func (in Input) leavesAsLost(node Node) bool {
	return node.abandoned() && node.ID != "" && !in.clusterDeleted(node)
}

// teardownComplete reports whether only the finalizer of the deleted GarageCluster is left to remove.
func (in Input) teardownComplete() bool {
	if in.Cluster == nil || !in.Cluster.Deleting || !in.Cluster.Guarded {
		return false
	}
	if in.Cluster.Orphaning {
		return true
	}

	return !slices.ContainsFunc(in.Nodes, func(node Node) bool {
		running := !node.Orphaned && !node.Orphaning && (node.HasWorkload || node.HasPod)
		return node.Owned || running
	})
}

// checkDeletable explains why a deleted node cannot be finalized. It is open if that loses no data.
func (in Input) checkDeletable(node Node) wait.Wait {
	if !node.Guarded || node.Recovery.AllowsDeletion() {
		return wait.Wait{}
	}

	if in.clusterDeleted(node) {
		if w := in.checkOrphanDeletion(node); w.Blocks() {
			return w
		}
		return in.checkDeletedPVCs(node)
	}

	if node.Gateway {
		return gateLeft.If(node.RolePending != "", node.RolePending)
	}
	if node.recordedAsLost() {
		return gateLeft.Closed("the node is lost, and its replicas are not restored yet")
	}
	if node.Orphaning && !node.LossAccepted {
		return wait.Wait{} // it keeps running, and a GarageNode with the same name reclaims it
	}
	return in.checkNoNeededData(node)
}

// checkOrphanDeletion explains why an orphan deletion of the GarageCluster must not complete the earlier deletion of a
// node that still runs with its data.
func (in Input) checkOrphanDeletion(node Node) wait.Wait {
	stops := node.Deleting && !node.Orphaning && node.OwnsWorkload && node.HasWorkload
	hasData := !node.Gateway && node.EverInLayout && !node.Proved() && !node.LossAccepted
	if in.Cluster == nil || !in.Cluster.Orphaning || !stops || !hasData {
		return wait.Wait{}
	}
	return gateDrain.Closed("the GarageNode was deleted earlier and would stop now").With(
		wait.Do("Keep it running", wait.Kubectl("delete", node.object(), "--cascade=orphan")...))
}

// checkDeletedPVCs explains why the deletion of the GarageCluster must not complete an earlier deletion of the node's
// PVCs. Only the finalizer still keeps their data, and a retention policy of Retain promises to keep it.
func (in Input) checkDeletedPVCs(node Node) wait.Wait {
	lossAccepted := len(node.Unconfirmed) == 0 || node.DeletePVCs || node.recordedAsLost()
	if lossAccepted {
		return wait.Wait{}
	}

	keepsRunning := node.Orphaning || (in.Cluster.Orphaning && !node.Deleting)
	if keepsRunning || in.isExpendable(node.Name, node.Unconfirmed[0]) {
		return wait.Wait{}
	}
	return gateRelease.Closedf("PVC %s was deleted earlier, and its volume would be released now",
		msgfmt.Names(node.Unconfirmed)).With(node.Release)
}

// checkNoNeededData explains why the node may still store needed data.
func (in Input) checkNoNeededData(node Node) wait.Wait {
	role, unknown := in.role(node)
	switch {
	case role:
		return node.awaitDrain("the node has a layout role and may store the only replica of some data")
	case len(unknown) > 0:
		return gateRoleKnown.Closed("cannot determine whether the node has a layout role: " + msgfmt.Reasons(unknown)).
			With(wait.Do("Bring the unavailable nodes back"))
	case node.ID == "" && in.mayOwnRole(node):
		return gateRoleKnown.Closed("the node uses an existing disk and has not reported its ID, so it may own a layout " +
			"role that matches no GarageNode").With(wait.Do("Get its Pod to run, or remove that role"))
	case node.Proved():
		return wait.Wait{}
	case node.seemsLost() && node.LossAccepted:
		return wait.Wait{}
	case node.EverInLayout && node.seemsLost():
		return gateDrain.Closed("the node had a layout role, is unreachable, and was not drained").With(node.Abandon)
	case node.EverInLayout:
		return node.awaitDrain("the node had a layout role, and its data is not verified on the other nodes")
	}

	return wait.Wait{}
}

// role reports whether any member shows a role for the node, and lists the members that did not respond. An
// unresponsive member without a role is ignored, because it may be lost permanently.
func (in Input) role(node Node) (shown bool, unknown []string) {
	var layouts []adminapi.Layout
	for _, other := range in.Nodes {
		if reported, known := other.Layout.Get(); known {
			layouts = append(layouts, reported)
		}
	}

	for _, other := range in.Nodes {
		if other.External || other.Gateway {
			continue
		}

		reported, known := other.Layout.Get()
		switch {
		case known:
			if node.ID != "" && adminapi.HasRole(reported.Roles, node.ID) {
				shown = true
			}
		case other.EverInLayout && other.Name != node.Name && layout.MayHave(layouts, other.ID):
			unknown = append(unknown, other.Name+": "+other.Layout.Why())
		}
	}

	return shown, unknown
}

// mayOwnRole reports whether a node without an ID started from an existing disk while the layout has a role that
// matches no known node.
func (in Input) mayOwnRole(node Node) bool {
	if !node.UserMetadata && !slices.ContainsFunc(node.PVCs, func(pvc PVC) bool { return pvc.Older }) {
		return false
	}

	known := map[adminapi.NodeID]bool{}
	for _, other := range in.Nodes {
		known[other.ID] = true
	}

	return slices.ContainsFunc(in.Nodes, func(other Node) bool {
		reported, _ := other.Layout.Get()
		return slices.ContainsFunc(reported.Roles, func(role adminapi.NodeRole) bool { return !known[role.ID] })
	})
}

// Waits returns what the deleted nodes of the namespace are waiting for.
func (p Plan) Waits(namespace string) (waits []wait.Wait) {
	for _, name := range slices.Sorted(maps.Keys(p.Blocked)) {
		w := p.Blocked[name].On(name)
		w.Cause = name + ": " + w.Cause
		waits = append(waits, w)
	}

	for _, name := range p.Stopping {
		waits = append(waits, GatePods.Closed("the Pod of "+name+" is terminating").On(name).With(
			wait.Do("Check the Pod and its Kubernetes node",
				"kubectl", "describe", "pod", "-n", namespace, "-l", v1beta2.LabelNode+"="+name)))
	}
	return wait.Operation{Name: Operation}.Waits(waits...)
}
