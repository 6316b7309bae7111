package observe

import (
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
)

// RequestsOutOfService reports whether the user wants the pool's member on the Kubernetes Node to be stopped.
func RequestsOutOfService(cluster *v1beta2.GarageCluster, pool, host string) bool {
	return consent.Value(cluster, v1beta2.AnnotationOutOfService) == pool+"/"+host
}

// OutOfServiceNode returns the name of the pool member that the user wants to be stopped, or "". It may still run.
func (s Snapshot) OutOfServiceNode() string {
	for _, node := range s.Nodes {
		if s.isRequestedOutOfService(node) {
			return node.Name()
		}
	}
	return ""
}

// IsOutOfService reports whether the user wants the node to be stopped, and no Pod can use its disks.
func (s Snapshot) IsOutOfService(node Node) bool {
	return s.isRequestedOutOfService(node) && node.HasNoAdmittedPod()
}

func (s Snapshot) isRequestedOutOfService(node Node) bool {
	spec := node.GarageNode.Spec
	return node.GarageNode.InPool() && render.IsPoolMember(s.Cluster, node.GarageNode) && !s.IsLost(node) &&
		RequestsOutOfService(s.Cluster, spec.NodeLocalPoolName, spec.KubernetesNodeName)
}

// HasNoAdmittedPod reports whether the node has no Pod, or only one that waits at a scheduling gate.
func (n Node) HasNoAdmittedPod() bool { return n.Pod == nil || len(n.Pod.Spec.SchedulingGates) > 0 }
