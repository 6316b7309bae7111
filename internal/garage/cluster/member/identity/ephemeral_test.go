package identity

import (
	"testing"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

func TestEphemeralNodeGetsNewIDOnlyIfNoDataRemains(t *testing.T) {
	survivor := fact.Known(Report{ID: "b1", Roles: []adminapi.NodeRole{{ID: "b1"}}})
	for name, c := range map[string]struct {
		change func(a, b *Node)
		want   bool
	}{
		"all nodes are empty":      {change: func(_, _ *Node) {}, want: true},
		"peer is already recorded": {change: func(_, b *Node) { b.Recorded = "b2" }, want: true},
		"never had a role": {
			change: func(a, b *Node) {
				a.HadRole = false
				b.Report = survivor
			},
			want: true,
		},
		"peer has data":         {change: func(_, b *Node) { b.Report = survivor }, want: false},
		"peer does not respond": {change: func(_, b *Node) { b.Report = fact.Unknown[Report]("timeout") }, want: false},
		"peer uses a PVC":       {change: func(_, b *Node) { b.Ephemeral = false }, want: false},
		"node uses a PVC": {
			change: func(a, _ *Node) {
				a.Ephemeral = false
				a.HadRole = false
			},
			want: false,
		},
		"ID is pinned": {change: func(a, _ *Node) { a.Pinned = "a1" }, want: false},
	} {
		a := Node{Name: "a", Recorded: "a1", Ephemeral: true, HadRole: true, Report: fact.Known(Report{ID: "a2"})}
		b := Node{Name: "b", Recorded: "b1", Ephemeral: true, HadRole: true, Report: fact.Known(Report{ID: "b2"})}
		c.change(&a, &b)
		plan := Decide(Input{Nodes: []Node{a, b}})
		if got := len(plan.Records) > 0 && plan.Records[0].ID == "a2"; got != c.want || got != (plan.Conflicts["a"] == "") {
			t.Errorf("%s: got %+v, want a new ID: %t", name, plan, c.want)
		}
	}
}
