package observe

import (
	"math"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
)

// CaughtUp reports whether the status shows that the node's current process has received the metadata that it missed.
func (n Node) CaughtUp() bool {
	if n.Pod == nil {
		return false
	}
	record := n.GarageNode.Status.Replication
	current := Process{PodUID: n.Pod.UID, Restarts: n.Restarts()}
	return record.Process == current.Incarnation() && record.State != v1beta1.ReplicationCatchingUp
}

// WhyUnfitForBlockRepair explains why no operation may start a block repair on the node, or returns "". That
// repair deletes the files that the node's tables do not refer to.
func (n Node) WhyUnfitForBlockRepair() string {
	record := n.GarageNode.Status.Replication
	switch {
	case !record.HasState(): // the operator does not run the node, or it has no role
		return ""
	case !n.CaughtUp():
		return "has not caught up on metadata"
	case !record.DatabaseTrusted():
		return "may have an empty or rolled-back database"
	}
	return ""
}

// Magnitude rounds a count up to zero or a power of ten, so that the status rarely changes.
func Magnitude(count uint64) int64 {
	if count == 0 {
		return 0
	}
	bound := int64(1)
	for uint64(bound) < count && bound <= math.MaxInt64/10 {
		bound *= 10
	}
	return bound
}
