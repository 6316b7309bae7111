package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// HoldfastCopy copies the objects of a bucket at any S3 service into a GarageBucket, once, and compares both sides.
// Another HoldfastCopy transfers only what has changed. It overwrites and deletes nothing until you acknowledge that.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:path=holdfastcopies,singular=holdfastcopy,scope=Namespaced,shortName=hcp,categories=holdfast
// +kubebuilder:printcolumn:name="Bucket",type=string,JSONPath=`.spec.bucketName`
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Result",type=string,JSONPath=`.status.comparison.result`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type HoldfastCopy struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	// spec is the desired state. Immutable.
	// +required
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="spec is immutable: create another HoldfastCopy"
	Spec HoldfastCopySpec `json:"spec,omitzero"`
	// status is the most recently observed state.
	// +optional
	// +kubebuilder:default={observedGeneration: 0}
	Status HoldfastCopyStatus `json:"status,omitzero"`
}

// HoldfastCopyList is a list of HoldfastCopies.
//
// +kubebuilder:object:root=true
type HoldfastCopyList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []HoldfastCopy `json:"items"`
}

// HoldfastCopySpec is the desired state of a copy.
type HoldfastCopySpec struct {
	// source is the bucket to read. Its credentials need only to list and to read.
	// +required
	Source S3Bucket `json:"source,omitzero"`
	// bucketName names the GarageBucket in this namespace to write to. If its GarageCluster is in another namespace,
	// the copy needs the GarageReferenceGrant that a GarageKey needs.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$`
	BucketName string `json:"bucketName,omitempty"`
	// deleteExtra deletes the objects that the source does not have, after an acknowledgement.
	// +optional
	DeleteExtra bool `json:"deleteExtra,omitempty"`
	// compareContent reads every object on both sides. By default, equal sizes and ETags count as equal content.
	// +optional
	CompareContent bool `json:"compareContent,omitempty"`
	// dryRun only compares both sides, and checks the quotas and the free space.
	// +optional
	DryRun bool `json:"dryRun,omitempty"`
	// job configures the Jobs.
	// +optional
	Job JobTemplate `json:"job,omitzero"`
}

// HoldfastCopyStatus is the observed state of a copy.
type HoldfastCopyStatus struct {
	OperationStatus `json:",inline"`
	ConflictStatus  `json:",inline"`
	// comparison is the latest comparison of both sides.
	// +optional
	Comparison Comparison `json:"comparison,omitzero"`
	// baseline lets a later HoldfastCopy between the same buckets skip the objects that have not changed since.
	// +optional
	Baseline CopyBaseline `json:"baseline,omitzero"`
}

// CopyBaseline has the times before which a comparison has checked the objects.
type CopyBaseline struct {
	// bucketID is the ID of the target in Garage.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	BucketID string `json:"bucketID,omitempty"`
	// sourceTime is the time on the source's clock.
	// +optional
	SourceTime *metav1.Time `json:"sourceTime,omitempty"`
	// targetTime is the time on Garage's clock.
	// +optional
	TargetTime *metav1.Time `json:"targetTime,omitempty"`
}

// Comparison counts objects by how the source and the target differ.
type Comparison struct {
	// result is Equal if both sides have the same keys, with the same content, headers and user metadata.
	// +required
	// +kubebuilder:validation:Enum=Equal;Different
	Result string `json:"result,omitempty"`
	// same objects are equal on both sides.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Same int64 `json:"same,omitempty"`
	// missing objects are only at the source.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Missing int64 `json:"missing,omitempty"`
	// changed objects differ.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Changed int64 `json:"changed,omitempty"`
	// extra objects are only in the target.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Extra int64 `json:"extra,omitempty"`
	// unreadable objects could not be compared.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Unreadable int64 `json:"unreadable,omitempty"`
	// lastWrite is the time of the target's newest object. An acknowledgement does not cover later ones.
	// +optional
	LastWrite *metav1.Time `json:"lastWrite,omitempty"`
	// notKept names the features of the source that are not copied, such as versions, and those that it did not reveal.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=512
	NotKept string `json:"notKept,omitempty"`
}
