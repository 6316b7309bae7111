package scheduling

import (
	"context"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// This file checks the constraints that depend on where other Pods run. It considers the member's namespace only.

// whyRepelled returns a Pod that the required anti-affinity keeps the next Pod away from, or "".
func (r Restart) whyRepelled(ctx context.Context, live client.Reader, node *corev1.Node) (string, error) {
	affinity := ptr.Deref(r.Next.Spec.Affinity, corev1.Affinity{})
	rules := ptr.Deref(affinity.PodAntiAffinity, corev1.PodAntiAffinity{})
	for _, term := range rules.RequiredDuringSchedulingIgnoredDuringExecution {
		if !r.isLocal(term) {
			continue
		}

		near, _, err := r.findPods(ctx, live, node, term)
		if err != nil {
			return "", err
		}
		if i := slices.IndexFunc(near, r.cannotPreempt); i >= 0 {
			return "its required anti-affinity excludes the " + term.TopologyKey + " of Pod " + near[i].Name, nil
		}
	}
	return "", nil
}

// whyAlone returns a required Pod affinity that no Pod near the Node satisfies, or "".
func (r Restart) whyAlone(ctx context.Context, live client.Reader, node *corev1.Node) (string, error) {
	affinity := ptr.Deref(r.Next.Spec.Affinity, corev1.Affinity{})
	rules := ptr.Deref(affinity.PodAffinity, corev1.PodAffinity{})
	for _, term := range rules.RequiredDuringSchedulingIgnoredDuringExecution {
		if _, isKnown := r.selector(term).Requirements(); !isKnown || !r.isLocal(term) {
			continue
		}

		near, all, err := r.findPods(ctx, live, node, term)
		if err != nil {
			return "", err
		}
		isFirst := len(all) == 0 && r.selector(term).Matches(labels.Set(r.Next.Labels))
		if len(near) == 0 && !isFirst {
			return "its required Pod affinity matches no Pod in the same " + term.TopologyKey, nil
		}
	}
	return "", nil
}

// whySkewed returns a required topology spread constraint that the next Pod would violate on the Node, or "".
func (r Restart) whySkewed(ctx context.Context, live client.Reader, node *corev1.Node) (string, error) {
	for _, constraint := range r.Next.Spec.TopologySpreadConstraints {
		if constraint.WhenUnsatisfiable != corev1.DoNotSchedule {
			continue
		}
		if _, hasLabel := node.Labels[constraint.TopologyKey]; !hasLabel {
			return "its topology spread constraint needs the Node label " + constraint.TopologyKey, nil
		}

		exceeds, err := r.exceedsSkew(ctx, live, node, constraint)
		if err != nil {
			return "", err
		}
		if exceeds {
			return "it would exceed the maxSkew of its topology spread constraint for " + constraint.TopologyKey, nil
		}
	}
	return "", nil
}

func (r Restart) exceedsSkew(
	ctx context.Context, live client.Reader, node *corev1.Node, constraint corev1.TopologySpreadConstraint,
) (bool, error) {
	if ptr.Deref(constraint.NodeTaintsPolicy, corev1.NodeInclusionPolicyIgnore) == corev1.NodeInclusionPolicyHonor {
		return false, nil // which domains count would take the whole of every Node to tell
	}

	key := constraint.TopologyKey
	term := corev1.PodAffinityTerm{
		TopologyKey: key, LabelSelector: constraint.LabelSelector, MatchLabelKeys: constraint.MatchLabelKeys,
	}
	near, all, err := r.findPods(ctx, live, node, term)
	if err != nil || len(near) < int(constraint.MaxSkew) {
		return false, err
	}

	nodes, err := listNodes(ctx, live, client.HasLabels{key})
	if err != nil {
		return false, err
	}

	policy := ptr.Deref(constraint.NodeAffinityPolicy, corev1.NodeInclusionPolicyHonor)
	counts := map[string]int{node.Labels[key]: 0}
	for _, other := range nodes {
		if policy == corev1.NodeInclusionPolicyIgnore || whyUnselected(r.Next.Spec, other) == "" {
			counts[other.Labels[key]] += lists.Count(all, func(pod corev1.Pod) bool { return pod.Spec.NodeName == other.Name })
		}
	}

	fewest := slices.Min(slices.Collect(maps.Values(counts)))
	if len(counts) < int(ptr.Deref(constraint.MinDomains, 1)) {
		fewest = 0
	}
	if r.selector(term).Matches(labels.Set(r.Next.Labels)) {
		counts[node.Labels[key]]++
	}
	return counts[node.Labels[key]]-fewest > int(constraint.MaxSkew), nil
}

// isLocal reports whether the term selects Pods in exactly the member's namespace.
func (r Restart) isLocal(term corev1.PodAffinityTerm) bool {
	isOwn := func(namespace string) bool { return namespace == r.Pod.Namespace }
	return term.NamespaceSelector == nil && lists.All(term.Namespaces, isOwn)
}

// findPods returns the other Pods that the term selects: those in the Node's topology domain, and all of them.
func (r Restart) findPods(
	ctx context.Context, live client.Reader, node *corev1.Node, term corev1.PodAffinityTerm,
) (near, all []corev1.Pod, err error) {
	selector := r.selector(term)
	if _, selectsAny := selector.Requirements(); !selectsAny {
		return nil, nil, nil
	}

	var list corev1.PodList
	err = live.List(ctx, &list, client.InNamespace(r.Pod.Namespace), client.MatchingLabelsSelector{Selector: selector})
	all = lists.Filter(list.Items, r.isOther)
	domain, hasDomain := node.Labels[term.TopologyKey]
	if err != nil || len(all) == 0 || !hasDomain {
		return nil, all, err
	}

	nodes, err := listNodes(ctx, live, client.MatchingLabels{term.TopologyKey: domain})
	near = lists.Filter(all, func(pod corev1.Pod) bool {
		return slices.ContainsFunc(nodes, func(node *corev1.Node) bool { return node.Name == pod.Spec.NodeName })
	})
	return near, all, err
}

// selector returns the term's selector with the keys that refer to the labels of the next Pod. It selects nothing if
// such a label is not known before the Pod exists.
func (r Restart) selector(term corev1.PodAffinityTerm) labels.Selector {
	complete := term.LabelSelector.DeepCopy()
	for _, key := range slices.Concat(term.MatchLabelKeys, term.MismatchLabelKeys) {
		value, known := r.Next.Labels[key]
		if !known || complete == nil {
			return labels.Nothing()
		}

		operator := metav1.LabelSelectorOpIn
		if slices.Contains(term.MismatchLabelKeys, key) {
			operator = metav1.LabelSelectorOpNotIn
		}
		complete.MatchExpressions = append(complete.MatchExpressions,
			metav1.LabelSelectorRequirement{Key: key, Operator: operator, Values: []string{value}})
	}

	selector, err := metav1.LabelSelectorAsSelector(complete)
	if err != nil {
		return labels.Nothing()
	}
	return selector
}
