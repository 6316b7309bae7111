package drain

import (
	"fmt"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/gates"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// Gates of the RemovingRole phase.
const (
	GateServes  = "SourceOutOfService"
	GateRefused = "RemovalAccepted"
	GateShown   = "RemovalShown"
)

// hasRole reports whether the source has a role in the newest layout. It ignores layouts no newer than the journalled
// one, which come from members that lag behind.
func (p *proof) hasRole() bool {
	return p.latest.Version > p.j.Seen && adminapi.HasRole(p.latest.Roles, p.j.ID)
}

// remove plans the removal of the source's role, or reports that it is already applied. The preflight checks apply
// until then. If the source regained a role in a later version, the drain starts over.
func (p *proof) remove() (plan Plan, applied bool) {
	if p.latest.Version > 0 && !p.hasRole() && p.latest.Version >= p.j.Version {
		return Plan{}, true
	}
	plan.Step = PhaseRemovingRole
	if p.latest.Version >= p.j.Version || p.j.Seen > 0 {
		p.resetEvidence()
		p.rebase()
		p.j.Refused = ""
	}
	plan.Gates = p.preflight()
	if serving := p.filterMembers(p.stillServes); len(serving) > 0 {
		plan.Gates = append(plan.Gates, gates.Gate{Name: GateServes, Why: serving[0].Name + " is still in the S3 Service"})
	}
	if p.j.Refused != "" {
		plan.Gates = append(plan.Gates, gates.Gate{Name: GateRefused, Why: p.j.Refused})
	}
	if len(plan.Gates) == 0 {
		p.j.Hash = layout.Hash(p.removal())
		plan.Action = &Action{Kind: Remove, Node: p.writer, Change: p.removal(), Version: p.j.Version, Hash: p.j.Hash}
	}
	return p.finish(plan), false
}

func (p *proof) stillServes(m *Member) bool { return m.Serves && p.leaves(m.ID) }

// ongoingChecks are the preflight checks that a user can invalidate during a drain.
var ongoingChecks = []gates.Check[*proof]{
	sitesAgree, {Name: GateMode, Blocks: checkMode}, {Name: GatePeers, Blocks: checkPeers},
}

// verifyRoleRemoved passes when every member reports the same layout, without the source and with nothing staged.
func verifyRoleRemoved(p *proof) stepResult {
	if why, blocked := p.checkRemovalVisible(); blocked {
		return stepResult{gates: []gates.Gate{{Name: GateShown, Why: why}}}
	}
	if closed := gates.Closed(p, ongoingChecks); len(closed) > 0 {
		return stepResult{gates: closed}
	}
	if roles := hashOf(p.latest); p.latest.Version != p.j.Seen || roles != p.j.Roles {
		p.resetEvidence()
		p.j.Refused = ""
		p.j.Seen, p.j.Roles = p.latest.Version, roles
	}
	return stepResult{}
}

func (p *proof) checkRemovalVisible() (string, bool) {
	if why, blocked := checkReachable(p); blocked {
		return why, true
	}
	var (
		why  []string
		hint string
	)
	if adminapi.HasRole(p.latest.Roles, p.j.ID) {
		why = append(why, fmt.Sprintf("%s still has a role in layout version %d", p.j.Name, p.latest.Version))
	}
	for _, m := range p.managedMembers() {
		state, _ := m.State.Get() // known, or checkReachable would have blocked
		switch {
		case state.Layout.Version != p.latest.Version:
			why = append(why, fmt.Sprintf("%s reports layout version %d, but the latest is %d", m.Name,
				state.Layout.Version, p.latest.Version))
		case !layout.SameRoles(state.Layout, p.latest):
			why = append(why, fmt.Sprintf("%s reports different roles for layout version %d", m.Name, p.latest.Version))
		case !isEmptyChange(staged(state.Layout)):
			why, hint = append(why, m.Name+" has staged layout changes"), revertHint
		}
	}
	return msgfmt.Reasons(why) + hint, len(why) > 0
}
