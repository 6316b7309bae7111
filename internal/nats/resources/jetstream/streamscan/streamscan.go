// Package streamscan verifies all replicas of one stream before any of them is moved or removed. It has the sidecars of
// a NatsCluster scan that stream's files, and compares the results.
//
// # Safety
//
// A check writes nothing, and its result exists only in memory, for the change that requested it. After a crash, the
// next controller therefore joins the scans if they still run, and otherwise scans again before it acts.
package streamscan

import (
	"context"
	"fmt"
	"sync"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

const (
	// idleTime is how long a check and its result are kept while no reconcile asks for them.
	idleTime = 3 * time.Minute
	// A result counts for lifetimeFactor times the duration of its scans, and at least for minLifetime, so that a change
	// that stays blocked does not keep the disks busy.
	lifetimeFactor = 4
	minLifetime    = time.Minute
	// recoveryTime is how long scans must run to withdraw an earlier failure. An unreachable sidecar ends them sooner.
	recoveryTime = 3 * minPatience
	// maxMembers is that of a moving stream with five replicas. Only a tenant's own server can report more.
	maxMembers = 10
)

// A Stream is a file stream, as a client connection reports it.
type Stream struct {
	// Name and Created identify it in any account.
	Name    string
	Created v1beta1.Timestamp
	// Cluster is its NATS cluster, and Members has the servers of all its replicas.
	Cluster string
	Members []string
	// Namespaces has each namespace with a NatsCluster of that name.
	Namespaces []string
	// Witness, if it is known, is any server of the NATS cluster. It tells the cluster from a clone of its volumes.
	Witness Process
}

// A Process is a running server.
type Process struct{ Name, ID string }

// A Scanner runs checks in the background, one at a time for each NatsCluster.
type Scanner struct {
	// Live reads from the API server.
	Live client.Reader

	queues queues

	// mu guards the following, and the fields of every check.
	mu       sync.Mutex
	checks   map[checkKey]*check
	isClosed bool
}

// A checkKey identifies a stream and the resource that wants to change it.
type checkKey struct {
	requester, stream string
	created           v1beta1.Timestamp
}

func keyOf(requester client.Object, stream Stream) checkKey {
	return checkKey{requester: string(requester.GetUID()), stream: stream.Name, created: stream.Created}
}

type check struct {
	// occasion identifies the request and the servers that the result holds for.
	occasion string
	// id is that of its scans. Unlike the occasion, it stays when the connection moves to another server.
	id     string
	result Result
	// validUntil is the end of the result's lifetime, unless isRunning.
	isRunning  bool
	validUntil time.Time

	cancel context.CancelFunc
	expiry *time.Timer
}

var queued = Result{Verdict: Pending, Cause: "queued"}

// Request returns the result of a scan that began after the requester's present generation, and starts one if
// necessary. It does not wait. The caller must keep asking, or the scan ends.
func (s *Scanner) Request(ctx context.Context, requester client.Object, stream Stream) Result {
	if len(stream.Namespaces) == 0 || len(stream.Members) > maxMembers {
		return notManaged
	}
	stream.Members = lists.Unique(stream.Members)
	key := keyOf(requester, stream)
	occasion := fmt.Sprint(requester.GetGeneration(), stream.Members, stream.Witness)

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isClosed {
		return queued
	}

	c := s.checkFor(key, occasion)
	if !c.isRunning && time.Now().After(c.validUntil) {
		s.start(ctx, c, requester, stream)
	}
	return c.result
}

// checkFor returns the check for an occasion, and postpones its expiry. It ends one for an earlier occasion.
func (s *Scanner) checkFor(key checkKey, occasion string) *check {
	if known := s.checks[key]; known != nil {
		if known.occasion == occasion {
			known.expiry.Reset(idleTime)
			return known
		}
		known.cancel()
	}

	c := &check{occasion: occasion, result: queued}
	c.expiry = time.AfterFunc(idleTime, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		c.cancel()
		if s.checks[key] == c {
			delete(s.checks, key)
		}
	})

	if s.checks == nil {
		s.checks = map[checkKey]*check{}
	}
	s.checks[key] = c
	return c
}

// start begins an attempt. Any verdict but Verified stays meanwhile, so that a lasting problem is one long wait.
func (s *Scanner) start(ctx context.Context, c *check, requester client.Object, stream Stream) {
	namespace := requester.GetNamespace()
	c.id = digest.Of([]any{requester.GetUID(), requester.GetGeneration(), stream.Name, stream.Created, stream.Members})
	id := c.id
	key := keyOf(requester, stream)

	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	c.cancel = cancel
	c.isRunning = true
	c.result.IsExpired = true
	if c.result.Verdict == Verified {
		c.result = queued
	}

	onProgress := func(m wait.Measure, scanTime time.Duration) {
		s.mu.Lock()
		defer s.mu.Unlock()
		hasRecovered := c.result.Verdict == Failed && scanTime > recoveryTime
		if c.result.Verdict == Pending || hasRecovered {
			c.result = Result{Verdict: Pending, Cause: "scanning", Measure: m}
		}
	}

	hasSuccessor := func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		next := s.checks[key]
		return s.isClosed || (next != nil && next != c && next.id == id)
	}

	go func() {
		defer cancel()
		a := attempt{
			Scanner: s, id: id, stream: stream, requesterNamespace: namespace,
			onProgress: onProgress, hasSuccessor: hasSuccessor,
		}
		result, duration := a.run(ctx)
		validUntil := time.Now().Add(result.lifetime(duration))

		s.mu.Lock()
		defer s.mu.Unlock()
		c.result = result.following(c.result)
		c.validUntil = validUntil
		c.isRunning = false
	}()
}

// Close ends all checks, but leaves their scans running.
func (s *Scanner) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isClosed = true
	for _, c := range s.checks {
		c.cancel()
	}
}

// queues has a first-in, first-out lock for each name. There are only names for NatsClusters that have existed.
type queues struct{ locks sync.Map }

// enter waits for the caller's turn, which lasts until it calls leave.
func (q *queues) enter(ctx context.Context, name string) (leave func(), err error) {
	stored, _ := q.locks.LoadOrStore(name, make(chan struct{}, 1))
	lock := stored.(chan struct{})
	select {
	case lock <- struct{}{}:
		return func() { <-lock }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
