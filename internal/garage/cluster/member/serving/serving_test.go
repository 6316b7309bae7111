package serving

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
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
	in, out, unchanged := Plan{In: []string{"a"}}, Plan{Out: []string{"a"}}, Plan{}
	for name, c := range map[string]struct {
		node Node
		want Plan
	}{
		"joins with a role":                  {Node{Current: true, Report: with}, in},
		"stays with a role":                  {Node{Current: true, Serves: true, Report: with}, unchanged},
		"waits for layout sync":              {Node{Current: true, Report: moving}, unchanged},
		"older role joins during sync":       {Node{Current: true, Since: 4, Report: taken}, in},
		"new role waits for sync":            {Node{Current: true, Since: 5, Report: taken}, unchanged},
		"role of unknown age waits for sync": {Node{Current: true, Report: taken}, unchanged},
		"stays during sync":                  {Node{Current: true, Serves: true, Report: moving}, unchanged},
		"does not join without a role":       {Node{Current: true, Report: without}, unchanged},
		"leaves without a role":              {Node{Current: true, Serves: true, Report: without}, out},
		"unconfirmed ID does not join":       {Node{Report: with}, unchanged},
		"unconfirmed ID stays":               {Node{Serves: true, Report: without}, unchanged},
		"drain source leaves":                {Node{Current: true, Serves: true, Leaving: true, Report: with}, out},
		"unreachable drain source leaves":    {Node{Serves: true, Leaving: true, Report: silent}, out},
		"drain source does not join":         {Node{Current: true, Leaving: true, Report: with}, unchanged},
		"identity conflict leaves":           {Node{Serves: true, IdentityConflict: true, Report: with}, out},
		"identity conflict does not join":    {Node{Current: true, IdentityConflict: true, Report: with}, unchanged},
		"unreachable node stays":             {Node{Current: true, Serves: true, Report: silent}, unchanged},
		"unreachable node does not join":     {Node{Current: true, Report: silent}, unchanged},
	} {
		t.Run(name, func(t *testing.T) {
			c.node.Name, c.node.ID = "a", id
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
