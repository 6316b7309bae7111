package chaos

import (
	"encoding/xml"
	"io"
	"slices"
	"testing"
	"time"
)

func TestPlanIsRepeatableAndHasEveryKind(t *testing.T) {
	const length = 15 * time.Minute
	for seed := range uint64(100) {
		steps := Plan(seed, length)
		if !slices.Equal(steps, Plan(seed, length)) || slices.Equal(steps, Plan(seed+1, length)) {
			t.Errorf("seed %d does not determine its steps", seed)
		}
		for _, kind := range slices.Concat(Changes, Faults) {
			if !slices.ContainsFunc(steps, func(s Step) bool { return s.Kind == kind }) {
				t.Errorf("seed %d has no %s", seed, kind)
			}
		}
	}
}

func TestEveryRunHasTheLastingFaults(t *testing.T) {
	for seed := range uint64(100) {
		for _, length := range []time.Duration{time.Second, 2 * time.Minute, 6*time.Minute + time.Millisecond, time.Hour} {
			overlapping := slices.Concat(Plan(seed, length), Reinstallation(seed), Finale(seed))
			for _, steps := range [][]Step{overlapping, Singles(seed, length), Singles(seed, 0)} {
				count := map[Kind]int{}
				for _, step := range steps {
					count[step.Kind]++
				}
				if count[BitFlip] == 0 {
					t.Errorf("seed %d has these steps in %s: count[BitFlip] = %v, want anything but 0", seed, length, count[BitFlip])
				}
				if count[OperatorAway] == 0 {
					t.Errorf("seed %d has these steps in %s: count[OperatorAway] = %v, want anything but 0",
						seed, length, count[OperatorAway])
				}
				if count[Reinstall] != 1 {
					t.Errorf("seed %d has these steps in %s: count[Reinstall] = %v, want 1", seed, length, count[Reinstall])
				}
				if count[NodeLoss] != 1 {
					t.Errorf("seed %d has these steps in %s: count[NodeLoss] = %v, want 1", seed, length, count[NodeLoss])
				}
			}
		}
	}
}

// This package's README.md names this run, because each further drain is slow on unmodified Garage. The test requests
// one replacement itself.
func TestShortGarageRunHasOverlappingFaultsAndNoFurtherDrain(t *testing.T) {
	const seed, length = 37, 6 * time.Minute
	hasOverlap := false
	var faultsEndAt time.Duration
	for _, step := range Plan(seed, length) {
		if slices.Contains(Faults, step.Kind) && step.Kind != OperatorCrash {
			hasOverlap = hasOverlap || step.At < faultsEndAt
			faultsEndAt = max(faultsEndAt, step.At+step.For)
		}
	}
	if !hasOverlap {
		t.Error("no faults overlap")
	}

	hasScaledUp := false
	for _, step := range slices.Concat(Plan(seed, length), Finale(seed)) {
		if step.Kind == Replace || (hasScaledUp && (step.Kind == Scale || step.Kind == Revert)) {
			t.Errorf("the %s at %s can start a drain", step.Kind, step.At)
		}
		hasScaledUp = hasScaledUp || step.Kind == Scale
	}
}

func TestEveryRunWithoutFaultsHasTheEssentialSteps(t *testing.T) {
	for seed := range uint64(100) {
		essential, further := Routine(seed)
		for _, kind := range []Kind{Rollout, Scale, Verify, Backup} {
			if !slices.ContainsFunc(essential, func(s Step) bool { return s.Kind == kind }) {
				t.Errorf("seed %d has no %s", seed, kind)
			}
		}

		for _, step := range slices.Concat(essential, further) {
			if slices.Contains(Faults, step.Kind) || slices.Contains(LastingFaults, step.Kind) {
				t.Errorf("seed %d has a %s", seed, step.Kind)
			}
		}
	}
}

func TestTimelineDrawsOpenEventsToTheEnd(t *testing.T) {
	var now time.Duration
	history := &History{Log: io.Discard, Elapsed: func() time.Duration { return now }}
	end := history.Begin(Fault, "partition", "ended")
	history.Begin(Waiting, "Rollout", "<open>")
	now = time.Minute
	end()
	now = 2 * time.Minute

	type box struct {
		Width int    `xml:"width,attr"`
		Title string `xml:"title"`
	}
	var image struct {
		Boxes []box `xml:"rect"`
	}
	if err := xml.Unmarshal(history.Timeline("a & b"), &image); err != nil {
		t.Fatal(err)
	}

	for _, want := range []box{
		{Width: plotWidth / 2, Title: "ended"},
		{Width: plotWidth, Title: "<open>"},
	} {
		if !slices.Contains(image.Boxes, want) {
			t.Errorf("%v is missing from %v", want, image.Boxes)
		}
	}
}
