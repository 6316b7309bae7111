package damage

import (
	"slices"

	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
)

// LostDiskOf returns the server's entry, or nil.
func LostDiskOf(lost v1beta1.MessageLoss, server string) *v1beta1.LostDisk {
	return lists.Find(lost.Disks, func(disk v1beta1.LostDisk) bool { return disk.Server == server })
}

// WithLostDisk returns the loss with what a server has lost in addition. The ID changes if anything is new. occasion
// tells this loss from an earlier one of the same streams, so that an annotation which stays in Git does not accept it.
func WithLostDisk(lost v1beta1.MessageLoss, more v1beta1.LostDisk, occasion string) v1beta1.MessageLoss {
	known := v1beta1.LostDisk{Server: more.Server}
	if entry := LostDiskOf(lost, more.Server); entry != nil {
		known = *entry
	}

	next := known
	next.Streams = observe.BoundInventory(slices.Concat(known.Streams, more.Streams))
	next.Consumers = observe.BoundInventory(slices.Concat(known.Consumers, more.Consumers))
	if more.Incomplete != nil || observe.MayBeCut(next.Streams) || observe.MayBeCut(next.Consumers) {
		next.Incomplete = new(true)
	}
	if equality.Semantic.DeepEqual(next, known) {
		return lost
	}

	others := lists.Filter(lost.Disks, func(disk v1beta1.LostDisk) bool { return disk.Server != more.Server })
	lost.Disks = append(others, next)
	lost.ID = digest.Of([]any{lost.ID, occasion, next})[:idLength]
	return lost
}

// IsLossAccepted reports whether the user has accepted the loss in the cluster's status.
func IsLossAccepted(cluster *v1beta1.NatsCluster) bool {
	return dismissLoss(cluster, cluster.Status.MessageLoss).Given()
}

// DescribeContents names the first few streams and consumers of a lost disk, and counts the rest.
func DescribeContents(disk v1beta1.LostDisk) string {
	streams := lists.Map(disk.Streams, func(name string) string { return "stream " + name })
	consumers := lists.Map(disk.Consumers, func(name string) string { return "consumer " + name })
	names := msgfmt.Names(slices.Concat(streams, consumers))
	switch {
	case disk.Incomplete == nil:
		return names
	case len(streams)+len(consumers) == 0:
		return "any streams and consumers that it had"
	}
	return names + ", and possibly more"
}

// DescribeDisk returns the message for a lost disk.
func DescribeDisk(disk v1beta1.LostDisk) string {
	return disk.Server + " has lost its disk, which had the only replica of " + DescribeContents(disk)
}
