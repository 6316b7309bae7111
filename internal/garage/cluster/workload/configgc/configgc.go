// Package configgc deletes configuration ConfigMaps and token Secrets that are no longer used.
//
// # Guarantees
//
// An object is deleted only if it is not the desired revision, no Pod or workload of the GarageCluster references it,
// and no rollout is pending or in progress. Objects with another controller are never deleted.
//
// # Crash safety
//
// The objects are immutable and named after a hash of their content, so one that is needed again is recreated. A new
// object exists before a workload references it, but is protected as the desired revision. The operator does not list
// Secrets; it records their names in the first status write of a reconcile. A Secret left unrecorded by a crash is
// garbage-collected with the GarageCluster. Deletes carry UID and resourceVersion preconditions, so a stale cache or a
// second leader can delete only an object that it observed as unreferenced.
package configgc

import (
	"context"
	"errors"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/credentials"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
)

// Input is the observed state that Decide works from.
type Input struct {
	// Configs are the GarageCluster's configuration ConfigMaps.
	Configs []corev1.ConfigMap
	// Secrets are the names of the token Secrets recorded in status.
	Secrets []string
	// Templates and Pods cover all workloads and Pods with the GarageCluster's label, regardless of their controller.
	Templates []corev1.PodTemplateSpec
	Pods      []corev1.Pod
	// Rendered holds the names of the currently desired ConfigMaps and Secret.
	Rendered map[string]bool
	// Rolling reports whether a rollout is pending or in progress.
	Rolling bool
}

// Plan lists the unused objects to delete.
type Plan struct {
	Configs []corev1.ConfigMap
	// Secrets are the names of unused token Secrets.
	Secrets []string
}

// Decide returns the objects that are safe to delete.
func Decide(in Input) Plan {
	if in.Rolling {
		return Plan{}
	}

	configs := map[string]bool{}
	secrets := map[string]bool{}
	for _, template := range in.Templates {
		addReferences(configs, secrets, template.Spec)
	}

	for _, pod := range in.Pods {
		addReferences(configs, secrets, pod.Spec)
	}
	isUnusedConfig := func(config corev1.ConfigMap) bool {
		return !configs[config.Name] && !in.Rendered[config.Name] && config.DeletionTimestamp == nil
	}
	isUnusedSecret := func(secret string) bool { return !secrets[secret] && !in.Rendered[secret] }
	return Plan{Configs: lists.Filter(in.Configs, isUnusedConfig), Secrets: lists.Filter(in.Secrets, isUnusedSecret)}
}

// addReferences adds the ConfigMaps and Secrets that spec references to the given sets.
func addReferences(configs, secrets map[string]bool, spec corev1.PodSpec) {
	for _, volume := range spec.Volumes {
		addVolumeReferences(configs, secrets, volume)
	}
	containers := slices.Concat(spec.InitContainers, spec.Containers)
	for _, debug := range spec.EphemeralContainers {
		containers = append(containers, corev1.Container(debug.EphemeralContainerCommon))
	}

	for _, container := range containers {
		for _, env := range container.Env {
			if env.ValueFrom != nil && env.ValueFrom.SecretKeyRef != nil {
				secrets[env.ValueFrom.SecretKeyRef.Name] = true
			}
		}
		for _, from := range container.EnvFrom {
			if from.SecretRef != nil {
				secrets[from.SecretRef.Name] = true
			}
		}
	}
}

func addVolumeReferences(configs, secrets map[string]bool, volume corev1.Volume) {
	switch {
	case volume.ConfigMap != nil:
		configs[volume.ConfigMap.Name] = true
	case volume.Secret != nil:
		secrets[volume.Secret.SecretName] = true
	case volume.Projected != nil:
		for _, source := range volume.Projected.Sources {
			if source.Secret != nil {
				secrets[source.Secret.Name] = true
			}
		}
	}
}

// Act deletes the objects in plan, skipping Secrets that owner does not control. It returns the names of the Secrets
// that can be dropped from status.
func Act(
	ctx context.Context, applier *apply.Applier, namespace string, owner types.UID, plan Plan,
) (gone []string, err error) {
	var errs []error
	for i := range plan.Configs {
		errs = append(errs, applier.Delete(ctx, &plan.Configs[i], apply.At(&plan.Configs[i])))
	}

	for _, name := range plan.Secrets {
		if err := deleteSecret(ctx, applier, namespace, name, owner); err != nil {
			errs = append(errs, err)
			continue
		}
		gone = append(gone, name)
	}
	return gone, errors.Join(errs...)
}

func deleteSecret(ctx context.Context, applier *apply.Applier, namespace, name string, owner types.UID) error {
	var secret corev1.Secret
	if err := applier.Reader.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, &secret); err != nil {
		return client.IgnoreNotFound(err)
	}
	controller := metav1.GetControllerOf(&secret)
	controlled := controller != nil && controller.UID == owner
	if !controlled || credentials.StaticName(controller.Name, secret.Data) != name {
		return nil // not one of our token Secrets, although status lists it
	}
	return applier.Delete(ctx, &secret, apply.At(&secret))
}

// Run deletes unused ConfigMaps and token Secrets, and returns the Secret names to drop from the status.
// tokenSecret names the current token Secret. rollingOut is true while a rollout is pending or in progress.
func Run(
	ctx context.Context, env step.Env, snap observe.Snapshot, tokenSecret string, rollingOut bool,
) ([]string, outcome.Outcome) {
	in, err := buildInput(ctx, env, snap)
	if err != nil {
		return nil, step.Fail(snap.Cluster, err)
	}

	in.Rendered[tokenSecret] = true
	in.Rolling = rollingOut
	plan := Decide(in)
	dropped, err := Act(ctx, env.Applier, snap.Cluster.Namespace, snap.Cluster.UID, plan)
	if err != nil {
		return dropped, step.Fail(snap.Cluster, err)
	}

	names := slices.Clone(dropped)
	for i := range plan.Configs {
		names = append(names, plan.Configs[i].Name)
	}

	if len(names) > 0 {
		env.Events.Action(snap.Cluster, nil, "RevisionsPruned", "Prune",
			"Pruned unused configuration and token revisions: "+msgfmt.Names(names))
	}
	return dropped, outcome.Continue()
}

func buildInput(ctx context.Context, env step.Env, snap observe.Snapshot) (Input, error) {
	var (
		configs corev1.ConfigMapList
		podList corev1.PodList
	)
	if err := observe.ListLabelled(ctx, env.Client, snap.Cluster, &configs); err != nil {
		return Input{}, err
	}

	workloads, err := env.Backing.List(ctx, env.Client, snap.Cluster)
	if err != nil {
		return Input{}, err
	}
	if err := observe.ListLabelled(ctx, env.Client, snap.Cluster, &podList); err != nil {
		return Input{}, err
	}

	in := Input{
		Templates: workloads.Templates(),
		Pods:      podList.Items,
		Secrets:   snap.Cluster.Status.CredentialSnapshots,
		Rendered:  map[string]bool{},
	}
	for _, desired := range snap.Rendered {
		in.Rendered[desired.ConfigMap.Name] = true
	}

	for _, config := range configs.Items {
		ownedBy := func(node observe.Node) bool { return metav1.IsControlledBy(&config, node.GarageNode) }
		owned := metav1.IsControlledBy(&config, snap.Cluster) || slices.ContainsFunc(snap.Nodes, ownedBy)
		if owned && config.Annotations[v1beta2.AnnotationConfigHash] != "" && !isOnlyDiskRecord(config, in.Templates) {
			in.Configs = append(in.Configs, config)
		}
	}
	return in, nil
}

// isOnlyDiskRecord reports whether the ConfigMap belongs to a pool whose DaemonSet was deleted. It then shows which
// disks the pool's members use.
func isOnlyDiskRecord(config corev1.ConfigMap, templates []corev1.PodTemplateSpec) bool {
	pool := config.Labels[v1beta2.LabelNodeLocalPool]
	return pool != "" && !slices.ContainsFunc(templates, func(template corev1.PodTemplateSpec) bool {
		return template.Labels[v1beta2.LabelNodeLocalPool] == pool
	})
}
