package rollout

import (
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Input is the observed state that Decide works from.
type Input struct {
	layout.Advisor
	// Syncing reports whether a layout version is still syncing.
	Syncing bool
	// Nodes are the managed (not external) nodes, sorted by name.
	Nodes []Node
	// Members are all nodes of the GarageCluster, in the form that the health check needs.
	Members []health.Member
	// HealthySince is when the current run of healthy observations of the same processes began. It is zero while the
	// cluster is unhealthy or has not been observed yet.
	HealthySince time.Time
	// Blocked is the arbiter's explanation of why another topology operation goes first, if one does.
	Blocked string
	// Missed explains why the restarted node has not caught up on missed writes. It is empty once it has.
	Missed string
	// SyncTimer is the end of a known delay of that catch-up, or zero.
	SyncTimer time.Time
	// Recover is the value of the recover-storage-rollout annotation, if set.
	Recover string
	// Journal is status.storageRollout. It is nil when no step is in progress.
	Journal *v1beta2.StorageRollout
}

// WithNameConflict returns the input with Node.NameConflict set for every node.
func (in Input) WithNameConflict(conflict wait.Wait) Input {
	in.Nodes = slices.Clone(in.Nodes)
	for i := range in.Nodes {
		in.Nodes[i].NameConflict = conflict
	}
	return in
}

// Revision identifies a Pod template by the hashes of its Garage configuration and its Pod spec.
type Revision struct{ Config, PodSpec string }

// Node is a GarageNode together with its workload and Pod.
type Node struct {
	Name string
	UID  types.UID
	// ID is the recorded Garage node ID, or empty if none is recorded yet.
	ID adminapi.NodeID
	// Rendered is the desired revision.
	Rendered Revision
	// Workload is the object that creates the node's Pod, or nil if it does not exist.
	Workload *Workload
	// Pod is the node's Pod, or nil if it does not exist.
	Pod *Pod
	// Ignored reports whether the gates skip this node. It has never had a node ID, and its Pod is either unscheduled
	// or fails to start with a revision that is outdated or works on another node. A Pod that fails with an untried
	// revision is not ignored, because the revision may be the cause.
	Ignored bool
	// RevisionProven reports whether the revision that this Pod fails to start with works on another node. The other
	// nodes then need not wait for this one.
	RevisionProven bool
	// Suspended explains why the user has suspended changes to the node. It is empty if not suspended.
	Suspended string
	// IdentityConflict explains why the node failed the identity check, if it did.
	IdentityConflict string
	// Current reports whether the current Pod has confirmed the recorded node ID.
	Current bool
	// Reachable reports whether the node's Admin API responds.
	Reachable bool
	// Seen reports whether another reachable member sees this node as up.
	Seen bool
	// Runs is the Garage version that the process reports. Ran is the newest version recorded before its Pod was
	// replaced.
	Runs, Ran fact.Fact[adminapi.Version]
	// RestartRequested reports whether another tool, such as kubectl rollout restart, has added to the Pod template.
	RestartRequested bool
	// S3Closed reports whether Garage has closed its S3 port, and a new Pod can reopen it without a loss. The node may
	// still serve its peers.
	S3Closed bool
	// Disconnect reports whether the node is about to lose its role in a drain, and must restart first to close the
	// connections of S3 clients.
	Disconnect bool
	// Predecessor reports whether a takeover handed over the Pod, which has data even if no node ID is recorded.
	Predecessor bool
	// Recreatable reports whether deleting the GarageNode is harmless: it never had a role, and would be recreated.
	Recreatable bool
	// AddsDisk reports whether the node is gaining a disk, which the user cannot revert.
	AddsDisk bool
	// Ephemeral reports whether the Pod has data on an EmptyDir, so that only the user may delete it.
	Ephemeral bool
	// Gateway reports whether the node stores no objects.
	Gateway bool
	// Full reports whether the node has a storage role, and a volume with no room for writes.
	Full bool
	// LimitProblem explains why a limit in the desired configuration does not fit the node. It is empty if all fit.
	LimitProblem wait.Wait
	// Unschedulable blocks the node's next template, because a running node could not return to its volumes with it.
	// That is this node, or another member of its pool.
	Unschedulable wait.Wait
	// NameConflict blocks the restart of a healthy node while an object such as a Service has another owner.
	NameConflict wait.Wait
	// PVCProblem explains why the node's PVCs would not outlive its Pod. It is empty if they would.
	PVCProblem wait.Wait
	// PVCs are the node's PVCs, which a step protects with a finalizer.
	PVCs []v1beta2.KeptClaim
}

// Workload is the object that creates a node's Pod.
type Workload struct {
	UID types.UID
	// Revision is the revision of its Pod template.
	Revision Revision
	// Rendered reports whether the workload matches the desired state in every field.
	Rendered bool
}

// Pod is the observed state of a node's Pod.
type Pod struct {
	UID types.UID
	// Owner is the UID of the workload that created the Pod.
	Owner    types.UID
	Revision Revision
	// Ready reports whether the Pod is ready and not terminating.
	Ready bool
	// Terminating reports whether the Pod is being deleted.
	Terminating bool
	// Why explains why the Pod is not ready, if known.
	Why string
}

func (n Node) unready() bool { return n.Pod == nil || !n.Pod.Ready }

// down reports whether the node serves neither clients nor peers, so that replacing its Pod costs no availability.
func (n Node) down() bool { return n.unready() && !n.Reachable && !n.Seen }

// servesOnlyPeers reports whether the node has closed its Admin port as well as its S3 port, while others still see it.
func (n Node) servesOnlyPeers() bool { return n.S3Closed && !n.Reachable && n.Seen }

// mustStay reports whether the node keeps its Pod for a reason that can last, so that nothing may wait for its restart.
func (n Node) mustStay() bool { return n.Unschedulable.Blocks() || n.checkNames().Blocks() }

// checkNames returns NameConflict if the node is healthy. A new Pod may be what any other node needs.
func (n Node) checkNames() wait.Wait {
	if n.unready() || !n.Reachable {
		return wait.Wait{}
	}
	return n.NameConflict
}

// fresh reports whether the node has never had a Garage node ID.
func (n Node) fresh() bool { return n.ID == "" && !n.Reachable && !n.Predecessor }

// behind reports whether the Pod, or the template if there is no Pod, differs from the desired revision, or the
// Pod must restart for another reason.
func (n Node) behind() bool {
	switch {
	case n.Pod != nil:
		return n.Pod.Revision != n.Rendered || n.RestartRequested || n.Disconnect || n.S3Closed
	case n.Workload != nil:
		return n.Workload.Revision != n.Rendered
	}
	return false
}
