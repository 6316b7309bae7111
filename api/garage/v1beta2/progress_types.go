package v1beta2

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// ProgressState says whether the remaining work is decreasing.
// +kubebuilder:validation:Enum=Progressing;Delayed;NoProgress;Unknown
type ProgressState string

const (
	// ProgressProgressing means that the work of every busy node is decreasing.
	ProgressProgressing ProgressState = "Progressing"
	// ProgressDelayed means that Garage has scheduled the remaining blocks for later.
	ProgressDelayed ProgressState = "Delayed"
	// ProgressNone means that the work of a node is not decreasing.
	ProgressNone ProgressState = "NoProgress"
	// ProgressUnknown means that the rate of a node has not been measured.
	ProgressUnknown ProgressState = "Unknown"
)

// Progress is the remaining work in the current phase of a drain, rebuild or migration.
type Progress struct {
	// state says whether the work is decreasing.
	// +required
	State ProgressState `json:"state,omitempty"`
	// remainingBlocks counts the blocks to copy or check.
	// +optional
	// +kubebuilder:validation:Minimum=1
	RemainingBlocks int64 `json:"remainingBlocks,omitempty"`
	// doneBlocks is by how much remainingBlocks has fallen.
	// +optional
	// +kubebuilder:validation:Minimum=1
	DoneBlocks int64 `json:"doneBlocks,omitempty"`
	// remainingRows counts a draining node's metadata rows.
	// +optional
	// +kubebuilder:validation:Minimum=1
	RemainingRows int64 `json:"remainingRows,omitempty"`
	// blocksPerMinute is the measured rate.
	// +optional
	// +kubebuilder:validation:Minimum=1
	BlocksPerMinute int64 `json:"blocksPerMinute,omitempty"`
	// estimatedEnd is when the blocks are done at that rate.
	// +optional
	EstimatedEnd *metav1.Time `json:"estimatedEnd,omitempty"`
}
