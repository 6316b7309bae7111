package replace

import (
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

const (
	// maxTriggers is the number of reconciles that Rook gets to use a disk, and triggerDelay the time for each.
	maxTriggers  = 3
	triggerDelay = 5 * time.Minute
	// rookRetry covers the longest delay before Rook repeats a failed reconcile.
	rookRetry = 30 * time.Minute
)

var (
	// gateRookFinished waits for you to follow a replacement by Rook that Holdfast does not support.
	gateRookFinished = wait.Gate{Name: "RookFinished", Reason: ReasonLeftToRook}
	// gateRookResponded waits for Rook to create the Deployment of the new OSD, or for Rook 1.21 or later to accept or
	// cancel the request.
	gateRookResponded = wait.Gate{Name: "RookResponded", Patience: rookRetry, Reason: ReasonWaitingForRook}
	// gateRookDestroyed waits for Rook 1.21 or later to stop and destroy the drained OSD.
	gateRookDestroyed = wait.Gate{Name: "RookDestroyed", Patience: wait.Startup, Reason: ReasonStopping}
	// gateScaledDown waits for you to repeat the request for a destroyed OSD that Rook still tries to run.
	gateScaledDown = wait.Gate{Name: "ScaledDown", Reason: ReasonBlocked}
	// gateRookUsedDisk waits for you to find out why Rook has ignored the new disk in three reconciles.
	gateRookUsedDisk = wait.Gate{Name: "RookUsedDisk", Reason: ReasonProvisionFailed}
)

// LeftToRookWait returns the wait of a request that Rook handles itself and the controller cannot follow.
func LeftToRookWait(d *appsv1.Deployment, rejection string) wait.Wait {
	if osd := rookapi.Describe(d); !osd.Requested && !osd.InProgress {
		return RejectedWait(d, rejection)
	}
	return gateRookFinished.Closedf("%s Holdfast does not assist, but this version of Rook may act on the request.",
		rejection).With(readRookLog)
}

// Assist returns a new record as that of a replacement that Rook carries out.
func (r Record) Assist() Record {
	wasStopped := r.Degraded && r.Fenced // by the controller, before it lost the record
	r.Assisted = true
	r.Fenced = wasStopped
	r.Degraded = wasStopped
	r.KeepIn = false
	r.SetNoOut = false
	return r
}

// assist follows a replacement that Rook carries out. It never sets Rook's markers, and takes only the steps that Rook
// omits. In a degraded replacement, Rook waits for a drain that cannot end, and continues once it finds the OSD
// destroyed.
func (in Input) assist() Plan {
	if !in.isIntact() {
		in.Record.Fenced = in.Record.Degraded && in.Slot.Destroyed && !in.isAnnounced()
	}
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

// followDrain handles an OSD that Rook has not destroyed yet.
func (in Input) followDrain() Plan {
	in.Record.Drained = !in.Slot.In && (in.Drain.Safe || in.Record.Drained)
	rule := in.Rule()
	switch {
	case in.OSD.ReadyForSwap && in.OSD.InProgress && !in.Record.Degraded: // otherwise ours, from before an upgrade
		return in.falselyAnnounced()
	case !in.OSD.Requested:
		return in.followCancel()
	case in.Hazard != "":
		return in.hazard(in.restart())
	case !in.isRetiring():
		return in.waitForRook()
	case in.cannotDrain(rule):
		return in.degrade(rule)
	case in.restart() == Start:
		return in.do(Start)
	}

	in.Record.Degraded = false
	in.Record.Fenced = in.Record.Offered
	if plan, pending := in.followAcceptance(); pending {
		return plan
	}
	return in.followProgress()
}

// followCancel starts the OSD itself, because Rook skips a tainted node.
func (in Input) followCancel() Plan {
	switch {
	case in.Record.Fenced && in.OSD.Exists && in.OSD.Replicas < in.Record.Replicas:
		return in.await(Start, in.checkOldOSDBack())
	case in.OSD.InProgress:
		return in.report(None, gateRookResponded, "Waiting for Rook to cancel the replacement.").with(readRookLog)
	}
	return in.cancelled()
}

// followAcceptance returns the wait for Rook to mark the OSD out, and false once it has.
func (in Input) followAcceptance() (Plan, bool) {
	if in.isMarked() {
		plan := in.report(None, gateStarted, "Rook is replacing a disk on %s (%s), and marks the OSD out in its next health "+
			"check. Do not remove the disk yet.%s", in.Record.Node, in.Record.Disk.Details(), in.describeKeptDB())
		return plan.with(readRookLog, restartRook), in.Slot.In
	}

	why := ""
	switch {
	case in.OSD.Paused:
		why = " Another tool or user set the label " + rookapi.LabelDoNotReconcile + "."
	case !in.RookCaughtUp:
		why = " Rook has not finished its reconcile."
	}

	return in.report(None, gateRookResponded, "Waiting for Rook to accept the request for the disk on %s (%s).%s",
		in.Record.Node, in.Record.Disk.Details(), why).with(readRookLog, restartRook), true
}

// followProgress handles an OSD that Rook has marked out.
func (in Input) followProgress() Plan {
	switch {
	case !in.Drain.Safe:
		return in.waitForDrain()
	case in.OSD.Replicas == 0 && in.Pods > 0:
		plan, _ := in.stop()
		return plan
	}

	// The message does not change while Rook takes these steps, when a write could collide with Rook's.
	return in.report(None, gateRookDestroyed, "The OSD is drained. Waiting for Rook to stop and destroy it.").
		with(readRookLog, restartRook)
}

func (in Input) falselyAnnounced() Plan {
	return in.report(None, gateOSDUnchanged, "Do not pull the disk: the OSD is not destroyed, although the Deployment "+
		"has the annotation %s.", rookapi.AnnotationReadyForSwap).
		with(wait.Do("If the Deployment was rolled back, undo that"), in.deleteDeployment())
}

// followSwap handles a destroyed OSD until Rook uses the new disk.
func (in Input) followSwap() Plan {
	if plan, pending := in.stopDestroyed(); pending {
		return plan
	}

	switch {
	case !in.isAnnounced():
		return in.report(None, gateSwapAnnounced, "The OSD is destroyed. Wait for Rook to add the annotation %s.",
			rookapi.AnnotationReadyForSwap).with(readRookLog)
	case in.Match.Disk == nil || in.DBMissing:
		plan := in.waitForDisk()
		if plan.Wait.Gate == gateSuitableDisk {
			plan.Wait.Cause = "Rook's next reconcile can still use a disk that it selects. " + plan.Wait.Cause
		}
		return plan
	case in.Record.Degraded && in.OSD.Exists:
		// A reconcile that refuses the new OSD (see followStart) would then wait 20 minutes for the other OSDs to be safe
		// to stop, which they are not without it. Rook finds the destroyed slot without the Deployment.
		in.Record.NewDisk = in.Match.Disk
		return in.report(Recreate, gateDiskPrepared, "Found %s, and deleted the old Deployment so that Rook creates "+
			"a new one.", in.Match.Disk)
	}
	return in.trigger()
}

// stopDestroyed returns the next step towards a destroyed OSD that is stopped and released, and false if there is none.
// If the user has destroyed the OSD, Rook announces the swap without those steps.
func (in Input) stopDestroyed() (Plan, bool) {
	switch {
	case in.OSD.Requested && !in.OSD.InProgress:
		plan, _ := in.followAcceptance()
		return plan, true
	case in.OSD.Replicas > 0 && !in.isMarked(): // Rook would start the Deployment again
		return in.report(None, gateScaledDown, "The OSD is destroyed, but its Deployment still runs.").with(
			in.allow("Repeat the request", rookapi.AnnotationReplace),
			wait.Do("Or stop the Deployment before you pull the disk", wait.Kubectl("scale", in.ref(), "--replicas=0")...),
		), true
	case in.OSD.Replicas > 0 || in.Pods > 0:
		in.Record.DestroyedByHand = in.Record.DestroyedByHand || in.OSD.Replicas > 0
		return in.stop()
	case !in.Record.DestroyedByHand || in.IsOffForSwap():
		return Plan{}, false
	case in.RookJob != "": // it may have opened the DB volume, or created the new OSD's key
		return in.waitForRook(), true
	}
	return in.do(Release), true
}

// trigger makes Rook look at the new disk. Rook can miss it, for example by reusing a prepare Job that is running.
func (in Input) trigger() Plan {
	disk := in.Match.Disk
	action := None
	if in.Record.NewDisk == nil || in.Record.NewDisk.ID != disk.ID {
		in.Record.NewDisk = disk
		in.Record.Triggers = 0
	}
	if in.Record.Triggers == 0 || in.Now.Sub(in.Record.TriggeredAt) >= triggerDelay {
		if in.Record.Triggers >= maxTriggers {
			return in.report(None, gateRookUsedDisk, "Rook has not used %s.", disk).with(in.readPrepareLog(), restartRook)
		}
		action = Trigger
		in.Record.Triggers++
		in.Record.TriggeredAt = in.Now
	}
	return in.report(action, gateDiskPrepared, "Found %s, and triggered a reconcile so that Rook prepares it.", disk)
}

func (in Input) readPrepareLog() wait.Remedy {
	return in.kubectl("Read the logs of Rook's prepare Jobs", "logs", "-l", "app=rook-ceph-osd-prepare", "--prefix")
}

// followStart handles an OSD ID that a new disk has claimed. Rook 1.21.3 to 1.21.5 refuse to start that OSD while a
// Deployment has the ID with another UUID. So the controller deletes the old Deployment, unless Rook has done so by the
// time that the disk is prepared.
func (in Input) followStart() Plan {
	switch {
	case in.OSD.UUID == in.Slot.UUID:
		return in.awaitNewOSD()
	case !in.OSD.Exists:
		return in.recreate()
	case !in.Slot.New && in.OSD.ReadyForSwap:
		return in.falselyAnnounced()
	case !in.Slot.New:
		return in.changedOutside()
	case in.RookJob != "":
		return in.report(None, gateDiskPrepared, "Rook's Job %s is preparing the new disk.", in.RookJob).
			with(in.readPrepareLog())
	case !in.knowsNewDisk():
		destroy := []string{"ceph", "osd", "destroy", "--force", ceph.Name(in.Record.OSD)}
		return in.report(None, gateDiskPrepared, "Rook's prepare Job has claimed the OSD ID and ended, but no disk on %s "+
			"has the new OSD.", in.Record.Node).with(in.readPrepareLog(),
			wait.Do("If the Job has failed, destroy the new OSD, which has never started, to try again", destroy...),
			wait.Do("If it has succeeded, delete the Deployment, and Rook recreates it", wait.Kubectl("delete", in.ref())...))
	}
	return in.recreate()
}

// knowsNewDisk reports whether a scan has found the OSD that now has the ID on Record.NewDisk.
func (in Input) knowsNewDisk() bool {
	return in.Record.NewDisk != nil && slices.Contains(in.Record.NewDisk.OSDs, in.Slot.UUID)
}

// NeedsNewDisk reports whether Decide reads Record.NewDisk as the disk on which Rook has prepared the OSD. That can
// differ from the disk that the controller found.
func (in Input) NeedsNewDisk() bool {
	isClaimed := in.Slot.New && !in.Slot.Destroyed && !in.isIntact()
	hasOldDeployment := in.OSD.Exists && in.OSD.UUID != in.Slot.UUID
	mayBePrepared := isClaimed && hasOldDeployment && in.RookJob == ""
	return in.Record.Assisted && (mayBePrepared || in.IsReplaced()) && !in.knowsNewDisk()
}
