package agent

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/backup/buckets"
	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/streams"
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

// A lister yields the selected objects of a bucket's copy, or the selected entries of a key-value bucket's.
type lister func(context.Context, repository.Item) iter.Seq2[task.Object, error]

// newLister returns a lister for the copies of one item, which leaves out the keys up to after.
func (a *agent) newLister(kind task.Kind, selection task.ObjectSelection, after string) lister {
	if kind == task.Stream {
		return (&streams.KeyLister{Repository: a.repo, Selection: selection, After: after}).List
	}
	return func(ctx context.Context, record repository.Item) iter.Seq2[task.Object, error] {
		return a.repo.Select(ctx, record, selection, after)
	}
}

// search lists the objects of one bucket. A damaged copy is reported, and does not hide the others.
func (a *agent) search(ctx context.Context, catalog repository.Catalog) error {
	query := *a.Search
	bucket := query.Item()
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
	list := a.newLister(bucket.Kind, query.Objects, query.After)
	for _, c := range copies {
		record, err := a.repo.Record(ctx, c.Item)
		if err == nil {
			err = history.Add(c.Run, list(ctx, record))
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
			return wanted.Matches(c.Item) && (c.Kind == task.Bucket || strings.HasPrefix(c.Name, "KV_"))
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
	absent := selection.Terms()
	list := a.newLister(c.Kind, selection, "")
	name := c.Item
	for _, name.Run = range append([]string{c.Run}, c.Later...) {
		record, err := a.repo.Record(ctx, name)
		if err != nil {
			return nil, repository.IgnoreDamage(err)
		}
		for object, err := range list(ctx, record) {
			if err != nil {
				return nil, repository.IgnoreDamage(err)
			}
			absent = slices.DeleteFunc(absent, func(term task.KeyRange) bool { return term.Contains(object.Key) })
			if len(absent) == 0 {
				return nil, nil
			}
		}
	}
	return absent, nil
}

// refuseSelection returns the error for prefixes and keys that a copy lacks. A backup has often run since the deletion,
// so the error names an earlier run that has the first of them.
func (a *agent) refuseSelection(
	ctx context.Context, catalog repository.Catalog, c *repository.Copy, absent []task.KeyRange,
) error {
	what := "object of bucket"
	if c.Kind == task.Stream {
		what = "entry of key-value bucket"
	}
	next := "To search all runs, use the plugin's backups command with --" + strings.ToLower(string(c.Kind)) +
		" and --prefix"
	if run := a.findEarlier(ctx, catalog, c, absent[0]); run != "" {
		next = fmt.Sprintf("The newest run with %s is %s: select it with spec.run (--run)", describeTerm(absent[0]), run)
	}
	return failure.New(task.NothingSelected, "Nothing was restored. In run %s, no %s %s/%s matches %s. %s",
		c.Run, what, c.Source, c.Name, msgfmt.Names(lists.Map(absent, describeTerm)), next)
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
	list := a.newLister(c.Kind, selection, "")
	for _, earlier := range slices.Backward(copies[max(len(copies)-maxHintRuns, 0):]) {
		record, err := a.repo.Record(ctx, earlier.Item)
		if err != nil { // the hint is optional
			continue
		}
		for _, err := range list(ctx, record) {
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
