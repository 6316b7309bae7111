// Package common defines the types that all of Holdfast's API groups share.
// +kubebuilder:object:generate=true
package common

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// ConditionStalled is True while a wait needs the user, and absent otherwise. kstatus and Flux report it as Failed.
const ConditionStalled = "Stalled"

// Waits lists what a resource is waiting for. It is empty in a steady state.
// +listType=atomic
// +kubebuilder:validation:MaxItems=32
type Waits []Wait

// A Wait is one reason why an operation has not finished.
type Wait struct {
	// operation is the change that waits, such as Drain or Rollout.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=128
	Operation string `json:"operation,omitempty"`
	// step is the member or phase that the operation has reached.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	Step string `json:"step,omitempty"`
	// done is the number of steps that have finished.
	// +optional
	// +kubebuilder:validation:Minimum=1
	Done int32 `json:"done,omitempty"`
	// total is the number of steps, if that is known.
	// +optional
	// +kubebuilder:validation:Minimum=1
	Total int32 `json:"total,omitempty"`
	// gate names the check that has not passed. The reference of waits lists all gates.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=128
	Gate string `json:"gate,omitempty"`
	// reason is the reason of the conditions that report this wait, if it differs from the gate.
	// +optional
	// +kubebuilder:validation:MaxLength=128
	Reason string `json:"reason,omitempty"`
	// members are the first 64 servers, nodes or OSDs concerned.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=512
	Members []string `json:"members,omitempty"`
	// cause explains the wait to people. Its wording can change in any release.
	// +optional
	// +kubebuilder:validation:MaxLength=2048
	Cause string `json:"cause,omitempty"`
	// since is when this gate closed in this step.
	// +required
	Since metav1.Time `json:"since,omitzero"`
	// deadline is when the wait starts to need the user. Nothing else happens at that time. It is absent for work that
	// can take any time, such as copying data.
	// +optional
	Deadline *metav1.Time `json:"deadline,omitempty"`
	// needsUser is true if only the user can end the wait, or if it has lasted longer than is normal.
	// +required
	NeedsUser bool `json:"needsUser"`
	// remedies are the ways to end the wait, with the safest first. They apply once needsUser is true.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=8
	Remedies []Remedy `json:"remedies,omitempty"`
}

// A Remedy is something that the user can do to end a wait.
type Remedy struct {
	// description says what to do, and under which conditions.
	// +required
	// +kubebuilder:validation:MaxLength=2048
	Description string `json:"description"`
	// command is a program and its arguments, without shell syntax. Holdfast never runs it.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1024
	// +kubebuilder:validation:items:MaxLength=32768
	Command []string `json:"command,omitempty"`
	// discards is true if the remedy can discard data or credentials.
	// +required
	Discards bool `json:"discards"`
	// loss names what the remedy can discard.
	// +optional
	// +kubebuilder:validation:MaxLength=2048
	Loss string `json:"loss,omitempty"`
}
