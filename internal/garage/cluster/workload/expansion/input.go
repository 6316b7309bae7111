package expansion

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// Input is the state that Decide evaluates.
type Input struct {
	// Nodes are the cluster's nodes, sorted by name.
	Nodes []Node
	// Classes contains allowVolumeExpansion by StorageClass name. A missing entry is unknown.
	Classes map[string]fact.Fact[bool]
	// Refused contains the API server's rejection of an expansion, by PVC name.
	Refused map[string]string
}

// A Node is a GarageNode with its desired and existing PVCs.
type Node struct {
	Name string
	// PVCs are the desired PVCs.
	PVCs []render.PVC
	// Live are the existing PVCs that carry the node's label.
	Live []corev1.PersistentVolumeClaim
	// Blocked explains why the node's PVCs must not be expanded now. It is empty if they may be.
	Blocked string
}

func (in Input) node(name string) Node {
	i := slices.IndexFunc(in.Nodes, func(n Node) bool { return n.Name == name })
	return in.Nodes[i]
}

func (n Node) claim(name string) *corev1.PersistentVolumeClaim {
	for i := range n.Live {
		if n.Live[i].Name == name {
			return &n.Live[i]
		}
	}
	return nil
}

// Classes returns the StorageClass names of the PVCs that need expansion.
func Classes(nodes []Node) map[string]bool {
	wanted := map[string]bool{}
	for _, node := range nodes {
		for _, claim := range node.PVCs {
			live := node.claim(claim.Name)
			if claim.Existing || live == nil || live.Spec.StorageClassName == nil || *live.Spec.StorageClassName == "" {
				continue
			}
			if live.Spec.Resources.Requests.Storage().Cmp(claim.Size) < 0 {
				wanted[*live.Spec.StorageClassName] = true
			}
		}
	}
	return wanted
}
