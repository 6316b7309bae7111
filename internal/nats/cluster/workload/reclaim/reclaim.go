// Package reclaim lets a NatsCluster continue where an earlier one of the same name stopped (ADR 0038). It reclaims
// orphaned objects, marks and adopts PVCs, and keeps a copy of the safety records in the status with each server's
// data. It restarts nothing.
//
// # Safety
//
// Crash: every write is idempotent. Records are restored to the status before a copy is overwritten, and a removal
// phase is copied before the step that acts on it runs.
//
// Stale cache or two leaders: every write has a resourceVersion precondition.
package reclaim

import (
	"context"
	"errors"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// gateCollected waits for Kubernetes to delete the StatefulSets of an earlier NatsCluster with the same name.
var gateCollected = wait.Gate{
	Name: "PredecessorDeleted", Patience: wait.Startup, Reason: v1beta1.ReasonReconcileFailed,
}

// Run restores the status from the servers' records, reclaims the cluster's objects and updates the records. It
// updates the objects in snap in place. A dry run changes only those.
func Run(ctx context.Context, env step.Env, snap observe.Snapshot, memory *Memory) outcome.Outcome {
	cluster := snap.Cluster
	servers, known := snap.Servers.Get()
	if !known {
		return outcome.Continue()
	}

	// Reclaiming half of what the garbage collector is deleting could leave running servers without their CA.
	beingCollected := func(s observe.Server) bool {
		return s.OtherSet != nil && env.Applier.Identity(cluster).Relation(cluster, s.OtherSet) == owner.Orphaned
	}
	if !env.DryRun && slices.ContainsFunc(servers, beingCollected) {
		return outcome.Blocked(step.WhenBusy, gateCollected.Closed(
			"Waiting for Kubernetes to delete the StatefulSets of the previous NatsCluster with this name.").With(
			wait.Do("Check their finalizers", "kubectl", "get", "statefulset", "-n", cluster.Namespace,
				"-l", v1beta1.LabelCluster+"="+cluster.Name, "-o", "yaml")))
	}

	shared, err := list(ctx, env.Client, cluster, sharedKinds()...)
	if err != nil {
		return step.Fail(cluster, err)
	}
	if err := restoreStatus(ctx, env, snap, shared); err != nil {
		return step.Fail(cluster, err)
	}
	if !env.DryRun {
		objects := append(serverObjects(servers), shared...)
		if err := takeBack(ctx, env, cluster, objects); err != nil {
			return step.Fail(cluster, err)
		}
		if err := recordRequests(ctx, env, servers); err != nil {
			return step.Fail(cluster, err)
		}
	}

	if err := updateVolumes(ctx, env, snap); err != nil || env.DryRun {
		return step.Fail(cluster, err)
	}

	memory.remember(snap)
	return step.Fail(cluster, publishDiskRecords(ctx, env, snap, memory))
}

func sharedKinds() []client.ObjectList {
	return []client.ObjectList{
		&corev1.ServiceList{}, &policyv1.PodDisruptionBudgetList{}, &networkingv1.NetworkPolicyList{},
	}
}

func serverObjects(servers observe.Servers) []client.Object {
	var objects []client.Object
	for _, server := range servers {
		if server.ConfigMap != nil {
			objects = append(objects, server.ConfigMap)
		}
		if server.StatefulSet != nil {
			objects = append(objects, server.StatefulSet)
		}
	}
	return objects
}

// list returns the objects of the given kinds that have the cluster's label.
func list(
	ctx context.Context, reader client.Reader, cluster *v1beta1.NatsCluster, kinds ...client.ObjectList,
) ([]client.Object, error) {
	var objects []client.Object
	for _, kind := range kinds {
		err := reader.List(ctx, kind, client.InNamespace(cluster.Namespace),
			client.MatchingLabels{v1beta1.LabelCluster: cluster.Name})
		if err != nil {
			return nil, fmt.Errorf("listing the cluster's objects: %w", err)
		}
		objects = append(objects, manager.Objects(kind)...)
	}
	return objects, nil
}

// takeBack makes the cluster the controller of those objects that an earlier NatsCluster of the same name left.
func takeBack(ctx context.Context, env step.Env, cluster *v1beta1.NatsCluster, objects []client.Object) error {
	var errs []error
	taken := 0
	for _, object := range objects {
		orphan := !metav1.IsControlledBy(object, cluster)
		controlled, err := env.Applier.Reclaim(ctx, cluster, object)
		errs = append(errs, client.IgnoreNotFound(err))
		if orphan && controlled {
			taken++
		}
	}

	if taken > 0 {
		env.Events.Action(cluster, nil, "Reclaimed", "Reclaim",
			fmt.Sprintf("Reclaimed %d of the objects of an earlier NatsCluster with this name", taken))
	}
	return errors.Join(errs...)
}

// generatedSecrets returns the names of the generated Secrets that are not in status.inventory.
func generatedSecrets(cluster string) []string {
	return []string{
		render.RoutesCASecretName(cluster), render.RoutesSecretName(cluster), render.ClientCAsSecretName(cluster),
		render.MountedSecretName(cluster, render.Routes), render.MountedSecretName(cluster, render.Gateway),
		render.SystemUserSecretName(cluster), render.BalancerSecretName(cluster), render.ControllerTLSSecretName(cluster),
	}
}

// findUncached returns the cluster's objects of the kinds that are not cached, by trying every name that they can have.
func findUncached(ctx context.Context, env step.Env, cluster *v1beta1.NatsCluster) ([]client.Object, error) {
	prefix := cluster.Name + "-"
	candidates := map[schema.GroupVersionKind][]string{
		corev1.SchemeGroupVersion.WithKind("Secret"): append(generatedSecrets(cluster.Name),
			render.ExtraSecretName(cluster.Name), render.LeafSecretName(cluster), render.AccountsSecretName(cluster.Name)),
		render.CertificateKind: {
			prefix + render.Client, prefix + render.Routes, prefix + render.Gateway, prefix + render.Leafnodes,
			prefix + render.WebSocket, prefix + render.MQTT,
		},
		render.PodMonitorKind: {cluster.Name},
	}

	var found []client.Object
	for kind, names := range candidates {
		for _, name := range names {
			object := &unstructured.Unstructured{}
			object.SetGroupVersionKind(kind)
			err := env.Live.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: name}, object)
			if meta.IsNoMatchError(err) {
				break
			}
			if client.IgnoreNotFound(err) != nil {
				return nil, fmt.Errorf("reading %s %s: %w", kind.Kind, name, err)
			}
			if err == nil && observe.Owns(env.Applier.OwnerID, cluster, object) {
				found = append(found, object)
			}
		}
	}
	return found, nil
}

// Orphan marks every object that the cluster controls and removes its owner reference, so that it outlives the cluster.
func Orphan(ctx context.Context, env step.Env, cluster *v1beta1.NatsCluster) error {
	uncached, err := findUncached(ctx, env, cluster)
	if err != nil {
		return err
	}

	objects, err := list(ctx, env.Live, cluster,
		append(sharedKinds(), &corev1.ConfigMapList{}, &appsv1.StatefulSetList{})...)
	if err != nil {
		return err
	}

	for _, object := range slices.Concat(uncached, objects) {
		if !metav1.IsControlledBy(object, cluster) {
			continue
		}
		_, err := apply.Patch(ctx, env.Client, object, func(next client.Object) {
			env.Applier.Identity(cluster).Mark(next)
			next.SetOwnerReferences(slices.DeleteFunc(next.GetOwnerReferences(),
				func(reference metav1.OwnerReference) bool { return reference.UID == cluster.UID }))
		}, fieldOwner(env))
		if client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("releasing %s: %w", object.GetName(), err)
		}
	}
	return nil
}

// fieldOwner differs from the Applier's, so that other steps keep the annotations.
func fieldOwner(env step.Env) client.FieldOwner {
	return client.FieldOwner(env.Applier.Owner + "-owner")
}
