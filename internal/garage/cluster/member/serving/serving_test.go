package serving

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

func TestDecide(t *testing.T) {
	id := adminapi.NodeID(strings.Repeat("a", 64))
	with := fact.Known(Report{Layout: adminapi.Layout{Roles: []adminapi.NodeRole{{ID: id}}}})
	without := fact.Known(Report{})
	moving := fact.Known(Report{
		Layout:  adminapi.Layout{Roles: []adminapi.NodeRole{{ID: id}}},
		History: adminapi.LayoutHistory{CurrentVersion: 2, Trackers: map[adminapi.NodeID]adminapi.Tracker{id: {Sync: 1}}},
	})

	taken := fact.Known(Report{
		Layout: adminapi.Layout{Roles: []adminapi.NodeRole{{ID: id}}},
		History: adminapi.LayoutHistory{
			CurrentVersion: 5, Trackers: map[adminapi.NodeID]adminapi.Tracker{id: {Sync: 4}},
			Versions: []adminapi.LayoutVersion{
				{Version: 5, Status: adminapi.Current}, {Version: 4, Status: adminapi.Draining},
				{Version: 3, Status: adminapi.Historical},
			},
		},
	})

	silent := fact.Unknown[Report]("no answer")
	in := Plan{In: []string{"a"}}
	out := Plan{Out: []string{"a"}}
	unchanged := Plan{}

	for name, c := range map[string]struct {
		node Node
		want Plan
	}{
		"joins with a role":                  {node: Node{Current: true, Report: with}, want: in},
		"stays with a role":                  {node: Node{Current: true, Serves: true, Report: with}, want: unchanged},
		"waits for layout sync":              {node: Node{Current: true, Report: moving}, want: unchanged},
		"older role joins during sync":       {node: Node{Current: true, Since: 4, Report: taken}, want: in},
		"new role waits for sync":            {node: Node{Current: true, Since: 5, Report: taken}, want: unchanged},
		"role of unknown age waits for sync": {node: Node{Current: true, Report: taken}, want: unchanged},
		"stays during sync":                  {node: Node{Current: true, Serves: true, Report: moving}, want: unchanged},
		"does not join without a role":       {node: Node{Current: true, Report: without}, want: unchanged},
		"leaves without a role":              {node: Node{Current: true, Serves: true, Report: without}, want: out},
		"unconfirmed ID does not join":       {node: Node{Report: with}, want: unchanged},
		"unconfirmed ID stays":               {node: Node{Serves: true, Report: without}, want: unchanged},
		"drain source leaves": {
			node: Node{Current: true, Serves: true, Leaving: true, Report: with},
			want: out,
		},
		"unreachable drain source leaves": {node: Node{Serves: true, Leaving: true, Report: silent}, want: out},
		"drain source does not join":      {node: Node{Current: true, Leaving: true, Report: with}, want: unchanged},
		"identity conflict leaves":        {node: Node{Serves: true, IdentityConflict: true, Report: with}, want: out},
		"identity conflict does not join": {
			node: Node{Current: true, IdentityConflict: true, Report: with},
			want: unchanged,
		},
		"unreachable node stays":         {node: Node{Current: true, Serves: true, Report: silent}, want: unchanged},
		"unreachable node does not join": {node: Node{Current: true, Report: silent}, want: unchanged},
	} {
		t.Run(name, func(t *testing.T) {
			c.node.Name = "a"
			c.node.ID = id
			if diff := cmp.Diff(c.want, Decide([]Node{c.node})); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

func TestNodeWithoutQuorumJoinsOnlyIfNoBetterOneServes(t *testing.T) {
	report := fact.Known(Report{Layout: adminapi.Layout{Roles: []adminapi.NodeRole{{ID: "a"}}}})
	for _, peerHasQuorum := range []bool{true, false} {
		plan := Decide([]Node{{Name: "a", ID: "a", Current: true, Report: report}, {Serves: true, Quorate: peerHasQuorum}})
		if joins := len(plan.In) == 1; joins == peerHasQuorum {
			t.Errorf("peer has quorum: %t, but the plan is %+v", peerHasQuorum, plan)
		}
	}
}
