package v1beta1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
)

// AnnotationDeletionPending is the UID of a resource whose deletion can be cancelled by applying its manifest.
const AnnotationDeletionPending = "garage.rajsingh.info/deletion-pending"

// AnnotationDismissLostObjects ends the report that a bucket lacks the objects that spec.deleteContents deleted before
// the deletion was stopped.
//   - On: GarageBucket
//   - Value: The key ID in the Ready condition
const AnnotationDismissLostObjects = "garage.rajsingh.info/dismiss-lost-objects"

// AnnotationAcceptBucketLoss creates every bucket that a GarageBucket reports as missing again, empty.
//   - On: GarageCluster
//   - Value: The ID in a GarageBucket's Ready condition, which identifies the present Garage nodes
const AnnotationAcceptBucketLoss = "garage.rajsingh.info/accept-bucket-loss"

// Finalizers.
const (
	// FinalizerBucket blocks deletion of a GarageBucket until its deletion policy is applied.
	FinalizerBucket = "garagebucket.garage.rajsingh.info/finalizer"
	// FinalizerKey blocks deletion of a GarageKey until its deletion policy is applied.
	FinalizerKey = "garagekey.garage.rajsingh.info/finalizer"
	// FinalizerAdminToken blocks deletion of a GarageAdminToken while a GarageCluster uses its Secret.
	FinalizerAdminToken = "garageadmintoken.garage.rajsingh.info/finalizer"
)

// MaxListed is the maximum length of the informational lists in a status.
const MaxListed = 256

// ResourcePhase summarizes the Ready condition.
// +kubebuilder:validation:Enum=Pending;Ready;Failed;Expired;Deleting
type ResourcePhase string

const (
	// PhasePending means that the object is waiting for another object.
	PhasePending ResourcePhase = "Pending"
	// PhaseReady means that the spec is applied.
	PhaseReady ResourcePhase = "Ready"
	// PhaseFailed means that the spec cannot be applied. The operator keeps trying.
	PhaseFailed ResourcePhase = "Failed"
	// PhaseExpired means that Garage no longer accepts the key.
	PhaseExpired ResourcePhase = "Expired"
	// PhaseDeleting means that the object's deletion is blocked.
	PhaseDeleting ResourcePhase = "Deleting"
)

// ResourceDeletionPolicy selects what happens in Garage when a GarageBucket or GarageKey is deleted.
// +kubebuilder:validation:Enum=Retain;Delete
type ResourceDeletionPolicy string

const (
	// DeletionRetain leaves the bucket or key in Garage.
	DeletionRetain ResourceDeletionPolicy = "Retain"
	// DeletionDelete deletes the bucket or key from Garage.
	DeletionDelete ResourceDeletionPolicy = "Delete"
)

// ResourceStatus has the status fields that buckets, keys, admin tokens and grants share.
type ResourceStatus struct {
	// conditions describe the current state. Ready reports whether the spec is applied.
	// +optional
	// +listType=map
	// +kubebuilder:validation:MaxItems=8
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
	// waits lists what the resource is waiting for, and whether the user must act.
	// +optional
	Waits common.Waits `json:"waits,omitempty"`
	// observedGeneration is the generation that the status describes.
	// +optional
	// +kubebuilder:validation:Minimum=0
	ObservedGeneration *int64 `json:"observedGeneration,omitempty"`
	// phase summarizes the Ready condition.
	// +optional
	Phase ResourcePhase `json:"phase,omitempty"`
}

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

// Permissions are the permissions of a key on a bucket. Each defaults to false.
type Permissions struct {
	// read allows listing and reading objects.
	// +optional
	Read bool `json:"read,omitempty"`
	// write allows writing and deleting objects.
	// +optional
	Write bool `json:"write,omitempty"`
	// owner allows configuring and deleting the bucket through the S3 API.
	// +optional
	Owner bool `json:"owner,omitempty"`
}

// SecretMetadata is the metadata of a Secret that the operator creates.
type SecretMetadata struct {
	// name is the Secret's name. Defaults to the name of the owning object.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$`
	Name string `json:"name,omitempty"`
	// labels are added to the Secret.
	// +optional
	// +kubebuilder:validation:MaxProperties=64
	Labels map[string]string `json:"labels,omitempty"`
	// annotations are added to the Secret.
	// +optional
	// +kubebuilder:validation:MaxProperties=64
	Annotations map[string]string `json:"annotations,omitempty"`
}
