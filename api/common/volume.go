package common

import "k8s.io/apimachinery/pkg/api/resource"

// MaxGrownVolumes is the size limit of a list of GrownVolumes in a status.
const MaxGrownVolumes = 320

// GrownVolume is a volume that is larger than the spec requests.
type GrownVolume struct {
	// member is the server or node that uses it.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Member string `json:"member,omitempty"`
	// volume is its name, if the member can have several.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Volume string `json:"volume,omitempty"`
	// requested, if set, limits the record to a spec that requests this size.
	// +optional
	Requested *resource.Quantity `json:"requested,omitempty"`
	// size is the size that its replacement gets.
	// +required
	Size *resource.Quantity `json:"size,omitempty"`
}
