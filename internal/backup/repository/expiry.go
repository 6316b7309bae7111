package repository

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/backup/retention"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// A prune writes nothing, so that it also works at a full destination. It removes an expired repeat together with all
// others of its run, or with all others of its shared record. Until then the repeat stays, which retains no data that
// an unexpired copy does not have.

// expiredRepeats has the shared records of each run's expired repeats.
type expiredRepeats map[*Run][]*Copy

// expire removes the expired copies, but not their data.
func (p pruner) expire(ctx context.Context, catalog Catalog, pinned pins) error {
	var records []*Copy
	repeats := expiredRepeats{}
	for _, latest := range catalog.Latest() {
		for _, run := range p.findExpired(catalog, latest, pinned[latest.folder]) {
			if c := catalog.Find(run).Copy(latest.folder); c.IsRepeat() {
				repeats[c.in] = append(repeats[c.in], c.shared)
			} else {
				records = append(records, c)
			}
		}
	}

	err := p.removeRecords(ctx, records)
	for _, c := range records {
		if !c.Committed {
			slog.Info("Removed an expired copy", "item", c.Item, "run", c.run)
			p.result.Removed = append(p.result.Removed, c.run)
		} else if err == nil {
			p.reportHeld(c, retention.Locked)
		}
	}
	if err == nil {
		err = p.removeRepeats(ctx, catalog, repeats)
	}

	p.result.Removed = lists.Unique(p.result.Removed)
	slices.SortFunc(p.result.Held, func(a, b task.Item) int {
		return cmp.Or(strings.Compare(a.String(), b.String()), strings.Compare(a.Run, b.Run))
	})
	return err
}

// findExpired returns the runs whose copies of one item can be removed, and reports the copies that are held.
func (p pruner) findExpired(catalog Catalog, latest *Copy, pinned []string) []string {
	history := catalog.History(latest.folder)
	policy := p.task.Retention
	item := latest.Item
	for i := range history {
		item.Run = history[i].Run
		history[i].Pinned = slices.Contains(pinned, item.Run)
		history[i].Released = policy.Releases(policy.LossToken(item))
	}

	if discarded := retention.Discarded(history, policy, latest.folder); len(discarded) > 0 {
		return discarded
	}
	expired, held := retention.Expired(history, policy, p.now)
	for run, reason := range held {
		p.reportHeld(catalog.Find(run).Copy(latest.folder), reason)
	}
	return expired
}

func (p pruner) reportHeld(c *Copy, reason string) {
	item := c.Item
	item.Problem = reason
	item.Settings = nil
	p.result.Held = append(p.result.Held, item)
}

// removeRecords removes the records of the entries, except those that are locked. These stay Committed.
func (p pruner) removeRecords(ctx context.Context, entries []*Copy) error {
	group, ctx := newGroup(ctx)
	for _, c := range entries {
		group.Go(func() error {
			removed, err := p.removeUnlocked(ctx, c.recordPath())
			c.Committed = !removed || err != nil
			return err
		})
	}
	return group.Wait()
}

// removeRepeats removes the expired repeats, and the shared records that no other repeat uses.
func (p pruner) removeRepeats(ctx context.Context, catalog Catalog, expired expiredRepeats) error {
	uses := map[*Copy]int{}
	for _, run := range catalog {
		existing := 0
		for shared := range run.sharedRecords() {
			uses[shared]++
			existing++
		}
		for _, shared := range expired[run] {
			uses[shared]--
		}
		if !run.hasRepeats || existing > len(expired[run]) || p.mayRun(run) {
			continue
		}
		if err := p.removeUnchangedFile(ctx, run, expired[run]); err != nil {
			return err
		}
	}

	var err error
	if !slices.ContainsFunc(catalog, p.mayRun) { // a running backup may be about to repeat a record
		err = p.removeRecords(ctx, catalog.unusedRecords(uses))
	}
	for run, records := range expired {
		if !run.hasRepeats || slices.ContainsFunc(records, func(shared *Copy) bool { return !shared.Committed }) {
			slog.Info("Removed expired copies of unchanged items", "run", run.Name)
			p.result.Removed = append(p.result.Removed, run.Name)
		}
	}
	return err
}

// removeUnchangedFile removes all repeats of a run, which refer to the shared records.
func (p pruner) removeUnchangedFile(ctx context.Context, run *Run, records []*Copy) error {
	removed, err := p.removeUnlocked(ctx, run.file(unchangedFile))
	if err != nil {
		return err
	}
	run.hasRepeats = !removed
	if !removed {
		for _, shared := range records {
			p.reportHeld(run.repeat(shared), retention.Locked)
		}
	}
	return nil
}

// unusedRecords returns the entries of the shared records that have no uses.
func (catalog Catalog) unusedRecords(uses map[*Copy]int) (unused []*Copy) {
	for _, run := range catalog {
		for _, c := range run.Copies {
			if c.isShared && uses[c] == 0 {
				unused = append(unused, c)
			}
		}
	}
	return unused
}
