package status

import (
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/disk"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/removal"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
)

// withDisk records the verdict on the server's disk. If that is another one, it forgets what was on the old disk.
func withDisk(r Report, entry v1beta1.ServerStatus, now time.Time) v1beta1.ServerStatus {
	verdict := r.Disks[entry.Name]
	if verdict.Finding != disk.Undecided {
		entry.Disk = verdict.Disk
	}
	if damage.IsLossAccepted(r.Cluster) || hasJoined(r, entry) {
		entry.Disk.Refilling = nil
	}
	if verdict.Finding == disk.Undecided || verdict.Finding == disk.Same {
		return entry
	}

	entry.UnreplicatedStreams = nil
	entry.UnreplicatedConsumers = nil
	if verdict.Finding != disk.Planned {
		entry.Disk.ChangedAt = new(metav1.NewTime(now.Truncate(time.Second)))
		entry.Disk.Refilling = trueOrNil(r.Cluster.Spec.Replicas > 1 && verdict.Finding == disk.Empty)
	}
	return entry
}

func isRefilling(entry v1beta1.ServerStatus) bool { return entry.Disk.Refilling != nil }

// HasChangedDisk reports whether a server's entry in the next status has another disk than that in the cluster's,
// although no operation has given it one.
func HasChangedDisk(cluster *v1beta1.NatsCluster, next v1beta1.ServerStatus) bool {
	previous := observe.LastSeen(cluster, next.Name).Disk
	return next.Disk.ChangedAt != nil && !next.Disk.ChangedAt.Equal(previous.ChangedAt)
}

// OnlyOn returns what the cluster's status lists as existing only on the server.
func OnlyOn(cluster *v1beta1.NatsCluster, server string) v1beta1.LostDisk {
	seen := observe.LastSeen(cluster, server)
	return v1beta1.LostDisk{
		Server:     server,
		Streams:    seen.UnreplicatedStreams,
		Consumers:  seen.UnreplicatedConsumers,
		Incomplete: trueOrNil(cluster.Spec.Replicas == 1), // no peer remembers what it had
	}
}

// withLostDisks returns the loss with what existed only on the disks that have changed, and on those that automatic
// recovery has replaced. It omits servers without a PVC, because their storage is ephemeral by design.
//
// Two sources complete each other: the status has listed the streams while the old disk was in use, and the new process
// reports those that are older than it, however briefly they had existed.
func withLostDisks(r Report, next v1beta1.NatsClusterStatus, now time.Time) v1beta1.MessageLoss {
	lost := r.Damage.Loss
	occasion := now.UTC().Format(time.RFC3339)
	for _, entry := range next.Servers {
		if r.snapshot().Known().Get(entry.Name).PVC == nil {
			continue
		}

		hasChanged := HasChangedDisk(r.Cluster, entry)
		if hasChanged {
			lost = damage.WithLostDisk(lost, OnlyOn(r.Cluster, entry.Name), occasion)
		}

		wasRefilling := isRefilling(observe.LastSeen(r.Cluster, entry.Name))
		isEmptied := hasChanged && r.Disks[entry.Name].Finding == disk.Empty
		if isEmptied || (!hasChanged && wasRefilling && !damage.IsLossAccepted(r.Cluster)) {
			process := r.Settled.Servers[entry.Name]
			recreated := v1beta1.LostDisk{
				Server: entry.Name, Streams: process.PredatingStreams, Consumers: process.PredatingConsumers,
			}
			lost = damage.WithLostDisk(lost, recreated, occasion)
		}
	}

	for _, entry := range next.Removals {
		wasDeleting := r.snapshot().ServerInPhase(v1beta1.RemovalDeleting) == entry.Name
		if entry.Scope == removal.ScopeAutomatic && entry.Phase == v1beta1.RemovalDeleting && !wasDeleting {
			lost = damage.WithLostDisk(lost, OnlyOn(r.Cluster, entry.Name), occasion)
		}
	}
	return lost
}

// retiredDiskRemedies returns the ways to start a server that has found its earlier disk. If most servers have, those
// disks were only mounted late and have the only copy of the data, so none is offered for erasing.
func retiredDiskRemedies(r Report, server observe.Server) []wait.Remedy {
	permit := func(condition string) wait.Remedy {
		return consent.Consent{On: server.PVC, Key: v1beta1.AnnotationRetiredDisks}.Withdraw(condition).
			Discarding(loss.Whole("what was written since the change of disk to server", server.Name))
	}

	refusing := lists.Filter(r.snapshot().Known(), func(s observe.Server) bool { return s.StoreReport().IsRetired })
	if 2*len(refusing) > int(r.Cluster.Spec.Replicas) {
		return []wait.Remedy{permit("Most servers have found their earlier disks. Permit them, one server after another")}
	}

	restart := wait.Kubectl("delete", server.Pod)
	remedies := []wait.Remedy{wait.Do("If the other servers have the data, mount the newer disk and restart the Pod",
		restart...)}
	remedies = append(remedies, lostDiskRemedies(r, server, "To keep this disk as it is")...)
	return append(remedies,
		permit("If most servers have started on empty disks, and this one has the data, permit it"),
		wait.Do("Or copy any streams that you need from this disk, erase it, and restart the Pod", restart...).
			Discarding(loss.Whole("the earlier disk of server", server.Name)))
}
