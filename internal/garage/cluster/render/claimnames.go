package render

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// AutoClaimNames returns storage.claimNames for the operator-created node with the given name. It is empty for any
// other node, including the replacement in a cycle, which runs beside its source.
func AutoClaimNames(cluster *v1beta2.GarageCluster, node string) v1beta2.ClaimNames {
	ordinal, cycles, ok := Slot(cluster.Name, node)
	if !ok || cycles > 0 {
		return v1beta2.ClaimNames{}
	}
	names := cluster.Spec.Storage.ClaimNames
	expand := strings.NewReplacer(ordinalMark, strconv.Itoa(ordinal))
	return v1beta2.ClaimNames{Metadata: expand.Replace(names.Metadata), Data: expand.Replace(names.Data)}
}

// MetadataPVCOf returns the name of the node's metadata PVC, if the operator manages one.
func MetadataPVCOf(node *v1beta1.GarageNode) string {
	return cmp.Or(deref(node.Spec.Storage).ClaimNames.Metadata, MetadataPVCName(node.Name))
}

// ManagedClaims returns the desired state of the PVCs that the operator manages for the node, under their own names.
func (n Node) ManagedClaims() []corev1.PersistentVolumeClaim {
	claims := slices.Clone(n.NamedClaims)
	if n.StatefulSet == nil {
		return claims
	}
	for _, template := range n.StatefulSet.Spec.VolumeClaimTemplates {
		template.Namespace = n.StatefulSet.Namespace
		template.Name = PVCName(template.Name, n.Name)
		claims = append(claims, template)
	}
	return claims
}

// namedClaimCount is the number of volumes in storage.claimNames: the metadata and the first data volume.
const namedClaimCount = 2

// nameClaims turns the volume claim templates of a node with storage.claimNames into NamedClaims, because a StatefulSet
// cannot choose the names of its PVCs.
func (n *Node) nameClaims(names v1beta2.ClaimNames) {
	if names == (v1beta2.ClaimNames{}) {
		return
	}
	all := n.StatefulSet.Spec.VolumeClaimTemplates
	n.NamedClaims = slices.Clip(all[:namedClaimCount])
	n.StatefulSet.Spec.VolumeClaimTemplates = all[namedClaimCount:]
	for i, name := range []string{names.Metadata, names.Data} { // checkClaimNames has ensured that both exist
		n.NamedClaims[i].Namespace = n.StatefulSet.Namespace
		n.NamedClaims[i].Name = name
	}
}

func checkClaimNames(node *v1beta1.GarageNode, disks volumes) error {
	named := func(d disk) bool { return d.claim != "" && d.shape.Size != nil && d.shape.ExistingClaim == "" }
	if node.Spec.Storage.ClaimNames == (v1beta2.ClaimNames{}) || lists.Count(disks.all(), named) == namedClaimCount {
		return nil
	}
	return refuseNode(
		node.Name,
		"spec.storage.claimNames",
		"requires a metadata and a first data volume at %s with a size",
		dirData,
	)
}
