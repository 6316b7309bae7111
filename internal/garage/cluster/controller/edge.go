package controller

import (
	"cmp"
	"context"
	"errors"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/sites"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// gateEdgeRoles waits for the roles of deleted edge gateways to leave the layout of the storage cluster.
var gateEdgeRoles = wait.Gate{Name: "EdgeRolesRemoved", Patience: wait.Startup, Reason: v1beta2.ReasonDeleting}

// removeEdgeRoles removes the roles of a deleted GarageCluster's edge gateways, which would block every later layout
// change. It returns what the deletion is waiting for, or nil once the gateways can stop.
func (r *Reconciler) removeEdgeRoles(ctx context.Context, cluster *v1beta2.GarageCluster) ([]wait.Wait, error) {
	neverWroteLayout := cluster.Status.LayoutChange.Version == 0
	if cluster.Spec.DeletionPolicy == v1beta2.DeletionPolicyDestroy || neverWroteLayout {
		return nil, nil
	}

	env := r.env()
	site, err := sites.Storage(ctx, env, cluster)
	switch {
	case errors.Is(err, connect.ErrClusterGone):
		return nil, nil
	case apierrors.IsNotFound(err): // namespace deletion removes the token first
		r.Events.Warning(cluster, nil, "GatewayRolesRemain", "Delete", "Cannot remove the gateway roles: "+err.Error())
		return nil, nil
	}

	build := func(_ context.Context, snap observe.Snapshot) layout.Input {
		snap.Nodes = nil
		in := layout.BuildInput(snap, layout.Constraints{})
		in.Teardown = true
		return in
	}
	snap := observe.Snapshot{Cluster: cluster, Sites: observe.ObserveSites(ctx, []observe.Site{site})}
	// No journal is needed: after a crash, the same removal is planned again and matches the staged change.
	unjournalled := step.Journal[layout.Plan]{Intend: func(context.Context, layout.Plan) error { return nil }}
	plan := layout.Decide(build(ctx, snap))
	plan, result := layout.Run(ctx, env, snap, plan, build, unjournalled)

	view, _ := snap.Sites[0].View.Get()
	if !plan.Wanted && layout.Settled(view.History) {
		return nil, nil
	}

	causes := lists.Map(append(result.Waits, plan.Waits()...), func(w wait.Wait) string { return w.Cause })
	cause := "the removal of the gateway roles is waiting: " + cmp.Or(msgfmt.Clauses(causes), "the layout is syncing")
	remedy := wait.EditSpec("To leave the gateway roles in the layout instead, set spec.deletionPolicy to Destroy")
	return wait.Closed(gateEdgeRoles.Closed(cause).With(remedy)), nil
}
