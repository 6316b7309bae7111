package discard

import (
	"strings"
	"testing"
)

func TestRelease(t *testing.T) {
	for _, c := range []struct{ current, desired, wanted, kept string }{
		{current: "a b", desired: "c", wanted: "a", kept: "b"},
		{current: "x.>", desired: "y.a", wanted: "x.a"},
		{current: "x.a", desired: "y.a", wanted: "x.>"},
		{current: "x.*", desired: "y.a", wanted: "*.a"},
		{current: "x.>", desired: "x.b y.a", wanted: "x.a", kept: "x.b"},
		{current: "x.*", desired: "y.a", wanted: "x x.a.b", kept: "x.*"},
		{current: "x.a", desired: "x.>", wanted: "x.a", kept: "x.a"},
		{current: "x.*", desired: "*.b", wanted: "x.a", kept: "x.*"},
	} {
		got := Release(strings.Fields(c.current), strings.Fields(c.desired), strings.Fields(c.wanted))
		if strings.Join(got, " ") != c.kept {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
