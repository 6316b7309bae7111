package workload

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/disksettings"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// CheckRetained explains why the spec is incompatible with retained PVCs or GarageNodes, if it is. marked lists
// the PVCs that may contain data.
//
// A recreated GarageCluster adopts the PVCs of its predecessor, and admission cannot compare the two specs. Omitting a
// disk on every node, or changing the database engine, would lose all replicas at once.
func CheckRetained(
	cluster *v1beta2.GarageCluster, wanted []*v1beta1.GarageNode, nodes observe.Nodes,
	marked []corev1.PersistentVolumeClaim,
) wait.Wait {
	if left := ejectedNodes(cluster, wanted, nodes); len(left) > 0 {
		var objects []client.Object
		for _, name := range left {
			objects = append(objects, consent.Object(v1beta1.KindGarageNode, cluster.Namespace, name, nil))
		}
		adopt := consent.Consent{Key: owner.AnnotationAdopt, Token: v1beta2.KindGarageCluster + "/" + cluster.Name}
		return apply.GateNames.Closedf("GarageNodes %s already exist and are user-managed", msgfmt.Names(left)).With(
			wait.EditSpec("Set spec.layoutPolicy to Manual"), adopt.RemedyFor("Or hand them over", objects...))
	}

	specs := map[string]*v1beta1.GarageNode{}
	for _, node := range wanted {
		specs[node.Name] = node
	}

	for _, node := range nodes {
		specs[node.Name()] = node.GarageNode
	}
	// Keep only the PVCs that may have the data of a wanted or existing node.
	marked = slices.DeleteFunc(slices.Clone(marked), func(claim corev1.PersistentVolumeClaim) bool {
		name := claim.Labels[v1beta2.LabelNode]
		node, exists := nodes.Get(name)
		unused := exists && neverUsed(cluster, node, claim)
		return specs[name] == nil || claim.DeletionTimestamp != nil || unused
	})

	marked = slices.DeleteFunc(marked, isUnusedRequest)
	remedy := wait.EditSpec("Restore the previous settings in the spec. To start an empty cluster, use another name")
	if left := unmountedPVCs(specs, marked); len(left) > 0 {
		return disksettings.GateMatch.Closedf("Retained PVCs %s may contain data, but spec.storage would not mount them",
			msgfmt.Names(left)).With(remedy)
	}

	engine := render.Engine(cluster)
	unreadable := withOtherEngine(engine, specs, marked)
	if len(unreadable) == 0 {
		return wait.Wait{}
	}

	names := lists.Map(unreadable, func(pvc corev1.PersistentVolumeClaim) string { return pvc.Name })
	described := lists.Map(unreadable, func(pvc corev1.PersistentVolumeClaim) string {
		return fmt.Sprintf("%s (%s)", pvc.Name, pvc.Annotations[v1beta2.AnnotationDatabaseEngine])
	})
	hasOriginals := !slices.ContainsFunc(unreadable, func(pvc corev1.PersistentVolumeClaim) bool {
		return disksettings.LastEngine(&pvc) != engine
	})
	if hasOriginals {
		return disksettings.GateMatch.Closedf("spec.database.engine is %s, but a conversion is confirmed on %s", engine,
			msgfmt.Names(described)).With(
			wait.Do("Convert every node, and recreate the GarageCluster with the new engine"),
			disksettings.WithdrawConversion(engine, cluster.Namespace, names...))
	}
	return disksettings.GateMatch.Closedf("spec.database.engine is %s, which cannot read the metadata on %s", engine,
		msgfmt.Names(described)).With(remedy, disksettings.ConfirmConversion(engine, cluster.Namespace, names...))
}

// SettingsHolders returns the existing PVCs of the storage nodes, and of the wanted nodes that do not exist yet.
func SettingsHolders(
	ctx context.Context, env step.Env, snap observe.Snapshot, wanted []*v1beta1.GarageNode,
) ([]disksettings.Holder, error) {
	specs := slices.DeleteFunc(slices.Clone(wanted), func(node *v1beta1.GarageNode) bool {
		_, exists := snap.Nodes.Get(node.Name)
		return exists
	})
	for _, node := range snap.WithoutGateways().Nodes {
		specs = append(specs, node.GarageNode)
	}

	errs := make([]error, len(specs))
	found := make([][]disksettings.Holder, len(specs))
	observe.ForEach(len(specs), func(i int) { found[i], errs[i] = holdersOf(ctx, env, snap, specs[i]) })
	return slices.Concat(found...), cmp.Or(errs...)
}

// holdersOf returns the existing PVCs of one node, except for added disks with which Garage has never started.
func holdersOf(
	ctx context.Context, env step.Env, snap observe.Snapshot, spec *v1beta1.GarageNode,
) ([]disksettings.Holder, error) {
	var holders []disksettings.Holder
	claims, _ := render.PVCs(spec) // Render reports invalid volumes
	node, _ := snap.Nodes.Get(spec.Name)
	var used, unused []render.PVC
	for _, claim := range claims {
		reader := client.Reader(env.Client)
		pvc := &corev1.PersistentVolumeClaim{}
		if claim.Existing { // the cache has only labelled PVCs
			reader = env.Live
		}

		err := reader.Get(ctx, client.ObjectKey{Namespace: snap.Cluster.Namespace, Name: claim.Name}, pvc)
		switch {
		case client.IgnoreNotFound(err) != nil:
			return nil, fmt.Errorf("reading PVC %s: %w", claim.Name, err)
		case claim.IsAdditional() && !node.StartedWith(claim) && disksettings.Lacks(holders, claim.Location()):
			unused = append(unused, claim)
			continue
		case slices.ContainsFunc(used, func(other render.PVC) bool { return other.Name == claim.Name }): // one record
		case slices.Contains(node.AwaitedPVCs, claim.Name): // a record would adopt it
		case err == nil && pvc.DeletionTimestamp == nil:
			holders = append(holders, disksettings.Holder{
				Object: pvc,
				Kind:   "PVC",
				Key:    v1beta2.AnnotationDiskSettings,
				Node:   node.GarageNode,
				Image:  snap.Plan.ImageOf(spec),

				MetadataPVC: metadataPVC(spec),
			})
		}
		used = append(used, claim)
	}

	conversion := conversionOf(snap, node, holders)
	for i := range holders {
		holders[i].Conversion = conversion
		holders[i].Next = settingsOf(snap.Cluster, used)
		holders[i].Unused = unused
	}
	return holders, nil
}

// RestoreRunningNodes restores the statuses of the nodes that could report an ID but have none on record. A node on an
// empty volume would otherwise be recorded as a new one while the cluster is suspended or blocked.
func RestoreRunningNodes(ctx context.Context, env step.Env, snap observe.Snapshot) outcome.Outcome {
	running := snap
	running.Nodes = slices.DeleteFunc(slices.Clone(snap.Nodes), func(node observe.Node) bool {
		return node.Address() == "" || node.GarageNode.Status.NodeID != ""
	})
	holders, err := SettingsHolders(ctx, env, running, nil)
	if err != nil {
		return step.Fail(snap.Cluster, err)
	}
	if newer := disksettings.CheckFormat(holders); newer.Blocks() {
		return step.Block(newer)
	}
	return disksettings.RestoreNodes(ctx, env, snap, holders)
}

// hasMetadata reports whether one of the PVCs has the metadata of a node that has had a role.
func (r Retained) hasMetadata(cluster *v1beta2.GarageCluster) bool {
	return slices.ContainsFunc(r.PVCs, func(pvc corev1.PersistentVolumeClaim) bool {
		node := pvc.Labels[v1beta2.LabelNode]
		metadataName := cmp.Or(render.AutoClaimNames(cluster, node).Metadata, render.MetadataPVCName(node))
		hasRecord := metav1.HasAnnotation(pvc.ObjectMeta, v1beta2.AnnotationDiskSettings)
		return pvc.Name == metadataName && pvc.DeletionTimestamp == nil && hasRecord
	})
}

func settingsOf(cluster *v1beta2.GarageCluster, claims []render.PVC) disksettings.Settings {
	settings := disksettings.Of(cluster, "", nil)
	for _, claim := range claims {
		if claim.IsMetadata() {
			settings.Metadata = claim.Location()
		} else {
			settings.Data = append(settings.Data, claim.Location())
		}
	}
	return settings
}

// neverUsed reports whether the PVC was created for this node, and the node has never had a role.
func neverUsed(cluster *v1beta2.GarageCluster, node observe.Node, pvc corev1.PersistentVolumeClaim) bool {
	return observe.NeverInLayout(node.GarageNode.Status) &&
		pvc.Annotations[v1beta2.AnnotationClusterUID] == string(cluster.UID) &&
		!pvc.CreationTimestamp.Before(&node.GarageNode.CreationTimestamp)
}

// ejectedNodes returns the desired nodes that already exist without an owner. It returns nil if the cluster owns any
// desired node: the cluster was then not just recreated, and a name collision blocks only that node.
func ejectedNodes(cluster *v1beta2.GarageCluster, wanted []*v1beta1.GarageNode, nodes observe.Nodes) []string {
	var found []string
	for _, node := range wanted {
		existing, exists := nodes.Get(node.Name)
		switch {
		case !exists:
			continue
		case metav1.IsControlledBy(existing.GarageNode, cluster):
			return nil
		case metav1.GetControllerOf(existing.GarageNode) == nil:
			found = append(found, node.Name)
		}
	}
	return found
}

// unmountedPVCs returns the names of the marked PVCs that none of the nodes would mount.
func unmountedPVCs(specs map[string]*v1beta1.GarageNode, marked []corev1.PersistentVolumeClaim) []string {
	mounted := map[string]bool{}
	for _, node := range specs {
		claims, _ := render.PVCs(node) // Render reports invalid volumes
		for _, claim := range claims {
			mounted[claim.Name] = true
		}
	}

	var left []string
	for _, claim := range marked {
		if !mounted[claim.Name] {
			left = append(left, claim.Name)
		}
	}
	return left
}

// withOtherEngine returns the marked metadata PVCs that another database engine has written.
func withOtherEngine(
	engine v1beta2.DatabaseEngine, specs map[string]*v1beta1.GarageNode, marked []corev1.PersistentVolumeClaim,
) []corev1.PersistentVolumeClaim {
	return lists.Filter(marked, func(claim corev1.PersistentVolumeClaim) bool {
		if observe.HasUnknownWriter(claim) {
			return false // its annotation only repeats an earlier spec, and the check before the first start reads the files
		}
		had := claim.Annotations[v1beta2.AnnotationDatabaseEngine]
		return claim.Name == metadataPVC(specs[claim.Labels[v1beta2.LabelNode]]) && had != "" && had != string(engine)
	})
}

// metadataPVC returns the name of the node's metadata PVC, or "".
func metadataPVC(node *v1beta1.GarageNode) string {
	claims, _ := render.PVCs(node) // Render reports invalid volumes
	return lists.FirstOrZero(claims, render.PVC.IsMetadata).Name
}

// conversionOf returns the state of a change of the node's database engine. The holders must be those of that node.
func conversionOf(snap observe.Snapshot, node observe.Node, holders []disksettings.Holder) disksettings.Conversion {
	isConfirmed := slices.ContainsFunc(holders, func(h disksettings.Holder) bool {
		annotated := h.Object.GetAnnotations()[v1beta2.AnnotationDatabaseEngine]
		return h.Object.GetName() == h.MetadataPVC && annotated == string(render.Engine(snap.Cluster))
	})

	switch {
	case !isConfirmed:
		return disksettings.NotConverted
	case node.Workload == nil && node.Pod == nil:
		return disksettings.Confirmed
	case node.Workload == nil:
		return disksettings.NotConverted
	case node.Workload.Template().Annotations[v1beta2.AnnotationConfigHash] == snap.Rendered[node.Name()].ConfigHash:
		return disksettings.Started
	}
	return disksettings.NotConverted
}

// ConvertedNodes returns observe.Snapshot.Converted.
func ConvertedNodes(holders []disksettings.Holder) (names []string) {
	for _, h := range holders {
		if h.Node != nil && h.AwaitsCheck() {
			names = append(names, h.Node.Name)
		}
	}
	return names
}
