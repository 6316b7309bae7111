package discard

import (
	"strings"
	"testing"
)

func TestRelease(t *testing.T) {
	for _, c := range []struct{ current, desired, wanted, kept string }{
		{"a b", "c", "a", "b"},
		{"x.>", "y.a", "x.a", ""},
		{"x.a", "y.a", "x.>", ""},
		{"x.*", "y.a", "*.a", ""},
		{"x.>", "x.b y.a", "x.a", "x.b"},
		{"x.*", "y.a", "x x.a.b", "x.*"},
		{"x.a", "x.>", "x.a", "x.a"},
		{"x.*", "*.b", "x.a", "x.*"},
	} {
		got := Release(strings.Fields(c.current), strings.Fields(c.desired), strings.Fields(c.wanted))
		if strings.Join(got, " ") != c.kept {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
