package controller

import (
	"context"
	"errors"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/status"
	"github.com/holdfast-dev/holdfast/internal/nats/connect"
)

const (
	// secretPollInterval bounds the delay of a Secret change. The controller has no permission to watch Secrets.
	secretPollInterval = 30 * time.Second
	redialInterval     = 5 * time.Second
)

var connectionStatus = status.Kind[natsv1beta1.NatsConnectionStatus]{
	Conditions: func(s natsv1beta1.NatsConnectionStatus) []metav1.Condition { return s.Conditions },
	EventRules: events.Rules{Types: []string{v1beta1.ConditionReady}, Warnings: []string{
		natsv1beta1.ReasonDisconnected, natsv1beta1.ReasonConnectFailed,
		natsv1beta1.ReasonSecretNotFound, natsv1beta1.ReasonInvalidSecret, natsv1beta1.ReasonInvalidURL,
	}},
}

// connectionReconciler keeps the pool connected. The other reconcilers only use established connections.
type connectionReconciler struct{ *Controller }

func (c *Controller) setupConnections(mgr ctrlmanager.Manager, options controller.Options) error {
	r, changed := connectionReconciler{c}, &trigger{}
	c.pool = &connect.Pool{Preset: Owner, Secrets: c.live, OnChange: changed.enqueue}
	closePool := ctrlmanager.RunnableFunc(func(ctx context.Context) error {
		<-ctx.Done()
		c.pool.Close()
		return nil
	})
	return errors.Join(mgr.Add(closePool), builder.ControllerManagedBy(mgr).Named("natsconnection").WithOptions(options).
		For(&natsv1beta1.NatsConnection{}, builder.WithPredicates(manager.IgnoreStatusUpdates)).
		WatchesRawSource(changed).
		Complete(manager.ByName(c.client, r, r.forget)))
}

// Reconcile implements reconcile.ObjectReconciler.
func (r connectionReconciler) Reconcile(ctx context.Context, c *natsv1beta1.NatsConnection) (reconcile.Result, error) {
	ready := condition(v1beta1.ConditionReady, true, natsv1beta1.ReasonConnected, "The controller is connected.")
	interval := secretPollInterval
	_, err := r.pool.Sync(ctx, c)
	switch failure, failed := errors.AsType[*connect.Error](err); {
	case failed && failure.Reason == natsv1beta1.ReasonLeafnodePort:
		ready = condition(v1beta1.ConditionReady, true, failure.Reason, failure.Message)
	case failed:
		ready, interval = condition(v1beta1.ConditionReady, false, failure.Reason, failure.Message), redialInterval
	case errors.Is(err, connect.ErrConnecting): // moving to another server does not change the status
		return reconcile.Result{RequeueAfter: pollInterval}, nil
	case err != nil:
		return reconcile.Result{}, err
	}
	next := natsv1beta1.NatsConnectionStatus{
		ObservedGeneration: c.Generation, Conditions: status.Set(c.Status.Conditions, c.Generation, time.Now(), ready),
	}
	if err := connectionStatus.Write(ctx, r.client, r.events, c, &c.Status, next); client.IgnoreNotFound(err) != nil {
		return outcome.Result(outcome.Failed(err))
	}
	r.Metrics.Conditions(natsv1beta1.KindNatsConnection, client.ObjectKeyFromObject(c), next.Conditions)
	return reconcile.Result{RequeueAfter: min(interval, r.ResyncPeriod)}, nil
}

func (r connectionReconciler) forget(_ context.Context, request reconcile.Request) (reconcile.Result, error) {
	r.pool.Forget(request.NamespacedName)
	r.Metrics.Forget(natsv1beta1.KindNatsConnection, request.NamespacedName)
	return reconcile.Result{}, nil
}
