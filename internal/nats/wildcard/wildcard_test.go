package wildcard

import "testing"

func TestCoversAndOverlap(t *testing.T) {
	for _, test := range []struct {
		a, b            string
		covers, overlap bool
	}{
		{"a.b", "a.b", true, true},
		{"a.b", "a.c", false, false},
		{"a.*", "a.b", true, true},
		{"a.b", "a.*", false, true},
		{"a.*", "a.b.c", false, false},
		{"a.*", "*.b", false, true},
		{"a.*", "a.>", false, true},
		{"a.>", "a.*.c", true, true},
		{"a.>", "a", false, false},
		{">", ">", true, true},
	} {
		if got := Covers(test.a, test.b); got != test.covers {
			t.Errorf("Covers(%q, %q) = %t", test.a, test.b, got)
		}
		if Overlap(test.a, test.b) != test.overlap || Overlap(test.b, test.a) != test.overlap {
			t.Errorf("Overlap(%q, %q) must be %t in both orders", test.a, test.b, test.overlap)
		}
	}
}
