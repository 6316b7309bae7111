package controller

import (
	"context"
	"reflect"
	"slices"
	"time"

	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/log"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/sources"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/kit/fairqueue"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

// revokeAgainAfter repeats a revocation, because a reconcile that is still running may yet create the credential.
const revokeAgainAfter = time.Minute

// A revoker revokes the credentials that a tenant could otherwise keep: by removing the finalizer, or by occupying its
// namespace's workers while a grant is withdrawn. The only record of a deleted object is its last state, so after a
// restart of the controller its credentials just expire.
type revoker struct {
	env  resource.Env
	pool *connect.Pool
}

// A loan is one credential of a backup, restore or copy. The object must not be modified.
type loan struct {
	object     client.Object
	credential v1alpha1.Credential
	isDeleted  bool
}

type loanQueue = workqueue.TypedRateLimitingInterface[loan]

func (r revoker) setup(mgr ctrlmanager.Manager, options controller.Options) error {
	changes := handler.TypedFuncs[client.Object, loan]{
		CreateFunc: func(_ context.Context, e event.CreateEvent, q loanQueue) { enqueueGranted(q, e.Object, nil) },
		UpdateFunc: func(_ context.Context, e event.UpdateEvent, q loanQueue) { enqueueGranted(q, e.ObjectNew, e.ObjectOld) },
		DeleteFunc: func(_ context.Context, e event.DeleteEvent, q loanQueue) { enqueueDeleted(q, e.Object) },
	}
	queue := fairqueue.New(controller.TypedOptions[loan]{
		SkipNameValidation: options.SkipNameValidation, MaxConcurrentReconciles: options.MaxConcurrentReconciles,
	}, func(l loan) fairqueue.Lane {
		return fairqueue.Lane{Group: l.credential.Source.Namespace, Tenant: l.object.GetNamespace()}
	})
	build := builder.TypedControllerManagedBy[loan](mgr).Named("backup-credentials").
		Watches(&v1alpha1.HoldfastBackup{}, changes).Watches(&v1alpha1.HoldfastRestore{}, changes).
		Watches(&v1alpha1.HoldfastCopy{}, changes)
	return queue.Complete(build, r)
}

func journalOf(object client.Object) (kind string, journal []v1alpha1.Credential) {
	switch object := object.(type) {
	case *v1alpha1.HoldfastBackup:
		return v1alpha1.KindBackup, object.Status.Credentials
	case *v1alpha1.HoldfastRestore:
		return v1alpha1.KindRestore, object.Status.Credentials
	case *v1alpha1.HoldfastCopy:
		return v1alpha1.KindCopy, object.Status.Credentials
	}
	return "", nil
}

func holds(object client.Object, credential v1alpha1.Credential) bool {
	_, journal := journalOf(object)
	return slices.ContainsFunc(journal, func(c v1alpha1.Credential) bool { return reflect.DeepEqual(c, credential) })
}

// enqueueDeleted adds all credentials of a deleted object.
func enqueueDeleted(queue loanQueue, object client.Object) {
	_, journal := journalOf(object)
	for _, credential := range journal {
		queue.Add(loan{object: object, credential: credential, isDeleted: true})
	}
}

// enqueueGranted adds the new credentials that depend on a grant. before is nil for a new object.
func enqueueGranted(queue loanQueue, object, before client.Object) {
	_, journal := journalOf(object)
	for _, credential := range journal {
		needsGrant := credential.Source.Namespace != object.GetNamespace()
		isNew := !holds(before, credential)
		if needsGrant && isNew {
			queue.Add(loan{object: object, credential: credential})
		}
	}
}

// Reconcile repeats until the credential has left the journal or, after a deletion, is revoked or has expired.
func (r revoker) Reconcile(ctx context.Context, l loan) (reconcile.Result, error) {
	object := l.object.DeepCopyObject().(client.Object)
	name := client.ObjectKeyFromObject(l.object)
	access := sources.Access{Session: &resource.Session{Env: r.env}, Pool: r.pool, Owner: object}
	access.Kind, _ = journalOf(object)
	access.Status = &v1alpha1.OperationStatus{
		Job: v1alpha1.JobStatus{Name: l.credential.Job}, Credentials: []v1alpha1.Credential{l.credential},
	}

	var result reconcile.Result
	if !l.isDeleted {
		if err := r.env.Client.Get(ctx, name, object); err != nil {
			return result, client.IgnoreNotFound(err)
		}
		if !holds(object, l.credential) {
			return result, nil
		}
		if withdrawn := access.Recheck(ctx); withdrawn == nil {
			return reconcile.Result{RequeueAfter: r.env.RetryPeriod}, nil
		}
		result.RequeueAfter = revokeAgainAfter
	}

	if err := access.Revoke(ctx, sources.ExceptNone); err != nil {
		log.FromContext(ctx).Info("Cannot revoke a credential yet", "object", name, "error", err.Error())
		result.RequeueAfter = retryPeriod
	}
	return result, nil
}
