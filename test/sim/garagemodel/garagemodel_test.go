package garagemodel

import (
	"flag"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/drain"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const enough = 600

// A run is the same each time unless the command line says otherwise. A search for new histories is one with another -first
// and more -histories.
var (
	first   = flag.Uint64("first", 1<<32, "number of the first history")
	howMany = flag.Int("histories", tier.Scale(enough/10, enough), "number of histories")
)

// everything is about all that there is.
var everything = plot{
	decide: drain.Decide, factors: []int{1, 2, 3}, rounds: 40, faults: true,
	bags: []bag{{4, Clients}, {5, Failures}, {4, Foreigners}, {2, Users}},
}

// staying is about a node that nobody wants to go, and whose role is taken away by somebody else.
var staying = plot{
	decide: drain.Decide, factors: []int{1, 2, 3}, rounds: 40, faults: true, stays: true,
	bags: []bag{{4, Clients}, {5, but(Failures, "lose the data directory")}, {3, []Disturbance{takeRole}}},
}

var takeRole = named(Foreigners, "take the source's role away")

// TestDrains: whatever happens, a source goes only when each acknowledged write can be read without it; and when nothing
// goes wrong any more, it goes.
func TestDrains(t *testing.T) {
	t.Parallel()
	everything.all(t).report(t)
}

// TestLostRoles: a role that somebody takes away from a node that nobody wants to go comes back, and nothing is lost by that.
func TestLostRoles(t *testing.T) {
	t.Parallel()
	seen := staying.all(t)
	t.Logf("%d times in %d histories the role was taken", seen[takeRole.Name], seen[histories])
	if seen[histories] >= enough && seen[takeRole.Name] < enough || seen[destroyed] > 0 {
		t.Errorf("the role was taken %d times, and %d times the node was destroyed", seen[takeRole.Name], seen[destroyed])
	}
}

// all tells every history of a run, of which none may be found wanting.
func (p plot) all(t *testing.T) counts {
	t.Helper()
	seen := counts{}
	for number := range *howMany {
		told := p.tale(*first + uint64(number))
		if found := p.run(t, told, seen); found != nil {
			least := p.shorten(t, told, found)
			t.Fatalf("history %d: %s: %v\n%s", *first+uint64(number), least.Kind, least.Err, strings.Join(least.Trace, "\n"))
		}
	}
	return seen
}

// report tells what has happened, and wants it to have happened often enough: a run of few histories is not asked.
func (c counts) report(t *testing.T) {
	t.Helper()
	for _, what := range slices.Sorted(maps.Keys(c)) {
		t.Logf("%5d  %s", c[what], what)
	}
	if c[histories] < enough {
		return
	}
	least := map[string]int{destroyed: c[histories] * 30 / 100}
	for _, d := range slices.Concat(Clients, Failures, but(Foreigners, takeRole.Name)) { // which TestLostRoles has
		least[d.Name] = 100
	}
	for _, kind := range fates {
		least["fate: "+string(kind)] = 100
	}
	least[paced] = 10
	for _, what := range []string{leaders, stalling, late, stale, named(Users, "take the order back").Name} {
		least[what] = 100
	}
	for _, what := range slices.Sorted(maps.Keys(least)) {
		if c[what] < least[what] {
			t.Errorf("%s: %d times in %d histories, want at least %d", what, c[what], c[histories], least[what])
		}
	}
}
