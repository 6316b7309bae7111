package drain

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/gates"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// GateTranquility blocks the end of a drain until every node's resync-tranquility is known to be restored.
const GateRests = "TranquilityRestored"

// unthrottleAfter is how long after its repair a node may keep resyncing at its own tranquility. Garage resyncs every
// written block, so under heavy writes a throttled worker is never seen idle, which the drain requires. The pause is
// also a multiple of recent resync times: after timeouts against an unreachable node, a worker pauses for seconds per
// block, and keeps doing so for minutes.
const unthrottleAfter = time.Minute

// unthrottle returns an action that sets resync-tranquility to 0 on the first lagging node, or nil. It journals the
// previous value. It does nothing after completion, because the source and the journal may be deleted at any moment.
func (p *proof) unthrottle(nodes []*Member, records []Repair) *Action {
	if !p.j.CompletedAt.IsZero() {
		return nil
	}
	for i := range records {
		at := slices.IndexFunc(nodes, func(m *Member) bool { return m.ID == records[i].Node })
		state, _ := nodes[at].Says.Get()
		if setting, known := state.Tranquility.Get(); known && setting > 0 && p.isLagging(&records[i], state) {
			p.recordTranquility(records[i].Node, setting)
			return &Action{Kind: Pace, Node: records[i].Node, Was: setting}
		}
	}
	return nil
}

// isLagging reports whether a worker is still busy well after the repair and the node still blocks the drain. A node
// that idles until a failed block's next retry is not lagging, since unthrottling would not help.
func (p *proof) isLagging(r *Repair, state Says) bool {
	if r.DoneAt.IsZero() || p.now.Sub(r.DoneAt) < unthrottleAfter {
		return false
	}
	workers := adminapi.ResyncWorkers(state.Workers)
	return slices.ContainsFunc(workers, func(w adminapi.Worker) bool { return w.State != adminapi.WorkerIdle }) &&
		(len(blockErrors("", state)) > 0 || slices.ContainsFunc(workers, func(w adminapi.Worker) bool { return !slices.Contains(r.Idle, w.ID) }))
}

// recordTranquility journals the value to restore. A value that the user set during the drain replaces the old one.
func (p *proof) recordTranquility(node adminapi.NodeID, setting uint64) {
	for i := range p.j.Paced {
		if p.j.Paced[i].Node == node {
			p.j.Paced[i].Was = setting
			return
		}
	}
	p.j.Paced = append(p.j.Paced, Paced{Node: node, Was: setting})
}

// restoreTranquility restores the next node's resync-tranquility, and blocks while a node's value is unknown. It keeps
// a non-zero value, which the user must have set. It skips nodes that are deleted, or unreachable and without a role.
func (p *proof) restoreTranquility() stepResult {
	var (
		open []Paced
		why  []string
	)
	for i, paced := range p.j.Paced {
		setting, reason := p.tranquilityOf(paced.Node)
		tranquility, known := setting.Get()
		switch {
		case known && tranquility == 0:
			p.j.Paced = append(open, p.j.Paced[i:]...)
			return stepResult{action: &Action{Kind: Pace, Node: paced.Node, Tranquility: paced.Was}}
		case reason != "":
			open, why = append(open, paced), append(why, reason)
		}
	}
	p.j.Paced = open
	if len(why) == 0 {
		return stepResult{}
	}
	return stepResult{gates: []gates.Gate{{Name: GateRests, Why: msgfmt.Reasons(why)}}}
}

// tranquilityOf returns a node's resync-tranquility, and a reason to block if the value is unknown but expected.
func (p *proof) tranquilityOf(node adminapi.NodeID) (setting fact.Fact[uint64], reason string) {
	i := slices.IndexFunc(p.Members, func(m Member) bool { return m.ID == node })
	if i < 0 {
		return setting, ""
	}
	m := &p.Members[i]
	state, responded := m.Says.Get()
	_, known := state.Tranquility.Get()
	switch {
	case !responded && adminapi.HasRole(p.latest.Roles, node):
		reason = m.Name + ": " + m.Says.Why() + p.lostMemberHint(m)
	case responded && !known:
		reason = m.Name + ": " + state.Tranquility.Why()
	}
	return state.Tranquility, reason
}
