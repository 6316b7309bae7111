package controller

import (
	"context"
	"errors"

	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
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
func (r *shared) addControllers(
	ctx context.Context, mgr ctrlmanager.Manager, workers controller.Options, env resource.Env,
) error {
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
	loops := loops{shared: r, env: env, workers: workers}

	external := predicate.Or(manager.IgnoreStatusUpdates, predicate.NewPredicateFuncs(hasEmptyStatus))
	controlAccount := func(kind client.Object, list client.ObjectList) *builder.Builder {
		return control(kind, list, external, manager.IgnoreFirstFinalizer).
			Watches(&v1beta1.NatsOperator{}, r.enqueueReferrers(list), onChange(operatorSummary)).
			Watches(&v1beta1.NatsUser{}, enqueueRevokingAccount(refs.Of(kind).Kind), onChange(pendingRevocations, ignoreGone)).
			Watches(&v1beta1.NatsUser{}, enqueueRecordOwner(refs.Of(kind).Kind)).
			WatchesRawSource(r.watchRosters(func(ctx context.Context, operator refs.ID) []reconcile.Request {
				return r.requests(ctx, list, refs.To(operator))
			}))
	}

	userController := control(&v1beta1.NatsUser{}, users, external, manager.IgnoreFirstFinalizer)
	for _, kind := range []client.Object{&v1beta1.NatsAccount{}, &v1beta1.NatsSystemAccount{}} {
		userController = userController.Watches(kind, r.enqueueReferrers(users), onChange(accountSummary)).
			Watches(kind, handler.EnqueueRequestsFromMapFunc(r.waitingUsers))
	}

	operatorController := control(&v1beta1.NatsOperator{}, operators, predicate.Not(onlyNewRemovals)).
		Watches(&v1beta1.NatsOperator{}, enqueueLater, builder.WithPredicates(onlyNewRemovals)).
		Watches(&v1beta1.NatsAccount{}, r.enqueueAfterLastRemoval()).
		Watches(&v1beta1.NatsSystemAccount{}, r.enqueueReferrers(operators)).
		Watches(&v1beta1.NatsAccount{}, enqueueRecordOwner(v1beta1.KindNatsOperator)).
		Watches(&natsv1beta1.NatsConnection{}, handler.EnqueueRequestsFromMapFunc(r.operatorsNeeding)).
		Watches(&v1beta1.NatsUser{}, handler.EnqueueRequestsFromMapFunc(r.operatorsNeeding)).
		WatchesRawSource(r.watchRosters(requestFor))
	operatorErr := complete(ctx, loops, operatorController, resource.Kind[*v1beta1.NatsOperator]{
		Object:       &v1beta1.NatsOperator{},
		Start:        r.startOperator,
		Forget:       r.rosters.forget,
		ReadyReason:  v1beta1.ReasonSigned,
		ReadyMessage: "The NATS operator and its system account are signed.",
	})

	systemAccountController := controlAccount(&v1beta1.NatsSystemAccount{}, systemAccounts).
		Watches(&v1beta1.NatsAccount{}, handler.EnqueueRequestsFromMapFunc(r.stepdownImporters),
			onChange(accountSummary))
	systemAccountErr := complete(ctx, loops, systemAccountController,
		resource.Kind[client.Object]{Object: &v1beta1.NatsSystemAccount{}, Start: r.startAccount})

	accountController := controlAccount(&v1beta1.NatsAccount{}, accounts).
		Watches(&v1beta1.NatsAccount{}, r.enqueueReferrers(accounts), onChange(accountSummary))
	accountErr := complete(ctx, loops, accountController, resource.Kind[client.Object]{
		Object:    &v1beta1.NatsAccount{},
		Start:     r.startAccount,
		Finalizer: v1beta1.FinalizerDelete,

		PendingAnnotation: v1beta1.AnnotationDeletionPending,
		Forget: func(key client.ObjectKey) {
			id := refs.ID{Kind: v1beta1.KindNatsAccount, ObjectKey: key}
			r.expiry.forget(id)
			r.quotas.Set(quotaResource(id), nil)
		},
	})

	userErr := complete(ctx, loops, userController, resource.Kind[*v1beta1.NatsUser]{
		Object:    &v1beta1.NatsUser{},
		Start:     r.startUser,
		Finalizer: v1beta1.FinalizerRevoke,
		Forget:    func(key client.ObjectKey) { r.expiry.forget(refs.ID{Kind: v1beta1.KindNatsUser, ObjectKey: key}) },

		PendingAnnotation: v1beta1.AnnotationDeletionPending,
	})

	operatorTrustController := control(&natsv1beta1.NatsOperatorTrust{}, operatorTrusts).
		Watches(&v1beta1.NatsOperator{}, r.enqueueReferrers(operatorTrusts))
	operatorTrustErr := complete(ctx, loops, operatorTrustController, resource.Kind[*natsv1beta1.NatsOperatorTrust]{
		Object: &natsv1beta1.NatsOperatorTrust{},
		Start:  startOperatorTrust,
	})

	accountTrustController := control(&natsv1beta1.NatsAccountTrust{}, accountTrusts).
		Watches(&v1beta1.NatsAccount{}, r.enqueueReferrers(accountTrusts))
	accountTrustErr := complete(ctx, loops, accountTrustController, resource.Kind[*natsv1beta1.NatsAccountTrust]{
		Object: &natsv1beta1.NatsAccountTrust{},
		Start:  startAccountTrust,
	})

	keepersErr := loops.addKeepers(mgr)
	return errors.Join(operatorErr, systemAccountErr, accountErr, userErr, operatorTrustErr, accountTrustErr, keepersErr)
}

// loops has what the controllers of all kinds are built from.
type loops struct {
	shared  *shared
	env     resource.Env
	workers controller.Options
}

// complete builds the controller of a kind.
func complete[T client.Object](ctx context.Context, l loops, b *builder.Builder, kind resource.Kind[T]) error {
	kind.Name = refs.Of(kind.Object).Kind
	kind.EventRules = eventRules
	fair := fairqueue.New(l.workers, l.shared.laneOf(ctx, kind.Name))
	return fair.Complete(b, resource.NewReconciler(l.env, kind))
}

// watchRosters enqueues the objects that depend on a NatsOperator's servers when its roster changes.
func (r *shared) watchRosters(dependents func(context.Context, refs.ID) []reconcile.Request) source.Source {
	return source.Func(func(_ context.Context, q queue) error {
		r.rosters.watch(func(ctx context.Context, operator refs.ID) {
			for _, request := range dependents(ctx, operator) {
				q.Add(request)
			}
		})
		return nil
	})
}

func requestFor(_ context.Context, id refs.ID) []reconcile.Request {
	return []reconcile.Request{{NamespacedName: id.ObjectKey}}
}
