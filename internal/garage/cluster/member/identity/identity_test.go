package identity

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

func id(c string) adminapi.NodeID { return adminapi.NodeID(strings.Repeat(c, 64)) }

func says(c, pod string) fact.Fact[Said] { return shows(c, pod) }

// shows is the answer of a node that knows a layout.
func shows(c, pod string, roles ...adminapi.NodeRole) fact.Fact[Said] {
	return fact.Known(Said{ID: id(c), Pod: types.UID("pod-" + pod), Roles: roles})
}

func TestDecide(t *testing.T) {
	silent := fact.Unknown[Said]("no answer")
	tagged := func(c string, tags ...string) adminapi.NodeRole {
		return adminapi.NodeRole{ID: id(c), Role: adminapi.Role{Tags: tags}}
	}
	for name, c := range map[string]struct {
		nodes []Node
		// roles are those of the layout that node z shows, which is on record.
		roles []adminapi.NodeRole
		// in is how tags end that say that a role was given here.
		in   string
		want Plan
	}{
		"a new node is recorded": {
			nodes: []Node{{Name: "a", Said: says("a", "1")}},
			want:  Plan{Records: []Record{{Node: "a", ID: id("a"), Pod: "pod-1"}}},
		},
		"one that says nothing is not": {
			nodes: []Node{{Name: "a", Said: silent}},
		},
		"a recorded one rests": {
			nodes: []Node{{Name: "a", Recorded: id("a"), RecordedPod: "pod-1", Said: says("a", "1")}},
			want:  Plan{Current: map[string]bool{"a": true}},
		},
		"a recorded one that says nothing stays as it is": {
			nodes: []Node{{Name: "a", Recorded: id("a"), RecordedPod: "pod-1", Said: silent}},
		},
		"what one says or not stops nobody else": {
			nodes: []Node{
				{Name: "a", Said: silent},
				{Name: "b", Recorded: id("b"), RecordedPod: "pod-2", Said: says("e", "2")},
				{Name: "c", Recorded: id("c"), Said: silent},
				{Name: "d", Recorded: id("d"), RecordedPod: "pod-4", Said: says("d", "4")},
				{Name: "f", Said: says("f", "5")},
			},
			want: Plan{
				Records: []Record{{Node: "f", ID: id("f"), Pod: "pod-5"}},
				Held: map[string]string{
					"b": "its disk is another one: it is node eeeeeeeeeeeeeeee by its metadata, and was bbbbbbbbbbbbbbbb: give it its disk back",
				},
				Current: map[string]bool{"d": true},
			},
		},
		"another Pod with the same disk is recorded": {
			nodes: []Node{{Name: "a", Recorded: id("a"), RecordedPod: "pod-1", Said: says("a", "2")}},
			want:  Plan{Records: []Record{{Node: "a", ID: id("a"), Pod: "pod-2"}}},
		},
		"another disk is held": {
			nodes: []Node{{Name: "a", Recorded: id("a"), RecordedPod: "pod-1", Said: says("b", "2")}},
			want: Plan{Held: map[string]string{
				"a": "its disk is another one: it is node bbbbbbbbbbbbbbbb by its metadata, and was aaaaaaaaaaaaaaaa: give it its disk back",
			}},
		},
		"even in the same Pod": {
			nodes: []Node{{Name: "a", Recorded: id("a"), RecordedPod: "pod-1", Said: says("b", "1")}},
			want: Plan{Held: map[string]string{
				"a": "its disk is another one: it is node bbbbbbbbbbbbbbbb by its metadata, and was aaaaaaaaaaaaaaaa: give it its disk back",
			}},
		},
		"an identity that the spec does not want is held": {
			nodes: []Node{{Name: "a", Pinned: id("c"), Said: says("a", "1")}},
			want:  Plan{Held: map[string]string{"a": "it is node aaaaaaaaaaaaaaaa by its metadata, and spec.nodeId says cccccccccccccccc"}},
		},
		"one that it wants is recorded": {
			nodes: []Node{{Name: "a", Pinned: id("a"), Said: says("a", "1")}},
			want:  Plan{Records: []Record{{Node: "a", ID: id("a"), Pod: "pod-1"}}},
		},
		"a pinned one that says nothing waits": {
			nodes: []Node{{Name: "a", Recorded: id("a"), Pinned: id("c"), Said: silent}},
		},
		"two with one disk are both held": {
			nodes: []Node{{Name: "a", Said: says("a", "1")}, {Name: "b", Said: says("a", "2")}},
			want: Plan{Held: map[string]string{
				"a": "node aaaaaaaaaaaaaaaa is the identity of a, b: they share a disk or a copy of one, and to Garage are one node",
				"b": "node aaaaaaaaaaaaaaaa is the identity of a, b: they share a disk or a copy of one, and to Garage are one node",
			}},
		},
		"one with the disk of another that is away": {
			nodes: []Node{{Name: "a", Recorded: id("a"), Said: silent}, {Name: "b", Said: says("a", "2")}, {Name: "c", Said: says("c", "3")}},
			want: Plan{
				Records: []Record{{Node: "c", ID: id("c"), Pod: "pod-3"}},
				Held: map[string]string{
					"a": "node aaaaaaaaaaaaaaaa is the identity of a, b: they share a disk or a copy of one, and to Garage are one node",
					"b": "node aaaaaaaaaaaaaaaa is the identity of a, b: they share a disk or a copy of one, and to Garage are one node",
				},
			},
		},
		"an external node with the identity of one of ours": {
			nodes: []Node{{Name: "a", Recorded: id("a"), RecordedPod: "pod-1", Said: says("a", "1")}, {Name: "x", External: true, Recorded: id("a"), Said: silent}},
			want: Plan{Held: map[string]string{
				"a": "node aaaaaaaaaaaaaaaa is the identity of a, x: they share a disk or a copy of one, and to Garage are one node",
				"x": "node aaaaaaaaaaaaaaaa is the identity of a, x: they share a disk or a copy of one, and to Garage are one node",
			}},
		},
		"a role of our own is no obstacle": {
			nodes: []Node{{Name: "a", Said: says("a", "1")}},
			roles: []adminapi.NodeRole{tagged("b", "uid:other"), tagged("a", "x", "uid:1")},
			want:  Plan{Records: []Record{{Node: "a", ID: id("a"), Pod: "pod-1"}}},
		},
		"nor is one of nobody": {
			nodes: []Node{{Name: "a", Said: says("a", "1")}},
			roles: []adminapi.NodeRole{tagged("a")},
			want:  Plan{Records: []Record{{Node: "a", ID: id("a"), Pod: "pod-1"}}},
		},
		"a role of another GarageCluster is": {
			nodes: []Node{{Name: "a", Said: says("a", "1")}},
			roles: []adminapi.NodeRole{tagged("a", "x", "uid:2")},
			want:  Plan{Held: map[string]string{"a": "node aaaaaaaaaaaaaaaa has its role from another GarageCluster (uid:2): give it an empty disk, or one of this store"}},
		},
		"but not one that is its claims' own": {
			nodes: []Node{{Name: "a", Said: says("a", "1"), Former: []string{"uid:2"}}, {Name: "b", Said: says("b", "2"), Former: []string{"uid:2"}}},
			roles: []adminapi.NodeRole{tagged("a", "uid:2"), tagged("b", "uid:3")},
			want: Plan{
				Records: []Record{{Node: "a", ID: id("a"), Pod: "pod-1"}},
				Held:    map[string]string{"b": "node bbbbbbbbbbbbbbbb has its role from another GarageCluster (uid:3): give it an empty disk, or one of this store"},
			},
		},
		"also while the node is away": {
			nodes: []Node{{Name: "a", Recorded: id("a"), Said: silent}},
			roles: []adminapi.NodeRole{tagged("a", "uid:2")},
			want:  Plan{Held: map[string]string{"a": "node aaaaaaaaaaaaaaaa has its role from another GarageCluster (uid:2): give it an empty disk, or one of this store"}},
		},
		"the disk of another store is held, for whichever layout is newer would be that of both": {
			nodes: []Node{{Name: "a", Said: shows("a", "1", tagged("a"), tagged("b"))}},
			roles: []adminapi.NodeRole{tagged("y"), tagged("z")},
			want: Plan{Held: map[string]string{
				"a": "its disk is of another store: the layout on it is of nodes that this one does not have, such as aaaaaaaaaaaaaaaa; give it an empty disk, or one of this store",
			}},
		},
		"one that has left this store comes back": {
			nodes: []Node{{Name: "a", Said: shows("a", "1", tagged("a"), tagged("y"))}},
			roles: []adminapi.NodeRole{tagged("y"), tagged("z")},
			want:  Plan{Records: []Record{{Node: "a", ID: id("a"), Pod: "pod-1"}}},
		},
		"and one that still has its role there": {
			nodes: []Node{{Name: "a", Said: shows("a", "1", tagged("b"))}},
			roles: []adminapi.NodeRole{tagged("a"), tagged("z")},
			want:  Plan{Records: []Record{{Node: "a", ID: id("a"), Pod: "pod-1"}}},
		},
		"before anybody is on record, the store is that of most nodes": {
			nodes: []Node{
				{Name: "a", Said: shows("a", "1", tagged("a"), tagged("x"))},
				{Name: "b", Said: shows("b", "2", tagged("b"), tagged("c"))}, {Name: "c", Said: shows("c", "3", tagged("b"), tagged("c"))}, {Name: "d", Said: says("d", "4")},
			},
			want: Plan{
				Records: []Record{{Node: "b", ID: id("b"), Pod: "pod-2"}, {Node: "c", ID: id("c"), Pod: "pod-3"}, {Node: "d", ID: id("d"), Pod: "pod-4"}},
				Held: map[string]string{
					"a": "its disk is of another store: the layout on it is of nodes that this one does not have, such as aaaaaaaaaaaaaaaa; give it an empty disk, or one of this store",
				},
			},
		},
		"of two with as many nodes it is the first's": {
			nodes: []Node{{Name: "a", Said: shows("a", "1", tagged("a"), tagged("x"))}, {Name: "b", Said: shows("b", "2", tagged("b"), tagged("y"))}},
			want: Plan{
				Records: []Record{{Node: "a", ID: id("a"), Pod: "pod-1"}},
				Held: map[string]string{
					"b": "its disk is of another store: the layout on it is of nodes that this one does not have, such as bbbbbbbbbbbbbbbb; give it an empty disk, or one of this store",
				},
			},
		},
		"whoever comes first with a layout waits for the others": {
			nodes: []Node{{Name: "a", Said: shows("a", "1", tagged("a"), tagged("x"))}, {Name: "b", Said: silent}, {Name: "c", Said: silent}},
			want: Plan{Held: map[string]string{
				"a": "its disk is of another store: the layout on it is of nodes that this one does not have, such as aaaaaaaaaaaaaaaa; give it an empty disk, or one of this store",
			}},
		},
		"unless its claims were kept of a GarageCluster of the name": {
			nodes: []Node{{Name: "a", Former: []string{"uid:2"}, Said: shows("a", "1", tagged("a", "uid:2"), tagged("x"))}, {Name: "b", Said: silent}, {Name: "c", Said: silent}},
			want:  Plan{Records: []Record{{Node: "a", ID: id("a"), Pod: "pod-1"}}},
		},
		"nobody on record says which store it is": {
			nodes: []Node{{Name: "a", Said: shows("a", "1", tagged("a"))}, {Name: "b", Recorded: id("b"), Said: silent}, {Name: "c", Said: says("c", "3")}},
			want: Plan{
				Records: []Record{{Node: "c", ID: id("c"), Pod: "pod-3"}},
				Held:    map[string]string{"a": "it has a layout on its disk, and no node on record says whether that is this store's"},
			},
		},
		"the disks of a GarageCluster that is gone are taken up by the one in its place": {
			nodes: []Node{
				{Name: "a", Said: shows("a", "1", tagged("a", "uid:gone"), tagged("b", "uid:gone"), tagged("x", "uid:gone"))},
				{Name: "b", Said: shows("b", "2", tagged("a", "uid:gone"), tagged("b", "uid:gone"), tagged("x", "uid:gone"))},
			},
			want: Plan{Records: []Record{{Node: "a", ID: id("a"), Pod: "pod-1"}, {Node: "b", ID: id("b"), Pod: "pod-2"}}},
		},
		"also by half of its nodes": {
			nodes: []Node{{Name: "a", Said: shows("a", "1", tagged("a", "uid:gone"), tagged("x", "uid:gone"))}},
			want:  Plan{Records: []Record{{Node: "a", ID: id("a"), Pod: "pod-1"}}},
		},
		"but not where most of its nodes are elsewhere": {
			nodes: []Node{{Name: "a", Said: shows("a", "1", tagged("a", "uid:gone"), tagged("x", "uid:gone"), tagged("y", "uid:gone"))}, {Name: "x", External: true, Recorded: id("x"), Said: silent}},
			want: Plan{Held: map[string]string{
				"a": "node aaaaaaaaaaaaaaaa has its role from another GarageCluster (uid:gone), which is gone; 1 of its 3 nodes run here, and it is taken up when half of them do",
				"x": "node xxxxxxxxxxxxxxxx has its role from another GarageCluster (uid:gone), which is gone; 1 of its 3 nodes run here, and it is taken up when half of them do",
			}},
		},
		"nor where it was in another namespace, in which nobody may be looking": {
			nodes: []Node{{Name: "a", Said: shows("a", "1", tagged("a", "uid:gone"))}},
			in:    "/here",
			want: Plan{Held: map[string]string{
				"a": "node aaaaaaaaaaaaaaaa has its role from another GarageCluster (uid:gone): give it an empty disk, or one of this store",
			}},
		},
		"nor where it may be there": {
			nodes: []Node{{Name: "a", Said: shows("a", "1", tagged("a", "uid:unread"))}},
			want: Plan{Held: map[string]string{
				"a": "node aaaaaaaaaaaaaaaa has its role from another GarageCluster (uid:unread): give it an empty disk, or one of this store",
			}},
		},
		"a disk with the role of another GarageCluster, before there is a layout": {
			nodes: []Node{{Name: "a", Said: shows("a", "1", tagged("a", "uid:2"))}},
			want:  Plan{Held: map[string]string{"a": "node aaaaaaaaaaaaaaaa has its role from another GarageCluster (uid:2): give it an empty disk, or one of this store"}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			if c.want.Held == nil {
				c.want.Held = map[string]string{}
			}
			if c.want.Current == nil {
				c.want.Current = map[string]bool{}
			}
			if c.roles != nil {
				c.nodes = append(c.nodes, Node{Name: "z", Recorded: id("z"), RecordedPod: "pod-z", Said: shows("z", "z", c.roles...)})
				c.want.Current["z"] = true
			}
			exists := func(tag string) fact.Fact[bool] {
				if tag == "uid:unread" {
					return fact.Unknown[bool]("no answer")
				}
				return fact.Known(tag != "uid:gone")
			}
			got := Decide(World{ClusterTag: "uid:1", ClusterTagPrefix: "uid:", Exists: exists, Namespace: c.in, Nodes: c.nodes})
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}
