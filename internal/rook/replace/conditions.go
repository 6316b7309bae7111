package replace

import (
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

// The reasons of waits and notices. The reason of the corresponding event has the prefix "OSDReplace".
const (
	ReasonStarted          = "Started"
	ReasonWaitingForJob    = "WaitingForJob"
	ReasonWaitingForRook   = "WaitingForRook"
	ReasonDraining         = "Draining"
	ReasonCheckingReplicas = "CheckingReplicas"
	ReasonStopping         = "Stopping"
	ReasonDestroyed        = "Destroyed"
	ReasonReadyForSwap     = "ReadyForSwap"
	ReasonWaitingForNode   = "WaitingForNode"
	ReasonWiped            = "Wiped"
	ReasonProvisioning     = "Provisioning"
	ReasonStarting         = "Starting"
	ReasonBackfilling      = "Backfilling"
	ReasonCompleted        = "Completed"
	ReasonRestoring        = "Restoring"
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

// phases are the main reasons of a replacement, in order.
var phases = []string{ReasonDraining, ReasonStopping, ReasonReadyForSwap, ReasonProvisioning, ReasonStarting}

// Publish returns the wait of an OSD's replacement in the format of status.waits.
func Publish(id int, previous common.Waits, now time.Time, w wait.Wait) common.Waits {
	operation := wait.Operation{Name: "Replace", Step: ceph.Name(id)}
	if i := slices.Index(phases, w.Gate.Reason); i >= 0 {
		operation.Done = i
		operation.Total = len(phases)
	}
	return wait.Publish(nil, previous, now, operation.Waits(w.On(ceph.Name(id))), nil)
}

// A Notice is an event that nothing waits for.
type Notice struct {
	Reason, Note string
	Warning      bool
}

var (
	checkCeph   = wait.Do("Check the OSDs, the PGs and the flags", "ceph", "health", "detail")
	readRookLog = wait.Do("Read the Rook operator's log")
	restartRook = wait.Do("Restart the Rook operator")
)

func (in Input) ref() *appsv1.Deployment {
	d := rookapi.Ref(in.Namespace, in.Record.OSD)
	d.Annotations = in.OSD.Permissions.Annotations()
	return d
}

func (in Input) kubectl(text, verb string, args ...string) wait.Remedy {
	return wait.Do(text, append([]string{"kubectl", verb, "-n", in.Namespace}, args...)...)
}

func (in Input) allow(text, key string) wait.Remedy {
	return rookapi.Consent(in.ref(), key).Remedy(text)
}

func (in Input) withdraw() wait.Remedy { return withdraw(in.ref(), "Or cancel the replacement") }

func withdraw(d *appsv1.Deployment, text string) wait.Remedy {
	return rookapi.Consent(d, rookapi.AnnotationReplace).Withdraw(text)
}

// CanCancel reports whether the published waits offer a cancellation.
func CanCancel(d *appsv1.Deployment) bool {
	cancels := func(r common.Remedy) bool { return slices.Equal(r.Command, withdraw(d, "").Command) }
	return slices.ContainsFunc(rookapi.Waits(d), func(w common.Wait) bool {
		return slices.ContainsFunc(w.Remedies, cancels)
	})
}

// purge returns the steps that retire the OSD instead of replacing it.
func (in Input) purge(condition string) []wait.Remedy {
	name := ceph.Name(in.Record.OSD)
	remove := wait.Do("Then delete its Deployment", wait.Kubectl("delete", in.ref())...)
	if in.Slot.Destroyed {
		return []wait.Remedy{wait.Do(condition+", purge the destroyed OSD", "ceph", "osd", "purge", name, "--force"), remove}
	}

	return []wait.Remedy{
		withdraw(in.ref(), condition+", note these steps and cancel the replacement"),
		wait.Do("Then mark the OSD out, and add another if its data has no place", "ceph", "osd", "out", name),
		wait.Do("Then purge it, which Ceph refuses while its data is needed", "ceph", "osd", "purge", name), remove,
	}
}
