package streams

import (
	"bytes"
	"context"
	"encoding/binary"
	"iter"
	"sort"

	"github.com/nats-io/jsm.go/api"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// A span is the sequences from first to last, including both.
type span struct{ first, last uint64 }

// A sequenceSet has ascending spans that do not touch. Its size follows the number of gaps, not that of messages.
type sequenceSet []span

// liveSequences returns the messages of a stream whose state lists the deleted ones.
func liveSequences(state api.StreamState) (live sequenceSet) {
	next := max(state.FirstSeq, 1)
	for _, deleted := range state.Deleted {
		if deleted >= next && deleted <= state.LastSeq {
			live.add(next, deleted-1)
			next = deleted + 1
		}
	}
	live.add(next, state.LastSeq)
	return live
}

// add appends a span that follows all others. It ignores an empty one.
func (s *sequenceSet) add(first, last uint64) {
	switch {
	case first > last:
	case len(*s) > 0 && s.last()+1 == first:
		(*s)[len(*s)-1].last = last
	default:
		*s = append(*s, span{first: first, last: last})
	}
}

// last returns 0 for an empty set.
func (s sequenceSet) last() uint64 {
	if len(s) == 0 {
		return 0
	}
	return s[len(s)-1].last
}

func (s sequenceSet) count() (count uint64) {
	for _, part := range s {
		count += part.last - part.first + 1
	}
	return count
}

// from returns the spans that end at or after a sequence.
func (s sequenceSet) from(sequence uint64) sequenceSet {
	return s[sort.Search(len(s), func(i int) bool { return s[i].last >= sequence }):]
}

func (s sequenceSet) has(sequence uint64) bool {
	rest := s.from(sequence)
	return len(rest) > 0 && rest[0].first <= sequence
}

func (s sequenceSet) intersect(other sequenceSet) (common sequenceSet) {
	for len(s) > 0 && len(other) > 0 {
		common.add(max(s[0].first, other[0].first), min(s[0].last, other[0].last))
		if s[0].last < other[0].last {
			s = s[1:]
		} else {
			other = other[1:]
		}
	}
	return common
}

// between returns the sequences after one, and up to another.
func (s sequenceSet) between(after, through uint64) sequenceSet {
	return s.from(after + 1).intersect(sequenceSet{{first: after + 1, last: through}})
}

func (s sequenceSet) all() iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for _, part := range s {
			for sequence := part.first; sequence <= part.last; sequence++ {
				if !yield(sequence) {
					return
				}
			}
		}
	}
}

// An inventory has the messages of a copy up to repository.Item.Through, and the tombstones among them. It is the
// content of repository.SequencesFile.
type inventory struct{ messages, tombstones sequenceSet }

// encode writes unsigned varints. For each set, they are its number of spans, and then each span's distance from the
// previous one and its length minus one.
func (v inventory) encode() (data []byte) {
	for _, set := range []sequenceSet{v.messages, v.tombstones} {
		data = binary.AppendUvarint(data, uint64(len(set)))
		var previous uint64
		for _, part := range set {
			data = binary.AppendUvarint(data, part.first-previous)
			data = binary.AppendUvarint(data, part.last-part.first)
			previous = part.last
		}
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

	for _, set := range []*sequenceSet{&v.messages, &v.tombstones} {
		for spans := next(); spans > 0 && err == nil; spans-- {
			first := set.last() + next()
			set.add(first, first+next())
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
