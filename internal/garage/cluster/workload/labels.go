package workload

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/statefulset"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
)

// RestoreLabels restores the cluster label of each StatefulSet that has a Pod. Without the label, no operation can see,
// update or stop the StatefulSet. Run restores the labels of a StatefulSet that has no Pod.
func RestoreLabels(ctx context.Context, env step.Env, snap observe.Snapshot) (result outcome.Outcome) {
	for _, node := range snap.Nodes {
		if node.Workload != nil || node.Pod == nil {
			continue
		}
		found, err := env.Backing.Find(ctx, env.Live, node.GarageNode)
		if err != nil {
			return step.Fail(snap.Cluster, err)
		}
		live, exists := found.(statefulset.Workload)
		if !exists || live.Set.Labels[v1beta2.LabelCluster] == snap.Cluster.Name {
			continue
		}
		if _, err := apply.Patch(ctx, env.Client, live.Set, func(set *appsv1.StatefulSet) {
			metav1.SetMetaDataLabel(&set.ObjectMeta, v1beta2.LabelCluster, snap.Cluster.Name)
		}, client.FieldOwner(env.Applier.Owner+"-labels")); err != nil {
			return step.Fail(snap.Cluster, fmt.Errorf("restoring the cluster label of StatefulSet %s: %w", node.Name(), err))
		}
		env.Events.Action(snap.Cluster, live.Set, "LabelRestored", "Update",
			"Restored the cluster label of StatefulSet "+node.Name())
		result.Acted = true
	}
	return result
}
