package replace

import (
	"fmt"
	"slices"
)

// The reasons of a Status. The reason of the corresponding event has the prefix "OSDReplace".
const (
	ReasonStarted        = "Started"
	ReasonWaitingForJob  = "WaitingForJob"
	ReasonWaitingForRook = "WaitingForRook"
	ReasonDraining       = "Draining"
	ReasonStopping       = "Stopping"
	ReasonDestroyed      = "Destroyed"
	ReasonReadyForSwap   = "ReadyForSwap"
	ReasonProvisioning   = "Provisioning"
	ReasonStarting       = "Starting"
	ReasonCompleted      = "Completed"
	ReasonCancelled      = "Cancelled"
	ReasonLeftToRook     = "LeftToRook"

	ReasonRejected        = "Rejected"
	ReasonNotSelected     = "NotSelected"
	ReasonBlocked         = "Blocked"
	ReasonRetrying        = "Retrying"
	ReasonCancelRefused   = "CancelRefused"
	ReasonDiskRefused     = "DiskRefused"
	ReasonProvisionFailed = "ProvisionFailed"
	ReasonAbandoned       = "Abandoned"
)

// A Status describes the state of a replacement to the user.
type Status struct{ Reason, Message string }

// Statusf returns a Status with a formatted message.
func Statusf(reason, format string, args ...any) Status {
	return Status{reason, fmt.Sprintf(format, args...)}
}

// IsWarning reports whether the user may have to act.
func (s Status) IsWarning() bool {
	return slices.Contains([]string{
		ReasonRejected, ReasonBlocked, ReasonRetrying, ReasonCancelRefused, ReasonDiskRefused, ReasonProvisionFailed,
		ReasonAbandoned, ReasonNotSelected,
	}, s.Reason)
}

// LeftToRook is the status of any request on Rook 1.21 or later.
var LeftToRook = Status{ReasonLeftToRook, "Rook 1.21 and later replace OSDs themselves, so Holdfast takes no action."}
