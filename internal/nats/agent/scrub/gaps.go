package scrub

import (
	"context"
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/sleep"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/seqset"
)

// A missing or truncated file leaves a gap between two blocks. So does the compaction of deleted messages, and a
// count cannot tell them apart: the stream may be busy, or old values may stand in for their lost successors.
// An index from after the read can: it lists only the lost messages.

const (
	// maxIndexedGaps is the number of deleted sequences above which the server no longer writes a stream's index.
	maxIndexedGaps = 1_000_000
	// indexPollFactor times Store.Settle is the time between two reads of an index.
	indexPollFactor = 5
)

// A doubt is a result that holds only if the messages in its gaps were deleted.
type doubt struct {
	result Stream
	gaps   seqset.Set
	// after is the server's state once the files had been read.
	after monitorapi.StreamState
	// addsUp is true if the count alone shows that nothing is missing.
	addsUp bool
	// unwritten has the sequences that the server may yet write, to the block with this number or a later one.
	unwritten seqset.Set
	block     int
	// outline is nil unless the report needs it.
	outline *Outline
}

// addSeam notes the gap before a block.
func (r *replica) addSeam(records []record) {
	previous := r.reached
	for _, found := range records {
		if found.kind == tombstone || found.sequence <= r.reached {
			continue
		}
		if r.reached == previous {
			r.seams.Add(previous+1, found.sequence-1)
		}
		r.reached = found.sequence
	}
}

// doubt returns the result with the gaps that nothing explains yet. server is the state after the read.
func (r *replica) doubt(result Stream, server Server) doubt {
	after, isLoaded := server.Streams[r.id]
	if !isLoaded || !result.IsIntact() {
		return doubt{result: result}
	}

	before := r.before.State
	gaps := r.seams.Set().Union(seqset.Between(r.reached+1, before.LastSeq))
	d := doubt{
		result:    result,
		gaps:      gaps.Within(after.State.FirstSeq, before.LastSeq).Without(r.deleted.Set()).Without(r.index.absent),
		after:     after.State,
		addsUp:    r.matchesCount && !r.replacesValues() && !hasDeletions(before, after.State),
		unwritten: r.unwritten(),
		block:     r.block,
	}

	// The count needs no confirmation if the index is newer than the gaps, and so knows what was deleted in them.
	isCovered := len(d.gaps.Within(r.index.last+1, before.LastSeq)) == 0
	if d.addsUp && isCovered && len(d.unwritten) == 0 {
		return doubt{result: result}
	}
	return d
}

// replacesValues reports whether a message can delete earlier ones. Their records can then make up the count of a lost
// block.
func (r *replica) replacesValues() bool {
	return r.before.Config.MaxMsgsPer > 0 || r.before.Config.AllowRollup
}

func hasDeletions(before, after monitorapi.StreamState) bool {
	return after.LastSeq-after.Messages != before.LastSeq-before.Messages
}

// resolveDoubts waits for the next index of each stream with gaps, and adds the results to the report.
func (s *scan) resolveDoubts(ctx context.Context) error {
	deadline := time.Now().Add(s.IndexInterval)
	for len(s.doubts) > 0 {
		isLastAttempt := time.Now().After(deadline)
		isDecided := make([]bool, len(s.doubts))
		for i := range s.doubts {
			d := &s.doubts[i]
			if d.awaitsWrites() {
				s.readAgain(ctx, d, d.block)
			}
			isDecided[i] = s.applyIndex(ctx, d) && (isLastAttempt || !d.awaitsWrites())
			if isDecided[i] {
				s.readAgain(ctx, d, 0)
			}
		}
		if err := s.refresh(ctx); err != nil { // to notice an index that belongs to a new stream of the same name
			return err
		}

		var open []doubt
		for i, d := range s.doubts {
			now := s.server.Streams[d.result.StreamID]
			d.gaps = d.gaps.Within(now.State.FirstSeq, now.State.LastSeq)
			switch {
			case len(d.gaps) == 0 || !now.Created.Equal(d.result.Created):
				s.add(d.result, d.outline)
			case isDecided[i]:
				s.add(d.asLoss(), nil)
			case isLastAttempt || (!isIndexed(now.State) && !d.awaitsWrites()):
				s.addWithoutIndex(d)
			default:
				open = append(open, d)
			}
		}

		s.doubts = open
		if len(open) > 0 {
			_ = sleep.For(ctx, indexPollFactor*s.Settle)
		}
	}
	return nil
}

func (d doubt) awaitsWrites() bool { return len(d.gaps.Intersect(d.unwritten)) > 0 }

// applyIndex removes the gaps that the present index explains, and reports whether the others are lost messages.
func (s *scan) applyIndex(ctx context.Context, d *doubt) bool {
	latest := s.presentIndex(ctx, d.result.StreamID)
	d.gaps = d.gaps.Without(latest.absent)
	return latest.isExact() && latest.reflects(d.after)
}

// readAgain removes the gaps that have a record now. A listing can miss a file while the server replaces it, and the
// server can have copied the whole replica again.
func (s *scan) readAgain(ctx context.Context, d *doubt, firstBlock int) {
	before, isLoaded := s.server.Streams[d.result.StreamID]
	if len(d.gaps) == 0 || !isLoaded {
		return
	}

	r := &replica{id: d.result.StreamID, before: before, block: firstBlock}
	_ = s.readReplica(ctx, r) // the gaps in the unread files remain
	written := d.unwritten.Without(r.unrecorded(d.unwritten)).Union(r.held.Set())
	d.gaps = d.gaps.Without(written)
	d.block = r.block
	if d.outline != nil {
		recorded := written.Without(r.markers.Set())
		d.outline.Unrecorded = seqset.Unpack(d.outline.Unrecorded).Without(recorded).Pack()
	}
}

func isIndexed(state monitorapi.StreamState) bool {
	return state.LastSeq+1-state.FirstSeq <= state.Messages+maxIndexedGaps
}

func (d doubt) asLoss() Stream {
	result := d.result
	result.Damage = fmt.Sprintf("no record of %d messages (sequence %s)", d.gaps.Count(), d.gaps)
	result.FirstLost = d.gaps[0].First
	if result.Sequences != nil {
		found := *result.Sequences
		found.Lost = d.gaps
		result.Sequences = &found
	}
	return result
}

// addWithoutIndex reports a stream whose gaps no index has explained.
func (s *scan) addWithoutIndex(d doubt) {
	if !d.addsUp || d.awaitsWrites() {
		d.result.Unverified = "it has no index that explains the gaps between its files"
		d.result.NeedsComparison = d.outline != nil && !d.awaitsWrites()
	}
	s.add(d.result, d.outline)
}
