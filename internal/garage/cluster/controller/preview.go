package controller

import (
	"cmp"
	"context"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/credentials"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/housekeeping"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/sites"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/commands"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/drain"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/lostnode"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/outofservice"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/replace"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/replicationfactor"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/retiresite"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/monitor"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/status"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/disksettings"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/expansion"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/nodepool"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/reclaim"
	"github.com/holdfast-dev/holdfast/internal/kit/autorecovery"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// assumeSettled makes a preview show what a replacement does once the layout has settled.
const assumeSettled = true

// Preview returns what reconciling the cluster would do. edited, if not nil, replaces or adds one of its GarageNodes.
// r.Client must be a dry-run client.
func (r *Reconciler) Preview(
	ctx context.Context, cluster *v1beta2.GarageCluster, edited *v1beta1.GarageNode,
) preview.Steps {
	switch {
	case cluster.IsHandle():
		return preview.Only(preview.Skipped, "The manifest is valid. Changes to an external cluster are not predicted.")
	case cluster.Spec.Maintenance.IsSuspended():
		return previewSuspension(ctx, r.env(), cluster)
	case cluster.Status.FactorMigration.Running():
		return preview.Only(preview.Wait, replicationfactor.Summary(cluster.Status.FactorMigration))
	}
	if steps := reclaim.Preview(ctx, r.env(), cluster); len(steps) > 0 {
		return steps
	}

	state := reconciliation{
		env: r.env(), out: &reporter{}, defaultImage: r.DefaultImage, snap: observe.Snapshot{Cluster: cluster},
		podDefaults: r.PodDefaults,
	}
	steps, ok := state.prepareSnapshot(ctx, edited)
	if !ok {
		steps.Note(preview.Blocked, wait.Describe(state.out.report.Failures...))
		if len(steps) == 0 {
			steps.Note(preview.Unknown, "A request to the API server failed. Try again.")
		}
		return steps
	}

	state.offerRendered(ctx)
	env := state.env
	snap := state.snap
	env.Admin.Port, _ = snap.Plan.Ports()
	snap.Sites = sites.Observe(ctx, env, cluster)
	snap.Processes = env.Admin.Observe(ctx, snap.Nodes)
	return append(previewDecisions(ctx, env, snap, state.pools), steps...)
}

// PreviewFirstNode returns what would block a GarageNode whose GarageCluster does not exist yet.
func PreviewFirstNode(ctx context.Context, live client.Reader, node *v1beta1.GarageNode) preview.Steps {
	return workload.PreviewStarts(ctx, live, observe.Node{GarageNode: node})
}

// previewSuspension names the nodes whose data the user would lose by stopping them.
func previewSuspension(ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster) preview.Steps {
	steps := preview.Only(preview.Wait, "spec.maintenance.suspended is true")
	nodes, err := observe.Read(ctx, env.Client, env.Backing, cluster)
	if err != nil {
		steps.Fail(err)
	}

	ephemeral := nodes.NamesWhere(func(node observe.Node) bool {
		return !node.Gateway() && node.Pod != nil && render.EphemeralVolume(node.Pod.Spec) != ""
	})
	steps.Add(preview.Caution, "the data on an EmptyDir is lost if you stop the node", ephemeral...)
	return steps
}

// previewDecisions runs the decisions of the steps that follow the rendering.
func previewDecisions(ctx context.Context, env step.Env, snap observe.Snapshot, pools *nodepool.State) preview.Steps {
	// The operator records a retirement before the other operations decide.
	record, retirement := retiresite.Preview(snap, env.Clock.Now())
	retirement.Note(preview.Blocked, wait.Describe(status.CheckRetirementSpelling(snap.Cluster)))
	snap = withRetirement(snap, record)

	// A preview observes the cluster once, and assumes that a healthy cluster stays healthy.
	inputs := inputBuilder{Env: env, Memory: &observations{}}
	earlier := env.Clock.Now().Add(-health.StablePeriod)
	inputs.Memory.Health.Observe(snap.WithoutLost().Processes.Incarnations(), true /* healthy */, earlier)
	layoutInput := inputs.Layout(ctx, snap)
	layoutPlan := layout.Decide(layoutInput)

	steps := slices.Concat(
		retirement,
		pools.Preview(),
		outofservice.Preview(snap),
		expansion.Preview(ctx, env, snap),
		housekeeping.PreviewWorkers(ctx, env, snap),
		workload.PreviewPVCMetadata(snap),
		workload.PreviewStarts(ctx, env.Live, snap.Nodes...),
		replicationfactor.Preview(ctx, env, snap, layoutPlan),
		commands.Preview(ctx, snap, layoutInput),
		lostnode.Preview(lostnode.Input{Snapshot: snap, Layout: layoutPlan, Now: env.Clock.Now()}),
	)
	steps.Gates(autorecovery.CheckInstalled(snap.Cluster.Spec.AutomaticRecovery, env.AutomaticRecovery))
	previewMembers(&steps, snap)
	workload.PreviewDisks(&steps, snap)
	previewRoles(&steps, snap, layoutInput)
	if steps.Has(preview.Create, preview.Rebalance) {
		previewLayoutGates(&steps, snap, layoutInput, layoutPlan)
	}

	if err := previewRollout(ctx, &steps, inputs, snap, layoutPlan); err != nil {
		steps.Fail(err)
	}
	if err := previewDrain(ctx, &steps, inputs, snap, layoutPlan); err != nil {
		steps.Fail(err)
	}
	if err := previewCycleDrain(ctx, &steps, inputs, snap, layoutPlan); err != nil {
		steps.Fail(err)
	}
	monitor.Preview(&steps, snap.WithoutLost(), env.Clock.Now())
	previewHealth(&steps, snap.WithoutLost())

	changing := changingStorage(snap, layoutInput, pools)
	for i, s := range steps {
		steps[i].Reason = strings.TrimSpace(s.Reason + dataToMove(ctx, env, snap, s, changing))
	}
	return steps
}

// withRetirement returns a copy of the snapshot with another status.siteRetirement.
func withRetirement(snap observe.Snapshot, record *v1beta2.SiteRetirement) observe.Snapshot {
	snap.Cluster = snap.Cluster.DeepCopy()
	snap.Cluster.Status.SiteRetirement = record
	return snap
}

// changingStorage returns the names of the storage nodes that are new, or get another zone or capacity.
func changingStorage(snap observe.Snapshot, in layout.Input, pools *nodepool.State) sets.Set[string] {
	names := sets.New(snap.DesiredNodes()...)
	names.Insert(lists.Map(snap.WithoutGateways().Nodes, observe.Node.Name)...)
	for _, s := range pools.Preview() {
		names.Insert(s.Targets...)
	}
	for _, node := range in.Nodes {
		unchanged := slices.ContainsFunc(snap.Newest().Layout.Roles, func(role adminapi.NodeRole) bool {
			return role.ID == node.ID && role.Zone == node.Role.Zone && role.Capacity == node.Role.Capacity
		})
		if unchanged {
			names.Delete(node.Name)
		}
	}
	return names
}

// dataToMove returns a remark on how much data a step moves, or "". A node stores at most one replica of each block.
func dataToMove(
	ctx context.Context, env step.Env, snap observe.Snapshot, s preview.Step, changing sets.Set[string],
) string {
	leaves := s.Action == preview.Drain || s.Action == preview.Replace
	subject := ""
	replicas := int32(1)
	if !leaves {
		moves := slices.Contains([]preview.Action{preview.Create, preview.Rebalance, preview.Migrate}, s.Action)
		affectsStorage := len(s.Targets) == 0 || changing.HasAny(s.Targets...)
		if !moves || !affectsStorage {
			return ""
		}
		subject = "a storage node may receive "
		replicas = render.Factor(snap.Cluster)
	}

	// A node that leaves moves its own data. Any other change can move data from every storage node.
	var ids []adminapi.NodeID
	for _, role := range snap.Newest().Layout.StorageRoles() {
		node, exists := snap.Nodes.WithID(role.ID)
		isTarget := exists && slices.Contains(s.Targets, node.Name())
		if isTarget || !leaves {
			ids = append(ids, role.ID)
		}
	}

	amount := drain.DescribeStored(ctx, env, snap, ids, uint64(replicas))
	switch amount {
	case "":
		return ""
	case drain.UnknownAmount:
		return " (" + amount + ")"
	}
	return " (" + subject + amount + ")"
}

// prepareSnapshot reads and renders the cluster as it would be once the operator has updated its GarageNodes. If that
// fails, the steps or the reporter have the cause. Otherwise the steps concern nodes that the snapshot lacks.
func (r *reconciliation) prepareSnapshot(ctx context.Context, edited *v1beta1.GarageNode) (preview.Steps, bool) {
	if err := r.readNodesAndPVCs(ctx); err != nil {
		return preview.Failure(err), false
	}
	if edited != nil {
		if node, exists := r.snap.Nodes.Get(edited.Name); exists {
			*node.GarageNode = *edited
		} else {
			r.snap.Nodes = append(r.snap.Nodes, observe.Node{GarageNode: edited})
		}
	}

	var steps preview.Steps
	r.secrets = credentials.Preview(ctx, r.env, r.snap.Cluster)
	steps.Note(preview.Unknown, wait.Describe(r.secrets.Wait))
	steps.Add(preview.Blocked, "the Secret exists and belongs to another owner", r.secrets.Foreign...)
	if len(steps) > 0 {
		return steps, false
	}
	if out := r.runUntilStop(ctx, r.readPools, r.checkPodExtras, r.renderSpec, r.readPublicEndpoints); out.Stops() {
		return nil, false
	}

	// Apply in memory what the first reconciles would write, and then render again.
	holders, _ := workload.SettingsHolders(ctx, r.env, r.snap, r.desired.Nodes) // readDiskRecords reports an error
	holders = append(holders, r.pools.SettingsHolders(r.snap.Plan)...)
	inherited := disksettings.Inherit(r.snap.Cluster, holders)
	r.snap.Cluster.Status.DefaultImage = inherited.DefaultImage
	r.snap.Cluster.Status.PodDefaults = inherited.PodDefaults
	updateNodes(r.snap, slices.Concat(r.desired.Nodes, r.snap.Plan.Gateways(), r.pools.DesiredMembers(r.snap.Plan)))
	r.snap.Zones = observe.ResolveZones(ctx, r.env.Client, r.snap.Nodes)
	if out := r.runUntilStop(ctx, r.renderSpec, r.readPublicEndpoints, r.readDiskRecords); out.Stops() {
		return nil, false
	}

	if inherited.FactorMigration.Running() {
		steps.Note(preview.Wait, replicationfactor.Summary(inherited.FactorMigration))
		return steps, false
	}
	if out := r.runUntilStop(ctx, r.checkDiskSettings); out.Stops() {
		return nil, false
	}

	recreated := r.snap
	recreated.Cluster = r.snap.Cluster.DeepCopy()
	recreated.Cluster.Status = inherited
	return workload.PreviewSurplus(recreated, r.retained, r.holders), true
}

// updateNodes copies the fields that the operator manages into the snapshot's GarageNodes.
func updateNodes(snap observe.Snapshot, desired []*v1beta1.GarageNode) {
	for _, object := range desired {
		node, exists := snap.Nodes.Get(object.Name)
		if !exists {
			continue
		}
		from := render.KeepLargerSizes(object, node.GarageNode).Spec
		to := &node.GarageNode.Spec
		to.Zone = from.Zone
		to.ZoneFrom = from.ZoneFrom
		to.Capacity = from.Capacity
		to.Network.RPCPublicAddr = cmp.Or(from.Network.RPCPublicAddr, to.Network.RPCPublicAddr)
		if !node.Gateway() {
			to.Storage = from.Storage
		}
	}
}

func previewMembers(steps *preview.Steps, snap observe.Snapshot) {
	cluster := snap.Cluster
	gateways := render.GatewayNames(snap.Cluster)
	for _, name := range slices.Concat(snap.DesiredNodes(), gateways) {
		if _, exists := snap.Nodes.Get(name); !exists {
			steps.Add(preview.Create, "", name)
		}
	}
	cycles := replace.Decide(snap, assumeSettled)
	for _, node := range snap.Nodes {
		state := cycles[node.Name()]
		isManagedGateway := node.Gateway() && metav1.IsControlledBy(node.GarageNode, cluster) &&
			cluster.Spec.LayoutPolicy != v1beta2.LayoutPolicyManual
		switch {
		case node.GarageNode.ResourceVersion == "": // only in the previewed manifest
			steps.Add(preview.Create, "", node.Name())
		case state.Wait.Gate.Reason == v1beta1.ReasonCycleBlocked:
			steps.Add(preview.Blocked, state.Wait.Cause, node.Name())
		case state.Phase != "":
			steps.Add(preview.Replace, state.Sibling+" joins first", node.Name())
		case isManagedGateway && !slices.Contains(gateways, node.Name()):
			steps.Add(preview.Remove, "a gateway stores no objects", node.Name())
		}
	}
}

func previewRoles(steps *preview.Steps, snap observe.Snapshot, in layout.Input) {
	current := snap.Newest().Layout
	switch {
	case current.Version == 0 && !snap.Bootstrapping():
		steps.Note(preview.Unknown, "No node reported the layout.")
	case current.Version > 0 && current.Redundancy != in.Redundancy:
		steps.Note(preview.Rebalance, "the zone redundancy changes")
	}

	for _, node := range in.Nodes {
		i := slices.IndexFunc(current.Roles, func(role adminapi.NodeRole) bool { return role.ID == node.ID })
		switch {
		case i < 0 || node.Leaving || node.Remote || current.Roles[i].Equal(node.Role):
			continue // the node has no role that this site would change
		case node.Blocked != "":
			steps.Add(preview.Blocked, node.Blocked, node.Name)
		default:
			steps.Add(preview.Rebalance, "a new layout version changes the capacity, zone or tags", node.Name)
		}
	}
}
