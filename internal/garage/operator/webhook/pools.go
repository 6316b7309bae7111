package webhook

import (
	"context"
	"errors"
	"slices"

	"k8s.io/apimachinery/pkg/api/equality"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/hostpath"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// validatePoolMember rejects a pool GarageNode that the live GarageCluster does not control.
func validatePoolMember(ctx context.Context, reader client.Reader, node *v1beta1.GarageNode) error {
	var cluster v1beta2.GarageCluster
	err := reader.Get(ctx, client.ObjectKey{Namespace: node.Namespace, Name: node.Spec.ClusterRef.Name}, &cluster)
	switch {
	case client.IgnoreNotFound(err) != nil:
		return err
	case cluster.DeletionTimestamp == nil && !render.IsPoolMember(&cluster, node): // deletion may orphan the node
		return errors.New("spec.backing: only the operator creates pool members; use spec.storage.nodeLocalPools")
	}
	return nil
}

// poolWarnings describes the consequences of a change to a GarageCluster's pools. old is nil on creation.
func poolWarnings(old, object client.Object) (warnings admission.Warnings) {
	cluster, ok := object.(*v1beta2.GarageCluster)
	if !ok {
		return nil
	}

	var oldPools []v1beta2.NodeLocalPoolSpec
	if old, ok := old.(*v1beta2.GarageCluster); ok {
		oldPools = old.Spec.Storage.NodeLocalPools
	}

	for _, pool := range oldPools {
		if findPool(cluster.Spec.Storage.NodeLocalPools, pool.Name) == nil {
			warnings = append(warnings, "pool "+pool.Name+": all its members will be drained")
		}
	}

	for _, pool := range cluster.Spec.Storage.NodeLocalPools {
		notes := newPoolNotes(cluster, pool)
		if before := findPool(oldPools, pool.Name); before != nil {
			notes = changedPoolNotes(*before, pool)
		}
		for _, note := range notes {
			warnings = append(warnings, "pool "+pool.Name+": "+note)
		}
	}
	return warnings
}

func findPool(pools []v1beta2.NodeLocalPoolSpec, name string) *v1beta2.NodeLocalPoolSpec {
	return lists.Find(pools, func(pool v1beta2.NodeLocalPoolSpec) bool { return pool.Name == name })
}

func newPoolNotes(cluster *v1beta2.GarageCluster, pool v1beta2.NodeLocalPoolSpec) (notes []string) {
	if slices.ContainsFunc(hostpath.OfPool(pool), func(disk hostpath.Disk) bool { return disk.Create }) {
		notes = append(notes, "DirectoryOrCreate does not detect unmounted disks, and creates directories owned by root")
	}
	network := cluster.Spec.Network
	hasPublicAddr := cluster.Spec.Storage.RPCPublicAddr != "" || (network != nil && network.RPCPublicAddr != "")
	if hasPublicAddr && pool.Network.RPCPublicAddrTemplate == "" {
		notes = append(notes, "rpcPublicAddr does not apply to pools; set network.rpcPublicAddrTemplate")
	}
	return notes
}

func changedPoolNotes(before, after v1beta2.NodeLocalPoolSpec) (notes []string) {
	if !equality.Semantic.DeepEqual(before.Selector, after.Selector) {
		notes = append(notes, "members that the new selector does not match will be drained")
	}
	if !equality.Semantic.DeepEqual(before.Capacity, after.Capacity) {
		notes = append(notes, "the new capacity rebalances data")
	}
	if !hostpath.OfPool(before).SameMounts(hostpath.OfPool(after)) {
		notes = append(notes, "members will restart, and each Directory needs a "+v1beta2.VolumeMarker+" file")
	}
	return notes
}
