package workload

import (
	"context"
	"slices"

	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/pvcs"
)

// grownSizes returns the sizes for a node's new PVCs: the largest that the same volume has reached on its predecessor,
// or on any node for which the spec requests the same size. Such nodes store about as much.
func grownSizes(snap observe.Snapshot, name string, wanted []render.PVC) apply.ClaimSizes {
	grown := volumesOf(snap.Cluster.Status.GrownVolumes, name)
	for _, peer := range snap.Nodes {
		grown = append(grown, grownVolumes(snap, peer)...)
	}

	sizes := apply.ClaimSizes{}
	for _, volume := range grown {
		isAlike := slices.ContainsFunc(wanted, func(claim render.PVC) bool {
			return claim.Volume == volume.Volume && (volume.Requested == nil || claim.Size.Equal(*volume.Requested))
		})
		if isAlike && volume.Size.Cmp(sizes[volume.Volume]) > 0 {
			sizes[volume.Volume] = *resource.NewQuantity(volume.Size.Value(), resource.BinarySI)
		}
	}
	return sizes
}

func volumesOf(grown []common.GrownVolume, node string) []common.GrownVolume {
	return lists.Filter(grown, func(volume common.GrownVolume) bool { return volume.Member == node })
}

// grownVolumes omits a volume whose data would easily fit into the requested size, so that a size that is no longer
// needed cannot keep a node from being added.
func grownVolumes(snap observe.Snapshot, node observe.Node) (grown []common.GrownVolume) {
	for _, claim := range snap.Rendered[node.Name()].PVCs {
		size := pvcs.Size(node.PVC(claim.Name))
		if size.Cmp(claim.Size) > 0 && !fitsEasily(node, claim) {
			grown = append(grown, common.GrownVolume{
				Member: node.Name(), Volume: claim.Volume, Requested: &claim.Size, Size: &size,
			})
		}
	}
	return grown
}

// fitsEasily reports whether the node is known to use at most half of the size that the spec requests for the volume.
// The other half is a margin, because Garage does not spread its partitions evenly.
func fitsEasily(node observe.Node, claim render.PVC) bool {
	disk := node.GarageNode.Status.DataPartition
	if claim.IsMetadata() {
		disk = node.GarageNode.Status.MetadataPartition
	}
	return disk != nil && disk.Total.Value()-disk.Available.Value() <= claim.Size.Value()/2
}

// nextLostVolumes adds the grown volumes that a recovery is about to release. It drops those of a node that has
// recovered, or that is not going to be recreated.
func nextLostVolumes(snap observe.Snapshot) []common.GrownVolume {
	next := slices.DeleteFunc(slices.Clone(snap.Cluster.Status.GrownVolumes), func(volume common.GrownVolume) bool {
		if node, exists := snap.Nodes.Get(volume.Member); exists {
			return snap.StoresData(node) && !isLosingVolumes(snap, node)
		}
		return snap.PendingLostNode() == "" && !slices.Contains(snap.DesiredNodes(), volume.Member)
	})

	for _, node := range snap.Nodes {
		isRecorded := len(volumesOf(next, node.Name())) > 0
		if !isRecorded && isLosingVolumes(snap, node) {
			next = append(next, grownVolumes(snap, node)...)
		}
	}
	return next[:min(len(next), common.MaxGrownVolumes)]
}

func isLosingVolumes(snap observe.Snapshot, node observe.Node) bool {
	return snap.IsLost(node) || node.Confirms(v1beta2.AnnotationAcceptDataVolumeLoss)
}

// RecordGrownVolumes keeps the sizes of the volumes that a recovery releases, because their replacements are created
// after the PVCs are gone. A failure to do so does not hold up the recovery.
func RecordGrownVolumes(
	ctx context.Context, snap observe.Snapshot, journal step.Journal[[]common.GrownVolume],
) outcome.Outcome {
	next := nextLostVolumes(snap)
	if equality.Semantic.DeepEqual(next, snap.Cluster.Status.GrownVolumes) {
		return outcome.Continue()
	}

	err := journal.Intend(ctx, next)
	switch {
	case apierrors.IsConflict(err):
		return step.Fail(snap.Cluster, err)
	case err != nil: // such as that of a webhook which ran on the lost Node
		return outcome.Outcome{Warnings: []string{"A replacement may get smaller volumes than it had: " + err.Error()}}
	}
	return outcome.Continue()
}
