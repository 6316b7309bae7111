package msgfmt

import (
	"strings"
	"testing"
)

func TestLists(t *testing.T) {
	for name, tc := range map[string]struct {
		join func([]string) string
		list string
		want string
	}{
		"no name":       {Names, "", ""},
		"one name":      {Names, "a", "a"},
		"five names":    {Names, "abcde", "a, b, c, d, e"},
		"seven names":   {Names, "abcdefg", "a, b, c, d, e and 2 more"},
		"three whys":    {Reasons, "abc", "a; b; c"},
		"four whys":     {Reasons, "abcd", "a; b; c; and 1 more"},
		"no why at all": {Reasons, "", ""},
		"five clauses":  {Clauses, "abcde", "a; b; c; d; e"},
		"six clauses":   {Clauses, "abcdef", "a; b; c; d; e; and 1 more"},
	} {
		t.Run(name, func(t *testing.T) {
			if got := tc.join(strings.Split(tc.list, "")); got != tc.want {
				t.Errorf("got %q, want %q", got, tc.want)
			}
		})
	}
}

func TestWithin(t *testing.T) {
	for bytes, want := range map[int]string{13: "a, b, c, d, e", 12: "a and 4 more", 0: "a and 4 more"} {
		if got := Within(strings.Split("abcde", ""), bytes); got != want {
			t.Errorf("in %d bytes: %q, want %q", bytes, got, want)
		}
	}
	if got := Within(nil, 0); got != "" {
		t.Errorf("of nothing: %q", got)
	}
}

func TestTruncate(t *testing.T) {
	for text, want := range map[string]string{"": "", "abc": "abc", "abcd": "abc", "abé": "ab", "a\xffc": "ac"} {
		if got := Truncate(text, 3); got != want {
			t.Errorf("%q to 3 bytes is %q, want %q", text, got, want)
		}
	}
}
