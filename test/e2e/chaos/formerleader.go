package chaos

import (
	"time"

	"github.com/holdfast-dev/holdfast/test/ledger"
)

// recordedWithin is the most time between the end of a fault and its entry in the history.
const recordedWithin = 5 * time.Second

// ExplainsRefusal reports whether a former leader can have refused, at that elapsed time, an update that its successor
// applied. TestReturningLeaderRefusesAnUpdateThatItsSuccessorApplies reproduces that with plain nats-server processes,
// at the end of a freeze and of a partition.
func (h *History) ExplainsRefusal(at time.Duration) bool {
	from, to := at-ledger.FormerLeaderFor, at+recordedWithin
	return h.EndedBetween(Freeze, from, to) || h.EndedBetween(Partition, from, to)
}
