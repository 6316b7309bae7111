package wildcard

import "testing"

func TestCoversAndOverlap(t *testing.T) {
	for _, test := range []struct {
		a, b            string
		covers, overlap bool
	}{
		{a: "a.b", b: "a.b", covers: true, overlap: true},
		{a: "a.b", b: "a.c", covers: false, overlap: false},
		{a: "a.*", b: "a.b", covers: true, overlap: true},
		{a: "a.b", b: "a.*", covers: false, overlap: true},
		{a: "a.*", b: "a.b.c", covers: false, overlap: false},
		{a: "a.*", b: "*.b", covers: false, overlap: true},
		{a: "a.*", b: "a.>", covers: false, overlap: true},
		{a: "a.>", b: "a.*.c", covers: true, overlap: true},
		{a: "a.>", b: "a", covers: false, overlap: false},
		{a: ">", b: ">", covers: true, overlap: true},
	} {
		if got := Covers(test.a, test.b); got != test.covers {
			t.Errorf("Covers(%q, %q) = %t", test.a, test.b, got)
		}
		if Overlap(test.a, test.b) != test.overlap || Overlap(test.b, test.a) != test.overlap {
			t.Errorf("Overlap(%q, %q) must be %t in both orders", test.a, test.b, test.overlap)
		}
	}
}
