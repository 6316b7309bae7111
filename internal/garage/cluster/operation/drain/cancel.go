package drain

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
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
var cancelChecks = []func(*proof) wait.Wait{checkReachable, sitesAgree, checkSettled}

// restoreChecks must also pass before the operator starts restoring a role that no drain removed. Once the journal
// exists, it blocks all ordinary layout changes.
var restoreChecks = []func(*proof) wait.Wait{
	func(p *proof) wait.Wait { return checkForeignStaging(p, p.ownChange(true)) },
	layoutWritable,
	checkBlockErrors,
}

// forRestoring makes every block error count if the returning nodes can become all owners of a block. A role is
// restored without a disk scan, so a destination's error may be the only sign of a block that only they have.
func (p *proof) forRestoring() *proof {
	if !p.restoresAllOwners() {
		return p
	}
	w := p.Input
	w.Journal, w.Members = p.j, slices.Clone(w.Members)
	for i := range w.Members {
		if state, known := w.Members[i].State.Get(); known {
			state.Dangling = 0
			w.Members[i].State = fact.Known(state)
		}
	}
	return newProof(w, p.now)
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
	plan := Plan{Step: p.exitPhase(), Gates: wait.Check(p, cancelChecks...)}
	gone := p.needsRoleRestored()
	if gone || p.j.Cancelled {
		p.markCancelled(gone)
	}
	hash := p.ownChange(gone)
	// a revert or apply would include foreign changes
	if gone || p.removalIsStaged() {
		plan.Gates = append(plan.Gates, wait.Closed(checkForeignStaging(p, hash))...)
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
	plan.Gates = append(plan.Gates, wait.Check(p, layoutWritable, checkAccepted)...)
	unverified := p.restoresAllOwners() && p.hasUnverifiedDestination()
	if unverified {
		plan.Gates = append(plan.Gates, p.awaitFormerOwners()...)
	}
	if len(plan.Gates) == 0 {
		seen := p.moveBlocks(unverified)
		plan.Gates, plan.Action = seen.gates, seen.action
	}
}

// moveBlocks passes once the nodes with a role have the data. If unverified is set, the former owners must also hand
// it over, because a repair proves nothing about some destination.
func (p *proof) moveBlocks(unverified bool) (seen stepResult) {
	if unverified || p.restoresAllOwners() && slices.ContainsFunc(p.destinations(), postponesRepairs) {
		seen = p.awaitPostponedFetches()
	}
	if unverified && seen.passed() {
		seen = p.awaitHandover()
	}
	if seen.passed() {
		seen = copyBlocks(p)
	}
	return seen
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
	return slices.ContainsFunc(p.latest.Roles, func(role adminapi.NodeRole) bool {
		_, stores := role.Capacity.Storage()
		return stores && !slices.ContainsFunc(p.destinations(), func(m *Member) bool { return m.ID == role.ID && !m.Relayed })
	})
}

// awaitFormerOwners blocks while a former owner does not respond. A node that is down offloads nothing, so the delay
// that stands in for exact counts starts again when it is back.
func (p *proof) awaitFormerOwners() []wait.Wait {
	for _, m := range p.formerOwners() {
		if _, known := m.State.Get(); !known {
			p.j.SettledAt = time.Time{}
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
	var why []string
	for _, m := range p.formerOwners() {
		state, _ := m.State.Get() // known, or awaitFormerOwners would have blocked
		switch failures := blockErrors(m.Name, state); {
		case len(failures) > 0:
			why = append(why, failures...)
		case !p.hasHandedOver(state):
			why = append(why, m.Name+" still has blocks to send")
		}
	}
	return blocked(GateQueue.If(len(why) > 0, "the nodes without a role must first hand their blocks over to the other "+
		"storage nodes, which must be up and have free space: "+msgfmt.Reasons(why)))
}

// hasHandedOver reports whether a node without block errors has no deletion queued. If its counts are not exact, its
// resync workers must instead be idle after the last deletion is due.
func (p *proof) hasHandedOver(state MemberState) bool {
	if isCounted(state) {
		blocks, known := state.Statistics.Blocks.Get()
		return known && blocks.ResyncQueue+adminapi.BufferedBlocks(state.Workers) == 0
	}
	workers := adminapi.ResyncWorkers(state.Workers)
	return !p.now.Before(p.rowsMovedAt().Add(blocksync.DeletionDelay+blocksync.Margin)) && len(workers) > 0 &&
		!slices.ContainsFunc(workers, func(w adminapi.Worker) bool { return w.State != adminapi.WorkerIdle })
}

func isCounted(state MemberState) bool { return !predatesCounts(state) && hasExactCounts(state) }

// formerOwners returns the members that regain their roles, and the others that lost theirs. The latter matter because
// their blocks can be assigned to a returning node, which declines a block until it has the reference.
func (p *proof) formerOwners() []*Member {
	var found []*Member
	roles := p.restoration().Roles
	for i := range p.Members {
		m := &p.Members[i]
		if slices.ContainsFunc(roles, func(c adminapi.RoleChange) bool { return c.Node() == m.ID }) ||
			slices.Contains(p.Roleless, m.ID) && !adminapi.HasRole(p.latest.Roles, m.ID) {
			found = append(found, m)
		}
	}
	return found
}

// countedOwners returns the former owners that report exact counts.
func (p *proof) countedOwners() []*Member {
	return slices.DeleteFunc(p.formerOwners(), func(m *Member) bool {
		state, known := m.State.Get()
		return !known || !isCounted(state)
	})
}

// rowsMovedAt returns when the rows of the former owners had moved. A node that cannot report exact row counts must
// still get its role back, so it is given one offloadInterval instead.
func (p *proof) rowsMovedAt() time.Time {
	assumed := p.j.SettledAt.Add(offloadInterval)
	if len(p.countedOwners()) < len(p.formerOwners()) && assumed.After(p.j.EmptyAt) {
		return assumed
	}
	return p.j.EmptyAt
}

// offloadInterval is how often Garage offloads the rows that a node no longer owns.
const offloadInterval = 10 * time.Minute

// awaitPostponedFetches blocks until a repair on the destinations no longer skips the blocks whose rows have moved to
// them, and discards the repairs that started earlier.
func (p *proof) awaitPostponedFetches() stepResult {
	if seen := verifyLayoutSettled(p); !seen.passed() {
		return seen
	}
	if seen := p.awaitEmptyTables(p.countedOwners()); !seen.passed() {
		return seen
	}
	due := p.rowsMovedAt().Add(p.writeCheckDelay() + blocksync.Margin)
	p.j.Copies = slices.DeleteFunc(p.j.Copies, func(r Repair) bool { return r.At.Before(due) })
	return blocked(GateDelays.If(p.now.Before(due), "the other nodes must copy the blocks of "+p.j.Name+
		" first, which Garage delays until "+due.UTC().Format(time.TimeOnly)+" UTC"))
}

// restoreLostRole restores a role that was removed without a drain, either manually or by a delayed request from a
// cancelled drain. It starts only when every member responds, so that a permanently lost node cannot leave a journal
// open.
func restoreLostRole(w Input, now time.Time) Plan {
	p := startProof(w, *w.Lost, now).forRestoring()
	p.j.Cancelled = true
	plan := Plan{
		Step: PhaseCancelling, Gates: wait.Check(p, append(slices.Clone(cancelChecks), restoreChecks...)...),
		RequeueAfter: pollInterval,
	}
	switch {
	case len(plan.Gates) > 0:
	case adminapi.HasRole(p.latest.Roles, p.j.ID):
		return Plan{} // the role is already back
	default:
		plan.Journal, plan.RequeueAfter = p.j, requeueAfterAction
	}
	return p.explain(plan)
}

// ownChange returns the hash of the only change that may be staged during a cancellation: the removal before it is
// applied, and the role assignment afterwards.
func (p *proof) ownChange(gone bool) string {
	if gone {
		return layout.Hash(p.restoration())
	}
	return p.j.Hash
}

// markCancelled discards the evidence. It keeps the destinations' repairs and the times at which the rows moved only if
// the layout is unchanged, because another layout assigns them other blocks. A new layout also clears a rejection,
// since Garage may now accept the role.
func (p *proof) markCancelled(gone bool) {
	old := *p.j
	if !p.j.Cancelled {
		p.j.Refused = ""
	}
	p.resetEvidence()
	p.j.Cancelled, p.j.CompletedAt = true, time.Time{}
	if !gone {
		return
	}
	p.j.Seen, p.j.Roles = p.latest.Version, hashOf(p.latest)
	if p.j.Seen == old.Seen && p.j.Roles == old.Roles {
		p.j.Copies, p.j.SettledAt, p.j.EmptyAt = old.Copies, old.SettledAt, old.EmptyAt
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
