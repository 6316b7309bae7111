// Package identity records the Garage node ID of each GarageNode and keeps nodes with an unexpected ID out of the
// layout.
//
// # Guarantees
//
// A node ID is recorded once, before the node gets a role, from a reply of the GarageNode's own Pod. It is never
// overwritten. A node is blocked if:
//   - it reports a different ID. On an empty or wrong volume, Garage silently starts with another ID, which would get a
//     role alongside the old one.
//   - another GarageNode has the same ID. Garage treats two processes with one key as one node.
//   - its volume comes from another cluster. Garage has no cluster ID, and connected members adopt whichever layout is
//     newer.
//   - it is a recreated pool member, and the layout does not show its role with the tags of its pool and Node.
//
// The exception is metadata on an EmptyDir. Such a node gets a new ID if it never had a role, or if every node of the
// cluster has restarted empty. No data then depends on the old ID. A gateway can always get a new ID.
//
// # Crash safety
//
// The ID is written to the GarageNode's status with a resourceVersion precondition, so only one of two leaders
// succeeds. Before the write, the Pod is read from the API server, queried, and read again. The reply counts only if
// the Pod's UID, IP address and restart count are unchanged, so a stale cache or a reassigned address records nothing.
//
// There is a single write, so a crash leaves no partial state. The ID of an unreachable node stays recorded; this
// package does not decide whether a node is lost.
package identity

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// Input is the observed state that Decide works from.
type Input struct {
	// ClusterTag is the tag that marks the layout roles of this GarageCluster.
	ClusterTag string
	// ClusterTagPrefix is the prefix shared by the tags of all GarageClusters.
	ClusterTagPrefix string
	// Exists reports whether a GarageCluster with the given tag exists. It is called only for roles that another
	// GarageCluster in this namespace assigned.
	Exists func(tag string) fact.Fact[bool]
	// Namespace is the tag suffix that marks roles assigned from this namespace.
	Namespace string
	// Nodes are the GarageCluster's nodes, sorted by name.
	Nodes []Node
}

// Node is the identity state of one GarageNode.
type Node struct {
	Name string
	// Recorded is status.nodeId, or spec.nodeId for an external node. It is empty if unset.
	Recorded adminapi.NodeID
	// RecordedPod is the UID of the Pod that last confirmed the ID.
	RecordedPod types.UID
	// Pinned is the ID that spec.nodeId or a pool's records require. If it is empty, any ID is accepted.
	Pinned adminapi.NodeID
	// Gateway reports whether the node stores no objects, so that its ID may change.
	Gateway bool
	// InPool reports whether the node belongs to a node-local pool.
	InPool bool
	// PinnedTags are the tags that the role of a pool member with a pinned ID must have. The first names the cluster.
	PinnedTags []string
	// Report is the identity that the node's Pod reports.
	Report fact.Fact[Report]
	// Former are the tags of earlier GarageClusters with the same name, as recorded on the GarageNode and its PVCs.
	Former []string
	// Ephemeral reports whether the metadata is on an EmptyDir, and HadRole whether the node was ever given a role.
	Ephemeral, HadRole bool
	// External reports whether the node is unmanaged. External nodes are not queried.
	External bool
}

// Report is one Garage process's reply about its identity.
type Report struct {
	ID  adminapi.NodeID
	Pod types.UID
	// Roles are the roles in the node's copy of the layout, if it has one.
	Roles []adminapi.NodeRole
}

// Record is a node ID to write to a GarageNode's status.
type Record struct {
	Node string
	ID   adminapi.NodeID
	Pod  types.UID
}

// Plan lists the node IDs to record and the nodes to keep out of the layout.
type Plan struct {
	// Records are the status updates to write, sorted by node name.
	Records []Record
	// Conflicts maps the name of each node that must stay out of the layout to the reason.
	Conflicts map[string]string
	// Current is the set of nodes whose current Pod has confirmed the recorded ID.
	Current map[string]bool
}

// Decide compares each node's reported ID with its recorded ID.
func Decide(in Input) Plan {
	plan := Plan{Conflicts: map[string]string{}, Current: map[string]bool{}}
	in.Nodes = in.withoutExpiredIDs()
	namesByID := in.namesByID()
	ours := sync.OnceValue(in.findReferenceLayout) // not needed while every node has a role

	for _, node := range in.Nodes {
		report, known := node.Report.Get()
		if !known && node.Recorded == "" {
			continue
		}
		if why := in.conflict(node, report, known, namesByID, ours); why != "" {
			plan.Conflicts[node.Name] = why
			continue
		}
		if !known {
			continue
		}

		if node.Recorded == report.ID && node.RecordedPod == report.Pod {
			plan.Current[node.Name] = true
			continue
		}
		plan.Records = append(plan.Records, Record{Node: node.Name, ID: report.ID, Pod: report.Pod})
	}
	return plan
}

// withoutExpiredIDs returns the nodes without the recorded IDs that were lost and on which no data depends.
func (in Input) withoutExpiredIDs() []Node {
	isEmpty := func(node Node) bool {
		report, known := node.Report.Get()
		return node.Ephemeral && known && len(report.Roles) == 0
	}
	dataMayRemain := slices.ContainsFunc(in.Nodes, func(node Node) bool { return node.HadRole && !isEmpty(node) })
	nodes := slices.Clone(in.Nodes)

	for i, node := range nodes {
		_, responds := node.Report.Get()
		dataMayDependOnID := node.HadRole && dataMayRemain
		expendable := node.Gateway || (isEmpty(node) && !dataMayDependOnID)
		if responds && expendable && !node.confirmed() {
			nodes[i].Recorded = ""
		}
	}
	return nodes
}

// changedIDRemedy returns what to do about a node that reports another ID.
func (n Node) changedIDRemedy() string {
	if n.Ephemeral {
		return "the EmptyDir was lost with the previous Pod, so replace the node as a lost node"
	}
	return "restore the original volume"
}

// namesByID maps each node ID to the nodes that record or report it.
func (in Input) namesByID() map[adminapi.NodeID][]string {
	found := map[adminapi.NodeID][]string{}
	claim := func(id adminapi.NodeID, name string) {
		if id != "" && !slices.Contains(found[id], name) {
			found[id] = append(found[id], name)
		}
	}

	for _, node := range in.Nodes {
		claim(node.Recorded, node.Name)
		if report, known := node.Report.Get(); known {
			claim(report.ID, node.Name)
		}
	}
	return found
}

// conflict returns why the node must not be assigned a role, or "".
func (in Input) conflict(
	node Node, report Report, known bool, namesByID map[adminapi.NodeID][]string, ours func() referenceLayout,
) string {
	id := node.Recorded
	if known {
		id = report.ID
	}

	switch {
	case known && node.Recorded != "" && report.ID != node.Recorded:
		return fmt.Sprintf("its metadata volume has changed: it reports node ID %.16s, but status.nodeId is %.16s; %s",
			report.ID, node.Recorded, node.changedIDRemedy())
	case known && node.Pinned != "" && report.ID != node.Pinned:
		return node.pinMismatch(report.ID)
	case len(namesByID[id]) > 1:
		return fmt.Sprintf("node ID %.16s is shared by %s: their metadata volumes are the same or cloned, so "+
			"Garage treats them as one node", id, msgfmt.Names(namesByID[id]))
	}

	if why := in.joinConflict(node, report, ours); why != "" {
		return why
	}
	if why := node.whyRoleUnproved(report, ours); why != "" {
		return why
	}
	if adminapi.HasRole(report.Roles, id) {
		return in.whyForeign(node, id, report.Roles)
	}
	return in.whyForeign(node, id, ours().roles)
}

func (n Node) pinMismatch(id adminapi.NodeID) string {
	if n.InPool {
		return fmt.Sprintf("it reports node ID %.16s, but its Kubernetes Node last ran %.16s; restore the original "+
			"metadata directory", id, n.Pinned)
	}
	return fmt.Sprintf("it reports node ID %.16s, but spec.nodeId is %.16s", id, n.Pinned)
}

// whyRoleUnproved returns why the committed layout does not confirm a recreated pool member, or "". A layout of this
// cluster that lacks the role confirms it too, because an interrupted drain leaves that state and restores the role.
func (n Node) whyRoleUnproved(report Report, ours func() referenceLayout) string {
	if n.Recorded != "" || len(n.PinnedTags) == 0 {
		return ""
	}

	roles := report.Roles
	want := n.PinnedTags[:1] // without the node's own role, any role with the cluster's tag confirms it
	if len(roles) == 0 {
		roles = ours().roles
	}
	if at := slices.IndexFunc(roles, func(role adminapi.NodeRole) bool { return role.ID == report.ID }); at >= 0 {
		roles = roles[at : at+1]
		want = n.PinnedTags
	}

	confirms := func(role adminapi.NodeRole) bool {
		return role.Stores() && lists.All(want, func(tag string) bool { return slices.Contains(role.Tags, tag) })
	}
	if slices.ContainsFunc(roles, confirms) {
		return ""
	}

	return fmt.Sprintf("no layout shows a storage role for node %.16s with the tags of its pool and Kubernetes Node; "+
		"start the other members or restore its metadata directory, or accept these disks by removing the annotation "+
		"%s from the GarageNode", report.ID, v1beta2.AnnotationRecoveryNodeID)
}

// referenceLayout distinguishes this cluster from others. Garage has no cluster ID, and a process adopts any newer
// layout from a peer.
type referenceLayout struct {
	// roles are those reported by recorded nodes or, if none has a layout, those of the layout that contains the most
	// nodes.
	roles []adminapi.NodeRole
	// known is true if roles came from recorded nodes. unreachable is true if recorded nodes exist but none responds.
	known, unreachable bool
}

// joinConflict returns why an unrecorded node that already has a layout must not connect to the cluster, or "".
func (in Input) joinConflict(node Node, report Report, reference func() referenceLayout) string {
	if node.Recorded != "" || len(report.Roles) == 0 {
		return ""
	}

	ours := reference()
	if ours.unreachable {
		return "its volume already contains a layout, and no known node is reachable to confirm that it " +
			"belongs to this cluster"
	}

	// If no record shows which layout is ours, the node's layout must contain at least half of the managed nodes.
	noRecords := !ours.known && len(node.Former) == 0
	inMinority := noRecords && lessThanHalf(in.countWithRole(report.Roles), in.countManaged())
	if unrelated(report, ours.roles) || inMinority {
		return fmt.Sprintf("its volume belongs to another Garage cluster: its layout contains unknown nodes such "+
			"as %.16s; use an empty volume or one from this cluster", report.Roles[0].ID)
	}
	return ""
}

func lessThanHalf(part, total int) bool { return 2*part < total }

// unrelated reports whether the cluster's layout contains neither the node nor any node from the node's own layout.
func unrelated(report Report, reference []adminapi.NodeRole) bool {
	known := func(role adminapi.NodeRole) bool { return adminapi.HasRole(reference, role.ID) }
	return !adminapi.HasRole(reference, report.ID) && !slices.ContainsFunc(report.Roles, known)
}

func (in Input) findReferenceLayout() referenceLayout {
	var own, best []adminapi.NodeRole
	most := -1
	for _, node := range in.Nodes {
		report, _ := node.Report.Get()
		switch {
		case len(report.Roles) == 0: // the node reports no layout
		case node.confirmed():
			own = append(own, report.Roles...)
		default:
			if ours := in.countWithRole(report.Roles); ours > most {
				best = report.Roles
				most = ours
			}
		}
	}

	if len(own) > 0 {
		return referenceLayout{roles: own, known: true}
	}
	return referenceLayout{roles: best, unreachable: in.recordedUnreachable()}
}

// recordedUnreachable reports whether managed nodes have recorded IDs but none of them confirms its ID.
func (in Input) recordedUnreachable() bool {
	recorded := func(node Node) bool { return node.Recorded != "" && !node.External }
	return slices.ContainsFunc(in.Nodes, recorded) && !slices.ContainsFunc(in.Nodes, Node.confirmed)
}

// confirmed reports whether the node's process reports the recorded ID.
func (n Node) confirmed() bool {
	report, _ := n.Report.Get()
	return n.Recorded != "" && report.ID == n.Recorded
}

func (in Input) countManaged() int {
	return lists.Count(in.Nodes, func(node Node) bool { return !node.External })
}

// countWithRole counts the responding nodes that have one of the given roles.
func (in Input) countWithRole(roles []adminapi.NodeRole) (count int) {
	for _, node := range in.Nodes {
		if report, known := node.Report.Get(); known && adminapi.HasRole(roles, report.ID) {
			count++
		}
	}
	return count
}

// whyForeign returns a reason if every reported role for id belongs to another GarageCluster.
func (in Input) whyForeign(node Node, id adminapi.NodeID, roles []adminapi.NodeRole) (why string) {
	for _, role := range roles {
		if role.ID != id {
			continue
		}
		why = in.ownerConflict(role, node, roles)
		if why == "" {
			return ""
		}
	}
	return why
}

// ownerConflict returns a reason if another GarageCluster assigned the role and may still own it.
func (in Input) ownerConflict(role adminapi.NodeRole, node Node, roles []adminapi.NodeRole) string {
	for _, tag := range role.Tags {
		if !strings.HasPrefix(tag, in.ClusterTagPrefix) || tag == in.ClusterTag || slices.Contains(node.Former, tag) {
			continue
		}
		from := fmt.Sprintf("node %.16s has a role assigned by another GarageCluster (%s)", role.ID, tag)
		if !in.ownerDeleted(role, tag) {
			return from + ": use an empty volume or one from this cluster"
		}
		if here, had := in.countInherited(tag, roles); lessThanHalf(here, had) {
			return fmt.Sprintf("%s, which was deleted; %d of its %d nodes run here, and at least half are required "+
				"to adopt its layout", from, here, had)
		}
	}
	return ""
}

// ownerDeleted reports whether the GarageCluster with the given tag was in this namespace and is known to be deleted.
func (in Input) ownerDeleted(role adminapi.NodeRole, tag string) bool {
	if !slices.ContainsFunc(role.Tags, func(tag string) bool { return strings.HasSuffix(tag, in.Namespace) }) {
		return false
	}
	exists, known := in.Exists(tag).Get()
	return known && !exists
}

// countInherited counts the nodes with the given tag that run in this cluster, and their total. This GarageCluster may
// be a replacement on volumes that do not record their previous owner.
func (in Input) countInherited(tag string, roles []adminapi.NodeRole) (here, all int) {
	had := map[adminapi.NodeID]bool{}
	for _, role := range roles {
		if slices.Contains(role.Tags, tag) {
			had[role.ID] = true
		}
	}

	for _, node := range in.Nodes {
		if report, _ := node.Report.Get(); had[report.ID] {
			here++
		}
	}
	return here, len(had)
}

// Actor records node IDs in GarageNode status.
type Actor struct {
	// Client writes status. Live reads from the API server, bypassing the cache.
	Client client.Client
	Live   client.Reader
	// Ask returns an Admin API client for a Pod.
	Ask observe.ConnectFunc
}

var errPodChanged = fmt.Errorf("the Pod %w", step.ErrSnapshotOutdated)

// Act confirms the node ID with the Pod and records it. node must be the object that Decide saw; it is updated in place
// on success.
func (a *Actor) Act(ctx context.Context, node observe.Node, record Record) error {
	if err := a.confirm(ctx, node, record); err != nil {
		return fmt.Errorf("confirming the node ID of %s: %w", record.Node, err)
	}

	written := node.GarageNode.DeepCopy()
	if node.Gateway() && written.Status.NodeID != string(record.ID) {
		// The new ID has no access keys until its own role has synced.
		written.Status.RoleVersion = observe.NoRoleVersion
	}

	written.Status.NodeID = string(record.ID)
	written.Status.ObservedPodUID = record.Pod
	if err := a.Client.Status().Update(ctx, written); err != nil {
		return fmt.Errorf("recording the node ID of %s: %w", record.Node, err)
	}

	written.DeepCopyInto(node.GarageNode)
	return nil
}

// confirm queries the Pod between two reads of it, because its IP address may have been reassigned to another Pod.
func (a *Actor) confirm(ctx context.Context, node observe.Node, record Record) error {
	before, err := a.pod(ctx, node, record)
	if err != nil {
		return err
	}

	api, err := a.Ask(ctx, observe.Node{GarageNode: node.GarageNode, Pod: before})
	if err != nil {
		return err
	}

	report, err := api.GetNodeInfo(ctx)
	if err != nil {
		return err
	}

	after, err := a.pod(ctx, node, record)
	if err != nil {
		return err
	}

	sameProcess := before.Status.PodIP == after.Status.PodIP && restarts(before) == restarts(after)
	if report.Node != record.ID || !sameProcess {
		return errPodChanged
	}
	return nil
}

// pod reads the node's Pod from the API server. It fails if the Pod was replaced, is terminating or has no address.
func (a *Actor) pod(ctx context.Context, node observe.Node, record Record) (*corev1.Pod, error) {
	var pod corev1.Pod
	key := client.ObjectKey{Namespace: node.GarageNode.Namespace, Name: node.Pod.Name}
	if err := a.Live.Get(ctx, key, &pod); err != nil {
		return nil, err
	}
	if pod.UID != record.Pod || pod.DeletionTimestamp != nil || pod.Status.PodIP == "" {
		return nil, errPodChanged
	}
	return &pod, nil
}

func restarts(pod *corev1.Pod) int32 { return observe.Node{Pod: pod}.Restarts() }
