package repository

import "slices"

const (
	// hashShards keeps a shard at a few kilobytes for ten million hashes, so that an insertion moves little memory.
	hashShards = 1 << 14
	// spareFraction is the part of its length by which a full shard grows. append would add up to all of it.
	spareFraction = 16
)

// A hashSet holds evenly distributed numbers in sorted shards, at about 9 bytes each. A map needs three times as much.
type hashSet [hashShards][]uint64

func (s *hashSet) add(hash uint64) {
	shard := s[hash%hashShards]
	i, found := slices.BinarySearch(shard, hash)
	if found {
		return
	}
	if len(shard) == cap(shard) {
		larger := slices.Grow([]uint64(nil), len(shard)+len(shard)/spareFraction+1)
		shard = append(larger, shard...)
	}
	s[hash%hashShards] = slices.Insert(shard, i, hash)
}

func (s *hashSet) has(hash uint64) bool {
	_, found := slices.BinarySearch(s[hash%hashShards], hash)
	return found
}
