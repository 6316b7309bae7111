// Package handle keeps a GarageCluster with connectTo usable until its deleted GarageKeys are revoked, and its
// deleted GarageBuckets have lost their websites and, with spec.deleteContents, their objects.
//
// Deleting a namespace deletes the GarageCluster, the Secret with its admin token and the GarageKeys in any order.
// While GarageKeys use the GarageCluster, it therefore has a finalizer, and so has a copy of the token. With
// watchNamespaces, the copy has none, because the operator could not remove it after losing its Role.
//
// # Crash safety
//
// The GarageCluster gets its finalizer before the copy is created, and loses it after the copy is deleted. The copy
// therefore never exists without an object whose reconcile deletes it.
package handle

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/bucket"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/canceldeletion"
	"github.com/holdfast-dev/holdfast/internal/kit/fairqueue"
	"github.com/holdfast-dev/holdfast/internal/kit/leader"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/pendingrevocation"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

const finalizer = v1beta2.FinalizerRevocation

// revocationPoll is the retry interval while a deleted GarageCluster waits for its keys to be revoked.
const revocationPoll = time.Second

// batchDelay lets one reconcile of a protected GarageCluster cover the changes of many keys. Each reconcile lists all
// keys, and reads two Secrets.
const batchDelay = time.Second

type queue = workqueue.TypedRateLimitingInterface[reconcile.Request]

// Setup registers the reconciler with the manager.
func Setup(mgr ctrlmanager.Manager, options controller.Options, env managed.Env) error {
	r := reconciler{Env: env, started: sync.OnceValue(env.Clock.Now)}
	users := handler.Funcs{
		CreateFunc: func(ctx context.Context, e event.CreateEvent, q queue) { r.enqueueFor(ctx, e.Object, q) },
		DeleteFunc: func(ctx context.Context, e event.DeleteEvent, q queue) { r.enqueueFor(ctx, e.Object, q) },
		UpdateFunc: func(ctx context.Context, e event.UpdateEvent, q queue) {
			r.enqueueFor(ctx, e.ObjectOld, q)
			r.enqueueFor(ctx, e.ObjectNew, q)
		},
	}

	gone := func(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
		return reconcile.Result{}, r.deleteCopy(ctx, request.NamespacedName) // a user removed the finalizer
	}

	build := builder.ControllerManagedBy(mgr).Named("garagehandle").
		For(&v1beta2.GarageCluster{}, managed.SpecChanges).
		Watches(&v1beta1.GarageKey{}, users, managed.SpecChanges).
		Watches(&v1beta1.GarageBucket{}, users, managed.SpecChanges).
		Watches(&v1beta1.GarageAdminToken{}, users, managed.SpecChanges)
	return fairqueue.ByNamespace(options).Complete(build, manager.ByName(env.Client, r, gone))
}

type reconciler struct {
	managed.Env
	// started returns the time of the first reconcile. Time before it does not count as an attempt to revoke.
	started func() time.Time
}

// enqueueFor enqueues the GarageClusters that a changed resource may use. One that has to be protected or is being
// deleted does not wait.
func (r reconciler) enqueueFor(ctx context.Context, user client.Object, q queue) {
	namespace := user.GetNamespace()
	switch user := user.(type) {
	case *v1beta1.GarageKey:
		namespace = managed.Locate(user, user.Spec.ClusterRef).Namespace
	case *v1beta1.GarageBucket:
		if !bucket.NeedsDeletedCluster(user) {
			return
		}
		namespace = managed.Locate(user, user.Spec.ClusterRef).Namespace
	}

	// The list fails only for a namespace that is not watched.
	var clusters v1beta2.GarageClusterList
	_ = r.Client.List(ctx, &clusters, client.InNamespace(namespace), client.UnsafeDisableDeepCopy)
	for i := range clusters.Items {
		cluster := &clusters.Items[i]
		request := reconcile.Request{NamespacedName: client.ObjectKeyFromObject(cluster)}
		if controllerutil.ContainsFinalizer(cluster, finalizer) && cluster.DeletionTimestamp == nil {
			q.AddAfter(request, batchDelay)
		} else {
			q.Add(request)
		}
	}
}

// Reconcile protects or releases one GarageCluster.
func (r reconciler) Reconcile(ctx context.Context, cluster *v1beta2.GarageCluster) (reconcile.Result, error) {
	protected := controllerutil.ContainsFinalizer(cluster, finalizer)
	if !protected && (cluster.Spec.ConnectTo == nil || cluster.DeletionTimestamp != nil) {
		return reconcile.Result{}, nil
	}

	started := leader.Since(ctx, r.started())
	users, err := r.listUsers(ctx, cluster)
	if err != nil {
		return outcome.Result(outcome.Failed(err))
	}

	out := outcome.Continue()
	switch {
	case cluster.DeletionTimestamp == nil && len(users) > 0:
		err = r.protect(ctx, cluster)
		out = outcome.Retry(r.ResyncPeriod, "the token may change")
	case cluster.DeletionTimestamp != nil &&
		pendingrevocation.Holds(users, r.Clock.Since(cluster.DeletionTimestamp.Time), r.Clock.Since(started)):
		err = r.canceller().Mark(ctx, cluster)
		out = outcome.Retry(revocationPoll, "keys are being revoked")
	case protected:
		err = r.release(ctx, cluster)
	}
	if err != nil {
		out = outcome.Failed(err)
	}
	return outcome.Result(out)
}

// release deletes the copy of the token, and then removes the GarageCluster's finalizer.
func (r reconciler) release(ctx context.Context, cluster *v1beta2.GarageCluster) error {
	if err := r.deleteCopy(ctx, client.ObjectKeyFromObject(cluster)); err != nil {
		return err
	}
	return r.canceller().Release(ctx, r.Live, cluster)
}

func (r reconciler) canceller() canceldeletion.Canceller {
	return canceldeletion.Canceller{
		Client:     r.Client,
		Events:     r.Events,
		Finalizer:  finalizer,
		Annotation: v1beta1.AnnotationDeletionPending,
	}
}

// listUsers returns the resources that need the GarageCluster for their deletion.
func (r reconciler) listUsers(
	ctx context.Context, cluster *v1beta2.GarageCluster,
) ([]pendingrevocation.Dependent, error) {
	var (
		keys      v1beta1.GarageKeyList
		tokens    v1beta1.GarageAdminTokenList
		buckets   v1beta1.GarageBucketList
		namespace corev1.Namespace
		users     []pendingrevocation.Dependent
	)

	keysErr := r.Client.List(ctx, &keys, client.UnsafeDisableDeepCopy)
	tokensErr := r.Client.List(ctx, &tokens, client.UnsafeDisableDeepCopy)
	bucketsErr := r.Client.List(ctx, &buckets, client.UnsafeDisableDeepCopy)
	err := errors.Join(keysErr, tokensErr, bucketsErr)
	if err == nil && cluster.DeletionTimestamp != nil {
		err = r.Live.Get(ctx, client.ObjectKey{Name: cluster.Namespace}, &namespace)
	}

	uses := map[client.ObjectKey]bool{client.ObjectKeyFromObject(cluster): true}
	add := func(user managed.Object, ref v1beta1.ObjectReference, userFinalizer string) {
		name := managed.Locate(user, ref)
		if _, known := uses[name]; !known && name.Namespace == cluster.Namespace {
			target, _ := connect.Find(ctx, r.Client, name)
			uses[name] = slices.Contains(target.Path, cluster.Name)
		}
		if uses[name] && controllerutil.ContainsFinalizer(user, userFinalizer) {
			terminating := namespace.DeletionTimestamp != nil && user.GetNamespace() == cluster.Namespace
			users = append(users, pendingrevocation.Dependent{
				Deleted: user.GetDeletionTimestamp() != nil || terminating,
				Blocked: isBlocked(user, cluster),
			})
		}
	}

	for i, key := range keys.Items {
		add(&keys.Items[i], key.Spec.ClusterRef, v1beta1.FinalizerKey)
	}

	for i, token := range tokens.Items {
		add(&tokens.Items[i], token.Spec.ClusterRef, v1beta1.FinalizerAdminToken)
	}

	for i := range buckets.Items {
		if one := &buckets.Items[i]; bucket.NeedsDeletedCluster(one) {
			add(one, one.Spec.ClusterRef, v1beta1.FinalizerBucket)
		}
	}
	return users, err
}

// isBlocked reports whether a deletion has failed. Emptying a bucket can take long, but a tenant must not keep the
// GarageCluster with that.
func isBlocked(user managed.Object, cluster *v1beta2.GarageCluster) bool {
	status := user.CommonStatus()
	if _, isBucket := user.(*v1beta1.GarageBucket); isBucket && user.GetNamespace() == cluster.Namespace {
		return wait.NeedsUser(status.Waits)
	}
	return status.Phase == v1beta1.PhaseDeleting
}

// edit uses its own field manager, because server-side apply would otherwise remove the finalizer.
func (r reconciler) edit(ctx context.Context, object client.Object, change func(client.Object, string) bool) error {
	return apply.Edit(ctx, r.Client, object, func(next client.Object) { change(next, finalizer) },
		client.FieldOwner(r.Applier.Owner+"-revocation"))
}

// protect adds the GarageCluster's finalizer, and keeps the copy of its token current.
func (r reconciler) protect(ctx context.Context, cluster *v1beta2.GarageCluster) error {
	if cluster.Spec.ConnectTo == nil { // its manifest has the finalizer
		return nil
	}
	if !controllerutil.ContainsFinalizer(cluster, finalizer) {
		if err := r.edit(ctx, cluster, controllerutil.AddFinalizer); err != nil {
			return err
		}
	}

	ref := cluster.Spec.ConnectTo.AdminTokenSecretRef
	if ref == nil {
		return nil
	}

	token, unreadable := connect.Token(ctx, r.Live, cluster.Namespace, *ref)
	if unreadable != nil {
		return nil //nolint:nilerr // ManagementHandleReady reports this, and the copy keeps the last token
	}

	err := r.copyToken(ctx, cluster, token)
	if err != nil {
		r.Events.Warning(cluster, nil, "TokenCopyFailed", "Sync",
			"Deleting the namespace would not revoke its keys, because the admin token cannot be copied: "+err.Error())
	}
	return err
}

func (r reconciler) copyToken(ctx context.Context, cluster *v1beta2.GarageCluster, token string) error {
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{
		Namespace: cluster.Namespace,
		Name:      connect.TokenCopy(cluster.Name),
	}}

	err := r.Live.Get(ctx, client.ObjectKeyFromObject(secret), secret)
	if client.IgnoreNotFound(err) != nil {
		return err
	}

	exists := err == nil
	if exists && !isCopy(secret, cluster.Name) {
		return &apply.ForeignError{Kind: "Secret", Namespace: secret.Namespace, Name: secret.Name}
	}

	fill := func(next *corev1.Secret) {
		next.Data = map[string][]byte{render.KeyAdminToken: []byte(token)}
		r.Applier.Identity(cluster).Mark(next)
		metav1.SetMetaDataLabel(&next.ObjectMeta, "app.kubernetes.io/managed-by", r.Applier.Owner)
		// A restored copy would keep its finalizer, even if the GarageCluster did not come back.
		metav1.SetMetaDataLabel(&next.ObjectMeta, "velero.io/exclude-from-backup", "true")
		if r.IsNamespaced {
			controllerutil.RemoveFinalizer(next, finalizer)
		} else if next.DeletionTimestamp == nil {
			controllerutil.AddFinalizer(next, finalizer)
		}
	}

	want := secret.DeepCopy()
	fill(want)
	if !exists {
		return r.Client.Create(ctx, want)
	}
	if !equality.Semantic.DeepEqual(want, secret) {
		_, err = apply.Patch(ctx, r.Client, secret, fill)
	}
	return err
}

// isCopy reports whether the Secret is the token copy of the named GarageCluster in its namespace.
func isCopy(secret *corev1.Secret, name string) bool {
	marked, _ := owner.Parse(secret.Annotations[owner.Annotation])
	cluster := &metav1.ObjectMeta{Namespace: secret.Namespace, Name: name}
	// The owner ID may have changed since the copy was made, and nothing else would remove its finalizer.
	return marked.ID.Of(v1beta2.KindGarageCluster, cluster).Relation(cluster, secret) != owner.Unrelated
}

func (r reconciler) deleteCopy(ctx context.Context, cluster client.ObjectKey) error {
	secret := &corev1.Secret{}
	name := client.ObjectKey{Namespace: cluster.Namespace, Name: connect.TokenCopy(cluster.Name)}
	err := r.Live.Get(ctx, name, secret)
	if r.IsNamespaced && apierrors.IsForbidden(err) { // the copy is deleted with its namespace
		return nil
	}
	if err != nil {
		return client.IgnoreNotFound(err)
	}
	if !isCopy(secret, cluster.Name) {
		return nil
	}

	err = r.edit(ctx, secret, controllerutil.RemoveFinalizer)
	if err == nil {
		err = r.Applier.Delete(ctx, secret, apply.At(secret))
	}
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("deleting the copy of the admin token: %w", err)
	}
	return nil
}
