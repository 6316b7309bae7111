package render

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// Started describes the workload of a node that has started. The zero value stands for a new node.
type Started struct {
	// Template is the workload's Pod template.
	Template corev1.PodTemplateSpec
	// NeedsNewPod is true if the node gets the current ImageSource although its revision stays the same.
	NeedsNewPod bool
}

func (s Started) hasRevision(configHash, podSpecHash string) bool {
	return hasRevision(s.Template.Annotations, configHash, podSpecHash)
}

// startedPool combines the members of a pool, which share their template.
func (p *Plan) startedPool(name string) Started {
	var pool Started
	for _, member := range p.started {
		if member.Template.Labels[v1beta2.LabelNodeLocalPool] == name {
			pool.Template = member.Template
			pool.NeedsNewPod = pool.NeedsNewPod || member.NeedsNewPod
		}
	}
	return pool
}

// finish adds the defaults to a node's Pod template, and sets its revision. A node that is otherwise up to date gets
// nothing that would restart it.
func (p *Plan) finish(
	out *Node, set *metav1.ObjectMeta, pod *corev1.PodTemplateSpec, t template, started Started, members ...Deployed,
) {
	p.defaults.Runtime.ApplyTo(pod)
	p.completeSecurity(&pod.Spec, t)
	p.keepEphemeralGracePeriod(pod, out.ConfigHash, started)
	out.PodSpecHash = p.stamp(set, pod, out.ConfigMap.Name, out.ConfigHash)
	p.chooseLaunch(out, members).applyTo(pod)

	source := p.defaults.ImageSource
	if started.hasRevision(out.ConfigHash, out.PodSpecHash) && !started.NeedsNewPod {
		source = podspec.ImageSourceOf(started.Template.ObjectMeta)
	}
	source.ApplyTo(pod)
	out.PodMetadata.Defaults = p.defaults
}

// keepEphemeralGracePeriod gives a storage node on an EmptyDir the grace period that it has started with, if nothing
// else has changed. A restart would lose its data, so a rollout would wait forever.
func (p *Plan) keepEphemeralGracePeriod(pod *corev1.PodTemplateSpec, configHash string, started Started) {
	if EphemeralVolume(pod.Spec) == "" || pod.Labels[v1beta2.LabelTier] == v1beta2.TierGateway {
		return
	}

	kept := *pod
	kept.Spec.TerminationGracePeriodSeconds = started.Template.Spec.TerminationGracePeriodSeconds
	if started.hasRevision(configHash, p.podSpecHash(&kept)) {
		*pod = kept
	}
}

// completeSecurity adds the defaults that the user's security contexts leave unset. An empty context asks for none.
// Root gets none either, because it needs its capabilities in the directories of other users.
func (p *Plan) completeSecurity(pod *corev1.PodSpec, t template) {
	security := pod.SecurityContext
	security.FSGroupChangePolicy = cmp.Or(security.FSGroupChangePolicy, new(corev1.FSGroupChangeOnRootMismatch))

	user := userOf(*pod)
	if p.asWritten || (user != nil && *user == 0) {
		return
	}

	if hasSettings(t.SecurityContext) {
		completePodSecurity(security, p.defaults.SecurityContext(garageUser))
	}
	if hasSettings(t.ContainerSecurityContext) && !HasImageUser(*pod) {
		completeContainerSecurity(pod.Containers[0].SecurityContext)
	}
}

// LacksSecurityDefaults reports whether a Pod was made without completeSecurity, as before a takeover. That function
// sets the policy, and names a user if the context has an fsGroup.
func LacksSecurityDefaults(pod corev1.PodSpec) bool {
	security := deref(pod.SecurityContext)
	return security.FSGroupChangePolicy == nil || (security.FSGroup != nil && HasImageUser(pod))
}

func hasSettings[T any](context *T) bool {
	return context != nil && !equality.Semantic.DeepEqual(context, new(T))
}

// userOf returns the user ID that the Pod names for Garage, or nil.
func userOf(pod corev1.PodSpec) *int64 {
	container := deref(podspec.Container(pod.Containers, ContainerGarage).SecurityContext)
	return cmp.Or(container.RunAsUser, deref(pod.SecurityContext).RunAsUser)
}

// HasImageUser reports whether Garage runs as root because the Pod neither names a user nor demands another one.
func HasImageUser(pod corev1.PodSpec) bool {
	container := deref(podspec.Container(pod.Containers, ContainerGarage).SecurityContext)
	return userOf(pod) == nil && !isTrue(cmp.Or(container.RunAsNonRoot, deref(pod.SecurityContext).RunAsNonRoot))
}

func completePodSecurity(own, defaults *corev1.PodSecurityContext) {
	leavesUserToPlatform := own.RunAsNonRoot != nil && own.RunAsUser == nil
	if !leavesUserToPlatform {
		own.RunAsUser = cmp.Or(own.RunAsUser, defaults.RunAsUser)
		own.RunAsGroup = cmp.Or(own.RunAsGroup, defaults.RunAsGroup)
		own.FSGroup = cmp.Or(own.FSGroup, defaults.FSGroup)
	}
	own.RunAsNonRoot = cmp.Or(own.RunAsNonRoot, defaults.RunAsNonRoot)
	own.SeccompProfile = cmp.Or(own.SeccompProfile, defaults.SeccompProfile)
}

func completeContainerSecurity(own *corev1.SecurityContext) {
	// Kubernetes rejects both of these together with allowPrivilegeEscalation: false.
	if isTrue(own.Privileged) || slices.Contains(deref(own.Capabilities).Add, "CAP_SYS_ADMIN") {
		return
	}

	defaults := podspec.Restricted()
	own.AllowPrivilegeEscalation = cmp.Or(own.AllowPrivilegeEscalation, defaults.AllowPrivilegeEscalation)
	own.ReadOnlyRootFilesystem = cmp.Or(own.ReadOnlyRootFilesystem, defaults.ReadOnlyRootFilesystem)
	own.Capabilities = cmp.Or(own.Capabilities, defaults.Capabilities)
	own.Capabilities.Drop = orList(own.Capabilities.Drop, defaults.Capabilities.Drop)
}
