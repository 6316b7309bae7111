package repository

import "testing"

func TestHashSetHasExactlyWhatWasAdded(t *testing.T) {
	const (
		count = 20 * hashShards
		// scatter is odd, so its multiples are distinct, and large, so they are not in order.
		scatter = 0x9e3779b97f4a7c15
	)
	set := &hashSet{}

	for i := range uint64(2 * count) {
		set.add(i % count * scatter)
	}

	for i := range uint64(2 * count) {
		if got, want := set.has(i*scatter), i < count; got != want {
			t.Fatalf("number %d: has() = %t, want %t", i, got, want)
		}
	}
	capacity := 0
	for _, shard := range set {
		capacity += cap(shard)
	}
	if limit := count * 5 / 4; capacity > limit {
		t.Errorf("capacity = %d, want at most %d", capacity, limit)
	}
}
