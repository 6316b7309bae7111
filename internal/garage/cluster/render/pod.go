package render

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// ContainerGarage is the name of a node's container.
const ContainerGarage = "garage"

// GracePeriodSeconds is the time between SIGTERM and SIGKILL. Ten seconds after SIGTERM, Garage cancels its open
// requests, and the cleanup of a cancelled overwrite can delete the object. A killed process runs no cleanup, and
// Garage saves nothing when it exits. The other three seconds allow for a container runtime that is slow to kill.
const GracePeriodSeconds int64 = 7

const (
	garageUser = 1000 // UID, GID and fsGroup
	// defaultLogFilter is the value of RUST_LOG if no log level is set.
	defaultLogFilter = "garage=info"
)

// podSpec returns a node's Pod spec. With the default security contexts, it meets the restricted Pod Security Standard.
func (p *Plan) podSpec(t template, configMap string, disks volumes) corev1.PodSpec {
	spec := corev1.PodSpec{
		AutomountServiceAccountToken: new(false),
		// A Service named garage-* would otherwise inject GARAGE_* variables.
		EnableServiceLinks:            new(false),
		TerminationGracePeriodSeconds: new(GracePeriodSeconds),
		ServiceAccountName:            t.serviceAccountName,
		HostUsers:                     p.cluster.Spec.HostUsers,
		ImagePullSecrets:              t.pullSecrets,
		NodeSelector:                  t.NodeSelector,
		Tolerations:                   t.Tolerations,
		Affinity:                      t.Affinity,
		PriorityClassName:             t.PriorityClassName,
		TopologySpreadConstraints:     t.TopologySpreadConstraints,
		SecurityContext:               cmp.Or(t.SecurityContext.DeepCopy(), p.defaults.SecurityContext(garageUser)),
		Containers:                    []corev1.Container{p.container(t)},
	}
	if retries := deref(p.cluster.Spec.Network).TCPRetries; retries > 0 {
		addSysctl(spec.SecurityContext, "net.ipv4.tcp_retries2", retries)
	}

	spec.Volumes, spec.Containers[0].VolumeMounts = mounts(configMap, disks)
	return spec
}

// addSysctl sets a sysctl unless the user has set it. Kubernetes accepts slashes in place of the dots.
func addSysctl(security *corev1.PodSecurityContext, name string, value int32) {
	isSet := func(s corev1.Sysctl) bool { return strings.ReplaceAll(s.Name, "/", ".") == name }
	if !slices.ContainsFunc(security.Sysctls, isSet) {
		security.Sysctls = append(security.Sysctls, corev1.Sysctl{Name: name, Value: strconv.Itoa(int(value))})
	}
}

func (p *Plan) container(t template) corev1.Container {
	out := corev1.Container{
		Name:            ContainerGarage,
		Image:           t.image,
		ImagePullPolicy: t.pullPolicy,
		Command:         []string{"/garage", "server"},
		Env:             p.env(t),
		EnvFrom:         t.EnvFrom,
		SecurityContext: cmp.Or(t.ContainerSecurityContext, podspec.Restricted()),
		Resources:       deref(t.Resources),
		// The status quotes the last log line of a crashed container.
		TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
		// The probe removes a hung node from the Service and counts it as disrupted without waiting for the operator.
		// Layout membership is handled by a label instead. Garage's health endpoint is unsuitable: it reports on the
		// entire cluster and would fail all Pods at once. The short period lets a started node become ready quickly.
		ReadinessProbe: cmp.Or(t.readinessProbe, &corev1.Probe{
			ProbeHandler:     corev1.ProbeHandler{TCPSocket: &corev1.TCPSocketAction{Port: intstr.FromString(PortS3)}},
			PeriodSeconds:    1,
			TimeoutSeconds:   1,
			FailureThreshold: 15,
		}),
	}
	for _, l := range p.listeners.all() {
		out.Ports = append(out.Ports, corev1.ContainerPort{Name: l.name, ContainerPort: l.port, Protocol: corev1.ProtocolTCP})
	}
	return out
}

// env returns the operator's variables followed by the user's. The user can override the logging variables; validation
// rejects the reserved ones.
func (p *Plan) env(t template) []corev1.EnvVar {
	own := []corev1.EnvVar{
		{Name: "GARAGE_CONFIG_FILE", Value: dirConfig + "/" + ConfigKey},
		{Name: "RUST_LOG", Value: cmp.Or(t.logging.Level, defaultLogFilter)},
	}
	if isTrue(t.logging.Syslog) {
		own = append(own, corev1.EnvVar{Name: "GARAGE_LOG_TO_SYSLOG", Value: "true"})
	}

	own = append(own, secretEnv("GARAGE_RPC_SECRET", p.rpc), secretEnv("GARAGE_ADMIN_TOKEN", p.admin))
	if p.metrics.Name != "" {
		own = append(own, secretEnv("GARAGE_METRICS_TOKEN", p.metrics))
	}
	return mergeEnv(own, t.Env)
}

func secretEnv(name string, secret SecretKey) corev1.EnvVar {
	return corev1.EnvVar{Name: name, ValueFrom: &corev1.EnvVarSource{SecretKeyRef: &corev1.SecretKeySelector{
		LocalObjectReference: corev1.LocalObjectReference{Name: secret.Name},
		Key:                  secret.Key,
	}}}
}

// Image returns the image of the Pod's Garage container, or "" if it has none.
func Image(pod corev1.PodSpec) string {
	return podspec.Container(pod.Containers, ContainerGarage).Image
}
