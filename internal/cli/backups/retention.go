package backups

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
)

// Expiring returns the runs, oldest first, that the rules before keep and the rules after do not. It is an upper bound:
// only the destination shows which runs have the last copy of an emptied stream or bucket.
func Expiring(runs []v1alpha1.Run, before, after v1alpha1.Retention, now time.Time) (lost loss.Loss) {
	var newer int32 // verified runs
	for _, run := range slices.Backward(runs) {
		keeps := func(rules v1alpha1.Retention) bool {
			return rules == v1alpha1.Retention{} || run.Verified && newer < max(rules.KeepLast, 1) ||
				run.StartedAt != nil && run.StartedAt.AddDate(0, 0, int(rules.KeepDays)).After(now)
		}
		if keeps(before) && !keeps(after) {
			lost = slices.Insert(lost, 0, loss.Whole("backup", run.Name))
		}
		if run.Verified {
			newer++
		}
	}
	return lost
}
