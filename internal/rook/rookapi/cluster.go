// Package rookapi reads and edits Rook's Kubernetes objects: the CephCluster and the Deployments of its OSDs. It
// declares only the fields that a replacement depends on, and does no I/O.
package rookapi

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/rook/disks"
)

// FenceTaint is the key of the PreferNoSchedule taint that keeps Rook from provisioning a Kubernetes node. Rook skips
// a node with any taint that its OSDs do not tolerate. The value is the namespace of the CephCluster.
const FenceTaint = "osd.rook.io/replace-wait"

// ClusterKind identifies the CephCluster kind.
var ClusterKind = schema.GroupVersionKind{Group: "ceph.rook.io", Version: "v1", Kind: "CephCluster"}

// A Cluster is a CephCluster, decoded with encoding/json.
type Cluster struct {
	Spec struct {
		External                       struct{ Enable bool }
		RemoveOSDsIfOutAndSafeToRemove bool
		CleanupPolicy                  struct{ WipeDevicesFromOtherClusters bool }
		HealthCheck                    struct {
			DaemonHealth struct{ OSD struct{ Disabled bool } }
		}
		Placement map[string]struct{ Tolerations []corev1.Toleration }
		// Labels and Annotations are keyed by component, such as all or osd.
		Labels, Annotations map[string]map[string]string
		Storage             storage
	}
	Status struct{ Conditions []metav1.Condition }
}

type storage struct {
	selection
	UseAllNodes bool
	Nodes       []struct {
		selection
		Name string
	}
	Migration struct{ Confirmation string }
	Store     struct{ UpdateStore string }
}

type selection struct {
	UseAllDevices                  *bool
	DeviceFilter, DevicePathFilter string
	Config                         map[string]string
	Devices                        []struct {
		Name, FullPath string
		Config         map[string]string
	}
}

// PodMetadata returns the labels and annotations that the user has declared for the OSDs and their prepare Jobs.
func (c *Cluster) PodMetadata() (metadata podspec.Metadata) {
	for _, component := range []string{"all", "osd", "prepareosd"} {
		metadata.Labels = podspec.Overlay(metadata.Labels, c.Spec.Labels[component])
		metadata.Annotations = podspec.Overlay(metadata.Annotations, c.Spec.Annotations[component])
	}
	delete(metadata.Labels, "app") // Rook ignores it, and selects its own Pods by it
	return metadata
}

// earlySteps are the progress messages at the start of a reconcile, before Rook reads the OSDs' labels and the nodes.
// The managers' step also precedes that, but is left out: if Rook fails to write the next message, the managers'
// message stays while Rook already works on the OSDs.
var earlySteps = []string{"Detecting Ceph version", "Configuring the Ceph cluster", "Configuring Ceph Mons"}

// IsCaughtUp reports whether Rook will read the OSDs' labels and the nodes' taints before it next changes an OSD. That
// holds while it is idle, and early in a reconcile. A Rook that retries a failing reconcile is almost never idle.
func (c *Cluster) IsCaughtUp() bool {
	progressing := meta.FindStatusCondition(c.Status.Conditions, "Progressing")
	return progressing == nil || progressing.Status != metav1.ConditionTrue ||
		slices.Contains(earlySteps, progressing.Message)
}

// Hazard returns the setting that makes the replacement of an OSD with the layout unsafe and how to correct it, or ""
// if there is none.
func (c *Cluster) Hazard(layout disks.Layout) string {
	if hazard := c.commonHazard(layout); hazard != "" {
		return hazard
	}

	storage := c.Spec.Storage
	tolerations := slices.Concat(c.Spec.Placement["all"].Tolerations, c.Spec.Placement["osd"].Tolerations)
	switch {
	case storage.Migration.Confirmation != "" || storage.Store.UpdateStore != "":
		return "An OSD migration could delete the Deployment. After the migration, remove " +
			"spec.storage.migration.confirmation and spec.storage.store.updateStore."
	case slices.ContainsFunc(tolerations, toleratesFence):
		return "The OSDs tolerate the taint " + FenceTaint + ", so Rook could use the new disk for a new OSD. " +
			"Limit the tolerations in spec.placement.all and spec.placement.osd to NoSchedule and NoExecute."
	}
	return ""
}

// NativeHazard is like Hazard, for a Rook that replaces the OSD itself.
func (c *Cluster) NativeHazard(layout disks.Layout) string {
	if c.Spec.HealthCheck.DaemonHealth.OSD.Disabled {
		return "Rook replaces OSDs in its OSD health check. Set spec.healthCheck.daemonHealth.osd.disabled to false."
	}
	return c.commonHazard(layout)
}

func (c *Cluster) commonHazard(layout disks.Layout) string {
	switch {
	case c.Spec.External.Enable:
		return "The CephCluster is external. Replace the OSD with the tool that manages that cluster."
	case c.Spec.RemoveOSDsIfOutAndSafeToRemove:
		return "Rook would delete the drained OSD's Deployment. Set spec.removeOSDsIfOutAndSafeToRemove to false."
	case c.Spec.CleanupPolicy.WipeDevicesFromOtherClusters && layout.HasDB():
		return "Rook could take the OSD's DB volume for foreign data once the old disk is gone, and wipe disks. " +
			"Set spec.cleanupPolicy.wipeDevicesFromOtherClusters to false."
	}
	return ""
}

func toleratesFence(t corev1.Toleration) bool {
	matchesEffect := t.Effect == "" || t.Effect == corev1.TaintEffectPreferNoSchedule
	matchesKey := t.Key == "" || t.Key == FenceTaint
	return matchesEffect && matchesKey
}

// Selector returns the device selection for a Kubernetes node that is known by any of the names, of which the last is
// Rook's. A node's own settings override the cluster-wide ones.
// A node that is not part of the cluster selects nothing.
func (c *Cluster) Selector(names ...string) disks.Selector {
	all := c.Spec.Storage
	if all.UseAllNodes {
		return resolve(selection{}, all.selection, storageField)
	}

	for _, node := range all.Nodes {
		if slices.Contains(names, node.Name) {
			return resolve(node.selection, all.selection, nodeField(node.Name))
		}
	}
	return disks.Selector{Field: nodeField(names[len(names)-1]) + ".devices"}
}

const storageField = "spec.storage"

func nodeField(name string) string { return storageField + ".nodes[name=" + name + "]" }

// selectingField returns the path of the setting that selects the node's disks. own is the path of the node's settings.
func selectingField(node, cluster selection, own string) string {
	switch {
	case len(node.Devices) > 0:
		return own + ".devices"
	case len(cluster.Devices) > 0:
		return storageField + ".devices"
	case node.DeviceFilter != "":
		return own + ".deviceFilter"
	case cluster.DeviceFilter != "":
		return storageField + ".deviceFilter"
	case node.DevicePathFilter != "":
		return own + ".devicePathFilter"
	case cluster.DevicePathFilter != "":
		return storageField + ".devicePathFilter"
	}
	return own + ".devices"
}

func isSplit(osdsPerDevice string) bool {
	return !slices.Contains([]string{"", "0", "1"}, osdsPerDevice)
}

// resolve merges a node's settings with the cluster-wide ones. own is the path of the node's settings.
func resolve(node, cluster selection, own string) disks.Selector {
	setting := func(key string) string { return cmp.Or(node.Config[key], cluster.Config[key]) }
	selector := disks.Selector{
		NameFilter:      cmp.Or(node.DeviceFilter, cluster.DeviceFilter),
		PathFilter:      cmp.Or(node.DevicePathFilter, cluster.DevicePathFilter),
		All:             ptr.Deref(node.UseAllDevices, ptr.Deref(cluster.UseAllDevices, false)),
		MetadataDevices: []string{setting("metadataDevice")},
		Split:           isSplit(setting("osdsPerDevice")),
		Field:           selectingField(node, cluster, own),
	}

	if len(node.Devices) == 0 {
		node.Devices = cluster.Devices
	}

	for _, device := range node.Devices {
		selector.Devices = append(selector.Devices, disks.Device{
			Reference: cmp.Or(device.FullPath, device.Name),
			Class:     device.Config["deviceClass"],
			Split:     isSplit(cmp.Or(device.Config["osdsPerDevice"], setting("osdsPerDevice"))),
		})
		selector.MetadataDevices = append(selector.MetadataDevices, device.Config["metadataDevice"])
	}
	return selector
}
