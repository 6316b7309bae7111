package settled

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

func TestOnlyAProblemThatEveryPollShowsUnsettlesAGroup(t *testing.T) {
	poll := func(id string, groups ...Unsettled) Verdict {
		return Verdict{Servers: map[string]ServerFacts{"a": {ID: id}}, Groups: groups}
	}
	leaderless := Unsettled{Group: "stream A/S", Reason: v1beta1.ReasonGroupsLeaderless}
	lagging := Unsettled{Group: "stream A/S", Reason: v1beta1.ReasonGroupsCatchingUp}
	other := Unsettled{Group: "stream A/OTHER", Reason: v1beta1.ReasonGroupsLeaderless}
	meta := Unsettled{Group: kindMeta, Reason: v1beta1.ReasonGroupsLeaderless}
	memberOffline := Unsettled{Group: "stream A/S", Reason: v1beta1.ReasonMembersOffline}
	disputed := lagging
	disputed.Disputed = []string{"a"}
	withSilent := poll("1", leaderless)
	withSilent.Silent = []string{"b"}
	whileDown := poll("1")
	whileDown.Down = []string{"a"}

	for name, tc := range map[string]struct {
		earlier, now Verdict
		counts       bool
	}{
		"new election":        {earlier: poll("1", other), now: poll("1", leaderless), counts: false},
		"new lag":             {earlier: poll("1", other), now: poll("1", lagging), counts: false},
		"first poll":          {earlier: Verdict{}, now: poll("1", leaderless), counts: true},
		"lasting election":    {earlier: poll("1", leaderless), now: poll("1", leaderless), counts: true},
		"lag after election":  {earlier: poll("1", leaderless), now: poll("1", lagging), counts: true},
		"meta group":          {earlier: poll("1", other), now: poll("1", meta), counts: true},
		"offline member":      {earlier: poll("1", other), now: poll("1", memberOffline), counts: true},
		"disputed catch-up":   {earlier: poll("1", other), now: poll("1", disputed), counts: true},
		"restarted server":    {earlier: poll("1", other), now: poll("2", leaderless), counts: true},
		"silent server":       {earlier: poll("1", other), now: withSilent, counts: true},
		"server that started": {earlier: whileDown, now: poll("1", leaderless), counts: true},
	} {
		tc.now.dropBriefProblems(tc.earlier)
		if counts := len(tc.now.Groups) > 0; counts != tc.counts {
			t.Errorf("%s: the problem counts: %t, want %t", name, counts, tc.counts)
		}
	}
}

func TestCheckWaitsLongerOnlyForNewGroups(t *testing.T) {
	answer := Answer{Reports: []Report{
		{Group: Group{Account: "A", Stream: "NEW"}, AccountName: "A", IsNew: true},
		{Group: Group{Account: "A", Stream: "OLD"}, AccountName: "A"},
	}}
	o := Observation{Servers: []Server{{Name: "a", Answer: fact.Known(answer)}}}
	forming := Unsettled{Group: "stream A/NEW"}
	established := Unsettled{Group: "stream A/OLD"}

	if got := pollLimit(o, Verdict{Groups: []Unsettled{forming}}); got <= maxPolls {
		t.Errorf("a new group gets %d polls", got)
	}
	for _, groups := range [][]Unsettled{nil, {forming, established}} {
		if got := pollLimit(o, Verdict{Groups: groups}); got != maxPolls {
			t.Errorf("%v gets %d polls, want %d", groups, got, maxPolls)
		}
	}
}

func TestConfirmRepeatsOnlyElectionsAndLag(t *testing.T) {
	const patience = 3 * confirmInterval
	with := func(reason string) []Unsettled { return []Unsettled{{Reason: reason}} }
	lag := with(v1beta1.ReasonGroupsCatchingUp)
	server := []string{"a"}
	lagging := Verdict{Groups: lag}
	electing := Verdict{Groups: with(v1beta1.ReasonGroupsLeaderless)}

	for name, tc := range map[string]struct {
		// first is the verdict of the first check, and later that of all others.
		first, later Verdict
		checks       int
	}{
		"settled":                {first: Verdict{Settled: true}, checks: 1},
		"not observed":           {first: NotObserved("no login"), checks: 1},
		"brief lag":              {first: lagging, later: Verdict{Settled: true}, checks: 2},
		"brief election":         {first: electing, later: Verdict{Settled: true}, checks: 2},
		"lasting lag":            {first: lagging, later: lagging, checks: 4},
		"server stops meanwhile": {first: lagging, later: Verdict{Groups: lag, Silent: server}, checks: 2},
		"offline member":         {first: Verdict{Groups: with(v1beta1.ReasonMembersOffline)}, checks: 1},
		"no JetStream":           {first: Verdict{Groups: lag, Down: server}, checks: 1},
		"write error":            {first: Verdict{Groups: lag, WriteFailed: server}, checks: 1},
		"unchecked server":       {first: Verdict{Groups: lag, Unchecked: server}, checks: 1},
		"outside the meta group": {first: Verdict{Groups: lag, OutsideMeta: server}, checks: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			checks := 0
			last := tc.first
			got := Confirm(t.Context(), patience, func() Verdict {
				checks++
				if checks > 1 {
					last = tc.later
				}
				return last
			})

			if checks != tc.checks {
				t.Errorf("%s: checks = %d, want %d", name, checks, tc.checks)
			}
			if got.Settled != last.Settled {
				t.Errorf("%s: Settled = %t, want that of the last check", name, got.Settled)
			}
			if want := time.Duration(tc.checks-1) * confirmInterval; got.Lasted != want {
				t.Errorf("%s: Lasted = %s, want %s", name, got.Lasted, want)
			}
		})
	}
}

func TestConfirmIgnoresAnInterruptedCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*confirmInterval)
		defer cancel()
		start := time.Now()

		got := Confirm(ctx, time.Minute, func() Verdict {
			if time.Since(start) == 0 {
				return Verdict{Groups: []Unsettled{{Reason: v1beta1.ReasonGroupsCatchingUp}}}
			}
			<-ctx.Done()
			return Verdict{Silent: []string{"a"}}
		})

		if len(got.Groups) != 1 {
			t.Errorf("Confirm() = %+v, want the lag of the first check", got)
		}
	})
}
