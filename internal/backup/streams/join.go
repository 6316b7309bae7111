package streams

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/nats-io/jsm.go"
	"github.com/nats-io/jsm.go/backup"
	"golang.org/x/sync/errgroup"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/seqset"
)

// openPieces is the number of pieces that are requested at a time, which hides the distance to the destination.
const openPieces = 16

// A chain reads an incremental copy as one archive.
type chain struct {
	repo *repository.Repository
	item repository.Item
	// after, if set, lets the reader leave out the pieces that end at or before that sequence.
	after uint64
}

// each visits the state and the consumers of the newest archive, the messages that remain in the earlier pieces, and
// then the newest messages.
func (c chain) each(ctx context.Context, visit visitor) error {
	own := c.item.Archive()
	hasReadPieces := false
	readPiecesOnce := func() error {
		if hasReadPieces {
			return nil
		}
		hasReadPieces = true
		return c.readPieces(ctx, visit)
	}

	return c.repo.Stream(ctx, c.item.Path(own.Run, own.File), own.Digest, func(from io.Reader) error {
		err := walk(from, func(entry backup.Item) error {
			if _, isMessage := entry.(*backup.Message); isMessage {
				if err := readPiecesOnce(); err != nil {
					return err
				}
			}
			return visit(entry)
		})
		if err != nil {
			return err
		}
		return readPiecesOnce()
	})
}

func (c chain) readPieces(ctx context.Context, visit visitor) error {
	if len(c.item.Pieces) == 0 {
		return nil
	}
	listed, err := fetchInventory(ctx, c.repo, c.item)
	if err != nil {
		return err
	}

	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(openPieces)
	previous := make(chan struct{})
	close(previous)
	after := c.after
	for _, piece := range c.item.Pieces {
		if piece.Through <= after || ctx.Err() != nil {
			continue
		}
		wanted := listed.messages.Within(after+1, piece.Through)
		turn := previous
		done := make(chan struct{})
		group.Go(func() error {
			err := c.readPiece(ctx, piece, wanted, turn, visit)
			if err == nil {
				close(done)
			}
			return err
		})
		previous = done
		after = piece.Through
	}

	cancelled := context.Cause(ctx) // Wait cancels the context
	err = group.Wait()
	return cmp.Or(err, cancelled)
}

// readPiece opens a piece, and visits the wanted messages once turn is closed.
func (c chain) readPiece(
	ctx context.Context, piece repository.Piece, wanted seqset.Set, turn <-chan struct{}, visit visitor,
) error {
	name := c.item.Path(piece.Run, piece.File)
	lacking := wanted.Count()
	err := c.repo.Stream(ctx, name, piece.Digest, func(from io.Reader) error {
		select {
		case <-turn:
		case <-ctx.Done():
			return ctx.Err()
		}
		return walk(from, func(entry backup.Item) error {
			if m, isMessage := entry.(*backup.Message); isMessage && wanted.Has(m.Seq) {
				lacking--
				return visit(m)
			}
			return nil
		})
	})
	if err == nil && lacking > 0 {
		return failure.New(task.Corrupt, "%s lacks %d messages of the copy", name, lacking)
	}
	return err
}

// Export writes a copy to a new directory, in the form that the nats command restores.
func Export(ctx context.Context, repo *repository.Repository, item repository.Item, directory string) (err error) {
	a, err := fetch(ctx, repo, item)
	if err != nil {
		return err
	}
	defer a.close()
	meta, err := json.MarshalIndent(a.description, "", "  ")
	if err != nil {
		return err
	}

	if err := os.Mkdir(directory, 0o700); err != nil {
		return fmt.Errorf("creating the output directory: %w", err)
	}
	defer func() {
		if err != nil {
			_ = os.RemoveAll(directory) // the first error is the one to report
		}
	}()
	file, err := os.Create(filepath.Join(directory, a.fileName()))
	if err != nil {
		return err
	}
	if a.legacy {
		err = a.rewriteLegacy(file, nil)
	} else {
		err = encode(file, func(visit visitor) error { return a.each(ctx, visit) })
	}
	closeErr := file.Close()
	if err := cmp.Or(err, closeErr); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(directory, jsm.SnapshotMetaFile), meta, 0o600)
}
