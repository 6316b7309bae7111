package v1beta2

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// StorageSpec configures the storage nodes.
// +kubebuilder:validation:XValidation:rule="oldSelf.replicas == 0 || !has(oldSelf.metadata) || (has(self.metadata) && (has(self.metadata.type) ? self.metadata.type : '-') == (has(oldSelf.metadata.type) ? oldSelf.metadata.type : '-'))",message="storage.metadata cannot be removed or change type once nodes exist, because they would lose their node IDs"
// +kubebuilder:validation:XValidation:rule="oldSelf.replicas == 0 || !has(oldSelf.metadata) || !has(self.metadata) || (has(self.metadata.storageClassName) == has(oldSelf.metadata.storageClassName) && (!has(self.metadata.storageClassName) || self.metadata.storageClassName == oldSelf.metadata.storageClassName) && has(self.metadata.accessModes) == has(oldSelf.metadata.accessModes) && (!has(self.metadata.accessModes) || self.metadata.accessModes == oldSelf.metadata.accessModes) && has(self.metadata.selector) == has(oldSelf.metadata.selector) && (!has(self.metadata.selector) || self.metadata.selector == oldSelf.metadata.selector) && has(self.metadata.labels) == has(oldSelf.metadata.labels) && (!has(self.metadata.labels) || self.metadata.labels == oldSelf.metadata.labels) && has(self.metadata.annotations) == has(oldSelf.metadata.annotations) && (!has(self.metadata.annotations) || self.metadata.annotations == oldSelf.metadata.annotations))",message="storageClassName, accessModes, selector, labels and annotations of storage.metadata are immutable once nodes exist"
// +kubebuilder:validation:XValidation:rule="oldSelf.replicas == 0 || !has(oldSelf.data) || (has(self.data) && (has(self.data.type) ? self.data.type : '-') == (has(oldSelf.data.type) ? oldSelf.data.type : '-'))",message="storage.data cannot be removed or change type once nodes exist, because they would lose their data"
// +kubebuilder:validation:XValidation:rule="oldSelf.replicas == 0 || !has(oldSelf.data) || !has(self.data) || (has(self.data.storageClassName) == has(oldSelf.data.storageClassName) && (!has(self.data.storageClassName) || self.data.storageClassName == oldSelf.data.storageClassName) && has(self.data.accessModes) == has(oldSelf.data.accessModes) && (!has(self.data.accessModes) || self.data.accessModes == oldSelf.data.accessModes) && has(self.data.selector) == has(oldSelf.data.selector) && (!has(self.data.selector) || self.data.selector == oldSelf.data.selector) && has(self.data.labels) == has(oldSelf.data.labels) && (!has(self.data.labels) || self.data.labels == oldSelf.data.labels) && has(self.data.annotations) == has(oldSelf.data.annotations) && (!has(self.data.annotations) || self.data.annotations == oldSelf.data.annotations))",message="storageClassName, accessModes, selector, labels and annotations of storage.data are immutable once nodes exist"
// +kubebuilder:validation:XValidation:rule="oldSelf.replicas == 0 || !has(oldSelf.data) || !has(self.data) || [has(self.data.paths) ? self.data.paths.map(p, p.path) : []] == [has(oldSelf.data.paths) ? oldSelf.data.paths.map(p, p.path) : []]",message="storage.data.paths cannot be added, changed, reordered or removed once nodes exist; increase a size, mark a path readOnly, or create a new GarageCluster"
type StorageSpec struct {
	// replicas is the number of nodes that the operator creates, from 0 to 50. Defaults to 3. Scaling up waits for the
	// previous layout change to settle. Scaling down drains and removes the highest ordinal first, and cannot reach 0.
	// Start with 0 to create all GarageNodes yourself. Ignored when the layout policy is Manual.
	// +optional
	// +kubebuilder:default=3
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=50
	Replicas *int32 `json:"replicas,omitempty"`

	// layoutPolicy selects who creates the storage GarageNodes: the operator (Auto) or the user (Manual). Defaults to
	// spec.layoutPolicy. It cannot change from Manual to Auto.
	// +optional
	LayoutPolicy LayoutPolicy `json:"layoutPolicy,omitempty"`

	// metadata is the volume for each node's key and metadata database. It is required if the operator creates nodes.
	// Immutable once nodes exist, except that size can increase.
	// +optional
	Metadata *VolumeConfig `json:"metadata,omitempty"`

	// data configures the volumes for each node's data blocks. It is required if the operator creates nodes. Once nodes
	// exist, sizes can increase and only the capacity and readOnly fields of a path are otherwise mutable.
	// +optional
	Data *DataVolumeConfig `json:"data,omitempty"`

	// PodTemplate customizes the Pods of the storage nodes.
	PodTemplate `json:",inline"`

	// capacityReservePercent is the percentage of the data volumes that is excluded from a node's layout capacity, from
	// 0 to 50. Defaults to 0. Changing it rebalances data.
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=50
	CapacityReservePercent *int32 `json:"capacityReservePercent,omitempty"`

	// metadataFsync flushes metadata to disk before a write is acknowledged. Without it, a power failure can corrupt
	// the database. Defaults to true if the replication factor is 1 or 2 and the engine is not fjall, and to false
	// otherwise. Changing it restarts the nodes one at a time.
	// +optional
	MetadataFsync *bool `json:"metadataFsync,omitempty"`

	// dataFsync flushes data blocks to disk before a write is acknowledged. Defaults to false. Changing it restarts the
	// nodes one at a time.
	// +optional
	DataFsync *bool `json:"dataFsync,omitempty"`

	// metadataAutoSnapshotInterval is the time between metadata snapshots, such as 6h or "1d 12h". The minimum is 10m.
	// Garage keeps the two newest snapshots. Disabled by default. Changing it restarts the nodes one at a time.
	// +optional
	// +kubebuilder:validation:MinLength=2
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^(\d+(\.\d+)?\s*(ns|us|ms|s|m|h|d|w|M|y)\s*)+$`
	MetadataAutoSnapshotInterval string `json:"metadataAutoSnapshotInterval,omitempty"`

	// metadataSnapshotsDir is the container directory for metadata snapshots. It must be on one of the node's volumes.
	// Defaults to /data/metadata/snapshots. Changing it restarts the nodes one at a time.
	// +optional
	// +kubebuilder:validation:MinLength=2
	// +kubebuilder:validation:MaxLength=255
	// +kubebuilder:validation:Pattern=`^(/[A-Za-z0-9._@%+=,-]+)+$`
	// +kubebuilder:validation:XValidation:rule="!self.matches('(^|/)[.][.]?(/|$)')",message="path must not contain . or .. segments"
	MetadataSnapshotsDir string `json:"metadataSnapshotsDir,omitempty"`

	// podDisruptionBudget limits concurrent evictions. Defaults to one Pod at a time. Mutable.
	// +optional
	PodDisruptionBudget *PodDisruptionBudget `json:"podDisruptionBudget,omitempty"`

	// pvcRetentionPolicy selects whether the PVCs of removed nodes are kept or deleted. They are kept by default.
	// Mutable.
	// +optional
	PVCRetentionPolicy *PVCRetentionPolicy `json:"pvcRetentionPolicy,omitempty"`

	// rpcPublicAddr is the host:port that each node advertises, with {ordinal} replaced by the node's ordinal. Defaults
	// to network.rpcPublicAddr, or else the Pod's address. Changing it restarts the nodes one at a time.
	// +optional
	// +kubebuilder:validation:MinLength=3
	// +kubebuilder:validation:MaxLength=262
	// +kubebuilder:validation:Pattern=`^(\[[0-9A-Fa-f:.]+\]|([A-Za-z0-9._-]|\{ordinal\})+):([0-9]|\{ordinal\})+$`
	RPCPublicAddr string `json:"rpcPublicAddr,omitempty"`
}

// VolumeType selects the Kubernetes volume source.
// +kubebuilder:validation:Enum=PersistentVolumeClaim;EmptyDir
type VolumeType string

const (
	// VolumeTypeClaim is a PersistentVolumeClaim.
	VolumeTypeClaim VolumeType = "PersistentVolumeClaim"
	// VolumeTypeEmptyDir is an emptyDir volume, for testing only. The node's ID or data is lost with the Pod.
	VolumeTypeEmptyDir VolumeType = "EmptyDir"
)

// VolumeShape contains the settings common to all volumes of a GarageCluster.
type VolumeShape struct {
	// type is PersistentVolumeClaim (the default) or EmptyDir. Immutable once nodes exist.
	// +optional
	Type VolumeType `json:"type,omitempty"`
	// size is the size of the PVC in bytes, as a string with an optional suffix (k, M, G, T, P, Ki, Mi, Gi, Ti or Pi).
	// It can increase if the StorageClass allows expansion, and cannot decrease. The size of a data volume sets the
	// node's layout capacity, so an increase rebalances data. For EmptyDir, it sets only the capacity.
	// +optional
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Schemaless
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=20
	// +kubebuilder:validation:Pattern=`^[1-9][0-9]{0,14}(\.[0-9]{1,3})?([kMGTP]|[KMGTP]i)?$`
	// +kubebuilder:validation:XValidation:rule="double(self.find('^[0-9.]+')) * {'': 1.0, 'k': 1e3, 'M': 1e6, 'G': 1e9, 'T': 1e12, 'P': 1e15, 'Ki': 1024.0, 'Mi': 1048576.0, 'Gi': 1073741824.0, 'Ti': 1099511627776.0, 'Pi': 1125899906842624.0}[self.find('[a-zA-Z]*$')] >= double(oldSelf.find('^[0-9.]+')) * {'': 1.0, 'k': 1e3, 'M': 1e6, 'G': 1e9, 'T': 1e12, 'P': 1e15, 'Ki': 1024.0, 'Mi': 1048576.0, 'Gi': 1073741824.0, 'Ti': 1099511627776.0, 'Pi': 1125899906842624.0}[oldSelf.find('[a-zA-Z]*$')]",message="size cannot decrease, because PVCs cannot shrink; move the data to nodes with smaller volumes instead"
	Size *resource.Quantity `json:"size,omitempty"`
	// accessModes are the access modes of the PVC. Defaults to [ReadWriteOnce]. Immutable once nodes exist.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=2
	// +kubebuilder:validation:items:Enum=ReadWriteOnce;ReadWriteOncePod;ReadWriteMany
	AccessModes []corev1.PersistentVolumeAccessMode `json:"accessModes,omitempty"`
	// storageClassName is the StorageClass of the PVC. Defaults to the default StorageClass. Immutable once nodes
	// exist.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	StorageClassName *string `json:"storageClassName,omitempty"`
	// selector restricts the PersistentVolumes that the PVC can bind to. Immutable once nodes exist.
	// +optional
	Selector *metav1.LabelSelector `json:"selector,omitempty"`
	// labels are added to the PVC. Immutable once nodes exist.
	// +optional
	// +kubebuilder:validation:MaxProperties=64
	Labels map[string]string `json:"labels,omitempty"`
	// annotations are added to the PVC. Immutable once nodes exist.
	// +optional
	// +kubebuilder:validation:MaxProperties=64
	Annotations map[string]string `json:"annotations,omitempty"`
}

// VolumeConfig is the template for one volume of each node.
// +kubebuilder:validation:MinProperties=1
// +kubebuilder:validation:XValidation:rule="has(self.type) && self.type == 'EmptyDir' || has(self.size)",message="size is required for a PVC"
// +kubebuilder:validation:XValidation:rule="!has(self.type) || self.type != 'EmptyDir' || !(has(self.storageClassName) || has(self.selector) || has(self.accessModes) || has(self.labels) || has(self.annotations))",message="storageClassName, selector, accessModes, labels and annotations cannot be set with type: EmptyDir"
type VolumeConfig struct {
	VolumeShape `json:",inline"`
}

// DataVolumeConfig configures block storage as either a single volume or one volume per path.
// +kubebuilder:validation:XValidation:rule="has(self.paths) != has(self.size)",message="exactly one of size and paths must be set"
// +kubebuilder:validation:XValidation:rule="!has(self.paths) || !(has(self.type) || has(self.storageClassName) || has(self.selector) || has(self.accessModes) || has(self.labels) || has(self.annotations))",message="when paths is set, type, storageClassName, selector, accessModes, labels and annotations belong in paths[].volume"
// +kubebuilder:validation:XValidation:rule="!has(self.type) || self.type != 'EmptyDir' || !(has(self.storageClassName) || has(self.selector) || has(self.accessModes) || has(self.labels) || has(self.annotations))",message="storageClassName, selector, accessModes, labels and annotations cannot be set with type: EmptyDir"
type DataVolumeConfig struct {
	VolumeShape `json:",inline"`
	// paths stores data blocks on several volumes, as an alternative to size. A node's layout capacity is the sum of
	// their capacities. Entries cannot be added, removed or reordered once nodes exist.
	// +optional
	// +listType=map
	// +listMapKey=path
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:XValidation:rule="self.exists(p, !has(p.readOnly) || !p.readOnly)",message="at least one path must not be readOnly"
	// +kubebuilder:validation:XValidation:rule="self.all(p, self.all(q, p.path == q.path || !q.path.startsWith(p.path + '/')))",message="paths must not be nested inside each other"
	Paths []DataPath `json:"paths,omitempty"`
}

// DataPath is one of several disks of a node.
type DataPath struct {
	// path is the absolute mount path, which also identifies the volume. It must not contain . or .. segments, or
	// overlap /data/metadata, /etc/garage or /secrets. Immutable.
	// +required
	// +kubebuilder:validation:MinLength=2
	// +kubebuilder:validation:MaxLength=255
	// +kubebuilder:validation:Pattern=`^(/[A-Za-z0-9._@%+=,-]+)+$`
	// +kubebuilder:validation:XValidation:rule="!self.matches('(^|/)[.][.]?(/|$)')",message="path must not contain . or .. segments"
	// +kubebuilder:validation:XValidation:rule="['/data/metadata/', '/etc/garage/', '/secrets/'].all(r, !r.startsWith(self + '/') && !(self + '/').startsWith(r))",message="path must not overlap /data/metadata, /etc/garage or /secrets; use a path such as /data/hdd1"
	Path string `json:"path,omitempty"`
	// capacity is the space that Garage plans to use on this volume, in bytes and in the same format as volume.size. It
	// sets the volume's share of the node's blocks and counts toward the layout capacity. Defaults to volume.size.
	// Changing it rebalances data.
	// +optional
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Schemaless
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=20
	// +kubebuilder:validation:Pattern=`^[1-9][0-9]{0,14}(\.[0-9]{1,3})?([kMGTP]|[KMGTP]i)?$`
	Capacity *resource.Quantity `json:"capacity,omitempty"`
	// readOnly stops Garage from writing new blocks to this volume. Defaults to false. Mutable.
	// +optional
	ReadOnly *bool `json:"readOnly,omitempty"`
	// volume configures the volume mounted at path. Immutable, except that size can increase.
	// +required
	// +kubebuilder:validation:XValidation:rule="[has(self.type) ? self.type : ''] == [has(oldSelf.type) ? oldSelf.type : '']",message="volume.type is immutable, because the volume's data would be lost"
	// +kubebuilder:validation:XValidation:rule="has(self.storageClassName) == has(oldSelf.storageClassName) && (!has(self.storageClassName) || self.storageClassName == oldSelf.storageClassName) && has(self.accessModes) == has(oldSelf.accessModes) && (!has(self.accessModes) || self.accessModes == oldSelf.accessModes) && has(self.selector) == has(oldSelf.selector) && (!has(self.selector) || self.selector == oldSelf.selector) && has(self.labels) == has(oldSelf.labels) && (!has(self.labels) || self.labels == oldSelf.labels) && has(self.annotations) == has(oldSelf.annotations) && (!has(self.annotations) || self.annotations == oldSelf.annotations)",message="storageClassName, accessModes, selector, labels and annotations cannot change; only size can increase"
	// +kubebuilder:validation:XValidation:rule="has(self.size)",message="volume.size is required"
	Volume VolumeConfig `json:"volume,omitzero"`
}

// PodDisruptionBudget limits concurrent evictions of Garage Pods.
// +kubebuilder:validation:XValidation:rule="!(has(self.minAvailable) && has(self.maxUnavailable))",message="minAvailable and maxUnavailable are mutually exclusive"
type PodDisruptionBudget struct {
	// enabled creates a PodDisruptionBudget. Defaults to true. Mutable.
	// +optional
	// +kubebuilder:default=true
	Enabled *bool `json:"enabled,omitempty"`
	// minAvailable is the number (2) or percentage (50%) of Pods that must stay available. Defaults to all but one in a
	// cluster with several nodes. Mutable.
	// +optional
	// +kubebuilder:validation:XValidation:rule="type(self) == int ? self >= 0 : self.matches('^([0-9]|[1-9][0-9]|100)%$')",message="must be a non-negative integer or a percentage such as 50%"
	MinAvailable *intstr.IntOrString `json:"minAvailable,omitempty"`
	// maxUnavailable is the number (1) or percentage (25%) of Pods that can be unavailable, as an alternative to
	// minAvailable. Mutable.
	// +optional
	// +kubebuilder:validation:XValidation:rule="type(self) == int ? self >= 0 : self.matches('^([0-9]|[1-9][0-9]|100)%$')",message="must be a non-negative integer or a percentage such as 50%"
	MaxUnavailable *intstr.IntOrString `json:"maxUnavailable,omitempty"`
}

// RetentionPolicy selects whether a PVC is kept or deleted.
// +kubebuilder:validation:Enum=Retain;Delete
type RetentionPolicy string

const (
	// RetentionRetain keeps the PVC.
	RetentionRetain RetentionPolicy = "Retain"
	// RetentionDelete deletes the PVC.
	RetentionDelete RetentionPolicy = "Delete"
)

// PVCRetentionPolicy selects what happens to the PVCs of removed nodes.
type PVCRetentionPolicy struct {
	// whenDeleted applies to a node's PVCs when its GarageNode or the GarageCluster is deleted. Defaults to Retain.
	// Mutable.
	// +optional
	// +kubebuilder:default=Retain
	WhenDeleted RetentionPolicy `json:"whenDeleted,omitempty"`
	// whenScaled applies to the PVCs of a node that was drained by lowering storage.replicas. Defaults to Retain.
	// Mutable.
	// +optional
	// +kubebuilder:default=Retain
	WhenScaled RetentionPolicy `json:"whenScaled,omitempty"`
}
