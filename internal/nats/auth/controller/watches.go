package controller

import (
	"context"
	"errors"
	"reflect"
	"slices"

	"github.com/nats-io/jwt/v2"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/log"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/revocation"
)

// addControllers registers one controller per kind. Watches cover the changes that need a prompt reaction. The retry
// and resync periods cover the rest, including Secrets, which are never watched.
func (r *shared) addControllers(mgr ctrlmanager.Manager, workers controller.Options, env resource.Env) error {
	var (
		operators, users         = &v1beta1.NatsOperatorList{}, &v1beta1.NatsUserList{}
		accounts, systemAccounts = &v1beta1.NatsAccountList{}, &v1beta1.NatsSystemAccountList{}
		operatorTrusts           = &natsv1beta1.NatsOperatorTrustList{}
		accountTrusts            = &natsv1beta1.NatsAccountTrustList{}
	)
	control := func(kind client.Object, list client.ObjectList, filters ...predicate.Predicate) *builder.Builder {
		byGrant := func(ctx context.Context, grant client.Object) []reconcile.Request {
			return r.requests(ctx, list, refs.NeedingGrantIn(grant.GetNamespace()))
		}
		return builder.ControllerManagedBy(mgr).WithOptions(workers).For(kind, builder.WithPredicates(filters...)).
			Watches(&natsv1beta1.NatsReferenceGrant{}, handler.EnqueueRequestsFromMapFunc(byGrant))
	}
	external := predicate.Or(manager.IgnoreStatusUpdates, predicate.NewPredicateFuncs(hasEmptyStatus))
	controlAccount := func(kind client.Object, list client.ObjectList) *builder.Builder {
		return control(kind, list, external).
			Watches(&v1beta1.NatsOperator{}, r.referrers(list), onChange(operatorSummary)).
			Watches(&v1beta1.NatsUser{}, revokingAccount(refs.Of(kind).Kind), onChange(pendingRevocations)).
			WatchesRawSource(r.watchRoster(list))
	}
	userController := control(&v1beta1.NatsUser{}, users, external)
	for _, kind := range []client.Object{&v1beta1.NatsAccount{}, &v1beta1.NatsSystemAccount{}} {
		userController = userController.Watches(kind, r.referrers(users), onChange(accountSummary)).
			Watches(kind, handler.EnqueueRequestsFromMapFunc(r.waitingUsers))
	}
	return errors.Join(
		control(&v1beta1.NatsOperator{}, operators).
			Watches(&v1beta1.NatsSystemAccount{}, r.referrers(operators)).
			WatchesRawSource(r.watchRoster(operators)).
			Complete(loop(env, resource.Kind[*v1beta1.NatsOperator]{
				Object: &v1beta1.NatsOperator{}, Start: r.startOperator,
				ReadyReason: v1beta1.ReasonSigned, ReadyMessage: "The NATS operator and its system account are signed.",
			})),
		controlAccount(&v1beta1.NatsSystemAccount{}, systemAccounts).
			Watches(&v1beta1.NatsAccount{}, handler.EnqueueRequestsFromMapFunc(r.stepdownImporters), onChange(accountSummary)).
			Complete(loop(env, resource.Kind[client.Object]{Object: &v1beta1.NatsSystemAccount{}, Start: r.startAccount})),
		controlAccount(&v1beta1.NatsAccount{}, accounts).
			Watches(&v1beta1.NatsAccount{}, r.referrers(accounts), onChange(accountSummary)).
			Complete(loop(env, resource.Kind[client.Object]{
				Object: &v1beta1.NatsAccount{}, Start: r.startAccount, Finalizer: v1beta1.FinalizerDelete,
				Forget: func(key client.ObjectKey) { r.expiry.set(refs.ID{Kind: v1beta1.KindNatsAccount, ObjectKey: key}, 0) },
			})),
		userController.Complete(loop(env, resource.Kind[*v1beta1.NatsUser]{
			Object: &v1beta1.NatsUser{}, Start: r.startUser, Finalizer: v1beta1.FinalizerRevoke,
		})),
		control(&natsv1beta1.NatsOperatorTrust{}, operatorTrusts).
			Watches(&v1beta1.NatsOperator{}, r.referrers(operatorTrusts)).
			Complete(loop(env, resource.Kind[*natsv1beta1.NatsOperatorTrust]{
				Object: &natsv1beta1.NatsOperatorTrust{}, Start: startOperatorTrust,
			})),
		control(&natsv1beta1.NatsAccountTrust{}, accountTrusts).
			Watches(&v1beta1.NatsAccount{}, r.referrers(accountTrusts)).
			Complete(loop(env, resource.Kind[*natsv1beta1.NatsAccountTrust]{
				Object: &natsv1beta1.NatsAccountTrust{}, Start: startAccountTrust,
			})),
	)
}

// loop returns the reconciler of a kind.
func loop[T client.Object](env resource.Env, kind resource.Kind[T]) reconcile.Reconciler {
	kind.Name, kind.EventRules = refs.Of(kind.Object).Kind, eventRules
	return resource.NewReconciler(env, kind)
}

// onChange drops the updates that leave an object's summary unchanged.
func onChange[P client.Object](summary func(P) any) builder.Predicates {
	return builder.WithPredicates(predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
		before, _ := e.ObjectOld.(P)
		after, _ := e.ObjectNew.(P)
		return !reflect.DeepEqual(summary(before), summary(after))
	}})
}

func operatorSummary(operator *v1beta1.NatsOperator) any {
	system := operator.Status.SystemAccount
	return []any{operator.Generation, operator.Status.JWT, system.PublicKey, system.JWT == ""}
}

// accountSummary returns what the ready users and importers of an account depend on. It omits the JWT, so that one
// revocation does not reconcile all of them.
func accountSummary(object client.Object) any {
	view := refs.View(object)
	rotating := view.Is(v1beta1.ConditionRetiringKeysInUse)
	return []any{
		object.GetGeneration(), view.Status.PublicKey, view.Status.SigningKeys,
		view.LacksSystemConnection(), rotating && view.Is(v1beta1.ConditionDistributed),
		revocation.List(view.Status.Revocations)[jwt.All],
	}
}

func pendingRevocations(user *v1beta1.NatsUser) any {
	return []any{user.Status.ReplacedKeys, isDeleting(user)}
}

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
	r.listForWatch(ctx, list, options...)
	var found []reconcile.Request
	_ = meta.EachListItem(list, func(item runtime.Object) error { // fails only if the callback does
		if object, ok := item.(client.Object); ok {
			found = append(found, reconcile.Request{NamespacedName: client.ObjectKeyFromObject(object)})
		}
		return nil
	})
	return found
}

// listForWatch reads the cache without waiting for pending writes, which would block the delivery of events.
func (r *shared) listForWatch(ctx context.Context, list client.ObjectList, options ...client.ListOption) {
	options = append(options, client.UnsafeDisableDeepCopy, client.DisableReadYourWritesConsistency)
	if err := r.cache.List(ctx, list, options...); err != nil && ctx.Err() == nil {
		log.FromContext(ctx).Error(err, "Cannot list the affected objects; waiting for the next resync")
	}
}

// referrers enqueues the objects of one kind that reference the changed object.
func (r *shared) referrers(kind client.ObjectList) handler.EventHandler {
	return handler.EnqueueRequestsFromMapFunc(func(ctx context.Context, object client.Object) []reconcile.Request {
		return r.requests(ctx, kind, refs.To(refs.Of(object)))
	})
}

// revokingAccount enqueues the account of a user that has keys to revoke.
func revokingAccount(kind string) handler.EventHandler {
	return handler.EnqueueRequestsFromMapFunc(func(_ context.Context, object client.Object) []reconcile.Request {
		user, ok := object.(*v1beta1.NatsUser)
		if !ok || len(user.Status.ReplacedKeys) == 0 && !isDeleting(user) || string(user.Spec.AccountRef.Kind) != kind {
			return nil
		}
		return []reconcile.Request{{NamespacedName: refs.AccountTarget(user, user.Spec.AccountRef).ObjectKey}}
	})
}

// waitingUsers returns the users that wait for a change in their account's status.
func (r *shared) waitingUsers(ctx context.Context, object client.Object) []reconcile.Request {
	var users v1beta1.NatsUserList
	r.listForWatch(ctx, &users, refs.To(refs.Of(object)))
	signingKeys := refs.View(object).Status.SigningKeys
	var found []reconcile.Request
	for i := range users.Items {
		user := &users.Items[i]
		if isDeleting(user) || len(user.Status.ReplacedKeys) > 0 || !slices.Contains(signingKeys, user.Status.Issuer) {
			found = append(found, reconcile.Request{NamespacedName: client.ObjectKeyFromObject(user)})
		}
	}
	return found
}

func (r *shared) stepdownImporters(ctx context.Context, object client.Object) []reconcile.Request {
	view := refs.View(object)
	if !view.ExportsStepdown() {
		return nil
	}
	return r.requests(ctx, &v1beta1.NatsSystemAccountList{}, refs.To(view.Operator()))
}

// watchRoster enqueues every object of one kind when the server roster changes.
func (r *shared) watchRoster(kind client.ObjectList) source.Source {
	changes := make(chan event.GenericEvent, 1)
	r.rosterWatchers = append(r.rosterWatchers, changes)
	all := func(ctx context.Context, _ client.Object) []reconcile.Request { return r.requests(ctx, kind) }
	return source.Channel(changes, handler.EnqueueRequestsFromMapFunc(all))
}

func (r *shared) notifyRosterWatchers() {
	for _, watcher := range r.rosterWatchers {
		select {
		case watcher <- event.GenericEvent{Object: &natsv1beta1.NatsConnection{}}:
		default: // a notification is already pending
		}
	}
}
