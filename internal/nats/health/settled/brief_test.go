package settled

import (
	"testing"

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
	stillSilent := poll("1", other)
	stillSilent.Silent = []string{"b"}
	withBoth := poll("1", other)
	withBoth.Servers["b"] = ServerFacts{ID: "2"}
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
		"newly silent server": {earlier: withBoth, now: withSilent, counts: true},
		"long silent server":  {earlier: stillSilent, now: withSilent, counts: false},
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
	withLost := Verdict{Known: true, Silent: []string{"b"}, Groups: []Unsettled{
		{Group: forming.Group, Reason: v1beta1.ReasonGroupsLeaderless, Servers: []string{"a"}},
		{Group: established.Group, Reason: v1beta1.ReasonMembersOffline, Servers: []string{"b"}},
	}}
	if got := pollLimit(o, withLost); got <= maxPolls {
		t.Errorf("beside a silent server, a new group gets %d polls", got)
	}
	for _, groups := range [][]Unsettled{nil, {forming, established}} {
		if got := pollLimit(o, Verdict{Groups: groups}); got != maxPolls {
			t.Errorf("%v gets %d polls, want %d", groups, got, maxPolls)
		}
	}
}
