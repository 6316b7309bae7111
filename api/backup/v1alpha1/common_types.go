package v1alpha1

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
)

// The maximum lengths of the lists in a status.
const (
	MaxRuns        = 128
	MaxItems       = 256
	MaxCopies      = 1024
	MaxConflicts   = 4096
	MaxCredentials = 256
)

// ObjectReference names an object, optionally in another namespace.
type ObjectReference struct {
	// name is the name of the object.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$`
	Name string `json:"name,omitempty"`
	// namespace defaults to the namespace of the referring object.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Namespace string `json:"namespace,omitempty"`
}

// Selection chooses names by patterns, in which * matches any characters and ? matches one.
type Selection struct {
	// include lists the names to choose. Defaults to all.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=255
	// +kubebuilder:validation:items:Pattern=`^[^\[\\]+$`
	Include []string `json:"include,omitempty"`
	// exclude lists the names to leave out. It overrides include.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=255
	// +kubebuilder:validation:items:Pattern=`^[^\[\\]+$`
	Exclude []string `json:"exclude,omitempty"`
}

// Destination is an S3 bucket or a PVC.
// +kubebuilder:validation:XValidation:rule="has(self.s3) != has(self.persistentVolumeClaim)",message="exactly one of s3 and persistentVolumeClaim must be set"
type Destination struct {
	// s3 stores the backups in an existing bucket.
	// +optional
	S3 S3Destination `json:"s3,omitzero"`
	// persistentVolumeClaim stores the backups on an existing PVC in this namespace.
	// +optional
	PersistentVolumeClaim VolumeDestination `json:"persistentVolumeClaim,omitzero"`
	// prefix is a folder within the bucket or the volume. Each schedule has its own folder below it.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	// +kubebuilder:validation:Pattern=`^[-_0-9A-Za-z][-_.0-9A-Za-z]*(/[-_0-9A-Za-z][-_.0-9A-Za-z]*)*$`
	Prefix string `json:"prefix,omitempty"`
	// encryption encrypts the backups with rclone's crypt format. To change the password, also change the prefix.
	// +optional
	Encryption Encryption `json:"encryption,omitzero"`
}

// S3Destination is a bucket that stores backups.
type S3Destination struct {
	S3Bucket `json:",inline"`
	// objectLock declares that the bucket has a default Object Lock retention. A backup then extends the retention of the
	// files that it inherits, and pruning leaves locked files alone.
	// +optional
	ObjectLock bool `json:"objectLock,omitempty"`
}

// S3Bucket is a bucket at any S3 endpoint.
type S3Bucket struct {
	// endpoint is the URL of the S3 API, such as https://s3.eu-west-1.amazonaws.com.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	// +kubebuilder:validation:Pattern=`^https?://[^@/?#\s]+(/[^@?#\s]*)?$`
	Endpoint string `json:"endpoint,omitempty"`
	// region is the region that requests are signed for. Defaults to the one that the service names.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	Region string `json:"region,omitempty"`
	// bucket is the name of the bucket.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[0-9A-Za-z][-_.0-9A-Za-z]*$`
	Bucket string `json:"bucket,omitempty"`
	// credentialsSecretRef names a Secret in this namespace with the keys access-key-id and secret-access-key, or
	// AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Without it, the Jobs use the AWS role of spec.job.serviceAccountName.
	// +optional
	CredentialsSecretRef common.SecretReference `json:"credentialsSecretRef,omitzero"`
	// caSecretRef names a Secret in this namespace whose key ca.crt has the trusted CA certificates. Defaults to the
	// public root certificates.
	// +optional
	CASecretRef common.SecretReference `json:"caSecretRef,omitzero"`
	// proxy is the URL of an HTTP proxy for this endpoint, such as http://proxy.example.com:3128. It cannot have a login.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	// +kubebuilder:validation:Pattern=`^https?://([-.0-9A-Za-z]+|\[[0-9A-Fa-f:]+\])(:[0-9]{1,5})?/?$`
	Proxy string `json:"proxy,omitempty"`
	// virtualHosted puts the bucket's name in the host name instead of the path.
	// +optional
	VirtualHosted bool `json:"virtualHosted,omitempty"`
}

// VolumeDestination is a PVC.
type VolumeDestination struct {
	// claimName is the name of the PVC.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$`
	ClaimName string `json:"claimName,omitempty"`
}

// Encryption selects the password of a destination. Backups cannot be restored without it.
type Encryption struct {
	// secretRef names a Secret in this namespace with the key password.
	// +required
	SecretRef common.SecretReference `json:"secretRef,omitzero"`
}

// JobTemplate configures the Jobs of a backup or a restore.
type JobTemplate struct {
	// timeout ends a Job that takes longer, and limits the lifetime of its credentials. It is from 1m to 168h, and
	// defaults to 6h.
	// +optional
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('1m') && duration(self) <= duration('168h')",message="must be from 1m to 168h"
	Timeout common.WholeDuration `json:"timeout,omitempty"`
	// workers is the number of streams and buckets that a Job processes in parallel. Defaults to 4.
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=64
	Workers int32 `json:"workers,omitempty"`
	// resources are those of the agent container. Defaults to requests of 100m CPU and 256Mi memory.
	// +optional
	Resources *corev1.ResourceRequirements `json:"resources,omitempty"`
	// scratchVolume gives each Job a PVC for its temporary files, which is deleted with the Job's Pod. Defaults to an
	// emptyDir on the Node's disk. A restore needs room there for the stream that it replaces.
	// +optional
	ScratchVolume ScratchVolume `json:"scratchVolume,omitzero"`
	// podLabels are added to the Pods, for example to match a NetworkPolicy.
	// +optional
	// +kubebuilder:validation:MaxProperties=64
	PodLabels map[string]string `json:"podLabels,omitempty"`
	// podAnnotations are added to the Pods.
	// +optional
	// +kubebuilder:validation:MaxProperties=64
	PodAnnotations map[string]string `json:"podAnnotations,omitempty"`
	// nodeSelector restricts the Kubernetes nodes that run the Pods.
	// +optional
	// +kubebuilder:validation:MaxProperties=64
	NodeSelector map[string]string `json:"nodeSelector,omitempty"`
	// tolerations are those of the Pods.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	Tolerations []corev1.Toleration `json:"tolerations,omitempty"`
	// imagePullSecrets name the Secrets in this namespace that can pull the agent's image.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	ImagePullSecrets []corev1.LocalObjectReference `json:"imagePullSecrets,omitempty"`
	// serviceAccountName names a ServiceAccount in this namespace, for its cloud credentials. It must have the
	// annotation backup.holdfast.dev/runs-jobs. The Pods get no token for the Kubernetes API.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$`
	ServiceAccountName string `json:"serviceAccountName,omitempty"`
	// runAsUser replaces the user ID 65532, for example with the owner of an NFS export.
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=2147483647
	RunAsUser int64 `json:"runAsUser,omitempty"`
	// runAsGroup replaces the group ID and fsGroup 65532.
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=2147483647
	RunAsGroup int64 `json:"runAsGroup,omitempty"`
	// assignedUID omits the user and group 65532 from the Pods, as the chart value podDefaults.assignedUIDs does for all.
	// +optional
	AssignedUID bool `json:"assignedUID,omitempty"`
}

// ScratchVolume is a generic ephemeral volume.
type ScratchVolume struct {
	// size is the size of the PVC in bytes, as a number with an optional suffix (k, M, G, T, P, Ki, Mi, Gi, Ti or Pi).
	// +required
	// +kubebuilder:validation:XIntOrString
	// +kubebuilder:validation:Schemaless
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=20
	// +kubebuilder:validation:Pattern=`^[1-9][0-9]{0,14}(\.[0-9]{1,3})?([kMGTP]|[KMGTP]i)?$`
	// +kubebuilder:validation:XValidation:rule="!(type(self) in [int]) || self > 0",message="must be a positive size"
	Size *resource.Quantity `json:"size,omitempty"`
	// storageClassName is the StorageClass of the PVC. Defaults to the default StorageClass.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$`
	StorageClassName string `json:"storageClassName,omitempty"`
}

// Phase is the step that a backup or a restore has reached.
// +kubebuilder:validation:Enum=Pending;Inspecting;Running;Verifying;Pruning;Blocked;Completed;Partial;Failed
type Phase string

// The phases. Completed, Partial and Failed are final.
const (
	PhasePending    Phase = "Pending"
	PhaseInspecting Phase = "Inspecting"
	PhaseRunning    Phase = "Running"
	PhaseVerifying  Phase = "Verifying"
	PhasePruning    Phase = "Pruning"
	PhaseBlocked    Phase = "Blocked"
	PhaseCompleted  Phase = "Completed"
	PhasePartial    Phase = "Partial"
	PhaseFailed     Phase = "Failed"
)

// IsFinal reports whether no further Job runs.
func (p Phase) IsFinal() bool { return p == PhaseCompleted || p == PhasePartial || p == PhaseFailed }

// OperationStatus has the status fields that backups and restores share.
type OperationStatus struct {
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
	// phase is the current step. The operation is Completed only if every stream and bucket was read back and matched, and
	// Partial if some data was backed up or restored.
	// +optional
	Phase Phase `json:"phase,omitempty"`
	// run is the name of the run at the destination. A restore can also take copies from earlier runs: see items.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	Run string `json:"run,omitempty"`
	// startedAt is when the operation started.
	// +optional
	StartedAt *metav1.Time `json:"startedAt,omitempty"`
	// finishedAt is when it completed or failed.
	// +optional
	FinishedAt *metav1.Time `json:"finishedAt,omitempty"`
	// progress is the latest report of the running Job.
	// +optional
	Progress Progress `json:"progress,omitzero"`
	// total sums up the streams and buckets.
	// +optional
	Total Totals `json:"total,omitzero"`
	// items lists up to 256 of them.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=256
	Items []Item `json:"items,omitempty"`
	// missing lists up to 256 streams and buckets that have failed, entirely or in part. The name * stands for all of a
	// source.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=256
	Missing []Item `json:"missing,omitempty"`
	// runs lists the newest 128 runs at the destination, oldest first.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=128
	Runs []Run `json:"runs,omitempty"`
	// ownerCluster is the Kubernetes cluster that had written the newest run when the operation began.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=8
	OwnerCluster string `json:"ownerCluster,omitempty"`
	// failure is why the operation failed.
	// +optional
	Failure Failure `json:"failure,omitzero"`
	// job describes the current Job.
	// This field is internal.
	// +optional
	Job JobStatus `json:"job,omitzero"`
	// credentials lists the credentials that the current Job has, and those that are not yet revoked.
	// This field is internal.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=256
	Credentials []Credential `json:"credentials,omitempty"`
}

// Progress is the state of a running Job.
type Progress struct {
	// done is the number of finished streams and buckets.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Done int64 `json:"done,omitempty"`
	// total is the number of all streams and buckets.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Total int64 `json:"total,omitempty"`
	// bytes is the amount of data transferred so far.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Bytes int64 `json:"bytes,omitempty"`
}

// Totals sum up streams and buckets.
type Totals struct {
	// items is the number of streams and buckets.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Items int64 `json:"items,omitempty"`
	// entries is the number of their messages and objects.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Entries int64 `json:"entries,omitempty"`
	// bytes is the size of their messages and objects.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Bytes int64 `json:"bytes,omitempty"`
}

// Item is one stream or bucket.
type Item struct {
	// kind is Stream, Bucket or Secrets. Key-value buckets and object stores are streams.
	// +required
	// +kubebuilder:validation:Enum=Stream;Bucket;Secrets
	Kind string `json:"kind,omitempty"`
	// source is the name of its source in the backup.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Source string `json:"source,omitempty"`
	// name is its name.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	Name string `json:"name,omitempty"`
	// entries is the number of its messages or objects.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Entries int64 `json:"entries,omitempty"`
	// bytes is their size.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Bytes int64 `json:"bytes,omitempty"`
	// run is the run that has this copy of it.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	Run string `json:"run,omitempty"`
	// lacks is the number of messages or objects that the backup could not read.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Lacks int64 `json:"lacks,omitempty"`
	// lacksConsumers is true if a stream was copied without some of its consumers.
	// +optional
	LacksConsumers bool `json:"lacksConsumers,omitempty"`
	// found is the number of the copy's entries that the target had after the restore.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Found *int64 `json:"found,omitempty"`
	// effect is set on a conflict that is no overwrite. With Expiry, restored messages expire at once. With Replication,
	// a mirror or a stream with sources can repeat or skip messages.
	// +optional
	// +kubebuilder:validation:Enum=Expiry;Replication
	Effect string `json:"effect,omitempty"`
	// problem explains a failure, an effect, or a doubt about the choice of this copy.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=512
	Problem string `json:"problem,omitempty"`
}

// Inventory describes the copies at a destination after a backup.
type Inventory struct {
	// copies has the last verified copy of up to 1,024 streams and buckets, oldest first. One without a run has none.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1024
	Copies []VerifiedCopy `json:"copies,omitempty"`
	// held lists up to 256 copies that are kept although spec.retention has expired them.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=256
	Held []HeldCopy `json:"held,omitempty"`
}

// VerifiedCopy is the last verified copy of a stream or bucket.
type VerifiedCopy struct {
	Item `json:",inline"`
	// startedAt is when its run began.
	// +optional
	StartedAt *metav1.Time `json:"startedAt,omitempty"`
	// checkedAt is a time since which all of its files have been read back.
	// +optional
	CheckedAt *metav1.Time `json:"checkedAt,omitempty"`
}

// HeldCopy is an expired copy that is kept.
type HeldCopy struct {
	Item `json:",inline"`
	// reason is BeforeLoss if the item has since vanished or was emptied, LastComplete if all later copies lack
	// something, and Locked while Object Lock retains the copy.
	// +required
	// +kubebuilder:validation:Enum=BeforeLoss;LastComplete;Locked
	Reason string `json:"reason,omitempty"`
	// lossToken gives up the copy if it is in the schedule's annotation backup.holdfast.dev/accept-copy-loss.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=32
	LossToken string `json:"lossToken,omitempty"`
}

// Run is one backup at the destination.
type Run struct {
	// name is the value for spec.run of a HoldfastRestore.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	Name string `json:"name,omitempty"`
	// startedAt is when the backup began.
	// +optional
	StartedAt *metav1.Time `json:"startedAt,omitempty"`
	// scheduleUID is the UID of the schedule that wrote the run. A recreated schedule or a copy of one has another UID,
	// but the same folder. It is set in lists of runs.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=36
	ScheduleUID string `json:"scheduleUID,omitempty"`
	// verified reports whether the run has a copy that was read back and matched.
	// +optional
	Verified bool `json:"verified,omitempty"`
	// partial reports whether any copy is incomplete, unverified, missing or pruned.
	// +optional
	Partial bool `json:"partial,omitempty"`
	Totals  `json:",inline"`
}

// Failure is the cause of a failed operation.
type Failure struct {
	// reason is the reason of the Ready condition.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	Reason string `json:"reason,omitempty"`
	// message is its message.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=2048
	Message string `json:"message,omitempty"`
}

// JobStatus is the journal of an operation's Jobs.
type JobStatus struct {
	// serial counts the Jobs that have ended.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Serial int32 `json:"serial,omitempty"`
	// name is the name of the current Job.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Name string `json:"name,omitempty"`
	// uid is set once that Job exists.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=36
	UID string `json:"uid,omitempty"`
	// waitingSince is when a source of this Job was first unavailable.
	// +optional
	WaitingSince *metav1.Time `json:"waitingSince,omitempty"`
	// interruptions counts the Jobs of this phase that ended without a result. The third fails the operation.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Interruptions int32 `json:"interruptions,omitempty"`
}

// CredentialType is how a Job logs in to a source.
// +kubebuilder:validation:Enum=TemporaryKey;TemporaryUser;ConnectionLogin
type CredentialType string

const (
	// TemporaryKey is an expiring Garage key for the selected buckets.
	TemporaryKey CredentialType = "TemporaryKey"
	// TemporaryUser is an expiring NatsUser with only the subjects that the Job needs.
	TemporaryUser CredentialType = "TemporaryUser"
	// ConnectionLogin is a copy of the NatsConnection's own login, which is neither restricted nor revoked.
	ConnectionLogin CredentialType = "ConnectionLogin"
)

// Credential is the access of one Job to one source.
type Credential struct {
	// type is the kind of access.
	// +required
	Type CredentialType `json:"type,omitempty"`
	// source names the GarageCluster or NatsConnection.
	// +required
	Source ObjectReference `json:"source,omitzero"`
	// id is the ID of the Garage key, or the name of the NatsUser in the NatsConnection's namespace.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	ID string `json:"id,omitempty"`
	// job is the name of the Job.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Job string `json:"job,omitempty"`
	// expiresAt is when a temporary credential expires at the latest.
	// +optional
	ExpiresAt *metav1.Time `json:"expiresAt,omitempty"`
}
