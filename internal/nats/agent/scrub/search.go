package scrub

import (
	"context"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/sleep"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/excuse"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/seqset"
)

// Replicas are compared in two steps. A scan of one lists the sequences of which it has no record, and the others then
// search for messages that they still store under those sequences. Because the search comes second, a deletion that all
// replicas apply meanwhile is not reported as a difference.

// maxOutlineBytes limits the outlines of a report to about a million ranges.
const maxOutlineBytes = 2 << 20

// An Outline describes what one replica lacks.
type Outline struct {
	StreamID

	Created time.Time `json:"created"`
	// Trimmed spans the messages that are still in the files, but precede the replica's first.
	Trimmed seqset.Set `json:"trimmed,omitempty"`
	// Last was its last sequence once the files had been read.
	Last uint64 `json:"last"`
	// Unrecorded is the packed set of sequences that the files have neither as stored, nor as deleted or skipped. The
	// deletion record that only keeps the last sequence does not count.
	Unrecorded []byte `json:"unrecorded,omitempty"`
	// IsCoarse is true if those were too many, so that the set has only the gaps between two files.
	IsCoarse bool `json:"coarse,omitempty"`
	// Former is added by the controller.
	Former excuse.Former `json:"former,omitzero"`
}

// A Surplus has the messages that a replica stores, and that the one in an Outline lacks without an excuse.
type Surplus struct {
	StreamID

	// Messages counts them, Sequences describes them, and Span has the first and the last.
	Messages  uint64       `json:"messages,omitempty"`
	Sequences string       `json:"sequences,omitempty"`
	Span      seqset.Range `json:"span,omitzero"`
	// Unknown explains why they could not be determined.
	Unknown string `json:"unknown,omitempty"`
}

// outline returns that of a replicated stream whose files have all been read, or nil.
func (s *scan) outline(r *replica, result Stream) *Outline {
	isWanted := !s.hasSelection() || s.request.OnlyOutlines
	if !isWanted || r.before.WantedReplicas() < 2 || r.isPartial || result.Created.IsZero() {
		return nil
	}

	after := s.server.Streams[r.id].State
	o := &Outline{StreamID: r.id, Created: result.Created, Last: after.LastSeq}
	markers := r.markers.Set().Within(1, r.before.State.LastSeq)
	unrecorded := r.unrecorded(seqset.Between(1, r.before.State.LastSeq)).Union(markers)
	if s.request.OnlyOutlines && r.before.Config.Retention == "interest" {
		// No known change explains the counts, so the replica may have skipped messages that a consumer awaits.
		unrecorded = unrecorded.Union(r.skipped.Set())
	}
	start := max(after.FirstSeq, 1) - 1
	if trimmed := r.held.Set().Within(1, start); len(trimmed) > 0 {
		o.Trimmed = seqset.Between(trimmed[0].First, trimmed[len(trimmed)-1].Last)
	}
	o.Unrecorded = unrecorded.Pack()

	isIncomplete := r.held.Dropped+r.deleted.Dropped+r.skipped.Dropped > 0
	if isIncomplete || s.outlineBytes+len(o.Unrecorded) > maxOutlineBytes {
		o.Unrecorded = r.seams.Set().Pack()
		o.IsCoarse = true
	}
	s.outlineBytes += len(o.Unrecorded)
	return o
}

// unrecorded returns those of the sequences of which the files have no record.
func (r *replica) unrecorded(sequences seqset.Set) seqset.Set {
	return sequences.Without(r.held.Set()).Without(r.deleted.Set()).Without(r.skipped.Set())
}

// A search is the state of the comparison with one Outline.
type search struct {
	id         StreamID
	difference excuse.Difference
	// last is the other replica's last sequence.
	last uint64
	// before is the replica before its files were read.
	before monitorapi.Stream
	// apparent counts the messages that it seems to have had. A limit deletes messages without a record.
	apparent uint64
	// caughtUp is the first state after the read in which the replica had reached last, or nil.
	caughtUp *monitorapi.StreamState
	// previous counts the unrecorded messages according to the previous query.
	previous uint64
}

// searchAll compares the replicas with the outlines of the request.
func (s *scan) searchAll(ctx context.Context) error {
	var open []*search
	for _, o := range s.request.Outlines {
		found, why := s.search(ctx, o)
		if why != "" {
			s.report.Surplus = append(s.report.Surplus, Surplus{StreamID: o.StreamID, Unknown: why})
		} else if found.difference.Count() > 0 {
			open = append(open, found)
		}
	}

	deadline := time.Now().Add(s.IndexInterval)
	for pause := s.Settle; len(open) > 0; pause = indexPollFactor * s.Settle {
		_ = sleep.For(ctx, pause)
		if err := s.refresh(ctx); err != nil {
			return err
		}
		isLate := time.Now().After(deadline)
		open = slices.DeleteFunc(open, func(found *search) bool { return s.confirm(ctx, found, isLate) })
	}
	return ctx.Err()
}

// search reads a replica, unless its index shows that it has none of the sequences either. whyNot explains a failure.
func (s *scan) search(ctx context.Context, o Outline) (found *search, whyNot string) {
	before, isLoaded := s.server.Streams[o.StreamID]
	if !isLoaded {
		return nil, "it is not loaded"
	}

	state := before.State
	found = &search{id: o.StreamID, last: o.Last, before: before}
	absent := s.presentIndex(ctx, o.StreamID).absent
	stored := seqset.Between(max(state.FirstSeq, o.Former.First, 1), state.LastSeq).Without(absent)
	unrecorded := seqset.Unpack(o.Unrecorded).Intersect(stored)
	if len(unrecorded) == 0 {
		return found, ""
	}

	rules := excuse.Rules{Config: *before.Config, Former: o.Former, Now: time.Now()}
	if rules.NeedConsumers() {
		if s.consumers == nil {
			var err error
			s.consumers, err = s.Consumers(ctx)
			if err != nil {
				return nil, err.Error()
			}
		}
		rules.Consumers = s.consumers[o.StreamID]
	}

	judge := excuse.NewJudge(rules, unrecorded, stored.Intersect(o.Trimmed))
	r := &replica{id: o.StreamID, before: before, visit: judge.Add}
	if err := s.readReplica(ctx, r); err != nil {
		return nil, err.Error()
	}

	difference, isComplete := judge.Difference()
	if !isComplete || r.isPartial {
		return nil, "too many messages differ, or cannot be read"
	}
	gone := r.deleted.Set().Union(r.index.absent)
	found.difference = difference.Without(gone)
	held := r.held.Set().Union(r.unwritten()).Within(state.FirstSeq, state.LastSeq)
	found.apparent = held.Without(gone).Count() + r.held.Dropped
	return found, ""
}

// isSettledBy reports whether the index shows every deletion up to the moment at which the replica had caught up.
func (s *search) isSettledBy(latest index) bool {
	return s.caughtUp != nil && latest.isExact() && latest.reflects(*s.caughtUp)
}

// confirm reports the messages once the server's count or a new index shows that they still exist. It returns false if
// that needs another query.
func (s *scan) confirm(ctx context.Context, found *search, isLate bool) (hasEnded bool) {
	now := s.server.Streams[found.id]
	latest := s.presentIndex(ctx, found.id)
	found.difference = found.difference.Without(latest.absent.Union(seqset.Between(1, max(now.State.FirstSeq, 1)-1)))
	count := found.difference.Count()
	if !now.Created.Equal(found.before.Created) {
		s.report.Surplus = append(s.report.Surplus, Surplus{StreamID: found.id, Unknown: "it was removed meanwhile"})
		return true
	}
	if count == 0 {
		return true
	}

	if found.caughtUp == nil && now.State.LastSeq >= found.last {
		found.caughtUp = &now.State
	}
	unnoticed := found.apparent - min(found.apparent, lasting(found.before.State, now.State))
	if found.isSettledBy(latest) {
		unnoticed = 0
	}
	lost, isCertain := found.difference.Lost(unnoticed)
	isExplained := len(found.difference.Unrecorded) == 0 || (isCertain && len(lost) == 0)
	undecided := found.difference.Undecided.Count()

	isRepeated := found.previous > 0
	isSteady := found.caughtUp != nil && count == found.previous // or the replica is still applying deletions
	found.previous = count

	surplus := Surplus{StreamID: found.id}
	switch {
	case isExplained && undecided == 0:
		return true
	case isExplained && isSteady && undecided > unnoticed:
		surplus.Unknown = "it has more messages, which a loss or a changed subject transform can explain"
	case !isExplained && isCertain && isSteady:
		surplus.Messages = lost.Count()
		surplus.Sequences = lost.String()
		surplus.Span = seqset.Range{First: lost[0].First, Last: lost[len(lost)-1].Last}
	case isLate && isRepeated:
		surplus.Unknown = "it keeps changing, or has no index that shows its deletions"
	default:
		return false
	}
	s.report.Surplus = append(s.report.Surplus, surplus)
	return true
}
