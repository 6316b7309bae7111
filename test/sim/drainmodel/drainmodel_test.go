package drainmodel

import (
	"flag"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/drain"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const fullRun = 600

// Runs are deterministic. To explore new histories, change -first and raise -histories.
var (
	first   = flag.Uint64("first", tier.Seed()<<32, "number of the first history")
	howMany = flag.Int("histories", tier.Scale(fullRun/10, fullRun), "number of histories")
)

// everything combines all disturbances and controller faults.
var everything = scenario{
	decide:  drain.Decide,
	factors: []int{1, 2, 3},
	rounds:  40,
	faults:  true,
	groups: []group{
		{weight: 4, of: Clients},
		{weight: 5, of: Failures},
		{weight: 4, of: ForeignWrites},
		{weight: 2, of: Users},
	},
}

// staying requests no drain, but lets another writer remove the node's role.
var staying = scenario{
	decide:  drain.Decide,
	factors: []int{1, 2, 3},
	rounds:  40,
	faults:  true,
	stays:   true,
	groups: []group{
		{weight: 4, of: Clients},
		{weight: 5, of: except(Failures, "lose the data directory")},
		{weight: 3, of: []Disturbance{removeRole}},
	},
}

var removeRole = named(ForeignWrites, "remove the source's role")

// A source is destroyed only if every acknowledged write is readable without it, and the drain ends once faults stop.
func TestDrains(t *testing.T) {
	t.Parallel()
	everything.all(t).expectCoverage(t)
}

// A role removed without a drain is restored with no data loss.
func TestLostRoles(t *testing.T) {
	t.Parallel()
	seen := staying.all(t)
	t.Logf("the role was removed %d times in %d histories", seen[removeRole.Name], seen[histories])
	if seen[histories] >= fullRun && seen[removeRole.Name] < fullRun || seen[destroyed] > 0 {
		t.Errorf("the role was removed %d times and the node destroyed %d times", seen[removeRole.Name], seen[destroyed])
	}
}

// all runs every history and fails on the first violation.
func (p scenario) all(t *testing.T) counts {
	t.Helper()
	seen := counts{}
	for number := range *howMany {
		sc := p.script(*first + uint64(number))
		if found := p.run(t, sc, seen); found != nil {
			least := p.shrink(t, sc, found)
			t.Fatalf("history %d: %s: %v\n%s", *first+uint64(number), least.Kind, least.Err, strings.Join(least.Trace, "\n"))
		}
	}
	return seen
}

// expectCoverage logs the event counts and, for a full-size run, checks that each event occurred often enough.
func (c counts) expectCoverage(t *testing.T) {
	t.Helper()
	for _, what := range slices.Sorted(maps.Keys(c)) {
		t.Logf("%5d  %s", c[what], what)
	}
	if c[histories] < fullRun {
		return
	}
	least := map[string]int{destroyed: c[histories] * 30 / 100}

	// covered by TestLostRoles
	for _, d := range slices.Concat(Clients, Failures, except(ForeignWrites, removeRole.Name)) {
		least[d.Name] = 100
	}
	for _, kind := range fates {
		least["fate: "+string(kind)] = 100
	}

	for _, what := range []string{leaders, stalling, late, stale, named(Users, "cancel the drain").Name} {
		least[what] = 100
	}
	for _, what := range slices.Sorted(maps.Keys(least)) {
		if c[what] < least[what] {
			t.Errorf("%s: %d times in %d histories, want at least %d", what, c[what], c[histories], least[what])
		}
	}
}
