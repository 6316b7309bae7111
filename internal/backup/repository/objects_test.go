package repository

import (
	"bytes"
	"encoding/json"
	"slices"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

func TestScanIndexVisitsExactlyTheSelection(t *testing.T) {
	keys := []string{"a", "a\nb", `a"b`, "a/", "a/1", "a/2", "a<b", `a\`, "b", "é"}
	var index bytes.Buffer
	for _, key := range keys {
		if err := json.NewEncoder(&index).Encode(task.Object{Key: key}); err != nil {
			t.Fatal(err)
		}
	}

	for name, c := range map[string]struct {
		prefixes, keys, want []string
		after                string
	}{
		"all":                {want: keys},
		"every key":          {keys: keys, want: keys},
		"a key is no prefix": {keys: []string{"a/", "a"}, want: []string{"a", "a/"}},
		"absent keys":        {keys: []string{"0", "a/0", "a/15", "b", "z"}, want: []string{"b"}},
		"overlapping": {
			prefixes: []string{"a/1", "a/"}, keys: []string{"a/", "a/2", "é"}, want: []string{"a/", "a/1", "a/2", "é"},
		},
		"escaped in the index":  {prefixes: []string{"a<", "a\n"}, want: []string{"a\nb", "a<b"}},
		"a pattern is text":     {prefixes: []string{"a*"}},
		"after the last page's": {prefixes: []string{"a/"}, after: "a/1", want: []string{"a/2"}},
	} {
		var got []string
		ranges := task.ObjectSelection{Prefixes: c.prefixes, Keys: c.keys}.Ranges()

		err := scanIndex(bytes.NewReader(index.Bytes()), ranges, c.after, func(object task.Object) bool {
			got = append(got, object.Key)
			return true
		})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}

		if !slices.Equal(got, c.want) {
			t.Errorf("%s: keys = %q, want %q", name, got, c.want)
		}
	}
}
