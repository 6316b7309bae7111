package retirement

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
)

// Run persists any change to the retirement and then ends the reconcile, so that other steps see only persisted state.
func Run(ctx context.Context, env step.Env, snap observe.Snapshot, journal step.Journal[Plan]) (Plan, step.Result) {
	in := buildInput(snap)
	plan := Decide(in, env.Clock.Now())
	if equality.Semantic.DeepEqual(plan.Record, in.Record) && !plan.CloseDrain {
		return plan, step.Result{}
	}
	if err := journal.Record(ctx, plan); err != nil {
		return plan, step.Abort(err)
	}
	note := "Cancelled the retirement of the site"
	if record := plan.Record; record != nil {
		note = fmt.Sprintf("Retiring the site: %d nodes are drained and %d are pending in layout version %d",
			len(record.DrainedNodeIDs), len(record.PendingNodes), record.LayoutVersion)
	}
	env.Events.Action(snap.Cluster, nil, "SiteRetirement", "Record", note)
	return plan, step.Requeue(step.WhenActed, "the retirement advanced")
}

func buildInput(snap observe.Snapshot) Input {
	cluster := snap.Cluster
	in := Input{Requested: cluster.RetirementRequested(), Record: cluster.Status.SiteRetirement}
	if !in.Requested {
		return in
	}
	in.Refusal, in.Drain = refusal(snap), cluster.Status.StorageDrain
	in.Layout = snap.Newest().Layout
	in.Factor, in.OwnerTag = int(render.Factor(cluster)), v1beta2.TagClusterUID+string(cluster.UID)
	for _, node := range snap.Nodes {
		in.Nodes = append(in.Nodes, Node{
			Name: node.Name(), ID: observe.Recorded(node.GarageNode), Gateway: node.Gateway(),
			HadRole: !observe.NeverInLayout(node.GarageNode.Status) || observe.RoleVersion(cluster, node) > 0,
		})
	}
	for _, name := range snap.DesiredNodes() {
		if _, exists := snap.Nodes.Get(name); !exists && usesRetainedPVCs(snap, name) {
			in.Nodes = append(in.Nodes, Node{Name: name, HadRole: true})
		}
	}
	return in
}

// usesRetainedPVCs reports whether a node that does not exist yet will adopt the PVCs of an undrained node.
func usesRetainedPVCs(snap observe.Snapshot, name string) bool {
	ordinal, _, _ := render.Slot(snap.Cluster.Name, name)
	return snap.Slots[ordinal] != ""
}

func refusal(snap observe.Snapshot) string {
	for _, node := range snap.Nodes {
		if why := node.Suspended(); why != "" {
			return why
		}
	}
	switch spec := snap.Cluster.Spec; {
	case spec.DeletionPolicy != v1beta2.DeletionPolicyDrain || !snap.Cluster.IsFederated():
		return "it requires spec.deletionPolicy Drain and another site in spec.remoteClusters"
	case ptr.Deref(spec.LayoutManagement.ReadOnly, false):
		return layout.ReadOnlyReason
	}
	return layout.SiteProblem(snap)
}
