// Package seqset stores sets of stream sequences as ranges.
package seqset

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
	"sort"
	"strconv"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// A Range has the sequences from First to Last, including both.
type Range struct {
	First uint64 `json:"f"`
	Last  uint64 `json:"l"`
}

// String implements fmt.Stringer.
func (r Range) String() string {
	if r.First == r.Last {
		return strconv.FormatUint(r.First, 10)
	}
	return fmt.Sprintf("%d-%d", r.First, r.Last)
}

// Span returns the smallest range that includes both. The zero value is empty.
func (r Range) Span(other Range) Range {
	return Range{First: min(cmp.Or(r.First, other.First), cmp.Or(other.First, r.First)), Last: max(r.Last, other.Last)}
}

// A Set has ascending ranges that do not touch. Only Append modifies it.
type Set []Range

// Between returns the sequences from first to last. It is empty if last is lower.
func Between(first, last uint64) Set {
	if first > last {
		return nil
	}
	return Set{{First: first, Last: last}}
}

// Append adds the sequences from first to last, if there are any. They must follow all others.
func (s *Set) Append(first, last uint64) {
	if r := (Range{First: first, Last: last}); first <= last && !extend(*s, r) {
		*s = append(*s, r)
	}
}

// Last returns the highest sequence, or 0 for an empty set.
func (s Set) Last() uint64 {
	if len(s) == 0 {
		return 0
	}
	return s[len(s)-1].Last
}

// All returns the sequences in ascending order.
func (s Set) All() iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for _, r := range s {
			for sequence := r.First; sequence <= r.Last; sequence++ {
				if !yield(sequence) {
					return
				}
			}
		}
	}
}

// String lists the first few ranges.
func (s Set) String() string { return msgfmt.Names(lists.Map(s, Range.String)) }

// Count returns the number of sequences.
func (s Set) Count() (count uint64) {
	for _, r := range s {
		count += r.Last - r.First + 1
	}
	return count
}

// Has reports whether the sequence is in the set.
func (s Set) Has(sequence uint64) bool {
	rest := s.from(sequence)
	return len(rest) > 0 && rest[0].First <= sequence
}

// from returns the ranges that do not end before the sequence.
func (s Set) from(sequence uint64) Set {
	return s[sort.Search(len(s), func(i int) bool { return s[i].Last >= sequence }):]
}

// Within returns the part of the set from first to last.
func (s Set) Within(first, last uint64) (part Set) {
	for _, r := range s.from(first) {
		if r.First > last {
			break
		}
		part = append(part, Between(max(r.First, first), min(r.Last, last))...)
	}
	return part
}

// Union returns the sequences that are in either set.
func (s Set) Union(other Set) Set { return merge(slices.Concat(s, other)) }

// Without returns the sequences that are not in other.
func (s Set) Without(other Set) (rest Set) {
	for _, r := range s {
		for _, cut := range other.from(r.First) {
			if cut.First > r.Last {
				break
			}
			if cut.First > r.First {
				rest = append(rest, Range{First: r.First, Last: cut.First - 1})
			}
			r.First = cut.Last + 1
		}
		rest = append(rest, Between(r.First, r.Last)...)
	}
	return rest
}

// Intersect returns the sequences that are in both sets.
func (s Set) Intersect(other Set) Set { return s.Without(s.Without(other)) }

// Pack encodes the set in about two bytes for each range.
func (s Set) Pack() (packed []byte) {
	var previous uint64
	for _, r := range s {
		packed = binary.AppendUvarint(packed, r.First-previous)
		packed = binary.AppendUvarint(packed, r.Last-r.First)
		previous = r.Last
	}
	return packed
}

// Unpack decodes the result of Pack, up to the first invalid range.
func Unpack(packed []byte) (s Set) {
	var previous uint64
	for len(packed) > 0 {
		gap, gapSize := binary.Uvarint(packed)
		length, lengthSize := binary.Uvarint(packed[max(gapSize, 0):])
		if lengthSize <= 0 {
			break
		}

		s = append(s, Range{First: previous + gap, Last: previous + gap + length})
		previous += gap + length
		packed = packed[gapSize+lengthSize:]
	}
	return s
}

// merge sorts and joins the ranges in place.
func merge(ranges []Range) Set {
	slices.SortFunc(ranges, func(a, b Range) int { return cmp.Compare(a.First, b.First) })
	merged := ranges[:0]
	for _, r := range ranges {
		if !extend(merged, r) {
			merged = append(merged, r)
		}
	}
	return merged
}

// extend adds r to the last range, and reports false if r does not begin in it or directly after it.
func extend(ranges []Range, r Range) bool {
	if len(ranges) == 0 {
		return false
	}

	last := &ranges[len(ranges)-1]
	if r.First < last.First || r.First > last.Last+1 {
		return false
	}
	last.Last = max(last.Last, r.Last)
	return true
}

// MaxRanges limits a Builder to 4 MiB.
const MaxRanges = 1 << 18

// A Builder collects sequences in any order.
type Builder struct {
	ranges []Range
	// Dropped counts the sequences that were added after the builder was full.
	Dropped uint64
}

// Add adds the sequences from first to last, if there are any.
func (b *Builder) Add(first, last uint64) {
	if first > last {
		return
	}
	if b.Dropped == 0 && len(b.ranges) == MaxRanges {
		b.ranges = merge(b.ranges)
		if len(b.ranges) > MaxRanges/2 { // merging again and again would gain little
			b.Dropped = last - first + 1
			return
		}
	}

	r := Range{First: first, Last: last}
	if b.Dropped > 0 {
		b.Dropped += last - first + 1
	} else if !extend(b.ranges, r) {
		b.ranges = append(b.ranges, r)
	}
}

// Set returns the sequences that were not dropped. It is valid until the next call of Add.
func (b *Builder) Set() Set {
	b.ranges = merge(b.ranges)
	return b.ranges
}
