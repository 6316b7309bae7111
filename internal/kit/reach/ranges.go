// Package reach decides which clients a Service or a NetworkPolicy admits while an edit waits or is refused: those that
// both the running and the new spec admit. An invalid value removes nothing.
//
// Ranges, Peers and Rules are pure. A Narrower applies their results to live objects, and Changes reports them.
package reach

import (
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	netutils "k8s.io/utils/net"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

const (
	// Nobody is a source range that matches no client. An empty list would admit all.
	Nobody = "0.0.0.0/32"
	// Others stands for the clients that are lost when a list replaces no list.
	Others = "all other clients"
)

// Ranges returns the source ranges that admit exactly the addresses that both lists admit, and the running ranges that
// lose an address. An empty list admits everyone. With the arguments swapped, lost has the ranges that gain one.
func Ranges(running, wanted []string) (both, lost []string) {
	allowed := lists.Map(wanted, parseRange)
	if len(wanted) == 0 || !lists.All(allowed, netip.Prefix.IsValid) {
		return running, nil
	}
	if len(running) == 0 {
		return wanted, []string{Others}
	}

	for _, text := range running {
		has := parseRange(text)
		if !has.IsValid() || isCovered(has, allowed) {
			both = append(both, text)
			continue
		}
		lost = append(lost, text)
		both = append(both, lists.Filter(wanted, func(part string) bool { return includes(has, parseRange(part)) })...)
	}

	if len(both) == 0 {
		return []string{Nobody}, lost
	}
	return withoutRepeats(both), lost
}

// SourceRanges returns the source ranges of a Service. Its annotation counts only while its field is empty.
func SourceRanges(field []string, annotations map[string]string) []string {
	if len(field) > 0 {
		return field
	}
	return strings.Fields(strings.ReplaceAll(annotations[corev1.AnnotationLoadBalancerSourceRangesKey], ",", " "))
}

// IsRange reports whether the API server accepts the text as a CIDR range.
func IsRange(text string) bool { return parseRange(text).IsValid() }

// parseRange returns an invalid prefix if the API server would refuse the text. That accepts padding and leading zeros.
func parseRange(text string) netip.Prefix {
	_, network, err := netutils.ParseCIDRSloppy(strings.TrimSpace(text))
	if err != nil {
		return netip.Prefix{}
	}
	prefix, _ := netip.ParsePrefix(network.String())
	return prefix
}

func includes(wide, narrow netip.Prefix) bool {
	return wide.Bits() <= narrow.Bits() && wide.Contains(narrow.Addr())
}

// isCovered reports whether every address of the prefix is in one of the parts.
func isCovered(prefix netip.Prefix, parts []netip.Prefix) bool {
	parts = lists.Filter(parts, prefix.Overlaps)
	if len(parts) == 0 || slices.ContainsFunc(parts, func(part netip.Prefix) bool { return includes(part, prefix) }) {
		return len(parts) > 0
	}

	bytes := prefix.Addr().AsSlice()
	bytes[prefix.Bits()/8] |= 0x80 >> (prefix.Bits() % 8)
	upper, _ := netip.AddrFromSlice(bytes)
	half := prefix.Bits() + 1
	return isCovered(netip.PrefixFrom(prefix.Addr(), half), parts) && isCovered(netip.PrefixFrom(upper, half), parts)
}

func withoutRepeats(items []string) (unique []string) {
	for _, item := range items {
		if !slices.Contains(unique, item) {
			unique = append(unique, item)
		}
	}
	return unique
}
