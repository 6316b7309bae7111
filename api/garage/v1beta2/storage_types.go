package v1beta2

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
)

// SnapshotsNever is the metadataAutoSnapshotInterval that disables automatic snapshots.
const SnapshotsNever = "never"

// StorageSpec configures the storage nodes.
// +kubebuilder:validation:XValidation:rule="!has(self.layoutPolicy) || !has(self.defaultGroupLayoutPolicy) || self.layoutPolicy == self.defaultGroupLayoutPolicy",message="layoutPolicy and defaultGroupLayoutPolicy are the same setting, and must agree; remove one of them"
type StorageSpec struct {
	// replicas is the number of nodes that the operator creates, from 0 to 50. Defaults to 3. Scaling up waits for the
	// previous layout change to settle. Scaling down drains and removes the highest ordinal first, and can reach 0
	// only with nodeLocalPools. Start with 0 to create all GarageNodes yourself. Ignored when the layout policy is Manual.
	// +optional
	// +kubebuilder:default=3
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=50
	Replicas *int32 `json:"replicas,omitempty"`

	// layoutPolicy selects who creates the storage GarageNodes: the operator (Auto) or the user (Manual). Defaults to
	// spec.layoutPolicy. It cannot change from Manual to Auto.
	// +optional
	LayoutPolicy LayoutPolicy `json:"layoutPolicy,omitempty"`
	// defaultGroupLayoutPolicy is another name for layoutPolicy. If both are set, they must agree.
	// +optional
	DefaultGroupLayoutPolicy LayoutPolicy `json:"defaultGroupLayoutPolicy,omitempty"`

	// metadata is the volume for each node's key and metadata database. It is required if the operator creates nodes.
	// Its type is immutable once nodes have started.
	// +optional
	Metadata *VolumeConfig `json:"metadata,omitempty"`

	// data configures the volumes for each node's data blocks. It is required if the operator creates nodes. Once nodes
	// have started, the volume types and the list of paths are immutable.
	// +optional
	Data *DataVolumeConfig `json:"data,omitempty"`

	// claimNames replaces the default names of the PVCs of operator-created nodes. Each name must contain {ordinal},
	// which stands for the node's ordinal. A node that replaces another in a cycle has the default names. A takeover
	// from Garage's Helm chart sets it. Immutable once a layout exists.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self.metadata.contains('{ordinal}') && self.data.contains('{ordinal}')",message="each name must contain {ordinal}"
	ClaimNames ClaimNames `json:"claimNames,omitzero"`

	// nodeLocalPools run additional nodes on the local disks of selected Kubernetes Nodes, whatever the layout policy.
	// Set replicas to 0 to use only pools. They need Kubernetes 1.27 and can select up to 255 Nodes in total. Mutable:
	// removing a pool drains its members one at a time.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=32
	NodeLocalPools []NodeLocalPoolSpec `json:"nodeLocalPools,omitempty"`

	// PodTemplate customizes the Pods of the storage nodes.
	PodTemplate `json:",inline"`

	// capacityReservePercent is the percentage of the data volumes that is excluded from a node's layout capacity, from
	// 0 to 50. Defaults to 0. Changing it rebalances data.
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=50
	CapacityReservePercent *int32 `json:"capacityReservePercent,omitempty"`

	// metadataFsync flushes metadata to disk before a write is acknowledged. Without it, a power cut can lose objects
	// and corrupt the database. Defaults to true, except with the engine fjall, which cannot flush. Changing it restarts
	// the nodes one at a time.
	// +optional
	MetadataFsync *bool `json:"metadataFsync,omitempty"`

	// dataFsync flushes data blocks to disk before a write is acknowledged. Without it, a power cut can lose the
	// contents of objects. Defaults to true. Changing it restarts the nodes one at a time.
	// +optional
	DataFsync *bool `json:"dataFsync,omitempty"`

	// metadataAutoSnapshotInterval is the time between metadata snapshots, such as 6h or "1d 12h". The minimum is 10m.
	// "never" disables them. Garage keeps the two newest snapshots. If unset, the operator takes one every six
	// hours if it fits. With an interval, Garage takes them without that check. Changing it restarts the nodes one
	// at a time.
	// +optional
	// +kubebuilder:validation:MinLength=2
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^(never|(\d+(\.\d+)?\s*(ns|us|ms|s|m|h|d|w|M|y)\s*)+)$`
	MetadataAutoSnapshotInterval string `json:"metadataAutoSnapshotInterval,omitempty"`

	// metadataSnapshotsDir is the container directory for metadata snapshots. It must be on one of the node's volumes.
	// Defaults to the directory snapshots on the first writable data volume, so that snapshots cannot fill the metadata
	// volume. Changing it restarts the nodes one at a time.
	// +optional
	// +kubebuilder:validation:MinLength=2
	// +kubebuilder:validation:MaxLength=255
	// +kubebuilder:validation:Pattern=`^(/[A-Za-z0-9._@%+=,-]+)+$`
	// +kubebuilder:validation:XValidation:rule="!self.matches('(^|/)[.][.]?(/|$)')",message="path must not contain . or .. segments"
	MetadataSnapshotsDir string `json:"metadataSnapshotsDir,omitempty"`

	// diskScan selects where block files are listed for a drain or after a restart. By default a second Pod does that,
	// and a sidecar if that Pod cannot use the volumes. Pod and Sidecar allow only that way. Pools always use a Pod.
	// Changing it restarts nothing.
	// +optional
	DiskScan DiskScanMode `json:"diskScan,omitempty"`

	// podDisruptionBudget limits concurrent evictions. By default it allows one at a time, and protects the healthy
	// nodes while another is unhealthy. Setting minAvailable or maxUnavailable makes it a fixed budget. Mutable.
	// +optional
	PodDisruptionBudget *common.PodDisruptionBudget `json:"podDisruptionBudget,omitempty"`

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

// DiskScanMode selects where the operator lists a node's block files.
// +kubebuilder:validation:Enum=Pod;Sidecar
type DiskScanMode string

const (
	// DiskScanPod uses a short-lived Pod, which mounts the volumes while Garage runs.
	DiskScanPod DiskScanMode = "Pod"
	// DiskScanSidecar adds an ephemeral container to the node's running Pod.
	DiskScanSidecar DiskScanMode = "Sidecar"
)

// ClaimNames names a node's PVCs for metadata and /data/data. The operator manages them like any other: it creates,
// expands, protects and retains them.
// +kubebuilder:validation:XValidation:rule="self.metadata != self.data",message="metadata and data must differ"
type ClaimNames struct {
	// metadata is the name of the metadata PVC.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-.]?([a-z0-9]|\{ordinal\}))*$`
	Metadata string `json:"metadata,omitempty"`
	// data is the name of the data PVC.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-.]?([a-z0-9]|\{ordinal\}))*$`
	Data string `json:"data,omitempty"`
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
	// type is PersistentVolumeClaim (the default) or EmptyDir. Immutable once nodes have started.
	// +optional
	Type VolumeType `json:"type,omitempty"`
	// size is the size of the PVC in bytes, as a number with an optional suffix (k, M, G, T, P, Ki, Mi, Gi, Ti or Pi).
	// It can increase if the StorageClass allows expansion, and cannot decrease once a layout exists. The size of a
	// data volume sets the node's layout capacity, so an increase rebalances data. For EmptyDir, it sets only the
	// capacity and defaults to 10Gi.
	// +optional
	// +kubebuilder:validation:XIntOrString
	// +kubebuilder:validation:Schemaless
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=20
	// +kubebuilder:validation:Pattern=`^[1-9][0-9]{0,14}(\.[0-9]{1,3})?([kMGTP]|[KMGTP]i)?$`
	// +kubebuilder:validation:XValidation:rule="!(type(self) in [int]) || self > 0",message="must be a positive size"
	Size *resource.Quantity `json:"size,omitempty"`
	// accessModes are the access modes of the PVC. Defaults to [ReadWriteOnce]. A change applies to new PVCs.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=2
	// +kubebuilder:validation:items:Enum=ReadWriteOnce;ReadWriteOncePod;ReadWriteMany
	AccessModes []corev1.PersistentVolumeAccessMode `json:"accessModes,omitempty"`
	// storageClassName is the StorageClass of the PVC. Defaults to the default StorageClass. A change applies to new
	// PVCs.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	StorageClassName *string `json:"storageClassName,omitempty"`
	// volumeAttributesClassName is the VolumeAttributesClass of the PVC. A change applies to bound PVCs without a
	// restart. Removing it leaves their class unchanged. It requires Kubernetes 1.34.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$`
	VolumeAttributesClassName string `json:"volumeAttributesClassName,omitempty"`
	// selector restricts the PersistentVolumes that the PVC can bind to. A change applies to new PVCs.
	// +optional
	Selector *metav1.LabelSelector `json:"selector,omitempty"`
	// dataSourceRef fills the PVCs from a snapshot, another PVC or a volume populator. {ordinal} in its name is replaced
	// by the node's ordinal. Nodes that are created after the cluster has a layout start empty.
	// +optional
	DataSourceRef *DataSourceRef `json:"dataSourceRef,omitempty"` //nolint:kubeapilinter // optional, as in a PVC
	// labels are added to the PVC. Mutable.
	// +optional
	// +kubebuilder:validation:MaxProperties=64
	Labels map[string]string `json:"labels,omitempty"`
	// annotations are added to the PVC. Mutable.
	// +optional
	// +kubebuilder:validation:MaxProperties=64
	Annotations map[string]string `json:"annotations,omitempty"`
}

// DataSourceRef names an object in the same namespace from which Kubernetes fills a new PVC.
type DataSourceRef struct {
	// apiGroup is the group of the source. Omit it for a PersistentVolumeClaim.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	APIGroup *string `json:"apiGroup,omitempty"`
	// kind is the kind of the source, such as VolumeSnapshot.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Kind string `json:"kind,omitempty"`
	// name is the name of the source.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name,omitempty"`
}

// VolumeConfig is the template for one volume of each node.
// +kubebuilder:validation:MinProperties=1
// +kubebuilder:validation:XValidation:rule="has(self.type) && self.type == 'EmptyDir' || has(self.size)",message="size is required for a PVC"
// +kubebuilder:validation:XValidation:rule="!has(self.type) || self.type != 'EmptyDir' || !(has(self.storageClassName) || has(self.volumeAttributesClassName) || has(self.selector) || has(self.dataSourceRef) || has(self.accessModes) || has(self.labels) || has(self.annotations))",message="volumeAttributesClassName, storageClassName, selector, dataSourceRef, accessModes, labels and annotations cannot be set with type: EmptyDir"
type VolumeConfig struct {
	VolumeShape `json:",inline"`
}

// DataVolumeConfig configures block storage as either a single volume or one volume per path.
// +kubebuilder:validation:XValidation:rule="has(self.paths) ? !has(self.size) : has(self.size) || has(self.type) && self.type == 'EmptyDir'",message="exactly one of size and paths must be set"
// +kubebuilder:validation:XValidation:rule="!has(self.paths) || !(has(self.type) || has(self.storageClassName) || has(self.volumeAttributesClassName) || has(self.selector) || has(self.dataSourceRef) || has(self.accessModes) || has(self.labels) || has(self.annotations))",message="when paths is set, type, storageClassName, selector, dataSourceRef, accessModes, labels and annotations belong in paths[].volume, as does volumeAttributesClassName"
// +kubebuilder:validation:XValidation:rule="!has(self.type) || self.type != 'EmptyDir' || !(has(self.storageClassName) || has(self.volumeAttributesClassName) || has(self.selector) || has(self.dataSourceRef) || has(self.accessModes) || has(self.labels) || has(self.annotations))",message="volumeAttributesClassName, storageClassName, selector, dataSourceRef, accessModes, labels and annotations cannot be set with type: EmptyDir"
type DataVolumeConfig struct {
	VolumeShape `json:",inline"`
	// paths stores data blocks on several volumes, as an alternative to size. A node's layout capacity is the sum of
	// their capacities. Once nodes have started, entries can only be appended, which restarts them one at a time. To add
	// a disk to a single volume, make that the first entry, with the path /data/data.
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
	// +kubebuilder:validation:XIntOrString
	// +kubebuilder:validation:Schemaless
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=20
	// +kubebuilder:validation:Pattern=`^[1-9][0-9]{0,14}(\.[0-9]{1,3})?([kMGTP]|[KMGTP]i)?$`
	// +kubebuilder:validation:XValidation:rule="!(type(self) in [int]) || self > 0",message="must be a positive size"
	Capacity *resource.Quantity `json:"capacity,omitempty"`
	// readOnly stops Garage from writing new blocks to this volume. Defaults to false. Mutable.
	// +optional
	ReadOnly *bool `json:"readOnly,omitempty"`
	// volume configures the volume mounted at path. Its type is immutable once nodes have started.
	// +required
	// +kubebuilder:validation:XValidation:rule="has(self.size)",message="volume.size is required"
	Volume VolumeConfig `json:"volume,omitzero"`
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
