package lostnode

import (
	"cmp"
	"slices"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
)

// OnlyOn returns the data that may exist only on the node. It is empty if WhyLossPossible is.
func OnlyOn(snap observe.Snapshot, node observe.Node) loss.Loss {
	if WhyLossPossible(snap, node) == "" {
		return nil
	}
	return observe.ReplicasOf(node.Name())
}

// WhyLossPossible explains why giving up the node could lose data, or returns "". It reads only Kubernetes objects, so
// that the plugin reaches the same result as the operator.
//
// Garage acknowledges a write once two nodes have it, so another node has everything unless that has lost data too. The
// Admin API does not report which nodes share a partition, so every other storage node must be beyond doubt.
func WhyLossPossible(snap observe.Snapshot, node observe.Node) string {
	return cmp.Or(whyUnsafe(snap, node), whyBehind(snap, node))
}

// whyBehind names a survivor that may have missed metadata, or returns "". A catch-up needs every member that is not
// declared lost, so waiting does not end this doubt.
func whyBehind(snap observe.Snapshot, node observe.Node) string {
	for _, other := range lists.Filter(snap.WithoutGateways().Nodes, snap.StoresData) {
		if other.Name() != node.Name() && !other.CaughtUp() {
			return other.Name() + " has not caught up after a restart or a disconnection, and cannot until " +
				node.Name() + " returns or is replaced"
		}
	}
	return ""
}

// whyUnsafe returns the part of WhyLossPossible that whyBehind does not cover.
func whyUnsafe(snap observe.Snapshot, node observe.Node) string {
	if why := whyNotReplicated(snap.Cluster, observe.RecordedID(node.GarageNode)); why != "" {
		return why
	}

	holders := lists.Filter(snap.WithoutGateways().Nodes, snap.StoresData)
	for _, other := range holders {
		if why := whyInDoubt(snap.Cluster, other); why != "" && other.Name() != node.Name() {
			return other.Name() + " " + why
		}
	}

	if completesAbsentMajority(snap, node) {
		return "it and the gateways that are down are a majority for buckets and keys"
	}

	health := ptr.Deref(snap.Cluster.Status.Health, v1beta2.ClusterHealth{})
	if !ptr.Equal(health.StorageNodes, new(int32(len(holders)))) {
		return "the storage nodes in the layout are not exactly those that have a GarageNode"
	}
	return ""
}

// completesAbsentMajority reports whether a change to a bucket or key may exist only on the node and on others that are
// down. Such a change needs a majority of all nodes, including gateways.
func completesAbsentMajority(snap observe.Snapshot, node observe.Node) bool {
	withRoles := lists.Filter(snap.Nodes, snap.StoresData)
	isAbsent := func(other observe.Node) bool { return other.Name() == node.Name() || !other.Ready() }
	return lists.Count(withRoles, isAbsent) > len(withRoles)/2
}

// whyNotReplicated explains why a write may never have had, or no longer have, a replica beside the given node's.
func whyNotReplicated(cluster *v1beta2.GarageCluster, id adminapi.NodeID) string {
	otherLoss, hasOtherLoss := lists.Lookup(cluster.Status.LostNodes, func(lost v1beta2.LostNode) bool {
		return lost.NodeID != string(id) && lost.Step != v1beta2.RecoveryCompleted
	})
	history := ptr.Deref(cluster.Status.LayoutHistory, v1beta2.LayoutHistory{})
	isSyncing := slices.ContainsFunc(history.Versions, func(version v1beta2.LayoutVersion) bool {
		return version.Status == string(adminapi.Draining)
	})

	switch {
	case render.Factor(cluster) == 1:
		return "the replication factor is 1"
	case render.AllowsSingleReplicaWrites(cluster):
		return "the consistency mode is dangerous, or was when the nodes last started"
	case cluster.Status.FactorMigration.Running():
		return "the replication factor is changing"
	case hasOtherLoss:
		return "the replicas of lost node " + otherLoss.GarageNodeName + " are not restored yet"
	case isSyncing:
		return "a layout change is still syncing"
	}
	return ""
}

// whyInDoubt returns a phrase that follows the name of a node which may have lost data, or "".
// Blocks that it has yet to fetch are no doubt: it has acknowledged none of them.
func whyInDoubt(cluster *v1beta2.GarageCluster, node observe.Node) string {
	status := node.GarageNode.Status
	isDamaged := slices.ContainsFunc(cluster.Status.Verification.Members, func(m common.MemberVerification) bool {
		return m.Name == node.Name() && m.Result == common.Damaged
	})

	switch {
	case node.External():
		return "is external, so its data cannot be checked"
	case !node.Ready():
		return "is down"
	case node.Recovering():
		return "is recovering from a loss"
	case status.Replication.BlockErrors > 0 || status.Scrub.ReadError != "" || isDamaged:
		return "has blocks that it cannot fetch or read"
	case status.Replication.Database == v1beta1.DatabaseIncomplete || status.Replication.UnknownBlock != "":
		return "appears to have lost metadata"
	case !node.CaughtUp():
		return "" // whyBehind reports it. The checks below pass only after a catch-up
	case !status.Replication.DatabaseTrusted():
		return "may have an empty or rolled-back database"
	case ptr.Deref(status.Replication.NeedsBlockRepair, false):
		return "may have lost blocks"
	}
	return ""
}
