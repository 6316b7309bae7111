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

// roll writes the journal, then takes the step.
func (p *pass) roll(ctx context.Context) outcome.Outcome {
	world := p.world(p.report.Servers, p.report.Settled, p.compared)
	plan := rollout.Decide(world, metav1.NewTime(p.Clock.Now()))
	actor := rollout.Actor{Applier: p.applier(), Reread: func(ctx context.Context) rollout.World {
		// The journal that was decided on, and not the one with the step in it: by that the step would be under way already,
		// and what was a reason to wait for another server's would be none.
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
		return p.takeOrder(ctx) // of a server that does not wait for anything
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
				"%s was not restarted as ordered by %s, since the facts moved before that: give the order again if it is still wanted", plan.Step.Server, v1beta1.AnnotationForceStep)}})
		}
		return out
	}
	p.tellStep(plan)
	return outcome.Retry(whenBusy, "step taken")
}

// reread makes the World that a step is taken on. The StatefulSets are read before the NatsCluster: while that is
// still the one that was decided on, nobody else has begun a step, so that whoever begins one later makes the StatefulSet's
// resourceVersion fail. Where it is not, or where these facts would hold the whole NatsCluster, nothing is known.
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
		world.Servers = fact.Unknown[observe.Servers]("the NatsCluster was changed meanwhile")
	default:
		if hold := p.planOn(servers).Hold; hold != nil {
			world.Servers = fact.Unknown[observe.Servers](hold.Message)
		}
	}
	return world
}

// stillThere reads the servers' objects again, since asking the servers takes a while, in which a machine may have been drained. Of what asked Pods
// have said nothing is known once one of them is another.
func (p *pass) stillThere(ctx context.Context, asked fact.Fact[observe.Servers]) fact.Fact[observe.Servers] {
	before, _ := asked.Get()
	read := p.read(ctx, p.Live)
	now, known := read.Get()
	if !known {
		return read
	}
	for _, server := range before {
		if pod := now.Get(server.Name).Pod; server.Pod != nil && (pod == nil || pod.UID != server.Pod.UID) {
			return fact.Unknown[observe.Servers](server.Name + " has lost its Pod meanwhile")
		}
	}
	return read
}

func (p *pass) tellStep(plan rollout.Plan) {
	note := fmt.Sprintf("%s of %s", plan.Step.Kind, plan.Step.Server)
	if plan.Forced {
		note += ", as ordered by " + v1beta1.AnnotationForceStep
	}
	p.Events.Action(p.cluster, nil, "RolloutStep", string(plan.Step.Kind), note)
}

// takeOrder takes the annotation force-step off the NatsCluster, once it is read, whatever it names.
func (p *pass) takeOrder(ctx context.Context) outcome.Outcome {
	if _, ordered := p.cluster.Annotations[v1beta1.AnnotationForceStep]; !ordered {
		return outcome.Continue()
	}
	without, err := apply.Patch(ctx, p.Client, p.cluster, func(cluster *v1beta1.NatsCluster) { delete(cluster.Annotations, v1beta1.AnnotationForceStep) })
	if err != nil {
		return outcome.Failed(fmt.Errorf("taking %s off %s: %w", v1beta1.AnnotationForceStep, p.cluster.Name, err))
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
	for name, completing := range p.unfinished() { // which restarts nothing
		if completing {
			delete(world.Restarts, name)
		}
	}
	return world
}

// dropOrder takes the annotation force-step off where the pass did not come to the rollout: no server waits for a restart
// then, so the order is for nobody, and must not be found when one does.
func (p *pass) dropOrder(ctx context.Context, out outcome.Outcome) outcome.Outcome {
	if p.report.Rollout != nil || out.Kind() == outcome.KindFailed || p.released {
		return outcome.Continue()
	}
	return p.takeOrder(ctx)
}

// reload brings about what needs no restart.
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

// changes compares the servers with what is rendered for them, without a request. A comparison that fails counts as a
// difference: the step that follows fails with the same error, and says so.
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
