package rollout

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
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
	// Lockout and Admitted are those of Input.
	Lockout, Admitted wait.Wait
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
	result := Result{Plan: &plan, Restarts: in.pendingRestarts()}
	if a.DryRun {
		return result, outcome.Continue()
	}
	if err := a.fence(ctx, cluster, plan.Fence); err != nil {
		return Result{}, outcome.Failed(err)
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

// perform re-reads the state and performs next if Decide still chooses it. It decides with the journal from before the
// step, because the updated one would exempt the step's server from gates that must still apply.
func (a Actor) perform(ctx context.Context, journal *v1beta1.RolloutStatus, next Step) (stale bool, err error) {
	fresh := a.Reread(ctx)
	changes := reload.Decide(reload.NewInput(a.Env, fresh, a.Rendered), a.Clock.Now())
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

// restart marks the Pod, writes the ConfigMap and the Pod template, and deletes the Pod. It leaves the Pod running if
// it only reverts a manual edit that the server never used.
func (a Actor) restart(ctx context.Context, cluster *v1beta1.NatsCluster, in Input, server observe.Server) error {
	wanted, planned := a.Rendered.Server(server.Name)
	if !planned {
		return fmt.Errorf("%s is not rendered", server.Name)
	}

	// Dry-run the template first. If it is rejected, a server that crashes must still find its old configuration.
	if err := a.Applier.Try(ctx, cluster, wanted.StatefulSet); err != nil {
		return err
	}
	if err := markDowngrade(ctx, a.Applier, cluster, server); err != nil {
		return err
	}

	pod, err := a.podToDelete(cluster, in, server, wanted)
	if err != nil {
		return err
	}

	var setVersion apply.Precondition
	if server.StatefulSet != nil {
		setVersion, err = a.annotateFence(ctx, cluster, server, pod)
		if err != nil {
			return err
		}
	}

	if err := a.Applier.ApplyAt(ctx, cluster, wanted.ConfigMap, step.AsRead(server.ConfigMap)); err != nil {
		return err
	}
	if err := a.Applier.ApplyAt(ctx, cluster, wanted.StatefulSet, setVersion); err != nil {
		return err
	}
	if pod == nil {
		return nil
	}
	return client.IgnoreNotFound(a.Applier.Client.Delete(ctx, pod, client.Preconditions{UID: &pod.UID}))
}

// markDowngrade records on the PVC that the server last ran a newer minor version than the one that it is about to get.
func markDowngrade(ctx context.Context, a *apply.Applier, cluster *v1beta1.NatsCluster, server observe.Server) error {
	ran := observe.LastSeen(cluster, server.Name).Version
	if server.PVC == nil || !observe.NewerMinor(ran, cluster.Spec.Version) {
		return nil
	}
	if observe.NewerMinor(server.PVC.Annotations[v1beta1.AnnotationDowngradedFrom], cluster.Spec.Version) {
		return nil // already recorded
	}

	_, err := apply.Patch(ctx, a.Client, server.PVC, func(pvc *corev1.PersistentVolumeClaim) {
		metav1.SetMetaDataAnnotation(&pvc.ObjectMeta, v1beta1.AnnotationDowngradedFrom, observe.Minor(ran))
	})
	return err
}

// podToDelete returns the server's Pod if it is certain to need a restart, and nil otherwise. If the Pod turns out to
// be outdated once its StatefulSet is restored, a second step deletes it.
func (a Actor) podToDelete(
	cluster *v1beta1.NatsCluster, in Input, server observe.Server, wanted render.Server,
) (*corev1.Pod, error) {
	if server.StatefulSet == nil || server.Pod == nil || server.Pod.DeletionTimestamp != nil {
		return nil, nil
	}

	same, err := a.Applier.Matches(cluster, wanted.StatefulSet, server.StatefulSet)
	templateOutdated := server.TemplateRevision() != in.Target
	podOutdated := same && server.AwaitsRestart()
	processDrifted := in.drifted(server, wanted) && server.IsReady()
	if templateOutdated || podOutdated || processDrifted {
		return server.Pod, err
	}
	return nil, err
}

// drifted reports whether the process runs another revision, or a manually edited ConfigMap that kept its revision.
func (in Input) drifted(server observe.Server, wanted render.Server) bool {
	process, answers := in.Settled.Servers[server.Name]
	switch {
	case !answers:
		return false
	case process.ConfigRevision != in.Target:
		return true
	case server.ConfigMap == nil:
		return false
	}

	live := server.ConfigMap.Data[render.ConfigKey]
	isEdited := live != wanted.ConfigMap.Data[render.ConfigKey]
	return isEdited && process.ConfigDigest == reload.Digest(live)
}

// fence changes the resourceVersion of the named server's StatefulSet, if any, so that in-flight writes from an earlier
// leader fail their precondition.
func (a Actor) fence(ctx context.Context, cluster *v1beta1.NatsCluster, server string) error {
	if server == "" {
		return nil
	}

	servers, known := a.Reread(ctx).Servers.Get()
	if !known {
		return fmt.Errorf("fencing StatefulSet %s: the servers' objects could not be read", server)
	}
	if live := servers.Get(server); live.StatefulSet != nil { // a write for a StatefulSet that is gone fails anyway
		if _, err := a.annotateFence(ctx, cluster, live, nil); err != nil {
			return err
		}
	}

	a.Events.Action(cluster, nil, "RolloutStepCancelled", "Fence",
		"Cancelled the pending step for server "+server+" and invalidated its in-flight writes")
	return nil
}

// annotateFence sets the fence annotation on the StatefulSet, marks restart for deletion unless it is nil, and returns
// the new precondition. It uses a separate field owner because the annotations are not rendered.
func (a Actor) annotateFence(
	ctx context.Context, cluster *v1beta1.NatsCluster, server observe.Server, restart *corev1.Pod,
) (apply.Precondition, error) {
	fenced, err := apply.Patch(ctx, a.Applier.Client, server.StatefulSet, func(set *appsv1.StatefulSet) {
		metav1.SetMetaDataAnnotation(&set.ObjectMeta, v1beta1.AnnotationFence, cluster.ResourceVersion)
		if restart != nil {
			metav1.SetMetaDataAnnotation(&set.ObjectMeta, v1beta1.AnnotationRestartPod, string(restart.UID))
		}
	}, client.FieldOwner(a.Applier.Owner+"-fence"))
	if err != nil {
		return apply.Precondition{}, fmt.Errorf("fencing StatefulSet %s: %w", server.Name, err)
	}
	return apply.At(fenced), nil
}
