package pendingrevocation

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// volumesPerPage bounds the size of one list of PersistentVolumes.
const volumesPerPage = 500

// A ClusterKind describes the resource that runs servers.
type ClusterKind struct {
	Kind schema.GroupVersionKind
	// Label names the cluster on its Pods and PVCs. Record is an annotation that marks a PVC of any such cluster.
	Label, Record string
}

// isDestroyed reports whether nothing is left of a cluster: no resource, no Pod, and no volume on which a server could
// start again.
func (k ClusterKind) isDestroyed(ctx context.Context, live client.Reader, home client.ObjectKey) (bool, error) {
	// Without the namespace, the operator may also have lost the permission to look into it.
	var claims corev1.PersistentVolumeClaimList
	err := live.Get(ctx, client.ObjectKey{Name: home.Namespace}, &corev1.Namespace{})
	if client.IgnoreNotFound(err) != nil {
		return false, err
	}
	if err == nil {
		if runs, err := k.mayRun(ctx, live, home); runs || err != nil {
			return false, err
		}
		if err := live.List(ctx, &claims, client.InNamespace(home.Namespace)); err != nil {
			return false, err
		}
	}

	others := sets.New[types.UID]()
	for _, claim := range claims.Items {
		cluster := claim.Labels[k.Label]
		if cluster == home.Name || (cluster == "" && metav1.HasAnnotation(claim.ObjectMeta, k.Record)) {
			return false, nil
		}
		others.Insert(claim.UID)
	}

	isRetained, err := hasRetainedVolume(ctx, live, home.Namespace, others)
	return err == nil && !isRetained, err
}

// mayRun reports whether the cluster's resource or one of its Pods exists.
func (k ClusterKind) mayRun(ctx context.Context, live client.Reader, home client.ObjectKey) (bool, error) {
	cluster := &metav1.PartialObjectMetadata{}
	cluster.SetGroupVersionKind(k.Kind)
	if err := live.Get(ctx, home, cluster); !apierrors.IsNotFound(err) {
		return true, err
	}

	var pods corev1.PodList
	err := live.List(ctx, &pods, client.InNamespace(home.Namespace), client.MatchingLabels{k.Label: home.Name})
	return len(pods.Items) > 0, err
}

// hasRetainedVolume reports whether a PersistentVolume has outlived its PVC in the namespace. It does not show which
// application that PVC belonged to. existing has the UIDs of the remaining PVCs.
func hasRetainedVolume(
	ctx context.Context, live client.Reader, namespace string, existing sets.Set[types.UID],
) (bool, error) {
	isRetained := func(volume corev1.PersistentVolume) bool {
		claim := volume.Spec.ClaimRef
		return claim != nil && claim.Namespace == namespace && !existing.Has(claim.UID)
	}

	for next := ""; ; {
		var page corev1.PersistentVolumeList
		if err := live.List(ctx, &page, client.Limit(volumesPerPage), client.Continue(next)); err != nil {
			return false, err
		}
		if slices.ContainsFunc(page.Items, isRetained) {
			return true, nil
		}

		next = page.Continue
		if next == "" {
			return false, nil
		}
	}
}
