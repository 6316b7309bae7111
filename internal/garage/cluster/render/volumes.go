package render

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// Volume names, which also prefix the PVC names.
const (
	volumeConfig   = "config"
	volumeMetadata = "metadata"
	volumeData     = "data"
)

// storageVolume matches the names of the metadata and data volumes.
var storageVolume = regexp.MustCompile(`^(metadata|data|data-[0-9]+)$`)

type volumes struct {
	metadata disk
	data     []disk
}

// disk is one volume of a node.
type disk struct {
	name, mount string
	shape       v1beta1.NodeVolumeShape
	claim       string // the name in storage.claimNames, if any
	readOnly    bool
	capacity    int64 // weight for distributing blocks across disks, in bytes; 0 if unused
}

// all returns the metadata disk followed by the data disks.
func (v volumes) all() []disk { return append([]disk{v.metadata}, v.data...) }

// volumesOf parses and validates a node's volumes. Data paths are named by list index, which is immutable.
func volumesOf(node *v1beta1.GarageNode) (volumes, error) {
	storage := node.Spec.Storage
	out := volumes{metadata: disk{
		name: volumeMetadata, mount: dirMetadata, shape: storage.Metadata.NodeVolumeShape, claim: storage.ClaimNames.Metadata,
	}}
	if node.IsGateway() {
		return out, checkDisk(node.Name, out.metadata)
	}
	if storage.Data != nil && len(storage.DataPaths) > 0 {
		return out, refuseNode(node.Name, "spec.storage.data", "cannot be set together with dataPaths")
	}
	if storage.Data != nil {
		out.data = []disk{{
			name: volumeData, mount: dirData, shape: storage.Data.NodeVolumeShape, claim: storage.ClaimNames.Data,
		}}
	}
	for i, path := range storage.DataPaths {
		next := disk{
			name: fmt.Sprintf("%s-%d", volumeData, i), mount: path.Path, shape: path.NodeVolumeShape,
			readOnly: isTrue(path.ReadOnly),
		}
		if !next.readOnly {
			bytes, ok := bytesOf(cmp.Or(path.Capacity, path.Size))
			if !ok {
				return out, refuseNode(node.Name, fmt.Sprintf("spec.storage.dataPaths[%d].capacity", i),
					"must be between 1 byte and 64Pi: Garage uses it to distribute blocks across the node's disks")
			}
			next.capacity = bytes
		}
		out.data = append(out.data, next)
	}
	return out, checkVolumes(node, out)
}

// disksOfGroup returns the data disks of an operator-created node.
func disksOfGroup(data *v1beta2.DataVolumeConfig) []disk {
	if len(data.Paths) == 0 {
		return []disk{{name: volumeData, mount: dirData}}
	}
	var out []disk
	for i, path := range data.Paths {
		bytes, _ := bytesOf(cmp.Or(path.Capacity, path.Volume.Size))
		out = append(out, disk{
			name: fmt.Sprintf("%s-%d", volumeData, i), mount: path.Path, readOnly: isTrue(path.ReadOnly), capacity: bytes,
		})
	}
	return out
}

// PVC describes a PersistentVolumeClaim of a node.
type PVC struct {
	// Name is the name of the PVC.
	Name string
	// Volume is the name of the Pod volume that uses it.
	Volume string
	// Size is the requested size, and Path is the GarageNode field that sets it. Both are unset if Existing is true.
	Size resource.Quantity
	Path string
	// Data reports whether the size counts towards the capacity of the node's role.
	Data bool
	// Existing reports whether the user provided the PVC. The operator never expands or deletes such a PVC.
	Existing bool
}

// IsMetadata reports whether the PVC is the node's metadata volume.
func (p PVC) IsMetadata() bool { return p.Volume == volumeMetadata }

// PVCs returns the desired PVCs of a GarageNode. An external node has none.
func PVCs(node *v1beta1.GarageNode) ([]PVC, error) {
	if node.Spec.Storage == nil {
		return nil, nil
	}
	disks, err := volumesOf(node)
	return claimsOf(node.Name, disks), err
}

func claimsOf(node string, disks volumes) []PVC {
	var out []PVC
	for _, disk := range disks.all() {
		switch {
		case disk.shape.ExistingClaim != "":
			out = append(out, PVC{Name: disk.shape.ExistingClaim, Volume: disk.name, Existing: true})
		case disk.shape.Size != nil:
			out = append(out, PVC{
				Name: cmp.Or(disk.claim, PVCName(disk.name, node)), Volume: disk.name, Size: disk.shape.Size.DeepCopy(),
				Path: sizePath(disk.name), Data: disk.name != volumeMetadata && !disk.readOnly,
			})
		}
	}
	return out
}

// ManagedPVCNames returns the names of the PVCs that the operator manages for the node.
func ManagedPVCNames(node *v1beta1.GarageNode) []string {
	claims, _ := PVCs(node) // the names are valid even if other settings are not
	var out []string
	for _, claim := range claims {
		if !claim.Existing {
			out = append(out, claim.Name)
		}
	}
	return out
}

// DataPathSize returns the smaller of the requested and the provisioned size of the PVC for the data path at the given
// index, or nil if it is unknown.
func DataPathSize(claims []corev1.PersistentVolumeClaim, node string, path int) *resource.Quantity {
	name := PVCName(fmt.Sprintf("%s-%d", volumeData, path), node)
	for i := range claims {
		has, known := claims[i].Status.Capacity[corev1.ResourceStorage]
		if !known || claims[i].Name != name {
			continue
		}
		// provisioners may round up
		if requested := claims[i].Spec.Resources.Requests[corev1.ResourceStorage]; requested.Cmp(has) < 0 {
			return &requested
		}
		return &has
	}
	return nil
}

// PVCName returns the name of the PVC that a node's StatefulSet creates for a volume.
func PVCName(volume, node string) string { return volume + "-" + PodName(node) }

// MetadataPVCName returns the name of the PVC that a node's StatefulSet creates for its metadata.
func MetadataPVCName(node string) string { return PVCName(volumeMetadata, node) }

// templates returns a template for each managed PVC, named after its volume.
func templates(cluster, node string, disks volumes) []corev1.PersistentVolumeClaim {
	var out []corev1.PersistentVolumeClaim
	for _, disk := range disks.all() {
		if disk.shape.Size == nil || disk.shape.ExistingClaim != "" {
			continue
		}
		modes := disk.shape.AccessModes
		if len(modes) == 0 {
			modes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
		}
		out = append(out, corev1.PersistentVolumeClaim{
			ObjectMeta: metav1.ObjectMeta{
				Name: disk.name,
				// Omit app.kubernetes.io/instance: Argo CD would treat an ownerless PVC with that label as a leftover
				// of the Application of that name.
				Labels:      podspec.Overlay(disk.shape.Labels, selectNode(cluster, node)),
				Annotations: podspec.Overlay(disk.shape.Annotations, nil),
			},
			Spec: corev1.PersistentVolumeClaimSpec{
				AccessModes:      modes,
				StorageClassName: disk.shape.StorageClassName,
				Selector:         disk.shape.Selector.DeepCopy(),
				DataSourceRef:    dataSource(disk.shape.DataSourceRef),
				Resources: corev1.VolumeResourceRequirements{
					Requests: corev1.ResourceList{corev1.ResourceStorage: disk.shape.Size.DeepCopy()},
				},
			},
		})
		if class := disk.shape.VolumeAttributesClassName; class != "" {
			out[len(out)-1].Spec.VolumeAttributesClassName = &class
		}
	}
	return out
}

// mounts returns the Pod's volumes and mounts. The StatefulSet controller adds the volumes for claim templates.
// Read-only data paths are mounted writable, because Garage writes a marker file there and moves blocks off them.
func mounts(configMap string, disks volumes) ([]corev1.Volume, []corev1.VolumeMount) {
	out := []corev1.Volume{{Name: volumeConfig, VolumeSource: corev1.VolumeSource{ConfigMap: &corev1.ConfigMapVolumeSource{
		LocalObjectReference: corev1.LocalObjectReference{Name: configMap},
	}}}}
	at := []corev1.VolumeMount{{Name: volumeConfig, MountPath: dirConfig, ReadOnly: true}}
	for _, disk := range disks.all() {
		at = append(at, corev1.VolumeMount{Name: disk.name, MountPath: disk.mount})
		switch claim := cmp.Or(disk.shape.ExistingClaim, disk.claim); {
		case claim != "":
			out = append(out, pvcVolume(disk.name, claim))
		case disk.shape.Type == v1beta2.VolumeTypeEmptyDir:
			out = append(out, corev1.Volume{
				Name: disk.name, VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}},
			})
		}
	}
	return out, at
}

// sizePath returns the path of the GarageNode field that sets a volume's size.
func sizePath(volume string) string {
	var number int
	if _, err := fmt.Sscanf(volume, volumeData+"-%d", &number); err == nil {
		return "spec.storage.dataPaths[" + strconv.Itoa(number) + "].size"
	}
	return "spec.storage." + volume + ".size"
}

// EphemeralMetadata reports whether the node ID and the metadata are lost with the Pod.
func EphemeralMetadata(spec corev1.PodSpec) bool { return Ephemeral(spec) == volumeMetadata }

// Ephemeral returns the name of the first metadata or data volume that is an emptyDir, or "" if there is none.
func Ephemeral(spec corev1.PodSpec) string {
	for _, volume := range spec.Volumes {
		if storageVolume.MatchString(volume.Name) && volume.EmptyDir != nil {
			return volume.Name
		}
	}
	return ""
}

func pvcVolume(name, claim string) corev1.Volume {
	source := &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim}
	return corev1.Volume{Name: name, VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: source}}
}
