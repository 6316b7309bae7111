package gates_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/internal/kit/gates"
)

func TestClosedReturnsAllBlockingGatesInOrder(t *testing.T) {
	above := func(limit int) func(int) (string, bool) {
		return func(input int) (string, bool) { return "above the limit", input > limit }
	}
	checks := []gates.Check[int]{
		{Name: "Third", Blocks: above(3)}, {Name: "First", Blocks: above(1)}, {Name: "Second", Blocks: above(2)},
	}
	for name, c := range map[string]struct {
		input int
		want  []gates.Gate
	}{
		"none blocks":       {1, nil},
		"one in the middle": {2, []gates.Gate{{Name: "First", Why: "above the limit"}}},
		"all": {4, []gates.Gate{
			{Name: "Third", Why: "above the limit"}, {Name: "First", Why: "above the limit"},
			{Name: "Second", Why: "above the limit"},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			if diff := cmp.Diff(c.want, gates.Closed(c.input, checks)); diff != "" {
				t.Error(diff)
			}
		})
	}
}
