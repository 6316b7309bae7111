package replace

import (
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
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
)

// Interrupted returns the sources of the cycles that a recreation has separated from their siblings. The sibling then
// names an earlier UID, or only its undrained PVCs are left.
func Interrupted(snap observe.Snapshot, undrained []corev1.PersistentVolumeClaim) observe.Nodes {
	return slices.DeleteFunc(snap.WithoutLost().WithoutGateways().Nodes, func(source observe.Node) bool {
		return !isInterrupted(snap, source, undrained)
	})
}

func isInterrupted(snap observe.Snapshot, source observe.Node, undrained []corev1.PersistentVolumeClaim) bool {
	object := source.GarageNode
	name := render.SiblingName(source.GarageNode)
	_, hasOrdinal := render.Ordinal(object)
	generated := hasOrdinal && metav1.IsControlledBy(object, snap.Cluster)

	if sibling, exists := snap.Nodes.Get(name); exists {
		link := sibling.GarageNode.Labels[v1beta2.LabelCycleSibling]
		namesEarlierUID := link != "" && link != string(object.UID)
		// A user may have created the source again after its cycle had finished.
		return namesEarlierUID && (generated || source.CycleRequested())
	}

	return generated && slices.ContainsFunc(undrained, func(pvc corev1.PersistentVolumeClaim) bool {
		return pvc.Labels[v1beta2.LabelNode] == name && pvc.DeletionTimestamp == nil
	})
}

// Resume pairs each interrupted source with its sibling again. The cycle then continues if the source still has its
// annotations, and is cancelled with a drain otherwise.
func Resume(
	ctx context.Context, env step.Env, snap observe.Snapshot, undrained []corev1.PersistentVolumeClaim,
) outcome.Outcome {
	var result outcome.Outcome
	for _, source := range Interrupted(snap, undrained) {
		var err error
		if sibling, exists := snap.Nodes.Get(render.SiblingName(source.GarageNode)); exists {
			err = apply.Edit(ctx, env.Client, sibling.GarageNode, func(node *v1beta1.GarageNode) {
				node.Labels[v1beta2.LabelCycleSibling] = string(source.GarageNode.UID)
			}, client.FieldOwner(env.Applier.Owner+"-cycle"))
		} else if _, unsupported := snap.Plan.Sibling(source.GarageNode); unsupported != nil {
			continue // Ready lists the unused PVCs
		} else {
			_, err = act(ctx, env, snap, State{Action: Create}, source.GarageNode)
		}

		if err != nil {
			return step.Fail(snap.Cluster, fmt.Errorf("resuming the cycle of GarageNode %s: %w", source.Name(), err))
		}

		env.Events.Action(snap.Cluster, source.GarageNode, "NodeCycle", "Resume",
			"Found the unfinished cycle of "+source.Name())
		result = outcome.Retry(step.WhenActed, "a cycle was resumed")
	}

	return result
}
