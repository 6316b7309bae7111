package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
)

// HoldfastBackupSchedule defines which streams and buckets are backed up, where to, when, and for how long the backups
// are kept. Deleting it deletes nothing at the destination.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:path=holdfastbackupschedules,singular=holdfastbackupschedule,scope=Namespaced,shortName=hbs,categories=holdfast
// +kubebuilder:printcolumn:name="Schedule",type=string,JSONPath=`.spec.schedule`
// +kubebuilder:printcolumn:name="Last Verified",type=date,JSONPath=`.status.lastVerified.startedAt`
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:validation:XValidation:rule="size(self.metadata.name) <= 52",message="the name has at most 52 characters"
type HoldfastBackupSchedule struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	// spec is the desired state.
	// +required
	Spec HoldfastBackupScheduleSpec `json:"spec,omitzero"`
	// status is the most recently observed state.
	// +optional
	// +kubebuilder:default={observedGeneration: 0}
	Status HoldfastBackupScheduleStatus `json:"status,omitzero"`
}

// HoldfastBackupScheduleList is a list of HoldfastBackupSchedules.
//
// +kubebuilder:object:root=true
type HoldfastBackupScheduleList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []HoldfastBackupSchedule `json:"items"`
}

// HoldfastBackupScheduleSpec is the desired state of a schedule. Every field is mutable.
// +kubebuilder:validation:XValidation:rule="!has(self.timeZone) || has(self.schedule)",message="timeZone requires schedule"
// +kubebuilder:validation:XValidation:rule="!has(self.sources.identities) || !self.sources.identities || has(self.destination.encryption)",message="sources.identities requires destination.encryption"
type HoldfastBackupScheduleSpec struct {
	// schedule is a cron expression with five fields, or a macro such as @daily. A run that is due during another one
	// starts after it. Without a schedule, a backup runs only when you create a HoldfastBackup.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=128
	Schedule string `json:"schedule,omitempty"`
	// timeZone is the IANA name of the schedule's time zone, such as Europe/Berlin. Defaults to UTC.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	TimeZone string `json:"timeZone,omitempty"`
	// suspend stops scheduled runs. It affects neither a running backup nor one that you create.
	// +optional
	Suspend bool `json:"suspend,omitempty"`
	// sources selects the data. It is evaluated for each run, so new streams and buckets are included.
	// +required
	Sources Sources `json:"sources,omitzero"`
	// destination is where the backups are stored.
	// +required
	Destination Destination `json:"destination,omitzero"`
	// retention limits the copies at the destination. By default, nothing is pruned.
	// +optional
	Retention Retention `json:"retention,omitzero"`
	// verification configures how each backup is read back.
	// +optional
	Verification Verification `json:"verification,omitzero"`
	// job configures the Jobs.
	// +optional
	Job JobTemplate `json:"job,omitzero"`
}

// Sources lists what a schedule backs up.
// +kubebuilder:validation:XValidation:rule="has(self.nats) && size(self.nats) > 0 || has(self.garage) && size(self.garage) > 0 || has(self.identities) && self.identities",message="at least one source is required"
type Sources struct {
	// nats selects streams with their consumers, key-value buckets and object stores.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=32
	NATS []NATSSource `json:"nats,omitempty"`
	// garage selects buckets with their settings.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=32
	Garage []GarageSource `json:"garage,omitempty"`
	// identities includes the Secrets that Holdfast has generated in this namespace: NATS seeds and records, and the
	// credentials of NatsUsers and GarageKeys. It requires destination.encryption.
	// +optional
	Identities bool `json:"identities,omitempty"`
}

// NATSSource selects the streams behind one or more NatsConnections. In a backup, each source has the name of its
// NatsConnection.
// +kubebuilder:validation:XValidation:rule="has(self.connectionRef) != has(self.connectionSelector)",message="exactly one of connectionRef and connectionSelector must be set"
type NATSSource struct {
	// connectionRef names a NatsConnection. One in another namespace needs a NatsReferenceGrant from the kind
	// HoldfastBackup.
	// +optional
	ConnectionRef ObjectReference `json:"connectionRef,omitzero"`
	// connectionSelector selects NatsConnections in this namespace by label.
	// +optional
	ConnectionSelector *metav1.LabelSelector `json:"connectionSelector,omitempty"`
	// streams selects streams by their names on the server. The stream of a key-value bucket is `KV_<bucket>`, and that
	// of an object store is `OBJ_<bucket>`. Defaults to all streams of the account.
	// +optional
	Streams Selection `json:"streams,omitzero"`
}

// GarageSource selects buckets of one Garage cluster. In a backup, the source has the name of its GarageCluster.
type GarageSource struct {
	// clusterRef names a GarageCluster, which can be a management handle. In its own namespace, every bucket can be
	// selected. Another namespace needs the GarageReferenceGrant that a GarageKey needs, and can select only its own
	// GarageBuckets.
	// +required
	ClusterRef ObjectReference `json:"clusterRef,omitzero"`
	// bucketSelector limits the source to the GarageBuckets in this namespace that have these labels.
	// +optional
	BucketSelector *metav1.LabelSelector `json:"bucketSelector,omitempty"`
	// buckets selects buckets by their global alias. Defaults to all.
	// +optional
	Buckets Selection `json:"buckets,omitzero"`
	// excludeK2V accepts that the backups lack the items of Garage's key-value API (K2V), which they never contain.
	// Without it, every backup of a cluster that has such items is Partial.
	// +optional
	ExcludeK2V bool `json:"excludeK2V,omitempty"`
}

// Retention keeps the copy of a stream or bucket if any rule keeps it. The last verified copy is always kept, and so
// are those in status.held. If all retained copies of a stream share a file, one older copy stays too.
type Retention struct {
	// keepLast is the number of verified copies to keep of each stream and bucket.
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=10000
	KeepLast int32 `json:"keepLast,omitempty"`
	// keepDays keeps every copy for this many days.
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=36500
	KeepDays int32 `json:"keepDays,omitempty"`
	// keepDaily keeps the last verified copy of each day, in UTC, for this many days.
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=36500
	KeepDaily int32 `json:"keepDaily,omitempty"`
	// credentialsSecretRef names a Secret with other S3 credentials for pruning, so that those of the destination need no
	// permission to delete.
	// +optional
	CredentialsSecretRef common.SecretReference `json:"credentialsSecretRef,omitzero"`
}

// Verification configures the check after each backup. Everything new is always read back.
type Verification struct {
	// samplePercent is the share of the unchanged objects and streams that is read back too. The share rotates, so the
	// default of 5 reads everything within 20 backups.
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100
	SamplePercent int32 `json:"samplePercent,omitempty"`
}

// HoldfastBackupScheduleStatus is the observed state of a schedule. The destination is the record of what exists.
type HoldfastBackupScheduleStatus struct {
	// conditions describe the current state.
	// +optional
	// +listType=map
	// +listMapKey=type
	// +kubebuilder:validation:MaxItems=8
	Conditions []metav1.Condition `json:"conditions,omitempty"`
	// waits lists what the resource is waiting for, and whether the user must act.
	// +optional
	Waits common.Waits `json:"waits,omitempty"`
	// observedGeneration is the generation that the status describes.
	// +optional
	// +kubebuilder:validation:Minimum=0
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// path is the schedule's folder below the destination's prefix. A restore in another cluster needs it.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	Path string `json:"path,omitempty"`
	// destination is the one that lastVerified, runs, copies and held describe.
	// +optional
	Destination Destination `json:"destination,omitzero"`
	// previous describes the runs from before the last change of the destination, the prefix or the password's Secret.
	// A restore from this schedule does not find them, and retention does not delete them.
	// +optional
	Previous PreviousDestination `json:"previous,omitzero"`
	// sources lists up to 256 NatsConnections and GarageClusters that the schedule covers.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=256
	Sources []SourceReference `json:"sources,omitempty"`
	// lastScheduleTime is when the latest scheduled run was due.
	// +optional
	LastScheduleTime *metav1.Time `json:"lastScheduleTime,omitempty"`
	// nextScheduleTime is when the next run is due.
	// +optional
	NextScheduleTime *metav1.Time `json:"nextScheduleTime,omitempty"`
	// lastVerified is the newest run that was complete and verified.
	// +optional
	LastVerified Run `json:"lastVerified,omitzero"`
	// runs lists the newest 128 runs that the latest backup found at the destination, oldest first.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=128
	Runs      []Run `json:"runs,omitempty"`
	Inventory `json:",inline"`
}

// PreviousDestination has what a HoldfastRestore needs to reach a schedule's earlier runs.
type PreviousDestination struct {
	// destination is the value for spec.destination.
	// +required
	Destination Destination `json:"destination,omitzero"`
	// path is the value for spec.path.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	Path string `json:"path,omitempty"`
	// newestRun is the newest run there that has a verified copy.
	// +required
	NewestRun Run `json:"newestRun,omitzero"`
}

// SourceReference names a NatsConnection or a GarageCluster.
type SourceReference struct {
	// kind is the kind of the object.
	// +required
	// +kubebuilder:validation:Enum=NatsConnection;GarageCluster
	Kind            string `json:"kind,omitempty"`
	ObjectReference `json:",inline"`
}
