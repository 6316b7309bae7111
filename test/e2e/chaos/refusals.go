package chaos

import "time"

const (
	// formerLeaderFor is how long a server that has returned can act as the leader that it was. It steps down after at
	// most 20 seconds without a quorum, and the rest allows for a busy machine.
	formerLeaderFor = 30 * time.Second
	// recordedWithin is the most time between the end of a fault and its entry in the history.
	recordedWithin = 5 * time.Second
)

// ExplainsRefusal reports whether a former leader can have refused, at that elapsed time, an update that its successor
// applied. TestReturningLeaderRefusesAnUpdateThatItsSuccessorApplies reproduces that with plain nats-server processes,
// at the end of a freeze and of a partition.
func (h *History) ExplainsRefusal(at time.Duration) bool {
	from, to := at-formerLeaderFor, at+recordedWithin
	return h.EndedBetween(Freeze, from, to) || h.EndedBetween(Partition, from, to)
}
