package deletion

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/natsconf"
)

// Run adds or removes the finalizer. Its outcome is outcome.Wait once nothing blocks the deletion. A blocked cluster is
// still reconciled, because moving streams can take weeks and certificates may expire meanwhile.
//
// cancellation is the outcome of Cancel.
func Run(
	ctx context.Context, env step.Env, snap observe.Snapshot, cancellation outcome.Outcome,
) (Plan, outcome.Outcome) {
	cluster := snap.Cluster
	in := newInput(ctx, env, snap)
	plan := Decide(in)
	mayBeCancelled := slices.ContainsFunc(cancellation.Waits, func(w wait.Wait) bool { return w.Gate == gateChecked })
	if mayBeCancelled && plan.Action == RemoveFinalizer {
		if dependentsReleased(snap) {
			return Plan{}, outcome.Retry(step.WhenBusy, "cancelling the deletion")
		}
		return Plan{}, outcome.Continue()
	}

	if plan.Action == RemoveFinalizer && in.Deleting && in.Forced && !in.Orphaned {
		plan.Loss = forcedLoss(snap)
	}
	if plan.Action != "" && !env.DryRun {
		if err := act(ctx, env, cluster, plan, in); err != nil {
			return plan, outcome.Failed(err)
		}
	}

	switch {
	case in.Deleting && !plan.Wait.Blocks():
		return plan, outcome.Wait("deletion")
	case in.Deleting && dependentsReleased(snap): // continuing would recreate objects, or report them as foreign
		return plan, outcome.Retry(step.WhenUnsettled, plan.Wait.Cause)
	}
	return plan, outcome.Continue()
}

func newInput(ctx context.Context, env step.Env, snap observe.Snapshot) Input {
	cluster := snap.Cluster
	in := Input{
		Cluster:      cluster.Name,
		Namespace:    cluster.Namespace,
		JetStream:    cluster.Spec.JetStream != nil || inheritsJetStream(env.Applier, snap),
		Servers:      snap.Servers,
		EverUp:       snap.EverUp(),
		NeverReady:   ptr.Deref(cluster.Status.NeverReady, false),
		HasFinalizer: controllerutil.ContainsFinalizer(cluster, v1beta1.FinalizerJetStreamData),
		Deleting:     !cluster.DeletionTimestamp.IsZero(),
		Forced:       isForced(cluster),
		Annotations:  cluster.Annotations,
	}

	in.Orphaned = in.Deleting && orphaned(snap)
	if in.Deleting && in.HasFinalizer && !in.Forced && !in.Orphaned {
		// A prune deletes the system credentials together with the cluster.
		observed, err := env.NATS.GroupsAnyway(ctx, snap.Known())
		in.Streams = observed.Streams()
		in.Settled = settled.Judge(observed)
		if err != nil {
			in.Streams = fact.Unknown[[]string](err.Error())
		}
	}
	return in
}

// inheritsJetStream reports whether a server of an earlier NatsCluster has JetStream. The cluster becomes its owner
// even if the spec, which is then blocked, has none.
func inheritsJetStream(applier *apply.Applier, snap observe.Snapshot) bool {
	return !snap.NeverReady() && slices.ContainsFunc(snap.Known().Existing(), func(server observe.Server) bool {
		if server.ConfigMap == nil {
			return len(server.StatefulSet.Spec.VolumeClaimTemplates) > 0
		}
		if !applier.Inherited(snap.Cluster, server.StatefulSet) {
			return false
		}

		var config struct{ JetStream any }
		err := json.Unmarshal(natsconf.JSON(server.ConfigMap.Data[render.ConfigKey]), &config)
		return err == nil && config.JetStream != nil
	})
}

// orphaned reports whether the servers have StatefulSets, but the cluster controls none of them.
func orphaned(snap observe.Snapshot) bool {
	found := false
	for _, server := range snap.Known() {
		if server.StatefulSet != nil && metav1.IsControlledBy(server.StatefulSet, snap.Cluster) {
			return false
		}
		found = found || server.StatefulSet != nil || server.OtherSet != nil
	}
	// Until the garbage collector has finished, another request could still delete the remaining objects.
	return found && !slices.Contains(snap.Cluster.Finalizers, metav1.FinalizerOrphanDependents)
}

// dependentsReleased reports whether the garbage collector is deleting or orphaning the cluster's objects.
func dependentsReleased(snap observe.Snapshot) bool {
	return slices.Contains(snap.Cluster.Finalizers, metav1.FinalizerDeleteDependents) ||
		slices.Contains(snap.Cluster.Finalizers, metav1.FinalizerOrphanDependents) ||
		slices.ContainsFunc(snap.Known(), func(s observe.Server) bool {
			return s.Pod != nil && (s.StatefulSet == nil || !metav1.IsControlledBy(s.StatefulSet, snap.Cluster))
		})
}

// act changes the finalizer with a resourceVersion precondition and updates cluster in place.
func act(ctx context.Context, env step.Env, cluster *v1beta1.NatsCluster, plan Plan, in Input) error {
	change := controllerutil.RemoveFinalizer
	reason := "FinalizerRemoved"
	note := "Removed the finalizer: no server is serving streams"
	switch {
	case plan.Action == AddFinalizer:
		change = controllerutil.AddFinalizer
		reason = "FinalizerAdded"
		note = "Added the finalizer that blocks deletion while streams exist"
	case in.Orphaned:
		note = "Removed the finalizer: the servers keep running, and a NatsCluster with this name reclaims them"
	case in.Forced:
		reason = "DeletionForced"
		note = "Removed the finalizer without checking for streams, as requested by " + v1beta1.AnnotationForceDelete
	}

	err := apply.Edit(ctx, env.Client, cluster, func(c *v1beta1.NatsCluster) { change(c, v1beta1.FinalizerJetStreamData) })
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("%s on %s: %w", plan.Action, cluster.Name, err)
	}

	env.Events.Discard(cluster, nil, CauseForced, plan.Loss)
	env.Events.Action(cluster, nil, reason, string(plan.Action), note)
	return nil
}
