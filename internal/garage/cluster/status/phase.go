package status

import (
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/serving"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// phase returns status.phase. It stays Running during a planned change to a healthy cluster, because GitOps tools
// treat any other value as an incident. The conditions report the progress.
func (r Report) phase(next v1beta2.GarageClusterStatus, nodes map[string]v1beta1.GarageNodeStatus) v1beta2.Phase {
	unhealthy := func(node observe.Node) bool {
		reported, written := nodes[node.Name()] // absent while the node is being finalized
		return written && reported.Phase != v1beta2.PhaseReady && !r.isPlanned(node, reported)
	}

	noEndpoint := wait.Has(r.serviceWaits(next, nodes), serving.GateEndpoint)
	isStarting := r.Cluster.Status.Phase == "" || r.Cluster.Status.Phase == v1beta2.PhasePending

	switch {
	case r.hasFailed():
		return v1beta2.PhaseFailed
	case ptr.Deref(next.ReadyReplicas, 0) == 0 && !r.Cluster.IsRetiring():
		return v1beta2.PhasePending
	case slices.ContainsFunc(r.nodes(), unhealthy) || r.recoveringNode() != "":
		return v1beta2.PhaseDegraded
	case next.FactorMigration.Offline() || r.quorum(next.Health).Status == metav1.ConditionTrue:
		return v1beta2.PhaseDegraded
	case noEndpoint && isStarting:
		return v1beta2.PhasePending
	case noEndpoint:
		return v1beta2.PhaseDegraded
	}
	return v1beta2.PhaseRunning
}

// hasFailed reports whether the reconcile stopped for another reason than a slow response. Invalid extras do not affect
// the running Pods.
func (r Report) hasFailed() bool {
	return r.PodExtras.Invalid == nil && slices.ContainsFunc(wait.Of(r.waits, wait.Reconcile), func(w common.Wait) bool {
		return w.Gate != step.GateAdminAPI.Name
	})
}

// isPlanned reports whether a node is not ready only because it is joining, leaving or being restarted.
func (r Report) isPlanned(node observe.Node, reported v1beta1.GarageNodeStatus) bool {
	name := node.Name()
	hasRole := ptr.Deref(reported.InLayout, false)
	switch {
	case r.Identity.Conflicts[name] != "" || r.checkDiskSpace(node).Blocks():
		return false
	case observe.NeverInLayout(reported):
		return true
	case name == r.Cluster.Status.StorageRollout.GarageNodeName:
		return r.PodProblems[name] == ""
	case node.GarageNode.DeletionTimestamp != nil && !hasRole:
		return true
	case !ptr.Deref(reported.Connected, false):
		return r.isRejoining(node)
	}
	return !hasRole
}

// rejoinPeriod is how long after the start of a new Pod a peer can still report its node as down. A dial of the old
// address fails after ten seconds, and Garage then disregards the new connection for thirty.
const rejoinPeriod = 2 * time.Minute

// isRejoining reports whether a node answers from any new Pod, and the phase has shown no incident so far.
func (r Report) isRejoining(node observe.Node) bool {
	process, responds := r.Processes.Verified(node).Get()
	isNewPod := process.Restarts == 0 && process.Uptime > 0 && process.Uptime < rejoinPeriod
	return responds && isNewPod && r.Cluster.Status.Phase == v1beta2.PhaseRunning
}
