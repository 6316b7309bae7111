package access

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/budget"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/managed"
)

// GateRead waits for a stream's leader to read every message, before other replicas are removed.
var GateRead = wait.Gate{Name: "ReadingStream", Patience: 12 * time.Hour}

// readLifetime is how long the result of a read counts, and how long a read continues that no reconcile asks for. It
// gives the NatsCluster time to report the damage that a read has uncovered.
const readLifetime = 3 * time.Minute

// reads has the read of each resource version and leader. Losing it only repeats them.
var reads sync.Map

type read struct {
	expiry *time.Timer
	done   chan struct{}
	err    error
}

// CheckLeader blocks until the leader of the resource's stream has read every message, which it requests through the
// resource's connection. NATS keeps and copies that replica, but notices a damaged block only when it reads it.
func (c Connector) CheckLeader(ctx context.Context, r managed.Resource, leader string) wait.Wait {
	anyway := consent.Consent{
		On: r.Object, Key: v1beta1.AnnotationDiscardMessages, Token: fmt.Sprint(r.UID(), ":", r.Object.GetGeneration()),
		Loss: loss.Loss{loss.Unknown("stream", r.Spec.ServerName(), "message")},
	}
	if anyway.Given() {
		return wait.Wait{}
	}
	skip, found := anyway.Remedy(
		"To skip the check, trust the leader's replica",
	), c.start(
		ctx,
		anyway.Token+leader,
		r,
		leader,
	)
	select {
	case <-time.After(time.Second / 2): // enough for a small stream
		found.expiry.Reset(readLifetime)
		return GateRead.Closedf("%s is checking every message of %s before a replica is removed.", leader, r.Title()).
			With(skip)
	case <-found.done:
		return GateIntact.If(found.err != nil, fmt.Sprintf("%s did not pass the check of %s: %v.", leader, r.Title(),
			found.err)).With(wait.Do("If the user may take snapshots, move the leader, and have the replica repaired",
			"nats", "stream", "cluster", "step-down", "--", r.Spec.ServerName()), skip)
	}
}

// start returns the read with the key, which it begins if necessary.
func (c Connector) start(ctx context.Context, key string, r managed.Resource, leader string) *read {
	if known, exists := reads.Load(key); exists {
		return known.(*read)
	}
	next, namespace, name := &read{done: make(chan struct{})}, r.Object.GetNamespace(), r.Spec.ServerName()
	conn, send, err := c.Connect(ctx, From(r.Kind(), namespace), r.ConnectionRef, natsv1beta1.ObjectReference{})
	if next.err = err; err != nil {
		close(next.done)
		return next
	}
	ctx, lease := budget.OpenFor(context.WithoutCancel(ctx), namespace)
	next.expiry = time.AfterFunc(readLifetime, func() {
		lease.Release()
		reads.CompareAndDelete(key, next)
	})
	reads.Store(key, next)
	go func() {
		defer close(next.done)
		defer lease.Release()
		next.err = jsapi.Client{Transport: send}.ReadAll(ctx, conn, name, leader)
	}()
	return next
}
