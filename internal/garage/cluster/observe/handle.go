package observe

import (
	"context"
	"fmt"
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/latency"
)

// EndpointName is the key in Processes of a management handle's Admin API endpoint. No GarageNode can have this name.
// That Process has no ID and no Info.
const EndpointName = "(endpoint)"

// Unobserved reports whether the node never has a Process: it is external, and no management handle relays to it.
func (n Node) Unobserved() bool { return n.External() && !n.Relayed }

// Observe queries the nodes. A management handle has only one Admin API, so every node that responds through it is
// given that endpoint's view of the cluster.
func (a Admin) Observe(ctx context.Context, nodes Nodes) Processes {
	if a.Endpoint == nil {
		return Observe(ctx, a.Connect, nodes)
	}

	ctx, cancel := latency.WithTimeout(ctx, queryTimeout)
	defer cancel()

	var view Process
	if err := query(ctx, a.Endpoint, &view); err != nil {
		return Processes{EndpointName: fact.Unknown[Process](err.Error())}
	}

	view.ID = ""
	view.Info = adminapi.NodeInfo{}
	processes := Processes{EndpointName: fact.Known(view)}
	a.observeRelayed(ctx, nodes, processes)
	return processes
}

// ProbeEndpoint is Observe for a management handle without nodes. It needs only the GetClusterHealth scope.
func (a Admin) ProbeEndpoint(ctx context.Context) Processes {
	ctx, cancel := latency.WithTimeout(ctx, queryTimeout)
	defer cancel()
	health, err := a.Endpoint.GetClusterHealth(ctx)
	return Processes{EndpointName: fact.Of(Process{Health: health}, err)}
}

// observeRelayed queries the nodes through a management handle's endpoint, and adds their responses to into.
func (a Admin) observeRelayed(ctx context.Context, nodes Nodes, into Processes) {
	view, _ := into.Of(EndpointName).Get()
	results := Concurrently(nodes, func(node Node) fact.Fact[Process] {
		id := RecordedID(node.GarageNode)
		if !view.SeesUp(id) {
			return fact.Unknown[Process]("the Admin API endpoint is not connected to the node")
		}
		info, err := adminapi.Through(a.Endpoint, id).GetNodeInfo(ctx)
		process := view
		process.ID = info.Node
		process.Info = info.Value
		return fact.Of(process, err)
	})
	for i, node := range nodes {
		into[node.Name()] = results[i]
	}
}

// WithUndeclaredNodes adds a placeholder for each layout member of a management handle that has no GarageNode, so that
// a drain verifies all destinations. It returns the snapshot of any other cluster unchanged.
func (a Admin) WithUndeclaredNodes(ctx context.Context, snap Snapshot) Snapshot {
	view, known := snap.Processes.Of(EndpointName).Get()
	if !known {
		return snap
	}

	var added Nodes
	for _, role := range view.Layout.Roles {
		if _, declared := snap.Nodes.WithID(role.ID); !declared {
			added = append(added, placeholder(role.ID))
		}
	}

	snap.Nodes = slices.Concat(snap.Nodes, added)
	snap.Processes = maps.Clone(snap.Processes)
	a.observeRelayed(ctx, added, snap.Processes)
	return snap
}

// placeholder stands for a layout member that has no GarageNode.
func placeholder(id adminapi.NodeID) Node {
	return Node{Relayed: true, GarageNode: &v1beta1.GarageNode{
		ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprintf("node %.16s", id)},
		Spec:       v1beta1.GarageNodeSpec{NodeID: string(id), External: &v1beta1.ExternalNode{}},
	}}
}
