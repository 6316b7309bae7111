package controller

import (
	"context"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/exposure"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
)

// offerRendered passes the Services, the route and the workloads to preview.Rendered, including those of new nodes.
func (r *reconciliation) offerRendered(ctx context.Context) {
	cluster := r.snap.Cluster
	plan := r.snap.Plan
	gateways := plan.Gateways()
	preview.Rendered(ctx, plan.Services(len(gateways) > 0)...)
	if route := exposure.RenderS3(cluster, plan); route != nil {
		preview.Rendered(ctx, route)
	}

	for _, node := range r.snap.Nodes {
		offerWorkload(ctx, r.snap.Rendered[node.Name()])
	}
	for _, node := range slices.Concat(r.desired.Nodes, gateways, r.pools.DesiredMembers(plan)) {
		if _, exists := r.snap.Nodes.Get(node.Name); !exists {
			rendered, _ := plan.Node(node) // a refused node has no workload
			offerWorkload(ctx, rendered)
		}
	}
}

func offerWorkload(ctx context.Context, node render.Node) {
	switch {
	case node.DaemonSet != nil:
		preview.Rendered(ctx, node.DaemonSet)
	case node.StatefulSet != nil:
		preview.Rendered(ctx, node.StatefulSet)
	}
}
