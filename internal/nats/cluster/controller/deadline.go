package controller

import (
	"context"
	"time"

	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
)

// timeouts divides the reconcile deadline so that slow servers cannot prevent the status write. Zero means no limit.
type timeouts struct {
	steps       time.Duration // all steps together
	observation time.Duration // each observation; a rollout step needs two
	reloads     time.Duration // all reload requests together
}

// timeoutsFor splits the time left in ctx. A one-minute deadline gives each observation 20 seconds and reloads 10, and
// reserves 10 for the status write.
func timeoutsFor(ctx context.Context) timeouts {
	deadline, ok := ctx.Deadline()
	if !ok {
		return timeouts{}
	}
	sixth := time.Until(deadline) / 6
	return timeouts{steps: 5 * sixth, observation: 2 * sixth, reloads: sixth}
}

// withTimeout is like context.WithTimeout, but zero means no limit.
func withTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if timeout == 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, timeout)
}

// timedReloader limits the wait for each reload reply, so that every server gets its request. The server completes the
// reload even if the wait ends first.
type timedReloader struct {
	next    reload.Reloader
	timeout time.Duration
}

// Reload implements reload.Reloader.
func (r timedReloader) Reload(ctx context.Context, id string) error {
	ctx, cancel := withTimeout(ctx, r.timeout)
	defer cancel()
	return r.next.Reload(ctx, id)
}
