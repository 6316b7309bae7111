package overwrite

import (
	"fmt"
	"sync"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// A Survey is one pass of a copy over both buckets.
type Survey struct {
	task.Comparison
	Options task.CopyOptions

	mutex sync.Mutex
	// size is that of the target. growth is how much the copy adds to it, and upload how much it writes.
	size, growth, upload int64
	// newer counts the changed objects that are newer in the target than in the source.
	newer int64
	// unacknowledged is the key of an object that the copy would overwrite or delete without consent, or "".
	unacknowledged string
}

// Changes reports whether the copy acts on a key that differs. source is nil if only the target has it.
func (s *Survey) Changes(source *task.Object) bool { return source != nil || s.Options.DeleteExtra }

// Deletions returns the number of objects that the copy would delete.
func (s *Survey) Deletions() int64 {
	if s.Options.DeleteExtra {
		return s.Extra
	}
	return 0
}

// deletionMargin is the factor by which deletions may exceed the accepted number: the source can still be in use.
const deletionMargin = 2

// MayDelete reports whether the user's consent covers this number of deletions.
func (s *Survey) MayDelete(count int64) bool { return count <= deletionMargin*s.Options.Extra }

// Count adds the two versions of a key. One can be nil.
func (s *Survey) Count(source, target *task.Object, isSame bool) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if target == nil {
		s.Missing++
		s.growth += source.Size
		s.upload += source.Size
		return
	}

	s.size += target.Size
	if target.Modified.After(s.LastWrite) {
		s.LastWrite = target.Modified
	}

	switch {
	case isSame:
		s.Same++
		return
	case source == nil:
		s.Extra++
	default:
		s.Changed++
		s.growth += max(source.Size-target.Size, 0)
		s.upload += source.Size
		if target.Modified.After(source.Modified) {
			s.newer++
		}
	}

	if s.Changes(source) && s.CheckReplace(target) != nil {
		s.unacknowledged = target.Key
	}
}

// CheckRoom fails if the copy would exceed a quota or the free space. It does not count on deletions, which come last,
// or on compression.
func (s *Survey) CheckRoom() error {
	limits := s.Options
	objects := s.Same + s.Changed + s.Extra + s.Missing
	size := s.size + s.growth
	switch {
	case limits.MaxObjects != nil && s.Missing > 0 && objects > *limits.MaxObjects:
		return failure.New(task.NoRoom, "the bucket would have %d objects, and its quota is %d", objects, *limits.MaxObjects)
	case limits.MaxSize != nil && s.growth > 0 && size > *limits.MaxSize:
		return failure.New(task.NoRoom, "the bucket would have %d bytes, and its quota is %d", size, *limits.MaxSize)
	case s.upload > limits.Free:
		return failure.New(task.NoRoom, "the copy writes %d bytes, and the cluster has room for %d", s.upload, limits.Free)
	}
	return nil
}

// hasConsent reports whether the user has accepted a comparison of the buckets.
func (s *Survey) hasConsent() bool { return !s.Options.Until.IsZero() }

// CheckConsent fails with the question for the user, unless all that the copy would do is acknowledged.
func (s *Survey) CheckConsent() error {
	if s.unacknowledged == "" && s.MayDelete(s.Deletions()) {
		if s.Missing > 0 && s.Extra > 0 && !s.hasConsent() {
			return failure.New(task.WouldOverwrite, "%d objects are not from the source. If clients already use this "+
				"bucket, the copy brings back up to %d objects that they have deleted", s.Extra, s.Missing)
		}
		return nil
	}
	example := ""
	if s.unacknowledged != "" {
		example = fmt.Sprintf(", such as %.100q", s.unacknowledged)
	}
	return failure.New(task.WouldOverwrite, "the copy overwrites %d objects (%d of them with older ones) and deletes %d%s",
		s.Changed, s.newer, s.Deletions(), example)
}

// CheckReplace fails unless the target's object, if any, existed when the user was asked.
func (s *Survey) CheckReplace(target *task.Object) error {
	if target != nil && (!s.hasConsent() || target.Modified.After(s.Options.Until)) {
		return failure.New(task.WouldOverwrite, "it has changed on one side since the comparison")
	}
	return nil
}
