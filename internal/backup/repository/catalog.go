package repository

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"log/slog"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/retention"
	"github.com/holdfast-dev/holdfast/internal/backup/s3client"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

const (
	runsFolder    = "runs"
	catalogFolder = "catalog"

	startedFile  = "started.json"
	manifestFile = "manifest.json"
	recordFile   = "copy.json"
)

// A Manifest describes a run. Its start marker has the same form.
type Manifest struct {
	Writer  string    `json:"writer,omitempty"`
	Cluster string    `json:"cluster,omitempty"`
	Started time.Time `json:"started"`
	// Deadline is when the backup has ended at the latest.
	Deadline time.Time `json:"deadline"`
	// Items repeats the records by Summary.Folder, which saves reading each. It includes those that were pruned since.
	Items   map[string]*Summary `json:"items,omitempty"`
	Missing []task.Item         `json:"missing,omitempty"`
	// Unchanged has the repeats, also after they were pruned. Items has only the shared records that this run has written.
	Unchanged References `json:"unchanged,omitempty"`
}

// A Run is one attempt of a backup.
type Run struct {
	Manifest
	Name string
	// Ended is true if the manifest could be read. Otherwise the run says nothing about the items that it lacks.
	Ended bool
	// Copies has the entries by Summary.Folder.
	Copies map[string]*Copy
	files  []string
	// manifestSize is that of the stored file, and all has the catalog's runs by name.
	manifestSize int64
	all          map[string]*Run

	// hasRepeats is true if unchangedFile exists. verdict names the latest note about the repeats, and passed is its
	// content once loadPassed has read it.
	hasRepeats bool
	verdict    string
	passed     passed
	loading    sync.Mutex

	// failed has the folders of Missing, once hasFailed has needed them.
	failed      map[string]bool
	indexFailed sync.Once
}

func (run *Run) file(name string) string { return path.Join(catalogFolder, run.Name, name) }

// A Copy is the catalog's entry for one item in one run, or a repeat.
type Copy struct {
	// Summary is nil if the copy has no record, or a damaged one.
	*Summary
	// Committed is true if the record exists, and isShared if that is a shared one.
	Committed, isShared bool
	run, folder         string
	// notes has the sorted names of the entry's other files.
	notes []string
	// shared and in are the record's entry and the run of a repeat.
	shared *Copy
	in     *Run
}

// entry returns the entry that has the copy's record and notes.
func (c *Copy) entry() *Copy { return cmp.Or(c.shared, c) }

func (c *Copy) file(name string) string {
	return path.Join(catalogFolder, c.entry().run, c.folder, name)
}

func (c *Copy) recordPath() string {
	if c.entry().isShared {
		return c.file(sharedFile)
	}
	return c.file(recordFile)
}

// A Catalog has the runs, oldest first.
type Catalog []*Run

// splitPath takes apart a path in runsFolder or catalogFolder. folder is empty for a file of the run itself.
func splitPath(name string) (run, folder, file string) {
	const (
		runFileParts  = 3 // TOP/RUN/FILE
		itemFileParts = 6 // TOP/RUN/KIND/SOURCE/NAME/FILE
	)
	parts := strings.SplitN(name, "/", itemFileParts)
	switch len(parts) {
	case runFileParts:
		return parts[1], "", parts[2]
	case itemFileParts:
		return parts[1], path.Join(parts[2:5]...), parts[5]
	}
	return "", "", ""
}

// Catalog reads the catalog. A damaged file affects only its own entry.
func (r *Repository) Catalog(ctx context.Context) (Catalog, error) {
	runs := map[string]*Run{}
	err := r.walk(ctx, catalogFolder, func(name string, size int64) {
		run, folder, file := splitPath(name)
		if !task.IsRunName(run) { // Holdfast did not write this file
			return
		}
		if runs[run] == nil {
			runs[run] = &Run{Name: run, Copies: map[string]*Copy{}, all: runs}
		}
		runs[run].add(folder, strings.Clone(file), size)
	})
	if err != nil {
		return nil, err
	}

	var catalog Catalog
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(s3client.Connections)
	reading := semaphore.NewWeighted(manifestBytes)
	for _, name := range slices.Sorted(maps.Keys(runs)) {
		run := runs[name]
		catalog = append(catalog, run)
		group.Go(func() error {
			weight := min(cmp.Or(run.manifestSize, manifestBytes/Transfers), manifestBytes/Transfers)
			if err := reading.Acquire(ctx, weight); err != nil {
				return err
			}
			defer reading.Release(weight)
			return r.describeCopies(ctx, run)
		})
	}
	return catalog, group.Wait()
}

// manifestBytes bounds the size of the manifests that are read at a time. Transfers of them can have any size.
const manifestBytes = 4 << 20

// Holder returns the Kubernetes cluster that wrote the newest run with an intact manifest or start marker, or "".
func (r *Repository) Holder(ctx context.Context) (string, error) {
	names, err := r.list(ctx, catalogFolder)
	for _, name := range slices.Backward(names) {
		if !task.IsRunName(name) {
			continue
		}
		run := Run{Name: name}
		if err := r.describe(ctx, &run); err != nil {
			return run.Cluster, err
		}
		if !run.Started.IsZero() {
			return run.Cluster, nil
		}
	}
	return "", err
}

// Folders returns the folders with a catalog that are the given number of levels below one. Their names are not
// encrypted.
func (r *Repository) Folders(ctx context.Context, below string, levels int) ([]string, error) {
	names, err := r.files.list(ctx, below)
	isForeign := below != "" && errors.Is(err, syscall.EACCES) // such as lost+found
	if isForeign || errors.Is(err, syscall.ENOTDIR) {
		return nil, nil
	}

	hasCatalog := slices.Contains(names, catalogFolder) || slices.ContainsFunc(names, encryptedCatalog.MatchString)
	if levels == 0 && hasCatalog {
		return []string{below}, nil
	}
	if err != nil {
		return nil, err
	}
	if levels <= 0 {
		return nil, nil
	}

	var folders []string
	for _, name := range names {
		found, err := r.Folders(ctx, path.Join(below, name), levels-1)
		folders = append(folders, found...)
		if err != nil {
			return folders, err
		}
	}
	return folders, nil
}

func (run *Run) add(folder, file string, size int64) {
	if folder == "" {
		run.files = append(run.files, file)
		if file == manifestFile {
			run.manifestSize = size
		}
		return
	}
	c := cmp.Or(run.Copies[folder], &Copy{run: run.Name, folder: folder})
	run.Copies[folder] = c
	if file == recordFile || file == sharedFile {
		c.Committed = true
		c.isShared = file == sharedFile
	} else if i, found := slices.BinarySearch(c.notes, file); !found {
		c.notes = slices.Insert(c.notes, i, file)
	}
}

// describe loads a run's manifest, or else its start marker.
func (r *Repository) describe(ctx context.Context, run *Run) error {
	err := r.loadManifest(ctx, run)
	run.Ended = err == nil
	if failure.Reason(err) == task.Corrupt {
		err = IgnoreDamage(r.load(ctx, run.file(startedFile), &run.Manifest))
	}
	return err
}

// describeCopies is like describe, and also loads the summaries of the committed entries, and the repeats.
func (r *Repository) describeCopies(ctx context.Context, run *Run) error {
	if err := r.describe(ctx, run); err != nil {
		return err
	}

	for folder, c := range run.Copies {
		if !c.Committed {
			continue
		}
		c.Summary = run.Items[folder]
		if c.Summary != nil {
			continue
		}
		if err := IgnoreDamage(r.load(ctx, c.recordPath(), &c.Summary)); err != nil {
			return err
		}
	}
	return r.describeRepeats(ctx, run)
}

// loadManifest downloads a manifest only once, because it never changes. A prune reads the catalog three times.
func (r *Repository) loadManifest(ctx context.Context, run *Run) error {
	if known, isKnown := r.manifests.Load(run.Name); isKnown {
		run.Manifest, _ = known.(Manifest)
		return nil
	}
	err := r.load(ctx, run.file(manifestFile), &run.Manifest)
	if err == nil {
		r.manifests.Store(run.Name, run.Manifest)
	}
	return err
}

// IgnoreDamage returns nil for the error of a file that is missing or damaged, and that the caller can do without.
func IgnoreDamage(err error) error {
	if failure.Reason(err) == task.Corrupt {
		slog.Warn("Skipping a file", "error", err)
		return nil
	}
	return err
}

// Find returns the run with the name, or nil.
func (catalog Catalog) Find(name string) *Run {
	i, found := slices.BinarySearchFunc(catalog, name, func(run *Run, name string) int {
		return strings.Compare(run.Name, name)
	})
	if !found {
		return nil
	}
	return catalog[i]
}

// Copy returns the run's copy of an item, or nil.
func (run *Run) Copy(folder string) *Copy {
	if c := run.Copies[folder]; c != nil && c.Summary != nil && !c.isShared {
		return c
	}
	return run.repeat(run.sharedRecord(folder))
}

// folders yields the folder of each item that the run may have a copy of.
func (run *Run) folders() iter.Seq[string] {
	return func(yield func(string) bool) {
		for folder := range run.Copies {
			if run.Unchanged.find(folder) == "" && !yield(folder) {
				return
			}
		}
		for shared := range run.sharedRecords() {
			if !yield(shared.folder) {
				return
			}
		}
	}
}

// All yields the run's copies in any order.
func (run *Run) All() iter.Seq[*Copy] {
	return func(yield func(*Copy) bool) {
		for folder := range run.folders() {
			if c := run.Copy(folder); c != nil && !yield(c) {
				return
			}
		}
	}
}

// Written returns the number of copies that the run had when it ended.
func (run *Run) Written() int {
	count := len(run.Unchanged)
	for folder := range run.Items {
		if run.Unchanged.find(folder) == "" {
			count++
		}
	}
	return count
}

// Lost returns the items whose copies the run had when it ended, and no longer has.
func (run *Run) Lost() (lost []task.Item) {
	for folder, item := range run.Items {
		if run.Copy(folder) == nil {
			lost = append(lost, item.Item)
		}
	}
	for _, one := range run.Unchanged {
		if folder := one.Value().folder; run.Items[folder] == nil && run.Copy(folder) == nil {
			lost = append(lost, itemIn(folder))
		}
	}
	return lost
}

// Latest returns the newest copy of each item, ordered by folder.
func (catalog Catalog) Latest() []*Copy {
	latest := map[string]*Copy{}
	for _, run := range slices.Backward(catalog) {
		for folder := range run.folders() {
			if latest[folder] != nil {
				continue
			}
			if c := run.Copy(folder); c != nil {
				latest[folder] = c
			}
		}
	}
	return slices.SortedFunc(maps.Values(latest), func(a, b *Copy) int { return strings.Compare(a.folder, b.folder) })
}

// Omits reports whether the run shows that an item no longer existed, or was not selected.
func (run *Run) Omits(folder string) bool {
	// A run that found no stream or bucket may have seen an empty server.
	hadCopy := run.Items[folder] != nil || run.Unchanged.find(folder) != ""
	return run.Ended && run.hasData() && !hadCopy && !run.hasFailed(folder)
}

func (run *Run) hasData() bool {
	for _, item := range run.Items {
		if item.IsData() {
			return true
		}
	}
	return len(run.Unchanged) > 0
}

// hasFailed reports whether the run lists an item, or all items of its source, as missing.
func (run *Run) hasFailed(folder string) bool {
	run.indexFailed.Do(func() {
		run.failed = map[string]bool{}
		for _, missing := range run.Missing {
			run.failed[Summary{Item: missing}.Folder()] = true
		}
	})

	source := path.Dir(folder)
	kind := path.Dir(source)
	return run.failed[folder] || run.failed[path.Join(source, task.Any)] || run.failed[path.Join(kind, task.Any, task.Any)]
}

// History returns the state of an item in each run that knows it.
func (catalog Catalog) History(folder string) (history []retention.Copy) {
	for _, run := range catalog {
		state := retention.Copy{Run: run.Name, Started: run.Started, Writer: run.Writer}
		if c := run.Copy(folder); c != nil {
			state.Verified = c.IsVerified()
			state.Damaged = c.IsDamaged()
			state.WasVerified = c.wasVerified()
			state.Partial = c.IsIncomplete() || c.HasGap || c.Unfinished
			state.Unfinished = c.Unfinished
			state.Suspected = c.Suspected
			state.Weight = c.Weight
			state.Gaps = c.Gaps
			state.AllowsGaps = c.Kind == task.Stream && !c.DeniesGaps
			state.Chain = cmp.Or(c.Chain(), run.Name)
			history = append(history, state)
		} else if run.Omits(folder) {
			state.Verified = true
			state.Absent = true
			history = append(history, state)
		}
	}
	return history
}
