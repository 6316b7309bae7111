package v1beta1

import (
	"time"

	"github.com/holdfast-dev/holdfast/api/common"
)

// DefaultVerificationInterval applies if spec.verification.interval is absent.
const DefaultVerificationInterval = 168 * time.Hour

// VerificationSpec configures the verification of the servers' JetStream files.
type VerificationSpec struct {
	common.VerificationSpec `json:",inline"`
}
