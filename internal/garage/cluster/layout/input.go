package layout

import (
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// MaxStorageRoles is Garage's limit on the number of storage nodes in a layout.
const MaxStorageRoles = 256

// FirstVersion is the version of a cluster's initial layout. Version 0 means that it has none.
const FirstVersion = 1

// Input is the observed state that Decide works from.
type Input struct {
	Advisor
	// OpenEnded reports whether storage nodes can appear without an edit of the spec, as in a pool or a manual layout.
	OpenEnded bool
	// Nodes are the GarageCluster's nodes, sorted by name.
	Nodes []Node
	// Redundancy is the desired zone redundancy.
	Redundancy adminapi.ZoneRedundancy
	// Factor is the replication factor.
	Factor int
	// MinHealthy is the number of connected nodes that the new layout must have.
	MinHealthy int
	// Expanding reports whether volumes are still being expanded. Capacity increases wait, so that data moves only
	// once.
	Expanding bool
	// Mixed explains why the nodes are not known to run the same Garage minor version. It is empty if they do.
	Mixed string
	// Restarting names the node whose Pod a rollout is replacing, if any.
	Restarting string
	// PendingResync explains why a layout change must wait for blocks to move between nodes, if it must.
	PendingResync wait.Wait
	// Draining names the node being drained, if any. Only the drain may change the layout until it ends.
	Draining string
	// Fenced are the lost nodes that have been stopped, by ID. They are not in Nodes, and no change waits for them.
	Fenced map[adminapi.NodeID]Fenced
	// OwnerTags mark the roles of this GarageCluster and of its predecessors on the same volumes.
	OwnerTags []string
	// NameTag marks the roles of an earlier edge GarageCluster with the same name. It is set only with
	// connectTo.clusterRef, because edge gateways in different Kubernetes clusters often share a name.
	NameTag string
	// RemoveTombstones allows the removal of this GarageCluster's gateway roles that are down and have no GarageNode.
	RemoveTombstones bool
	// Teardown requests the removal of all gateway roles of this GarageCluster.
	Teardown bool
	// SiteProblem explains why another part of the cluster cannot confirm the layout, if one cannot.
	SiteProblem string
	// Zone and RemoteZones identify this site and the other sites of a federation.
	Zone        string
	RemoteZones []string
	// ReadOnly forbids new layout versions.
	ReadOnly bool
	// Retiring reports whether the site is leaving its federation.
	Retiring bool
	// Request is the user's pending layout request, or nil.
	Request *Request
	// Journal is the layout change recorded in status, or nil.
	Journal *Journal
}

// Node is the desired and observed layout state of one GarageNode.
type Node struct {
	// Name is the name of the GarageNode.
	Name string
	// ID is the recorded Garage node ID, or empty if none is recorded yet.
	ID adminapi.NodeID
	// Role is the desired role.
	Role adminapi.Role
	// Since is the layout version that gave, or was about to give, the node its role, or observe.NoRoleVersion.
	// A role that is missing from that version or a later one is restored by package drain.
	Since uint64
	// Leaving reports whether the user has requested the node's removal or deleted it. It is not assigned a role.
	Leaving bool
	// Deferred reports whether the node is new, and gets its first role in the layout of a new replication factor.
	Deferred bool
	// Blocked explains why the node must not be assigned a role now, such as an identity conflict. It is empty
	// otherwise.
	Blocked string
	// Undersized explains why the node's volumes are not yet large enough for its role, if they are not. The node then
	// gets no new role and no capacity increase.
	Undersized string
	// Provided is the capacity of an undersized node's disks, if it has several and they cannot expand.
	Provided uint64
	// MayReturn explains why the node could come back if it is down. It is empty if it cannot.
	MayReturn string
	// Gateway reports whether the node stores no objects, and Serves whether its Pod is in an S3 Service.
	Gateway, Serves bool
	// Unmanaged reports whether the operator does not run the node. Unlike External, it holds for a management handle.
	Unmanaged bool
	// Stopping reports whether the node's Pod is terminating or has lost its workload.
	Stopping bool
	// Predecessor reports whether the node still runs in the Pod of an installation that was taken over.
	Predecessor bool
	// Remote reports whether this is the node behind another site's Admin API. Only its ID and View are used.
	Remote bool
	// External reports whether the node is reachable only over RPC, and so has no View.
	External bool
	// View is the node's view of the cluster. It is unknown if the node is unreachable or replied with another ID.
	View fact.Fact[View]
}

// View is the layout and cluster status that one member reports.
type View struct {
	Layout  adminapi.Layout
	History adminapi.LayoutHistory
	Status  adminapi.ClusterStatus
}

// Journal records what cannot be observed: which staged change the operator made, and whether Garage rejected it.
type Journal struct {
	// Version is the layout version that the change creates.
	Version uint64
	// Hash identifies the change.
	Hash string
	// Refused is Garage's reason for rejecting the change, if it did.
	Refused string
}
