package observe

import (
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// FindRemoval returns the named server's entry in status.removals, or nil.
func FindRemoval(journal []v1beta1.RemovalStatus, server string) *v1beta1.RemovalStatus {
	return lists.Find(journal, func(r v1beta1.RemovalStatus) bool { return r.Name == server })
}

// ActiveRemoval returns the entry of the removal in progress, or nil.
func ActiveRemoval(journal []v1beta1.RemovalStatus) *v1beta1.RemovalStatus {
	return lists.Find(journal, func(r v1beta1.RemovalStatus) bool { return r.Phase != v1beta1.RemovalRequested })
}

// HasPendingRemoval reports whether the journal has a removal of the server's present volume.
func HasPendingRemoval(journal []v1beta1.RemovalStatus, server string) bool {
	entry := FindRemoval(journal, server)
	return entry != nil && entry.Phase != v1beta1.RemovalRejoining
}

// IsGivenUp reports whether the loss of the server's present volume has been acknowledged.
func IsGivenUp(cluster *v1beta1.NatsCluster, server string) bool {
	journal := cluster.Status.Removals
	return HasPendingRemoval(journal, server) && FindRemoval(journal, server).AcceptServerLoss != nil
}
