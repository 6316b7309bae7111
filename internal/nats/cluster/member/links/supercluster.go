package links

import (
	"context"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
)

// Member summarizes the replies of another member's servers.
type Member struct {
	// JetStream is true if any of them has JetStream, and MetaGroup if any has been in a meta group or is still starting.
	JetStream, MetaGroup bool
}

// observeMembers asks the servers of the supercluster whether they have a meta group, if a server of this cluster is
// missing and api is the system account.
func observeMembers(
	ctx context.Context, api API, spec v1beta1.NatsClusterSpec, responding int,
) map[string]Member {
	system, ok := api.(interface {
		DescribeAll(context.Context) []sysapi.Description
	})
	if !ok || spec.JetStream == nil || responding >= int(spec.Replicas) {
		return nil
	}

	members := map[string]Member{}
	for _, reply := range system.DescribeAll(ctx) {
		server := reply.Server
		meta := reply.Jsz.Meta
		other := func(peer monitorapi.Peer) bool { return peer.Name != server.Name }
		// A server with an empty log lists only itself. One that is recovering its data lists nothing.
		joined := server.JetStream && (meta == nil || meta.Leader != "" || slices.ContainsFunc(meta.Replicas, other))
		known := members[server.Cluster]
		members[server.Cluster] = Member{
			JetStream: known.JetStream || server.JetStream, MetaGroup: known.MetaGroup || joined,
		}
	}
	return members
}

// neighbors returns the other NatsClusters in the namespace that have a gateway, if this one has one. The caller
// must not modify them.
func (r Resolver) neighbors(ctx context.Context) (map[string]*v1beta1.NatsCluster, wait.Wait) {
	if r.Cluster.Spec.Gateway == nil {
		return nil, wait.Wait{}
	}

	var list v1beta1.NatsClusterList
	err := r.Client.List(ctx, &list, client.InNamespace(r.Cluster.Namespace), client.UnsafeDisableDeepCopy)
	if err != nil {
		return nil, observe.GateObserved.Closedf("Cannot list the NatsClusters of the namespace: %v", err)
	}

	found := map[string]*v1beta1.NatsCluster{}
	for _, cluster := range list.Items {
		if cluster.Spec.Gateway != nil && cluster.Name != r.Cluster.Name {
			found[cluster.Name] = &cluster
		}
	}
	return found, wait.Wait{}
}
