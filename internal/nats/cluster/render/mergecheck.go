package render

import (
	"fmt"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apiequality "k8s.io/apimachinery/pkg/api/equality"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// checkMerged rejects podTemplate changes to the configuration, version, shutdown hook and derived limits, and to
// fields that a StatefulSet overwrites or forbids.
func checkMerged(base, merged corev1.PodSpec) error {
	for _, rule := range slices.Concat(podRules(base, merged), containerRules(base, merged), volumeRules(base, merged)) {
		if rule.broken {
			return refuse(pathPodSpec+"."+rule.field, "%s", rule.message)
		}
	}
	return nil
}

// rule is one podTemplate constraint and whether it is violated.
type rule struct {
	field   string
	broken  bool
	message string
}

func podRules(base, merged corev1.PodSpec) []rule {
	const byStatefulSet = "is set by the StatefulSet and used for server discovery; remove it"
	grace := merged.TerminationGracePeriodSeconds
	lameDuck := *base.TerminationGracePeriodSeconds - shutdownTime
	return []rule{
		{
			field:   "restartPolicy",
			broken:  merged.RestartPolicy != "" && merged.RestartPolicy != corev1.RestartPolicyAlways,
			message: "must be Always",
		},
		{field: "hostname", broken: merged.Hostname != "", message: byStatefulSet},
		{field: "subdomain", broken: merged.Subdomain != "", message: byStatefulSet},
		{
			field:   "activeDeadlineSeconds",
			broken:  merged.ActiveDeadlineSeconds != nil,
			message: "would terminate the servers; remove it",
		},
		{
			field:   "ephemeralContainers",
			broken:  len(merged.EphemeralContainers) > 0,
			message: "cannot be part of a template; remove it",
		},
		{
			field:  "terminationGracePeriodSeconds",
			broken: grace == nil || *grace < lameDuck+minShutdownTime,
			message: fmt.Sprintf("must be at least %d: a server has %d seconds to move its clients, and then shuts down; "+
				"raise it, or lower spec.lameDuck.duration", lameDuck+minShutdownTime, lameDuck),
		},
		{
			field:  "dnsPolicy",
			broken: !resolvesServices(merged),
			message: "does not resolve Service names, which server discovery needs; with hostNetwork " +
				"set ClusterFirstWithHostNet",
		},
	}
}

// resolvesServices reports whether the Pod can use cluster DNS. With hostNetwork, ClusterFirst uses the node's DNS.
func resolvesServices(spec corev1.PodSpec) bool {
	switch spec.DNSPolicy {
	case corev1.DNSDefault:
		return false
	case corev1.DNSClusterFirstWithHostNet, corev1.DNSNone:
		return true
	case corev1.DNSClusterFirst: // handled below
	}
	return !spec.HostNetwork // unset is ClusterFirst
}

func containerRules(base, merged corev1.PodSpec) []rule {
	var rules []rule
	for _, want := range base.Containers {
		if containerNamed(merged, want.Name) == nil {
			field := fmt.Sprintf("containers[%s]", want.Name)
			rules = append(rules, rule{field: field, broken: true, message: "may not be removed or renamed"})
		}
	}

	if len(rules) > 0 {
		return rules
	}

	want := containerNamed(base, containerNATS)
	got := containerNamed(merged, containerNATS)
	at := func(field string) string { return fmt.Sprintf("containers[%s].%s", containerNATS, field) }
	rules = []rule{
		{field: at("image"), broken: got.Image != want.Image, message: "is set by spec.image and spec.version; remove it"},
		{
			field:   at("command"),
			broken:  !slices.Equal(got.Command, want.Command),
			message: "may not be changed: it selects the configuration file",
		},
		{
			field:   at("args"),
			broken:  len(got.Args) > 0,
			message: "may not be set: nats-server flags override the managed configuration",
		},
		{
			field:   at("resources"),
			broken:  !apiequality.Semantic.DeepEqual(got.Resources, want.Resources),
			message: "is set by spec.resources, which also determines GOMEMLIMIT and the JetStream memory limit; remove it",
		},
		{
			field:   at("lifecycle"),
			broken:  !sameStop(want.Lifecycle, got.Lifecycle),
			message: "may not change how a server is stopped, only add postStart",
		},
		{
			field:   at("restartPolicy"),
			broken:  got.RestartPolicy != nil && *got.RestartPolicy != corev1.ContainerRestartPolicyAlways,
			message: "must be Always",
		},
	}

	for _, port := range want.Ports {
		kept := slices.ContainsFunc(got.Ports, func(p corev1.ContainerPort) bool { return samePort(p, port) })
		message := fmt.Sprintf("must keep port %d as %s/TCP", port.ContainerPort, port.Name)
		rules = append(rules, rule{field: at("ports"), broken: !kept, message: message})
	}

	for _, mount := range want.VolumeMounts {
		kept := slices.ContainsFunc(got.VolumeMounts, func(m corev1.VolumeMount) bool {
			return apiequality.Semantic.DeepEqual(m, mount)
		})
		message := "must keep " + mount.MountPath + " as it is"
		rules = append(rules, rule{field: at("volumeMounts"), broken: !kept, message: message})
	}

	hidesData := slices.ContainsFunc(got.VolumeMounts, func(m corev1.VolumeMount) bool {
		return strings.HasPrefix(path.Clean(m.MountPath), dirData+"/")
	})
	return append(rules, rule{
		field:   at("volumeMounts"),
		broken:  hidesData,
		message: "may not mount below " + dirData + ": that could hide stream data",
	})
}

func containerNamed(spec corev1.PodSpec, name string) *corev1.Container {
	return lists.Find(spec.Containers, func(c corev1.Container) bool { return c.Name == name })
}

// samePort leaves hostPort and hostIP to the user.
func samePort(a, b corev1.ContainerPort) bool {
	return a.Name == b.Name && a.ContainerPort == b.ContainerPort && a.Protocol == b.Protocol
}

// sameStop reports whether two lifecycles are equal apart from postStart.
func sameStop(want, got *corev1.Lifecycle) bool {
	if got == nil {
		return false
	}
	stop := *got
	stop.PostStart = nil
	return apiequality.Semantic.DeepEqual(*want, stop)
}

func volumeRules(base, merged corev1.PodSpec) []rule {
	var rules []rule
	for _, want := range base.Volumes {
		rules = append(rules, rule{
			field:   fmt.Sprintf("volumes[%s]", want.Name),
			broken:  !slices.ContainsFunc(merged.Volumes, func(v corev1.Volume) bool { return sameVolume(v, want) }),
			message: "may not be removed or replaced",
		})
	}

	isData := func(v corev1.Volume) bool { return v.Name == volumeData }
	hasPVC := !slices.ContainsFunc(base.Volumes, isData) // with a PVC, the rendered Pod has no data volume
	return append(rules, rule{
		field:   fmt.Sprintf("volumes[%s]", volumeData),
		broken:  hasPVC && slices.ContainsFunc(merged.Volumes, isData),
		message: "is reserved for the JetStream PVC; choose another name",
	})
}

// sameVolume leaves the size and the medium of an emptyDir to the user, who can also replace it with a generic
// ephemeral volume.
func sameVolume(a, b corev1.Volume) bool {
	if (a.EmptyDir != nil || a.Ephemeral != nil) && b.EmptyDir != nil {
		a.EmptyDir = nil
		a.Ephemeral = nil
		b.EmptyDir = nil
	}
	return apiequality.Semantic.DeepEqual(a, b)
}
