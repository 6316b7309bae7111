package controller

import (
	"context"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/removal"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/rollout"
	"github.com/holdfast-dev/holdfast/internal/nats/settled"
)

// advanceRollout decides the next rollout step, journals it in status, and then performs it.
func (rc *reconciliation) advanceRollout(ctx context.Context) outcome.Outcome {
	in := rc.rolloutInput(rc.report.Servers, rc.report.Settled, rc.compared)
	plan := rollout.Decide(in, metav1.NewTime(rc.Clock.Now()))
	actor := rollout.Actor{Applier: rc.applier(), Reread: func(ctx context.Context) rollout.Input {
		// Decide again with the original journal. The updated one marks this step as in progress, which would exempt
		// its server from gates that must still apply.
		again := rc.reread(ctx)
		again.Journal = in.Journal
		return again
	}}
	if plan.Fence != "" {
		if err := actor.Fence(ctx, rc.cluster, plan.Fence); err != nil {
			return outcome.Failed(err) // the journal stays as it is
		}
		rc.Events.Action(rc.cluster, nil, "RolloutStepCancelled", "Fence",
			"Cancelled the pending step for server "+plan.Fence+" and invalidated its in-flight writes")
	}
	rc.report.Rollout = &plan
	if plan.Next != nil {
		rc.report.RestartReason = in.RestartReason(plan.Next.Server)
	}
	if plan.Step == nil {
		return rc.consumeForceStep(ctx) // force-step named no server that needs a restart
	}
	if err := rc.report.Failure.Journal(ctx, rc.writeStatus); err != nil {
		return outcome.Failed(err)
	}
	if out := rc.consumeForceStep(ctx); out.Stops() {
		return out
	}
	out, err := actor.Act(ctx, rc.cluster, *rc.report.Rendered, *plan.Step)
	switch {
	case err != nil:
		return rc.failed(err)
	case out.Stops():
		rc.report.Failure.KeepPrevious()
		if plan.Forced {
			rc.Events.Warning(rc.cluster, nil, "ForceStepFailed", "ForceStep", fmt.Sprintf(
				"Did not restart %s as requested by %s because the cluster state changed. Set the annotation again to retry.",
				plan.Step.Server, v1beta1.AnnotationForceStep))
		}
		return out
	}
	rc.recordStep(plan)
	return outcome.Retry(busyInterval, "step taken")
}

// reread rebuilds the rollout input from the API server and a new observation. It marks the servers unknown if the
// NatsCluster changed or the new state blocks reconciliation.
//
// The StatefulSets are read before the NatsCluster. If the NatsCluster is unchanged, no other leader has begun a step,
// and a step begun later invalidates the StatefulSet's resourceVersion.
func (rc *reconciliation) reread(ctx context.Context) rollout.Input {
	observed, verdict := rc.readAndObserve(ctx, rc.Live)
	servers := rc.confirmPods(ctx, observed)
	in := rc.rolloutInput(servers, verdict, rc.compareServers(servers, verdict))
	if why := rc.changedSinceRead(ctx); why != "" {
		in.Servers = fact.Unknown[observe.Servers](why)
	} else if blocker := rc.planOn(servers).Blocker; blocker != nil {
		in.Servers = fact.Unknown[observe.Servers](blocker.Message)
	}
	return in
}

// changedSinceRead returns why the reconcile's copy of the NatsCluster may be out of date, or "".
func (rc *reconciliation) changedSinceRead(ctx context.Context) string {
	var live v1beta1.NatsCluster
	if err := rc.Live.Get(ctx, client.ObjectKeyFromObject(rc.cluster), &live); err != nil {
		return err.Error()
	}
	if live.UID != rc.cluster.UID || live.ResourceVersion != rc.cluster.ResourceVersion {
		return "the NatsCluster changed during the reconcile"
	}
	return ""
}

// confirmPods reads the servers' objects again, because a Pod can be evicted during a slow observation. The result is
// unknown if an observed Pod was deleted or replaced.
func (rc *reconciliation) confirmPods(
	ctx context.Context, observed fact.Fact[observe.Servers],
) fact.Fact[observe.Servers] {
	before, _ := observed.Get()
	read := rc.read(ctx, rc.Live)
	now, known := read.Get()
	if !known {
		return read
	}
	for _, server := range before {
		if pod := now.Get(server.Name).Pod; server.Pod != nil && (pod == nil || pod.UID != server.Pod.UID) {
			return fact.Unknown[observe.Servers](server.Name + " lost its Pod during the observation")
		}
	}
	return read
}

func (rc *reconciliation) recordStep(plan rollout.Plan) {
	note := "Removing server " + plan.Step.Server
	if plan.Step.Kind == rollout.Restart {
		note = msgfmt.Because("Restarting server "+plan.Step.Server, rc.report.RestartReason)
	}
	if plan.Forced {
		note += " (forced by " + v1beta1.AnnotationForceStep + ")"
	}
	rc.Events.Action(rc.cluster, nil, "RolloutStep", string(plan.Step.Kind), note)
	servers, _ := rc.report.Servers.Get()
	rc.Events.Discard(rc.cluster, servers.Get(plan.Step.Server).Pod, "server "+plan.Step.Server+" restarts",
		rollout.Loss(rc.cluster, servers.Get(plan.Step.Server), rc.report.Settled, plan.Forced))
}

// consumeForceStep removes the force-step annotation, whatever its value.
func (rc *reconciliation) consumeForceStep(ctx context.Context) outcome.Outcome {
	server, requested := rc.cluster.Annotations[v1beta1.AnnotationForceStep]
	if !requested {
		return outcome.Continue()
	}
	without, err := apply.Patch(ctx, rc.Client, rc.cluster, func(cluster *v1beta1.NatsCluster) {
		delete(cluster.Annotations, v1beta1.AnnotationForceStep)
	})
	if err != nil {
		return outcome.Failed(fmt.Errorf("removing annotation %s from %s: %w", v1beta1.AnnotationForceStep,
			rc.cluster.Name, err))
	}
	rc.cluster.ResourceVersion = without.ResourceVersion
	if rc.report.Rollout == nil || !rc.report.Rollout.Forced {
		rc.Events.Warning(rc.cluster, nil, "ForceStepIgnored", "ForceStep", fmt.Sprintf(
			"Ignored and removed %s: no restart of server %q is pending.", v1beta1.AnnotationForceStep, server))
	}
	return outcome.Continue()
}

func (rc *reconciliation) rolloutInput(
	servers fact.Fact[observe.Servers], verdict settled.Verdict, changes reload.Input,
) rollout.Input {
	in := rollout.Input{
		Target: rc.report.Rendered.Revision, Version: rc.cluster.Spec.Version, Servers: servers, Settled: verdict,
		Journal:  rc.cluster.Status.Rollout,
		Restarts: reload.Decide(changes, rc.Clock.Now()).Restarts(),
		EverUp:   rc.everUp(), Served: rc.served(servers),
		Ephemeral:       rc.cluster.Spec.JetStream != nil && rc.cluster.Spec.JetStream.VolumeClaimTemplate == nil,
		AccountSyncTime: render.AccountSyncTime(rc.cluster),
		Paused:          ptr.Deref(rc.cluster.Spec.Rollout.Paused, false),
		Force:           rc.cluster.Annotations[v1beta1.AnnotationForceStep],
	}
	known, _ := servers.Get()
	in.Leaving = append(rc.surplus(known), rc.deleting())
	if plan := rc.report.Removal; plan != nil && removal.Active(plan.Journal) != nil {
		in.Removing = plan.Server
	}
	// Servers keep their ephemeral storage until they are replaced.
	in.Ephemeral = in.Ephemeral || slices.ContainsFunc(known.Existing(), func(s observe.Server) bool {
		return slices.Contains(rc.outdated, s.Name) && len(s.StatefulSet.Spec.VolumeClaimTemplates) == 0
	})
	for _, wanted := range rc.report.Rendered.Servers {
		in.Planned = append(in.Planned, wanted.Name)
	}
	for name, completing := range rc.unfinished() { // finishing a creation needs no restart
		if completing {
			delete(in.Restarts, name)
		}
	}
	return in
}

// discardForceStep removes the force-step annotation if the reconcile stopped before the rollout. Otherwise the stale
// request could force a later restart.
func (rc *reconciliation) discardForceStep(ctx context.Context, out outcome.Outcome) outcome.Outcome {
	if rc.report.Rollout != nil || out.Kind() == outcome.KindFailed || rc.released {
		return outcome.Continue()
	}
	return rc.consumeForceStep(ctx)
}

// reload applies the changes that need no restart.
func (rc *reconciliation) reload(ctx context.Context) outcome.Outcome {
	rc.compared = rc.compareServers(rc.report.Servers, rc.report.Settled)
	plan := reload.Decide(rc.compared, rc.Clock.Now())
	rc.report.Reload = plan
	actor := reload.Actor{Applier: rc.applier(), Events: rc.Events}
	if rc.system != nil {
		actor.Reloader = timedReloader{rc.system, rc.timeouts.reloads / time.Duration(max(1, len(plan.Changes)))}
	}
	if err := actor.Act(ctx, rc.cluster, rc.compared, plan, rc.Clock.Now()); err != nil {
		return rc.failed(err)
	}
	return outcome.Continue()
}

// compareServers compares each server with its rendered objects, without API requests. A failed comparison counts as a
// difference; the following write reports the error.
func (rc *reconciliation) compareServers(servers fact.Fact[observe.Servers], verdict settled.Verdict) reload.Input {
	known, _ := servers.Get()
	in := reload.Input{
		Rendered: *rc.report.Rendered, Servers: known, Processes: verdict.Servers, Credentials: rc.hasSystemUser(),
		Pods: map[string]bool{}, Configs: map[string]bool{},
	}
	for _, wanted := range rc.report.Rendered.Servers {
		server := known.Get(wanted.Name)
		if server.StatefulSet != nil {
			same, err := rc.applier().Matches(rc.cluster, wanted.StatefulSetLike(server.StatefulSet), server.StatefulSet)
			in.Pods[server.Name] = same && err == nil
		}
		if server.ConfigMap != nil {
			same, err := rc.applier().Matches(rc.cluster, reload.WithApplyState(wanted.ConfigMap, server.ConfigMap),
				server.ConfigMap)
			in.Configs[server.Name] = same && err == nil
		}
	}
	return in
}
