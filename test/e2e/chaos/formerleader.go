package chaos

import (
	"time"

	"github.com/holdfast-dev/holdfast/test/ledger"
)

// recordedWithin is the most time between the end of a fault and its entry in the history.
const recordedWithin = 5 * time.Second

// HasFormerLeader reports whether a NATS server can have acted, at that elapsed time, as the leader that it was before
// a freeze or a partition. On plain servers, TestReturningLeaderRefusesAnUpdateThatItsSuccessorApplies and
// TestReturningLeaderDeliversAnAcknowledgedMessageAgain reproduce what it then does.
func (h *History) HasFormerLeader(at time.Duration) bool {
	from, to := at-ledger.FormerLeaderFor, at+recordedWithin
	return h.EndedBetween(Freeze, from, to) || h.EndedBetween(Partition, from, to)
}

// UnexplainedRepeats returns the repeated deliveries of which no wait has warned, and which no former leader explains.
// Such a leader can complete only one delivery, because the load's consumers allow no more at a time. start is the time
// from which the history counts.
func (h *History) UnexplainedRepeats(findings []ledger.Finding, start time.Time) (unexplained []ledger.Finding) {
	explainedAt := map[string]time.Time{} // by consumer
	for _, found := range findings {
		if found.Kind != ledger.Repeated || h.WarnsOfRepeats(found.Stream, found.Consumer) {
			continue
		}

		consumer := found.Stream + "/" + found.Consumer
		isAlone := found.At.Sub(explainedAt[consumer]).Abs() > ledger.FormerLeaderFor
		if isAlone && h.HasFormerLeader(found.At.Sub(start)) {
			explainedAt[consumer] = found.At
		} else {
			unexplained = append(unexplained, found)
		}
	}
	return unexplained
}
