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
// verified earlier, "s" one of a suspected stream, "u" an unfinished one, and each "_" is a gap. "d" marks
// one whose clients may delete messages. A capital letter names its chain.
func daily(words string) (copies []Copy) {
	all := strings.Fields(words)
	for i, word := range all {
		has := func(mark string) bool { return strings.Contains(word, mark) }
		weight, _ := strconv.ParseInt(strings.TrimRight(word, "?!~^*xvsu_dABC"), 10, 64)
		copies = append(copies, Copy{
			Run: string(rune('a' + i)), Started: now.Add(-time.Duration(len(all)-1-i) * day), Weight: weight,
			Verified: !has("?"), Pinned: has("!"), Released: has("^"), Absent: has("-"),
			Partial: has("~") || has("u"), Unfinished: has("u"),
			WasVerified: has("v"), Suspected: has("s"), Gaps: strings.Count(word, "_"),
			AllowsGaps: has("d"), Chain: strings.Trim(word, "0123456789-?!~^*xvsu_d"),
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
		"no runs":                   {runs: "", policy: last(1)},
		"no policy":                 {runs: "5 5 5", policy: task.Retention{}},
		"by count":                  {runs: "5 5 5 5", policy: last(2), expired: "ab"},
		"by a count of one":         {runs: "5 5 5", policy: last(1), expired: "ab"},
		"fewer runs than the count": {runs: "5 5", policy: last(3)},
		"by age, inclusive":         {runs: "5 5 5 5", policy: task.Retention{KeepFor: 2 * day}, expired: "a"},
		"age keeps unverified runs": {runs: "5? 5? 5", policy: task.Retention{KeepFor: day}, expired: "a"},
		"count keeps more than age": {
			runs:    "5 5 5 5",
			policy:  task.Retention{KeepLast: 3, KeepFor: day},
			expired: "a",
		},
		"age keeps more than count": {
			runs:    "5 5 5 5",
			policy:  task.Retention{KeepLast: 1, KeepFor: 2 * day},
			expired: "a",
		},
		"last verified run, however old": {
			runs:    "5 5 5? 5? 5?",
			policy:  task.Retention{KeepFor: time.Hour},
			expired: "a",
		},
		"unverified runs do not count":        {runs: "5 5 5? 5? 5", policy: last(2), expired: "acd"},
		"nothing is verified":                 {runs: "5? 5? 5?", policy: last(1)},
		"pinned":                              {runs: "5! 5?! 5 5", policy: last(1), expired: "c"},
		"another writer's runs stay":          {runs: "5* 5* 5 5", policy: last(1), expired: "c"},
		"another writer's runs do not count":  {runs: "5 5 5 5* 5*", policy: last(2), expired: "a"},
		"adopted runs expire":                 {runs: "5* 5* 5* 5", policy: adopt(2, "c"), expired: "ab"},
		"adopted runs all go in time":         {runs: "5* 5* 5 5", policy: adopt(2, "b"), expired: "ab"},
		"the newest adopted run, if no other": {runs: "5* 5* 5?", policy: adopt(1, "b"), expired: "a"},
		"later runs are not adopted":          {runs: "5* 5* 5* 5", policy: adopt(1, "a"), expired: "a"},
		"adopted runs push out no own run":    {runs: "5 5 5 5* 5* 5*", policy: adopt(2, "f"), expired: "ad"},
		"adopted runs from before a loss":     {runs: "5* 5* 0 0", policy: adopt(1, "b"), expired: "ac"},
		"one adopted writer spares another":   {runs: "5* 5* 5** 5**", policy: adopt(1, "d"), expired: "ac"},
		"a loss keeps runs of each writer":    {runs: "5* 5* 5** 5** 0", policy: adopt(1, "d"), expired: "ac"},
		"own runs push out every writer":      {runs: "5* 5** 5", policy: adopt(1, "b"), expired: "ab"},
		"always empty":                        {runs: "0 0 0", policy: last(1), expired: "ab"},
		"emptied":                             {runs: "5 5 5 0 0 0", policy: last(2), expired: "ad"},
		"emptied, by age":                     {runs: "5 5 0 0 0", policy: task.Retention{KeepFor: day}, expired: "ac"},
		"emptied of one entry":                {runs: "1 0 0", policy: last(1), expired: "b"},
		"vanished":                            {runs: "5 5 - - -", policy: last(1), expired: "a"},
		"vanished while empty":                {runs: "0 0 -", policy: last(1), expired: "ab"},
		"vanished unverified":                 {runs: "5? -", policy: last(1)},
		"released":                            {runs: "5^ 5 - -", policy: last(2), expired: "a"},
		"a release overrides no rule":         {runs: "5^! 5^* 5^", policy: last(1)},
		"the last complete copy":              {runs: "5 5 5? 5~ 5~", policy: last(1), expired: "acd"},
		"one damaged file ends no history":    {runs: "5?v 5?v 5? 5", policy: last(2), expired: "c"},
		"damaged copies expire in time":       {runs: "5?v 5 5", policy: last(2), expired: "a"},
		"damaged copies push out no others":   {runs: "5 5?v 5?v 5", policy: last(2)},
		"complete but for a damaged file":     {runs: "5?v 5?v 5~", policy: last(1), expired: "a"},
		"complete, and without the damage":    {runs: "5 5?v 5~", policy: last(1)},
		"three adopted writers":               {runs: "5* 5** 5***", policy: adopt(1, "c")},
		"a shrinking stream has no new gap":   {runs: "90 0 90_", policy: last(1), expired: "a"},
		"before a gap":                        {runs: "5 5 5_ 5_", policy: last(1), expired: "ac"},
		"a loss after a deleted message":      {runs: "5_ 9_ 9_ 6____ 6____", policy: last(1), expired: "abd"},
		"the three largest gaps":              {runs: "5 5_ 5__ 5___ 5____ 5______", policy: last(1), expired: "cd"},
		"deletions hold two copies":           {runs: "5d 5d_ 5d____ 5d_____ 5d______", policy: last(1), expired: "ac"},
		"a small loss after a large deletion": {runs: "9d 9d___ 9d___ 9d____ 9d____", policy: last(1), expired: "bd"},
		"a spare of another chain":            {runs: "5A 5A 5B 5B 5B", policy: last(2), expired: "ac"},
		"two chains need no spare":            {runs: "5A 5A 5B", policy: last(2), expired: "a"},
		"one copy gets no spare":              {runs: "5A 5B", policy: last(1), expired: "a"},
		"a damaged copy is no spare":          {runs: "5A 5?xA 5B 5B", policy: last(2), expired: "b"},
		"held copies get a spare":             {runs: "5A 5B 5B - -", policy: last(2)},
		"the spare goes with them":            {runs: "5A 5^B 5^B - -", policy: last(2), expired: "abc"},
		"an old held copy is no spare":        {runs: "500A 5B 5B 5C 5C", policy: last(2), expired: "b"},
		"a held copy can be the spare":        {runs: "5A 500B 5C 5C", policy: last(2), expired: "a"},
		"the gap is closed":                   {runs: "50 50_ 5", policy: last(1), expired: "ab"},
		"a gap, then recreated":               {runs: "51 51_ 51_ 5", policy: last(1), expired: "b"},
		"complete again":                      {runs: "5 5~ 5", policy: last(1), expired: "ab"},
		"damaged, then deleted":               {runs: "15 12~ 12~ - -", policy: last(2)},
		"damaged, then recreated":             {runs: "15 12~ 12~ 0 0", policy: last(2)},
		"absent for a while":                  {runs: "9 9 9 - - 5", policy: last(3), expired: "a"},
		"absent, and back unverified":         {runs: "0 - 0?", policy: last(1)},
		"unfinished copies push out no other": {runs: "9 9 9 6u 6u 6u", policy: last(2), expired: "ad"},
		"unfinished copies expire in time":    {runs: "9 6u 9 9", policy: last(2), expired: "ab"},
		"unfinished after an emptying":        {runs: "90 90 0 60u", policy: last(1), expired: "a"},
		"never complete":                      {runs: "5~ 5~", policy: last(1), expired: "a"},
		"only the last is partial":            {runs: "5 5~", policy: last(1)},
		"unverified around a loss":            {runs: "900? 0 0?", policy: last(1)},
		"written to after a loss":             {runs: "900 900 900 0 3 7", policy: last(2), expired: "ad"},
		"lost since the previous run":         {runs: "900 900 900 5", policy: last(2), expired: "a"},
		"shrunk by exactly the factor":        {runs: "100 10 10", policy: last(1), expired: "ab"},
		"shrunk by more than the factor":      {runs: "101 10 10", policy: last(1), expired: "b"},
		"emptied in two steps":                {runs: "900 900 900 9 9 9 0 0", policy: last(2), expired: "ad"},
		"grown back":                          {runs: "900 0 0 90 90", policy: last(1), expired: "abcd"},
		"restored, and then smaller":          {runs: "900 0 900 500", policy: last(1), expired: "abc"},
		"shrunk slowly":                       {runs: "900 300 100 30", policy: last(1), expired: "abc"},
		"an unverified run is no good run":    {runs: "5 5? 0 0", policy: last(1), expired: "c"},
		"only unverified runs have the data":  {runs: "0 900? 900? 900? 0", policy: last(2), expired: "b"},
		"an unverified run before a good one": {runs: "5? 5 0", policy: last(1), expired: "a"},
		"an unverified run is no recovery":    {runs: "5 0 0 5?", policy: last(1), expired: "b"},
		"an older loss does not add runs":     {runs: "5 0 5 0 0", policy: last(1), expired: "abd"},
		"a small run between two large ones":  {runs: "900 900 20 900 5 5", policy: last(2), expired: "ac"},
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

// frequent is like daily, with ten minutes between the copies.
func frequent(words string) []Copy {
	copies := daily(words)
	for i := range copies {
		copies[i].Started = now.Add(-time.Duration(len(copies)-1-i) * 10 * time.Minute)
	}
	return copies
}

func TestLossOverSeveralRunsCountsAsOne(t *testing.T) {
	for words, want := range map[string]string{
		"1000 1000 750 450 150 0 0":   "b",
		"1000 1000 750 450 150 50 50": "b",
		"990 1010 1000 0":             "c",
	} {
		copies := frequent(words)
		if run, _, _ := Choose(copies, task.BeforeLoss, ""); run != want {
			t.Errorf("%s: chose %s, want %s", words, run, want)
		}

		for range 2 {
			expired := expire(copies, task.Retention{KeepFor: day}, now.Add(2*day))
			copies = slices.DeleteFunc(copies, func(c Copy) bool { return slices.Contains(expired, c.Run) })
		}
		if !slices.ContainsFunc(copies, func(c Copy) bool { return c.Run == want }) {
			t.Errorf("%s: kept %v, want %s", words, copies, want)
		}
	}
}

func TestOnlyDailyCopyKeepsItsSpare(t *testing.T) {
	copies := frequent("5A 5B 5B")
	for i := range copies {
		copies[i].Started = copies[i].Started.Add(-time.Hour) // all on one day
	}

	expired := expire(copies, task.Retention{KeepDailyFor: day}, now)

	if slices.Contains(expired, "a") {
		t.Errorf("expired %v, which makes the next run a full copy", expired)
	}
}

func TestOldCopiesAreThinnedToOneADay(t *testing.T) {
	const perDay = 4
	policy := task.Retention{KeepFor: day, KeepDailyFor: 3 * day}
	var kept []Copy
	for i := range 6 * perDay {
		started := now.Add(time.Duration(i) * day / perDay)
		name := started.Format("02T15")
		kept = append(kept, Copy{Run: name, Started: started, Verified: name != "04T18", Weight: 5})
		expired := expire(kept, policy, started)
		kept = slices.DeleteFunc(kept, func(run Copy) bool { return slices.Contains(expired, run.Run) })
	}

	var got []string
	for _, c := range kept {
		got = append(got, c.Run)
	}
	want := []string{"03T18", "04T12", "05T18", "06T00", "06T06", "06T12", "06T18"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("kept runs (-want +got):\n%s", diff)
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
	const (
		gone    = "no longer has it"
		shrunk  = "less than half"
		foreign = "another schedule object"
	)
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
		{copies: "15 14_", run: "b", doubt: "last complete copy is in a"},
		{copies: "15d 14d_", run: "b"},
		{copies: "15d 14d_", choice: task.BeforeLoss, run: "a"},
		{copies: "15d 14ds_", run: "b", doubt: "last complete copy is in a"},
		{copies: "15~ 12~", run: "b"},
		{copies: "5 9?~", run: "a", doubt: "in b is incomplete"},
		{copies: "5 9?x", run: "a", doubt: "in b is damaged"},
		{copies: "10 6u", run: "a"},
		{copies: "10 10u 6?u", run: "a"},
		{copies: "10~ 6u", run: "a"},
		{copies: "10 6u", choice: task.Newest, run: "a"},
		{copies: "10 - 6u", choice: task.Newest, run: "a"},
		{copies: "10 0 6u", choice: task.BeforeLoss, run: "a"},
		{copies: "10 0 6u", run: "b", doubt: shrunk},
		{copies: "10 12u", run: "a", doubt: "has more entries"},
		{copies: "10 12u", choice: task.Newest, run: "a", doubt: "in b has more entries"},
		{copies: "10 12u", choice: task.BeforeLoss, run: "a"},
		{copies: "10 12u 0u", run: "a", doubt: "in b has more entries"},
		{copies: "10 12u -", run: "a", doubt: "in b has more entries"},
		{copies: "10 12u 10", run: "c"},
		{copies: "6u", run: "a", doubt: "unfinished restore"},
		{copies: "6u", choice: task.Newest, run: "a"},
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
		if run != c.run {
			t.Errorf("%+v: run = %q, want %q", c, run, c.run)
		}
		if vanished != c.vanished {
			t.Errorf("%+v: vanished = %t, want %t", c, vanished, c.vanished)
		}
		if !strings.Contains(doubt, c.doubt) {
			t.Errorf("%+v: doubt = %q, want it to contain %q", c, doubt, c.doubt)
		}
		if (doubt == "") != (c.doubt == "") {
			t.Errorf("%+v: doubt = %q, want it empty: %t", c, doubt, c.doubt == "")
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
