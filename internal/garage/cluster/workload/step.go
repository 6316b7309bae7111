package workload

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/metadatadir"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/credentials"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render/podextras"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/neighbours"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// Retained describes the PVCs that may contain data of this GarageCluster or of a previous one with the same name.
type Retained struct {
	// PVCs are all such PVCs.
	PVCs []corev1.PersistentVolumeClaim
	// Adoptable is the set of desired nodes that do not exist yet and will adopt a retained PVC.
	Adoptable map[string]bool
	// Orphaned names the PVCs that belong to no existing or desired node.
	Orphaned []string
	// Slots is the value of observe.Snapshot.Slots.
	Slots map[int]string
}

// FindRetained lists the PVCs that carry a cluster annotation, which means that they were never drained.
func FindRetained(ctx context.Context, reader client.Reader, snap observe.Snapshot) (Retained, error) {
	var list corev1.PersistentVolumeClaimList
	if err := observe.ListLabelled(ctx, reader, snap.Cluster, &list); err != nil {
		return Retained{}, fmt.Errorf("listing PVCs: %w", err)
	}

	snap.Slots = occupiedSlots(snap, list.Items)
	retained := Retained{Adoptable: map[string]bool{}, Slots: snap.Slots}
	desired := snap.DesiredNodes()
	for _, pvc := range list.Items {
		if pvc.Annotations[v1beta2.AnnotationClusterUID] == "" {
			continue
		}
		retained.PVCs = append(retained.PVCs, pvc)
		node := pvc.Labels[v1beta2.LabelNode]
		_, exists := snap.Nodes.Get(node)
		switch {
		case exists: // the PVC is in use
		case slices.Contains(desired, node):
			retained.Adoptable[node] = true
		default:
			retained.Orphaned = append(retained.Orphaned, pvc.Name)
		}
	}

	slices.Sort(retained.Orphaned)
	return retained, nil
}

// occupiedSlots returns the node for each ordinal: an existing GarageNode, or else the previous user of undrained PVCs.
// During a cycle, the source keeps its ordinal until it is deleted. The successor of a replaced node has the same name,
// so that it does not adopt the PVCs which an earlier cycle has retained.
func occupiedSlots(snap observe.Snapshot, pvcs []corev1.PersistentVolumeClaim) map[int]string {
	var existing, undrained []string
	for _, node := range snap.Nodes {
		if _, auto := render.Ordinal(node.GarageNode); auto {
			existing = append(existing, node.Name())
		}
	}

	for _, pvc := range pvcs {
		if pvc.Annotations[v1beta2.AnnotationClusterUID] != "" {
			undrained = append(undrained, pvc.Labels[v1beta2.LabelNode])
		}
	}

	slots := map[int]string{}
	for _, lost := range snap.Cluster.Status.LostNodes {
		ordinal, _, generated := render.Slot(snap.Cluster.Name, lost.GarageNodeName)
		if generated && ptr.Deref(lost.Replace, false) {
			slots[ordinal] = lost.GarageNodeName
		}
	}

	maps.Copy(slots, oldestByOrdinal(snap.Cluster.Name, undrained))
	maps.Copy(slots, oldestByOrdinal(snap.Cluster.Name, existing))
	return slots
}

// oldestByOrdinal returns, for each ordinal, the node name that has been through the fewest cycles.
func oldestByOrdinal(cluster string, names []string) map[int]string {
	slots := map[int]string{}
	fewest := map[int]int{}
	for _, name := range names {
		ordinal, cycles, ok := render.Slot(cluster, name)
		if !ok {
			continue
		}
		if least, seen := fewest[ordinal]; !seen || cycles < least {
			slots[ordinal] = name
			fewest[ordinal] = cycles
		}
	}
	return slots
}

// Defaults are what the operator's flags contribute to every cluster.
type Defaults struct {
	Pods podspec.Defaults
	// GarageImage is the default of spec.image, and OwnImage is the operator's image.
	GarageImage, OwnImage string
}

// Render builds the desired objects. It blocks the reconcile if the spec is unsupported or would lose retained
// data. The plan is returned even then, provided that the cluster-wide settings are valid.
func Render(
	snap observe.Snapshot, secrets credentials.Plan, retained Retained, operator Defaults, now time.Time,
) (*render.Plan, Objects, outcome.Outcome) {
	in := render.Input{
		Cluster:      snap.Cluster,
		DefaultImage: defaultImage(snap, operator.GarageImage),
		Pools:        snap.Pools.Specs,
		HasMetadata:  retained.hasMetadata(snap.Cluster),
		RPC:          render.SecretKey{Name: secrets.RPC, Key: render.KeyRPCSecret},
		Admin:        render.SecretKey{Name: secrets.Static, Key: render.KeyAdminToken},
	}
	setPodDefaults(&in, snap, operator.Pods)
	setLauncher(&in, snap, operator.OwnImage, now)
	if secrets.Metrics {
		in.Metrics = render.SecretKey{Name: secrets.Static, Key: render.KeyMetricsToken}
	}

	for _, node := range snap.Nodes {
		in.Nodes = append(in.Nodes, node.GarageNode)
		if neverStarted(snap, node) {
			in.Unstarted = append(in.Unstarted, node.GarageNode)
		}
	}

	var objects Objects
	plan, err := render.NewPlan(in)
	if err == nil {
		objects, err = renderObjects(plan, snap)
	}

	objects.Adoptable = retained.Adoptable
	for _, node := range objects.Nodes {
		render.KeepNumberedVolumes(node, nil, retained.PVCs)
	}

	if invalid, ok := errors.AsType[*podextras.Error](err); ok {
		objects.InvalidExtras = invalid
		return plan, objects, step.RejectSpec(invalid.Error())
	}
	if unsupported, ok := errors.AsType[*render.UnsupportedError](err); ok {
		return plan, objects, step.RejectSpec(unsupported.Error())
	}
	if err != nil {
		return plan, objects, step.Fail(snap.Cluster, err)
	}

	if problem := CheckRetained(snap.Cluster, objects.Nodes, snap.Nodes, retained.PVCs); problem.Blocks() {
		return plan, objects, step.Block(problem)
	}
	return plan, objects, outcome.Continue()
}

func renderObjects(plan *render.Plan, snap observe.Snapshot) (Objects, error) {
	nodes, err := plan.AutoNodes()
	if err != nil {
		return Objects{}, err
	}

	for ordinal, name := range snap.DesiredNodes() {
		nodes[ordinal].Name = name
		nodes[ordinal].Spec.Storage.ClaimNames = render.AutoClaimNames(snap.Cluster, name)
	}

	objects := Objects{Nodes: nodes, Rendered: map[string]render.Node{}}
	for _, node := range snap.Nodes {
		if !plan.Manages(node.GarageNode) {
			continue
		}
		rendered, err := plan.Node(node.GarageNode)
		switch {
		case err == nil:
			objects.Rendered[node.Name()] = rendered
		case node.GarageNode.DeletionTimestamp == nil: // an invalid spec must not block the node's own deletion
			return Objects{}, err
		}
	}

	objects.Shared = renderShared(plan, snap)
	return objects, nil
}

func renderShared(plan *render.Plan, snap observe.Snapshot) []client.Object {
	managed := int32(0)
	allServe := snap.DrainingNode() == ""
	for _, node := range snap.Nodes {
		if !node.External() && !node.Gateway() {
			managed++
			allServe = allServe && ptr.Deref(node.GarageNode.Status.InLayout, false)
		}
	}

	shared := plan.Shared(managed, allServe)
	// The first reconcile after a takeover writes the Services before it has GarageNodes through which to see the Pods.
	mayFollowTakeover := len(snap.Nodes) == 0 && len(plan.ServicePorts()) > 0
	if mayFollowTakeover || slices.ContainsFunc(snap.Nodes, hasOtherPortNames) {
		plan.TargetByNumber(shared)
	}
	return shared
}

// hasOtherPortNames reports whether the node's Pod was started by an installation that names its ports differently.
func hasOtherPortNames(node observe.Node) bool {
	const noPort = 0
	return node.Pod != nil && node.Port(render.PortS3, noPort) == noPort
}

// Budget returns the PodDisruptionBudget for a healthy cluster, or nil if the spec disables it.
func Budget(snap observe.Snapshot) *policyv1.PodDisruptionBudget {
	return budgetIn(renderShared(snap.Plan, snap))
}

func budgetIn(objects []client.Object) *policyv1.PodDisruptionBudget {
	if at := slices.IndexFunc(objects, isBudget); at >= 0 {
		return objects[at].(*policyv1.PodDisruptionBudget)
	}
	return nil
}

func isBudget(object client.Object) bool {
	_, is := object.(*policyv1.PodDisruptionBudget)
	return is
}

// Run applies the shared objects and creates the nodes and workloads that may be created now. settled is true if no
// layout change is pending or syncing. keepRunning is the set of deleted nodes that must run until they are drained.
// A running cluster continues beside a foreign Service, and the outcome then has the wait for it.
func Run(
	ctx context.Context, env step.Env, snap observe.Snapshot, objects Objects, settled bool, keepRunning map[string]bool,
) (Plan, outcome.Outcome) {
	plan := Decide(Input{
		Wanted:      snap.DesiredNodes(),
		Nodes:       snap.Nodes,
		InLayout:    nodesInLayout(snap),
		Manual:      render.Policy(snap.Cluster) == v1beta2.LayoutPolicyManual,
		Settled:     settled,
		Recovering:  snap.PendingLostNode() != "",
		Adoptable:   objects.Adoptable,
		KeepRunning: keepRunning,
		Rendered:    startableNodes(snap),

		RolesDeferred: snap.DefersRoles(),
	})
	if result := correctVolumes(ctx, env, snap); result.Stops() {
		return plan, result
	}

	admitted, err := admitStarts(ctx, env, snap, plan.Create)
	if err != nil {
		return plan, step.Fail(snap.Cluster, err)
	}
	isPostponed := len(admitted.nodes) < len(plan.Create)
	plan.Create = admitted.nodes

	var servicesErr error
	plan.HasClientService, servicesErr = applyServices(ctx, env, snap.Cluster, objects.Shared)
	storageErr := act(ctx, env, snap, objects, plan)
	gatewayErr := syncGateways(ctx, env, snap)
	err = errors.Join(servicesErr, storageErr, gatewayErr)
	failure := step.Fail(snap.Cluster, err)
	mayRecover := snap.Cluster.Status.HasLayout() && neighbours.AreAroundPods(err)
	if failure.Stops() && !mayRecover {
		return plan, failure
	}

	uncreated, err := syncDisks(ctx, env, snap)
	if err != nil {
		return plan, step.Fail(snap.Cluster, err)
	}

	rejected, err := syncPVCMetadata(ctx, env, snap)
	if err != nil {
		return plan, step.Fail(snap.Cluster, err)
	}

	unapplied, err := syncVolumeAttributes(ctx, env, snap)
	if err != nil {
		return plan, step.Fail(snap.Cluster, err)
	}

	return plan, outcome.Outcome{
		Waits:      slices.Concat(admitted.waits, failure.Waits),
		Acted:      len(plan.Add)+len(plan.Create) > 0,
		Incomplete: len(plan.Later) > 0 || isPostponed || failure.Stops(),
		Warnings:   slices.Concat(immutableWarnings(snap), gatewayWarnings(snap), uncreated, rejected, unapplied),
	}
}

// startableNodes returns snap.Rendered without the suspended nodes, which the user may have stopped deliberately, and
// without those that would run on the volumes of a lost node or during a repair.
func startableNodes(snap observe.Snapshot) map[string]render.Node {
	rendered := maps.Clone(snap.Rendered)
	for _, node := range snap.Nodes {
		if !isStartable(snap, node) {
			delete(rendered, node.Name())
		}
	}
	return rendered
}

func isStartable(snap observe.Snapshot, node observe.Node) bool {
	isStopped := node.StoppedForRepair() || node.AwaitsTask(render.TaskResetDataLayout) ||
		node.AwaitsTask(metadatadir.TaskDiscardKey)
	return !node.IsSuspended() && !snap.IsLost(node) && !isStopped && len(node.OutdatedPVCs()) == 0
}

// nodesInLayout returns the set of nodes that report a role for themselves. It returns nil only if no member and
// no status shows that a layout exists.
func nodesInLayout(snap observe.Snapshot) map[string]bool {
	members := map[string]bool{}
	exists := ptr.Deref(snap.Cluster.Status.LayoutVersion, 0) > 0
	for _, node := range snap.Nodes {
		process, _ := snap.Processes.Of(node.Name()).Get()
		exists = exists || ptr.Deref(node.GarageNode.Status.InLayout, false) || process.Layout.Version > 0
		if adminapi.HasRole(process.Layout.Roles, observe.RecordedID(node.GarageNode)) {
			members[node.Name()] = true
		}
	}

	if !exists {
		return nil
	}
	return members
}
