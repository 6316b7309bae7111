package removal

import (
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/interest"
)

func TestBusyInterestStreamIsNotEvacuated(t *testing.T) {
	now := metav1.Now()
	for name, tc := range map[string]struct {
		replicas int
		silence  time.Duration
		isMoving bool
		want     bool
	}{
		"one replica":    {replicas: 1, want: true},
		"two replicas":   {replicas: 2, want: true},
		"three replicas": {replicas: 3, want: true},
		"idle":           {replicas: 1, silence: interest.IdleTime},
		"already moving": {replicas: 1, isMoving: true},
	} {
		for _, phase := range []v1beta1.RemovalPhase{v1beta1.RemovalRequested, v1beta1.RemovalEvacuating} {
			in := given(stream(1, "q-3"))
			in.Cluster.Status.Removals = []v1beta1.RemovalStatus{{Name: "q-3", Phase: phase}}
			in.Settled.Servers["q-3"] = settled.ServerFacts{Streams: []settled.StoredStream{
				{Account: "A", Name: "S", Retention: "interest", Consumers: 1, Replicas: tc.replicas},
			}}
			contents := replicas.Contents{LastTime: now.Add(-tc.silence)}
			in.Settled.Replicas = map[settled.Group]replicas.Group{{Account: "A", Stream: "S"}: {
				Moving: tc.isMoving, Replicas: []replicas.Replica{{Server: "q-3", Contents: contents}},
			}}

			plan := Decide(in, now)

			isBlocked := plan.Wait.Gate == interest.GateIdle
			if isBlocked != tc.want || (isBlocked && plan.Action != "") {
				t.Errorf("%s, %s: got %+v, want blocked = %t", name, phase, plan, tc.want)
			}
		}
	}
}
