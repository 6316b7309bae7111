package repository

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A Note is the extension of a numbered file that adds to an entry.
type Note string

// The notes, and their contents. The repeats of a run have one note together, which is Verified if all have passed, and
// Checked otherwise. Their other notes are those of the shared record.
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
func (c *Copy) Notes(kinds ...Note) []string { return notesOf(c.entry().notes, kinds...) }

func notesOf(names []string, kinds ...Note) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return !slices.Contains(kinds, Note(path.Ext(name)))
	})
}

// IsVerified reports whether the copy has passed its latest verification.
func (c *Copy) IsVerified() bool { return c.verdict() == Verified }

// IsDamaged reports whether the copy has failed its latest verification.
func (c *Copy) IsDamaged() bool { return c.verdict() == Damaged }

func (c *Copy) verdict() Note {
	latest := Note(path.Ext(last(c.Notes(Verified, Damaged))))
	switch {
	case !c.IsRepeat() || latest == Damaged:
		return latest
	case c.wasVerified():
		return Verified
	}
	return ""
}

func (c *Copy) wasVerified() bool {
	if c.IsRepeat() {
		return c.in.hasPassed(c.folder)
	}
	return len(c.Notes(Verified)) > 0
}

func last(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return names[len(names)-1]
}

// AddNote adds a note to an entry.
func (r *Repository) AddNote(ctx context.Context, c *Copy, kind Note, content any) error {
	c = c.entry()
	c.notes = append(c.notes, nextNote(last(c.notes), kind))
	return r.publish(ctx, c.file(last(c.notes)), content)
}

// nextNote returns the name of the note that follows the latest one, which can be empty.
func nextNote(latest string, kind Note) string {
	number, _, _ := strings.Cut(latest, ".")
	previous, _ := strconv.Atoi(number) // or zero
	return fmt.Sprintf("%08d%s", previous+1, kind)
}

// ReadNote reads the last of the named notes. If there is none or it is damaged, it leaves content unchanged, whose
// zero value must be the safe assumption.
func (r *Repository) ReadNote(ctx context.Context, c *Copy, content any, names ...string) error {
	if len(names) == 0 {
		return nil
	}
	return IgnoreDamage(r.load(ctx, c.file(last(names)), content))
}

// passed is the content of a note about the repeats of a run. It has the rotation of each that was verified.
type passed []passedGroup

// A passedGroup has Rotation.Oldest by Summary.Folder, for the items with equal shares.
type passedGroup struct {
	Shares [shareCount]int64    `json:"shares"`
	Oldest map[string]time.Time `json:"oldest"`
}

func (p passed) find(folder string) (Rotation, bool) {
	for _, group := range p {
		if oldest, found := group.Oldest[folder]; found {
			return Rotation{Shares: group.Shares, Oldest: oldest}, true
		}
	}
	return Rotation{}, false
}

func (p *passed) add(folder string, rotation Rotation) {
	i := slices.IndexFunc(*p, func(group passedGroup) bool { return group.Shares == rotation.Shares })
	if i == -1 {
		i = len(*p)
		*p = append(*p, passedGroup{Shares: rotation.Shares, Oldest: map[string]time.Time{}})
	}
	(*p)[i].Oldest[folder] = rotation.Oldest
}

// hasPassed reports whether a verification has passed the run's repeat of an item.
func (run *Run) hasPassed(folder string) bool {
	if kind := Note(path.Ext(run.verdict)); kind != Checked {
		return kind == Verified
	}
	_, found := run.passed.find(folder)
	return found
}

// loadPassed reads the latest note about a run's repeats, once.
func (r *Repository) loadPassed(ctx context.Context, run *Run) error {
	run.loading.Lock()
	defer run.loading.Unlock()
	if run.passed != nil || run.verdict == "" {
		return nil
	}
	loaded := passed{}
	if err := IgnoreDamage(r.load(ctx, run.file(run.verdict), &loaded)); err != nil {
		return err
	}
	run.passed = loaded
	return nil
}

// Rotation returns the rotation with which a copy was last verified. It is zero if that is unknown.
func (r *Repository) Rotation(ctx context.Context, c *Copy) (rotation Rotation, err error) {
	if !c.IsRepeat() {
		err = r.ReadNote(ctx, c, &rotation, c.Notes(Verified)...)
		return rotation, err
	}
	if err := r.loadPassed(ctx, c.in); err != nil {
		return rotation, err
	}
	rotation, _ = c.in.passed.find(c.folder)
	return rotation, nil
}

// NoteRepeats writes one note for the repeats of a run that have passed, given as their rotations by Summary.Folder.
// Those that have passed earlier stay verified.
func (r *Repository) NoteRepeats(ctx context.Context, run *Run, rotations map[string]Rotation) error {
	if len(rotations) == 0 {
		return nil
	}
	if err := r.loadPassed(ctx, run); err != nil {
		return err
	}

	var content passed
	kind := Verified
	for _, one := range run.Unchanged {
		folder := one.Value().folder
		rotation, isNew := rotations[folder]
		if !isNew {
			rotation, _ = run.passed.find(folder)
		}
		if isNew || run.hasPassed(folder) {
			content.add(folder, rotation)
		} else {
			kind = Checked
		}
	}
	return r.publish(ctx, run.file(nextNote(run.verdict, kind)), content)
}
