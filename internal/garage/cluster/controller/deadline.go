package controller

import (
	"cmp"
	"context"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
)

const (
	// defaultStepTime is the lowest time limit of the steps, unless Reconciler.StepTime is set.
	defaultStepTime = time.Minute
	// headroom is the ratio of the next limit to the time that the steps have just taken.
	headroom = 3
	// keptPercent makes the limit fall slowly, because short reconciles alternate with the long ones that act.
	keptPercent = 90
	// maxStepTime is the highest time limit of the steps of one reconcile.
	maxStepTime = 15 * time.Minute
	// reconcileTimeout also leaves time to write the status of every node, one at a time.
	reconcileTimeout = maxStepTime + 5*time.Minute
	// statusReserve is the part of an earlier deadline that steps cannot use, so that the status is written.
	statusReserve = 5 * time.Second
)

// A timeLimit bounds the steps of one cluster's reconciles. It follows their duration: with a fixed limit, a slow API
// server would cancel every reconcile of a large cluster at the same point. The zero value is ready to use.
type timeLimit struct{ raised time.Duration }

// start returns the context for the steps, and the function to call when they have ended. least defaults to a minute.
func (l *timeLimit) start(ctx context.Context, least time.Duration) (context.Context, func()) {
	began := time.Now()
	ctx, lease := memlimit.Open(ctx) // its eviction must not cancel the status write
	ctx, release := step.Reserve(ctx, statusReserve)
	least = cmp.Or(least, defaultStepTime)
	ctx, cancel := context.WithTimeout(ctx, max(l.raised, least))

	return ctx, func() {
		cancel()
		release()
		lease.Release()

		needed := headroom * time.Since(began)
		kept := l.raised * keptPercent / 100
		l.raised = min(max(needed, kept), maxStepTime)
	}
}
