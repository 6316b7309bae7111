// Package grants authorizes cross-namespace references with NatsReferenceGrants. Callers check on every use, so
// deleting a grant revokes access.
package grants

import (
	"context"
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/client"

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
	if err := reader.List(ctx, &grants, client.InNamespace(to.Namespace)); err != nil {
		return false, fmt.Errorf("list the NatsReferenceGrants of namespace %s: %w", to.Namespace, err)
	}
	for _, grant := range grants.Items {
		if grant.DeletionTimestamp.IsZero() && admits(grant.Spec, from, to) {
			return true, nil
		}
	}
	return false, nil
}

func admits(grant natsv1beta1.NatsReferenceGrantSpec, from Referrer, to Referent) bool {
	for _, f := range grant.From {
		if (f != natsv1beta1.ReferenceGrantFrom{Group: from.Group, Kind: from.Kind, Namespace: from.Namespace}) {
			continue
		}
		for _, t := range grant.To {
			if t.Group == to.Group && t.Kind == to.Kind && (t.Name == "" || t.Name == to.Name) {
				return true
			}
		}
	}
	return false
}

// Refusal returns the condition message for a reference that no grant allows.
func Refusal(from Referrer, to Referent) string {
	return fmt.Sprintf("no NatsReferenceGrant in namespace %s admits %s from namespace %s to %s %s: create one "+
		"there, or copy the object into namespace %s",
		to.Namespace, from.Kind, from.Namespace, to.Kind, to.Name, from.Namespace)
}
