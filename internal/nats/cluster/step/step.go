// Package step defines what the steps of a NatsCluster reconcile have in common. A step is a function of an Env, an
// observe.Snapshot and the results of earlier steps. It returns its own result and an outcome, and has no access to the
// status that the reconcile is building.
package step

import (
	"context"
	"reflect"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/recreate"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
)

// Polling intervals. Changes inside the servers and in referenced Secrets trigger no watch event.
const (
	WhenSettled   = time.Minute
	WhenUnsettled = 10 * time.Second
	WhenBusy      = 2 * time.Second
)

// Env contains the clients that the steps of one reconcile use.
type Env struct {
	// Client reads from the cache and writes. Live reads from the API server.
	Client  client.Client
	Live    client.Reader
	Applier *apply.Applier
	NATS    *observe.Observer
	Events  events.Recorder
	Clock   clock.PassiveClock
	// Recreations limits how often a step deletes an object for one spec.
	Recreations *recreate.Ledger
	// DryRun makes each step return its decision without acting on it. The clients then refuse any write.
	DryRun bool
}

// Rehearsing returns the Env for a step whose preview needs the API server's answer to its writes. With DryRun, those
// become server-side dry runs.
func (e Env) Rehearsing() Env {
	if e.DryRun {
		e.Client = client.NewDryRunClient(e.Client)
		applier := *e.Applier
		applier.Client = e.Client
		e.Applier = &applier
	}
	return e
}

// Fail ends the reconcile unless err is nil. The status reports the error unless it is transient.
func Fail(cluster *v1beta1.NatsCluster, err error) outcome.Outcome {
	if err == nil {
		return outcome.Continue()
	}
	owner := metav1.NewControllerRef(cluster, v1beta1.GroupVersion.WithKind(v1beta1.KindNatsCluster))
	return apply.Classify(err, *owner, WhenUnsettled)
}

// Apply creates or updates an object of the cluster, and emits an event if that changed it.
func (e Env) Apply(ctx context.Context, cluster *v1beta1.NatsCluster, object client.Object) error {
	kind := object.GetObjectKind().GroupVersionKind().Kind
	changed, err := e.Applier.Apply(ctx, cluster, object)
	if changed && err == nil {
		e.Events.Action(cluster, object, "ObjectApplied", "Apply", "Applied "+kind+" "+object.GetName())
	}
	return err
}

// Claim reclaims a live Secret of the cluster, and returns an *apply.ForeignError if it belongs to something else. A
// dry run only checks that.
func (e Env) Claim(ctx context.Context, cluster *v1beta1.NatsCluster, live *corev1.Secret) error {
	var err error
	owned := observe.Owns(e.Applier.OwnerID, cluster, live)
	if !e.DryRun {
		owned, err = e.Applier.Reclaim(ctx, cluster, live)
	}
	if err != nil {
		return err
	}
	if owned {
		return nil
	}
	return apply.ForeignErrors("Secret", cluster.Namespace, []string{live.Name})
}

// Delete deletes an object of the cluster unless it has changed since it was read, and emits an event.
func (e Env) Delete(ctx context.Context, cluster *v1beta1.NatsCluster, kind string, object client.Object) error {
	err := e.Applier.Delete(ctx, object, apply.At(object))
	if err == nil {
		e.Events.Action(cluster, object, "ObjectDeleted", "Delete", "Deleted "+kind+" "+object.GetName())
	}
	return err
}

// Budget returns a function that reports true until half of the time that ctx now has left is used. A step that writes
// one object per server stops then, so that the later steps run, and continues in the next reconcile.
func Budget(ctx context.Context) (left func() bool) {
	deadline, limited := ctx.Deadline()
	half := time.Until(deadline) / 2
	return func() bool { return !limited || time.Until(deadline) >= half }
}

// AsRead returns the precondition that the object is unchanged or, if it is nil, still absent.
func AsRead(object client.Object) apply.Precondition {
	if reflect.ValueOf(object).IsNil() {
		return apply.Precondition{}
	}
	return apply.At(object)
}
