package controller

import (
	"context"
	"errors"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	kitstatus "github.com/holdfast-dev/holdfast/internal/kit/status"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/certificates"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/deletion"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/encryption"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/links"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/removal"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/status"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/storage"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/trust"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload"
	"github.com/holdfast-dev/holdfast/internal/nats/settled"
)

// reconciliation holds the state of one Reconcile call.
type reconciliation struct {
	*Reconciler
	cluster *v1beta1.NatsCluster
	certs   certificates.Result
	foreign error // certificate Secrets that the cluster does not control
	trust   *render.Trust
	// secretConfig is the value that spec.extraConfig.secretKeyRef selects.
	secretConfig []byte
	keys         render.Keys
	// released is true if the NatsCluster is being deleted and this controller no longer blocks that.
	released bool
	system   System // nil until connected to the system account
	// compared is set by reload and also used by advanceRollout.
	compared reload.Input
	report   status.Report
	timeouts timeouts
	// outdated lists the servers that need a new volume. expandVolumes sets it.
	outdated []string
	// budgetManaged is true if syncBudget maintains the PodDisruptionBudget, and budgetStale if it must try again.
	budgetManaged, budgetStale bool
}

func newReconciliation(r *Reconciler, cluster *v1beta1.NatsCluster) *reconciliation {
	return &reconciliation{
		Reconciler: r, cluster: cluster,
		report: status.Report{
			Cluster: cluster,
			Failure: kitstatus.Failure{
				Before: kitstatus.CurrentMessage(cluster.Status.Conditions, cluster.Generation,
					v1beta1.ConditionReady, v1beta1.ReasonReconcileFailed),
			},
		},
	}
}

// readServers reads the cached objects and observes the servers. readDeleting handles a cluster being deleted.
func (rc *reconciliation) readServers(ctx context.Context) outcome.Outcome {
	if rc.cluster.DeletionTimestamp.IsZero() {
		rc.report.Servers, rc.report.Settled = rc.readAndObserve(ctx, rc.Client)
		if servers, known := rc.report.Servers.Get(); known && rc.cluster.Spec.JetStream != nil {
			rc.report.Servers = observe.FindPVCs(ctx, rc.Live, rc.cluster, servers, render.ServerNames(rc.cluster))
		}
	}
	return outcome.Continue()
}

// readDeleting observes a cluster that is being deleted. It bypasses the cache and also reads objects by name, so that
// a stale cache or a missing label cannot release the finalizer.
func (rc *reconciliation) readDeleting(ctx context.Context) outcome.Outcome {
	if rc.cluster.DeletionTimestamp.IsZero() {
		return outcome.Continue()
	}
	names := render.ServerNames(rc.cluster)
	for _, server := range rc.cluster.Status.Servers {
		if !slices.Contains(names, server.Name) {
			names = append(names, server.Name)
		}
	}
	rc.report.Servers = observe.ReadNamed(ctx, rc.Live, rc.cluster, names)
	servers, _ := rc.report.Servers.Get()
	servers.FindCauses(ctx, rc.Live)
	rc.report.Settled = rc.observe(ctx, servers)
	return outcome.Continue()
}

// syncFinalizer blocks deletion while streams remain. A blocked cluster is still reconciled, because moving streams can
// take weeks and certificates may expire meanwhile.
func (rc *reconciliation) syncFinalizer(ctx context.Context) outcome.Outcome {
	in := deletion.Input{
		Cluster: rc.cluster.Name, Namespace: rc.cluster.Namespace, JetStream: rc.cluster.Spec.JetStream != nil,
		Servers: rc.report.Servers, EverUp: rc.everUp(), NeverReady: ptr.Deref(rc.cluster.Status.NeverReady, false),
		HasFinalizer: controllerutil.ContainsFinalizer(rc.cluster, v1beta1.FinalizerJetStreamData),
		Deleting:     !rc.cluster.DeletionTimestamp.IsZero(),
	}
	_, in.Forced = rc.cluster.Annotations[v1beta1.AnnotationForceDelete]
	if in.Deleting && in.HasFinalizer && !in.Forced {
		servers, _ := rc.report.Servers.Get()
		in.Streams, in.Settled = rc.streams(ctx, servers)
	}
	plan := deletion.Decide(in)
	rc.report.Deletion = plan
	if plan.Action != "" {
		if err := deletion.Act(ctx, rc.Client, rc.cluster, plan.Action); client.IgnoreNotFound(err) != nil {
			return outcome.Failed(err)
		}
		rc.recordFinalizer(plan.Action, in.Forced)
	}
	rc.released = in.Deleting && plan.Reason == ""
	return rc.deletionOutcome(plan)
}

func (rc *reconciliation) recordFinalizer(action deletion.Action, forced bool) {
	reason, note := "FinalizerRemoved", "Removed the finalizer: no server is serving streams"
	switch {
	case action == deletion.AddFinalizer:
		reason, note = "FinalizerAdded", "Added the finalizer that blocks deletion while streams exist"
	case forced:
		reason = "DeletionForced"
		note = "Removed the finalizer without checking for streams, as requested by " + v1beta1.AnnotationForceDelete
		servers, _ := rc.report.Servers.Get()
		rc.Events.Discard(rc.cluster, nil, "the deletion is forced", deletion.Loss(rc.cluster, servers, rc.report.Settled))
	}
	rc.Events.Action(rc.cluster, nil, reason, string(action), note)
}

// deletionOutcome stops the reconcile once the cluster is released or the garbage collector handles its dependents.
// Continuing would recreate deleted objects and report orphaned ones as foreign.
func (rc *reconciliation) deletionOutcome(plan deletion.Plan) outcome.Outcome {
	switch {
	case rc.released:
		return outcome.Wait("deletion")
	case !rc.cluster.DeletionTimestamp.IsZero() && rc.dependentsReleased():
		return outcome.Retry(unsettledInterval, plan.Message)
	}
	return outcome.Continue()
}

// dependentsReleased reports whether the garbage collector is deleting or orphaning the cluster's objects.
func (rc *reconciliation) dependentsReleased() bool {
	servers, _ := rc.report.Servers.Get()
	return slices.Contains(rc.cluster.Finalizers, metav1.FinalizerDeleteDependents) ||
		slices.Contains(rc.cluster.Finalizers, metav1.FinalizerOrphanDependents) ||
		slices.ContainsFunc(servers, func(server observe.Server) bool {
			return server.Pod != nil && server.StatefulSet == nil
		})
}

// everUp returns the servers that have a version recorded in status.
func (rc *reconciliation) everUp() map[string]bool {
	found := map[string]bool{}
	for _, server := range rc.cluster.Status.Servers {
		found[server.Name] = server.Version != ""
	}
	return found
}

// served returns the servers whose last reported revision matches their Pod or ConfigMap.
func (rc *reconciliation) served(servers fact.Fact[observe.Servers]) map[string]bool {
	found := map[string]bool{}
	known, _ := servers.Get()
	for _, last := range rc.cluster.Status.Servers {
		server := known.Get(last.Name)
		madeFor := server.Pod != nil && server.Pod.Annotations[v1beta1.AnnotationConfigRevision] == last.ConfigRevision
		given := server.ConfigMap != nil &&
			server.ConfigMap.Annotations[v1beta1.AnnotationConfigRevision] == last.ConfigRevision
		found[last.Name] = last.ConfigRevision != "" && (madeFor || given)
	}
	return found
}

func (rc *reconciliation) readAndObserve(
	ctx context.Context, reader client.Reader,
) (fact.Fact[observe.Servers], settled.Verdict) {
	servers := rc.read(ctx, reader)
	known, _ := servers.Get()
	return servers, rc.observe(ctx, known)
}

func (rc *reconciliation) read(ctx context.Context, reader client.Reader) fact.Fact[observe.Servers] {
	servers := observe.Read(ctx, reader, rc.cluster)
	known, _ := servers.Get()
	known.FindCauses(ctx, rc.Live)
	return servers
}

// readTrust resolves spec.auth.trustRef and blocks the reconcile if it cannot be used.
func (rc *reconciliation) readTrust(ctx context.Context) outcome.Outcome {
	if rc.cluster.Spec.Auth == nil {
		return outcome.Continue()
	}
	servers := rc.withoutEditedConfigs()
	if rc.report.NeverReady() { // servers with another system account are recreated, and their PVCs are checked then
		servers = fact.Known(observe.Servers{})
	}
	plan := trust.Decide(trust.Read(ctx, rc.Client, rc.cluster, servers), rc.Clock.Now())
	if plan.Trust == nil {
		return rc.block(workload.Blocker{Reason: plan.Reason, Message: plan.Message})
	}
	rc.trust = plan.Trust
	return outcome.Continue()
}

// withoutEditedConfigs returns the servers with manually edited ConfigMaps omitted.
func (rc *reconciliation) withoutEditedConfigs() fact.Fact[observe.Servers] {
	servers, known := rc.report.Servers.Get()
	if !known {
		return rc.report.Servers
	}
	edited, found := rc.edited(rc.report.Servers), slices.Clone(servers)
	for i := range found {
		if edited[found[i].Name] {
			found[i].ConfigMap = nil
		}
	}
	return fact.Known(found)
}

// validate rejects an unsupported change before any object, including a certificate Secret, is written.
func (rc *reconciliation) validate(ctx context.Context) outcome.Outcome {
	if out := rc.render(ctx); out.Stops() {
		return out
	}
	if blocker := rc.plan().Blocker; blocker != nil {
		return rc.block(*blocker)
	}
	rc.report.Rendered = nil // the revision is incomplete without certificates, so do not report it
	return outcome.Continue()
}

func (rc *reconciliation) plan() workload.Plan { return rc.planOn(rc.report.Servers) }

func (rc *reconciliation) planOn(servers fact.Fact[observe.Servers]) workload.Plan {
	in := workload.Input{
		Rendered: *rc.report.Rendered, JetStream: rc.cluster.Spec.JetStream != nil,
		CertificateMissing: len(rc.certs.Waiting) > 0, Servers: servers, Unfinished: rc.unfinished(),
		Edited: rc.edited(servers), NeverReady: rc.report.NeverReady(), Deleting: rc.deleting(),
		CannotRemove: removal.Unsupported(rc.cluster, ""), CannotReplace: rc.cannotReplace(),
		LastVersion: map[string]string{}, VersionConfirmed: map[string]bool{}, Routes: render.RoutesSecret(rc.cluster),
		Created: rc.cluster.CreationTimestamp.Time, MetaPeers: rc.report.Settled.MetaPeers,
		Supercluster: links.Supercluster(rc.cluster, rc.report.Resolved, rc.report.Links),
	}
	for _, server := range rc.cluster.Status.Servers {
		in.LastVersion[server.Name] = server.Version
	}
	known, _ := servers.Get()
	for name, process := range rc.report.Settled.Servers {
		server := known.Get(name)
		in.LastVersion[name] = process.Version
		in.VersionConfirmed[name] = server.NotReady() == "" && server.ImageTag() == process.Version
	}
	if rollout := rc.cluster.Status.Rollout; rollout != nil {
		in.RolloutMinors = rollout.Minors
	}
	if blocker := storage.CheckLimits(rc.cluster.Spec, in.Rendered.Limits, known, rc.report.Settled); blocker != nil {
		return workload.Plan{Blocker: blocker}
	}
	if blocker := encryption.Check(in.Rendered, known, rc.report.Settled, in.NeverReady); blocker != nil {
		return workload.Plan{Blocker: blocker}
	}
	return workload.Decide(in)
}

// edited returns the servers whose ConfigMap was edited manually and may not match the running process.
func (rc *reconciliation) edited(servers fact.Fact[observe.Servers]) map[string]bool {
	found := map[string]bool{}
	known, _ := servers.Get()
	for _, server := range known {
		if server.ConfigMap != nil {
			found[server.Name] = !rc.applier().Owns(server.ConfigMap, "data", render.ConfigKey)
		}
	}
	return found
}

func (rc *reconciliation) ensureCertificates(ctx context.Context) outcome.Outcome {
	certs, err := certificates.Ensure(ctx, rc.applier(), rc.Events, rc.cluster, rc.Clock.Now())
	switch {
	case len(apply.Foreign(err)) > 0: // ensureWorkloads reports all foreign objects together
		rc.foreign = err
		certs.Waiting = append(certs.Waiting, certificates.Wait{
			Reason: v1beta1.ReasonRouteCertificateNotReady, Message: err.Error(),
		})
	case err != nil:
		return rc.failed(err)
	}
	rc.certs, rc.report.Waiting = certs, certs.Waiting
	return outcome.Continue()
}

func (rc *reconciliation) render(context.Context) outcome.Outcome {
	servers, _ := rc.report.Servers.Get()
	var leaving []int
	for _, name := range rc.surplus(servers) {
		leaving = append(leaving, servers.Get(name).Ordinal)
	}
	out, err := render.Render(render.Input{
		Cluster: rc.cluster, ControllerNamespace: rc.Namespace, Exporter: rc.Exporter,
		ClientTLS: rc.certs.Client, RoutesTLS: rc.certs.Routes, Trust: rc.trust,
		Expanding: storage.SmallestUndersized(rc.cluster, servers), Leaving: leaving, Cordoned: rc.cordoned(),
		ListenerTLS: rc.certs.Listeners, SecretConfig: rc.secretConfig, Keys: rc.keys,
		LeafRemotes: rc.report.Resolved.Remotes, Preloads: rc.report.Resolved.Preloads,
	})
	var unsupported *render.UnsupportedError
	switch {
	case errors.As(err, &unsupported):
		return rc.block(workload.Blocker{Reason: v1beta1.ReasonUnsupportedSpec, Message: unsupported.Error()})
	case err != nil:
		return rc.failed(err)
	}
	if rc.budgetManaged {
		out.Shared = slices.DeleteFunc(out.Shared, isBudget)
	}
	workload.PreservePVCTemplates(out, servers)
	rc.report.Rendered = &out
	return outcome.Continue()
}

func (rc *reconciliation) ensureWorkloads(ctx context.Context) outcome.Outcome {
	plan := rc.plan()
	rc.report.Workload = plan
	switch {
	case plan.Blocker != nil:
		return rc.block(*plan.Blocker)
	case plan.Unknown != "":
		return outcome.Retry(busyInterval, plan.Unknown)
	}
	servers, _ := rc.report.Servers.Get() // known, or plan.Unknown would be set
	err := rc.ensureOptional(ctx, servers)
	if err != nil {
		plan.Create = nil // a server could mount a foreign Secret
	}
	err = errors.Join(rc.foreign, err,
		workload.Act(ctx, rc.applier(), rc.Events, rc.cluster, *rc.report.Rendered, servers, plan))
	if err != nil {
		return rc.failed(err)
	}
	if len(plan.Discard) > 0 || plan.Held != "" {
		return outcome.Retry(busyInterval, "creating servers")
	}
	if len(rc.certs.Waiting) > 0 { // do not restart servers while a certificate is missing
		return outcome.Retry(unsettledInterval, rc.certs.Waiting[0].Message)
	}
	return outcome.Continue()
}

// expandVolumes grows the PVCs and finds the servers that need a new volume instead. Expansion needs no gate, because
// it does not interrupt a server.
func (rc *reconciliation) expandVolumes(ctx context.Context) outcome.Outcome {
	servers, _ := rc.report.Servers.Get()
	rc.outdated = workload.KeepVolumes(*rc.report.Rendered, servers)
	kept := slices.DeleteFunc(servers.Existing(), func(s observe.Server) bool {
		return slices.Contains(rc.outdated, s.Name)
	})
	var err error
	if rc.report.Expansion, err = storage.Expand(ctx, rc.Client, rc.Events, rc.cluster, kept); err != nil {
		return rc.failed(err)
	}
	if len(rc.outdated) == 0 && rc.cannotReplace() == "" {
		rc.outdated = rc.report.Expansion.Unsupported
	}
	return outcome.Continue()
}

// cannotReplace returns why the cluster's servers cannot be replaced, or "".
func (rc *reconciliation) cannotReplace() string {
	return removal.Unsupported(rc.cluster, render.ServerName(rc.cluster.Name, 0))
}

// unfinished returns the servers whose creation an earlier reconcile did not complete. This is common, because the
// StatefulSet controller writes to a new StatefulSet immediately. Servers at another revision are left to the rollout,
// since completing them would restart them.
func (rc *reconciliation) unfinished() map[string]bool {
	servers, _ := rc.report.Servers.Get()
	found := map[string]bool{}
	for _, server := range servers.Existing() {
		interrupted := rc.applier().Unfinished(server.StatefulSet) || server.ConfigMap != nil &&
			rc.applier().Unfinished(server.ConfigMap)
		found[server.Name] = interrupted && server.TemplateRevision() == rc.report.Rendered.Revision
	}
	return found
}
