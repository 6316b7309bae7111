package workload

import (
	"context"
	"fmt"
	"path"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/neighbours"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// A directory is where an existingClaim of a node leads. Several PersistentVolumes can name one export or host path,
// which the contents do not show while they are empty.
type directory struct {
	node, pvc string
	// host identifies the file server or the Kubernetes Nodes, and path includes the subPath.
	host, path string
}

// readDirectories returns the directories of the nodes' existing PVCs, as far as their PersistentVolumes show them.
func readDirectories(ctx context.Context, live client.Reader, snap observe.Snapshot) ([]directory, error) {
	var found []directory
	for _, node := range snap.WithoutLost().Nodes {
		for _, claim := range lists.Filter(snap.Rendered[node.Name()].PVCs, func(c render.PVC) bool { return c.Existing }) {
			var pvc corev1.PersistentVolumeClaim
			var volume corev1.PersistentVolume
			err := live.Get(ctx, client.ObjectKey{Namespace: node.GarageNode.Namespace, Name: claim.Name}, &pvc)
			if pvc.Spec.VolumeName != "" {
				err = live.Get(ctx, client.ObjectKey{Name: pvc.Spec.VolumeName}, &volume)
			}
			if client.IgnoreNotFound(err) != nil && !apierrors.IsForbidden(err) {
				return nil, fmt.Errorf("reading the volume of PVC %s: %w", claim.Name, err)
			}

			if host, root := locate(volume.Spec); root != "" {
				found = append(found,
					directory{node: node.Name(), pvc: claim.Name, host: host, path: path.Join(root, claim.SubPath)})
			}
		}
	}
	return found, nil
}

// locate returns empty strings for a volume whose location only its driver knows.
func locate(volume corev1.PersistentVolumeSpec) (host, root string) {
	switch {
	case volume.NFS != nil:
		return volume.NFS.Server, volume.NFS.Path
	case volume.HostPath != nil:
		return digest.Of(volume.NodeAffinity), volume.HostPath.Path
	case volume.Local != nil:
		return digest.Of(volume.NodeAffinity), volume.Local.Path
	}
	return "", ""
}

// checkOwnDirectories blocks if another node has one of the node's directories. Garage would accept that, and a drain
// of either node would then delete the blocks of both.
func checkOwnDirectories(node observe.Node, all []directory) wait.Wait {
	for _, own := range lists.Filter(all, func(d directory) bool { return d.node == node.Name() }) {
		twin := lists.Find(all, func(d directory) bool {
			return d.node != own.node && d.host == own.host && d.path == own.path
		})
		if twin != nil {
			return neighbours.GateVolumes.Closedf("PVC %s of %s and PVC %s of %s lead to the same directory %s",
				own.pvc, own.node, twin.pvc, twin.node, own.path).On(own.node).With(
				editSpecs(node.GarageNode, "Give each GarageNode its own subPath"),
				wait.Do("If these are host paths on different Nodes, give each PersistentVolume a nodeAffinity"))
		}
	}
	return wait.Wait{}
}
