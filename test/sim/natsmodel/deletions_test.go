package natsmodel

import (
	"context"
	"errors"
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// Deletion must be blocked while streams exist or may exist, even during a rollout, and must complete afterwards.
func TestDeletions(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	deletions.expectInvariants(t, map[string]int{released: 80, ordered: 5, "delete a stream": 100}, Deletions)
}

var deletions = scenario{
	deletion: true,
	failures: slices.Concat(pick(Deletions, "delete a stream"), Failures),
	edits: slices.Concat(pick(Edits, "edit: memory", "edit: server tags", "edit: a missing version"),
		pick(Deletions, "delete all streams"),
		pick(Edits, "edit: more replicas", "edit: a version that crashes"), pick(Deletions, "force the deletion")),
	tampering: Tampering,
	end:       settleDeleted,
}

// settleDeleted stops injecting faults and deletes the NatsCluster. It must remain while it has streams, and then
// disappear with all its objects.
func settleDeleted(ctx context.Context, h *driver) {
	h.calm(ctx)
	h.Model.Disturb(named(Deletions, "delete the NatsCluster"), "", 0)
	if !h.quiet(60) {
		h.abort(steadyStateWrite, errors.New(h.Model.describe()))
	}
	for len(h.Model.streams()) > 0 {
		h.expectBlockedByStreams()
		h.Model.drop(h.Model.streams()[0])
		h.quiet(5)
	}
	if !h.Model.Gone() {
		h.expectBlockedByObservation()
		h.Model.Disturb(named(Deletions, "force the deletion"), "", 0)
	}
	if !h.quiet(60) || !h.Model.Gone() || len(h.Model.owned()) > 0 {
		h.abort(notConverged, errors.New(h.Model.describe()))
	}
}

// expectBlockedByStreams checks that a healthy cluster with streams reports JetStreamDataRemains.
func (h *driver) expectBlockedByStreams() {
	if len(h.Model.streams()) == 0 || h.Checker.Released || !h.allHealthy() {
		return
	}
	if deleting := meta.FindStatusCondition(h.Model.Cluster().Status.Conditions,
		v1beta1.ConditionDeleting); deleting == nil || deleting.Reason != v1beta1.ReasonJetStreamDataRemains {
		h.abort(notConverged, errors.New("deletion is not blocked by the remaining streams: "+h.Model.describe()))
	}
}

// expectBlockedByObservation checks that a remaining cluster without streams has an unhealthy server and reports
// ObservationFailed.
func (h *driver) expectBlockedByObservation() {
	deleting := meta.FindStatusCondition(h.Model.Cluster().Status.Conditions, v1beta1.ConditionDeleting)
	if h.allHealthy() || deleting == nil || deleting.Reason != v1beta1.ReasonObservationFailed {
		h.abort(notConverged, errors.New("deletion is blocked without a cause: "+h.Model.describe()))
	}
}

func (h *driver) allHealthy() bool {
	return !slices.ContainsFunc(h.Model.Planned(), func(server string) bool { return !h.Model.Healthy(server) })
}

// quiet alternates reconciles and model steps, and reports whether all activity stopped within the limit.
func (h *driver) quiet(reconciles int) bool {
	for range reconciles {
		before := h.Model.API.Revision()
		h.runReconcile(h.Alive()[0], 150)
		for i := range 40 {
			h.Step(i * 7)
		}
		h.check()
		if len(h.Model.Transitions()) == 0 && h.Model.API.Revision() == before {
			return true
		}
	}
	return false
}
