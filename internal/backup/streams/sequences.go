package streams

import (
	"bytes"
	"context"
	"encoding/binary"

	"github.com/nats-io/jsm.go/api"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/seqset"
)

// liveSequences returns the messages of a stream whose state lists the deleted ones.
func liveSequences(state api.StreamState) (live seqset.Set) {
	next := max(state.FirstSeq, 1)
	for _, deleted := range state.Deleted {
		if deleted >= next && deleted <= state.LastSeq {
			live.Append(next, deleted-1)
			next = deleted + 1
		}
	}
	live.Append(next, state.LastSeq)
	return live
}

// An inventory has the messages of a copy up to repository.Item.Through, and the tombstones among them. It is the
// content of repository.SequencesFile.
type inventory struct{ messages, tombstones seqset.Set }

// encode writes unsigned varints. For each set, they are its number of ranges, and then each range's distance from the
// previous one and its length minus one.
func (v inventory) encode() (data []byte) {
	for _, set := range []seqset.Set{v.messages, v.tombstones} {
		data = binary.AppendUvarint(data, uint64(len(set)))
		data = append(data, set.Pack()...)
	}
	return data
}

func decodeInventory(data []byte) (v inventory, err error) {
	numbers := bytes.NewReader(data)
	next := func() (number uint64) {
		if err == nil {
			number, err = binary.ReadUvarint(numbers)
		}
		return number
	}

	for _, set := range []*seqset.Set{&v.messages, &v.tombstones} {
		for ranges := next(); ranges > 0 && err == nil; ranges-- {
			first := set.Last() + next()
			set.Append(first, first+next())
		}
	}
	return v, err
}

// fetchInventory returns the inventory of a copy that has one.
func fetchInventory(ctx context.Context, repo *repository.Repository, item repository.Item) (inventory, error) {
	name := item.Path(item.StoredIn, repository.SequencesFile)
	var data bytes.Buffer
	err := failure.Retry(ctx, func() error {
		data.Reset()
		return repo.Download(ctx, name, item.Files[repository.SequencesFile], &data)
	})
	if err != nil {
		return inventory{}, err
	}

	v, err := decodeInventory(data.Bytes())
	if err != nil {
		return v, failure.New(task.Corrupt, "decoding %s: %w", name, err)
	}
	return v, nil
}

func hasInventory(item repository.Item) bool {
	_, exists := item.Files[repository.SequencesFile]
	return exists
}
