package repository

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/retention"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

const (
	runsFolder    = "runs"
	catalogFolder = "catalog"

	startedFile  = "started.json"
	manifestFile = "manifest.json"
	recordFile   = "copy.json"
)

// A Summary is what retention and the choice of a copy need of its record.
type Summary struct {
	task.Item
	// Weight is retention.Copy.Weight.
	Weight int64 `json:"weight,omitempty"`
	// HasGap is true while a stream lacks messages that a server has lost, even if that no longer fails a backup.
	// For a bucket, it is task.Target.PartlyDeleted.
	HasGap bool `json:"hasGap,omitempty"`
	// Unfinished is retention.Copy.Unfinished.
	Unfinished bool `json:"unfinished,omitempty"`
	// Suspected is retention.Copy.Suspected.
	Suspected bool `json:"suspected,omitempty"`
	// Gaps is retention.Copy.Gaps.
	Gaps int `json:"gaps,omitempty"`
	// DeniesGaps is true if no client can delete one of a stream's messages.
	DeniesGaps bool `json:"deniesGaps,omitempty"`
	// Replaced names the Secrets whose seed is not the first that was backed up.
	Replaced []string `json:"replaced,omitempty"`
	// Follows names the origins of a stream that are in other accounts or domains.
	Follows []string `json:"follows,omitempty"`
	// StoredIn is the run that has a stream's files. If they are an increment, FullCopyIn is the run that began its chain.
	StoredIn   string `json:"storedIn,omitempty"`
	FullCopyIn string `json:"fullCopyIn,omitempty"`
	// Created is when a stream was created, and Taken is when the backup had read it. Format 2 has neither.
	Created time.Time `json:"created,omitzero"`
	Taken   time.Time `json:"taken,omitzero"`
	// Line is the same for copies of which each has inherited only from the one before it. It can be empty.
	Line string `json:"line,omitempty"`
}

// IsIncomplete reports whether the backup could not read a part of the item. Problem says which.
func (i Summary) IsIncomplete() bool { return i.Lacks > 0 || i.LacksConsumers }

// MarkUnfinished makes the copy that of a half-restored item, and puts the cause before any other problem.
func (i *Summary) MarkUnfinished(cause string) {
	i.Unfinished = true
	i.Problem = i.Failed("%s", strings.TrimSuffix(cause+"; "+i.Problem, "; ")).Problem
}

// An Item is the record of a copy.
type Item struct {
	Summary
	Finished time.Time `json:"finished"`
	// Files has the files in the item's folder. A bucket's objects are in its index instead.
	Files map[string]task.Digest `json:"files"`

	// Seeds has the hashes of the NATS identity seeds that each Secret has had, in the order of their appearance.
	Seeds map[string][]string `json:"seeds,omitempty"`

	// Unread has the keys of the objects that a bucket's copy lacks. It is empty if they are too many to name.
	Unread []string `json:"unread,omitempty"`

	// The other fields are those of a stream. Fingerprint changes with its configuration, messages and consumers.
	task.Upkeep
	Fingerprint  string `json:"fingerprint,omitempty"`
	LastSequence uint64 `json:"lastSequence,omitempty"`
	// Pieces has the earlier archives that an increment needs, oldest first.
	Pieces []Piece `json:"pieces,omitempty"`
	// Through and Archived are Piece.Through and Piece.Messages of the copy's own archive. No message up to Through is
	// later than Newest.
	Through  uint64    `json:"through,omitempty"`
	Archived uint64    `json:"archived,omitempty"`
	Newest   time.Time `json:"newest,omitzero"`
	// Lost has some sequences that a server has lost. LostBy is its name if other replicas may have them.
	Lost   []uint64 `json:"lost,omitempty"`
	LostBy string   `json:"lostBy,omitempty"`
	// SourceDamaged is true if a NatsCluster reported damage in the only replica.
	SourceDamaged bool `json:"sourceDamaged,omitempty"`
}

// HasAllOf reports whether the copy of a bucket is known to lack none of the selected objects.
func (i Item) HasAllOf(selection task.ObjectSelection) bool {
	if i.Unfinished || int64(len(i.Unread)) < i.Lacks {
		return false
	}
	return !slices.ContainsFunc(selection.Ranges(), func(selected task.KeyRange) bool {
		return slices.ContainsFunc(i.Unread, selected.Contains)
	})
}

// Folder returns the item's folder within any run. It identifies the item.
func (i Summary) Folder() string {
	segment := func(name string) string {
		if isPortable(name) {
			return name
		}
		return hashOf([]byte(name))
	}
	return path.Join(kindFolders[i.Kind], segment(i.Source), segment(i.Name))
}

var kindFolders = map[task.Kind]string{task.Stream: "streams", task.Bucket: "buckets", task.Secrets: "secrets"}

// Path returns the path of one of the item's files in a run.
func (i Summary) Path(run, file string) string {
	return path.Join(runsFolder, run, i.Folder()) + "/" + file
}

func hashOf(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }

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

	// failed has the folders of Missing, once hasFailed has needed them.
	failed      map[string]bool
	indexFailed sync.Once
}

// A Copy is the catalog's entry for one item in one run.
type Copy struct {
	// Summary is nil if the copy has no record, or a damaged one.
	*Summary
	// Committed is true if the record exists.
	Committed   bool
	run, folder string
	// notes has the sorted names of the entry's other files.
	notes []string
}

func (c *Copy) file(name string) string { return path.Join(catalogFolder, c.run, c.folder, name) }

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
	err := r.walk(ctx, catalogFolder, func(name string, _ int64) {
		run, folder, file := splitPath(name)
		if !task.IsRunName(run) { // Holdfast did not write this file
			return
		}
		if runs[run] == nil {
			runs[run] = &Run{Name: run, Copies: map[string]*Copy{}}
		}
		runs[run].add(folder, strings.Clone(file))
	})
	if err != nil {
		return nil, err
	}

	var catalog Catalog
	group, ctx := newGroup(ctx)
	for _, name := range slices.Sorted(maps.Keys(runs)) {
		catalog = append(catalog, runs[name])
		group.Go(func() error { return r.describe(ctx, runs[name]) })
	}
	return catalog, group.Wait()
}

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

func (run *Run) add(folder, file string) {
	if folder == "" {
		run.files = append(run.files, file)
		return
	}
	c := cmp.Or(run.Copies[folder], &Copy{run: run.Name, folder: folder})
	run.Copies[folder] = c
	if file == recordFile {
		c.Committed = true
	} else if i, found := slices.BinarySearch(c.notes, file); !found {
		c.notes = slices.Insert(c.notes, i, file)
	}
}

// describe loads a run's manifest, or else its start marker, and the summaries of its committed copies.
func (r *Repository) describe(ctx context.Context, run *Run) error {
	err := r.loadManifest(ctx, run)
	run.Ended = err == nil
	if failure.Reason(err) == task.Corrupt {
		err = IgnoreDamage(r.load(ctx, path.Join(catalogFolder, run.Name, startedFile), &run.Manifest))
	}
	if err != nil {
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
		if err := IgnoreDamage(r.load(ctx, c.file(recordFile), &c.Summary)); err != nil {
			return err
		}
	}
	return nil
}

// loadManifest downloads a manifest only once, because it never changes. A prune reads the catalog three times.
func (r *Repository) loadManifest(ctx context.Context, run *Run) error {
	if known, isKnown := r.manifests.Load(run.Name); isKnown {
		run.Manifest, _ = known.(Manifest)
		return nil
	}
	err := r.load(ctx, path.Join(catalogFolder, run.Name, manifestFile), &run.Manifest)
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

// Record returns the record of an item's copy in item.Run, or task.RunNotFound.
func (r *Repository) Record(ctx context.Context, item task.Item) (record Item, err error) {
	err = r.load(ctx, path.Join(catalogFolder, item.Run, Summary{Item: item}.Folder(), recordFile), &record)
	if errors.Is(err, errMissing) {
		err = failure.New(task.RunNotFound, "run %s has no copy of it", item.Run)
	}
	return record, err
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
	if c := run.Copies[folder]; c != nil && c.Summary != nil {
		return c
	}
	return nil
}

// Latest returns the newest copy of each item, ordered by folder.
func (catalog Catalog) Latest() []*Copy {
	latest := map[string]*Copy{}
	for _, run := range catalog {
		for folder := range run.Copies {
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
	return run.Ended && run.hasData() && run.Items[folder] == nil && !run.hasFailed(folder)
}

func (run *Run) hasData() bool {
	for _, item := range run.Items {
		if item.IsData() {
			return true
		}
	}
	return false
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
			state.WasVerified = len(c.Notes(Verified)) > 0
			state.Partial = c.IsIncomplete() || c.HasGap || c.Unfinished
			state.Unfinished = c.Unfinished
			state.Suspected = c.Suspected
			state.Weight = c.Weight
			state.Gaps = c.Gaps
			state.AllowsGaps = c.Kind == task.Stream && !c.DeniesGaps
			state.Chain = c.Chain()
			history = append(history, state)
		} else if run.Omits(folder) {
			state.Verified = true
			state.Absent = true
			history = append(history, state)
		}
	}
	return history
}

// A Note is the extension of a numbered file that adds to an entry.
type Note string

// The notes, and their contents.
const (
	// Stored lists objects that the backup has written, for the next attempt if this one ends without a record.
	Stored Note = ".stored"
	// Checked has the key up to which an unfinished verification has found all objects intact.
	Checked Note = ".checked"
	// Verified has a Rotation.
	Verified Note = ".verified"
	// Damaged has the sorted keys that the next run must copy again. None stands for the whole item.
	Damaged Note = ".damaged"
)

// Notes returns the names of the entry's notes of some kinds, oldest first.
func (c *Copy) Notes(kinds ...Note) []string {
	return slices.DeleteFunc(slices.Clone(c.notes), func(name string) bool {
		return !slices.Contains(kinds, Note(path.Ext(name)))
	})
}

// IsVerified reports whether the copy has passed its latest verification.
func (c *Copy) IsVerified() bool { return c.verdict() == Verified }

// IsDamaged reports whether the copy has failed its latest verification.
func (c *Copy) IsDamaged() bool { return c.verdict() == Damaged }

func (c *Copy) verdict() Note {
	latest := last(c.Notes(Verified, Damaged))
	return Note(path.Ext(latest))
}

func last(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return names[len(names)-1]
}

// AddNote adds a note to an entry.
func (r *Repository) AddNote(ctx context.Context, c *Copy, kind Note, content any) error {
	number, _, _ := strings.Cut(last(c.notes), ".")
	previous, _ := strconv.Atoi(number) // or zero
	c.notes = append(c.notes, fmt.Sprintf("%08d%s", previous+1, kind))
	return r.publish(ctx, c.file(last(c.notes)), content)
}

// ReadNote reads the last of the named notes. If there is none or it is damaged, it leaves content unchanged, whose
// zero value must be the safe assumption.
func (r *Repository) ReadNote(ctx context.Context, c *Copy, content any, names ...string) error {
	if len(names) == 0 {
		return nil
	}
	return IgnoreDamage(r.load(ctx, c.file(last(names)), content))
}
