package identity

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

func id(c string) adminapi.NodeID { return adminapi.NodeID(strings.Repeat(c, 64)) }

func reports(c, pod string) fact.Fact[Report] { return withLayout(c, pod) }

// withLayout returns the report of a node that has a layout.
func withLayout(c, pod string, roles ...adminapi.NodeRole) fact.Fact[Report] {
	return fact.Known(Report{ID: id(c), Pod: types.UID("pod-" + pod), Roles: roles})
}

func TestDecide(t *testing.T) {
	silent := fact.Unknown[Report]("no answer")
	tagged := func(c string, tags ...string) adminapi.NodeRole {
		return adminapi.NodeRole{ID: id(c), Role: adminapi.Role{Tags: tags}}
	}

	for name, c := range map[string]struct {
		nodes []Node
		// roles is the layout reported by an additional, recorded node z.
		roles []adminapi.NodeRole
		// in is the namespace tag suffix.
		in   string
		want Plan
	}{
		"a new node is recorded": {
			nodes: []Node{{Name: "a", Report: reports("a", "1")}},
			want:  Plan{Records: []Record{{Node: "a", ID: id("a"), Pod: "pod-1"}}},
		},
		"unreachable new node is not recorded": {
			nodes: []Node{{Name: "a", Report: silent}},
		},
		"confirmed node needs no write": {
			nodes: []Node{{Name: "a", Recorded: id("a"), RecordedPod: "pod-1", Report: reports("a", "1")}},
			want:  Plan{Current: map[string]bool{"a": true}},
		},
		"unreachable node keeps its ID": {
			nodes: []Node{{Name: "a", Recorded: id("a"), RecordedPod: "pod-1", Report: silent}},
		},
		"nodes are decided independently": {
			nodes: []Node{
				{Name: "a", Report: silent},
				{Name: "b", Recorded: id("b"), RecordedPod: "pod-2", Report: reports("e", "2")},
				{Name: "c", Recorded: id("c"), Report: silent},
				{Name: "d", Recorded: id("d"), RecordedPod: "pod-4", Report: reports("d", "4")},
				{Name: "f", Report: reports("f", "5")},
			},
			want: Plan{
				Records: []Record{{Node: "f", ID: id("f"), Pod: "pod-5"}},
				Conflicts: map[string]string{
					"b": "its metadata volume has changed: it reports node ID eeeeeeeeeeeeeeee, but status.nodeId " +
						"is bbbbbbbbbbbbbbbb; restore the original volume",
				},
				Current: map[string]bool{"d": true},
			},
		},
		"new Pod with the same ID is recorded": {
			nodes: []Node{{Name: "a", Recorded: id("a"), RecordedPod: "pod-1", Report: reports("a", "2")}},
			want:  Plan{Records: []Record{{Node: "a", ID: id("a"), Pod: "pod-2"}}},
		},
		"changed ID conflicts": {
			nodes: []Node{{Name: "a", Recorded: id("a"), RecordedPod: "pod-1", Report: reports("b", "2")}},
			want: Plan{Conflicts: map[string]string{
				"a": "its metadata volume has changed: it reports node ID bbbbbbbbbbbbbbbb, but status.nodeId is " +
					"aaaaaaaaaaaaaaaa; restore the original volume",
			}},
		},
		"changed ID in the same Pod conflicts": {
			nodes: []Node{{Name: "a", Recorded: id("a"), RecordedPod: "pod-1", Report: reports("b", "1")}},
			want: Plan{Conflicts: map[string]string{
				"a": "its metadata volume has changed: it reports node ID bbbbbbbbbbbbbbbb, but status.nodeId is " +
					"aaaaaaaaaaaaaaaa; restore the original volume",
			}},
		},
		"ID differs from spec.nodeId": {
			nodes: []Node{{Name: "a", Pinned: id("c"), Report: reports("a", "1")}},
			want: Plan{
				Conflicts: map[string]string{"a": "it reports node ID aaaaaaaaaaaaaaaa, but spec.nodeId is cccccccccccccccc"},
			},
		},
		"ID matches spec.nodeId": {
			nodes: []Node{{Name: "a", Pinned: id("a"), Report: reports("a", "1")}},
			want:  Plan{Records: []Record{{Node: "a", ID: id("a"), Pod: "pod-1"}}},
		},
		"pinned node is unreachable": {
			nodes: []Node{{Name: "a", Recorded: id("a"), Pinned: id("c"), Report: silent}},
		},
		"duplicate ID blocks both nodes": {
			nodes: []Node{{Name: "a", Report: reports("a", "1")}, {Name: "b", Report: reports("a", "2")}},
			want: Plan{Conflicts: map[string]string{
				"a": "node ID aaaaaaaaaaaaaaaa is shared by a, b: their metadata volumes are the same or cloned, " +
					"so Garage treats them as one node",
				"b": "node ID aaaaaaaaaaaaaaaa is shared by a, b: their metadata volumes are the same or cloned, " +
					"so Garage treats them as one node",
			}},
		},
		"duplicate of an unreachable node": {
			nodes: []Node{
				{Name: "a", Recorded: id("a"), Report: silent}, {Name: "b", Report: reports("a", "2")},
				{Name: "c", Report: reports("c", "3")},
			},
			want: Plan{
				Records: []Record{{Node: "c", ID: id("c"), Pod: "pod-3"}},
				Conflicts: map[string]string{
					"a": "node ID aaaaaaaaaaaaaaaa is shared by a, b: their metadata volumes are the same or " +
						"cloned, so Garage treats them as one node",
					"b": "node ID aaaaaaaaaaaaaaaa is shared by a, b: their metadata volumes are the same or " +
						"cloned, so Garage treats them as one node",
				},
			},
		},
		"duplicate of an external node": {
			nodes: []Node{
				{Name: "a", Recorded: id("a"), RecordedPod: "pod-1", Report: reports("a", "1")},
				{Name: "x", External: true, Recorded: id("a"), Report: silent},
			},
			want: Plan{Conflicts: map[string]string{
				"a": "node ID aaaaaaaaaaaaaaaa is shared by a, x: their metadata volumes are the same or cloned, " +
					"so Garage treats them as one node",
				"x": "node ID aaaaaaaaaaaaaaaa is shared by a, x: their metadata volumes are the same or cloned, " +
					"so Garage treats them as one node",
			}},
		},
		"own role is accepted": {
			nodes: []Node{{Name: "a", Report: reports("a", "1")}},
			roles: []adminapi.NodeRole{tagged("b", "uid:other"), tagged("a", "x", "uid:1")},
			want:  Plan{Records: []Record{{Node: "a", ID: id("a"), Pod: "pod-1"}}},
		},
		"untagged role is accepted": {
			nodes: []Node{{Name: "a", Report: reports("a", "1")}},
			roles: []adminapi.NodeRole{tagged("a")},
			want:  Plan{Records: []Record{{Node: "a", ID: id("a"), Pod: "pod-1"}}},
		},
		"role of another GarageCluster conflicts": {
			nodes: []Node{{Name: "a", Report: reports("a", "1")}},
			roles: []adminapi.NodeRole{tagged("a", "x", "uid:2")},
			want: Plan{
				Conflicts: map[string]string{
					"a": "node aaaaaaaaaaaaaaaa has a role assigned by another GarageCluster (uid:2): use an empty " +
						"volume or one from this cluster",
				},
			},
		},
		"role of the former PVC owner is accepted": {
			nodes: []Node{
				{Name: "a", Report: reports("a", "1"), Former: []string{"uid:2"}},
				{Name: "b", Report: reports("b", "2"), Former: []string{"uid:2"}},
			},
			roles: []adminapi.NodeRole{tagged("a", "uid:2"), tagged("b", "uid:3")},
			want: Plan{
				Records: []Record{{Node: "a", ID: id("a"), Pod: "pod-1"}},
				Conflicts: map[string]string{
					"b": "node bbbbbbbbbbbbbbbb has a role assigned by another GarageCluster (uid:3): use an empty " +
						"volume or one from this cluster",
				},
			},
		},
		"foreign role conflicts while unreachable": {
			nodes: []Node{{Name: "a", Recorded: id("a"), Report: silent}},
			roles: []adminapi.NodeRole{tagged("a", "uid:2")},
			want: Plan{
				Conflicts: map[string]string{
					"a": "node aaaaaaaaaaaaaaaa has a role assigned by another GarageCluster (uid:2): use an empty " +
						"volume or one from this cluster",
				},
			},
		},
		"volume from another cluster conflicts": {
			nodes: []Node{{Name: "a", Report: withLayout("a", "1", tagged("a"), tagged("b"))}},
			roles: []adminapi.NodeRole{tagged("y"), tagged("z")},
			want: Plan{Conflicts: map[string]string{
				"a": "its volume belongs to another Garage cluster: its layout contains unknown nodes such as " +
					"aaaaaaaaaaaaaaaa; use an empty volume or one from this cluster",
			}},
		},
		"former member rejoins": {
			nodes: []Node{{Name: "a", Report: withLayout("a", "1", tagged("a"), tagged("y"))}},
			roles: []adminapi.NodeRole{tagged("y"), tagged("z")},
			want:  Plan{Records: []Record{{Node: "a", ID: id("a"), Pod: "pod-1"}}},
		},
		"member with a role rejoins": {
			nodes: []Node{{Name: "a", Report: withLayout("a", "1", tagged("b"))}},
			roles: []adminapi.NodeRole{tagged("a"), tagged("z")},
			want:  Plan{Records: []Record{{Node: "a", ID: id("a"), Pod: "pod-1"}}},
		},
		"majority layout wins when no ID is recorded": {
			nodes: []Node{
				{Name: "a", Report: withLayout("a", "1", tagged("a"), tagged("x"))},
				{Name: "b", Report: withLayout("b", "2", tagged("b"), tagged("c"))},
				{Name: "c", Report: withLayout("c", "3", tagged("b"), tagged("c"))}, {Name: "d", Report: reports("d", "4")},
			},
			want: Plan{
				Records: []Record{
					{Node: "b", ID: id("b"), Pod: "pod-2"}, {Node: "c", ID: id("c"), Pod: "pod-3"},
					{Node: "d", ID: id("d"), Pod: "pod-4"},
				},
				Conflicts: map[string]string{
					"a": "its volume belongs to another Garage cluster: its layout contains unknown nodes such as " +
						"aaaaaaaaaaaaaaaa; use an empty volume or one from this cluster",
				},
			},
		},
		"first layout wins a tie": {
			nodes: []Node{
				{Name: "a", Report: withLayout("a", "1", tagged("a"), tagged("x"))},
				{Name: "b", Report: withLayout("b", "2", tagged("b"), tagged("y"))},
			},
			want: Plan{
				Records: []Record{{Node: "a", ID: id("a"), Pod: "pod-1"}},
				Conflicts: map[string]string{
					"b": "its volume belongs to another Garage cluster: its layout contains unknown nodes such as " +
						"bbbbbbbbbbbbbbbb; use an empty volume or one from this cluster",
				},
			},
		},
		"minority layout waits for other nodes": {
			nodes: []Node{
				{Name: "a", Report: withLayout("a", "1", tagged("a"), tagged("x"))}, {Name: "b", Report: silent},
				{Name: "c", Report: silent},
			},
			want: Plan{Conflicts: map[string]string{
				"a": "its volume belongs to another Garage cluster: its layout contains unknown nodes such as " +
					"aaaaaaaaaaaaaaaa; use an empty volume or one from this cluster",
			}},
		},
		"minority layout on retained PVCs is accepted": {
			nodes: []Node{
				{Name: "a", Former: []string{"uid:2"}, Report: withLayout("a", "1", tagged("a", "uid:2"), tagged("x"))},
				{Name: "b", Report: silent}, {Name: "c", Report: silent},
			},
			want: Plan{Records: []Record{{Node: "a", ID: id("a"), Pod: "pod-1"}}},
		},
		"recorded nodes are unreachable": {
			nodes: []Node{
				{Name: "a", Report: withLayout("a", "1", tagged("a"))},
				{Name: "b", Recorded: id("b"), Report: silent}, {Name: "c", Report: reports("c", "3")},
			},
			want: Plan{
				Records: []Record{{Node: "c", ID: id("c"), Pod: "pod-3"}},
				Conflicts: map[string]string{
					"a": "its volume already contains a layout, and no known node is reachable to confirm that it " +
						"belongs to this cluster",
				},
			},
		},
		"volumes of a deleted GarageCluster are adopted": {
			nodes: []Node{
				{
					Name: "a", Report: withLayout("a", "1", tagged("a", "uid:gone"), tagged("b", "uid:gone"), tagged("x", "uid:gone")),
				},
				{
					Name: "b", Report: withLayout("b", "2", tagged("a", "uid:gone"), tagged("b", "uid:gone"), tagged("x", "uid:gone")),
				},
			},
			want: Plan{Records: []Record{{Node: "a", ID: id("a"), Pod: "pod-1"}, {Node: "b", ID: id("b"), Pod: "pod-2"}}},
		},
		"adoption with half of the nodes": {
			nodes: []Node{{Name: "a", Report: withLayout("a", "1", tagged("a", "uid:gone"), tagged("x", "uid:gone"))}},
			want:  Plan{Records: []Record{{Node: "a", ID: id("a"), Pod: "pod-1"}}},
		},
		"no adoption with fewer than half": {
			nodes: []Node{
				{
					Name: "a", Report: withLayout("a", "1", tagged("a", "uid:gone"), tagged("x", "uid:gone"), tagged("y", "uid:gone")),
				}, {Name: "x", External: true, Recorded: id("x"), Report: silent},
			},
			want: Plan{Conflicts: map[string]string{
				"a": "node aaaaaaaaaaaaaaaa has a role assigned by another GarageCluster (uid:gone), which was " +
					"deleted; 1 of its 3 nodes run here, and at least half are required to adopt its layout",
				"x": "node xxxxxxxxxxxxxxxx has a role assigned by another GarageCluster (uid:gone), which was " +
					"deleted; 1 of its 3 nodes run here, and at least half are required to adopt its layout",
			}},
		},
		"no adoption across namespaces": {
			nodes: []Node{{Name: "a", Report: withLayout("a", "1", tagged("a", "uid:gone"))}},
			in:    "/here",
			want: Plan{Conflicts: map[string]string{
				"a": "node aaaaaaaaaaaaaaaa has a role assigned by another GarageCluster (uid:gone): use an empty " +
					"volume or one from this cluster",
			}},
		},
		"no adoption if the owner may exist": {
			nodes: []Node{{Name: "a", Report: withLayout("a", "1", tagged("a", "uid:unread"))}},
			want: Plan{Conflicts: map[string]string{
				"a": "node aaaaaaaaaaaaaaaa has a role assigned by another GarageCluster (uid:unread): use an " +
					"empty volume or one from this cluster",
			}},
		},
		"foreign role before the first layout": {
			nodes: []Node{{Name: "a", Report: withLayout("a", "1", tagged("a", "uid:2"))}},
			want: Plan{
				Conflicts: map[string]string{
					"a": "node aaaaaaaaaaaaaaaa has a role assigned by another GarageCluster (uid:2): use an empty " +
						"volume or one from this cluster",
				},
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			if c.want.Conflicts == nil {
				c.want.Conflicts = map[string]string{}
			}
			if c.want.Current == nil {
				c.want.Current = map[string]bool{}
			}

			if c.roles != nil {
				c.nodes = append(c.nodes, Node{
					Name: "z", Recorded: id("z"), RecordedPod: "pod-z", Report: withLayout("z", "z", c.roles...),
				})
				c.want.Current["z"] = true
			}

			exists := func(tag string) fact.Fact[bool] {
				if tag == "uid:unread" {
					return fact.Unknown[bool]("no answer")
				}
				return fact.Known(tag != "uid:gone")
			}

			got := Decide(Input{ClusterTag: "uid:1", ClusterTagPrefix: "uid:", Exists: exists, Namespace: c.in, Nodes: c.nodes})
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

func TestRecreatedPoolMemberNeedsItsTaggedRole(t *testing.T) {
	role := func(c string, tags ...string) adminapi.NodeRole {
		return adminapi.NodeRole{ID: id(c), Role: adminapi.Role{Tags: tags, Capacity: adminapi.Bytes(1024)}}
	}
	own := role("a", "cluster", "host-a")
	peer := role("b", "cluster", "host-b")
	gateway := role("a", "cluster", "host-a")
	gateway.Capacity = adminapi.Gateway()

	for name, c := range map[string]struct {
		own, peer []adminapi.NodeRole
		recorded  bool
	}{
		"tagged role":                {own: []adminapi.NodeRole{own, peer}, recorded: true},
		"only a peer has the layout": {peer: []adminapi.NodeRole{own, peer}, recorded: true},
		"role removed by a drain":    {own: []adminapi.NodeRole{peer}, peer: []adminapi.NodeRole{peer}, recorded: true},
		"no layout":                  {},
		"role of another Node":       {own: []adminapi.NodeRole{role("a", "cluster", "host-c"), peer}},
		"role of another cluster":    {own: []adminapi.NodeRole{role("a", "other", "host-a"), peer}},
		"gateway role":               {own: []adminapi.NodeRole{gateway, peer}},
	} {
		plan := Decide(Input{ClusterTagPrefix: "cluster-uid:", Nodes: []Node{
			{
				Name: "a", InPool: true, Pinned: id("a"), PinnedTags: []string{"cluster", "host-a"},
				Report: withLayout("a", "1", c.own...),
			},
			{Name: "b", Recorded: id("b"), RecordedPod: "pod-2", Report: withLayout("b", "2", append(c.peer, c.own...)...)},
		}})
		recorded := len(plan.Records) == 1
		if recorded != c.recorded {
			t.Errorf("%s: recorded = %t, want %t", name, recorded, c.recorded)
		}
		if !recorded && !strings.Contains(plan.Conflicts["a"], "no layout shows a storage role") {
			t.Errorf(`%s: plan.Conflicts["a"] = %q, want it to contain "no layout shows a storage role" when !recorded`,
				name, plan.Conflicts["a"])
		}
	}
}
