package monitor

import (
	"slices"
	"time"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/verification"
)

// Preview adds the verifications that the request or the schedule makes due, and those that the restarts among the
// steps would cause.
func Preview(steps *preview.Steps, snap observe.Snapshot, now time.Time) {
	var m Memory
	m.load(snap)
	in := m.scheduleInput(snap, now)
	idle := verification.Abandon(verification.Sync(m.verification, in))

	const effect = "; each node in turn fetches its missing block files, and deletes those that nothing refers to"
	for _, n := range m.members {
		alone := in
		alone.Members = []verification.Member{{Name: n.node.Name()}}
		alone.Now = now.Add(time.Second) // a request is due from the next second
		turn, due := verification.Next(idle, alone)
		switch {
		case due && turn.Reason == verification.Requested:
			steps.Add(preview.Verify, "a verification is requested"+effect, turn.Member)
		case due:
			steps.Add(preview.Verify, "spec.verification.interval has passed"+effect, turn.Member)
		}
	}
	if steps.Has(preview.Verify) {
		steps.Note(preview.Wait, m.whyUnavailable(snap))
	}

	for i, s := range *steps {
		atRisk := m.names(func(n *member) bool {
			return slices.Contains(s.Targets, n.node.Name()) && (ptr.Deref(n.Fetching, false) || n.hasReadError())
		})
		if s.Action == preview.Restart && len(atRisk) > 0 && render.Factor(snap.Cluster) > 1 {
			(*steps)[i].Reason += "; a restart now makes " + msgfmt.Names(atRisk) + " verify all blocks"
		}
	}
}
