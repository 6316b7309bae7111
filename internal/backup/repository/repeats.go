package repository

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"path"
	"slices"
	"strings"
	"unique"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// A repeat is a copy of an unchanged stream or bucket. It has no file of its own, and refers to a shared record that an
// earlier run, or its own, has written. It exists as long as both that record and its run's unchangedFile do.
//
// An item's repeats alternate between two shared records, each with its own index, so that one damaged file does not
// destroy them all.

const (
	// sharedFile has the form of recordFile, but is no copy by itself.
	sharedFile = "shared.json"
	// unchangedFile is a Manifest that has only the run's start and its repeats.
	unchangedFile = "unchanged.json"
)

// A reference names a shared record.
type reference struct{ run, folder string }

// References has the shared record of each repeat in a run, ordered by folder. Equal elements of all runs share their
// memory, so a repeat takes eight bytes.
type References []unique.Handle[reference]

// MarshalJSON writes each element as RUN/FOLDER.
func (all References) MarshalJSON() ([]byte, error) {
	return json.Marshal(lists.Map(all, func(one unique.Handle[reference]) string {
		return one.Value().run + "/" + one.Value().folder
	}))
}

// UnmarshalJSON is the inverse of MarshalJSON.
func (all *References) UnmarshalJSON(data []byte) error {
	var names []string
	err := json.Unmarshal(data, &names)
	*all = lists.Map(names, func(name string) unique.Handle[reference] {
		run, folder, _ := strings.Cut(name, "/")
		return unique.Make(reference{run: run, folder: folder})
	})
	return err
}

func (all References) search(folder string) (int, bool) {
	return slices.BinarySearchFunc(all, folder, func(one unique.Handle[reference], folder string) int {
		return strings.Compare(one.Value().folder, folder)
	})
}

// find returns the run that has an item's shared record, or "".
func (all References) find(folder string) string {
	if i, found := all.search(folder); found {
		return all[i].Value().run
	}
	return ""
}

func (all *References) add(shared reference) {
	i, _ := all.search(shared.folder)
	*all = slices.Insert(*all, i, unique.Make(shared))
}

// IsRepeat reports whether the copy refers to a shared record.
func (c *Copy) IsRepeat() bool { return c.shared != nil }

// resolve returns the entry of a shared record, or nil if the run's repeat of it does not exist.
func (run *Run) resolve(shared reference) *Copy {
	if origin := run.all[shared.run]; origin != nil && run.hasRepeats {
		if c := origin.Copies[shared.folder]; c != nil && c.isShared && c.Committed {
			return c
		}
	}
	return nil
}

// sharedRecord returns the entry to which the run's repeat of an item refers, or nil.
func (run *Run) sharedRecord(folder string) *Copy {
	return run.resolve(reference{run: run.Unchanged.find(folder), folder: folder})
}

// sharedRecords yields the entries to which the run's repeats refer.
func (run *Run) sharedRecords() iter.Seq[*Copy] {
	return func(yield func(*Copy) bool) {
		for _, one := range run.Unchanged {
			if shared := run.resolve(one.Value()); shared != nil && !yield(shared) {
				return
			}
		}
	}
}

// repeat returns a new Copy for the run's repeat of a shared record. That can be nil or damaged, and the result is then
// nil. The item was the same before and after the run's start, so that is the copy's time.
func (run *Run) repeat(shared *Copy) *Copy {
	if shared == nil || shared.Summary == nil {
		return nil
	}
	summary := *shared.Summary
	summary.Run = run.Name
	summary.Taken = run.Started
	return &Copy{Summary: &summary, Committed: true, run: run.Name, folder: shared.folder, shared: shared, in: run}
}

// describeRepeats finds out whether a run's repeats exist. A listing is not atomic, so it can lack the file of a run
// that has ended meanwhile.
func (r *Repository) describeRepeats(ctx context.Context, run *Run) error {
	run.hasRepeats = slices.Contains(run.files, unchangedFile)
	if run.hasRepeats != (len(run.Unchanged) > 0) {
		var listed Manifest
		err := r.load(ctx, run.file(unchangedFile), &listed)
		if errors.Is(err, errMissing) {
			run.hasRepeats = false
			return nil
		}
		if err != nil {
			return IgnoreDamage(err)
		}
		run.hasRepeats = true
		run.Started = listed.Started
		run.Unchanged = listed.Unchanged
	}
	if !run.hasRepeats {
		return nil
	}

	r.repeats.Store(run.Name, Manifest{Started: run.Started, Unchanged: run.Unchanged})
	run.verdict = last(notesOf(slices.Sorted(slices.Values(run.files)), Verified, Checked))
	if Note(path.Ext(run.verdict)) == Checked {
		return r.loadPassed(ctx, run)
	}
	return nil
}

// Record returns the record of an item's copy in item.Run, or task.RunNotFound.
func (r *Repository) Record(ctx context.Context, item task.Item) (record Item, err error) {
	folder := Summary{Item: item}.Folder()
	known, isKnown := r.repeats.Load(item.Run)
	run, _ := known.(Manifest)
	if run.Unchanged.find(folder) == "" {
		err = r.load(ctx, path.Join(catalogFolder, item.Run, folder, recordFile), &record)
		if !isKnown && errors.Is(err, errMissing) {
			run, err = r.loadRepeats(ctx, item.Run)
			if err == nil && run.Unchanged.find(folder) == "" {
				err = errMissing
			}
		}
	}

	if origin := run.Unchanged.find(folder); origin != "" {
		err = r.load(ctx, path.Join(catalogFolder, origin, folder, sharedFile), &record)
		record.Run = item.Run
		record.Taken = run.Started
		record.Finished = run.Started
	}
	if errors.Is(err, errMissing) {
		err = failure.New(task.RunNotFound, "run %s has no copy of it", item.Run)
	}
	return record, err
}

// loadRepeats reads a run's unchangedFile, or its manifest if that file is damaged.
func (r *Repository) loadRepeats(ctx context.Context, run string) (listed Manifest, err error) {
	err = r.load(ctx, path.Join(catalogFolder, run, unchangedFile), &listed)
	if failure.Reason(err) == task.Corrupt && !errors.Is(err, errMissing) {
		err = r.load(ctx, path.Join(catalogFolder, run, manifestFile), &listed)
	}
	if err == nil {
		r.repeats.Store(run, listed)
	}
	return listed, err
}

// contentOf returns Summary.Content.
func contentOf(item Item) string {
	const hexDigits = 32
	var blank Item
	item.Run = blank.Run
	item.Taken = blank.Taken
	item.Finished = blank.Finished
	item.Line = blank.Line
	item.Content = blank.Content
	return digest.Of(item)[:hexDigits]
}

// sharedRun returns the run with the shared record for the item's new copy, which is d.Run if that record is yet to be
// written. It returns "" if the copy needs a record of its own.
func (d *Draft) sharedRun(item Item) string {
	base, _ := d.Earlier(item)
	if base == nil || !base.IsVerified() || !item.IsData() || item.Unfinished || item.IsIncomplete() {
		return ""
	}
	content := contentOf(item)
	line := d.lineOf(item.Folder())
	isSame := func(c *Copy) bool { return c.Content == content && c.Line == line && line != "" }
	if !isSame(base) {
		return ""
	}
	if d.keepsOne && base.IsRepeat() {
		return base.shared.run
	}

	for _, run := range slices.Backward(d.earlier) {
		c := run.Copy(item.Folder())
		switch {
		case c == nil || c.recordPath() == base.recordPath():
		case c.IsRepeat() && isSame(c) && !c.IsDamaged():
			return c.shared.run
		default:
			return d.Run
		}
	}
	return d.Run
}

// guardPin is an empty pin that never expires. A Holdfast that knows only format 2 would take a shared record for a
// leftover, and delete it with its data. That Holdfast cannot read the pin, and so prunes nothing.
const guardPin = pinsFolder + "/format-3.9223372036854775807"

// publishShared writes this run's shared record for the item.
func (d *Draft) publishShared(ctx context.Context, item Item) error {
	if err := d.ensureGuardPin(ctx); err != nil {
		return err
	}
	return d.publish(ctx, d.Entry(item).file(sharedFile), item)
}

func (d *Draft) ensureGuardPin(ctx context.Context) error {
	d.guarding.Lock()
	defer d.guarding.Unlock()
	if d.isGuarded {
		return nil
	}

	err := d.publish(ctx, guardPin, pins{})
	d.isGuarded = err == nil
	return err
}

// lockShared locks the files of an earlier run's shared record for at least as long as this run.
func (d *Draft) lockShared(ctx context.Context, item Item, run string) error {
	names := []string{path.Join(catalogFolder, run, item.Folder(), sharedFile)}
	if item.Kind == task.Bucket {
		names = append(names, item.Path(run, indexFile), item.Path(run, listFile))
	}
	exists, err := d.Extend(ctx, &task.Upkeep{}, names...)
	if err == nil && !exists {
		return failure.Wrap(task.Corrupt, fmt.Errorf("its unchanged copy in run %s: %w", run, errMissing))
	}
	return err
}
