package pendingrevocation

import (
	"slices"
	"time"
)

// A Dependent is an object that cannot be revoked without a prerequisite, such as the connection to its servers.
type Dependent struct {
	// Deleted is true if the object or its namespace is being deleted. Blocked is true if the deletion may never finish.
	Deleted, Blocked bool
}

const (
	// grace lets one command or commit delete a prerequisite and then its dependents.
	grace = 5 * time.Second
	// patience bounds the wait for a server that does not answer. The credentials are then recorded as unrevoked.
	patience = 5 * time.Minute
)

// Holds reports whether a deleted prerequisite must stay for its dependents. deleted is the time since its deletion,
// and running is the time since the operator started.
func Holds(dependents []Dependent, deleted, running time.Duration) bool {
	return slices.ContainsFunc(dependents, func(dependent Dependent) bool {
		isGivenUp := dependent.Blocked && min(deleted, running) >= patience
		return deleted < grace || (dependent.Deleted && !isGivenUp)
	})
}
