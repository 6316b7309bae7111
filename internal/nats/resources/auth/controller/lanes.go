package controller

import (
	"context"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fairqueue"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
)

// laneOf returns the lanes of one kind. Each namespace has a lane for each NatsOperator that it uses, in the group of
// that NatsOperator's namespace, which chooses the servers. Slow servers therefore delay only their own objects.
func (r *shared) laneOf(ctx context.Context, kind string) func(reconcile.Request) fairqueue.Lane {
	return func(request reconcile.Request) fairqueue.Lane {
		operator, found := r.findOperator(ctx, refs.ID{Kind: kind, ObjectKey: request.NamespacedName})
		if !found {
			return fairqueue.Lane{Group: request.Namespace}
		}
		return fairqueue.Lane{Group: operator.Namespace, Name: operator.Name + "/" + request.Namespace}
	}
}

// findOperator follows the references of an object to an existing NatsOperator, without waiting for pending writes.
func (r *shared) findOperator(ctx context.Context, id refs.ID) (operator refs.ID, found bool) {
	peek := []client.GetOption{client.UnsafeDisableDeepCopy, client.DisableReadYourWritesConsistency}
	switch id.Kind {
	case v1beta1.KindNatsOperator:
		_, err := peekOperator(ctx, r.cache, id)
		return id, err == nil
	case v1beta1.KindNatsAccount, v1beta1.KindNatsSystemAccount:
		account := refs.EmptyAccount(id.Kind)
		if err := r.cache.Get(ctx, id.ObjectKey, account, peek...); err == nil {
			return r.findOperator(ctx, refs.View(account).Operator())
		}
	case v1beta1.KindNatsUser:
		user := &v1beta1.NatsUser{}
		if err := r.cache.Get(ctx, id.ObjectKey, user, peek...); err == nil {
			return r.findOperator(ctx, refs.AccountTarget(user, user.Spec.AccountRef))
		}
	}
	return refs.ID{}, false
}
