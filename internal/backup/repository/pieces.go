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

// NeedsSecondChain reports whether the damage of one file could destroy all copies of a stream if the new one continued
// base. Another chain counts only if a prune would keep its copy as the spare for base.
func (d *Draft) NeedsSecondChain(base *Copy) bool {
	hasOthers := false
	for _, run := range slices.Backward(d.earlier) {
		c := run.Copy(base.folder)
		if c == nil || c.IsDamaged() || c.Run == base.Run {
			continue
		}
		isWorse := (base.IsVerified() && !c.IsVerified()) || (c.Unfinished && !base.Unfinished)
		if c.Chain() != base.Chain() && !isWorse {
			return false
		}
		hasOthers = true
	}
	return hasOthers || !d.keepsOne
}

// NeedsFilesOf reports whether a stream's copy needs a file that a run has stored.
func (r *Repository) NeedsFilesOf(ctx context.Context, c *Copy, run string) (bool, error) {
	if c.StoredIn == run || c.StoredIn == c.Chain() {
		return c.StoredIn == run, nil
	}
	record, err := r.Record(ctx, c.Item)
	return slices.ContainsFunc(record.Pieces, func(piece Piece) bool { return piece.Run == run }), err
}
