package deletion

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reclaim"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// unapplied is appended to the last-applied-configuration annotation, where it is insignificant white space. Applying
// an unchanged manifest then becomes a visible write: kubectl rewrites the annotation, and Flux removes it.
const unapplied = "\t"

// Cancel cancels a pending deletion once the manifest is applied again. Its outcome is then outcome.Wait. It needs no
// observation, so that it can run before the slow steps.
//
// If the API server refuses the new NatsCluster, the outcome reports that and continues, so that the servers are still
// maintained and the deletion can still finish.
func Cancel(ctx context.Context, env step.Env, cluster *v1beta1.NatsCluster) outcome.Outcome {
	switch {
	case env.DryRun, cluster.DeletionTimestamp.IsZero(),
		!controllerutil.ContainsFinalizer(cluster, v1beta1.FinalizerJetStreamData),
		metav1.HasAnnotation(cluster.ObjectMeta, v1beta1.AnnotationForceDelete):
		return outcome.Continue()
	case cluster.Annotations[v1beta1.AnnotationDeletionPending] != string(cluster.UID):
		return step.Fail(cluster, apply.Edit(ctx, env.Client, cluster, func(next *v1beta1.NatsCluster) {
			metav1.SetMetaDataAnnotation(&next.ObjectMeta, v1beta1.AnnotationDeletionPending, string(cluster.UID))
			next.Annotations[corev1.LastAppliedConfigAnnotation] =
				cmp.Or(next.Annotations[corev1.LastAppliedConfigAnnotation], "{}") + unapplied
		}))
	case strings.HasSuffix(cluster.Annotations[corev1.LastAppliedConfigAnnotation], unapplied):
		return outcome.Continue()
	}
	// AlreadyExists shows that admission accepts it. A namespace that is being deleted accepts nothing.
	err := env.Client.Create(ctx, successor(cluster), client.DryRunAll, client.DisableReadYourWritesConsistency)
	if client.IgnoreAlreadyExists(err) != nil && !apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause) {
		return outcome.Continue().Reporting(v1beta1.ReasonReconcileFailed, fmt.Sprintf("The deletion cannot be "+
			"cancelled. To keep the servers, run kubectl delete natscluster %s -n %s --cascade=orphan, and apply the "+
			"manifest again. Creating the NatsCluster was refused: %v", cluster.Name, cluster.Namespace, err))
	}
	if err := replace(ctx, env, cluster); err != nil {
		return step.Fail(cluster, err)
	}
	return outcome.Wait("the cancelled deletion")
}

// replace deletes the cluster without its objects and creates it again, because Kubernetes cannot cancel a deletion.
func replace(ctx context.Context, env step.Env, cluster *v1beta1.NatsCluster) error {
	next := successor(cluster)
	if err := reclaim.Orphan(ctx, env, cluster); err != nil {
		return err
	}
	if _, err := apply.Patch(ctx, env.Client, cluster, func(c *v1beta1.NatsCluster) {
		controllerutil.RemoveFinalizer(c, v1beta1.FinalizerJetStreamData)
	}, client.DisableReadYourWritesConsistency); err != nil {
		return fmt.Errorf("releasing %s: %w", cluster.Name, err)
	}
	if err := retry.OnError(retry.DefaultBackoff, func(error) bool { return true }, func() error {
		return env.Client.Create(ctx, next)
	}); err != nil {
		env.Events.Warning(cluster, nil, "DeletionCancelFailed", "Create", fmt.Sprintf(
			"The servers keep running, but the NatsCluster could not be created again. Apply its manifest if it is "+
				"missing or still being deleted: %v", err))
		return nil
	}
	env.Events.Action(next, nil, "DeletionCancelled", "Create",
		"Created the NatsCluster again, because its manifest was applied while its deletion was waiting")
	// The creator owns every field, which would make the next server-side apply conflict.
	managers := slices.DeleteFunc(slices.Clone(cluster.ManagedFields),
		func(entry metav1.ManagedFieldsEntry) bool { return entry.Subresource != "" })
	patch, _ := json.Marshal(map[string]any{"metadata": map[string]any{"managedFields": managers}})
	if err := retry.OnError(retry.DefaultBackoff, func(error) bool { return true }, func() error {
		return env.Client.Patch(ctx, next, client.RawPatch(types.MergePatchType, patch))
	}); err != nil {
		env.Events.Warning(next, nil, "FieldManagersLost", "Create", fmt.Sprintf(
			"The next server-side apply needs --force-conflicts, because the field managers were not restored: %v", err))
	}
	return nil
}

// successor returns a new NatsCluster with the cluster's spec and metadata.
func successor(cluster *v1beta1.NatsCluster) *v1beta1.NatsCluster {
	next := &v1beta1.NatsCluster{Spec: *cluster.Spec.DeepCopy(), ObjectMeta: metav1.ObjectMeta{
		Namespace: cluster.Namespace, Name: cluster.Name, Labels: maps.Clone(cluster.Labels),
		Annotations: maps.Clone(cluster.Annotations), OwnerReferences: slices.Clone(cluster.OwnerReferences),
		Finalizers: []string{v1beta1.FinalizerJetStreamData},
	}}
	delete(next.Annotations, v1beta1.AnnotationDeletionPending)
	return next
}
