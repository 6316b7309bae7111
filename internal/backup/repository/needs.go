package repository

import (
	"context"
	"fmt"
	"hash/maphash"
	"slices"

	"github.com/nats-io/jsm.go"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// lineOf returns Summary.Line for the run's copy of an item. The copy continues the line of the one from which it
// inherits, unless another copy may continue that line too.
func (d *Draft) lineOf(folder string) string {
	for _, run := range slices.Backward(d.earlier) {
		switch base := run.Copy(folder); {
		case run.Name == d.Run:
		case run.Name > d.Run: // the copy can inherit files of later runs
			return ""
		case base != nil && base.Line != "" && run.Writer == d.manifest.Writer:
			return base.Line
		case run.Copies[folder] != nil || !run.Ended:
			return d.Run
		}
	}
	return d.Run
}

// itemNeeds is the progress in finding the files that the copies of one item need.
type itemNeeds struct {
	// copies has the entries with a record, oldest first. pruner.needed reflects those in isRead.
	copies []*Copy
	isRead map[*Copy]bool
	// unread has the other copies that can need a file of run.
	run    string
	unread []*Copy
	// isUnknown is true if any file may be needed.
	isUnknown bool
}

func (catalog Catalog) needsOf(folder string, pinned []string) *itemNeeds {
	needs := &itemNeeds{isRead: map[*Copy]bool{}}
	for _, run := range pinned {
		if !catalog.hasRecord(run, folder) { // a restore has read the record just in time
			needs.isUnknown = true
		}
	}
	for _, run := range catalog {
		if c := run.Copies[folder]; c != nil && c.Committed {
			needs.copies = append(needs.copies, c)
		}
	}
	return needs
}

// turnTo selects the copies that decide about the files of a run. Within a line, a file that one copy has dropped never
// returns, so only the first copy after the run counts.
func (n *itemNeeds) turnTo(run string) {
	if n.run == run {
		return
	}
	n.run = run
	n.unread = nil
	isDecided := map[string]bool{}
	for _, c := range n.copies {
		if c.Summary != nil && c.Line != "" {
			if c.run < run || isDecided[c.Line] {
				continue
			}
			isDecided[c.Line] = true
		}
		if !n.isRead[c] {
			n.unread = append(n.unread, c)
		}
	}
}

// isNeeded reports whether a copy may have inherited the file. It reads copies only until one has. Only hashes of the
// names stay in memory, and a collision merely retains a file.
func (p pruner) isNeeded(ctx context.Context, needs *itemNeeds, name string) (bool, error) {
	run, folder, file := splitPath(name)
	if needs.isUnknown {
		return true, nil
	}
	if file == indexFile || file == listFile { // each copy has its own
		return false, nil
	}

	needs.turnTo(run)
	for !p.needed.has(maphash.String(p.seed, name)) {
		if len(needs.unread) == 0 {
			return false, nil
		}
		c := needs.unread[0]
		needs.unread = needs.unread[1:]
		needs.isRead[c] = true
		if err := p.eachFile(ctx, c, func(name string) { p.needed.add(maphash.String(p.seed, name)) }); err != nil {
			needs.isUnknown = true
			return true, fmt.Errorf("%w. No data of %s is pruned until that copy expires, you repair it, or you discard "+
				"it by deleting %s", err, folder, p.stored(c.recordPath()))
		}
	}
	return true, nil
}

// eachFile visits the files that a copy has inherited.
func (r *Repository) eachFile(ctx context.Context, c *Copy, visit func(name string)) error {
	if c.Summary != nil && c.Kind == task.Stream && c.StoredIn == c.Chain() { // a full copy needs no record to tell
		// A legacy archive is never inherited.
		for _, name := range []string{jsm.SnapshotMetaFile, jsm.SnapshotDataFile, SequencesFile} {
			visit(c.Path(c.StoredIn, name))
		}
		return nil
	}

	var record Item
	if err := r.load(ctx, c.recordPath(), &record); err != nil {
		return err
	}
	if record.Kind == task.Stream {
		for name := range record.Files {
			visit(record.Path(record.StoredIn, name))
		}
		for _, piece := range record.Pieces {
			visit(record.Path(piece.Run, piece.File))
		}
	}
	if record.Kind != task.Bucket {
		return nil
	}

	for object, err := range r.Objects(ctx, record) {
		if err != nil {
			return err
		}
		if object.Run != c.run {
			visit(record.ObjectPath(object))
		}
	}
	return nil
}
