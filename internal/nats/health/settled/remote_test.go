package settled

import (
	"slices"
	"testing"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
)

// withGateway returns a server with a gateway that follows the given meta leader.
func withGateway(name, leader string, members ...Member) Server {
	answer, _ := up(name, groupReport(metaGroup, leader, members...)).Answer.Get()
	answer.Gateway = true
	return Server{Name: name, Answer: fact.Known(answer)}
}

func TestRemoteMetaLeader(t *testing.T) {
	const current, leaderless = v1beta1.ReasonAllGroupsCurrent, v1beta1.ReasonGroupsLeaderless
	type result struct {
		reason        string
		fromFollowers bool
		outside       int
		// removable is true if the membership is known, which a removal needs.
		removable bool
	}

	agreeing := []Server{withGateway("a", "far"), withGateway("b", "far")}
	lists := func(members ...Member) *Report { return new(groupReport(metaGroup, "far", members...)) }
	for name, tc := range map[string]struct {
		servers []Server
		remote  *Report
		want    result
	}{
		"remote members are ignored": {
			servers: agreeing,
			remote:  lists(good("a"), good("b"), offline("x")),
			want: result{
				reason:        current,
				fromFollowers: false,
				outside:       0,
				removable:     true,
			},
		},
		"local member is behind": {
			servers: agreeing,
			remote:  lists(good("a"), behind("b")),
			want: result{
				reason:        v1beta1.ReasonGroupsCatchingUp,
				fromFollowers: false,
				outside:       0,
				removable:     true,
			},
		},
		"not a member": {
			servers: agreeing,
			remote:  lists(good("a")),
			want: result{
				reason:        current,
				fromFollowers: false,
				outside:       1,
				removable:     true,
			},
		},
		"leader does not respond": {servers: agreeing, want: result{reason: current, fromFollowers: true}},
		"leader has stepped down": {servers: agreeing, remote: &Report{}, want: result{reason: leaderless}},
		"followers disagree": {
			servers: []Server{agreeing[0], withGateway("b", "x")},
			want:    result{reason: leaderless},
		},
		"no gateway": {
			servers: []Server{up("a", follows(metaGroup, "far"))},
			want:    result{reason: leaderless},
		},
		"silent local leader": {
			servers: []Server{withGateway("a", "b"), silent("b")},
			want:    result{reason: v1beta1.ReasonServersSilent},
		},
	} {
		o := Observation{JetStream: true, Servers: tc.servers, RemoteMeta: tc.remote}
		v := Judge(o)
		if got := (result{
			reason:        v.Reason,
			fromFollowers: v.FromFollowers,
			outside:       len(v.OutsideMeta),
			removable:     o.Placement().MetaLeader != "",
		}); got != tc.want {
			t.Errorf("%s: got %+v, want %+v", name, got, tc.want)
		}
	}
}

func TestMetaPeersNeedNoLeader(t *testing.T) {
	servers := []Server{withGateway("a", "", behind("b"), offline("x")), withGateway("b", "far", offline("x"))}
	got := Judge(Observation{JetStream: true, Servers: servers}).MetaPeers
	if !slices.Equal(got, []string{"a", "b", "far", "x"}) {
		t.Errorf("got %q, want %q", got, []string{"a", "b", "far", "x"})
	}
}

// A server that restarted after a peer was deleted knows only that peer's ID.
func TestMetaPeerIsCountedOnce(t *testing.T) {
	unnamed := offline("Server name unknown at this time (peerID: " + monitorapi.PeerID("x") + ")")
	servers := []Server{withGateway("a", "far", unnamed), withGateway("b", "far", good("x"))}
	v := Judge(Observation{JetStream: true, Servers: servers})
	if others, online := v.MetaPeersExcept("a", "b"); others != 2 || online != 1 {
		t.Errorf("%d of %d other peers are online, want 1 of 2", online, others)
	}
}

// After a power cut, the leaders know only the ID of a server that has not come back.
func TestUnnamedMemberCanBeExempt(t *testing.T) {
	unnamed := offline("Server name unknown at this time (peerID: " + monitorapi.PeerID("c") + ")")
	v := Judge(Observation{JetStream: true, Servers: []Server{
		up("a", groupReport(metaGroup, "a", good("b"), unnamed), groupReport(ordersStream, "a", good("b"), unnamed)),
		up("b", follows(metaGroup, "a"), follows(ordersStream, "a")), silent("c"),
	}})

	if !v.SettledExcept(func(server string) bool { return server == "c" }) {
		t.Errorf("v.SettledExcept(...) = false, want true; v.Groups = %v", v.Groups)
	}
}

func TestUnnamedMemberIsPlacedOnce(t *testing.T) {
	unnamed := offline("Server name unknown at this time (peerID: " + monitorapi.PeerID("c") + ")")
	p := Observation{JetStream: true, Servers: []Server{
		up("a", groupReport(metaGroup, "a", good("b"), unnamed), groupReport(ordersStream, "a", good("b"), unnamed)),
		up("b", follows(metaGroup, "a"), follows(ordersStream, "a")), up("c", follows(ordersStream, "")),
	}}.Placement()
	got := p.Groups[0]

	if !slices.Equal(got.Servers, []string{"a", "b", "c"}) {
		t.Errorf("got.Servers = %q, want %q", got.Servers, []string{"a", "b", "c"})
	}
	if !slices.Equal(got.Offline, []string{"c"}) {
		t.Errorf("got.Offline = %q, want %q", got.Offline, []string{"c"})
	}
}
