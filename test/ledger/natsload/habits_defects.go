package natsload

import (
	"fmt"
	"slices"

	"github.com/nats-io/nats.go/jetstream"
)

// isPatched reports whether a server's version is at least 2.15.4, which has fixed the endless loop and the overlapping
// filters. It is false for the empty version of a client that is disconnected.
func isPatched(version string) bool {
	var major, minor, patch int
	_, err := fmt.Sscanf(version, "%d.%d.%d", &major, &minor, &patch)
	return err == nil && slices.Compare([]int{major, minor, patch}, []int{2, 15, 4}) >= 0
}

// A defectGuard keeps one stream away from the settings that break nats-server 2.15, so that a run judges the operator.
// See "Defects of nats-server" in docs/reference/nats-limits.md. The zero value is that of a new stream.
type defectGuard struct {
	// hasRemovedNewest is true if earlier settings could remove the newest of several messages of a subject. The server's
	// index stays wrong after those settings have changed.
	hasRemovedNewest bool
}

// record notes the settings that the stream has now.
func (d *defectGuard) record(p profile, c streamConfig) {
	d.hasRemovedNewest = d.hasRemovedNewest || removesNewest(p, c)
}

// allows reports whether the stream can change to the settings on a server of that version.
func (d *defectGuard) allows(p profile, c streamConfig, version string) bool {
	// The server loops for ever when it enforces a limit per subject with the wrong index.
	canHang := !isPatched(version) && c.MaxMsgsPerSubject > 0 && (d.hasRemovedNewest || removesNewest(p, c))
	// An empty mirror's leader skips to the origin's first message without its followers, which fail at the next gap. Any
	// mirror is empty at times, and a busy origin that removes messages makes such gaps.
	canBreakMirror := p.isMirrored && removesOldest(c)
	// The new replicas get the consumers only after the copy, and drop the messages that arrive until then.
	canDropMessages := p.isScaled && c.Retention == jetstream.InterestPolicy
	// A new replica of such a stream stops with a write error at a rollup in the Raft log. Each marker is a rollup.
	canFailRollup := c.Sealed && c.SubjectDeleteMarkerTTL > 0
	// A restarted memory replica applies the transform to older messages too, which then displace those of other subjects.
	canDisplace := c.Storage == jetstream.MemoryStorage && c.SubjectTransform != nil && c.MaxMsgsPerSubject > 0

	return !canHang && !canBreakMirror && !canDropMessages && !canFailRollup && !canDisplace && !expiresAtStart(p, c)
}

// expiresAtStart reports whether a restart during a run would delete the messages that never expire. The operator
// rightly blocks restarts and evictions then.
func expiresAtStart(p profile, c streamConfig) bool {
	return p.keepsForever && c.MaxAge > 0 && c.MaxAge < week && c.SubjectDeleteMarkerTTL == 0
}

// removesNewest reports whether a file store can remove a message while an older one of its subject stays.
func removesNewest(p profile, c streamConfig) bool {
	isOutOfOrder := p.isPurged || c.AllowMsgTTL || c.Retention != jetstream.LimitsPolicy
	return isOutOfOrder && c.MaxMsgsPerSubject != 1 && c.Storage == jetstream.FileStorage
}

// removesOldest reports whether the settings can remove the first message of a stream during a run.
func removesOldest(c streamConfig) bool {
	expires := c.AllowMsgTTL || (c.MaxAge > 0 && c.MaxAge < week)
	isLimited := c.MaxMsgs > 0 || c.MaxBytes > 0 || c.MaxMsgsPerSubject > 0
	return expires || isLimited || c.Retention != jetstream.LimitsPolicy
}

// filtersWithin reports whether a work queue's consumer selects nothing but its share of the subjects. Before 2.15.4,
// clustered servers accept an update that overlaps with another consumer, and later refuse to load one of the two.
func filtersWithin(c consumerConfig, share string) bool {
	return c.FilterSubject == share && len(c.FilterSubjects) == 0
}
