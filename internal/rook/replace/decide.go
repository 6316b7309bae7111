package replace

import (
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/internal/rook/agent"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/disks"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

// Input is the observed state of one replacement. If any part cannot be read, the controller does not call Decide.
type Input struct {
	Record Record
	OSD    rookapi.OSD
	Slot   ceph.Slot
	// Pods is the number of the OSD's Pods that have not terminated.
	Pods int
	// Tainted is true if the node has the fence taint of this CephCluster.
	Tainted bool
	// RookIdle is true if Rook is neither reconciling nor preparing the node. It must be read after OSD and Tainted.
	RookIdle bool
	// Hazard is the result of rookapi.Cluster.Hazard.
	Hazard string
	// Drain is set if NeedsDrain returns true.
	Drain Drain
	// Job is the state of the current attempt.
	Job Job
	// NodeBusy is true while another OSD of the node has an attempt.
	NodeBusy bool
	// Selector is the CephCluster's device selection for the node.
	Selector disks.Selector
	// Agent is the command with which the user can run the agent on the node.
	Agent string
	// Match and DBMissing are set if NeedsScan returns true.
	Match     disks.Match
	DBMissing bool
	Now       time.Time
}

// Drain is the progress of moving data off the OSD.
type Drain struct {
	Safe bool
	// Stored counts the placement groups on the OSD, and Unclean those in the cluster that are not active and clean.
	Stored, Unclean int
}

// Job is the state of a prepare Job. The zero value is a Job that does not exist.
type Job struct {
	Running bool
	// Result is set once the Job and its Pods have finished.
	Result *agent.Result
}

// An Action is a change to Kubernetes, Ceph or the node.
type Action string

// The actions, in their usual order.
const (
	// None only saves the record and reports the status.
	None Action = ""
	// Mark adds the in-progress annotation and the do-not-reconcile label.
	Mark Action = "Mark"
	// MarkOut starts the drain.
	MarkOut Action = "MarkOut"
	// Stop scales the Deployment to zero.
	Stop Action = "Stop"
	// Destroy closes the OSD's dm-crypt mappings and destroys it in Ceph.
	Destroy Action = "Destroy"
	// Announce deactivates the old data volume and adds the ready-for-swap annotation.
	Announce Action = "Announce"
	// Prepare creates the Job of the current attempt.
	Prepare Action = "Prepare"
	// HandBack points the Deployment at the new disk, starts it and removes the markers.
	HandBack Action = "HandBack"
	// Recreate deletes the Deployment, so that Rook creates it from the new disk.
	Recreate Action = "Recreate"
	// MarkIn reverses MarkOut.
	MarkIn Action = "MarkIn"
	// Restore reverses Mark and Stop.
	Restore Action = "Restore"
	// Retract removes the ready-for-swap annotation from an OSD that is not destroyed. "kubectl rollout undo" or an
	// old manifest can restore the annotation while the disk holds data.
	Retract Action = "Retract"
	// Forget deletes the record, which also releases the fence.
	Forget Action = "Forget"
)

// A Plan is a record to save, then an action to take, then a status to report. An empty status keeps the previous one.
type Plan struct {
	Record Record
	Action Action
	Status Status
}

func (in Input) do(action Action) Plan { return Plan{Record: in.Record, Action: action} }

func (in Input) report(action Action, reason, format string, args ...any) Plan {
	return Plan{Record: in.Record, Action: action, Status: Statusf(reason, format, args...)}
}

// isIntact reports whether the slot still holds the old OSD.
func (in Input) isIntact() bool { return !in.Slot.Destroyed && in.Slot.UUID == in.Record.UUID }

func (in Input) isMarked() bool { return in.OSD.InProgress && in.OSD.Paused }

// NeedsDrain reports whether Decide reads Drain.
func (in Input) NeedsDrain() bool { return in.isIntact() && in.OSD.Requested && !in.Slot.In }

// NeedsScan reports whether Decide reads Match and DBMissing.
func (in Input) NeedsScan() bool {
	return in.Slot.Destroyed && in.OSD.Replicas == 0 && in.Job == Job{} && !in.NodeBusy
}

func (in Input) isAnnounced() bool { return in.OSD.ReadyForSwap || !in.OSD.Exists }

// Decide returns the next step.
func Decide(in Input) Plan {
	in.Record.MarkSettled = in.isMarked() && (in.Record.MarkSettled || in.RookIdle)
	in.Record.FenceSettled = in.Tainted && (in.Record.FenceSettled || in.RookIdle)
	switch {
	case in.Job.Running:
		return in.provisioning(None)
	case in.isIntact() && in.OSD.ReadyForSwap:
		return in.do(Retract)
	case in.isIntact():
		return in.retire()
	case in.Slot.Destroyed:
		return in.refill()
	}
	return in.handleClaim()
}

// retire handles the reversible part, up to the destroy.
func (in Input) retire() Plan {
	switch {
	case !in.OSD.Requested:
		return in.cancel()
	case in.OSD.Paused && !in.OSD.InProgress:
		return in.report(None, ReasonBlocked, "Another tool or user set the label %s. Remove it to continue.",
			rookapi.LabelDoNotReconcile)
	case in.Hazard != "":
		return in.report(None, ReasonBlocked, "%s", in.Hazard)
	case !in.isMarked():
		return in.report(Mark, ReasonStarted, "Replacing a disk on %s (%s). Do not remove it yet.",
			in.Record.Node, in.Record.Disk.Details())
	case !in.Record.MarkSettled:
		return in.waitForRook()
	case in.Slot.In:
		in.Record.MarkedOut = true
		return in.report(MarkOut, ReasonDraining, "The OSD is marked out, and Ceph is moving its data.")
	case !in.Drain.Safe:
		return in.waitForDrain()
	}
	in.Record.Fenced = true
	if !in.Record.FenceSettled {
		return in.waitForRook()
	}
	if plan, running := in.stop(); running {
		return plan
	}
	return in.report(Destroy, ReasonDestroyed, "The OSD is destroyed. Its ID and CRUSH position are reserved.")
}

func (in Input) waitForDrain() Plan {
	progress := fmt.Sprintf("and %d PGs in the cluster are not clean.", in.Drain.Unclean)
	if in.Drain.Stored > 0 && in.Drain.Unclean == 0 {
		// A PG that has nowhere to move stays active+clean+remapped.
		progress = "but none is moving. If this lasts, too few OSDs are in: add one, or replace one OSD at a time."
	}
	return in.report(None, ReasonDraining, "%d PGs remain on the OSD, %s To cancel, remove the annotation %s.",
		in.Drain.Stored, progress, rookapi.AnnotationReplace)
}

func (in Input) waitForRook() Plan {
	if in.Record.Fenced && !in.Tainted {
		return in.report(None, ReasonWaitingForRook, "Adding the taint %s to %s, so that Rook ignores the new disk.",
			rookapi.FenceTaint, in.Record.Node)
	}
	return in.report(None, ReasonWaitingForRook, "Waiting for Rook to finish its current reconcile and its prepare "+
		"Job on %s. If this lasts, check the Progressing condition of the CephCluster.", in.Record.Node)
}

// stop returns the plan that stops the OSD, and false if it is already stopped.
func (in Input) stop() (Plan, bool) {
	plan := in.report(None, ReasonStopping, "Waiting for the OSD's Pods on %s to terminate.", in.Record.Node)
	if in.OSD.Replicas > 0 {
		plan.Action = Stop
	}
	return plan, in.OSD.Replicas > 0 || in.Pods > 0
}

func (in Input) cancel() Plan {
	switch {
	case in.Record.MarkedOut && !in.Slot.In:
		return in.do(MarkIn)
	case in.OSD.InProgress:
		return in.do(Restore)
	}
	return in.cancelled()
}

// handleClaim handles an OSD ID that is neither the old OSD nor destroyed.
func (in Input) handleClaim() Plan {
	switch {
	case in.Record.Prepared != nil && in.Record.Prepared.UUID == in.Slot.UUID:
		return in.handBack()
	case in.Record.Attempt != nil && in.Slot.New && !in.Slot.Up:
		return in.finishAttempt()
	case !in.OSD.InProgress:
		return in.abandoned()
	}
	plan := in.report(None, ReasonBlocked, "The OSD was purged or recreated outside this replacement, or the "+
		"Deployment was rolled back. Delete the Deployment to end the replacement and return the node to Rook.")
	if in.OSD.ReadyForSwap {
		plan.Action = Retract
	}
	return plan
}

func (in Input) handBack() Plan {
	const waiting = "Waiting for the OSD to be up and in. If this lasts, check its Pod and the noup and noin flags."
	switch {
	case in.OSD.UUID == in.Slot.UUID && in.Slot.Up && in.Slot.In:
		return in.completed()
	case in.OSD.UUID == in.Slot.UUID:
		return in.report(None, ReasonStarting, waiting)
	case in.OSD.Rewritable:
		return in.report(HandBack, ReasonStarting, waiting)
	}
	in.Record.Fenced = false
	plan := in.report(None, ReasonWaitingForRook, "The new disk is prepared. Rook recreates the Deployment once no "+
		"other OSD on %s is waiting for a disk.", in.Record.Node)
	if in.OSD.Exists && !in.Tainted {
		plan.Action = Recreate
	}
	return plan
}
