package controller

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
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/revocation"
)

// recordDelay batches the changes to one record, so that creating many users does not rewrite it for each of them.
const recordDelay = time.Second

type queue = workqueue.TypedRateLimitingInterface[reconcile.Request]

// onChange drops the updates that leave an object's summary unchanged, and the events that the filters drop.
func onChange[P client.Object](summary func(P) any, filters ...predicate.Predicate) builder.Predicates {
	changed := predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
		before, _ := e.ObjectOld.(P)
		after, _ := e.ObjectNew.(P)
		return !reflect.DeepEqual(summary(before), summary(after))
	}}
	return builder.WithPredicates(changed, predicate.And(filters...))
}

// ignoreGone drops the last event of an object.
var ignoreGone = predicate.Funcs{DeleteFunc: func(event.DeleteEvent) bool { return false }}

// operatorSummary returns what the accounts of a NatsOperator depend on.
func operatorSummary(operator *v1beta1.NatsOperator) any {
	system := operator.Status.SystemAccount
	connected := findCondition(operator.Status.Conditions, v1beta1.ConditionConnected)
	hasLeftServers := connected.Reason == v1beta1.ReasonSystemConnectionChanged
	return []any{operator.Generation, operator.Status.JWT, system.PublicKey, system.JWT == "", hasLeftServers}
}

// accountSummary returns what the ready users and importers of an account depend on. Of the JWT it has only the
// exports, so that one revocation does not reconcile all of them.
func accountSummary(object client.Object) any {
	view := refs.View(object)
	rotating := view.Is(v1beta1.ConditionRetiringKeysInUse)
	var exports jwt.Exports
	if len(view.Spec.Exports) > 0 {
		exports = claims.SignedExports(view.JWT)
	}
	return []any{
		object.GetGeneration(), exports, view.PrivateExports, view.Status.PublicKey, view.Status.SigningKeys,
		view.LacksSystemConnection(), rotating && view.Is(v1beta1.ConditionDistributed),
		revocation.List(view.Status.Revocations)[jwt.All],
		view.IsDisplaced(), view.Is(v1beta1.ConditionRevocationsUnrecovered),
	}
}

// pendingRevocations returns what an account must react to at once.
func pendingRevocations(user *v1beta1.NatsUser) any {
	return []any{user.Status.ReplacedKeys, !user.DeletionTimestamp.IsZero()}
}

// hasEmptyStatus reports whether a user or account was never reconciled, or lost its status.
func hasEmptyStatus(object client.Object) bool {
	if user, ok := object.(*v1beta1.NatsUser); ok {
		return len(user.Status.Conditions) == 0
	}
	return len(refs.View(object).Status.Conditions) == 0
}

// requests returns a request for each matching object. kind is an empty list and is not modified.
func (r *shared) requests(
	ctx context.Context, kind client.ObjectList, options ...client.ListOption,
) []reconcile.Request {
	list, _ := kind.DeepCopyObject().(client.ObjectList)
	r.list(ctx, list, options...)
	return manager.Requests(list)
}

// list reads the cache without waiting for pending writes, which would block the delivery of events.
func (r *shared) list(ctx context.Context, list client.ObjectList, options ...client.ListOption) {
	options = append(options, client.UnsafeDisableDeepCopy, client.DisableReadYourWritesConsistency)
	if err := r.cache.List(ctx, list, options...); err != nil && ctx.Err() == nil {
		log.FromContext(ctx).Error(err, "Cannot list the affected objects; waiting for the next resync")
	}
}

// enqueueReferrers enqueues the objects of one kind that reference the changed object.
func (r *shared) enqueueReferrers(kind client.ObjectList) handler.EventHandler {
	return handler.EnqueueRequestsFromMapFunc(func(ctx context.Context, object client.Object) []reconcile.Request {
		return r.requests(ctx, kind, refs.To(refs.Of(object)))
	})
}

// enqueueRevokingAccount enqueues the account of a user that has keys to revoke.
func enqueueRevokingAccount(kind string) handler.EventHandler {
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

// waitingUsers returns the users that wait for a change in their account's status.
func (r *shared) waitingUsers(ctx context.Context, object client.Object) []reconcile.Request {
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

// stepdownImporters returns the system accounts that import from an account.
func (r *shared) stepdownImporters(ctx context.Context, object client.Object) []reconcile.Request {
	view := refs.View(object)
	if !view.ExportsStepdown() {
		return nil
	}
	return r.requests(ctx, &v1beta1.NatsSystemAccountList{}, refs.To(view.Operator()))
}

// enqueueRecordOwner enqueues the parent of the given kind whose record lists a changed user or account, after
// recordDelay.
func enqueueRecordOwner(kind string) handler.EventHandler {
	enqueue := func(object client.Object, q queue) {
		if parent, _ := recordSummary(object); parent.Kind == kind {
			q.AddAfter(reconcile.Request{NamespacedName: parent.ObjectKey}, recordDelay)
		}
	}

	return handler.Funcs{
		UpdateFunc: func(_ context.Context, e event.UpdateEvent, q queue) {
			_, before := recordSummary(e.ObjectOld)
			if _, after := recordSummary(e.ObjectNew); before != after {
				enqueue(e.ObjectNew, q)
			}
		},
		DeleteFunc: func(_ context.Context, e event.DeleteEvent, q queue) { enqueue(e.Object, q) },
	}
}

// onlyNewRemovals selects the updates of a NatsOperator that only add to status.deletedAccounts. The accounts send
// those removals themselves, whereas each reconcile of the NatsOperator repeats all of them.
var onlyNewRemovals predicate.Predicate = predicate.Funcs{
	CreateFunc:  func(event.CreateEvent) bool { return false },
	DeleteFunc:  func(event.DeleteEvent) bool { return false },
	GenericFunc: func(event.GenericEvent) bool { return false },
	UpdateFunc: func(e event.UpdateEvent) bool {
		before, _ := e.ObjectOld.(*v1beta1.NatsOperator)
		after, _ := e.ObjectNew.(*v1beta1.NatsOperator)
		rest := after.Status
		rest.DeletedAccounts = before.Status.DeletedAccounts
		return len(after.Status.DeletedAccounts) > len(before.Status.DeletedAccounts) &&
			reflect.DeepEqual(before.Status, rest) && !manager.IgnoreStatusUpdates.Update(e)
	},
}

// enqueueLater enqueues an updated object after recordDelay.
var enqueueLater = handler.Funcs{UpdateFunc: func(_ context.Context, e event.UpdateEvent, q queue) {
	q.AddAfter(reconcile.Request{NamespacedName: client.ObjectKeyFromObject(e.ObjectNew)}, recordDelay)
}}

// enqueueAfterLastRemoval enqueues a NatsOperator as soon as the last of its deleted accounts is gone.
func (r *shared) enqueueAfterLastRemoval() handler.EventHandler {
	return handler.Funcs{DeleteFunc: func(ctx context.Context, e event.DeleteEvent, q queue) {
		var leaving v1beta1.NatsAccountList
		operator := refs.View(e.Object).Operator()
		r.list(ctx, &leaving, refs.Leaving(operator), client.Limit(1))
		if len(leaving.Items) == 0 {
			q.Add(reconcile.Request{NamespacedName: operator.ObjectKey})
		}
	}}
}

// recordSummary returns the parent of a user or account, and the values that the parent's record depends on.
func recordSummary(object client.Object) (parent refs.ID, summary [2]any) {
	if user, ok := object.(*v1beta1.NatsUser); ok {
		return refs.AccountTarget(user, user.Spec.AccountRef), [2]any{user.Status.PublicKey, user.Status.ObservedGeneration}
	}
	view := refs.View(object)
	return view.Operator(), [2]any{view.Status.PublicKey, view.WasPushed()}
}
