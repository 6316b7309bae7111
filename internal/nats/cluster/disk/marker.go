package disk

import (
	"cmp"
	"math"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// A marker is a message that exists only on one disk. Deletions, purges and limits never lower a stream's sequence, or
// give a sequence to another message. A new process that shows either has therefore started on an empty disk. This
// needs nothing in the Pod, so it covers the servers that have no disk ID, and a restart of the container.

const (
	// markerGrowth is the factor by which a sequence grows before the marker follows. It limits the writes of the status.
	// A stream that starts over takes about that fraction of its age to reach the marker again.
	markerGrowth = 16
	// podStatusDelay is how long the status of a Pod may still describe the previous container.
	podStatusDelay = time.Minute

	streamDigestLength = 16
)

// hasLostMarker reports whether a later process than the marker's shows that the marked stream has started over.
func hasLostMarker(cluster *v1beta1.NatsCluster, process settled.ServerFacts, marker v1beta1.DiskMarker) bool {
	if marker.StoredAt == nil || process.ID == "" || process.ID == marker.ProcessID {
		return false
	}

	hasEarlierMessage := func(stream settled.StreamProgress) bool {
		return stream.Messages > 0 && stream.FirstTime.Before(process.Start)
	}

	stream, exists := findMarked(process, marker)
	switch {
	case slices.ContainsFunc(process.Progress, hasEarlierMessage): // the disk was not empty
		return false
	case !exists: // a cluster creates the stream again, but a standalone server forgets every stream
		return cluster.Spec.Replicas == 1 && process.Health.Unlisted == "" && len(process.PredatingStreams) == 0
	case stream.Messages == 0:
		return stream.LastSeq < uint64(marker.Sequence)
	}

	isYounger := stream.FirstTime.Truncate(time.Second).After(marker.StoredAt.Time)
	return stream.FirstSeq <= uint64(marker.Sequence) && isYounger
}

// isBehindMarker reports whether the marked stream ends before the marked message.
func isBehindMarker(process settled.ServerFacts, marker v1beta1.DiskMarker) bool {
	stream, exists := findMarked(process, marker)
	return exists && stream.LastSeq < uint64(marker.Sequence)
}

// nextMarker returns the marker of a disk that has not changed. It is zero if no message exists only there.
//
// A user who exchanges a volume suspends the cluster first. The marker then moves once to the newest message, which
// every older copy lacks.
func nextMarker(
	cluster *v1beta1.NatsCluster, process settled.ServerFacts, marker v1beta1.DiskMarker,
) v1beta1.DiskMarker {
	_, exists := findMarked(process, marker)
	mayBeLoading := marker.Stream != "" && !exists && process.Health.Unlisted != ""
	mayBeUnchecked := process.Uptime < podStatusDelay && hasLostMarker(cluster, process, marker)
	if mayBeLoading || mayBeUnchecked {
		return marker
	}

	written := lists.Filter(process.Progress, func(stream settled.StreamProgress) bool {
		return stream.LastSeq > 0 && stream.LastSeq <= math.MaxInt64 && !stream.LastTime.IsZero()
	})
	if len(written) == 0 {
		return v1beta1.DiskMarker{}
	}

	isCurrent := exists && process.ID == marker.ProcessID
	if cluster.Spec.Maintenance.IsSuspended() {
		if isCurrent && meta.IsStatusConditionTrue(cluster.Status.Conditions, v1beta1.ConditionSuspended) {
			return marker
		}
		latest := slices.MaxFunc(written, func(a, b settled.StreamProgress) int { return a.LastTime.Compare(b.LastTime) })
		return markLast(process, latest)
	}

	furthest := slices.MaxFunc(written, func(a, b settled.StreamProgress) int { return cmp.Compare(a.LastSeq, b.LastSeq) })
	if isCurrent && int64(furthest.LastSeq)/markerGrowth < marker.Sequence {
		return marker
	}
	return markLast(process, furthest)
}

// markLast returns the marker for the last message of the stream.
func markLast(process settled.ServerFacts, stream settled.StreamProgress) v1beta1.DiskMarker {
	return v1beta1.DiskMarker{
		Stream:    digestStream(stream),
		Sequence:  int64(stream.LastSeq),
		StoredAt:  new(metav1.NewTime(stream.LastTime.Truncate(time.Second))),
		ProcessID: process.ID,
	}
}

func findMarked(process settled.ServerFacts, marker v1beta1.DiskMarker) (settled.StreamProgress, bool) {
	return lists.Lookup(process.Progress, func(stream settled.StreamProgress) bool {
		return digestStream(stream) == marker.Stream
	})
}

// digestStream tells a stream from an earlier one of the same name.
func digestStream(stream settled.StreamProgress) string {
	return digest.Of([]any{stream.Group.Account, stream.Group.Stream, stream.Created.UnixNano()})[:streamDigestLength]
}
