package status

import (
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

func TestOnlyASteadyClusterStaysSettledDuringLag(t *testing.T) {
	type snapshot = observe.Snapshot
	withoutPod := observe.Servers{{Name: "demo-0", StatefulSet: &appsv1.StatefulSet{}}}

	for name, change := range map[string]func(*snapshot){
		"steady":        func(*snapshot) {},
		"not Settled":   func(s *snapshot) { s.Cluster.Status.Conditions = nil },
		"unhealthy":     func(s *snapshot) { s.Cluster.Status.Waits = common.Waits{{Operation: opHealth}} },
		"edited":        func(s *snapshot) { s.Cluster.Generation++ },
		"rollout":       func(s *snapshot) { s.Cluster.Status.Rollout = &v1beta1.RolloutStatus{} },
		"repair":        func(s *snapshot) { s.Cluster.Status.Repair = &v1beta1.RepairStatus{} },
		"missing Pod":   func(s *snapshot) { s.Servers = fact.Known(withoutPod) },
		"silent server": func(s *snapshot) { s.Settled.Silent = []string{"demo-0"} },
	} {
		snap := snapshot{Cluster: &v1beta1.NatsCluster{}}
		snap.Cluster.Status.Conditions = []metav1.Condition{{Type: v1beta1.ConditionSettled, Status: metav1.ConditionTrue}}
		snap.Settled.Groups = []settled.Unsettled{{Reason: v1beta1.ReasonGroupsCatchingUp}}
		change(&snap)

		var grace Grace
		if got, want := grace.Observe(snap, time.Now()), name == "steady"; got != want {
			t.Errorf("%s: Observe() = %t, want %t", name, got, want)
		}
	}
}
