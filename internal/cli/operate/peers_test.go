package operate

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
)

// rollCall returns the replies of the online servers, which follow the leader and also list the other peers.
func rollCall(leader string, online []string, others ...monitorapi.Peer) (replies []sysapi.Description) {
	for _, name := range online {
		meta := &monitorapi.Meta{Leader: leader, Replicas: slices.Clone(others)}
		for _, peer := range except(online, []string{name}) {
			meta.Replicas = append(meta.Replicas, monitorapi.Peer{Name: peer, Current: true})
		}
		cluster, _, _ := strings.Cut(name, "-")
		replies = append(replies, sysapi.Description{
			Server: sysapi.Sender{Name: name, Cluster: cluster}, Jsz: monitorapi.Jsz{Meta: meta},
		})
	}
	return replies
}

func TestPeerRemovalIsPermitted(t *testing.T) {
	cluster := &v1beta1.NatsCluster{}
	cluster.Name = "west"
	west := []string{"west-0", "west-1"}
	east := []string{"east-0", "east-1"}
	deleted := monitorapi.Peer{Name: "east-0", Offline: true}
	unnamed := monitorapi.Peer{Name: "unknown (peerID: " + monitorapi.PeerID("east-1") + ")", Offline: true}
	south := []monitorapi.Peer{{Name: "south-0", Offline: true}, {Name: "south-1", Offline: true}}
	halved := rollCall("", west, deleted, unnamed)
	const permitted = "<nil>"

	for name, tc := range map[string]struct {
		replies []sysapi.Description
		rescue  bool
		want    string
	}{
		"deleted":         {replies: rollCall("west-0", west, deleted), want: permitted},
		"already removed": {replies: rollCall("west-0", west), want: permitted},
		"crashed": {
			replies: rollCall("west-0", west, monitorapi.Peer{Name: "east-0", Active: time.Minute}), want: permitted,
		},
		"online": {replies: rollCall("west-0", slices.Concat(west, east)), rescue: true, want: "is online"},
		"online without JetStream": {
			replies: append(rollCall("west-0", west, deleted), sysapi.Description{Server: sysapi.Sender{Name: "east-0"}}),
			want:    "is online",
		},
		"its member still runs": {
			replies: rollCall("west-0", []string{"west-0", "west-1", "east-2"}, deleted), want: "east still runs",
		},
		"only the leader reaches it": {
			replies: rollCall("west-0", west, monitorapi.Peer{Name: "east-0", Current: true}), want: "has contact with east-0",
		},
		"no reply":                  {rescue: true, want: "no server of the cluster"},
		"an election":               {replies: rollCall("", west, deleted), rescue: true, want: "not elected"},
		"the leader does not reply": {replies: rollCall("east-0", west, deleted), want: "not elected"},
		"half is no quorum":         {replies: halved, want: "2 of 4 servers online"},
		"a rescue":                  {replies: halved, rescue: true, want: permitted},
		"an interrupted rescue":     {replies: rollCall("west-0", west, deleted, unnamed), rescue: true, want: permitted},
		"a leaf node has its own group": {
			replies: slices.Concat(rollCall("edge-0", []string{"edge-0", "edge-1"}), halved), want: "2 of 4 servers online",
		},
		"an empty server has no vote": {
			replies: slices.Concat(rollCall("", []string{"south-0"}), rollCall("", west, deleted, south[0])),
			want:    "2 of 4 servers online",
		},
		"another member is missing too": {
			replies: rollCall("", west, deleted, south[0], south[1]), rescue: true, want: "lost: south-0, south-1",
		},
	} {
		err := newMetaGroup(cluster, tc.replies, east).checkRemoval(east, tc.rescue)

		if got := fmt.Sprint(err); !strings.Contains(got, tc.want) {
			t.Errorf("%s: err = %s, want %s", name, got, tc.want)
		}
	}
}
