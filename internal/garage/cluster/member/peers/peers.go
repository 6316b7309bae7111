// Package peers connects the members of a GarageCluster to each other. Garage remembers its peers' addresses, and
// package rejoin lets a recreated Pod find new ones. This package connects new members, and is faster for the others.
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
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/identity"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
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
			if other.ID != node.ID && other.Address != "" && !sees.IsUp(other.ID) {
				request.To = append(request.To, string(other.ID)+"@"+other.Address)
			}
		}

		for _, peer := range in.Static {
			id, _, _ := strings.Cut(peer, "@")
			if !sees.IsUp(adminapi.NodeID(strings.ToLower(id))) {
				request.To = append(request.To, peer)
			}
		}

		if len(request.To) > 0 {
			requests = append(requests, request)
		}
	}
	return requests
}

// Act sends the requests and returns the joined errors. The requests run concurrently, because Garage takes ten seconds
// to give up on an unreachable peer.
func Act(ctx context.Context, clientFor func(node string) (API, error), requests []Request) error {
	errs := make([]error, len(requests))
	var group sync.WaitGroup
	for i, request := range requests {
		group.Go(func() { errs[i] = connect(ctx, clientFor, request) })
	}
	group.Wait()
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

const defaultRPCPort = 3901

// Run connects members that do not see each other. A failed connection is a warning and does not stop the reconcile.
func Run(ctx context.Context, env step.Env, snap observe.Snapshot, identities identity.Plan) outcome.Outcome {
	var in Input
	if network := snap.Cluster.Spec.Network; network != nil {
		in.Static = network.BootstrapPeers
	}

	for _, node := range snap.Nodes {
		built := Node{
			Name:    node.Name(),
			ID:      observe.RecordedID(node.GarageNode),
			Address: RPCAddress(snap, node, identities),
		}
		if process, known := snap.Processes.Of(node.Name()).Get(); known {
			built.Sees = fact.Known(process.Status)
		}
		in.Nodes = append(in.Nodes, built)
	}

	requests := Decide(in)
	if len(requests) == 0 {
		return outcome.Continue()
	}
	if len(in.Static) == 0 && mustStayApart(snap) {
		return outcome.Continue()
	}

	clientFor := func(name string) (API, error) { return env.Admin.ByName(ctx, snap.Nodes, name) }
	if err := Act(ctx, clientFor, requests); err != nil {
		// A bootstrap peer may be gone permanently, so only the members justify fast retries.
		betweenMembers := Decide(Input{Nodes: in.Nodes})
		return outcome.Outcome{Warnings: []string{err.Error()}, Incomplete: len(betweenMembers) > 0}
	}

	names := lists.Map(requests, func(request Request) string { return request.Node })
	env.Events.Action(snap.Cluster, nil, "PeersConnected", "Connect",
		"Connected "+msgfmt.Names(names)+" to missing peers")
	if snap.RolloutJournal() != nil {
		// Garage can list a connected peer as down for 30 seconds, during which the rollout must report its wait.
		return outcome.Outcome{Acted: true}
	}
	return outcome.Retry(step.WhenActed, "members are connecting")
}

// mustStayApart reports whether the nodes of a new cluster are too few for a layout, or run an outdated configuration.
// Connected nodes store the replication factor, after which the user could no longer correct it.
func mustStayApart(snap observe.Snapshot) bool {
	if snap.Cluster.IsEdge() {
		return snap.Newest().Layout.Version == 0
	}
	if !snap.Bootstrapping() {
		return false
	}

	running := int32(0)
	for _, node := range snap.Nodes {
		_, responds := snap.Processes.Of(node.Name()).Get()
		switch {
		case node.External():
			return false // it may bring a layout
		case responds && !snap.HasDesiredConfig(node):
			return true
		case responds && !node.Gateway():
			running++
		}
	}

	if snap.Cluster.IsFederated() {
		return !snap.SitesCompatible()
	}
	return running < render.Factor(snap.Cluster)
}

// RunThroughEndpoint is Run for a management handle. Only its endpoint can be told to connect. The other members learn
// the addresses from it.
func RunThroughEndpoint(
	ctx context.Context, env step.Env, snap observe.Snapshot, identities identity.Plan,
) outcome.Outcome {
	view, _ := snap.Processes.Of(observe.EndpointName).Get()
	request := Request{Node: "the Admin API endpoint"}
	for _, node := range snap.Nodes {
		id := observe.RecordedID(node.GarageNode)
		address := RPCAddress(snap, node, identities)
		if address != "" && !view.SeesUp(id) {
			request.To = append(request.To, string(id)+"@"+address)
		}
	}

	if len(request.To) == 0 {
		return outcome.Continue()
	}

	endpoint := func(string) (API, error) { return env.Admin.Endpoint, nil }
	if err := Act(ctx, endpoint, []Request{request}); err != nil {
		return outcome.Outcome{Warnings: []string{err.Error()}, Incomplete: true}
	}

	env.Events.Action(snap.Cluster, nil, "PeersConnected", "Connect", "Connected the Admin API endpoint to missing peers")
	return outcome.Retry(step.WhenActed, "members are connecting")
}

// RPCAddress returns the node's RPC address, or "" if other members must not connect to it yet.
func RPCAddress(snap observe.Snapshot, node observe.Node, identities identity.Plan) string {
	if external := node.GarageNode.Spec.External; external != nil && identities.Conflicts[node.Name()] == "" {
		port := cmp.Or(external.Port, defaultRPCPort)
		return net.JoinHostPort(external.Address, strconv.Itoa(int(port)))
	}
	if !identities.Current[node.Name()] || node.Address() == "" {
		return ""
	}
	_, specPort := snap.Plan.Ports()
	port := node.Port(render.PortRPC, specPort)
	return net.JoinHostPort(node.Address(), strconv.Itoa(int(port)))
}
