// Package grants authorizes cross-namespace references with NatsReferenceGrants. Callers check on every use, so
// deleting a grant revokes access.
package grants

import (
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"

	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
)

// Referrer identifies the source of a reference.
type Referrer struct{ Group, Kind, Namespace string }

// Referent identifies the target of a reference.
type Referent struct{ Group, Kind, Namespace, Name string }

// Admitted reports whether from may reference to. References within a namespace are always allowed; others need a
// NatsReferenceGrant in the target namespace. It returns an error if the grants cannot be listed.
func Admitted(ctx context.Context, reader client.Reader, from Referrer, to Referent) (bool, error) {
	if from.Namespace == to.Namespace {
		return true, nil
	}

	var grants natsv1beta1.NatsReferenceGrantList
	if err := reader.List(ctx, &grants, client.InNamespace(to.Namespace), client.UnsafeDisableDeepCopy); err != nil {
		return false, fmt.Errorf("list the NatsReferenceGrants of namespace %s: %w", to.Namespace, err)
	}

	for _, grant := range grants.Items {
		if grant.DeletionTimestamp.IsZero() && admits(grant.Spec, from, to) {
			return true, nil
		}
	}
	return false, nil
}

// Limits returns the limits of the grants that let from reference to. All of them apply.
func Limits(
	ctx context.Context, reader client.Reader, from Referrer, to Referent,
) ([]natsv1beta1.ReferenceGrantLimits, error) {
	var limits []natsv1beta1.ReferenceGrantLimits
	if from.Namespace == to.Namespace {
		return nil, nil
	}

	var grants natsv1beta1.NatsReferenceGrantList
	err := reader.List(ctx, &grants, client.InNamespace(to.Namespace), client.UnsafeDisableDeepCopy)
	for _, grant := range grants.Items {
		if admits(grant.Spec, from, to) {
			limits = append(limits, *grant.Spec.Limits.DeepCopy())
		}
	}
	return limits, err
}

func admits(grant natsv1beta1.NatsReferenceGrantSpec, from Referrer, to Referent) bool {
	referrer := natsv1beta1.ReferenceGrantFrom{Group: from.Group, Kind: from.Kind, Namespace: from.Namespace}
	isTarget := func(t natsv1beta1.ReferenceGrantTo) bool {
		return t.Group == to.Group && t.Kind == to.Kind && (t.Name == "" || t.Name == to.Name)
	}
	return slices.Contains(grant.From, referrer) && slices.ContainsFunc(grant.To, isTarget)
}

// Refusal returns the condition message for a reference that no grant allows.
func Refusal(from Referrer, to Referent) string {
	return fmt.Sprintf("no NatsReferenceGrant in namespace %s admits %s from namespace %s to %s %s: create one "+
		"there, or copy the object into namespace %s",
		to.Namespace, from.Kind, from.Namespace, to.Kind, to.Name, from.Namespace)
}

// A DeniedError reports a reference that no grant allows.
type DeniedError struct {
	From Referrer
	To   Referent
}

func (e *DeniedError) Error() string { return Refusal(e.From, e.To) }

// Get reads the object that ref names into target, whose type determines the kind. If no grant allows the reference,
// it returns a *DeniedError without revealing whether the object exists.
func Get(
	ctx context.Context, reader client.Reader, scheme *runtime.Scheme,
	from Referrer, ref natsv1beta1.ObjectReference, target client.Object,
) error {
	if err := Check(ctx, reader, scheme, from, ref, target); err != nil {
		return err
	}
	return reader.Get(ctx, ref.KeyFrom(from.Namespace), target)
}

// Check is like Get, but does not read the object.
func Check(
	ctx context.Context, reader client.Reader, scheme *runtime.Scheme,
	from Referrer, ref natsv1beta1.ObjectReference, target client.Object,
) error {
	gvk, err := apiutil.GVKForObject(target, scheme)
	if err != nil {
		return err
	}
	to := Referent{Group: gvk.Group, Kind: gvk.Kind, Namespace: ref.NamespaceFrom(from.Namespace), Name: ref.Name}
	admitted, err := Admitted(ctx, reader, from, to)
	if err != nil {
		return err
	}
	if admitted {
		return nil
	}
	return &DeniedError{From: from, To: to}
}
