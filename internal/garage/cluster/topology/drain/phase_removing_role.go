package drain

import (
	"fmt"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/layout"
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
	return p.at.Version > p.j.Seen && adminapi.HasRole(p.at.Roles, p.j.ID)
}

// remove plans the removal of the source's role, or reports that it is already applied. The preflight checks apply
// until then. If the source regained a role in a later version, the drain starts over.
func (p *proof) remove() (plan Plan, applied bool) {
	if p.at.Version > 0 && !p.hasRole() && p.at.Version >= p.j.Version {
		return Plan{}, true
	}
	plan.Step = PhaseRemovingRole
	if p.at.Version >= p.j.Version || p.j.Seen > 0 {
		p.forget()
		p.base()
		p.j.Refused = ""
	}
	plan.Gates = gates.Closed(p, refusals)
	if p.source != nil && p.source.Serves {
		plan.Gates = append(plan.Gates, gates.Gate{Name: GateServes, Why: p.j.Name + " is still in the S3 Service"})
	}
	if p.j.Refused != "" {
		plan.Gates = append(plan.Gates, gates.Gate{Name: GateRefused, Why: p.j.Refused})
	}
	if len(plan.Gates) == 0 {
		plan.Action = &Action{Kind: Remove, Node: p.teller, Change: removal(p.j.ID), Version: p.j.Version, Hash: p.j.Hash}
	}
	return p.finish(plan), false
}

// ongoingChecks are the preflight checks that a user can invalidate during a drain.
var stillSo = []gates.Check[*proof]{{Name: GateMode, Holds: inconsistent}, {Name: GatePeers, Holds: unverified}}

// verifyRoleRemoved passes when every member reports the same layout, without the source and with nothing staged.
func shown(p *proof) sight {
	if why, holds := p.unshown(); holds {
		return sight{gates: []gates.Gate{{Name: GateShown, Why: why}}}
	}
	if closed := gates.Closed(p, stillSo); len(closed) > 0 {
		return sight{gates: closed}
	}
	if roles := hashOf(p.at); p.at.Version != p.j.Seen || roles != p.j.Roles {
		p.forget()
		p.j.Refused = ""
		p.j.Seen, p.j.Roles = p.at.Version, roles
	}
	return sight{}
}

func (p *proof) unshown() (string, bool) {
	if why, holds := silent(p); holds {
		return why, true
	}
	var (
		why  []string
		hint string
	)
	if adminapi.HasRole(p.at.Roles, p.j.ID) {
		why = append(why, fmt.Sprintf("%s still has a role in layout version %d", p.j.Name, p.at.Version))
	}
	for _, m := range p.views() {
		says, _ := m.Says.Get() // known, or checkReachable would have blocked
		switch {
		case says.Layout.Version != p.at.Version:
			why = append(why, fmt.Sprintf("%s reports layout version %d, but the latest is %d", m.Name, says.Layout.Version, p.at.Version))
		case !layout.SameRoles(says.Layout, p.at):
			why = append(why, fmt.Sprintf("%s reports different roles for layout version %d", m.Name, p.at.Version))
		case !nothing(staged(says.Layout)):
			why, hint = append(why, m.Name+" has staged layout changes"), toRevert
		}
	}
	return msgfmt.Reasons(why) + hint, len(why) > 0
}
