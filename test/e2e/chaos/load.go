package chaos

import (
	"regexp"
	"time"

	"github.com/holdfast-dev/holdfast/test/ledger"
)

// WarnsOfRepeats reports whether a wait has warned that this NATS consumer can deliver messages again, and the
// cluster had yet to recover from that at the elapsed time.
func (h *History) WarnsOfRepeats(stream, consumer string, at time.Duration) bool {
	title := regexp.QuoteMeta("/" + stream + "/" + consumer)
	return h.MentionsInRound(regexp.MustCompile(title+":[^:]* can deliver messages a second time"), at)
}

// StalledCounters returns the names of the load generator's counters that have not risen between two reports.
func StalledCounters(before, now ledger.Change) (names []string) {
	for _, count := range before.Counts {
		if now.Count(count.Name) <= count.Number {
			names = append(names, count.Name)
		}
	}
	return names
}
