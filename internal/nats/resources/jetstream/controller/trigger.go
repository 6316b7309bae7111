package controller

import (
	"context"
	"sync/atomic"

	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

type queue = workqueue.TypedRateLimitingInterface[reconcile.Request]

// A trigger is an event source that enqueues objects on demand.
type trigger struct{ queue atomic.Pointer[queue] }

// Start implements source.Source.
func (t *trigger) Start(_ context.Context, q queue) error {
	t.queue.Store(&q)
	return nil
}

func (t *trigger) String() string { return "internal trigger" }

func (t *trigger) enqueue(key client.ObjectKey) {
	if q := t.queue.Load(); q != nil {
		(*q).Add(reconcile.Request{NamespacedName: key})
	}
}
