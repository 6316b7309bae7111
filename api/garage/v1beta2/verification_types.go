package v1beta2

import (
	"time"

	"github.com/holdfast-dev/holdfast/api/common"
)

// DefaultVerificationInterval applies if spec.verification.interval is absent.
const DefaultVerificationInterval = 720 * time.Hour

// VerificationSpec configures the verification of the storage nodes' blocks.
type VerificationSpec struct {
	common.VerificationSpec `json:",inline"`
}
