package render

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// Volume names, which also prefix the PVC names.
const (
	volumeConfig   = "config"
	volumeMetadata = "metadata"
	volumeData     = "data"
)

// numberedDataVolume returns the volume name of the data path with the given index.
func numberedDataVolume(index int) string { return fmt.Sprintf("%s-%d", volumeData, index) }

// storageVolume matches the names of the metadata and data volumes.
var storageVolume = regexp.MustCompile(`^(metadata|data|data-[0-9]+)$`)

// additionalVolume matches the names of the volumes that a node may have gained after its first start.
var additionalVolume = regexp.MustCompile(`^data-[1-9][0-9]*$`)

type volumes struct {
	metadata disk
	data     []disk
}

// disk is one volume of a node.
type disk struct {
	name, mount string
	shape       v1beta1.NodeVolumeShape
	field       string // the path of the GarageNode field that declares it
	claim       string // the name in storage.claimNames, if any
	readOnly    bool
	capacity    int64 // weight for distributing blocks across disks, in bytes; 0 if unused
}

// all returns the metadata disk followed by the data disks.
func (v volumes) all() []disk { return append([]disk{v.metadata}, v.data...) }

// mountOf returns the mount of a disk. The disks on one PVC share the Pod volume of the first, because the kubelet
// never starts a Pod that has two volumes for one PVC.
func (v volumes) mountOf(d disk) corev1.VolumeMount {
	mount := corev1.VolumeMount{Name: d.name, MountPath: d.mount, SubPath: d.shape.SubPath}
	if claim := d.shape.ExistingClaim; claim != "" {
		mount.Name = lists.FirstOrZero(v.all(), func(other disk) bool { return other.shape.ExistingClaim == claim }).name
	}
	return mount
}

// without omits the named data volumes. The first stays writable if no other is.
func (v volumes) without(names []string) volumes {
	v.data = lists.Filter(v.data, func(d disk) bool { return !slices.Contains(names, d.name) })
	if len(v.data) > 0 && lists.All(v.data, func(d disk) bool { return d.readOnly }) {
		v.data[0].readOnly = false
		v.data[0].capacity = minCapacity
	}
	return v
}

// volumesOf parses and validates a node's volumes. Data paths are named by list index, which is immutable. A first
// path at the directory of a single volume has that volume's name, so that a node keeps it when it gains a disk.
func volumesOf(node *v1beta1.GarageNode) (volumes, error) {
	storage := node.Spec.Storage
	out := volumes{metadata: disk{
		name:  volumeMetadata,
		mount: dirMetadata,
		shape: storage.Metadata.NodeVolumeShape,
		claim: storage.ClaimNames.Metadata,
		field: "spec.storage.metadata",
	}}
	if node.IsGateway() {
		return out, checkDisk(node.Name, out.metadata)
	}

	if storage.Data != nil && len(storage.DataPaths) > 0 {
		return out, refuseNode(node.Name, "spec.storage.data", "cannot be set together with dataPaths")
	}
	if storage.Data != nil {
		out.data = []disk{{
			name:  volumeData,
			mount: dirData,
			shape: storage.Data.NodeVolumeShape,
			claim: storage.ClaimNames.Data,
			field: "spec.storage.data",
		}}
	}

	for i, path := range storage.DataPaths {
		next := disk{
			name:     numberedDataVolume(i),
			mount:    path.Path,
			shape:    path.NodeVolumeShape,
			readOnly: isTrue(path.ReadOnly),
			field:    fmt.Sprintf("spec.storage.dataPaths[%d]", i),
		}
		if i == 0 && extendsSingleVolume(node) {
			next.name = volumeData
			next.claim = storage.ClaimNames.Data
		}

		if !next.readOnly {
			bytes, ok := bytesOf(cmp.Or(path.Capacity, path.Size))
			if !ok {
				return out, refuseNode(node.Name, next.field+".capacity",
					"must be between 1 byte and 64Pi: Garage uses it to distribute blocks across the node's disks")
			}
			next.capacity = bytes
		}
		out.data = append(out.data, next)
	}
	return out, checkVolumes(node, out)
}

// extendsSingleVolume reports whether the node's first data path uses the volume name of a single data volume.
func extendsSingleVolume(node *v1beta1.GarageNode) bool {
	paths := deref(node.Spec.Storage).DataPaths
	return len(paths) > 0 && paths[0].Path == dirData && node.Annotations[v1beta2.AnnotationNumberedVolumes] == ""
}

// KeepNumberedVolumes annotates a node whose Pod or PVCs show that /data/data is on the volume data-0, as in
// garage-operator. It reports whether it changed the node. pod may be nil.
func KeepNumberedVolumes(node *v1beta1.GarageNode, pod *corev1.Pod, pvcs []corev1.PersistentVolumeClaim) bool {
	first := numberedDataVolume(0)
	has := func(volume string) bool {
		return podspec.Volume(deref(pod).Spec, volume).Name != "" ||
			slices.ContainsFunc(pvcs, func(pvc corev1.PersistentVolumeClaim) bool {
				return pvc.Name == PVCName(volume, node.Name)
			})
	}
	if !extendsSingleVolume(node) || !has(first) || has(volumeData) {
		return false
	}

	metav1.SetMetaDataAnnotation(&node.ObjectMeta, v1beta2.AnnotationNumberedVolumes, "true")
	return true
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
			name:     numberedDataVolume(i),
			mount:    path.Path,
			readOnly: isTrue(path.ReadOnly),
			capacity: bytes,
		})
	}
	return out
}

// PVC describes a PersistentVolumeClaim of a node.
type PVC struct {
	// Name is the name of the PVC.
	Name string
	// Volume names the disk, and its Pod volume unless an earlier disk has the same PVC. Mount is its directory.
	Volume, Mount string
	// SubPath is the directory of the PVC that is mounted, or "" for its root.
	SubPath string
	// Size is the requested size. It is unset if Existing is true.
	Size resource.Quantity
	// Data reports whether the size counts towards the capacity of the node's role.
	Data bool
	// ReadOnly reports whether Garage writes no new blocks to it.
	ReadOnly bool
	// Existing reports whether the user provided the PVC. The operator never expands or deletes such a PVC.
	Existing bool
}

// Location identifies the disk among all PVCs and their directories.
func (p PVC) Location() string {
	if p.SubPath == "" {
		return p.Name
	}
	return p.Name + "/" + p.SubPath
}

// IsMetadata reports whether the PVC is the node's metadata volume.
func (p PVC) IsMetadata() bool { return p.Volume == volumeMetadata }

// IsAdditional reports whether the PVC is a data volume other than the first.
func (p PVC) IsAdditional() bool { return additionalVolume.MatchString(p.Volume) }

// PVCs returns the desired PVCs of a GarageNode, once for each disk. An external node has none.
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
		pvc := PVC{Volume: disk.name, Mount: disk.mount, ReadOnly: disk.readOnly, Existing: disk.shape.ExistingClaim != ""}
		pvc.Name = cmp.Or(disk.shape.ExistingClaim, disk.claim, PVCName(disk.name, node))
		pvc.SubPath = disk.shape.SubPath
		if !pvc.Existing {
			if disk.shape.Size == nil {
				continue // an EmptyDir has no PVC
			}
			pvc.Size = disk.shape.Size.DeepCopy()
			pvc.Data = !pvc.IsMetadata() && !disk.readOnly
		}
		out = append(out, pvc)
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
				Name:        disk.name,
				Labels:      podspec.Overlay(podspec.Overlay(PVCLabels(), disk.shape.Labels), selectNode(cluster, node)),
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
	volumeMounts := []corev1.VolumeMount{{Name: volumeConfig, MountPath: dirConfig, ReadOnly: true}}
	for _, disk := range disks.all() {
		mount := disks.mountOf(disk)
		volumeMounts = append(volumeMounts, mount)
		claim := cmp.Or(disk.shape.ExistingClaim, disk.claim)
		switch {
		case mount.Name != disk.name: // an earlier disk has added the volume
		case claim != "":
			out = append(out, pvcVolume(disk.name, claim))
		case disk.shape.Type == v1beta2.VolumeTypeEmptyDir:
			out = append(out, corev1.Volume{
				Name:         disk.name,
				VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}},
			})
		}
	}
	return out, volumeMounts
}

// EphemeralMetadata reports whether the node ID and the metadata are lost with the Pod.
func EphemeralMetadata(spec corev1.PodSpec) bool { return EphemeralVolume(spec) == volumeMetadata }

// EphemeralVolume returns the name of the first metadata or data volume that is an emptyDir, or "" if there is none.
func EphemeralVolume(spec corev1.PodSpec) string {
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
