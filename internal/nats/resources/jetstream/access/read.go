package access

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/fields"

	clusterv1beta1 "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
)

var (
	// gateRead waits for a stream's leader to read every message, before other replicas are removed.
	gateRead = wait.Gate{Name: "StreamRead", Patience: wait.Measured, Reason: "ReadingStream"}
	// gateChecked waits for another attempt after the check of a stream has failed, or has had no clear result.
	gateChecked = wait.Gate{Name: "StreamChecked", Patience: wait.Brief, Reason: "StreamUnchecked"}
)

const (
	// readLifetime is how long the result of a read counts, and how long a read continues that no reconcile asks for.
	readLifetime = 3 * time.Minute
	// reportTime is how long a NatsCluster takes to report a difference.
	reportTime = 2 * time.Minute
	// smallReadTime is how long a reconcile waits for a read. It is enough for a small stream.
	smallReadTime = time.Second / 2
	// failedReadLifetime replaces readLifetime after a read that may have dropped messages, because a second read would
	// not notice what the first one has dropped.
	failedReadLifetime = time.Hour
)

// reads has the latest read of each resource and leader.
var reads sync.Map

// A read is one check of a stream by its leader. ended and err are valid once done is closed.
type read struct {
	expiry *time.Timer
	done   chan struct{}
	ended  time.Time
	err    error

	started  time.Time
	received atomic.Int64
}

// checkLeader blocks until the leader of the resource's stream has read every message, which it requests through the
// resource's connection. NATS keeps and copies that replica, but notices a damaged block only when it reads it.
func (c Connector) checkLeader(ctx context.Context, r managed.Resource, leader string) wait.Wait {
	found := c.start(ctx, r, leader)
	reading := gateRead.Closedf("%s is checking every message of %s before a replica is removed.", leader, r.Title()).
		Measuring(found.measure(leader)).
		With(wait.Do("Check the disk of " + leader + ", and the controller's connection to it"))
	select {
	case <-found.done:
	case <-time.After(smallReadTime):
		found.expiry.Reset(readLifetime)
		return reading
	}

	if errors.Is(found.err, jsapi.ErrInconclusive) && c.isCompared(ctx, r, leader) {
		found.expiry.Reset(readLifetime)
		if time.Since(found.ended) < reportTime {
			return reading
		}
		return wait.Wait{} // the callers check the NatsCluster's report first
	}

	cause := fmt.Sprintf("%s did not pass the check of %s: %v.", leader, r.Title(), found.err)
	var gate wait.Gate
	var advice string
	switch {
	case errors.Is(found.err, jsapi.ErrDamaged):
		gate = GateIntact
		advice = "Move the leader to another replica, and check the NatsCluster's status"
	case errors.Is(found.err, jsapi.ErrInconclusive):
		gate = gateChecked
		advice = "Stop the stream's clients, and move the leader to a server that has not been checked"
	default:
		return gateChecked.If(found.err != nil, cause).
			With(wait.Do("Check that the resource's NATS user may take snapshots"))
	}

	found.expiry.Reset(failedReadLifetime)
	return gate.Closed(cause).
		With(wait.Do(advice, "nats", "stream", "cluster", "step-down", "--", r.Spec.ServerName()))
}

func (r *read) measure(leader string) wait.Measure {
	received := r.received.Load()
	return wait.Measure{
		Item:     "the check by " + leader,
		Position: msgfmt.Size(received) + " of compressed messages",
		Left:     []int64{-received},
		Attempt:  r.started.String(),
	}
}

// start returns the read by the leader, which it begins if necessary.
func (c Connector) start(ctx context.Context, r managed.Resource, leader string) *read {
	key := r.UID() + leader
	if known, exists := reads.Load(key); exists {
		return known.(*read)
	}

	next := &read{done: make(chan struct{}), started: time.Now()}
	namespace := r.Object.GetNamespace()
	name := r.Spec.ServerName()
	conn, send, err := c.Connect(ctx, From(r.Kind(), namespace), r.ConnectionRef, natsv1beta1.ObjectReference{})
	if err != nil {
		next.err = err
		close(next.done)
		return next
	}

	ctx, lease := memlimit.OpenFor(context.WithoutCancel(ctx), namespace)
	next.expiry = time.AfterFunc(readLifetime, func() {
		lease.Release()
		reads.CompareAndDelete(key, next)
	})

	reads.Store(key, next)
	go func() {
		defer close(next.done)
		defer lease.Release()
		next.err = jsapi.Client{Transport: send, Received: &next.received}.ReadAll(ctx, conn, name, leader)
		next.ended = time.Now()
	}()
	return next
}

// isCompared reports whether a NatsCluster compares the server's replicas.
func (c Connector) isCompared(ctx context.Context, r managed.Resource, server string) bool {
	namespace := r.Object.GetNamespace()
	conn, _, err := c.Connect(ctx, From(r.Kind(), namespace), r.ConnectionRef, natsv1beta1.ObjectReference{})
	if err != nil {
		return false
	}
	clusters, _ := c.listClusters(ctx, conn, fields.Everything(), namespace) // there are none after an error
	return slices.ContainsFunc(clusters, func(c clusterv1beta1.NatsCluster) bool {
		return slices.ContainsFunc(c.Status.Servers, func(s clusterv1beta1.ServerStatus) bool { return s.Name == server }) &&
			comparesReplicas(c.Status)
	})
}

// comparesReplicas reports whether all replicas are available for a comparison. A suspicion takes the place of the
// reason NotCompared, but concerns only its own stream.
func comparesReplicas(status clusterv1beta1.NatsClusterStatus) bool {
	if len(status.SuspectedStreams) > 0 {
		return meta.IsStatusConditionTrue(status.Conditions, clusterv1beta1.ConditionSettled)
	}
	return !meta.IsStatusConditionPresentAndEqual(status.Conditions, clusterv1beta1.ConditionReplicasAgree, "Unknown")
}
