package keys

import (
	"strings"
	"testing"
)

func TestChoose(t *testing.T) {
	signers := Signers{{Public: "old", Retiring: true}, {Public: "a"}, {Public: "b"}}
	for name, tc := range map[string]struct{ current, accepted, want string }{
		"first JWT, servers unknown":       {"", "", "a"},
		"first JWT during a rotation":      {"", "old", "old"},
		"an active key is kept":            {"b", "old a b", "b"},
		"retiring, servers unknown":        {"old", "", "old"},
		"retiring, successor not accepted": {"old", "old", "old"},
		"retiring, successor accepted":     {"old", "old b", "b"},
		"an outdated server returns":       {"a", "old", "old"},
		"the current key was removed":      {"removed", "", "a"},
	} {
		if got := signers.Choose(tc.current, strings.Fields(tc.accepted)).Public; got != tc.want {
			t.Errorf("%s: got %s, want %s", name, got, tc.want)
		}
	}
}
