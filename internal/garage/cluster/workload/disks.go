package workload

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/disksettings"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// gateDisks waits for the PVC of an added disk to be bound, unless it binds only once a Pod uses it.
var gateDisks = wait.Gate{Name: "AddedDisksAvailable", Patience: wait.Startup, Refuses: true}

// CorrectDisk is the remedy for an added disk that cannot be mounted.
var CorrectDisk = wait.EditSpec("Correct the added path's volume, or mark the path readOnly to continue without it")

// CheckAddedDisks blocks while the node's next Pod must not mount an added disk, or is known to be unable to.
func CheckAddedDisks(ctx context.Context, live client.Reader, node observe.Node, desired render.Node) wait.Wait {
	omitted := func(disk render.PVC) bool { return slices.Contains(desired.Omitted, disk.Volume) }
	added := slices.DeleteFunc(node.PendingDisks(), omitted)

	foreignErr := rejectForeignPVCs(ctx, live, node, added)
	shared, sharedErr := checkUnshared(ctx, live, node, added)
	if err := cmp.Or(foreignErr, sharedErr); err != nil {
		return gateDisks.Closed(err.Error()).With(wait.Do("Correct existingClaim, or remove the conflicting object"))
	}
	if shared.Blocks() {
		return gateDisks.Closed(shared.Cause).With(shared.Remedies...)
	}

	for _, disk := range added {
		pvc := node.PVC(disk.Name)
		key := client.ObjectKey{Namespace: node.GarageNode.Namespace, Name: disk.Name}
		if disk.Existing { // the cache has only labelled PVCs
			found := &corev1.PersistentVolumeClaim{}
			if err := live.Get(ctx, key, found); err == nil {
				pvc = found
			}
		}
		if !isMountable(ctx, live, pvc) {
			return gateDisks.Closedf("PVC %s for the data path %s is missing or not bound", disk.Name, disk.Mount).With(
				wait.Do("Check status.warnings and the PVC", "kubectl", "describe", "pvc", key.Name, "-n", key.Namespace),
				CorrectDisk)
		}
	}
	return wait.Wait{}
}

// isMountable reports whether the PVC exists, and is bound or will bind once a Pod uses it.
func isMountable(ctx context.Context, live client.Reader, pvc *corev1.PersistentVolumeClaim) bool {
	if pvc == nil {
		return false
	}
	if pvc.Status.Phase == corev1.ClaimBound {
		return true
	}

	var class storagev1.StorageClass
	err := live.Get(ctx, client.ObjectKey{Name: ptr.Deref(pvc.Spec.StorageClassName, "")}, &class)
	return err == nil && ptr.Deref(class.VolumeBindingMode, "") == storagev1.VolumeBindingWaitForFirstConsumer
}

// OmitUnusedDisks removes from snap.Rendered the added disks that Garage has never used, if they are read-only or if
// the node starts outside a rollout. Only a rollout risks a start with such a disk, on one node at a time.
func OmitUnusedDisks(snap observe.Snapshot, holders []disksettings.Holder) {
	for _, h := range holders {
		if h.Node == nil {
			continue
		}
		var omitted []string
		for _, disk := range h.Unused {
			node, _ := snap.Nodes.Get(h.Node.Name)
			if disk.ReadOnly || node.Workload == nil || snap.Cluster.Status.FactorMigration.Running() {
				omitted = append(omitted, disk.Volume)
			}
		}
		if _, valid := snap.Rendered[h.Node.Name]; valid && len(omitted) > 0 {
			snap.Rendered[h.Node.Name], _ = snap.Plan.Node(h.Node, omitted...) // it was rendered before
		}
	}
}

// syncDisks provides the PVCs that an existing workload does not create. A rejected PVC is only a warning, because the
// rollout waits for it.
func syncDisks(ctx context.Context, env step.Env, snap observe.Snapshot) ([]string, error) {
	var warnings []string
	for _, node := range snap.Nodes {
		if node.Workload == nil {
			continue
		}
		if omitted := snap.Rendered[node.Name()].Omitted; len(omitted) > 0 {
			warnings = append(warnings, node.Name()+" runs without volume "+msgfmt.Names(omitted)+", which it has never used")
		}
		if err := createPVCs(ctx, env, snap, node); apierrors.IsInvalid(err) || apierrors.IsForbidden(err) {
			warnings = append(warnings, "Failed "+err.Error())
		} else if err != nil {
			return nil, err
		}
	}
	return warnings, nil
}

// isUnusedRequest reports whether the operator created the PVC and it never had a volume, even before a restore.
func isUnusedRequest(pvc corev1.PersistentVolumeClaim) bool {
	return neverBound(pvc) && pvc.Annotations[v1beta2.AnnotationDiskSettings] == "" &&
		pvc.Annotations[v1beta2.AnnotationVolumeRequest] != ""
}

// isWithdrawn reports whether the operator created the PVC, and the user has changed its settings or deleted it before
// it got a volume. It compares a digest, because the PVC's own spec includes the changes of admission.
func isWithdrawn(pvc, template corev1.PersistentVolumeClaim) bool {
	changed := pvc.Annotations[v1beta2.AnnotationVolumeRequest] != digest.Of(template.Spec)
	edited := pvc.DeletionTimestamp == nil && changed
	return isUnusedRequest(pvc) && (edited || deletedUnbound(pvc, nil))
}

// ownClaims returns the PVCs that the operator creates now: those of added disks and, while the Pod is not scheduled,
// those in storage.claimNames. The StatefulSet controller likewise creates the missing PVCs of a pending Pod, but only
// from its claim templates, which do not include the named PVCs.
func ownClaims(snap observe.Snapshot, node observe.Node) []corev1.PersistentVolumeClaim {
	if node.IsSuspended() || snap.IsLost(node) {
		return nil
	}

	desired := snap.Rendered[node.Name()]
	added := node.PendingDisks()
	claims := lists.Filter(desired.ManagedClaims(), func(pvc corev1.PersistentVolumeClaim) bool {
		return slices.ContainsFunc(added, func(disk render.PVC) bool { return disk.Name == pvc.Name })
	})
	scheduled := node.Pod != nil && node.Pod.Spec.NodeName != ""
	if scheduled || node.GarageNode.DeletionTimestamp != nil {
		return claims
	}
	return append(claims, desired.NamedClaims...)
}

// createPVCs creates the missing ownClaims. It deletes a withdrawn one, which a later reconcile creates again.
func createPVCs(ctx context.Context, env step.Env, snap observe.Snapshot, node observe.Node) error {
	for _, template := range ownClaims(snap, node) {
		if existing := node.PVC(template.Name); existing != nil {
			if !isWithdrawn(*existing, template) {
				continue
			}
			if err := discardPVC(ctx, env, node, existing); err != nil {
				return err
			}
			return fmt.Errorf("PVC %s %w", existing.Name, step.ErrSnapshotOutdated)
		}

		pvc := template.DeepCopy()
		metav1.SetMetaDataAnnotation(&pvc.ObjectMeta, v1beta2.AnnotationVolumeRequest, digest.Of(template.Spec))
		claims := snap.Rendered[node.Name()].PVCs
		volume := lists.FirstOrZero(claims, func(claim render.PVC) bool { return claim.Name == pvc.Name }).Volume
		grownSizes(snap, node.Name(), claims).Raise(volume, &pvc.Spec)

		err := env.Client.Create(ctx, pvc)
		switch {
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
			if live := node.PVC(pvc.Name); live == nil || isWithdrawn(*live, pvc) {
				steps.Add(preview.Create, "a PVC of "+pvc.Spec.Resources.Requests.Storage().String(), pvc.Name)
				pvc.Status.Phase = corev1.ClaimBound
				snap.Nodes[i].PVCs = append([]corev1.PersistentVolumeClaim{pvc}, snap.Nodes[i].PVCs...)
			}
		}
	}
}
