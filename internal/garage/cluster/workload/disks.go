package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
)

// syncDisks provides the PVCs that an existing workload does not create. A rejected PVC is only a warning, because the
// rollout waits for it.
func syncDisks(ctx context.Context, env step.Env, snap observe.Snapshot) (warnings []string, _ error) {
	for _, node := range lists.Filter(snap.Nodes, func(node observe.Node) bool { return node.Workload != nil }) {
		added := node.PendingDisks()
		if err := errors.Join(
			rejectForeignPVCs(ctx, env.Live, node, added), rejectSharedPVCs(ctx, env.Live, node, added),
		); err != nil {
			return nil, err
		}
		if err := createPVCs(ctx, env, snap, node); apierrors.IsInvalid(err) || apierrors.IsForbidden(err) {
			warnings = append(warnings, "Failed "+err.Error())
		} else if err != nil {
			return nil, err
		}
	}
	return warnings, nil
}

// requestOf returns the value of AnnotationVolumeRequest. A PVC's own spec includes the changes of admission.
func requestOf(node observe.Node, template corev1.PersistentVolumeClaim) string {
	return string(node.GarageNode.UID) + "/" + digest.Of(template.Spec)
}

// isWithdrawn reports whether the operator created the PVC for this GarageNode, and the user has changed its settings
// or deleted it before it got a volume.
func isWithdrawn(node observe.Node, pvc, template corev1.PersistentVolumeClaim) bool {
	request := pvc.Annotations[v1beta2.AnnotationVolumeRequest]
	return strings.HasPrefix(request, string(node.GarageNode.UID)+"/") && neverBound(pvc) &&
		(deletedUnbound(pvc, nil) || pvc.DeletionTimestamp == nil && request != requestOf(node, template))
}

// ownClaims returns the PVCs that the operator creates now: those of added disks and, while the Pod is not scheduled,
// those in storage.claimNames. The StatefulSet controller does the latter for its templates.
func ownClaims(snap observe.Snapshot, node observe.Node) []corev1.PersistentVolumeClaim {
	if node.Suspended() != "" || snap.IsLost(node) {
		return nil
	}
	desired, added := snap.Rendered[node.Name()], node.PendingDisks()
	claims := lists.Filter(desired.ManagedClaims(), func(pvc corev1.PersistentVolumeClaim) bool {
		return slices.ContainsFunc(added, func(disk render.PVC) bool { return disk.Name == pvc.Name })
	})
	if node.Pod != nil && node.Pod.Spec.NodeName != "" || node.GarageNode.DeletionTimestamp != nil {
		return claims
	}
	return append(claims, desired.NamedClaims...)
}

// createPVCs creates the missing ownClaims. It deletes a withdrawn one, which a later reconcile creates again.
func createPVCs(ctx context.Context, env step.Env, snap observe.Snapshot, node observe.Node) error {
	for _, template := range ownClaims(snap, node) {
		if pvc := node.PVC(template.Name); pvc != nil && isWithdrawn(node, *pvc, template) {
			return cmp.Or(discardPVC(ctx, env, node, pvc), fmt.Errorf("PVC %s %w", pvc.Name, step.ErrStale))
		} else if pvc != nil {
			continue
		}
		pvc := template.DeepCopy()
		metav1.SetMetaDataAnnotation(&pvc.ObjectMeta, v1beta2.AnnotationVolumeRequest, requestOf(node, template))
		switch err := env.Client.Create(ctx, pvc); {
		case err == nil:
			env.Events.Action(node.GarageNode, nil, "PVCCreated", "Create", "Created PVC "+pvc.Name)
		case !apierrors.IsAlreadyExists(err):
			return fmt.Errorf("creating PVC %s: %w", pvc.Name, err)
		}
	}
	return nil
}

// PreviewDisks adds the PVCs that the operator would create to the steps, and to the snapshot as if they were bound.
func PreviewDisks(steps *preview.Steps, snap observe.Snapshot) {
	for i, node := range snap.Nodes {
		for _, pvc := range ownClaims(snap, node) {
			if live := node.PVC(pvc.Name); live == nil || isWithdrawn(node, *live, pvc) {
				steps.Add(preview.Create, "a PVC of "+pvc.Spec.Resources.Requests.Storage().String(), pvc.Name)
				pvc.Status.Phase = corev1.ClaimBound
				snap.Nodes[i].PVCs = append([]corev1.PersistentVolumeClaim{pvc}, snap.Nodes[i].PVCs...)
			}
		}
	}
}
