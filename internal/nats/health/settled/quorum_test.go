package settled

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
)

func TestNeededForMetaQuorum(t *testing.T) {
	ledByA := func(members ...Member) []Server {
		return []Server{withGateway("a", "a", append(members, good("b"))...), withGateway("b", "a")}
	}
	following := func(members ...Member) []Server {
		return []Server{withGateway("a", "x", members...), withGateway("b", "x")}
	}
	reportOfX := func(members ...Member) *Report { return new(groupReport(metaGroup, "x", members...)) }
	unnamedY := offline("Server name unknown at this time (peerID: " + monitorapi.PeerID("y") + ")")

	for name, tc := range map[string]struct {
		servers []Server
		remote  *Report
		online  string
		needed  bool
	}{
		"all are online":        {servers: ledByA(good("x"), good("y")), online: "4 of 4"},
		"one to spare":          {servers: ledByA(good("x"), good("y"), offline("z")), online: "4 of 5"},
		"bare majority":         {servers: ledByA(good("x"), offline("y"), offline("z")), online: "3 of 5", needed: true},
		"half is no majority":   {servers: ledByA(good("x"), offline("y")), online: "3 of 4", needed: true},
		"two own servers":       {servers: ledByA(), online: "2 of 2"},
		"a peer lags":           {servers: ledByA(Member{Name: "x", Lag: 9, Active: lostContact}), online: "3 of 3"},
		"a peer has crashed":    {servers: ledByA(Member{Name: "x", Active: time.Minute}), online: "2 of 3", needed: true},
		"a peer was never seen": {servers: ledByA(Member{Name: "x"}), online: "2 of 3", needed: true},
		"only followers report": {servers: following(offline("y")), online: "3 of 4", needed: true},
		"a follower has just started": {
			servers: following(unnamedY), remote: reportOfX(good("a"), good("b"), good("y")), online: "4 of 4",
		},
		"a follower lists a removed peer": {
			servers: following(offline("y")), remote: reportOfX(good("a"), good("b")), online: "3 of 3",
		},
		"the leader knows only an ID": {
			servers: following(good("y")), remote: reportOfX(good("a"), good("b"), unnamedY), online: "3 of 4", needed: true,
		},
		"the server is offline itself": {
			servers: following(), remote: reportOfX(good("a"), offline("b"), offline("y")), online: "2 of 4",
		},
		"the server is no member": {servers: following(), remote: reportOfX(good("a"), offline("y")), online: "2 of 3"},
		"only an own server is offline": {
			servers: append(ledByA(offline("c")), silent("c")), online: "2 of 3",
		},
		"a deleted server without a gateway": {
			servers: []Server{up("a", groupReport(metaGroup, "a", good("b"), offline("x"))), up("b", follows(metaGroup, "a"))},
			online:  "2 of 3", needed: true,
		},
	} {
		v := Judge(Observation{JetStream: true, Servers: tc.servers, RemoteMeta: tc.remote})

		if got := v.DescribeMetaQuorum(); !strings.HasPrefix(got, tc.online) {
			t.Errorf("%s: count = %q, want %s", name, got, tc.online)
		}
		if got := v.NeededForMetaQuorum("b"); got != tc.needed {
			t.Errorf("%s: needed = %v, want %v", name, got, tc.needed)
		}
	}
}
