package wildcard

import "testing"

func TestRename(t *testing.T) {
	for _, tc := range []struct{ subject, local, part, want string }{
		{"a.>", "", "a.b.>", "a.b.>"},
		{"a", "x", "a", "x"},
		{"a.*", "in.*", "a.eu", "in.eu"},
		{"a.>", "x.>", "a.b.*.>", "x.b.*.>"},
		{"a.*.>", "a.x.*.>", "a.*.c", "a.x.*.c"},
		{"a.*.*", "x.$2.$1", "a.b.*", "x.*.b"},
		{"a.*.*.*", "x.$3.$2.$1", "a.*.c.*", "x.$2.c.$1"},
		{"$JS.*", "$JS.x.*", "$JS.b", "$JS.x.b"},
		{"a.>.*", "x.*", "a.b", "x.$1"},    // an invalid subject
		{"a.*", "x.$5.>", "a.b", "x.$5.>"}, // an invalid local subject
	} {
		if got := Rename(tc.subject, tc.local, tc.part); got != tc.want {
			t.Errorf("Rename(%q, %q, %q) = %q, want %q", tc.subject, tc.local, tc.part, got, tc.want)
		}
	}
}
