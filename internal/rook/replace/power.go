package replace

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/rook/degraded"
	"github.com/holdfast-dev/holdfast/internal/rook/jobs"
)

// outageGrace is how long the other OSDs of a node may be missing after it is cordoned, stops answering or comes back,
// before that withdraws a swap.
const outageGrace = 15 * time.Minute

// gateNodeBack waits for a Kubernetes node that is off or cordoned for the swap, and then for its other OSDs.
var gateNodeBack = wait.Gate{Name: "NodeBack", Patience: 30 * time.Minute, Reason: ReasonWaitingForNode}

// A NodeState tells whether a Kubernetes node can run OSDs.
type NodeState string

// The values of NodeState.
const (
	NodeRunning  NodeState = ""
	NodeCordoned NodeState = "Cordoned"
	// NodeSilent is a Ready node on which the agent cannot be reached, as in the first minute without power.
	NodeSilent NodeState = "Silent"
	// NodeOff is a node that is not Ready.
	NodeOff NodeState = "Off"
)

// An Outage is the last change of the node's state during a degraded swap. It is zero if there was none.
type Outage struct {
	State NodeState `json:"state,omitempty"`
	Since time.Time `json:"since"`
}

// IsSwapping reports whether the user has been asked to swap the disk, and may therefore turn the node off.
func (in Input) IsSwapping() bool {
	in.Hung = false // a failed scan does not end the swap
	isAnnounced := in.Slot.Destroyed && in.isAnnounced()
	return in.NeedsScan() && (isAnnounced || in.isOffered())
}

// IsOffForSwap reports whether Decide does without the scan that NeedsScan asks for.
func (in Input) IsOffForSwap() bool {
	return (in.Node == NodeOff || in.Node == NodeSilent) && in.IsSwapping()
}

// outage returns the value of Record.Outage.
func (in Input) outage() Outage {
	switch {
	case !in.isOffered():
		return Outage{}
	case in.Node != in.Record.Outage.State:
		return Outage{State: in.Node, Since: in.Now}
	}
	return in.Record.Outage
}

// pausesForOutage reports whether a degraded swap only waits for its node. An outage takes the node's other OSDs down,
// which can break the rule. Starting the OSD would not help then, unless the node runs and still has the old disk.
func (in Input) pausesForOutage(rule degraded.Request) bool {
	verdict := rule.Check()
	if verdict.Allowed {
		return in.IsOffForSwap()
	}

	if in.Node == NodeRunning && in.isOldDiskReadable() {
		return false
	}

	isExcused := in.Node == NodeOff || in.Now.Sub(in.Record.Outage.Since) < outageGrace
	return in.IsSwapping() && isExcused && in.neighboursExplain(rule, verdict)
}

// neighboursExplain reports whether the node's other OSDs are missing or catching up, and no OSD elsewhere has failed.
// An OSD that is already out has not failed just now.
func (in Input) neighboursExplain(rule degraded.Request, verdict degraded.Verdict) bool {
	isNeighbour := func(id int) bool { return slices.Contains(in.Neighbours, id) }
	hasFailedElsewhere := func(id int) bool { return !isNeighbour(id) && rule.OSDs[id].In }
	if slices.ContainsFunc(rule.Absent(), hasFailedElsewhere) {
		return false
	}
	return verdict.Refusal == "" || slices.ContainsFunc(rule.Absent(), isNeighbour)
}

// pauseForOutage leaves the OSD stopped and the swap offered. It destroys nothing.
func (in Input) pauseForOutage(rule degraded.Request) Plan {
	plan := in.waitForOutage().with(WayBack(in.ref()))
	plan.Wait.Cause += " Keep the old disk."
	if refusal := rule.Check().Refusal; refusal != "" {
		plan.Wait.Cause += " It may be needed as long as " + refusal + "."
	}

	plan.mayPull = true
	return plan
}

func (in Input) waitForOutage() Plan {
	node := in.Record.Node
	switch in.Node {
	case NodeOff, NodeSilent:
		return in.report(None, gateNodeBack, "%s is off or cannot be reached. The replacement of its %s (%s) continues "+
			"once it is back.", node, in.Record.Disk.Kind(), in.Record.Disk.Details()).
			with(wait.Do("Turn the node on again"),
				in.kubectl("If it is on, check the controller's Jobs", "describe", "jobs,pods", "-l", jobs.LabelComponent))
	case NodeCordoned:
		return in.report(None, gateNodeBack, "%s is cordoned. The replacement of its %s (%s) continues once its other "+
			"OSDs are back.", node, in.Record.Disk.Kind(), in.Record.Disk.Details()).
			with(wait.Do("Uncordon the node after the swap"))
	default:
		return in.report(None, gateNodeBack, "%s is back. Waiting for its other OSDs and for the PGs.", node).
			with(checkCeph)
	}
}
