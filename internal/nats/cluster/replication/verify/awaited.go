package verify

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/verification"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/agent"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// The verifications that a user or a removal waits for run concurrently. Each counts as started in the second after
// its request, so its ID needs no record of its own. status.verification.current shows the first of them.

// awaitedStarts maps each server with an open request to the start of the scan that answers its oldest. A later request
// thus waits for that scan, and discards none of its progress.
func awaitedStarts(status verification.Status, removal v1beta1.RemovalScans) map[string]time.Time {
	starts := map[string]time.Time{}
	for _, member := range verification.Pending(status) {
		starts[member.Name] = nextSecond(status.RequestedAt.Time)
	}

	for _, scan := range removal.Servers {
		start := nextSecond(scan.Since.Time)
		isOldest := starts[scan.Name].IsZero() || start.Before(starts[scan.Name])
		if !HasResult(status, scan) && isOldest {
			starts[scan.Name] = start
		}
	}
	return starts
}

func nextSecond(t time.Time) time.Time { return t.Truncate(time.Second).Add(time.Second) }

// verifyAwaited advances the awaited verifications, and reports whether any can run. It does not stop that of a server
// which is unavailable, so a repair or a brief outage discards no progress.
func (a Actor) verifyAwaited(ctx context.Context, snap observe.Snapshot, r *Result, starts map[string]time.Time) bool {
	ended := lists.Filter(a.Memory.awaited, func(name string) bool { return starts[name].IsZero() })
	a.Memory.awaited = slices.Collect(maps.Keys(starts))
	observe.Concurrently(ctx, len(ended), func(i int) { a.stop(ctx, snap.Known().Get(ended[i]), agent.Verification) })

	servers := lists.Filter(snap.Known().Running(), func(s observe.Server) bool {
		return !starts[s.Name].IsZero() && a.whyUnavailable(snap.Cluster, s) == ""
	})

	if current := r.Status.Current; current != nil {
		wasAwaited := !starts[current.Member].IsZero() || slices.Contains(ended, current.Member)
		yields := !wasAwaited && len(servers) > 0
		if yields {
			a.stop(ctx, snap.Known().Get(current.Member), agent.Verification)
		}
		if wasAwaited || yields {
			r.Status = verification.Abandon(r.Status)
		}
	}

	if len(servers) > 0 {
		a.followAwaited(ctx, snap, r, servers, starts)
	}
	return len(servers) > 0
}

// followAwaited starts or polls the scans of the servers, and records those that have ended.
func (a Actor) followAwaited(
	ctx context.Context, snap observe.Snapshot, r *Result, servers observe.Servers, starts map[string]time.Time,
) {
	now := a.Clock.Now()
	states := make([]agent.State, len(servers))
	observe.Concurrently(ctx, len(servers), func(i int) {
		name := servers[i].Name
		if !now.Before(starts[name]) {
			request := verificationRequest(servers[i], starts[name], servers.ScanRate(snap.Cluster, name))
			states[i] = a.ensure(ctx, snap, name, agent.Verification, request)
		}
	})

	var done, total int64
	shown := -1
	for i, server := range servers {
		done += states[i].Done
		total += states[i].Total

		if compared, hasEnded := a.compareVerified(ctx, snap, r, server.Name, starts[server.Name], states[i]); hasEnded {
			r.Status = verification.Start(r.Status, server.Name, starts[server.Name])
			a.finish(snap, r, states[i], compared, now)
			r.pollWithin(step.WhenBusy) // the operation that waits for it continues in the next reconcile
		} else if shown < 0 {
			shown = i
		}
	}

	if shown >= 0 {
		name := servers[shown].Name
		r.Status = verification.Start(r.Status, name, starts[name])
		r.Status = verification.Progress(r.Status, states[shown].Done, states[shown].Total)
	}

	id := fmt.Sprint(lists.Map(servers, func(s observe.Server) int64 { return starts[s.Name].Unix() }))
	r.Verified = measure(snap, id, done, total, servers.Names()...)
	r.Verified.Timer = lastResult(r.Status) // the end of one scan is an advance too
}
