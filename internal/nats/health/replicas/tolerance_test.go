package replicas

import (
	"testing"

	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/seqset"
)

// idle returns a current replica that has given the same reply twice.
func idle(first, last, messages uint64) Replica {
	return has(first, last, messages, first, last, messages)
}

func withGapRule(r Replica) Replica {
	r.Rules.LeaveGaps = true
	return r
}

func TestDifferencesAreExplainedSuspectedOrProven(t *testing.T) {
	const (
		none      = "none"
		suspected = "suspected"
		proven    = "proven"
		inFlight  = "in flight"
	)
	full := idle(1, 100, 100)
	late := idle(8, 100, 93)
	hole := idle(1, 100, 93)
	bucket := withGapRule(idle(1, 100, 50))
	larger := full
	larger.Bytes = 1
	transformed := larger
	transformed.Rules.Transform = true

	for name, tc := range map[string]struct {
		group     Group
		tolerance Tolerance
		want      string
	}{
		"later start":             {group: of(full, late, full), want: suspected},
		"tolerated start":         {group: of(full, late, full), tolerance: Tolerance{Messages: 7}, want: none},
		"start that has grown":    {group: of(full, late, full), tolerance: Tolerance{Messages: 6}, want: suspected},
		"hole":                    {group: of(full, hole, full), want: proven},
		"hole after a new limit":  {group: of(full, hole, full), tolerance: Tolerance{Messages: 7}, want: proven},
		"hole from earlier rules": {group: of(full, hole, full), tolerance: Tolerance{Messages: 7, Gaps: true}, want: none},
		"hole that has grown":     {group: of(full, hole, full), tolerance: Tolerance{Messages: 6, Gaps: true}, want: proven},
		"hole in a work queue":    {group: of(withGapRule(full), withGapRule(hole)), want: suspected},
		"hole among deletions":    {group: of(idle(1, 100, 99), hole), want: suspected},
		"hole and count limit":    {group: of(idle(21, 100, 80), idle(1, 100, 80)), want: proven},
		"gap before the others":   {group: of(late, idle(1, 100, 99)), want: suspected},
		"accepted early gap": {
			group: of(late, idle(1, 100, 99)), tolerance: Tolerance{Messages: 6, Gaps: true}, want: none,
		},
		"hole in the replica that begins earlier": {
			group:     of(idle(1, 1500, 1282), idle(300, 1500, 1201), idle(300, 1500, 1201)),
			tolerance: Tolerance{Messages: 307},
			want:      suspected,
		},
		"bucket": {group: of(bucket, withGapRule(idle(1, 100, 40))), want: suspected},
		"bucket with one old key": {
			group:     of(withGapRule(idle(1, 100, 2)), withGapRule(idle(100, 100, 1))),
			tolerance: Tolerance{Messages: 1},
			want:      none,
		},
		"a suspicion beside lost Raft state": {group: of(full, in(Unloaded, full), late), want: proven},
		"gaps that load hides": {
			group:     of(withGapRule(has(1, 1000, 500, 1, 2000, 500)), withGapRule(has(1, 1000, 200, 1, 2000, 200))),
			tolerance: Tolerance{Messages: 300},
			want:      suspected,
		},
		"transformed subjects":     {group: of(full, transformed), want: none},
		"other subjects":           {group: of(full, larger), want: suspected},
		"tolerated other subjects": {group: of(full, larger), tolerance: Tolerance{Messages: 1}, want: none},
		"standing still":           {group: of(full, idle(1, 50, 50)), tolerance: Tolerance{Messages: 99}, want: proven},
		"ahead and advancing":      {group: of(full, has(1, 110, 110, 1, 120, 120)), want: none},
		"behind in one reply":      {group: of(has(1, 100, 100), has(1, 99, 99)), want: inFlight},
		"deleted in one reply":     {group: of(has(1, 100, 100), has(1, 100, 99)), want: inFlight},
		"unloaded in one reply":    {group: of(has(1, 100, 100), in(Unloaded, has(1, 5, 5)), full), want: proven},
	} {
		g := tc.group
		g.Tolerance = tc.tolerance
		g.Finding = g.Compare()

		got := inFlight
		switch {
		case g.Reason == "":
			got = none
		case g.IsProven():
			got = proven
		case g.IsSuspicion():
			got = suspected
		}

		if got != tc.want {
			t.Errorf("%s: got %s (%+v), want %s", name, got, g.Finding, tc.want)
		}
	}
}

func TestSpreadIsAnUpperBound(t *testing.T) {
	for name, tc := range map[string]struct {
		group Group
		want  uint64
	}{
		"equal":            {group: of(idle(1, 100, 100), idle(1, 100, 100)), want: 0},
		"idle":             {group: of(idle(1, 100, 100), idle(8, 100, 93), idle(3, 100, 98)), want: 7},
		"growing":          {group: of(has(1, 100, 100, 1, 200, 200), has(8, 110, 103, 8, 210, 203)), want: 7},
		"busy bucket":      {group: of(has(1, 100, 50, 1, 200, 50), has(1, 110, 48, 1, 210, 48)), want: 2},
		"hidden by load":   {group: of(has(1, 100, 50, 1, 120, 60), has(1, 100, 48, 1, 120, 58)), want: 12},
		"count limit":      {group: of(idle(21, 100, 80), idle(10, 100, 80)), want: 1},
		"other sequences":  {group: of(idle(1, 100, 100), idle(1, 50, 50)), want: 0},
		"only one current": {group: of(idle(1, 100, 100), in(Lagging, idle(8, 100, 93))), want: 0},
	} {
		if got := tc.group.Spread(); got != tc.want {
			t.Errorf("%s: got %d, want %d", name, got, tc.want)
		}
	}
}

func TestScansProveOnlyHolesWithoutARecord(t *testing.T) {
	all := seqset.Between(1, 100)
	middle := seqset.Between(50, 51)
	for name, tc := range map[string]struct {
		replica   Replica
		files     scrub.Sequences
		tolerance Tolerance
		missing   uint64
		isHole    bool
	}{
		"dropped": {
			replica: idle(1, 100, 98), files: scrub.Sequences{Held: all.Without(middle)}, missing: 2, isHole: true,
		},
		"dropped after a new limit": {
			replica: idle(1, 100, 98), files: scrub.Sequences{Held: all.Without(middle)}, tolerance: Tolerance{Messages: 2},
			missing: 2, isHole: true,
		},
		"tolerated gaps": {
			replica: idle(1, 100, 98), files: scrub.Sequences{Held: all.Without(middle)},
			tolerance: Tolerance{Messages: 2, Gaps: true},
		},
		"deleted": {
			replica: idle(1, 100, 98), files: scrub.Sequences{Held: all, Deleted: middle}, missing: 2,
		},
		"in a bucket": {
			replica: withGapRule(idle(1, 100, 98)), files: scrub.Sequences{Held: all.Without(middle)}, missing: 2,
		},
		"first block": {
			replica: idle(3, 100, 98), files: scrub.Sequences{Held: seqset.Between(3, 100)}, missing: 2,
		},
		"tolerated start": {
			replica: idle(3, 100, 98), files: scrub.Sequences{Held: seqset.Between(3, 100)}, tolerance: Tolerance{Messages: 2},
		},
	} {
		files := tc.files
		files.Last = 100
		files.Readable = files.Held.Without(files.Deleted)
		e := Evidence{Group: of(idle(1, 100, 100), tc.replica), Scans: map[string]scrub.Stream{
			"a": {Sequences: &scrub.Sequences{Last: 100, Held: all, Readable: all}},
			"b": {Sequences: &files},
		}}
		e.Group.Tolerance = tc.tolerance

		if missing := e.Missing("b").Count(); missing != tc.missing || e.HasHole() != tc.isHole {
			t.Errorf("%s: %d are missing, and it is a hole: %t", name, missing, e.HasHole())
		}
	}
}

func TestJoinedToleranceAllowsWhatEitherDoes(t *testing.T) {
	start := Tolerance{Messages: 7}
	gaps := Tolerance{Messages: 2, Gaps: true}
	want := Tolerance{Messages: 7, Gaps: true}
	if got := start.Join(gaps); got != want {
		t.Errorf("start.Join(gaps) = %+v, want %+v", got, want)
	}
	if got := gaps.Join(start); got != want {
		t.Errorf("gaps.Join(start) = %+v, want %+v", got, want)
	}
	if got := start.Join(start); got != start {
		t.Errorf("start.Join(start) = %+v, want %+v", got, start)
	}
}

func TestDegreesOfEquality(t *testing.T) {
	full := idle(1, 100, 100)
	bucket := idle(1, 100, 50)
	larger := full
	larger.Bytes = 1
	busy := has(1, 100, 50, 1, 110, 52)
	busier := has(1, 100, 50, 1, 111, 53)

	// Matches, HasEqualReplies, IsIdentical, and HasCopied of b from a.
	type result struct{ matches, equal, identical, copied bool }
	for name, tc := range map[string]struct {
		group     Group
		tolerance uint64
		want      result
	}{
		"equal": {
			group:     of(full, full),
			tolerance: 0,
			want:      result{matches: true, equal: true, identical: true, copied: true},
		},
		"equal with gaps": {
			group:     of(bucket, bucket),
			tolerance: 0,
			want:      result{matches: true, equal: true, identical: false, copied: true},
		},
		"other size": {
			group:     of(full, larger),
			tolerance: 1,
			want:      result{matches: true, equal: false, identical: false, copied: true},
		},
		"later start": {group: of(full, idle(8, 100, 93)), tolerance: 0, want: result{}},
		"tolerated start": {
			group:     of(full, idle(8, 100, 93)),
			tolerance: 7,
			want: result{
				matches:   true,
				equal:     false,
				identical: false,
				copied:    true,
			},
		},
		"lagging copy":       {group: of(full, in(Lagging, full)), tolerance: 0, want: result{equal: true}},
		"lagging source":     {group: of(in(Lagging, full), full), tolerance: 0, want: result{equal: true}},
		"copy that ends low": {group: of(full, has(1, 10, 10, 1, 20, 20)), tolerance: 0, want: result{}},
		"busy bucket":        {group: of(busy, busier), tolerance: 0, want: result{copied: true}},
		"within the spread":  {group: of(busy, busier), tolerance: 3, want: result{matches: true, copied: true}},
		"beyond the spread":  {group: of(busy, busier), tolerance: 2, want: result{copied: true}},
	} {
		g := tc.group
		g.Tolerance.Messages = tc.tolerance
		g.Finding = g.Compare()

		if got := (result{
			matches:   g.Matches(),
			equal:     g.HasEqualReplies(),
			identical: g.IsIdentical(),
			copied:    g.HasCopied("b", "a"),
		}); got != tc.want {
			t.Errorf("%s: got %+v, want %+v", name, got, tc.want)
		}
	}
}

func TestSizesAreComparedOnlyUnderTheSameSequences(t *testing.T) {
	full := idle(1, 100, 100)
	growing := has(1, 90, 90, 1, 100, 100)
	for name, tc := range map[string]struct {
		one, other Replica
		want       bool
	}{
		"same":        {one: full, other: full, want: true},
		"other start": {one: full, other: idle(2, 100, 99), want: false},
		"other end":   {one: full, other: idle(1, 99, 99), want: false},
		"one gap":     {one: full, other: idle(1, 100, 99), want: false},
		"growing":     {one: growing, other: growing, want: false},
		"expiring":    {one: has(1, 100, 100, 5, 100, 96), other: has(1, 100, 100, 5, 100, 96), want: false},
	} {
		tc.other.Bytes = 1
		if g := (Group{}); g.hasOtherSize(tc.one, tc.other) != tc.want || g.hasOtherSize(tc.other, tc.one) != tc.want {
			t.Errorf("%s: want %t", name, tc.want)
		}
	}
}
