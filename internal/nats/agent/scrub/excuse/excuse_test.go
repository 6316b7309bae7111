package excuse

import (
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/seqset"
)

type (
	config  = monitorapi.StreamConfig
	filters = monitorapi.ConsumerConfig
)

func second(n int64) time.Time { return time.Unix(1000+n, 0) }

// judge adds the sequences 1 to 8, one each second.
func judge(rules Rules, unrecorded, head seqset.Set) Difference {
	j := NewJudge(rules, unrecorded, head)
	for i, subject := range []byte("abacabaa") {
		j.Add(Message{Sequence: uint64(i + 1), Time: second(int64(i + 1)), Subject: []byte{subject}, Key: uint64(subject)})
	}
	d, _ := j.Difference()
	return d
}

func interest(created int64, ackFloor uint64, of *filters) Rules {
	c := monitorapi.Consumer{Created: second(created), AckFloor: monitorapi.Position{Sequence: ackFloor}, Config: of}
	return Rules{Config: config{Retention: "interest"}, Consumers: []monitorapi.Consumer{c}}
}

func transform(history int64) Rules {
	rules := Rules{Config: config{MaxMsgsPer: history}}
	rules.Config.Transform.Source = "b"
	rules.Config.Transform.Destination = "c{{wildcard(1)}}"
	return rules
}

func TestSettingExcusesOnlyWhatItCanHaveRemoved(t *testing.T) {
	for name, tc := range map[string]struct {
		rules Rules
		want  string
	}{
		"no limits":         {rules: Rules{Now: second(9)}, want: "1-7"},
		"work queue":        {rules: Rules{Config: config{Retention: "workqueue", MaxMsgsPer: -1}}, want: "1-7"},
		"age":               {rules: Rules{Config: config{MaxAge: MaxSkew + 6*time.Second}, Now: second(9)}, want: "3-7"},
		"former limit":      {rules: Rules{Former: Former{First: 4}}, want: "4-7"},
		"history 1":         {rules: Rules{Config: config{MaxMsgsPer: 1}}, want: "4, 6"},
		"history 2":         {rules: Rules{Config: config{Retention: "limits", MaxMsgsPer: 2}}, want: "2, 4, 6-7"},
		"jobs of a subject": {rules: Rules{Config: config{Retention: "workqueue", MaxMsgsPer: 2}}, want: "1-7"},
		"acknowledged under Limits": {
			rules: Rules{Former: Former{Interest: true, Until: 5}, Consumers: interest(0, 3, &filters{}).Consumers}, want: "1-7",
		},
		"former history":   {rules: Rules{Former: Former{PerSubject: 1, Until: 5}}, want: "2, 4-7"},
		"former history 2": {rules: Rules{Former: Former{PerSubject: 2, Until: 5}}, want: "2-7"},
		"former Interest":  {rules: Rules{Former: Former{Interest: true, Until: 5}}, want: "6-7"},
		"backlog":          {rules: interest(0, 0, &filters{}), want: "1-7"},
		"acknowledged":     {rules: interest(0, 3, &filters{}), want: "4-7"},
		"new consumer":     {rules: interest(2, 0, &filters{}), want: "5-7"},
		"filter":           {rules: interest(0, 0, &filters{Filter: "b"}), want: "2, 6"},
		"filters":          {rules: interest(0, 0, &filters{Filters: []string{"c"}}), want: "4"},
		"unknown filter":   {rules: interest(0, 0, nil)},
	} {
		if got := judge(tc.rules, seqset.Between(1, 7), nil).Unrecorded.String(); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
		if want := len(tc.rules.Consumers) > 0 || tc.rules.Former.Interest; tc.rules.NeedConsumers() != want {
			t.Errorf("%s: it needs the consumers: want %t", name, want)
		}
	}
}

func TestTransformUnderALimitPerSubjectLeavesMessagesUndecided(t *testing.T) {
	for name, tc := range map[string]struct {
		rules               Rules
		required, undecided string
	}{
		"history 9":    {rules: transform(9), required: "1, 3, 5, 7", undecided: "2, 4, 6"},
		"history 1":    {rules: transform(1), undecided: "4, 6"},
		"no limit":     {rules: transform(0), required: "1-7"},
		"no transform": {rules: Rules{Config: config{MaxMsgsPer: 9}}, required: "1-7"},
	} {
		d := judge(tc.rules, seqset.Between(1, 7), nil)

		if got := d.Unrecorded.String(); got != tc.required {
			t.Errorf("%s: required = %q, want %q", name, got, tc.required)
		}
		if got := d.Undecided.String(); got != tc.undecided {
			t.Errorf("%s: undecided = %q, want %q", name, got, tc.undecided)
		}
	}
}

func TestRecordedRemovalAtTheBeginningExcusesOlderMessages(t *testing.T) {
	first := seqset.Between(1, 2)
	for name, tc := range map[string]struct {
		unrecorded, deleted seqset.Set
		head, unnoticed     uint64
		want                string
		isUncertain         bool
	}{
		"a lost first block":  {unrecorded: first, head: 2, unnoticed: 1, want: "1-2"},
		"both may be deleted": {unrecorded: first, head: 2, unnoticed: 2, want: "1-2", isUncertain: true},
		"a limit":             {unrecorded: first, head: 3},
		"maybe a limit":       {unrecorded: first, head: 3, unnoticed: 1, isUncertain: true},
		"a common deletion":   {unrecorded: first, head: 3, deleted: seqset.Between(2, 3), want: "1"},
		"a limit and a hole":  {unrecorded: first.Union(seqset.Between(5, 6)), head: 3, unnoticed: 1, want: "5-6"},
	} {
		d := judge(Rules{}, tc.unrecorded, seqset.Between(1, tc.head)).Without(tc.deleted)

		if lost, isCertain := d.Lost(tc.unnoticed); lost.String() != tc.want || isCertain == tc.isUncertain {
			t.Errorf("%s: got %q, and it is certain: %t", name, lost, isCertain)
		}
	}
}

// A replica that replays its Raft log under a new transform replaces messages that the others keep.
func TestMessageReplacedUnderAnotherSubjectExcusesNoOlderOnes(t *testing.T) {
	rollUp := transform(0)
	rollUp.Config.AllowRollup = true
	formerHistory := transform(0)
	formerHistory.Former.PerSubject = 9

	for name, tc := range map[string]struct {
		rules Rules
		head  uint64
		want  string
	}{
		"history":             {rules: transform(9), head: 4, want: "1, 3"},
		"former history":      {rules: formerHistory, head: 4, want: "1-3"},
		"rollup":              {rules: rollUp, head: 4, want: "1-3"},
		"nothing replaces it": {rules: transform(0), head: 4},
		"another subject too": {rules: transform(9), head: 5},
	} {
		lost, _ := judge(tc.rules, seqset.Between(1, 3), seqset.Between(4, tc.head)).Lost(0)

		if lost.String() != tc.want {
			t.Errorf("%s: got %q, want %q", name, lost, tc.want)
		}
	}
}

func TestMemoryFollowsTheDifferenceAndNotTheStream(t *testing.T) {
	for _, tc := range []struct {
		history         int64
		lacking, stride uint64
		want            bool
	}{
		{history: 1, lacking: maxCandidates, stride: 1, want: true},
		{history: 1, lacking: maxCandidates + 1, stride: 1},
		{lacking: 1e6, stride: 1, want: true},
		{lacking: 1e6, stride: 2},
	} {
		j := NewJudge(Rules{Config: config{MaxMsgsPer: tc.history}}, seqset.Between(1, tc.lacking), nil)
		for key := range uint64(1e6) {
			j.Add(Message{Sequence: 1 + key*tc.stride, Key: key})
		}

		if _, isComplete := j.Difference(); isComplete != tc.want || len(j.counts) > maxCandidates {
			t.Errorf("%+v: it is complete: %t, and has %d subjects", tc, isComplete, len(j.counts))
		}
	}
}

func TestJoinedBoundsExcuseWhatEitherDoes(t *testing.T) {
	a := Former{First: 7, Until: 1, PerSubject: 5}
	b := Former{Until: 9, PerSubject: 2, Interest: true}
	want := Former{First: 7, Until: 9, PerSubject: 2, Interest: true}
	if a.Join(b) != want || b.Join(a) != want || a.Join(Former{}) != a {
		t.Errorf("got %+v, %+v and %+v", a.Join(b), b.Join(a), a.Join(Former{}))
	}
}
