package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render/podextras"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/disksettings"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
)

// Objects are the desired objects of a cluster.
type Objects struct {
	// Shared are the Services and the PodDisruptionBudget.
	Shared []client.Object
	// Nodes are the GarageNodes that the operator creates.
	Nodes []*v1beta1.GarageNode
	// Rendered is the initial value of observe.Snapshot.Rendered.
	Rendered map[string]render.Node
	// Adoptable is the set of Nodes that do not exist yet and will adopt a retained PVC.
	Adoptable map[string]bool
	// InvalidExtras is set if an extra container or volume collides with the Pod that the operator builds.
	InvalidExtras *podextras.Error
}

// applyServices continues after an error, and reports whether the Service for clients follows the spec.
func applyServices(
	ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster, shared []client.Object,
) (hasClientService bool, err error) {
	for _, service := range slices.DeleteFunc(slices.Clone(shared), isBudget) { // package evictions applies the budget
		_, failure := env.Applier.Apply(ctx, cluster, service)
		if service.GetName() == render.ServiceName(cluster.Name) {
			hasClientService = failure == nil
		}
		err = errors.Join(err, failure)
	}
	return hasClientService, err
}

// act carries out the plan. It continues after an error, so that the joined error names every object that has another
// owner.
func act(ctx context.Context, env step.Env, snap observe.Snapshot, objects Objects, plan Plan) error {
	var errs []error
	applied := map[string]bool{}
	for _, name := range plan.Configured { // restores deleted ConfigMaps
		node, _ := snap.Nodes.Get(name)
		if config := snap.Rendered[name].ConfigMap.Name; !applied[config] {
			applied[config] = true
			errs = append(errs, applyConfig(ctx, env, snap, node))
		}
	}

	for _, desired := range objects.Nodes {
		errs = append(errs, applyNode(ctx, env, snap, desired, plan))
	}
	for _, name := range plan.Eject {
		node, _ := snap.Nodes.Get(name)
		errs = append(errs, eject(ctx, env, snap.Cluster, node.GarageNode))
	}

	for _, name := range plan.Create {
		node, _ := snap.Nodes.Get(name)
		errs = append(errs, createWorkload(ctx, env, snap, node))
	}
	return errors.Join(errs...)
}

func applyConfig(ctx context.Context, env step.Env, snap observe.Snapshot, node observe.Node) error {
	desired := snap.Rendered[node.Name()]
	parent := client.Object(node.GarageNode)
	if desired.Shared {
		parent = snap.Cluster
	}
	_, err := env.Applier.Apply(ctx, parent, desired.ConfigMap)
	return err
}

// applyNode updates a GarageNode, which restarts nothing by itself, or creates it if the plan allows.
func applyNode(ctx context.Context, env step.Env, snap observe.Snapshot, desired *v1beta1.GarageNode, plan Plan) error {
	if current, exists := snap.Nodes.Get(desired.Name); exists {
		if !neverStarted(snap, current) {
			desired = render.KeepLargerSizes(desired, current.GarageNode)
		}
		return updateNode(ctx, env, snap.Cluster, current.GarageNode, desired)
	}
	if !slices.Contains(plan.Add, desired.Name) {
		return nil
	}

	if err := env.Applier.ApplyAt(ctx, snap.Cluster, desired, apply.Precondition{}); err != nil {
		return err
	}

	env.Events.Action(snap.Cluster, desired, "NodeCreated", "Create", "Created GarageNode "+desired.Name)
	return nil
}

// updateNode applies a GarageNode. If that adds a disk, it returns step.ErrSnapshotOutdated to end the reconcile,
// because the status would otherwise report the new spec as applied.
func updateNode(ctx context.Context, env step.Env, cluster client.Object, current, desired *v1beta1.GarageNode) error {
	_, err := env.Applier.Apply(ctx, cluster, desired)
	paths := desired.Spec.Storage.DataPaths
	old := current.Spec.Storage
	if old == nil || len(paths) <= len(old.DataPaths) {
		return err
	}

	// Server-side apply keeps storage.data if another manager has written to it, and it is invalid beside dataPaths.
	if apierrors.IsInvalid(err) && old.Data != nil {
		_, err = apply.Patch(ctx, env.Client, current, func(node *v1beta1.GarageNode) {
			first := v1beta1.NodeDataPath{Path: paths[0].Path, NodeVolumeShape: old.Data.NodeVolumeShape}
			node.Spec.Storage.Data = nil
			node.Spec.Storage.DataPaths = []v1beta1.NodeDataPath{first}
		})
	}
	if err != nil {
		return err
	}
	return fmt.Errorf("GarageNode %s %w", current.Name, step.ErrSnapshotOutdated)
}

// AddMembers creates the GarageNodes that an inherited replication factor migration lacks, without their workloads. It
// ends the reconcile unless missing is empty.
func AddMembers(
	ctx context.Context, env step.Env, snap observe.Snapshot, want Objects, missing []string,
) outcome.Outcome {
	if len(missing) == 0 {
		return outcome.Continue()
	}

	result := step.Block(disksettings.AwaitMembers(snap.Cluster, missing))
	for _, desired := range want.Nodes {
		if !slices.Contains(missing, desired.Name) {
			continue
		}
		if err := applyNode(ctx, env, snap, desired, Plan{Add: missing}); err != nil {
			return step.Fail(snap.Cluster, err)
		}
		result = outcome.Retry(step.WhenActed, "the nodes of the migration were created")
	}
	return result
}

// AddSurplus creates the GarageNodes that spec.storage.replicas no longer includes, but that an earlier GarageCluster
// had not finished draining. The scale-down then continues. It ends the reconcile if it creates one.
func AddSurplus(
	ctx context.Context, env step.Env, snap observe.Snapshot, want Objects, retained Retained,
	holders []disksettings.Holder,
) outcome.Outcome {
	nodes := undrainedSurplus(snap, retained, holders)
	if len(nodes) == 0 {
		return outcome.Continue()
	}

	// Without the nodes that stay, the status would report a scale-down below the replication factor.
	staying := lists.Filter(want.Nodes, func(node *v1beta1.GarageNode) bool { return want.Adoptable[node.Name] })
	for _, node := range slices.Concat(staying, nodes) {
		if err := applyNode(ctx, env, snap, node, Plan{Add: []string{node.Name}}); err != nil {
			return step.Fail(snap.Cluster, err)
		}
	}
	return outcome.Retry(step.WhenActed, "the nodes of an unfinished scale-down were created")
}

// PreviewSurplus returns the steps for the nodes that AddSurplus would create.
func PreviewSurplus(snap observe.Snapshot, retained Retained, holders []disksettings.Holder) (steps preview.Steps) {
	for _, node := range undrainedSurplus(snap, retained, holders) {
		steps.Add(preview.Drain, "it starts on its retained PVCs first, to which whenScaled then applies", node.Name)
	}
	return steps
}

// undrainedSurplus returns a GarageNode for each former member that has retained PVCs, but neither exists nor is
// desired.
func undrainedSurplus(
	snap observe.Snapshot, retained Retained, holders []disksettings.Holder,
) (nodes []*v1beta1.GarageNode) {
	cluster := snap.Cluster
	if render.Policy(cluster) == v1beta2.LayoutPolicyManual {
		return nil
	}

	for _, ordinal := range slices.Sorted(maps.Keys(retained.Slots)) {
		name := retained.Slots[ordinal]
		claims := render.AutoClaimNames(cluster, name)
		metadata := lists.Find(retained.PVCs, func(pvc corev1.PersistentVolumeClaim) bool {
			return pvc.Name == cmp.Or(claims.Metadata, render.MetadataPVCName(name)) && pvc.DeletionTimestamp == nil
		})
		if metadata == nil || !slices.Contains(retained.Orphaned, metadata.Name) ||
			!disksettings.WasMember(cluster, holders, ordinal, metadata) {
			continue
		}

		if node, err := snap.Plan.AutoNode(ordinal); err == nil { // otherwise Ready lists the unused PVCs
			node.Name = name
			node.Spec.Storage.ClaimNames = claims
			render.KeepNumberedVolumes(node, nil, retained.PVCs)
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// eject hands a GarageNode over to the user. It keeps running and is no longer deleted with the GarageCluster.
func eject(ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster, node *v1beta1.GarageNode) error {
	if !metav1.IsControlledBy(node, cluster) {
		return nil // it belongs to a previous GarageCluster with the same name
	}

	err := apply.Edit(ctx, env.Client, node, func(node *v1beta1.GarageNode) {
		node.OwnerReferences = slices.DeleteFunc(node.OwnerReferences, func(ref metav1.OwnerReference) bool {
			return ref.UID == cluster.UID
		})
		delete(node.Annotations, owner.Annotation)
		delete(node.Labels, render.LabelInstance) // Argo CD would prune it as part of an Application with that name
	})
	if err != nil {
		return fmt.Errorf("removing the owner reference from GarageNode %s: %w", node.Name, err)
	}

	env.Events.Action(node, nil, "NodeEjected", "Eject",
		"The GarageNode is now managed by the user because the layout policy is Manual")
	return nil
}

// createWorkload applies the ConfigMap and named PVCs first, because the Pod cannot start without them.
func createWorkload(ctx context.Context, env step.Env, snap observe.Snapshot, node observe.Node) error {
	desired := snap.Rendered[node.Name()]
	if err := rejectForeignPVCs(ctx, env.Live, node, desired.PVCs); err != nil {
		return err
	}

	configErr := applyConfig(ctx, env, snap, node)
	pvcErr := createPVCs(ctx, env, snap, node)
	if err := errors.Join(configErr, pvcErr); err != nil {
		return err
	}

	applier := env.Applier.WithClaimSizes(grownSizes(snap, node.Name(), desired.PVCs))
	if err := env.Backing.Create(ctx, applier, node.GarageNode, desired); err != nil {
		return err
	}

	env.Events.Action(node.GarageNode, nil, "WorkloadCreated", "Create", "Created the workload of "+node.Name())
	return nil
}
