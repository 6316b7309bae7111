package v1beta2

import (
	"time"

	"github.com/holdfast-dev/holdfast/api/common"
)

// DefaultVerificationInterval returns the interval that applies if spec.verification.interval is absent. An only
// replica has no schedule: it cannot be refilled, and a verification deletes the files of an unnoticed rollback.
func DefaultVerificationInterval(replicationFactor int32) time.Duration {
	if replicationFactor == 1 {
		return 0
	}
	return 720 * time.Hour
}

// VerificationSpec configures the verification of the storage nodes' blocks.
type VerificationSpec struct {
	common.VerificationSpec `json:",inline"`
}
