package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/identity"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/peers"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/removal"
	"github.com/holdfast-dev/holdfast/internal/garage/connect"
)

// runHandle reconciles a management handle. It has no workloads, and touches the layout only for its GarageNodes.
func (p *pipeline) runHandle(ctx context.Context) {
	if _, err := p.readObjects(ctx); err != nil {
		p.out.proceed(step.Abort(err))
		return
	}
	hasNodes := len(p.snap.Nodes) > 0 || p.snap.Draining() != "" || p.snap.ReplacingLost() != ""
	reason, err := p.observeEndpoint(ctx, hasNodes)
	p.out.report.HandleReason = reason
	switch {
	case err != nil:
		p.out.proceed(step.Block(err.Error()))
	case hasNodes && !ptr.Deref(p.snap.Cluster.Spec.Maintenance.Suspended, false):
		p.convergeExternalNodes(ctx)
	default:
		p.out.proceed(step.Requeue(cmp.Or(p.out.resyncPeriod, step.WhenSettled), "resync"))
	}
}

// observeEndpoint queries the Admin API and returns the reason of the ManagementHandleReady condition.
func (p *pipeline) observeEndpoint(ctx context.Context, hasNodes bool) (reason string, err error) {
	target, err := connect.Resolve(ctx, p.env.Client, client.ObjectKeyFromObject(p.snap.Cluster))
	if err != nil {
		return v1beta2.ReasonReconcileFailed, err
	}
	admin, address := &p.env.Admin, p.snap.Cluster.Spec.ConnectTo.AdminAPIEndpoint
	p.out.report.Endpoints = &v1beta2.Endpoints{
		S3: target.S3, Admin: cmp.Or(address, target.Cluster.Status.Endpoints.Admin),
	}
	if address == "" {
		member, err := connect.NewPool(p.env.Client, p.env.Live, admin.Transport).Connect(ctx, target.Cluster)
		if err != nil {
			return v1beta2.ReasonAdminUnreachable, err
		}
		admin.Endpoint = member.Client
	} else if admin.Endpoint, err = connect.Endpoint(ctx, p.env.Live, admin.Transport, p.snap.Cluster); err != nil {
		return v1beta2.ReasonAdminTokenMissing, err
	}

	start := p.env.Clock.Now()
	if hasNodes {
		p.snap.Processes = admin.Observe(ctx, p.snap.Nodes)
	} else {
		p.snap.Processes = admin.ProbeEndpoint(ctx)
	}
	p.out.report.Processes, p.out.report.ObservedAt, p.out.queryTime = p.snap.Processes, start, p.env.Clock.Since(start)
	if why := p.snap.Processes.Of(observe.EndpointName).Why(); why != "" {
		return v1beta2.ReasonAdminUnreachable, errors.New(why)
	}
	return v1beta2.ReasonReconcileSuccess, nil
}

func (p *pipeline) convergeExternalNodes(ctx context.Context) {
	plan, err := render.HandlePlan(p.snap.Cluster)
	if err := cmp.Or(err, checkHandleNodes(p.snap)); err != nil {
		p.out.proceed(step.Block(err.Error()))
		return
	}
	p.snap.Plan = plan
	p.warnAboutTags()
	p.routing.identities = identity.Check(ctx, p.env, p.snap)
	p.out.report.Identity = p.routing.identities

	inputs := topology.Inputs{Env: p.env, Memory: p.memory}
	layoutPlan := layout.Decide(inputs.Layout(ctx, p.snap))
	p.out.setLayout(layoutPlan)
	if !p.replaceNodes(ctx, inputs, layoutPlan) {
		return
	}
	removed, result := removal.Run(ctx, p.env, p.snap)
	p.out.report.Removal, p.out.removing = removed.Plan, removed.Removing
	if p.out.proceed(result) &&
		p.out.proceed(peers.RunThroughEndpoint(ctx, p.env, p.snap.WithoutLost(), p.routing.identities)) &&
		p.runOperations(ctx, inputs) {
		p.changeLayout(ctx, inputs, layoutPlan)
	}
}

func checkHandleNodes(snap observe.Snapshot) error {
	for _, node := range snap.Nodes {
		if owner := snap.Cluster.Spec.ConnectTo.ClusterRef.Name; owner != "" {
			return fmt.Errorf("GarageNode %s must refer to GarageCluster %s, which writes the layout", node.Name(), owner)
		}
		if !node.External() {
			return fmt.Errorf("GarageNode %s must be external, because a management handle runs no Pods", node.Name())
		}
	}
	return nil
}
