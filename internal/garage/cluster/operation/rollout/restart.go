package rollout

import (
	"context"
	"slices"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/serving"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/scheduling"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Disconnecting reports whether the source of a drain must restart before it loses its role.
func (in Input) Disconnecting() bool {
	return slices.ContainsFunc(in.Nodes, func(node Node) bool { return node.Disconnect })
}

// withRestartState adds the reasons for and against restarting a node that has a Pod.
func withRestartState(ctx context.Context, env step.Env, snap observe.Snapshot, node observe.Node, built Node) Node {
	// An edit to a field that the operator renders is reverted instead.
	built.RestartRequested = built.Workload != nil && built.Workload.Rendered && node.Workload.Outdated(node.Pod)
	if hasClientsToMove(snap, node) {
		// Users often cordon a Kubernetes node before they drain the Garage node on it.
		built.Disconnect = scheduling.FitsOwnNode(ctx, env.Live, restartOf(snap, node))
	}

	built.S3Closed = node.NeedsRestart()
	built.Predecessor = node.Pod.Annotations[v1beta2.AnnotationPredecessor] == "true"
	built.Ephemeral = checkNoEmptyDir(node).Blocks()
	if built.Pod.Revision != built.Rendered {
		built.LimitProblem = checkLimits(snap, node)
	}
	if !built.PVCProblem.Blocks() && (snap.RolloutJournal() != nil || built.behind()) {
		built.PVCProblem = checkUserPVCs(ctx, env.Live, snap.Cluster.Namespace, snap.Rendered[node.Name()])
	}
	if built.PVCProblem.Blocks() || built.Suspended != "" {
		built.Disconnect = false // the drain matters more than the open connections
	}
	return built
}

// hasClientsToMove reports whether the node is about to lose its role while S3 clients may be connected to it. Without
// a role it drops the access keys and returns 403, which SDKs do not retry. Garage never closes a connection by itself.
func hasClientsToMove(snap observe.Snapshot, node observe.Node) bool {
	if snap.Cluster.IsRetiring() {
		return false // no node of the site could take the clients
	}
	process, responds := snap.Processes.Verified(node).Get()
	hasRole := responds && adminapi.HasRole(process.Layout.Roles, process.ID)
	leaving := snap.DrainingNode() == node.Name() && !ptr.Deref(snap.Cluster.Status.StorageDrain.Cancelled, false)
	return leaving && hasRole && serving.MayHaveClients(node.Pod)
}

// checkNoEmptyDir blocks if replacing the Pod would lose the data on an EmptyDir.
func checkNoEmptyDir(node observe.Node) wait.Wait {
	if node.Pod == nil || node.Gateway() || render.EphemeralVolume(node.Pod.Spec) == "" {
		return wait.Wait{}
	}

	problem := GatePVCs.Closedf("volume %s of Pod %s is an EmptyDir, so replacing the Pod would lose its data",
		render.EphemeralVolume(node.Pod.Spec), node.Pod.Name).With(wait.EditSpec("Revert the change"))
	recorded := node.GarageNode.Status
	switch {
	case !render.EphemeralMetadata(node.Pod.Spec):
		return problem // Garage does not start without the data volume that its metadata refers to
	case observe.NeverInLayout(recorded) || recorded.ObservedPodUID != node.Pod.UID:
		return wait.Wait{} // this Pod has never stored anything
	}
	return problem.With(wait.Do("To start again with an empty cluster, delete all Garage Pods together").
		Discarding(loss.Unknown("cluster", node.Pod.Labels[v1beta2.LabelCluster], "object")))
}
