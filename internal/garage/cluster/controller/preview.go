package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/credentials"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/sites"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/tuning"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/zones"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operations"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/rollout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/cycle"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/drain"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/factor"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/recovery"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/expansion"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/nodepool"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
)

// Preview returns what reconciling the cluster would do. edited, if not nil, replaces or adds one of its GarageNodes.
// r.Client must be a dry-run client.
func (r *Reconciler) Preview(
	ctx context.Context, cluster *v1beta2.GarageCluster, edited *v1beta1.GarageNode,
) preview.Steps {
	switch {
	case cluster.IsHandle():
		return preview.Only(preview.Skipped, "The manifest is valid. Changes to an external cluster are not predicted.")
	case ptr.Deref(cluster.Spec.Maintenance.Suspended, false):
		return preview.Only(preview.Wait, "spec.maintenance.suspended is true")
	case cluster.Status.FactorMigration.Running():
		return preview.Only(preview.Wait, factor.Summary(cluster.Status.FactorMigration))
	}
	p := previewer{pipeline: pipeline{
		env: r.env(), out: &reporter{}, defaultImage: r.DefaultImage,
		snap: observe.Snapshot{Cluster: cluster}, poolStep: nodepool.Step{Version: r.Pools},
	}}
	if !p.prepare(ctx, edited) {
		p.steps.Note(preview.Blocked, p.out.report.Failure.Text)
		if len(p.steps) == 0 {
			p.steps.Note(preview.Unknown, "A request to the API server failed. Try again.")
		}
		return p.steps
	}
	p.env.Admin.Port, _ = p.snap.Plan.Ports()
	p.snap.Sites, p.snap.Processes = sites.Observe(ctx, p.env, cluster), p.env.Admin.Observe(ctx, p.snap.Nodes)
	inputs := topology.Inputs{Env: p.env, Memory: &topology.Memory{}, ScanImage: r.ScanImage}
	layoutInput := inputs.Layout(ctx, p.snap)
	layoutPlan := layout.Decide(layoutInput)

	p.steps = slices.Concat(p.pools.Preview(), expansion.Preview(ctx, p.env, p.snap), tuning.Preview(ctx, p.env, p.snap))
	if factor.Pending(cluster) {
		p.steps.Note(preview.Migrate, fmt.Sprintf("Changing the replication factor from %d to %d stops all nodes, "+
			"so S3 is unavailable. It starts once the annotation %s confirms it and its checks pass.",
			render.Factor(cluster), render.DesiredFactor(cluster), v1beta2.AnnotationPurgeClusterLayout))
		lost, consent := factor.Discards(cluster, render.Factor(cluster), render.DesiredFactor(cluster))
		p.steps.Discard(consent, lost)
	}
	p.steps = slices.Concat(p.steps, operations.Preview(cluster.Annotations, layoutInput),
		recovery.Preview(recovery.Input{Snapshot: p.snap, Layout: layoutPlan, Now: p.env.Clock.Now()}))
	p.previewMembers()
	p.previewRoles(layoutInput)
	if layoutInput.ReadOnly && p.steps.Has(preview.Create, preview.Rebalance) {
		p.steps.Note(preview.Wait, layout.ReadOnlyReason)
	}
	if err := errors.Join(p.previewRollout(ctx, inputs, layoutPlan), p.previewDrain(ctx, inputs, layoutPlan),
		p.previewCycleDrain(ctx, inputs, layoutPlan)); err != nil {
		p.steps.Note(preview.Unknown, err.Error())
	}
	if p.steps.Has(preview.Restart, preview.Drain, preview.Rebalance) {
		p.steps.Note(preview.Wait, health.Why(health.Members(p.snap), ""))
	}
	return p.steps
}

// A previewer runs the pipeline up to the rendering, and then only the decisions of the later steps.
type previewer struct {
	pipeline
	steps preview.Steps
}

// prepare reads and renders the cluster as it would be once the operator has updated its GarageNodes.
func (p *previewer) prepare(ctx context.Context, edited *v1beta1.GarageNode) bool {
	retained, err := p.readObjects(ctx)
	if err != nil {
		p.steps.Note(preview.Unknown, err.Error())
		return false
	}
	if edited != nil {
		if node, exists := p.snap.Nodes.Get(edited.Name); exists {
			*node.GarageNode = *edited
		} else {
			p.snap.Nodes = append(p.snap.Nodes, observe.Node{GarageNode: edited})
		}
	}
	secrets := credentials.Preview(ctx, p.env.Live, p.snap.Cluster, p.snap.MayHaveStarted())
	p.steps.Note(preview.Unknown, secrets.Wait)
	p.steps.Add(preview.Blocked, "the Secret exists and belongs to another owner", secrets.Foreign...)
	if len(p.steps) > 0 || !p.readPools(ctx) || !p.checkPodExtras(ctx) {
		return false
	}
	objects, ok := p.renderSpec(ctx, secrets, retained)
	if ok {
		_, ok = p.checkDiskSettings(ctx, objects)
	}
	if !ok {
		return false
	}
	p.updateNodes(slices.Concat(objects.Nodes, p.snap.Plan.Gateways(), p.pools.DesiredMembers(p.snap.Plan)))
	p.snap.Zones = zones.Resolve(ctx, p.env.Client, p.snap.Nodes)
	_, ok = p.renderSpec(ctx, secrets, retained)
	return ok
}

// updateNodes copies the fields that the operator manages into the snapshot's GarageNodes.
func (p *previewer) updateNodes(desired []*v1beta1.GarageNode) {
	for _, object := range desired {
		node, exists := p.snap.Nodes.Get(object.Name)
		if !exists {
			continue
		}
		from, to := render.KeepLargerSizes(object, node.GarageNode).Spec, &node.GarageNode.Spec
		to.Zone, to.ZoneFrom, to.Capacity = from.Zone, from.ZoneFrom, from.Capacity
		to.Network.RPCPublicAddr = cmp.Or(from.Network.RPCPublicAddr, to.Network.RPCPublicAddr)
		if !node.Gateway() {
			to.Storage = from.Storage
		}
	}
}

func (p *previewer) previewMembers() {
	cluster, gateways := p.snap.Cluster, render.GatewayNames(p.snap.Cluster)
	for _, name := range slices.Concat(p.snap.DesiredNodes(), gateways) {
		if _, exists := p.snap.Nodes.Get(name); !exists {
			p.steps.Add(preview.Create, "", name)
		}
	}
	cycles := cycle.Decide(p.snap, true)
	for _, node := range p.snap.Nodes {
		switch state := cycles[node.Name()]; {
		case node.GarageNode.ResourceVersion == "":
			p.steps.Add(preview.Create, "", node.Name())
		case state.Reason == v1beta1.ReasonCycleBlocked:
			p.steps.Add(preview.Blocked, state.Message, node.Name())
		case state.Phase != "":
			p.steps.Add(preview.Replace, state.Sibling+" joins first", node.Name())
		case node.Gateway() && metav1.IsControlledBy(node.GarageNode, cluster) &&
			cluster.Spec.LayoutPolicy != v1beta2.LayoutPolicyManual && !slices.Contains(gateways, node.Name()):
			p.steps.Add(preview.Remove, "a gateway stores no objects", node.Name())
		}
	}
}

func (p *previewer) previewRoles(in layout.Input) {
	current := p.snap.Newest().Layout
	switch {
	case current.Version == 0 && !p.snap.Bootstrapping():
		p.steps.Note(preview.Unknown, "No node reported the layout.")
	case current.Version > 0 && current.Redundancy != in.Redundancy:
		p.steps.Note(preview.Rebalance, "the zone redundancy changes")
	}
	for _, node := range in.Nodes {
		i := slices.IndexFunc(current.Roles, func(role adminapi.NodeRole) bool { return role.ID == node.ID })
		switch {
		case i < 0 || node.Leaving || node.Remote || current.Roles[i].Equal(node.Role):
		case node.Blocked != "":
			p.steps.Add(preview.Blocked, node.Blocked, node.Name)
		default:
			p.steps.Add(preview.Rebalance, "a new layout version changes the capacity, zone or tags", node.Name)
		}
	}
}

func (p *previewer) previewRollout(ctx context.Context, inputs topology.Inputs, layoutPlan layout.Plan) error {
	in, err := inputs.Rollout(ctx, p.snap, layoutPlan)
	if err != nil {
		return err
	}
	behind := rollout.Decide(in, p.env.Clock.Now()).Behind
	for _, node := range in.Nodes {
		switch problem := cmp.Or(node.PVCProblem, node.LimitProblem, node.IdentityConflict); {
		case !slices.Contains(behind, node.Name):
		case problem != "":
			p.steps.Add(preview.Blocked, problem, node.Name)
		case node.Suspended != "":
			p.steps.Add(preview.Wait, node.Suspended, node.Name)
		case node.Pod != nil && node.Pod.Revision.Config != node.Rendered.Config:
			p.steps.Add(preview.Restart, "garage.toml changes", node.Name)
		default:
			p.steps.Add(preview.Restart, "the Pod template changes", node.Name)
		}
	}
	return nil
}

// lastingGates are the preconditions of a drain that only the user can satisfy.
var lastingGates = []string{
	drain.GateMode, drain.GatePeers, drain.GateVersions, drain.GateEngine, drain.GateSurvivors, drain.GateFreeSpace,
	drain.GateStaging, layout.GateMinHealthy, layout.GateWritable,
}

func (p *previewer) previewDrain(ctx context.Context, inputs topology.Inputs, layoutPlan layout.Plan) error {
	p.steps.Note(preview.Blocked, drain.ScaleDownBlocker(p.snap))
	in, err := inputs.Drain(ctx, p.snap, layoutPlan)
	if err != nil || in.Request == nil {
		return err
	}
	if node, _ := p.snap.Nodes.Get(in.Request.Name); node.GarageNode != nil &&
		node.Confirms(v1beta2.AnnotationAcknowledgeLostSource) {
		return nil // the drain annotation is part of the acknowledgement
	}
	const reason = "the data moves to the other nodes and is verified there"
	p.steps.Add(preview.Drain, reason, in.Request.Name)
	for _, other := range in.Others {
		p.steps.Add(preview.Drain, reason, other.Name)
	}
	for _, gate := range drain.Decide(in, p.env.Clock.Now()).Gates {
		switch {
		case gate.Name == drain.GateHealthy: // needs two observations
		case gate.Name == drain.GateDirectories: // tries the disk-scan Pod, which needs the operator's permissions
		case slices.Contains(lastingGates, gate.Name):
			p.steps.Note(preview.Blocked, gate.Why)
		default:
			p.steps.Note(preview.Wait, gate.Why)
		}
	}
	return nil
}

// cycleGates are the preconditions of a drain that adding a node does not satisfy.
var cycleGates = []string{drain.GateMode, drain.GatePeers, drain.GateVersions, drain.GateEngine}

// previewCycleDrain reports what would block the drain that ends a new cycle. By then the replacement has joined, and
// cancelling needs a drain too.
func (p *previewer) previewCycleDrain(ctx context.Context, inputs topology.Inputs, layoutPlan layout.Plan) error {
	snap, cycles := p.snap, cycle.Decide(p.snap, true)
	i := slices.IndexFunc(snap.Nodes, func(node observe.Node) bool { return cycles[node.Name()].Action == cycle.Create })
	if i < 0 {
		return nil
	}
	snap.Nodes = slices.Clone(snap.Nodes)
	snap.Nodes[i].GarageNode = snap.Nodes[i].GarageNode.DeepCopy()
	metav1.SetMetaDataAnnotation(&snap.Nodes[i].GarageNode.ObjectMeta, v1beta2.AnnotationDrain, "true")
	in, err := inputs.Drain(ctx, snap, layoutPlan)
	if err != nil {
		return err
	}
	for _, gate := range drain.Decide(in, p.env.Clock.Now()).Gates {
		if slices.Contains(cycleGates, gate.Name) {
			p.steps.Note(preview.Blocked, "The replacement ends with a drain: "+gate.Why)
		}
	}
	return nil
}
