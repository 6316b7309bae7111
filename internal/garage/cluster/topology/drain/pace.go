package drain

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/gates"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// GateRests holds the end until it is known that every node has the rests that it had.
const GateRests = "RestsGivenBack"

// patience is for how long after its repair a node checks blocks with rests in between. Each block that is written is checked, and under
// many writes a worker that rests is never seen idle, which CopyingBlocks and VerifyingDestinations want. And it rests as long as its last checks took, many times: after
// some that waited for a node which was away that is seconds between any two, for minutes after that node is back.
const patience = time.Minute

// hurry has the first node go without rests of whose repair something is missing that its workers are still at; nil when there is none, or
// each goes without already. What it had is in the journal first. With a proof on record nobody is told any more: the source may go at
// any moment, and the journal with it.
func (p *proof) hurry(nodes []*Member, records []Repair) *Action {
	if !p.j.CompletedAt.IsZero() {
		return nil
	}
	for i := range records {
		at := slices.IndexFunc(nodes, func(m *Member) bool { return m.ID == records[i].Node })
		says, _ := nodes[at].Says.Get()
		if rests, known := says.Tranquility.Get(); known && rests > 0 && p.tired(&records[i], says) {
			p.paces(records[i].Node, rests)
			return &Action{Kind: Pace, Node: records[i].Node, Was: rests}
		}
	}
	return nil
}

// tired says that a repair has ended and workers had their time, that not all is well with it yet, and that one is at work. One that waits
// for the hour of a block which had an error is not: rests are not what that lacks.
func (p *proof) tired(r *Repair, says Says) bool {
	if r.DoneAt.IsZero() || p.now.Sub(r.DoneAt) < patience {
		return false
	}
	workers := adminapi.ResyncWorkers(says.Workers)
	return slices.ContainsFunc(workers, func(w adminapi.Worker) bool { return w.State != adminapi.WorkerIdle }) &&
		(len(errorsOf("", says)) > 0 || slices.ContainsFunc(workers, func(w adminapi.Worker) bool { return !slices.Contains(r.Idle, w.ID) }))
}

// paces writes down what a node is to have again: what it has, also where somebody has chosen that since it was told.
func (p *proof) paces(node adminapi.NodeID, rests uint64) {
	for i := range p.j.Paced {
		if p.j.Paced[i].Node == node {
			p.j.Paced[i].Was = rests
			return
		}
	}
	p.j.Paced = append(p.j.Paced, Paced{Node: node, Was: rests})
}

// slow gives the next node its rests back, and holds while it is not known of one whether it has them. One that has others by now was
// given those by somebody else. One that is gone, or is silent and has no role, keeps what it has: nothing waits for that.
func (p *proof) slow() sight {
	var (
		open []Paced
		why  []string
	)
	for i, paced := range p.j.Paced {
		rests, not := p.rests(paced.Node)
		tranquility, known := rests.Get()
		switch {
		case known && tranquility == 0:
			p.j.Paced = append(open, p.j.Paced[i:]...)
			return sight{action: &Action{Kind: Pace, Node: paced.Node, Tranquility: paced.Was}}
		case not != "":
			open, why = append(open, paced), append(why, not)
		}
	}
	p.j.Paced = open
	if len(why) == 0 {
		return sight{}
	}
	return sight{gates: []gates.Gate{{Name: GateRests, Why: msgfmt.Reasons(why)}}}
}

// rests is for how long a node rests between checks. not says why that is not known, where it will be.
func (p *proof) rests(node adminapi.NodeID) (rests fact.Fact[uint64], not string) {
	i := slices.IndexFunc(p.Members, func(m Member) bool { return m.ID == node })
	if i < 0 {
		return rests, ""
	}
	m := &p.Members[i]
	says, answers := m.Says.Get()
	_, known := says.Tranquility.Get()
	switch {
	case !answers && adminapi.HasRole(p.at.Roles, node):
		not = m.Name + ": " + m.Says.Why() + p.forGood(m)
	case answers && !known:
		not = m.Name + ": " + says.Tranquility.Why()
	}
	return says.Tranquility, not
}
