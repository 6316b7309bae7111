package replicas

import (
	"strings"
	"testing"
	"time"
)

func TestOnlyAChangedLimitThatIsReachedCanHaveTrimmed(t *testing.T) {
	stored := idle(1, 100, 100)
	stored.Bytes = 1000
	stored.Age = time.Hour

	for name, tc := range map[string]struct {
		before, after Rules
		want          bool
	}{
		"age":           {before: Rules{MaxAge: time.Hour}, want: true},
		"distant age":   {before: Rules{MaxAge: time.Hour + 1}},
		"count":         {after: Rules{MaxMessages: 100}, want: true},
		"distant count": {after: Rules{MaxMessages: 101}},
		"size":          {before: Rules{MaxBytes: 1020}, after: Rules{MaxBytes: 5000}, want: true},
		"distant size":  {before: Rules{MaxBytes: 1021}},
		"unchanged":     {before: Rules{MaxMessages: 100}, after: Rules{MaxMessages: 100, Digest: 1}},
	} {
		if got := (Change{}).With(tc.before, tc.after).CanHaveTrimmed(stored); got != tc.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestCauseExplainsOnlyTheCountsThatItCanLeadTo(t *testing.T) {
	full := idle(1, 100, 100)
	full.Subjects = Range{Min: 10, Max: 10}
	late := idle(8, 100, 93)
	fewerKeys := idle(1, 100, 93)
	fewerValues := fewerKeys
	fewerValues.Subjects = full.Subjects
	changed := func(before Rules) Causes { return Causes{Change: Change{}.With(before, Rules{})} }

	for name, tc := range map[string]struct {
		replica Replica
		causes  Causes
		want    string
	}{
		"no cause":              {replica: late, want: "b"},
		"trimmed":               {replica: late, causes: Causes{First: 8}},
		"trimmed further":       {replica: late, causes: Causes{First: 7}, want: "b"},
		"a hole beside a limit": {replica: fewerValues, causes: Causes{First: 8}, want: "b"},
		"old values":            {replica: fewerValues, causes: changed(Rules{PerSubject: 1})},
		"rollups":               {replica: fewerValues, causes: changed(Rules{RollUp: true})},
		"keys":                  {replica: fewerKeys, causes: changed(Rules{PerSubject: 1}), want: "b"},
		"consumers":             {replica: fewerKeys, causes: changed(Rules{Digest: 1, FollowConsumers: true})},
		"a transform":           {replica: fewerValues, causes: changed(Rules{Digest: 1}), want: "b"},
		"a fuller copy":         {replica: late, causes: Causes{Copies: []string{"a"}}},
		"a shorter copy":        {replica: late, causes: Causes{Copies: []string{"b"}}, want: "b"},
		"a hole beside a copy":  {replica: fewerKeys, causes: Causes{Copies: []string{"a"}}, want: "b"},
	} {
		if got := strings.Join(of(full, tc.replica).Unexplained(tc.causes), ""); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}

	for _, subjects := range []bool{false, true} {
		g := of(full, fewerKeys)
		g.Tolerance = Tolerance{Messages: 400, Gaps: true, Subjects: subjects}
		if g.CountsDiffer() == subjects {
			t.Errorf("with the tolerance %+v, missing keys are a difference: %t", g.Tolerance, subjects)
		}
	}
}
