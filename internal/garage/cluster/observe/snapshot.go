package observe

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// A Snapshot is the desired and observed state of one cluster. Steps receive it by value. They do not modify it,
// except that a successful write to an object updates that object, so that the next write has its resourceVersion.
type Snapshot struct {
	// Cluster is the GarageCluster as last read or written. Its status contains the persisted journals.
	Cluster *v1beta2.GarageCluster
	// Plan is the validated spec.
	Plan *render.Plan
	// Rendered contains the desired configuration and Pod template of each managed node, by GarageNode name.
	Rendered map[string]render.Node
	// Nodes are the GarageNodes and their Kubernetes objects.
	Nodes Nodes
	// Slots maps an ordinal to the node that occupies it, whose name is not the default one after a cycle.
	Slots map[int]string
	// Processes contains the Admin API responses. It is nil until the nodes have been queried.
	Processes Processes
	// OutdatedRPCTimeout is the longest RPC timeout of the Pods that do not run the rendered configuration, or 0.
	OutdatedRPCTimeout time.Duration
	// Sites are the parts of the Garage cluster that are managed elsewhere.
	Sites []Site
	// Pools summarizes the node-local pools.
	Pools Pools
	// Zones contains the zones of the nodes that set zoneFrom, by GarageNode name.
	Zones map[string]string
	// Addresses contains the host:port of the nodes with their own publicEndpoint Service, by GarageNode name.
	Addresses map[string]string
	// Converted names the stopped nodes whose database the user has converted to another engine.
	Converted []string
	// Unschedulable has the nodes that a requested metadata repair must not stop, because they could not start again.
	Unschedulable map[string]wait.Wait
}

// Pools is what the other steps know about node-local pools, beyond their GarageNodes.
type Pools struct {
	// Specs are the pools to render, including removed pools that still have members.
	Specs []v1beta2.NodeLocalPoolSpec
	// Expected names the GarageNodes that selected Kubernetes Nodes do not have yet.
	Expected []string
	// Activated names those of these Kubernetes Nodes whose Pod could start at any moment.
	Activated []string
}

// DrainingNode returns the name of the node in the persisted drain journal, or "" if no drain is in progress.
func (s Snapshot) DrainingNode() string { return s.Cluster.Status.StorageDrain.GarageNodeName }

// StoresData reports whether the statuses show that a storage node has a role, or a drain that is not complete.
func (s Snapshot) StoresData(node Node) bool {
	draining := node.Name() == s.DrainingNode() && s.Cluster.Status.StorageDrain.CompletedAt == nil
	return draining || ptr.Deref(node.GarageNode.Status.InLayout, false)
}

// WithoutGateways returns the snapshot with only the storage nodes.
func (s Snapshot) WithoutGateways() Snapshot {
	s.Nodes = slices.DeleteFunc(slices.Clone(s.Nodes), Node.Gateway)
	return s
}

// RolloutJournal returns a copy of the persisted rollout journal, or nil if no Pod is being replaced.
func (s Snapshot) RolloutJournal() *v1beta2.StorageRollout {
	if s.Cluster.Status.StorageRollout.GarageNodeUID == "" {
		return nil
	}
	return s.Cluster.Status.StorageRollout.DeepCopy()
}

// DesiredNodes returns the names of the GarageNodes that spec.storage.replicas requires, lowest ordinal first.
func (s Snapshot) DesiredNodes() []string {
	var names []string
	for ordinal := range int(render.Replicas(s.Cluster)) {
		names = append(names, cmp.Or(s.Slots[ordinal], render.NodeName(s.Cluster.Name, ordinal)))
	}
	return names
}

// DefersRoles reports whether new storage nodes wait for a requested change of the replication factor. They then get no
// data if the change is refused, and the data moves only once. A member that leaves or is lost may need them earlier.
func (s Snapshot) DefersRoles() bool {
	if render.Factor(s.Cluster) == render.DesiredFactor(s.Cluster) || s.RecoveringNode() != "" {
		return false
	}
	return !slices.ContainsFunc(s.Nodes, func(node Node) bool {
		return !node.Gateway() && HadRole(s.Cluster, node) && s.IsBeingRemoved(node)
	})
}

// IsBeingRemoved reports whether the node's deletion, drain or replacement has been requested.
func (s Snapshot) IsBeingRemoved(node Node) bool {
	return node.GarageNode.DeletionTimestamp != nil || node.DrainRequested() || node.CycleRequested() ||
		IsSurplus(s.Cluster, node.GarageNode)
}

// HasDesiredConfig reports whether the node's Pod, which must exist, runs the rendered configuration.
func (s Snapshot) HasDesiredConfig(node Node) bool {
	return node.Pod.Annotations[v1beta2.AnnotationConfigHash] == s.Rendered[node.Name()].ConfigHash
}

// Bootstrapping reports whether neither the status nor any responding node shows a layout.
func (s Snapshot) Bootstrapping() bool {
	for _, response := range s.Processes {
		if process, _ := response.Get(); process.Layout.Version > 0 {
			return false
		}
	}
	return !s.Cluster.Status.HasLayout()
}

// VersionMismatch describes a difference in Garage minor versions between the nodes, or an unknown version. It
// returns "" if all responding nodes agree.
func (s Snapshot) VersionMismatch() string {
	var firstNode, firstSeries string
	for _, node := range s.Nodes {
		process, known := s.Processes.Of(node.Name()).Get()
		if !known {
			continue // other gates block on an unresponsive node
		}

		series, known := process.Info.Series()
		if !known {
			return node.Name() + ": " + process.Info.Version.Why()
		}
		if firstNode == "" {
			firstNode = node.Name()
			firstSeries = series
		}
		if series != firstSeries {
			return fmt.Sprintf("%s runs Garage %s and %s runs %s", firstNode, firstSeries, node.Name(), series)
		}
	}
	return ""
}

// IsSurplus reports whether the operator created the node and now removes it: spec.storage.replicas no longer
// includes it, or its pool has retired it.
func IsSurplus(cluster *v1beta2.GarageCluster, node *v1beta1.GarageNode) bool {
	if node.InPool() {
		return render.IsPoolMember(cluster, node) && node.Annotations[v1beta2.AnnotationPoolRetiring] == "true"
	}
	ordinal, auto := render.Ordinal(node)
	managed := auto && metav1.IsControlledBy(node, cluster) && render.Policy(cluster) != v1beta2.LayoutPolicyManual
	return managed && ordinal >= int(render.Replicas(cluster))
}

// NeverInLayout reports whether the node has never been assigned a layout role.
func NeverInLayout(recorded v1beta1.GarageNodeStatus) bool {
	return recorded.EverInLayout == nil && !ptr.Deref(recorded.InLayout, false)
}

// HadRole reports whether the node's status or its disks show that it was ever assigned a layout role.
func HadRole(cluster *v1beta2.GarageCluster, node Node) bool {
	return !NeverInLayout(node.GarageNode.Status) || RoleVersion(cluster, node) > NoRoleVersion
}

// NoRoleVersion is the role version of a node that has never had a role.
const NoRoleVersion = 0

// UnknownRoleVersion stands for the layout version of a role that was assigned at an unknown time.
const UnknownRoleVersion = 1

// RoleVersion returns the layout version in which the node received its role, or NoRoleVersion.
//
// If the GarageCluster or GarageNode was recreated without a drain, only the cluster annotation on the PVCs shows
// that the node had a role. The result is then UnknownRoleVersion, which is enough to detect a lost role.
func RoleVersion(cluster *v1beta2.GarageCluster, node Node) int64 {
	if node.RecoveryID() != "" { // a pool member's equivalent of the cluster annotation on PVCs
		return cmp.Or(node.GarageNode.Status.RoleVersion, UnknownRoleVersion)
	}

	for _, pvc := range node.ManagedPVCs() {
		owner := pvc.Annotations[v1beta2.AnnotationClusterUID]
		predatesNode := pvc.CreationTimestamp.Before(&node.GarageNode.CreationTimestamp)
		if owner != "" && (owner != string(cluster.UID) || predatesNode) {
			return cmp.Or(node.GarageNode.Status.RoleVersion, UnknownRoleVersion)
		}
	}
	return node.GarageNode.Status.RoleVersion
}
