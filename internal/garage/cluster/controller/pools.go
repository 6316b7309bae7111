package controller

import (
	"context"
	"slices"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/zones"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/nodepool"
)

const needsNodeAccess = "node-local pools and zoneFrom need access to Kubernetes Nodes. " +
	"Install the operator with nodeLocalPools.enabled=true and without watchNamespaces."

// readPools adds the pools and the zones to the snapshot, and lets waiting pool Pods start.
func (p *pipeline) readPools(ctx context.Context) bool {
	if p.poolStep.Version == nil {
		hasZoneFrom := func(node observe.Node) bool { return node.GarageNode.Spec.ZoneFrom.NodeLabel != "" }
		if nodepool.Used(p.snap.Cluster, p.snap.Nodes) || p.snap.Cluster.Spec.ZoneFrom.NodeLabel != "" ||
			slices.ContainsFunc(p.snap.Nodes, hasZoneFrom) {
			return p.out.proceed(step.Block("The spec is not supported: " + needsNodeAccess))
		}
		return true
	}
	var err error
	if p.pools, err = nodepool.Read(ctx, p.env, p.snap); err != nil {
		return p.out.proceed(step.Fail(p.snap.Cluster, err))
	}
	p.snap.Pools, p.snap.Zones = p.pools.Summary(), zones.Resolve(ctx, p.env.Client, p.snap.Nodes)
	return p.out.proceed(p.pools.AdmitPods(ctx, p.env))
}

func (p *pipeline) syncPools(ctx context.Context, layoutPlan layout.Plan) bool {
	pools := p.poolStep
	pools.Env, pools.Layout, pools.Conflicts = p.env, layoutPlan, p.routing.identities.Conflicts
	pools.Image = p.scanImage
	ready, result := pools.Run(ctx, p.snap, p.pools)
	p.out.report.Pools = ready
	return p.out.proceed(result)
}

// tearDownPools returns what the pools of a deleted GarageCluster are waiting for, or "" once no Node is marked.
func (r *Reconciler) tearDownPools(ctx context.Context, cluster *v1beta2.GarageCluster) (string, error) {
	env := r.env()
	if r.Pools != nil {
		return nodepool.TearDown(ctx, env, cluster)
	}
	nodes, err := observe.Read(ctx, env.Client, env.Backing, cluster)
	if err == nil && nodepool.HasMembers(cluster, nodes) {
		return needsNodeAccess, nil
	}
	return "", err
}
