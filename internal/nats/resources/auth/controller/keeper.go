package controller

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/canceldeletion"
	"github.com/holdfast-dev/holdfast/internal/kit/fairqueue"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
)

// prerequisitePoll is the retry interval while a deleted prerequisite waits for revocations.
const prerequisitePoll = time.Second

// A keeper manages the finalizer of one kind of prerequisite. The kind's own reconciler ignores that finalizer, so a
// deleted object works as before.
type keeper struct {
	*shared
	env  resource.Env
	kind client.Object
}

func (l loops) addKeepers(mgr ctrlmanager.Manager) (failed error) {
	edits := builder.WithPredicates(manager.IgnoreStatusUpdates)
	for _, kind := range []client.Object{
		&v1beta1.NatsOperator{}, &v1beta1.NatsSystemAccount{}, &natsv1beta1.NatsConnection{},
	} {
		k := keeper{shared: l.shared, env: l.env, kind: kind}
		build := builder.ControllerManagedBy(mgr).Named(strings.ToLower(refs.Of(kind).Kind)+"-keeper").For(kind, edits).
			Watches(&v1beta1.NatsOperator{}, handler.EnqueueRequestsFromMapFunc(k.requestsFor), edits)
		options := l.workers
		options.RateLimiter = manager.RateLimiter()
		err := fairqueue.ByNamespace(options).Complete(build, k)
		failed = errors.Join(failed, err)
	}
	return failed
}

// prerequisiteOf returns the NatsOperator's prerequisite of the keeper's kind. Its name can be empty.
func (k keeper) prerequisiteOf(operator *v1beta1.NatsOperator) refs.ID {
	switch k.kind.(type) {
	case *v1beta1.NatsSystemAccount:
		return refs.SystemAccountOf(operator)
	case *natsv1beta1.NatsConnection:
		return refs.ID{Kind: natsv1beta1.KindNatsConnection, ObjectKey: k.rosters.connectionOf(operator)}
	}
	return refs.Of(operator)
}

func (k keeper) requestsFor(ctx context.Context, object client.Object) []reconcile.Request {
	operator, _ := object.(*v1beta1.NatsOperator)
	if id := k.prerequisiteOf(operator); id.Name != "" {
		return requestFor(ctx, id)
	}
	return nil
}

// Reconcile protects or releases one object.
func (k keeper) Reconcile(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	object, _ := k.kind.DeepCopyObject().(client.Object)
	if err := k.env.Client.Get(ctx, request.NamespacedName, object); err != nil {
		return reconcile.Result{}, client.IgnoreNotFound(err)
	}

	operators, err := k.listOperators(ctx, refs.Of(object))
	isProtected := controllerutil.ContainsFinalizer(object, v1beta1.FinalizerRevocation)
	switch {
	case err != nil:
	case isDeleting(object) && isProtected:
		return outcome.Result(k.finalize(ctx, object, operators))
	case !isDeleting(object) && !isProtected && len(operators) > 0:
		err = k.edit(ctx, object, controllerutil.AddFinalizer)
	case isProtected && len(operators) == 0:
		err = k.edit(ctx, object, controllerutil.RemoveFinalizer)
	}
	if err != nil {
		return outcome.Result(outcome.Failed(err))
	}
	return reconcile.Result{}, nil
}

// listOperators returns the NatsOperators with a system connection that have this prerequisite. They share memory with
// the cache.
func (k keeper) listOperators(ctx context.Context, id refs.ID) ([]v1beta1.NatsOperator, error) {
	var operators v1beta1.NatsOperatorList
	err := k.cache.List(ctx, &operators, client.UnsafeDisableDeepCopy)
	return slices.DeleteFunc(operators.Items, func(operator v1beta1.NatsOperator) bool {
		if k.prerequisiteOf(&operator) != id || k.rosters.connectionOf(&operator).Name == "" {
			return true
		}
		// The default connection needs no grant.
		return slices.Contains(refs.Targets(&operator), id) && refs.IsDenied(refs.Authorize(ctx, k.cache, &operator, id))
	}), err
}

// finalize releases a deleted object once no revocation needs it. If its manifest was applied in the meantime, the
// object is then created again.
func (k keeper) finalize(ctx context.Context, object client.Object, operators []v1beta1.NatsOperator) outcome.Outcome {
	canceller := canceldeletion.Canceller{
		Client:     k.env.Client,
		Events:     k.env.Events,
		Finalizer:  v1beta1.FinalizerRevocation,
		Annotation: v1beta1.AnnotationDeletionPending,
	}

	for i := range operators {
		isNeeded, err := k.isNeeded(ctx, object, &operators[i])
		if err == nil && isNeeded {
			err = canceller.Mark(ctx, object)
		}
		if err != nil {
			return outcome.Failed(err)
		}
		if isNeeded {
			return outcome.Retry(prerequisitePoll, "accounts or users have yet to be revoked")
		}
	}

	if err := canceller.Release(ctx, k.env.Live, object); err != nil {
		return outcome.Failed(err)
	}
	return outcome.Continue()
}

func (k keeper) edit(ctx context.Context, object client.Object, change func(client.Object, string) bool) error {
	err := apply.Edit(ctx, k.env.Client, object, func(next client.Object) { change(next, v1beta1.FinalizerRevocation) })
	return client.IgnoreNotFound(err)
}
