// Package sites connects a GarageCluster's nodes to the parts of the Garage cluster that are managed elsewhere.
//
// Nodes are never connected to a site that has another replication factor or an unrelated layout. An unreachable site
// is reported and does not stop the reconcile. Connecting is idempotent, so it is safe to repeat after a crash.
package sites

import (
	"cmp"
	"context"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/identity"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/peers"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
)

// Observe queries the sites of a GarageCluster.
func Observe(ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster) []observe.Site {
	all := remoteSites(ctx, env, cluster)
	if cluster.IsEdge() {
		site, _ := Storage(ctx, env, cluster) // the site's view has the error
		all = append(all, site)
	}
	return observe.ObserveSites(ctx, all)
}

// Storage returns the cluster behind edge gateways, without querying it.
func Storage(ctx context.Context, env step.Env, edge *v1beta2.GarageCluster) (observe.Site, error) {
	var err error
	site := observe.Site{Name: "the storage cluster"}
	target := connect.Target{Cluster: edge}
	if name := edge.Spec.ConnectTo.ClusterRef.Name; name != "" {
		target, err = connect.Resolve(ctx, env.Client, client.ObjectKey{Namespace: edge.Namespace, Name: name})
	}
	if err == nil {
		site.Draining = target.Cluster.Status.StorageDrain.GarageNodeName
		site.Client, err = clientOf(ctx, env, target.Cluster)
	}

	if err != nil {
		site.View = fact.Unknown[observe.Process](err.Error())
	}
	return site, err
}

func clientOf(ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster) (*adminapi.Client, error) {
	if cluster.Spec.ConnectTo != nil {
		return connect.Endpoint(ctx, env.Live, env.Admin.Transport, cluster)
	}
	member, err := connect.NewPool(env.Client, env.Live, env.Admin.Transport).Connect(ctx, cluster)
	return member.Client, err
}

// Connect opens the missing RPC connections in both directions. A failure is a warning.
func Connect(ctx context.Context, env step.Env, snap observe.Snapshot, identities identity.Plan) outcome.Outcome {
	var result outcome.Outcome
	for _, site := range snap.Sites {
		requests := missingConnections(snap, site, identities)
		clientFor := func(name string) (peers.API, error) {
			if name == site.Name {
				return site.Client, nil
			}
			return env.Admin.ByName(ctx, snap.Nodes, name)
		}
		err := peers.Act(ctx, clientFor, requests)
		if err != nil {
			result.Warnings = append(result.Warnings, err.Error())
		} else if len(requests) > 0 {
			env.Events.Action(snap.Cluster, nil, "PeersConnected", "Connect", "Connected the nodes to "+site.Name)
		}
		result.Incomplete = result.Incomplete || len(requests) > 0
	}
	return result
}

// mayConnect reports whether connecting to the site is known to be safe for both layouts.
func mayConnect(snap observe.Snapshot, site observe.Site) bool {
	view, known := site.View.Get()
	if !known || snap.WhyIncompatible(view.Layout) != "" {
		return false
	}
	if snap.Newest().Layout.Version > 0 {
		return view.Layout.Version > 0 // only the joining side can compare the replication factors
	}
	if snap.Cluster.IsFederated() && !mayJoin(snap, site) {
		return false
	}

	// An outdated Pod may still run with another replication factor.
	return !slices.ContainsFunc(snap.Nodes, func(n observe.Node) bool { return n.Pod != nil && !snap.HasDesiredConfig(n) })
}

// missingConnections returns the requests that connect the local nodes and the site in both directions.
func missingConnections(snap observe.Snapshot, site observe.Site, identities identity.Plan) []peers.Request {
	if !mayConnect(snap, site) {
		return nil
	}

	var requests []peers.Request
	view, _ := site.View.Get()
	for _, node := range snap.Nodes {
		process, responds := snap.Processes.Verified(node).Get()
		own := peers.RPCAddress(snap, node, identities)
		if !responds || own == "" {
			continue
		}

		outbound := peers.Request{Node: node.Name()}
		for _, remote := range unseenMembers(snap, view, process) {
			if address := addressOf(snap.Cluster, view.Layout, remote); address != "" {
				outbound.To = append(outbound.To, string(remote.ID)+"@"+address)
			}
		}

		requests = append(requests, outbound)
		if !view.SeesUp(process.ID) {
			peer := string(process.ID) + "@" + cmp.Or(PublishedAddress(snap, node), own)
			requests = append(requests, peers.Request{Node: site.Name, To: []string{peer}})
		}
	}
	return slices.DeleteFunc(requests, func(request peers.Request) bool { return len(request.To) == 0 })
}

// unseenMembers returns the running members of a site to which a local process is not connected.
func unseenMembers(snap observe.Snapshot, view, local observe.Process) []adminapi.NodeStatus {
	return slices.DeleteFunc(slices.Clone(view.Status.Nodes), func(remote adminapi.NodeStatus) bool {
		_, isLocal := snap.Nodes.WithID(remote.ID)
		outsideLayout := remote.Role == nil && view.Layout.Version > 0
		return isLocal || !remote.Up || local.SeesUp(remote.ID) || outsideLayout
	})
}

func taggedAddress(tags []string) string {
	return lists.AfterPrefix(tags, v1beta2.TagRPCAddress)
}

// Diagnose returns a condition reason and message for the connection to a site.
func Diagnose(snap observe.Snapshot, site observe.Site) (reason, message string) {
	view, known := site.View.Get()
	if !known {
		return v1beta2.ReasonAdminUnreachable, "The Admin API of " + site.Name + " is unavailable: " + site.View.Why()
	}
	if why := snap.WhyIncompatible(view.Layout); why != "" {
		return v1beta2.ReasonIncompatibleCluster, "The operator does not connect to " + site.Name + ": " + why + "."
	}

	var failures []string
	running := 0
	for _, node := range snap.Nodes {
		process, responds := snap.Processes.Verified(node).Get()
		if !responds {
			continue
		}
		running++
		if len(unseenMembers(snap, view, process)) > 0 {
			failures = append(failures, "from "+node.Name()+" to "+site.Name)
		}
		if !view.SeesUp(process.ID) {
			failures = append(failures, "from "+site.Name+" to "+node.Name())
		}
	}

	switch {
	case running == 0:
		return v1beta2.ReasonNodesOffline, "No local node responds."
	case len(failures) > 0:
		return v1beta2.ReasonPartiallyConnected, "RPC is not connected " + msgfmt.Names(failures) +
			". Check the RPC secret, the firewall and the target's rpcPublicAddr."
	}
	return v1beta2.ReasonConnected, "RPC works in both directions."
}
