package agent

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/retention"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// dateCopies sets Taken for each item's last copy whose run began before the task's Moment, because that run may have
// read the item afterwards. For a bucket, and in format 2, only the record has that time.
func (a *agent) dateCopies(ctx context.Context, catalog repository.Catalog) error {
	begun := slices.DeleteFunc(slices.Clone(catalog), func(run *repository.Run) bool {
		return run.Started.After(a.Moment)
	})

	undated := lists.Filter(begun.Latest(), func(c *repository.Copy) bool { return c.Taken.IsZero() })
	return a.readRecords(ctx, undated, func(c *repository.Copy, record repository.Item) { c.Taken = record.Finished })
}

// chooseAsOf is like choose, for the copies from before the task's Moment. A stream also gets the later runs that have
// its messages up to that time.
func (a *agent) chooseAsOf(catalog repository.Catalog) (copies []*repository.Copy) {
	for _, latest := range catalog.Latest() {
		before, later := a.splitHistory(catalog, latest.Folder())
		run, doubt, vanished := retention.Choose(before, a.Choice, a.Writer)
		isCreatedAgain := len(later) > 0 && !later[0].Created.IsZero() && !later[0].Created.After(a.Moment)
		switch {
		case latest.Kind == task.Stream && len(later) > 0 && (run == "" && !vanished || vanished && isCreatedAgain):
			if later[0].Created.After(a.Moment) {
				continue
			}
			run = later[0].Run
			later = later[1:]
			doubt = ""
			vanished = false
		case run == "":
			a.reportNoCopy(latest, before)
			continue
		}

		c := catalog.Find(run).Copy(latest.Folder())
		c.Problem = explain(c, doubt)
		c.Vanished = vanished
		isBeforeLoss := a.Choice == task.BeforeLoss && slices.ContainsFunc(before, func(other retention.Copy) bool {
			return other.Run > run && other.Verified && !other.Unfinished
		})
		for _, next := range later {
			if c.Kind == task.Stream && !isBeforeLoss {
				c.Later = append(c.Later, next.Run)
			}
		}
		copies = append(copies, c)
	}
	return copies
}

// splitHistory returns the history of an item up to the task's Moment. It also returns the verified copies that follow,
// up to the first whose run began after that time.
func (a *agent) splitHistory(
	catalog repository.Catalog, folder string,
) (before []retention.Copy, later []*repository.Copy) {
	for _, state := range catalog.History(folder) {
		c := catalog.Find(state.Run).Copy(folder)
		taken := state.Started
		if c != nil {
			taken = cmp.Or(c.Taken, taken)
		}

		if !taken.After(a.Moment) {
			before = append(before, state)
		} else if c != nil && state.Verified && !state.Unfinished {
			later = append(later, c)
			if state.Started.After(a.Moment) {
				break
			}
		}
	}
	return before, later
}

// reportNoCopy adds an item to the missing ones, unless the last run before the task's Moment shows that it was absent.
func (a *agent) reportNoCopy(latest *repository.Copy, before []retention.Copy) {
	if len(before) == 0 || !before[len(before)-1].Absent {
		moment := a.Moment.UTC().Format(time.RFC3339)
		a.result.Missing = append(a.result.Missing, latest.Failed("it has no verified copy from before %s", moment))
	}
}
