package common

import "k8s.io/apimachinery/pkg/util/intstr"

// Maintenance suspends the operator's changes to a resource.
// +kubebuilder:validation:MinProperties=1
type Maintenance struct {
	// suspended stops the operator from changing the resource, except to handle its deletion. Defaults to false.
	// Mutable.
	// +optional
	Suspended *bool `json:"suspended,omitempty"`
}

// IsSuspended reports whether suspended is true.
func (m Maintenance) IsSuspended() bool { return m.Suspended != nil && *m.Suspended }

// PodDisruptionBudget limits concurrent evictions of a cluster's Pods.
// +kubebuilder:validation:XValidation:rule="!(has(self.minAvailable) && has(self.maxUnavailable))",message="minAvailable and maxUnavailable are mutually exclusive"
type PodDisruptionBudget struct {
	// enabled creates a PodDisruptionBudget. Defaults to true. Mutable.
	// +optional
	// +kubebuilder:default=true
	Enabled *bool `json:"enabled,omitempty"`
	// minAvailable is the number (2) or percentage (50%) of Pods that must stay available. Defaults to all but one in a
	// cluster with several Pods. Mutable.
	// +optional
	// +kubebuilder:validation:XValidation:rule="type(self) == int ? self >= 0 : self.matches('^([0-9]|[1-9][0-9]|100)%$')",message="must be a non-negative integer or a percentage such as 50%"
	MinAvailable *intstr.IntOrString `json:"minAvailable,omitempty"`
	// maxUnavailable is the number (1) or percentage (25%) of Pods that can be unavailable, as an alternative to
	// minAvailable. Mutable.
	// +optional
	// +kubebuilder:validation:XValidation:rule="type(self) == int ? self >= 0 : self.matches('^([0-9]|[1-9][0-9]|100)%$')",message="must be a non-negative integer or a percentage such as 50%"
	MaxUnavailable *intstr.IntOrString `json:"maxUnavailable,omitempty"`
}

// IsEnabled reports whether the cluster has a budget. b may be nil.
func (b *PodDisruptionBudget) IsEnabled() bool { return b == nil || b.Enabled == nil || *b.Enabled }

// IsFixed reports whether the user has set the limit, which then does not follow the cluster's health. b may be nil.
func (b *PodDisruptionBudget) IsFixed() bool {
	return b != nil && (b.MinAvailable != nil || b.MaxUnavailable != nil)
}
