// Package overwrite decides what a restore or a copy may replace or delete. It does no I/O.
package overwrite

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// A Stream is the target of a restore. The zero value is one that does not exist.
type Stream struct {
	// FirstSequence is the configured one.
	Messages, FirstSequence, LastSequence uint64
	// LastWrite is the time of the last message, and Copied is when the backup ended.
	LastWrite, Copied time.Time
	// Leaderless means that the state is that of one member, which may be behind or have an empty disk.
	Leaderless bool
	// Partial means that a restore of the same copy has begun writing the stream, and Restored that this one has finished.
	Partial, Restored bool
	// Untouched means that a restore of the same copy wrote the stream, and no client has published or consumed since.
	Untouched bool
	// WasUnused is true if the stream had no message before any stream was restored.
	WasUnused, HasSubjects bool
	// Origins is true for each source or mirror whose origin is restored too.
	Origins []bool
	// Holder is the Kubernetes cluster in the stream's ownership marker.
	Holder string
}

// IsUnused reports whether the stream has never had a message. Being empty is not enough: a busy work queue often is.
func (s Stream) IsUnused() bool {
	return !s.Leaderless && s.Messages == 0 && s.LastSequence < max(s.FirstSequence, 1)
}

// MayReplace allows an acknowledged target, an unused one, and one to which no client has written: a partial or
// untouched restore, or a stream without subjects that has only just taken messages from restored origins.
func (s Stream) MayReplace(isAcknowledged bool) bool {
	hasNewMessages := s.Messages > 0 && s.LastWrite.After(s.Copied)
	isUnwritten := s.Partial && !s.Leaderless && !hasNewMessages
	hasOnlyRestoredOrigins := len(s.Origins) > 0 && !slices.Contains(s.Origins, false)
	isDerived := s.WasUnused && !s.HasSubjects && hasOnlyRestoredOrigins
	return isAcknowledged || s.IsUnused() || isUnwritten || s.Untouched || isDerived
}

// MayPutBack reports whether a failed restore may bring back the earlier stream. It must not if the earlier stream
// was never deleted, or if a client uses the stream that replaced it.
func (s Stream) MayPutBack() bool { return s.Partial || s.IsUnused() }

// CheckHolder refuses a stream whose resource is in none of the Kubernetes clusters. Nil admits all.
func (s Stream) CheckHolder(clusters []string) error {
	isFromThisRestore := s.Partial || s.Restored
	isAdmitted := clusters == nil || s.Holder == "" || slices.Contains(clusters, s.Holder)
	if isFromThisRestore || isAdmitted {
		return nil
	}
	return failure.New(task.OwnedByOtherCluster, "Kubernetes cluster %.8q owns it. If this cluster replaces that one, "+
		"name it in the NatsConnection's annotation holdfast.dev/previous-cluster", s.Holder)
}

// NeedsUpload reports whether the target lacks an object, and fails if the upload would overwrite without permission.
// read returns the existing object with its headers and hash, because an ETag also depends on how it was uploaded.
func NeedsUpload(
	object task.Object, existing *task.Object, isAcknowledged bool, read func() (task.Object, error),
) (bool, error) {
	if existing == nil {
		return true, nil
	}
	if existing.Size == object.Size {
		if existing.ETag == object.ETag && !isAcknowledged {
			return false, nil
		}
		current, err := read()
		isSame := err == nil && current.Digest == object.Digest
		if isAcknowledged { // an unreadable object may be the reason for the restore
			return !isSame || !HasSameHeaders(current, object), nil
		}

		if err != nil {
			return false, err
		}
		if isSame {
			return false, nil
		}
	}
	if !isAcknowledged {
		return false, failure.New(task.WouldOverwrite, "it exists with other content")
	}
	return true, nil
}

// HasSameHeaders compares the size, the headers and the user metadata.
func HasSameHeaders(a, b task.Object) bool { return a.Size == b.Size && len(OtherHeaders(a, b)) == 0 }

// OtherHeaders returns the sorted names of the headers and of the user metadata that differ. An empty header means the
// same as none, but empty metadata does not.
func OtherHeaders(a, b task.Object) (names []string) {
	for _, object := range []task.Object{a, b} {
		for name := range object.Headers {
			if a.Headers[name] != b.Headers[name] {
				names = append(names, name)
			}
		}
		for name := range object.Metadata {
			first, isInFirst := a.Metadata[name]
			second, isInSecond := b.Metadata[name]
			if first != second || isInFirst != isInSecond {
				names = append(names, "x-amz-meta-"+name)
			}
		}
	}
	return lists.Unique(names)
}

// Lists reports whether the conflicts include another. An expiry is a new conflict once less than half of the messages
// that it left would remain.
func Lists(conflicts []task.Item, conflict task.Item) bool {
	return slices.ContainsFunc(conflicts, func(c task.Item) bool {
		keepsAtLeastHalf := 2*conflict.Entries >= c.Entries
		return c.Covers(conflict) && c.Effect == conflict.Effect && keepsAtLeastHalf
	})
}

// IsAcknowledged reports whether the user has agreed to overwrite a target. Accepting an effect on it is not enough.
func IsAcknowledged(accepted []task.Item, target task.Item) bool {
	return slices.ContainsFunc(accepted, func(c task.Item) bool { return c.IsOverwrite() && target.Covers(c) })
}

// Acknowledged returns the number of entries that the user was shown when they agreed to overwrite a target.
func Acknowledged(accepted []task.Item, target task.Item) (entries int64) {
	for _, c := range accepted {
		if c.IsOverwrite() && target.Covers(c) {
			entries = max(entries, c.Entries)
		}
	}
	return entries
}
