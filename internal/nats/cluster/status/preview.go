package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/deletion"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/removal"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/rollout"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/storage"
)

// Preview describes the results of a dry run. failed is true if it ended with an error.
func Preview(r Report, failed bool) (steps preview.Steps) {
	snap := r.snapshot()
	_, known := r.Servers.Get()
	switch {
	case r.Blocker != nil:
		return previewBlocker(r.Blocker.Reason, r.Blocker.Message)
	case failed || !known:
		return preview.Only(preview.Unknown,
			cmp.Or(r.Failure.Text, r.Servers.Why(), "A request to the API server failed. Try again."))
	case r.Rendered == nil: // the deletion has released the servers
		steps.Discard(deletion.CauseForced, r.Deletion.Loss)
	case len(snap.Known().Existing()) == 0:
		steps.Add(preview.Create, "", planned(r)...)
	case len(r.Waiting) > 0:
		steps.Note(preview.Unknown, "A certificate must be issued first. Mounting a new Secret restarts the servers.")
		steps.Discard("the servers may restart", rollout.TotalLoss(snap, false))
		for _, waiting := range r.Waiting {
			steps.Note(preview.Wait, waiting.Message)
		}
	case len(r.Workload.Discard) > 0:
		return preview.Only(preview.Replace, "The servers have never been ready and are created again.")
	default:
		steps.Add(preview.Create, "", slices.Concat(r.Workload.Create, r.Workload.Terminating)...)
		steps.Note(preview.Wait, r.Workload.Held)
		return slices.Concat(steps, previewVolumes(r.Expansion), previewRollout(r), previewRemoval(r))
	}
	return steps
}

func previewBlocker(reason, message string) preview.Steps {
	if strings.HasSuffix(reason, "NotFound") || strings.HasSuffix(reason, "NotReady") {
		return preview.Only(preview.Unknown, message) // the missing object may be applied together with the cluster
	}
	return preview.Only(preview.Blocked, message)
}

func previewVolumes(volumes storage.Expansion) (steps preview.Steps) {
	steps.Add(preview.Replace, "the volume cannot change in place, so streams move to a new one", volumes.Outdated...)
	if len(volumes.Outdated) == 0 {
		steps.Note(preview.Blocked, msgfmt.Reasons(volumes.Refused))
	}
	if count := len(volumes.InProgress); count > 0 {
		steps.Note(preview.Expand, fmt.Sprintf("%d of the PVCs grow in place", count))
	}
	return steps
}

func previewRollout(r Report) (steps preview.Steps) {
	steps.Add(preview.Reload, "no restart is needed", r.Reload.Pending()...)
	steps.Add(preview.Reload, "the users or accounts change", r.Accounts.Pending...)
	if problem := r.Accounts.Problem; problem != nil {
		steps.Note(preview.Unknown, problem.Message)
	}
	if len(r.Restarts) == 0 {
		return steps
	}
	var lost loss.Loss
	for _, name := range planned(r) {
		if reason, restarts := r.Restarts[name]; restarts {
			steps.Add(preview.Restart, reason, name)
			forced := name == r.Cluster.Annotations[v1beta1.AnnotationForceStep]
			lost = append(lost, rollout.TotalLoss(r.snapshot(), forced, name)...)
		}
	}
	steps.Discard("the servers restart", lost)
	if r.Rollout.Paused {
		steps.Note(preview.Wait, "spec.rollout.paused is true")
	}
	for _, gate := range r.Rollout.Gates {
		steps.Note(preview.Wait, msgfmt.Because(gate.Name, gate.Why))
	}
	return steps
}

func previewRemoval(r Report) (steps preview.Steps) {
	surplus := r.snapshot().Surplus()
	for _, server := range r.snapshot().Known().Existing() {
		if server.Ordinal >= render.Size(r.Cluster) && !slices.Contains(surplus, server.Name) {
			steps.Add(preview.Remove, "no streams need to move", server.Name)
		}
	}
	if r.Removal == nil {
		return steps
	} else if r.Removal.Blocked {
		return preview.Only(preview.Blocked, r.Removal.Waiting)
	}
	if name := r.Cluster.Annotations[v1beta1.AnnotationReplaceServer]; name != "" {
		steps.Add(preview.Replace, "requested by annotation", name)
	}
	for _, entry := range r.Removal.Journal {
		if entry.AcceptDataLoss != nil && entry.RejoinAfter == nil {
			steps.Discard(removal.CauseAcknowledged, removal.Loss(r.Cluster, entry.Name))
		}
	}
	steps.Add(preview.Drain, "streams move to the other servers, then the PVC is deleted", surplus...)
	steps.Note(preview.Wait, r.Removal.Waiting)
	return steps
}
