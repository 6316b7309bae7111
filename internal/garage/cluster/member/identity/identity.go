// Package identity finds out which Garage identity each GarageNode has, and keeps an identity that is not the recorded one
// away from the layout ("Additive node-local pools", Upstream Garage invariants; Node loss and identity replacement).
//
// # What it promises
//
// An identity is recorded once for each GarageNode, before its first role, from what the very Pod of that GarageNode said
// at its own address, and is never replaced by another: a node with an empty or another one's disk starts as
// somebody else without a complaint, and would get a role beside the one that its predecessor still has. Such a node is
// held, and so is one whose identity another GarageNode has: two processes with one key are one node to Garage. And so is one whose disk is
// of another store: Garage has no name for a store, and members that connect take whichever layout is newer, the other store's too.
//
// # Why that holds
//
// The record is the GarageNode's own status, written with the resourceVersion that was decided on, so that of two
// controllers one fails. Before it is written the Pod is read again from the API server, asked, and read once more: the
// answer counts if both times it is the same Pod with the same address and the same number of restarts. A Pod that came
// later than the cache knows, or an address that went to another Pod meanwhile, therefore records nothing.
//
// A crash before the write leaves nothing behind, and one after it finds the record. A recorded identity
// that does not answer stays recorded: whether it comes back is not for this package to say.
package identity

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// World is what the decision rests on.
type World struct {
	// ClusterTag is the tag by which the GarageCluster knows its own roles.
	ClusterTag string
	// ClusterTagPrefix is how the tag of whatever GarageCluster begins.
	ClusterTagPrefix string
	// Exists says whether there is a GarageCluster that has that tag. It is asked only where a node has its role from another one in this namespace.
	Exists func(tag string) fact.Fact[bool]
	// Namespace is how a tag ends that says that a role was given from this namespace.
	Namespace string
	// Nodes are the GarageCluster's, by name.
	Nodes []Node
}

// A Node is one GarageNode.
type Node struct {
	Name string
	// Recorded is the identity in its status, empty for none; of an external node, that in its spec.
	Recorded adminapi.NodeID
	// RecordedPod is the Pod that last gave it.
	RecordedPod types.UID
	// Pinned is the identity that the spec asks for, empty for any.
	Pinned adminapi.NodeID
	// Said is who the process of its Pod says it is.
	Said fact.Fact[Said]
	// Former are tags by which GarageClusters of the name that were before knew their roles, by its record and its claims.
	Former []string
	// External nodes are not asked.
	External bool
}

// Said is one process's answer.
type Said struct {
	ID  adminapi.NodeID
	Pod types.UID
	// Roles are those of the layout that it knows; none before the first.
	Roles []adminapi.NodeRole
}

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

// An Actor writes identities down.
type Actor struct {
	// Client writes, and Live reads from the API server.
	Client client.Client
	Live   client.Reader
	// Ask makes the API of a Pod's process.
	Ask observe.Ask
}

// errMoved says that the Pod is not the one that was decided on.
var errMoved = errors.New("the Pod is another one by now")

// Act records the identity, if the very Pod still says it. The GarageNode is the one that was decided on, and gets the
// status that was written.
func (a *Actor) Act(ctx context.Context, node observe.Node, record Record) error {
	if err := a.confirm(ctx, node, record); err != nil {
		return fmt.Errorf("recording who %s is: %w", record.Node, err)
	}
	written := node.GarageNode.DeepCopy()
	written.Status.NodeID, written.Status.ObservedPodUID = string(record.ID), record.Pod
	if err := a.Client.Status().Update(ctx, written); err != nil {
		return fmt.Errorf("recording who %s is: %w", record.Node, err)
	}
	written.DeepCopyInto(node.GarageNode)
	return nil
}

// confirm asks the Pod once more, between two looks at it: an address may have gone to another Pod.
func (a *Actor) confirm(ctx context.Context, node observe.Node, record Record) error {
	before, err := a.pod(ctx, node, record)
	if err != nil {
		return err
	}
	api, err := a.Ask(ctx, observe.Node{GarageNode: node.GarageNode, Pod: before})
	if err != nil {
		return err
	}
	said, err := api.GetNodeInfo(ctx)
	if err != nil {
		return err
	}
	after, err := a.pod(ctx, node, record)
	if err != nil {
		return err
	}
	if said.Node != record.ID || before.Status.PodIP != after.Status.PodIP || restarts(before) != restarts(after) {
		return errMoved
	}
	return nil
}

func (a *Actor) pod(ctx context.Context, node observe.Node, record Record) (*corev1.Pod, error) {
	var pod corev1.Pod
	key := client.ObjectKey{Namespace: node.GarageNode.Namespace, Name: render.PodName(record.Node)}
	if err := a.Live.Get(ctx, key, &pod); err != nil {
		return nil, err
	}
	if pod.UID != record.Pod || pod.DeletionTimestamp != nil || pod.Status.PodIP == "" {
		return nil, errMoved
	}
	return &pod, nil
}

func restarts(pod *corev1.Pod) int32 { return observe.Node{Pod: pod}.Restarts() }
