package layout

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

const gib = 1 << 30

func id(i int) adminapi.NodeID { return adminapi.NodeID(strings.Repeat(fmt.Sprintf("%02x", i+1), 32)) }

func role(zone string, bytes uint64) adminapi.Role {
	return adminapi.Role{Zone: zone, Tags: []string{"tier:storage"}, Capacity: adminapi.Bytes(bytes)}
}

// fixture is a set of nodes that share one layout.
type fixture struct {
	Input
	layout  adminapi.Layout
	history adminapi.LayoutHistory
	// own overrides the views of individual nodes.
	own map[string]func(*View)
	// silent maps unreachable nodes to their error.
	silent map[string]string
}

// fresh returns n nodes without a layout.
func fresh(n int) *fixture {
	f := &fixture{
		Input:   Input{Factor: min(n, 3)},
		history: adminapi.LayoutHistory{Versions: []adminapi.LayoutVersion{{Status: adminapi.Current}}},
		own:     map[string]func(*View){}, silent: map[string]string{},
	}
	for i := range n {
		f.Nodes = append(f.Nodes, Node{Name: fmt.Sprintf("g-storage-%d", i), ID: id(i), Role: role("z1", gib)})
	}
	return f
}

// settled returns n nodes that have their desired roles in version 4.
func settled(n int) *fixture {
	f := fresh(n)
	f.layout.Version = 4
	f.history = adminapi.LayoutHistory{
		CurrentVersion: 4, MinAck: 4, Versions: []adminapi.LayoutVersion{{Version: 4, Status: adminapi.Current}},
	}
	for _, node := range f.Nodes {
		f.layout.Roles = append(f.layout.Roles, adminapi.NodeRole{ID: node.ID, Role: node.Role})
	}
	return f
}

// input builds an Input with each node's view.
func (f *fixture) input() Input {
	var all []adminapi.NodeStatus
	for _, node := range f.Nodes {
		if node.ID != "" {
			all = append(all, adminapi.NodeStatus{ID: node.ID, Up: true})
		}
	}
	for _, role := range f.layout.Roles {
		if !slices.ContainsFunc(all, func(s adminapi.NodeStatus) bool { return s.ID == role.ID }) {
			all = append(all, adminapi.NodeStatus{ID: role.ID, Up: true})
		}
	}
	in := f.Input
	in.Nodes = slices.Clone(f.Nodes)

	for i, node := range in.Nodes {
		if why, is := f.silent[node.Name]; is {
			in.Nodes[i].View = fact.Unknown[View](why)
			continue
		}
		if node.External {
			continue
		}
		seen := View{Layout: f.layout, History: f.history, Status: adminapi.ClusterStatus{Nodes: slices.Clone(all)}}
		if change := f.own[node.Name]; change != nil {
			change(&seen)
		}
		in.Nodes[i].View = fact.Known(seen)
	}
	return in
}

func (f *fixture) node(i int) *Node { return &f.Nodes[i] }

func (f *fixture) stage(change adminapi.LayoutChange) {
	f.layout.Staged = change.Roles
	f.layout.StagedRedundancy = change.Redundancy
}

func assigned(f *fixture, nodes ...int) adminapi.LayoutChange {
	var change adminapi.LayoutChange
	for _, i := range nodes {
		change.Roles = append(change.Roles, adminapi.Assign(f.node(i).ID, f.node(i).Role))
	}
	return change
}

func describeGates(closed []wait.Wait) []string {
	var out []string
	for _, gate := range closed {
		out = append(out, gate.Gate.Name+": "+gate.Cause)
	}
	return out
}

// expected summarizes a Plan.
type expected struct {
	// does is the action's kind, version and purpose, or empty for no action.
	does    string
	gates   []string
	foreign []string
	refused string
	// upToDate is the inverse of Plan.Wanted.
	upToDate bool
	// unsettled is the inverse of Plan.Settled.
	unsettled bool
}

func TestDecide(t *testing.T) {
	atLeast2 := adminapi.ZoneRedundancy{AtLeast: 2}
	for name, c := range map[string]struct {
		given func() *fixture
		want  expected
	}{
		"the first layout has all nodes": {
			given: func() *fixture { return fresh(3) },
			want:  expected{does: "Apply 1: initial layout with g-storage-0, g-storage-1, g-storage-2"},
		},
		"the first layout excludes a leaving node": {
			given: func() *fixture {
				f := fresh(4)
				f.node(0).Leaving = true
				f.node(0).Blocked = "scaled down"
				return f
			},
			want: expected{does: "Apply 1: initial layout with g-storage-1, g-storage-2, g-storage-3"},
		},
		"a leaving node does not count towards the replication factor": {
			given: func() *fixture {
				f := fresh(3)
				f.node(0).Leaving = true
				return f
			},
			want: expected{
				gates: []string{
					"EnoughNodes: 2 nodes are fewer than the replication factor of 3",
				},
			},
		},
		"a leaving node may hold a newer layout": {
			given: func() *fixture {
				f := fresh(4)
				f.node(3).Leaving = true
				f.node(3).Since = 5
				f.silent["g-storage-3"] = "no answer"
				return f
			},
			want: expected{
				gates: []string{"NodesIdentified: g-storage-3 is being removed and may hold a newer layout: no answer"},
			},
		},
		"the first layout includes zone redundancy": {
			given: func() *fixture {
				f := fresh(3)
				f.Redundancy = atLeast2
				return f
			},
			want: expected{does: "Apply 1: initial layout with g-storage-0, g-storage-1, g-storage-2"},
		},
		"the first layout waits for a node that has no identity": {
			given: func() *fixture {
				f := fresh(3)
				f.node(2).ID = ""
				f.silent["g-storage-2"] = "Pod g-storage-2-0 does not exist"
				return f
			},
			want: expected{gates: []string{"NodesIdentified: g-storage-2 has not reported its node ID"}},
		},
		"the first layout waits for a blocked node": {
			given: func() *fixture {
				f := fresh(3)
				f.node(0).Blocked = "its metadata volume has changed"
				return f
			},
			want: expected{gates: []string{"NodesIdentified: g-storage-0: its metadata volume has changed"}},
		},
		"the first layout must meet the replication factor": {
			given: func() *fixture {
				f := fresh(2)
				f.Factor = 3
				return f
			},
			want: expected{gates: []string{"EnoughNodes: 2 nodes are fewer than the replication factor of 3"}},
		},
		"no identified node": {
			given: func() *fixture {
				f := fresh(1)
				f.node(0).ID = ""
				return f
			},
			want: expected{gates: []string{}},
		},
		"up to date": {
			given: func() *fixture { return settled(3) },
			want:  expected{upToDate: true},
		},
		"role updates are batched": {
			given: func() *fixture {
				f := settled(3)
				f.node(0).Role.Zone = "z2"
				f.node(2).Role.Capacity = adminapi.Bytes(2 * gib)
				return f
			},
			want: expected{does: "Apply 5: updated roles for g-storage-0, g-storage-2"},
		},
		"updates precede additions": {
			given: func() *fixture {
				f := settled(4)
				f.layout.Roles = f.layout.Roles[:3]
				f.node(1).Role.Tags = []string{"other"}
				return f
			},
			want: expected{does: "Apply 5: updated roles for g-storage-1"},
		},
		"redundancy change alone": {
			given: func() *fixture {
				f := settled(3)
				f.Redundancy = atLeast2
				return f
			},
			want: expected{does: "Apply 5: new zone redundancy"},
		},
		"redundancy change with role updates": {
			given: func() *fixture {
				f := settled(3)
				f.Redundancy = atLeast2
				f.node(1).Role.Zone = "z2"
				return f
			},
			want: expected{does: "Apply 5: updated roles for g-storage-1 and new zone redundancy"},
		},
		"additions are batched": {
			given: func() *fixture {
				f := settled(5)
				f.layout.Roles = f.layout.Roles[:3]
				return f
			},
			want: expected{does: "Apply 5: new roles for g-storage-3, g-storage-4"},
		},
		"redundancy waits for the zone of a new node": {
			given: func() *fixture {
				f := settled(4)
				f.layout.Roles = f.layout.Roles[:3]
				f.Redundancy = atLeast2
				f.node(3).Role.Zone = "z2"
				return f
			},
			want: expected{does: "Apply 5: new roles for g-storage-3"},
		},
		"satisfiable redundancy precedes additions": {
			given: func() *fixture {
				f := settled(4)
				f.layout.Roles = f.layout.Roles[:3]
				f.Redundancy = atLeast2
				f.node(2).Role.Zone = "z2"
				return f
			},
			want: expected{does: "Apply 5: updated roles for g-storage-2 and new zone redundancy"},
		},
		"redundancy waits if an update removes a zone": {
			given: func() *fixture {
				f := settled(4)
				f.layout.Roles = f.layout.Roles[:3]
				f.Redundancy = atLeast2
				f.node(3).Role.Zone = "z2"
				f.layout.Roles[2].Zone = "z2"
				return f
			},
			want: expected{does: "Apply 5: updated roles for g-storage-2"},
		},
		"a missing new node does not block additions": {
			given: func() *fixture {
				f := settled(5)
				f.layout.Roles = f.layout.Roles[:3]
				f.node(4).ID = ""
				f.silent["g-storage-4"] = "GarageNode g-storage-4 does not exist yet"
				return f
			},
			want: expected{does: "Apply 5: new roles for g-storage-3"},
		},
		"an unreachable new node does not block additions": {
			given: func() *fixture {
				f := settled(5)
				f.layout.Roles = f.layout.Roles[:3]
				f.silent["g-storage-4"] = "no answer"
				return f
			},
			want: expected{does: "Apply 5: new roles for g-storage-3"},
		},
		"the only new node is unreachable": {
			given: func() *fixture {
				f := settled(4)
				f.layout.Roles = f.layout.Roles[:3]
				f.silent["g-storage-3"] = "no answer"
				return f
			},
			want: expected{gates: []string{"MembersAnswer: g-storage-3: no answer"}},
		},
		"foreign staging on a node without a role": {
			given: func() *fixture {
				f := settled(4)
				f.layout.Roles = f.layout.Roles[:3]
				f.node(1).Role.Zone = "z2"
				f.own["g-storage-3"] = func(v *View) { v.Layout.Staged = []adminapi.RoleChange{adminapi.Remove(id(0))} }
				return f
			},
			want: expected{
				gates: []string{
					"StagingOwn: g-storage-3 has staged layout changes that the operator did not make: removal of " +
						"node 0101010101010101",
				},
				foreign: []string{"removal of node 0101010101010101"},
			},
		},
		"a node without an ID needs no change": {
			given: func() *fixture {
				f := settled(4)
				f.layout.Roles = f.layout.Roles[:3]
				f.node(3).ID = ""
				return f
			},
			want: expected{upToDate: true},
		},
		"a blocked node keeps its role": {
			given: func() *fixture {
				f := settled(3)
				f.node(1).Role.Zone = "z2"
				f.node(1).Blocked = "its metadata volume has changed"
				return f
			},
			want: expected{upToDate: true},
		},
		"an undersized node blocks the first layout": {
			given: func() *fixture {
				f := fresh(3)
				f.node(1).Undersized = "PVC is missing"
				return f
			},
			want: expected{gates: []string{"NodesIdentified: PVC is missing"}},
		},
		"an undersized node is not added": {
			given: func() *fixture {
				f := settled(4)
				f.layout.Roles = f.layout.Roles[:3]
				f.node(3).Undersized = "PVC is expanding"
				return f
			},
			want: expected{upToDate: true},
		},
		"an undersized node keeps its capacity": {
			given: func() *fixture {
				f := settled(3)
				f.node(1).Role.Capacity = adminapi.Bytes(2 * gib)
				f.node(1).Undersized = "PVC is expanding"
				return f
			},
			want: expected{upToDate: true},
		},
		"an undersized first node keeps its capacity": {
			given: func() *fixture {
				f := settled(3)
				f.node(0).Role.Capacity = adminapi.Bytes(2 * gib)
				f.node(0).Undersized = "PVC is expanding"
				return f
			},
			want: expected{upToDate: true},
		},
		"an undersized node changes zone": {
			given: func() *fixture {
				f := settled(3)
				f.node(0).Role.Zone = "z2"
				f.node(0).Undersized = "PVC is expanding"
				return f
			},
			want: expected{does: "Apply 5: updated roles for g-storage-0"},
		},
		"undersized nodes change zone or shrink": {
			given: func() *fixture {
				f := settled(3)
				f.node(1).Role.Capacity = adminapi.Bytes(2 * gib)
				f.node(1).Role.Zone = "z2"
				f.node(1).Undersized = "PVC is expanding"
				f.node(2).Role.Capacity = adminapi.Bytes(gib / 2)
				f.node(2).Undersized = "PVC is expanding"
				return f
			},
			want: expected{does: "Apply 5: updated roles for g-storage-1, g-storage-2"},
		},
		"capacity increases wait for expansion": {
			given: func() *fixture {
				f := settled(4)
				f.Expanding = true
				f.layout.Roles = f.layout.Roles[:3]
				f.node(1).Role.Capacity = adminapi.Bytes(2 * gib)
				return f
			},
			want: expected{does: "Apply 5: new roles for g-storage-3"},
		},
		"a gateway becomes a storage node during expansion": {
			given: func() *fixture {
				f := settled(3)
				f.Expanding = true
				f.layout.Roles[1].Capacity = adminapi.Gateway()
				return f
			},
			want: expected{does: "Apply 5: updated roles for g-storage-1"},
		},
		"up to date but syncing": {
			given: func() *fixture {
				f := settled(3)
				f.history = moved(3)
				return f
			},
			want: expected{upToDate: true, unsettled: true},
		},
		"up to date with an unreachable member": {
			given: func() *fixture {
				f := settled(3)
				f.silent["g-storage-1"] = "no answer"
				return f
			},
			want: expected{upToDate: true, unsettled: true},
		},
		"an unmanaged role is kept": {
			given: func() *fixture {
				f := settled(3)
				f.layout.Roles = append(f.layout.Roles, adminapi.NodeRole{ID: id(9), Role: role("z9", gib)})
				return f
			},
			want: expected{upToDate: true},
		},
		"all members unreachable": {
			given: func() *fixture {
				f := settled(2)
				f.silent["g-storage-0"] = "no answer"
				f.silent["g-storage-1"] = "no answer"
				return f
			},
			want: expected{gates: []string{"MembersAnswer: g-storage-0: no answer; g-storage-1: no answer"}},
		},
		"one member unreachable": {
			given: func() *fixture {
				f := settled(3)
				f.node(1).Role.Zone = "z2"
				f.silent["g-storage-0"] = "no answer"
				return f
			},
			want: expected{gates: []string{"MembersAnswer: g-storage-0: no answer"}},
		},
		"members disagree on the version": {
			given: func() *fixture {
				f := settled(3)
				f.node(1).Role.Zone = "z2"
				f.own["g-storage-2"] = func(v *View) { v.Layout.Version = 3 }
				return f
			},
			want: expected{gates: []string{"LayoutAgreed: g-storage-2 has layout version 3, but g-storage-0 has version 4"}},
		},
		"members disagree on a role": {
			given: func() *fixture {
				f := settled(3)
				f.node(1).Role.Zone = "z2"
				f.own["g-storage-2"] = func(v *View) {
					v.Layout.Roles = slices.Clone(v.Layout.Roles)
					v.Layout.Roles[0].Zone = "z3"
				}
				return f
			},
			want: expected{gates: []string{"LayoutAgreed: g-storage-2 and g-storage-0 report version 4 with different roles"}},
		},
		"a member lacks a role": {
			given: func() *fixture {
				f := settled(3)
				f.node(1).Role.Zone = "z2"
				f.own["g-storage-2"] = func(v *View) { v.Layout.Roles = v.Layout.Roles[:2] }
				return f
			},
			want: expected{gates: []string{"LayoutAgreed: g-storage-2 and g-storage-0 report version 4 with different roles"}},
		},
		"members disagree on redundancy": {
			given: func() *fixture {
				f := settled(3)
				f.node(1).Role.Zone = "z2"
				f.own["g-storage-2"] = func(v *View) { v.Layout.Redundancy = atLeast2 }
				return f
			},
			want: expected{gates: []string{"LayoutAgreed: g-storage-2 and g-storage-0 report version 4 with different roles"}},
		},
		"members disconnected": {
			given: func() *fixture {
				f := settled(3)
				f.node(1).Role.Zone = "z2"
				f.own["g-storage-2"] = func(v *View) { v.Status.Nodes[0].Up = false }
				return f
			},
			want: expected{gates: []string{"MembersConnected: g-storage-2 is not connected to g-storage-0"}},
		},
		"a member does not know the new node": {
			given: func() *fixture {
				f := settled(4)
				f.layout.Roles = f.layout.Roles[:3]
				f.own["g-storage-1"] = func(v *View) { v.Status.Nodes = v.Status.Nodes[:3] }
				return f
			},
			want: expected{gates: []string{"MembersConnected: g-storage-1 is not connected to g-storage-3"}},
		},
		"an unmanaged node is down": {
			given: func() *fixture {
				f := settled(3)
				f.layout.Roles = append(f.layout.Roles, adminapi.NodeRole{ID: id(9), Role: role("z9", gib)})
				f.node(1).Role.Zone = "z2"
				f.own["g-storage-1"] = func(v *View) { v.Status.Nodes[3].Up = false }
				return f
			},
			want: expected{gates: []string{"MembersConnected: g-storage-1 is not connected to node 0a0a0a0a0a0a0a0a"}},
		},
		"previous change still syncing": {
			given: func() *fixture {
				f := settled(3)
				f.node(1).Role.Zone = "z2"
				f.own["g-storage-1"] = func(v *View) { v.History = moved(3) }
				return f
			},
			want: expected{gates: []string{"LayoutSettled: g-storage-1 reports that version 4 is still syncing"}},
		},
		"synced but not yet acknowledged": {
			given: func() *fixture {
				f := settled(1)
				f.node(0).Role.Zone = "z2"
				f.history = moved(4)
				return f
			},
			want: expected{does: "Apply 5: updated roles for g-storage-0"},
		},
		"the change is staged already": {
			given: func() *fixture {
				f := settled(3)
				f.node(1).Role.Zone = "z2"
				f.stage(assigned(f, 1))
				return f
			},
			want: expected{does: "Apply 5: updated roles for g-storage-1"},
		},
		"foreign staging blocks a change": {
			given: func() *fixture {
				f := settled(3)
				f.node(1).Role.Zone = "z2"
				f.stage(adminapi.LayoutChange{Roles: []adminapi.RoleChange{adminapi.Remove(id(0))}})
				return f
			},
			want: expected{
				gates: []string{
					"StagingOwn: g-storage-0 has staged layout changes that the operator did not make: removal of " +
						"node 0101010101010101; " +
						"g-storage-1 has staged layout changes that the operator did not make: removal of node 0101010101010101; " +
						"g-storage-2 has staged layout changes that the operator did not make: removal of node 0101010101010101",
				},
				foreign: []string{"removal of node 0101010101010101"},
			},
		},
		"foreign staging without a pending change": {
			given: func() *fixture {
				f := settled(2)
				f.stage(adminapi.LayoutChange{Roles: []adminapi.RoleChange{
					adminapi.Assign(id(8), adminapi.Role{Zone: "edge", Capacity: adminapi.Gateway()}),
					adminapi.Assign(id(7), role("z7", 5)),
				}, Redundancy: &atLeast2})
				return f
			},
			want: expected{
				upToDate: true,
				gates: []string{
					"StagingOwn: g-storage-0 has staged layout changes that the operator did not make: node 0808080808080808 with " +
						"5 bytes in zone z7, node 0909090909090909 as a gateway in zone edge, a zone redundancy change; " +
						"g-storage-1 has staged layout changes that the operator did not make: node 0808080808080808 with 5 bytes in " +
						"zone z7, node 0909090909090909 as a gateway in zone edge, a zone redundancy change",
				},
				foreign: []string{
					"node 0808080808080808 with 5 bytes in zone z7",
					"node 0909090909090909 as a gateway in zone edge", "a zone redundancy change",
				},
			},
		},
		"foreign staging on one node": {
			given: func() *fixture {
				f := settled(2)
				f.node(0).Role.Zone = "z2"
				f.own["g-storage-1"] = func(v *View) { v.Layout.Staged = []adminapi.RoleChange{adminapi.Remove(id(0))} }
				return f
			},
			want: expected{
				gates: []string{
					"StagingOwn: g-storage-1 has staged layout changes that the operator did not make: removal of " +
						"node 0101010101010101",
				},
				foreign: []string{"removal of node 0101010101010101"},
			},
		},
		"own outdated staging is reverted": {
			given: func() *fixture {
				f := settled(3)
				f.stage(assigned(fresh(4), 3))
				f.Journal = &Journal{Version: 5, Hash: Hash(assigned(fresh(4), 3))}
				return f
			},
			want: expected{upToDate: true, unsettled: true, does: "Withdraw 4: the staged changes are no longer wanted"},
		},
		"revert waits for an unreachable member": {
			given: func() *fixture {
				f := settled(3)
				f.stage(assigned(fresh(4), 3))
				f.Journal = &Journal{Version: 5, Hash: Hash(assigned(fresh(4), 3))}
				f.silent["g-storage-1"] = "no answer"
				return f
			},
			want: expected{upToDate: true, gates: []string{"MembersAnswer: g-storage-1: no answer"}},
		},
		"a rejected change is not retried": {
			given: func() *fixture {
				f := settled(3)
				f.node(1).Role.Zone = "z2"
				f.Journal = &Journal{Version: 5, Hash: Hash(assigned(f, 1)), Refused: "too few zones"}
				return f
			},
			want: expected{refused: "too few zones"},
		},
		"rejection of another version is ignored": {
			given: func() *fixture {
				f := settled(3)
				f.node(1).Role.Zone = "z2"
				f.Journal = &Journal{Version: 4, Hash: Hash(assigned(f, 1)), Refused: "too few zones"}
				return f
			},
			want: expected{does: "Apply 5: updated roles for g-storage-1"},
		},
		"rejection of another change is ignored": {
			given: func() *fixture {
				f := settled(3)
				f.node(1).Role.Zone = "z2"
				f.Journal = &Journal{Version: 5, Hash: Hash(assigned(f, 0)), Refused: "too few zones"}
				return f
			},
			want: expected{does: "Apply 5: updated roles for g-storage-1"},
		},
		"the minor versions are mixed": {
			given: func() *fixture {
				f := settled(3)
				f.node(1).Role.Zone = "z2"
				f.Mixed = "g-storage-0 runs 2.3"
				return f
			},
			want: expected{gates: []string{"VersionsAgree: g-storage-0 runs 2.3"}},
		},
		"an external node has no view": {
			given: func() *fixture {
				f := settled(4)
				f.node(0).External = true
				f.node(3).External = true
				f.node(3).Role.Zone = "z2"
				return f
			},
			want: expected{does: "Apply 5: updated roles for g-storage-3"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := c.given()
			plan := Decide(f.input())
			got := expected{
				gates: describeGates(plan.Gates), foreign: plan.Foreign, refused: plan.Refused,
				upToDate: !plan.Wanted, unsettled: !plan.Settled,
			}
			if plan.Action != nil {
				got.does = fmt.Sprintf("%s %d: %s", plan.Action.Kind, plan.Action.Version, plan.Action.For)
			}
			c.want.unsettled = c.want.unsettled || len(c.want.gates) > 0 || f.layout.Version == 0

			if len(c.want.gates) == 0 {
				c.want.gates = nil
			}
			if diff := cmp.Diff(c.want, got, cmp.AllowUnexported(expected{})); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

// Capacity increases wait for volume expansion. Other role changes do not.
func TestCapacityWaitsForExpansion(t *testing.T) {
	f := settled(4)
	f.Expanding = true
	f.layout.Roles[0].Capacity = adminapi.Gateway()
	for i := range 3 {
		f.node(i).Role.Zone = "z2"
		f.node(i).Role.Capacity = adminapi.Bytes(2 * gib)
	}
	f.node(3).Role.Capacity = adminapi.Bytes(gib / 2)

	want := adminapi.LayoutChange{Roles: []adminapi.RoleChange{
		adminapi.Assign(id(0), role("z2", 2*gib)), adminapi.Assign(id(1), role("z2", gib)),
		adminapi.Assign(id(2), role("z2", gib)), adminapi.Assign(id(3), role("z1", gib/2)),
	}}
	plan := Decide(f.input())
	if plan.Action == nil {
		t.Fatal("plan.Action = nil, want a value")
	}
	if !same(plan.Action.Change, want) {
		t.Errorf("same(plan.Action.Change, want) = false, want true; plan.Action = %+v", plan.Action)
	}
}

// moved returns a history with two active versions, in which the second node has synced up to sync.
func moved(sync uint64) adminapi.LayoutHistory {
	const current = 4
	return adminapi.LayoutHistory{
		CurrentVersion: current, MinAck: current,
		Versions: []adminapi.LayoutVersion{
			{Version: current, Status: adminapi.Current}, {Version: current - 1, Status: adminapi.Draining},
		},
		Trackers: map[adminapi.NodeID]adminapi.Tracker{
			id(0): {Ack: current, Sync: current, SyncAck: current - 1}, id(1): {Ack: current, Sync: sync, SyncAck: current - 1},
		},
	}
}

// A new node has no layout until it is connected, so it must not be the writer.
func TestTheWriterIsInTheLayout(t *testing.T) {
	f := settled(3)
	f.Nodes = append([]Node{{Name: "g-new", ID: id(7), Role: role("z1", gib)}}, f.Nodes...)
	f.own["g-new"] = func(v *View) { v.Layout = adminapi.Layout{} }
	// Expect the change blocked until the new node has the current version.
	switch plan := Decide(f.input()); {
	case plan.Action != nil:
		t.Errorf("plan.Action = %+v, want nil", plan.Action)
	case plan.Version != 0:
		t.Errorf("plan.Version = %v, want 0", plan.Version)
	case len(plan.Gates) != 1:
		t.Errorf("len(plan.Gates) = %v, want 1: %+v", len(plan.Gates), plan.Gates)
	case plan.Gates[0].Gate.Name != GateAgrees.Name:
		t.Errorf("plan.Gates[0].Gate.Name = %q, want %q", plan.Gates[0].Gate.Name, GateAgrees.Name)
	}

	f.own["g-new"] = nil
	plan := Decide(f.input())
	if plan.Action == nil {
		t.Fatal("plan.Action = nil, want a value")
	}
	if plan.Action.Writer != id(0) {
		t.Errorf("plan.Action.Writer = %q, want %q", plan.Action.Writer, id(0))
	}
	if plan.Version != 4 {
		t.Errorf("plan.Version = %v, want 4", plan.Version)
	}

	f.node(1).External = true
	if plan = Decide(f.input()); plan.Action == nil || plan.Action.Writer != id(1) {
		t.Errorf("wrote through an external node, or not at all: %+v", plan.Action)
	}
}

func TestFirstLayoutWriterIsUsable(t *testing.T) {
	f := fresh(3)
	f.node(0).Blocked = "identity conflict"
	f.Factor = 2
	if in := f.input(); in.chooseWriter().Name != "g-storage-1" {
		t.Errorf("writer %+v", in.chooseWriter())
	}

	f.node(0).Blocked = ""
	f.silent["g-storage-0"] = "no answer"
	if in := f.input(); in.chooseWriter().Name != "g-storage-1" {
		t.Errorf("unreachable node chosen as writer: %+v", in.chooseWriter())
	}
}

func TestAtMost256StorageNodes(t *testing.T) {
	for n, allowed := range map[int]bool{256: true, 257: false} {
		f := settled(0)
		for i := range n {
			f.Nodes = append(f.Nodes, Node{
				Name: fmt.Sprintf("g-storage-%03d", i), ID: adminapi.NodeID(fmt.Sprintf("%064x", i+1)), Role: role("z1", gib),
			})
		}
		for _, node := range f.Nodes[:n-1] {
			f.layout.Roles = append(f.layout.Roles, adminapi.NodeRole{ID: node.ID, Role: node.Role})
		}
		f.layout.Roles = append(f.layout.Roles, adminapi.NodeRole{
			ID: id(254), Role: adminapi.Role{Zone: "edge", Capacity: adminapi.Gateway()},
		})

		plan := Decide(f.input())
		if (plan.Action != nil) != allowed {
			t.Errorf("%d storage nodes: %+v, %v", n, plan.Action, plan.Gates)
		}
		if !allowed && (len(plan.Gates) != 1 ||
			describeGates(plan.Gates)[0] !=
				"RoomForRoles: the layout would have 257 storage nodes, but Garage supports at most 256") {
			t.Errorf("gates %v", plan.Gates)
		}
	}
}

// Pending block resync closes a gate only when a layout change is wanted.
func TestPendingResyncBlocksChanges(t *testing.T) {
	f := settled(3)
	f.PendingResync = GateBlocks.Closed("g-storage-0 still checks blocks")
	switch plan := Decide(f.input()); {
	case !plan.Settled:
		t.Error("without a change: plan.Settled = false, want true")
	case plan.WaitsForBlocks():
		t.Errorf("without a change: plan.WaitsForBlocks() = true, want false; plan = %+v", plan)
	case plan.PendingResync.Cause != f.PendingResync.Cause:
		t.Errorf("without a change: plan.PendingResync.Cause = %q, want %q", plan.PendingResync.Cause, f.PendingResync.Cause)
	}

	f.node(1).Role.Zone = "z2"
	plan := Decide(f.input())
	if plan.Action != nil {
		t.Errorf("with a change: plan.Action = %+v, want nil", plan.Action)
	}
	if !plan.WaitsForBlocks() {
		t.Errorf("with a change: plan.WaitsForBlocks() = false, want true; plan = %+v", plan)
	}
	if plan.Gates[0].Cause != f.PendingResync.Cause {
		t.Errorf("with a change: plan.Gates[0].Cause = %q, want %q", plan.Gates[0].Cause, f.PendingResync.Cause)
	}

	f.PendingResync = wait.Wait{}
	if plan := Decide(f.input()); plan.Action == nil || plan.WaitsForBlocks() {
		t.Errorf("after resync: %+v", plan)
	}
}

func TestJournalNamesTheChange(t *testing.T) {
	f := settled(3)
	f.node(1).Role.Zone = "z2"
	before := &Journal{Version: 4, Hash: "old"}
	f.Journal = before

	plan := Decide(f.input())
	if diff := cmp.Diff(&Journal{Version: 5, Hash: Hash(assigned(f, 1))}, plan.Journal); diff != "" {
		t.Errorf("journal (-want +got):\n%s", diff)
	}

	f.silent["g-storage-0"] = "no answer"
	if plan = Decide(f.input()); plan.Journal != before {
		t.Errorf("the journal changes without an action: %+v", plan.Journal)
	}
}

func TestHashDependsOnlyOnContent(t *testing.T) {
	f := fresh(3)
	if Hash(assigned(f, 0, 1)) != Hash(assigned(f, 1, 0)) {
		t.Error("hash depends on role order")
	}

	change := assigned(f, 0)
	other := assigned(f, 0)
	other.Redundancy = &adminapi.ZoneRedundancy{}
	f.node(0).Role.Tags = []string{"x"}
	seen := map[string]bool{}
	for _, c := range []adminapi.LayoutChange{
		change, other, assigned(f, 0), assigned(f, 1), {Roles: []adminapi.RoleChange{adminapi.Remove(id(0))}},
	} {
		seen[Hash(c)] = true
	}

	if len(seen) != 5 {
		t.Errorf("%d hashes of 5 changes", len(seen))
	}
}

func TestSettled(t *testing.T) {
	for name, c := range map[string]struct {
		history adminapi.LayoutHistory
		want    bool
	}{
		"one version":         {history: adminapi.LayoutHistory{CurrentVersion: 3}, want: true},
		"all nodes synced":    {history: moved(4), want: true},
		"one node not synced": {history: moved(3), want: false},
		"empty trackers": {
			history: adminapi.LayoutHistory{CurrentVersion: 3, Trackers: map[adminapi.NodeID]adminapi.Tracker{}},
			want:    false,
		},
	} {
		if got := Settled(c.history); got != c.want {
			t.Errorf("%s: Settled() = %t, want %t", name, got, c.want)
		}
	}
}

func TestOnlyOwnerTags(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*fixture)
		want   bool
	}{
		"recreated": {change: func(*fixture) {}, want: true},
		"with another tag": {
			change: func(f *fixture) { f.node(1).Role.Tags = append(f.node(1).Role.Tags, "ssd") },
			want:   false,
		},
		"with a new zone": {change: func(f *fixture) { f.node(1).Role.Zone = "z2" }, want: false},
		"with a new node": {change: func(f *fixture) { f.Nodes = append(f.Nodes, fresh(4).Nodes[3]) }, want: false},
	} {
		f := settled(3)
		f.PendingResync = GateBlocks.Closed("g-storage-0 still checks blocks")
		for i := range f.Nodes {
			f.node(i).Role.Tags = append([]string{"cluster-uid:new"}, f.node(i).Role.Tags...)
		}

		c.change(f)
		plan := Decide(f.input())
		if plan.OnlyOwnerTags != c.want {
			t.Errorf("%s: plan.OnlyOwnerTags = %t, want %t", name, plan.OnlyOwnerTags, c.want)
		}
		if plan.Action != nil {
			t.Errorf("%s: plan.Action = %+v, want nil", name, plan.Action)
		}
		if !plan.WaitsForBlocks() {
			t.Errorf("%s: plan.WaitsForBlocks() = false, want true; plan = %+v", name, plan)
		}
	}
}

func TestTakeoverChangesAllCapacitiesAtOnce(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*fixture)
		roles  int
	}{
		"all nodes are known":     {change: func(*fixture) {}, roles: 4},
		"a node has no ID":        {change: func(f *fixture) { f.node(3).ID = "" }, roles: 0},
		"a node is not confirmed": {change: func(f *fixture) { f.node(3).Blocked = "unverified" }, roles: 0},
		"a GarageNode is missing": {change: func(f *fixture) { f.Nodes = f.Nodes[:3] }, roles: 0},
		"the takeover has ended": {
			change: func(f *fixture) {
				f.Nodes = f.Nodes[:3]
				f.node(0).Predecessor = false
			},
			roles: 3,
		},
	} {
		f := settled(4)
		for i := range f.Nodes {
			f.node(i).Role = role("z1", 100*gib)
		}
		f.node(0).Predecessor = true
		c.change(f)
		roles := 0
		if action := Decide(f.input()).Action; action != nil {
			roles = len(action.Change.Roles)
		}

		if roles != c.roles {
			t.Errorf("%s: changed %d roles, want %d", name, roles, c.roles)
		}
	}
}
