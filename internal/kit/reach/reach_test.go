package reach

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

func TestRanges(t *testing.T) {
	for name, c := range map[string]struct{ running, wanted, both, lost string }{
		"removed":      {running: "10.0.0.0/8 fd00::/8", wanted: "10.0.0.0/8", both: "10.0.0.0/8", lost: "fd00::/8"},
		"added":        {running: "10.0.0.0/8", wanted: "10.0.0.0/8 fd00::/8", both: "10.0.0.0/8"},
		"no ranges":    {running: "10.0.0.0/8", both: "10.0.0.0/8"},
		"first range":  {wanted: "10.0.0.0/8", both: "10.0.0.0/8", lost: Others},
		"split in two": {running: "10.0.0.0/8", wanted: "10.0.0.0/9 10.128.0.0/9", both: "10.0.0.0/8"},
		"replaced":     {running: "10.0.0.0/8", wanted: "192.0.2.0/24", both: Nobody, lost: "10.0.0.0/8"},
		"no mask":      {running: "203.0.113.5/32", wanted: "203.0.113.5", both: "203.0.113.5/32"},
		"one mistyped": {running: "10.0.0.0/8 fd00::/8", wanted: "10.0.0.0/88 fd00::/8", both: "10.0.0.0/8 fd00::/8"},
		"all of IPv4":  {running: "10.0.0.0/8 fd00::/8", wanted: "0.0.0.0/0", both: "10.0.0.0/8", lost: "fd00::/8"},
	} {
		both, lost := Ranges(strings.Fields(c.running), strings.Fields(c.wanted))

		if got := strings.Join(both, " "); got != c.both {
			t.Errorf("%s: both = %q, want %q", name, got, c.both)
		}
		if got := strings.Join(lost, " "); got != c.lost {
			t.Errorf("%s: lost = %q, want %q", name, got, c.lost)
		}
	}
}

func some[T any](random *rand.Rand, most int, generate func() T) (items []T) {
	for range random.IntN(most + 1) {
		items = append(items, generate())
	}
	return items
}

// addresses has every address that randomRange can match, and one of each family that it cannot.
func addresses() (all []netip.Addr) {
	for i := range 17 {
		all = append(all, netip.MustParseAddr(fmt.Sprintf("10.0.0.%d", i)), netip.MustParseAddr(fmt.Sprintf("fd00::%x", i)))
	}
	return all
}

func randomRange(random *rand.Rand) string {
	if random.IntN(4) == 0 {
		return fmt.Sprintf("fd00::%x/%d", random.IntN(16), 124+random.IntN(5))
	}
	return fmt.Sprintf("10.0.0.%d/%d", random.IntN(16), 28+random.IntN(5))
}

func inAny(ranges []string, address netip.Addr) bool {
	return slices.ContainsFunc(ranges, func(text string) bool { return netip.MustParsePrefix(text).Contains(address) })
}

func TestRangesAdmitNeverMoreAndNeverLess(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	admits := func(ranges []string, address netip.Addr) bool { return len(ranges) == 0 || inAny(ranges, address) }
	for range 2000 {
		running := some(random, 4, func() string { return randomRange(random) })
		wanted := some(random, 4, func() string { return randomRange(random) })

		both, lost := Ranges(running, wanted)

		losesAny := false
		for _, address := range addresses() {
			want := admits(running, address) && admits(wanted, address)
			if got := admits(both, address); got != want {
				t.Fatalf("%v and %v give %v: admits %s = %t, want %t", running, wanted, both, address, got, want)
			}
			losesAny = losesAny || (admits(running, address) && !want)
		}
		if got := len(lost) > 0; got != losesAny {
			t.Fatalf("%v and %v: lost = %v, want any: %t", running, wanted, lost, losesAny)
		}
	}
}

func randomSelector(random *rand.Rand, keys, values []string) *metav1.LabelSelector {
	pick := func(from []string) string { return from[random.IntN(len(from))] }
	return &metav1.LabelSelector{MatchExpressions: some(random, 2, func() metav1.LabelSelectorRequirement {
		operator := pick([]string{"In", "In", "NotIn", "Exists", "DoesNotExist"})
		requirement := metav1.LabelSelectorRequirement{Key: pick(keys), Operator: metav1.LabelSelectorOperator(operator)}
		if strings.HasSuffix(operator, "In") {
			requirement.Values = []string{pick(values), pick(values)}
		}
		return requirement
	})}
}

func randomPeer(random *rand.Rand) (peer Peer) {
	kind := random.IntN(4)
	if kind == 0 {
		peer.IPBlock = &networkingv1.IPBlock{CIDR: randomRange(random)}
		peer.IPBlock.Except = some(random, 2, func() string { return randomRange(random) })
		if CheckPeer(peer) != nil {
			peer.IPBlock.Except = nil
		}
	}
	if kind == 1 || kind == 3 {
		peer.PodSelector = randomSelector(random, []string{"app", "tier"}, []string{"a", "b"})
	}
	if kind >= 2 {
		peer.NamespaceSelector = randomSelector(random, []string{corev1.LabelMetadataName}, []string{"own", "other"})
	}
	return peer
}

// A visitor is an external address, or else a Pod.
type visitor struct {
	address   netip.Addr
	namespace string
	labels    labels.Set
}

func (v visitor) matches(peer Peer) bool {
	if peer.IPBlock != nil || v.address.IsValid() {
		return peer.IPBlock != nil && inAny([]string{peer.IPBlock.CIDR}, v.address) && !inAny(peer.IPBlock.Except, v.address)
	}
	selects := func(selector *metav1.LabelSelector, has labels.Set) bool {
		parsed, _ := metav1.LabelSelectorAsSelector(selector)
		return parsed.Matches(has)
	}
	inNamespace := v.namespace == "own"
	if peer.NamespaceSelector != nil {
		inNamespace = selects(peer.NamespaceSelector, labels.Set{corev1.LabelMetadataName: v.namespace})
	}
	return inNamespace && (peer.PodSelector == nil || selects(peer.PodSelector, v.labels))
}

func TestPeersAdmitNeverMoreAndNeverLess(t *testing.T) {
	visitors := lists.Map(addresses(), func(address netip.Addr) visitor { return visitor{address: address} })
	for _, namespace := range []string{"own", "other", "third"} {
		for _, pod := range []labels.Set{{}, {"app": "a"}, {"app": "c"}, {"tier": "b"}, {"app": "b", "tier": "a"}} {
			visitors = append(visitors, visitor{namespace: namespace, labels: pod})
		}
	}

	random := rand.New(rand.NewPCG(1, 0))
	for range 500 {
		running := append(some(random, 2, func() Peer { return randomPeer(random) }), randomPeer(random))
		wanted := append(some(random, 2, func() Peer { return randomPeer(random) }), randomPeer(random))

		both, lost := Peers(running, wanted, "own")

		for _, v := range visitors {
			had := slices.ContainsFunc(running, v.matches)
			want := had && slices.ContainsFunc(wanted, v.matches)
			if got := slices.ContainsFunc(both, v.matches); got != want {
				t.Fatalf("%v and %v give %v: admits %v = %t, want %t", running, wanted, both, v, got, want)
			}
			if had && !want && len(lost) == 0 {
				t.Fatalf("%v and %v: the loss of %v is not reported", running, wanted, v)
			}
		}
		if slices.ContainsFunc(both, func(peer Peer) bool { return CheckPeer(peer) != nil }) {
			t.Fatalf("%v and %v give the invalid %v", running, wanted, both)
		}
	}
}

func TestInvalidPeerRemovesNothing(t *testing.T) {
	running := []Peer{{IPBlock: &networkingv1.IPBlock{CIDR: "203.0.113.5/32"}}}
	for name, peer := range map[string]Peer{
		"no mask":           {IPBlock: &networkingv1.IPBlock{CIDR: "203.0.113.5"}},
		"foreign exception": {IPBlock: &networkingv1.IPBlock{CIDR: "10.0.0.0/8", Except: []string{"192.0.2.0/24"}}},
		"empty":             {},
		"invalid label":     {PodSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"a b": "c"}}},
	} {
		both, _ := Peers(running, []Peer{peer}, "own")

		if diff := cmp.Diff(running, both); diff != "" {
			t.Errorf("%s: (-want +got)\n%s", name, diff)
		}
	}
}

func TestServiceThatIsClosedAlreadyIsReported(t *testing.T) {
	closed := &corev1.Service{Spec: corev1.ServiceSpec{
		Type: corev1.ServiceTypeLoadBalancer, LoadBalancerSourceRanges: []string{Nobody},
	}}
	for wanted, want := range map[string]int{"203.0.113.5": 1, "": 1, Nobody: 0} {
		narrower := &Narrower{Applier: &apply.Applier{}}

		narrower.Service(t.Context(), closed, Exposure{Type: closed.Spec.Type, Ranges: strings.Fields(wanted)})

		if got := narrower.Changes.ShutOut; len(got) != want {
			t.Errorf("with the ranges %q: ShutOut = %q, want %d entries", wanted, got, want)
		}
	}
}
