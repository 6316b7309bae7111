// Package managed adapts the resource loop to buckets, keys, admin tokens and grants. It adds authorization, the
// connection to Garage, and a fair share of the workers for each cluster.
package managed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/fairqueue"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/pendingrevocation"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Env has the dependencies of the reconcilers.
type Env struct {
	resource.Env
	Services
	// IsNamespaced is true if the operator has a Role in each namespace, which it loses when that namespace is deleted.
	IsNamespaced bool
}

// Services are the dependencies that are specific to Garage.
type Services struct {
	Applier   *apply.Applier
	Pool      *connect.Pool
	Buckets   *Observations[adminapi.Bucket]
	Keys      *Observations[adminapi.Key]
	Inventory *Inventory
	Unrevoked *pendingrevocation.Tracker
}

// An Object is a custom resource that this package can reconcile.
type Object interface {
	client.Object
	CommonStatus() *v1beta1.ResourceStatus
}

// A Kind is the behaviour of one kind. Its functions must be idempotent, and edit the object's status in place.
type Kind[T Object] struct {
	resource.Kind[T]
	Sync, Finalize func(context.Context, *Session, T) error
	// Cluster returns the object's clusterRef. It is nil for a kind that sends no request to Garage.
	Cluster func(T) v1beta1.ObjectReference
	// Revoke has the steps of Sync that must not wait for other objects, the most urgent first.
	Revoke []func(context.Context, *Session, T) error
}

// EventReclaimed is the reason of the event for a bucket or key that was reclaimed.
const EventReclaimed = "Reclaimed"

var eventRules = events.Rules{
	Types: []string{
		v1beta1.ConditionReady, v1beta1.ConditionPermissionsConfigured, v1beta1.ConditionEndpointVerified,
		v1beta1.ConditionQuotaAvailable,
	},
	Warnings: []string{
		v1beta1.ReasonReconcileFailed, v1beta1.ReasonReferenceNotPermitted, v1beta1.ReasonInvalidSpec,
		v1beta1.ReasonBucketConflict, v1beta1.ReasonBucketMissing, v1beta1.ReasonBucketNotEmpty,
		v1beta1.ReasonUnsupportedByServer, v1beta1.ReasonKeyConflict, v1beta1.ReasonKeyExpired, v1beta1.ReasonTokenInUse,
		v1beta1.ReasonAdoptionBlocked, v1beta1.ReasonDisplaced, v1beta1.ReasonEndpointUnverified,
		v1beta1.ReasonHostnameConflict, v1beta2.ReasonExposureFailed,
		v1beta1.ReasonGrantLimitExceeded, owner.ReasonOwnedByOtherCluster, v1beta1.ReasonNoBucketMatched,
		v1beta1.ReasonQuotaNearlyReached, v1beta1.ReasonQuotaReached, v1beta1.ReasonPartlyDeleted, v1beta1.ReasonFormerTeam,
	},
}

// selectEvents omits the conditions that start as True, because the creation has its own event.
func selectEvents(previous, next []metav1.Condition) events.Rules {
	types := lists.Filter(eventRules.Types, func(name string) bool {
		return meta.FindStatusCondition(previous, name) != nil || !meta.IsStatusConditionTrue(next, name)
	})
	return events.Rules{Warnings: eventRules.Warnings, Types: types}
}

// Complete registers the reconciler of a kind. The concurrency in options applies to each namespace with
// GarageClusters, and separately to the deletions and revocations of each tenant.
func Complete[T Object](b *builder.Builder, options controller.Options, env Env, kind Kind[T]) error {
	turns := fairqueue.ByNamespace(options)
	if kind.Cluster != nil {
		turns = fairqueue.New(options, nil)
	}

	kind.EventRules = selectEvents
	kind.Start = func(loop *resource.Session, object T) resource.Handler {
		s := &Session{Session: loop, Services: env.Services, Started: time.Now(), kind: kind.Name, object: object}
		return resource.Handler{
			Sync: func(ctx context.Context) error { return kind.takeTurn(ctx, s, turns, kind.Sync) },
			Finalize: func(ctx context.Context) error {
				return kind.takeTurn(ctx, s, turns, func(ctx context.Context, s *Session, object T) error {
					if err := s.CheckCurrent(ctx); err != nil {
						return err
					}
					return kind.Finalize(ctx, s, object)
				})
			},
			Explain: Explain,
			Report:  func(problem *resource.Problem) { object.CommonStatus().Phase = phase(object, problem) },
		}
	}
	return turns.Complete(b, resource.NewReconciler(env.Env, kind.Kind))
}

// takeTurn runs the function if its lane has room. Otherwise the object only revokes access while it waits.
func (k Kind[T]) takeTurn(
	ctx context.Context, s *Session, turns *fairqueue.Queue[reconcile.Request],
	run func(context.Context, *Session, T) error,
) error {
	object := s.object.(T)
	if k.Cluster == nil {
		return run(ctx, s, object)
	}

	// A tenant's replies from a shared cluster are charged apart from those of other tenants, and of its own servers.
	provider := Locate(object, k.Cluster(object)).Namespace
	tenant := object.GetNamespace()
	account := provider
	if tenant != provider {
		account += "/" + tenant
	}

	ctx, lease := memlimit.OpenFor(ctx, account)
	defer lease.Release()
	request := reconcile.Request{NamespacedName: client.ObjectKeyFromObject(object)}
	lane := fairqueue.Lane{Group: provider, Tenant: tenant}
	urgent := provider + "/urgent"
	if object.GetDeletionTimestamp() != nil {
		lane = fairqueue.Lane{Group: urgent, Name: tenant + "/deletion"}
		s.noteDeletion()
	}

	if turns.Enter(request, lane) {
		return s.WithFailover(func() error { return run(ctx, s, object) })
	}

	for i, revoke := range k.Revoke {
		if !turns.Enter(request, fairqueue.Lane{Group: urgent, Name: fmt.Sprint(tenant, "/revocation/", i)}) {
			break
		}
		revokeErr := s.WithFailover(func() error { return revoke(ctx, s, object) })
		saveErr := s.SaveStatus(ctx)
		if err := cmp.Or(revokeErr, saveErr); err != nil {
			return err
		}
	}
	return resource.Skip(s.ResyncPeriod, "other objects of the cluster come first")
}

// Explain reports every failed request to Garage. The loop would take a timeout for a brief API server outage.
func Explain(err error) error {
	if _, failed := errors.AsType[*adminapi.Error](err); failed && resource.ReasonOf(err) == "" {
		return resource.Waiting(v1beta1.ReasonReconcileFailed, "%v", err).
			With(wait.Do("Check the status of the GarageCluster and the logs of its Pods")).Because(err)
	}
	return err
}

func phase(object Object, problem *resource.Problem) v1beta1.ResourcePhase {
	switch {
	case object.GetDeletionTimestamp() != nil:
		return v1beta1.PhaseDeleting
	case problem == nil:
		return v1beta1.PhaseReady
	case problem.Reason == v1beta1.ReasonKeyExpired:
		return v1beta1.PhaseExpired
	case slices.Contains(eventRules.Warnings, problem.Reason):
		return v1beta1.PhaseFailed
	}
	return v1beta1.PhasePending
}
