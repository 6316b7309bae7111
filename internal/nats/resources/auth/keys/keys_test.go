package keys

import (
	"strings"
	"testing"
)

func TestChoose(t *testing.T) {
	signers := Signers{{Public: "old", Retiring: true}, {Public: "a"}, {Public: "b"}}
	for name, tc := range map[string]struct{ current, accepted, want string }{
		"first JWT, servers unknown":       {current: "", want: "a"},
		"first JWT during a rotation":      {current: "", accepted: "old", want: "old"},
		"an active key is kept":            {current: "b", accepted: "old a b", want: "b"},
		"retiring, servers unknown":        {current: "old", want: "old"},
		"retiring, successor not accepted": {current: "old", accepted: "old", want: "old"},
		"retiring, successor accepted":     {current: "old", accepted: "old b", want: "b"},
		"an outdated server returns":       {current: "a", accepted: "old", want: "old"},
		"the current key was removed":      {current: "removed", want: "a"},
	} {
		if got := signers.Choose(tc.current, strings.Fields(tc.accepted)).Public; got != tc.want {
			t.Errorf("%s: got %s, want %s", name, got, tc.want)
		}
	}
}
