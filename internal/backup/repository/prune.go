package repository

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"log/slog"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

const (
	pinsFolder = "pins"
	// pinLifetime bounds how long a restore that was killed and never resumed delays retention.
	pinLifetime = 7 * 24 * time.Hour
)

func newGroup(ctx context.Context) (*errgroup.Group, context.Context) {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(Transfers)
	return group, ctx
}

// Pin protects copies from pruning until Unpin. The file's name is RESTORE.EXPIRY.
func (r *Repository) Pin(ctx context.Context, restoreID string, copies []task.Item) error {
	runs := pins{}
	for _, item := range copies {
		folder := Summary{Item: item}.Folder()
		runs[folder] = slices.Concat(runs[folder], []string{item.Run}, item.Later)
	}
	name := fmt.Sprintf("%s/%s%d", pinsFolder, pinPrefix(restoreID), time.Now().Add(pinLifetime).UnixNano())
	return r.publish(ctx, name, runs)
}

// pins has the pinned runs by Summary.Folder.
type pins map[string][]string

func pinPrefix(restoreID string) string { return hashOf([]byte(restoreID))[:16] + "." }

// Unpin removes the pins of all attempts of a restore.
func (r *Repository) Unpin(ctx context.Context, restoreID string) error {
	names, err := r.list(ctx, pinsFolder)
	for _, name := range names {
		if strings.HasPrefix(name, pinPrefix(restoreID)) {
			removeErr := r.remove(ctx, pinsFolder+"/"+name)
			err = cmp.Or(err, removeErr)
		}
	}
	return err
}

// loadAndExpirePins returns the pins, and removes expired ones.
func (r *Repository) loadAndExpirePins(ctx context.Context, now time.Time) (pins, error) {
	names, failed := r.list(ctx, pinsFolder)
	all := pins{}
	for _, name := range names {
		_, stamp, _ := strings.Cut(name, ".")
		expiry, err := strconv.ParseInt(stamp, 10, 64)
		if err != nil || pinsFolder+"/"+name == guardPin { // the file pins nothing
			continue
		}

		var one pins
		if now.UnixNano() < expiry {
			err = r.load(ctx, pinsFolder+"/"+name, &one)
		} else {
			_, err = r.removeUnlocked(ctx, pinsFolder+"/"+name)
		}
		if !errors.Is(err, errMissing) { // a pin is missing if its restore has just ended
			failed = cmp.Or(failed, err)
		}
		for folder, runs := range one {
			all[folder] = append(all[folder], runs...)
		}
	}
	return all, failed
}

type pruner struct {
	*Repository
	task   task.Task
	now    time.Time
	result *task.Result
	// needed has the hashes of the inherited files of the copies that isNeeded has read.
	needed *hashSet
	seed   maphash.Seed
}

// Prune removes expired copies, and the files that nothing needs. It sets the result's Removed and Held. The next prune
// finishes one that was interrupted.
func (r *Repository) Prune(ctx context.Context, t task.Task, now time.Time, result *task.Result) error {
	p := pruner{Repository: r, task: t, now: now, result: result, needed: &hashSet{}, seed: maphash.MakeSeed()}
	// The data folders are listed before the catalog is read. A run writes its start marker before any data, so the
	// catalog then has every listed run that is still being written.
	stored, listErr := r.list(ctx, runsFolder)
	catalog, catalogErr := r.Catalog(ctx)
	pinned, err := r.loadAndExpirePins(ctx, now)
	if err := cmp.Or(listErr, catalogErr, err); err != nil {
		return err
	}

	if err := p.expire(ctx, catalog, pinned); err != nil {
		return err
	}
	for i, run := range catalog {
		if err := p.tidy(ctx, run, catalog[i+1:]); err != nil {
			return err
		}
	}
	if err := r.sync(); err != nil {
		return err
	}
	storedRuns := slices.DeleteFunc(stored, func(name string) bool { return !task.IsRunName(name) })
	return p.collect(ctx, catalog, storedRuns)
}

// mayRun reports whether the run's backup may still be running. The backups of one schedule do not overlap.
func (p pruner) mayRun(run *Run) bool {
	isOver := run.Writer == p.task.Retention.Writer && run.Name <= p.task.Run
	return !run.Ended && !isOver && p.now.Before(run.Deadline)
}

// tidy removes the notes that are of no more use, and the run itself if it has no entry left and is not the latest.
func (p pruner) tidy(ctx context.Context, run *Run, later Catalog) error {
	if p.mayRun(run) {
		return nil
	}
	isEmpty := len(later) > 0 && !run.hasRepeats
	isLeftOver := map[string]bool{}
	for _, c := range run.Copies {
		notes := c.notes
		if c.Committed {
			isEmpty = false
			notes = c.Notes(Stored)
		} else if later.canContinue(c) {
			isEmpty = false
			notes = nil
		}

		for _, name := range notes {
			isLeftOver[c.file(name)] = true
		}
	}
	if !isEmpty && len(isLeftOver) == 0 {
		return nil
	}
	if isEmpty { // without the manifest, the marker would make the run look unfinished
		if _, err := p.removeUnlocked(ctx, run.file(startedFile)); err != nil {
			return err
		}
	}

	for _, name := range run.files {
		isLeftOver[run.file(name)] = isEmpty
	}
	return p.sweep(ctx, catalogFolder+"/"+run.Name, func(name string) bool { return !isLeftOver[name] })
}

// canContinue reports whether, after these runs, the next backup has a use for what an earlier attempt stored.
func (catalog Catalog) canContinue(c *Copy) bool {
	return len(c.Notes(Stored)) > 0 && !slices.ContainsFunc(catalog, func(run *Run) bool {
		return run.Copy(c.folder) != nil || run.Omits(c.folder)
	})
}

// collect removes the stored data that no entry needs. It keeps all data of an item whose needs are unknown.
func (p pruner) collect(ctx context.Context, before Catalog, stored []string) error {
	isKnown := map[string]bool{} // this frees the earlier catalog before the next is read
	for _, run := range before {
		isKnown[run.Name] = true
	}
	wasRunning := slices.ContainsFunc(before, p.mayRun)

	catalog, catalogErr := p.Catalog(ctx)
	pinned, err := p.loadAndExpirePins(ctx, p.now)
	if err := cmp.Or(catalogErr, err); err != nil {
		return err
	}

	// A listing is not atomic, so it can lack records of a run that has ended meanwhile.
	isNew := func(run *Run) bool { return !isKnown[run.Name] }
	if wasRunning || slices.ContainsFunc(catalog, isNew) {
		slog.Info("Leaving the data to a later prune, because a backup may be running")
		return nil
	}

	var unknown error
	needs := map[string]*itemNeeds{}
	keeps := func(name string) bool {
		run, folder, _ := splitPath(name)
		if folder == "" || catalog.entry(run, folder) != nil {
			return true
		}
		if needs[folder] == nil {
			needs[folder] = catalog.needsOf(folder, pinned[folder])
		}
		isNeeded, err := p.isNeeded(ctx, needs[folder], name)
		unknown = cmp.Or(unknown, err)
		return isNeeded
	}

	hasEntryForEachFile := func(run string) bool { return catalog.Find(run).hasAllCopies() }
	err = p.sweepRuns(ctx, slices.DeleteFunc(stored, hasEntryForEachFile), keeps)
	return cmp.Or(err, unknown)
}

// maxSweeps is the number of folders that are listed one by one. An item that keeps growing needs the folder of every
// run that it has ever had.
const maxSweeps = 16

// sweepRuns sweeps the data folders of the runs, and no others.
func (p pruner) sweepRuns(ctx context.Context, runs []string, keeps func(name string) bool) (err error) {
	if len(runs) > maxSweeps && !p.IsVolume() {
		swept := sets.New(runs...)
		return p.sweep(ctx, runsFolder, func(name string) bool {
			run, _, _ := splitPath(name)
			return !swept.Has(run) || keeps(name)
		})
	}

	for _, run := range runs {
		sweepErr := p.sweep(ctx, runsFolder+"/"+run, keeps)
		err = cmp.Or(err, sweepErr)
	}
	return err
}

// hasAllCopies reports whether a run, which may be nil, has ended without a failure, and has lost no copy since.
func (run *Run) hasAllCopies() bool {
	if run == nil || !run.Ended || len(run.Missing) > 0 {
		return false
	}
	for folder := range run.Items {
		if run.Copies[folder] == nil {
			return false
		}
	}
	return true
}

// hasRecord reports whether a run has a copy of an item, even one with a damaged record.
func (catalog Catalog) hasRecord(name, folder string) bool {
	run := catalog.Find(name)
	if run == nil {
		return false
	}
	c := run.Copies[folder]
	return (c != nil && c.Committed) || run.sharedRecord(folder) != nil
}

func (catalog Catalog) entry(name, folder string) *Copy {
	if run := catalog.Find(name); run != nil {
		return run.Copies[folder]
	}
	return nil
}

// sweep removes the files in a folder, except those to keep and those that are locked.
func (r *Repository) sweep(ctx context.Context, folder string, keep func(name string) bool) error {
	group, groupCtx := newGroup(ctx)
	hasRemoved := false
	err := r.walk(groupCtx, folder, func(name string, _ int64) {
		if groupCtx.Err() == nil && !keep(name) {
			hasRemoved = true
			group.Go(func() error {
				_, err := r.removeUnlocked(groupCtx, name)
				return err
			})
		}
	})

	removeErr := group.Wait()
	if err := cmp.Or(removeErr, err); err != nil {
		return err
	}
	if !hasRemoved || !r.IsVolume() {
		return nil
	}
	err = removeEmptyDirectories(path.Join(r.files.Root(), r.stored(folder)))
	return destinationError("cleaning up", folder, err)
}
