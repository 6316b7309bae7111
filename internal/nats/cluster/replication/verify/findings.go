package verify

import (
	"context"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
)

// collectInterval keeps an unreachable sidecar from delaying every reconcile.
const collectInterval = 30 * time.Second

// collectFindings lists the damage that the JetStream controller's scans have found.
func (a Actor) collectFindings(ctx context.Context, snap observe.Snapshot, r *Result) {
	now := a.Clock.Now()
	if snap.Cluster.Status.Repair != nil || now.Sub(a.Memory.collected) < collectInterval {
		return
	}
	a.Memory.collected = now

	servers := lists.Filter(snap.Known(), func(s observe.Server) bool { return s.HasScrub() && snap.Reports(s.Name) })
	reports := make([]scrub.Report, len(servers))
	observe.Concurrently(ctx, len(servers), func(i int) {
		reports[i], _ = a.client(servers[i]).TakeFindings(ctx) // a verification reports an unreachable sidecar
	})

	for i, report := range reports {
		if len(report.Streams) > 0 {
			r.Damage = damage.AddReport(snap, r.Damage, servers[i].Name, report, now)
		}
	}
}
