package layout

import (
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
)

// A role removal uses the same write sequence as any other change.
func TestWriteRemovesRole(t *testing.T) {
	api := &writer{cluster: settled(4)}
	change := adminapi.LayoutChange{Roles: []adminapi.RoleChange{adminapi.Remove(id(3))}}
	if err := Write(t.Context(), api, Action{Kind: Apply, Change: change, Version: 5, Hash: Hash(change)}); err != nil {
		t.Fatal(err)
	}

	got := strings.Join(api.calls, " ")
	if got != "Get Update Get Preview Apply" {
		t.Errorf(`got %q, want "Get Update Get Preview Apply"`, got)
	}
	if api.cluster.layout.Version != 5 {
		t.Errorf("api.cluster.layout.Version = %v, want 5", api.cluster.layout.Version)
	}
	if adminapi.HasRole(api.cluster.layout.Roles, id(3)) {
		t.Errorf(
			"adminapi.HasRole(api.cluster.layout.Roles, id(3)) = true, want false; api.cluster.layout = %+v",
			api.cluster.layout,
		)
	}
}

// During a drain the layout is not changed, and staged changes are reverted only at the user's request.
func TestDrainBlocksLayoutChanges(t *testing.T) {
	removal := adminapi.LayoutChange{Roles: []adminapi.RoleChange{adminapi.Remove(id(0))}}
	for name, change := range map[string]func(*fixture){
		"new role":       func(f *fixture) { f.layout.Roles = f.layout.Roles[:3] },
		"changed role":   func(f *fixture) { f.node(1).Role.Zone = "z2" },
		"removal staged": func(f *fixture) { f.stage(removal) },
		"staged change matches the journal": func(f *fixture) {
			f.stage(removal)
			f.Journal = &Journal{Version: 5, Hash: Hash(removal)}
		},
	} {
		f := settled(4)
		change(f)
		f.Draining = "g-storage-0"
		plan := Decide(f.input())
		if plan.Action != nil {
			t.Errorf("%s: plan.Action = %+v, want nil", name, plan.Action)
		}
		if plan.Settled {
			t.Errorf("%s: plan.Settled = true, want false", name)
		}
		if len(plan.Foreign) > 0 {
			t.Errorf("%s: len(plan.Foreign) = %v, want 0: %q", name, len(plan.Foreign), plan.Foreign)
		}

		waitsForDrain := len(plan.Gates) == 1 && plan.Gates[0].Gate == GateTurn &&
			plan.Gates[0].Cause == "g-storage-0 is draining"
		if plan.Wanted && !waitsForDrain {
			t.Errorf("%s: gates %v", name, plan.Gates)
		}
	}

	f := settled(4)
	f.stage(removal)
	f.Draining = "g-storage-0"
	f.Request = &Request{Kind: RequestRevert, Hash: Hash(removal)}
	if plan := Decide(f.input()); plan.Action == nil || plan.Action.Kind != Withdraw {
		t.Errorf("with a revert request: %+v, gates %v", plan.Action, plan.Gates)
	}
}

// A role removed outside a drain is not reassigned here, and blocks other changes until it is restored.
func TestLostRoleBlocksChanges(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*fixture)
		lost   string
	}{
		"role removed":                 {change: func(*fixture) {}, lost: "g-storage-3"},
		"role removed in this version": {change: func(f *fixture) { f.node(3).Since = 4 }, lost: "g-storage-3"},
		"with a pending update":        {change: func(f *fixture) { f.node(1).Role.Zone = "z2" }, lost: "g-storage-3"},
		"with a new node": {
			change: func(f *fixture) {
				f.node(2).Since = 0
				f.layout.Roles = f.layout.Roles[:2]
			},
			lost: "g-storage-3",
		},
		"two roles removed": {
			change: func(f *fixture) { f.layout.Roles = f.layout.Roles[:2] },
			lost:   "g-storage-2 g-storage-3",
		},
		"role not applied yet": {change: func(f *fixture) { f.node(3).Since = 5 }},
		"never had a role":     {change: func(f *fixture) { f.node(3).Since = 0 }},
		"external node":        {change: func(f *fixture) { f.node(3).External = true }, lost: "g-storage-3"},
		"all other nodes external": {
			change: func(f *fixture) {
				f.node(0).External = true
				f.node(1).External = true
				f.node(2).External = true
			},
		},
		"no layout": {change: func(f *fixture) { f.layout = adminapi.Layout{} }},
	} {
		f := settled(4)
		f.layout.Roles = f.layout.Roles[:3]
		for i := range 4 {
			f.node(i).Since = 1
		}
		c.change(f)

		plan := Decide(f.input())
		if got := strings.Join(plan.Lost, " "); got != c.lost || !plan.Wanted {
			t.Errorf("%s: lost %q, want %q; wanted %t", name, got, c.lost, plan.Wanted)
		}

		holds := len(plan.Gates) == 1 && plan.Gates[0].Gate.Name == GateLost.Name
		if (plan.Action == nil) != (c.lost != "") || plan.Action == nil && (!holds || plan.Settled) {
			t.Errorf("%s: %+v, gates %v, settled %t", name, plan.Action, plan.Gates, plan.Settled)
		}
	}
}

func TestRoleThatIsHeldBackNamesTheWayOut(t *testing.T) {
	stray := adminapi.NodeRole{ID: "stray", Role: adminapi.Role{Capacity: adminapi.Bytes(1024)}}
	closed := checkRolesKept(view{layout: adminapi.Layout{Roles: []adminapi.NodeRole{stray}}, lost: []string{"new"}})
	if !closed.Blocks() {
		t.Errorf("closed.Blocks() = false, want true; closed = %+v", closed)
	}
	if !strings.Contains(closed.Cause, "offers a recovery") {
		t.Errorf(`closed.Cause = %q, want it to contain "offers a recovery"`, closed.Cause)
	}
}

// A node whose role cannot or should not be restored neither blocks changes nor gets a role.
func TestUnrestorableRoleDoesNotBlock(t *testing.T) {
	for name, change := range map[string]func(*fixture){
		"blocked": func(f *fixture) { f.node(3).Blocked = "scaled down" },
		"leaving": func(f *fixture) { f.node(3).Leaving = true },
		"new and leaving": func(f *fixture) {
			f.node(3).Leaving = true
			f.node(3).Since = 0
		},
		"volume too small": func(f *fixture) { f.node(3).Undersized = "its disk is too small" },
		"no ID":            func(f *fixture) { f.node(3).ID = "" },
		"unreachable":      func(f *fixture) { f.silent["g-storage-3"] = "no answer" },
		"external and down": func(f *fixture) {
			f.node(3).External = true
			for i := range 3 {
				f.own[f.node(i).Name] = func(seen *View) { seen.Status.Nodes[3].Up = false }
			}
		},
	} {
		f := settled(4)
		f.layout.Roles = f.layout.Roles[:3]
		f.node(3).Since = 2
		change(f)
		plan := Decide(f.input())
		if len(plan.Lost) > 0 {
			t.Errorf("%s: len(plan.Lost) = %v, want 0: %q", name, len(plan.Lost), plan.Lost)
		}
		if plan.Action != nil {
			t.Errorf("%s: plan.Action = %+v, want nil", name, plan.Action)
		}
		if plan.Wanted {
			t.Errorf("%s: plan.Wanted = true, want false", name)
		}
	}
}
