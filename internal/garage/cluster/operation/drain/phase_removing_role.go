package drain

import (
	"fmt"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

var (
	// GateServes waits for the draining node's Pod, and its Pod template, to leave the S3 Service.
	GateServes = wait.Gate{Name: "SourceOutOfService", Patience: wait.Brief}
	// GateShown waits for every member to report the layout without the draining node.
	GateShown = wait.Gate{Name: "RemovalShown", Patience: wait.Startup}
)

// sourceHasRole reports whether the source has a role in the newest layout. It ignores layouts no newer than the
// journalled one, which come from members that lag behind.
func (p *proof) sourceHasRole() bool {
	return p.latest.Version > p.journal.Seen && adminapi.HasRole(p.latest.Roles, p.journal.ID)
}

// remove plans the removal of the source's role, or reports that it is already applied. The preflight checks apply
// until then. If the source regained a role in a later version, the drain starts over.
func (p *proof) remove() (plan Plan, applied bool) {
	if p.latest.Version > 0 && !p.sourceHasRole() && p.latest.Version >= p.journal.Version {
		return Plan{}, true
	}

	plan.Phase = PhaseRemovingRole
	if p.latest.Version >= p.journal.Version || p.journal.sawRemoval() {
		p.resetEvidence()
		p.rebase()
		p.journal.Refused = ""
	}

	plan.Gates = append(p.preflight(), wait.Check(p, checkOutOfService, checkAccepted)...)
	if len(plan.Gates) == 0 {
		scrubs := p.scrub()
		plan.Gates = scrubs.gates
		plan.Action = scrubs.action
	}

	if len(plan.Gates) == 0 {
		p.journal.Hash = layout.Hash(p.removal())
		plan.Action = &Action{
			Kind:    Remove,
			Node:    p.writer,
			Change:  p.removal(),
			Version: p.journal.Version,
			Hash:    p.journal.Hash,
		}
	}

	return p.finish(plan), false
}

func checkOutOfService(p *proof) wait.Wait {
	var found layout.Findings
	for _, m := range p.filterMembers(func(m *Member) bool { return m.Serves && p.leaves(m.ID) }) {
		found.Add(m.Name, m.Name+" is still in the S3 Service")
	}
	return p.Inspect(found.At(GateServes))
}

func checkAccepted(p *proof) wait.Wait {
	return layout.Rejection(layout.GateAccepted, p.journal.Refused)
}

// ongoingChecks are the preflight checks that a user can invalidate during a drain.
var ongoingChecks = []func(*proof) wait.Wait{checkSites, checkMode, checkPeers}

// verifyRoleRemoved passes when every member reports the same layout, without the source and with nothing staged.
func verifyRoleRemoved(p *proof) stepResult {
	if closed := p.checkRemovalVisible(); closed.Blocks() {
		return blocked(closed)
	}
	if closed := wait.Check(p, ongoingChecks...); len(closed) > 0 {
		return stepResult{gates: closed}
	}

	roles := hashOf(p.latest)
	if p.latest.Version != p.journal.Seen || roles != p.journal.Roles {
		p.resetEvidence()
		p.journal.Refused = ""
		p.journal.Seen = p.latest.Version
		p.journal.Roles = roles
	}
	return stepResult{}
}

func (p *proof) checkRemovalVisible() wait.Wait {
	if closed := checkReachable(p); closed.Blocks() {
		closed.Gate = GateShown
		return closed
	}

	var found, foreign layout.Findings
	if adminapi.HasRole(p.latest.Roles, p.journal.ID) {
		found.Add(p.journal.Name, fmt.Sprintf("%s still has a role in layout version %d", p.journal.Name, p.latest.Version))
	}

	for _, m := range p.managedMembers() {
		state, _ := m.State.Get() // known, or checkReachable would have blocked
		switch {
		case state.Layout.Version != p.latest.Version:
			found.Add(m.Name, fmt.Sprintf("%s reports layout version %d, but the latest is %d", m.Name,
				state.Layout.Version, p.latest.Version))
		case !layout.SameRoles(state.Layout, p.latest):
			found.Add(m.Name, fmt.Sprintf("%s reports different roles for layout version %d", m.Name, p.latest.Version))
		case !state.Layout.StagedChange().IsEmpty():
			foreign.Add(m.Name, m.Name+foreignChanges)
		}
	}

	if closed := found.At(GateShown); closed.Blocks() {
		return p.Inspect(closed)
	}
	return p.ForeignStaging(foreign)
}
