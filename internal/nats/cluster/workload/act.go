package workload

import (
	"context"
	"errors"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/neighbours"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/recreate"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/credentials/certificates"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// Result describes the optional objects after Run.
type Result struct {
	// Inventory is the new status.inventory, or nil to keep it.
	Inventory *[]string
	// PodMonitor is the MonitoringReady condition, or nil.
	PodMonitor *metav1.Condition
	// Certificates is the argument of Run, with what cert-manager still has to issue.
	Certificates certificates.Result
	// Conflict blocks if a running cluster continues beside foreign objects, which must still keep it from restarting.
	Conflict wait.Wait
	// VolumesInUse has a wait for each server that stays down because another Pod uses its PVC, or the user fills it.
	VolumesInUse []wait.Wait
	// IsNetworkApplied is true if the Services and the NetworkPolicy now follow the spec.
	IsNetworkApplied bool
}

// Run carries out the plan. It stops the reconcile unless the servers are ready to be updated.
func Run(
	ctx context.Context, env step.Env, snap observe.Snapshot, rendered render.Output, plan Plan, certs certificates.Result,
) (Result, outcome.Outcome) {
	result := Result{Certificates: certs}
	switch {
	case plan.Blocker.Blocks():
		return result, step.Block(plan.Blocker)
	case plan.Unknown != "":
		return result, outcome.Retry(step.WhenBusy, plan.Unknown)
	}

	if err := delayExposure(ctx, env.Live, snap, rendered); err != nil {
		return result, step.Fail(snap.Cluster, err)
	}

	conflicts, err := findNeighbours(ctx, env, snap, rendered)
	if err != nil {
		return result, step.Fail(snap.Cluster, err)
	}

	starting := lists.Filter(snap.Known(), func(server observe.Server) bool {
		return slices.Contains(plan.Create, server.Name) || (server.ScaledToZero() && !mustStayDown(snap, server.Name))
	})
	unusable, err := checkVolumesUsable(ctx, env, snap, starting...)
	if err != nil {
		return result, step.Fail(snap.Cluster, err)
	}
	if env.DryRun || len(snap.Known().Running()) == 0 { // a new cluster creates no Pod during a conflict
		conflicts.Installation = step.First(conflicts.Installation, step.First(unusable...))
	}
	result.VolumesInUse = unusable
	plan.Create = lists.Filter(plan.Create, func(name string) bool { return !step.Concerns(unusable, name) })

	foreignPVCs := apply.ForeignErrors("PersistentVolumeClaim", snap.Cluster.Namespace, plan.ForeignPVCs)
	err = errors.Join(foreignPVCs, conflicts.Names)
	if !env.DryRun && !conflicts.Installation.Blocks() {
		err = errors.Join(certs.Conflict, act(ctx, env, snap, rendered, plan, err, &result))
	}

	failure := withSystemAccount(step.Fail(snap.Cluster, err), rendered, snap.Known())
	if conflicts.Installation.Blocks() {
		failure = step.Block(conflicts.Installation)
	}
	switch {
	case failure.Stops() && env.DryRun:
		return result, step.Block(step.GateSupported.Closed(wait.Describe(failure.Waits...)))
	case conflicts.Installation.Blocks() || preventsServers(snap, err):
		return result, failure
	}
	result.Conflict = step.First(failure.Waits...)
	result.IsNetworkApplied = result.IsNetworkApplied || (env.DryRun && len(certs.Waiting) == 0)
	return result, awaitServers(plan, result.Certificates)
}

// awaitServers stops the reconcile while servers are being created, or would restart without a certificate.
func awaitServers(plan Plan, certs certificates.Result) outcome.Outcome {
	switch {
	case len(plan.Discard) > 0 || plan.Held.Blocks():
		return outcome.Retry(step.WhenBusy, "creating servers")
	case len(certs.Waiting) > 0:
		return outcome.Retry(step.WhenUnsettled, certs.Waiting[0].Cause)
	}
	return outcome.Continue()
}

// preventsServers reports whether the error keeps servers from being created, which could otherwise load a foreign
// ConfigMap or wait for peers that cannot start. A foreign Service does not keep a running cluster from recovering.
func preventsServers(snap observe.Snapshot, err error) bool {
	return err != nil && (len(snap.Known().Running()) == 0 || !neighbours.AreAroundPods(err))
}

// act applies the optional and shared objects, and creates the servers in the plan. It checks every object first, and
// reports all ownership conflicts together with those in foreign.
func act(
	ctx context.Context, env step.Env, snap observe.Snapshot, out render.Output, plan Plan, foreign error, into *Result,
) error {
	optional := &inventory{Env: env, Cluster: snap.Cluster, Servers: snap.Known()}
	optionalErr := optional.sync(ctx, out, into)
	var sharedErr error
	if optional.isEditWaiting(into.Certificates) {
		sharedErr = keepShared(ctx, env, snap.Cluster, out.Shared)
	} else {
		sharedErr = applyShared(ctx, env, snap.Cluster, out.Shared)
		into.IsNetworkApplied = optionalErr == nil && sharedErr == nil
	}
	relabelErr := relabelSurplus(ctx, env.Applier, snap, out)

	serverErrs := make([]error, len(out.Servers))
	observe.Concurrently(ctx, len(out.Servers), func(i int) {
		server := out.Servers[i]
		configErr := env.Applier.ReclaimName(ctx, snap.Cluster, server.ConfigMap)
		setErr := env.Applier.ReclaimName(ctx, snap.Cluster, server.StatefulSet)
		serverErrs[i] = errors.Join(configErr, setErr)
	})

	err := errors.Join(foreign, optionalErr, sharedErr, relabelErr, errors.Join(serverErrs...))
	if preventsServers(snap, err) {
		return err
	}
	return errors.Join(err, createServers(ctx, env, snap, out, plan))
}

// createServers deletes the objects that the plan discards, and creates its servers.
func createServers(ctx context.Context, env step.Env, snap observe.Snapshot, out render.Output, plan Plan) error {
	applier := env.Applier
	cluster := snap.Cluster
	for _, object := range plan.Discard {
		if err := env.Recreations.Count(recreate.Of(object, out.Revision, "it differs from the spec")); err != nil {
			return err
		}
		if err := applier.Delete(ctx, object, apply.At(object)); err != nil {
			return err
		}
		env.Events.Action(cluster, object, "ObjectDeleted", "Delete",
			"Deleted "+object.GetName()+", which has no data, to apply the corrected spec")
	}

	var failures error
	timeLeft := step.Budget(ctx)
	for ordinal, server := range out.Servers {
		if slices.Contains(plan.Create, server.Name) && timeLeft() {
			if plan.Held.Blocks() {
				server.ConfigMap = render.Unelectable(server.ConfigMap, ordinal)
			}
			err := create(ctx, env, cluster, server, snap.Known().Get(server.Name))
			failures = errors.Join(failures, err)
		}
	}
	return failures
}

// relabelSurplus restores the labels of surplus StatefulSets, without which a removal cannot find and delete them. It
// leaves a foreign StatefulSet alone, since the cluster no longer needs that name.
func relabelSurplus(ctx context.Context, applier *apply.Applier, snap observe.Snapshot, out render.Output) error {
	for _, server := range snap.Known() {
		hasOtherObjects := server.Pod != nil || server.ConfigMap != nil
		if planned(out, server.Name) || server.StatefulSet != nil || !hasOtherObjects {
			continue
		}
		set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{
			Name: server.Name, Namespace: snap.Cluster.Namespace, Labels: render.Labels(snap.Cluster.Name),
		}}
		if err := applier.ReclaimName(ctx, snap.Cluster, set); err != nil && len(apply.Foreign(err)) == 0 {
			return err
		}
	}
	return nil
}

// create creates or completes a server's objects, provided they have not changed since they were read. The ConfigMap
// comes first, so that the Pod cannot start with an old or foreign one.
func create(
	ctx context.Context, env step.Env, cluster *v1beta1.NatsCluster, wanted render.Server, seen observe.Server,
) error {
	if err := env.Applier.ApplyAt(ctx, cluster, wanted.ConfigMap, step.AsRead(seen.ConfigMap)); err != nil {
		return err
	}
	applier := env.Applier.WithClaimSizes(wanted.ClaimSizes)
	if err := applier.ApplyAt(ctx, cluster, wanted.StatefulSet, step.AsRead(seen.StatefulSet)); err != nil {
		return err
	}

	env.Events.Action(cluster, wanted.StatefulSet, "ServerCreated", "Create", "Created server "+wanted.Name)
	return nil
}

// applyShared applies the shared objects and deletes the NetworkPolicy if it is no longer among them.
func applyShared(ctx context.Context, env step.Env, cluster *v1beta1.NatsCluster, shared []client.Object) error {
	var errs []error
	hasPolicy := false
	for _, object := range shared {
		hasPolicy = hasPolicy || object.GetObjectKind().GroupVersionKind().Kind == "NetworkPolicy"
		errs = append(errs, env.Apply(ctx, cluster, object))
	}

	if !hasPolicy {
		errs = append(errs, deletePolicy(ctx, env, cluster))
	}
	return errors.Join(errs...)
}

func deletePolicy(ctx context.Context, env step.Env, cluster *v1beta1.NatsCluster) error {
	policy := &networkingv1.NetworkPolicy{}
	if err := env.Client.Get(ctx, client.ObjectKeyFromObject(cluster), policy); err != nil {
		return client.IgnoreNotFound(fmt.Errorf("reading NetworkPolicy %s: %w", cluster.Name, err))
	}
	if !metav1.IsControlledBy(policy, cluster) || policy.DeletionTimestamp != nil {
		return nil
	}
	return env.Delete(ctx, cluster, "NetworkPolicy", policy)
}
