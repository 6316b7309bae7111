package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// HoldfastBackup is one run of a schedule: the backup, its verification, and the pruning of older runs. Create one to
// back up now. Deleting it cancels a running Job, and deletes nothing at the destination.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:path=holdfastbackups,singular=holdfastbackup,scope=Namespaced,shortName=hb,categories=holdfast
// +kubebuilder:printcolumn:name="Schedule",type=string,JSONPath=`.spec.scheduleName`
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Run",type=string,JSONPath=`.status.run`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type HoldfastBackup struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	// spec is the desired state. Immutable.
	// +required
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="spec is immutable: create another HoldfastBackup"
	Spec HoldfastBackupSpec `json:"spec,omitzero"`
	// status is the most recently observed state.
	// +optional
	// +kubebuilder:default={observedGeneration: 0}
	Status HoldfastBackupStatus `json:"status,omitzero"`
}

// HoldfastBackupList is a list of HoldfastBackups.
//
// +kubebuilder:object:root=true
type HoldfastBackupList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []HoldfastBackup `json:"items"`
}

// HoldfastBackupSpec is the desired state of a backup.
type HoldfastBackupSpec struct {
	// scheduleName names the HoldfastBackupSchedule in this namespace that has the sources and the destination.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$`
	ScheduleName string `json:"scheduleName,omitempty"`
}

// HoldfastBackupStatus is the observed state of a backup.
type HoldfastBackupStatus struct {
	OperationStatus `json:",inline"`
	Inventory       `json:",inline"`
	// destination is the schedule's destination when the backup started.
	// +optional
	Destination Destination `json:"destination,omitzero"`
	// path is the schedule's folder below the destination's prefix.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	Path string `json:"path,omitempty"`
}
