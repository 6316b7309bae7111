package backups

import (
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/retention"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
)

// nextRun stands for the run of the next backup. It sorts after the name of every real run.
const nextRun = "~"

// Expiring returns the runs, oldest first, that a change of the retention rules from before to after lets the next
// backup prune, whether that backup succeeds or fails. It is an upper bound: only the destination shows which runs
// are pinned, or have the last copy of an emptied stream or bucket. known is the schedule's status.runs, which can
// omit the oldest.
func Expiring(schedule string, known []v1alpha1.Run, before, after task.Retention, now time.Time) (lost loss.Loss) {
	if !isTighter(before, after) {
		return nil
	}
	if len(known) >= v1alpha1.MaxRuns {
		lost = append(lost, loss.Unknown("schedule", schedule, "older backup"))
	}

	// A run that the old rules seem to remove can be from before a stream was emptied. How many of those stay depends on
	// keepLast, and on the other adopted runs.
	runs := make([]retention.Copy, 0, len(known))
	mayLoseProtection := map[string]bool{}
	for _, run := range known {
		runs = append(runs, retention.Copy{
			Run:      run.Name,
			Started:  ptr.Deref(run.StartedAt, metav1.Time{}).Time,
			Verified: run.Verified,
			Writer:   run.ScheduleUID,
		})
		mayBeAdopted := after.AdoptUntil > before.AdoptUntil && run.ScheduleUID != after.Writer
		mayLoseProtection[run.Name] = keepsFewer(before, after) || mayBeAdopted
	}

	newlyExpired := func(runs []retention.Copy) []string {
		anyway, _ := retention.Expired(runs, before, now)
		expired, _ := retention.Expired(runs, after, now)
		return slices.DeleteFunc(expired, func(name string) bool {
			return slices.Contains(anyway, name) && !mayLoseProtection[name]
		})
	}

	next := retention.Copy{Run: nextRun, Started: now, Verified: true, Writer: after.Writer}
	names := slices.Concat(newlyExpired(runs), newlyExpired(append(runs, next)))
	// Predict again for an item that has failed in every partial run, and so has copies only in the complete ones.
	for i, run := range known {
		runs[i].Verified = run.Verified && !run.Partial
	}

	names = slices.Concat(names, newlyExpired(runs), newlyExpired(append(runs, next)))
	for _, name := range lists.Unique(names) {
		lost = append(lost, loss.Whole("backup", name))
	}
	return lost
}

// Released returns the held copies that the policy gives up.
func Released(held []v1alpha1.HeldCopy, policy task.Retention) (lost loss.Loss) {
	for _, c := range held {
		if policy.Releases(c.LossToken) {
			lost = append(lost, loss.Whole("backup", c.Run+" of "+ItemName(c.Item)))
		}
	}
	return lost
}

// Discarded returns the streams and buckets whose copies a change of the policy discards.
func Discarded(before, after task.Retention) (lost loss.Loss) {
	for _, discard := range after.Discards() {
		if !slices.Contains(before.Discards(), discard) {
			lost = append(lost, loss.Unknown("folder", discard.Folder, "backup"))
		}
	}
	return lost
}

// isTighter reports whether the rules in after can prune a run that those in before keep.
func isTighter(before, after task.Retention) bool {
	if after.KeepsAll() {
		return false
	}
	keepsShorter := after.KeepFor < before.KeepFor || after.KeepDailyFor < before.KeepDailyFor
	adoptsMore := after.AdoptUntil > before.AdoptUntil
	return before.KeepsAll() || keepsFewer(before, after) || keepsShorter || adoptsMore
}

// keepsFewer reports whether keepLast is lowered. It counts as at least 1, because the newest verified run always
// stays.
func keepsFewer(before, after task.Retention) bool { return max(after.KeepLast, 1) < before.KeepLast }
