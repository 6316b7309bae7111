package observe

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
)

// RequestsOutOfService reports whether the user wants the pool's member on the Kubernetes Node to be stopped. It
// ignores a request that would break the write quorum, so that the member returns from its next restart.
func RequestsOutOfService(cluster *v1beta2.GarageCluster, pool, host string) bool {
	return canSpareReplica(cluster) && namesOutOfService(cluster, pool, host)
}

func namesOutOfService(cluster *v1beta2.GarageCluster, pool, host string) bool {
	return consent.Value(cluster, v1beta2.AnnotationOutOfService) == pool+"/"+host
}

// canSpareReplica reports whether a write succeeds without one of its replicas.
func canSpareReplica(cluster *v1beta2.GarageCluster) bool {
	factor := render.Factor(cluster)
	if render.Consistency(cluster) == v1beta2.ConsistencyDangerous {
		return factor > 1
	}
	return factor > factor/2+1
}

// NamedOutOfService returns the pool member that the user's request names, even if that is refused, or "".
func (s Snapshot) NamedOutOfService() string {
	for _, node := range s.Nodes {
		spec := node.GarageNode.Spec
		isMember := node.GarageNode.InPool() && render.IsPoolMember(s.Cluster, node.GarageNode) && !s.IsLost(node)
		if isMember && namesOutOfService(s.Cluster, spec.NodeLocalPoolName, spec.KubernetesNodeName) {
			return node.Name()
		}
	}
	return ""
}

// OutOfServiceNode returns the name of the pool member whose stop the user requests, or "". It may still run.
func (s Snapshot) OutOfServiceNode() string {
	if !canSpareReplica(s.Cluster) || consent.Value(s.Cluster, v1beta2.AnnotationOutOfService) == "" {
		return ""
	}
	return s.NamedOutOfService()
}

// IsOutOfService reports whether the user has requested the stop of the node, and no Pod can run its Garage.
func (s Snapshot) IsOutOfService(node Node) bool {
	return node.HasNoAdmittedPod() && s.OutOfServiceNode() == node.Name()
}

// WhyDisksInUse names what the operator itself runs on the node's disks beside Garage, or returns "".
func (n Node) WhyDisksInUse() string {
	if n.StoppedForRepair() {
		return "the repair of its metadata database"
	}
	for _, pod := range slices.Concat(n.ScanPods, n.TaskPods, n.RepairPods, n.KeyPods, n.CheckPods, n.SamplePods) {
		if pod.Status.Phase != corev1.PodSucceeded && pod.Status.Phase != corev1.PodFailed {
			return "Pod " + pod.Name
		}
	}
	return ""
}

// HasNoAdmittedPod reports whether the node has no Pod, or only one that waits at a scheduling gate.
func (n Node) HasNoAdmittedPod() bool { return n.Pod == nil || len(n.Pod.Spec.SchedulingGates) > 0 }
