package status

import (
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/pdb"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
)

// A Grace keeps the Settled condition of a steady cluster true during brief elections and lag, which clients cause all
// the time. It affects only the status: every gate uses the observation itself. The zero value is ready to use.
type Grace struct {
	// since is the time of the first of the consecutive observations that had only elections or lag.
	since time.Time
}

// Observe reports whether the condition stays true although the servers are not settled. That ends after
// pdb.LagTolerance, or with any other finding.
func (g *Grace) Observe(snap observe.Snapshot, now time.Time) bool {
	if !snap.Settled.HasOnlyElectionsOrLag() || !isSteady(snap) {
		g.since = time.Time{}
		return false
	}

	if g.since.IsZero() {
		g.since = now
	}
	return now.Sub(g.since) < pdb.LagTolerance
}

// isSteady reports whether the status is healthy, and no edit, operation or Pod gives a reason for a change.
func isSteady(snap observe.Snapshot) bool {
	status := snap.Cluster.Status
	wasHealthy := meta.IsStatusConditionTrue(status.Conditions, v1beta1.ConditionSettled) &&
		len(wait.Of(status.Waits, opHealth)) == 0
	isEdited := status.ObservedGeneration != snap.Cluster.Generation
	isOperating := status.Rollout != nil || status.Repair != nil || len(status.Removals) > 0
	return wasHealthy && !isEdited && !isOperating && lists.All(snap.Known().Running(), observe.Server.IsServing)
}
