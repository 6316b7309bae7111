package reach

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// A Peer is an entry in a rule of a NetworkPolicy.
type Peer = networkingv1.NetworkPolicyPeer

// maxOverlaps limits the peers that are built from two which merely overlap. Two lists of 64 could give 4096.
const maxOverlaps = 64

// Peers is like Ranges for the peers of a NetworkPolicy in the namespace. If both is empty but lost is not, the lists
// share no client. An address block and a selector share none, because Kubernetes does not define that.
func Peers(running, wanted []Peer, namespace string) (both []Peer, lost []string) {
	if len(wanted) == 0 || slices.ContainsFunc(wanted, func(peer Peer) bool { return CheckPeer(peer) != nil }) {
		return running, nil
	}
	if len(running) == 0 {
		return wanted, []string{Others}
	}

	var reduced []Peer
	for _, peer := range running {
		if isAmong(peer, wanted, namespace) {
			both = append(both, peer)
		} else {
			reduced = append(reduced, peer)
		}
	}

	limit := len(both) + len(wanted) + maxOverlaps
	for _, peer := range reduced {
		for _, other := range wanted {
			shared, exists := share(peer, other, namespace)
			if exists && len(both) < limit && !isAmong(shared, both, namespace) {
				both = append(both, shared)
			}
		}
	}
	return both, lists.Map(reduced, describePeer)
}

// CheckPeer returns why the API server would refuse the peer, or nil.
func CheckPeer(peer Peer) error {
	block := peer.IPBlock
	if (block != nil) == (peer.PodSelector != nil || peer.NamespaceSelector != nil) {
		return errors.New("needs either ipBlock, or podSelector or namespaceSelector")
	}
	if block == nil {
		_, podErr := metav1.LabelSelectorAsSelector(peer.PodSelector)
		_, namespaceErr := metav1.LabelSelectorAsSelector(peer.NamespaceSelector)
		return errors.Join(podErr, namespaceErr)
	}

	cidr := parseRange(block.CIDR)
	if !cidr.IsValid() {
		return fmt.Errorf("%q is not a CIDR range", block.CIDR)
	}
	for _, text := range block.Except {
		if except := parseRange(text); !includes(cidr, except) || except == cidr {
			return fmt.Errorf("the exception %q is not a CIDR range within %s", text, block.CIDR)
		}
	}
	return nil
}

func describePeer(peer Peer) string {
	if peer.IPBlock != nil {
		return peer.IPBlock.CIDR
	}
	text := "Pods"
	if len(requirementsOf(peer.PodSelector)) > 0 {
		text += " with " + metav1.FormatLabelSelector(peer.PodSelector)
	}
	if len(requirementsOf(peer.NamespaceSelector)) > 0 {
		text += " in namespaces with " + metav1.FormatLabelSelector(peer.NamespaceSelector)
	}
	return text
}

// isAmong reports whether one of the peers matches every client that narrow matches.
func isAmong(narrow Peer, peers []Peer, namespace string) bool {
	return slices.ContainsFunc(peers, func(wide Peer) bool { return peerIncludes(wide, narrow, namespace) })
}

func peerIncludes(wide, narrow Peer, namespace string) bool {
	if wide.IPBlock == nil && narrow.IPBlock == nil {
		return selectorIncludes(wide.PodSelector, narrow.PodSelector) &&
			selectorIncludes(namespacesOf(wide, namespace), namespacesOf(narrow, namespace))
	}
	if wide.IPBlock == nil || narrow.IPBlock == nil {
		return false
	}

	cidr := parseRange(narrow.IPBlock.CIDR)
	excepted := lists.Map(narrow.IPBlock.Except, parseRange)
	return includes(parseRange(wide.IPBlock.CIDR), cidr) && lists.All(wide.IPBlock.Except, func(text string) bool {
		return !cidr.Overlaps(parseRange(text)) || isCovered(parseRange(text), excepted)
	})
}

// share returns the peer that matches the clients of both a and b, and whether there can be any.
func share(a, b Peer, namespace string) (shared Peer, exists bool) {
	switch {
	case peerIncludes(a, b, namespace):
		return b, true
	case a.IPBlock != nil && b.IPBlock != nil:
		return shareBlocks(*a.IPBlock, *b.IPBlock)
	case a.IPBlock != nil || b.IPBlock != nil:
		return Peer{}, false
	}

	shared = Peer{
		PodSelector:       conjoin(a.PodSelector, b.PodSelector),
		NamespaceSelector: conjoin(namespacesOf(a, namespace), namespacesOf(b, namespace)),
	}
	return shared, canMatch(shared.PodSelector) && canMatch(shared.NamespaceSelector)
}

func shareBlocks(a, b networkingv1.IPBlock) (shared Peer, exists bool) {
	if includes(parseRange(a.CIDR), parseRange(b.CIDR)) {
		a, b = b, a
	}
	cidr := parseRange(a.CIDR)
	except := lists.Filter(slices.Concat(a.Except, b.Except), func(text string) bool {
		return cidr.Overlaps(parseRange(text))
	})

	exists = includes(parseRange(b.CIDR), cidr) && !isCovered(cidr, lists.Map(except, parseRange))
	return Peer{IPBlock: &networkingv1.IPBlock{CIDR: a.CIDR, Except: withoutRepeats(except)}}, exists
}

// namespacesOf spells out that a peer without a namespace selector is in the policy's namespace.
func namespacesOf(peer Peer, namespace string) *metav1.LabelSelector {
	own := metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelMetadataName: namespace}}
	return new(ptr.Deref(peer.NamespaceSelector, own))
}

func conjoin(a, b *metav1.LabelSelector) *metav1.LabelSelector {
	return &metav1.LabelSelector{MatchExpressions: slices.Concat(requirementsOf(a), requirementsOf(b))}
}

// requirementsOf returns the selector as expressions, in a stable order. A nil selector has none.
func requirementsOf(selector *metav1.LabelSelector) []metav1.LabelSelectorRequirement {
	if selector == nil {
		return nil
	}
	all := slices.Clone(selector.MatchExpressions)
	for _, key := range slices.Sorted(maps.Keys(selector.MatchLabels)) {
		all = append(all, metav1.LabelSelectorRequirement{
			Key: key, Operator: metav1.LabelSelectorOpIn, Values: []string{selector.MatchLabels[key]},
		})
	}
	return all
}

// opposites maps each operator of a selector to its negation.
var opposites = map[metav1.LabelSelectorOperator]metav1.LabelSelectorOperator{
	metav1.LabelSelectorOpIn:           metav1.LabelSelectorOpNotIn,
	metav1.LabelSelectorOpNotIn:        metav1.LabelSelectorOpIn,
	metav1.LabelSelectorOpExists:       metav1.LabelSelectorOpDoesNotExist,
	metav1.LabelSelectorOpDoesNotExist: metav1.LabelSelectorOpExists,
}

// selectorIncludes reports whether no labels can match narrow and fail a requirement of wide.
func selectorIncludes(wide, narrow *metav1.LabelSelector) bool {
	return lists.All(requirementsOf(wide), func(needed metav1.LabelSelectorRequirement) bool {
		needed.Operator = opposites[needed.Operator]
		return !canMatch(&metav1.LabelSelector{MatchExpressions: append(requirementsOf(narrow), needed)})
	})
}

// canMatch reports whether any labels match the selector. For each key, it tries the listed values, another value and
// the absence of the label.
func canMatch(selector *metav1.LabelSelector) bool {
	byKey := map[string][]metav1.LabelSelectorRequirement{}
	for _, requirement := range selector.MatchExpressions {
		byKey[requirement.Key] = append(byKey[requirement.Key], requirement)
	}

	for key, requirements := range byKey {
		parsed, err := metav1.LabelSelectorAsSelector(&metav1.LabelSelector{MatchExpressions: requirements})
		if err != nil {
			return true
		}
		values := lists.FlatMap(requirements, func(r metav1.LabelSelectorRequirement) []string { return r.Values })
		matches := func(value string) bool { return parsed.Matches(labels.Set{key: value}) }
		if !parsed.Matches(labels.Set{}) && !matches("another value") && !slices.ContainsFunc(values, matches) {
			return false
		}
	}
	return true
}
