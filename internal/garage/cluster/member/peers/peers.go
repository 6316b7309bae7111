// Package peers has the members of a GarageCluster connect to each other (garage-operator behaviour, 2 Bootstrap of a new Auto
// cluster; Garage server facts, 1.7 Start, stop, ports, quorums, peering).
//
// # What it promises
//
// A member that does not see another one of the same GarageCluster as up is told where that one is. It is told only of
// nodes whose present Pod has said that it is who is recorded, or that the spec names with an address: never of a node that
// is held, so that a disk of somebody else's does not get in.
//
// # Why that holds
//
// To connect changes nothing but connections, and to be connected already is fine: it may be done twice, by two leaders,
// and after a crash again. Garage remembers peers by itself; this is for the first time, and for members whose addresses
// have all changed while they were away.
package peers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// World is what the decision rests on.
type World struct {
	// Nodes are the GarageCluster's, by name.
	Nodes []Node
	// Static are further peers that the spec names, as "<id>@<host>:<port>".
	Static []string
}

// A Node is one member.
type Node struct {
	Name string
	ID   adminapi.NodeID
	// Address is the host:port of its RPC, empty while it is not to be connected to: it has none, or is held, or its Pod has not
	// said who it is.
	Address string
	// Sees is the cluster as it sees it.
	Sees fact.Fact[adminapi.ClusterStatus]
}

// API is what a member is told over.
type API interface {
	ConnectClusterNodes(ctx context.Context, nodes ...string) ([]adminapi.Connection, error)
}

// An Order is that one member connects to others.
type Order struct {
	// Node is the member's name.
	Node string
	// To are the others, as "<id>@<host>:<port>".
	To []string
}

// Decide says who is to connect to whom. Each member is told of all that it does not see: that one side sees the other
// does not mean that the other sees it, since up means an outgoing connection (Garage server facts, 1.7).
func Decide(w World) []Order {
	var orders []Order
	for _, node := range w.Nodes {
		sees, known := node.Sees.Get()
		if !known || node.Address == "" {
			continue
		}
		order := Order{Node: node.Name}
		for _, other := range w.Nodes {
			if other.ID != node.ID && other.Address != "" && !up(sees, other.ID) {
				order.To = append(order.To, string(other.ID)+"@"+other.Address)
			}
		}
		for _, peer := range w.Static {
			id, _, _ := strings.Cut(peer, "@")
			if !up(sees, adminapi.NodeID(strings.ToLower(id))) {
				order.To = append(order.To, peer)
			}
		}
		if len(order.To) > 0 {
			orders = append(orders, order)
		}
	}
	return orders
}

func up(sees adminapi.ClusterStatus, id adminapi.NodeID) bool {
	return slices.ContainsFunc(sees.Nodes, func(n adminapi.NodeStatus) bool { return n.ID == id && n.Up })
}

// Act carries the orders out, all at the same time, and returns what did not come about, each with the member's name. Garage tries for
// ten seconds to reach a node that is silent, and whoever waited for one member after another would do nothing else. Of is the API of a
// member.
func Act(ctx context.Context, of func(node string) (API, error), orders []Order) error {
	errs := make([]error, len(orders))
	var wait sync.WaitGroup
	for i, order := range orders {
		wait.Go(func() { errs[i] = tell(ctx, of, order) })
	}
	wait.Wait()
	return errors.Join(errs...)
}

func tell(ctx context.Context, of func(node string) (API, error), order Order) error {
	api, err := of(order.Node)
	if err != nil {
		return err
	}
	connections, err := api.ConnectClusterNodes(ctx, order.To...)
	if err != nil { // the one that is asked may be well, and one of the others hang
		var to []string
		for _, peer := range order.To {
			_, address, _ := strings.Cut(peer, "@")
			to = append(to, address)
		}
		return fmt.Errorf("%s does not connect to %s: %w", order.Node, msgfmt.Names(to), err)
	}
	var errs []error
	for i, connection := range connections {
		if !connection.Connected {
			errs = append(errs, fmt.Errorf("%s does not connect to %s: %s", order.Node, order.To[i], connection.Problem))
		}
	}
	return errors.Join(errs...)
}
