package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/disruption"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/deletion"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/removal"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload/storage"
)

// refusesCertificates describes a reload for a removed client CA, or for a listener's first one.
const refusesCertificates = "new connections need a certificate from the CAs in tls.clientAuth"

// Preview describes the results of a dry run. failed is true if it ended with an error.
func Preview(r Report, failed bool) (steps preview.Steps) {
	snap := r.snapshot()
	_, known := r.Servers.Get()
	steps.Add(preview.Update, "starts again after it was scaled to zero", r.Started...)
	switch {
	case r.Cluster.Spec.Maintenance.IsSuspended() && (r.Blocker.Blocks() || failed): // otherwise it is being deleted
		return previewSuspension(r)
	case r.Blocker.Blocks():
		return slices.Concat(steps, previewBlocker(r.Blocker), previewCredentials(r))
	case failed || !known:
		return preview.Only(preview.Unknown,
			cmp.Or(wait.Describe(r.Failure), r.Servers.Why(), "A request to the API server failed. Try again."))
	case r.Rendered == nil: // the deletion has released the servers
		steps.Discard(deletion.CauseForced, r.Deletion.Loss)
	case len(snap.Known().Existing()) == 0:
		steps.Add(preview.Create, describeNewStorage(r.Cluster), plannedNames(r)...)
	case r.Login.Blocks():
		steps.Note(preview.Unknown, wait.Describe(r.Login))
	case len(r.Waiting) > 0:
		steps.Note(preview.Unknown, "A certificate must be issued first. Mounting a new Secret restarts the servers.")
		previewLoss(&steps, "the servers may restart", disruption.TotalLoss(snap, disruption.Gated))
		for _, waiting := range r.Waiting {
			steps.Note(preview.Wait, waiting.Cause)
		}
	case len(r.Workload.Discard) > 0:
		return preview.Only(preview.Replace, "The servers have never been ready and are created again.")
	default:
		steps.Add(preview.Create, "", slices.Concat(r.Workload.Create, r.Workload.Terminating)...)
		steps.Gates(r.Workload.Held)
		steps.Note(preview.Caution, describeKeptEmptyDirs(r))
		steps = slices.Concat(steps, previewVolumes(r.Expansion), previewRollout(r), previewRemoval(r), previewRepair(r))
		previewSilence(&steps, r)
	}
	return steps
}

func previewBlocker(w wait.Wait) preview.Steps {
	if preview.Refuses(w) {
		return preview.Only(preview.Blocked, wait.Describe(w))
	}
	// The later steps have not run. For example, another controller may be about to create a missing object.
	return preview.Only(preview.Unknown, wait.Describe(w))
}

// previewCredentials describes the changes that apply even to a blocked or suspended cluster.
func previewCredentials(r Report) (steps preview.Steps) {
	steps.Add(preview.Reload, "changed logins apply, removed users are disconnected, and removed permissions and "+
		"imports end, even so", r.Accounts.Pending...)
	steps = append(steps, previewRetention(r.Accounts.Retention)...)
	steps.Add(preview.Reload, refusesCertificates+", even so", r.CAReload.Pending()...)
	steps.Add(preview.Update, "removed peers and ports are closed, even so", r.Network.Objects...)
	steps = append(steps, previewCredentialRestarts(r)...)
	steps.Gates(lists.Filter(r.Credentials.Waits, preview.Refuses)...)
	return steps
}

// previewCredentialRestarts describes the restarts that do not wait for a blocked edit or rollout.
func previewCredentialRestarts(r Report) (steps preview.Steps) {
	steps.Add(preview.Restart, "a changed login, certificate or tls.clientAuth applies even if the edit is blocked, "+
		"and cannot be reloaded", r.Credentials.Pending...)
	steps.Discard("the servers restart to end access", r.Credentials.Loss)
	return steps
}

// previewRetention describes the accounts that stay for their streams while the rest of the edit applies.
func previewRetention(w wait.Wait) preview.Steps {
	if !w.Blocks() {
		return nil
	}
	return previewBlocker(w)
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
	steps.Add(preview.Reload, "no restart is needed"+newRefusals(r), r.Reload.Pending()...)
	steps.Note(preview.Caution, describeConnectedClients(r))
	steps.Add(preview.Reload, "the users or accounts change", r.Accounts.Pending...)
	steps.Add(preview.Reload, refusesCertificates, r.CAReload.Pending()...)
	steps = append(steps, previewCredentialRestarts(r)...)
	steps = append(steps, previewRetention(r.Accounts.Retention)...)
	steps.Note(preview.Unknown, wait.Describe(r.Accounts.Problem))
	steps.Note(preview.Wait, r.Accounts.LockedOut.Cause)
	if len(r.Restarts) == 0 {
		return steps
	}

	snap := r.snapshot()
	var lost loss.Loss
	var gated []string
	for _, name := range plannedNames(r) {
		reason, restarts := r.Restarts[name]
		if !restarts {
			continue
		}
		if closed := r.Unschedulable[name]; closed.Blocks() {
			steps = append(steps, previewUnschedulable(r, closed))
			continue
		}
		if reason == reload.TemplateChanged {
			reason = "the Pod template changes"
		}
		steps.Add(preview.Restart, reason+newRefusals(r), name)
		forced := rollout.Force(snap, name).Given()
		lost = append(lost, disruption.TotalLoss(snap, forced, name).Without(lost)...)
		if !forced {
			gated = append(gated, name)
		}
	}
	steps.Note(preview.Blocked, wait.Describe(disruption.CheckStart(snap, gated...)))
	previewLoss(&steps, "the servers restart", lost)
	steps.Note(preview.Caution, describeSmallExporter(r, r.plannedPod, false /* isWarning */))

	if r.Rollout.Paused {
		steps.Note(preview.Wait, "spec.rollout.paused is true")
	}
	previewRolloutGates(&steps, r)
	return steps
}

// previewRolloutGates adds the gates of the rollout. The user need not act on one that another operation may open.
func previewRolloutGates(steps *preview.Steps, r Report) {
	yields := removalLeads(r) || r.snapshot().Repairing()
	for _, w := range slices.Concat(r.Rollout.Gates, r.Rollout.Later) {
		switch {
		case rollout.IsUnschedulable(w), w.Gate == disruption.GateHarmless: // previewRollout has them for all servers
		case preview.Refuses(w) && !yields:
			steps.Gates(w)
		default:
			steps.Once(preview.Wait, msgfmt.Because(w.Gate.Name, wait.Describe(w)))
		}
	}
}

// previewLoss adds what a restart discards. The streams of a server that does not report them are only at risk.
func previewLoss(steps *preview.Steps, cause string, lost loss.Loss) {
	unread := lists.Filter(lost, disruption.IsUnread)
	steps.Discard(cause, lost.Without(unread))
	if len(unread) > 0 {
		*steps = append(*steps, preview.Step{
			Action:  preview.Unknown,
			Targets: unread.Names(),
			Reason:  "the streams were not reported, so it is unknown whether a restart would discard any",
			AtRisk:  unread,
		})
	}
}

// previewSilence adds the servers without whose answer the gates of the steps cannot be evaluated. A restart needs no
// answer from a stopped server, which it may repair. A removal needs the placement of all streams.
func previewSilence(steps *preview.Steps, r Report) {
	removes := steps.Has(preview.Drain, preview.Replace)
	if steps.Has(preview.Unknown) || (!removes && !steps.Has(preview.Restart, preview.Remove)) {
		return
	}

	for _, server := range r.snapshot().Known().Existing() {
		_, answers := r.Settled.Servers[server.Name]
		isRequested := r.Removal != nil && observe.FindRemoval(r.Removal.Journal, server.Name) != nil
		isNeeded := !server.Stopped() || (removes && !isRequested && !server.NeverStarted())
		if isNeeded && !answers {
			steps.Add(preview.Unknown, "no answer, so it is unknown whether the operator would allow the change", server.Name)
		}
	}

	if r.Removal != nil && r.Removal.Wait.Gate == removal.GateConnected {
		steps.Note(preview.Unknown, "The checks of a removal need a connection as the system user.")
	}
}

// describeConnectedClients returns what a reload leaves unchanged for the clients that are connected, or "".
func describeConnectedClients(r Report) string {
	for _, name := range r.Reload.Pending() {
		wanted, planned := r.Rendered.Server(name)
		if current := r.snapshot().Known().Get(name).ConfigMap; planned && current != nil {
			return render.DescribePayloadChange(current, wanted.ConfigMap)
		}
	}
	return ""
}

// previewUnschedulable describes a restart that does not happen. It needs no edit if the server is replaced or the
// Node recovers.
func previewUnschedulable(r Report, closed wait.Wait) preview.Step {
	server := closed.Members[0]
	isRequested := r.Removal != nil && observe.FindRemoval(r.Removal.Journal, server) != nil
	switch {
	case isRequested || slices.Contains(r.Expansion.Outdated, server):
		return preview.Step{Action: preview.Wait, Reason: "The replacement comes first, because " + closed.Cause}
	case closed.Gate.NeedsUser():
		return preview.Step{Action: preview.Blocked, Reason: wait.Describe(closed)}
	}
	return preview.Step{Action: preview.Wait, Reason: wait.Describe(closed)}
}

// newRefusals returns a clause about the clients that a change of tls.clientAuth locks out, or "".
func newRefusals(r Report) string {
	for _, wanted := range r.Rendered.Servers {
		if current := r.snapshot().Known().Get(wanted.Name).ConfigMap; current != nil {
			if clients := render.NewRefusals(current, wanted.ConfigMap); len(clients) > 0 {
				return "; these will be refused: " + strings.Join(clients, ", ")
			}
		}
	}
	return ""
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
	}
	if r.Removal.Blocked() {
		return preview.Only(preview.Blocked, wait.Describe(r.Removal.Wait))
	}

	switch name := consent.Value(r.Cluster, v1beta1.AnnotationReplaceServer); {
	case name == "" || name == v1beta1.CancelRequest:
	case r.Settled.Known && observe.FindRemoval(r.Cluster.Status.Removals, name) == nil: // a dry run journals in memory
		steps.Note(preview.Blocked, whyNotReplaced(r, name))
	default:
		steps.Add(preview.Replace, "requested by annotation", name)
	}
	for _, entry := range r.Removal.Journal {
		if entry.AcceptServerLoss != nil && entry.RejoinAfter == nil {
			steps.Discard(removal.CauseAcknowledged, removal.Loss(r.Cluster, entry.Name, entry.VolumeUID))
		}
	}
	steps.Add(preview.Drain, "streams move to the other servers, then the PVC is deleted", surplus...)
	steps.Note(preview.Wait, wait.Describe(r.Removal.Wait))
	return steps
}

// whyNotReplaced explains a replace-server annotation that the operator would remove without journalling it.
func whyNotReplaced(r Report, name string) string {
	problem := v1beta1.AnnotationAcceptServerLoss + " does not apply to the server as it is now"
	if r.snapshot().Known().Get(name) == (observe.Server{Name: name}) {
		problem = "the server does not exist"
	}
	return fmt.Sprintf("The request to replace %s would be ignored, because %s.", name, problem)
}
