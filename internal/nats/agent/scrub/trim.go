package scrub

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"syscall"

	"github.com/holdfast-dev/holdfast/internal/nats/shared/seqset"
)

// A Cut is the change of one file that Trim or Advance asks for.
type Cut struct {
	Path string
	// Old has the contents of a block with corrupt records. If New is empty, the file is removed.
	Old, New []byte
}

// Trim calls apply with the changes that leave only the valid records in the files of a stopped server's stream. The
// last one removes the index, so that the server counts its messages again. Deleted messages are cut out too, because
// only the index records those that a limit has deleted.
func (s Store) Trim(ctx context.Context, id StreamID, apply func(Cut) error) error {
	if _, err := os.Stat(s.streamFile(id, "meta.key")); !errors.Is(err, fs.ErrNotExist) {
		return errors.New("an encrypted stream cannot be trimmed")
	}
	numbers, _, err := s.blocks(id)
	if err != nil {
		return err
	}

	run := &scan{Store: s, onProgress: func(Progress) {}}
	latest := run.readIndex(ctx, id, nil)
	deleted := latest.absent.Without(seqset.Between(latest.last, latest.last)) // that record marks the stream's end
	for _, number := range numbers {
		if err := run.trimBlock(ctx, id, number, deleted, apply); err != nil {
			return err
		}
	}
	return apply(Cut{Path: s.streamFile(id, "msgs/"+indexFile)})
}

func (s *scan) trimBlock(
	ctx context.Context, id StreamID, number int, deleted seqset.Set, apply func(Cut) error,
) error {
	path := s.streamFile(id, "msgs/"+blockName(number))
	data, err := s.readFile(ctx, path, maxBlock)
	if errors.Is(err, syscall.EIO) {
		return apply(Cut{Path: path})
	}
	if err != nil {
		return err
	}

	records := s.parser.parse(data, blockChecksum(id.Name, number))
	cut := Cut{Path: path}
	for i, r := range records {
		isDeleted := r.kind == message && deleted.Has(r.sequence)
		switch {
		case r.kind == unsearched:
			return errCorrupt
		case r.kind == corrupt:
			cut.Old = data
		case !isDeleted:
			cut.New = append(cut.New, s.parser.bytesOf(i)...)
		}
	}

	if len(cut.New) == len(s.parser.plain) {
		return nil
	}
	return apply(cut)
}
