package layout

import (
	"fmt"
	"slices"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

type gatewayEdit = func(*Input, *View)

type gatewayCase struct {
	want  string
	edits []gatewayEdit
}

func wantAfter(want string, edits ...gatewayEdit) gatewayCase { return gatewayCase{want, edits} }

// expectGatewayPlans starts each case from a settled layout with gateways a and b, and storage nodes s and t.
func expectGatewayPlans(t *testing.T, cases map[string]gatewayCase) {
	t.Helper()
	for name, c := range cases {
		in := Input{Factor: 2, OwnerTags: []string{"own"}}
		seen := View{History: settled(0).history}
		seen.Layout.Version = 4
		seen.Status.LayoutVersion = 4

		for _, id := range []adminapi.NodeID{"a", "b", "s", "t"} {
			node := Node{Name: string(id), ID: id, Gateway: id < "s", Role: role("z", gib)}
			node.Role.Tags = []string{"own", node.Name + "-0"}
			if node.Gateway {
				node.Role.Capacity = adminapi.Gateway()
			}
			in.Nodes = append(in.Nodes, node)
			seen.Layout.Roles = append(seen.Layout.Roles, adminapi.NodeRole{ID: id, Role: node.Role})
			seen.Status.Nodes = append(seen.Status.Nodes, adminapi.NodeStatus{ID: id, Up: true})
		}

		for _, edit := range c.edits {
			edit(&in, &seen)
		}

		for i, node := range in.Nodes {
			if sees(seen, node.ID) {
				in.Nodes[i].View = fact.Known(seen)
			}
		}
		if got := summarizeGatewayPlan(Decide(in)); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func summarizeGatewayPlan(plan Plan) string {
	switch action := plan.Action; {
	case action == nil && plan.Tombstones != nil:
		return fmt.Sprint("tombstones ", plan.Tombstones)
	case action == nil:
		return fmt.Sprint(lists.Map(plan.Gates, summarizeWait))
	case action.AllowMissing || action.Writer != "s":
		return fmt.Sprintf("unsafe: %+v", action)
	case action.Kind == Apply:
		return fmt.Sprint(describe(action.Change))
	}
	return plan.Action.For
}

// summarizeWait returns the name of the gate, or the cause if the wait is for another operation.
func summarizeWait(w wait.Wait) string {
	if w.Gate == GateTurn {
		return "(" + w.Cause + ")"
	}
	return w.Gate.Name
}

func editNode(name string, edit func(*Node)) gatewayEdit {
	return func(in *Input, _ *View) {
		edit(&in.Nodes[slices.IndexFunc(in.Nodes, func(n Node) bool { return n.Name == name })])
	}
}

func nodeDeleted(name string) gatewayEdit {
	return editNode(name, func(n *Node) {
		n.Leaving = true
		n.Blocked = "deleted"
	})
}

func nodeDown(id adminapi.NodeID) gatewayEdit {
	return func(_ *Input, v *View) {
		v.Status.Nodes = slices.DeleteFunc(v.Status.Nodes, func(n adminapi.NodeStatus) bool { return n.ID == id })
	}
}

func noGarageNode(ids ...adminapi.NodeID) gatewayEdit {
	return func(in *Input, _ *View) {
		in.Nodes = slices.DeleteFunc(in.Nodes, func(n Node) bool { return slices.Contains(ids, n.ID) })
	}
}

func noRole(ids ...adminapi.NodeID) gatewayEdit {
	return func(_ *Input, v *View) {
		v.Layout.Roles = slices.DeleteFunc(v.Layout.Roles, func(r adminapi.NodeRole) bool {
			return slices.Contains(ids, r.ID)
		})
	}
}

func TestGatewayRoleAssignment(t *testing.T) {
	const joins = "[node a as a gateway in zone z]"
	expectGatewayPlans(t, map[string]gatewayCase{
		"steady state":          wantAfter("[]"),
		"new gateway":           wantAfter(joins, noRole("a")),
		"role removed manually": wantAfter(joins, noRole("a"), editNode("a", func(n *Node) { n.Since = 2 })),
		"zone without storage":  wantAfter(joins, noRole("a"), editNode("a", func(n *Node) { n.Role.Zone = "edge" })),
		"changed tags":          wantAfter(joins, editNode("a", func(n *Node) { n.Role.Tags = nil })),
		"not connected":         wantAfter("[]", noRole("a"), nodeDown("a")),
		"deleted":               wantAfter("[]", noRole("a"), nodeDeleted("a")),
		"storage joins first":   wantAfter("[node t with 1073741824 bytes in zone z]", noRole("a", "t")),
		"not a replica":         wantAfter("[EnoughNodes]", noRole("a", "b", "s", "t"), noGarageNode("t")),
		"its ID stores data":    wantAfter("[]", func(_ *Input, v *View) { v.Layout.Roles[0].Role = role("z", gib) }),
		"site is unreachable":   wantAfter("[SitesAgree]", noRole("a"), func(in *Input, _ *View) { in.SiteProblem = "x" }),
	})
}

func TestGatewayRemoval(t *testing.T) {
	const removed = "[removal of node a]"
	deleted := nodeDeleted("a")

	down := nodeDown("a")
	busy := func(in *Input, _ *View) {
		in.Draining = "t"
		in.Restarting = "s"
		in.PendingResync = GateBlocks.Closed("moving")
	}
	staged := func(_ *Input, v *View) { v.Layout.Staged = []adminapi.RoleChange{adminapi.Remove("t")} }
	fenced := func(in *Input, _ *View) {
		in.Factor = 1
		in.Fenced = map[adminapi.NodeID]Fenced{"t": {Remove: true}}
	}

	expectGatewayPlans(t, map[string]gatewayCase{
		"still in the Service":  wantAfter("[]", deleted, editNode("a", func(n *Node) { n.Serves = true })),
		"running":               wantAfter("stopping a", deleted, nodeDeleted("b")),
		"another is stopping":   wantAfter("[MembersConnected]", deleted, editNode("b", func(n *Node) { n.Stopping = true })),
		"another is down":       wantAfter("[MembersAnswer MembersConnected]", deleted, nodeDown("b")),
		"running, busy":         wantAfter("[(s is restarting) (t is draining) BlocksMoved]", deleted, busy),
		"needed for a majority": wantAfter(removed, deleted, noRole("b", "t"), noGarageNode("b", "t")),
		"recovery goes first":   wantAfter("[removal of node t]", deleted, fenced, nodeDown("t"), noGarageNode("t")),
		"dead, not deleted":     wantAfter("[]", down),
		"dead, busy":            wantAfter(removed, deleted, down, busy),
		"dead goes first":       wantAfter("[removal of node b]", deleted, nodeDeleted("b"), nodeDown("b")),
		"dead, storage down":    wantAfter("[MembersAnswer]", deleted, down, nodeDown("t")),
		"dead, drain staged": wantAfter("[MembersConnected StagingOwn (s is restarting) BlocksMoved]", deleted,
			down, busy, staged),
		"its ID stores data": wantAfter("[]", deleted, func(_ *Input, v *View) {
			v.Layout.Roles[0].Role = role("z", gib)
		}),
	})
}

func TestGatewayTombstones(t *testing.T) {
	const removed = "[removal of node a]"
	orphaned := noGarageNode("a")
	down := nodeDown("a")
	approved := func(in *Input, _ *View) { in.RemoveTombstones = true }

	foreign := func(_ *Input, v *View) { v.Layout.Roles[0].Tags = []string{"other", "a-0"} }
	sameName := func(in *Input, _ *View) { in.NameTag = "other" }
	newID := editNode("a", func(n *Node) { n.ID = "a2" })
	teardown := func(in *Input, _ *View) {
		in.Teardown = true
		in.Nodes = in.Nodes[2:]
	}

	expectGatewayPlans(t, map[string]gatewayCase{
		"reported":           wantAfter("tombstones [a]", orphaned, down),
		"approved":           wantAfter(removed, orphaned, down, approved),
		"still up":           wantAfter("[]", orphaned, approved),
		"recreated edge":     wantAfter(removed, newID, down, foreign, sameName),
		"running namesake":   wantAfter("[removal of node b]", teardown, foreign, sameName),
		"has a GarageNode":   wantAfter("[]", down, approved),
		"foreign":            wantAfter("[]", orphaned, down, approved, foreign),
		"storage role":       wantAfter("[]", noGarageNode("t"), nodeDown("t"), approved),
		"new ID":             wantAfter(removed, newID, down),
		"foreign, same name": wantAfter("[]", newID, down, foreign),
		"teardown":           wantAfter("[removal of node a removal of node b]", teardown),
		"teardown, foreign":  wantAfter("[removal of node b]", teardown, foreign),
	})
}

func TestOnlyRemovedGatewaysAreSkipped(t *testing.T) {
	syncing := func(in *Input, v *View) {
		in.Nodes = in.Nodes[1:]
		v.Layout.Roles = v.Layout.Roles[1:]
		v.Status.Nodes[0].Up = false
		v.History.Versions = append(v.History.Versions,
			adminapi.LayoutVersion{Version: 3, Status: adminapi.Draining, GatewayNodes: 2})
		v.History.Trackers = map[adminapi.NodeID]adminapi.Tracker{"a": {Ack: 3}, "b": {Ack: 4}, "t": {Ack: 4}}
	}
	expectGatewayPlans(t, map[string]gatewayCase{
		"removed gateway": wantAfter("continuing without acknowledgement from a", syncing),
		"former storage node": wantAfter("[]", syncing, func(_ *Input, v *View) {
			v.Status.Nodes[0].Draining = true
		}),
		"outdated status":             wantAfter("[]", syncing, func(_ *Input, v *View) { v.Status.LayoutVersion = 3 }),
		"storage node is down":        wantAfter("[]", syncing, nodeDown("t")),
		"gateway with a role is down": wantAfter("[]", syncing, nodeDown("b")),
	})
}
