package rollout

import (
	"cmp"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// checkLimits blocks if a limit in the spec does not fit the node's memory or current usage.
func checkLimits(snap observe.Snapshot, node observe.Node) wait.Wait {
	spec := snap.Cluster.Spec
	database := ptr.Deref(spec.Database, v1beta2.DatabaseSpec{})
	var buffers resource.Quantity
	buffers.Add(ptr.Deref(spec.Blocks.RAMBufferMax, resource.Quantity{}))
	buffers.Add(ptr.Deref(database.FjallBlockCacheSize, resource.Quantity{}))

	limit := nextMemoryLimit(snap.Cluster, node)
	if !limit.IsZero() && buffers.Cmp(*limit) >= 0 {
		return GateLimits.Closedf("blocks.ramBufferMax and database.fjallBlockCacheSize total %s, "+
			"but the memory limit of %s is %s", &buffers, node.Name(), limit).
			With(wait.EditSpec("Lower them or raise resources.limits.memory"))
	}

	size := database.LMDBMapSize
	used := observe.MetadataUsage(node)
	// The usage includes snapshots, so it can exceed a size that fits. A Pod with the same configuration proves that.
	isProven := node.Pod != nil && snap.HasDesiredConfig(node)
	if size != nil && size.Value() <= used && !isProven {
		return GateLimits.Closedf("database.lmdbMapSize is %s, but the metadata volume of %s already uses that much",
			size, node.Name()).With(wait.EditSpec("Raise or unset database.lmdbMapSize"))
	}
	return wait.Wait{}
}

// nextMemoryLimit returns the memory limit of the node's next Pod, or zero if there is none. A limit that the current
// Pod has but the operator did not request comes from a LimitRange or a webhook, and will apply again.
func nextMemoryLimit(cluster *v1beta2.GarageCluster, node observe.Node) *resource.Quantity {
	inherited := render.InheritedTemplate(cluster, node.GarageNode)
	desired := cmp.Or(node.GarageNode.Spec.Resources, inherited.Resources, &corev1.ResourceRequirements{})
	pinned := ptr.Deref(cluster.Status.PodDefaults, v1beta2.PodDefaults{})
	defaults := podspec.Runtime{Resources: pinned.Resources.Requirements()}
	limits := defaults.Fill(*desired).Limits
	limit := limits.Memory()
	if limit.IsZero() && node.Workload != nil && memoryLimit(node.Workload.RequestedPodSpec()).IsZero() {
		return memoryLimit(node.Pod.Spec)
	}
	return limit
}

func memoryLimit(pod corev1.PodSpec) *resource.Quantity {
	limits := podspec.Container(pod.Containers, render.ContainerGarage).Resources.Limits
	return limits.Memory()
}
