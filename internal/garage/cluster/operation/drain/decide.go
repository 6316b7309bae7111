package drain

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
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
	// Scan starts to count the block files in the source's data directories.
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
	// Token identifies the disk scan that Scan starts.
	Token string
}

// Plan is the result of Decide: the next action and the gates that block the drain.
type Plan struct {
	// Phase is the current phase, or PhaseNone.
	Phase Phase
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

	// trials are the unfinished trials that the preflight waits for. Starting one needs no journal.
	trials []Trial

	// source, notes and cancel complete the result of Waits. They do not affect the decision.
	source string
	notes  []wait.Wait
	cancel wait.Remedy
	// timer is the end of the known delays.
	timer time.Time
}

// Phase names a stage of a drain, as shown in status.storageDrain.step. Steps defines their order.
type Phase string

// The phases of a drain. README.md explains each one.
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

// PhaseNone means that no drain is requested or running.
const PhaseNone Phase = ""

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
		{Name: PhaseRemovingRole, evaluate: verifyRoleRemoved},
		{Name: PhaseSettlingLayout, evaluate: verifyLayoutSettled},
		{Name: PhaseMovingMetadata, evaluate: verifyTablesEmpty},
		{Name: PhaseCopyingBlocks, evaluate: copyBlocks},
		{Name: PhaseWaitingForBlockGC, evaluate: waitForBlockGC},
		{Name: PhaseFlushingSource, evaluate: flushSource},
		{Name: PhaseVerifyingSourceEmpty, evaluate: verifySourceEmpty},
		{Name: PhaseVerifyingDestinations, evaluate: verifyDestinations},
		{Name: PhaseFinalCheck, evaluate: finalCheck},
	}
}

// Requeue intervals.
const (
	requeueAfterAction = 2 * time.Second
	pollInterval       = 10 * time.Second
	slowPollInterval   = 3 * pollInterval
	requeueWhenProved  = time.Minute
)

// Decide returns the next action of a drain and the gates that block it.
func Decide(in Input, now time.Time) Plan { return DecideWithSteps(Steps(), in, now) }

// DecideWithSteps is Decide with a custom list of steps. Simulations omit a step to show which data loss it prevents.
func DecideWithSteps(steps []Step, in Input, now time.Time) Plan {
	if in.Journal == nil {
		return begin(in, now)
	}

	p := newProof(in, now)
	if p.source == nil && p.journal.isComplete() {
		return Plan{} // the drain completed and the source was deleted
	}
	if p.Gone || p.journal.Cancelled || !p.stillRequested() {
		return p.forRestoring().cancel()
	}

	if !p.journal.sawRemoval() || p.sourceHasRole() {
		if plan, applied := p.remove(); !applied {
			return plan
		}
	}
	return p.prove(steps)
}

// prove evaluates the steps in order and stops at the first that does not pass.
func (p *proof) prove(steps []Step) Plan {
	plan := Plan{Phase: steps[len(steps)-1].Name}
	for _, step := range steps {
		result := step.evaluate(p)
		if result.passed() {
			continue
		}

		plan.Phase = step.Name
		plan.Gates = result.gates
		plan.Action = result.action
		if step.Name != PhaseFinalCheck && !p.journal.isComplete() {
			p.journal.FinalScan = nil // the final scan counts only while all earlier steps keep passing
		}
		return p.finish(plan)
	}

	if p.journal.isComplete() {
		plan.Proved = true
	} else {
		plan.Action = &Action{Kind: Complete}
	}
	return p.finish(plan)
}

// proof is the working state of one decision about the journal's source.
type proof struct {
	Input
	now time.Time
	// journal is a copy of Input.Journal that the steps update.
	journal *Journal
	// source is nil if no member has the journal's node ID.
	source *Member
	// latest is the newest layout that any member reports. writer is the member that receives layout changes.
	latest adminapi.Layout
	writer adminapi.NodeID
}

func newProof(in Input, now time.Time) *proof {
	j := *in.Journal
	j.Copies = cloneRepairs(j.Copies)
	j.Checks = cloneRepairs(j.Checks)

	p := &proof{Input: in, now: now, journal: &j}
	for i := range in.Members {
		if in.Members[i].ID == j.ID {
			p.source = &in.Members[i]
		}
	}

	p.latest, p.writer = newestLayout(in.Members, j.ID)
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
	return p.filterMembers(func(m *Member) bool { return adminapi.HasRole(p.latest.Roles, m.ID) || m.ID == p.journal.ID })
}

// managedMembers returns the members whose own view of the layout is available, which excludes an external source.
func (p *proof) managedMembers() []*Member {
	return slices.DeleteFunc(p.members(), func(m *Member) bool { return m.External })
}

func (p *proof) sourceIsExternal() bool { return p.source != nil && p.source.External }

// destinations returns the managed storage nodes other than the source.
func (p *proof) destinations() []*Member {
	return p.filterMembers(func(m *Member) bool {
		return m.ID != p.journal.ID && slices.ContainsFunc(p.latest.Roles, func(r adminapi.NodeRole) bool {
			return r.ID == m.ID && r.Stores()
		})
	})
}

// filterMembers returns the matching members that have an ID. An external one counts only if it is the source.
func (p *proof) filterMembers(which func(*Member) bool) []*Member {
	var found []*Member
	for i := range p.Members {
		m := &p.Members[i]
		queried := !m.External || m.ID == p.journal.ID
		if queried && m.ID != "" && which(m) {
			found = append(found, m)
		}
	}
	return found
}

func (p *proof) stillRequested() bool {
	return p.Deleted || (p.Request != nil && p.Request.ID == p.journal.ID)
}

func removal(id adminapi.NodeID) adminapi.LayoutChange {
	return adminapi.LayoutChange{Roles: []adminapi.RoleChange{adminapi.Remove(id)}}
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
	p.journal.Seen = 0
	p.journal.Roles = ""
	p.journal.SettledAt = time.Time{}
	p.resetSinceEmpty()
}

// resetSinceEmpty discards the evidence gathered since the source's tables became empty.
func (p *proof) resetSinceEmpty() {
	p.journal.EmptyAt = time.Time{}
	p.journal.Copies = nil
	p.journal.Checks = nil
	p.journal.Recount = nil
	p.resetSource()
}

// resetSource discards the evidence about the source's blocks.
func (p *proof) resetSource() {
	p.journal.Source = nil
	p.resetScans()
}

// resetScans discards both disk scans, and the completion that rests on them.
func (p *proof) resetScans() {
	p.journal.FirstScan = nil
	p.journal.FinalScan = nil
	p.journal.CompletedAt = time.Time{}
}

// finish adds the journal, the progress and the requeue interval to a plan. It withholds a block repair while any
// member is unfit for one.
func (p *proof) finish(plan Plan) Plan {
	repairsBlocks := plan.Action != nil && plan.Action.Repair == adminapi.RepairBlocks
	if unfit := checkFit(p); unfit.Blocks() && repairsBlocks {
		plan.Action = nil
		plan.Gates = append(plan.Gates, unfit)
	}

	plan.Journal = p.journal
	plan.Progress = p.progress(plan.Phase)
	if end := p.earliestEnd(); end.After(p.now) {
		plan.Earliest = end
	}

	switch {
	case plan.Action != nil:
		plan.RequeueAfter = requeueAfterAction
	case plan.Proved:
		plan.RequeueAfter = requeueWhenProved
	case plan.Phase == PhaseWaitingForBlockGC: // only a timer is pending, so poll less often
		left := p.delayEnd().Sub(p.now)
		plan.RequeueAfter = min(slowPollInterval, max(pollInterval, left))
	default:
		plan.RequeueAfter = pollInterval
	}

	return p.explain(plan)
}

// earliestEnd returns a lower bound for the completion time, based on the running and pending delays.
func (p *proof) earliestEnd() time.Time {
	if p.journal.Cancelled {
		return time.Time{}
	}

	end := p.journal.StartedAt.Add(max(blocksync.DeletionDelay, p.writeCheckDelay()) + blocksync.Margin)
	if !p.journal.SettledAt.IsZero() && !p.journal.EmptyAt.IsZero() {
		end = p.delayEnd()
	}

	for _, copied := range p.journal.Copies {
		if next := p.secondRepairAt(copied); !copied.DoneAt.IsZero() && next.After(end) {
			end = next
		}
	}
	return end
}
