package recovery

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/removal"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

func discarding(in *Input) { in.Cluster.Spec.AutomaticRecovery.DiscardUnreplicated = new(true) }

// singles gives q-1 the only replica of some streams.
func singles(count int) change {
	return func(in *Input) {
		var streams loss.Loss
		for i := range count {
			streams = append(streams, loss.Whole("stream", fmt.Sprint("A/ONE", i)))
		}

		in.Cluster.Status.Servers[1].UnreplicatedStreams = streams.Names()
		if _, answers := in.Settled.Servers["q-1"]; answers {
			in.Settled.Servers["q-1"] = settled.ServerFacts{Unreplicated: streams}
		}
	}
}

const fullInventory = 50

func TestOnlyNamedUnreplicatedDataIsDiscarded(t *testing.T) {
	consumer := seen(func(s *v1beta1.ServerStatus) { s.UnreplicatedConsumers = []string{"A/S/C"} })
	unlisted := func(in *Input) { in.Stranded = fact.Unknown[settled.Stranded]("no answer") }
	lagging := func(in *Input) { in.Lagging = "q-2 is catching up" }

	expect(t, map[string]expectation{
		"a stream":          {in: given(gone(1), discarding, singles(1)), want: replaced},
		"a consumer":        {in: given(gone(1), discarding, consumer), want: replaced},
		"too many to name":  {in: given(gone(1), discarding, singles(fullInventory)), want: "NodeExists NothingOnlyThere"},
		"unknown inventory": {in: given(gone(1), discarding, singles(1), unlisted), want: "LostStreamsListed"},
		"no majority":       {in: given(gone(1), discarding, stream(2, "q-0", "q-1")), want: "NodeExists IntactMajority"},
		"a survivor copies": {in: given(gone(1), discarding, lagging), want: "SurvivorsCurrent"},
	})
}

func TestRequestEndsWithThePermissionToDiscard(t *testing.T) {
	g := gomega.NewWithT(t)
	now := metav1.NewTime(start)
	in := given(gone(1), discarding, singles(1))
	in.Cluster.Annotations = removal.AutomaticRequest(in.Cluster, in.Servers[1])
	in.Cluster.Status.Removals = removal.ReadRequests(in.Input, now).Journal
	g.Expect(removal.Decide(in.Input, now).Journal).To(gomega.HaveLen(1))

	in.Cluster.Spec.AutomaticRecovery.DiscardUnreplicated = nil

	g.Expect(removal.Decide(in.Input, now).Journal).To(gomega.BeEmpty())
}

func noSpareVolume(in *Input) { in.WithoutSpareVolume = []string{"q-1"} }

func TestServerIsKeptWhileItsSuccessorCouldNotRun(t *testing.T) {
	noNode := func(in *Input) { in.Unplaceable = []string{"q-1"} }

	for name, obstacle := range map[string]change{"no Node": noNode, "no volume": noSpareVolume} {
		g := gomega.NewWithT(t)
		in := given(gone(1), obstacle)
		in.Cluster.Status.AutomaticRecovery = Decide(in, metav1.NewTime(start)).Status

		g.Expect(Decide(in, metav1.NewTime(start.Add(74*time.Minute))).Status.Actions).To(gomega.BeEmpty(), name)
		g.Expect(Decide(in, metav1.NewTime(start.Add(75*time.Minute))).Status.Actions).To(gomega.HaveLen(1), name)
	}
}

func TestObstaclesAreNamedWhileTheClusterIsHealthy(t *testing.T) {
	replicated := func(count int) change {
		return func(in *Input) {
			stored := settled.StoredStream{Account: "A", Name: "S", Replicas: count}
			in.Settled.Servers["q-2"] = settled.ServerFacts{Streams: []settled.StoredStream{stored}}
		}
	}

	consumer := func(in *Input) {
		in.Settled.Servers["q-2"] = settled.ServerFacts{TwoReplicaConsumers: []string{"A/S/C"}}
	}

	for name, tc := range map[string]expectation{
		"a consumer has two": {in: given(consumer), want: "^q-2 would not .*majority.* A/S/C"},
		"no spare volume":    {in: given(noSpareVolume), want: "^A successor of q-1 would get no volume"},
		"three replicas":     {in: given(replicated(3)), want: "^$"},
		"policy is off":      {in: given(singles(1), disabled), want: "^$"},
		"no JetStream":       {in: given(func(in *Input) { in.Cluster.Spec.JetStream = nil }), want: "^$"},
		"loss is accepted":   {in: given(singles(1), discarding), want: "^$"},
		"one replica":        {in: given(singles(1)), want: "^q-1 would not .* stream A/ONE0.*discardUnreplicated$"},
		"two replicas":       {in: given(replicated(2), discarding), want: "^q-2 would not .*majority.* A/S"},
		"too many to name":   {in: given(singles(fullInventory), discarding), want: "^q-1 would not .*cannot name"},
		"no system user":     {in: given(noSystemUser), want: "^No server .*system user"},
		"paused":             {in: given(paused), want: "^No server .*paused"},
	} {
		plan := Decide(tc.in, metav1.NewTime(start))

		g := gomega.NewWithT(t)
		g.Expect(strings.Join(plan.Status.Obstacles, "; ")).To(gomega.MatchRegexp(tc.want), name)
		g.Expect(plan.Waits).To(gomega.BeEmpty(), name)
	}
}
