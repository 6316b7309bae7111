// Package watch maps a change of one auth object to the objects that must be reconciled.
package watch

import (
	"context"
	"reflect"
	"slices"
	"time"

	"github.com/nats-io/jwt/v2"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/revocation"
)

// recordDelay batches the changes to one record, so that creating many users does not rewrite it for each of them.
const recordDelay = time.Second

// A Mapper finds dependent objects in the cache.
type Mapper struct{ Cache client.Reader }

// OnChange drops the updates that leave an object's summary unchanged.
func OnChange[P client.Object](summary func(P) any) builder.Predicates {
	return builder.WithPredicates(predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
		before, _ := e.ObjectOld.(P)
		after, _ := e.ObjectNew.(P)
		return !reflect.DeepEqual(summary(before), summary(after))
	}})
}

// OperatorSummary returns what the accounts of a NatsOperator depend on.
func OperatorSummary(operator *v1beta1.NatsOperator) any {
	system := operator.Status.SystemAccount
	return []any{operator.Generation, operator.Status.JWT, system.PublicKey, system.JWT == ""}
}

// AccountSummary returns what the ready users and importers of an account depend on. It omits the JWT, so that one
// revocation does not reconcile all of them.
func AccountSummary(object client.Object) any {
	view := refs.View(object)
	rotating := view.Is(v1beta1.ConditionRetiringKeysInUse)
	return []any{
		object.GetGeneration(), view.Status.PublicKey, view.Status.SigningKeys,
		view.LacksSystemConnection(), rotating && view.Is(v1beta1.ConditionDistributed),
		revocation.List(view.Status.Revocations)[jwt.All],
		view.IsDisplaced(), view.Is(v1beta1.ConditionRevocationsUnrecovered),
	}
}

// PendingRevocations returns what an account must react to at once.
func PendingRevocations(user *v1beta1.NatsUser) any {
	return []any{user.Status.ReplacedKeys, !user.DeletionTimestamp.IsZero()}
}

// HasEmptyStatus reports whether a user or account was never reconciled, or lost its status.
func HasEmptyStatus(object client.Object) bool {
	if user, ok := object.(*v1beta1.NatsUser); ok {
		return len(user.Status.Conditions) == 0
	}
	return len(refs.View(object).Status.Conditions) == 0
}

// Requests returns a request for each matching object. kind is an empty list and is not modified.
func (r Mapper) Requests(
	ctx context.Context, kind client.ObjectList, options ...client.ListOption,
) []reconcile.Request {
	list, _ := kind.DeepCopyObject().(client.ObjectList)
	r.list(ctx, list, options...)
	return manager.Requests(list)
}

// list reads the cache without waiting for pending writes, which would block the delivery of events.
func (r Mapper) list(ctx context.Context, list client.ObjectList, options ...client.ListOption) {
	options = append(options, client.UnsafeDisableDeepCopy, client.DisableReadYourWritesConsistency)
	if err := r.Cache.List(ctx, list, options...); err != nil && ctx.Err() == nil {
		log.FromContext(ctx).Error(err, "Cannot list the affected objects; waiting for the next resync")
	}
}

// Referrers enqueues the objects of one kind that reference the changed object.
func (r Mapper) Referrers(kind client.ObjectList) handler.EventHandler {
	return handler.EnqueueRequestsFromMapFunc(func(ctx context.Context, object client.Object) []reconcile.Request {
		return r.Requests(ctx, kind, refs.To(refs.Of(object)))
	})
}

// RevokingAccount enqueues the account of a user that has keys to revoke.
func RevokingAccount(kind string) handler.EventHandler {
	return handler.EnqueueRequestsFromMapFunc(func(_ context.Context, object client.Object) []reconcile.Request {
		user, ok := object.(*v1beta1.NatsUser)
		if !ok || string(user.Spec.AccountRef.Kind) != kind || !isRevoking(user) {
			return nil
		}
		return []reconcile.Request{{NamespacedName: refs.AccountTarget(user, user.Spec.AccountRef).ObjectKey}}
	})
}

func isRevoking(user *v1beta1.NatsUser) bool {
	return !user.DeletionTimestamp.IsZero() || len(user.Status.ReplacedKeys) > 0
}

// WaitingUsers returns the users that wait for a change in their account's status.
func (r Mapper) WaitingUsers(ctx context.Context, object client.Object) []reconcile.Request {
	var users v1beta1.NatsUserList
	r.list(ctx, &users, refs.To(refs.Of(object)))
	signingKeys := refs.View(object).Status.SigningKeys
	var found []reconcile.Request
	for i := range users.Items {
		user := &users.Items[i]
		if isRevoking(user) || !slices.Contains(signingKeys, user.Status.Issuer) {
			found = append(found, reconcile.Request{NamespacedName: client.ObjectKeyFromObject(user)})
		}
	}
	return found
}

// StepdownImporters returns the system accounts that import from an account.
func (r Mapper) StepdownImporters(ctx context.Context, object client.Object) []reconcile.Request {
	view := refs.View(object)
	if !view.ExportsStepdown() {
		return nil
	}
	return r.Requests(ctx, &v1beta1.NatsSystemAccountList{}, refs.To(view.Operator()))
}

// Recorder enqueues the parent of the given kind whose record lists a changed user or account, after
// recordDelay.
func Recorder(kind string) handler.EventHandler {
	type queue = workqueue.TypedRateLimitingInterface[reconcile.Request]
	enqueue := func(object client.Object, q queue) {
		if parent, _ := recorded(object); parent.Kind == kind {
			q.AddAfter(reconcile.Request{NamespacedName: parent.ObjectKey}, recordDelay)
		}
	}

	return handler.Funcs{
		UpdateFunc: func(_ context.Context, e event.UpdateEvent, q queue) {
			_, before := recorded(e.ObjectOld)
			if _, after := recorded(e.ObjectNew); before != after {
				enqueue(e.ObjectNew, q)
			}
		},
		DeleteFunc: func(_ context.Context, e event.DeleteEvent, q queue) { enqueue(e.Object, q) },
	}
}

// recorded returns the parent of a user or account, and the values that the parent's record depends on.
func recorded(object client.Object) (parent refs.ID, summary [2]any) {
	if user, ok := object.(*v1beta1.NatsUser); ok {
		return refs.AccountTarget(user, user.Spec.AccountRef), [2]any{user.Status.PublicKey, user.Status.ObservedGeneration}
	}
	view := refs.View(object)
	return view.Operator(), [2]any{view.Status.PublicKey, view.Status.Distribution != nil}
}
