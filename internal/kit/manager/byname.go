package manager

import (
	"context"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
)

// ByName returns a reconciler that reads the requested object and passes it to r. If the object does not exist, it
// calls gone, which must release per-object state such as metrics.
func ByName[T any, P interface {
	*T
	client.Object
}](reader client.Reader, r reconcile.ObjectReconciler[P], gone reconcile.Func) reconcile.Reconciler {
	return reconcile.Func(func(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
		ctx, lease := memlimit.OpenFor(ctx, request.Namespace)
		defer lease.Release()
		object := P(new(T))
		err := reader.Get(ctx, request.NamespacedName, object)
		switch {
		case apierrors.IsNotFound(err):
			return gone(ctx, request)
		case err != nil:
			return reconcile.Result{}, err
		}
		return r.Reconcile(ctx, object)
	})
}
