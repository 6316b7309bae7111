package scheduling

import (
	"context"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	resourcehelpers "k8s.io/component-helpers/resource"
	schedulinghelpers "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
)

// whyUnselected returns which setting of the Pod excludes the Node, or "". The API server rejects an invalid one.
func whyUnselected(spec corev1.PodSpec, node *corev1.Node) string {
	selected, _ := nodeaffinity.NewRequiredNodeAffinity(spec.NodeSelector, nil).Match(node)
	if !selected {
		return "its node selector does not match"
	}

	matches, err := nodeaffinity.NewRequiredNodeAffinity(nil, spec.Affinity).Match(node)
	if !matches && err == nil {
		return "its required node affinity does not match"
	}

	if spec.NodeName != "" && spec.NodeName != node.Name {
		return "its nodeName is " + spec.NodeName
	}
	return ""
}

// untolerated returns the first of the selected taints that keeps the next Pod off a Node.
func (r Restart) untolerated(
	ctx context.Context, taints []corev1.Taint, selects func(*corev1.Taint) bool,
) (corev1.Taint, bool) {
	// Admission and the DaemonSet controller add tolerations to each Pod, and will do so again.
	added := without(r.Pod.Spec.Tolerations, r.Current.Tolerations)
	tolerations := slices.Concat(r.Next.Spec.Tolerations, added)

	repels := func(taint *corev1.Taint) bool {
		return taint.Effect != corev1.TaintEffectPreferNoSchedule && selects(taint)
	}
	// An API server that does not support comparison operators rejects them.
	return schedulinghelpers.FindMatchingUntoleratedTaint(
		log.FromContext(ctx), taints, tolerations, repels, true /* comparisonOperators */)
}

// without returns the tolerations that are not among the others.
func without(tolerations, others []corev1.Toleration) []corev1.Toleration {
	return lists.Filter(tolerations, func(t corev1.Toleration) bool {
		return !slices.ContainsFunc(others, func(other corev1.Toleration) bool { return other.MatchToleration(&t) })
	})
}

// whyTooLarge returns a request that has grown beyond what the Node has left, or "". Any other request is met today.
func (r Restart) whyTooLarge(ctx context.Context, live client.Reader, node *corev1.Node) (string, error) {
	requests := requestsOf(r.Next.Spec)
	current := requestsOf(r.Current)
	granted := requestsOf(r.Pod.Spec)
	grown := lists.Filter(slices.Sorted(maps.Keys(requests)), func(name corev1.ResourceName) bool {
		request := requests[name]
		return request.Cmp(current[name]) > 0 && request.Cmp(granted[name]) > 0
	})
	if len(grown) == 0 || len(node.Status.Allocatable) == 0 {
		return "", nil
	}

	for _, name := range grown {
		request := requests[name]
		allocatable := node.Status.Allocatable[name]
		if request.Cmp(allocatable) > 0 {
			return fmt.Sprintf("it requests %s of %s, and the Node has %s", &request, name, &allocatable), nil
		}
	}

	others, err := r.listCompetitors(ctx, live)
	if err != nil {
		return "", err
	}
	for _, name := range grown {
		request := requests[name]
		left := node.Status.Allocatable[name].DeepCopy()
		for _, other := range others {
			left.Sub(requestsOf(other.Spec)[name])
		}
		if request.Cmp(left) > 0 {
			return fmt.Sprintf("it requests %s of %s, which is more than the other Pods leave", &request, name), nil
		}
	}
	return "", nil
}

// listCompetitors returns the Pods on the member's Node that would stay. An operator that is restricted to some
// namespaces sees only those in the member's.
func (r Restart) listCompetitors(ctx context.Context, live client.Reader) ([]corev1.Pod, error) {
	var list corev1.PodList
	onNode := client.MatchingFields{"spec.nodeName": r.Pod.Spec.NodeName}
	err := live.List(ctx, &list, onNode)
	if apierrors.IsForbidden(err) {
		err = live.List(ctx, &list, onNode, client.InNamespace(r.Pod.Namespace))
	}
	return lists.Filter(list.Items, r.cannotPreempt), err
}

// cannotPreempt reports whether another Pod is known to stay when the next Pod needs its place.
func (r Restart) cannotPreempt(other corev1.Pod) bool {
	keepsPriority := r.Next.Spec.PriorityClassName == r.Current.PriorityClassName
	outranks := schedulinghelpers.PodPriority(r.Pod) > schedulinghelpers.PodPriority(&other)
	return r.isOther(other) && keepsPriority && !outranks
}

// isOther reports whether the Pod is not the member's, and occupies a Node.
func (r Restart) isOther(pod corev1.Pod) bool {
	return pod.UID != r.Pod.UID && pod.Spec.NodeName != "" && pods.IsActive(&pod)
}

// requestsOf returns what the scheduler reserves for a Pod. A limit stands in for a missing request, which the API
// server fills in for a Pod, but not for a template.
func requestsOf(spec corev1.PodSpec) corev1.ResourceList {
	pod := &corev1.Pod{Spec: *spec.DeepCopy()}
	for _, containers := range [][]corev1.Container{pod.Spec.InitContainers, pod.Spec.Containers} {
		for i := range containers {
			requests := corev1.ResourceList{}
			maps.Copy(requests, containers[i].Resources.Limits)
			maps.Copy(requests, containers[i].Resources.Requests)
			containers[i].Resources.Requests = requests
		}
	}
	return resourcehelpers.PodRequests(pod, resourcehelpers.PodResourcesOptions{})
}
