package buckets

import (
	"fmt"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// checkConsent allows for a source that is still in use, but asks again if the deletions have more than doubled.
func (c *Copy) checkConsent(s *Survey) error {
	if s.unacknowledged == "" && c.deletions(s) <= 2*c.Extra {
		if s.Missing > 0 && s.Extra > 0 && c.Until.IsZero() {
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
		s.Changed, s.newer, c.deletions(s), example)
}

// checkReplace fails unless the target's object, if any, existed when the user was asked.
func (c *Copy) checkReplace(target *repository.Object) error {
	if target != nil && (c.Until.IsZero() || target.Modified.After(c.Until)) {
		return failure.New(task.WouldOverwrite, "it has changed on one side since the comparison")
	}
	return nil
}
