package controller

import (
	"context"
	"errors"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	kitstatus "github.com/holdfast-dev/holdfast/internal/kit/status"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/certificates"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/deletion"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/status"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/trust"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload"
	"github.com/holdfast-dev/holdfast/internal/nats/settled"
)

// reconciliation holds the state of one Reconcile call.
type pass struct {
	*Reconciler
	cluster *v1beta1.NatsCluster
	certs   certificates.Named
	foreign error // certificate Secrets that the cluster does not control
	trust   *render.Trust
	// released is true if the NatsCluster is being deleted and this controller no longer blocks that.
	released bool
	system   System // nil until connected to the system account
	// compared is set by reload and also used by advanceRollout.
	compared reload.World
	report   status.Report
}

func newPass(r *Reconciler, cluster *v1beta1.NatsCluster) *pass {
	return &pass{
		Reconciler: r, cluster: cluster,
		report: status.Report{
			Cluster: cluster,
			Failure: kitstatus.Failure{Before: kitstatus.Standing(cluster.Status.Conditions, cluster.Generation, v1beta1.ConditionReady, v1beta1.ReasonReconcileFailed)},
		},
	}
}

// readServers reads the cached objects and observes the servers. readDeleting handles a cluster being deleted.
func (p *pass) readServers(ctx context.Context) outcome.Outcome {
	if p.cluster.DeletionTimestamp.IsZero() {
		p.report.Servers, p.report.Settled = p.look(ctx, p.Client)
		if servers, known := p.report.Servers.Get(); known && p.cluster.Spec.JetStream != nil {
			p.report.Servers = observe.FindClaims(ctx, p.Live, p.cluster, servers, render.ServerNames(p.cluster))
		}
	}
	return outcome.Continue()
}

// readDeleting observes a cluster that is being deleted. It bypasses the cache and also reads objects by name, so that
// a stale cache or a missing label cannot release the finalizer.
func (p *pass) readNamed(ctx context.Context) outcome.Outcome {
	if p.cluster.DeletionTimestamp.IsZero() {
		return outcome.Continue()
	}
	names := render.ServerNames(p.cluster)
	for _, server := range p.cluster.Status.Servers {
		if !slices.Contains(names, server.Name) {
			names = append(names, server.Name)
		}
	}
	p.report.Servers = observe.ReadNamed(ctx, p.Live, p.cluster, names)
	servers, _ := p.report.Servers.Get()
	servers.FindLacking(ctx, p.Live)
	p.report.Settled = p.observe(ctx, servers)
	return outcome.Continue()
}

// syncFinalizer blocks deletion while streams remain. A blocked cluster is still reconciled, because moving streams can
// take weeks and certificates may expire meanwhile.
func (p *pass) guard(ctx context.Context) outcome.Outcome {
	world := deletion.World{
		Cluster: p.cluster.Name, Namespace: p.cluster.Namespace, JetStream: p.cluster.Spec.JetStream != nil, Servers: p.report.Servers, EverUp: p.everUp(),
		Held: controllerutil.ContainsFinalizer(p.cluster, v1beta1.FinalizerJetStreamData), Deleting: !p.cluster.DeletionTimestamp.IsZero(),
	}
	_, world.Forced = p.cluster.Annotations[v1beta1.AnnotationForceDelete]
	if world.Deleting && world.Held && !world.Forced {
		servers, _ := p.report.Servers.Get()
		world.Streams = p.streams(ctx, servers)
	}
	plan := deletion.Decide(world)
	p.report.Deletion = plan
	if plan.Action != "" {
		if err := deletion.Act(ctx, p.Client, p.cluster, plan.Action); client.IgnoreNotFound(err) != nil {
			return outcome.Failed(err)
		}
	}
	p.released = world.Deleting && plan.Reason == ""
	if p.released && plan.Action != "" && world.Forced {
		p.Events.Action(p.cluster, nil, "DeletionForced", string(plan.Action), "Removed the finalizer without checking for streams, as requested by "+v1beta1.AnnotationForceDelete)
	}
	return p.goOn(plan)
}

// deletionOutcome stops the reconcile once the cluster is released or the garbage collector handles its dependents.
// Continuing would recreate deleted objects and report orphaned ones as foreign.
func (p *pass) goOn(plan deletion.Plan) outcome.Outcome {
	switch {
	case p.released:
		return outcome.Wait("deletion")
	case !p.cluster.DeletionTimestamp.IsZero() && p.letLoose():
		return outcome.Retry(whenUnsettled, plan.Message)
	}
	return outcome.Continue()
}

// dependentsReleased reports whether the garbage collector is deleting or orphaning the cluster's objects.
func (p *pass) letLoose() bool {
	servers, _ := p.report.Servers.Get()
	return slices.Contains(p.cluster.Finalizers, metav1.FinalizerDeleteDependents) || slices.Contains(p.cluster.Finalizers, metav1.FinalizerOrphanDependents) ||
		slices.ContainsFunc(servers, func(server observe.Server) bool { return server.Pod != nil && server.StatefulSet == nil })
}

// everUp returns the servers that have a version recorded in status.
func (p *pass) everUp() map[string]bool {
	found := map[string]bool{}
	for _, server := range p.cluster.Status.Servers {
		found[server.Name] = server.Version != ""
	}
	return found
}

// served returns the servers whose last reported revision matches their Pod or ConfigMap.
func (p *pass) served(servers fact.Fact[observe.Servers]) map[string]bool {
	found := map[string]bool{}
	known, _ := servers.Get()
	for _, last := range p.cluster.Status.Servers {
		server := known.Get(last.Name)
		madeFor := server.Pod != nil && server.Pod.Annotations[v1beta1.AnnotationConfigRevision] == last.ConfigRevision
		given := server.ConfigMap != nil && server.ConfigMap.Annotations[v1beta1.AnnotationConfigRevision] == last.ConfigRevision
		found[last.Name] = last.ConfigRevision != "" && (madeFor || given)
	}
	return found
}

func (p *pass) look(ctx context.Context, reader client.Reader) (fact.Fact[observe.Servers], settled.Verdict) {
	servers := p.read(ctx, reader)
	known, _ := servers.Get()
	return servers, p.observe(ctx, known)
}

func (p *pass) read(ctx context.Context, reader client.Reader) fact.Fact[observe.Servers] {
	servers := observe.Read(ctx, reader, p.cluster)
	known, _ := servers.Get()
	known.FindLacking(ctx, p.Live)
	return servers
}

// readTrust resolves spec.auth.trustRef and blocks the reconcile if it cannot be used.
func (p *pass) readTrust(ctx context.Context) outcome.Outcome {
	if p.cluster.Spec.Auth == nil {
		return outcome.Continue()
	}
	plan := trust.Decide(trust.Read(ctx, p.Client, p.cluster, p.witnesses()), p.Clock.Now())
	if plan.Trust == nil {
		return p.hold(workload.Hold{Reason: plan.Reason, Message: plan.Message})
	}
	p.trust = plan.Trust
	return outcome.Continue()
}

// withoutEditedConfigs returns the servers with manually edited ConfigMaps omitted.
func (p *pass) witnesses() fact.Fact[observe.Servers] {
	servers, known := p.report.Servers.Get()
	if !known {
		return p.report.Servers
	}
	edited, found := p.edited(p.report.Servers), slices.Clone(servers)
	for i := range found {
		if edited[found[i].Name] {
			found[i].ConfigMap = nil
		}
	}
	return fact.Known(found)
}

// validate rejects an unsupported change before any object, including a certificate Secret, is written.
func (p *pass) refuse(ctx context.Context) outcome.Outcome {
	if out := p.render(ctx); out.Stops() {
		return out
	}
	if hold := p.plan().Hold; hold != nil {
		return p.hold(*hold)
	}
	p.report.Rendered = nil // the revision is incomplete without certificates, so do not report it
	return outcome.Continue()
}

func (p *pass) plan() workload.Plan { return p.planOn(p.report.Servers) }

func (p *pass) planOn(servers fact.Fact[observe.Servers]) workload.Plan {
	world := workload.World{
		Rendered: *p.report.Rendered, JetStream: p.cluster.Spec.JetStream != nil,
		CertificateMissing: len(p.certs.Waiting) > 0, Servers: servers, Unfinished: p.unfinished(), Edited: p.edited(servers),
		Ran: map[string]string{}, Proved: map[string]bool{}, Routes: render.RoutesSecret(p.cluster),
	}
	for _, server := range p.cluster.Status.Servers {
		world.Ran[server.Name] = server.Version
	}
	known, _ := servers.Get()
	for name, process := range p.report.Settled.Servers {
		server := known.Get(name)
		world.Ran[name] = process.Version
		world.Proved[name] = server.NotReady() == "" && server.ImageTag() == process.Version
	}
	if rollout := p.cluster.Status.Rollout; rollout != nil {
		world.Given = rollout.Minors
	}
	return workload.Decide(world)
}

// edited returns the servers whose ConfigMap was edited manually and may not match the running process.
func (p *pass) edited(servers fact.Fact[observe.Servers]) map[string]bool {
	found := map[string]bool{}
	known, _ := servers.Get()
	for _, server := range known {
		if server.ConfigMap != nil {
			found[server.Name] = !p.applier().Owns(server.ConfigMap, "data", render.ConfigKey)
		}
	}
	return found
}

func (p *pass) keepCertificates(ctx context.Context) outcome.Outcome {
	named, err := certificates.Keep(ctx, p.applier(), p.cluster, p.Clock.Now())
	switch {
	case len(apply.Foreign(err)) > 0: // ensureWorkloads reports all foreign objects together
		p.foreign = err
		named.Waiting = append(named.Waiting, certificates.Wait{Reason: v1beta1.ReasonRouteCertificateNotReady, Message: err.Error()})
	case err != nil:
		return p.failed(err)
	}
	p.certs, p.report.Waiting = named, named.Waiting
	return outcome.Continue()
}

func (p *pass) render(context.Context) outcome.Outcome {
	out, err := render.Render(render.Input{
		Cluster: p.cluster, ControllerNamespace: p.Namespace, Exporter: p.Exporter,
		ClientTLS: p.certs.Client, RoutesTLS: p.certs.Routes, Trust: p.trust,
	})
	var unsupported *render.UnsupportedError
	switch {
	case errors.As(err, &unsupported):
		return p.hold(workload.Hold{Reason: v1beta1.ReasonUnsupportedSpec, Message: unsupported.Error()})
	case err != nil:
		return p.failed(err)
	}
	servers, _ := p.report.Servers.Get()
	workload.AsMade(out, servers)
	p.report.Rendered = &out
	return outcome.Continue()
}

func (p *pass) bringIntoBeing(ctx context.Context) outcome.Outcome {
	plan := p.plan()
	p.report.Workload = plan
	switch {
	case plan.Hold != nil:
		return p.hold(*plan.Hold)
	case plan.Unknown != "":
		return outcome.Retry(whenBusy, plan.Unknown)
	}
	servers, _ := p.report.Servers.Get() // known, or plan.Unknown would be set
	err := errors.Join(p.foreign, workload.Act(ctx, p.applier(), p.cluster, *p.report.Rendered, servers, plan))
	if err != nil {
		return p.failed(err)
	}
	if len(p.certs.Waiting) > 0 { // do not restart servers while a certificate is missing
		return outcome.Retry(whenUnsettled, p.certs.Waiting[0].Message)
	}
	return outcome.Continue()
}

// unfinished returns the servers whose creation an earlier reconcile did not complete. This is common, because the
// StatefulSet controller writes to a new StatefulSet immediately. Servers at another revision are left to the rollout,
// since completing them would restart them.
func (p *pass) unfinished() map[string]bool {
	servers, _ := p.report.Servers.Get()
	found := map[string]bool{}
	for _, server := range servers.Existing() {
		cut := p.applier().Unfinished(server.StatefulSet) || server.ConfigMap != nil && p.applier().Unfinished(server.ConfigMap)
		found[server.Name] = cut && server.TemplateRevision() == p.report.Rendered.Revision
	}
	return found
}
