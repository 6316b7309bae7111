package retention

import (
	"cmp"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// Choose returns the run with the verified copy to restore, or "". doubt is why the user must confirm that choice, and
// vanished is true if the item no longer existed in the latest run and nothing else is in doubt. own is the UID of the
// restore's schedule, if it names one.
func Choose(copies []Copy, choice task.Choice, own string) (run, doubt string, vanished bool) {
	copies = newestFirst(copies)
	vanished = len(copies) > 0 && copies[0].Absent
	verified := slices.DeleteFunc(onlyVerified(copies), func(c Copy) bool { return c.Absent })
	if isDeleted := vanished && choice == task.Newest; isDeleted || len(verified) == 0 {
		return "", "", isDeleted
	}
	if choice == task.Newest {
		return verified[0].Run, "", false
	}
	run, doubt = compare(verified, choice, own)
	if vanished && doubt == "" && choice == "" {
		return run, "run " + copies[0].Run + " no longer has it", true
	}
	return run, doubt, false
}

// compare looks for signs that the newest verified copy is not the one that the user wants.
func compare(verified []Copy, choice task.Choice, own string) (run, doubt string) {
	// After a loss, the schedule may have backed up the emptied servers before the user restores.
	chosen := verified[0]
	if i := slices.IndexFunc(verified, func(c Copy) bool { return c.Weight > 2*chosen.Weight }); i != -1 {
		if choice != task.BeforeLoss {
			return chosen.Run, "its newest copy has less than half the entries of that in " + verified[i].Run
		}
		// Clients go on writing after a loss, so a copy that is merely larger can be from after it too.
		peak := slices.MaxFunc(verified, func(a, b Copy) int { return cmp.Compare(a.Weight, b.Weight) }).Weight
		verified = verified[slices.IndexFunc(verified, func(c Copy) bool { return 2*c.Weight >= peak }):]
		chosen = verified[0]
	}
	// The copy of a schedule in a rehearsal cluster writes new runs with old data.
	other := slices.IndexFunc(verified, func(c Copy) bool { return c.Writer != chosen.Writer && c.Weight > 0 })
	if other != -1 && chosen.Writer != own {
		return chosen.Run, "its copy is from another schedule object than " + verified[other].Run +
			", and may be a rehearsal's with old data"
	}
	return chosen.Run, ""
}
