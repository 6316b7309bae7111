package configgc

import (
	"context"
	"errors"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/credentials"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
)

// Act deletes what the plan names, each object in the state that was read, and a Secret only where it is the owner's. It returns the
// Secrets that need not be on record any more.
func Act(ctx context.Context, applier *apply.Applier, namespace string, owner types.UID, plan Plan) (gone []string, err error) {
	var errs []error
	for i := range plan.Configs {
		errs = append(errs, applier.Delete(ctx, &plan.Configs[i], apply.At(&plan.Configs[i])))
	}
	for _, name := range plan.Secrets {
		if err := deleteSecret(ctx, applier, namespace, name, owner); err != nil {
			errs = append(errs, err)
			continue
		}
		gone = append(gone, name)
	}
	return gone, errors.Join(errs...)
}

func deleteSecret(ctx context.Context, applier *apply.Applier, namespace, name string, owner types.UID) error {
	var secret corev1.Secret
	if err := applier.Reader.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, &secret); err != nil {
		return client.IgnoreNotFound(err)
	}
	if by := metav1.GetControllerOf(&secret); by == nil || by.UID != owner || credentials.StaticName(by.Name, secret.Data) != name {
		return nil // it is none of them, whoever wrote its name down
	}
	return applier.Delete(ctx, &secret, apply.At(&secret))
}
