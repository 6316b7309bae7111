package observe

import (
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

func TestQuorumRemediesNameOnlyWhatTheLeaderReports(t *testing.T) {
	cluster := &v1beta1.NatsCluster{}
	cluster.Spec.Gateway = &v1beta1.Gateway{Remotes: []v1beta1.GatewayRemote{{Name: "east"}}}
	placeholder := func(server string) []string {
		return NamePeers(cluster, []string{"unknown (peerID: " + monitorapi.PeerID(server) + ")"})
	}

	for name, tc := range map[string]struct {
		verdict      settled.Verdict
		want, absent string
	}{
		"a server of a remote": {
			verdict: settled.Verdict{MetaLeader: "west-0", MetaOffline: placeholder("east-1")},
			want:    "kubectl holdfast remove-peers west east-1 -n shop", absent: "peerID",
		},
		"a server of no known member": {
			verdict: settled.Verdict{MetaLeader: "west-0", MetaOffline: placeholder("south-1")},
			want:    "1 of unknown name", absent: "peerID",
		},
		"a member that stays has a server down": {
			verdict: settled.Verdict{
				MetaLeader: "west-0", MetaMembers: []string{"east-0", "east-1", "south-0", "south-1"},
				MetaOffline: []string{"east-0", "east-1", "south-1"},
			},
			want: "remove-peers west east-0 east-1 -n", absent: "south-1 -n",
		},
		"an own server": {
			verdict: settled.Verdict{MetaLeader: "west-0", MetaOffline: []string{"west-1"}, Silent: []string{"west-1"}},
			want:    "west-1", absent: "remove-peers",
		},
		"only followers report": {
			verdict: settled.Verdict{MetaLeader: "east-0", FromFollowers: true, MetaOffline: []string{"east-1"}},
			want:    "Check the other members", absent: "east-1",
		},
		"no leader": {
			verdict: settled.Verdict{MetaOffline: []string{"east-1"}}, want: "Check the other members", absent: "east-1",
		},
	} {
		remedies := Quorum{Cluster: "west", Namespace: "shop", Verdict: tc.verdict}.Remedies()

		got := wait.Describe(GateQuorum.Closed("closed").With(remedies...))
		if !strings.Contains(got, tc.want) {
			t.Errorf("%s: advice = %q, want it to contain %q", name, got, tc.want)
		}
		if strings.Contains(got, tc.absent) {
			t.Errorf("%s: advice = %q, want it without %q", name, got, tc.absent)
		}
	}
}
