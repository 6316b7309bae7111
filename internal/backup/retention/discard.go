package retention

import (
	"slices"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// Discarded returns the runs, oldest first, whose copies of the item in a folder the user has discarded before they
// expire. That applies only to an item that the newest run no longer has, and that has no copy after the run which the
// user has named. So a mistyped name spares live data, and a forgotten annotation spares later data of the same name.
// Pinned copies stay, as do those of another writer that are not adopted.
func Discarded(copies []Copy, policy task.Retention, folder string) (runs []string) {
	discards := slices.DeleteFunc(policy.Discards(), func(d task.Discard) bool { return !d.Matches(folder) })
	if len(discards) == 0 {
		return nil
	}
	covered := slices.DeleteFunc(newestFirst(copies), func(c Copy) bool { return !policy.Covers(c.Run, c.Writer) })
	last := slices.IndexFunc(covered, func(c Copy) bool { return !c.Absent })
	if last <= 0 {
		return nil
	}
	applies := func(d task.Discard) bool {
		known := covered[last].Run
		if d.Folder != folder { // a wildcard is no consent for an item that existed when the user gave it
			known = covered[last-1].Run
		}
		return known <= d.Until && d.Until <= covered[0].Run
	}
	if !slices.ContainsFunc(discards, applies) {
		return nil
	}

	for _, c := range slices.Backward(covered) {
		if !c.Absent && !c.Pinned {
			runs = append(runs, c.Run)
		}
	}
	return runs
}
