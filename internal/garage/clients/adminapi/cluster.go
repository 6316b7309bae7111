package adminapi

import (
	"context"
	"fmt"
	"slices"
	"sort"
	"strings"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// hexIDLength is the number of hexadecimal digits in a node ID or a block hash.
const hexIDLength = 64

// NodeID is the identity of a node: its public key as 64 lower-case hexadecimal digits.
type NodeID string

// indexOf returns the position of id among count entries, or -1. It is fast if they are sorted, as Garage sends them.
func indexOf(count int, at func(int) NodeID, id NodeID) int {
	sorted := sort.Search(count, func(i int) bool { return at(i) >= id })
	if sorted < count && at(sorted) == id {
		return sorted
	}

	for i := range count {
		if at(i) == id {
			return i
		}
	}
	return -1
}

// ParseNodeID returns text as a NodeID, or an error unless it is 64 lower-case hexadecimal digits.
func ParseNodeID(text string) (NodeID, error) {
	if len(text) != hexIDLength || strings.TrimLeft(text, "0123456789abcdef") != "" {
		return "", fmt.Errorf("invalid node ID %.80q: want 64 lower-case hexadecimal digits", text)
	}
	return NodeID(text), nil
}

// nodeID decodes a required node ID field.
func nodeID(o *object, field string) NodeID {
	id, err := ParseNodeID(required[string](o, field))
	if err != nil {
		o.errorf("%s: %v", field, err)
	}
	return id
}

// ClusterStatus is one member's view of the cluster.
type ClusterStatus struct {
	// LayoutVersion is the member's current layout version, or 0 before the first layout.
	LayoutVersion uint64
	// Nodes lists the member itself, its peers and every node with a role in an active layout version.
	Nodes []NodeStatus
}

// Find returns the member's view of a node, or nil if the member does not know it.
func (s ClusterStatus) Find(id NodeID) *NodeStatus {
	if i := indexOf(len(s.Nodes), func(i int) NodeID { return s.Nodes[i].ID }, id); i >= 0 {
		return &s.Nodes[i]
	}
	return nil
}

// IsUp reports whether the member is connected to the node.
func (s ClusterStatus) IsUp(id NodeID) bool {
	node := s.Find(id)
	return node != nil && node.Up
}

// NodeStatus is the queried member's view of one node.
type NodeStatus struct {
	ID NodeID
	// GarageVersion, Addr (the RPC host and port) and Hostname are unknown until the member receives them from the
	// node.
	GarageVersion, Addr, Hostname fact.Fact[string]
	// Up reports whether the member is connected to the node.
	Up bool
	// LastSeenSecondsAgo is the time since the last contact. It is unknown if there was none since the member started.
	LastSeenSecondsAgo fact.Fact[uint64]
	// Role is the role in the current layout, nil for none.
	Role *Role
	// Draining reports whether the node has no current role but stores data in an older active layout version. False
	// does not mean that the node is empty.
	Draining bool
	// Data and Metadata describe the node's file systems. They are unknown until the member receives them.
	Data, Metadata fact.Fact[Space]
}

// Space is the free and total size of a file system, in bytes.
type Space struct{ Available, Total uint64 }

func readSpace(o *object) Space {
	return Space{Available: required[uint64](o, "available"), Total: required[uint64](o, "total")}
}

// GetClusterStatus returns the member's view of all nodes that it knows.
func (c *Client) GetClusterStatus(ctx context.Context) (ClusterStatus, error) {
	return invoke(ctx, c, readCall("GetClusterStatus", nil), nil, func(o *object) ClusterStatus {
		return ClusterStatus{
			LayoutVersion: required[uint64](o, "layoutVersion"),
			Nodes:         listOf(o, "nodes", readNodeStatus),
		}
	})
}

func readNodeStatus(o *object) NodeStatus {
	return NodeStatus{
		ID:                 shared(o, "id", nodeID),
		GarageVersion:      shared(o, "garageVersion", maybe[string]),
		Addr:               shared(o, "addr", maybe[string]),
		Hostname:           shared(o, "hostname", maybe[string]),
		Up:                 required[bool](o, "isUp"),
		LastSeenSecondsAgo: maybe[uint64](o, "lastSeenSecsAgo"),
		Role:               shared(o, "role", readOptionalRole),
		Draining:           required[bool](o, "draining"),
		Data:               maybeNested(o, "dataPartition", readSpace),
		Metadata:           maybeNested(o, "metadataPartition", readSpace),
	}
}

func readOptionalRole(o *object, field string) *Role { return nestedOrNull(o, field, readRole) }

// HealthStatus is Garage's summary of cluster health.
type HealthStatus string

const (
	// Healthy means that the member is connected to every storage node.
	Healthy HealthStatus = "healthy"
	// Degraded means that a storage node is disconnected, but every partition has a write quorum.
	Degraded HealthStatus = "degraded"
	// OutOfService means that at least one partition has no write quorum.
	OutOfService HealthStatus = "unavailable"
)

// ClusterHealth is one member's view of cluster health. A single result is not reliable: it stays healthy for about a
// second after a peer dies, and Garage 2.0 reports healthy before the first layout.
type ClusterHealth struct {
	Status HealthStatus
	// KnownNodes counts the nodes seen since the member started. ConnectedNodes counts those connected now.
	KnownNodes, ConnectedNodes uint64
	// StorageNodes counts the storage nodes of all active layout versions. StorageNodesUp counts the connected ones.
	StorageNodes, StorageNodesUp uint64
	// Partitions is the total number of partitions. PartitionsQuorum counts those with a write quorum, and
	// PartitionsAllOK those with all replicas connected.
	Partitions, PartitionsQuorum, PartitionsAllOK uint64
	// IsFrom20 is true if the reply has the form of Garage 2.0, which also identifies a build without a version number.
	IsFrom20 bool
}

// GetClusterHealth returns the member's view of cluster health.
func (c *Client) GetClusterHealth(ctx context.Context) (ClusterHealth, error) {
	return invoke(ctx, c, readCall("GetClusterHealth", nil), nil, func(o *object) ClusterHealth {
		up := "storageNodesUp"
		if _, present := o.fields.get(up); !present {
			up = "storageNodesOk" // its name in Garage 2.0
		}

		health := ClusterHealth{
			Status:           HealthStatus(required[string](o, "status")),
			KnownNodes:       required[uint64](o, "knownNodes"),
			ConnectedNodes:   required[uint64](o, "connectedNodes"),
			StorageNodes:     required[uint64](o, "storageNodes"),
			StorageNodesUp:   required[uint64](o, up),
			Partitions:       required[uint64](o, "partitions"),
			IsFrom20:         up != "storageNodesUp",
			PartitionsQuorum: required[uint64](o, "partitionsQuorum"),
			PartitionsAllOK:  required[uint64](o, "partitionsAllOk"),
		}
		if !slices.Contains([]HealthStatus{Healthy, Degraded, OutOfService}, health.Status) {
			o.errorf("unknown health status %.40q", health.Status)
		}
		return health
	})
}

// Connection is the result of connecting to one node.
type Connection struct {
	Connected bool
	// Problem is Garage's error message if the connection failed.
	Problem string
}

// ConnectClusterNodes makes the member connect to each "<id>@<host>:<RPC port>" and returns the results in order. An
// existing connection counts as success. This is a single attempt and does not change bootstrap_peers.
func (c *Client) ConnectClusterNodes(ctx context.Context, nodes ...string) ([]Connection, error) {
	op := writeCall("ConnectClusterNodes", nil).within(connectNodesTimeout)
	return invoke(ctx, c, op, append([]string{}, nodes...), func(o *object) []Connection {
		connections := list(o, o.raw, "the reply", func(o *object) Connection {
			return Connection{Connected: required[bool](o, "success"), Problem: ptr.Deref(orNull[string](o, "error"), "")}
		})
		if len(connections) != len(nodes) {
			o.errorf("requested %d connections but got %d results", len(nodes), len(connections))
		}
		return connections
	})
}
