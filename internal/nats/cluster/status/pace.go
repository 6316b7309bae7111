package status

import "time"

const (
	// cheapReplicas is the number of stream and consumer replicas up to which a cluster is polled at the full rate. A
	// poll reads up to 2 KB for each.
	cheapReplicas = 3000
	// maxSlowdown keeps the pause after each step of an operation within ten seconds.
	maxSlowdown = 5
	// maxPacedPoll bounds how late a fault is noticed that changes no Pod. It must stay well below the five minutes in
	// which package damage has to observe a new stream.
	maxPacedPoll = 2 * time.Minute
)

// paced lengthens a polling interval in proportion to what a poll costs the servers. It affects neither the reaction to
// a watch event nor the reread before an action.
func (r Report) paced(poll time.Duration) time.Duration {
	replicas := 0
	for _, server := range r.Settled.Servers {
		replicas += len(server.Streams) + server.Consumers.Replicas
	}

	slowdown := min(float64(replicas)/cheapReplicas, maxSlowdown)
	return max(poll, min(time.Duration(slowdown*float64(poll)), maxPacedPoll))
}

// isUrgent reports whether a later poll would delay a revocation, the disruption budget or a report of damage.
func (r Report) isUrgent() bool {
	return r.revokes() || r.BudgetStale || r.ToleratesLag || r.Damage.Unconfirmed || r.Damage.Unmeasured
}
