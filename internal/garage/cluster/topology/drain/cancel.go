package drain

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/gates"
)

// cancelChecks must pass before a cancellation changes the layout.
var cancelChecks = []gates.Check[*proof]{
	{Name: GateAnswers, Blocks: checkReachable},
	sitesAgree,
	{Name: GateSettled, Blocks: checkSettled},
}

// restoreChecks must also pass before the operator starts restoring a role that no drain removed. Once the journal
// exists, it blocks all ordinary layout changes.
var restoreChecks = []gates.Check[*proof]{
	{Name: GateStaging, Blocks: func(p *proof) (string, bool) { return checkForeignStaging(p, p.ownChange(true)) }},
	layoutWritable,
	{Name: GateErrors, Blocks: checkBlockErrors},
}

// cancel undoes a drain that is no longer requested. If the removal is only staged, it reverts that staged change and
// no other. If the removal was applied, it discards the evidence and restores the role in a new layout version. From
// then on the cancellation runs to completion, even if the drain is requested again.
//
// With nothing to undo, the drain ends even if members are unreachable: a permanently lost member would otherwise block
// it forever. If the removal turns out to have been applied, restoreLostRole handles it.
//
// The destinations must finish CopyingBlocks before the role is restored. A source that has offloaded its rows deletes
// its blocks after a delay. With its role back it may be the only owner of a block, so it would offer the block to no
// other node and delete it before the rows return.
func (p *proof) cancel() Plan {
	if p.nothingToUndo() {
		return p.closeJournal()
	}
	plan := Plan{Step: p.exitPhase(), Gates: gates.Closed(p, cancelChecks)}
	gone := p.needsRoleRestored()
	if gone || p.j.Cancelled {
		p.markCancelled(gone)
	}
	hash := p.ownChange(gone)
	// a revert or apply would include foreign changes
	if why, blocked := checkForeignStaging(p, hash); blocked && (gone || p.removalIsStaged()) {
		plan.Gates = append(plan.Gates, gates.Gate{Name: GateStaging, Why: why})
	}
	if gone {
		p.copyBeforeRestore(&plan)
	}
	switch {
	case len(plan.Gates) > 0:
	case gone:
		plan.Action = &Action{
			Kind: RestoreRole, Node: p.writer, Change: p.restoration(), Version: p.latest.Version + 1, Hash: hash,
		}
	case p.removalIsStaged():
		plan.Action = &Action{Kind: Withdraw, Node: p.writer, Version: p.latest.Version, Hash: p.j.Hash}
	default:
		return p.closeJournal()
	}
	return p.finish(plan)
}

// nothingToUndo reports whether the removal is not staged and the source either has its role or no longer exists.
func (p *proof) nothingToUndo() bool {
	return p.latest.Version > 0 && (p.hasRole() || p.Gone) && !p.removalIsStaged()
}

func (p *proof) needsRoleRestored() bool {
	return p.latest.Version > 0 && !adminapi.HasRole(p.latest.Roles, p.j.ID) && !p.Gone
}

func (p *proof) exitPhase() Phase {
	if p.Gone {
		return PhaseSourceGone
	}
	return PhaseCancelling
}

// closeJournal ends the drain once every node's resync tranquility is restored. If the source disappeared without a
// proof, it plans Abandon so that the operator emits an event.
func (p *proof) closeJournal() Plan {
	seen := p.restoreTranquility()
	switch {
	case seen.passed() && !p.Gone:
		return Plan{}
	case seen.passed():
		seen.action = &Action{Kind: Abandon}
	}
	return p.finish(Plan{Step: p.exitPhase(), Action: seen.action, Gates: seen.gates})
}

func (p *proof) copyBeforeRestore(plan *Plan) {
	plan.Gates = append(plan.Gates, gates.Closed(p, []gates.Check[*proof]{layoutWritable})...)
	if p.j.Refused != "" {
		plan.Gates = append(plan.Gates, gates.Gate{Name: GateRefused, Why: p.j.Refused})
	}
	if len(plan.Gates) == 0 {
		seen := copyBlocks(p)
		plan.Gates, plan.Action = seen.gates, seen.action
	}
}

// restoreLostRole restores a role that was removed without a drain, either manually or by a delayed request from a
// cancelled drain. It starts only when every member responds, so that a permanently lost node cannot leave a journal
// open.
func restoreLostRole(w Input, now time.Time) Plan {
	p := startProof(w, *w.Lost, now)
	p.j.Cancelled = true
	plan := Plan{
		Step: PhaseCancelling, Gates: gates.Closed(p, append(slices.Clone(cancelChecks), restoreChecks...)),
		RequeueAfter: pollInterval,
	}
	switch {
	case len(plan.Gates) > 0:
	case adminapi.HasRole(p.latest.Roles, p.j.ID):
		return Plan{} // the role is already back
	default:
		plan.Journal, plan.RequeueAfter = p.j, requeueAfterAction
	}
	return plan
}

// ownChange returns the hash of the only change that may be staged during a cancellation: the removal before it is
// applied, and the role assignment afterwards.
func (p *proof) ownChange(gone bool) string {
	if gone {
		return layout.Hash(p.restoration())
	}
	return p.j.Hash
}

// markCancelled discards the evidence. It keeps the destinations' repairs only if the layout is unchanged, because
// another layout assigns them other blocks. A new layout also clears a rejection, since Garage may now accept the role.
func (p *proof) markCancelled(gone bool) {
	copies, seen, roles := p.j.Copies, p.j.Seen, p.j.Roles
	if !p.j.Cancelled {
		p.j.Refused = ""
	}
	p.resetEvidence()
	p.j.Cancelled, p.j.CompletedAt = true, time.Time{}
	if !gone {
		return
	}
	p.j.Seen, p.j.Roles = p.latest.Version, hashOf(p.latest)
	if p.j.Seen == seen && p.j.Roles == roles {
		p.j.Copies = copies
		return
	}
	p.j.Refused = ""
}

func (p *proof) removalIsStaged() bool {
	ours := adminapi.Remove(p.j.ID)
	return slices.ContainsFunc(p.Members, func(m Member) bool {
		state, known := m.State.Get()
		return known && slices.ContainsFunc(state.Layout.Staged, ours.Equal)
	})
}
