package controller

import (
	"context"
	"errors"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/fairqueue"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/access"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/streamscan"
)

const (
	// secretPollInterval bounds the delay of a Secret change. The controller has no permission to watch Secrets.
	secretPollInterval = 30 * time.Second
	redialInterval     = 5 * time.Second
)

// setupConnections adds the reconciler that keeps the pool connected. The others only use established connections.
func (c *Controller) setupConnections(mgr ctrlmanager.Manager, options controller.Options) error {
	changed := &trigger{}
	env := c.env
	pool := &connect.Pool{Preset: Owner, Secrets: env.Live, OnChange: changed.enqueue, Dialer: c.Dialer}
	scanner := &streamscan.Scanner{Live: env.Live}
	c.access = access.Connector{Client: env.Client, Live: env.Live, Pool: pool, Transport: c.Transport, Scanner: scanner}
	env.ResyncPeriod = min(secretPollInterval, env.ResyncPeriod)
	env.RetryPeriod = redialInterval
	env.FailureReason = natsv1beta1.ReasonConnectionFailed
	loop := resource.NewReconciler(env, resource.Kind[*natsv1beta1.NatsConnection]{
		Name:   natsv1beta1.KindNatsConnection,
		Object: &natsv1beta1.NatsConnection{},
		Forget: func(key client.ObjectKey) {
			pool.Forget(key)
			c.advisories.forgetConnection(key)
		},
		EventRules: resource.Always(events.Rules{Types: []string{v1beta1.ConditionReady}, Warnings: []string{
			natsv1beta1.ReasonDisconnected, natsv1beta1.ReasonConnectionFailed,
			natsv1beta1.ReasonSecretNotFound, natsv1beta1.ReasonInvalidSecret, natsv1beta1.ReasonInvalidSpec,
		}}),
		Start: func(s *resource.Session, connection *natsv1beta1.NatsConnection) resource.Handler {
			return resource.Handler{Sync: func(ctx context.Context) error { return c.syncConnection(ctx, s, connection) }}
		},
	})

	closePool := ctrlmanager.RunnableFunc(func(ctx context.Context) error {
		<-ctx.Done()
		scanner.Close()
		pool.Close()
		return nil
	})

	poolErr := mgr.Add(closePool)
	build := builder.ControllerManagedBy(mgr).Named("natsconnection").
		For(&natsv1beta1.NatsConnection{}, builder.WithPredicates(manager.IgnoreStatusUpdates)).
		WatchesRawSource(changed)
	controllerErr := fairqueue.ByNamespace(options).Complete(build, loop)
	return errors.Join(poolErr, controllerErr)
}

func (c *Controller) syncConnection(
	ctx context.Context, s *resource.Session, connection *natsv1beta1.NatsConnection,
) error {
	conn, err := c.access.Pool.Sync(ctx, connection)
	switch {
	case err == nil:
		c.advisories.connected(client.ObjectKeyFromObject(connection), conn)
		s.SetCondition(v1beta1.ConditionReady, true, natsv1beta1.ReasonConnected, "The controller is connected.")
	case errors.Is(err, connect.ErrConnecting): // moving to another server does not change the status
		return resource.Skip(pollInterval, err.Error())
	case resource.ReasonOf(err) == natsv1beta1.ReasonLeafnodePort && connection.Spec.TLS.ServerName != "":
		return resource.Stalled(natsv1beta1.ReasonInvalidSpec,
			"Only leafRemotes can use this connection, and they ignore spec.tls.serverName.").
			With(wait.EditSpec("Remove it, and use a name of the hub's certificate in spec.servers"))
	case resource.ReasonOf(err) == natsv1beta1.ReasonLeafnodePort:
		s.SetCondition(v1beta1.ConditionReady, true, natsv1beta1.ReasonLeafnodePort, err.Error())
		return nil
	}
	return err
}
