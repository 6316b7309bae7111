package retention

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

const day = 24 * time.Hour

var now = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

// daily returns one copy per word, in the runs a, b, c and so on. The last started now. A word is a weight, or "-" for
// an absent item. The suffix "?" marks an unverified copy, "!" a pinned one, "~" a partial one, "^" a released one, "x"
// a damaged one, and "*" one of another writer, which differs for each number of asterisks. "v" marks one that was
// verified earlier, "s" one of a suspected stream, and each "_" is a gap.
func daily(words string) (copies []Copy) {
	all := strings.Fields(words)
	for i, word := range all {
		has := func(mark string) bool { return strings.Contains(word, mark) }
		weight, _ := strconv.ParseInt(strings.TrimRight(word, "?!~^*xvs_"), 10, 64)
		copies = append(copies, Copy{
			Run: string(rune('a' + i)), Started: now.Add(-time.Duration(len(all)-1-i) * day), Weight: weight,
			Verified: !has("?"), Pinned: has("!"), Partial: has("~"), Released: has("^"), Absent: has("-"),
			WasVerified: has("v"), Suspected: has("s"), Gaps: strings.Count(word, "_"),
			Damaged: has("x"), Writer: strings.Repeat("*", strings.Count(word, "*")),
		})
	}
	return copies
}

func expire(copies []Copy, policy task.Retention, now time.Time) []string {
	expired, _ := Expired(copies, policy, now)
	return expired
}

func TestExpired(t *testing.T) {
	last := func(count int) task.Retention { return task.Retention{KeepLast: count} }
	adopt := func(count int, run string) task.Retention { return task.Retention{KeepLast: count, AdoptUntil: run} }
	for name, c := range map[string]struct {
		runs    string
		policy  task.Retention
		expired string
	}{
		"no runs":                             {"", last(1), ""},
		"no policy":                           {"5 5 5", task.Retention{}, ""},
		"by count":                            {"5 5 5 5", last(2), "ab"},
		"by a count of one":                   {"5 5 5", last(1), "ab"},
		"fewer runs than the count":           {"5 5", last(3), ""},
		"by age, inclusive":                   {"5 5 5 5", task.Retention{KeepFor: 2 * day}, "a"},
		"age keeps unverified runs":           {"5? 5? 5", task.Retention{KeepFor: day}, "a"},
		"count keeps more than age":           {"5 5 5 5", task.Retention{KeepLast: 3, KeepFor: day}, "a"},
		"age keeps more than count":           {"5 5 5 5", task.Retention{KeepLast: 1, KeepFor: 2 * day}, "a"},
		"last verified run, however old":      {"5 5 5? 5? 5?", task.Retention{KeepFor: time.Hour}, "a"},
		"unverified runs do not count":        {"5 5 5? 5? 5", last(2), "acd"},
		"nothing is verified":                 {"5? 5? 5?", last(1), ""},
		"pinned":                              {"5! 5?! 5 5", last(1), "c"},
		"another writer's runs stay":          {"5* 5* 5 5", last(1), "c"},
		"another writer's runs do not count":  {"5 5 5 5* 5*", last(2), "a"},
		"adopted runs expire":                 {"5* 5* 5* 5", adopt(2, "c"), "ab"},
		"adopted runs all go in time":         {"5* 5* 5 5", adopt(2, "b"), "ab"},
		"the newest adopted run, if no other": {"5* 5* 5?", adopt(1, "b"), "a"},
		"later runs are not adopted":          {"5* 5* 5* 5", adopt(1, "a"), "a"},
		"adopted runs push out no own run":    {"5 5 5 5* 5* 5*", adopt(2, "f"), "ad"},
		"adopted runs from before a loss":     {"5* 5* 0 0", adopt(1, "b"), "ac"},
		"one adopted writer spares another":   {"5* 5* 5** 5**", adopt(1, "d"), "ac"},
		"a loss keeps runs of each writer":    {"5* 5* 5** 5** 0", adopt(1, "d"), "ac"},
		"own runs push out every writer":      {"5* 5** 5", adopt(1, "b"), "ab"},
		"always empty":                        {"0 0 0", last(1), "ab"},
		"emptied":                             {"5 5 5 0 0 0", last(2), "ad"},
		"emptied, by age":                     {"5 5 0 0 0", task.Retention{KeepFor: day}, "ac"},
		"emptied of one entry":                {"1 0 0", last(1), "b"},
		"vanished":                            {"5 5 - - -", last(1), "a"},
		"vanished while empty":                {"0 0 -", last(1), "ab"},
		"vanished unverified":                 {"5? -", last(1), ""},
		"released":                            {"5^ 5 - -", last(2), "a"},
		"a release overrides no rule":         {"5^! 5^* 5^", last(1), ""},
		"the last complete copy":              {"5 5 5? 5~ 5~", last(1), "acd"},
		"one damaged file ends no history":    {"5?v 5?v 5? 5", last(2), "c"},
		"damaged copies expire in time":       {"5?v 5 5", last(2), "a"},
		"damaged copies push out no others":   {"5 5?v 5?v 5", last(2), ""},
		"complete but for a damaged file":     {"5?v 5?v 5~", last(1), "a"},
		"complete, and without the damage":    {"5 5?v 5~", last(1), ""},
		"three adopted writers":               {"5* 5** 5***", adopt(1, "c"), ""},
		"a shrinking stream has no new gap":   {"90 0 90_", last(1), "a"},
		"before a gap":                        {"5 5 5_ 5_", last(1), "ac"},
		"a loss after a deleted message":      {"5_ 9_ 9_ 6____ 6____", last(1), "abd"},
		"the three largest gaps":              {"5 5_ 5__ 5___ 5____ 5______", last(1), "cd"},
		"the gap is closed":                   {"50 50_ 5", last(1), "ab"},
		"a gap, then recreated":               {"51 51_ 51_ 5", last(1), "b"},
		"complete again":                      {"5 5~ 5", last(1), "ab"},
		"damaged, then deleted":               {"15 12~ 12~ - -", last(2), ""},
		"damaged, then recreated":             {"15 12~ 12~ 0 0", last(2), ""},
		"absent for a while":                  {"9 9 9 - - 5", last(3), "a"},
		"absent, and back unverified":         {"0 - 0?", last(1), ""},
		"never complete":                      {"5~ 5~", last(1), "a"},
		"only the last is partial":            {"5 5~", last(1), ""},
		"unverified around a loss":            {"900? 0 0?", last(1), ""},
		"written to after a loss":             {"900 900 900 0 3 7", last(2), "ad"},
		"lost since the previous run":         {"900 900 900 5", last(2), "a"},
		"shrunk by exactly the factor":        {"100 10 10", last(1), "ab"},
		"shrunk by more than the factor":      {"101 10 10", last(1), "b"},
		"emptied in two steps":                {"900 900 900 9 9 9 0 0", last(2), "ad"},
		"grown back":                          {"900 0 0 90 90", last(1), "abcd"},
		"restored, and then smaller":          {"900 0 900 500", last(1), "abc"},
		"shrunk slowly":                       {"900 300 100 30", last(1), "abc"},
		"an unverified run is no good run":    {"5 5? 0 0", last(1), "c"},
		"only unverified runs have the data":  {"0 900? 900? 900? 0", last(2), "b"},
		"an unverified run before a good one": {"5? 5 0", last(1), "a"},
		"an unverified run is no recovery":    {"5 0 0 5?", last(1), "b"},
		"an older loss does not add runs":     {"5 0 5 0 0", last(1), "abd"},
		"a small run between two large ones":  {"900 900 20 900 5 5", last(2), "ac"},
	} {
		t.Run(name, func(t *testing.T) {
			runs := daily(c.runs)
			for range 2 { // in either order
				if diff := cmp.Diff(c.expired, strings.Join(expire(runs, c.policy, now), "")); diff != "" {
					t.Errorf("expired runs (-want +got):\n%s", diff)
				}
				slices.Reverse(runs)
			}
		})
	}
}

// Each prune sees only what the previous one left.
func TestGoodRunsOutlastAnyNumberOfPrunes(t *testing.T) {
	var kept []Copy
	for _, run := range daily("900 900 900 0 0 1 2 3 0 0 0 4 5 6") {
		kept = append(kept, run)
		expired := expire(kept, task.Retention{KeepLast: 2}, run.Started)
		kept = slices.DeleteFunc(kept, func(run Copy) bool { return slices.Contains(expired, run.Run) })
	}
	if kept[0].Weight != 900 || len(kept) > 4 {
		t.Errorf("kept %v, want a run from before the loss, and at most four", kept)
	}
}

func TestRunsOfAnotherWriterNeverExpireByThemselves(t *testing.T) {
	if expired := expire(daily("5* 5* 5"), task.Retention{KeepLast: 1}, now.Add(3650*day)); len(expired) > 0 {
		t.Errorf("expired %v", expired)
	}
}

func TestCountAloneIgnoresAge(t *testing.T) {
	runs := daily("5 5")
	runs[0].Started = now
	if expired := expire(runs, task.Retention{KeepLast: 1}, now); !slices.Equal(expired, []string{"a"}) {
		t.Errorf("expired %v, want a", expired)
	}
}

func TestOnlyExpiredCopiesAreHeld(t *testing.T) {
	_, held := Expired(daily("900 900! 5 5~ 5~"), task.Retention{KeepLast: 2}, now)
	if diff := cmp.Diff(map[string]string{"a": BeforeLoss, "c": LastComplete}, held); diff != "" {
		t.Error(diff)
	}
}

func TestChoose(t *testing.T) {
	const gone, shrunk, foreign = "no longer has it", "less than half", "another schedule object"
	for _, c := range []struct {
		copies     string
		choice     task.Choice
		run, doubt string
		vanished   bool
	}{
		{copies: ""},
		{copies: "5?"},
		{copies: "5? -"},
		{copies: "900? 100 50 5?", run: "c"},
		{copies: "5 - 5", run: "c"},
		{copies: "101 50", run: "b", doubt: shrunk},
		{copies: "101 50", choice: task.Newest, run: "b"},
		{copies: "1000 400 400 0", choice: task.BeforeLoss, run: "c"},
		{copies: "1000 400 400 -", choice: task.BeforeLoss, run: "c"},
		{copies: "1000 0 3 7", choice: task.BeforeLoss, run: "a"},
		{copies: "15 12~", run: "b", doubt: "last complete copy is in a"},
		{copies: "15 12~", choice: task.BeforeLoss, run: "a"},
		{copies: "15 15~", choice: task.BeforeLoss, run: "b"},
		{copies: "9 15_ 12__", choice: task.BeforeLoss, run: "b"},
		{copies: "15_ 12_", run: "b"},
		{copies: "15~ 12~", run: "b"},
		{copies: "5 9?~", run: "a", doubt: "in b is incomplete"},
		{copies: "5 9?x", run: "a", doubt: "in b is damaged"},
		{copies: "5 1*", run: "b", doubt: foreign},
		{copies: "5 5", choice: task.BeforeLoss, run: "b"},
		{copies: "5 5 -", run: "b", doubt: gone, vanished: true},
		{copies: "5 0 -", run: "b", doubt: shrunk},
		{copies: "5 -", choice: task.BeforeLoss, run: "a"},
		{copies: "5 -", choice: task.Newest, vanished: true},
		{copies: "5 5*", run: "b", doubt: foreign},
		{copies: "5* 5** 5*", run: "c", doubt: foreign},
		{copies: "5* 5** 0", choice: task.BeforeLoss, run: "b"},
		{copies: "5* 1**", choice: task.BeforeLoss, run: "a"},
		{copies: "5* 5", run: "b"},
		{copies: "5* 5*", run: "b"},
		{copies: "5? 5*", run: "b"},
		{copies: "0 5*", run: "b"},
	} {
		run, doubt, vanished := Choose(daily(c.copies), c.choice, "")
		if run != c.run || vanished != c.vanished || !strings.Contains(doubt, c.doubt) || (doubt == "") != (c.doubt == "") {
			t.Errorf("%+v: got %q, %q, %t", c, run, doubt, vanished)
		}
	}
}

func TestLastCopyFromBeforeASuspicionIsHeld(t *testing.T) {
	for runs, want := range map[string][]string{
		"9 9 9s 9s":   {"a", "c"},
		"9 9~ 9s 9s":  {"b", "c"},
		"9 9 9s 9s 9": {"a", "b", "c", "d"},
	} {
		if diff := cmp.Diff(want, expire(daily(runs), task.Retention{KeepLast: 1}, now)); diff != "" {
			t.Errorf("%s: -want +got\n%s", runs, diff)
		}
	}
}
