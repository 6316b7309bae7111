package status

import (
	"cmp"
	"math"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	kitstatus "github.com/holdfast-dev/holdfast/internal/kit/status"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Node returns the status of one GarageNode. It leaves the recorded identity unchanged.
func (r Report) Node(node observe.Node, now time.Time) v1beta1.GarageNodeStatus {
	next := *node.GarageNode.Status.DeepCopy()
	next.ObservedGeneration = node.GarageNode.Generation

	id := r.recordedID(node.Name())
	view, seen := r.view()
	if seen && id != "" {
		next.Connected = new(r.connected(node.Name(), id))
		next.LayoutVersion = new(toInt64(view.Layout.Version))
		r.fillRole(&next, view.Layout, id, r.Identity.Conflicts[node.Name()] != "")
		r.fillPeerView(&next, view.Status, id)
	}
	if process, known := r.knownProcesses()[node.Name()]; known {
		next.Version = msgfmt.Truncate(process.Info.GarageVersion, maxVersionLength)
		data, metadata := process.Disks()
		next.DataPartition = space(next.DataPartition, data)
		next.MetadataPartition = space(next.MetadataPartition, metadata)
	}

	// The version of a Pod that the rollout has just replaced does not count, because it may still be rolled back.
	if r.Cluster.Status.StorageRollout.GarageNodeName != node.Name() {
		if ran, known := render.NewestVersion(node.GarageNode.Status, next).Get(); known {
			next.NewestVersion = ran.String()
		}
	}

	if r.Replication != nil {
		next.Replication = r.Replication.Nodes[node.Name()]
		next.Scrub = r.Replication.Scrubs[node.Name()]
	}
	r.fillDeletionState(&next, node, id)
	next.Joining = joining(node.GarageNode.Status, next)

	ready := r.nodeReady(node, next)
	next.Phase = v1beta2.PhasePending
	switch {
	case node.GarageNode.DeletionTimestamp != nil:
		next.Phase = v1beta2.PhaseDeleting
	case ready.Status == metav1.ConditionTrue:
		next.Phase = v1beta2.PhaseReady
	case ready.Reason == v1beta1.ReasonReconcileFailed:
		next.Phase = v1beta2.PhaseFailed
	}

	cycling := r.fillCycle(&next, node)
	conditions := slices.Concat([]metav1.Condition{ready}, r.preparedCondition(node, next), cycling, r.suspensionOf(node),
		r.outOfService(node))
	next.Conditions = kitstatus.Set(node.GarageNode.Status.Conditions, node.GarageNode.Generation, now, conditions...)
	return next
}

// joining returns status.joining. It outlasts NeverInLayout, which ends before the first role is applied.
func joining(before, next v1beta1.GarageNodeStatus) *bool {
	isNew := observe.NeverInLayout(before) || ptr.Deref(before.Joining, false)
	if !isNew || ptr.Deref(next.InLayout, false) {
		return nil
	}
	return new(true)
}

// fillDeletionState sets the fields that later decide whether the node may be deleted.
func (r Report) fillDeletionState(next *v1beta1.GarageNodeStatus, node observe.Node, id adminapi.NodeID) {
	since := observe.RoleVersion(r.Cluster, node)
	hasRole := ptr.Deref(next.InLayout, false)
	if r.assignsRole(id) || hasRole || since > observe.NoRoleVersion {
		next.EverInLayout = new(true)
	}
	lackedRole := !ptr.Deref(node.GarageNode.Status.InLayout, true)
	if hasRole && lackedRole {
		since = observe.NoRoleVersion // the role was restored, so the node receives data as of this version
	}
	next.RoleVersion = r.roleVersion(since, hasRole, id)

	owner := metav1.GetControllerOf(node.GarageNode)
	hasFormerOwner := owner != nil && owner.Kind == v1beta2.KindGarageCluster && owner.UID != r.Cluster.UID
	if !hasFormerOwner && (node.Workload != nil || node.External()) {
		next.TeardownSince = nil // a new GarageCluster with the same name has adopted the node
	}

	next.ManagedPVCs = managedPVCs(node)
	next.PendingDataPaths = pendingPaths(node)
	next.DrainProof = r.proof(node, id)
}

func (r Report) noRoleMessage(node observe.Node, next v1beta1.GarageNodeStatus) string {
	view, seen := r.view()
	switch {
	case r.Drain.IsDraining(node.Name()):
		return "The node is draining and no longer has a layout role."
	case seen && next.RoleVersion > observe.NoRoleVersion && next.RoleVersion <= toInt64(view.Layout.Version):
		return "The node no longer has a layout role."
	}
	return "The node has no layout role yet."
}

// roleVersion returns the new status.roleVersion. The version that will assign a node's first role is recorded before
// it is applied, and cleared if that version is used for a different change.
func (r Report) roleVersion(previous int64, inLayout bool, id adminapi.NodeID) int64 {
	view, seen := r.view()
	since := cmp.Or(previous, math.MaxInt64) // without a recorded version, any version is earlier
	switch {
	case seen && inLayout:
		return min(toInt64(view.Layout.Version), since)
	case r.Layout == nil || r.Layout.Action == nil || r.Layout.Action.Kind != layout.Apply:
		return previous
	}

	next := toInt64(r.Layout.Action.Version)
	switch {
	case r.assignsRole(id):
		return min(next, since)
	case since == next:
		return observe.NoRoleVersion
	}
	return previous
}

// assignsRole reports whether the planned layout change assigns the node a role.
func (r Report) assignsRole(id adminapi.NodeID) bool {
	if r.Layout == nil || r.Layout.Action == nil {
		return false
	}
	return slices.ContainsFunc(r.Layout.Action.Change.Roles, func(change adminapi.RoleChange) bool {
		_, assigned := change.Role()
		return assigned && change.Node() == id
	})
}

// pendingPaths returns status.pendingDataPaths. It omits a disk whose PVC the operator has created and that is bound,
// because its size is then fixed.
func pendingPaths(node observe.Node) (paths []string) {
	for _, disk := range node.PendingDisks() {
		if pvc := node.PVC(disk.Name); disk.Existing || pvc == nil || pvc.Status.Phase != corev1.ClaimBound {
			paths = append(paths, disk.Mount)
		}
	}
	return paths
}

// managedPVCs returns the node's own PVCs that carry the operator's finalizer.
func managedPVCs(node observe.Node) []v1beta1.ManagedPVC {
	var out []v1beta1.ManagedPVC
	for _, claim := range node.ManagedPVCs() {
		if slices.Contains(claim.Finalizers, v1beta2.FinalizerClaim) {
			out = append(out, v1beta1.ManagedPVC{Name: claim.Name, UID: claim.UID})
		}
	}
	return out
}

// preparedCondition builds the DrainPrepared condition, which shows a drain's progress or why a deletion is blocked. It
// keeps the previous condition if this reconcile evaluated neither.
func (r Report) preparedCondition(node observe.Node, next v1beta1.GarageNodeStatus) []metav1.Condition {
	if lost := r.lossOf(node); lost != nil {
		return lost
	}

	// A blocked deletion takes precedence over a completed drain.
	blocked := node.GarageNode.DeletionTimestamp != nil && r.Deletion.Blocked[node.Name()].Blocks()
	if drained := r.drainOf(node, next); drained != nil && (!blocked || drained[0].Status != metav1.ConditionTrue) {
		return drained
	}

	reported := meta.FindStatusCondition(node.GarageNode.Status.Conditions, v1beta1.ConditionDrainPrepared)
	if !r.deletionEvaluated() && reported != nil {
		return []metav1.Condition{*reported}
	}

	why := wait.Describe(r.Deletion.Blocked[node.Name()])
	if why == "" {
		return nil
	}
	return []metav1.Condition{
		condition(v1beta1.ConditionDrainPrepared, metav1.ConditionFalse, v1beta1.ReasonPreparationBlocked, why),
	}
}

var (
	// gateDrainRequest waits for the user to correct or remove a drain annotation that has no effect.
	gateDrainRequest = wait.Gate{Name: "DrainRequestValid"}
	// gateSourceID waits for a node with the drain annotation to report its node ID.
	gateSourceID = wait.Gate{Name: "DrainSourceIdentified", Patience: wait.Startup}
)

// checkDrainAnnotation is closed if the node's drain annotation cannot start a drain.
func checkDrainAnnotation(node observe.Node, next v1beta1.GarageNodeStatus) wait.Wait {
	request := consent.Consent{On: node.GarageNode, Key: v1beta2.AnnotationDrain, Token: consent.True}
	annotation := consent.Value(request.On, request.Key)
	switch {
	case annotation == "":
		return wait.Wait{}
	case node.GarageNode.DeletionTimestamp != nil:
		return wait.Wait{} // the reason that blocks the deletion is more useful
	case node.Gateway():
		return gateDrainRequest.Closed("A gateway stores no objects and can be deleted without a drain").With(
			request.Withdraw("Remove the annotation"))
	case !node.DrainRequested():
		return gateDrainRequest.Closed("The node is not being drained").With(
			request.Withdraw("Remove the annotation"), request.Remedy("Set it to true to drain the node"))
	case next.NodeID == "" && !node.External() && !observe.NeverInLayout(next):
		return gateSourceID.Closed("The node cannot be drained until its Pod runs and reports a node ID").With(
			node.Inspect(), node.Abandon().Remedy(
				"If its disk is permanently lost, accept the loss of any data that only it holds, then delete it"))
	}
	return wait.Wait{}
}

// fillRole copies the node's role from the layout. While its identity is in doubt the recorded role is kept: the role
// may now belong to another node, and the recorded tags are how ownership is recognized.
func (r Report) fillRole(next *v1beta1.GarageNodeStatus, at adminapi.Layout, id adminapi.NodeID, blocked bool) {
	i := slices.IndexFunc(at.Roles, func(role adminapi.NodeRole) bool { return role.ID == id })
	next.InLayout = new(i >= 0)
	if blocked {
		return
	}

	next.Zone = ""
	next.Tags = nil
	next.Partitions = nil
	if i < 0 {
		return
	}
	role := at.Roles[i]
	next.Zone = msgfmt.Truncate(role.Zone, maxNameLength)
	next.Tags = slices.Clone(role.Tags[:min(len(role.Tags), maxTags)])
	if partitions, known := role.StoredPartitions.Get(); known {
		next.Partitions = countOf(partitions)
	}
}

// fillPeerView copies the address, hostname and version that a member reports for the node.
func (r Report) fillPeerView(next *v1beta1.GarageNodeStatus, seen adminapi.ClusterStatus, id adminapi.NodeID) {
	node := ptr.Deref(seen.Find(id), adminapi.NodeStatus{})
	if address, known := node.Addr.Get(); known {
		next.Address = msgfmt.Truncate(address, maxAddressLength)
	}
	if name, known := node.Hostname.Get(); known {
		next.Hostname = msgfmt.Truncate(name, maxNameLength)
	}
	if version, known := node.GarageVersion.Get(); known {
		next.Version = msgfmt.Truncate(version, maxVersionLength)
	}
}

// connected reports whether every other responding member is connected to the node. With no such member, it reports
// whether the node itself responds.
func (r Report) connected(name string, id adminapi.NodeID) bool {
	_, answers := r.knownProcesses()[name]
	others := 0
	for other, process := range r.members() {
		if other == name || other == r.Cluster.Status.StorageRollout.GarageNodeName { // a new Pod has no peers at first
			continue
		}
		others++
		if !process.Status.IsUp(id) {
			return false
		}
	}
	return others > 0 || answers
}

func (r Report) nodeReady(node observe.Node, next v1beta1.GarageNodeStatus) metav1.Condition {
	notReady := func(reason, message string) metav1.Condition {
		return condition(v1beta1.ConditionReady, metav1.ConditionFalse, reason, message)
	}

	blocked := cmp.Or(r.Identity.Conflicts[node.Name()], r.PodExtras.problemOf(node.Name()))
	why := cmp.Or(r.PodProblems[node.Name()], r.Processes.Of(node.Name()).Why())
	switch {
	case blocked != "":
		return notReady(v1beta1.ReasonReconcileFailed, blocked)
	case r.recordedID(node.Name()) == "":
		return notReady(v1beta1.ReasonNodeDisconnected, "The node has not reported its node ID: "+why)
	case r.checkDiskSpace(node).Blocks():
		return notReady(v1beta1.ReasonDiskFull, wait.Describe(r.checkDiskSpace(node)))
	case !ptr.Deref(next.Connected, false):
		return notReady(v1beta1.ReasonNodeDisconnected, disconnectedMessage(node, why))
	case next.InLayout == nil || !*next.InLayout:
		return notReady(v1beta1.ReasonNotInLayout, r.noRoleMessage(node, next))
	case !node.External() && !r.Identity.Current[node.Name()]:
		return notReady(v1beta1.ReasonNodeDisconnected, "The current Pod has not reported its node ID: "+why)
	}
	return condition(v1beta1.ConditionReady, metav1.ConditionTrue, v1beta1.ReasonNodeReady,
		"The node is connected and has its layout role.")
}

func disconnectedMessage(node observe.Node, why string) string {
	if node.External() || why == "" {
		return "At least one peer is not connected to this node."
	}
	return "The node is not responding or is disconnected from its peers: " + why
}

// space returns a file system's usage. It keeps the previous value until usage is half a point outside the reported
// percent, so that usage near a boundary does not cause repeated status writes.
func space(previous *v1beta1.Partition, reported fact.Fact[adminapi.Space]) *v1beta1.Partition {
	now, known := reported.Get()
	if !known || now.Total == 0 || now.Available > now.Total {
		return previous
	}

	total := resource.NewQuantity(toInt64(now.Total), resource.BinarySI)
	used := float64(now.Total-now.Available) / float64(now.Total) * 100
	if previous != nil && previous.UsedPercent != nil && previous.Total != nil && previous.Total.Cmp(*total) == 0 {
		const margin = 0.5
		percent := float64(*previous.UsedPercent) // rounded down, so it stands for any usage below percent+1
		if percent-margin <= used && used < percent+1+margin {
			return previous
		}
	}
	return &v1beta1.Partition{
		Total:       total,
		Available:   resource.NewQuantity(toInt64(now.Available), resource.BinarySI),
		UsedPercent: new(int32(used)),
	}
}

func condition(kind string, value metav1.ConditionStatus, reason, message string) metav1.Condition {
	return metav1.Condition{Type: kind, Status: value, Reason: reason, Message: message}
}
