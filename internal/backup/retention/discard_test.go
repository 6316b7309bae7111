package retention

import (
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

func TestDiscarded(t *testing.T) {
	// The runs a, b, c and so on get real names that end in their letter.
	name := func(letter string) string { return "20300101T000000Z-" + letter }
	const folder = "streams/team/ORDERS"
	for title, c := range map[string]struct{ runs, folder, until, want string }{
		"a vanished item":          {runs: "5 5? 5 -", folder: folder, until: "c", want: "abc"},
		"all of its source":        {runs: "5 - -", folder: "streams/team/*", until: "c", want: "a"},
		"lost after a wildcard":    {runs: "5 5 -", folder: "streams/team/*", until: "b"},
		"an item that exists":      {runs: "5 5", folder: folder, until: "b"},
		"an item that came back":   {runs: "5 - 5?", folder: folder, until: "b"},
		"a later item of the name": {runs: "5 - 5 -", folder: folder, until: "b"},
		"a run in the future":      {runs: "5 -", folder: folder, until: "z"},
		"another item":             {runs: "5 -", folder: "streams/team/ORDER", until: "b"},
		"another source":           {runs: "5 -", folder: "streams/tea/*", until: "b"},
		"all sources":              {runs: "5 -", folder: "streams/*/*", until: "b"},
		"a pinned copy":            {runs: "5! 5 -", folder: folder, until: "c", want: "b"},
		"another writer's copy":    {runs: "5* 5 -", folder: folder, until: "c", want: "b"},
		"absent for another only":  {runs: "5 -*", folder: folder, until: "a"},
	} {
		copies := daily(c.runs)
		for i := range copies {
			copies[i].Run = name(copies[i].Run)
		}
		policy := task.Retention{Released: fmt.Sprintf("6f1c09a4be72,%s@%s", c.folder, name(c.until))}

		got := strings.ReplaceAll(strings.Join(Discarded(copies, policy, folder), ""), name(""), "")

		if got != c.want {
			t.Errorf("%s: discarded = %q, want %q", title, got, c.want)
		}
	}
}
