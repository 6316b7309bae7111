package replace

import (
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/rook/capacity"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

var (
	// gateResumed waits for you to remove a do-not-reconcile label that the controller did not set.
	gateResumed = wait.Gate{Name: "Resumed", Reason: ReasonBlocked}
	// gateRoom waits for room for the OSD's data, or for your consent to a degraded replacement.
	gateRoom = wait.Gate{Name: "RoomForData", Reason: ReasonNoRoom}
	// gateRoomKnown waits for the OSDs that are down to be up or out, so that free space can be estimated.
	gateRoomKnown = wait.Gate{Name: "RoomKnown", Patience: 15 * time.Minute, Reason: ReasonBlocked}
	// gateStarted waits for the first step of an accepted request.
	gateStarted = wait.Gate{Name: "Started", Patience: wait.Startup, Reason: ReasonStarted}
	// gateDrained waits for Ceph to move the OSD's data.
	gateDrained = wait.Gate{Name: "Drained", Patience: wait.Measured, Reason: ReasonDraining}
	// gateDrainMoving waits for a drain in which no PG is moving to continue or end.
	gateDrainMoving = wait.Gate{Name: "DrainMoving", Patience: wait.Startup, Reason: ReasonDraining}
	// gateDisksRespond waits for you to remove a disk that makes the scan of its Kubernetes node hang.
	gateDisksRespond = wait.Gate{Name: "DisksRespond", Reason: ReasonBlocked}
	// gateFenced waits for Rook to see the label and the taint, and to end its prepare Job.
	gateFenced = wait.Gate{Name: "Fenced", Patience: rookRetry, Reason: ReasonWaitingForRook}
	// gateSwapAnnounced waits for the step that follows the destroy.
	gateSwapAnnounced = wait.Gate{Name: "SwapAnnounced", Patience: wait.Startup, Reason: ReasonDestroyed}
)

var makeRoom = wait.Do("Add an OSD or free space, and the replacement continues")

// Drain is the progress of moving data off the OSD.
type Drain struct {
	Safe bool
	// Stored counts the placement groups on the OSD, and Unclean those in the cluster that are not active and clean.
	Stored, Unclean int
	// Moving is true while any placement group recovers or backfills.
	Moving bool
	// Objects and Active are those of ceph.Recovery.
	Objects int64
	Active  bool
}

// measure returns the reading of a wait for Ceph to move data. Ceph's own rate shows work that the counts hide, as
// after another OSD has failed.
func (in Input) measure() wait.Measure {
	d := in.Drain
	if d.Unclean == 0 {
		return wait.Measure{}
	}
	return wait.Measure{
		Item:     "the recovery for " + ceph.Name(in.Record.OSD),
		Position: fmt.Sprintf("%d objects left, in %d PGs", d.Objects, d.Unclean),
		Left:     []int64{int64(d.Stored), int64(d.Unclean), d.Objects},
		Active:   d.Active,
	}
}

var findBlockedPG = wait.Do(
	"Find the PGs that do not advance. Restart an OSD that blocks them, or make room on a full one",
	"ceph", "pg", "dump_stuck", "unclean")

// settle records that Rook has seen the label and the taint, and what has become of the old OSD.
func (in Input) settle() Input {
	in.Record.Health = in.health()
	in.Record.Offered = in.isOffered()
	in.Record.Outage = in.outage()
	in.Record.MarkSettled = in.isMarked() && (in.Record.MarkSettled || in.RookCaughtUp)
	in.Record.FenceSettled = in.Tainted && (in.Record.FenceSettled || in.RookCaughtUp)
	return in
}

// isFenced reports whether Rook can no longer take a blank disk on the node.
func (in Input) isFenced() bool { return in.Record.FenceSettled && in.RookJob == "" }

// isSettled reports whether Rook has seen both the label and the taint, so that the OSD can be stopped.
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
	isOrdinaryProgress := in.Drain.Moving && in.isMarked() && !in.OSD.AllowDegraded
	return in.isRetiring() && !in.Drain.Safe && !isOrdinaryProgress
}

// ReportsRedundancy reports whether Decide reads Placement to describe the pools after a forced destroy.
func (in Input) ReportsRedundancy() bool { return in.Record.Degraded && !in.isIntact() }

// NeedsInspection reports whether the next steps depend on the result of Inspect, which a hung disk has delayed.
func (in Input) NeedsInspection() bool {
	isStopping := in.Record.Fenced && in.isRetiring()
	isDue := in.Slot.Destroyed || isStopping
	return isDue && in.Record.Uninspected && !in.NodeGone
}

// retire handles the reversible part, up to the destroy.
func (in Input) retire() Plan {
	switch {
	case !in.OSD.Requested:
		return in.cancel()
	case in.OSD.Paused && !in.OSD.InProgress:
		return in.report(None, gateResumed, "Another tool or user set the label %s.", rookapi.LabelDoNotReconcile).
			with(wait.Do("Remove it to continue", wait.Kubectl("label", in.ref(), rookapi.LabelDoNotReconcile+"-")...))
	case in.Hazard != "":
		return in.hazard(in.restart())
	case !in.isRetiring():
		return in.waitForRook()
	}

	in.Record.Drained = !in.Slot.In && (in.Drain.Safe || in.Record.Drained)
	rule := in.Rule()
	if in.cannotDrain(rule) {
		return in.degrade(rule)
	}
	return in.drainIfMeasured(rule.Room)
}

// drainIfMeasured keeps the OSD in, with its noout flag, while the forecast is unreliable.
func (in Input) drainIfMeasured(verdict capacity.Verdict) Plan {
	if in.Slot.In && len(verdict.Down) > 0 {
		return in.report(in.restart(), gateRoomKnown, "The free space cannot be estimated while other OSDs are down "+
			"but in: %s.", msgfmt.Names(verdict.Down)).with(wait.Do("Start those OSDs, or mark them out"), in.withdraw())
	}
	in.Record.Degraded = false
	in.Record.KeepIn = false
	return in.drain()
}

// drain marks the OSD out, and stops and destroys it once it is empty. Its first steps do not wait for Rook: if Rook
// overwrites the Deployment, the request is gone and the OSD is marked in again.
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

	in.Record.Fenced = true
	if plan, pending := in.stopBehindFence(); pending {
		return plan
	}
	return in.destroy(Destroy)
}

func (in Input) mark() Plan {
	return in.report(Mark, gateStarted, "Replacing a disk on %s (%s). Do not remove it yet.%s",
		in.Record.Node, in.Record.Disk.Details(), in.describeKeptDB())
}

// describeKeptDB returns a sentence with a leading space if the OSD has a DB volume.
func (in Input) describeKeptDB() string {
	if !in.Record.Layout.HasDB() {
		return ""
	}
	return " The metadata device (" + in.Record.DBDevice + ") and the DB volume on it are kept, so this does not help " +
		"if that device is failing."
}

func (in Input) markOut() Plan {
	in.Record.MarkedOut = true
	return in.report(MarkOut, gateDrained, "The OSD is marked out, and Ceph is moving its data.%s", in.obstacles())
}

// waitForDataMovement returns a wait at the measured gate while Ceph moves data, and otherwise at the finite one.
func (in Input) waitForDataMovement(measured, finite wait.Gate, format string, args ...any) Plan {
	flags := []string{"nobackfill", "norecover"}
	if in.isIntact() && in.Slot.Up {
		flags = append(flags, "norebalance") // it does not affect degraded PGs
	}

	for _, flag := range flags {
		if slices.Contains(in.Flags, flag) {
			return in.report(None, finite, "%s The %s flag is set.", fmt.Sprintf(format, args...), flag).
				with(wait.Do("Unset it", "ceph", "osd", "unset", flag))
		}
	}
	if in.Drain.Moving || in.Placement.IsMoving() {
		return in.await(None, measured.Closedf(format, args...).Measuring(in.measure()).With(findBlockedPG))
	}
	return in.report(None, finite, format, args...)
}

func (in Input) waitForDrain() Plan {
	state := "PGs remain on the OSD, and some PGs in the cluster are not clean."
	remedy := checkCeph
	if in.Drain.Stored == 0 {
		state = "No PG remains on the OSD, but Ceph does not yet report it as safe to destroy."
	} else if in.Drain.Unclean == 0 {
		// A PG for which CRUSH finds no other OSD stays active+clean+remapped.
		state = "PGs remain on the OSD, but none is moving."
		remedy = wait.Do("If too few OSDs are in, add one, or replace one OSD at a time")
	}
	return in.waitForDataMovement(gateDrained, gateDrainMoving, "%s%s", state, in.obstacles()).with(remedy, in.withdraw())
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

// HungDiskWait describes a scan of the node's disks that timed out, while nothing is known about the OSD's data.
func HungDiskWait(record Record) wait.Wait {
	return gateDisksRespond.Closedf("A disk on %s does not respond.", record.Node).
		With(wait.Do("Identify it in the kernel log. Remove it, or reboot the node, only if Ceph can spare those OSDs"))
}

// stopBehindFence returns the next step towards a stopped OSD on an inspected node, and false if there is none.
func (in Input) stopBehindFence() (Plan, bool) {
	switch {
	case !in.isSettled():
		return in.waitForRook(), true
	case in.Hung:
		return in.report(None, gateDisksRespond, "A disk on %s does not respond, probably the OSD's (%s).",
			in.Record.Node, in.Record.Disk.Details()).
			with(wait.Do("Identify it in the kernel log, and remove it or reboot the node. Insert no new disk yet")), true
	case in.Record.Uninspected:
		return in.do(None), true
	}
	return in.stop()
}

func (in Input) destroy(action Action) Plan {
	return in.report(action, gateSwapAnnounced, "The OSD is destroyed. Its ID and CRUSH position are reserved.")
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
	wasStopped := in.Record.Fenced && in.isMarked() && in.OSD.Replicas < in.Record.Replicas
	if wasStopped && !in.Record.Drained {
		return Start
	}
	return None
}
