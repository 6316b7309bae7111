package removal

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

func TestLeavingServerLeadsFirst(t *testing.T) {
	type group = replicas.Group
	id := settled.Group{Account: "A", Stream: "S"}
	third := func(_ *Input, g *group) { g.Replicas = append(g.Replicas, replicas.Replica{Server: "q-1"}) }
	for name, tc := range map[string]struct {
		change func(*Input, *group)
		// moves and blocks are expected if the leader can move and if it cannot.
		moves, blocks bool
	}{
		"two replicas":   {change: func(*Input, *group) {}, moves: true, blocks: true},
		"three replicas": {change: third, moves: true, blocks: false},
		"lags": {
			change: func(_ *Input, g *group) { g.Replicas[0].State = replicas.Lagging },
			moves:  false,
			blocks: true,
		},
		"leads":     {change: func(_ *Input, g *group) { g.Leader = "q-3" }},
		"moving":    {change: func(_ *Input, g *group) { g.Moving = true }},
		"empty":     {change: func(_ *Input, g *group) { g.Replicas[0].Messages.Max = 0 }},
		"in memory": {change: func(in *Input, _ *group) { in.Settled.Servers["q-3"].Streams[0].Memory = true }},
		"damaged":   {change: func(_ *Input, g *group) { g.Damaged = []string{"q-3"} }},
		"reported": {change: func(in *Input, _ *group) {
			in.Cluster.Status.DamagedStreams = []v1beta1.DamagedStream{{GroupReference: id, Damaged: []string{"q-3"}}}
		}},
		"consent": {change: func(in *Input, _ *group) {
			annotated(natsv1beta1.AnnotationAcceptUnverifiedReplicas, "vol")(in)
		}},
	} {
		in := given()
		g := group{Leader: "q-0", Replicas: []replicas.Replica{
			{Server: "q-3", State: replicas.Current, Contents: replicas.Sample(1, 1, 1)}, {Server: "q-0"},
		}}
		in.Settled.Servers["q-3"] = settled.ServerFacts{Streams: []settled.StoredStream{{Account: "A", Name: "S"}}}
		tc.change(&in, &g)
		in.Settled.Replicas = map[settled.Group]group{id: g}

		moves := in.leaderMoves(in.Servers[3])
		asked := len(moves) > 0
		for possible, requested := range map[bool][]settled.Group{true: moves, false: nil} {
			w := in.checkLeaders(in.Servers[3], requested)
			if asked != tc.moves {
				t.Errorf("%s, possible %t: asked = %t, want %t", name, possible, asked, tc.moves)
			}
			if w.Blocks() != (tc.blocks || tc.moves && possible) {
				t.Errorf("%s, possible %t: w.Blocks() = %t, want %t; w = %+v",
					name, possible, w.Blocks(), tc.blocks || tc.moves && possible, w)
			}
		}
	}
}

func TestTrustingTheLeadersKeepsOtherServersInTheList(t *testing.T) {
	in := given()
	annotated(natsv1beta1.AnnotationAcceptUnverifiedReplicas, "other")(&in)
	in.Settled.Servers["q-3"] = settled.ServerFacts{Streams: []settled.StoredStream{{Account: "A", Name: "S"}}}
	in.Settled.Replicas = map[settled.Group]replicas.Group{{Account: "A", Stream: "S"}: {
		Leader: "q-0", Replicas: []replicas.Replica{{Server: "q-3", Contents: replicas.Sample(1, 1, 1)}, {Server: "q-0"}},
	}}
	remedies := in.checkLeaders(in.Servers[3], nil).Remedies
	got := remedies[len(remedies)-1].Command

	if !slices.Contains(got, natsv1beta1.AnnotationAcceptUnverifiedReplicas+"=other,vol") {
		t.Errorf("the command is %q", got)
	}
}

func TestRemovalWaitsOnlyForResultsThatItNeeds(t *testing.T) {
	type group = replicas.Group
	listed := func(count int) func(*Input, *group) {
		return func(in *Input, _ *group) {
			status := &in.Cluster.Status
			status.DamagedStreams = slices.Repeat([]v1beta1.DamagedStream{{Damaged: []string{"q-0"}}}, count)
			status.Verification.Members = []common.MemberVerification{
				{Name: "q-0", Result: common.Damaged, StartedAt: new(metav1.Unix(11, 0))},
			}
		}
	}

	for name, tc := range map[string]struct {
		change func(*Input, *group)
		waits  bool
	}{
		"file stream":   {change: func(*Input, *group) {}, waits: true},
		"moving":        {change: func(_ *Input, g *group) { g.Moving = true }, waits: false},
		"empty":         {change: func(_ *Input, g *group) { g.Replicas[0].Messages.Max = 0 }, waits: false},
		"listed damage": {change: listed(1), waits: false},
		"full list":     {change: listed(v1beta1.MaxDamagedStreams), waits: true},
	} {
		in := given()
		in.Servers[0].Pod.Spec.Containers = []corev1.Container{{Name: "scrub-store", Image: "i"}}
		in.Settled.Servers["q-3"] = settled.ServerFacts{Streams: []settled.StoredStream{{Name: "S"}}}
		in.Cluster.Status.Removals = []v1beta1.RemovalStatus{
			{Name: "q-3", Phase: v1beta1.RemovalEvacuating, Since: metav1.Unix(10, 0)},
		}
		g := group{Replicas: []replicas.Replica{
			{Server: "q-3", State: replicas.Current, Contents: replicas.Sample(1, 1, 1)}, {Server: "q-0"},
		}}
		tc.change(&in, &g)
		in.Settled.Replicas = map[settled.Group]group{{Stream: "S"}: g}

		if got := in.checkLeaders(in.Servers[3], nil); (got.Gate == GateVerified) != tc.waits {
			t.Errorf("%s: got %+v", name, got)
		}
		if moves := in.leaderMoves(in.Servers[3]); tc.waits && len(moves) > 0 {
			t.Errorf("%s: the leaders of %v move during the verification", name, moves)
		}
	}
}

func TestReplicasAreVerifiedAfterTheRemovalBegins(t *testing.T) {
	for name, tc := range map[string]struct {
		result         common.VerificationResult
		started        int64
		image, trusted string
		want           wait.Gate
	}{
		"verified":   {result: common.Verified, started: 11, image: "i", want: wait.Gate{}},
		"too early":  {result: common.Verified, started: 10, image: "i", want: GateVerified},
		"overridden": {result: common.Verified, started: 10, image: "i", trusted: "vol", want: wait.Gate{}},
		"no sidecar": {result: common.Verified, started: 10, want: gateLeads},
		"unverified": {result: common.Unverified, started: 11, image: "i", want: gateLeads},
		"damaged":    {result: common.Damaged, started: 11, image: "i", want: GateVerified},
	} {
		in := given()
		annotated(natsv1beta1.AnnotationAcceptUnverifiedReplicas, tc.trusted)(&in)
		in.Servers[0].Pod.Spec.Containers = []corev1.Container{{Name: "scrub-store", Image: tc.image}}
		in.Settled.Servers["q-3"] = settled.ServerFacts{Streams: []settled.StoredStream{{Name: "S"}}}
		in.Settled.Replicas = map[settled.Group]replicas.Group{{Stream: "S"}: {
			Leader: "q-0", Replicas: []replicas.Replica{{Server: "q-3", Contents: replicas.Sample(1, 1, 1)}, {Server: "q-0"}},
		}}
		status := &in.Cluster.Status
		status.Removals = []v1beta1.RemovalStatus{{Name: "q-3", Phase: v1beta1.RemovalEvacuating, Since: metav1.Unix(10, 0)}}

		status.Verification.Members = []common.MemberVerification{
			{Name: "q-0", Result: tc.result, StartedAt: new(metav1.Unix(tc.started, 0))},
			{Name: "q-3", Result: common.Unverified, StartedAt: new(metav1.Unix(11, 0))},
		}
		if got := in.checkLeaders(in.Servers[3], nil); got.Gate != tc.want {
			t.Errorf("%s: got %+v", name, got)
		}

		in.Settled.Replicas[settled.Group{Stream: "S"}].Replicas[0].Contents = replicas.Sample(1, 3_000_000, 2)
		got := in.checkLeaders(in.Servers[3], nil)
		if got.Blocks() != (tc.trusted == "") {
			t.Errorf("%s, with too many gaps: got %+v", name, got)
		}
	}
}

func TestOnlyTheLeaderOfAnUnverifiedStreamMoves(t *testing.T) {
	queue := settled.Group{Stream: "QUEUE"}
	followed := replicas.Group{Leader: "q-0", Replicas: []replicas.Replica{
		{Server: "q-3", State: replicas.Current, Contents: replicas.Sample(1, 1, 1)}, {Server: "q-0"},
	}}
	in := given()
	in.Settled.Servers["q-3"] = settled.ServerFacts{Streams: []settled.StoredStream{{Name: "QUEUE"}, {Name: "OTHER"}}}
	in.Settled.Replicas = map[settled.Group]replicas.Group{queue: followed, {Stream: "OTHER"}: followed}

	status := &in.Cluster.Status
	status.Removals = []v1beta1.RemovalStatus{{Name: "q-3", Phase: v1beta1.RemovalEvacuating, Since: metav1.Unix(10, 0)}}
	status.Verification.Members = []common.MemberVerification{
		{Name: "q-0", Result: common.Unverified, StartedAt: new(metav1.Unix(11, 0))},
	}
	status.PartialScans = []v1beta1.PartialScan{{Name: "q-0", Unverified: []settled.Group{queue}}}

	if got := in.leaderMoves(in.Servers[3]); !slices.Equal(got, []settled.Group{queue}) {
		t.Errorf("leaderMoves = %v, want only %v", got, queue)
	}
}
