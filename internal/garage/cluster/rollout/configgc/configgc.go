// Package configgc lets go of configurations and tokens that nothing runs any more ("Additive node-local pools", Owned resources: the active
// revision, and those that are still referenced during a rollout).
//
// # What it promises
//
// A ConfigMap with a configuration goes when no Pod and no StatefulSet of the GarageCluster names it and it is not what is
// rendered now, and not while a rollout is wanted or under way; and so does a Secret with tokens of earlier. One that somebody else
// controls is left alone.
//
// # Why that holds
//
// The name of a ConfigMap or Secret tells its contents and it cannot change, so whoever needs one again makes it again. It is made
// before the StatefulSet names it, but then it is what is rendered now. Secrets are not listed: which there are is in the status, with
// that of now in the first write of a pass, and one that was made in a pass which ended before that goes with the GarageCluster. A crash, a stale cache or a second leader can delete one that
// nothing names, and nothing else: the deletion carries the UID and resourceVersion that were read.
package configgc

import (
	"context"
	"errors"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/credentials"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
)

// World is what the decision rests on.
type World struct {
	// Configs are the GarageCluster's ConfigMaps with a configuration.
	Configs []corev1.ConfigMap
	// Secrets are the names on record of those with tokens.
	Secrets []string
	// StatefulSets and Pods are all that carry the GarageCluster's label, whoever controls them.
	StatefulSets []appsv1.StatefulSet
	Pods         []corev1.Pod
	// Rendered are the names of the ConfigMaps, and of the Secret, that are rendered now.
	Rendered map[string]bool
	// Rolling says that a rollout is wanted or under way.
	Rolling bool
}

// Plan is what nothing runs any more.
type Plan struct {
	Configs []corev1.ConfigMap
	// Secrets are names.
	Secrets []string
}

// Decide names what is to be deleted.
func Decide(w World) Plan {
	var plan Plan
	if w.Rolling {
		return plan
	}
	configs, secrets := map[string]bool{}, map[string]bool{}
	for _, set := range w.StatefulSets {
		note(configs, secrets, set.Spec.Template.Spec)
	}
	for _, pod := range w.Pods {
		note(configs, secrets, pod.Spec)
	}
	for _, config := range w.Configs {
		if !configs[config.Name] && !w.Rendered[config.Name] && config.DeletionTimestamp == nil {
			plan.Configs = append(plan.Configs, config)
		}
	}
	for _, secret := range w.Secrets {
		if !secrets[secret] && !w.Rendered[secret] {
			plan.Secrets = append(plan.Secrets, secret)
		}
	}
	return plan
}

// note adds the ConfigMaps and Secrets that a Pod needs to start.
func note(configs, secrets map[string]bool, spec corev1.PodSpec) {
	for _, volume := range spec.Volumes {
		if volume.ConfigMap != nil {
			configs[volume.ConfigMap.Name] = true
		}
		if volume.Secret != nil {
			secrets[volume.Secret.SecretName] = true
		}
	}
	for _, container := range slices.Concat(spec.InitContainers, spec.Containers) {
		for _, env := range container.Env {
			if env.ValueFrom != nil && env.ValueFrom.SecretKeyRef != nil {
				secrets[env.ValueFrom.SecretKeyRef.Name] = true
			}
		}
	}
}

// Act deletes what the plan names, each object in the state that was read, and a Secret only where it is the owner's. It returns the
// Secrets that need not be on record any more.
func Act(ctx context.Context, applier *apply.Applier, namespace string, owner types.UID, plan Plan) (gone []string, err error) {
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
	if by := metav1.GetControllerOf(&secret); by == nil || by.UID != owner || credentials.StaticName(by.Name, secret.Data) != name {
		return nil // it is none of them, whoever wrote its name down
	}
	return applier.Delete(ctx, &secret, apply.At(&secret))
}
