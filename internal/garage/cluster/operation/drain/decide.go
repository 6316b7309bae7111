package drain

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/blocksync"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Kind identifies the type of an Action.
type Kind string

const (
	// Remove stages the removal of the source's role, if necessary, and applies it as a new layout version.
	Remove Kind = "Remove"
	// Launch starts a Garage repair on one node.
	Launch Kind = "Launch"
	// SetTranquility sets a node's resync-tranquility, which throttles its resync workers.
	SetTranquility Kind = "SetTranquility"
	// Scan starts a Pod that counts the block files in the source's data directories.
	Scan Kind = "Scan"
	// Complete records that every phase has passed.
	Complete Kind = "Complete"
	// Abandon ends a drain whose source disappeared before the drain completed.
	Abandon Kind = "Abandon"
	// Withdraw reverts the removal that the operator staged.
	Withdraw Kind = "Withdraw"
	// RestoreRole applies a layout version that gives the source its role back.
	RestoreRole Kind = "RestoreRole"
)

// An Action is a single operation on the cluster. The journal must be persisted before it runs.
type Action struct {
	Kind Kind
	// Node is the node that receives the request.
	Node adminapi.NodeID
	// Change, Version and Hash describe the layout change and the version it creates, for Remove and RestoreRole. For
	// Withdraw, Version is the current version and Hash identifies the staged change.
	Change  adminapi.LayoutChange
	Version uint64
	Hash    string
	// Repair is the type of repair that Launch starts.
	Repair adminapi.Repair
	// Tranquility is the value that SetTranquility sets, and Previous is the value observed when deciding. If a user
	// changes the setting in between, the actions differ and the user's value is journalled first.
	Tranquility, Previous uint64
	// Token identifies the disk scan that Scan starts.
	Token string
}

// Plan is the result of Decide: the next action and the gates that block the drain.
type Plan struct {
	// Step is the current phase. It is empty if no drain is requested or running.
	Step Phase
	// Action is the next action, or nil. It can accompany blocking gates, if it is what unblocks them.
	Action *Action
	// Gates are the gates that block the current phase.
	Gates []wait.Wait
	// RequeueAfter is the delay before the next reconcile.
	RequeueAfter time.Duration
	// Progress measures the remaining work.
	Progress Progress
	// Earliest is the earliest time at which the drain can complete, or zero if that has passed.
	Earliest time.Time
	// Proved reports whether completion is recorded in the journal and every phase still passes.
	Proved bool
	// Journal must be written to the status before Action runs. It is nil if no drain is running.
	Journal *Journal

	// source, notes and cancel complete the result of Waits. They do not affect the decision.
	source string
	notes  []wait.Wait
	cancel wait.Remedy
}

// Phase names a stage of a drain, as shown in status.storageDrain.step. Steps defines their order.
type Phase string

// The phases of a drain. docs/design/garage-drain.md explains each one.
const (
	PhasePreflight             Phase = "Preflight"
	PhaseRemovingRole          Phase = "RemovingRole"
	PhaseSettlingLayout        Phase = "SettlingLayout"
	PhaseMovingMetadata        Phase = "MovingMetadata"
	PhaseCopyingBlocks         Phase = "CopyingBlocks"
	PhaseWaitingForBlockGC     Phase = "WaitingForBlockGC"
	PhaseFlushingSource        Phase = "FlushingSource"
	PhaseVerifyingSourceEmpty  Phase = "VerifyingSourceEmpty"
	PhaseVerifyingDestinations Phase = "VerifyingDestinations"
	PhaseFinalCheck            Phase = "FinalCheck"
	// PhaseCancelling means that the drain is being undone.
	PhaseCancelling Phase = "Cancelling"
	// PhaseSourceGone means that the source's GarageNode disappeared before the drain completed.
	PhaseSourceGone Phase = "SourceGone"
)

// A Step pairs a phase with the check that must pass to leave it.
type Step struct {
	Name     Phase
	evaluate func(*proof) stepResult
}

// stepResult is the outcome of a step. The zero value means that the step passed.
type stepResult struct {
	gates  []wait.Wait
	action *Action
}

// blocked returns a result that passes only if all of the gates are open.
func blocked(waits ...wait.Wait) stepResult { return stepResult{gates: wait.Closed(waits...)} }

func (s stepResult) passed() bool { return len(s.gates) == 0 && s.action == nil }

// Steps returns the steps from RemovingRole to FinalCheck. Every reconcile evaluates them from the start and stops at
// the first that does not pass. Each step discards the evidence that the current observation contradicts.
func Steps() []Step {
	return []Step{
		{PhaseRemovingRole, verifyRoleRemoved}, {PhaseSettlingLayout, verifyLayoutSettled},
		{PhaseMovingMetadata, verifyTablesEmpty}, {PhaseCopyingBlocks, copyBlocks},
		{PhaseWaitingForBlockGC, waitForBlockGC}, {PhaseFlushingSource, flushSource},
		{PhaseVerifyingSourceEmpty, verifySourceEmpty}, {PhaseVerifyingDestinations, verifyDestinations},
		{PhaseFinalCheck, finalCheck},
	}
}

// Requeue intervals.
const (
	requeueAfterAction = 2 * time.Second
	pollInterval       = 10 * time.Second
	requeueWhenProved  = time.Minute
)

// Decide returns the next action of a drain and the gates that block it.
func Decide(w Input, now time.Time) Plan { return DecideWithSteps(Steps(), w, now) }

// DecideWithSteps is Decide with a custom list of steps. Simulations omit a step to show which data loss it prevents.
func DecideWithSteps(steps []Step, w Input, now time.Time) Plan {
	if w.Journal == nil {
		return begin(w, now)
	}
	p := newProof(w, now)
	if p.source == nil && !p.j.CompletedAt.IsZero() {
		return Plan{} // the drain completed and the source was deleted
	}
	if p.Gone || p.j.Cancelled || !p.stillRequested() {
		return p.forRestoring().cancel()
	}
	if p.j.Seen == 0 || p.hasRole() {
		if plan, applied := p.remove(); !applied {
			return plan
		}
	}
	return p.prove(steps)
}

// prove evaluates the steps in order and stops at the first that does not pass.
func (p *proof) prove(steps []Step) Plan {
	plan := Plan{Step: steps[len(steps)-1].Name}
	for _, step := range steps {
		seen := step.evaluate(p)
		if seen.passed() {
			continue
		}
		plan.Step, plan.Gates, plan.Action = step.Name, seen.gates, seen.action
		if step.Name != PhaseFinalCheck && p.j.CompletedAt.IsZero() {
			p.j.FinalScan = nil // the final scan counts only while all earlier steps keep passing
		}
		return p.finish(plan)
	}
	switch restored := p.restoreTranquility(); {
	case !restored.passed():
		plan.Action, plan.Gates = restored.action, restored.gates
	case p.j.CompletedAt.IsZero():
		plan.Action = &Action{Kind: Complete}
	default:
		plan.Proved = true
	}
	return p.finish(plan)
}

// proof is the working state of one decision about the journal's source.
type proof struct {
	Input
	now time.Time
	// j is a copy of the journal that the steps update.
	j *Journal
	// source is nil if no member has the journal's node ID.
	source *Member
	// latest is the newest layout that any member reports. writer is the member that receives layout changes.
	latest adminapi.Layout
	writer adminapi.NodeID
}

func newProof(w Input, now time.Time) *proof {
	j := *w.Journal
	j.Copies, j.Checks, j.Unthrottled = cloneRepairs(j.Copies), cloneRepairs(j.Checks), slices.Clone(j.Unthrottled)
	p := &proof{Input: w, now: now, j: &j}
	for i := range w.Members {
		if w.Members[i].ID == j.ID {
			p.source = &w.Members[i]
		}
	}
	p.latest, p.writer = newestLayout(w.Members, j.ID)
	return p
}

func cloneRepairs(repairs []Repair) []Repair {
	repairs = slices.Clone(repairs)
	for i := range repairs {
		repairs[i].Idle = slices.Clone(repairs[i].Idle)
	}
	return repairs
}

// newestLayout returns the newest layout that any member reports, and the first member, other than the excluded one,
// that reports this layout and has a role in it.
func newestLayout(members []Member, without adminapi.NodeID) (at adminapi.Layout, writer adminapi.NodeID) {
	for _, m := range members {
		if state, known := m.State.Get(); known && state.Layout.Version > at.Version {
			at = state.Layout
		}
	}
	for _, m := range members {
		state, known := m.State.Get()
		if known && m.ID != without && state.Layout.Version == at.Version && adminapi.HasRole(at.Roles, m.ID) {
			return at, m.ID
		}
	}
	return at, ""
}

// members returns the nodes that must respond: the managed nodes with a role, and the source.
func (p *proof) members() []*Member {
	return p.filterMembers(func(m *Member) bool { return adminapi.HasRole(p.latest.Roles, m.ID) || m.ID == p.j.ID })
}

// managedMembers returns the members whose own view of the layout is available, which excludes an external source.
func (p *proof) managedMembers() []*Member {
	return slices.DeleteFunc(p.members(), func(m *Member) bool { return m.External })
}

func (p *proof) sourceIsExternal() bool { return p.source != nil && p.source.External }

// destinations returns the managed storage nodes other than the source.
func (p *proof) destinations() []*Member {
	return p.filterMembers(func(m *Member) bool {
		return m.ID != p.j.ID && slices.ContainsFunc(p.latest.Roles, func(r adminapi.NodeRole) bool {
			_, storage := r.Capacity.Storage()
			return r.ID == m.ID && storage
		})
	})
}

func (p *proof) filterMembers(which func(*Member) bool) []*Member {
	var found []*Member
	for i := range p.Members {
		if m := &p.Members[i]; (!m.External || m.ID == p.j.ID) && m.ID != "" && which(m) {
			found = append(found, m)
		}
	}
	return found
}

func (p *proof) stillRequested() bool { return p.Deleted || p.Request != nil && p.Request.ID == p.j.ID }

func removal(id adminapi.NodeID) adminapi.LayoutChange {
	return adminapi.LayoutChange{Roles: []adminapi.RoleChange{adminapi.Remove(id)}}
}

func staged(at adminapi.Layout) adminapi.LayoutChange {
	return adminapi.LayoutChange{Roles: at.Staged, Redundancy: at.StagedRedundancy}
}

// hashOf returns a digest of the layout's roles and zone redundancy.
func hashOf(at adminapi.Layout) string {
	all := adminapi.LayoutChange{Redundancy: &at.Redundancy}
	for _, role := range at.Roles {
		all.Roles = append(all.Roles, adminapi.Assign(role.ID, role.Role))
	}
	return layout.Hash(all)
}

// resetEvidence discards all evidence, which is valid for one layout only.
func (p *proof) resetEvidence() {
	p.j.Seen, p.j.Roles, p.j.SettledAt = 0, "", time.Time{}
	p.resetSinceEmpty()
}

// resetSinceEmpty discards the evidence gathered since the source's tables became empty.
func (p *proof) resetSinceEmpty() {
	p.j.EmptyAt, p.j.Copies, p.j.Checks, p.j.Recount = time.Time{}, nil, nil, nil
	p.resetSource()
}

// resetSource discards the evidence about the source's blocks.
func (p *proof) resetSource() {
	p.j.Source = nil
	p.resetScans()
}

func (p *proof) resetScans() { p.j.FirstScan, p.j.FinalScan, p.j.CompletedAt = nil, nil, time.Time{} }

// finish adds the journal, the progress and the requeue interval to a plan.
func (p *proof) finish(plan Plan) Plan {
	if unfit := checkFit(p); unfit.Blocks() && plan.Action != nil && plan.Action.Repair == adminapi.RepairBlocks {
		plan.Action, plan.Gates = nil, append(plan.Gates, unfit)
	}
	plan.Journal = p.j
	plan.Progress = p.progress(plan.Step)
	if end := p.earliest(); end.After(p.now) {
		plan.Earliest = end
	}
	switch {
	case plan.Action != nil:
		plan.RequeueAfter = requeueAfterAction
	case plan.Proved:
		plan.RequeueAfter = requeueWhenProved
	case plan.Step == PhaseWaitingForBlockGC: // only a timer is pending, so poll less often
		plan.RequeueAfter = min(3*pollInterval, max(pollInterval, p.delayEnd().Sub(p.now)))
	default:
		plan.RequeueAfter = pollInterval
	}
	return p.explain(plan)
}

// earliest returns a lower bound for the completion time, based on the running and pending delays.
func (p *proof) earliest() time.Time {
	end := p.j.StartedAt.Add(max(blocksync.DeletionDelay, p.writeCheckDelay()) + blocksync.Margin)
	if p.j.Cancelled {
		return time.Time{}
	}
	if !p.j.SettledAt.IsZero() && !p.j.EmptyAt.IsZero() {
		end = p.delayEnd()
	}
	for _, copied := range p.j.Copies {
		if next := p.secondRepairAt(copied); !copied.DoneAt.IsZero() && next.After(end) {
			end = next
		}
	}
	return end
}
