package membership

import (
	"slices"

	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// planRetirement requests or cancels the removal of members. Package drain carries it out.
func (d *decision) planRetirement() {
	var unselected []placement
	leaving := false
	for _, p := range d.all {
		m := p.Member
		switch {
		case m == nil || m.Lost: // the user removes a lost member
		case m.Retiring:
			d.planLeaving(p)
			leaving = leaving || m.HadRole
		case p.Selected: // it stays
		case !m.HadRole: // it stores no data, so it need not wait
			d.do(p, Retire)
		case p.NodeExists:
			unselected = append(unselected, p)
		}
	}

	if leaving {
		return
	}

	for _, p := range unselected {
		blocked := d.reportRetirementBlocker(p)
		if !blocked {
			d.do(p, Retire)
			d.planLeaving(p)
			return
		}
	}
}

// planLeaving reports the progress of a retiring member, or cancels its drain if it is wanted again.
func (d *decision) planLeaving(p placement) {
	m := p.Member
	wanted := p.Selected || (m.HadRole && p.pool.isEmpty())
	switch {
	case wanted && !m.Deleting:
		d.do(p, Reinstate)
		d.report(gateReady.Closedf("The drain of Node %s is being cancelled", p.Node))
	case m.Name == d.Draining || !m.HadRole:
		d.report(gateDrained.Closedf("Node %s is leaving pool %s", p.Node, p.pool.Name))
	default:
		d.report(gateDrainStart.Closedf("The drain of Node %s has not started", p.Node))
	}
}

// reportRetirementBlocker adds the wait that keeps an unselected member from draining. It returns false if the drain
// may be requested now.
func (d *decision) reportRetirementBlocker(p placement) (blocked bool) {
	_, moved := d.other(p, placement.selected)
	replacement := slices.IndexFunc(p.pool.Slots, func(s *Slot) bool { return s.Selected && !s.ready() && !d.noRoom[s] })
	joining := slices.IndexFunc(d.all, d.isJoining)
	switch {
	case moved: // reported by checkVacant
	case p.pool.isEmpty():
		d.report(gateReplaced.Closedf("Pool %s keeps its members because it selects no Node", p.pool.Name))
	case replacement >= 0:
		d.report(gateReplaced.Closedf("The unselected members of pool %s stay until Node %s is ready",
			p.pool.Name, p.pool.Slots[replacement].Node))
	case joining >= 0:
		d.report(gateLayout.Closedf("Unselected members stay until Node %s is ready", d.all[joining].Node))
	case d.Unsettled != "":
		d.report(gateLayout.Closedf("Unselected members stay until the layout settles: %s", d.Unsettled))
	case d.Survivors <= d.Factor:
		d.report(gateSurvivors.Closedf("Draining Node %s would leave %d nodes, fewer than the replication factor of %d",
			p.Node, d.Survivors-1, d.Factor), wait.Do("Add a node, or select this one again"))
	default:
		return false
	}
	return true
}

// isJoining reports whether a slot could get its role at any moment.
func (d *decision) isJoining(p placement) bool {
	return p.Selected && !p.ready() && (p.Active || slices.Contains(d.actions, p.action(Activate)))
}
