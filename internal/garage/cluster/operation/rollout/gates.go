package rollout

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

var (
	// GatePVCs waits for the user to resolve a volume that would not outlive its Pod.
	GatePVCs = wait.Gate{Name: "PVCsRetained"}
	// GatePVCsFound waits for the operator to find every PVC of a node before it replaces the Pod.
	GatePVCsFound = wait.Gate{Name: "PVCsFound", Patience: wait.Brief, Refuses: true}
	// GateLimits waits for memory and database limits that fit the node.
	GateLimits = wait.Gate{Name: "LimitsFit"}
	// GatePods waits for the Pods of all nodes to be ready.
	GatePods = wait.Gate{Name: "PodsReady", Patience: wait.Startup}
	// GateWritable waits for room on a full volume of another node, without which a restart makes S3 writes fail.
	GateWritable = wait.Gate{Name: "PeersWritable"}
	// GateRestarted waits for a node's new Pod to start, confirm its node ID and rejoin the cluster.
	GateRestarted = wait.Gate{Name: "NodeRestarted", Patience: wait.Startup}
	// GateDowngrade waits for an image that is not older than the minor version of Garage that a node has run.
	GateDowngrade = wait.Gate{Name: "NoDowngrade"}
	// GateCaughtUp waits for a restarted node to receive the writes that it missed.
	GateCaughtUp = wait.Gate{Name: "NodeCaughtUp", Patience: wait.Measured}
)

// Operation names a rollout in status.waits.
const Operation = "RollingRestart"

// Waits returns what the rollout waits for. It is empty if every node runs the desired revision.
func (p Plan) Waits() []wait.Wait {
	if p.Journal == nil && len(p.Behind) == 0 {
		return nil
	}

	left := len(p.Behind)
	if p.Journal != nil && !slices.Contains(p.Behind, p.Next) {
		left++
	}

	waits := append(slices.Clip(p.Gates), p.WaitingFor)
	for _, cause := range []wait.Gate{layout.GateTurn, layout.GateSettled} {
		waits = layout.Explained(waits, cause, GatePods, layout.GateIdentified, health.GateHealthy)
	}
	waits = layout.Explained(waits, layout.GateTurn, layout.GateSettled)
	waits = layout.Explained(waits, GatePods, layout.GateIdentified, health.GateHealthy)
	return wait.Operation{Name: Operation, Step: p.Next, Done: p.Total - left, Total: p.Total}.Running(waits...)
}

// CheckCaughtUp blocks while the restarted node has missed writes.
func (in Input) CheckCaughtUp(node, missed string) wait.Wait {
	return in.Inspect(GateCaughtUp.If(missed != "", missed).On(node).Until(in.SyncTimer))
}

// awaitRestart returns the wait for a node that is not back. One gate covers all states, between which a crash loop
// alternates.
func (in Input) awaitRestart(node Node, why string) wait.Wait {
	closed := in.Inspect(GateRestarted.If(why != "", why).On(node.Name))
	if node.AddsDisk {
		return closed.With(workload.CorrectDisk)
	}

	closed = closed.With(wait.EditSpec("Fix or revert the spec"))
	if node.Recreatable {
		return closed.With(wait.Do("Or recreate the node, which holds no data yet",
			"kubectl", "delete", "garagenode", node.Name, "-n", in.Namespace))
	}
	return closed
}

// view is the input for evaluating the gates of one node.
type view struct {
	Input
	node Node
	now  time.Time
	// unhealthy explains why the cluster is unhealthy, if it is.
	unhealthy string
	// without names the node if the gates must ignore its own state: it is unready, or the cluster is unhealthy during
	// its step. Readiness only shows that a port is open, so a template that makes Garage unresponsive could otherwise
	// never be corrected.
	without string
}

func (in Input) viewFor(node Node, now time.Time) view {
	if node.S3Closed {
		in = in.withoutClosedPeers(node)
	}

	v := view{Input: in, node: node, now: now, unhealthy: health.WhyUnhealthy(in.Members)}
	unhealthyDuringStep := in.Journal != nil && v.unhealthy != ""
	if node.unready() || unhealthyDuringStep {
		v.without = node.Name
	}
	return v
}

// withoutClosedPeers returns the input for a node that has closed its S3 port. The same clients have often closed the
// ports of other nodes, which must not wait for each other. Those count as long as they serve their peers.
func (in Input) withoutClosedPeers(node Node) Input {
	in.Nodes = slices.Clone(in.Nodes)
	in.Members = slices.Clone(in.Members)
	for i, peer := range in.Nodes {
		if peer.Name == node.Name || !peer.S3Closed {
			continue
		}

		in.Nodes[i].Ignored = true
		at := slices.IndexFunc(in.Members, func(member health.Member) bool { return member.Name == peer.Name })
		if at >= 0 && peer.servesOnlyPeers() {
			in.Members[at].External = true // it cannot be queried, and the other members must see it
		}
	}
	return in
}

// explainClosedS3 adds to a gate why the node must restart, if it has closed its S3 port.
func (v view) explainClosedS3(w wait.Wait) wait.Wait {
	if !v.node.S3Closed {
		return w
	}
	w.Cause = v.node.Name + " has closed its S3 port and must restart, but " + w.Cause
	return w
}

// checks returns the gates that apply to the node. Suspension and scheduling always apply, and are the only gates for a
// node without an ID. If the node is down or no layout exists, only its own PVCs are checked in addition. That includes
// during a drain, which would otherwise deadlock with the rollout. In all other cases every gate applies.
func (v view) checks() []func(view) wait.Wait {
	switch {
	case v.node.fresh():
		return []func(view) wait.Wait{checkResumed, checkSchedulable}
	case v.servesNoData():
		return []func(view) wait.Wait{checkResumed, checkPVCsRetained, checkSchedulable}
	}

	return []func(view) wait.Wait{
		checkResumed, checkNoOtherOperation, checkPVCsRetained, checkLimitsFit, checkSchedulable,
		checkNamesAvailable, checkIdentified, checkPodsReady, checkPeersWritable, checkHealthyTwice,
	}
}

// servesNoData reports whether the node is down or the cluster stores nothing, so that a restart costs no availability.
func (v view) servesNoData() bool {
	storesNothing := v.noLayoutConfirmed() && !v.node.Predecessor
	return v.node.down() || storesNothing
}

// noLayoutConfirmed reports whether every node with an ID confirms that no layout exists. No data is stored yet, and
// the first layout may be waiting for this rollout.
func (v view) noLayoutConfirmed() bool {
	for _, member := range v.Members {
		report, known := member.Report.Get()
		silent := !known && member.ID != ""
		if silent || report.Layout.Version > 0 {
			return false
		}
	}
	return len(v.Members) > 0
}

// checkResumed blocks while the user has suspended the node.
func checkResumed(v view) wait.Wait { return v.CheckSuspended(v.node.Name, v.node.Suspended) }

// checkNoOtherOperation blocks while the arbiter gives priority to a drain or a layout change.
func checkNoOtherOperation(v view) wait.Wait {
	return layout.GateTurn.If(v.Blocked != "", v.Blocked)
}

// checkPVCsRetained blocks if the node's PVCs would not outlive its Pod.
func checkPVCsRetained(v view) wait.Wait { return v.node.PVCProblem.On(v.node.Name) }

func checkLimitsFit(v view) wait.Wait { return v.node.LimitProblem.On(v.node.Name) }

func checkSchedulable(v view) wait.Wait { return v.node.Unschedulable }

func checkNamesAvailable(v view) wait.Wait { return v.node.checkNames() }

// checkIdentified blocks while any node has an identity conflict or has not confirmed its node ID.
func checkIdentified(v view) wait.Wait {
	var found layout.Findings
	for _, node := range v.Nodes {
		switch {
		case node.IdentityConflict != "":
			found.Add(node.Name, node.Name+": "+node.IdentityConflict)
		case node.Name == v.without || node.Ignored: // need not confirm its ID
		case !node.Current:
			found.Add(node.Name, node.Name+": its current Pod has not confirmed the recorded node ID")
		}
	}
	return v.Inspect(found.At(layout.GateIdentified))
}

// checkPodsReady blocks while any Pod is missing, terminating or unready.
func checkPodsReady(v view) wait.Wait {
	var found layout.Findings
	for _, node := range v.Nodes {
		switch {
		case node.Name == v.without || node.Ignored: // need not be ready
		case node.Pod == nil:
			found.Add(node.Name, node.Name+" has no Pod")
		case node.Pod.Terminating:
			found.Add(node.Name, "the Pod of "+node.Name+" is stopping")
		case !node.Pod.Ready:
			found.Add(node.Name, msgfmt.Because("the Pod of "+node.Name+" is not ready", node.Pod.Why))
		}
	}

	return v.Inspect(found.At(GatePods))
}

// checkPeersWritable blocks the restart of a storage node that accepts writes while another one does not, which Garage
// reports as healthy. A full node may restart, because the change may be what gives it room. A step or a drain that has
// begun continues, because it would otherwise block the changes that make room.
func checkPeersWritable(v view) wait.Wait {
	hasBegun := v.node.Disconnect || v.Journal != nil
	acceptsWrites := !v.node.Full && !v.node.Gateway && v.without == ""
	if hasBegun || !acceptsWrites {
		return wait.Wait{}
	}

	var found layout.Findings
	for _, node := range v.Nodes {
		if node.Full {
			found.Add(node.Name, node.Name+" has a full volume, so S3 writes can fail while "+v.node.Name+" restarts")
		}
	}
	return found.At(GateWritable).With(wait.EditSpec("Expand that volume, add a disk, or add nodes"),
		wait.EditSpec("To drain or replace that node instead, first revert the change that needs a restart"))
}

// checkHealthyTwice blocks until two observations a few seconds apart have found the cluster healthy. If the node
// itself is already unavailable, one observation of the others is enough, because replacing it removes no working
// replica.
func checkHealthyTwice(v view) wait.Wait {
	why := v.unhealthy
	if v.without != "" {
		why = health.Why(v.Members, v.without)
	}
	if why != "" {
		return health.Wait(v.Advisor, why, v.Syncing)
	}

	stable := !v.HealthySince.IsZero() && v.now.Sub(v.HealthySince) >= health.StablePeriod
	if v.without == "" && !stable {
		return v.Inspect(health.GateHealthy.Closedf("the cluster is healthy and must stay healthy for %s",
			health.StablePeriod))
	}
	return wait.Wait{}
}

// timeUntilStable returns how much longer the cluster must stay healthy, or 0 if it is unhealthy.
func (v view) timeUntilStable() time.Duration {
	switch {
	case v.unhealthy != "":
		return 0
	case v.HealthySince.IsZero():
		return health.StablePeriod
	}
	return max(v.HealthySince.Add(health.StablePeriod).Sub(v.now), 0)
}
