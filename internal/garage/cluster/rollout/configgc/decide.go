package configgc

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
)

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
