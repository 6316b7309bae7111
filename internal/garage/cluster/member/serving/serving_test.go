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
	with := fact.Known(Says{Layout: adminapi.Layout{Roles: []adminapi.NodeRole{{ID: id}}}})
	without := fact.Known(Says{})
	moving := fact.Known(Says{
		Layout:  adminapi.Layout{Roles: []adminapi.NodeRole{{ID: id}}},
		History: adminapi.LayoutHistory{CurrentVersion: 2, Trackers: map[adminapi.NodeID]adminapi.Tracker{id: {Sync: 1}}},
	})
	taken := fact.Known(Says{
		Layout: adminapi.Layout{Roles: []adminapi.NodeRole{{ID: id}}},
		History: adminapi.LayoutHistory{
			CurrentVersion: 5, Trackers: map[adminapi.NodeID]adminapi.Tracker{id: {Sync: 4}},
			Versions: []adminapi.LayoutVersion{{Version: 5, Status: adminapi.Current}, {Version: 4, Status: adminapi.Draining}, {Version: 3, Status: adminapi.Historical}},
		},
	})
	silent := fact.Unknown[Says]("no answer")
	in, out, unchanged := Plan{In: []string{"a"}}, Plan{Out: []string{"a"}}, Plan{}
	for name, c := range map[string]struct {
		node Node
		want Plan
	}{
		"joins with a role":                  {Node{Current: true, Says: with}, in},
		"stays with a role":                  {Node{Current: true, Serves: true, Says: with}, unchanged},
		"waits for layout sync":              {Node{Current: true, Says: moving}, unchanged},
		"older role joins during sync":       {Node{Current: true, Since: 4, Says: taken}, in},
		"new role waits for sync":            {Node{Current: true, Since: 5, Says: taken}, unchanged},
		"role of unknown age waits for sync": {Node{Current: true, Says: taken}, unchanged},
		"stays during sync":                  {Node{Current: true, Serves: true, Says: moving}, unchanged},
		"does not join without a role":       {Node{Current: true, Says: without}, unchanged},
		"leaves without a role":              {Node{Current: true, Serves: true, Says: without}, out},
		"unconfirmed ID does not join":       {Node{Says: with}, unchanged},
		"unconfirmed ID stays":               {Node{Serves: true, Says: without}, unchanged},
		"drain source leaves":                {Node{Current: true, Serves: true, Source: true, Says: with}, out},
		"unreachable drain source leaves":    {Node{Serves: true, Source: true, Says: silent}, out},
		"drain source does not join":         {Node{Current: true, Source: true, Says: with}, unchanged},
		"identity conflict leaves":           {Node{Serves: true, Held: true, Says: with}, out},
		"identity conflict does not join":    {Node{Current: true, Held: true, Says: with}, unchanged},
		"unreachable node stays":             {Node{Current: true, Serves: true, Says: silent}, unchanged},
		"unreachable node does not join":     {Node{Current: true, Says: silent}, unchanged},
	} {
		t.Run(name, func(t *testing.T) {
			c.node.Name, c.node.ID = "a", id
			if diff := cmp.Diff(c.want, Decide([]Node{c.node})); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}
