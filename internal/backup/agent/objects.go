package agent

import (
	"context"
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/backup/buckets"
	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// maxHintRuns bounds the earlier copies in which a failed selection is looked up. A mistyped key would otherwise read
// the index of every run before the user sees the error.
const maxHintRuns = 7

// copiesOf returns the copies in a folder, oldest first.
func copiesOf(catalog repository.Catalog, folder string) (copies []*repository.Copy) {
	for _, run := range catalog {
		if c := run.Copy(folder); c != nil {
			copies = append(copies, c)
		}
	}
	return copies
}

// search lists the objects of one bucket. A damaged copy is reported, and does not hide the others.
func (a *agent) search(ctx context.Context, catalog repository.Catalog) error {
	query := *a.Search
	bucket := task.Item{Kind: task.Bucket, Source: query.Source, Name: query.Bucket}
	copies := copiesOf(catalog, repository.Summary{Item: bucket}.Folder())
	if a.Run != "" {
		copies = lists.Filter(copies, func(c *repository.Copy) bool { return c.Run == a.Run })
	}
	switch {
	case len(copies) == 0 && a.Run != "":
		return failure.New(task.RunNotFound, "run %s has no copy of %s", a.Run, bucket)
	case len(copies) == 0:
		return failure.New(task.NothingSelected, "no run has a copy of %s", bucket)
	}

	a.total.Store(int64(len(copies)))
	history := buckets.History{Limit: query.Limit}
	for _, c := range copies {
		record, err := a.repo.Record(ctx, c.Item)
		if err == nil {
			err = history.Add(c.Run, a.repo.Select(ctx, record, query.Objects, query.After))
		}
		switch reason := failure.Reason(err); {
		case reason == task.Corrupt:
			a.fail(bucket, fmt.Errorf("the listing leaves out run %s: %w", c.Run, err))
		case err != nil && reason != task.RunNotFound: // a prune may have removed the copy since the catalog was read
			return err
		}
		a.done.Add(1)
	}
	a.result.Listing = history.Page()
	return nil
}

// checkWanted fails unless each selection matches the chosen copies. It runs before the restore creates a bucket.
func (a *agent) checkWanted(ctx context.Context, catalog repository.Catalog, chosen []*repository.Copy) error {
	for _, wanted := range a.Wanted {
		copies := lists.Filter(chosen, func(c *repository.Copy) bool {
			return c.Kind == task.Bucket && c.Source == wanted.Source && wanted.Buckets.Matches(c.Name)
		})

		terms := wanted.Objects.Terms()
		unmatched := terms
		for _, c := range copies {
			absent, err := a.absentFrom(ctx, c, wanted.Objects)
			if err != nil {
				return err
			}
			if len(absent) == len(terms) {
				return a.refuseSelection(ctx, catalog, c, absent)
			}
			unmatched = lists.Filter(unmatched, func(term task.KeyRange) bool { return slices.Contains(absent, term) })
		}
		if len(copies) > 0 && len(unmatched) > 0 { // without a copy, the controller names the bucket
			return a.refuseSelection(ctx, catalog, copies[0], unmatched)
		}
	}
	return nil
}

// absentFrom returns the prefixes and keys that match no object of a copy. It returns none for a damaged copy, which
// fails only the restore of its own bucket.
func (a *agent) absentFrom(
	ctx context.Context, c *repository.Copy, selection task.ObjectSelection,
) ([]task.KeyRange, error) {
	record, err := a.repo.Record(ctx, c.Item)
	if err != nil {
		return nil, repository.IgnoreDamage(err)
	}

	absent := selection.Terms()
	for object, err := range a.repo.Select(ctx, record, selection, "") {
		if err != nil {
			return nil, repository.IgnoreDamage(err)
		}
		absent = slices.DeleteFunc(absent, func(term task.KeyRange) bool { return term.Contains(object.Key) })
		if len(absent) == 0 {
			break
		}
	}
	return absent, nil
}

// refuseSelection returns the error for prefixes and keys that a copy lacks. A backup has often run since the deletion,
// so the error names an earlier run that has the first of them.
func (a *agent) refuseSelection(
	ctx context.Context, catalog repository.Catalog, c *repository.Copy, absent []task.KeyRange,
) error {
	next := "To search all runs, use the plugin's backups command with --bucket and --prefix"
	if run := a.findEarlier(ctx, catalog, c, absent[0]); run != "" {
		next = fmt.Sprintf("The newest run with %s is %s: select it with spec.run (--run)", describeTerm(absent[0]), run)
	}
	return failure.New(task.NothingSelected, "Nothing was restored. In run %s, no object of bucket %s/%s matches %s. %s",
		c.Run, c.Source, c.Name, msgfmt.Names(lists.Map(absent, describeTerm)), next)
}

// findEarlier returns the newest of the last few runs before a copy that has an object in the range, or "".
func (a *agent) findEarlier(
	ctx context.Context, catalog repository.Catalog, c *repository.Copy, term task.KeyRange,
) string {
	selection := task.ObjectSelection{Keys: []string{term.Start}}
	if term.IsPrefix {
		selection = task.ObjectSelection{Prefixes: []string{term.Start}}
	}

	copies := lists.Filter(copiesOf(catalog, c.Folder()), func(other *repository.Copy) bool { return other.Run < c.Run })
	for _, earlier := range slices.Backward(copies[max(len(copies)-maxHintRuns, 0):]) {
		record, err := a.repo.Record(ctx, earlier.Item)
		if err != nil { // the hint is optional
			continue
		}
		for _, err := range a.repo.Select(ctx, record, selection, "") {
			if err == nil {
				return earlier.Run
			}
		}
	}
	return ""
}

func describeTerm(term task.KeyRange) string {
	if term.IsPrefix {
		return fmt.Sprintf("the prefix %.120q", term.Start)
	}
	return fmt.Sprintf("the key %.120q", term.Start)
}
