package controller

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/certificates"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/removal"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/rollout"
)

// Preview returns what reconciling the cluster would do. r.Client must be a dry-run client.
func (r *Reconciler) Preview(ctx context.Context, cluster *v1beta1.NatsCluster) preview.Steps {
	rc := newReconciliation(r, cluster)
	out := outcome.RunSteps(ctx,
		rc.readDeleting, rc.readServers, rc.observeLinks, rc.readTrust, rc.resolveLinks, rc.readExtraConfig,
		rc.readEncryptionKeys, rc.validate)
	servers, known := rc.report.Servers.Get()
	if out.Stops() || !known {
		return rc.previewStop()
	}
	var steps preview.Steps
	if len(servers.Existing()) == 0 {
		steps.Add(preview.Create, "", render.ServerNames(cluster)...)
		return steps
	}
	certs := certificates.Preview(ctx, r.Client, cluster, r.Clock.Now())
	if len(certs.Foreign) > 0 {
		return preview.Only(preview.Blocked, apply.ForeignErrors("Secret", cluster.Namespace, certs.Foreign).Error())
	}
	if rc.certs = certs.Result; certs.Action != nil || len(rc.certs.Waiting) > 0 {
		steps.Note(preview.Unknown, "A certificate must be issued first. Mounting a new Secret restarts the servers.")
		for _, waiting := range rc.certs.Waiting {
			steps.Note(preview.Wait, waiting.Message)
		}
		return steps
	}
	if outcome.RunSteps(ctx, rc.render, rc.expandVolumes, rc.renderExpanded).Stops() {
		return rc.previewStop()
	}
	plan := rc.plan()
	steps.Add(preview.Create, "", slices.Concat(plan.Create, plan.Terminating)...)
	steps.Note(preview.Wait, plan.Held)
	if len(plan.Discard) > 0 {
		return preview.Only(preview.Replace, "The servers have never been ready and are created again.")
	}
	return slices.Concat(steps, rc.previewVolumes(), rc.previewRollout(ctx), rc.previewRemoval(ctx, servers))
}

// renderExpanded renders the servers for their expanded volumes, because the file store limit follows the capacity.
func (rc *reconciliation) renderExpanded(ctx context.Context) outcome.Outcome {
	if len(rc.report.Expansion.InProgress) == 0 || len(rc.report.Expansion.Refused)+len(rc.outdated) > 0 {
		return outcome.Continue()
	}
	servers, _ := rc.report.Servers.Get()
	for _, server := range servers {
		if server.PVC != nil {
			server.PVC.Status.Capacity = rc.cluster.Spec.JetStream.VolumeClaimTemplate.Spec.Resources.Requests
		}
	}
	return rc.render(ctx)
}

// previewStop explains why a step ended the preview.
func (rc *reconciliation) previewStop() preview.Steps {
	blocker := rc.report.Blocker
	if blocker == nil {
		return preview.Only(preview.Unknown,
			cmp.Or(rc.report.Failure.Text, rc.report.Servers.Why(), "A request to the API server failed. Try again."))
	}
	// The missing object may be applied together with the cluster.
	if strings.HasSuffix(blocker.Reason, "NotFound") || strings.HasSuffix(blocker.Reason, "NotReady") {
		return preview.Only(preview.Unknown, blocker.Message)
	}
	return preview.Only(preview.Blocked, blocker.Message)
}

func (rc *reconciliation) previewVolumes() (steps preview.Steps) {
	steps.Add(preview.Replace, "the volume cannot change in place, so streams move to a new one", rc.outdated...)
	if len(rc.outdated) == 0 {
		steps.Note(preview.Blocked, msgfmt.Reasons(rc.report.Expansion.Refused))
	}
	if count := len(rc.report.Expansion.InProgress); count > 0 {
		steps.Note(preview.Expand, fmt.Sprintf("%d of the PVCs grow in place", count))
	}
	return steps
}

func (rc *reconciliation) previewRollout(context.Context) (steps preview.Steps) {
	compared, now := rc.compareServers(rc.report.Servers, rc.report.Settled), rc.Clock.Now()
	in := rc.rolloutInput(rc.report.Servers, rc.report.Settled, compared)
	changes := reload.Decide(compared, now)
	steps.Add(preview.Reload, "no restart is needed", changes.Pending()...)
	servers, _ := in.Servers.Get()
	var lost loss.Loss
	for _, name := range in.Planned {
		if reason, restarts := in.Restarts[name]; restarts {
			steps.Add(preview.Restart, reason, name)
			lost = append(lost, rollout.Loss(rc.cluster, servers.Get(name), in.Settled, name == in.Force)...)
		}
	}
	steps.Discard("the servers restart", lost)
	if !steps.Has(preview.Restart) {
		return steps
	}
	if in.Paused {
		steps.Note(preview.Wait, "spec.rollout.paused is true")
	}
	for _, gate := range rollout.Decide(in, metav1.NewTime(now)).Gates {
		steps.Note(preview.Wait, msgfmt.Because(gate.Name, gate.Why))
	}
	return steps
}

func (rc *reconciliation) previewRemoval(ctx context.Context, servers observe.Servers) (steps preview.Steps) {
	surplus := rc.surplus(servers)
	for _, server := range servers.Existing() {
		if server.Ordinal >= render.Size(rc.cluster) && !slices.Contains(surplus, server.Name) {
			steps.Add(preview.Remove, "no streams need to move", server.Name)
		}
	}
	requests := rc.readRequests()
	if name := rc.cluster.Annotations[v1beta1.AnnotationReplaceServer]; name != "" {
		steps.Add(preview.Replace, "requested by annotation", name)
		steps.Note(preview.Blocked, requests.Blocked)
	}
	if len(surplus)+len(rc.outdated)+len(requests.Journal) == 0 {
		return steps
	}
	rc.cluster = rc.cluster.DeepCopy()
	rc.cluster.Status.Removals = requests.Journal
	for _, entry := range requests.Journal {
		if entry.AcceptDataLoss != nil && entry.RejoinAfter == nil {
			steps.Discard(removal.CauseAcknowledged, removal.Loss(rc.cluster, entry.Name))
		}
	}
	in, err := rc.removalInput(ctx, servers, rc.report.Settled)
	if err != nil {
		return preview.Only(preview.Unknown, err.Error())
	}
	plan := removal.Decide(in, metav1.NewTime(rc.Clock.Now()))
	if plan.Blocked {
		return preview.Only(preview.Blocked, plan.Waiting)
	}
	steps.Add(preview.Drain, "streams move to the other servers, then the PVC is deleted", surplus...)
	steps.Note(preview.Wait, plan.Waiting)
	return steps
}
