package storage

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/pvcs"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// Grown returns the planned servers whose volume is larger than the spec requests, as after a volume autoscaler has
// expanded it.
//
// The status remembers each size, so that a server whose volume is lost gets one as large. A server that is new gets
// the largest size, because it may receive the streams of any other. Nothing is listed if the spec sets a limit that
// its own size can hold, because the data then needs no more.
func Grown(cluster *v1beta1.NatsCluster, servers observe.Servers) (grown []v1beta1.GrownVolume) {
	requested := requestedSize(cluster)
	if requested.IsZero() {
		return nil
	}
	if limit := cluster.Spec.JetStream.Limits.MaxFileStore; limit != nil && limit.Cmp(requested) < 0 {
		return nil
	}

	recorded := ptr.Deref(cluster.Status.JetStream, v1beta1.JetStreamStatus{}).GrownVolumes
	sizes := map[string]resource.Quantity{}
	var largest resource.Quantity
	for _, server := range servers {
		if !isShrinking(server, requested) {
			sizes[server.Name] = larger(pvcs.Size(server.PVC), sizeOf(recorded, server.Name))
			largest = larger(largest, sizes[server.Name])
		}
	}

	// The default limit follows a larger spec only once all volumes have grown. No limit may fall until then.
	isExpanding := SmallestUndersized(cluster, servers) > 0
	for ordinal := range render.Size(cluster) {
		name := render.ServerName(cluster.Name, ordinal)
		size := sizes[name]
		if server := servers.Get(name); server.StatefulSet == nil && server.PVC == nil {
			size = larger(largest, sizeOf(recorded, name))
		}

		before := sizeOf(recorded, name)
		isStillNeeded := isExpanding && !before.IsZero() && !size.IsZero()
		if size.Cmp(requested) > 0 || isStillNeeded {
			grown = append(grown, v1beta1.GrownVolume{Server: name, Size: &size})
		}
	}
	return grown
}

// Regrowing returns render.Input.Regrowing. A StatefulSet recreates a deleted PVC at its original size, and the file
// limit must not exceed that volume until it has been expanded again.
//
// A server cannot recover streams that exceed its limit. It therefore keeps the higher one if it may store more.
func Regrowing(snap observe.Snapshot) map[string]int64 {
	sizes := map[string]int64{}
	for _, volume := range Grown(snap.Cluster, snap.Known()) {
		server := snap.Known().Get(volume.Server)
		present := pvcs.Size(server.PVC)
		if present.IsZero() || present.Cmp(*volume.Size) >= 0 {
			continue
		}

		limit := render.DefaultFileLimit(present.Value())
		file := snap.Settled.Servers[server.Name].File
		fits := snap.Reports(server.Name) && max(file.Used, file.Reserved, file.Accounts) <= limit
		configured := render.FileLimitOf(server.ConfigMap)
		isLowered := !snap.Reports(server.Name) && configured > 0 && configured <= limit
		if fits || isLowered || snap.HasNewVolume(server) {
			sizes[server.Name] = present.Value()
		}
	}
	return sizes
}

// isShrinking reports whether the spec requests less than it did when the server was created. The user then wants a
// smaller volume, whatever the current one has grown to.
func isShrinking(server observe.Server, requested resource.Quantity) bool {
	var original corev1.PersistentVolumeClaim
	if server.StatefulSet != nil && len(server.StatefulSet.Spec.VolumeClaimTemplates) > 0 {
		original = apply.RequestedClaims(server.StatefulSet)[0]
	} else if server.PVCTerminating() || (server.PVC != nil && server.PVC.Annotations[apply.AnnotationRequested] != "") {
		original = apply.RequestedClaim(*server.PVC) // as in the last step of a replacement
	}
	return original.Spec.Resources.Requests.Storage().Cmp(requested) > 0
}

// sizeOf returns the size of the server's volume, or zero if it is not listed.
func sizeOf(grown []v1beta1.GrownVolume, server string) resource.Quantity {
	for _, volume := range grown {
		if volume.Server == server {
			return *volume.Size
		}
	}
	return resource.Quantity{}
}

func larger(a, b resource.Quantity) resource.Quantity {
	if b.Cmp(a) > 0 {
		return b
	}
	return a
}
