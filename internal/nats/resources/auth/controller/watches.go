package controller

import (
	"context"
	"errors"

	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fairqueue"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
)

// addControllers registers one controller per kind. Watches cover the changes that need a prompt reaction. The retry
// and resync periods cover the rest, including Secrets, which are never watched.
func (r *shared) addControllers(mgr ctrlmanager.Manager, workers controller.Options, env resource.Env) error {
	var (
		operators      = &v1beta1.NatsOperatorList{}
		users          = &v1beta1.NatsUserList{}
		accounts       = &v1beta1.NatsAccountList{}
		systemAccounts = &v1beta1.NatsSystemAccountList{}
		operatorTrusts = &natsv1beta1.NatsOperatorTrustList{}
		accountTrusts  = &natsv1beta1.NatsAccountTrustList{}
	)
	control := func(kind client.Object, list client.ObjectList, filters ...predicate.Predicate) *builder.Builder {
		byGrant := func(ctx context.Context, grant client.Object) []reconcile.Request {
			return r.requests(ctx, list, refs.NeedingGrantIn(grant.GetNamespace()))
		}
		return builder.ControllerManagedBy(mgr).
			For(kind, builder.WithPredicates(filters...)).
			Watches(&natsv1beta1.NatsReferenceGrant{}, handler.EnqueueRequestsFromMapFunc(byGrant))
	}
	complete := func(b *builder.Builder, reconciler reconcile.Reconciler) error {
		return fairqueue.ByNamespace(workers).Complete(b, reconciler)
	}

	external := predicate.Or(manager.IgnoreStatusUpdates, predicate.NewPredicateFuncs(hasEmptyStatus))
	controlAccount := func(kind client.Object, list client.ObjectList) *builder.Builder {
		return control(kind, list, external).
			Watches(&v1beta1.NatsOperator{}, r.enqueueReferrers(list), onChange(operatorSummary)).
			Watches(&v1beta1.NatsUser{}, enqueueRevokingAccount(refs.Of(kind).Kind), onChange(pendingRevocations)).
			Watches(&v1beta1.NatsUser{}, enqueueRecordOwner(refs.Of(kind).Kind)).
			WatchesRawSource(r.watchRoster(list))
	}

	userController := control(&v1beta1.NatsUser{}, users, external, manager.IgnoreFirstFinalizer)
	for _, kind := range []client.Object{&v1beta1.NatsAccount{}, &v1beta1.NatsSystemAccount{}} {
		userController = userController.Watches(kind, r.enqueueReferrers(users), onChange(accountSummary)).
			Watches(kind, handler.EnqueueRequestsFromMapFunc(r.waitingUsers))
	}

	operatorController := control(&v1beta1.NatsOperator{}, operators).
		Watches(&v1beta1.NatsSystemAccount{}, r.enqueueReferrers(operators)).
		Watches(&v1beta1.NatsAccount{}, enqueueRecordOwner(v1beta1.KindNatsOperator)).
		WatchesRawSource(r.watchRoster(operators))
	operatorErr := complete(operatorController, loop(env, resource.Kind[*v1beta1.NatsOperator]{
		Object:       &v1beta1.NatsOperator{},
		Start:        r.startOperator,
		ReadyReason:  v1beta1.ReasonSigned,
		ReadyMessage: "The NATS operator and its system account are signed.",
	}))

	systemAccountController := controlAccount(&v1beta1.NatsSystemAccount{}, systemAccounts).
		Watches(&v1beta1.NatsAccount{}, handler.EnqueueRequestsFromMapFunc(r.stepdownImporters),
			onChange(accountSummary))
	systemAccountErr := complete(systemAccountController,
		loop(env, resource.Kind[client.Object]{Object: &v1beta1.NatsSystemAccount{}, Start: r.startAccount}))

	accountController := controlAccount(&v1beta1.NatsAccount{}, accounts).
		Watches(&v1beta1.NatsAccount{}, r.enqueueReferrers(accounts), onChange(accountSummary))
	accountErr := complete(accountController, loop(env, resource.Kind[client.Object]{
		Object:    &v1beta1.NatsAccount{},
		Start:     r.startAccount,
		Finalizer: v1beta1.FinalizerDelete,
		Forget: func(key client.ObjectKey) {
			id := refs.ID{Kind: v1beta1.KindNatsAccount, ObjectKey: key}
			r.expiry.forget(id)
			r.quotas.Set(quotaResource(id), nil)
		},
	}))

	userErr := complete(userController, loop(env, resource.Kind[*v1beta1.NatsUser]{
		Object:    &v1beta1.NatsUser{},
		Start:     r.startUser,
		Finalizer: v1beta1.FinalizerRevoke,
		Forget:    func(key client.ObjectKey) { r.expiry.forget(refs.ID{Kind: v1beta1.KindNatsUser, ObjectKey: key}) },
	}))

	operatorTrustController := control(&natsv1beta1.NatsOperatorTrust{}, operatorTrusts).
		Watches(&v1beta1.NatsOperator{}, r.enqueueReferrers(operatorTrusts))
	operatorTrustErr := complete(operatorTrustController, loop(env, resource.Kind[*natsv1beta1.NatsOperatorTrust]{
		Object: &natsv1beta1.NatsOperatorTrust{},
		Start:  startOperatorTrust,
	}))

	accountTrustController := control(&natsv1beta1.NatsAccountTrust{}, accountTrusts).
		Watches(&v1beta1.NatsAccount{}, r.enqueueReferrers(accountTrusts))
	accountTrustErr := complete(accountTrustController, loop(env, resource.Kind[*natsv1beta1.NatsAccountTrust]{
		Object: &natsv1beta1.NatsAccountTrust{},
		Start:  startAccountTrust,
	}))

	return errors.Join(operatorErr, systemAccountErr, accountErr, userErr, operatorTrustErr, accountTrustErr)
}

// loop returns the reconciler of a kind.
func loop[T client.Object](env resource.Env, kind resource.Kind[T]) reconcile.Reconciler {
	kind.Name = refs.Of(kind.Object).Kind
	kind.EventRules = eventRules
	return resource.NewReconciler(env, kind)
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
