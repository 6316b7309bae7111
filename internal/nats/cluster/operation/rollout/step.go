package rollout

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/kit/recreate"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/removal"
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
	// Reread takes a snapshot from the API server.
	Reread func(context.Context) observe.Snapshot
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
	// Skipped is true if the state changed before the step could be performed.
	Skipped bool
}

// Due reports whether a server can be restarted now. changes is the result of the reload step.
func (a Actor) Due(snap observe.Snapshot, changes reload.Plan) bool {
	return Decide(a.input(snap, changes), metav1.Time{}).Step != nil
}

// Run decides the next step, journals it, and then performs it. changes is the result of the reload step.
func (a Actor) Run(ctx context.Context, snap observe.Snapshot, changes reload.Plan) (Result, outcome.Outcome) {
	cluster := snap.Cluster
	in := a.input(snap, changes)
	plan := Decide(in, metav1.NewTime(a.Clock.Now()))
	result := Result{Plan: &plan, Restarts: in.pendingRestarts(), Unschedulable: in.Unschedulable}
	if a.DryRun {
		return result, outcome.Continue()
	}
	if err := a.fence(ctx, cluster, plan.Fence); err != nil {
		return Result{}, outcome.Failed(err)
	}
	if stopped := recreate.WaitOf(a.countRestart(snap, plan, result.Restarts)); stopped.Blocks() {
		return Result{Restarts: result.Restarts}, outcome.Continue().With(stopped)
	}
	if plan.Step != nil {
		if err := a.Journal(ctx, result); err != nil {
			return result, outcome.Failed(err)
		}
	}

	if out := ConsumeForceStep(ctx, a.Env, cluster, plan.Forced); out.Stops() {
		return result, out
	}
	if plan.Step == nil {
		return result, outcome.Continue()
	}

	stale, err := a.perform(ctx, in.Journal, *plan.Step)
	if err != nil {
		return result, step.Fail(cluster, fmt.Errorf("%s of %s: %w", plan.Step.Kind, plan.Step.Server, err))
	}

	result.Skipped = stale
	if stale {
		if plan.Forced {
			a.Events.Warning(cluster, nil, "ForceStepFailed", "ForceStep", fmt.Sprintf(
				"Did not restart %s as requested by %s because the cluster state changed. Set the annotation again to retry.",
				plan.Step.Server, v1beta1.AnnotationForceStep))
		}
		return result, outcome.Stale("the cluster state changed before the step for " + plan.Step.Server)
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

// perform re-reads the state and performs next if Decide still chooses it. It decides with the journal from before the
// step, because the updated one would exempt the step's server from gates that must still apply.
func (a Actor) perform(ctx context.Context, journal *v1beta1.RolloutStatus, next Step) (stale bool, err error) {
	fresh := a.Reread(ctx)
	changes := reload.Decide(reload.NewInput(a.Env, fresh, a.Rendered), a.Clock.Now())
	a.Unschedulable = a.FindUnschedulable(ctx, fresh, changes)
	in := a.input(fresh, changes)
	in.Journal = journal
	if again := Decide(in, metav1.Time{}); again.Step == nil || *again.Step != next {
		return true, nil
	}

	server := fresh.Known().Get(next.Server)
	switch {
	case next.Kind == Restart:
		err = a.restart(ctx, fresh.Cluster, in, server)
	case server.StatefulSet != nil:
		err = a.Applier.Delete(ctx, server.StatefulSet, apply.At(server.StatefulSet))
	default:
		err = a.Applier.Delete(ctx, server.ConfigMap, apply.At(server.ConfigMap))
	}

	if apierrors.IsConflict(err) {
		return true, nil
	}
	return false, err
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
		Loss(snap.Cluster, server, snap.Settled, plan.Forced))
}

// ConsumeForceStep removes the force-step annotation, whatever its value, and warns unless it was used. Call it also if
// the reconcile stops before the rollout, or the stale request could force a later restart.
func ConsumeForceStep(ctx context.Context, env step.Env, cluster *v1beta1.NatsCluster, used bool) outcome.Outcome {
	server, requested := cluster.Annotations[v1beta1.AnnotationForceStep]
	if !requested {
		return outcome.Continue()
	}

	without := cluster.DeepCopy() // the step that follows decides again, and must still see the request
	if err := consent.Spend(ctx, env.Client, without, v1beta1.AnnotationForceStep); err != nil {
		return outcome.Failed(err)
	}

	cluster.ResourceVersion = without.ResourceVersion
	if !used {
		env.Events.Warning(cluster, nil, "ForceStepIgnored", "ForceStep", fmt.Sprintf(
			"Ignored and removed %s: no restart of server %q is pending.", v1beta1.AnnotationForceStep, server))
	}
	return outcome.Continue()
}
