package replace

import (
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
	"github.com/holdfast-dev/holdfast/internal/rook/room"
)

const (
	// maxTriggers is the number of reconciles that Rook gets to use a disk, and triggerDelay the time for each.
	maxTriggers  = 3
	triggerDelay = 5 * time.Minute

	rookLog = "the Rook operator's log"
)

// LeftToRook returns the status of a request that Rook handles itself and the controller cannot follow.
func LeftToRook(osd rookapi.OSD, rejection string) Status {
	if !osd.Requested && !osd.InProgress {
		return Rejected(rejection)
	}
	return Statusf(ReasonLeftToRook, "%s Holdfast does not assist, but this version of Rook may act on the request: "+
		"read %s.", strings.TrimSuffix(rejection, manualProcedure), rookLog)
}

// Assist returns a new record as that of a replacement that Rook carries out.
func (r Record) Assist() Record {
	r.Assisted, r.Fenced, r.Degraded, r.KeepIn, r.SetNoOut = true, false, false, false, false
	return r
}

// assist follows a replacement that Rook carries out. It changes neither the OSD nor Rook's markers: its only actions
// are Trigger and Forget. It offers no degraded replacement, which would make two controllers drive the OSD.
func (in Input) assist() Plan {
	in.Record.Fenced = false
	if in.Match.Disk == nil {
		in.Record.Triggers = 0
	}
	switch {
	case !in.Slot.Exists:
		return in.abandoned()
	case in.isIntact():
		return in.followDrain()
	case in.Slot.Destroyed:
		return in.followSwap()
	}
	return in.followStart()
}

func (in Input) followDrain() Plan {
	switch verdict := room.Check(in.Placement, in.Record.OSD); {
	case !in.OSD.Requested && !in.OSD.InProgress:
		return in.cancelled()
	case in.OSD.ReadyForSwap:
		return in.falselyAnnounced()
	case !in.OSD.Requested:
		return in.report(None, ReasonWaitingForRook, "Waiting for Rook to cancel the replacement. "+
			"If this lasts, read %s.", rookLog)
	case in.Hazard != "":
		return in.report(None, ReasonBlocked, "%s", in.Hazard)
	case verdict.Problem() != "":
		return in.report(None, ReasonNoRoom, "%s Rook does not check this, and its drain does not end. Add an OSD or free "+
			"space, or remove the annotation %s and replace the OSD by hand.", verdict.Problem(), rookapi.AnnotationReplace)
	case !in.OSD.InProgress:
		return in.report(None, ReasonWaitingForRook, "Waiting for Rook to accept the request for the disk on %s (%s). "+
			"If this lasts, read %s.", in.Record.Node, in.Record.Disk.Details(), rookLog)
	case in.Slot.In:
		return in.report(None, ReasonStarted, "Rook is replacing a disk on %s (%s). Do not remove it yet.",
			in.Record.Node, in.Record.Disk.Details())
	case in.OSD.Replicas == 0:
		return in.report(None, ReasonStopping, "Rook has stopped the OSD, and destroys it once that is safe.")
	}
	// The message has nothing that changes after the drain, when a write could collide with Rook's.
	return in.report(None, ReasonDraining, "%d PGs remain on the OSD, and Rook waits until it is safe to destroy. "+
		"To cancel, remove the annotation %s.", in.Drain.Stored, rookapi.AnnotationReplace)
}

func (in Input) falselyAnnounced() Plan {
	return in.report(None, ReasonBlocked, "Do not pull the disk: the OSD is not destroyed, although the Deployment has "+
		"the annotation %s. If the Deployment was rolled back, undo that. Otherwise delete it, and Rook recreates it.",
		rookapi.AnnotationReadyForSwap)
}

func (in Input) followSwap() Plan {
	switch {
	case in.OSD.Replicas > 0:
		return in.report(None, ReasonBlocked, "The OSD is destroyed, but its Deployment still runs. Do not pull the disk "+
			"before you scale %s to 0.", rookapi.DeploymentName(in.Record.OSD))
	case in.Pods > 0:
		return in.report(None, ReasonStopping, "Waiting for the OSD's Pods on %s to terminate.", in.Record.Node)
	case !in.isAnnounced():
		return in.report(None, ReasonDestroyed, "Rook has destroyed the OSD. Wait for the annotation %s.",
			rookapi.AnnotationReadyForSwap)
	case in.Match.Disk == nil || in.DBMissing:
		plan := in.waitForDisk()
		if plan.Status.Reason == ReasonDiskRefused {
			plan.Status.Message = "Rook's next reconcile can still use a disk that it selects. " + plan.Status.Message
		}
		return plan
	}
	return in.trigger()
}

// trigger makes Rook look at the new disk. Rook can miss it, for example by reusing a prepare Job that is running.
func (in Input) trigger() Plan {
	disk, action := in.Match.Disk, None
	if in.Record.NewDisk == nil || in.Record.NewDisk.ID != disk.ID {
		in.Record.NewDisk, in.Record.Triggers = disk, 0
	}
	if in.Record.Triggers == 0 || in.Now.Sub(in.Record.TriggeredAt) >= triggerDelay {
		if in.Record.Triggers >= maxTriggers {
			return in.report(None, ReasonProvisionFailed, "Rook has not used %s. Read the log of its prepare Job on %s. "+
				"To retry, restart the Rook operator.", disk, in.Record.Node)
		}
		action, in.Record.Triggers, in.Record.TriggeredAt = Trigger, in.Record.Triggers+1, in.Now
	}
	return in.report(action, ReasonProvisioning, "Found %s, and triggered a reconcile so that Rook prepares it.", disk)
}

// followStart handles an OSD ID that a new disk has claimed.
func (in Input) followStart() Plan {
	switch {
	case in.NeedsNewDisk():
		return in.completed()
	case in.OSD.UUID == in.Slot.UUID:
		return in.starting(None)
	case in.OSD.ReadyForSwap && !in.Slot.New:
		return in.falselyAnnounced()
	}
	return in.report(None, ReasonProvisioning, "Rook is preparing the new disk and then recreates the Deployment. "+
		"If this lasts, read the log of its prepare Job on %s.", in.Record.Node)
}

// NeedsNewDisk reports whether Decide reads Record.NewDisk as the disk on which Rook has started the OSD. That can
// differ from the disk that the controller found.
func (in Input) NeedsNewDisk() bool {
	return in.Record.Assisted && !in.isIntact() && in.OSD.UUID == in.Slot.UUID && in.Slot.Up && in.Slot.In
}
