package chaos

import (
	"time"

	"github.com/holdfast-dev/holdfast/test/ledger"
)

// recordedWithin is the most time between the beginning or end of a fault and its entry in the history.
const recordedWithin = 5 * time.Second

// HasFormerLeader reports whether a NATS server can have acted, at that elapsed time, as the leader that it was before
// a freeze or a partition. On plain servers, TestReturningLeaderRefusesAnUpdateThatItsSuccessorApplies and
// TestReturningLeaderDeliversAnAcknowledgedMessageAgain reproduce what it then does.
func (h *History) HasFormerLeader(at time.Duration) bool {
	return h.has(func(s *span) bool { return s.leavesFormerLeader(at) })
}

func (s *span) leavesFormerLeader(at time.Duration) bool {
	isAbsence := s.lane == lane{Fault, string(Freeze)} || s.lane == lane{Fault, string(Partition)}
	return isAbsence && s.ended && s.to-recordedWithin <= at && at <= s.to+ledger.FormerLeaderFor
}

// UnexplainedRepeats returns the repeated deliveries of which no wait has warned, and which no former leader explains.
// Such a leader can complete only one delivery, because the load's consumers allow no more at a time, and not of a
// message from well before it left. start is the time from which the history counts.
func (h *History) UnexplainedRepeats(findings []ledger.Finding, start time.Time) (unexplained []ledger.Finding) {
	explainedAt := map[string]time.Time{} // by consumer
	for _, found := range findings {
		at := found.At.Sub(start)
		isWarned := !found.At.IsZero() && h.WarnsOfRepeats(found.Stream, found.Consumer, at)
		if found.Kind != ledger.Repeated || isWarned {
			continue
		}

		consumer := found.Stream + "/" + found.Consumer
		isAlone := found.At.Sub(explainedAt[consumer]).Abs() > ledger.FormerLeaderFor
		isLate := h.has(func(s *span) bool {
			return s.leavesFormerLeader(at) && found.FirstDeliveredAt.After(start.Add(s.from-recordedWithin))
		})
		if isAlone && isLate {
			explainedAt[consumer] = found.At
		} else {
			unexplained = append(unexplained, found)
		}
	}
	return unexplained
}
