package apply

import (
	"context"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
)

// WasScaled reports whether another client has changed the replicas of a StatefulSet that this Applier has applied. It
// is also true if that client has since restored the number.
func (a *Applier) WasScaled(set *appsv1.StatefulSet) bool {
	applied, err := appliedFields(set, a.Owner)
	return err == nil && applied != nil && !applied.Has(replicasPath())
}

func replicasPath() fieldpath.Path { return fieldpath.MakePathOrDie("spec", "replicas") }

// RestoreReplicas returns a StatefulSet for which WasScaled is true to one replica, and updates set. Unlike Apply, it
// leaves the Pod template as it is. Matches then ignores the scaling, which therefore causes no restart.
func (a *Applier) RestoreReplicas(ctx context.Context, set *appsv1.StatefulSet) error {
	manager := client.FieldOwner(a.Owner + "-scale")
	scaled, err := Patch(ctx, a.Client, set, setOneReplica, manager)
	if err != nil {
		return fmt.Errorf("scaling StatefulSet %s: %w", set.Name, err)
	}

	// The API server gives a changed field to the manager of the write, so taking it back needs a second one.
	owned, err := Patch(ctx, a.Client, scaled, a.ownReplicas, manager)
	if err != nil {
		return fmt.Errorf("taking back the replicas of StatefulSet %s: %w", set.Name, err)
	}

	owned.DeepCopyInto(set)
	return nil
}

// PreviewReplicas changes set as RestoreReplicas would, without a request.
func (a *Applier) PreviewReplicas(set *appsv1.StatefulSet) {
	setOneReplica(set)
	a.ownReplicas(set)
}

func setOneReplica(set *appsv1.StatefulSet) { set.Spec.Replicas = new(int32(1)) }

// ownReplicas adds spec.replicas to the fields that this Applier has applied.
func (a *Applier) ownReplicas(set *appsv1.StatefulSet) {
	applied, err := appliedFields(set, a.Owner)
	if err != nil || applied == nil {
		return // the next Apply writes every field
	}

	applied.Insert(replicasPath())
	raw, _ := applied.ToJSON() // it was decoded from JSON
	at := slices.IndexFunc(set.ManagedFields, func(entry metav1.ManagedFieldsEntry) bool {
		return entry.Manager == a.Owner && entry.Operation == metav1.ManagedFieldsOperationApply
	})
	set.ManagedFields[at].FieldsV1 = metav1.NewFieldsV1(string(raw))
}
