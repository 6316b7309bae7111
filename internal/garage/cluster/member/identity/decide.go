package identity

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// A Record is what to write into a GarageNode's status.
type Record struct {
	Node string
	ID   adminapi.NodeID
	Pod  types.UID
}

// Plan is what to record, and who is held.
type Plan struct {
	// Records are to be written now, in the order of names.
	Records []Record
	// Held says by name why a node must have nothing to do with the layout.
	Held map[string]string
	// Current are the nodes whose present Pod has said that it is who is recorded.
	Current map[string]bool
}

// Decide compares what is recorded with what is said.
func Decide(w World) Plan {
	plan := Plan{Held: map[string]string{}, Current: map[string]bool{}}
	claims, ours := w.claims(), sync.OnceValue(w.store) // which nobody asks for while every node has its role
	for _, node := range w.Nodes {
		said, known := node.Said.Get()
		if !known && node.Recorded == "" {
			continue
		}
		if why := w.held(node, said, known, claims, ours); why != "" {
			plan.Held[node.Name] = why
			continue
		}
		if !known {
			continue
		}
		if node.Recorded == said.ID && node.RecordedPod == said.Pod {
			plan.Current[node.Name] = true
			continue
		}
		plan.Records = append(plan.Records, Record{Node: node.Name, ID: said.ID, Pod: said.Pod})
	}
	return plan
}

// claims are the names of the nodes that claim each identity: that record it, or say it.
func (w World) claims() map[adminapi.NodeID][]string {
	found := map[adminapi.NodeID][]string{}
	claim := func(id adminapi.NodeID, name string) {
		if id != "" && !slices.Contains(found[id], name) {
			found[id] = append(found[id], name)
		}
	}
	for _, node := range w.Nodes {
		claim(node.Recorded, node.Name)
		if said, known := node.Said.Get(); known {
			claim(said.ID, node.Name)
		}
	}
	return found
}

// held says why the node must have no role, or none anew.
func (w World) held(node Node, said Said, known bool, claims map[adminapi.NodeID][]string, ours func() store) string {
	id := node.Recorded
	if known {
		id = said.ID
	}
	switch {
	case known && node.Recorded != "" && said.ID != node.Recorded:
		return fmt.Sprintf("its disk is another one: it is node %.16s by its metadata, and was %.16s: give it its disk back", said.ID, node.Recorded)
	case known && node.Pinned != "" && said.ID != node.Pinned:
		return fmt.Sprintf("it is node %.16s by its metadata, and spec.nodeId says %.16s", said.ID, node.Pinned)
	case len(claims[id]) > 1:
		return fmt.Sprintf("node %.16s is the identity of %s: they share a disk or a copy of one, and to Garage are one node", id, msgfmt.Names(claims[id]))
	}
	if why := w.joins(node, said, ours); why != "" {
		return why
	}
	if adminapi.HasRole(said.Roles, id) {
		return w.foreign(node, id, said.Roles)
	}
	return w.foreign(node, id, ours().roles)
}

// A store is what tells the GarageCluster's own layout from another store's. Garage has no name for a store, and a process that connects to another
// one takes whichever layout is newer.
type store struct {
	// roles are those that the nodes on record show, or, before any of them has a layout, those of the layout that most nodes are in.
	roles []adminapi.NodeRole
	// known says that the nodes on record show them, and mute that there are such nodes and none of them says anything.
	known, mute bool
}

// joins says why a node that is not on record, and comes with a layout on its disk, must not be told of the others; empty when it may.
func (w World) joins(node Node, said Said, store func() store) string {
	if node.Recorded != "" || len(said.Roles) == 0 {
		return ""
	}
	switch ours := store(); {
	case ours.mute:
		return "it has a layout on its disk, and no node on record says whether that is this store's"
	case apart(said, ours.roles), !ours.known && len(node.Former) == 0 && 2*w.among(said.Roles) < w.inside():
		return fmt.Sprintf("its disk is of another store: the layout on it is of nodes that this one does not have, such as %.16s; give it an empty disk, or one of this store", said.Roles[0].ID)
	}
	return ""
}

// apart says that a node has never had to do with the store: its layout has nobody who is in the store's, nor has that the node.
func apart(said Said, store []adminapi.NodeRole) bool {
	known := func(role adminapi.NodeRole) bool { return adminapi.HasRole(store, role.ID) }
	return !adminapi.HasRole(store, said.ID) && !slices.ContainsFunc(said.Roles, known)
}

// store finds out which that is.
func (w World) store() store {
	var own, best []adminapi.NodeRole
	most := -1
	for _, node := range w.Nodes {
		said, _ := node.Said.Get()
		switch {
		case len(said.Roles) == 0:
		case node.answers():
			own = append(own, said.Roles...)
		default:
			if ours := w.among(said.Roles); ours > most {
				best, most = said.Roles, ours
			}
		}
	}
	if len(own) > 0 {
		return store{roles: own, known: true}
	}
	return store{roles: best, mute: w.mute()}
}

// mute says that there are nodes on record, and that none of them answers.
func (w World) mute() bool {
	recorded := func(node Node) bool { return node.Recorded != "" && !node.External }
	return slices.ContainsFunc(w.Nodes, recorded) && !slices.ContainsFunc(w.Nodes, Node.answers)
}

// answers says that the node is on record, and that its process is who is recorded.
func (n Node) answers() bool {
	said, _ := n.Said.Get()
	return n.Recorded != "" && said.ID == n.Recorded
}

// inside counts the nodes that run here.
func (w World) inside() (count int) {
	for _, node := range w.Nodes {
		if !node.External {
			count++
		}
	}
	return count
}

// among counts the nodes that have one of these roles.
func (w World) among(roles []adminapi.NodeRole) (count int) {
	for _, node := range w.Nodes {
		if said, known := node.Said.Get(); known && adminapi.HasRole(roles, said.ID) {
			count++
		}
	}
	return count
}

// foreign says that the node has its role from another GarageCluster, by the word of everybody who shows one.
func (w World) foreign(node Node, id adminapi.NodeID, roles []adminapi.NodeRole) (why string) {
	for _, role := range roles {
		if role.ID != id {
			continue
		}
		if why = w.given(role, node, roles); why == "" {
			return ""
		}
	}
	return why
}

// given says that a role was given by another GarageCluster, which may still want it.
func (w World) given(role adminapi.NodeRole, node Node, roles []adminapi.NodeRole) string {
	for _, tag := range role.Tags {
		if !strings.HasPrefix(tag, w.ClusterTagPrefix) || tag == w.ClusterTag || slices.Contains(node.Former, tag) {
			continue
		}
		from := fmt.Sprintf("node %.16s has its role from another GarageCluster (%s)", role.ID, tag)
		if !w.isGone(role, tag) {
			return from + ": give it an empty disk, or one of this store"
		}
		if here, had := w.inherited(tag, roles); 2*here < had {
			return fmt.Sprintf("%s, which is gone; %d of its %d nodes run here, and it is taken up when half of them do", from, here, had)
		}
	}
	return ""
}

// isGone says that the GarageCluster of that tag, which gave the role, was in this namespace, and is no more.
func (w World) isGone(role adminapi.NodeRole, tag string) bool {
	if !slices.ContainsFunc(role.Tags, func(tag string) bool { return strings.HasSuffix(tag, w.Namespace) }) {
		return false
	}
	exists, known := w.Exists(tag).Get()
	return known && !exists
}

// inherited counts the nodes of the GarageCluster of that tag, and those of them that run here: this one may have been made in its place, on disks
// that do not say whose they were.
func (w World) inherited(tag string, roles []adminapi.NodeRole) (here, all int) {
	had := map[adminapi.NodeID]bool{}
	for _, role := range roles {
		if slices.Contains(role.Tags, tag) {
			had[role.ID] = true
		}
	}
	for _, node := range w.Nodes {
		if said, _ := node.Said.Get(); had[said.ID] {
			here++
		}
	}
	return here, len(had)
}
