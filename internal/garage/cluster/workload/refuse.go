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

// Refusal says why the nodes must neither be made nor started as the spec has them; empty for nothing. A GarageCluster that is made anew
// takes up the disks of the one of its name that was before. No rule of the API server compares the two, and to leave one disk of each node
// out, or to read them with another engine, would be to lose every copy at once. marked are the claims on which there may be data of a store.
func Refusal(cluster *v1beta2.GarageCluster, wanted []*v1beta1.GarageNode, nodes observe.Nodes, marked []corev1.PersistentVolumeClaim) string {
	if left := ejected(cluster, wanted, nodes); len(left) > 0 {
		return fmt.Sprintf("the GarageNodes %s are a user's, as a GarageCluster with spec.layoutPolicy Manual leaves them: set that policy again, "+
			"or delete this GarageCluster, then those GarageNodes, and make it anew", msgfmt.Names(left))
	}
	specs := map[string]*v1beta1.GarageNode{}
	for _, node := range wanted {
		specs[node.Name] = node
	}
	for _, node := range nodes {
		specs[node.Name()] = node.GarageNode
	}
	marked = slices.DeleteFunc(slices.Clone(marked), func(claim corev1.PersistentVolumeClaim) bool {
		return specs[claim.Labels[v1beta2.LabelNode]] == nil || claim.DeletionTimestamp != nil
	})
	const anew = "; make the GarageCluster anew as the one was that they are of, or delete all claims of their nodes if nothing on them is needed"
	if left := leftOut(specs, marked); len(left) > 0 {
		return "there may be data on " + msgfmt.Names(left) + ", and spec.storage has no place for them" + anew
	}
	engine := render.Engine(cluster)
	if unreadable := ofAnother(engine, marked); len(unreadable) > 0 {
		return fmt.Sprintf("spec.database.engine is %s, which does not read the tables on %s", engine, msgfmt.Names(unreadable)) + anew
	}
	return ""
}

// ejected are the nodes that a store has left to a user, and that the GarageCluster would make. One that has made nodes is not made anew: a
// user's node that has the name of another one of them stands in the way of that one alone.
func ejected(cluster *v1beta2.GarageCluster, wanted []*v1beta1.GarageNode, nodes observe.Nodes) []string {
	var found []string
	for _, node := range wanted {
		there, exists := nodes.Get(node.Name)
		switch {
		case !exists:
		case metav1.IsControlledBy(there.GarageNode, cluster):
			return nil
		case metav1.GetControllerOf(there.GarageNode) == nil:
			found = append(found, node.Name)
		}
	}
	return found
}

// leftOut are the claims that no node would mount.
func leftOut(specs map[string]*v1beta1.GarageNode, marked []corev1.PersistentVolumeClaim) []string {
	mounted := map[string]bool{}
	for _, node := range specs {
		claims, _ := render.Claims(node) // what is wrong with a disk is told elsewhere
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

// ofAnother are the claims whose tables another engine has written, and which.
func ofAnother(engine v1beta2.DatabaseEngine, marked []corev1.PersistentVolumeClaim) []string {
	var found []string
	for _, claim := range marked {
		if had := claim.Annotations[v1beta2.AnnotationDatabaseEngine]; had != "" && had != string(engine) {
			found = append(found, fmt.Sprintf("%s (%s)", claim.Name, had))
		}
	}
	return found
}
