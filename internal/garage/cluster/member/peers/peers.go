// Package peers connects the members of a GarageCluster to each other. Garage remembers its peers, so this is needed
// only at bootstrap and when all addresses changed while a member was down.
//
// # Guarantees
//
// A member that does not see a peer as up is given the peer's address. Only nodes whose current Pod has confirmed the
// recorded ID, or whose address is in the spec, are connected. A node with an identity conflict is never connected, so
// a volume from another cluster cannot spread its layout.
//
// # Crash safety
//
// Connecting is idempotent, so it is safe to repeat after a crash or from a second leader.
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

// Input is the observed state that Decide works from.
type Input struct {
	// Nodes are the GarageCluster's nodes, sorted by name.
	Nodes []Node
	// Static are additional peers from the spec, as "<id>@<host>:<port>".
	Static []string
}

// Node is the connection state of one member.
type Node struct {
	Name string
	ID   adminapi.NodeID
	// Address is the node's RPC host:port. It is empty if the node must not be connected, because it has no address, an
	// identity conflict or an unconfirmed ID.
	Address string
	// Sees is the cluster status that this node reports.
	Sees fact.Fact[adminapi.ClusterStatus]
}

// API is the part of the Garage Admin API that connects peers.
type API interface {
	ConnectClusterNodes(ctx context.Context, nodes ...string) ([]adminapi.Connection, error)
}

// Request instructs one member to connect to peers.
type Request struct {
	// Node is the member's name.
	Node string
	// To are the peers, as "<id>@<host>:<port>".
	To []string
}

// Decide returns the missing connections of each member. It checks both directions, because Garage reports a peer as up
// only if it has an outgoing connection to it.
func Decide(in Input) []Request {
	var requests []Request
	for _, node := range in.Nodes {
		sees, known := node.Sees.Get()
		if !known || node.Address == "" {
			continue
		}
		request := Request{Node: node.Name}
		for _, other := range in.Nodes {
			if other.ID != node.ID && other.Address != "" && !up(sees, other.ID) {
				request.To = append(request.To, string(other.ID)+"@"+other.Address)
			}
		}
		for _, peer := range in.Static {
			id, _, _ := strings.Cut(peer, "@")
			if !up(sees, adminapi.NodeID(strings.ToLower(id))) {
				request.To = append(request.To, peer)
			}
		}
		if len(request.To) > 0 {
			requests = append(requests, request)
		}
	}
	return requests
}

func up(sees adminapi.ClusterStatus, id adminapi.NodeID) bool {
	return slices.ContainsFunc(sees.Nodes, func(n adminapi.NodeStatus) bool { return n.ID == id && n.Up })
}

// Act sends the requests and returns the joined errors. The requests run concurrently, because Garage takes ten seconds
// to give up on an unreachable peer.
func Act(ctx context.Context, clientFor func(node string) (API, error), requests []Request) error {
	errs := make([]error, len(requests))
	var wait sync.WaitGroup
	for i, request := range requests {
		wait.Go(func() { errs[i] = connect(ctx, clientFor, request) })
	}
	wait.Wait()
	return errors.Join(errs...)
}

func connect(ctx context.Context, clientFor func(node string) (API, error), request Request) error {
	api, err := clientFor(request.Node)
	if err != nil {
		return err
	}
	connections, err := api.ConnectClusterNodes(ctx, request.To...)
	if err != nil { // name the peers too: one of them may have caused the timeout
		var to []string
		for _, peer := range request.To {
			_, address, _ := strings.Cut(peer, "@")
			to = append(to, address)
		}
		return fmt.Errorf("%s cannot connect to %s: %w", request.Node, msgfmt.Names(to), err)
	}
	var errs []error
	for i, connection := range connections {
		if !connection.Connected {
			errs = append(errs, fmt.Errorf("%s cannot connect to %s: %s", request.Node, request.To[i], connection.Problem))
		}
	}
	return errors.Join(errs...)
}
