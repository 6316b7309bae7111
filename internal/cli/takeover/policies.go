package takeover

import (
	"context"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// Matches reports whether a selector matches the labels. A nil or invalid selector matches nothing.
func Matches(selector *metav1.LabelSelector, set map[string]string) bool {
	parsed, err := metav1.LabelSelectorAsSelector(selector)
	return err == nil && parsed.Matches(labels.Set(set))
}

// FollowLabels gives the next labels to each selector of the scheduling rules for which lost is true.
func FollowLabels(
	affinity *corev1.Affinity, spread []corev1.TopologySpreadConstraint,
	lost func(*metav1.LabelSelector) bool, next map[string]string,
) {
	var selectors []*metav1.LabelSelector
	all := ptr.Deref(affinity, corev1.Affinity{})
	attracting := ptr.Deref(all.PodAffinity, corev1.PodAffinity{})
	repelling := corev1.PodAffinity(ptr.Deref(all.PodAntiAffinity, corev1.PodAntiAffinity{}))
	for _, rules := range []corev1.PodAffinity{attracting, repelling} {
		for _, term := range rules.RequiredDuringSchedulingIgnoredDuringExecution {
			selectors = append(selectors, term.LabelSelector)
		}
		for _, term := range rules.PreferredDuringSchedulingIgnoredDuringExecution {
			selectors = append(selectors, term.PodAffinityTerm.LabelSelector)
		}
	}

	for _, constraint := range spread {
		selectors = append(selectors, constraint.LabelSelector)
	}
	for _, selector := range selectors {
		if lost(selector) {
			*selector = metav1.LabelSelector{MatchLabels: maps.Clone(next)}
		}
	}
}

// LostPolicies returns the NetworkPolicies of all namespaces that select Pods in namespace, as their subject or as a
// peer, with a selector for which lost is true. If it may not read other namespaces, it adds a note to the plan.
func LostPolicies(
	ctx context.Context, c client.Reader, plan *Plan, namespace string, lost func(*metav1.LabelSelector) bool,
) ([]string, error) {
	return FindPolicies(ctx, c, plan, namespace,
		func(_ networkingv1.NetworkPolicySpec, selector *metav1.LabelSelector) bool { return lost(selector) })
}

// FindPolicies is like LostPolicies, for a condition that also depends on the policy.
func FindPolicies(
	ctx context.Context, c client.Reader, plan *Plan, namespace string,
	lost func(networkingv1.NetworkPolicySpec, *metav1.LabelSelector) bool,
) ([]string, error) {
	var list networkingv1.NetworkPolicyList
	var home corev1.Namespace
	err := c.Get(ctx, client.ObjectKey{Name: namespace}, &home)
	if err == nil {
		err = c.List(ctx, &list)
	}

	if apierrors.IsForbidden(err) {
		plan.Note("Make sure that no NetworkPolicy in another namespace needs the Pods' old labels. You may not read them")
		err = c.List(ctx, &list, client.InNamespace(namespace))
	}

	var names []string
	for _, policy := range list.Items {
		losesPods := func(peer networkingv1.NetworkPolicyPeer) bool {
			if peer.NamespaceSelector == nil {
				return policy.Namespace == namespace && lost(policy.Spec, peer.PodSelector)
			}
			isHomeUnread := home.Name == ""
			maySelectHome := isHomeUnread || Matches(peer.NamespaceSelector, home.Labels)
			return maySelectHome && lost(policy.Spec, peer.PodSelector)
		}
		if slices.ContainsFunc(peersOf(policy.Spec), losesPods) {
			names = append(names, policy.Namespace+"/"+policy.Name)
		}
	}
	return names, err
}

// peersOf returns the peers of all rules, and the policy's own Pods as another peer.
func peersOf(policy networkingv1.NetworkPolicySpec) []networkingv1.NetworkPolicyPeer {
	peers := []networkingv1.NetworkPolicyPeer{{PodSelector: &policy.PodSelector}}
	for _, rule := range policy.Ingress {
		peers = append(peers, rule.From...)
	}
	for _, rule := range policy.Egress {
		peers = append(peers, rule.To...)
	}
	return peers
}

// PortsOf returns the ports of all ingress and egress rules.
func PortsOf(policy networkingv1.NetworkPolicySpec) (ports []networkingv1.NetworkPolicyPort) {
	for _, rule := range policy.Ingress {
		ports = append(ports, rule.Ports...)
	}
	for _, rule := range policy.Egress {
		ports = append(ports, rule.Ports...)
	}
	return ports
}
