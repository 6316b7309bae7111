package garagemodel

import (
	"bytes"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/drain"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// TestSeedOrder: the design's first order loses data though nothing fails, and the search finds how by itself. The record of the
// decision shows what it finds.
func TestSeedOrder(t *testing.T) {
	t.Parallel()
	p := plot{decide: seedOrder, factors: []int{1}, rounds: 40, bags: []bag{{4, Clients}, {0, nil}}}
	found, after := p.search(t, 3000)
	if found == nil {
		t.Fatalf("nothing found in %d histories", after)
	}
	t.Logf("proof: the design's first order loses data, found after %d histories: %v", after, found.Err)
	record, err := os.ReadFile("../../../docs/adr/0015-the-order-of-a-drain.md")
	if err != nil {
		t.Fatal(err)
	}
	if history := strings.Join(found.Trace, "\n"); !bytes.Contains(record, []byte("```text\n"+history+"\n```\n")) {
		t.Errorf("the record of the decision shows another history than this one:\n%s", history)
	}
}

func but(of []Disturbance, name string) []Disturbance {
	return slices.DeleteFunc(slices.Clone(of), func(d Disturbance) bool { return d.Name == name })
}

func without(step drain.Phase) Decide {
	steps := slices.DeleteFunc(drain.Steps(), func(s drain.Step) bool { return s.Name == step })
	return func(w drain.World, now time.Time) drain.Plan { return drain.DecideBy(steps, w, now) }
}

// lessons are what histories are about that show what a step is good for.
var lessons = map[drain.Phase]plot{
	drain.PhasePreflight:             inexact(),
	drain.PhaseMovingMetadata:        about(without(drain.PhaseMovingMetadata), small, "hold up the offload", "starve the tables"),
	drain.PhaseCopyingBlocks:         about(without(drain.PhaseCopyingBlocks), blocks, "lose the power", "sleep over work"),
	drain.PhaseVerifyingDestinations: about(without(drain.PhaseVerifyingDestinations), blocks, "lose the power", "sleep over work"),
	drain.PhaseFinalCheck:            about(without(drain.PhaseFinalCheck), blocks, "lose the data directory"),
}

var (
	small  = []Disturbance{named(Clients, "put a small object"), named(Clients, "put a small object slowly")}
	blocks = []Disturbance{named(Clients, "put")}
)

func about(decide Decide, clients []Disturbance, failures ...string) plot {
	var of []Disturbance
	for _, name := range failures {
		of = append(of, named(Failures, name))
	}
	return plot{decide: decide, factors: []int{1}, rounds: 30, bags: []bag{{2, clients}, {4, of}}}
}

// inexact leaves out what Preflight has against an engine that does not count exactly.
func inexact() plot {
	p := about(func(w drain.World, now time.Time) drain.Plan {
		w.Members = slices.Clone(w.Members)
		for i := range w.Members {
			if says, known := w.Members[i].Says.Get(); known {
				says.Info.DBEngine = "LMDB"
				w.Members[i].Says = fact.Known(says)
			}
		}
		return drain.Decide(w, now)
	}, small, "hold up the offload", "starve the tables")
	p.inexact = true
	return p
}

func named(of []Disturbance, name string) Disturbance {
	i := slices.IndexFunc(of, func(d Disturbance) bool { return d.Name == name })
	return of[i]
}

// TestLeftOut: without one of these steps a history that loses something is found.
func TestLeftOut(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	for _, step := range slices.Sorted(maps.Keys(lessons)) {
		t.Run(string(step), func(t *testing.T) {
			t.Parallel()
			p := lessons[step]
			found, after := p.search(t, 3000)
			if found == nil {
				t.Fatalf("nothing found in %d histories", after)
			}
			t.Logf("proof: without %s, found after %d histories: %v\n%s", step, after, found.Err, strings.Join(found.Trace, "\n"))
		})
	}
}

// TestKept: the other steps are kept for other reasons (docs/adr/0015-the-order-of-a-drain.md): without one of them nothing is found.
func TestKept(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	for _, step := range drain.Steps() {
		if _, is := lessons[step.Name]; is {
			continue
		}
		t.Run(string(step.Name), func(t *testing.T) {
			t.Parallel()
			p := everything
			p.decide = without(step.Name)
			if found, after := p.search(t, 100); found != nil {
				t.Fatalf("found after %d histories: tell the record of the decision: %v\n%s", after, found.Err, strings.Join(found.Trace, "\n"))
			}
			t.Logf("proof: without %s nothing is found in 100 histories", step.Name)
		})
	}
}
