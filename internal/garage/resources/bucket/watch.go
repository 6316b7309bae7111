package bucket

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
)

// sharedDelay lets one status write of a bucket with several keys report the changes of many. It delays no grant and
// no revocation, because package key applies those.
const sharedDelay = time.Second

type queue = workqueue.TypedRateLimitingInterface[reconcile.Request]

// keyChanges returns the handler that enqueues the GarageBuckets of a changed GarageKey.
func keyChanges(env managed.Env) handler.EventHandler {
	enqueue := func(ctx context.Context, q queue, versions ...client.Object) {
		requests := sets.New[reconcile.Request]()
		for _, key := range versions {
			requests.Insert(env.Linked(ctx, &v1beta1.GarageBucketList{}, key)...)
		}

		for request := range requests {
			var bucket v1beta1.GarageBucket
			err := env.Client.Get(ctx, request.NamespacedName, &bucket, client.UnsafeDisableDeepCopy)
			if err == nil && len(bucket.Status.Keys) > 1 {
				q.AddAfter(request, sharedDelay)
			} else {
				q.Add(request)
			}
		}
	}

	return handler.Funcs{
		CreateFunc: func(ctx context.Context, e event.CreateEvent, q queue) { enqueue(ctx, q, e.Object) },
		UpdateFunc: func(ctx context.Context, e event.UpdateEvent, q queue) { enqueue(ctx, q, e.ObjectOld, e.ObjectNew) },
		DeleteFunc: func(ctx context.Context, e event.DeleteEvent, q queue) { enqueue(ctx, q, e.Object) },
	}
}
