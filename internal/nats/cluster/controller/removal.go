package controller

import (
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/removal"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/rollout"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload"
	"github.com/holdfast-dev/holdfast/internal/nats/settled"
	"github.com/holdfast-dev/holdfast/internal/nats/sysapi"
)

// Membership is the extension of System that removing a server needs.
type Membership interface {
	// Evacuate starts moving all Raft groups off the server.
	Evacuate(ctx context.Context, server string) error
	// StepDown transfers the meta leadership.
	StepDown(ctx context.Context) error
	// Remove removes the server from the meta group.
	Remove(ctx context.Context, server string) error
}

var _ Membership = (*sysapi.Client)(nil)

// consumeReplaceRequest journals the replace-server and accept-data-loss annotations and then removes them.
func (rc *reconciliation) consumeReplaceRequest(ctx context.Context) outcome.Outcome {
	requests := rc.readRequests()
	if requests.Blocked == "" && len(requests.Consumed) == 0 {
		return outcome.Continue()
	}
	rc.report.Removal = &removal.Plan{
		Journal: requests.Journal, Server: requests.Server, Spare: rc.cluster.Status.SpareServer,
		Blocked: requests.Blocked != "", Waiting: requests.Blocked,
	}
	if requests.Blocked != "" {
		return outcome.Continue()
	}
	if err := rc.writeStatus(ctx); err != nil {
		return outcome.Failed(err)
	}
	if err := apply.Edit(ctx, rc.Client, rc.cluster, func(cluster *v1beta1.NatsCluster) {
		for _, annotation := range requests.Consumed {
			delete(cluster.Annotations, annotation)
		}
	}); err != nil {
		return outcome.Failed(err)
	}
	for reason, note := range requests.Ignored {
		rc.Events.Warning(rc.cluster, nil, reason, "Replace", note)
	}
	return outcome.Continue()
}

func (rc *reconciliation) readRequests() removal.Requests {
	servers, _ := rc.report.Servers.Get()
	return removal.ReadRequests(removal.Input{
		Cluster: rc.cluster, Servers: servers, Surplus: rc.surplus(servers), Outdated: rc.outdated,
		Settled: rc.report.Settled,
	}, metav1.NewTime(rc.Clock.Now()))
}

// advanceRemoval performs at most one action of a scale-down or replacement. A new phase is journalled with the status
// at the end of the reconcile.
func (rc *reconciliation) advanceRemoval(ctx context.Context) outcome.Outcome {
	servers, _ := rc.report.Servers.Get()
	if len(rc.cluster.Status.Removals)+len(rc.surplus(servers))+len(rc.outdated) == 0 &&
		rc.cluster.Status.SpareServer == "" {
		return outcome.Continue()
	}
	now := metav1.NewTime(rc.Clock.Now())
	in, err := rc.removalInput(ctx, servers, rc.report.Settled)
	if err != nil {
		return outcome.Failed(err)
	}
	in.RestartDue = rollout.Decide(rc.rolloutInput(rc.report.Servers, rc.report.Settled, rc.compared), now).Step != nil
	plan := removal.Decide(in, now)
	rc.report.Removal = &plan
	if plan.ForeignPVC {
		rc.report.Failure.Text = plan.Waiting
	}
	if plan.Cordon {
		if err := rc.cordon(ctx, servers.Get(plan.Server)); err != nil {
			return rc.failed(err)
		}
	}
	if plan.Action == "" {
		return outcome.Continue()
	}
	return rc.confirmRemoval(ctx, &plan, now)
}

// confirmRemoval performs the plan's action if uncached reads lead to the same decision.
func (rc *reconciliation) confirmRemoval(ctx context.Context, plan *removal.Plan, now metav1.Time) outcome.Outcome {
	fresh := rc.reread(ctx)
	servers, known := fresh.Servers.Get()
	if !known {
		return outcome.Continue()
	}
	in, err := rc.removalInput(ctx, servers, fresh.Settled)
	if err != nil {
		return outcome.Failed(err)
	}
	// The observation takes time, during which another leader may have moved on.
	if removal.Decide(in, now).Action != plan.Action || rc.changedSinceRead(ctx) != "" {
		return outcome.Continue()
	}
	return rc.performRemoval(ctx, plan, in.Servers.Get(plan.Server))
}

// cordon tags the server's current configuration and then reloads it. The reload step does not cover a surplus server,
// or one that waits for a restart.
func (rc *reconciliation) cordon(ctx context.Context, server observe.Server) error {
	if need := rc.report.Reload.Of(server.Name).Need; need == reload.Reload || need == reload.Rewrite {
		return nil // the reload step has just written the tag
	}
	config, err := render.Cordon(server.ConfigMap)
	if err != nil {
		return err
	}
	if config.Data[render.ConfigKey] != server.ConfigMap.Data[render.ConfigKey] {
		if err := rc.applier().ApplyAt(ctx, rc.cluster, config, apply.At(server.ConfigMap)); err != nil {
			return err
		}
		rc.Events.Action(rc.cluster, config, "ServerCordoned", "Apply", "Excluded "+server.Name+" from stream placement")
		return nil
	}
	err = rc.system.Reload(ctx, rc.report.Settled.Servers[server.Name].ID) // repeated until the server reports the tag
	log.FromContext(ctx).V(1).Info("Sent reload request", "server", server.Name, "error", err)
	return nil
}

// cordoned returns the server that must get no new streams, or "".
func (rc *reconciliation) cordoned() string {
	if active := removal.Active(rc.cluster.Status.Removals); active != nil && active.Phase != v1beta1.RemovalRejoining {
		return active.Name
	}
	return ""
}

// surplus returns the servers beyond spec.replicas that must be evacuated.
func (rc *reconciliation) surplus(servers observe.Servers) []string {
	if rc.cluster.Spec.JetStream == nil {
		return nil
	}
	var names []string
	everUp := rc.everUp()
	for _, server := range servers.Existing() {
		_, answers := rc.report.Settled.Servers[server.Name]
		if server.Ordinal >= render.Size(rc.cluster) &&
			(answers || everUp[server.Name] || !workload.NeverStarted(server)) {
			names = append(names, server.Name)
		}
	}
	return names
}

// deleting returns the server whose objects are being deleted and must not be written, or "".
func (rc *reconciliation) deleting() string {
	if active := removal.Active(rc.cluster.Status.Removals); active != nil && active.Phase == v1beta1.RemovalDeleting {
		return active.Name
	}
	return ""
}

func (rc *reconciliation) removalInput(
	ctx context.Context, servers observe.Servers, verdict settled.Verdict,
) (removal.Input, error) {
	in := removal.Input{
		Cluster: rc.cluster, Servers: slices.Clone(servers), Surplus: rc.surplus(servers), Outdated: rc.outdated,
		Settled: verdict,
	}
	if i := slices.IndexFunc(servers, func(s observe.Server) bool { return s.Name == rc.deleting() }); i >= 0 {
		// Read the PVC by name, because a new StatefulSet would reuse one that has no labels.
		key := client.ObjectKey{Namespace: rc.cluster.Namespace, Name: "data-" + servers[i].Name + "-0"}
		read := fact.Object[corev1.PersistentVolumeClaim](ctx, rc.Live, key)
		pvc, known := read.Get()
		if !known {
			return in, errors.New(read.Why())
		}
		in.Servers[i].PVC = pvc
	}
	ctx, cancel := withTimeout(ctx, rc.timeouts.observation)
	defer cancel()
	if api, targets, err := rc.api(ctx, servers); err == nil { // otherwise the verdict has the cause
		in.Placement = settled.Observe(ctx, api, targets, true).Placement()
	}
	return in, nil
}

// performRemoval sends the plan's request. A NATS error is only reported, because the next observation shows whether
// the request must be repeated.
func (rc *reconciliation) performRemoval(
	ctx context.Context, plan *removal.Plan, server observe.Server,
) outcome.Outcome {
	membership, ok := rc.system.(Membership)
	if !ok {
		return outcome.Failed(errors.New("the system account connection cannot change the meta group"))
	}
	var err error
	switch plan.Action {
	case removal.Evacuate:
		err = membership.Evacuate(ctx, server.Name)
	case removal.StepDown:
		err = membership.StepDown(ctx)
	case removal.RemovePeer:
		err = membership.Remove(ctx, server.Name)
	case removal.DeleteStatefulSet:
		return rc.deleteRemoved(ctx, "StatefulSet", server.StatefulSet)
	case removal.DeletePVC:
		return rc.deleteRemoved(ctx, "PVC", server.PVC)
	case removal.DeleteConfigMap:
		return rc.deleteRemoved(ctx, "ConfigMap", server.ConfigMap)
	}
	log.FromContext(ctx).V(1).Info("Sent membership request", "server", server.Name, "action", plan.Action, "error", err)
	if err != nil {
		plan.Waiting = "retrying: " + err.Error()
	}
	return outcome.Continue()
}

func (rc *reconciliation) deleteRemoved(ctx context.Context, kind string, object client.Object) outcome.Outcome {
	if err := rc.applier().Delete(ctx, object, apply.At(object)); err != nil {
		return rc.failed(err)
	}
	rc.Events.Action(rc.cluster, object, "ObjectDeleted", "Delete", "Deleted "+kind+" "+object.GetName())
	return outcome.Continue()
}

// recordRemovals emits an event for each phase that was entered or completed since before.
func (rc *reconciliation) recordRemovals(before []v1beta1.RemovalStatus) {
	after := rc.cluster.Status.Removals
	for _, entry := range after {
		if old := removal.Find(before, entry.Name); old != nil && old.Phase == entry.Phase {
			continue
		}
		rc.Events.Action(rc.cluster, nil, "RemovalStep", string(entry.Phase),
			fmt.Sprintf("Server %s entered removal phase %s", entry.Name, entry.Phase))
		if entry.Phase == v1beta1.RemovalDeleting && entry.AcceptDataLoss != nil {
			rc.Events.Discard(rc.cluster, nil, removal.CauseAcknowledged, removal.Loss(rc.cluster, entry.Name))
		}
	}
	for _, entry := range before {
		if removal.Find(after, entry.Name) == nil {
			rc.Events.Action(rc.cluster, nil, "RemovalCompleted", "Remove", "Finished removing or replacing server "+entry.Name)
		}
	}
}
