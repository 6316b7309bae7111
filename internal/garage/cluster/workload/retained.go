package workload

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// CheckRetained explains why the spec is incompatible with retained PVCs or GarageNodes, or returns "". marked lists
// the PVCs that may contain data.
//
// A recreated GarageCluster adopts the PVCs of its predecessor, and admission cannot compare the two specs. Omitting a
// disk on every node, or changing the database engine, would lose all replicas at once.
func CheckRetained(
	cluster *v1beta2.GarageCluster, wanted []*v1beta1.GarageNode, nodes observe.Nodes,
	marked []corev1.PersistentVolumeClaim,
) string {
	if left := ejected(cluster, wanted, nodes); len(left) > 0 {
		return fmt.Sprintf("GarageNodes %s already exist and are user-managed. Set spec.layoutPolicy to Manual, "+
			"or delete this GarageCluster, then those GarageNodes, and recreate the GarageCluster.", msgfmt.Names(left))
	}
	specs := map[string]*v1beta1.GarageNode{}
	for _, node := range wanted {
		specs[node.Name] = node
	}
	for _, node := range nodes {
		specs[node.Name()] = node.GarageNode
	}
	marked = slices.DeleteFunc(slices.Clone(marked), func(claim corev1.PersistentVolumeClaim) bool {
		name := claim.Labels[v1beta2.LabelNode]
		node, exists := nodes.Get(name)
		return specs[name] == nil || claim.DeletionTimestamp != nil || exists && neverUsed(cluster, node, claim)
	})
	const remedy = ". Restore the previous settings in the spec, or delete all PVCs of these nodes if " +
		"their data is not needed."
	if left := unmounted(specs, marked); len(left) > 0 {
		return "Retained PVCs " + msgfmt.Names(left) + " may contain data, but spec.storage would not mount them" + remedy
	}
	engine := render.Engine(cluster)
	if unreadable := withOtherEngine(engine, marked); len(unreadable) > 0 {
		return fmt.Sprintf("spec.database.engine is %s, which cannot read the metadata on %s", engine,
			msgfmt.Names(unreadable)) + remedy
	}
	return ""
}

// neverUsed reports whether the PVC was created for this node, and the node has never had a role.
func neverUsed(cluster *v1beta2.GarageCluster, node observe.Node, pvc corev1.PersistentVolumeClaim) bool {
	return observe.NeverInLayout(node.GarageNode.Status) &&
		pvc.Annotations[v1beta2.AnnotationClusterUID] == string(cluster.UID) &&
		!pvc.CreationTimestamp.Before(&node.GarageNode.CreationTimestamp)
}

// ejected returns the desired nodes that already exist without an owner. It returns nil if the cluster owns any desired
// node: the cluster was then not just recreated, and a name collision blocks only that node.
func ejected(cluster *v1beta2.GarageCluster, wanted []*v1beta1.GarageNode, nodes observe.Nodes) []string {
	var found []string
	for _, node := range wanted {
		existing, exists := nodes.Get(node.Name)
		switch {
		case !exists:
		case metav1.IsControlledBy(existing.GarageNode, cluster):
			return nil
		case metav1.GetControllerOf(existing.GarageNode) == nil:
			found = append(found, node.Name)
		}
	}
	return found
}

func unmounted(specs map[string]*v1beta1.GarageNode, marked []corev1.PersistentVolumeClaim) []string {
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

func withOtherEngine(engine v1beta2.DatabaseEngine, marked []corev1.PersistentVolumeClaim) []string {
	var found []string
	for _, claim := range marked {
		if had := claim.Annotations[v1beta2.AnnotationDatabaseEngine]; had != "" && had != string(engine) {
			found = append(found, fmt.Sprintf("%s (%s)", claim.Name, had))
		}
	}
	return found
}
