package natsconvert

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// Names that the chart uses.
const (
	containerNATS     = "nats"
	containerReloader = "reloader"
	containerExporter = "prom-exporter"
	volumeConfig      = "config"
	volumePID         = "pid"

	labelChart     = "helm.sh/chart"
	labelInstance  = "app.kubernetes.io/instance"
	labelComponent = "app.kubernetes.io/component"
)

// convertLabels keeps the Pods' labels and annotations, except those that the operator sets or that would become stale.
func (c *conversion) convertLabels() {
	template := c.StatefulSet.Spec.Template.DeepCopy()
	own := render.Labels(c.name)
	maps.DeleteFunc(template.Labels, func(key, _ string) bool {
		return own[key] != "" || key == labelChart || key == "app.kubernetes.io/version"
	})
	delete(template.Annotations, "checksum/config")
	delete(template.Annotations, "kubectl.kubernetes.io/restartedAt")

	c.spec.PodTemplate.Metadata.Labels = template.Labels
	c.spec.PodTemplate.Metadata.Annotations = template.Annotations
	c.Labels = podspec.Overlay(template.Labels, own)

	changes := lists.Map(c.changedLabels(), func(key string) string {
		return key + " (" + cmp.Or(c.Labels[key], "removed") + ")"
	})
	c.plan.Note("These Pod labels change: %s. Update any Cilium, Calico or Istio policy, PodMonitor or budget that "+
		"selects by them first, or it stops applying", strings.Join(changes, ", "))
}

// changedLabels returns the keys of the Pods' labels that are removed or get another value.
func (c *conversion) changedLabels() []string {
	old := c.StatefulSet.Spec.Template.Labels
	return lists.Filter(slices.Sorted(maps.Keys(old)), func(key string) bool { return c.Labels[key] != old[key] })
}

// stopsMatching reports whether a selector matches the release's Pods, but not those of the NatsCluster.
func (c *conversion) stopsMatching(selector *metav1.LabelSelector) bool {
	return takeover.Matches(selector, c.StatefulSet.Spec.Template.Labels) && !takeover.Matches(selector, c.Labels)
}

func (c *conversion) selectServers() map[string]string {
	return map[string]string{v1beta1.LabelCluster: c.name}
}

// convertPod puts everything that the operator does not replace into spec.podTemplate.
func (c *conversion) convertPod() {
	pod := c.StatefulSet.Spec.Template.Spec.DeepCopy()
	c.spec.Resources = c.server.Resources
	if podspec.Container(pod.Containers, containerExporter).Name != "" {
		c.plan.Note("The chart's exporter stays, so that your metrics keep their names. Holdfast's dashboard needs " +
			"spec.exporter instead")
	}

	isReplaced := func(container corev1.Container) bool {
		return container.Name == containerNATS || container.Name == containerReloader
	}
	sidecars := slices.DeleteFunc(pod.Containers, isReplaced)
	pod.Containers = append([]corev1.Container{c.convertContainer()}, sidecars...)
	if lists.All(sidecars, func(sidecar corev1.Container) bool { return sidecar.Name == containerExporter }) {
		pod.ShareProcessNamespace = nil // only the reloader needed it
	}
	c.drop("The chart's probes, shutdown settings and reloader. The operator has its own")

	pod.TerminationGracePeriodSeconds = nil
	pod.DeprecatedServiceAccount = ""
	if pod.ServiceAccountName != "" {
		pod.AutomountServiceAccountToken = cmp.Or(pod.AutomountServiceAccountToken, new(true))
	}

	c.keepUser(pod)
	c.convertVolumes(pod)
	takeover.FollowLabels(pod.Affinity, pod.TopologySpreadConstraints, c.stopsMatching, c.selectServers())
	c.spec.PodTemplate.Spec = patchOf(pod)
}

// convertContainer returns what the server's container has besides the chart's own settings.
func (c *conversion) convertContainer() corev1.Container {
	server := c.server.DeepCopy()
	server.Image = ""
	server.Command = nil
	server.Args = nil
	server.Resources = corev1.ResourceRequirements{}
	server.StartupProbe = nil
	server.ReadinessProbe = nil
	server.LivenessProbe = nil
	server.Lifecycle = nil
	if hook := deref(c.server.Lifecycle).PostStart; hook != nil {
		server.Lifecycle = &corev1.Lifecycle{PostStart: hook}
	}

	server.VolumeMounts = slices.DeleteFunc(server.VolumeMounts, func(mount corev1.VolumeMount) bool {
		return c.usedMounts[mount.MountPath] || mount.Name == volumePID
	})

	// Variables can only refer to earlier ones.
	var kept []corev1.EnvVar
	for _, env := range slices.Backward(server.Env) {
		refers := func(other corev1.EnvVar) bool { return strings.Contains(other.Value, "$("+env.Name+")") }
		isReplaced := c.usedVariables[env.Name] || env.Name == "POD_NAME"
		if !isReplaced || slices.ContainsFunc(kept, refers) {
			kept = slices.Insert(kept, 0, env)
		}
	}
	server.Env = kept

	server.Ports = nil
	for _, port := range c.server.Ports {
		isManaged := ports[port.Name] == int64(port.ContainerPort)
		if isManaged {
			port.Name = "" // the operator's name stays
		}
		if !isManaged || port.HostPort != 0 {
			server.Ports = append(server.Ports, port)
		}
	}
	return *server
}

// keepUser makes the servers run as the user that owns their files. The operator's init container and sidecar run as
// that user too, so it must be explicit.
func (c *conversion) keepUser(pod *corev1.PodSpec) {
	userOf := func(pod corev1.PodSpec) *int64 {
		server := podspec.Container(pod.Containers, containerNATS)
		return cmp.Or(deref(server.SecurityContext).RunAsUser, deref(pod.SecurityContext).RunAsUser)
	}

	server := &pod.Containers[0]
	pod.SecurityContext = new(deref(pod.SecurityContext))
	server.SecurityContext = new(deref(server.SecurityContext))
	running := deref(c.Pod)
	if userOf(*pod) != nil || userOf(running.Spec) != nil { // the platform may assign it
		return
	}

	reported := deref(deref(pods.Container(&running, containerNATS)).User).Linux // older kubelets report none
	if reported == nil && !officialImage.MatchString(c.server.Image) {
		c.plan.Block("The servers' user ID is unknown. Set container.merge.securityContext.runAsUser to that of the " +
			"image with helm upgrade. It is 0 for a copy of the official image")
		return
	}

	user := deref(reported).UID
	if user == 0 {
		c.plan.Note("The servers keep running as root, which owns their files")
	}
	server.SecurityContext.RunAsUser = &user
}

// convertVolumes keeps the volumes that a container still mounts.
func (c *conversion) convertVolumes(pod *corev1.PodSpec) {
	mounted := map[string]bool{}
	for _, container := range slices.Concat(pod.InitContainers, pod.Containers) {
		for _, mount := range container.VolumeMounts {
			mounted[mount.Name] = true
			isPVC := podspec.Volume(*pod, mount.Name).Name == ""
			if isPVC || mount.Name == volumeConfig {
				c.plan.Block("The container %s mounts the volume %s at %s, which would be lost. Remove that with helm "+
					"upgrade", container.Name, mount.Name, mount.MountPath)
			}
		}
	}

	pod.Volumes = slices.DeleteFunc(pod.Volumes, func(volume corev1.Volume) bool {
		return !mounted[volume.Name] || volume.Name == volumeConfig || volume.Name == volumePID
	})
}

// defaults are the values that the API server gives to the fields of a Pod or container.
var defaults = map[string]string{
	"dnsPolicy":                string(corev1.DNSClusterFirst),
	"schedulerName":            corev1.DefaultSchedulerName,
	"terminationMessagePath":   corev1.TerminationMessagePathDefault,
	"terminationMessagePolicy": string(corev1.TerminationMessageReadFile),
}

// patchOf returns a Pod spec as a patch without defaults. Its security contexts replace those of the operator.
func patchOf(pod *corev1.PodSpec) *runtime.RawExtension {
	pod.RestartPolicy = ""
	patch, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(pod) // cannot fail for API types
	containers := patch["containers"].([]any)
	for _, item := range append([]any{patch}, containers...) {
		maps.DeleteFunc(item.(map[string]any), func(key string, value any) bool {
			object, isObject := value.(map[string]any)
			isDefault := defaults[key] != "" && value == defaults[key]
			return isDefault || (key == "resources" && isObject && len(object) == 0)
		})
	}

	for _, item := range []any{patch, containers[0]} {
		item.(map[string]any)["securityContext"].(map[string]any)["$patch"] = "replace"
	}

	raw, _ := json.Marshal(patch) // it has only the types of JSON
	return &runtime.RawExtension{Raw: raw}
}
