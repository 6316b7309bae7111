package natsconvert

import (
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

const kindSecret = "Secret"

func (c *conversion) convertServices() {
	// The release has no policy, so ours would close ports that are in use, or open what another policy closes.
	c.spec.Monitor.NetworkPolicy = new(false)

	headless := c.name + "-headless"
	client := lists.Find(c.Services, func(service corev1.Service) bool { return service.Name == c.name })
	if client == nil || client.Spec.ClusterIP == corev1.ClusterIPNone {
		c.plan.Block("The release has no Service %s with a cluster IP. Restore it with helm upgrade", c.name)
	} else {
		c.convertClientService(client)
	}
	if c.StatefulSet.Spec.ServiceName != headless {
		c.plan.Refuse("The headless Service is not named %s, and a StatefulSet cannot change it. %s", headless, useBackup)
	}

	for _, service := range c.Services {
		if service.Name != c.name && service.Name != headless {
			c.keep("", "Service", service.Name)
		}
	}
}

func (c *conversion) convertClientService(service *corev1.Service) {
	template := v1beta1.ServiceTemplate{Annotations: maps.Clone(service.Annotations)}
	maps.DeleteFunc(template.Annotations, func(key, _ string) bool {
		domain, _, _ := strings.Cut(key, "/")
		return slices.Contains(toolDomains, domain)
	})

	if service.Spec.Type != corev1.ServiceTypeClusterIP {
		template.Type = service.Spec.Type
	}
	if service.Spec.Type == corev1.ServiceTypeLoadBalancer {
		template.LoadBalancerClass = deref(service.Spec.LoadBalancerClass)
		template.LoadBalancerSourceRanges = service.Spec.LoadBalancerSourceRanges
	}
	if template.Type != "" || len(template.Annotations) > 0 {
		c.spec.Service = &template
	}

	if !slices.ContainsFunc(service.Spec.Ports, func(port corev1.ServicePort) bool { return port.Name == portClient }) {
		c.plan.Block("Service %s leaves out the client port, which the operator would publish on it. Move its other ports "+
			"and its type to a Service of your own, and enable service.ports.nats", service.Name)
	}

	for _, port := range service.Spec.Ports {
		switch {
		case !targetsOwnListener(port):
			c.plan.Block("Port %d of Service %s leads to another port, and would reach the server directly. Move it to a "+
				"Service of your own", port.Port, service.Name)
		case ports[port.Name] != int64(port.Port) || port.Name == portRoutes:
			c.plan.Block("Port %d of Service %s would be lost. Move it to a Service of your own", port.Port, service.Name)
		case port.Name == portMonitor && template.Type != "":
			c.plan.Block("Port %d of Service %s has no authentication, so the operator leaves it off a %s. Disable "+
				"service.ports.monitor, or move it to a Service of your own", port.Port, service.Name, template.Type)
		case port.Name != portClient:
			c.spec.ServicePorts = append(c.spec.ServicePorts, v1beta1.ServicePort(port.Name))
		}
	}

	c.plan.Note("Port %s of Service %s is renamed to client. Refer to it by its number", portClient, service.Name)
	for _, key := range slices.Sorted(maps.Keys(template.Annotations)) {
		values := strings.Split(strings.ReplaceAll(template.Annotations[key], " ", ""), ",")
		if strings.Contains(key, "port") && slices.Contains(values, portClient) {
			c.plan.Block("The annotation %s of Service %s names the port %s, which is renamed. Use its number", key,
				service.Name, portClient)
		}
	}

	if fields := unrestorableFields(service); len(fields) > 0 {
		c.plan.Note("Service %s keeps its %s, but the manifests cannot restore that if it is deleted", service.Name,
			strings.Join(fields, ", "))
	}
}

func targetsOwnListener(port corev1.ServicePort) bool {
	target := port.TargetPort
	if target.StrVal != "" {
		return target.StrVal == port.Name
	}
	return target.IntVal == 0 || target.IntVal == port.Port
}

// isUserLabel reports whether a label comes from neither the chart nor a tool.
func isUserLabel(key string) bool {
	domain, _, _ := strings.Cut(key, "/")
	isTool := slices.Contains(toolDomains, domain) || strings.HasSuffix(domain, "fluxcd.io")
	return !isTool && domain != "app.kubernetes.io"
}

// toolDomains are the prefixes of the annotations with which tools track their objects.
var toolDomains = []string{
	"meta.helm.sh", "helm.sh", "kubectl.kubernetes.io", "argocd.argoproj.io", "holdfast.dev", v1beta1.GroupVersion.Group,
}

// unrestorableFields returns the fields that spec.service lacks and that do not have their default.
func unrestorableFields(service *corev1.Service) []string {
	spec := service.Spec
	isSet := map[string]bool{
		"externalIPs":           len(spec.ExternalIPs) > 0,
		"externalTrafficPolicy": spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal,
		"internalTrafficPolicy": deref(spec.InternalTrafficPolicy) == corev1.ServiceInternalTrafficPolicyLocal,
		"ipFamilies":            len(spec.IPFamilies) > 1,
		"labels":                slices.ContainsFunc(slices.Collect(maps.Keys(service.Labels)), isUserLabel),
		"loadBalancerIP":        spec.LoadBalancerIP != "",
		"node ports":            spec.Type == corev1.ServiceTypeNodePort,
		"sessionAffinity":       spec.SessionAffinity == corev1.ServiceAffinityClientIP,
		"trafficDistribution":   spec.TrafficDistribution != nil,
	}
	return lists.Filter(slices.Sorted(maps.Keys(isSet)), func(field string) bool { return isSet[field] })
}

func (c *conversion) keep(group, kind, name string) {
	c.Keep = append(c.Keep, corev1.TypedLocalObjectReference{APIGroup: &group, Kind: kind, Name: name})
}

// convertOthers keeps every object of the release that the NatsCluster does not replace.
func (c *conversion) convertOthers() {
	config := deref(podspec.Volume(c.StatefulSet.Spec.Template.Spec, volumeConfig).ConfigMap).Name
	hasBox := false
	for _, object := range c.Release.Others {
		kind := object.GroupVersionKind()
		isReplaced := kind.Kind == "PodDisruptionBudget" || (kind.Kind == "ConfigMap" && object.GetName() == config)
		switch {
		case object.GetLabels()[labelComponent] == "nats-box" && !c.isReferenced(object):
			hasBox = true
		case kind.Kind == "PodMonitor" && c.losesServers("", object.Object["spec"]):
			c.replacePodMonitor(object)
		case !isReplaced:
			c.keep(kind.Group, kind.Kind, object.GetName())
			if c.losesServers("", object.Object["spec"]) {
				c.plan.Block("%s %s selects the Pods by a label that changes. Select them by another Pod label", kind.Kind,
					object.GetName())
			}
		}
	}

	if hasBox {
		c.drop("nats-box, which helm uninstall removes")
	}
	if len(c.Keep) > 0 {
		names := lists.Map(c.Keep, func(ref corev1.TypedLocalObjectReference) string { return ref.Kind + " " + ref.Name })
		c.plan.Note("These objects survive helm uninstall. Keep them in Git: %s", strings.Join(names, ", "))
	}
}

// losesServers reports whether a field of any kind of object has a selector that would stop matching the servers.
func (c *conversion) losesServers(field string, value any) bool {
	isSelector := strings.HasSuffix(strings.ToLower(field), "selector") && field != "namespaceSelector"
	switch value := value.(type) {
	case string: // an expression, as in a Calico policy
		mentions := func(key string) bool { return strings.Contains(value, key) }
		return isSelector && slices.ContainsFunc(c.changedLabels(), mentions)
	case []any:
		return slices.ContainsFunc(value, func(item any) bool { return c.losesServers(field, item) })
	case map[string]any:
		if isSelector && c.stopsMatching(selectorIn(value)) {
			return true
		}
		return slices.ContainsFunc(slices.Collect(maps.Keys(value)), func(key string) bool {
			return c.losesServers(key, value[key])
		})
	}
	return false
}

func (c *conversion) isReferenced(object unstructured.Unstructured) bool {
	_, secrets := References(c.StatefulSet, c.Options)
	return object.GetKind() == kindSecret && slices.Contains(secrets, object.GetName())
}

// selectorIn converts the fields of a label selector. It returns nil if they are invalid.
func selectorIn(fields map[string]any) *metav1.LabelSelector {
	var selector metav1.LabelSelector
	if runtime.DefaultUnstructuredConverter.FromUnstructured(fields, &selector) != nil {
		return nil
	}
	return &selector
}

// replacePodMonitor adds a copy of a PodMonitor that selects the servers by their new label.
func (c *conversion) replacePodMonitor(monitor unstructured.Unstructured) {
	spec, _, _ := unstructured.NestedMap(monitor.Object, "spec") // it has a selector
	spec["selector"] = map[string]any{"matchLabels": map[string]any{v1beta1.LabelCluster: c.name}}
	labels := monitor.GetLabels()
	maps.DeleteFunc(labels, func(key, _ string) bool {
		return key == labelChart || render.Labels(c.name)[key] != "" || strings.Contains(key, "fluxcd.io/")
	})

	next := &unstructured.Unstructured{Object: map[string]any{"spec": spec}}
	next.SetGroupVersionKind(monitor.GroupVersionKind())
	next.SetNamespace(c.Cluster.Namespace)
	next.SetName(monitor.GetName() + "-servers")
	next.SetLabels(labels)
	c.Result.Others = append(c.Result.Others, next)
}
