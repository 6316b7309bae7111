package leader

import (
	"context"
	"errors"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	"k8s.io/client-go/util/retry"
)

// ErrReplaced means that another replica has taken the Lease from this one. The process must start again.
var ErrReplaced = errors.New("another replica has become the leader")

// A lock is the Lease as client-go's elector sees it. It derives the Tenure from the elector's requests, which come
// from one goroutine.
type lock struct {
	resourcelock.Interface
	tenure *Tenure
	// validity is how long the replica may act after it has sent a renewal that succeeded. No standby can have seen the
	// renewal earlier, and each then waits for the lease duration, which is longer.
	validity time.Duration
	// onReplaced is called when the Lease no longer names this replica, after it once did.
	onReplaced func()

	hasLed, isReplaced bool
	// failures counts the requests that the API server did not serve.
	failures int
}

// Get implements resourcelock.Interface.
//
// The elector considers a Lease expired when the raw record has not changed for the lease duration. After an outage of
// the API server, that would be true although the leader is alive. The raw record therefore also changes with each
// failed request, which gives the leader a whole lease duration to return.
func (l *lock) Get(ctx context.Context) (*resourcelock.LeaderElectionRecord, []byte, error) {
	record, raw, err := l.Interface.Get(ctx)
	if err != nil {
		l.failures++
		return nil, nil, err
	}

	if l.hasLed && record.HolderIdentity != l.Identity() {
		l.isReplaced = true
		l.tenure.end()
		l.onReplaced()
		return nil, nil, ErrReplaced
	}
	return record, fmt.Appendf(raw, " %d", l.failures), nil
}

// Create implements resourcelock.Interface.
func (l *lock) Create(ctx context.Context, record resourcelock.LeaderElectionRecord) error {
	return l.hold(func() error { return l.Interface.Create(ctx, record) })
}

// Update implements resourcelock.Interface.
func (l *lock) Update(ctx context.Context, record resourcelock.LeaderElectionRecord) error {
	return l.hold(func() error { return l.Interface.Update(ctx, record) })
}

// hold sends a write that acquires or renews the Lease.
func (l *lock) hold(write func() error) error {
	// The elector has not seen the new holder, and would renew over it with the resourceVersion that Get has read.
	if l.isReplaced {
		return ErrReplaced
	}

	sent := time.Now()
	if err := write(); err != nil {
		l.failures++
		return err
	}

	l.hasLed = true
	l.tenure.extend(sent.Add(l.validity))
	return nil
}

// release ends the Tenure and frees the Lease, so that a standby need not wait for it to expire. The elector's own
// release cannot be used, because it also runs after a failed renewal.
func (l *lock) release(ctx context.Context) error {
	l.tenure.end()

	// A renewal that was cancelled can still arrive, and cause a conflict.
	return retry.RetryOnConflict(retry.DefaultRetry, func() error {
		record, _, err := l.Interface.Get(ctx)
		switch {
		case apierrors.IsNotFound(err):
			return nil
		case err != nil:
			return err
		case record.HolderIdentity != l.Identity():
			return nil
		}

		now := metav1.Now()
		return l.Interface.Update(ctx, resourcelock.LeaderElectionRecord{
			LeaderTransitions: record.LeaderTransitions, LeaseDurationSeconds: 1, AcquireTime: now, RenewTime: now,
		})
	})
}
