package controller

import (
	"testing"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/identity"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/drain"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// A suspended node gets no other role, is not started, and is not taken away; whoever asks why is told the field. A drain that has begun
// goes on.
func TestASuspendedNodeStaysAsItIs(t *testing.T) {
	const why = "spec.maintenance.suspended of GarageNode n is true"
	p, node := withMarked(t)
	node.GarageNode.Status = v1beta1.GarageNodeStatus{NodeID: "0a", EverInLayout: new(true)}
	p.nodes = observe.Nodes{node}
	p.objects.Rendered = map[string]render.Node{"n": {}}
	for _, suspended := range []bool{false, true} {
		node.GarageNode.Spec.Maintenance.Suspended = &suspended
		want := map[bool]string{true: why}[suspended]
		if got := p.layoutNode(node, fact.Unknown[observe.Process]("silent"), "").Held; got != want {
			t.Errorf("suspended %t: its role is held by %q, want %q", suspended, got, want)
		}
		if _, starts := p.startable()["n"]; starts == suspended {
			t.Errorf("suspended %t: it may be started: %t", suspended, starts)
		}
		for _, journal := range []*drain.Journal{nil, {Name: "n", ID: "0a"}} {
			w := p.drainWorld(t.Context(), p.nodes, observe.Processes{}, identity.Plan{}, layout.Plan{}, journal)
			busy, known := w.Busy.Get()
			if waits := suspended && journal == nil; w.Order == nil || !known || (busy == why) != waits {
				t.Errorf("suspended %t, journal %+v: a drain waits for %q, want that it waits for the person: %t", suspended, journal, busy, waits)
			}
		}
	}
	if _, kept := p.objects.Rendered["n"]; !kept {
		t.Error("what it runs from is forgotten")
	}
}
