package layout

import (
	"testing"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
)

func TestDeferredNodeGetsNoRole(t *testing.T) {
	for name, c := range map[string]struct {
		deferred   bool
		redundancy adminapi.ZoneRedundancy
	}{
		"not deferred":                   {deferred: false},
		"deferred":                       {deferred: true},
		"its zone is needed by the spec": {deferred: true, redundancy: adminapi.ZoneRedundancy{AtLeast: 2}},
	} {
		f := settled(2)
		f.Redundancy = c.redundancy
		f.Nodes = append(f.Nodes, Node{Name: "new", ID: id(2), Role: role("z2", gib), Deferred: c.deferred})

		plan := Decide(f.input())

		if got := plan.Idle(); got != c.deferred {
			t.Errorf("%s: Idle() = %t, want %t; action = %+v", name, got, c.deferred, plan.Action)
		}
		if got := len(plan.Deferred) > 0; got != c.deferred {
			t.Errorf("%s: the plan lists the node = %t, want %t", name, got, c.deferred)
		}
	}
}
