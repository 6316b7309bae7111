package drain

import (
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// countsSlowly leaves a member with only an earlier count, which found nothing.
func countsSlowly(s *MemberState) {
	s.Statistics = adminapi.NodeStatistics{}
	s.SlowCount = true
	s.Counted = fact.Known(observe.Size{})
}

func TestEarlierCountDoesNotProveTheSourceEmpty(t *testing.T) {
	d := advanceTo(t, PhaseFinalCheck)
	editState(&d.w, source, countsSlowly)
	d.expect(time.Second, PhaseMovingMetadata, "", GateEmpty)

	editState(&d.w, source, func(s *MemberState) { s.Counted = fact.Known(observe.Size{Rows: 1}) })
	d.decide()
	if !d.w.Journal.EmptyAt.IsZero() {
		t.Error("the evidence outlasted a late row")
	}
}

func TestSlowMemberIsJudgedByItsListOfErrors(t *testing.T) {
	for _, listed := range []int{0, 1} {
		state, _ := member(1).State.Get()
		countsSlowly(&state)
		state.BlockErrors = make([]adminapi.BlockError, listed)
		if why := blockErrors("a", state); len(why) != listed {
			t.Errorf("%d errors: blocked by %q", listed, why)
		}
	}
}
