package streams

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
)

const (
	// maxRounds bounds the attempts to catch up with the writers.
	maxRounds = 200
	// chaseRequests is the number of messages that a round reads one by one in search of the stream's end.
	chaseRequests = 32
)

// follow considers the subject of each message after the snapshot, and reports whether it has caught up with the
// writers. It gives up after about budget messages, because listing that many subjects is cheaper.
//
// A key can be overwritten again before its new message is read, so reading up to some sequence is not enough. There
// must have been a moment at which every message in the stream is one that is read. Either of two findings proves that:
// no message follows those that were read, or none was missing up to what was the last sequence before they were read.
func (t *tail) follow(ctx context.Context, budget int64) (bool, error) {
	position := t.after
	for round := 0; round < maxRounds && budget > 0; round++ {
		current, err := t.client.describe(ctx, t.stream)
		if err != nil || current == nil {
			return false, err
		}
		if current.isLeaderless() {
			return false, errNoLeader
		}

		last := max(current.State.LastSeq, position)
		read, err := t.readRange(ctx, position, last, uint64(budget))
		if err != nil {
			return false, err
		}
		if read == last-position {
			return true, nil
		}
		if read >= uint64(budget) { // the range may be unfinished
			return false, nil
		}

		position = last
		for range chaseRequests {
			position, err = t.readNext(ctx, position)
			if err != nil {
				return false, err
			}
			if position == 0 {
				return true, nil
			}
		}
		budget -= int64(read) + chaseRequests
	}
	return false, nil
}

// readRange reads the messages after a sequence and up to last, in parallel sections, and returns their number. It
// stops early after limit messages.
func (t *tail) readRange(ctx context.Context, after, last, limit uint64) (uint64, error) {
	var read atomic.Uint64
	group, ctx := errgroup.WithContext(ctx)
	length := (last-after)/tailRequests + 1
	for start := after; start < last; start += length {
		end := min(start+length, last)
		group.Go(func() (err error) {
			for position := start; position < end && read.Load() < limit; {
				position, err = t.readNext(ctx, position)
				if err != nil || position == 0 || position > end {
					return err
				}
				read.Add(1)
			}
			return nil
		})
	}
	err := group.Wait()
	return read.Load(), err
}

// readNext considers the subject of the first message after a sequence. It returns its sequence, or 0 if there is none.
func (t *tail) readNext(ctx context.Context, after uint64) (uint64, error) {
	message, err := t.get(ctx, object{"seq": after + 1, "next_by_subj": ">"})
	if message == nil {
		return 0, err
	}
	return message.Sequence, t.consider(ctx, message.Subject)
}

// list considers all other subjects of the stream. It ends however fast clients write, but it is the last resort: for
// each page of 100,000, the server copies all subjects and blocks the stream's writers meanwhile.
func (t *tail) list(ctx context.Context) error {
	listSubjects := func(offset int) ([]string, int, error) {
		var page struct {
			description
			Total int `json:"total"`
		}
		err := t.client.call(ctx, "STREAM.INFO."+t.stream, object{"subjects_filter": ">", "offset": offset}, &page)
		if err == nil && page.isLeaderless() {
			err = errNoLeader
		}
		return slices.Collect(maps.Keys(page.State.Subjects)), page.Total, err
	}

	return eachSorted(ctx, listSubjects, func(subject string) error {
		if _, isSeen := t.seen[t.hash(subject)]; isSeen {
			return nil
		}
		return t.enqueue(ctx, subject)
	})
}
