package replace

import (
	"fmt"
	"slices"
)

// The reasons of a Status. The reason of the corresponding event has the prefix "OSDReplace".
const (
	ReasonStarted          = "Started"
	ReasonWaitingForJob    = "WaitingForJob"
	ReasonWaitingForRook   = "WaitingForRook"
	ReasonDraining         = "Draining"
	ReasonCheckingReplicas = "CheckingReplicas"
	ReasonStopping         = "Stopping"
	ReasonDestroyed        = "Destroyed"
	ReasonReadyForSwap     = "ReadyForSwap"
	ReasonProvisioning     = "Provisioning"
	ReasonStarting         = "Starting"
	ReasonBackfilling      = "Backfilling"
	ReasonCompleted        = "Completed"
	ReasonCancelled        = "Cancelled"

	ReasonRejected        = "Rejected"
	ReasonNotSelected     = "NotSelected"
	ReasonLeftToRook      = "LeftToRook"
	ReasonNoRoom          = "NoRoom"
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
		ReasonAbandoned, ReasonNotSelected, ReasonNoRoom, ReasonLeftToRook,
	}, s.Reason)
}

// IsFinal reports whether the status ends a replacement.
func (s Status) IsFinal() bool {
	return slices.Contains([]string{ReasonCompleted, ReasonCancelled, ReasonAbandoned}, s.Reason)
}
