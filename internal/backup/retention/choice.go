package retention

import (
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// suspectShrinkage is the factor by which an item must shrink for a restore to ask which copy the user wants.
const suspectShrinkage = 2

// Choose returns the run with the verified copy to restore, or "". doubt is why the user must confirm that choice, and
// vanished is true if the item no longer existed in the latest run and nothing else is in doubt. own is the UID of the
// restore's schedule, if it names one. An unfinished copy is chosen only if there is no other.
func Choose(copies []Copy, choice task.Choice, own string) (run, doubt string, vanished bool) {
	copies = newestFirst(copies)
	vanished = len(copies) > 0 && copies[0].Absent
	verified := slices.DeleteFunc(onlyVerified(copies), func(c Copy) bool { return c.Absent })
	if vanished && choice == task.Newest {
		return "", "", true
	}
	if len(verified) == 0 {
		return "", "", false
	}

	if finished := onlyFinished(verified); len(finished) > 0 {
		verified = finished
	}

	chosen := verified[0]
	earlier, why := beforeLoss(verified, vanished, choice)
	switch choice {
	case task.Newest:
		return chosen.Run, checkUnfinished(onlyVerified(copies), chosen), false
	case task.BeforeLoss:
		return verified[earlier].Run, "", false
	}

	doubts := []string{why, checkWriter(verified, own), checkUnfinished(copies, chosen), checkNewest(copies, chosen)}
	doubts = slices.DeleteFunc(doubts, func(doubt string) bool { return doubt == "" })
	doubt = strings.Join(doubts, ", and ")
	if vanished && doubt == "" {
		return chosen.Run, "run " + copies[0].Run + " no longer has it", true
	}
	return chosen.Run, doubt, false
}

// checkUnfinished doubts the chosen copy if a newer, unfinished one has more. Clients have then used the item since.
func checkUnfinished(newestFirst []Copy, chosen Copy) string {
	for _, c := range newestFirst {
		if c.Unfinished && c.Run > chosen.Run && c.Weight > chosen.Weight {
			return "its newer copy in " + c.Run + " has more entries, but was taken after an unfinished restore or copy, " +
				"so only naming that run selects it"
		}
	}
	return ""
}

// checkNewest doubts the chosen copy if it is unfinished, or if a newer one that failed verification may have more.
func checkNewest(newestFirst []Copy, chosen Copy) string {
	if chosen.Unfinished {
		return "all of its verified copies were taken after an unfinished restore or copy"
	}

	newest := onlyFinished(newestFirst)[0]
	if newest.Damaged {
		return "its newer copy in " + newest.Run + " is damaged, but may have more"
	}
	if newest.Partial && !newest.Verified {
		return "its newer copy in " + newest.Run + " is incomplete, but may have more"
	}
	return ""
}

// beforeLoss returns the index of the last copy from before the latest loss, and the sign of that loss. The schedule
// may have backed up the emptied servers before the user restores.
func beforeLoss(verified []Copy, vanished bool, choice task.Choice) (int, string) {
	newest := verified[0]
	factor := int64(suspectShrinkage)
	if vanished { // the disappearance is the loss, unless the item was emptied before
		factor = collapse
	}
	if i := slices.IndexFunc(verified, func(c Copy) bool { return c.Weight > factor*newest.Weight }); i != -1 {
		i = startOfDecline(verified, i)
		return i, "its newest copy has less than half the entries of that in " + verified[i].Run
	}

	// A message that a client may have deleted is a loss only with other evidence, or if the user says that there was one.
	isMoreComplete := func(c Copy) bool {
		gapsAreLoss := !c.AllowsGaps || newest.Suspected || choice == task.BeforeLoss
		return !c.Partial && (newest.Partial || gapsAreLoss && c.Gaps < newest.Gaps)
	}
	i := slices.IndexFunc(verified, isMoreComplete)
	if i == -1 {
		return 0, ""
	}

	why := "its last complete copy is in " + verified[i].Run
	if verified[i].Weight <= newest.Weight { // going back would lose more than it gains
		return 0, why
	}
	return i, why
}

// startOfDecline returns the index of the copy from before the decline during which copy i was taken. It returns i if
// there was none, or if that copy has at most a tenth more, because going back also loses what was written in between.
func startOfDecline(newestFirst []Copy, i int) int {
	c := newestFirst[i]
	peak := lists.FirstOrZero(withoutDeclines(newestFirst), func(other Copy) bool { return other.Run <= c.Run })
	if peak.Weight <= c.Weight+c.Weight/10 {
		return i
	}
	return slices.IndexFunc(newestFirst, func(other Copy) bool { return other.Run == peak.Run })
}

// checkWriter doubts the first copy if a schedule in a rehearsal cluster may have written it.
func checkWriter(verified []Copy, own string) string {
	other := slices.IndexFunc(verified, func(c Copy) bool { return c.Writer != verified[0].Writer && c.Weight > 0 })
	if other == -1 || verified[0].Writer == own {
		return ""
	}
	return "its copy is from another schedule object than " + verified[other].Run + ", such as a rehearsal's with old data"
}
