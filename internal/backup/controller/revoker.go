package controller

import (
	"context"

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
	"github.com/holdfast-dev/holdfast/internal/garage/connect"
	"github.com/holdfast-dev/holdfast/internal/kit/fair"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

// A revoker revokes the credentials of backups and restores whose finalizer was removed, which a tenant can do. The
// only record is then the object's last state, so after a restart of the controller the credentials just expire.
type revoker struct {
	env  resource.Env
	pool *connect.Pool
}

// An orphan is a copy of a deleted object, with one of its credentials.
type orphan struct {
	object client.Object
	status *v1alpha1.OperationStatus
	// source is the namespace of the credential's source.
	source string
}

func (r revoker) setup(mgr ctrlmanager.Manager, options controller.Options) error {
	deletions := handler.TypedFuncs[client.Object, orphan]{DeleteFunc: enqueueOrphan}
	_, workers := fair.New(controller.TypedOptions[orphan]{
		SkipNameValidation: options.SkipNameValidation, MaxConcurrentReconciles: options.MaxConcurrentReconciles,
	}, func(o orphan) fair.Lane { return fair.Lane{Group: o.source, Tenant: o.object.GetNamespace()} })
	return builder.TypedControllerManagedBy[orphan](mgr).Named("backup-credentials").WithOptions(workers).
		Watches(&v1alpha1.HoldfastBackup{}, deletions).Watches(&v1alpha1.HoldfastRestore{}, deletions).
		Watches(&v1alpha1.HoldfastCopy{}, deletions).Complete(r)
}

func enqueueOrphan(_ context.Context, deleted event.DeleteEvent, queue workqueue.TypedRateLimitingInterface[orphan]) {
	var o orphan
	switch object := deleted.Object.DeepCopyObject().(type) {
	case *v1alpha1.HoldfastBackup:
		o = orphan{object: object, status: &object.Status.OperationStatus}
	case *v1alpha1.HoldfastRestore:
		o = orphan{object: object, status: &object.Status.OperationStatus}
	case *v1alpha1.HoldfastCopy:
		o = orphan{object: object, status: &object.Status.OperationStatus}
	default:
		return
	}
	for _, credential := range o.status.Credentials {
		status := *o.status
		status.Credentials = []v1alpha1.Credential{credential}
		queue.Add(orphan{o.object, &status, credential.Source.Namespace})
	}
}

// Reconcile retries until each credential is revoked or has expired.
func (r revoker) Reconcile(ctx context.Context, o orphan) (result reconcile.Result, _ error) {
	access := sources.Access{Session: &resource.Session{Env: r.env}, Pool: r.pool, Owner: o.object, Status: o.status}
	if err := access.Revoke(ctx, ""); err != nil {
		log.FromContext(ctx).Info("Cannot revoke a credential of a deleted object yet",
			"object", client.ObjectKeyFromObject(o.object), "error", err.Error())
		result.RequeueAfter = retryPeriod
	}
	return result, nil
}
