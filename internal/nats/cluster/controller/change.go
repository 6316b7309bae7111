package controller

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/rollout"
	"github.com/holdfast-dev/holdfast/internal/nats/settled"
)

// advanceRollout decides the next rollout step, journals it in status, and then performs it.
func (p *pass) roll(ctx context.Context) outcome.Outcome {
	world := p.world(p.report.Servers, p.report.Settled, p.compared)
	plan := rollout.Decide(world, metav1.NewTime(p.Clock.Now()))
	actor := rollout.Actor{Applier: p.applier(), Reread: func(ctx context.Context) rollout.World {
		// Decide again with the original journal. The updated one marks this step as in progress, which would exempt
		// its server from gates that must still apply.
		again := p.reread(ctx)
		again.Journal = world.Journal
		return again
	}}
	if plan.Fence != "" {
		if err := actor.Fence(ctx, p.cluster, plan.Fence); err != nil {
			return outcome.Failed(err) // the journal stays as it is
		}
	}
	p.report.Rollout = &plan
	if plan.Next != nil {
		p.report.RestartReason = world.Restarts[plan.Next.Server]
	}
	if plan.Step == nil {
		return p.takeOrder(ctx) // force-step named no server that needs a restart
	}
	if err := p.report.Failure.Journal(ctx, p.writeStatus); err != nil {
		return outcome.Failed(err)
	}
	if out := p.takeOrder(ctx); out.Stops() {
		return out
	}
	out, err := actor.Act(ctx, p.cluster, *p.report.Rendered, *plan.Step)
	switch {
	case err != nil:
		return p.failed(err)
	case out.Stops():
		p.report.Failure.Untried()
		if plan.Forced {
			p.Events.Report(p.cluster, []events.Event{{Type: corev1.EventTypeWarning, Reason: "OrderFailed", Note: fmt.Sprintf(
				"Did not restart %s as requested by %s because the cluster state changed. Set the annotation again to retry.", plan.Step.Server, v1beta1.AnnotationForceStep)}})
		}
		return out
	}
	p.tellStep(plan)
	return outcome.Retry(whenBusy, "step taken")
}

// reread rebuilds the rollout input from the API server and a new observation. It marks the servers unknown if the
// NatsCluster changed or the new state blocks reconciliation.
//
// The StatefulSets are read before the NatsCluster. If the NatsCluster is unchanged, no other leader has begun a step,
// and a step begun later invalidates the StatefulSet's resourceVersion.
func (p *pass) reread(ctx context.Context) rollout.World {
	asked, verdict := p.look(ctx, p.Live)
	servers := p.stillThere(ctx, asked)
	world := p.world(servers, verdict, p.changes(servers, verdict))
	var live v1beta1.NatsCluster
	err := p.Live.Get(ctx, client.ObjectKeyFromObject(p.cluster), &live)
	switch {
	case err != nil:
		world.Servers = fact.Unknown[observe.Servers](err.Error())
	case live.UID != p.cluster.UID || live.ResourceVersion != p.cluster.ResourceVersion:
		world.Servers = fact.Unknown[observe.Servers]("the NatsCluster changed during the reconcile")
	default:
		if hold := p.planOn(servers).Hold; hold != nil {
			world.Servers = fact.Unknown[observe.Servers](hold.Message)
		}
	}
	return world
}

// confirmPods reads the servers' objects again, because a Pod can be evicted during a slow observation. The result is
// unknown if an observed Pod was deleted or replaced.
func (p *pass) stillThere(ctx context.Context, asked fact.Fact[observe.Servers]) fact.Fact[observe.Servers] {
	before, _ := asked.Get()
	read := p.read(ctx, p.Live)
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

func (p *pass) tellStep(plan rollout.Plan) {
	note := fmt.Sprintf("%s of %s", plan.Step.Kind, plan.Step.Server)
	if plan.Forced {
		note += ", requested by " + v1beta1.AnnotationForceStep
	}
	p.Events.Action(p.cluster, nil, "RolloutStep", string(plan.Step.Kind), note)
}

// consumeForceStep removes the force-step annotation, whatever its value.
func (p *pass) takeOrder(ctx context.Context) outcome.Outcome {
	if _, ordered := p.cluster.Annotations[v1beta1.AnnotationForceStep]; !ordered {
		return outcome.Continue()
	}
	without, err := apply.Patch(ctx, p.Client, p.cluster, func(cluster *v1beta1.NatsCluster) { delete(cluster.Annotations, v1beta1.AnnotationForceStep) })
	if err != nil {
		return outcome.Failed(fmt.Errorf("removing annotation %s from %s: %w", v1beta1.AnnotationForceStep, p.cluster.Name, err))
	}
	p.cluster.ResourceVersion = without.ResourceVersion
	return outcome.Continue()
}

func (p *pass) world(servers fact.Fact[observe.Servers], verdict settled.Verdict, changes reload.World) rollout.World {
	world := rollout.World{
		Target: p.report.Rendered.Revision, Version: p.cluster.Spec.Version, Servers: servers, Settled: verdict, Journal: p.cluster.Status.Rollout,
		Restarts: reload.Decide(changes, p.Clock.Now()).Restarts(),
		EverUp:   p.everUp(), Served: p.served(servers), Ephemeral: p.cluster.Spec.JetStream != nil && p.cluster.Spec.JetStream.VolumeClaimTemplate == nil,
		Learns: render.LearnsAccounts(p.cluster),
		Paused: ptr.Deref(p.cluster.Spec.Rollout.Paused, false), Force: p.cluster.Annotations[v1beta1.AnnotationForceStep],
	}
	for _, wanted := range p.report.Rendered.Servers {
		world.Planned = append(world.Planned, wanted.Name)
	}
	for name, completing := range p.unfinished() { // finishing a creation needs no restart
		if completing {
			delete(world.Restarts, name)
		}
	}
	return world
}

// discardForceStep removes the force-step annotation if the reconcile stopped before the rollout. Otherwise the stale
// request could force a later restart.
func (p *pass) dropOrder(ctx context.Context, out outcome.Outcome) outcome.Outcome {
	if p.report.Rollout != nil || out.Kind() == outcome.KindFailed || p.released {
		return outcome.Continue()
	}
	return p.takeOrder(ctx)
}

// reload applies the changes that need no restart.
func (p *pass) reload(ctx context.Context) outcome.Outcome {
	p.compared = p.changes(p.report.Servers, p.report.Settled)
	plan := reload.Decide(p.compared, p.Clock.Now())
	p.report.Reload = plan
	var reloader reload.Reloader
	if p.system != nil {
		reloader = p.system
	}
	if err := reload.Act(ctx, p.applier(), reloader, p.cluster, p.compared, plan, p.Clock.Now()); err != nil {
		return p.failed(err)
	}
	return outcome.Continue()
}

// compareServers compares each server with its rendered objects, without API requests. A failed comparison counts as a
// difference; the following write reports the error.
func (p *pass) changes(servers fact.Fact[observe.Servers], verdict settled.Verdict) reload.World {
	known, _ := servers.Get()
	world := reload.World{
		Rendered: *p.report.Rendered, Servers: known, Processes: verdict.Servers, Credentials: p.hasSystemUser(),
		Pods: map[string]bool{}, Configs: map[string]bool{},
	}
	for _, wanted := range p.report.Rendered.Servers {
		server := known.Get(wanted.Name)
		if server.StatefulSet != nil {
			same, err := p.applier().Matches(p.cluster, wanted.StatefulSetLike(server.StatefulSet), server.StatefulSet)
			world.Pods[server.Name] = same && err == nil
		}
		if server.ConfigMap != nil {
			same, err := p.applier().Matches(p.cluster, reload.Carry(wanted.ConfigMap, server.ConfigMap), server.ConfigMap)
			world.Configs[server.Name] = same && err == nil
		}
	}
	return world
}
