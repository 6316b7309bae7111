package workload

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/statefulset"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/recreate"
)

// correctVolumes applies changed volume settings to the nodes that have never started. Claim templates and PVC specs
// are immutable, so it deletes those objects, and ends the reconcile if it did. A later reconcile recreates them.
func correctVolumes(ctx context.Context, env step.Env, snap observe.Snapshot) outcome.Outcome {
	var result outcome.Outcome
	for _, node := range snap.Nodes {
		stop, discard := planCorrection(snap, node)
		if err := countCorrection(env, node, snap.Rendered[node.Name()], stop, discard); err != nil {
			return step.Fail(snap.Cluster, err)
		}

		if stop {
			if err := node.Workload.Stop(ctx, env.Applier); err != nil {
				return step.Fail(snap.Cluster, err)
			}
			env.Events.Action(node.GarageNode, nil, "VolumesCorrected", "Stop",
				"Recreating the StatefulSet, because the node's volumes changed before it first started")
		}

		for _, pvc := range discard {
			if err := discardPVC(ctx, env, node, pvc); err != nil {
				return step.Fail(snap.Cluster, err)
			}
		}

		if stop || len(discard) > 0 {
			result = outcome.Retry(step.WhenActed, "volumes are being recreated")
		}
	}
	return result
}

// countCorrection fails if an object would be deleted a third time for one spec, unless the user has deleted a PVC.
func countCorrection(
	env step.Env, node observe.Node, desired render.Node, stop bool, discard []*corev1.PersistentVolumeClaim,
) error {
	isDeleted := func(pvc corev1.PersistentVolumeClaim) bool { return pvc.DeletionTimestamp != nil }
	if slices.ContainsFunc(node.PVCs, isDeleted) {
		return nil
	}

	generation := node.GarageNode.Generation
	if live, exists := node.Workload.(statefulset.Workload); exists && stop {
		target := []any{generation, desired.ConfigHash, desired.PodSpecHash}
		return env.Recreations.Count(recreate.Of(live.Set, target, "its volumes differ from the spec"))
	}
	for _, pvc := range discard {
		if err := env.Recreations.Count(recreate.Of(pvc, generation, "it differs from the spec")); err != nil {
			return err
		}
	}
	return nil
}

// planCorrection returns whether to delete the node's StatefulSet or, once that and the Pod are gone, which PVCs to
// discard.
func planCorrection(snap observe.Snapshot, node observe.Node) (stop bool, discard []*corev1.PersistentVolumeClaim) {
	desired := snap.Rendered[node.Name()]
	if desired.StatefulSet == nil || !neverStarted(snap, node) || node.IsSuspended() {
		return false, nil
	}

	templates := desired.ManagedClaims()
	if live, exists := node.Workload.(statefulset.Workload); exists {
		if mustCheckAgain(node, desired) {
			return true, nil
		}

		same := func(a, b corev1.PersistentVolumeClaim) bool { return a.Name == b.Name && sameRequest(b.Spec, a.Spec) }
		if !slices.EqualFunc(apply.RequestedClaims(live.Set), desired.StatefulSet.Spec.VolumeClaimTemplates, same) {
			return true, nil
		}
		mustBeRecreated := func(pvc corev1.PersistentVolumeClaim) bool {
			// While the StatefulSet exists, every bound PVC counts as used.
			return deletedUnbound(pvc, templates) ||
				(len(desired.NamedClaims) > 0 && isOutdated(pvc, templates, false /* unused */))
		}
		return slices.ContainsFunc(node.PVCs, mustBeRecreated), nil
	}

	if node.Pod != nil {
		return false, nil
	}

	for _, pvc := range node.PVCs {
		if isOutdated(pvc, templates, neverUsed(snap.Cluster, node, pvc)) {
			discard = append(discard, &pvc)
		}
	}
	return false, discard
}

// isOutdated reports whether a PVC with the operator's finalizer never bound and differs from its template, or is
// unused and no longer has a template.
func isOutdated(pvc corev1.PersistentVolumeClaim, templates []corev1.PersistentVolumeClaim, unused bool) bool {
	template, hasTemplate := lists.Lookup(templates, func(template corev1.PersistentVolumeClaim) bool {
		return template.Name == pvc.Name
	})
	switch {
	case !slices.Contains(pvc.Finalizers, v1beta2.FinalizerClaim):
		return false
	case deletedUnbound(pvc, templates):
		return true
	case !neverBound(pvc):
		return !hasTemplate && unused
	}

	// The operator records its request on the PVCs that it creates, because admission may change them.
	if requested, found := pvc.Annotations[v1beta2.AnnotationVolumeRequest]; found {
		return !hasTemplate || requested != digest.Of(template.Spec)
	}
	return !hasTemplate || !sameRequest(template.Spec, apply.RequestedClaim(pvc).Spec)
}

func neverStarted(snap observe.Snapshot, node observe.Node) bool {
	_, responds := snap.Processes.Of(node.Name()).Get()
	return !responds && observe.RecordedID(node.GarageNode) == "" && observe.NeverInLayout(node.GarageNode.Status)
}

// neverBound reports whether the PVC has no volume and is not waiting to be restored from a snapshot.
func neverBound(pvc corev1.PersistentVolumeClaim) bool {
	return lacksVolume(pvc) && pvc.Spec.DataSource == nil && pvc.Spec.DataSourceRef == nil
}

func lacksVolume(pvc corev1.PersistentVolumeClaim) bool {
	return pvc.Status.Phase == corev1.ClaimPending && pvc.Spec.VolumeName == ""
}

// deletedUnbound reports whether the operator's finalizer blocks the deletion of a PVC that never bound. A PVC that is
// being restored counts only if its template has a data source too, so that its successor is not empty.
func deletedUnbound(pvc corev1.PersistentVolumeClaim, templates []corev1.PersistentVolumeClaim) bool {
	successorHasSource := slices.ContainsFunc(templates, func(template corev1.PersistentVolumeClaim) bool {
		return template.Name == pvc.Name && template.Spec.DataSourceRef != nil
	})
	replaceable := neverBound(pvc) || (lacksVolume(pvc) && successorHasSource)
	return replaceable && pvc.DeletionTimestamp != nil && slices.Contains(pvc.Finalizers, v1beta2.FinalizerClaim)
}

// sameRequest reports whether two PVCs request the same volume. It ignores a missing VolumeAttributesClass, because an
// API server without that feature drops the field.
func sameRequest(want, has corev1.PersistentVolumeClaimSpec) bool {
	sameAttributes := has.VolumeAttributesClassName == nil ||
		ptr.Equal(want.VolumeAttributesClassName, has.VolumeAttributesClassName)
	return sameAttributes &&
		ptr.Equal(want.StorageClassName, has.StorageClassName) &&
		slices.Equal(want.AccessModes, has.AccessModes) &&
		equality.Semantic.DeepEqual(want.DataSourceRef, has.DataSourceRef) &&
		equality.Semantic.DeepEqual(want.Selector, has.Selector) &&
		equality.Semantic.DeepEqual(want.Resources, has.Resources)
}

// discardPVC stops protecting a PVC, and deletes it if it never bound.
func discardPVC(ctx context.Context, env step.Env, node observe.Node, pvc *corev1.PersistentVolumeClaim) error {
	released, err := apply.Patch(ctx, env.Client, pvc, func(pvc *corev1.PersistentVolumeClaim) {
		controllerutil.RemoveFinalizer(pvc, v1beta2.FinalizerClaim)
		delete(pvc.Annotations, v1beta2.AnnotationClusterUID)
	})
	if err != nil {
		return fmt.Errorf("removing the finalizer from PVC %s: %w", pvc.Name, err)
	}
	if !neverBound(*released) {
		env.Events.Action(node.GarageNode, pvc, "VolumesCorrected", "Release", "PVC "+pvc.Name+" is no longer managed")
		return nil
	}

	if err := env.Applier.Delete(ctx, released, apply.At(released)); err != nil {
		return err
	}

	env.Events.Action(node.GarageNode, pvc, "VolumesCorrected", "Delete", "Deleted unbound PVC "+pvc.Name)
	return nil
}
