package controller

import (
	"context"
	"errors"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/evictions"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/monitor"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/redundancy"
)

// Replicas queries the nodes and returns the placement and health of the cluster's objects, buckets, keys and
// gateways. It writes nothing.
func (r *Reconciler) Replicas(ctx context.Context, cluster *v1beta2.GarageCluster) ([]redundancy.Group, error) {
	env := r.env()
	nodes, err := observe.Read(ctx, env.Live, env.Backing, cluster)
	if err != nil {
		return nil, err
	}
	snap := observe.Snapshot{Cluster: cluster, Nodes: nodes, Processes: env.Admin.Observe(ctx, nodes)}
	if snap.Newest().Layout.Version == 0 {
		return nil, errors.New(health.WhyUnhealthy(health.Members(snap)))
	}

	data := health.Replicas(snap)
	roles := health.Roles(snap)
	evictions.MarkUnhealthy(snap, data.Members)
	evictions.MarkUnhealthy(snap, roles.Members)
	monitor.Discount(snap, &data)

	// A node without a role is not a member of data, but can have the only replica of a block that has not moved yet.
	moving := redundancy.Group{Unknown: data.Unknown}
	if name := snap.RecoveringNode(); name != "" {
		moving.Unknown = "the replicas of " + name + " are being restored"
	} else if snap.DrainingNode() != "" && cluster.Status.StorageDrain.CompletedAt == nil {
		moving.Unknown = "the data of " + snap.DrainingNode() + " is moving to other nodes"
	} else if cluster.Status.FactorMigration.Running() {
		moving.Unknown = "the replication factor is changing"
	}

	if name := snap.OutOfServiceNode(); name != "" {
		roles.Refusal = name + " is out of service, or about to be, so no other node may stop"
	}

	gateways := redundancy.Group{Name: "the gateway Service", Quorum: 1}
	moving.Members, gateways.Members = membersByTier(nodes)
	gateways.Replicas = len(gateways.Members)
	if moving.Unknown != "" {
		return []redundancy.Group{moving, roles, gateways}, nil
	}
	return []redundancy.Group{data, roles, gateways}, nil
}

func membersByTier(nodes observe.Nodes) (storage, gateways []redundancy.Member) {
	for _, node := range nodes {
		member := redundancy.Member{Name: node.Name(), Node: pods.NodeName(node.Pod), Unavailable: !node.Ready()}
		if node.Gateway() {
			gateways = append(gateways, member)
		} else {
			storage = append(storage, member)
		}
	}
	return storage, gateways
}
