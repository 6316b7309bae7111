package workload

import (
	"context"
	"encoding/json"
	"maps"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/pvcs"
)

// A grownVolume is larger than the spec requests. The sizes are in bytes.
type grownVolume struct {
	Name      string `json:"name"`
	Requested int64  `json:"requested"`
	Size      int64  `json:"size"`
}

// lostVolumes is the value of AnnotationGrownVolumes, by GarageNode name.
type lostVolumes map[string][]grownVolume

// recordedVolumes ignores an annotation that is not valid.
func recordedVolumes(cluster *v1beta2.GarageCluster) lostVolumes {
	var recorded lostVolumes
	if err := json.Unmarshal([]byte(cluster.Annotations[v1beta2.AnnotationGrownVolumes]), &recorded); err != nil {
		return nil
	}
	return recorded
}

// grownSizes returns the sizes for a node's new PVCs: the largest that the same volume has reached on its predecessor,
// or on any node for which the spec requests the same size. Such nodes store about as much.
func grownSizes(snap observe.Snapshot, name string, wanted []render.PVC) apply.ClaimSizes {
	grown := recordedVolumes(snap.Cluster)[name]
	for _, peer := range snap.Nodes {
		grown = append(grown, grownVolumes(snap, peer)...)
	}

	sizes := apply.ClaimSizes{}
	for _, volume := range grown {
		isAlike := slices.ContainsFunc(wanted, func(claim render.PVC) bool {
			return claim.Volume == volume.Name && claim.Size.Value() == volume.Requested
		})
		size := resource.NewQuantity(volume.Size, resource.BinarySI)
		if isAlike && size.Cmp(sizes[volume.Name]) > 0 {
			sizes[volume.Name] = *size
		}
	}
	return sizes
}

// grownVolumes omits a volume whose data would easily fit into the requested size, so that a size that is no longer
// needed cannot keep a node from being added.
func grownVolumes(snap observe.Snapshot, node observe.Node) (grown []grownVolume) {
	for _, claim := range snap.Rendered[node.Name()].PVCs {
		size := pvcs.Size(node.PVC(claim.Name))
		if size.Cmp(claim.Size) > 0 && !fitsEasily(node, claim) {
			grown = append(grown, grownVolume{Name: claim.Volume, Requested: claim.Size.Value(), Size: size.Value()})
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
func nextLostVolumes(snap observe.Snapshot) lostVolumes {
	next := lostVolumes{}
	maps.Copy(next, recordedVolumes(snap.Cluster))
	maps.DeleteFunc(next, func(name string, _ []grownVolume) bool {
		if node, exists := snap.Nodes.Get(name); exists {
			return snap.StoresData(node) && !isLosingVolumes(snap, node)
		}
		return snap.PendingLostNode() == "" && !slices.Contains(snap.DesiredNodes(), name)
	})

	for _, node := range snap.Nodes {
		_, isRecorded := next[node.Name()]
		if grown := grownVolumes(snap, node); len(grown) > 0 && !isRecorded && isLosingVolumes(snap, node) {
			next[node.Name()] = grown
		}
	}
	return next
}

func isLosingVolumes(snap observe.Snapshot, node observe.Node) bool {
	return snap.IsLost(node) || node.Confirms(v1beta2.AnnotationAcceptDataVolumeLoss)
}

// RecordGrownVolumes keeps the sizes of the volumes that a recovery releases, because their replacements are created
// after the PVCs are gone. A failure to do so does not hold up the recovery.
func RecordGrownVolumes(ctx context.Context, env step.Env, snap observe.Snapshot) outcome.Outcome {
	next := nextLostVolumes(snap)
	if maps.EqualFunc(next, recordedVolumes(snap.Cluster), slices.Equal) {
		return outcome.Continue()
	}

	encoded, _ := json.Marshal(next) // cannot fail for numbers and strings
	err := apply.Edit(ctx, env.Client, snap.Cluster, func(cluster *v1beta2.GarageCluster) {
		delete(cluster.Annotations, v1beta2.AnnotationGrownVolumes)
		if len(next) > 0 {
			metav1.SetMetaDataAnnotation(&cluster.ObjectMeta, v1beta2.AnnotationGrownVolumes, string(encoded))
		}
	}, client.FieldOwner(env.Applier.Owner+"-recovery"))

	switch {
	case apierrors.IsConflict(err):
		return step.Fail(snap.Cluster, err)
	case err != nil: // such as that of a webhook which ran on the lost Node
		return outcome.Outcome{Warnings: []string{"A replacement may get smaller volumes than it had: " + err.Error()}}
	}
	return outcome.Continue()
}
