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
// message counts, because the server keeps a record of a stream's end. If they do, it usually reads only one block.
func (s Store) Reaches(ctx context.Context, id StreamID, sequence uint64) (bool, error) {
	if _, err := os.Stat(s.streamFile(id, "meta.inf")); errors.Is(err, fs.ErrNotExist) {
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

	run := &scan{Store: s, onProgress: func(Progress) {}}
	latest := run.readIndex(ctx, id, key)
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

	for _, number := range slices.Backward(numbers) {
		records, err := run.readBlock(ctx, id, number)
		if err != nil {
			return false, err
		}
		if slices.ContainsFunc(records, func(r record) bool { return r.sequence >= sequence }) {
			return true, nil
		}
	}
	return false, nil
}
