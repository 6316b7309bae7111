package render

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// template holds the user's Pod settings, merged from the GarageCluster and the GarageNode.
type template struct {
	v1beta2.PodTemplate
	image              string
	pullPolicy         corev1.PullPolicy
	pullSecrets        []corev1.LocalObjectReference
	serviceAccountName string
	logging            v1beta2.Logging
	readinessProbe     *corev1.Probe // nil selects the default
}

func (t template) metadata() podspec.Metadata {
	return podspec.Metadata{Labels: t.PodLabels, Annotations: t.PodAnnotations}
}

// templateOf overrides the cluster's settings with the node's. Labels, annotations and environment variables are merged
// by name.
func (p *Plan) templateOf(node *v1beta1.GarageNode) template {
	spec := p.cluster.Spec
	own := node.Spec
	var probe *corev1.Probe
	if node.IsGateway() {
		probe = deref(spec.Gateway).ReadinessProbe.DeepCopy()
	}

	return template{
		readinessProbe:     probe,
		PodTemplate:        mergeTemplate(InheritedTemplate(p.cluster, node), own.PodTemplate),
		image:              p.ImageOf(node),
		pullPolicy:         cmp.Or(own.ImagePullPolicy, spec.ImagePullPolicy, corev1.PullIfNotPresent),
		pullSecrets:        orList(own.ImagePullSecrets, spec.ImagePullSecrets),
		serviceAccountName: cmp.Or(own.ServiceAccountName, spec.ServiceAccountName),
		logging: v1beta2.Logging{
			Level:    cmp.Or(own.Logging.Level, spec.Logging.Level),
			Syslog:   cmp.Or(own.Logging.Syslog, spec.Logging.Syslog),
			Journald: cmp.Or(own.Logging.Journald, spec.Logging.Journald),
		},
	}
}

func mergeTemplate(group, node v1beta2.PodTemplate) v1beta2.PodTemplate {
	out := v1beta2.PodTemplate{
		Resources:                 cmp.Or(node.Resources, group.Resources),
		NodeSelector:              group.NodeSelector,
		Tolerations:               orList(node.Tolerations, group.Tolerations),
		Affinity:                  cmp.Or(node.Affinity, group.Affinity),
		PodAnnotations:            podspec.Overlay(group.PodAnnotations, node.PodAnnotations),
		PodLabels:                 podspec.Overlay(group.PodLabels, node.PodLabels),
		PriorityClassName:         cmp.Or(node.PriorityClassName, group.PriorityClassName),
		SecurityContext:           cmp.Or(node.SecurityContext, group.SecurityContext),
		ContainerSecurityContext:  cmp.Or(node.ContainerSecurityContext, group.ContainerSecurityContext),
		TopologySpreadConstraints: orList(node.TopologySpreadConstraints, group.TopologySpreadConstraints),
		Env:                       mergeEnv(group.Env, node.Env),
		EnvFrom:                   orList(node.EnvFrom, group.EnvFrom),
	}
	if node.NodeSelector != nil {
		out.NodeSelector = node.NodeSelector
	}

	// Copy, so that the result does not alias either spec.
	return *out.DeepCopy()
}

// orList returns list, or other if list is nil. An explicitly empty list is an override.
func orList[T any](list, other []T) []T {
	if list != nil {
		return list
	}
	return other
}

// mergeEnv overrides the group's variables in place, keeping their order, and appends the node's other variables.
func mergeEnv(group, node []corev1.EnvVar) []corev1.EnvVar {
	out := slices.Clone(group)
	for _, variable := range node {
		at := slices.IndexFunc(out, func(other corev1.EnvVar) bool { return other.Name == variable.Name })
		if at < 0 {
			out = append(out, variable)
			continue
		}
		out[at] = variable
	}
	return out
}

// reserved are the environment variables through which the operator passes configuration and secrets.
var reserved = map[string]bool{
	"GARAGE_CONFIG_FILE": true, "GARAGE_RPC_SECRET": true, "GARAGE_RPC_SECRET_FILE": true, "GARAGE_ADMIN_TOKEN": true,
	"GARAGE_ADMIN_TOKEN_FILE": true, "GARAGE_METRICS_TOKEN": true, "GARAGE_METRICS_TOKEN_FILE": true,
}
