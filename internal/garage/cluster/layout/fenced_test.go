package layout

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Nodes a and b survive, c is fenced, and d is a replacement.
func TestFencedRoleIsReplaced(t *testing.T) {
	type edit = func(*Input, *View)
	assigned := adminapi.Role{Zone: "z", Capacity: adminapi.Bytes(1 << 30)}

	swapped := func(_ *Input, v *View) {
		v.Layout.Version = 2
		v.Layout.Roles[2].ID = "d"
		v.History = adminapi.LayoutHistory{
			CurrentVersion: 2, Trackers: map[adminapi.NodeID]adminapi.Tracker{"a": {Ack: 2}, "c": {Ack: 1}},
		}
	}

	const swap = "Apply: removed lost node c, new role for d"
	for name, c := range map[string]struct {
		edit edit
		want string
	}{
		"swap": {edit: func(*Input, *View) {}, want: swap},
		"during other operations": {
			edit: func(in *Input, _ *View) {
				in.Draining = "e"
				in.Restarting = "a"
				in.Mixed = "m"
			},
			want: swap,
		},
		"replacement on inherited PVCs": {
			edit: func(in *Input, _ *View) {
				in.Nodes[2].Name = "c"
				in.Nodes[2].Since = 1
			},
			want: "Apply: removed lost node c, new role for c",
		},
		"no role is restored beside a dead one": {
			edit: func(in *Input, _ *View) {
				in.Fenced = nil
				in.Nodes[2].Since = 1
			},
			want: "[MembersConnected RolesKept]",
		},
		"no replacement": {edit: func(in *Input, _ *View) { in.Nodes = in.Nodes[:2] }, want: "needs a replacement"},
		"enough survivors": {
			edit: func(in *Input, _ *View) {
				in.Nodes = in.Nodes[:2]
				in.Factor = 2
			},
			want: "Apply: removed lost node c",
		},
		"enough survivors, but a successor is expected": {
			edit: func(in *Input, _ *View) {
				in.Nodes = in.Nodes[:2]
				in.Factor = 2
				in.Fenced["c"] = Fenced{Name: "c", Remove: true, Swap: true}
			},
			want: "needs a replacement",
		},
		"the expected successor runs": {
			edit: func(in *Input, _ *View) {
				in.Factor = 2
				in.Fenced["c"] = Fenced{Name: "c", Remove: true, Swap: true}
			},
			want: swap,
		},
		"removal not requested": {edit: func(in *Input, _ *View) { in.Fenced["c"] = Fenced{} }, want: "[MembersConnected]"},
		"not fenced":            {edit: func(in *Input, _ *View) { in.Fenced = nil }, want: "[MembersConnected]"},
		"lost node is up":       {edit: func(_ *Input, v *View) { v.Status.Nodes[2].Up = true }, want: "[LostNodesDown]"},
		"another node is down": {
			edit: func(_ *Input, v *View) { v.Status.Nodes[1].Up = false },
			want: "[MembersConnected]",
		},
		"a drain has staged a removal": {
			edit: func(in *Input, v *View) {
				in.Draining = "b"
				v.Layout.Staged = []adminapi.RoleChange{adminapi.Remove("b")}
			},
			want: "[StagingOwn]",
		},
		"skip": {edit: swapped, want: "Skip: continuing without acknowledgement from c"},
		"skip would include another node": {
			edit: func(in *Input, v *View) {
				swapped(in, v)
				v.History.Trackers["e"] = adminapi.Tracker{}
			},
			want: "[]",
		},
	} {
		in := Input{Factor: 3, Fenced: map[adminapi.NodeID]Fenced{"c": {Name: "c", Remove: true}}}
		seen := View{Layout: adminapi.Layout{Version: 1}}
		for _, node := range []adminapi.NodeID{"a", "b", "c", "d"} {
			seen.Status.Nodes = append(seen.Status.Nodes, adminapi.NodeStatus{ID: node, Up: node != "c"})
			seen.Layout.Roles = append(seen.Layout.Roles, adminapi.NodeRole{ID: node, Role: assigned})
			in.Nodes = append(in.Nodes, Node{Name: string(node), ID: node, Role: assigned})
		}
		seen.Layout.Roles = seen.Layout.Roles[:3]
		in.Nodes = slices.Delete(in.Nodes, 2, 3)
		c.edit(&in, &seen)
		for i := range in.Nodes {
			in.Nodes[i].View = fact.Known(seen)
		}

		plan := Decide(in)
		got := fmt.Sprint(wait.Names(plan.Gates))
		switch {
		case plan.Action != nil && !plan.Action.AllowMissing:
			got = string(plan.Action.Kind) + ": " + plan.Action.For
		case len(plan.Lost) > 0:
			got = "restores a role"
		case plan.NeedsReplacement:
			got = "needs a replacement"
		}

		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestOnlyStoppedNodesAreFenced(t *testing.T) {
	cluster := &v1beta2.GarageCluster{Status: v1beta2.GarageClusterStatus{LostNodes: []v1beta2.LostNode{
		{NodeID: "a", Step: v1beta2.RecoveryFencing, RemoveRole: new(true)},
		{NodeID: "b", Step: v1beta2.RecoveryWaitingForRoleRemoval},
		{NodeID: "c", Step: v1beta2.RecoveryRemovingRole, RemoveRole: new(true)},
		{NodeID: "d", Step: v1beta2.RecoveryCompleted},
	}}}

	got := fencedNodes(observe.Snapshot{Cluster: cluster})
	if want := (map[adminapi.NodeID]Fenced{"b": {}, "c": {Remove: true}}); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestRoleWaitsOnlyForASuccessorThatWillBeCreated(t *testing.T) {
	for name, c := range map[string]struct {
		node, waived, peer string
		factor             int32
		replace, want      bool
	}{
		"replaced":                {node: "g-storage-2", replace: true, want: true},
		"only declared lost":      {node: "g-storage-2"},
		"no quorum meanwhile":     {node: "g-storage-2", replace: true, factor: 2},
		"scaled down":             {node: "g-storage-3", replace: true},
		"created by the user":     {node: "mine", replace: true},
		"its cycle had begun":     {node: "g-storage-2", replace: true, peer: "g-r1-storage-2"},
		"beside another member":   {node: "g-storage-2", replace: true, peer: "g-storage-1", want: true},
		"waived":                  {node: "g-storage-2", replace: true, waived: "a"},
		"waived for another node": {node: "g-storage-2", replace: true, waived: "b", want: true},
	} {
		cluster := &v1beta2.GarageCluster{}
		cluster.Name = "g"
		cluster.Annotations = map[string]string{v1beta2.AnnotationRemoveLostRole: c.waived}
		cluster.Status.LostNodes = []v1beta2.LostNode{
			{NodeID: "a", GarageNodeName: c.node, Step: v1beta2.RecoveryRemovingRole, Replace: &c.replace},
		}
		cluster.Spec.Replication.Factor = c.factor

		snap := observe.Snapshot{Cluster: cluster}
		if c.peer != "" {
			peer := &v1beta1.GarageNode{Status: v1beta1.GarageNodeStatus{InLayout: new(true)}}
			peer.Name = c.peer
			peer.Spec.ClusterRef.Name = "g"
			peer.Labels = map[string]string{v1beta2.LabelAutoNodeSlot: c.peer[len(c.peer)-1:]}
			snap.Nodes = observe.Nodes{{GarageNode: peer}}
		}

		if got := fencedNodes(snap)["a"].Swap; got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
