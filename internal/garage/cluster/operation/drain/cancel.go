package drain

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/blocksync"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// GateOwnersUp waits for the nodes that lost their roles to be up, so that they can hand over their blocks.
var GateOwnersUp = wait.Gate{Name: "FormerOwnersUp", Patience: wait.Startup}

// cancelChecks must pass before a cancellation changes the layout.
var cancelChecks = []func(*proof) wait.Wait{checkReachable, checkSites, checkSettled}

// restoreChecks must also pass before the operator starts restoring a role that no drain removed. Once the journal
// exists, it blocks all ordinary layout changes.
var restoreChecks = []func(*proof) wait.Wait{
	func(p *proof) wait.Wait { return checkForeignStaging(p, layout.Hash(p.restoration())) },
	checkWritable,
	checkBlockErrors,
}

// forRestoring makes every block error count if the returning nodes can become all owners of a block. A role is
// restored without a disk scan, so a destination's error may be the only sign of a block that only they have.
func (p *proof) forRestoring() *proof {
	if !p.restoresAllOwners() {
		return p
	}

	in := p.Input
	in.Journal = p.journal
	in.Members = slices.Clone(in.Members)
	for i := range in.Members {
		if state, known := in.Members[i].State.Get(); known {
			state.Dangling = 0
			in.Members[i].State = fact.Known(state)
		}
	}
	return newProof(in, p.now)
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

	plan := Plan{Phase: p.exitPhase(), Gates: wait.Check(p, cancelChecks...)}
	roleRemoved := p.needsRoleRestored()
	if roleRemoved || p.journal.Cancelled {
		p.markCancelled(roleRemoved)
	}

	hash := p.ownChange(roleRemoved)
	if roleRemoved || p.removalIsStaged() { // a revert or apply would include foreign changes
		plan.Gates = append(plan.Gates, wait.Closed(checkForeignStaging(p, hash))...)
	}
	if roleRemoved {
		p.copyBeforeRestore(&plan)
	}
	if len(plan.Gates) > 0 {
		return p.finish(plan)
	}

	switch {
	case roleRemoved:
		plan.Action = &Action{
			Kind:    RestoreRole,
			Node:    p.writer,
			Change:  p.restoration(),
			Version: p.latest.Version + 1,
			Hash:    hash,
		}
	case p.removalIsStaged():
		plan.Action = &Action{Kind: Withdraw, Node: p.writer, Version: p.latest.Version, Hash: p.journal.Hash}
	default:
		return p.closeJournal()
	}

	return p.finish(plan)
}

// nothingToUndo reports whether the removal is not staged and the source either has its role or no longer exists.
func (p *proof) nothingToUndo() bool {
	return p.latest.Version > 0 && (p.sourceHasRole() || p.Gone) && !p.removalIsStaged()
}

func (p *proof) needsRoleRestored() bool {
	return p.latest.Version > 0 && !adminapi.HasRole(p.latest.Roles, p.journal.ID) && !p.Gone
}

func (p *proof) exitPhase() Phase {
	if p.Gone {
		return PhaseSourceGone
	}
	return PhaseCancelling
}

// closeJournal ends the drain. If the source disappeared without a proof, it plans Abandon so that the operator emits
// an event.
func (p *proof) closeJournal() Plan {
	if !p.Gone {
		return Plan{}
	}
	return p.finish(Plan{Phase: PhaseSourceGone, Action: &Action{Kind: Abandon}})
}

// copyBeforeRestore adds the gates and the action that get the data to the other nodes before the role returns.
func (p *proof) copyBeforeRestore(plan *Plan) {
	plan.Gates = append(plan.Gates, wait.Check(p, checkWritable, checkAccepted)...)
	unverified := p.restoresAllOwners() && p.hasUnverifiedDestination()
	if unverified {
		plan.Gates = append(plan.Gates, p.awaitFormerOwners()...)
	}

	if len(plan.Gates) == 0 {
		result := p.moveBlocks(unverified)
		plan.Gates = result.gates
		plan.Action = result.action
	}
}

// moveBlocks passes once the nodes with a role have the data. If unverified is set, the former owners must also hand
// it over, because a repair proves nothing about some destination.
func (p *proof) moveBlocks(unverified bool) stepResult {
	repairMaySkipBlocks := p.restoresAllOwners() && slices.ContainsFunc(p.destinations(), postponesRepairs)
	if unverified || repairMaySkipBlocks {
		if result := p.awaitPostponedFetches(); !result.passed() {
			return result
		}
	}

	if unverified {
		if result := p.awaitHandover(); !result.passed() {
			return result
		}
	}
	return copyBlocks(p)
}

// restoresAllOwners reports whether the nodes that regain their roles can become all owners of a block. This is always
// so if the replication factor is 1 or unknown. Otherwise the block keeps an owner that has its reference, and that
// therefore has the block or accepts it before the source deletes it.
func (p *proof) restoresAllOwners() bool { return len(p.restoration().Roles) >= p.Factor }

func postponesRepairs(m *Member) bool {
	state, _ := m.State.Get() // known, or checkReachable would have blocked
	return adminapi.PostponesRepairs(state.Workers)
}

// hasUnverifiedDestination reports whether a repair proves nothing about some storage node, because the operator does
// not repair that node or does not know its RPC timeout.
func (p *proof) hasUnverifiedDestination() bool {
	return slices.ContainsFunc(p.latest.StorageRoles(), func(role adminapi.NodeRole) bool {
		return !slices.ContainsFunc(p.destinations(), func(m *Member) bool { return m.ID == role.ID && !m.Relayed })
	})
}

// awaitFormerOwners blocks while a former owner does not respond. A node that is down offloads nothing, so the delay
// that stands in for exact counts starts again when it is back.
func (p *proof) awaitFormerOwners() []wait.Wait {
	for _, m := range p.formerOwners() {
		if _, known := m.State.Get(); !known {
			p.journal.SettledAt = time.Time{}
			closed := GateOwnersUp.Closedf("%s must be up to hand over its blocks (%s)", m.Name, m.State.Why())
			return wait.Closed(p.Inspect(closed.On(m.Name)).With(p.declareLost(m)))
		}
	}
	return nil
}

func (p *proof) declareLost(m *Member) wait.Remedy {
	return observe.DeclareLost("If it is permanently lost, give up the data that only it stores, which cannot be undone",
		p.Namespace, m.Name, m.ID)
}

// awaitHandover blocks until the former owners have handed over all of their blocks.
func (p *proof) awaitHandover() stepResult {
	var why, senders []string
	for _, m := range p.formerOwners() {
		state, _ := m.State.Get() // known, or awaitFormerOwners would have blocked
		failures := blockErrors(m.Name, state)
		switch {
		case len(failures) > 0:
			why = append(why, failures...)
		case !p.hasHandedOver(state):
			why = append(why, m.Name+" still has blocks to send")
			senders = append(senders, m.Name)
		}
	}

	return blocked(GateQueue.If(len(why) > 0, "the nodes without a role must first hand their blocks over to the other "+
		"storage nodes, which must be up and have free space: "+msgfmt.Reasons(why)).On(senders...))
}

// hasHandedOver reports whether a node without block errors has no deletion queued. If its counts are not exact, its
// resync workers must instead be idle after the last deletion is due.
func (p *proof) hasHandedOver(state MemberState) bool {
	if hasExactCounts(state) {
		blocks, known := state.Statistics.Blocks.Get()
		return known && blocks.ResyncQueue+adminapi.BufferedBlocks(state.Workers) == 0
	}
	workers := adminapi.ResyncWorkers(state.Workers)
	lastDeletionDue := p.rowsMovedAt().Add(blocksync.DeletionDelay + blocksync.Margin)
	allIdle := len(workers) > 0 && !slices.ContainsFunc(workers, isBusy)
	return allIdle && !p.now.Before(lastDeletionDue)
}

// formerOwners returns the members that regain their roles, and all other members that have lost a role. A block of
// such a member can be assigned to a returning node, which declines the block until it has the reference.
func (p *proof) formerOwners() []*Member {
	var found []*Member
	roles := p.restoration().Roles
	for i := range p.Members {
		m := &p.Members[i]
		regainsRole := slices.ContainsFunc(roles, func(c adminapi.RoleChange) bool { return c.Node() == m.ID })
		lostRole := slices.Contains(p.Roleless, m.ID) && !adminapi.HasRole(p.latest.Roles, m.ID)
		if regainsRole || lostRole {
			found = append(found, m)
		}
	}
	return found
}

// countedOwners returns the former owners that report exact counts.
func (p *proof) countedOwners() []*Member {
	return slices.DeleteFunc(p.formerOwners(), func(m *Member) bool {
		state, known := m.State.Get()
		return !known || !hasExactCounts(state)
	})
}

// rowsMovedAt returns when the rows of the former owners had moved. A node that cannot report exact row counts must
// still get its role back, so it is given one offloadInterval instead.
func (p *proof) rowsMovedAt() time.Time {
	assumed := p.journal.SettledAt.Add(offloadInterval)
	if len(p.countedOwners()) < len(p.formerOwners()) && assumed.After(p.journal.EmptyAt) {
		return assumed
	}
	return p.journal.EmptyAt
}

// offloadInterval is how often Garage offloads the rows that a node no longer owns.
const offloadInterval = 10 * time.Minute

// awaitPostponedFetches blocks until a repair on the destinations no longer skips the blocks whose rows have moved to
// them, and discards the repairs that started earlier.
func (p *proof) awaitPostponedFetches() stepResult {
	if result := verifyLayoutSettled(p); !result.passed() {
		return result
	}
	if result := p.awaitEmptyTables(p.countedOwners()); !result.passed() {
		return result
	}

	due := p.rowsMovedAt().Add(p.writeCheckDelay() + blocksync.Margin)
	p.journal.Copies = slices.DeleteFunc(p.journal.Copies, func(r Repair) bool { return r.At.Before(due) })
	return blocked(GateDelays.If(p.now.Before(due), "the other nodes must copy the blocks of "+p.journal.Name+
		" first, which Garage delays until "+due.UTC().Format(time.TimeOnly)+" UTC"))
}

// restoreLostRole restores a role that was removed without a drain, either manually or by a delayed request from a
// cancelled drain. It starts only when every member responds, so that a permanently lost node cannot leave a journal
// open.
func restoreLostRole(in Input, now time.Time) Plan {
	p := startProof(in, *in.Lost, now).forRestoring()
	p.journal.Cancelled = true
	plan := Plan{
		Phase:        PhaseCancelling,
		Gates:        wait.Check(p, slices.Concat(cancelChecks, restoreChecks)...),
		RequeueAfter: pollInterval,
	}
	if len(plan.Gates) > 0 {
		return p.explain(plan)
	}

	if adminapi.HasRole(p.latest.Roles, p.journal.ID) {
		return Plan{} // the role is already back
	}

	plan.Journal = p.journal
	plan.RequeueAfter = requeueAfterAction
	return p.explain(plan)
}

// ownChange returns the hash of the only change that may be staged during a cancellation: the removal before it is
// applied, and the role assignment afterwards.
func (p *proof) ownChange(roleRemoved bool) string {
	if roleRemoved {
		return layout.Hash(p.restoration())
	}
	return p.journal.Hash
}

// markCancelled discards the evidence. It keeps the destinations' repairs and the times at which the rows moved only if
// the layout is unchanged, because another layout assigns them other blocks. A new layout also clears a rejection,
// since Garage may now accept the role.
func (p *proof) markCancelled(roleRemoved bool) {
	old := *p.journal
	if !p.journal.Cancelled {
		p.journal.Refused = ""
	}

	p.resetEvidence()
	p.journal.Cancelled = true
	p.journal.CompletedAt = time.Time{}
	if !roleRemoved {
		return
	}

	p.journal.Seen = p.latest.Version
	p.journal.Roles = hashOf(p.latest)
	if p.journal.Seen == old.Seen && p.journal.Roles == old.Roles {
		p.journal.Copies = old.Copies
		p.journal.SettledAt = old.SettledAt
		p.journal.EmptyAt = old.EmptyAt
		return
	}

	p.journal.Refused = ""
}

func (p *proof) removalIsStaged() bool {
	ours := adminapi.Remove(p.journal.ID)
	return slices.ContainsFunc(p.Members, func(m Member) bool {
		state, known := m.State.Get()
		return known && slices.ContainsFunc(state.Layout.Staged, ours.Equal)
	})
}
