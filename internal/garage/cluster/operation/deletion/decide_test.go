package deletion

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

func id(c string) adminapi.NodeID { return adminapi.NodeID(strings.Repeat(c, 64)) }

func layoutOf(ids ...string) fact.Fact[adminapi.Layout] {
	layout := adminapi.Layout{Version: 2}
	for _, c := range ids {
		layout.Roles = append(layout.Roles, adminapi.NodeRole{
			ID: id(c), Role: adminapi.Role{Tags: []string{"cluster-uid:u"}},
		})
	}
	return fact.Known(layout)
}

// twoMembers returns cluster u with running members a and b, and all finalizers set.
func twoMembers(change func(in *Input)) Input {
	in := Input{Cluster: &Cluster{UID: "u", Guarded: true}}
	for _, c := range []string{"a", "b"} {
		in.Nodes = append(in.Nodes, Node{
			Name: c, Namespace: "ns", Abandon: wait.Do("Abandon " + c), Owned: true, Guarded: true,
			ID: id(c), EverInLayout: true,
			Layout: layoutOf("a", "b"), HasWorkload: true, HasPod: true,
			PVCs: []PVC{
				{Name: "data-" + c, Guarded: true, Recorded: true, ClusterUID: "u"},
				{Name: "metadata-" + c, Guarded: true, Recorded: true, ClusterUID: "u"},
			},
		})
	}

	if change != nil {
		change(&in)
	}
	return in
}

// deletingB returns twoMembers with b deleted and removed from the layout.
func deletingB(change func(in *Input, b *Node)) Input {
	return twoMembers(func(in *Input) {
		in.Nodes[1].Deleting = true
		for i := range in.Nodes {
			in.Nodes[i].Layout = layoutOf("a")
		}
		change(in, &in.Nodes[1])
	})
}

const (
	inLayout = "the node has a layout role and may store the only replica of some data. " +
		"It keeps running until you drain it: kubectl holdfast drain b -n ns"
	unproved = "the node had a layout role, and its data is not verified on the other nodes. " +
		"It keeps running until you drain it: kubectl holdfast drain b -n ns"
	noName = "the node uses an existing disk and has not reported its ID, so it may own a layout role that " +
		"matches no GarageNode. Get its Pod to run, or remove that role."
	silent = "cannot determine whether the node has a layout role: a: no answer. Bring the unavailable nodes back."
)

// byText compares waits by their message.
var byText = cmp.Transformer("Describe", func(w wait.Wait) string { return wait.Describe(w) })

func waiting(plan Plan) string { return wait.Describe(plan.Waits("ns")...) }

func TestDecide(t *testing.T) {
	held := func(why string) Plan { return Plan{Blocked: map[string]wait.Wait{"b": gateDrain.Closed(why)}} }
	does := func(kind Kind, names ...string) Plan {
		names = append(names, "", "")
		return Plan{Action: &Action{Kind: kind, Node: names[0], PVC: names[1]}}
	}

	proved := func(_ *Input, b *Node) { b.Proof = id("b") }
	never := func(_ *Input, b *Node) { b.EverInLayout = false }
	stopped := func(b *Node) {
		b.HasWorkload = false
		b.HasPod = false
	}
	unknown := fact.Unknown[adminapi.Layout]("no answer")

	for name, c := range map[string]struct {
		world Input
		want  Plan
	}{
		"steady state":                  {world: twoMembers(nil)},
		"gateway":                       {world: twoMembers(func(in *Input) { in.Nodes[1].Gateway = true })},
		"deleted PVC of a storage node": {world: twoMembers(func(in *Input) { in.Nodes[1].PVCs[1].Deleting = true })},
		"deleted PVC of a gateway": {
			world: twoMembers(func(in *Input) {
				in.Nodes[1].Gateway = true
				in.Nodes[1].PVCs[1].Deleting = true
			}),
			want: does(FinalizePVC, "b", "metadata-b"),
		},
		"released PVC of a gateway": {
			world: twoMembers(func(in *Input) {
				in.Nodes[1].Gateway = true
				in.Nodes[1].PVCs[1] = PVC{Name: "metadata-b", Deleting: true}
			}),
		},
		"cluster finalizer": {
			world: twoMembers(func(in *Input) { in.Cluster.Guarded = false }), want: Plan{Guards: []Guard{{}}},
		},
		"node and PVC finalizers": {
			world: twoMembers(func(in *Input) {
				b := &in.Nodes[1]
				b.Guarded = false
				b.Layout = unknown
				b.PVCs = []PVC{{Name: "data-b"}, {Name: "metadata-b", ClusterUID: "was"}}
			}),
			want: Plan{
				Guards: []Guard{
					{Node: "b"}, {Node: "b", PVC: "data-b", ClusterUID: "u"}, {Node: "b", PVC: "metadata-b", ClusterUID: "was"},
				},
			},
		},
		"PVC adopted with its role": {
			world: twoMembers(func(in *Input) { in.Nodes[1].PVCs[0].ClusterUID = "was" }),
			want:  Plan{Guards: []Guard{{Node: "b", PVC: "data-b", ClusterUID: "u"}}},
		},
		"role from another cluster": {
			world: twoMembers(func(in *Input) {
				in.Nodes[1].PVCs[0].ClusterUID = "was"
				in.Nodes[1].Layout = fact.Known(adminapi.Layout{
					Roles: []adminapi.NodeRole{{ID: id("b"), Role: adminapi.Role{Tags: []string{"cluster-uid:was"}}}},
				})
			}),
		},
		"role of another node": {
			world: twoMembers(func(in *Input) {
				in.Nodes[1].PVCs[0].ClusterUID = "was"
				in.Nodes[1].Layout = layoutOf("a")
			}),
		},
		"terminating PVC gets no finalizer": {
			world: twoMembers(func(in *Input) {
				in.Nodes[1].PVCs[0].Guarded = false
				in.Nodes[1].PVCs[0].Deleting = true
			}),
		},
		"member is blocked": {
			world: twoMembers(func(in *Input) { in.Nodes[1].Deleting = true }), want: held(inLayout),
		},
		"forged teardown mark": {
			world: twoMembers(func(in *Input) {
				in.Nodes[1].Deleting = true
				in.Nodes[1].Marked = true
			}),
			want: held(inLayout),
		},
		"blocked node's PVCs get finalizers": {
			world: twoMembers(func(in *Input) {
				in.Nodes[1].Deleting = true
				in.Nodes[1].PVCs[1] = PVC{Name: "metadata-b"}
			}),
			want: Plan{
				Blocked: map[string]wait.Wait{"b": gateDrain.Closed(inLayout)},
				Guards:  []Guard{{Node: "b", PVC: "metadata-b", ClusterUID: "u"}},
			},
		},
		"drained node's PVCs get none": {
			world: deletingB(func(in *Input, b *Node) {
				proved(in, b)
				stopped(b)
				in.Nodes[0].Layout = unknown
				b.PVCs[0].Guarded = false
			}),
			want: held(silent),
		},
		"proof, but a peer shows the role": {
			world: deletingB(func(in *Input, b *Node) {
				b.Proof = id("b")
				in.Nodes[0].Layout = layoutOf("a", "b")
			}),
			want: held(inLayout),
		},
		"proof, but the node shows the role": {
			world: deletingB(func(_ *Input, b *Node) {
				b.Proof = id("b")
				b.Layout = layoutOf("a", "b")
			}),
			want: held(inLayout),
		},
		"proof, but a member is unresponsive": {
			world: deletingB(func(in *Input, b *Node) {
				b.Proof = id("b")
				in.Nodes[0].Layout = unknown
			}),
			want: held(silent),
		},
		"no role and no proof": {world: deletingB(func(*Input, *Node) {}), want: held(unproved)},
		"lost node needs the annotation": {
			world: deletingB(func(_ *Input, b *Node) {
				b.Layout = unknown
				b.Unreachable = true
			}),
			want: held("the node had a layout role, is unreachable, and was not drained. Abandon b."),
		},
		"loss accepted": {
			world: deletingB(func(_ *Input, b *Node) {
				b.Layout = unknown
				b.LossAccepted = true
				b.Unreachable = true
			}),
			want: does(Stop, "b"),
		},
		"loss accepted, down only briefly": {
			world: deletingB(func(_ *Input, b *Node) {
				b.Layout = unknown
				b.LossAccepted = true
			}),
			want: held(unproved),
		},
		"loss accepted, node responds": {
			world: deletingB(func(_ *Input, b *Node) { b.LossAccepted = true }), want: held(unproved),
		},
		"loss accepted, role remains": {
			world: deletingB(func(in *Input, b *Node) {
				b.Layout = unknown
				b.LossAccepted = true
				in.Nodes[0].Layout = layoutOf("a", "b")
			}),
			want: held(inLayout),
		},
		"loss accepted, role unknown": {
			world: deletingB(func(in *Input, b *Node) {
				b.Layout = unknown
				b.LossAccepted = true
				in.Nodes[0].Layout = unknown
			}),
			want: held(silent),
		},
		"proof for another ID":     {world: deletingB(func(_ *Input, b *Node) { b.Proof = id("c") }), want: held(unproved)},
		"empty ID and empty proof": {world: deletingB(func(_ *Input, b *Node) { b.ID = "" }), want: held(unproved)},
		"drained node is stopped":  {world: deletingB(proved), want: does(Stop, "b")},
		"unresponsive drained node is stopped": {
			world: deletingB(func(_ *Input, b *Node) {
				b.Proof = id("b")
				b.Layout = unknown
			}),
			want: does(Stop, "b"),
		},
		"ignores an external peer": {
			world: deletingB(func(in *Input, b *Node) {
				b.Proof = id("b")
				in.Nodes = append(in.Nodes, Node{
					Name: "c", External: true, Guarded: true, EverInLayout: true, ID: id("c"), Layout: unknown,
				})
			}), want: does(Stop, "b"),
		},
		"ignores a peer that never had a role": {
			world: deletingB(func(in *Input, b *Node) {
				b.Proof = id("b")
				in.Nodes = append(in.Nodes, Node{Name: "c", Guarded: true, ID: id("c"), Layout: unknown})
			}), want: does(Stop, "b"),
		},
		"ignores a lost peer without a role": {
			world: deletingB(func(in *Input, b *Node) {
				b.Proof = id("b")
				in.Nodes = append(in.Nodes, Node{Name: "c", Guarded: true, EverInLayout: true, ID: id("c"), Layout: unknown})
			}), want: does(Stop, "b"),
		},
		"waits for the Pod": {
			world: deletingB(func(_ *Input, b *Node) {
				b.Proof = id("b")
				b.HasWorkload = false
			}),
			want: Plan{Stopping: []string{"b"}},
		},
		"finalizes the first PVC": {
			world: deletingB(func(in *Input, b *Node) {
				proved(in, b)
				stopped(b)
			}),
			want: does(FinalizePVC, "b", "data-b"),
		},
		"finalizes the second PVC": {
			world: deletingB(func(in *Input, b *Node) {
				proved(in, b)
				stopped(b)
				b.PVCs[0].Guarded = false
			}),
			want: does(FinalizePVC, "b", "metadata-b"),
		},
		"deletes a PVC": {
			world: deletingB(func(in *Input, b *Node) {
				proved(in, b)
				stopped(b)
				b.DeletePVCs = true
			}),
			want: does(DeletePVC, "b", "data-b"),
		},
		"finalizes a deleted PVC": {
			world: deletingB(func(in *Input, b *Node) {
				proved(in, b)
				stopped(b)
				b.DeletePVCs = true
				b.PVCs[0].Deleting = true
			}),
			want: does(FinalizePVC, "b", "data-b"),
		},
		"retains an unrecorded PVC": {
			world: deletingB(func(in *Input, b *Node) {
				proved(in, b)
				stopped(b)
				b.DeletePVCs = true
				b.PVCs[0].Recorded = false
			}),
			want: does(FinalizePVC, "b", "data-b"),
		},
		"deletes a drained pre-existing PVC": {
			world: deletingB(func(in *Input, b *Node) {
				proved(in, b)
				stopped(b)
				b.DeletePVCs = true
				b.PVCs[0].Older = true
			}),
			want: does(DeletePVC, "b", "data-b"),
		},
		"finalizes the node": {
			world: deletingB(func(in *Input, b *Node) {
				proved(in, b)
				stopped(b)
				b.PVCs = nil
			}),
			want: does(FinalizeNode, "b"),
		},
		"never had a role": {world: deletingB(never), want: does(Stop, "b")},
		"never had a role, deletes PVCs": {
			world: deletingB(func(in *Input, b *Node) {
				never(in, b)
				stopped(b)
				b.DeletePVCs = true
			}),
			want: does(DeletePVC, "b", "data-b"),
		},
		"never had a role, retains a pre-existing PVC": {
			world: deletingB(func(in *Input, b *Node) {
				never(in, b)
				stopped(b)
				b.DeletePVCs = true
				b.PVCs[0].Older = true
			}),
			want: does(FinalizePVC, "b", "data-b"),
		},
		"no ID, new disk": {
			world: deletingB(func(in *Input, b *Node) {
				never(in, b)
				b.ID = ""
				b.Layout = unknown
				in.Nodes[0].Layout = layoutOf("a", "x")
			}),
			want: does(Stop, "b"),
		},
		"no ID, existing disk, unmatched role": {
			world: deletingB(func(in *Input, b *Node) {
				never(in, b)
				b.ID = ""
				b.Layout = unknown
				in.Nodes[0].Layout = layoutOf("a", "x")
				b.PVCs[1].Older = true
			}),
			want: held(noName),
		},
		"no ID, user PVC, unmatched role": {
			world: deletingB(func(in *Input, b *Node) {
				never(in, b)
				b.ID = ""
				b.Layout = unknown
				in.Nodes[0].Layout = layoutOf("a", "x")
				b.UserMetadata = true
			}),
			want: held(noName),
		},
		"no ID, all roles matched": {
			world: deletingB(func(in *Input, b *Node) {
				never(in, b)
				b.ID = ""
				b.Layout = unknown
				b.UserMetadata = true
			}),
			want: does(Stop, "b"),
		},
		"no finalizer": {
			world: twoMembers(func(in *Input) {
				in.Nodes[1].Deleting = true
				in.Nodes[1].Guarded = false
			}),
		},
	} {
		if diff := cmp.Diff(c.want, Decide(c.world), byText, cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestKeepRunning(t *testing.T) {
	unknown := fact.Unknown[adminapi.Layout]("no answer")
	for name, c := range map[string]struct {
		change func(in *Input, b *Node)
		want   bool
	}{
		"not drained":                    {change: func(*Input, *Node) {}, want: true},
		"not drained, peer unresponsive": {change: func(in *Input, _ *Node) { in.Nodes[0].Layout = unknown }, want: true},
		"drained":                        {change: func(_ *Input, b *Node) { b.Proof = b.ID }, want: false},
		"drained, peer unresponsive": {
			change: func(in *Input, b *Node) {
				b.Proof = b.ID
				in.Nodes[0].Layout = unknown
			},
			want: false,
		},
		"drained, role still visible": {
			change: func(in *Input, b *Node) {
				b.Proof = b.ID
				in.Nodes[0].Layout = layoutOf("a", "b")
			},
			want: false,
		},
		"never had a role": {change: func(_ *Input, b *Node) { b.EverInLayout = false }, want: false},
		"never had a role, peer unresponsive": {
			change: func(in *Input, b *Node) {
				b.EverInLayout = false
				in.Nodes[0].Layout = unknown
			},
			want: false,
		},
		"unrecorded role": {
			change: func(in *Input, b *Node) {
				b.EverInLayout = false
				in.Nodes[0].Layout = layoutOf("a", "b")
			},
			want: true,
		},
		"unrecorded role, peer unresponsive": {
			change: func(in *Input, b *Node) {
				b.EverInLayout = false
				b.Layout = layoutOf("a", "b")
				in.Nodes[0].Layout = unknown
			},
			want: true,
		},
		"may own an unmatched role": {
			change: func(_ *Input, b *Node) {
				*b = Node{Name: "b", Guarded: true, Deleting: true, UserMetadata: true, Layout: layoutOf("x")}
			},
			want: true,
		},
		"not deleted":     {change: func(_ *Input, b *Node) { b.Deleting = false }, want: false},
		"cluster deleted": {change: func(in *Input, _ *Node) { in.Cluster.Deleting = true }, want: false},
	} {
		if got := deletingB(c.change).KeepRunning()["b"]; got != c.want {
			t.Errorf("%s: %t, want %t", name, got, c.want)
		}
	}
}

func TestClusterTeardownSequence(t *testing.T) {
	in := twoMembers(func(in *Input) {
		in.Cluster.Deleting = true
		in.Nodes[0].DeletePVCs = true
		in.Nodes[1].Owned = false // a user's
		in.Nodes[1].PVCs = in.Nodes[1].PVCs[:1]
	})

	var steps []string
	for range 40 {
		plan := Decide(in)
		if len(plan.Guards)+len(plan.Blocked) > 0 {
			t.Fatalf("len(plan.Guards)+len(plan.Blocked) = %v, want 0; plan = %+v", len(plan.Guards)+len(plan.Blocked), plan)
		}

		if len(plan.Stopping) > 0 {
			steps = append(steps, plan.Waits("ns")[0].Cause)
			for i := range in.Nodes {
				in.Nodes[i].HasPod = in.Nodes[i].HasPod && in.Nodes[i].HasWorkload
			}
		}

		if plan.Action == nil {
			continue
		}
		steps = append(steps, strings.TrimSpace(strings.Join([]string{
			string(plan.Action.Kind), plan.Action.Node, plan.Action.PVC,
		}, " ")))
		if plan.Action.Kind == FinalizeCluster {
			break
		}
		simulate(&in, *plan.Action)
	}

	want := []string{
		"Mark a", "DeleteNode a", "Stop a", "the Pod of a is terminating", "Mark b", "DeletePVC a data-a",
		"FinalizePVC a data-a", "DeletePVC a metadata-a",
		"FinalizePVC a metadata-a", "FinalizeNode a", "Stop b", "the Pod of b is terminating",
		"FinalizePVC b data-b", "FinalizeCluster",
	}

	if diff := cmp.Diff(want, steps); diff != "" {
		t.Errorf("steps (-want +got):\n%s", diff)
	}
	if len(in.Nodes) != 1 {
		t.Fatalf("the user's GarageNode was changed: len(in.Nodes) = %v, want 1: %+v", len(in.Nodes), in.Nodes)
	}
	if in.Nodes[0].Deleting {
		t.Error("the user's GarageNode was changed: in.Nodes[0].Deleting = true, want false")
	}
	if !in.Nodes[0].Guarded {
		t.Error("the user's GarageNode was changed: in.Nodes[0].Guarded = false, want true")
	}
}

func TestPreexistingPVCsAreRetained(t *testing.T) {
	for name, c := range map[string]struct {
		change func(b *Node)
		want   Kind
	}{
		"role from this cluster":       {change: func(*Node) {}, want: DeletePVC},
		"no role":                      {change: func(b *Node) { b.EverInLayout = false }, want: FinalizePVC},
		"role from a previous cluster": {change: func(b *Node) { b.PVCs[0].ClusterUID = "was" }, want: FinalizePVC},
		"node outlived a previous cluster": {
			change: func(b *Node) {
				b.PVCs[0].ClusterUID = "was"
				b.PVCs[0].Older = false
			},
			want: FinalizePVC,
		},
		"other PVC from a previous cluster": {change: func(b *Node) { b.PVCs[1].ClusterUID = "was" }, want: FinalizePVC},
		"created for the node": {
			change: func(b *Node) {
				b.EverInLayout = false
				b.PVCs[0].Older = false
			},
			want: DeletePVC,
		},
		"drained": {
			change: func(b *Node) {
				b.PVCs[0].ClusterUID = "was"
				b.Proof = b.ID
			},
			want: DeletePVC,
		},
	} {
		in := twoMembers(func(in *Input) {
			in.Cluster.Deleting = true
			in.Nodes = in.Nodes[1:]
			b := &in.Nodes[0]
			b.Marked = true
			b.Deleting = true
			b.HasWorkload = false
			b.HasPod = false
			b.DeletePVCs = true
			b.PVCs[0].Older = true
			c.change(b)
		})
		if plan := Decide(in); plan.Action == nil || *plan.Action != (Action{Kind: c.want, Node: "b", PVC: "data-b"}) {
			t.Errorf("%s: %+v, want %s", name, plan.Action, c.want)
		}
	}
}

func TestEmpty(t *testing.T) {
	for name, c := range map[string]struct {
		change func(in *Input, b *Node)
		want   bool
	}{
		"had a role":           {change: func(*Input, *Node) {}, want: false},
		"drained":              {change: func(_ *Input, b *Node) { b.Proof = b.ID }, want: true},
		"proof for another ID": {change: func(_ *Input, b *Node) { b.Proof = id("c") }, want: false},
		"never had a role":     {change: func(_ *Input, b *Node) { b.EverInLayout = false }, want: true},
		"no role, PVC not annotated": {
			change: func(_ *Input, b *Node) {
				b.EverInLayout = false
				b.PVCs[0].ClusterUID = ""
			},
			want: true,
		},
		"no role, cluster gone": {
			change: func(in *Input, b *Node) {
				in.Cluster = nil
				b.EverInLayout = false
			},
			want: false,
		},
		"no role, pre-existing PVC": {
			change: func(_ *Input, b *Node) {
				b.EverInLayout = false
				b.PVCs[0].Older = true
			},
			want: false,
		},
		"no role, PVC of another cluster": {
			change: func(_ *Input, b *Node) {
				b.EverInLayout = false
				b.PVCs[0].ClusterUID = "was"
			},
			want: false,
		},
		"no role, other PVC of another cluster": {
			change: func(_ *Input, b *Node) {
				b.EverInLayout = false
				b.PVCs[1].ClusterUID = "was"
			},
			want: true,
		},
	} {
		in := twoMembers(func(in *Input) { c.change(in, &in.Nodes[1]) })
		if got := in.isExpendable("b", "data-b"); got != c.want {
			t.Errorf("%s: %t, want %t", name, got, c.want)
		}
	}
}

func simulate(in *Input, action Action) {
	for i := range in.Nodes {
		node := &in.Nodes[i]
		if node.Name != action.Node {
			continue
		}

		for j := range node.PVCs {
			if node.PVCs[j].Name == action.PVC {
				node.PVCs[j].Deleting = node.PVCs[j].Deleting || action.Kind == DeletePVC
				node.PVCs[j].Guarded = node.PVCs[j].Guarded && action.Kind != FinalizePVC
			}
		}

		node.Marked = node.Marked || action.Kind == Mark
		node.Deleting = node.Deleting || action.Kind == DeleteNode
		node.HasWorkload = node.HasWorkload && action.Kind != Stop
		if action.Kind == FinalizeNode {
			in.Nodes = append(in.Nodes[:i:i], in.Nodes[i+1:]...)
			return
		}
	}
}

func TestOrphanedNodes(t *testing.T) {
	gone := func(change func(b *Node)) Input {
		return twoMembers(func(in *Input) {
			in.Cluster = nil
			in.Nodes = in.Nodes[1:]
			in.Nodes[0].Owned = false
			in.Nodes[0].Orphaned = true
			in.Nodes[0].Marked = true
			change(&in.Nodes[0])
		})
	}

	there := func(change func(b *Node)) Input {
		in := gone(change)
		in.Cluster = &Cluster{UID: "new", Guarded: true}
		return in
	}

	for name, c := range map[string]struct {
		world Input
		want  *Action
	}{
		"is marked": {
			world: gone(func(b *Node) { b.Marked = false }), want: &Action{Kind: Mark, Node: "b"},
		},
		"keeps running":                   {world: gone(func(*Node) {})},
		"user-created node keeps running": {world: gone(func(b *Node) { b.Orphaned = false })},
		"deleted node is stopped": {
			world: gone(func(b *Node) { b.Deleting = true }), want: &Action{Kind: Stop, Node: "b"},
		},
		"cluster recreated: is marked": {
			world: there(func(b *Node) { b.Marked = false }), want: &Action{Kind: Mark, Node: "b"},
		},
		"cluster recreated: keeps running": {world: there(func(*Node) {})},
		"cluster recreated: deleted node is stopped": {
			world: there(func(b *Node) { b.Deleting = true }), want: &Action{Kind: Stop, Node: "b"},
		},
	} {
		plan := Decide(c.world)
		if diff := cmp.Diff(Plan{Action: c.want}, plan, cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}

	stopped := there(func(b *Node) {
		b.Deleting = true
		b.DeletePVCs = true
		b.HasWorkload = false
		b.HasPod = false
	})

	if plan := Decide(stopped); plan.Action == nil || plan.Action.Kind != FinalizePVC {
		t.Errorf("the retention policy was applied to a previous cluster's PVCs: %+v", plan.Action)
	}

	ends := twoMembers(func(in *Input) {
		in.Cluster = &Cluster{UID: "u", Deleting: true, Guarded: true}
		for i := range in.Nodes {
			in.Nodes[i].Owned = false
			in.Nodes[i].Orphaned = true
			in.Nodes[i].Marked = true
		}
	})

	if plan := Decide(ends); plan.Action == nil || plan.Action.Kind != FinalizeCluster {
		t.Errorf("deletion waits for a previous cluster's nodes: %+v", plan)
	}

	ends.Cluster.Guarded = false
	if plan := Decide(ends); plan.Action != nil {
		t.Errorf("removing an absent finalizer: %+v", plan.Action)
	}
}

func TestTeardownComplete(t *testing.T) {
	for name, c := range map[string]struct {
		nodes []Node
		want  bool
	}{
		"no nodes":                  {nodes: nil, want: true},
		"owned node, stopped":       {nodes: []Node{{Name: "a", Owned: true}}, want: false},
		"user node with a Pod":      {nodes: []Node{{Name: "a", HasPod: true}}, want: false},
		"user node with a workload": {nodes: []Node{{Name: "a", HasWorkload: true}}, want: false},
		"user node, stopped":        {nodes: []Node{{Name: "a"}}, want: true},
		"running orphan": {
			nodes: []Node{{Name: "a", Orphaned: true, HasWorkload: true, HasPod: true}},
			want:  true,
		},
	} {
		in := Input{Cluster: &Cluster{UID: "u", Deleting: true, Guarded: true}, Nodes: c.nodes}
		if got := in.teardownComplete(); got != c.want {
			t.Errorf("%s: ended is %t, want %t", name, got, c.want)
		}
	}
}

func TestExternalNodeDoesNotHideRole(t *testing.T) {
	in := twoMembers(func(in *Input) { in.Nodes = append([]Node{{Name: "0", External: true}}, in.Nodes...) })
	if shown, unknown := in.role(in.Nodes[1]); !shown || len(unknown) > 0 {
		t.Errorf("the role of %s is shown: %t, %v", in.Nodes[1].Name, shown, unknown)
	}
}

func TestPreexistingPVCIsAnnotatedOnlyAfterRole(t *testing.T) {
	for name, c := range map[string]struct {
		ever  bool
		store string
	}{"it never had a role": {ever: false}, "it is given one": {ever: true, store: "u"}} {
		in := twoMembers(func(in *Input) {
			b := &in.Nodes[1]
			b.EverInLayout = c.ever
			b.Layout = layoutOf("a")
			b.PVCs = []PVC{{Name: "data-b", Older: true}}
			in.Nodes[0].Layout = layoutOf("a")
		})

		want := []Guard{{Node: "b", PVC: "data-b", ClusterUID: c.store}}
		if diff := cmp.Diff(want, Decide(in).Guards); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestDeletedNodeNeedsTheUserOnlyUntilItsDrainIsRequested(t *testing.T) {
	for draining, want := range map[bool]wait.Gate{false: gateDrain, true: gateLeft} {
		if got := Decide(deletingB(func(_ *Input, b *Node) { b.Draining = draining })).Blocked["b"].Gate; got != want {
			t.Errorf("draining %t: got %v, want %v", draining, got, want)
		}
	}
}
