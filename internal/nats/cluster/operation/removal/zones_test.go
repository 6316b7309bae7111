package removal

import (
	"testing"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// zoned puts the servers into zones, and a stream with three replicas on q-0, q-1 and q-3.
func zoned(zones ...string) change {
	return func(in *Input) {
		stream(3, "q-0", "q-1", "q-3")(in)
		in.Cluster.Spec.Zones.NodeLabel = "rack"

		for i, server := range in.Servers {
			facts := in.Settled.Servers[server.Name]
			facts.Zone = zones[i]
			facts.UniqueTag = monitorapi.TagZone
			if i != 2 {
				facts.Streams = []settled.StoredStream{{Account: "A", Name: "S", Replicas: 3}}
			}
			in.Settled.Servers[server.Name] = facts
		}
	}
}

func TestRemovalKeepsTheSpread(t *testing.T) {
	evacuating := phase(v1beta1.RemovalEvacuating)
	shared := zoned("a", "b", "c", "c")
	alone := zoned("a", "b", "a", "c")
	started := func(in *Input) { in.Cluster.Status.Removals[0].Phase = v1beta1.RemovalEvacuating }
	spare := func(in *Input) {
		in.Cluster.Status.SpareServer = "q-3"
		in.Surplus = nil
	}
	two := zoned("a", "b", "a", "b")

	reverted := func(in *Input) { in.Cluster.Spec.Zones = v1beta1.Zones{} }
	off := func(in *Input) {
		reverted(in)
		for _, server := range in.Servers[:3] {
			in.Settled.Servers[server.Name] = settled.ServerFacts{}
		}
	}

	expectDecisions(t, map[string]decideCase{
		"zone stays":         {in: given(shared, evacuating), want: "q-3 Evacuating Evacuate", waiting: "moving"},
		"tag in transit":     {in: given(shared, evacuating, justNow), want: "q-3 Evacuating", waiting: "moving"},
		"last of its zone":   {in: given(alone), want: "q-3", waiting: "EnoughZones"},
		"zone lost midway":   {in: given(alone, evacuating), want: "q-3 Evacuating", waiting: "EnoughZones"},
		"zone not reported":  {in: given(zoned("a", "b", "", "c")), want: "q-3", waiting: "q-2 to report its zone"},
		"turned off":         {in: given(alone, off), want: "q-3 Evacuating"},
		"off, but it leads":  {in: given(alone, off, leads), want: "q-3  StepDown"},
		"lost server":        {in: given(alone, lost(3)), want: "q-3 Evacuating"},
		"spare cannot help":  {in: given(two, replacing), want: "q-3", waiting: "EnoughZones"},
		"old spare leaves":   {in: given(shared, requested("q-1")), want: "q-3 Evacuating"},
		"old spare, started": {in: given(shared, spare, requested("q-1"), started), want: "q-1 Requested Cordon"},
		"rejoined elsewhere, reverted": {
			in:   given(two, replacing, phase(v1beta1.RemovalRejoining), stream(3, "q-0", "q-1"), reverted),
			want: "q-3",
		},
		"rejoined elsewhere": {
			in:      given(two, replacing, phase(v1beta1.RemovalRejoining), stream(3, "q-0", "q-1")),
			want:    "q-3 Rejoining",
			waiting: "EnoughZones",
		},
	})

	for want, in := range map[string]Input{
		"q-4": given(alone, replacing),
		"q-3": given(zoned("a", "b", "c", "b"), spare, requested("q-1")),
		"":    given(shared, spare, requested("q-1")),
	} {
		if got := Decide(in, now).Spare; got != want {
			t.Errorf("the spare is %q, want %q", got, want)
		}
	}
}
