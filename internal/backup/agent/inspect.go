package agent

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/retention"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// prune applies the retention rules. It reports the remaining runs and copies even if that fails.
func (a *agent) prune(ctx context.Context) error {
	var failed error
	if a.Retention.Prunes() {
		failed = a.repo.Prune(ctx, a.Task, time.Now(), &a.result)
		a.result.KeepsVersions = a.repo.KeepsVersions()
	}

	catalog, err := a.listRuns(ctx)
	if err != nil {
		return cmp.Or(failed, err)
	}

	// A rehearsal's copy says nothing about the backups of this schedule.
	catalog = slices.DeleteFunc(catalog, func(run *repository.Run) bool { return run.Writer != a.Retention.Writer })
	copies := a.choose(catalog, task.Newest)
	var group errgroup.Group
	group.SetLimit(repository.SmallTransfers)
	for _, c := range copies {
		if c.Unfinished { // a restore refuses it
			a.result.Missing = append(a.result.Missing, c.Failed("its only copies are of an unfinished restore or copy"))
			continue
		}
		group.Go(func() error {
			rotation, err := a.repo.Rotation(ctx, c)
			c.Checked = rotation.Oldest
			a.succeed(c.Item)
			return err
		})
	}
	noteErr := group.Wait()
	return cmp.Or(failed, noteErr)
}

func (a *agent) inspect(ctx context.Context) error {
	catalog, err := a.listRuns(ctx)
	if err != nil {
		return err
	}

	until := cmp.Or(a.Run, a.Until)
	catalog = slices.DeleteFunc(catalog, func(run *repository.Run) bool { return until != "" && run.Name > until })
	if a.Search != nil {
		return a.search(ctx, catalog)
	}

	var copies []*repository.Copy
	switch {
	case a.Run != "":
		copies = a.contents(catalog)
	case a.Moment.IsZero():
		copies = a.choose(catalog, a.Choice)
	default:
		if err := a.dateCopies(ctx, catalog); err != nil {
			return err
		}
		copies = a.chooseAsOf(catalog)
	}
	if a.Run != "" && len(copies) == 0 {
		return failure.New(task.RunNotFound, "the destination has no run %s with a copy", a.Run)
	}
	if err := a.report(ctx, copies); err != nil {
		return err
	}
	return a.checkWanted(ctx, catalog, copies)
}

// report adds the copies to the result, with their settings or Secrets.
func (a *agent) report(ctx context.Context, copies []*repository.Copy) error {
	if err := a.readSettings(ctx, copies); err != nil {
		return err
	}
	for _, c := range copies {
		if err := a.reportIdentities(ctx, c.Item); err != nil { // the data can still be restored
			c.Problem = c.Failed("%v", err).Problem
		}
		a.succeed(c.Item)
	}
	return nil
}

// readSettings adds the settings to the copies of buckets.
func (a *agent) readSettings(ctx context.Context, copies []*repository.Copy) error {
	buckets := lists.Filter(copies, func(c *repository.Copy) bool { return c.Kind == task.Bucket })
	return a.readRecords(ctx, buckets, func(c *repository.Copy, record repository.Item) { c.Settings = record.Settings })
}

// readRecords passes each copy's record to use, concurrently. A damaged record fails only the restore of its item.
func (a *agent) readRecords(
	ctx context.Context, copies []*repository.Copy, use func(*repository.Copy, repository.Item),
) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(repository.Transfers)
	for _, c := range copies {
		group.Go(func() error {
			record, err := a.repo.Record(ctx, c.Item)
			if failure.Reason(err) == task.DestinationFailed {
				return err
			}
			use(c, record)
			return nil
		})
	}
	return group.Wait()
}

// choose returns a verified copy of each item, and adds the items without one to the result.
func (a *agent) choose(catalog repository.Catalog, choice task.Choice) (copies []*repository.Copy) {
	all := catalog.Latest()
	for _, latest := range all {
		own := a.Writer
		if !latest.IsData() { // a copy shows by itself whether it continues the earlier identities
			own = catalog.Find(latest.Run).Writer
		}
		run, doubt, vanished := retention.Choose(catalog.History(latest.Folder()), choice, own)
		if run != "" {
			c := catalog.Find(run).Copy(latest.Folder())
			c.Problem = explain(c, doubt)
			c.Vanished = vanished
			copies = append(copies, c)
		} else if !vanished {
			a.result.Missing = append(a.result.Missing, latest.Failed("its copy in run %s is not verified", latest.Run))
		}
	}

	for _, run := range slices.Backward(catalog) {
		a.addFailures(run, all)
		if run.Ended {
			break
		}
	}
	return copies
}

// contents returns the copies of the task's run, and adds what that run lacks to the result.
func (a *agent) contents(catalog repository.Catalog) (copies []*repository.Copy) {
	run := catalog.Find(a.Run)
	all := catalog.Latest()
	if run == nil {
		return nil
	}

	expected := map[string]*repository.Summary{}
	for _, latest := range all {
		expected[latest.Folder()] = latest.Summary
	}

	maps.Copy(expected, run.Items)
	for _, folder := range slices.Sorted(maps.Keys(expected)) {
		if c := run.Copy(folder); c != nil {
			c.Problem = explain(c, "")
			copies = append(copies, c)
		} else if !run.Omits(folder) {
			a.result.Missing = append(a.result.Missing, expected[folder].Failed("run %s has no copy of it", run.Name))
		}
	}
	a.addFailures(run, all)
	return copies
}

// addFailures reports the items that a run failed to back up or did not finish, except those among the copies.
func (a *agent) addFailures(run *repository.Run, copies []*repository.Copy) {
	isCopied := map[string]bool{} // a run that did not end lists every item, so this saves most of the searches below
	for _, c := range copies {
		isCopied[c.String()] = true
	}

	for _, missing := range run.Missing {
		if isCopied[missing.String()] {
			continue
		}
		isListed := slices.ContainsFunc(a.result.Missing, missing.Covers)
		hasCopy := slices.ContainsFunc(copies, func(c *repository.Copy) bool { return missing.Covers(c.Item) })
		if !isListed && !hasCopy {
			a.result.Missing = append(a.result.Missing, missing.Failed("it was not backed up: %s", missing.Problem))
		}
	}
}

// listRuns puts the runs that have a copy in the result.
func (a *agent) listRuns(ctx context.Context) (repository.Catalog, error) {
	catalog, err := a.repo.Catalog(ctx)
	if err != nil {
		return nil, err
	}

	for _, run := range catalog {
		listed := task.Run{Name: run.Name, Started: run.Started, Writer: run.Writer}
		verified := 0
		for c := range run.All() {
			listed.Items++
			listed.Entries += c.Entries
			listed.Bytes += c.Bytes
			if c.IsVerified() {
				verified++
			}
			if c.IsRepeat() {
				listed.Unchanged++
			}
		}
		listed.Verified = verified > 0
		listed.Partial = !run.Ended || len(run.Missing) > 0 || verified < run.Written()
		if listed.Items > 0 {
			a.result.Runs = append(a.result.Runs, listed)
		}
	}
	return catalog, nil
}
