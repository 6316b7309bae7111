package v1beta1

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
)

// NodeStorage configures the volumes of a node.
// +kubebuilder:validation:XValidation:rule="has(self.data) != has(self.dataPaths)",message="exactly one of data and dataPaths must be set"
// +kubebuilder:validation:XValidation:rule="has(self.data) == has(oldSelf.data)",message="a node cannot switch between data and dataPaths; create a new GarageNode and drain this one"
type NodeStorage struct {
	// metadata is the volume for the node's key and metadata database. Immutable, except that size can increase.
	// +required
	Metadata NodeVolume `json:"metadata,omitzero"`
	// data is the single volume for data blocks. Immutable, except that size can increase.
	// +optional
	Data *NodeVolume `json:"data,omitempty"`
	// dataPaths stores data blocks on several volumes, as an alternative to data. Entries cannot be added, removed or
	// reordered. capacity and readOnly are mutable, and size can increase.
	// +optional
	// +listType=map
	// +listMapKey=path
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:XValidation:rule="self.exists(p, !has(p.readOnly) || !p.readOnly)",message="at least one path must not be readOnly"
	// +kubebuilder:validation:XValidation:rule="self.all(p, self.all(q, p.path == q.path || !q.path.startsWith(p.path + '/')))",message="paths must not be nested inside each other"
	// +kubebuilder:validation:XValidation:rule="[self.map(p, p.path)] == [oldSelf.map(p, p.path)]",message="dataPaths cannot be added, changed, reordered or removed; mark a path readOnly, or create a new GarageNode and drain this one"
	DataPaths []NodeDataPath `json:"dataPaths,omitempty"`

	// metadataFsync flushes metadata to disk before a write is acknowledged. Defaults to the GarageCluster setting.
	// Changing it restarts the node.
	// +optional
	MetadataFsync *bool `json:"metadataFsync,omitempty"`
	// dataFsync flushes data blocks to disk before a write is acknowledged. Defaults to the GarageCluster setting.
	// Changing it restarts the node.
	// +optional
	DataFsync *bool `json:"dataFsync,omitempty"`
	// metadataAutoSnapshotInterval is the time between metadata snapshots, such as 6h or "1d 12h". The minimum is 10m.
	// Defaults to the GarageCluster setting. Changing it restarts the node.
	// +optional
	// +kubebuilder:validation:MinLength=2
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^(\d+(\.\d+)?\s*(ns|us|ms|s|m|h|d|w|M|y)\s*)+$`
	MetadataAutoSnapshotInterval string `json:"metadataAutoSnapshotInterval,omitempty"`
	// metadataSnapshotsDir is the container directory for metadata snapshots. It must be on one of the node's volumes.
	// Defaults to the GarageCluster setting. Changing it restarts the node.
	// +optional
	// +kubebuilder:validation:MinLength=2
	// +kubebuilder:validation:MaxLength=255
	// +kubebuilder:validation:Pattern=`^(/[A-Za-z0-9._@%+=,-]+)+$`
	// +kubebuilder:validation:XValidation:rule="!self.matches('(^|/)[.][.]?(/|$)')",message="path must not contain . or .. segments"
	MetadataSnapshotsDir string `json:"metadataSnapshotsDir,omitempty"`
}

// NodeVolumeShape contains the settings common to all volumes of a GarageNode.
type NodeVolumeShape struct {
	// existingClaim names an existing PVC to use instead of creating one. The operator never modifies or deletes it.
	// Immutable.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	ExistingClaim string `json:"existingClaim,omitempty"`
	// type is PersistentVolumeClaim (the default) or EmptyDir. Immutable.
	// +optional
	Type v1beta2.VolumeType `json:"type,omitempty"`
	// size is the size of the PVC to create, in bytes, as a string with an optional suffix (k, M, G, T, P, Ki, Mi, Gi,
	// Ti or Pi). It can increase if the StorageClass allows expansion, and cannot decrease.
	// +optional
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Schemaless
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=20
	// +kubebuilder:validation:Pattern=`^[1-9][0-9]{0,16}(\.[0-9]{1,3})?([kMGTP]|[KMGTP]i)?$`
	// +kubebuilder:validation:XValidation:rule="double(self.find('^[0-9.]+')) * {'': 1.0, 'k': 1e3, 'M': 1e6, 'G': 1e9, 'T': 1e12, 'P': 1e15, 'Ki': 1024.0, 'Mi': 1048576.0, 'Gi': 1073741824.0, 'Ti': 1099511627776.0, 'Pi': 1125899906842624.0}[self.find('[a-zA-Z]*$')] >= double(oldSelf.find('^[0-9.]+')) * {'': 1.0, 'k': 1e3, 'M': 1e6, 'G': 1e9, 'T': 1e12, 'P': 1e15, 'Ki': 1024.0, 'Mi': 1048576.0, 'Gi': 1073741824.0, 'Ti': 1099511627776.0, 'Pi': 1125899906842624.0}[oldSelf.find('[a-zA-Z]*$')]",message="size cannot decrease, because PVCs cannot shrink; move the data to nodes with smaller volumes instead"
	Size *resource.Quantity `json:"size,omitempty"`
	// accessModes are the access modes of the PVC. Defaults to [ReadWriteOnce]. Immutable.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=2
	// +kubebuilder:validation:items:Enum=ReadWriteOnce;ReadWriteOncePod;ReadWriteMany
	AccessModes []corev1.PersistentVolumeAccessMode `json:"accessModes,omitempty"`
	// storageClassName is the StorageClass of the PVC. Defaults to the default StorageClass. Immutable.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	StorageClassName *string `json:"storageClassName,omitempty"`
	// selector restricts the PersistentVolumes that the PVC can bind to. Immutable.
	// +optional
	Selector *metav1.LabelSelector `json:"selector,omitempty"`
	// labels are added to the PVC. Immutable.
	// +optional
	// +kubebuilder:validation:MaxProperties=64
	Labels map[string]string `json:"labels,omitempty"`
	// annotations are added to the PVC. Immutable.
	// +optional
	// +kubebuilder:validation:MaxProperties=64
	Annotations map[string]string `json:"annotations,omitempty"`
}

// NodeVolume is one volume of a node.
//
// +kubebuilder:validation:XValidation:rule="[has(self.existingClaim), has(self.size), has(self.type) && self.type == 'EmptyDir'].filter(x, x).size() == 1",message="exactly one of existingClaim, size and type: EmptyDir must be set"
// +kubebuilder:validation:XValidation:rule="has(self.size) || !(has(self.storageClassName) || has(self.selector) || has(self.accessModes) || has(self.labels) || has(self.annotations))",message="storageClassName, selector, accessModes, labels and annotations apply only to PVCs that the operator creates; remove them or set size"
// +kubebuilder:validation:XValidation:rule="(has(self.existingClaim) ? self.existingClaim : '-') == (has(oldSelf.existingClaim) ? oldSelf.existingClaim : '-') && has(self.size) == has(oldSelf.size)",message="the volume source is immutable, because its data would be lost; create a new GarageNode and drain this one"
// +kubebuilder:validation:XValidation:rule="has(self.storageClassName) == has(oldSelf.storageClassName) && (!has(self.storageClassName) || self.storageClassName == oldSelf.storageClassName) && has(self.accessModes) == has(oldSelf.accessModes) && (!has(self.accessModes) || self.accessModes == oldSelf.accessModes) && has(self.selector) == has(oldSelf.selector) && (!has(self.selector) || self.selector == oldSelf.selector) && has(self.labels) == has(oldSelf.labels) && (!has(self.labels) || self.labels == oldSelf.labels) && has(self.annotations) == has(oldSelf.annotations) && (!has(self.annotations) || self.annotations == oldSelf.annotations)",message="storageClassName, accessModes, selector, labels and annotations cannot change; only size can increase"
type NodeVolume struct {
	NodeVolumeShape `json:",inline"`
}

// NodeDataPath is one of several disks of a node.
//
// +kubebuilder:validation:XValidation:rule="[has(self.existingClaim), has(self.size), has(self.type) && self.type == 'EmptyDir'].filter(x, x).size() == 1",message="exactly one of existingClaim, size and type: EmptyDir must be set"
// +kubebuilder:validation:XValidation:rule="has(self.size) || !(has(self.storageClassName) || has(self.selector) || has(self.accessModes) || has(self.labels) || has(self.annotations))",message="storageClassName, selector, accessModes, labels and annotations apply only to PVCs that the operator creates; remove them or set size"
// +kubebuilder:validation:XValidation:rule="has(self.size) || has(self.capacity) || (has(self.readOnly) && self.readOnly)",message="capacity is required for a writable path that uses existingClaim or EmptyDir"
// +kubebuilder:validation:XValidation:rule="(has(self.existingClaim) ? self.existingClaim : '-') == (has(oldSelf.existingClaim) ? oldSelf.existingClaim : '-') && has(self.size) == has(oldSelf.size)",message="the volume source is immutable, because its data would be lost; create a new GarageNode and drain this one"
// +kubebuilder:validation:XValidation:rule="has(self.storageClassName) == has(oldSelf.storageClassName) && (!has(self.storageClassName) || self.storageClassName == oldSelf.storageClassName) && has(self.accessModes) == has(oldSelf.accessModes) && (!has(self.accessModes) || self.accessModes == oldSelf.accessModes) && has(self.selector) == has(oldSelf.selector) && (!has(self.selector) || self.selector == oldSelf.selector) && has(self.labels) == has(oldSelf.labels) && (!has(self.labels) || self.labels == oldSelf.labels) && has(self.annotations) == has(oldSelf.annotations) && (!has(self.annotations) || self.annotations == oldSelf.annotations)",message="storageClassName, accessModes, selector, labels and annotations cannot change; only size can increase"
type NodeDataPath struct {
	// path is the absolute mount path, which also identifies the volume. It must not contain . or .. segments, or
	// overlap /data/metadata, /etc/garage or /secrets. Immutable.
	// +required
	// +kubebuilder:validation:MinLength=2
	// +kubebuilder:validation:MaxLength=255
	// +kubebuilder:validation:Pattern=`^(/[A-Za-z0-9._@%+=,-]+)+$`
	// +kubebuilder:validation:XValidation:rule="!self.matches('(^|/)[.][.]?(/|$)')",message="path must not contain . or .. segments"
	// +kubebuilder:validation:XValidation:rule="['/data/metadata/', '/etc/garage/', '/secrets/'].all(r, !r.startsWith(self + '/') && !(self + '/').startsWith(r))",message="path must not overlap /data/metadata, /etc/garage or /secrets; use a path such as /data/hdd1"
	Path string `json:"path,omitempty"`
	// capacity is the space that Garage plans to use on this volume, in bytes and in the same format as size. Garage
	// distributes the node's blocks in proportion to it. Defaults to size. Mutable.
	// +optional
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Schemaless
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=20
	// +kubebuilder:validation:Pattern=`^[1-9][0-9]{0,16}(\.[0-9]{1,3})?([kMGTP]|[KMGTP]i)?$`
	Capacity *resource.Quantity `json:"capacity,omitempty"`
	// readOnly stops Garage from writing new blocks to this volume. Defaults to false. Mutable.
	// +optional
	ReadOnly *bool `json:"readOnly,omitempty"`

	NodeVolumeShape `json:",inline"`
}
