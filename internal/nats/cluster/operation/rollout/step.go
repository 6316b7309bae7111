package rollout

import (
	"context"
	"errors"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/kit/recreate"
	"github.com/holdfast-dev/holdfast/internal/kit/transaction"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/disruption"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/removal"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// An Actor advances a rollout.
type Actor struct {
	step.Env
	Rendered render.Output
	// Outdated lists the servers that wait for a new volume, and Removal is the result of the removal step.
	Outdated []string
	Removal  *removal.Plan
	// Lockout, Admitted, NameConflict and Unschedulable are those of Input.
	Lockout, Admitted, NameConflict wait.Wait
	Unschedulable                   map[string]wait.Wait
	// VolumesInUse names the stopped servers that no step may start, not even a forced one.
	VolumesInUse []wait.Wait
	// Reread takes a snapshot from the API server.
	Reread observe.Rereader
	// Journal writes the result to the cluster's status.
	Journal func(context.Context, Result) error
}

// Result is the decision of Actor.Run.
type Result struct {
	// Plan is nil if the journal must stay as it is.
	Plan *Plan
	// Restarts maps each server with a pending restart to the reason.
	Restarts map[string]string
	// Unschedulable is that of Input.
	Unschedulable map[string]wait.Wait
}

// Due reports whether a server can be restarted now. changes is the result of the reload step.
func (a Actor) Due(snap observe.Snapshot, changes reload.Plan) bool {
	plan := Decide(a.input(snap, changes), metav1.Time{})
	return plan.Step != nil && !a.startsOnVolumeInUse(plan)
}

func (a Actor) startsOnVolumeInUse(plan Plan) bool {
	return plan.Step != nil && plan.Step.Kind == Restart && step.Concerns(a.VolumesInUse, plan.Step.Server)
}

// Run decides the next step, journals it, and then performs it. changes is the result of the reload step.
func (a Actor) Run(ctx context.Context, snap observe.Snapshot, changes reload.Plan) (Result, outcome.Outcome) {
	cluster := snap.Cluster
	in := a.input(snap, changes)
	plan := Decide(in, metav1.NewTime(a.Clock.Now()))
	result := Result{Plan: &plan, Restarts: in.pendingRestarts(), Unschedulable: in.Unschedulable}
	if a.DryRun {
		plan.Later = laterGates(in, plan.Next)
		return result, outcome.Continue()
	}
	if err := a.fence(ctx, cluster, plan.Fence); err != nil {
		return Result{}, outcome.Failed(err)
	}
	if a.startsOnVolumeInUse(plan) { // package workload reports the wait
		return Result{Restarts: result.Restarts}, outcome.Continue()
	}
	if stopped := recreate.WaitOf(a.countRestart(snap, plan, result.Restarts)); stopped.Blocks() {
		return Result{Restarts: result.Restarts}, outcome.Continue().With(stopped)
	}
	if plan.Step == nil {
		if err := ConsumeForceStep(ctx, a.Env, cluster, plan.Forced); err != nil {
			return result, outcome.Failed(err)
		}
		return result, outcome.Continue()
	}

	err := a.confirmAndAct(ctx, cluster, in.Journal, result)
	_, isUnchecked := errors.AsType[*transaction.RereadError](err)
	if plan.Forced && (isUnchecked || errors.Is(err, transaction.ErrStale)) {
		a.Events.Warning(cluster, nil, "ForceStepFailed", "ForceStep", fmt.Sprintf(
			"Did not restart %s as requested by %s: %v. Set the annotation again to retry.",
			plan.Step.Server, v1beta1.AnnotationForceStep, err))
	}
	if err != nil {
		return result, step.Fail(cluster, err)
	}

	a.record(snap, plan, result.Restarts[plan.Step.Server])
	return result, outcome.Retry(step.WhenBusy, "step taken")
}

// countRestart fails if the plan restarts a server a third time for one template, without a request by the user.
func (a Actor) countRestart(snap observe.Snapshot, plan Plan, reasons map[string]string) error {
	if plan.Step == nil || plan.Step.Kind != Restart || plan.Forced {
		return nil
	}

	server := snap.Known().Get(plan.Step.Server)
	wanted, planned := a.Rendered.Server(server.Name)
	if !planned || server.StatefulSet == nil || server.Pod == nil {
		return nil
	}

	// The annotations have the revision, and the time of any request with kubectl rollout restart.
	target := podspec.Overlay(server.StatefulSet.Spec.Template.Annotations, wanted.StatefulSet.Spec.Template.Annotations)
	restart := recreate.Of(server.Pod, target, msgfmt.Because("it needs a restart", reasons[server.Name]))
	restart.Retry = wait.Do("To try again, request a restart",
		"kubectl", "rollout", "restart", "statefulset", server.Name, "-n", snap.Cluster.Namespace)
	return a.Recreations.Count(restart)
}

// confirmAndAct takes the step of the result's plan as a transaction. The second decision uses the journal from before
// the step, because the updated one would exempt the step's server from gates that must still apply.
func (a Actor) confirmAndAct(
	ctx context.Context, cluster *v1beta1.NatsCluster, before *v1beta1.RolloutStatus, result Result,
) error {
	next := *result.Plan.Step
	name := fmt.Sprintf("step %s of %s", next.Kind, next.Server)
	return transaction.Run(ctx, transaction.Steps[observed, Step]{
		Name:   name,
		Action: next,
		Journal: func(ctx context.Context) error {
			if err := a.Journal(ctx, result); err != nil {
				return err
			}
			return ConsumeForceStep(ctx, a.Env, cluster, result.Plan.Forced)
		},
		Reread: func(ctx context.Context) (observed, error) { return a.observeLive(ctx, before) },
		Decide: func(live observed) []Step { return transaction.Only(Decide(live.in, metav1.Time{}).Step) },
		Act: func(ctx context.Context, live observed) error {
			if err := a.perform(ctx, live, next); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			return nil
		},
	})
}

// observed is the input of a decision, together with the snapshot that it was built from.
type observed struct {
	in   Input
	snap observe.Snapshot
}

// observeLive builds the input without the cache, and with the given journal.
func (a Actor) observeLive(ctx context.Context, journal *v1beta1.RolloutStatus) (observed, error) {
	fresh, err := a.Reread(ctx)
	if err != nil {
		return observed{}, err
	}

	changes := reload.Decide(reload.NewInput(a.Env, fresh, a.Rendered), a.Clock.Now())
	a.Unschedulable = a.FindUnschedulable(ctx, fresh, changes)
	in := a.input(fresh, changes)
	in.Journal = journal
	return observed{in: in, snap: fresh}, nil
}

func (a Actor) perform(ctx context.Context, live observed, next Step) error {
	server := live.snap.Known().Get(next.Server)
	switch {
	case next.Kind == Restart:
		return a.restart(ctx, live.snap.Cluster, live.in, server)
	case server.StatefulSet != nil:
		return a.Applier.Delete(ctx, server.StatefulSet, apply.At(server.StatefulSet))
	}
	return a.Applier.Delete(ctx, server.ConfigMap, apply.At(server.ConfigMap))
}

// record emits the events for a step that was performed.
func (a Actor) record(snap observe.Snapshot, plan Plan, reason string) {
	server := snap.Known().Get(plan.Step.Server)
	note := "Removing server " + server.Name
	if plan.Step.Kind == Restart {
		note = msgfmt.Because("Restarting server "+server.Name, reason)
	}
	if plan.Forced {
		note += " (forced by " + v1beta1.AnnotationForceStep + ")"
	}

	a.Events.Action(snap.Cluster, nil, "RolloutStep", string(plan.Step.Kind), note)
	a.Events.Discard(snap.Cluster, server.Pod, "server "+server.Name+" restarts",
		disruption.Loss(snap.Cluster, server, snap.Settled, plan.Forced))
}

// ConsumeForceStep removes the force-step annotation, whatever its value, and warns unless it was used. Call it also if
// the reconcile stops before the rollout, or the stale request could force a later restart.
func ConsumeForceStep(ctx context.Context, env step.Env, cluster *v1beta1.NatsCluster, used bool) error {
	server, requested := cluster.Annotations[v1beta1.AnnotationForceStep]
	if !requested {
		return nil
	}

	without := cluster.DeepCopy() // the step that follows decides again, and must still see the request
	if err := consent.Spend(ctx, env.Client, without, v1beta1.AnnotationForceStep); err != nil {
		return err
	}

	cluster.ResourceVersion = without.ResourceVersion
	if !used {
		env.Events.Warning(cluster, nil, "ForceStepIgnored", "ForceStep", fmt.Sprintf(
			"Ignored and removed %s: no restart of server %q is pending.", v1beta1.AnnotationForceStep, server))
	}
	return nil
}
