package render

import (
	"cmp"
	"encoding/json"
	"math"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/natsconf"
)

// Limits as percentages of a server's resources. The remaining memory is for connections and the Go runtime, and the
// remaining disk for filesystem and index overhead. Ephemeral storage gets a larger margin: exceeding it evicts the Pod
// with its data, and all replicas fill at the same rate.
const (
	percentMemoryStore    = 75
	percentFileStore      = 95
	percentEphemeralStore = 75
	percentGoMemory       = 90
)

// A file system takes a larger share of a small volume: ext4 keeps about 120 MiB of 2 GiB, and a sixth of 64 MiB. The
// file store therefore leaves smallVolumeMargin bytes, but no more than percentMaxMargin of the volume.
const (
	smallVolumeMargin = 256 << 20
	percentMaxMargin  = 25
)

// limits are the bytes that a server may use; zero leaves nats-server's default.
type limits struct {
	memory   int64 // JetStream's memory store
	file     int64 // JetStream's file store
	goMemory int64 // GOMEMLIMIT
}

// limitsOf derives limits from the server's resources and applies the overrides in the spec.
func limitsOf(spec v1beta1.NatsClusterSpec) (limits, error) {
	limit, err := bytesOf(spec.Resources.Limits[corev1.ResourceMemory], "spec.resources.limits.memory")
	if err != nil {
		return limits{}, err
	}

	out := limits{goMemory: percent(limit, percentGoMemory)}
	if spec.JetStream == nil {
		return out, nil
	}

	out.memory = percent(limit, percentMemoryStore)
	if template := spec.JetStream.VolumeClaimTemplate; template != nil {
		request, err := bytesOf(template.Spec.Resources.Requests[corev1.ResourceStorage], pathStorage)
		if err != nil {
			return limits{}, err
		}
		out.file = DefaultFileLimit(request)
	}

	scratch, err := ephemeralLimit(spec)
	if err != nil {
		return limits{}, err
	}
	if scratch > 0 {
		out.file = percent(scratch, percentEphemeralStore)
	}

	own := spec.JetStream.Limits
	out.memory, err = override(own.MaxMemoryStore, out.memory, pathMaxMemory)
	if err != nil {
		return limits{}, err
	}

	// The file store may exceed the PVC request, because the volume can be larger or expanded later. The memory limit
	// is enforced by the OOM killer.
	if limit > 0 && out.memory > limit {
		return limits{}, refuse(pathMaxMemory, "is more than resources.limits.memory: "+
			"the server would be killed before the store is full; lower it, or raise the limit")
	}

	out.file, err = override(own.MaxFileStore, out.file, pathMaxFile)
	return out, err
}

// whileExpanding keeps the derived file limit from rising before the PVCs have grown. It does not lower the current
// limit, which would restart the servers.
func (l limits) whileExpanding(in Input) limits {
	if in.Expanding == 0 || in.Cluster.Spec.JetStream.Limits.MaxFileStore != nil {
		return l
	}
	ceiling := DefaultFileLimit(in.Expanding)
	if status := in.Cluster.Status.JetStream; status != nil && status.Limits.MaxFileStore != nil {
		ceiling = status.Limits.MaxFileStore.Value()
	}
	l.file = min(l.file, ceiling)
	return l
}

// claimSizes returns the size of the server's volume, if it is larger than the spec requests.
func (p plan) claimSizes(server string) apply.ClaimSizes {
	for _, volume := range p.grown {
		if volume.Server == server {
			return apply.ClaimSizes{volumeData: *volume.Size}
		}
	}
	return nil
}

// limitsOfServer returns the limits of one server, whose derived file limit follows its own volume.
func (p plan) limitsOfServer(server string) limits {
	own := p.limits
	size, isGrown := p.claimSizes(server)[volumeData]
	if !isGrown || p.cluster.Spec.JetStream.Limits.MaxFileStore != nil {
		return own
	}

	present := cmp.Or(p.regrowing[server], size.Value())
	own.file = max(own.file, DefaultFileLimit(present))
	return own
}

// DefaultFileLimit returns the default max_file_store for a PVC. Both are in bytes.
func DefaultFileLimit(size int64) int64 {
	margin := min(smallVolumeMargin, percent(size, percentMaxMargin))
	return min(percent(size, percentFileStore), size-margin)
}

// FileLimitOf returns max_file_store in a server's ConfigMap, or 0 if it has none. configMap may be nil.
func FileLimitOf(configMap *corev1.ConfigMap) int64 {
	var parsed struct {
		JetStream jetStreamConfig `json:"jetstream"`
	}
	if configMap == nil || json.Unmarshal(natsconf.JSON(configMap.Data[ConfigKey]), &parsed) != nil {
		return 0
	}
	return parsed.JetStream.MaxFileStore
}

// lowestLimits returns the limits of the server with the smallest volume.
func (p plan) lowestLimits() limits {
	lowest := p.limitsOfServer(ServerName(p.cluster.Name, 0))
	for ordinal := range Size(p.cluster) {
		lowest.file = min(lowest.file, p.limitsOfServer(ServerName(p.cluster.Name, ordinal)).file)
	}
	return lowest
}

// ephemeralLimit returns the bytes that a server without a PVC can store before eviction. It returns zero with a PVC or
// without a limit.
func ephemeralLimit(spec v1beta1.NatsClusterSpec) (int64, error) {
	if spec.JetStream.VolumeClaimTemplate != nil {
		return 0, nil
	}

	containerLimit, err := bytesOf(spec.Resources.Limits[corev1.ResourceEphemeralStorage],
		"spec.resources.limits.ephemeral-storage")
	if err != nil {
		return 0, err
	}

	size := sizeLimit(spec.PodTemplate.Spec)
	if size == nil || size.IsZero() {
		return containerLimit, nil
	}

	volumeLimit, err := bytesOf(*size, pathPodSpec+".volumes[data].emptyDir.sizeLimit")
	if err != nil {
		return 0, err
	}
	if containerLimit == 0 {
		return volumeLimit, nil
	}
	return min(containerLimit, volumeLimit), nil
}

// partialPod decodes a partial Pod spec. It returns an empty one for an invalid spec, which mergePod reports.
func partialPod(patch *runtime.RawExtension) corev1.PodSpec {
	raw, _, err := patchOf(patch)
	if err != nil {
		return corev1.PodSpec{}
	}

	var pod corev1.PodSpec
	if err := json.Unmarshal(raw, &pod); err != nil {
		return corev1.PodSpec{}
	}
	return pod
}

// sizeLimit returns the data volume's size in a partial Pod spec, or nil.
func sizeLimit(patch *runtime.RawExtension) *resource.Quantity {
	for _, volume := range partialPod(patch).Volumes {
		if volume.Name == volumeData && volume.EmptyDir != nil {
			return volume.EmptyDir.SizeLimit
		}
		if volume.Name == volumeData && volume.Ephemeral != nil && volume.Ephemeral.VolumeClaimTemplate != nil {
			return volume.Ephemeral.VolumeClaimTemplate.Spec.Resources.Requests.Storage()
		}
	}
	return nil
}

const (
	pathStorage   = "spec.jetstream.volumeClaimTemplate.spec.resources.requests.storage"
	pathMaxMemory = "spec.jetstream.limits.maxMemoryStore"
	pathMaxFile   = "spec.jetstream.limits.maxFileStore"
)

// override returns own in bytes if it is set, and derived otherwise.
func override(own *resource.Quantity, derived int64, path string) (int64, error) {
	if own == nil {
		return derived, nil
	}
	return bytesOf(*own, path)
}

// bytesOf converts a quantity to bytes, rounding up. It rejects negative and overflowing values.
func bytesOf(quantity resource.Quantity, path string) (int64, error) {
	switch {
	case quantity.Sign() < 0:
		return 0, refuse(path, "must not be negative")
	case quantity.CmpInt64(math.MaxInt64) >= 0: // the parser clamps larger values to MaxInt64
		return 0, refuse(path, "is too large: must be less than 8Ei")
	}
	return quantity.Value(), nil
}

// percent returns share percent of n, rounded down, without overflow.
func percent(n, share int64) int64 { return n/100*share + n%100*share/100 }

// effective returns the limits for status.jetstream.limits.
func (l limits) effective() v1beta1.JetStreamEffectiveLimits {
	var out v1beta1.JetStreamEffectiveLimits
	if l.memory > 0 {
		out.MaxMemoryStore = resource.NewQuantity(l.memory, resource.BinarySI)
	}
	if l.file > 0 {
		out.MaxFileStore = resource.NewQuantity(l.file, resource.BinarySI)
	}
	return out
}

func (l limits) goMemoryLimit() []corev1.EnvVar {
	if l.goMemory == 0 {
		return nil
	}
	return []corev1.EnvVar{{Name: "GOMEMLIMIT", Value: strconv.FormatInt(l.goMemory, 10)}}
}
