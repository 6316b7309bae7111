// Package addresses finds the addresses, ports and certificate names that an edit removes for clients. It compares
// the objects that the operators render before and after the edit, so it knows no field of a spec.
package addresses

import (
	"cmp"
	"net"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/reach"
)

// bucketScheme precedes the name of a bucket in the host of an address.
const bucketScheme = "s3://"

// An address is one way for clients to reach a listener.
type address struct {
	// listener identifies what answers. Only another address of the same listener can be a successor.
	listener string
	// host can be a wildcard. port is empty if the address is only a name.
	host, port string
	// via names the object that provides the address, unless the host says so.
	via string

	isExternal, hasTLS bool
	// portName is the name under which other objects can refer to a port of a Service.
	portName string
	// A client must pass both the NetworkPolicy and the source ranges of a load balancer.
	policy filter
	ranges []string
	// isLocal is true for a node port that answers only on the Nodes that run a Pod of the Service.
	isLocal bool
	// balancer has the settings from which a provider chooses the address of a load balancer.
	balancer string
}

// A filter has the peers that a NetworkPolicy admits to an address. The zero value admits all.
type filter struct {
	namespace string
	peers     []reach.Peer
	// isClosed is true if no rule has the port.
	isClosed bool
}

// lostBy returns the clients that the next filter locks out.
func (f filter) lostBy(next filter) []string {
	switch {
	case f.isClosed:
		return nil
	case next.isClosed:
		return []string{reach.Others}
	}
	_, lost := reach.Peers(f.peers, next.peers, next.namespace)
	return lost
}

// describeNarrowing describes the clients that package reach has found to be lost.
func describeNarrowing(lost []string) string {
	if slices.Contains(lost, reach.Others) {
		return "will admit only the clients that the spec lists"
	}
	return "the list of admitted clients will lose " + strings.Join(lost, ", ")
}

// describeWidening is describeNarrowing for the opposite direction.
func describeWidening(gained []string) string {
	if slices.Contains(gained, reach.Others) {
		return "will admit every client"
	}
	return "will admit more clients: " + strings.Join(gained, ", ")
}

// String returns the address as the user sees it.
func (a address) String() string {
	text := a.host
	if a.port != "" {
		text = net.JoinHostPort(a.host, a.port)
	}
	if a.via != "" {
		text += " (" + a.via + ")"
	}
	return text
}

// isServedBy reports whether a client that dials the address reaches the same listener through the other one.
func (a address) isServedBy(other address) bool {
	return a.listener == other.listener && a.port == other.port && a.via == other.via && covers(other.host, a.host)
}

// covers reports whether a name, in which a wildcard stands for one label, includes the host.
func covers(name, host string) bool {
	_, domain, _ := strings.Cut(host, ".")
	return strings.EqualFold(name, host) || strings.EqualFold(name, "*."+domain)
}

// compare returns the addresses that stop working or change, and the clients that lose or gain access.
func compare(before, after []address) (steps preview.Steps) {
	for _, old := range before {
		kept, isKept := lists.Lookup(after, old.isServedBy)
		if !isKept {
			action := preview.Lose         // a CI job must notice that
			if old.listener == anyMember { // every scale-down ends such a name, and clients use the other members
				action = preview.Caution
			}
			steps.Add(action, describeEnd(old, before, after), old.String())
			continue
		}
		for _, change := range describeChanges(old, kept) {
			steps.Add(preview.Caution, change, old.String())
		}
		for _, lost := range old.admitsBeyond(kept) {
			steps.Add(preview.Lose, describeNarrowing(lost), old.String())
		}
		for _, gained := range kept.admitsBeyond(old) {
			steps.Add(preview.Gain, describeWidening(gained), old.String())
		}
	}

	for _, next := range after {
		if next.isExternal && !slices.ContainsFunc(before, next.isPublishedBy) {
			steps.Add(preview.Gain, "will be reachable from outside Kubernetes", next.String())
		}
	}
	return steps
}

// isPublishedBy reports whether the other address makes the same listener reachable from outside in the same way.
func (a address) isPublishedBy(other address) bool {
	needsBalancer := a.balancer != "" && other.balancer == ""
	return other.isExternal && other.listener == a.listener && other.via == a.via && !needsBalancer
}

// admitsBeyond returns the clients that the address admits and the other does not, for each filter that differs.
func (a address) admitsBeyond(other address) [][]string {
	_, ranges := reach.Ranges(a.ranges, other.ranges)
	return lists.Filter([][]string{a.policy.lostBy(other.policy), ranges}, func(all []string) bool { return len(all) > 0 })
}

// describeEnd reports that an address stops working, and names the most similar one that remains.
func describeEnd(old address, before, after []address) string {
	candidates := lists.Filter(after, func(a address) bool { return a.listener == old.listener })
	if len(candidates) == 0 {
		return "will stop working, with no successor"
	}

	for _, isPreferred := range []func(address) bool{
		func(a address) bool { return a.isExternal == old.isExternal },
		func(a address) bool { return a.host == old.host },
		func(a address) bool { return a.via == old.via },
		func(a address) bool { return !slices.ContainsFunc(before, a.isServedBy) },
	} {
		if preferred := lists.Filter(candidates, isPreferred); len(preferred) > 0 {
			candidates = preferred
		}
	}

	successor := candidates[0]
	if old.hasTLS && !successor.hasTLS {
		return describeMove(old, successor) + ", without TLS"
	}
	return describeMove(old, successor)
}

func describeMove(old, successor address) string {
	if old.isExternal && !successor.isExternal {
		return "will stop working; only clients inside Kubernetes can use " + successor.String()
	}
	if old.host == successor.host && old.port == successor.port {
		return "will move to " + successor.via + ", so its IP can change"
	}
	return "will stop working; use " + successor.String()
}

// describeChanges returns what can break a client of an address that stays.
func describeChanges(old, next address) (changes []string) {
	switch {
	case old.hasTLS && !next.hasTLS:
		changes = append(changes, "will no longer offer TLS")
	case !old.hasTLS && next.hasTLS:
		changes = append(changes, "will use TLS, so clients must trust the certificate")
	}

	if old.portName != next.portName {
		changes = append(changes, "the port name "+old.portName+" will stop working; use "+cmp.Or(next.portName, next.port))
	}

	if next.isLocal && !old.isLocal {
		changes = append(changes, "will answer only on the Nodes that run a member")
	}
	if old.balancer != next.balancer {
		changes = append(changes, "can change with the annotations or the requested IP, depending on the provider")
	}
	return changes
}
