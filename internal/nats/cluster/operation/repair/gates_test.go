package repair

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/repairplan"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

func readyServer(name string) observe.Server {
	pod := &corev1.Pod{}
	pod.OwnerReferences = []metav1.OwnerReference{{Controller: new(true)}}
	pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{
		{Name: observe.Container, Ready: true, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}},
	}
	return observe.Server{Name: name, StatefulSet: &appsv1.StatefulSet{}, Pod: pod}
}

func TestJournalledRestartIsCheckedAgainUnlessItWasForced(t *testing.T) {
	onlyIntactReplica := []v1beta1.DamagedStream{{
		GroupReference: v1beta1.GroupReference{Stream: "other"},
		Reason:         v1beta1.ReasonMessagesMissing, Damaged: []string{"b"}, Intact: []string{"a"},
	}}

	for name, tc := range map[string]struct {
		peer   observe.Server
		damage []v1beta1.DamagedStream
		forced *bool
		want   wait.Gate
	}{
		"nothing has changed":   {peer: readyServer("b")},
		"the last ready server": {peer: observe.Server{Name: "b"}, want: observe.GateReady},
		"other damage":          {peer: readyServer("b"), damage: onlyIntactReplica, want: damage.GateRepaired},
		"forced":                {peer: observe.Server{Name: "b"}, damage: onlyIntactReplica, forced: new(true)},
	} {
		cluster := &v1beta1.NatsCluster{Status: v1beta1.NatsClusterStatus{DamagedStreams: tc.damage}}
		v := view{
			Snapshot: observe.Snapshot{Cluster: cluster, Servers: fact.Known(observe.Servers{readyServer("a"), tc.peer})},
			journal:  &v1beta1.RepairStatus{Server: "a", PodUID: "old", Forced: tc.forced},
			step:     repairplan.Step{Server: "a"},
		}

		if got := v.checkOtherDamage().Gate; got != tc.want {
			t.Errorf("%s: gate = %q, want %q", name, got.Name, tc.want.Name)
		}
	}
}

func TestDamagedPeerMayBeUnreadyOnlyWhileItsHealthCheckFails(t *testing.T) {
	for name, tc := range map[string]struct {
		health settled.Health
		want   wait.Gate
	}{
		"the check fails":     {health: settled.Health{Problem: "group node missing"}},
		"it is not known":     {health: settled.Health{Unknown: true}},
		"the kubelet is late": {want: observe.GateReady},
	} {
		peer := readyServer("b")
		peer.Pod.Status.Conditions = nil
		peer.Pod.Status.ContainerStatuses[0].Ready = false

		groups := []v1beta1.RepairedGroup{{Keep: []string{"c"}, Rebuild: []string{"a", "b"}}}
		v := view{journal: &v1beta1.RepairStatus{Server: "a", Groups: groups}, step: repairplan.Step{Server: "a"}}
		v.Cluster = &v1beta1.NatsCluster{}
		v.Servers = fact.Known(observe.Servers{readyServer("a"), peer})
		v.Settled.Servers = map[string]settled.ServerFacts{"b": {Health: tc.health}}

		if got := v.checkServers().Gate; got != tc.want {
			t.Errorf("%s: gate = %q, want %q", name, got.Name, tc.want.Name)
		}
	}
}
