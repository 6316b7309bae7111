package drain

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/gates"
)

// wayBack is what has to be so before the layout is touched on the way back.
var wayBack = []gates.Check[*proof]{
	{Name: GateAnswers, Holds: silent},
	{Name: GateSettled, Holds: moving},
}

// ready is what has to be so besides before a way back begins that is no drain's: from then on the layout's own writer changes nothing.
var ready = []gates.Check[*proof]{
	{Name: GateStaging, Holds: func(p *proof) (string, bool) { return foreign(p, p.undo(true)) }},
	{Name: GateErrors, Holds: unclean},
}

// cancel closes a drain that nobody asks for any more. Before the removal was applied our own staging is dropped, and no other.
// Afterwards what was seen is dropped, and the role is given back in a version of its own. A drain that has begun to go back
// goes back to the end, whatever is asked for meanwhile.
//
// Where there is nothing to take back the drain ends, whoever is silent: a member that is lost for good would hold it for ever. If the
// removal comes to light later, the way back is that of a role which is gone without a drain (regain).
//
// Before the role is given back the destinations have copied what they are to have (CopyingBlocks). A source that has given its rows away
// deletes its blocks some time later; with a role it may be the only one that it asks, and its rows come back after that.
func (p *proof) cancel() Plan {
	if p.nothingToUndo() {
		return p.end()
	}
	plan := Plan{Step: p.wayOut(), Gates: gates.Closed(p, wayBack)}
	gone := p.roleComesBack()
	if gone || p.j.Cancelled {
		p.turnBack(gone)
	}
	change := p.undo(gone)
	if why, holds := foreign(p, change); holds && (gone || p.oursIsStaged()) { // what we staged has company
		plan.Gates = append(plan.Gates, gates.Gate{Name: GateStaging, Why: why})
	}
	if gone {
		p.copyFirst(&plan)
	}
	switch {
	case len(plan.Gates) > 0:
	case gone:
		plan.Action = &Action{Kind: GiveBack, Node: p.teller, Change: change, Version: p.at.Version + 1, Hash: layout.Hash(change)}
	case p.oursIsStaged():
		plan.Action = &Action{Kind: Withdraw, Node: p.teller, Version: p.at.Version, Hash: p.j.Hash}
	default:
		return p.end()
	}
	return p.finish(plan)
}

// nothingToUndo says that the newest layout which a member shows has the source's role, or that the source is gone, and that nothing of
// ours is staged.
func (p *proof) nothingToUndo() bool {
	return p.at.Version > 0 && (p.hasRole() || p.Gone) && !p.oursIsStaged()
}

// roleComesBack says that the source has no role any more, and is there to have it again.
func (p *proof) roleComesBack() bool {
	return p.at.Version > 0 && !adminapi.HasRole(p.at.Roles, p.j.ID) && !p.Gone
}

// wayOut is the step of a drain that comes to no proof.
func (p *proof) wayOut() Phase {
	if p.Gone {
		return PhaseSourceGone
	}
	return PhaseCancelling
}

// end closes the journal once every node has the rests that it had. That a source is gone without a proof is told of.
func (p *proof) end() Plan {
	seen := p.slow()
	switch {
	case seen.passed() && !p.Gone:
		return Plan{}
	case seen.passed():
		seen.action = &Action{Kind: Abandon}
	}
	return p.finish(Plan{Step: p.wayOut(), Action: seen.action, Gates: seen.gates})
}

// copyFirst is what goes before the role.
func (p *proof) copyFirst(plan *Plan) {
	if p.j.Refused != "" {
		plan.Gates = append(plan.Gates, gates.Gate{Name: GateRefused, Why: p.j.Refused})
	}
	if len(plan.Gates) == 0 {
		seen := copied(p)
		plan.Gates, plan.Action = seen.gates, seen.action
	}
}

// regain is the way back of a node whose role is gone without a drain: by somebody's hand, or by a request of a drain that was called
// off, which came late. It begins when every member can be asked, so that a node which is lost for good holds nothing by this.
func regain(w World, now time.Time) Plan {
	p := first(w, *w.Lost, now)
	p.j.Cancelled = true
	plan := Plan{Step: PhaseCancelling, Gates: gates.Closed(p, append(slices.Clone(wayBack), ready...)), Wake: poll}
	switch {
	case len(plan.Gates) > 0:
	case adminapi.HasRole(p.at.Roles, p.j.ID):
		return Plan{} // it has it again
	default:
		plan.Journal, plan.Wake = p.j, soon
	}
	return plan
}

// undo is the change that may be staged on the way back: the removal before it was applied, and the role after.
func (p *proof) undo(gone bool) adminapi.LayoutChange {
	if gone {
		return adminapi.LayoutChange{Roles: []adminapi.RoleChange{adminapi.Assign(p.j.ID, p.j.Role)}}
	}
	return removal(p.j.ID)
}

// turnBack drops what was seen, except for what the destinations have copied in the layout that is there: in another one other blocks
// are theirs, and Garage may take what it has refused.
func (p *proof) turnBack(gone bool) {
	copies, seen, roles := p.j.Copies, p.j.Seen, p.j.Roles
	if !p.j.Cancelled {
		p.j.Refused = ""
	}
	p.forget()
	p.j.Cancelled, p.j.CompletedAt = true, time.Time{}
	if !gone {
		return
	}
	p.j.Seen, p.j.Roles = p.at.Version, hashOf(p.at)
	if p.j.Seen == seen && p.j.Roles == roles {
		p.j.Copies = copies
		return
	}
	p.j.Refused = ""
}

// oursIsStaged says that some member shows our removal among what is staged.
func (p *proof) oursIsStaged() bool {
	ours := adminapi.Remove(p.j.ID)
	return slices.ContainsFunc(p.Members, func(m Member) bool {
		says, known := m.Says.Get()
		return known && slices.ContainsFunc(says.Layout.Staged, ours.Equal)
	})
}
