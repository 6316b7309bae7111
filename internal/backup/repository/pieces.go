package repository

import (
	"cmp"
	"context"
	"slices"

	"github.com/nats-io/jsm.go"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// The files of a stream's copy, besides those that the nats command also writes.
const (
	// IncrementFile takes the place of the archive. It has the same format, but only the new messages. Its other name
	// keeps the nats command from restoring a part of a stream.
	IncrementFile = "increment.arc.s2"
	// SequencesFile lists the messages that belong to the copy.
	SequencesFile = "sequences.bin"
)

// A Piece is one archive of a stream. An incremental copy has its own, and takes its older messages from earlier ones.
type Piece struct {
	// Run has the file.
	Run  string `json:"storedIn"`
	File string `json:"file"`
	task.Digest
	// Through is the stream's last sequence when the archive was begun. The next piece continues after it.
	Through uint64 `json:"through"`
	// Messages is the number of messages in the file.
	Messages uint64 `json:"messages"`
	task.Upkeep
}

// Archive returns the piece that has the consumers and the newest messages of a stream's copy.
func (i Item) Archive() Piece {
	own := Piece{Run: i.StoredIn, File: jsm.SnapshotDataFile, Through: i.Through, Messages: i.Archived, Upkeep: i.Upkeep}
	for _, name := range []string{IncrementFile, jsm.SnapshotLegacyDataFile} {
		if _, exists := i.Files[name]; exists {
			own.File = name
		}
	}
	own.Digest = i.Files[own.File]
	return own
}

// Chain returns the run in which a stream's copy was last read in full. Copies of different chains share no file.
func (i Summary) Chain() string { return cmp.Or(i.FullCopyIn, i.StoredIn) }

// maxSharingCopies is the number of copies at which a stream needs a second chain, because the damage of one file would
// destroy them all.
const maxSharingCopies = 3

// HasOneChain reports whether a stream has several copies, and all belong to one chain that has had at least
// maxSharingCopies copies.
func (d *Draft) HasOneChain(item Item) bool {
	var copies []*Copy
	for _, run := range slices.Backward(d.earlier) {
		c := run.Copy(item.Folder())
		if c == nil || c.IsDamaged() {
			continue
		}
		if len(copies) > 0 && c.Chain() != copies[0].Chain() {
			return false
		}
		copies = append(copies, c)
	}
	if len(copies) <= 1 {
		return false
	}

	oldest := copies[len(copies)-1]
	wasPruned := oldest.Run != oldest.Chain()
	return len(copies) >= maxSharingCopies || wasPruned
}

// NeedsFilesOf reports whether a stream's copy needs a file that a run has stored.
func (r *Repository) NeedsFilesOf(ctx context.Context, c *Copy, run string) (bool, error) {
	if c.StoredIn == run || c.StoredIn == c.Chain() {
		return c.StoredIn == run, nil
	}
	record, err := r.Record(ctx, c.Item)
	return slices.ContainsFunc(record.Pieces, func(piece Piece) bool { return piece.Run == run }), err
}
