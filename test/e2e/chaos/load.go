package chaos

import (
	"regexp"

	"github.com/holdfast-dev/holdfast/test/ledger"
)

// WarnsOfRepeats reports whether a wait has warned that this NATS consumer can deliver messages again.
func (h *History) WarnsOfRepeats(stream, consumer string) bool {
	title := regexp.QuoteMeta("/" + stream + "/" + consumer)
	return h.Mentions(regexp.MustCompile(title + ":[^:]* can deliver messages a second time"))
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
