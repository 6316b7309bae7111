package rollout

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/scheduling"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// CheckSchedulable blocks if the node's Pod has a Kubernetes node, and a Pod with the rendered template could not
// return to its volumes.
func CheckSchedulable(ctx context.Context, live client.Reader, snap observe.Snapshot, node observe.Node) wait.Wait {
	return scheduling.Check(ctx, live, restartOf(snap, node))
}

// restartOf describes the replacement of the node's Pod. The result has no Pod if the operator would create none.
func restartOf(snap observe.Snapshot, node observe.Node) scheduling.Restart {
	restart := scheduling.Restart{Member: node.Name()}
	desired := snap.Rendered[node.Name()]
	switch {
	case node.Pod == nil:
		return restart
	case desired.StatefulSet != nil:
		restart.Next = desired.StatefulSet.Spec.Template
	case desired.DaemonSet != nil:
		restart.Next = desired.DaemonSet.Spec.Template
		restart.Next.Spec.NodeSelector = nil // it has only the activation label, which the operator sets
		restart.Pinned = true
	default:
		return restart
	}

	restart.Pod = node.Pod
	restart.Current = originOf(snap, node)
	return restart
}

// originOf returns the template of the node's Pod. That of a pool changes before most of its Pods do.
func originOf(snap observe.Snapshot, node observe.Node) corev1.PodSpec {
	if node.Workload == nil {
		return node.Pod.Spec
	}

	present := annotatedRevision(node.Workload.Template().Annotations)
	hasPresentSpec := func(n observe.Node) bool {
		return n.Pod != nil && annotatedRevision(n.Pod.Annotations).PodSpec == present.PodSpec
	}
	if hasPresentSpec(node) {
		return node.Workload.RequestedPodSpec()
	}

	newer, _ := lists.Lookup(snap.Nodes, func(other observe.Node) bool {
		return poolOf(node) != "" && poolOf(other) == poolOf(node) && hasPresentSpec(other)
	})
	return scheduling.Origin(node.Pod, node.Workload.RequestedPodSpec(), newer.Pod)
}

// poolOf returns the name of the node's pool, or "".
func poolOf(node observe.Node) string { return node.GarageNode.Spec.NodeLocalPoolName }

// CheckPools returns, by pool name, why the rendered template must not be written to the pool's DaemonSet. It sends no
// request unless a pool has a new revision. A revert passes, because it concerns no Pod that still has that revision.
func CheckPools(ctx context.Context, live client.Reader, snap observe.Snapshot) map[string]wait.Wait {
	affected := lists.Filter(snap.Nodes, func(node observe.Node) bool {
		desired := snap.Rendered[node.Name()]
		if desired.DaemonSet == nil || node.Workload == nil || node.Pod == nil || !isUp(snap, node) {
			return false
		}
		next := desiredRevision(desired)
		return annotatedRevision(node.Workload.Template().Annotations) != next &&
			annotatedRevision(node.Pod.Annotations) != next
	})

	waits := observe.Concurrently(affected, func(node observe.Node) wait.Wait {
		present := corev1.PodTemplateSpec{ObjectMeta: node.Workload.Template().ObjectMeta}
		present.Spec = node.Workload.RequestedPodSpec()
		present.Spec.NodeSelector = nil // as in restartOf
		return withWayOut(snap, node, scheduling.CheckDaemonSet(ctx, live, restartOf(snap, node), present))
	})

	byPool := map[string]wait.Wait{}
	for i, node := range affected {
		if waits[i].Blocks() {
			byPool[poolOf(node)] = waits[i]
		}
	}
	return byPool
}

// isUp is the opposite of Node.down.
func isUp(snap observe.Snapshot, node observe.Node) bool {
	_, responds := snap.Processes.Of(node.Name()).Get()
	return node.Ready() || responds || snap.Processes.SeenByPeer(node)
}

// findUnschedulable sets Node.Unschedulable. It sends no request unless a restart is pending.
func findUnschedulable(ctx context.Context, live client.Reader, snap observe.Snapshot, nodes []Node) {
	byPool := CheckPools(ctx, live, snap)
	waits := observe.Concurrently(nodes, func(built Node) wait.Wait {
		node, _ := snap.Nodes.Get(built.Name)
		if shared, blocks := byPool[poolOf(node)]; blocks {
			return shared // every action on a member writes the template of all
		}
		if !built.behind() || built.down() || built.fresh() {
			return wait.Wait{}
		}
		return withWayOut(snap, node, CheckSchedulable(ctx, live, snap, node))
	})

	for i := range nodes {
		nodes[i].Unschedulable = waits[i]
	}
}

// withWayOut adds the remedy that moves the node. While a node is moving, that operation reports what it waits for.
func withWayOut(snap observe.Snapshot, node observe.Node, closed wait.Wait) wait.Wait {
	if !closed.Blocks() {
		return closed
	}

	isMoving := func(n observe.Node) bool { return n.CycleRequested() || n.DrainRequested() }
	if slices.ContainsFunc(snap.Nodes, isMoving) || observe.IsSurplus(snap.Cluster, node.GarageNode) {
		return layout.GateTurn.Closed("a node is being replaced or removed, and " + closed.Cause).On(node.Name())
	}
	return closed.With(moveRemedy(snap, node))
}

// moveRemedy returns the way to get a node's data onto a Kubernetes node that accepts its Pod.
func moveRemedy(snap observe.Snapshot, node observe.Node) wait.Remedy {
	name := node.Name()
	namespace := snap.Cluster.Namespace
	next := restartOf(snap, node).Next.Spec
	_, notRepeatable := snap.Plan.Sibling(node.GarageNode)
	switch {
	case node.Gateway():
		return wait.Do("Or delete the gateway, which stores no objects, so that it can start elsewhere",
			wait.Kubectl("delete", node.GarageNode)...)
	case !render.SameTag(render.Image(node.Pod.Spec), render.Image(next)):
		return wait.Do("To move " + name + ", first roll out the new image alone, because a drain needs a single version")
	case node.GarageNode.InPool():
		return wait.Do("To move " + name + ", revert the change, drain it by taking Node " + node.Pod.Spec.NodeName +
			" out of the pool's selector, and apply the change again")
	case notRepeatable != nil:
		return wait.Do("Or add a node elsewhere, and then drain "+name,
			"kubectl", "holdfast", "drain", name, "-n", namespace)
	}
	return wait.Do("Or, if another Node can run the Pod, move the data of "+name+" to new volumes",
		"kubectl", "holdfast", "replace", name, "-n", namespace)
}

// HasRestartsDue reports whether an outdated node can be restarted. The others must not keep a drain from starting,
// because that is how they move.
func (in Input) HasRestartsDue() bool {
	return slices.ContainsFunc(in.Nodes, func(node Node) bool { return node.behind() && !node.mustStay() })
}
