package helmchart

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover/helmrelease"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/imageref"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// A conversion turns an installation into a GarageCluster, without any request. Its steps consume config, env and the
// mounts, and whatever is left over blocks the takeover.
type conversion struct {
	installation
	plan *takeover.Plan

	config     map[string]any
	env        []corev1.EnvVar
	usedMounts map[string]bool

	spec  v1beta2.GarageClusterSpec
	nodes []*v1beta1.GarageNode
	// metadata and data name the volume claim templates.
	metadata, data string
	// literals are the secrets that the release has in its configuration or environment.
	literals map[string][]byte
}

// convert does everything that does not depend on the layout.
func convert(in installation, plan *takeover.Plan) *conversion {
	c := &conversion{
		installation: in,
		plan:         plan,
		env:          slices.Clone(in.container().Env),
		usedMounts:   map[string]bool{},
		literals:     map[string][]byte{},
	}
	if c.readConfig() {
		c.convertSettings()
		c.convertDirectories()
		c.convertSecrets()
		c.rejectOtherSettings()
		c.convertPod()
		c.convertService()
	}
	return c
}

func (c *conversion) cluster() *v1beta2.GarageCluster {
	return &v1beta2.GarageCluster{
		TypeMeta:   metav1.TypeMeta{APIVersion: v1beta2.GroupVersion.String(), Kind: v1beta2.KindGarageCluster},
		ObjectMeta: metav1.ObjectMeta{Namespace: c.namespace, Name: c.set.Name},
		Spec:       c.spec,
	}
}

func (in installation) literalsName() string { return in.set.Name + "-helm-secrets" }

func (c *conversion) drop(what string) { c.plan.Dropped = append(c.plan.Dropped, what) }

// takeEnv removes a variable from c.env, and returns its last definition or the zero value.
func (c *conversion) takeEnv(name string) corev1.EnvVar {
	var found corev1.EnvVar
	for _, env := range c.env {
		if env.Name == name {
			found = env
		}
	}
	c.env = slices.DeleteFunc(c.env, func(env corev1.EnvVar) bool { return env.Name == name })
	return found
}

// newLabels returns the labels that every Pod has after the takeover.
func (in installation) newLabels() map[string]string {
	labels := podspec.Overlay(in.set.Spec.Template.Labels, render.Labels(in.set.Name))
	return podspec.Overlay(labels, render.SelectNodes(in.set.Name))
}

func (c *conversion) convertPod() {
	template := c.set.Spec.Template.DeepCopy()
	garage := c.container()
	configEnv := c.takeEnv("GARAGE_CONFIG_FILE")
	config := cmp.Or(configEnv.Value, "/etc/"+render.ConfigKey)
	for _, mount := range garage.VolumeMounts {
		if !c.usedMounts[mount.MountPath] && mount.MountPath != config && mount.MountPath != path.Dir(config) {
			c.plan.Block("The mount at %s would be lost. Remove it from extraVolumeMounts", mount.MountPath)
		}
	}

	saved := c.all.Get(kindPod, c.podName(0))
	first := deref(kube.Typed[corev1.Pod](saved))
	c.spec.Image = pinImage(garage.Image, &first)
	c.spec.ImagePullPolicy = garage.ImagePullPolicy
	c.spec.ImagePullSecrets = first.Spec.ImagePullSecrets // includes those of the ServiceAccount
	if account := c.all.Get(kindServiceAccount, template.Spec.ServiceAccountName); account != nil && !c.labelled(account) {
		c.spec.ServiceAccountName = account.GetName()
	}

	own := render.Labels(c.set.Name)
	maps.DeleteFunc(template.Labels, func(key, _ string) bool { return own[key] != "" || key == labelChart })
	delete(template.Annotations, "checksum/config")
	delete(template.Annotations, "kubectl.kubernetes.io/restartedAt")

	pod := template.Spec
	c.spec.Storage.PodTemplate = v1beta2.PodTemplate{
		NodeSelector:      pod.NodeSelector,
		Tolerations:       pod.Tolerations,
		Affinity:          pod.Affinity,
		PodLabels:         template.Labels,
		PodAnnotations:    template.Annotations,
		PriorityClassName: pod.PriorityClassName,
		// An empty security context is kept, so that the files keep their owner.
		SecurityContext:           new(deref(pod.SecurityContext)),
		ContainerSecurityContext:  new(deref(garage.SecurityContext)),
		TopologySpreadConstraints: pod.TopologySpreadConstraints,
		Env:                       c.env,
		EnvFrom:                   garage.EnvFrom,
	}

	if security := c.spec.Storage.SecurityContext; render.HasImageUser(pod) && security.Size() > 0 {
		security.RunAsUser = new(int64(0)) // the operator would add its own user
	}
	if len(garage.Resources.Limits)+len(garage.Resources.Requests) > 0 {
		c.spec.Storage.Resources = &garage.Resources
	}
	takeover.FollowLabels(c.spec.Storage.Affinity, c.spec.Storage.TopologySpreadConstraints,
		c.stopsMatching, render.SelectNodes(c.set.Name))
	c.rejectOtherPodFields()
}

// pinImage adds the running digest to an image whose tag can move.
func pinImage(image string, pod *corev1.Pod) string {
	ref := imageref.Parse(image)
	if !render.NamesVersion(image) && ref.Digest == "" {
		ref.Digest = imageref.Parse(deref(pods.Container(pod, render.ContainerGarage)).ImageID).Digest
	}
	return ref.String()
}

// The fields that the takeover converts or can ignore, in the form that otherFields takes.
const (
	knownPodFields = "affinity automountServiceAccountToken containers dnsPolicy=ClusterFirst enableServiceLinks " +
		"imagePullSecrets initContainers nodeSelector priorityClassName restartPolicy schedulerName=default-scheduler " +
		"securityContext serviceAccount serviceAccountName terminationGracePeriodSeconds tolerations " +
		"topologySpreadConstraints volumes"
	knownContainerFields = "env envFrom image imagePullPolicy livenessProbe name ports readinessProbe resources " +
		"securityContext startupProbe terminationMessagePath terminationMessagePolicy volumeMounts"
	knownServiceFields = "allocateLoadBalancerNodePorts=true clusterIP clusterIPs " +
		"externalTrafficPolicy healthCheckNodePort internalTrafficPolicy=Cluster ipFamilies ipFamilyPolicy loadBalancerIP " +
		"loadBalancerSourceRanges ports selector sessionAffinity=None type"
)

// rejectOtherPodFields blocks on each field of the Pod template that is neither converted nor at its default.
func (c *conversion) rejectOtherPodFields() {
	pod := c.set.Spec.Template.Spec
	garage := c.container()
	if garage.LivenessProbe != nil || garage.ReadinessProbe != nil || garage.StartupProbe != nil {
		c.drop("The chart's probes. The operator sets its own")
	}

	lost := slices.Concat(otherFields(&pod, knownPodFields), otherFields(&garage, knownContainerFields))
	if slices.ContainsFunc(garage.Ports, func(port corev1.ContainerPort) bool { return port.HostPort != 0 }) {
		lost = append(lost, "hostPort")
	}

	for _, container := range slices.Concat(pod.InitContainers, pod.Containers) {
		if !isGarage(container) && container.Name != "garage-init" {
			lost = append(lost, "container "+container.Name)
		}
	}

	for _, field := range lost {
		c.plan.Block("The Pod template has %s, which would be lost. Remove it with helm upgrade", field)
	}
}

// otherFields returns the set fields that known does not list as NAME or NAME=VALUE.
func otherFields(object any, known string) (names []string) {
	fields, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(object) // cannot fail for API types
	allowed := strings.Fields(known)
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		withValue := fmt.Sprint(name, "=", fields[name])
		if !slices.Contains(allowed, name) && !slices.Contains(allowed, withValue) {
			names = append(names, name)
		}
	}
	return names
}

// convertService keeps the name and number of each port, so that neither clients nor proxies see a change.
func (c *conversion) convertService() {
	service := kube.Typed[corev1.Service](c.all.Get(kindService, render.ServiceName(c.set.Name)))
	if service == nil || service.Spec.ClusterIP == corev1.ClusterIPNone {
		c.plan.Block("The release has no Service %s with a cluster IP. Restore it with helm upgrade", c.set.Name)
		return
	}

	spec := &v1beta2.ServiceSpec{
		Type:                     v1beta2.ServiceType(service.Spec.Type),
		Annotations:              helmrelease.UserKeys(service.Annotations),
		Labels:                   helmrelease.UserKeys(service.Labels),
		LoadBalancerIP:           service.Spec.LoadBalancerIP,
		LoadBalancerSourceRanges: service.Spec.LoadBalancerSourceRanges,
		ExternalTrafficPolicy:    string(service.Spec.ExternalTrafficPolicy),
	}
	if deref(service.Spec.IPFamilyPolicy) != corev1.IPFamilyPolicySingleStack {
		spec.IPFamilyPolicy = service.Spec.IPFamilyPolicy
		spec.IPFamilies = service.Spec.IPFamilies
	}

	for _, field := range otherFields(&service.Spec, knownServiceFields) {
		c.plan.Note("Service %s keeps its %s, but the manifests cannot restore that field", service.Name, field)
	}
	maps.DeleteFunc(spec.Labels, func(key, _ string) bool { return strings.HasPrefix(key, "app.kubernetes.io/") })
	spec.Ports = c.convertPorts(service)
	c.spec.Network.Service = spec
}

func (c *conversion) convertPorts(service *corev1.Service) (ports []v1beta2.ServicePort) {
	listeners, err := render.Listeners(c.cluster())
	if err != nil {
		return nil // validation reports it
	}

	for _, port := range service.Spec.Ports {
		listener := listeners.ListenerAt(c.portNumber(port.TargetPort))
		isCustomized := port.Name != listener || port.Port != c.portNumber(port.TargetPort) || port.NodePort != 0
		switch {
		case listener == render.PortS3 || listener == render.PortWeb:
			ports = append(ports, v1beta2.ServicePort{
				Listener: v1beta2.Listener(listener),
				Name:     port.Name,
				Port:     port.Port,
				NodePort: port.NodePort,
			})
		case listener == "": // nothing listens there
		case isCustomized || listener == render.PortRPC:
			c.plan.Block("Port %d of Service %s would be lost. Move it to a Service of your own", port.Port, service.Name)
		}
	}
	return ports
}

func (in installation) portNumber(port intstr.IntOrString) int32 {
	for _, named := range in.container().Ports {
		if port.Type == intstr.String && named.Name == port.StrVal {
			return named.ContainerPort
		}
	}
	return port.IntVal
}
