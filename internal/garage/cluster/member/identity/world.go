package identity

import (
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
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
