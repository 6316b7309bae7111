package controller

import (
	"context"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/scanner"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/drain"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/replace"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/status"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// This file reports the gates that the decisions return. Where an operation starts only after another part of the edit
// has finished, its decision gets the input that it will have then.

// previewLayoutGates reports what would keep the layout from changing once the new nodes have started.
func previewLayoutGates(steps *preview.Steps, snap observe.Snapshot, in layout.Input, now layout.Plan) {
	steps.Note(preview.Wait, wait.Describe(layout.CheckWritable(in.ReadOnly))) // like a pause, it is deliberate
	in.ReadOnly = false
	in.OpenEnded = in.OpenEnded && (len(snap.Pools.Specs) > 0 || len(snap.DesiredNodes()) == 0)

	later := layout.Forecast(in, render.GatewayNames(snap.Cluster))
	steps.Gates(lists.Filter(later, preview.Refuses)...)
	if now.Wanted && !snap.Bootstrapping() {
		steps.Gates(lists.Filter(now.Waits(), isDelay)...)
	}
}

// isDelay reports whether the gate opens by itself, and is more than the normal order of the work.
func isDelay(w wait.Wait) bool { return !preview.Refuses(w) && w.Gate.HasDeadline() }

func previewRollout(
	ctx context.Context, steps *preview.Steps, inputs inputBuilder, snap observe.Snapshot, layoutPlan layout.Plan,
) error {
	in, err := inputs.Rollout(ctx, snap, layoutPlan)
	if err != nil {
		return err
	}
	for i, node := range in.Nodes {
		in.Nodes[i].Full = node.Full && !node.AddsDisk && !gainsRoom(*steps, snap, node.Name)
	}

	var gates []wait.Wait
	for _, turn := range rollout.Forecast(in, inputs.Env.Clock.Now()) {
		node := turn.Node
		switch {
		case node.IdentityConflict != "":
			steps.Add(preview.Blocked, node.IdentityConflict, node.Name)
			continue
		case node.Suspended != "": // like a pause, it is deliberate
			steps.Add(preview.Wait, node.Suspended, node.Name)
			continue
		case slices.ContainsFunc(turn.Gates, preview.Refuses): // the gate names the node
		case node.Pod != nil && node.Pod.Revision.Config != node.Rendered.Config:
			steps.Add(preview.Restart, "garage.toml changes", node.Name)
		default:
			steps.Add(preview.Restart, "the Pod template changes", node.Name)
		}

		for _, w := range turn.Gates {
			isSame := func(other wait.Wait) bool { return other.Gate == w.Gate && slices.Equal(other.Members, w.Members) }
			if w.Gate.HasDeadline() && !slices.ContainsFunc(gates, isSame) {
				gates = append(gates, w)
			}
		}
	}
	steps.Gates(gates...)
	return nil
}

// gainsRoom reports whether the steps give the node a larger volume or another disk, or add a storage node.
func gainsRoom(steps preview.Steps, snap observe.Snapshot, name string) bool {
	helps := func(target string) bool {
		owner, isPVC := lists.Lookup(snap.Nodes, func(node observe.Node) bool { return node.PVC(target) != nil })
		if isPVC {
			return owner.Name() == name
		}
		node, exists := snap.Nodes.Get(target)
		isGateway := (exists && node.Gateway()) || slices.Contains(render.GatewayNames(snap.Cluster), target)
		return !isGateway
	}
	return slices.ContainsFunc(steps, func(s preview.Step) bool {
		return (s.Action == preview.Expand || s.Action == preview.Create) && slices.ContainsFunc(s.Targets, helps)
	})
}

func previewDrain(
	ctx context.Context, steps *preview.Steps, inputs inputBuilder, snap observe.Snapshot, layoutPlan layout.Plan,
) error {
	steps.Note(preview.Blocked, status.ScaleDownMessage(drain.ScaleDownBlocker(snap)))
	in, err := inputs.Drain(ctx, snap, layoutPlan)
	if err != nil {
		return err
	}
	if in.Request == nil {
		return previewSiteDrain(ctx, steps, inputs, snap, layoutPlan)
	}
	node, _ := snap.Nodes.Get(in.Request.Name)
	if node.GarageNode != nil && node.Confirms(v1beta2.AnnotationAcknowledgeLostSource) {
		return nil // the drain annotation is part of the acknowledgement
	}

	if !snap.Cluster.IsRetiring() { // the retirement names its nodes itself
		const reason = "the data moves to the other nodes and is verified there"
		steps.Add(preview.Drain, reason, in.Request.Name)
		for _, other := range in.Others {
			steps.Add(preview.Drain, reason, other.Name)
		}
	}

	in.Trials = nil // only the operator can start one
	previewScan(steps, snap, node)
	gates := drain.Decide(in, inputs.Env.Clock.Now()).Gates
	if inputs.Env.OperatorImage == "" { // the scan cannot be rendered without it
		gates = slices.DeleteFunc(gates, func(w wait.Wait) bool { return w.Gate == drain.GateDirectories })
	}
	steps.Gates(gates...)
	return nil
}

// previewScan reports a node whose PVCs show that the trial scan of its drain would fail.
func previewScan(steps *preview.Steps, snap observe.Snapshot, node observe.Node) {
	pvc := render.ExclusivePVC(node.Pod, node.PVCs)
	if pvc != "" && !scanner.UsesSidecar(snap.Cluster, node) {
		closed := drain.GateDirectories.Closedf("a drain cannot scan PVC %s, which is ReadWriteOncePod", pvc)
		steps.Note(preview.Blocked, wait.Describe(closed.With(scanner.UseSidecar)))
	}
}

// withDrainRequested returns a copy of the snapshot in which the node at index i has the drain annotation.
func withDrainRequested(snap observe.Snapshot, i int) observe.Snapshot {
	snap.Nodes = slices.Clone(snap.Nodes)
	snap.Nodes[i].GarageNode = snap.Nodes[i].GarageNode.DeepCopy()
	metav1.SetMetaDataAnnotation(&snap.Nodes[i].GarageNode.ObjectMeta, v1beta2.AnnotationDrain, "true")
	return snap
}

// previewCycleDrain reports what would block the drain that ends a new cycle. By then the replacement has joined, and
// cancelling needs a drain too.
func previewCycleDrain(
	ctx context.Context, steps *preview.Steps, inputs inputBuilder, snap observe.Snapshot, layoutPlan layout.Plan,
) error {
	cycles := replace.Decide(snap, assumeSettled)
	i := slices.IndexFunc(snap.Nodes, func(node observe.Node) bool { return cycles[node.Name()].Action == replace.Create })
	if i < 0 {
		return nil
	}

	previewScan(steps, snap, snap.Nodes[i])
	in, err := inputs.Drain(ctx, withDrainRequested(snap, i), layoutPlan)
	if err != nil {
		return err
	}

	in.Growing = true // the replacement provides a node and its space
	previewLaterDrain(steps, "The replacement", drain.Decide(in, inputs.Env.Clock.Now()).Gates)
	return nil
}

// previewSiteDrain reports what would block the drains of a retiring site, which start once its gateways have left.
func previewSiteDrain(
	ctx context.Context, steps *preview.Steps, inputs inputBuilder, snap observe.Snapshot, layoutPlan layout.Plan,
) error {
	if !snap.Cluster.IsRetiring() {
		return nil
	}
	pending := snap.Cluster.Status.SiteRetirement.PendingNodes
	i := slices.IndexFunc(snap.Nodes, func(node observe.Node) bool { return slices.Contains(pending, node.Name()) })
	if i < 0 {
		return nil
	}

	previewScan(steps, snap, snap.Nodes[i])
	in, err := inputs.Drain(ctx, snap.WithoutGateways(), layoutPlan)
	if err != nil {
		return err
	}

	minHealthy := in.MinHealthy
	in.MinHealthy = 0 // the decision would count the roles of the gateways
	gates := drain.Decide(in, inputs.Env.Clock.Now()).Gates
	previewLaterDrain(steps, "The retirement", append(gates, layout.CheckMinHealthy(countRemoteRoles(snap), minHealthy)))
	return nil
}

// countRemoteRoles returns the number of roles in the layout that belong to no node of this site.
func countRemoteRoles(snap observe.Snapshot) int {
	return lists.Count(snap.Newest().Layout.Roles, func(role adminapi.NodeRole) bool {
		_, isLocal := snap.Nodes.WithID(role.ID)
		return !isLocal
	})
}

// previewLaterDrain reports the gates that will still be closed when a drain that cannot start yet has its turn.
func previewLaterDrain(steps *preview.Steps, operation string, gates []wait.Wait) {
	for _, closed := range lists.Filter(gates, preview.Refuses) {
		steps.Note(preview.Blocked, operation+" ends with a drain: "+wait.Describe(closed))
	}
}

// previewHealth reports the nodes without whose answer the gates of the steps cannot be evaluated. Only a change that
// moves all data of a node needs an answer from a node that is down, because any other may be its repair.
func previewHealth(steps *preview.Steps, snap observe.Snapshot) {
	needsAll := steps.Has(preview.Drain, preview.Replace, preview.Migrate)
	if !needsAll && !steps.Has(preview.Restart, preview.Rebalance, preview.Verify, preview.Stop) {
		return
	}

	members := health.Members(snap)
	for _, member := range members {
		node, _ := snap.Nodes.Get(member.Name)
		_, answers := member.Report.Get()
		isSilent := !answers && !member.External && member.ID != "" && health.Counts(members, member)
		if isSilent && (needsAll || node.Ready()) {
			steps.Add(preview.Unknown, "no answer, so it is unknown whether the operator would allow the change", member.Name)
		}
	}
	if !steps.Has(preview.Wait) {
		steps.Note(preview.Wait, health.WhyUnhealthy(members))
	}
}
