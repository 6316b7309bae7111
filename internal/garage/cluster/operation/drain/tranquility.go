package drain

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// GateTranquility waits for every node's resync-tranquility to be restored at the end of a drain.
var GateTranquility = wait.Gate{Name: "TranquilityRestored", Patience: wait.Startup}

// unthrottleAfter is how long after its repair a node may keep resyncing at its own tranquility. Garage resyncs every
// written block, so under heavy writes a throttled worker is never seen idle, which the drain requires. The pause is
// also a multiple of recent resync times: after timeouts against an unreachable node, a worker pauses for seconds per
// block, and keeps doing so for minutes.
const unthrottleAfter = time.Minute

// unthrottle returns an action that sets resync-tranquility to 0 on the first lagging node, or nil. It journals the
// previous value. It does nothing after completion, because the source and the journal may be deleted at any moment.
func (p *proof) unthrottle(nodes []*Member, records []Repair) *Action {
	if p.journal.isComplete() {
		return nil
	}

	for i := range records {
		at := slices.IndexFunc(nodes, func(m *Member) bool { return m.ID == records[i].Node })
		state, _ := nodes[at].State.Get()
		setting, known := state.Tranquility.Get()
		if known && setting > 0 && p.isLagging(&records[i], state) {
			p.recordTranquility(records[i].Node, setting)
			return &Action{Kind: SetTranquility, Node: records[i].Node, Previous: setting}
		}
	}
	return nil
}

// isLagging reports whether a worker is still busy well after the repair and the node still blocks the drain. A node
// that idles until a failed block's next retry is not lagging, since unthrottling would not help.
func (p *proof) isLagging(r *Repair, state MemberState) bool {
	if r.DoneAt.IsZero() || p.now.Sub(r.DoneAt) < unthrottleAfter {
		return false
	}
	workers := adminapi.ResyncWorkers(state.Workers)
	neverSeenIdle := func(w adminapi.Worker) bool { return !slices.Contains(r.Idle, w.ID) }
	blocksDrain := hasBlockErrors(state) || slices.ContainsFunc(workers, neverSeenIdle)
	return blocksDrain && slices.ContainsFunc(workers, isBusy)
}

// recordTranquility journals the value to restore. A value that the user set during the drain replaces the old one.
func (p *proof) recordTranquility(node adminapi.NodeID, setting uint64) {
	for i := range p.journal.Unthrottled {
		if p.journal.Unthrottled[i].Node == node {
			p.journal.Unthrottled[i].Previous = setting
			return
		}
	}
	p.journal.Unthrottled = append(p.journal.Unthrottled, UnthrottledNode{Node: node, Previous: setting})
}

// restoreTranquility restores the next node's resync-tranquility, and blocks while a node's value is unknown. It keeps
// a non-zero value, which the user must have set. It skips nodes that are deleted, or unreachable and without a role.
func (p *proof) restoreTranquility() stepResult {
	var (
		open  []UnthrottledNode
		found layout.Findings
	)

	for i, paced := range p.journal.Unthrottled {
		name, setting, reason := p.tranquilityOf(paced.Node)
		tranquility, known := setting.Get()
		switch {
		case known && tranquility == 0:
			p.journal.Unthrottled = append(open, p.journal.Unthrottled[i:]...)
			return stepResult{action: &Action{Kind: SetTranquility, Node: paced.Node, Tranquility: paced.Previous}}
		case reason != "":
			open = append(open, paced)
			found.Add(name, reason)
		}
	}

	p.journal.Unthrottled = open
	return blocked(p.withLossRemedies(found.At(GateTranquility)))
}

// tranquilityOf returns a node's name and resync-tranquility, and a reason to block if an expected value is unknown.
func (p *proof) tranquilityOf(node adminapi.NodeID) (name string, setting fact.Fact[uint64], reason string) {
	i := slices.IndexFunc(p.Members, func(m Member) bool { return m.ID == node })
	if i < 0 {
		return "", setting, ""
	}

	m := &p.Members[i]
	state, responded := m.State.Get()
	_, known := state.Tranquility.Get()
	switch {
	case !responded && adminapi.HasRole(p.latest.Roles, node):
		reason = m.Name + ": " + m.State.Why()
	case responded && !known:
		reason = m.Name + ": " + state.Tranquility.Why()
	}
	return m.Name, state.Tranquility, reason
}
