package rollout

import (
	"context"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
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
	restart.Current = node.Pod.Spec
	if node.Workload != nil {
		restart.Current = node.Workload.RequestedPodSpec()
	}
	return restart
}

// findUnschedulable sets Node.Unschedulable. It sends no request unless a restart is pending.
func findUnschedulable(ctx context.Context, live client.Reader, snap observe.Snapshot, nodes []Node) {
	waits := observe.Concurrently(nodes, func(built Node) wait.Wait {
		if !built.behind() || built.down() || built.fresh() {
			return wait.Wait{}
		}
		node, _ := snap.Nodes.Get(built.Name)
		return withWayOut(snap, node, CheckSchedulable(ctx, live, snap, node))
	})

	// Replacing one Pod of a pool writes the template of all, and a DaemonSet deletes the Pods that no longer fit.
	byPool := map[string]wait.Wait{}
	for i, built := range nodes {
		nodes[i].Unschedulable = waits[i]
		if pool := snap.Rendered[built.Name].DaemonSet; pool != nil && waits[i].Blocks() {
			byPool[pool.Name] = waits[i]
		}
	}
	for i, built := range nodes {
		if pool := snap.Rendered[built.Name].DaemonSet; pool != nil && !waits[i].Blocks() {
			nodes[i].Unschedulable = byPool[pool.Name]
		}
	}
}

// withWayOut adds the remedy that moves the node. While a node is moving, that operation reports what it waits for.
func withWayOut(snap observe.Snapshot, node observe.Node, closed wait.Wait) wait.Wait {
	if !closed.Blocks() {
		return closed
	}

	isMoving := func(n observe.Node) bool { return n.CycleRequested() || n.DrainRequested() }
	if slices.ContainsFunc(snap.Nodes, isMoving) || observe.IsSurplus(snap.Cluster, node.GarageNode) {
		return gateTurn.Closed("a node is being replaced or removed, and " + closed.Cause).On(node.Name())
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
