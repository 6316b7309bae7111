// Package benchutil is what the benchmarks of both services have in common: how rounds are reported, and what a rollout is made of.
package benchutil

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
)

// Rounds is how often each figure is measured.
const Rounds = 3

// Report reports the median of what was measured in each round, and the worst.
func Report(b *testing.B, unit string, measured []float64) {
	b.Helper()
	b.ReportMetric(Median(measured), unit)
	b.ReportMetric(slices.Max(measured), unit+"-worst")
}

// Median is the middle one; of an even number, the larger of the two.
func Median(measured []float64) float64 {
	return slices.Sorted(slices.Values(measured))[len(measured)/2]
}

// Rolled is a rollout as its processes saw it.
type Rolled struct {
	Begun, Ended time.Time
	Servers      []Restarted
}

// Restarted is one server: signalled, exited, started again and back by its own word.
type Restarted struct {
	Name                             string
	Signalled, Exited, Started, Back time.Time
	// Out is when it was taken out of its Service before the signal, and Whole when all servers had seen it again. Either is zero
	// where that is no part of a restart.
	Out, Whole time.Time
}

// Restarts are the servers that a kubelet has stopped and started, in the order in which they were stopped. When they were back is for
// the caller to say.
func Restarts(history []kubelet.Event) []Restarted {
	var servers []Restarted
	for _, event := range history {
		if event.Kind == kubelet.Stopping {
			servers = append(servers, Restarted{Name: event.Server, Signalled: event.Time})
			continue
		}
		i := slices.IndexFunc(servers, func(s Restarted) bool { return s.Name == event.Server })
		switch {
		case i < 0:
		case event.Kind == kubelet.Exited:
			servers[i].Exited = event.Time
		case event.Kind == kubelet.Started:
			servers[i].Started = event.Time
		}
	}
	return servers
}

// Ratio is how long it took from the change to the status that says it is done, over what the servers took one after the other: from the
// signal to the end, and from the start until they were back, and seen by all where that is a part.
func (r Rolled) Ratio() float64 {
	parts := r.Parts()
	return r.Ended.Sub(r.Begun).Seconds() / (parts["exits"] + parts["starts"] + parts["settles"]).Seconds()
}

// Parts are what the whole is made of.
func (r Rolled) Parts() map[string]time.Duration {
	parts := map[string]time.Duration{}
	idle := r.Begun
	// until ends a part that began where the one before ended.
	until := func(part string, end time.Time) {
		if !end.IsZero() {
			parts[part] += end.Sub(idle)
			idle = end
		}
	}
	for _, s := range r.Servers {
		decided := "deciding"
		if !s.Out.IsZero() {
			until("deciding", s.Out)
			decided = "out"
		}
		until(decided, s.Signalled)
		until("exits", s.Exited)
		until("new-pods", s.Started)
		until("starts", s.Back)
		until("settles", s.Whole)
	}
	until("reporting", r.Ended)
	return parts
}

// Rollouts are those of several rounds.
type Rollouts []Rolled

// Report reports the ratios, and the median of each part.
func (all Rollouts) Report(b *testing.B) {
	b.Helper()
	var ratios []float64
	parts := map[string][]float64{}
	for _, r := range all {
		ratios = append(ratios, r.Ratio())
		for part, took := range r.Parts() {
			parts[part] = append(parts[part], took.Seconds())
		}
	}
	Report(b, "whole/servers", ratios)
	for _, part := range slices.Sorted(maps.Keys(parts)) {
		b.ReportMetric(Median(parts[part]), part+"-s")
	}
}
