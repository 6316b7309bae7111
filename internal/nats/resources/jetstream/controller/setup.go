// Package controller reconciles NatsConnections and the four JetStream resource kinds, and sets up package mover.
// Package lifecycle explains why it is safe after a crash.
package controller

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/utils/clock"
	"k8s.io/utils/keymutex"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/log"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/fairqueue"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/kit/metrics"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/access"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/mover"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/quota"
)

// Owner is the controller's field manager, event source and NATS user preset.
const Owner = managed.FieldManager

// index is the cache index of the keys that indexKeys returns.
const index = "lookup"

// Controller contains what the reconcilers share. All exported fields are required.
type Controller struct {
	// ResyncPeriod is the interval between drift checks.
	ResyncPeriod time.Duration
	// OwnerID is the installation in ownership markers.
	OwnerID owner.ID
	Metrics *metrics.Recorder
	// Registry receives the metrics of quotas, mirrors, sources, balancers and evacuations.
	Registry prometheus.Registerer
	// LeaseNamespace contains the Leases that allow one balancer at a time to move in each NATS cluster.
	LeaseNamespace string
	// Transport is jswire.Over, or a wrapper around it.
	Transport func(*nats.Conn) jswire.Transport
	// Dialer, if set, resolves and dials the servers of the NatsConnections in a namespace.
	Dialer func(namespace string) nats.CustomDialer

	env      resource.Env
	access   access.Connector
	listings listings
	accounts accounts
	lag      lagMetrics
	quotas   quota.Metrics

	advisories advisories
	capacities sync.Map
}

// Setup adds the reconcilers to mgr. options.MaxConcurrentReconciles applies per kind and NatsConnection.
func (c *Controller) Setup(ctx context.Context, mgr ctrlmanager.Manager, options controller.Options) error {
	cluster, err := owner.ReadCluster(ctx, mgr.GetAPIReader())
	if err != nil {
		return err
	}

	c.env = resource.Env{
		OwnerID:      c.OwnerID,
		ClusterID:    cluster,
		Client:       mgr.GetClient(),
		Live:         mgr.GetAPIReader(),
		Metrics:      c.Metrics,
		Clock:        clock.RealClock{},
		Events:       events.Recorder{Events: mgr.GetEventRecorder(Owner), Log: mgr.GetLogger()},
		ResyncPeriod: c.ResyncPeriod,
		RetryPeriod:  recheckInterval,
	}

	c.lag = newLagMetrics(c.Registry)
	c.Registry.MustRegister(&c.quotas)
	if err := c.setupConnections(mgr, options); err != nil {
		return err
	}

	for _, k := range managed.Kinds {
		if err := mgr.GetFieldIndexer().IndexField(ctx, k.NewObject(), index, indexKeys); err != nil {
			return err
		}
		if err := c.setupKind(mgr, options, k); err != nil {
			return err
		}
	}

	return mover.Setup(mgr, options, mover.Options{
		Env:            c.env,
		Access:         c.access,
		Registry:       c.Registry,
		LeaseNamespace: c.LeaseNamespace,
	})
}

func (c *Controller) setupKind(mgr ctrlmanager.Manager, options controller.Options, k managed.Kind) error {
	r := &reconciler{
		workQueues: keymutex.NewHashed(workQueueLocks),
		access:     c.access,
		listings:   &c.listings,
		accounts:   &c.accounts,
		lag:        c.lag,
		quotas:     &c.quotas,
		consumers:  &consumers{},
		advisories: &c.advisories,
		capacities: &c.capacities,
		advised:    &trigger{},
		kind:       k,
	}
	if k.Name == v1beta1.KindNatsConsumer {
		c.Registry.MustRegister(r.consumers)
	}

	options.RateLimiter = manager.RateLimiter()
	r.queue = fairqueue.New(options, nil)
	loop := resource.NewReconciler(c.env, resource.Kind[client.Object]{
		Name:       k.Name,
		Object:     k.Object,
		Finalizer:  v1beta1.Finalizer,
		EventRules: eventRules,
		Start:      r.start,
		Forget:     r.forget,

		PendingAnnotation: v1beta1.AnnotationDeletionPending,
	})

	// Deletion also changes the generation. The controller's own status and finalizer updates are ignored.
	edited := predicate.Or[client.Object](predicate.GenerationChangedPredicate{}, predicate.AnnotationChangedPredicate{},
		predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool { return e.ObjectOld.GetUID() != e.ObjectNew.GetUID() }})
	dependents := handler.EnqueueRequestsFromMapFunc(r.dependents)
	build := builder.ControllerManagedBy(mgr).Named(strings.ToLower(k.Name)).
		For(k.NewObject(), builder.WithPredicates(edited)).
		Watches(&natsv1beta1.NatsConnection{}, dependents).
		Watches(&natsv1beta1.NatsReferenceGrant{}, dependents).
		WatchesRawSource(r.advised)
	for _, parent := range managed.Kinds {
		if k.Name == v1beta1.KindNatsConsumer && parent.Name != k.Name {
			build.Watches(parent.Object, dependents, builder.WithPredicates(predicate.Funcs{UpdateFunc: streamChanged}))
		}
	}
	return r.queue.Complete(build, loop)
}

// streamChanged reports whether a stream or bucket became usable or unusable, or was recreated.
func streamChanged(e event.UpdateEvent) bool {
	before, after := managed.View(e.ObjectOld), managed.View(e.ObjectNew)
	return isUsable(before) != isUsable(after) || before.Status.Server.Created != after.Status.Server.Created
}

// indexKeys returns a resource's UID, and a key for each object that it owns or depends on.
func indexKeys(object client.Object) []string {
	r := managed.View(object)
	keys := []string{r.UID()}
	if r.Status.Ownership.UID == r.UID() {
		keys = append(keys, ownedKeys(r, r.Status.Server)...)
	} else {
		keys = append(keys, successorKey(owner.DefaultID.Of(r.Kind(), object), r.Spec.ServerName()))
	}

	for prefix, ref := range map[string]natsv1beta1.ObjectReference{"connection": r.ConnectionRef, "stream": r.StreamRef} {
		namespace := ref.NamespaceFrom(object.GetNamespace())
		if ref.Name != "" {
			keys = append(keys, prefix+"/"+namespace+"/"+ref.Name)
		}
		if namespace != object.GetNamespace() {
			keys = append(keys, "grant/"+namespace)
		}
	}

	if r.Stream != "" {
		keys = append(keys, serverKey(r, r.Stream))
	}
	if r.StreamRef.Name != "" {
		keys = append(keys, "consumer/"+r.Spec.Name)
	}
	return keys
}

// serverKey identifies a stream by its name on the server and the resource's connection.
func serverKey(r managed.Resource, stream string) string {
	return "server/" + r.ConnectionRef.NamespaceFrom(r.Object.GetNamespace()) + "/" + r.ConnectionRef.Name + "/" + stream
}

// dependents returns the resources that depend on a NatsConnection, a grant, a stream or a bucket. A consumer with
// an inherited connection is reached through its NatsStream, by its release, or by its next resync.
func (r *reconciler) dependents(ctx context.Context, object client.Object) (all []reconcile.Request) {
	keys := []string{"grant/" + object.GetNamespace()}
	switch object.(type) {
	case *natsv1beta1.NatsConnection:
		keys = []string{"connection/" + client.ObjectKeyFromObject(object).String()}
		for _, path := range managed.Released(object) {
			if parent, name := path.Split(); parent != "" {
				keys = append(keys, "consumer/"+name)
			}
		}
	case *v1beta1.NatsStream, *v1beta1.NatsKeyValue, *v1beta1.NatsObjectStore:
		stream := managed.View(object)
		keys = []string{"stream/" + client.ObjectKeyFromObject(object).String(), serverKey(stream, stream.Spec.ServerName())}
	}

	for _, key := range keys {
		found, err := r.lookup(ctx, r.kind, key)
		all = append(all, found...)
		if err != nil {
			log.FromContext(ctx).Error(err, "Cannot list dependent resources; waiting for the next resync", "key", key)
		}
	}
	return all
}

// lookup returns the cached resources of one kind that have the index key.
func (r *reconciler) lookup(ctx context.Context, k managed.Kind, key string) ([]reconcile.Request, error) {
	list := k.NewList()
	err := r.access.Client.List(ctx, list, client.MatchingFields{index: key}, client.UnsafeDisableDeepCopy)
	return manager.Requests(list), err
}
