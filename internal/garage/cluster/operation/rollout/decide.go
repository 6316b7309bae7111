package rollout

import (
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Kind is the type of a rollout action.
type Kind string

const (
	// Replace writes the template and deletes the Pod, if there is one.
	Replace Kind = "Replace"
	// Correct updates the workload without a restart: the Pod is up to date, or the node has never had an ID.
	Correct Kind = "Correct"
	// Cancel abandons a step whose Pod still exists, and fences the Pod against a delete that is already in flight.
	Cancel Kind = "Cancel"
	// Release removes the rollout finalizer from the node's PVCs, which ends the step.
	Release Kind = "Release"
)

// Action is one operation on one node.
type Action struct {
	Kind Kind
	Node string
}

// Plan is the next rollout action, or the reason for waiting.
type Plan struct {
	Action *Action
	// Journal must be written to status before the action is taken. It is nil when no step is in progress.
	Journal *v1beta2.StorageRollout
	// Behind lists the nodes that do not run the desired revision.
	Behind []string
	// Total is the number of managed nodes.
	Total int
	// Next is the node being replaced or next in line, if any.
	Next string
	// Gates are the gates that block the Pod replacement, in evaluation order.
	Gates []wait.Wait
	// WaitingFor explains why the step cannot proceed when no gate blocks it, such as a new Pod that is not ready.
	WaitingFor wait.Wait
	// CatchingUp reports whether the step waits only for the node to receive the writes that it missed.
	CatchingUp bool
	// EndsStep reports whether the action ends the step, after which the caller clears the journal.
	EndsStep bool
	// YieldsTo names the node for which the step ends early, if any.
	YieldsTo string
	// Wake is the delay after which a gate may open with no other change, or 0 if there is none.
	Wake time.Duration
}

// MaxRetired is how many times a node's workload may be recreated during one step.
const MaxRetired = 32

// Decide returns the next rollout action, or the reason why the rollout must wait.
func Decide(in Input, now time.Time) Plan {
	plan := Plan{Total: len(in.Nodes)}
	for _, node := range in.Nodes {
		if node.behind() {
			plan.Behind = append(plan.Behind, node.Name)
		}
	}

	if in.Journal != nil {
		plan = in.continueStep(plan, now)
		// The step may be waiting for a node whose workload was edited, or whose creation was interrupted.
		if at := slices.IndexFunc(in.Nodes, in.driftedDuringStep); at >= 0 && plan.Action == nil {
			plan.Action = &Action{Kind: Correct, Node: in.Nodes[at].Name}
		}
		return plan
	}

	if at := slices.IndexFunc(in.Nodes, Node.drifted); at >= 0 {
		plan.Action = &Action{Kind: Correct, Node: in.Nodes[at].Name}
		return plan
	}

	node, found := in.candidate()
	if !found {
		return plan
	}

	plan.Next = node.Name
	return in.replace(plan, node, in.newJournal(node), now)
}

// RestartOutOfTurn returns the node for which Decide begins a step even if another operation goes first, or "". It
// needs only the fields that BuildInput sets.
func (in Input) RestartOutOfTurn() string {
	if in.Journal != nil || slices.ContainsFunc(in.Nodes, Node.drifted) {
		return ""
	}

	node, found := in.candidate()
	if !found || node.fresh() || node.Workload == nil {
		return ""
	}

	v := view{Input: in, node: node}
	if !v.servesNoData() || len(wait.Check(v, v.checks()...)) > 0 {
		return ""
	}
	return node.Name
}

// drifted reports whether the workload needs an update that restarts nothing. Updating a workload without a Pod creates
// the Pod and any missing PVCs, and only a node without an ID may start on empty PVCs. An ephemeral node gets its
// template early, so that it applies when the user deletes the Pod.
func (n Node) drifted() bool {
	if n.Suspended != "" || n.Workload == nil || n.Workload.Rendered || n.Unschedulable.Blocks() {
		return false
	}
	neverStarted := n.Pod == nil && n.fresh()
	keepsItsPVCs := n.Pod != nil || !n.PVCProblem.Blocks()
	return n.Ephemeral || neverStarted || (!n.behind() && keepsItsPVCs)
}

// driftedDuringStep is drifted without the updates that could start a Pod on missing PVCs or bypass the gates. Only the
// journalled node's template may change its revision, because the members of a pool share one template.
func (in Input) driftedDuringStep(n Node) bool {
	if !n.drifted() || n.behind() {
		return false
	}
	podStays := n.Pod != nil && !n.Pod.Terminating
	if n.PVCProblem.Blocks() && !podStays {
		return false
	}
	return n.Workload.Revision == n.Rendered || n.UID == in.Journal.GarageNodeUID
}

// candidate returns the outdated node to replace next. It prefers, in order, a node that has no ID, is down, is unready
// or full (the others would wait for it), is about to drain or was downgraded, and then the first by name. Suspended
// nodes, nodes that fail with a proven revision and nodes that must stay come last.
func (in Input) candidate() (Node, bool) {
	waiting := slices.DeleteFunc(slices.Clone(in.Nodes), func(n Node) bool { return !n.behind() })
	if len(waiting) == 0 {
		return Node{}, false
	}

	comesLast := func(n Node) bool { return n.Suspended != "" || n.RevisionProven || n.mustStay() }
	if free := slices.DeleteFunc(slices.Clone(waiting), comesLast); len(free) > 0 {
		waiting = free
	}

	older := func(node Node) bool { return in.checkNoDowngrade(node).Blocks() }
	draining := func(node Node) bool { return node.Disconnect }
	full := func(node Node) bool { return node.Full }
	preferences := []func(Node) bool{Node.fresh, Node.down, Node.servesOnlyPeers, Node.unready, full, draining, older}
	for _, preferred := range preferences {
		if at := slices.IndexFunc(waiting, preferred); at >= 0 {
			return waiting[at], true
		}
	}
	return waiting[0], true
}

// newJournal returns the journal for a new step, or nil if the step needs none.
func (in Input) newJournal(node Node) *v1beta2.StorageRollout {
	if node.fresh() {
		return nil // the node has no identity or data to protect
	}

	journal := &v1beta2.StorageRollout{
		GarageNodeName:         node.Name,
		GarageNodeUID:          node.UID,
		GarageNodeID:           string(node.ID),
		PreviousPodUID:         NoPod,
		DesiredConfigHash:      node.Rendered.Config,
		DesiredPodSpecHash:     node.Rendered.PodSpec,
		PersistentVolumeClaims: node.PVCs,
		RecoveryRequest:        in.Recover,
	}

	if node.Workload != nil {
		journal.WorkloadUID = node.Workload.UID
	}
	if node.Pod != nil {
		journal.PreviousPodUID = node.Pod.UID
	}
	return journal
}

// NoPod is journalled in place of the Pod UID if the node had no Pod when its step began.
const NoPod = "none"

// replace plans the replacement of the node's Pod, unless a gate blocks it.
func (in Input) replace(plan Plan, node Node, journal *v1beta2.StorageRollout, now time.Time) Plan {
	if node.Workload == nil {
		plan.WaitingFor = in.awaitRestart(node, "its workload does not exist yet, or has lost its labels")
		return plan
	}

	v := in.viewFor(node, now)
	plan.Gates = wait.Check(v, v.checks()...)
	if len(plan.Gates) > 0 {
		plan.Wake = v.timeUntilStable()
		plan.Gates[0] = v.explainClosedS3(plan.Gates[0])
		return plan
	}

	plan.Journal = journal
	plan.Action = &Action{Kind: Replace, Node: node.Name}
	return plan
}

// continueStep plans the next action of the journalled step.
func (in Input) continueStep(plan Plan, now time.Time) Plan {
	journal := in.Journal.DeepCopy()
	plan.Journal = journal
	plan.Next = journal.GarageNodeName
	at := slices.IndexFunc(in.Nodes, func(n Node) bool { return n.UID == journal.GarageNodeUID })
	if at < 0 { // the GarageNode was deleted
		plan.Action = &Action{Kind: Release, Node: journal.GarageNodeName}
		plan.EndsStep = true
		return plan
	}

	node := in.Nodes[at]
	journal.DesiredConfigHash = node.Rendered.Config
	journal.DesiredPodSpecHash = node.Rendered.PodSpec
	if why := recordRecreatedWorkload(journal, node); why != "" {
		plan.Journal = in.Journal
		plan.WaitingFor = in.awaitRestart(node, why)
		return plan
	}

	switch {
	case node.Workload == nil:
		plan.WaitingFor = in.awaitRestart(node, "its workload does not exist, or has lost its labels")
	case node.Pod == nil && !node.Workload.Rendered && node.Suspended != "":
		plan.WaitingFor = in.CheckSuspended(node.Name, node.Suspended)
	case node.Pod == nil && !node.Workload.Rendered && node.mustStay():
		plan.WaitingFor = node.Unschedulable
	case node.Pod == nil && !node.Workload.Rendered:
		plan.Action = &Action{Kind: Replace, Node: node.Name}
	case node.Pod == nil:
		plan.WaitingFor = in.awaitRestart(node, "its new Pod has not been created yet")
	case node.Pod.Terminating:
		plan.WaitingFor = in.awaitRestart(node, "its Pod is stopping")
	case node.Pod.UID == journal.PreviousPodUID:
		return in.planForOldPod(plan, node, now)
	default:
		return in.planForNewPod(plan, node, now)
	}

	return plan
}

// recordRecreatedWorkload journals the UID of a workload that was recreated. It returns a reason if the journal is
// full.
func recordRecreatedWorkload(journal *v1beta2.StorageRollout, node Node) string {
	if node.Workload == nil || node.Workload.UID == journal.WorkloadUID {
		return ""
	}
	if len(journal.RetiredWorkloadUIDs) >= MaxRetired {
		return fmt.Sprintf("its workload was recreated more than %d times in one step, which exceeds the tracking limit",
			MaxRetired)
	}

	journal.RetiredWorkloadUIDs = append(journal.RetiredWorkloadUIDs, string(journal.WorkloadUID))
	journal.WorkloadUID = node.Workload.UID
	return ""
}

// planForOldPod plans the step while the Pod to be replaced still exists.
func (in Input) planForOldPod(plan Plan, node Node, now time.Time) Plan {
	switch {
	case node.Suspended != "" || node.mustStay(): // keep the Pod and let the other nodes proceed
		plan.Action = &Action{Kind: Cancel, Node: node.Name}
		plan.EndsStep = true
	case node.behind() || node.down(): // replacing a down Pod is harmless, and the user may have requested it
		return in.yieldIfBlocked(in.replace(plan, node, plan.Journal, now), node, Cancel)
	case !node.Workload.Rendered:
		plan.Action = &Action{Kind: Correct, Node: node.Name}
	default:
		plan.Action = &Action{Kind: Cancel, Node: node.Name}
		plan.EndsStep = true
	}

	return plan
}

// planForNewPod plans the step once a replacement Pod exists.
func (in Input) planForNewPod(plan Plan, node Node, now time.Time) Plan {
	restartsAgain := node.behind() && !node.mustStay()
	if restartsAgain || in.recoveryRequested(node) {
		journal := plan.Journal.DeepCopy()
		journal.PreviousPodUID = node.Pod.UID
		journal.RecoveryRequest = in.Recover
		return in.yieldIfBlocked(in.replace(plan, node, journal, now), node, Release)
	}

	if node.unready() {
		plan.Gates = wait.Closed(node.Unschedulable) // it explains why a corrected spec has no effect
	}

	plan.WaitingFor = in.checkNewPod(node, plan.Journal)
	endsEarly := in.yieldTarget(node) != "" || in.noLayoutReported()
	if !plan.WaitingFor.Blocks() && !endsEarly {
		plan.WaitingFor = in.CheckCaughtUp(node.Name, in.Missed)
		plan.CatchingUp = in.Missed != ""
	}
	if !plan.WaitingFor.Blocks() {
		plan.Action = &Action{Kind: Release, Node: node.Name}
		plan.EndsStep = true
	}
	return plan
}

// yieldIfBlocked leaves the journal unchanged when a gate blocks the plan. If the gate waits for a node that itself
// waits for its rollout step, the current step ends with the action end to avoid a deadlock.
func (in Input) yieldIfBlocked(plan Plan, node Node, end Kind) Plan {
	if plan.Action != nil {
		return plan
	}

	plan.Journal = in.Journal
	if ahead := in.yieldTarget(node); ahead != "" && !node.down() {
		plan.Action = &Action{Kind: end, Node: node.Name}
		plan.EndsStep = true
		plan.YieldsTo = ahead
	}
	return plan
}

// recoveryRequested reports whether the user has made a new request to recreate the Pod of a node that is down.
func (in Input) recoveryRequested(node Node) bool {
	return in.Recover != "" && in.Recover != in.Journal.RecoveryRequest && node.down()
}

// checkNewPod blocks until the new Pod completes the step.
func (in Input) checkNewPod(node Node, journal *v1beta2.StorageRollout) wait.Wait {
	pod := node.Pod
	switch {
	case slices.Contains(journal.RetiredWorkloadUIDs, string(pod.Owner)):
		return in.awaitRestart(node, "its Pod belongs to a deleted workload")
	case node.IdentityConflict != "":
		return in.awaitRestart(node, node.IdentityConflict)
	case !pod.Ready:
		return in.awaitRestart(node, msgfmt.Because("its new Pod is not ready", pod.Why))
	case !node.Reachable || !node.Current:
		return in.awaitRestart(node, "its new Pod has not reported its node ID")
	case in.checkNoDowngrade(node).Blocks():
		return in.checkNoDowngrade(node)
	case !node.Workload.Rendered && node.Suspended != "":
		return in.CheckSuspended(node.Name, node.Suspended)
	case !node.Workload.Rendered && !node.mustStay():
		return in.awaitRestart(node, "its workload differs from the desired state")
	case in.yieldTarget(node) != "":
		return wait.Wait{} // the cluster cannot become healthy until that node has had its step
	case in.noLayoutReported():
		return wait.Wait{} // the first layout waits for the end of the step
	case in.Syncing:
		return health.Wait(in.Advisor, health.WhyUnhealthy(in.Members), in.Syncing)
	}

	return in.awaitRestart(node, health.WhyUnhealthy(in.Members))
}

// noLayoutReported reports whether at least one member responds and none of them has a layout.
func (in Input) noLayoutReported() bool {
	answers := 0
	for _, member := range in.Members {
		report, known := member.Report.Get()
		if report.Layout.Version > 0 {
			return false
		}
		if known {
			answers++
		}
	}
	return answers > 0
}

// yieldTarget returns the name of another node that is unready and waiting for its rollout step, or "".
func (in Input) yieldTarget(node Node) string {
	for _, other := range in.Nodes {
		awaitsStep := other.ID != "" && other.behind() && other.Suspended == "" && !other.mustStay()
		if other.Name != node.Name && other.unready() && awaitsStep {
			return other.Name
		}
	}
	return ""
}
