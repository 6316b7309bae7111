package replace

import (
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/rook/agent"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/disks"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

var (
	// gateWeighted waits for you to give the new OSD a CRUSH weight above zero.
	gateWeighted = wait.Gate{Name: "Weighted", Reason: ReasonBlocked}
	// gateNodeExists waits for you to bring back the OSD's Kubernetes node, or to purge the OSD.
	gateNodeExists = wait.Gate{Name: "NodeExists", Reason: ReasonBlocked}
	// gateBayFree waits for you to retire an OSD whose new disk has already become another OSD.
	gateBayFree = wait.Gate{Name: "BayFree", Reason: ReasonBlocked}
	// gateSafeSettings waits for you to correct a setting or a layout that makes the replacement unsafe.
	gateSafeSettings = wait.Gate{Name: "SafeSettings", Reason: ReasonBlocked}
	// gateOSDStopped waits for the OSD's Pods to terminate.
	gateOSDStopped = wait.Gate{Name: "OSDStopped", Patience: wait.Startup, Reason: ReasonStopping}
	// gateOSDUnchanged waits for you to end a replacement whose OSD was purged, recreated or rolled back.
	gateOSDUnchanged = wait.Gate{Name: "OSDUnchanged", Reason: ReasonBlocked}
	// gateNodeReleased waits for the other replacements on the Kubernetes node to get their disks.
	gateNodeReleased = wait.Gate{Name: "NodeReleased", Patience: wait.Delegated, Reason: ReasonWaitingForRook}
	// gateOSDStarted waits for the new OSD to be up and in.
	gateOSDStarted = wait.Gate{Name: "OSDStarted", Patience: wait.Startup, Reason: ReasonStarting}
)

// Input is the observed state of one replacement. If any part cannot be read, the controller does not call Decide.
type Input struct {
	Namespace string
	Record    Record
	OSD       rookapi.OSD
	Slot      ceph.Slot
	// Pods is the number of the OSD's Pods that have not terminated.
	Pods int
	// NodeGone is true if the Kubernetes node has been deleted.
	NodeGone bool
	// Node is the state of that node, and Neighbours has the IDs of its other OSDs.
	Node       NodeState
	Neighbours []int
	// Flags has the flags of the OSD map.
	Flags []string
	// Tainted is true if the node has the fence taint of this CephCluster.
	Tainted bool
	// RookCaughtUp is the result of rookapi.Cluster.IsCaughtUp. It must be read after OSD and Tainted.
	RookCaughtUp bool
	// RookJob is the name of Rook's unfinished prepare Job on the node, or "". It must be read after RookCaughtUp.
	RookJob string
	// Hazard is the result of rookapi.Cluster.Hazard.
	Hazard string
	// Hung is true if a scan of the node has just failed before the destroy.
	Hung bool
	// Drain is set if NeedsDrain returns true. It also has the counts of the cluster while Placement is moving.
	Drain Drain
	// Placement is set if NeedsPlacement returns true. If ReportsRedundancy returns true, it is set if Ceph answered.
	Placement ceph.Placement
	// Answered is set, and Record.Scrubs is updated, if NeedsEvidence returns true.
	Answered []int
	// Usage is set if IsReplaced returns true.
	Usage ceph.Usage
	// Others has the IDs of the other OSDs for which Record.IsWithdrawn returns true.
	Others []int
	// Job is the state of the current attempt.
	Job Job
	// NodeBusy is true while another OSD of the node has an attempt.
	NodeBusy bool
	// Selector is the CephCluster's device selection for the node.
	Selector disks.Selector
	// OnNode is the prefix with which the user can run a command on the node.
	OnNode []string
	// Inventory, Match and DBMissing are set if NeedsScan returns true, unless IsOffForSwap does.
	Inventory *disks.Inventory
	Match     disks.Match
	DBMissing bool
	// Findings describes Match.Used. Foreign has those of its labels that belong to no OSD of this Ceph cluster.
	Findings disks.Findings
	Foreign  []string
	Now      time.Time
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
	// Start reverses Stop while the replacement continues.
	Start Action = "Start"
	// SetNoOut and UnsetNoOut change the OSD's own noout flag.
	SetNoOut   Action = "SetNoOut"
	UnsetNoOut Action = "UnsetNoOut"
	// Destroy closes the OSD's dm-crypt mappings and destroys it in Ceph.
	Destroy Action = "Destroy"
	// ForceDestroy is Destroy without Ceph's check that the OSD is no longer needed.
	ForceDestroy Action = "ForceDestroy"
	// TestAndDestroy tests Record.NewDisk and keeps the dm-crypt key. It continues as ForceDestroy if the disk passes.
	TestAndDestroy Action = "TestAndDestroy"
	// Offer adds the ready-for-swap annotation to an OSD that can still be started.
	Offer Action = "Offer"
	// Announce deactivates the old data volume and adds the ready-for-swap annotation.
	Announce Action = "Announce"
	// Release closes the volumes and removes the cephx key of an OSD that the user has destroyed. It then clears
	// Record.DestroyedByHand.
	Release Action = "Release"
	// Wipe makes a used disk blank, and then removes the consent.
	Wipe Action = "Wipe"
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
	// Trigger makes Rook reconcile.
	Trigger Action = "Trigger"
	// Forget deletes the record, which also releases the fence.
	Forget Action = "Forget"
)

// A Plan is a record to save, then an action to take, then what to report. The zero Wait keeps the previous one.
type Plan struct {
	Record Record
	Action Action
	Wait   wait.Wait
	Notice Notice
	// Retract also removes the ready-for-swap annotation, because the disk holds data that may be needed. "kubectl
	// rollout undo" or an old manifest can restore the annotation at any time.
	Retract bool
	// DropsKey is true if Forget also deletes the copy of the old disk's dm-crypt key.
	DropsKey bool
	// Loss is what TestAndDestroy or Wipe discards.
	Loss loss.Loss
	// Wipe identifies the disk for the action of that name.
	Wipe agent.WipeRequest

	// mayPull is true if the rule allows pulling the disk of an OSD that is not destroyed.
	mayPull bool
}

// do returns a plan that takes the action and keeps the previous wait.
func (in Input) do(action Action) Plan { return Plan{Record: in.Record, Action: action} }

// report returns a plan that takes the action and then waits at the gate, with a formatted cause.
func (in Input) report(action Action, gate wait.Gate, format string, args ...any) Plan {
	return in.await(action, gate.Closedf(format, args...))
}

// await returns a plan that takes the action and then reports the wait.
func (in Input) await(action Action, w wait.Wait) Plan {
	return Plan{Record: in.Record, Action: action, Wait: w}
}

func (p Plan) with(remedies ...wait.Remedy) Plan {
	p.Wait = p.Wait.With(remedies...)
	return p
}

func (in Input) hazard(action Action) Plan {
	plan := in.await(action, gateSafeSettings.Closed(in.Hazard)).
		with(in.kubectl("If a setting is the cause, correct it", "edit", "cephcluster", in.Record.Cluster))
	if in.isIntact() {
		return plan.with(in.withdraw())
	}
	return plan
}

// isIntact reports whether the slot still holds the old OSD.
func (in Input) isIntact() bool { return !in.Slot.Destroyed && in.Slot.UUID == in.Record.UUID }

func (in Input) isMarked() bool { return in.OSD.InProgress && in.OSD.Paused }

// NeedsScan reports whether Decide reads Match and DBMissing.
func (in Input) NeedsScan() bool {
	awaitsDisk := in.Slot.Destroyed
	if in.isRetiring() {
		awaitsDisk = in.Record.Degraded && in.Pods == 0 && !in.Hung
	}
	isNodeFree := in.Job == Job{} && !in.NodeBusy && !in.NodeGone
	return awaitsDisk && in.OSD.Replicas == 0 && isNodeFree
}

// IsReplaced reports whether the Deployment runs a new OSD that is up and in.
func (in Input) IsReplaced() bool {
	return !in.isIntact() && in.OSD.UUID == in.Slot.UUID && in.Slot.Up && in.Slot.In
}

func (in Input) isAnnounced() bool { return in.OSD.ReadyForSwap || !in.OSD.Exists }

// Decide returns the next step.
func Decide(in Input) Plan {
	in = in.settle()
	plan := in.next()
	plan = in.withDegraded(plan)
	plan = in.withBaseline(plan)
	return in.guardSwap(plan)
}

// next chooses the part of the replacement that the OSD's slot is in.
func (in Input) next() Plan {
	isRequested := in.isIntact() && in.OSD.Requested
	needsNode := isRequested || in.Slot.Destroyed
	switch {
	case needsNode && in.NodeGone:
		return in.report(in.restart(), gateNodeExists, "The Kubernetes node %s no longer exists.", in.Record.Node).
			with(wait.Do("Bring it back under the same name")).with(in.purge("If it is gone for good")...)
	case isRequested && in.Record.Successor != "":
		return in.report(None, gateBayFree, "The bay of the old disk (%s) already holds %s. Do not wipe or pull that disk.",
			in.Record.Disk.Details(), in.Record.Successor).with(in.purge("To finish")...)
	case in.Record.Assisted:
		return in.assist()
	case in.Job.Running:
		return in.provisioning(None)
	case in.isIntact():
		return in.retire()
	case in.Slot.Destroyed:
		return in.refill()
	}
	return in.handleClaim()
}

// stop returns the plan that stops the OSD, and false if it is already stopped.
func (in Input) stop() (Plan, bool) {
	plan := in.report(None, gateOSDStopped, "Waiting for the OSD's Pods on %s to terminate.", in.Record.Node).
		with(wait.Do("If a hung disk prevents that, reboot the node"))
	if in.OSD.Replicas > 0 {
		plan.Action = Stop
	}
	return plan, in.OSD.Replicas > 0 || in.Pods > 0
}

// cancel undoes the steps so far, after the user has withdrawn the request.
func (in Input) cancel() Plan {
	switch {
	case in.Record.MarkedOut && !in.Slot.In:
		return in.do(MarkIn)
	case in.OSD.InProgress:
		return in.await(Restore, in.checkOldOSDBack())
	}
	return in.cancelled()
}

// handleClaim handles an OSD ID that is neither the old OSD nor destroyed.
func (in Input) handleClaim() Plan {
	switch {
	case in.Record.Prepared != nil && in.Record.Prepared.UUID == in.Slot.UUID:
		return in.handBack()
	case in.isClaimedByAttempt():
		return in.finishAttempt()
	case !in.OSD.InProgress:
		return in.abandoned()
	}
	return in.changedOutside()
}

func (in Input) changedOutside() Plan {
	plan := in.report(None, gateOSDUnchanged, "The OSD was purged or recreated outside this replacement, or the "+
		"Deployment was rolled back.").with(in.deleteDeployment())
	plan.Retract = in.OSD.ReadyForSwap
	return plan
}

func (in Input) deleteDeployment() wait.Remedy {
	return wait.Do("Delete the Deployment to end the replacement. Rook recreates it if the OSD exists",
		wait.Kubectl("delete", in.ref())...)
}

// handBack starts the prepared OSD. If its Deployment cannot be rewritten, Rook has to create it again.
func (in Input) handBack() Plan {
	switch {
	case in.OSD.UUID == in.Slot.UUID:
		return in.awaitNewOSD()
	case in.OSD.Rewritable:
		return in.starting(HandBack)
	}
	return in.recreate()
}

// recreate deletes the old OSD's Deployment, which makes Rook reconcile and create one for the new disk.
func (in Input) recreate() Plan {
	in.Record.Fenced = false
	if in.Tainted {
		return in.report(None, gateNodeReleased, "The new disk is prepared. Rook recreates the Deployment once no "+
			"other OSD on %s is waiting for a disk.", in.Record.Node)
	}

	plan := in.report(None, gateRookResponded, "Waiting for Rook to recreate the Deployment.").
		with(readRookLog, restartRook)
	if in.OSD.Exists {
		plan.Action = Recreate
	}
	return plan
}

func (in Input) starting(action Action) Plan {
	if in.Slot.Up && !in.Slot.In {
		return in.report(action, gateOSDStarted, "The new OSD is up but out.").
			with(wait.Do("Mark it in", "ceph", "osd", "in", ceph.Name(in.Record.OSD)))
	}
	return in.report(action, gateOSDStarted, "Waiting for the OSD to be up and in.").with(
		in.kubectl("Check its Pod", "describe", "pod", "-l", fmt.Sprint(rookapi.LabelOSD, "=", in.Record.OSD)), checkCeph)
}

// awaitNewOSD handles a Deployment that refers to the new disk.
func (in Input) awaitNewOSD() Plan {
	// A new request can arrive before the last one has ended. Rook's own flow must accept it first, which sets InProgress.
	hasNewRequest := in.OSD.Requested && !in.Slot.New && in.OSD.InProgress == in.Record.Assisted
	switch {
	case hasNewRequest:
		return in.do(Forget)
	case !in.IsReplaced():
		return in.starting(None)
	}

	in.Record.Fenced = false
	in.Record.KeepIn = false
	switch {
	case in.Usage.Weight == 0:
		return in.report(None, gateWeighted, "The new OSD is up and in, but receives no data: its CRUSH weight is 0.").
			with(in.reweight())
	case in.Record.Degraded:
		return in.backfill()
	}
	return in.completed()
}
