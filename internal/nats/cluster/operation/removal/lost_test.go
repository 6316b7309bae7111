package removal

import (
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

func keptInSpec(in *Input) {
	in.Cluster.Spec.Replicas = 4
	in.Surplus = nil
}

func lostRequest(in *Input) {
	in.Cluster.Annotations = LostRequest(in.Cluster, in.Servers[3])
	in.Cluster.Status.Removals = ReadRequests(*in, now).Journal
}

func TestLostRequestIsAcceptedWholeOrNotAtAll(t *testing.T) {
	unobserved := func(in *Input) { in.Settled = settled.NotObserved("no connection") }
	for name, tc := range map[string]struct {
		in                          Input
		token                       string
		consumed                    int
		entry, consented, condition bool
	}{
		"down": {
			in:        given(keptInSpec, silent("q-3")),
			token:     "q-3:vol",
			consumed:  2,
			entry:     true,
			consented: true,
			condition: true,
		},
		"responds": {
			in:        given(keptInSpec),
			token:     "q-3:vol",
			consumed:  2,
			entry:     false,
			consented: false,
			condition: false,
		},
		"has another PVC": {
			in:        given(keptInSpec, silent("q-3")),
			token:     "q-3:old",
			consumed:  2,
			entry:     false,
			consented: false,
			condition: false,
		},
		"not observed": {
			in:        given(keptInSpec, unobserved),
			token:     "q-3:vol",
			consumed:  0,
			entry:     false,
			consented: false,
			condition: false,
		},
		"asked before": {
			in:        given(keptInSpec, requested("q-3"), silent("q-3")),
			token:     "q-3:vol",
			consumed:  2,
			entry:     true,
			consented: true,
			condition: false,
		},
		"another's token": {
			in:        given(keptInSpec, silent("q-3")),
			token:     "q-1:old",
			consumed:  2,
			entry:     true,
			consented: false,
			condition: false,
		},
		"lost again": {
			in:        given(keptInSpec, phase(v1beta1.RemovalRejoining), silent("q-3")),
			token:     "q-3:vol",
			consumed:  2,
			entry:     true,
			consented: true,
			condition: true,
		},
	} {
		tc.in.Cluster.Annotations = map[string]string{
			v1beta1.AnnotationReplaceServer: "q-3", v1beta1.AnnotationAcceptServerLoss: tc.token,
		}
		got := ReadRequests(tc.in, now)
		entry := observe.FindRemoval(got.Journal, "q-3")

		if len(got.Consumed) != tc.consumed {
			t.Errorf("%s: len(got.Consumed) = %v, want %v: %q", name, len(got.Consumed), tc.consumed, got.Consumed)
		}
		if (entry != nil) != tc.entry {
			t.Errorf("%s: entry = %+v, want a value: %t", name, entry, tc.entry)
		}
		if entry != nil && (entry.AcceptServerLoss != nil) != tc.consented {
			t.Errorf("%s: AcceptServerLoss = %v, want a value: %t", name, entry.AcceptServerLoss, tc.consented)
		}
		if entry != nil && (entry.OnlyIfLost != nil) != tc.condition {
			t.Errorf("%s: OnlyIfLost = %v, want a value: %t", name, entry.OnlyIfLost, tc.condition)
		}
	}
}

func TestLostRequestEndsWhenTheServerReturnsInTime(t *testing.T) {
	at := func(phase v1beta1.RemovalPhase) change {
		return func(in *Input) { in.Cluster.Status.Removals[0].Phase = phase }
	}
	removed := at(v1beta1.RemovalRemoved)

	evacuating := at(v1beta1.RemovalEvacuating)
	responds := func(in *Input) { in.Settled.Servers["q-3"] = settled.ServerFacts{} }
	newPVC := func(in *Input) { in.Servers[3].PVC.UID = "new" }
	rejoined := func(in *Input) { in.Cluster.Status.Removals[0].RejoinAfter = &now }

	for name, tc := range map[string]struct {
		later []change
		ends  bool
	}{
		"still down":               {later: nil, ends: false},
		"responds":                 {later: []change{responds}, ends: true},
		"a provisioner was faster": {later: []change{newPVC}, ends: true},
		"has not joined yet":       {later: []change{evacuating, outside, responds}, ends: true},
		"just before the removal":  {later: []change{removed, responds}, ends: true},
		"may have been removed":    {later: []change{removed, noLeader, responds}, ends: false},
		"was removed":              {later: []change{removed, outside, responds}, ends: false},
		"was removed and rejoined": {later: []change{at(v1beta1.RemovalDeleting), rejoined, responds}, ends: false},
	} {
		in := given(append([]change{keptInSpec, silent("q-3"), stuck(3), lostRequest}, tc.later...)...)
		plan := Decide(in, now)
		if (len(plan.Journal) == 0) != tc.ends {
			t.Errorf("%s: len(plan.Journal) = %v, want 0: %t; plan.Journal = %+v",
				name, len(plan.Journal), tc.ends, plan.Journal)
		}
		if plan.Action != "" {
			t.Errorf("%s: plan.Action = %q, want it empty", name, plan.Action)
		}
	}
}

func TestLossIsEmptyOnlyWithEvidence(t *testing.T) {
	const unknown = "any data that exists only on server q-1"
	for name, tc := range map[string]struct {
		seen, other  v1beta1.ServerStatus
		volume, want string
	}{
		"nothing":          {seen: v1beta1.ServerStatus{InventoryVolumeUID: "a"}, volume: "a"},
		"never reported":   {volume: "a", want: unknown},
		"volume not known": {want: unknown},
		"another volume":   {seen: v1beta1.ServerStatus{InventoryVolumeUID: "a"}, volume: "b", want: unknown},
		"a stream and a consumer": {
			seen: v1beta1.ServerStatus{
				InventoryVolumeUID: "a", UnreplicatedStreams: []string{"A/S"}, UnreplicatedConsumers: []string{"A/T/C"},
			},
			volume: "a", want: "an unknown number of messages of stream A/S; the position of consumer A/T/C",
		},
		"another server is down": {
			seen: v1beta1.ServerStatus{InventoryVolumeUID: "a"}, other: v1beta1.ServerStatus{Version: "2"},
			volume: "a", want: unknown,
		},
		"another server is up": {
			seen: v1beta1.ServerStatus{InventoryVolumeUID: "a"}, other: v1beta1.ServerStatus{Version: "2", Ready: new(true)},
			volume: "a",
		},
		"both doubts": {other: v1beta1.ServerStatus{Version: "2"}, volume: "a", want: unknown},
	} {
		tc.seen.Name = "q-1"
		tc.seen.Version = "2"
		cluster := &v1beta1.NatsCluster{}
		cluster.Status.Servers = []v1beta1.ServerStatus{tc.seen, tc.other}
		if got := strings.Join(Loss(cluster, "q-1", tc.volume).Phrases(), "; "); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestOnlyAnAcknowledgedServerIsGivenUp(t *testing.T) {
	lost := given(keptInSpec, silent("q-3"), lostRequest).Cluster
	onlyRequested := given(keptInSpec, requested("q-3"), silent("q-3")).Cluster
	if !observe.IsGivenUp(lost, "q-3") {
		t.Error(`IsGivenUp(lost, "q-3") = false, want true`)
	}
	if observe.IsGivenUp(lost, "q-1") {
		t.Error(`IsGivenUp(lost, "q-1") = true, want false`)
	}
	if observe.IsGivenUp(onlyRequested, "q-3") {
		t.Error(`IsGivenUp(onlyRequested, "q-3") = true, want false`)
	}
}

func TestLostServerWaitsOnlyForTheRepairOfAnother(t *testing.T) {
	check := func(repair *v1beta1.RepairStatus) wait.Gate {
		in := given(keptInSpec, silent("q-3"), stuck(3))
		in.Cluster.Status.Repair = repair
		return CheckLost(in, "q-3", now).Gate
	}
	repairOf := func(server string) *v1beta1.RepairStatus {
		return &v1beta1.RepairStatus{Server: server, Restarts: 1}
	}

	usual := check(nil)
	own := check(repairOf("q-3"))
	other := check(repairOf("q-1"))
	if own != usual {
		t.Errorf("own = %+v, want %+v", own, usual)
	}
	if other == usual {
		t.Errorf("other = %+v, want anything but %+v", other, usual)
	}
}

// The acknowledgement of a server that responds is withdrawn, unless it is known to have left the meta group.
func TestConsentIsWithdrawnBehindOtherEntries(t *testing.T) {
	for name, tc := range map[string]struct {
		meta      change
		withdrawn bool
	}{
		"no meta leader": {meta: noLeader, withdrawn: true},
		"removed":        {meta: func(*Input) {}, withdrawn: false},
	} {
		in := given(keptInSpec, outside, tc.meta)
		v := view{Input: in, journal: []v1beta1.RemovalStatus{
			{Name: "q-1", Phase: v1beta1.RemovalRequested},
			{Name: "q-3", Phase: v1beta1.RemovalRemoved, VolumeUID: "vol", AcceptServerLoss: new(true)},
		}}

		if changed := v.withdrawConsent(); changed != tc.withdrawn || (v.journal[1].AcceptServerLoss == nil) != tc.withdrawn {
			t.Errorf("%s: changed %t, %+v", name, changed, v.journal)
		}
	}
}

func TestAcknowledgementCoversOnlyTheLossThatWasShown(t *testing.T) {
	listed := func(names ...string) change {
		return func(in *Input) {
			in.Stranded = fact.Known(settled.Stranded(lists.Map(names, func(name string) settled.StrandedGroup {
				return settled.StrandedGroup{Name: name}
			})))
		}
	}

	shown := func(in *Input) { *in = in.WithInventories() }
	unlisted := func(in *Input) { in.Stranded = fact.Unknown[settled.Stranded]("no answer") }
	due := func(in *Input) {
		in.Cluster.Status.Removals[0].Phase = v1beta1.RemovalRemoved
		in.Cluster.Status.Removals[0].Since.Time = now.Add(-cordonDelay)
	}

	for name, tc := range map[string]struct {
		changes []change
		want    string
	}{
		"as shown":             {changes: []change{listed("A/B"), shown, lostRequest, due}, want: string(RemovePeer)},
		"more at the removal":  {changes: []change{listed(), shown, lostRequest, due, listed("A/B")}, want: "ended"},
		"more than the prompt": {changes: []change{listed(), shown, listed("A/B"), lostRequest}, want: "ended"},
		"unknown at the end":   {changes: []change{listed(), shown, lostRequest, due, unlisted}, want: gateInventory.Name},
		"the whole volume":     {changes: []change{lostRequest, due, listed("A/B")}, want: string(RemovePeer)},
	} {
		plan := Decide(given(append([]change{keptInSpec, silent("q-3"), stuck(3)}, tc.changes...)...), now)
		got := string(plan.Action) + plan.Wait.Gate.Name
		if len(plan.Journal) == 0 {
			got = "ended"
		}

		if got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestListThatWasCutGivesUpTheWholeVolume(t *testing.T) {
	var stranded settled.Stranded
	for i := range 51 {
		stranded = append(stranded, settled.StrandedGroup{Name: fmt.Sprint("A/", i)})
	}
	in := given(keptInSpec, silent("q-3"))
	in.Stranded = fact.Known(stranded)

	if shown := Acknowledgement(in.WithInventories().Cluster, in.Servers[3]); shown.Loss[0] != wholeVolume("q-3") {
		t.Errorf(`shown.Loss[0] = %v, want wholeVolume("q-3"); shown.Token = %v; shown.Loss = %v`,
			shown.Loss[0], shown.Token, shown.Loss)
	}
}
