// Package retention decides which copies of one stream or bucket to remove, and which to restore. It does no I/O.
package retention

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// A Copy is the state of the item in one run.
type Copy struct {
	// Run orders the copies.
	Run     string
	Started time.Time
	// Writer is the UID of the schedule that wrote the run.
	Writer   string
	Verified bool
	// Absent means that the run has shown that the item no longer exists or is not selected. That counts as a verified
	// copy without data. A run in which the item failed shows nothing, and has no Copy.
	Absent bool
	// Partial means that the copy lacks entries that could not be read, and Damaged that it has failed verification.
	Partial, Damaged bool
	// Unfinished means that a restore or a copy into the item had not finished. Such a copy is also Partial.
	Unfinished bool
	// Suspected means that the stream's replicas differed, so that the copy may lack messages of an earlier one.
	Suspected bool
	// WasVerified is true if the copy has ever passed a verification. One damaged file leaves the rest of it usable.
	WasVerified bool
	// Gaps counts the messages that are missing within a stream for no reason in its configuration. For identities, it
	// counts the seeds that were replaced.
	Gaps int
	// AllowsGaps means that clients can delete messages. A later gap is then no evidence of damage, although it is the
	// only trace of a damaged block that a server has dropped while it started.
	AllowsGaps bool
	// Chain is the same for the copies that can share a file without which none of them can be restored. It can be empty.
	Chain string
	// Pinned is true while a restore reads the copy. Released is true if the user has given up its hold.
	Pinned, Released bool
	// Weight falls when the item loses data. It is usually the number of entries.
	Weight int64
}

// The reasons for which an expired copy is held.
const (
	// BeforeLoss is one of the last copies from before the item vanished or was emptied.
	BeforeLoss = "BeforeLoss"
	// LastComplete is the last verified copy that lacks nothing, or the last from before a gap or a suspicion.
	LastComplete = "LastComplete"
	// Locked is a copy that Object Lock retains. Only the destination shows that.
	Locked = "Locked"
)

// collapse is the factor by which a stream or bucket must shrink to count as emptied. It is not enough to look for
// zero, because clients go on writing after a loss.
const collapse = 10

func newestFirst(copies []Copy) []Copy {
	return slices.SortedFunc(slices.Values(copies), func(a, b Copy) int { return strings.Compare(b.Run, a.Run) })
}

func onlyVerified(copies []Copy) []Copy {
	return slices.DeleteFunc(slices.Clone(copies), func(c Copy) bool { return !c.Verified })
}

func onlyFinished(copies []Copy) []Copy {
	return slices.DeleteFunc(slices.Clone(copies), func(c Copy) bool { return c.Unfinished })
}

// Expired returns the runs whose copies can be pruned, oldest first, and the reason for each expired copy that stays.
// Besides what the policy keeps, these always remain:
//
//   - the newest verified copy, and every copy after it
//   - the copies that the policy would keep if there were no unfinished ones
//   - pinned copies
//   - a spare copy, if the others all depend on one file
//   - the copies of another writer that are not adopted, which do not count for the policy either
func Expired(copies []Copy, policy task.Retention, now time.Time) (expired []string, held map[string]string) {
	if policy.KeepsAll() {
		return nil, nil
	}
	covered := slices.DeleteFunc(newestFirst(copies), func(c Copy) bool { return !policy.Covers(c.Run, c.Writer) })
	writers := map[string]bool{policy.Writer: true}
	for _, c := range covered {
		writers[c.Writer] = true
	}

	// Adopted copies can be those of a rehearsal, with old data, so they push out only copies of the same writer.
	kept := map[string]bool{}
	reasons := map[string]string{}
	for _, writer := range slices.Sorted(maps.Keys(writers)) {
		group := slices.DeleteFunc(slices.Clone(covered), func(c Copy) bool {
			return c.Writer != writer && c.Writer != policy.Writer
		})
		group = withoutEndedAbsences(group)
		keep(kept, group, policy, now)
		hold(reasons, onlyFinished(group), max(policy.KeepLast, 1))
		hold(reasons, group, max(policy.KeepLast, 1))
	}

	held = map[string]string{}
	for _, c := range slices.Backward(covered) {
		if kept[c.Run] || c.Absent {
			continue
		}
		if reasons[c.Run] != "" && !c.Released {
			held[c.Run] = reasons[c.Run]
		} else {
			expired = append(expired, c.Run)
		}
	}

	// A held copy can be months old, so it does not replace the spare of the copies that the policy keeps.
	spares := []string{
		spareCopy(covered, policy, func(run string) bool { return kept[run] }),
		spareCopy(covered, policy, func(run string) bool { return kept[run] || held[run] != "" }),
	}
	return slices.DeleteFunc(expired, func(run string) bool { return slices.Contains(spares, run) }), held
}

// spareCopy returns the newest copy of another chain, if the verified copies that remain all belong to one. Otherwise
// one damaged file would destroy them all. A policy that asks for a single copy gets no spare for it.
func spareCopy(newestFirst []Copy, policy task.Retention, remains func(run string) bool) string {
	var remaining, others []Copy
	for _, c := range onlyFinished(onlyVerified(newestFirst)) {
		switch {
		case c.Chain == "":
		case remains(c.Run):
			remaining = append(remaining, c)
		case !c.Released:
			others = append(others, c)
		}
	}

	isOfOtherChain := func(c Copy) bool { return c.Chain != remaining[0].Chain }
	isSingle := len(remaining) == 1 && policy.KeepsOne()
	if len(remaining) == 0 || isSingle || slices.ContainsFunc(remaining, isOfOtherChain) {
		return ""
	}
	if i := slices.IndexFunc(others, isOfOtherChain); i != -1 {
		return others[i].Run
	}
	return ""
}

// withoutEndedAbsences drops the runs in which the item was absent, if it came back afterwards.
func withoutEndedAbsences(newestFirst []Copy) []Copy {
	var copies []Copy
	cameBack := false
	for _, c := range newestFirst {
		if !c.Absent {
			cameBack = true
		} else if cameBack {
			continue
		}
		copies = append(copies, c)
	}
	return copies
}

// keep applies the policy without checking which schedule wrote the copies.
func keep(kept map[string]bool, newestFirst []Copy, policy task.Retention, now time.Time) {
	var verified, finished int
	hasDaily := map[string]bool{}
	for _, c := range newestFirst {
		newer := finished
		if c.Unfinished { // it pushes out only other unfinished copies
			newer = verified
		}

		isCounted := (c.Verified || c.WasVerified) && newer < policy.KeepLast
		isRecent := policy.KeepFor > 0 && now.Sub(c.Started) <= policy.KeepFor
		day := c.Started.UTC().Format(time.DateOnly)
		isDaily := !hasDaily[day] && c.canStandForItsDay(policy, now)
		if newer == 0 || isCounted || isRecent || isDaily || c.Pinned {
			kept[c.Run] = true
		}

		if isDaily && c.Verified {
			hasDaily[day] = true
		}
		if c.Verified {
			verified++
		}
		if c.Verified && !c.Unfinished {
			finished++
		}
	}
}

// canStandForItsDay reports whether the policy may keep the copy as that of its day.
func (c Copy) canStandForItsDay(policy task.Retention, now time.Time) bool {
	isInPeriod := policy.KeepDailyFor > 0 && now.Sub(c.Started) <= policy.KeepDailyFor
	return isInPeriod && (c.Verified || c.WasVerified) && !c.Unfinished && !c.Absent
}

// hold adds the reason for each copy that must outlive the policy. That includes unverified copies from before a loss,
// because verification may have failed only while the data existed.
func hold(reasons map[string]string, newestFirst []Copy, count int) {
	usable := slices.DeleteFunc(slices.Clone(newestFirst), func(c Copy) bool { return !c.Verified && !c.WasVerified })
	if i := slices.IndexFunc(usable, func(c Copy) bool { return !c.Partial }); i != -1 {
		reasons[usable[i].Run] = LastComplete
	}

	verified := onlyVerified(newestFirst)
	holdBeforeGaps(reasons, verified)
	complete := slices.DeleteFunc(slices.Clone(verified), func(c Copy) bool { return c.Partial })
	if len(complete) > 0 {
		reasons[complete[0].Run] = LastComplete
	}

	if i := slices.IndexFunc(complete, func(c Copy) bool { return !c.Suspected }); i != -1 {
		reasons[complete[i].Run] = LastComplete
	}

	holdBeforeCollapse(reasons, complete, count)
	holdBeforeCollapse(reasons, withoutDeclines(complete), count)
	holdBeforeCollapse(reasons, verified, count)
	if newest := slices.IndexFunc(newestFirst, func(c Copy) bool { return c.Verified }); newest != -1 {
		holdBeforeCollapse(reasons, newestFirst[newest:], count)
	}
}

// declineStep is the longest time between two copies that can belong to one loss.
const declineStep = 12 * time.Hour

// withoutDeclines drops the copies that were taken while the item kept shrinking, as during a mass deletion. Each of
// them is only a little smaller than the one before, which hides the size of the loss.
func withoutDeclines(newestFirst []Copy) (copies []Copy) {
	for i, c := range newestFirst {
		if i > 0 && i < len(newestFirst)-1 {
			newer := newestFirst[i-1]
			older := newestFirst[i+1]
			isShrinking := newer.Weight < c.Weight && c.Weight < older.Weight
			if isShrinking && c.Started.Sub(older.Started) <= declineStep {
				continue
			}
		}
		copies = append(copies, c)
	}
	return copies
}

// maxGapHolds bounds the holds for gaps that no client can have made.
const maxGapHolds = 3

// holdBeforeGaps holds the copies after which the gaps grew most, until the stream is as complete again. Clients can
// delete messages all the time, so the gaps that they may have made hold only two copies: that before the largest
// growth, and that before the latest, which an older and larger deletion would otherwise hide for good.
func holdBeforeGaps(reasons map[string]string, newestFirst []Copy) {
	allowed := map[string]int{}
	unexplained := map[string]int{}
	for i := 1; i < len(newestFirst); i++ {
		c := newestFirst[i]
		replaces := func(newer Copy) bool { return newer.Gaps <= c.Gaps && c.Weight <= collapse*newer.Weight }
		switch more := newestFirst[i-1].Gaps - c.Gaps; {
		case more <= 0 || slices.ContainsFunc(newestFirst[:i], replaces):
		case c.AllowsGaps:
			allowed[c.Run] = more
		default:
			unexplained[c.Run] = more
		}
	}
	if len(allowed) > 0 {
		reasons[slices.Max(slices.Collect(maps.Keys(allowed)))] = LastComplete
	}
	holdLargest(reasons, allowed, 1)
	holdLargest(reasons, unexplained, maxGapHolds)
}

func holdLargest(reasons map[string]string, growth map[string]int, count int) {
	runs := slices.Sorted(maps.Keys(growth))
	slices.SortStableFunc(runs, func(a, b string) int { return cmp.Compare(growth[b], growth[a]) })
	for _, run := range runs[:min(len(runs), count)] {
		reasons[run] = LastComplete
	}
}

// holdBeforeCollapse holds, for each collapse, up to count copies that are far larger than the newer ones.
func holdBeforeCollapse(reasons map[string]string, newestFirst []Copy, count int) {
	// Older copies are compared to the ceiling. larger counts those that were far above it.
	var ceiling, peak int64
	larger := 0
	for i, c := range newestFirst {
		peak = max(peak, c.Weight)
		if i > 0 && c.Weight > collapse*ceiling {
			reasons[c.Run] = BeforeLoss
			larger++
		} else {
			ceiling = max(ceiling, c.Weight)
		}
		if larger == count {
			ceiling = peak
			larger = 0
		}
	}
}
