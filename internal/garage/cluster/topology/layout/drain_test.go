package layout

import (
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
)

// A role that a drain takes away goes in a version of its own, made as every other.
func TestWriteTakesARoleAway(t *testing.T) {
	w := &writer{b: settled(4)}
	change := adminapi.LayoutChange{Roles: []adminapi.RoleChange{adminapi.Remove(id(3))}}
	if _, err := Write(t.Context(), w, Action{Kind: Apply, Change: change, Version: 5, Hash: Hash(change)}); err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(w.calls, " "); got != "Get Update Get Preview Apply" || w.b.layout.Version != 5 || adminapi.HasRole(w.b.layout.Roles, id(3)) {
		t.Errorf("calls %q, and the layout is %+v", got, w.b.layout)
	}
}

// During a drain nothing else is changed, and what is staged is nobody else's to drop but a person's.
func TestADrainHoldsTheLayout(t *testing.T) {
	removal := adminapi.LayoutChange{Roles: []adminapi.RoleChange{adminapi.Remove(id(0))}}
	for name, change := range map[string]func(*bench){
		"a role is wanted":      func(b *bench) { b.layout.Roles = b.layout.Roles[:3] },
		"a role is another":     func(b *bench) { b.node(1).Role.Zone = "z2" },
		"the removal is staged": func(b *bench) { b.stage(removal) },
		"what an earlier change has the hash of is staged": func(b *bench) {
			b.stage(removal)
			b.Journal = &Journal{Version: 5, Hash: Hash(removal)}
		},
	} {
		b := settled(4)
		change(b)
		b.Drained = "g-storage-0"
		plan := Decide(b.world())
		if plan.Action != nil || plan.Settled || len(plan.Foreign) > 0 {
			t.Errorf("%s: %+v, settled %t, foreign %v", name, plan.Action, plan.Settled, plan.Foreign)
		}
		if plan.Wanted && (len(plan.Gates) != 1 || plan.Gates[0].Name != GateDrain) {
			t.Errorf("%s: gates %v", name, plan.Gates)
		}
	}
	b := settled(4)
	b.stage(removal)
	b.Drained, b.Order = "g-storage-0", &Order{Kind: OrderRevert, Hash: Hash(removal)}
	if plan := Decide(b.world()); plan.Action == nil || plan.Action.Kind != Withdraw {
		t.Errorf("on a person's order: %+v, gates %v", plan.Action, plan.Gates)
	}
}

// A node that had a role gets none from here, whatever else is wanted, and holds everything until it has one again.
func TestALostRole(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*bench)
		lost   string
	}{
		"its role is gone":              {func(*bench) {}, "g-storage-3"},
		"it has just gone":              {func(b *bench) { b.node(3).Since = 4 }, "g-storage-3"},
		"and another is to be changed":  {func(b *bench) { b.node(1).Role.Zone = "z2" }, "g-storage-3"},
		"and a node is new":             {func(b *bench) { b.node(2).Since, b.layout.Roles = 0, b.layout.Roles[:2] }, "g-storage-3"},
		"two are gone":                  {func(b *bench) { b.layout.Roles = b.layout.Roles[:2] }, "g-storage-2 g-storage-3"},
		"the next version is to be its": {func(b *bench) { b.node(3).Since = 5 }, ""},
		"it never had one":              {func(b *bench) { b.node(3).Since = 0 }, ""},
		"it runs elsewhere":             {func(b *bench) { b.node(3).External = true }, "g-storage-3"},
		"no other can be asked":         {func(b *bench) { b.node(0).External, b.node(1).External, b.node(2).External = true, true, true }, ""},
		"there is no layout":            {func(b *bench) { b.layout = adminapi.Layout{} }, ""},
	} {
		b := settled(4)
		b.layout.Roles = b.layout.Roles[:3]
		for i := range 4 {
			b.node(i).Since = 1
		}
		c.change(b)
		plan := Decide(b.world())
		if got := strings.Join(plan.Lost, " "); got != c.lost || !plan.Wanted {
			t.Errorf("%s: lost %q, want %q; wanted %t", name, got, c.lost, plan.Wanted)
		}
		holds := len(plan.Gates) == 1 && plan.Gates[0].Name == GateLost
		if (plan.Action == nil) != (c.lost != "") || plan.Action == nil && (!holds || plan.Settled) {
			t.Errorf("%s: %+v, gates %v, settled %t", name, plan.Action, plan.Gates, plan.Settled)
		}
	}
}

// Who cannot, or is not to, take the way back holds nothing, and gets no role either.
func TestNoLostRole(t *testing.T) {
	for name, change := range map[string]func(*bench){
		"it is not to have one":  func(b *bench) { b.node(3).Held = "it is not asked for any more" },
		"it is to go":            func(b *bench) { b.node(3).Goes = true },
		"it is new, and to go":   func(b *bench) { b.node(3).Goes, b.node(3).Since = true, 0 },
		"its disk is too small":  func(b *bench) { b.node(3).Cramped = "its disk is too small" },
		"it has not said its id": func(b *bench) { b.node(3).ID = "" },
		"it does not answer":     func(b *bench) { b.silent["g-storage-3"] = "no answer" },
		"it runs elsewhere, and nobody sees it": func(b *bench) {
			b.node(3).External = true
			for i := range 3 {
				b.own[b.node(i).Name] = func(seen *View) { seen.Status.Nodes[3].Up = false }
			}
		},
	} {
		b := settled(4)
		b.layout.Roles = b.layout.Roles[:3]
		b.node(3).Since = 2
		change(b)
		if plan := Decide(b.world()); len(plan.Lost) > 0 || plan.Action != nil || plan.Wanted {
			t.Errorf("%s: lost %v, %+v, wanted %t", name, plan.Lost, plan.Action, plan.Wanted)
		}
	}
}
