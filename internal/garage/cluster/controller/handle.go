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
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/lostnode"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/disksettings"
	"github.com/holdfast-dev/holdfast/internal/garage/connect"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// runHandle reconciles a management handle. It has no workloads, and touches the layout only for its GarageNodes.
func (r *reconciliation) runHandle(ctx context.Context) {
	if _, err := r.readObjects(ctx); err != nil {
		r.out.proceed(step.Abort(err))
		return
	}
	hasNodes := len(r.snap.Nodes) > 0 || r.snap.Draining() != "" || r.snap.ReplacingLost() != "" ||
		lostnode.PendingRole(r.snap.Cluster) != ""
	reason, err := r.observeEndpoint(ctx, hasNodes)
	r.out.report.HandleReason = reason
	switch {
	case err != nil:
		r.out.proceed(step.Block(step.GateAdminAPI.Closed(err.Error()).With(
			wait.EditSpec("Check the Garage cluster, its token, and spec.connectTo"))))
	case !r.out.proceed(disksettings.SyncHandle(ctx, r.env, r.snap.Cluster)):
	case hasNodes && !ptr.Deref(r.snap.Cluster.Spec.Maintenance.Suspended, false):
		r.convergeExternalNodes(ctx)
	default:
		r.out.report.Idle = true
		r.out.proceed(step.Requeue(cmp.Or(r.out.resyncPeriod, step.WhenSettled), "resync"))
	}
}

// observeEndpoint queries the Admin API and returns the reason of the ManagementHandleReady condition.
func (r *reconciliation) observeEndpoint(ctx context.Context, hasNodes bool) (reason string, err error) {
	target, err := connect.Resolve(ctx, r.env.Client, client.ObjectKeyFromObject(r.snap.Cluster))
	if err != nil {
		return v1beta2.ReasonReconcileFailed, err
	}
	admin, address := &r.env.Admin, r.snap.Cluster.Spec.ConnectTo.AdminAPIEndpoint
	r.out.report.Endpoints = &v1beta2.Endpoints{
		S3: target.S3, Admin: cmp.Or(address, target.Cluster.Status.Endpoints.Admin),
	}
	if address == "" {
		member, err := connect.NewPool(r.env.Client, r.env.Live, admin.Transport).Connect(ctx, target.Cluster)
		if err != nil {
			return v1beta2.ReasonAdminUnreachable, err
		}
		admin.Endpoint = member.Client
	} else if admin.Endpoint, err = connect.Endpoint(ctx, r.env.Live, admin.Transport, r.snap.Cluster); err != nil {
		return v1beta2.ReasonAdminTokenMissing, err
	}

	start := r.env.Clock.Now()
	if hasNodes {
		r.snap.Processes = admin.Observe(ctx, r.snap.Nodes)
	} else {
		r.snap.Processes = admin.ProbeEndpoint(ctx)
	}
	r.out.report.Processes, r.out.report.ObservedAt, r.out.queryTime = r.snap.Processes, start, r.env.Clock.Since(start)
	if why := r.snap.Processes.Of(observe.EndpointName).Why(); why != "" {
		return v1beta2.ReasonAdminUnreachable, errors.New(why)
	}
	return v1beta2.ReasonReconcileSuccess, nil
}

func (r *reconciliation) convergeExternalNodes(ctx context.Context) {
	plan, err := render.HandlePlan(r.snap.Cluster)
	if err := cmp.Or(err, checkHandleNodes(r.snap)); err != nil {
		r.out.proceed(step.RejectSpec(err.Error()))
		return
	}
	r.snap.Plan = plan
	r.warnAboutTags()
	r.routing.identities = identity.Check(ctx, r.env, r.snap)
	r.out.report.Identity = r.routing.identities

	inputs := inputBuilder{Env: r.env, Memory: &r.memory.observations}
	r.changeTopology(ctx, inputs, func(layout.Plan) bool {
		_, ok := r.finalizeNodes(ctx)
		r.out.report.Compared = ok // a handle's spec asks for no nodes, so only deletions can be pending
		return ok && r.out.proceed(peers.RunThroughEndpoint(ctx, r.env, r.snap.WithoutLost(), r.routing.identities)) &&
			r.runOperations(ctx, inputs)
	})
}

// checkHandleNodes returns an error unless the handle may write the layout. With clusterRef it never may, because only
// the owner knows which roles have a GarageNode, and can stop a lost one.
func checkHandleNodes(snap observe.Snapshot) error {
	owner := snap.Cluster.Spec.ConnectTo.ClusterRef.Name
	if owner != "" && len(snap.Nodes) == 0 {
		return fmt.Errorf("only GarageCluster %s can remove a role, because it writes the layout; remove the annotation "+
			"%s here, or restore connectTo.adminApiEndpoint to finish a drain or recovery",
			owner, v1beta2.AnnotationRemoveLostRole)
	}
	for _, node := range snap.Nodes {
		if owner != "" {
			return fmt.Errorf("GarageNode %s must refer to GarageCluster %s, which writes the layout", node.Name(), owner)
		}
		if !node.External() {
			return fmt.Errorf("GarageNode %s must be external, because a management handle runs no Pods", node.Name())
		}
	}
	return nil
}
