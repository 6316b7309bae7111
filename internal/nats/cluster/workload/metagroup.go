package workload

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/member/links"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// Supercluster is what the controller knows about the other members.
type Supercluster struct {
	// Namespace, Name and UID identify this NatsCluster.
	Namespace, Name, UID string
	// Consent is the value of the accept-meta-group-change annotation.
	Consent string
	// Neighbors holds the other NatsClusters in the namespace that have a gateway, by name. Other namespaces are
	// ignored, because their owners could imitate a member.
	Neighbors map[string]*v1beta1.NatsCluster
	// Connected lists the members to which a server has an outbound gateway connection.
	Connected []string
	// Replies has what the servers of each member reported through the system account. It is set only while a
	// server of this cluster is missing.
	Replies map[string]links.Member
}

// NewSupercluster returns what is known about the other members of the cluster's supercluster.
func NewSupercluster(cluster *v1beta1.NatsCluster, resolved links.Resolved, observed links.Observation) Supercluster {
	s := Supercluster{
		Name:      cluster.Name,
		UID:       string(cluster.UID),
		Neighbors: resolved.Neighbors,
		Replies:   observed.Members,
		Namespace: cluster.Namespace,
		Consent:   cluster.Annotations[v1beta1.AnnotationAcceptMetaGroupChange],
	}

	for _, reply := range observed.Gateways {
		s.Connected = slices.AppendSeq(s.Connected, maps.Keys(reply.Outbound))
	}
	return s
}

// gatewayConfig is the part of the gateway configuration that determines which clusters the servers connect to.
type gatewayConfig struct {
	Gateways      []gatewayRemote `json:"gateways"`
	RejectUnknown bool            `json:"reject_unknown"`
	Advertise     string          `json:"advertise"`
}

type gatewayRemote struct{ Name, URL string }

// open reports whether servers can connect to another cluster. g may be nil.
func (g *gatewayConfig) open() bool { return g != nil && (len(g.Gateways) > 0 || !g.RejectUnknown) }

// names returns the listed members. g may be nil.
func (g *gatewayConfig) names() []string {
	return lists.Map(ptr.Deref(g, gatewayConfig{}).Gateways, func(remote gatewayRemote) string { return remote.Name })
}

// reachable returns the given members and, recursively, those that the Neighbors among them list, sorted.
func (s Supercluster) reachable(listed []string) []string {
	found := map[string]bool{}
	queue := slices.Clone(listed)
	for len(queue) > 0 {
		name := queue[0]
		queue = queue[1:]
		if found[name] || name == s.Name {
			continue
		}
		found[name] = true
		if neighbor := s.Neighbors[name]; neighbor != nil {
			for _, remote := range render.RemoteGateways(neighbor) {
				queue = append(queue, remote.Name)
			}
		}
	}
	return slices.Sorted(maps.Keys(found))
}

// memberState is what is known about the meta group of another member.
type memberState int

const (
	memberUnknown memberState = iota
	// memberCore has no JetStream, memberNew has never had a meta group, and memberEstablished has one.
	memberCore
	memberNew
	memberEstablished
)

// stateOf combines the replies of the member's servers with what its NatsCluster shows.
func (s Supercluster) stateOf(member string) memberState {
	reply, replied := s.Replies[member]
	state := neighborState(s.Neighbors[member])
	switch {
	case reply.MetaGroup:
		return memberEstablished
	case state != memberUnknown || !replied:
		return state
	case reply.JetStream:
		return memberNew
	}
	return memberCore
}

// neighborState returns the state that a NatsCluster shows. cluster may be nil.
func neighborState(cluster *v1beta1.NatsCluster) memberState {
	switch {
	case cluster == nil:
		return memberUnknown
	case cluster.Spec.JetStream == nil:
		return memberCore
	case observe.HasNoStatus(cluster):
		return memberUnknown
	case !ptr.Deref(cluster.Status.NeverReady, false):
		return memberEstablished
	case ptr.Deref(cluster.Status.RetainedData, false) ||
		strings.Contains(cluster.Annotations[v1beta1.AnnotationAcceptMetaGroupChange], "join:"):
		return memberUnknown // it may be starting on retained PVCs
	}
	return memberNew
}

// gateOneMetaGroup waits for confirmation that a gateway change does not connect two JetStream meta groups.
var gateOneMetaGroup = wait.Gate{Name: "SingleMetaGroup", Reason: v1beta1.ReasonOwnMetaGroup}

// allow returns the consent to the action for every target.
func (s Supercluster) allow(action string, targets ...string) consent.Consent {
	const key = v1beta1.AnnotationAcceptMetaGroupChange
	annotations := map[string]string{}
	if s.Consent != "" {
		annotations[key] = s.Consent
	}
	return consent.Consent{
		On:    consent.Object(v1beta1.KindNatsCluster, s.Namespace, s.Name, annotations),
		Key:   key,
		Token: action + ":" + strings.Join(targets, ","+action+":"),
		List:  true,
		Loss:  loss.Loss{loss.Whole("the streams of", "one side")},
	}
}

// checkMetaGroup blocks a gateway change that could connect two meta groups. They do not merge: the servers of one
// delete every stream that the other does not list. It also blocks leaving a shared meta group, after which the
// servers may lack its quorum.
func checkMetaGroup(in Input, servers observe.Servers) wait.Wait {
	var running []*gatewayConfig
	for _, server := range servers {
		if config, known := in.runningMode(server); known {
			running = append(running, config.Gateway)
		}
	}

	wanted := in.wantedMode().Gateway
	switch {
	case slices.ContainsFunc(running, func(g *gatewayConfig) bool { return reflect.DeepEqual(g, wanted) }):
		return wait.Wait{} // unchanged, or the rollout has begun
	case !in.JetStream || !in.mayHaveMetaGroup(servers):
		return in.Supercluster.checkBridge(wanted.names())
	case wanted.open():
		return in.checkJoin(servers, running, wanted)
	}

	i := slices.IndexFunc(running, (*gatewayConfig).open)
	hasOwnMetaGroup := len(in.MetaPeers) > 0 && !in.sharesMetaGroup(servers)
	if i < 0 || hasOwnMetaGroup {
		return wait.Wait{}
	}

	leave := in.Supercluster.allow("leave", orAny(running[i].names())...)
	return step.GateSupported.If(!leave.Given(), "spec.gateway has no other member left, but JetStream needs a "+
		"majority of all servers of the supercluster").With(
		wait.EditSpec("Revert the change"),
		wait.Do(`Or first retire the other members, as in "Remove a member" in the supercluster guide`),
		leave.Remedy("Or skip this check"))
}

// orAny substitutes the target that stands for members found through gossip if none is listed.
func orAny(members []string) []string {
	if len(members) == 0 {
		return []string{"*"}
	}
	return members
}

// checkJoin blocks connecting servers that have a meta group to members that may have another.
func (in Input) checkJoin(servers observe.Servers, running []*gatewayConfig, wanted *gatewayConfig) wait.Wait {
	if len(running) == 0 && slices.ContainsFunc(servers, in.retained) && !in.sharesMetaGroup(servers) {
		return in.Supercluster.checkRejoin()
	}

	strangers := orAny(wanted.names())
	if in.sharesMetaGroup(servers) {
		strangers = in.strangers(running, wanted)
	}

	join := in.Supercluster.allow("join", strangers...)
	return gateOneMetaGroup.If(len(strangers) > 0 && !join.Given(), "The servers or their retained PVCs may have their "+
		"own JetStream meta group, and meeting another one deletes the streams of one side").With(
		wait.EditSpec("Revert spec.gateway"),
		join.Remedy("If the added members have never run JetStream, or already share this meta group, allow the change"))
}

// checkRejoin blocks a member that starts on retained PVCs. The consent names the UID, because one that names the other
// members may be left over from before they were rebuilt.
func (s Supercluster) checkRejoin() wait.Wait {
	join := s.allow("join", s.UID)
	return gateOneMetaGroup.If(!join.Given(), "The retained PVCs may have a JetStream meta group, and meeting another "+
		"one deletes the streams of one side").With(join.Remedy("If every other member shares this meta group and was not " +
		"rebuilt without its data, or has never run JetStream, allow the servers to join"))
}

// strangers returns the members that the change adds to a supercluster and that may have another meta group.
func (in Input) strangers(running []*gatewayConfig, wanted *gatewayConfig) []string {
	var added []string
	for _, remote := range wanted.Gateways {
		listed := func(g *gatewayConfig) bool { return g != nil && slices.Contains(g.Gateways, remote) }
		if !slices.ContainsFunc(running, listed) && !in.isMember(remote.Name) {
			added = append(added, remote.Name)
		}
	}

	return slices.DeleteFunc(in.Supercluster.reachable(added), func(name string) bool {
		state := neighborState(in.Supercluster.Neighbors[name])
		return in.isMember(name) || state == memberNew || state == memberCore
	})
}

// isMember reports whether the cluster is connected, or its first server is in the meta group.
func (in Input) isMember(cluster string) bool {
	firstServer := render.ServerName(cluster, 0)
	inMetaGroup := slices.ContainsFunc(in.MetaPeers, func(peer string) bool {
		return monitorapi.IsPeer(peer, firstServer)
	})
	return inMetaGroup || slices.Contains(in.Supercluster.Connected, cluster)
}

// checkBridge blocks a cluster without a meta group from listing neighbors that may have different ones. Its gossip
// would introduce them to each other, even if it has no JetStream.
func (s Supercluster) checkBridge(listed []string) wait.Wait {
	var first *v1beta1.NatsCluster
	for _, name := range s.reachable(listed) {
		next := s.Neighbors[name]
		if neighborState(next) != memberEstablished {
			continue
		}
		if first == nil {
			first = next
			continue
		}

		sameLeader := metaLeader(first) != "" && metaLeader(first) == metaLeader(next)
		if sameLeader || connected(first, next) || connected(next, first) {
			continue
		}
		if join := s.allow("join", first.Name, next.Name); !join.Given() {
			return gateOneMetaGroup.Closedf("%s and %s may have different JetStream meta groups, and connecting them "+
				"deletes the streams of one side", first.Name, next.Name).With(
				wait.EditSpec("List only the members of one supercluster in spec.gateway.remotes"),
				join.Remedy("If they share a meta group, allow the change"))
		}
	}
	return wait.Wait{}
}

func metaLeader(cluster *v1beta1.NatsCluster) string {
	return ptr.Deref(cluster.Status.JetStream, v1beta1.JetStreamStatus{}).MetaLeader
}

func connected(from, to *v1beta1.NatsCluster) bool {
	return slices.ContainsFunc(from.Status.Gateways, func(member v1beta1.GatewayStatus) bool {
		return member.Name == to.Name && ptr.Deref(member.Outbound, 0) > 0
	})
}

// sharesMetaGroup reports whether the meta group is known to include a server of another cluster.
func (in Input) sharesMetaGroup(servers observe.Servers) bool {
	return slices.ContainsFunc(in.MetaPeers, func(peer string) bool {
		return !planned(in.Rendered, peer) &&
			!slices.ContainsFunc(servers, func(s observe.Server) bool { return monitorapi.IsPeer(peer, s.Name) })
	})
}

// mayHaveMetaGroup reports whether a server has been ready or has a PVC from an earlier NatsCluster.
func (in Input) mayHaveMetaGroup(servers observe.Servers) bool {
	return slices.ContainsFunc(servers, func(server observe.Server) bool { return !in.NeverReady || in.retained(server) })
}

// retained reports whether the server's PVC is from an earlier NatsCluster.
func (in Input) retained(server observe.Server) bool {
	return server.Retained(in.Created)
}
