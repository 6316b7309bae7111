package status

import (
	"slices"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
)

func TestReadyPodsWithoutAMetaLeaderLoseReadiness(t *testing.T) {
	var previous v1beta1.NatsClusterStatus
	for _, poll := range []struct {
		second       int
		leader, want string
	}{
		{second: 0, leader: "demo-1", want: v1beta1.ReasonAllServersReady},
		{second: 10, want: v1beta1.ReasonAllServersReady},
		{second: 20, leader: "demo-0", want: v1beta1.ReasonAllServersReady},
		{second: 30, want: v1beta1.ReasonAllServersReady},
		{second: 59, want: v1beta1.ReasonAllServersReady},
		{second: 60, want: v1beta1.ReasonQuorumUnavailable},
		{second: 70, leader: "demo-2", want: v1beta1.ReasonAllServersReady},
	} {
		previous = Build(healthy(func(r *Report) {
			r.Cluster.Status = previous
			r.Settled.MetaLeader = poll.leader
		}),
			now.Add(time.Duration(poll.second)*time.Second))
		if got := meta.FindStatusCondition(previous.Conditions, v1beta1.ConditionReady); got.Reason != poll.want {
			t.Errorf("second %d: %+v", poll.second, got)
		}
	}
}

func TestFollowersOfASilentLeaderKeepReadiness(t *testing.T) {
	for want, followers := range map[string][]string{
		v1beta1.ReasonAllServersReady: {"demo-0", "demo-2"}, v1beta1.ReasonQuorumUnavailable: {"demo-0"},
	} {
		var previous v1beta1.NatsClusterStatus
		for _, after := range []time.Duration{0, time.Minute} {
			previous = Build(healthy(func(r *Report) {
				r.Cluster.Status = previous
				r.Settled.MetaLeader = ""
				delete(r.Settled.Servers, "demo-1")
				for name, process := range r.Settled.Servers {
					process.KnowsMetaLeader = slices.Contains(followers, name)
					r.Settled.Servers[name] = process
				}
			}), now.Add(after))
		}

		if got := meta.FindStatusCondition(previous.Conditions, v1beta1.ConditionReady); got.Reason != want {
			t.Errorf("followers %v: %+v", followers, got)
		}
	}
}

func TestReadyPodsThatDoNotAnswerAreNoOutage(t *testing.T) {
	var previous v1beta1.NatsClusterStatus
	for _, after := range []time.Duration{0, time.Minute} {
		previous = Build(healthy(func(r *Report) {
			r.Cluster.Status = previous
			r.Settled.MetaLeader = ""
			r.Settled.Servers = nil
		}), now.Add(after))
	}

	got := meta.FindStatusCondition(previous.Conditions, v1beta1.ConditionReady)
	if got.Reason != v1beta1.ReasonObservationFailed {
		t.Errorf("got %+v, want an unknown readiness", got)
	}
}
