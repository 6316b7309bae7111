package evictions

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/pdb"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// uncheckedView returns three ready servers that respond. The last one did not answer its health check.
func uncheckedView() replicaView {
	view := replicaView{verdict: settled.Verdict{Known: true, Unchecked: []string{"nats-2"}}}
	view.verdict.Servers = map[string]settled.ServerFacts{}

	for _, name := range []string{"nats-0", "nats-1", "nats-2"} {
		pod := &corev1.Pod{Status: corev1.PodStatus{
			Phase:      corev1.PodRunning,
			Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}},
		}}
		view.servers = append(view.servers, observe.Server{Name: name, Pod: pod})
		view.verdict.Servers[name] = settled.ServerFacts{}
	}
	return view
}

func TestBudgetCountsAnUncheckedServerAsImpaired(t *testing.T) {
	view := uncheckedView()
	for name, want := range map[string]pdb.State{"nats-1": pdb.Healthy, "nats-2": pdb.Impaired} {
		if got := memberState(view.servers.Get(name), view.verdict); got != want {
			t.Errorf("the state of %s is %v, want %v", name, got, want)
		}
	}
}

func TestReplicasOnAnUncheckedServerCannotBeCounted(t *testing.T) {
	view := uncheckedView()
	for want, servers := range map[string][]string{
		"":                                       {"nats-0", "nats-1"},
		"nats-2 did not answer the health check": {"nats-0", "nats-1", "nats-2"},
	} {
		if got := view.group(settled.PlacedGroup{Servers: servers}).Unknown; got != want {
			t.Errorf("a group on %v is unknown because %q, want %q", servers, got, want)
		}
	}
}

func TestOnlyAGroupWithoutAKnownFaultMayClearSoon(t *testing.T) {
	const title = "stream A/S"
	lag := []settled.Unsettled{{Group: title, Servers: []string{"nats-1"}}}
	orders := settled.Group{Account: "A", Stream: "S"}

	for name, tc := range map[string]struct {
		change func(*replicaView, *settled.PlacedGroup)
		want   bool
	}{
		"healthy":  {change: func(*replicaView, *settled.PlacedGroup) {}, want: false},
		"lag":      {change: func(v *replicaView, _ *settled.PlacedGroup) { v.verdict.Groups = lag }, want: true},
		"move":     {change: func(_ *replicaView, g *settled.PlacedGroup) { g.Moving = true }, want: true},
		"creation": {change: func(_ *replicaView, g *settled.PlacedGroup) { g.Servers = g.Servers[:1] }, want: true},
		"unready Pod": {
			change: func(v *replicaView, _ *settled.PlacedGroup) { v.servers[1].Pod.Status.Conditions = nil },
			want:   false,
		},
		"write error": {
			change: func(v *replicaView, _ *settled.PlacedGroup) { v.verdict.WriteFailed = []string{"nats-1"} },
			want:   false,
		},
		"damage": {
			change: func(v *replicaView, _ *settled.PlacedGroup) {
				v.verdict.Replicas = map[settled.Group]replicas.Group{orders: {Title: title}}
				v.damage = []v1beta1.DamagedStream{{GroupReference: orders, Damaged: []string{"nats-1"}}}
			},
			want: false,
		},
	} {
		view := uncheckedView()
		view.verdict.Unchecked = nil
		placed := settled.PlacedGroup{Name: title, Replicas: 3, Servers: view.servers.Names()}
		tc.change(&view, &placed)

		if got := view.group(placed).MayClearSoon; got != tc.want {
			t.Errorf("%s: MayClearSoon = %t, want %t", name, got, tc.want)
		}
	}
}

func TestGroupThatIsBeingCreatedIsNotTheOnlyReplica(t *testing.T) {
	view := uncheckedView()
	placement := settled.Placement{
		Complete: []string{"nats-0", "nats-1", "nats-2"},
		Groups:   []settled.PlacedGroup{{Name: "stream A/S", Replicas: 3, Servers: []string{"nats-0"}, MembersUnknown: true}},
	}

	if groups := view.raftGroups(placement); len(groups) != 1 {
		t.Errorf("got %+v, want only the meta group", groups)
	}

	view.verdict.Groups = []settled.Unsettled{{Group: "stream A/S", Servers: []string{"nats-0"}}}
	if groups := view.raftGroups(placement); len(groups) != 2 {
		t.Errorf("got %+v, want the stream that stays without a leader too", groups)
	}
}

func TestBudgetAndNodeCheckShareTheQuorumOfASupercluster(t *testing.T) {
	cluster := &v1beta1.NatsCluster{Spec: v1beta1.NatsClusterSpec{Replicas: 3}}
	cluster.Name = "nats"
	for name, tc := range map[string]struct {
		offline []string
		mayStop bool
	}{
		"all are online": {mayStop: true},
		"one to spare":   {offline: []string{"far-0"}, mayStop: true},
		"bare majority":  {offline: []string{"far-0", "far-1"}, mayStop: false},
	} {
		view := uncheckedView()
		view.servers[0].Pod.Spec.NodeName = "node"
		view.verdict.Unchecked = nil
		view.verdict.MetaMembers = []string{"far-0", "far-1", "nats-0", "nats-1", "nats-2"}
		view.verdict.MetaOffline = tc.offline

		members := budgetMembers(observe.Snapshot{Cluster: cluster, Servers: fact.Known(view.servers), Settled: view.verdict})
		meta := view.raftGroups(settled.Placement{MetaLeader: "nats-1"})[0]

		if got := members[0].State == pdb.Healthy; got != tc.mayStop {
			t.Errorf("%s: evictable = %v, want %v", name, got, tc.mayStop)
		}
		if got := meta.KeepsQuorum("node"); got != tc.mayStop {
			t.Errorf("%s: keeps the quorum = %v, want %v", name, got, tc.mayStop)
		}
	}
}
