package replace

import (
	"fmt"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/rook/degraded"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
	"github.com/holdfast-dev/holdfast/internal/rook/room"
)

var (
	// gateNotPaused waits for you to remove a do-not-reconcile label that the controller did not set.
	gateNotPaused = wait.Gate{Name: "NotPaused", Reason: ReasonBlocked}
	// gateRoom waits for room for the OSD's data, or for your consent to a degraded replacement.
	gateRoom = wait.Gate{Name: "Room", Reason: ReasonNoRoom}
	// gateRoomKnown waits for the OSDs that are down to be up or out, so that free space can be estimated.
	gateRoomKnown = wait.Gate{Name: "RoomKnown", Patience: 15 * time.Minute, Reason: ReasonBlocked}
	// gateStarted waits for the first step of an accepted request.
	gateStarted = wait.Gate{Name: "Started", Patience: wait.Startup, Reason: ReasonStarted}
	// gateDrained waits for Ceph to move the OSD's data.
	gateDrained = wait.Gate{Name: "Drained", Patience: wait.Unlimited, Reason: ReasonDraining}
	// gateDrainMoving waits for a drain in which no PG is moving to continue or end.
	gateDrainMoving = wait.Gate{Name: "DrainMoving", Patience: wait.Startup, Reason: ReasonDraining}
	// gateDisksRespond waits for you to remove a disk that makes the scan of its Kubernetes node hang.
	gateDisksRespond = wait.Gate{Name: "DisksRespond", Reason: ReasonBlocked}
	// gateFenced waits for Rook to see the label and the taint, and to end its prepare Job.
	gateFenced = wait.Gate{Name: "Fenced", Patience: rookRetry, Reason: ReasonWaitingForRook}
	// gateSwapAnnounced waits for the step that follows the destroy.
	gateSwapAnnounced = wait.Gate{Name: "SwapAnnounced", Patience: wait.Startup, Reason: ReasonDestroyed}
	// gateReplicasVerified waits for PGs to peer and report in a degraded replacement.
	gateReplicasVerified = wait.Gate{Name: "ReplicasVerified", Patience: wait.Brief, Reason: ReasonCheckingReplicas}
	// gateReplicasRecovered waits for PGs to recover before a degraded replacement.
	gateReplicasRecovered = wait.Gate{Name: "ReplicasRecovered", Patience: wait.Unlimited, Reason: ReasonCheckingReplicas}
	// gateDegradedSafe waits for you to correct what makes a degraded replacement unsafe.
	gateDegradedSafe = wait.Gate{Name: "DegradedSafe", Reason: ReasonBlocked}
	// gateBackfilled waits for Ceph to fill the new OSD.
	gateBackfilled = wait.Gate{Name: "Backfilled", Patience: wait.Unlimited, Reason: ReasonBackfilling}
)

var makeRoom = wait.Do("Add an OSD or free space, and the replacement continues")

// Drain is the progress of moving data off the OSD.
type Drain struct {
	Safe bool
	// Stored counts the placement groups on the OSD, and Unclean those in the cluster that are not active and clean.
	Stored, Unclean int
	// Moving is true while any placement group recovers or backfills.
	Moving bool
}

// settle records that Rook has seen the label and the taint.
func (in Input) settle() Input {
	in.Record.MarkSettled = in.isMarked() && (in.Record.MarkSettled || in.RookCaughtUp)
	in.Record.FenceSettled = in.Tainted && (in.Record.FenceSettled || in.RookCaughtUp)
	return in
}

// isFenced reports whether Rook can no longer take a blank disk on the node.
func (in Input) isFenced() bool { return in.Record.FenceSettled && in.RookJob == "" }

func (in Input) isSettled() bool { return in.Record.MarkSettled && in.isFenced() }

// isRetiring reports whether the next step depends on where the OSD's data is. It does not while the stop only waits
// for Rook, so that those polls are quick enough to see a reconcile begin.
func (in Input) isRetiring() bool {
	waitsForRook := in.Record.Fenced && in.isMarked() && in.OSD.Replicas > 0 && !in.settle().isSettled()
	return in.isIntact() && in.OSD.Requested && !waitsForRook
}

// NeedsDrain reports whether Decide reads Drain.
func (in Input) NeedsDrain() bool { return in.isRetiring() && !in.Slot.In }

// NeedsPlacement reports whether Decide reads Placement to decide about the old OSD. Set Drain first. The placement
// lists every PG, so it is not read while an ordinary drain makes progress.
func (in Input) NeedsPlacement() bool {
	return in.isRetiring() && !in.Drain.Safe && (!in.Drain.Moving || !in.isMarked() || in.OSD.AllowDegraded)
}

// ReportsRedundancy reports whether Decide reads Placement to describe the pools after a forced destroy.
func (in Input) ReportsRedundancy() bool { return in.Record.Degraded && !in.isIntact() }

// NeedsInspection reports whether the next steps depend on the result of Inspect, which a hung disk has delayed.
func (in Input) NeedsInspection() bool {
	return in.Record.Uninspected && (in.Slot.Destroyed || in.Record.Fenced && in.isRetiring())
}

// retire handles the reversible part, up to the destroy.
func (in Input) retire() Plan {
	switch {
	case !in.OSD.Requested:
		return in.cancel()
	case in.OSD.Paused && !in.OSD.InProgress:
		return in.report(None, gateNotPaused, "Another tool or user set the label %s.", rookapi.LabelDoNotReconcile).
			with(wait.Do("Remove it to continue", wait.Kubectl("label", in.ref(), rookapi.LabelDoNotReconcile+"-")...))
	case in.Hazard != "":
		return in.hazard(in.restart())
	case !in.isRetiring():
		return in.waitForRook()
	}
	in.Record.Drained = !in.Slot.In && (in.Drain.Safe || in.Record.Drained)
	verdict := room.Check(in.Placement, in.Record.OSD)
	if verdict.Problem() != "" || in.isCommitted() {
		return in.degrade(verdict)
	}
	return in.drainIfMeasured(verdict)
}

// drainIfMeasured keeps the OSD in, with its noout flag, while the forecast is unreliable.
func (in Input) drainIfMeasured(verdict room.Verdict) Plan {
	if in.Slot.In && len(verdict.Down) > 0 {
		return in.report(in.restart(), gateRoomKnown, "The free space cannot be estimated while other OSDs are down "+
			"but in: %s.", msgfmt.Names(verdict.Down)).with(wait.Do("Start those OSDs, or mark them out"), in.withdraw())
	}
	in.Record.Degraded, in.Record.KeepIn = false, false
	return in.drain()
}

// drain does not wait for Rook. If Rook overwrites the Deployment, the request is gone and the OSD is marked in again.
func (in Input) drain() Plan {
	switch {
	case !in.isMarked():
		return in.mark()
	case in.restart() == Start:
		return in.do(Start)
	case in.Slot.In:
		return in.markOut()
	case !in.Drain.Safe:
		return in.waitForDrain()
	}
	return in.stopAndDestroy(Destroy)
}

func (in Input) mark() Plan {
	return in.report(Mark, gateStarted, "Replacing a disk on %s (%s). Do not remove it yet.",
		in.Record.Node, in.Record.Disk.Details())
}

func (in Input) markOut() Plan {
	in.Record.MarkedOut = true
	return in.report(MarkOut, gateDrained, "The OSD is marked out, and Ceph is moving its data.%s", in.obstacles())
}

func (in Input) drainGate() wait.Gate {
	if in.Drain.Moving {
		return gateDrained
	}
	return gateDrainMoving
}

func (in Input) waitForDrain() Plan {
	progress, remedy := "and some PGs in the cluster are not clean.", checkCeph
	if in.Drain.Stored > 0 && in.Drain.Unclean == 0 {
		// A PG for which CRUSH finds no other OSD stays active+clean+remapped.
		progress, remedy = "but none is moving.", wait.Do("If too few OSDs are in, add one, or replace one OSD at a time")
	}
	return in.report(None, in.drainGate(), "%d PGs remain on the OSD, %s%s", in.Drain.Stored, progress, in.obstacles()).
		with(remedy, in.withdraw())
}

// obstacles returns sentences, each with a leading space, about what would delay the steps after the drain.
func (in Input) obstacles() (text string) {
	if in.Record.Uninspected {
		// The scan is not repeated until the stop, and the OSD's data may still be needed.
		text += fmt.Sprintf(" A scan of the disks on %s timed out, and is repeated before the OSD is stopped. "+
			"Do not remove the OSD's disk yet.", in.Record.Node)
	}
	if in.RookJob != "" {
		text += fmt.Sprintf(" Rook's Job %s is running, and must end before the OSD is stopped.", in.RookJob)
	}
	return text
}

// HungDisk describes a scan of the node's disks that timed out.
func HungDisk(record Record) wait.Wait {
	return gateDisksRespond.
		Closedf("A disk on %s does not respond, probably the OSD's (%s).", record.Node, record.Disk.Details()).
		With(wait.Do("Identify it in the kernel log, and remove it or reboot the node, but do not insert the new disk yet"))
}

func (in Input) stopAndDestroy(destroy Action) Plan {
	in.Record.Fenced = true
	switch {
	case !in.isSettled():
		return in.waitForRook()
	case in.Hung:
		return in.await(None, HungDisk(in.Record))
	case in.Record.Uninspected:
		return in.do(None)
	}
	if plan, running := in.stop(); running {
		return plan
	}
	return in.report(destroy, gateSwapAnnounced, "The OSD is destroyed. Its ID and CRUSH position are reserved.")
}

func (in Input) waitForRook() Plan {
	switch {
	case in.Record.Fenced && !in.Tainted:
		return in.report(None, gateFenced, "Adding the taint %s to %s, so that Rook ignores the new disk.",
			rookapi.FenceTaint, in.Record.Node).with(wait.Do("If the taint names another namespace, finish its replacement"))
	case in.RookJob != "":
		return in.report(None, gateFenced, "Waiting for Rook's Job %s on %s, which could take the new disk.",
			in.RookJob, in.Record.Node).
			with(in.kubectl("If a failed disk makes it hang, delete the Job", "delete", "job", in.RookJob))
	}
	return in.report(None, gateFenced, "Waiting for Rook to end its current reconcile or begin the next. "+
		"If Rook keeps retrying, this takes about 20 minutes.").with(restartRook)
}

// restart returns Start if the controller has stopped an OSD that still has data, and otherwise None.
func (in Input) restart() Action {
	if in.Record.Fenced && !in.Record.Drained && in.isMarked() && in.OSD.Replicas < in.Record.Replicas {
		return Start
	}
	return None
}

// isCommitted reports whether the OSD was stopped for a degraded replacement. The room is not estimated again from
// then on, because a stopped OSD reports less, and a different answer would start and stop it in turns.
func (in Input) isCommitted() bool {
	return in.Record.Degraded && in.OSD.AllowDegraded && in.OSD.Replicas == 0 && !in.Drain.Safe
}

// noRoom returns the wait of a request that cannot be drained, with the user's options.
func (in Input) noRoom(verdict room.Verdict) wait.Wait {
	if shortfall := degraded.Shortfall(verdict); shortfall != "" {
		return gateRoom.Closedf("%s A degraded replacement is not possible: %s.", verdict.Problem(), shortfall).With(makeRoom)
	}
	allow := in.allow("Or run with one replica fewer until the new disk is filled", rookapi.AnnotationAllowDegraded)
	return gateRoom.Closed(verdict.Problem()).With(makeRoom, allow.Discarding(degraded.Loss(verdict)...))
}

// degrade handles an OSD whose data has nowhere to go. Record.Degraded excludes every other OSD from doing the same.
func (in Input) degrade(verdict room.Verdict) Plan {
	request := degraded.Request{
		Placement: in.Placement, OSD: in.Record.OSD, Others: in.Others, Stopped: in.OSD.Replicas == 0 && in.Pods == 0,
	}
	if in.isCommitted() {
		verdict.Overfull = verdict.Overfull || in.Record.KeepIn
	}
	in.Record.Degraded = false
	switch conflict := request.Conflict(); {
	case in.OSD.AllowDegraded && conflict != "":
		return in.refuse(conflict) // KeepIn lasts, or Ceph would mark a dead OSD out and fill another
	case !in.OSD.AllowDegraded || degraded.Shortfall(verdict) != "":
		in.Record.KeepIn = false
		return in.await(in.restart(), in.noRoom(verdict))
	}
	in.Record.Degraded, in.Record.KeepIn = true, verdict.Overfull && in.Slot.In
	if plan, pending := in.prepareDegraded(); pending {
		return plan
	}
	switch rule := request.Check(); {
	case rule.Refusal != "":
		return in.refuse(rule.Refusal)
	case !rule.Allowed:
		return in.waitForReplicas(rule.Pending)
	}
	plan := in.stopAndDestroy(ForceDestroy)
	plan.Loss = degraded.Loss(verdict)
	return plan
}

// waitForReplicas warns if the wait lasts while the OSD is stopped. It does not start the OSD, because the rule would
// then pass and stop it again, and each turn would interrupt I/O and reset the alert.
func (in Input) waitForReplicas(cause string) Plan {
	gate := gateReplicasVerified
	if in.OSD.Replicas > 0 && in.Drain.Moving {
		gate = gateReplicasRecovered
	}
	return in.report(None, gate, "The degraded replacement is waiting, because %s.%s", cause, in.obstacles()).
		with(checkCeph, in.withdraw())
}

// prepareDegraded returns the next step before the rule applies, and false if there is none. Marking the OSD out moves
// the pools that do have another place.
func (in Input) prepareDegraded() (Plan, bool) {
	switch {
	case !in.isMarked():
		return in.mark(), true
	case in.Record.KeepIn && !in.Slot.NoOut:
		in.Record.SetNoOut = true
		return in.do(SetNoOut), true
	case in.Slot.In && !in.Record.KeepIn:
		return in.markOut(), true
	}
	return Plan{}, false
}

// refuse also starts the OSD again, because its replicas may now be needed.
func (in Input) refuse(cause string) Plan {
	return in.report(in.restart(), gateDegradedSafe, "A degraded replacement is not safe: %s.", cause).
		with(checkCeph, in.withdraw())
}

func (in Input) redundancy() degraded.Redundancy {
	if in.Placement.OSDs == nil {
		return degraded.Unknown
	}
	return degraded.RedundancyOf(room.Check(in.Placement, in.Record.OSD))
}

// backfill follows a degraded replacement from the start of the new OSD until its pools have all their replicas.
func (in Input) backfill() Plan {
	short := in.redundancy().Short
	if short == 0 {
		return in.completed()
	}
	in.Record.Fenced, in.Record.KeepIn = false, false
	return in.report(None, gateBackfilled, "The OSD is up and in, and %d PGs still lack a replica. "+
		"Do not stop another OSD yet.", short)
}

// withDegraded adds to any plan what a degraded replacement needs throughout: the removal of its noout flag, and the
// number of replicas in the status.
func (in Input) withDegraded(plan Plan) Plan {
	if plan.Record.SetNoOut && (!plan.Record.KeepIn || plan.Action == Forget) {
		if in.Slot.NoOut {
			return Plan{Record: plan.Record, Action: UnsetNoOut}
		}
		plan.Record.SetNoOut = false
	}
	if isShort := in.ReportsRedundancy() || plan.Action == ForceDestroy; isShort && plan.Wait.Blocks() {
		plan.Wait.Cause = strings.TrimSpace(in.redundancy().Summary + " " + plan.Wait.Cause)
	}
	return plan
}
