package removal

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

func id(c string) adminapi.NodeID { return adminapi.NodeID(strings.Repeat(c, 64)) }

func layoutOf(ids ...string) fact.Fact[adminapi.Layout] {
	layout := adminapi.Layout{Version: 2}
	for _, c := range ids {
		layout.Roles = append(layout.Roles, adminapi.NodeRole{ID: id(c), Role: adminapi.Role{Tags: []string{"cluster-uid:u"}}})
	}
	return fact.Known(layout)
}

// twoMembers returns cluster u with running members a and b, and all finalizers set.
func store(change func(w *Input)) Input {
	w := Input{Cluster: &Cluster{UID: "u", Guarded: true}}
	for _, c := range []string{"a", "b"} {
		w.Nodes = append(w.Nodes, Node{
			Name: c, Namespace: "ns", Ours: true, Guarded: true, ID: id(c), EverInLayout: true, Says: layoutOf("a", "b"), HasWorkload: true, HasPod: true,
			Claims: []Claim{{Name: "data-" + c, Guarded: true, Recorded: true, Store: "u"}, {Name: "metadata-" + c, Guarded: true, Recorded: true, Store: "u"}},
		})
	}
	if change != nil {
		change(&w)
	}
	return w
}

// deletingB returns twoMembers with b deleted and removed from the layout.
func drop(change func(w *Input, b *Node)) Input {
	return store(func(w *Input) {
		w.Nodes[1].Deleting = true
		for i := range w.Nodes {
			w.Nodes[i].Says = layoutOf("a")
		}
		change(w, &w.Nodes[1])
	})
}

const (
	inLayout = "the node has a layout role and may store the only replica of some data. It keeps running until you drain it: kubectl annotate garagenode b -n ns garage.rajsingh.info/drain=true"
	unproved = "the node had a layout role, and its data is not verified on the other nodes. It keeps running until you drain it: kubectl annotate garagenode b -n ns garage.rajsingh.info/drain=true"
	noName   = "the node uses an existing disk and has not reported its ID, so it may own a layout role that matches no GarageNode. Deletion continues when it reports its ID or that role is removed"
	silent   = "cannot determine whether the node has a layout role: a: no answer"
)

func TestDecide(t *testing.T) {
	held := func(why string) Plan { return Plan{Held: map[string]string{"b": why}} }
	does := func(kind Kind, names ...string) Plan {
		names = append(names, "", "")
		return Plan{Action: &Action{Kind: kind, Node: names[0], Claim: names[1]}}
	}
	proved := func(_ *Input, b *Node) { b.Proof = id("b") }
	never := func(_ *Input, b *Node) { b.EverInLayout = false }
	stopped := func(b *Node) { b.HasWorkload, b.HasPod = false, false }
	unknown := fact.Unknown[adminapi.Layout]("no answer")
	for name, c := range map[string]struct {
		world Input
		want  Plan
	}{
		"steady state": {world: store(nil)},
		"cluster finalizer": {
			world: store(func(w *Input) { w.Cluster.Guarded = false }), want: Plan{Guards: []Guard{{}}},
		},
		"node and PVC finalizers": {
			world: store(func(w *Input) {
				b := &w.Nodes[1]
				b.Guarded, b.Says = false, unknown
				b.Claims = []Claim{{Name: "data-b"}, {Name: "metadata-b", Store: "was"}}
			}),
			want: Plan{Guards: []Guard{{Node: "b"}, {Node: "b", Claim: "data-b", Store: "u"}, {Node: "b", Claim: "metadata-b", Store: "was"}}},
		},
		"PVC adopted with its role": {
			world: store(func(w *Input) { w.Nodes[1].Claims[0].Store = "was" }),
			want:  Plan{Guards: []Guard{{Node: "b", Claim: "data-b", Store: "u"}}},
		},
		"role from another cluster": {
			world: store(func(w *Input) {
				w.Nodes[1].Claims[0].Store = "was"
				w.Nodes[1].Says = fact.Known(adminapi.Layout{Roles: []adminapi.NodeRole{{ID: id("b"), Role: adminapi.Role{Tags: []string{"cluster-uid:was"}}}}})
			}),
		},
		"role of another node": {
			world: store(func(w *Input) { w.Nodes[1].Claims[0].Store, w.Nodes[1].Says = "was", layoutOf("a") }),
		},
		"terminating PVC gets no finalizer": {
			world: store(func(w *Input) { w.Nodes[1].Claims[0].Guarded, w.Nodes[1].Claims[0].Deleting = false, true }),
		},
		"member is blocked": {
			world: store(func(w *Input) { w.Nodes[1].Deleting = true }), want: held(inLayout),
		},
		"forged teardown mark": {
			world: store(func(w *Input) { w.Nodes[1].Deleting, w.Nodes[1].Marked = true, true }), want: held(inLayout),
		},
		"blocked node's PVCs get finalizers": {
			world: store(func(w *Input) { w.Nodes[1].Deleting, w.Nodes[1].Claims[1] = true, Claim{Name: "metadata-b"} }),
			want:  Plan{Held: map[string]string{"b": inLayout}, Guards: []Guard{{Node: "b", Claim: "metadata-b", Store: "u"}}},
		},
		"drained node's PVCs get none": {
			world: drop(func(w *Input, b *Node) {
				proved(w, b)
				stopped(b)
				w.Nodes[0].Says, b.Claims[0].Guarded = unknown, false
			}), want: held(silent),
		},
		"proof, but a peer shows the role": {
			world: drop(func(w *Input, b *Node) { b.Proof, w.Nodes[0].Says = id("b"), layoutOf("a", "b") }), want: held(inLayout),
		},
		"proof, but the node shows the role": {
			world: drop(func(_ *Input, b *Node) { b.Proof, b.Says = id("b"), layoutOf("a", "b") }), want: held(inLayout),
		},
		"proof, but a member is unresponsive": {
			world: drop(func(w *Input, b *Node) { b.Proof, w.Nodes[0].Says = id("b"), unknown }), want: held(silent),
		},
		"no role and no proof": {world: drop(func(*Input, *Node) {}), want: held(unproved)},
		"lost node needs the annotation": {
			world: drop(func(_ *Input, b *Node) { b.Says, b.Away = unknown, true }),
			want: held("the node had a layout role, is unreachable, and was not drained. If it is permanently lost, " +
				"accept the loss of any data stored only there: kubectl annotate garagenode b -n ns garage.rajsingh.info/allow-missing-data=true"),
		},
		"loss accepted":                    {world: drop(func(_ *Input, b *Node) { b.Says, b.GivenUp, b.Away = unknown, true, true }), want: does(Stop, "b")},
		"loss accepted, down only briefly": {world: drop(func(_ *Input, b *Node) { b.Says, b.GivenUp = unknown, true }), want: held(unproved)},
		"loss accepted, node responds":     {world: drop(func(_ *Input, b *Node) { b.GivenUp = true }), want: held(unproved)},
		"loss accepted, role remains":      {world: drop(func(w *Input, b *Node) { b.Says, b.GivenUp, w.Nodes[0].Says = unknown, true, layoutOf("a", "b") }), want: held(inLayout)},
		"loss accepted, role unknown":      {world: drop(func(w *Input, b *Node) { b.Says, b.GivenUp, w.Nodes[0].Says = unknown, true, unknown }), want: held(silent)},
		"proof for another ID":             {world: drop(func(_ *Input, b *Node) { b.Proof = id("c") }), want: held(unproved)},
		"empty ID and empty proof":         {world: drop(func(_ *Input, b *Node) { b.ID = "" }), want: held(unproved)},
		"drained node is stopped":          {world: drop(proved), want: does(Stop, "b")},
		"unresponsive drained node is stopped": {
			world: drop(func(_ *Input, b *Node) { b.Proof, b.Says = id("b"), unknown }), want: does(Stop, "b"),
		},
		"ignores an external peer": {
			world: drop(func(w *Input, b *Node) {
				b.Proof = id("b")
				w.Nodes = append(w.Nodes, Node{Name: "c", External: true, Guarded: true, EverInLayout: true, ID: id("c"), Says: unknown})
			}), want: does(Stop, "b"),
		},
		"ignores a peer that never had a role": {
			world: drop(func(w *Input, b *Node) {
				b.Proof = id("b")
				w.Nodes = append(w.Nodes, Node{Name: "c", Guarded: true, ID: id("c"), Says: unknown})
			}), want: does(Stop, "b"),
		},
		"ignores a lost peer without a role": {
			world: drop(func(w *Input, b *Node) {
				b.Proof = id("b")
				w.Nodes = append(w.Nodes, Node{Name: "c", Guarded: true, EverInLayout: true, ID: id("c"), Says: unknown})
			}), want: does(Stop, "b"),
		},
		"waits for the Pod": {
			world: drop(func(_ *Input, b *Node) { b.Proof, b.HasWorkload = id("b"), false }),
			want:  Plan{Waits: []string{"the Pod of b is terminating"}},
		},
		"finalizes the first PVC": {
			world: drop(func(w *Input, b *Node) { proved(w, b); stopped(b) }), want: does(FreeClaim, "b", "data-b"),
		},
		"finalizes the second PVC": {
			world: drop(func(w *Input, b *Node) { proved(w, b); stopped(b); b.Claims[0].Guarded = false }), want: does(FreeClaim, "b", "metadata-b"),
		},
		"deletes a PVC": {
			world: drop(func(w *Input, b *Node) { proved(w, b); stopped(b); b.DropClaims = true }), want: does(DropClaim, "b", "data-b"),
		},
		"finalizes a deleted PVC": {
			world: drop(func(w *Input, b *Node) { proved(w, b); stopped(b); b.DropClaims, b.Claims[0].Deleting = true, true }),
			want:  does(FreeClaim, "b", "data-b"),
		},
		"retains an unrecorded PVC": {
			world: drop(func(w *Input, b *Node) { proved(w, b); stopped(b); b.DropClaims, b.Claims[0].Recorded = true, false }),
			want:  does(FreeClaim, "b", "data-b"),
		},
		"deletes a drained pre-existing PVC": {
			world: drop(func(w *Input, b *Node) { proved(w, b); stopped(b); b.DropClaims, b.Claims[0].Older = true, true }),
			want:  does(DropClaim, "b", "data-b"),
		},
		"finalizes the node": {
			world: drop(func(w *Input, b *Node) { proved(w, b); stopped(b); b.Claims = nil }), want: does(FreeNode, "b"),
		},
		"never had a role": {world: drop(never), want: does(Stop, "b")},
		"never had a role, deletes PVCs": {
			world: drop(func(w *Input, b *Node) { never(w, b); stopped(b); b.DropClaims = true }), want: does(DropClaim, "b", "data-b"),
		},
		"never had a role, retains a pre-existing PVC": {
			world: drop(func(w *Input, b *Node) { never(w, b); stopped(b); b.DropClaims, b.Claims[0].Older = true, true }),
			want:  does(FreeClaim, "b", "data-b"),
		},
		"no ID, new disk": {
			world: drop(func(w *Input, b *Node) { never(w, b); b.ID, b.Says, w.Nodes[0].Says = "", unknown, layoutOf("a", "x") }),
			want:  does(Stop, "b"),
		},
		"no ID, existing disk, unmatched role": {
			world: drop(func(w *Input, b *Node) {
				never(w, b)
				b.ID, b.Says, w.Nodes[0].Says, b.Claims[1].Older = "", unknown, layoutOf("a", "x"), true
			}),
			want: held(noName),
		},
		"no ID, user PVC, unmatched role": {
			world: drop(func(w *Input, b *Node) {
				never(w, b)
				b.ID, b.Says, w.Nodes[0].Says, b.Brought = "", unknown, layoutOf("a", "x"), true
			}),
			want: held(noName),
		},
		"no ID, all roles matched": {
			world: drop(func(w *Input, b *Node) { never(w, b); b.ID, b.Says, b.Brought = "", unknown, true }), want: does(Stop, "b"),
		},
		"no finalizer": {
			world: store(func(w *Input) { w.Nodes[1].Deleting, w.Nodes[1].Guarded = true, false }),
		},
	} {
		if diff := cmp.Diff(c.want, Decide(c.world), cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestKeepRunning(t *testing.T) {
	unknown := fact.Unknown[adminapi.Layout]("no answer")
	for name, c := range map[string]struct {
		change func(w *Input, b *Node)
		want   bool
	}{
		"not drained":                         {func(*Input, *Node) {}, true},
		"not drained, peer unresponsive":      {func(w *Input, _ *Node) { w.Nodes[0].Says = unknown }, true},
		"drained":                             {func(_ *Input, b *Node) { b.Proof = b.ID }, false},
		"drained, peer unresponsive":          {func(w *Input, b *Node) { b.Proof, w.Nodes[0].Says = b.ID, unknown }, false},
		"drained, role still visible":         {func(w *Input, b *Node) { b.Proof, w.Nodes[0].Says = b.ID, layoutOf("a", "b") }, false},
		"never had a role":                    {func(_ *Input, b *Node) { b.EverInLayout = false }, false},
		"never had a role, peer unresponsive": {func(w *Input, b *Node) { b.EverInLayout, w.Nodes[0].Says = false, unknown }, false},
		"unrecorded role":                     {func(w *Input, b *Node) { b.EverInLayout, w.Nodes[0].Says = false, layoutOf("a", "b") }, true},
		"unrecorded role, peer unresponsive": {func(w *Input, b *Node) {
			b.EverInLayout, b.Says, w.Nodes[0].Says = false, layoutOf("a", "b"), unknown
		}, true},
		"may own an unmatched role": {func(_ *Input, b *Node) {
			*b = Node{Name: "b", Guarded: true, Deleting: true, Brought: true, Says: layoutOf("x")}
		}, true},
		"not deleted":     {func(_ *Input, b *Node) { b.Deleting = false }, false},
		"cluster deleted": {func(w *Input, _ *Node) { w.Cluster.Deleting = true }, false},
	} {
		if got := drop(c.change).Stay()["b"]; got != c.want {
			t.Errorf("%s: %t, want %t", name, got, c.want)
		}
	}
}

func TestClusterTeardownSequence(t *testing.T) {
	w := store(func(w *Input) {
		w.Cluster.Deleting = true
		w.Nodes[0].DropClaims = true
		w.Nodes[1].Ours = false // a user's
		w.Nodes[1].Claims = w.Nodes[1].Claims[:1]
	})
	var steps []string
	for range 40 {
		plan := Decide(w)
		if len(plan.Guards)+len(plan.Held) > 0 {
			t.Fatalf("%+v", plan)
		}
		if len(plan.Waits) > 0 {
			steps = append(steps, plan.Waiting())
			for i := range w.Nodes {
				w.Nodes[i].HasPod = w.Nodes[i].HasPod && w.Nodes[i].HasWorkload
			}
		}
		if plan.Action == nil {
			continue
		}
		steps = append(steps, strings.TrimSpace(strings.Join([]string{string(plan.Action.Kind), plan.Action.Node, plan.Action.Claim}, " ")))
		if plan.Action.Kind == FreeCluster {
			break
		}
		carryOut(&w, *plan.Action)
	}
	want := []string{
		"Mark a", "DeleteNode a", "Stop a", "the Pod of a is terminating", "Mark b", "DeletePVC a data-a", "FinalizePVC a data-a", "DeletePVC a metadata-a",
		"FinalizePVC a metadata-a", "FinalizeNode a", "Stop b", "the Pod of b is terminating", "FinalizePVC b data-b", "FinalizeCluster",
	}
	if diff := cmp.Diff(want, steps); diff != "" {
		t.Errorf("steps (-want +got):\n%s", diff)
	}
	if len(w.Nodes) != 1 || w.Nodes[0].Deleting || !w.Nodes[0].Guarded {
		t.Errorf("the user's GarageNode was changed: %+v", w.Nodes)
	}
}

func TestPreexistingPVCsAreRetained(t *testing.T) {
	for name, c := range map[string]struct {
		change func(b *Node)
		want   Kind
	}{
		"role from this cluster":            {func(*Node) {}, DropClaim},
		"no role":                           {func(b *Node) { b.EverInLayout = false }, FreeClaim},
		"role from a previous cluster":      {func(b *Node) { b.Claims[0].Store = "was" }, FreeClaim},
		"node outlived a previous cluster":  {func(b *Node) { b.Claims[0].Store, b.Claims[0].Older = "was", false }, FreeClaim},
		"other PVC from a previous cluster": {func(b *Node) { b.Claims[1].Store = "was" }, FreeClaim},
		"created for the node":              {func(b *Node) { b.EverInLayout, b.Claims[0].Older = false, false }, DropClaim},
		"drained":                           {func(b *Node) { b.Claims[0].Store, b.Proof = "was", b.ID }, DropClaim},
	} {
		w := store(func(w *Input) {
			w.Cluster.Deleting, w.Nodes = true, w.Nodes[1:]
			b := &w.Nodes[0]
			b.Marked, b.Deleting, b.HasWorkload, b.HasPod, b.DropClaims, b.Claims[0].Older = true, true, false, false, true, true
			c.change(b)
		})
		if plan := Decide(w); plan.Action == nil || *plan.Action != (Action{Kind: c.want, Node: "b", Claim: "data-b"}) {
			t.Errorf("%s: %+v, want %s", name, plan.Action, c.want)
		}
	}
}

func TestEmpty(t *testing.T) {
	for name, c := range map[string]struct {
		change func(w *Input, b *Node)
		want   bool
	}{
		"had a role":                            {func(*Input, *Node) {}, false},
		"drained":                               {func(_ *Input, b *Node) { b.Proof = b.ID }, true},
		"proof for another ID":                  {func(_ *Input, b *Node) { b.Proof = id("c") }, false},
		"never had a role":                      {func(_ *Input, b *Node) { b.EverInLayout = false }, true},
		"no role, PVC not annotated":            {func(_ *Input, b *Node) { b.EverInLayout, b.Claims[0].Store = false, "" }, true},
		"no role, cluster gone":                 {func(w *Input, b *Node) { w.Cluster, b.EverInLayout = nil, false }, false},
		"no role, pre-existing PVC":             {func(_ *Input, b *Node) { b.EverInLayout, b.Claims[0].Older = false, true }, false},
		"no role, PVC of another cluster":       {func(_ *Input, b *Node) { b.EverInLayout, b.Claims[0].Store = false, "was" }, false},
		"no role, other PVC of another cluster": {func(_ *Input, b *Node) { b.EverInLayout, b.Claims[1].Store = false, "was" }, true},
	} {
		w := store(func(w *Input) { c.change(w, &w.Nodes[1]) })
		if got := w.empty(Action{Kind: FreeClaim, Node: "b", Claim: "data-b"}); got != c.want {
			t.Errorf("%s: %t, want %t", name, got, c.want)
		}
	}
}

func carryOut(w *Input, action Action) {
	for i := range w.Nodes {
		node := &w.Nodes[i]
		if node.Name != action.Node {
			continue
		}
		for j := range node.Claims {
			if node.Claims[j].Name == action.Claim {
				node.Claims[j].Deleting = node.Claims[j].Deleting || action.Kind == DropClaim
				node.Claims[j].Guarded = node.Claims[j].Guarded && action.Kind != FreeClaim
			}
		}
		node.Marked = node.Marked || action.Kind == Mark
		node.Deleting = node.Deleting || action.Kind == DeleteNode
		node.HasWorkload = node.HasWorkload && action.Kind != Stop
		if action.Kind == FreeNode {
			w.Nodes = append(w.Nodes[:i:i], w.Nodes[i+1:]...)
			return
		}
	}
}

func TestOrphanedNodes(t *testing.T) {
	gone := func(change func(b *Node)) Input {
		return store(func(w *Input) {
			w.Cluster, w.Nodes = nil, w.Nodes[1:]
			w.Nodes[0].Ours, w.Nodes[0].Left, w.Nodes[0].Marked = false, true, true
			change(&w.Nodes[0])
		})
	}
	there := func(change func(b *Node)) Input {
		w := gone(change)
		w.Cluster = &Cluster{UID: "new", Guarded: true}
		return w
	}
	for name, c := range map[string]struct {
		world Input
		want  *Action
	}{
		"is marked":                                  {world: gone(func(b *Node) { b.Marked = false }), want: &Action{Kind: Mark, Node: "b"}},
		"keeps running":                              {world: gone(func(*Node) {})},
		"user-created node keeps running":            {world: gone(func(b *Node) { b.Left = false })},
		"deleted node is stopped":                    {world: gone(func(b *Node) { b.Deleting = true }), want: &Action{Kind: Stop, Node: "b"}},
		"cluster recreated: is marked":               {world: there(func(b *Node) { b.Marked = false }), want: &Action{Kind: Mark, Node: "b"}},
		"cluster recreated: keeps running":           {world: there(func(*Node) {})},
		"cluster recreated: deleted node is stopped": {world: there(func(b *Node) { b.Deleting = true }), want: &Action{Kind: Stop, Node: "b"}},
	} {
		plan := Decide(c.world)
		if diff := cmp.Diff(Plan{Action: c.want}, plan, cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
	stopped := there(func(b *Node) { b.Deleting, b.DropClaims, b.HasWorkload, b.HasPod = true, true, false, false })
	if plan := Decide(stopped); plan.Action == nil || plan.Action.Kind != FreeClaim {
		t.Errorf("the retention policy was applied to a previous cluster's PVCs: %+v", plan.Action)
	}
	ends := store(func(w *Input) {
		w.Cluster = &Cluster{UID: "u", Deleting: true, Guarded: true}
		for i := range w.Nodes {
			w.Nodes[i].Ours, w.Nodes[i].Left, w.Nodes[i].Marked = false, true, true
		}
	})
	if plan := Decide(ends); plan.Action == nil || plan.Action.Kind != FreeCluster {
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
		"no nodes":                  {nil, true},
		"owned node, stopped":       {[]Node{{Name: "a", Ours: true}}, false},
		"user node with a Pod":      {[]Node{{Name: "a", HasPod: true}}, false},
		"user node with a workload": {[]Node{{Name: "a", HasWorkload: true}}, false},
		"user node, stopped":        {[]Node{{Name: "a"}}, true},
		"running orphan":            {[]Node{{Name: "a", Left: true, HasWorkload: true, HasPod: true}}, true},
	} {
		w := Input{Cluster: &Cluster{UID: "u", Deleting: true, Guarded: true}, Nodes: c.nodes}
		if got := w.ended(); got != c.want {
			t.Errorf("%s: ended is %t, want %t", name, got, c.want)
		}
	}
}

func TestExternalNodeDoesNotHideRole(t *testing.T) {
	w := store(func(w *Input) { w.Nodes = append([]Node{{Name: "0", External: true}}, w.Nodes...) })
	if shown, unknown := w.role(w.Nodes[1]); !shown || len(unknown) > 0 {
		t.Errorf("the role of %s is shown: %t, %v", w.Nodes[1].Name, shown, unknown)
	}
}

func TestPreexistingPVCIsAnnotatedOnlyAfterRole(t *testing.T) {
	for name, c := range map[string]struct {
		ever  bool
		store string
	}{"it never had a role": {false, ""}, "it is given one": {true, "u"}} {
		w := store(func(w *Input) {
			b := &w.Nodes[1]
			b.EverInLayout, b.Says, b.Claims = c.ever, layoutOf("a"), []Claim{{Name: "data-b", Older: true}}
			w.Nodes[0].Says = layoutOf("a")
		})
		want := []Guard{{Node: "b", Claim: "data-b", Store: c.store}}
		if diff := cmp.Diff(want, Decide(w).Guards); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
