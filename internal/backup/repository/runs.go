package repository

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// A Draft is a run that is being written.
type Draft struct {
	*Repository
	// Run is the name of the new run.
	Run string

	// committing guards the manifest's lists.
	committing sync.Mutex
	manifest   Manifest
	earlier    Catalog
	// keepsOne is true if retention keeps a single copy, which no other can stand in for.
	keepsOne bool
	// lock is that of the start marker. The bucket locks every later file at least as long.
	lock lock
	// guarding guards isGuarded, which is true once this run has written guardPin.
	guarding  sync.Mutex
	isGuarded bool
}

// Begin starts the task's run. Until End, the run lists the planned items as missing.
func (r *Repository) Begin(ctx context.Context, t task.Task, planned []task.Item) (*Draft, error) {
	if !isPortable(t.Run) || !task.IsRunName(t.Run) {
		return nil, fmt.Errorf("%q is not a valid name for a run", t.Run)
	}
	files, err := r.list(ctx, catalogFolder+"/"+t.Run)
	if err != nil {
		return nil, err
	}
	if len(files) > 0 {
		return nil, failure.New(task.Interrupted, "the Job's Pod was started twice")
	}

	now := time.Now().UTC()
	marker := path.Join(catalogFolder, t.Run, startedFile)
	d := &Draft{Repository: r, Run: t.Run, keepsOne: t.Retention.KeepsOne(), manifest: Manifest{
		Writer: t.Writer, Started: now, Deadline: cmp.Or(t.Expires, now.Add(pinLifetime)), Items: map[string]*Summary{},
		Cluster: cmp.Or(t.Clusters...), // the first is the Job's own
	}}
	for _, item := range planned {
		d.manifest.Missing = append(d.manifest.Missing, item.Failed("the run did not end"))
	}

	if err := r.publish(ctx, marker, d.manifest); err != nil {
		return d, err
	}
	d.lock, err = r.lockOf(ctx, marker)
	if err != nil {
		return d, err
	}
	if r.hasLocks && d.lock.until.IsZero() {
		return d, failure.New(task.DestinationFailed, "objectLock is set, but the bucket has no default retention")
	}
	d.earlier, err = r.Catalog(ctx)
	return d, err
}

// Earlier returns the item's newest copy, if any, and the attempts since then that left no record, newest first.
func (d *Draft) Earlier(item Item) (base *Copy, unfinished []*Copy) {
	folder := item.Folder()
	for _, run := range slices.Backward(d.earlier) {
		base = run.Copy(folder)
		if base != nil {
			break
		}
		if c := run.Copies[folder]; c != nil && run.Writer == d.manifest.Writer { // another's may still be discarded
			unfinished = append(unfinished, c)
		}
	}
	return base, unfinished
}

// Base returns the record of a copy from which to inherit. It is zero if there is no copy, or no intact record.
func (d *Draft) Base(ctx context.Context, c *Copy) (record Item, err error) {
	if c != nil {
		err = IgnoreDamage(d.load(ctx, c.recordPath(), &record))
	}
	return record, err
}

// Entry returns the item's new entry in the catalog.
func (d *Draft) Entry(item Item) *Copy { return &Copy{run: d.Run, folder: item.Folder()} }

// Commit completes the copy of one item, unless that is a repeat, which End completes. It refuses the copy of a server
// that was rebuilt and awaits its restore.
func (d *Draft) Commit(ctx context.Context, item Item) error {
	base, _ := d.Earlier(item)
	isUnused := item.Entries+item.Lacks == 0 && item.LastSequence == 0
	hadData := base != nil && base.Entries > 0
	if isUnused && hadData && d.earlier.Find(base.Run).Writer != d.manifest.Writer {
		return failure.New(task.NotRestored, "it is empty, but an earlier schedule has backed up %d entries in run %s",
			base.Entries, base.Run)
	}

	folder := item.Folder()
	sharedRun := d.sharedRun(item)
	item.Content = contentOf(item)
	item.Finished = time.Now().UTC()
	item.Line = d.lineOf(folder)
	var err error
	switch sharedRun {
	case "":
		err = d.publish(ctx, d.Entry(item).file(recordFile), item)
	case d.Run:
		item.StoredIn = cmp.Or(item.StoredIn, d.Run)
		err = d.publishShared(ctx, item)
	default:
		err = d.lockShared(ctx, item, sharedRun)
	}
	if err == nil {
		d.addToManifest(item.Summary, sharedRun)
	}
	return err
}

// addToManifest lists a copy. sharedRun is empty unless the copy is a repeat.
func (d *Draft) addToManifest(item Summary, sharedRun string) {
	d.committing.Lock()
	defer d.committing.Unlock()
	if sharedRun == "" || sharedRun == d.Run {
		item.Settings = nil
		d.manifest.Items[item.Folder()] = &item
	}
	if sharedRun != "" {
		d.manifest.Unchanged.add(reference{run: sharedRun, folder: item.Folder()})
	}
}

// End completes the repeats, and records what the run has and what it lacks.
func (d *Draft) End(ctx context.Context, missing []task.Item) error {
	var repeatErr error
	if len(d.manifest.Unchanged) > 0 {
		repeats := Manifest{Started: d.manifest.Started, Deadline: d.manifest.Deadline, Unchanged: d.manifest.Unchanged}
		repeatErr = d.publish(ctx, path.Join(catalogFolder, d.Run, unchangedFile), repeats)
	}
	d.manifest.Missing = missing
	publishErr := d.publish(ctx, path.Join(catalogFolder, d.Run, manifestFile), d.manifest)
	syncErr := d.sync()
	return cmp.Or(repeatErr, publishErr, syncErr)
}

// Discard removes what the run has written of an item that it has not committed.
func (d *Draft) Discard(ctx context.Context, item Item) error {
	keepsNone := func(string) bool { return false }
	if err := d.sweep(ctx, path.Join(catalogFolder, d.Run, item.Folder()), keepsNone); err != nil {
		return err
	}
	return d.sweep(ctx, path.Join(runsFolder, d.Run, item.Folder()), keepsNone)
}
