package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/identity"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/peers"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/lostnode"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/disksettings"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// observeEndpoint queries the Admin API of a management handle, and stops if it does not respond.
func (r *reconciliation) observeEndpoint(ctx context.Context) outcome.Outcome {
	hasOperation := r.snap.DrainingNode() != "" || r.snap.PendingLostNode() != "" ||
		lostnode.PendingRole(r.snap.Cluster) != ""
	r.managesNodes = len(r.snap.Nodes) > 0 || hasOperation

	reason, err := r.queryEndpoint(ctx)
	r.out.report.HandleReason = reason
	if err != nil {
		remedy := wait.EditSpec("Check the Garage cluster, its token, and spec.connectTo")
		return step.Block(step.GateAdminAPI.Closed(err.Error()).With(remedy))
	}
	return outcome.Continue()
}

// queryEndpoint queries the Admin API and returns the reason of the ManagementHandleReady condition.
func (r *reconciliation) queryEndpoint(ctx context.Context) (reason string, err error) {
	target, err := connect.Resolve(ctx, r.env.Client, client.ObjectKeyFromObject(r.snap.Cluster))
	if err != nil {
		return v1beta2.ReasonReconcileFailed, err
	}
	admin := &r.env.Admin
	address := r.snap.Cluster.Spec.ConnectTo.AdminAPIEndpoint
	r.out.report.Endpoints = &v1beta2.Endpoints{
		S3: target.S3, Admin: cmp.Or(address, target.Cluster.Status.Endpoints.Admin),
	}

	if address == "" {
		member, err := connect.NewPool(r.env.Client, r.env.Live, admin.Transport).Connect(ctx, target.Cluster)
		if err != nil {
			return v1beta2.ReasonAdminUnreachable, err
		}
		admin.Endpoint = member.Client
	} else {
		admin.Endpoint, err = connect.Endpoint(ctx, r.env.Live, admin.Transport, r.snap.Cluster)
		if err != nil {
			return v1beta2.ReasonAdminTokenMissing, err
		}
	}

	start := r.env.Clock.Now()
	if r.managesNodes {
		r.snap.Processes = admin.Observe(ctx, r.snap.Nodes)
	} else {
		r.snap.Processes = admin.ProbeEndpoint(ctx)
	}
	r.out.setProcesses(r.snap.Processes, start, r.env.Clock.Since(start))
	if why := r.snap.Processes.Of(observe.EndpointName).Why(); why != "" {
		return v1beta2.ReasonAdminUnreachable, errors.New(why)
	}
	return v1beta2.ReasonReconcileSuccess, nil
}

func (r *reconciliation) syncHandleRecords(ctx context.Context) outcome.Outcome {
	return disksettings.SyncHandle(ctx, r.env, r.snap.Cluster)
}

// stopIfHandleIdle ends the reconcile of a handle that manages no nodes or is suspended.
func (r *reconciliation) stopIfHandleIdle(context.Context) outcome.Outcome {
	if r.managesNodes && !r.isSuspended() {
		return outcome.Continue()
	}
	r.out.report.Idle = true
	return outcome.Retry(cmp.Or(r.out.resyncPeriod, step.WhenSettled), "resync")
}

// checkExternalNodes validates the spec of a handle and its nodes, and verifies the node IDs.
func (r *reconciliation) checkExternalNodes(ctx context.Context) outcome.Outcome {
	plan, err := render.HandlePlan(r.snap.Cluster)
	if err != nil {
		return step.RejectSpec(err.Error())
	}
	if err := checkHandleNodes(r.snap); err != nil {
		return step.RejectSpec(err.Error())
	}
	r.snap.Plan = plan
	r.warnAboutTags()

	r.identities = identity.Check(ctx, r.env, r.snap)
	r.out.report.Identity = r.identities
	return outcome.Continue()
}

func (r *reconciliation) finalizeExternalNodes(ctx context.Context) outcome.Outcome {
	out := r.finalizeNodes(ctx)
	r.out.report.Compared = !out.Stops() // a handle's spec asks for no nodes, so only deletions can be pending
	return out
}

func (r *reconciliation) connectExternalNodes(ctx context.Context) outcome.Outcome {
	return peers.RunThroughEndpoint(ctx, r.env, r.snap.WithoutLost(), r.identities)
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
