package tuning

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

func TestDecide(t *testing.T) {
	has := func(count, rest string) map[string]fact.Fact[string] {
		return map[string]fact.Fact[string]{"count": fact.Known(count), "rest": fact.Known(rest)}
	}
	wanted := map[string]string{"count": "4", "rest": "2"}
	for name, c := range map[string]struct {
		world World
		want  Plan
	}{
		"nothing is wanted": {World{Members: []Member{{Name: "a"}}}, Plan{}},
		"all have it":       {World{Wanted: wanted, Members: []Member{{Name: "a", Has: has("4", "2")}, {Name: "b", Has: has("4", "2")}}}, Plan{}},
		"some have it": {
			World{Wanted: wanted, Members: []Member{{Name: "a", Has: has("1", "0")}, {Name: "b", Has: has("4", "3")}}},
			Plan{Set: []Setting{{"a", "count", "4", "1"}, {"a", "rest", "2", "0"}, {"b", "rest", "2", "3"}}},
		},
		"of one nothing is known": {
			World{Wanted: wanted, Members: []Member{{Name: "a", Has: map[string]fact.Fact[string]{
				"count": fact.Known("1"), "rest": fact.Unknown[string]("no such thing"),
			}}}},
			Plan{Set: []Setting{{"a", "count", "4", "1"}}, Unknown: []string{"rest of a is not known: no such thing"}},
		},
		"a node is being taken away": {World{Wanted: wanted, Members: []Member{{Name: "a", Has: has("1", "0")}}, Drained: "b"}, Plan{}},
	} {
		t.Run(name, func(t *testing.T) {
			if diff := cmp.Diff(c.want, Decide(c.world)); diff != "" {
				t.Error(diff)
			}
		})
	}
}
