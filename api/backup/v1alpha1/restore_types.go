package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
)

// HoldfastRestore restores streams and buckets from backups. It overwrites nothing until you acknowledge the conflicts
// that it reports.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:path=holdfastrestores,singular=holdfastrestore,scope=Namespaced,shortName=hrs,categories=holdfast
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Run",type=string,JSONPath=`.status.run`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type HoldfastRestore struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	// spec is the desired state. Immutable.
	// +required
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="spec is immutable: create another HoldfastRestore"
	Spec HoldfastRestoreSpec `json:"spec,omitzero"`
	// status is the most recently observed state.
	// +optional
	// +kubebuilder:default={observedGeneration: 0}
	Status HoldfastRestoreStatus `json:"status,omitzero"`
}

// HoldfastRestoreList is a list of HoldfastRestores.
//
// +kubebuilder:object:root=true
type HoldfastRestoreList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []HoldfastRestore `json:"items"`
}

// HoldfastRestoreSpec is the desired state of a restore. Without nats and garage, every source in the run is restored
// through the NatsConnection or GarageCluster of the same name in the schedule's sources, or else in this namespace.
// +kubebuilder:validation:XValidation:rule="has(self.scheduleName) != has(self.destination)",message="exactly one of scheduleName and destination must be set"
// +kubebuilder:validation:XValidation:rule="has(self.path) == has(self.destination) || !has(self.path) && has(self.dryRun) && self.dryRun",message="path and destination must be set together"
// +kubebuilder:validation:XValidation:rule="!has(self.run) || !has(self.copies)",message="run and copies exclude each other"
// +kubebuilder:validation:XValidation:rule="!has(self.until) || !has(self.run)",message="run and until exclude each other"
// +kubebuilder:validation:XValidation:rule="!has(self.listObjects) || has(self.dryRun) && self.dryRun && (has(self.scheduleName) || has(self.path))",message="listObjects requires dryRun, and scheduleName or path"
type HoldfastRestoreSpec struct {
	// scheduleName names the HoldfastBackupSchedule in this namespace whose destination has the run.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$`
	ScheduleName string `json:"scheduleName,omitempty"`
	// destination is where the backups are stored, for a cluster that does not have the schedule.
	// +optional
	Destination Destination `json:"destination,omitzero"`
	// path is the schedule's folder below the destination's prefix, as in its status.path: `<owner
	// ID>/<namespace>/<schedule name>`. A dry run without it lists the folders.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	// +kubebuilder:validation:Pattern=`^[a-z0-9][-a-z0-9]*/[a-z0-9][-a-z0-9]*/[a-z0-9][-.a-z0-9]*$`
	Path string `json:"path,omitempty"`
	// run names the run to restore, verified or not. Defaults to the newest verified copy of each stream and bucket.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:Pattern=`^[0-9A-Za-z][-0-9A-Za-z]*$`
	Run string `json:"run,omitempty"`
	// copies decides about a stream or bucket that has vanished, or has less than half the entries of an earlier copy.
	// Newest accepts that, and BeforeLoss restores the last copy from before. By default, the restore fails.
	// +optional
	// +kubebuilder:validation:Enum=Newest;BeforeLoss
	Copies string `json:"copies,omitempty"`
	// until restores each stream as of this time: the last copy from before it, and the messages up to that time from the
	// next copy. Consumers and buckets are as in the earlier copy. A message that was both published and removed between
	// two backups is in no copy.
	// +optional
	Until *metav1.Time `json:"until,omitempty"`
	// asOf reads a versioned S3 bucket as it was at this time, before files were deleted or overwritten.
	// +optional
	AsOf *metav1.Time `json:"asOf,omitempty"`
	// dryRun only lists the runs at the destination and the contents of the selected run in the status.
	// +optional
	DryRun bool `json:"dryRun,omitempty"`
	// listObjects makes a dry run list the objects of one bucket, or the entries of one key-value bucket, in
	// status.listing. It reads every run, unless run is set.
	// +optional
	ListObjects *ObjectQuery `json:"listObjects,omitempty"`
	// nats selects streams, and the accounts to restore them into.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=32
	NATS []NATSTarget `json:"nats,omitempty"`
	// garage selects buckets, and the clusters to restore them into.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=32
	Garage []GarageTarget `json:"garage,omitempty"`
	// job configures the Jobs. Defaults to that of the schedule, if scheduleName is set.
	// +optional
	Job JobTemplate `json:"job,omitzero"`
}

// NATSTarget restores streams of one source, with their consumers. With entries or onlyMissing, it instead writes
// entries into existing key-value buckets, as new revisions.
type NATSTarget struct {
	// connectionRef names the NatsConnection to restore through. One in another namespace needs a NatsReferenceGrant
	// from the kind HoldfastRestore.
	// +required
	ConnectionRef ObjectReference `json:"connectionRef,omitzero"`
	// source is the name of the NatsConnection that was backed up. Defaults to connectionRef.name.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$`
	Source string `json:"source,omitempty"`
	// streams selects streams by their names in the backup. Defaults to all.
	// +optional
	Streams Selection `json:"streams,omitzero"`
	// entries restores only these keys of the selected streams, which must be key-value buckets. The restore fails
	// without a change if a prefix or a key matches no entry in the backup.
	// +optional
	Entries *ObjectSelection `json:"entries,omitempty"`
	// onlyMissing restores only the keys that a key-value bucket does not have, or has deleted. It needs no
	// acknowledgement, and never replaces a value, so clients can keep writing.
	// +optional
	OnlyMissing bool `json:"onlyMissing,omitempty"`
	// rename restores selected streams under other names.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=256
	Rename []Rename `json:"rename,omitempty"`
}

// GarageTarget restores buckets of one source, with their settings. With objects or onlyMissing, it restores no
// settings.
type GarageTarget struct {
	// clusterRef names the GarageCluster to restore into. Another namespace needs the GarageReferenceGrant that a
	// GarageKey needs, and can restore only into its own GarageBuckets.
	// +required
	ClusterRef ObjectReference `json:"clusterRef,omitzero"`
	// source is the name of the GarageCluster that was backed up. Defaults to clusterRef.name.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$`
	Source string `json:"source,omitempty"`
	// buckets selects buckets by their names in the backup. Defaults to all.
	// +optional
	Buckets Selection `json:"buckets,omitzero"`
	// objects restores only these objects of the selected buckets. Defaults to all. The restore fails without a change if
	// a prefix, a key or a bucket matches no object in the backup.
	// +optional
	Objects *ObjectSelection `json:"objects,omitempty"`
	// onlyMissing restores only the objects whose keys the bucket does not have. It needs no acknowledgement, and clients
	// can keep writing. A key that a client is uploading is left alone, and named in status.objects.failures.
	// +optional
	OnlyMissing bool `json:"onlyMissing,omitempty"`
	// rename restores selected buckets under other names.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=256
	Rename []Rename `json:"rename,omitempty"`
}

// Rename gives a restored stream or bucket another name.
type Rename struct {
	// from is the name in the backup.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	From string `json:"from,omitempty"`
	// to is the name on the server. A key-value bucket or object store must keep its prefix, `KV_` or `OBJ_`.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	// +kubebuilder:validation:Pattern=`^[^*>/\\\s]+$`
	To string `json:"to,omitempty"`
}

// HoldfastRestoreStatus is the observed state of a restore.
type HoldfastRestoreStatus struct {
	OperationStatus `json:",inline"`
	ConflictStatus  `json:",inline"`
	// objects is the result for the objects of all buckets, and for selected key-value entries.
	// +optional
	Objects ObjectResults `json:"objects,omitzero"`
	// listing is the result of spec.listObjects.
	// +optional
	Listing ObjectListing `json:"listing,omitzero"`
	// folders lists up to 256 values for spec.path, after a dry run without one.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=256
	Folders []string `json:"folders,omitempty"`
	// contentsSecretRef names the Secret in which the restore keeps the list of all copies. After a dry run it also has
	// the backup's identities, for kubectl holdfast recover. It is deleted with the restore.
	// +optional
	ContentsSecretRef common.SecretReference `json:"contentsSecretRef,omitzero"`
}

// ConflictStatus has what a restore or a copy needs consent for.
type ConflictStatus struct {
	// conflicts lists the streams and buckets whose data would be overwritten, and other effects.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=4096
	Conflicts []Item `json:"conflicts,omitempty"`
	// overwriteToken accepts these conflicts as the value of the annotation backup.holdfast.dev/accept-overwrite. It is
	// valid for this object only, and not for a copy that is applied again.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=32
	OverwriteToken string `json:"overwriteToken,omitempty"`
}
