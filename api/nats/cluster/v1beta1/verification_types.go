package v1beta1

import (
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/common"
)

// DefaultVerificationInterval applies if spec.verification.interval is absent.
const DefaultVerificationInterval = 168 * time.Hour

// DefaultVerificationRate applies if spec.verification.mebibytesPerSecond is absent.
const DefaultVerificationRate = 32

// VerificationSpec configures the verification of the servers' JetStream files.
type VerificationSpec struct {
	common.VerificationSpec `json:",inline"`

	// enabled adds the sidecar that reads the files to each server with a PVC, at its next restart. Defaults to true.
	// Setting it to false restarts the servers one at a time.
	// +optional
	Enabled *bool `json:"enabled,omitempty"`
	// mebibytesPerSecond limits the reads of a scan. Defaults to 32. A change applies to the next scan.
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=10000
	MebibytesPerSecond int32 `json:"mebibytesPerSecond,omitempty"`
	// resources replaces the sidecar's default requests (10m CPU, 32Mi memory) and limits (250m CPU, 256Mi memory). In a
	// Guaranteed Pod, the default requests equal those limits. Changing it restarts the servers one at a time.
	// +optional
	Resources *corev1.ResourceRequirements `json:"resources,omitempty"`
}
