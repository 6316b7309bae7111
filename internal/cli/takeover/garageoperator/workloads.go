package garageoperator

import (
	"context"
	"maps"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// templateLabels returns the labels by which Holdfast selects the Pods of the member's workload.
func (m *member) templateLabels() map[string]string {
	found := map[string]string{}
	for _, key := range []string{
		v1beta2.LabelCluster, v1beta2.LabelNode, v1beta2.LabelTier, v1beta2.LabelStorageGroup, v1beta2.LabelNodeLocalPool,
		v1beta2.LabelScaleTarget,
	} {
		if value := m.next().Labels[key]; value != "" {
			found[key] = value
		}
	}
	return found
}

// podLabels returns the template's labels, and those that the operator sets on a running Pod.
func (m *member) podLabels(c *cluster) map[string]string {
	found := podspec.Overlay(takeover.MemberLabels(c.Name, m.node.Name), m.templateLabels())
	if m.node.InPool() {
		maps.Copy(found, render.MemberLabels(c.Name, m.node.Spec.NodeLocalPoolName, m.node.Spec.KubernetesNodeName))
	}
	return found
}

// podAnnotations marks a Pod of the old template, and tells the operator which token it accepts.
func (s *Source) podAnnotations(m *member) map[string]string {
	found := map[string]string{annotationReplaced: "true"}
	old, _ := s.runningConfig(m) // checked before the objects were saved
	ref := secretOf(&m.pod.Spec, "GARAGE_ADMIN_TOKEN", old.text("admin.admin_token_file"))
	if ref.Key == render.KeyAdminToken {
		found[v1beta2.AnnotationAdminTokenSecret] = ref.Name
	}
	return found
}

// successor returns the workload with Holdfast's immutable fields and the old Pod template.
func (s *Source) successor(c *cluster, m *member, siblings []*member) client.Object {
	template := *m.template.DeepCopy()
	template.Labels = podspec.Overlay(template.Labels, m.templateLabels())
	template.Annotations = podspec.Overlay(template.Annotations, s.podAnnotations(m))
	if m.node.InPool() {
		set := m.rendered.DaemonSet.DeepCopy()
		set.Spec.Template = onHostsOf(siblings, template)
		set.OwnerReferences = []metav1.OwnerReference{
			*metav1.NewControllerRef(c, v1beta2.GroupVersion.WithKind(v1beta2.KindGarageCluster)),
		}
		set.Annotations[annotationReplaced] = "true"
		return set
	}

	old := kube.Typed[appsv1.StatefulSet](m.workload)
	set := render.WithPVCTemplates(m.rendered.StatefulSet, old.Spec.VolumeClaimTemplates)
	for i := range set.Spec.VolumeClaimTemplates {
		claim := &set.Spec.VolumeClaimTemplates[i]
		claim.Labels = podspec.Overlay(claim.Labels, set.Spec.Selector.MatchLabels)
	}

	set.Spec.Template = template
	set.Annotations = map[string]string{annotationReplaced: "true"}
	set.OwnerReferences = []metav1.OwnerReference{
		*metav1.NewControllerRef(m.node, v1beta1.GroupVersion.WithKind(v1beta1.KindGarageNode)),
	}
	return set
}

// onHostsOf selects the members' Nodes by name. With a label, a DaemonSet controller that had not seen the label yet
// would delete every Pod.
func onHostsOf(members []*member, template corev1.PodTemplateSpec) corev1.PodTemplateSpec {
	hosts := &corev1.NodeSelector{}
	for _, m := range members {
		hosts.NodeSelectorTerms = append(hosts.NodeSelectorTerms, corev1.NodeSelectorTerm{
			MatchFields: []corev1.NodeSelectorRequirement{{
				Key:      metav1.ObjectNameField,
				Operator: corev1.NodeSelectorOpIn,
				Values:   []string{m.pod.Spec.NodeName},
			}},
		})
	}

	affinity := ptr.Deref(template.Spec.Affinity, corev1.Affinity{})
	affinity.NodeAffinity = &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: hosts}
	template.Spec.NodeSelector = nil
	template.Spec.Affinity = &affinity
	return template
}

// eachWorkload calls do with the members of one workload at a time, until it fails.
func (s *Source) eachWorkload(do func(c *cluster, members []*member) error) error {
	for _, saved := range s.objects.of(kindStatefulSet, kindDaemonSet) {
		for _, c := range s.clusters {
			members := lists.Filter(c.running(), func(m *member) bool { return m.workload == saved })
			if len(members) == 0 {
				continue
			}
			if err := do(c, members); err != nil {
				return err
			}
		}
	}
	return nil
}

// The values of vacate's wantReplaced parameter.
const (
	forSuccessor = true
	forOriginal  = false
)

// vacate deletes a workload without its Pods, unless it is already the wanted one. It reports whether the name is free.
func (s *Source) vacate(ctx context.Context, saved *object, wantReplaced bool) (bool, error) {
	live := &object{}
	live.SetGroupVersionKind(saved.GroupVersionKind())
	if err := s.Client.Get(ctx, client.ObjectKeyFromObject(saved), live); err != nil {
		return apierrors.IsNotFound(err), client.IgnoreNotFound(err)
	}

	isReplaced := live.GetAnnotations()[annotationReplaced] != ""
	if isReplaced == wantReplaced && live.GetDeletionTimestamp() == nil {
		return false, nil
	}

	err := takeover.Edit(ctx, s.Client, live, func(live *object) { removeFinalizers(live) })
	if err == nil {
		err = takeover.Orphan(ctx, s.Client, live)
	}
	if client.IgnoreNotFound(err) != nil {
		return false, err
	}
	return false, takeover.Waiting("%s is being replaced", describe(saved))
}

// editPods edits the members' current Pods, which may have been recreated since they were saved.
func (s *Source) editPods(ctx context.Context, members []*member, change func(*member, *corev1.Pod)) error {
	workload := members[0].workload
	pods, err := s.podsOf(ctx, workload.GetNamespace(), kube.Typed[appsv1.StatefulSet](workload).Spec.Selector)
	if err != nil {
		return err
	}

	for _, pod := range pods {
		for _, m := range members {
			if !m.runsIn(&pod) {
				continue
			}
			err := takeover.Edit(ctx, s.Client, &pod, func(pod *corev1.Pod) { change(m, pod) })
			if client.IgnoreNotFound(err) != nil {
				return err
			}
		}
	}
	return nil
}

// replaceWorkloads creates each successor as the operator's field manager, so that the operator's first update removes
// every field of the old template.
func (s *Source) replaceWorkloads(ctx context.Context) error {
	return s.eachWorkload(func(c *cluster, members []*member) error {
		free, err := s.vacate(ctx, members[0].workload, forSuccessor)
		if err != nil {
			return err
		}
		if !free { // an earlier run has done this
			return nil
		}

		err = s.editPods(ctx, members, func(m *member, pod *corev1.Pod) {
			removeFinalizers(pod)
			pod.Labels = podspec.Overlay(pod.Labels, m.podLabels(c))
			pod.Annotations = podspec.Overlay(pod.Annotations, s.podAnnotations(m))
		})
		if err != nil {
			return err
		}
		return s.Client.Create(ctx, s.successor(c, members[0], members), client.FieldOwner(controller.Owner))
	})
}

func (s *Source) restoreWorkloads(ctx context.Context) error {
	return s.eachWorkload(func(c *cluster, members []*member) error {
		free, err := s.vacate(ctx, members[0].workload, forOriginal)
		if err != nil {
			return err
		}
		if !free { // an earlier run has done this
			return nil
		}

		err = s.editPods(ctx, members, func(m *member, pod *corev1.Pod) {
			restoreKeys(pod.Labels, m.pod.Labels, m.podLabels(c))
			restoreKeys(pod.Annotations, m.pod.Annotations, s.podAnnotations(m))
		})
		if err != nil {
			return err
		}
		return s.Client.Create(ctx, forCreation(members[0].workload), takeover.FieldOwner)
	})
}

// restoreKeys gives each key of written its saved value in live, or deletes it if it had none.
func restoreKeys(live, saved, written map[string]string) {
	for key := range written {
		if value, had := saved[key]; had && live != nil {
			live[key] = value
		} else {
			delete(live, key)
		}
	}
}
