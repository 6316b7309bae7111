package scrub

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// Reaches reports whether the files of a stopped server have the stream up to the sequence, which may be 0. A deleted
// message counts, because the server keeps a record of a stream's end. It usually reads only one block.
func (s Store) Reaches(ctx context.Context, id StreamID, sequence uint64) (bool, error) {
	isAtMost := func(name string, size int64) bool {
		info, err := os.Stat(s.streamFile(id, name))
		return errors.Is(err, fs.ErrNotExist) || (err == nil && info.Size() <= size)
	}
	if isAtMost("meta.inf", 0) || isAtMost("meta.sum", 0) {
		return false, nil
	}
	key, err := s.readKey(id, "meta.key", id.Name)
	if err != nil {
		return false, err
	}
	numbers, _, err := s.blocks(id)
	if err != nil {
		return false, err
	}

	// The server writes an index when it stops. Without one, it would take missing blocks for deleted messages.
	run := &scan{Store: s, onProgress: func(Progress) {}}
	latest := run.readIndex(ctx, id, key)
	lacksIndex := latest.last == 0 && isAtMost("msgs/"+indexFile, maxIndex)
	hasGap := len(numbers) > 0 && slices.Max(numbers)-slices.Min(numbers) >= len(numbers)
	if hasGap && lacksIndex {
		return false, nil
	}

	exists := func(number int) bool {
		_, found := slices.BinarySearch(numbers, number)
		return found
	}
	switch {
	case latest.last >= sequence && !lists.All(latest.blocks, exists): // an earlier index can list expired blocks
		return false, nil
	case sequence == 0 || latest.absent.Has(sequence):
		return true, nil
	}
	return s.hasRecordFrom(ctx, id, numbers, sequence)
}

// hasRecordFrom reports whether the blocks have a record of the sequence, or of a later one.
func (s Store) hasRecordFrom(ctx context.Context, id StreamID, numbers []int, sequence uint64) (bool, error) {
	run := &scan{Store: s, onProgress: func(Progress) {}}
	for _, number := range slices.Backward(numbers) {
		records, err := run.readBlock(ctx, id, number)
		if err != nil {
			return false, err
		}
		if slices.ContainsFunc(records, func(r record) bool { return r.sequence >= sequence }) {
			return true, nil
		}
		if slices.ContainsFunc(records, func(r record) bool { return r.kind == message }) { // earlier ones are lower
			break
		}
	}
	return false, nil
}
