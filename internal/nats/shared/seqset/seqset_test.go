package seqset

import (
	"math/bits"
	"math/rand/v2"
	"slices"
	"testing"
)

func fromBits(mask uint64) Set {
	var b Builder
	for _, i := range rand.Perm(64) {
		if mask>>i&1 == 1 {
			b.Add(uint64(i), uint64(i))
		}
	}
	return b.Set()
}

func TestSetsBehaveLikeBitMasks(t *testing.T) {
	for range 1000 {
		x := rand.Uint64() | rand.Uint64()
		y := rand.Uint64()
		a := fromBits(x)
		b := fromBits(y)

		for name, holds := range map[string]bool{
			"Union":     slices.Equal(a.Union(b), fromBits(x|y)),
			"Without":   slices.Equal(a.Without(b), fromBits(x&^y)),
			"Within":    slices.Equal(a.Within(8, 15), fromBits(x&0xff00)),
			"Intersect": slices.Equal(a.Intersect(b), fromBits(x&y)),
			"All":       len(slices.Collect(a.All())) == bits.OnesCount64(x),
			"Last":      a.Last() == uint64(bits.Len64(x)-1),
			"Count":     a.Count() == uint64(bits.OnesCount64(x)),
			"Has":       a.Has(4) == (x&16 != 0),
		} {
			if !holds {
				t.Fatalf("%s is wrong for %b and %b", name, x, y)
			}
		}
	}
}

func TestFullBuilderCountsWhatItDrops(t *testing.T) {
	var b Builder
	for i := range uint64(MaxRanges + 5) {
		b.Add(2*i, 2*i)
	}
	if len(b.Set()) != MaxRanges || b.Dropped != 5 {
		t.Errorf("kept %d and dropped %d", len(b.Set()), b.Dropped)
	}
}

func TestPackedSetSurvivesUpToItsDamage(t *testing.T) {
	packed := Between(1, 1).Union(Between(300, 9000)).Pack()
	for size, want := range map[int]string{len(packed): "1, 300-9000", len(packed) - 1: "1", 3: "1", 0: ""} {
		if got := Unpack(packed[:size]).String(); got != want {
			t.Errorf("%d bytes: got %q, want %q", size, got, want)
		}
	}
}
