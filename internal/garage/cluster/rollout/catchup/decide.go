package catchup

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// lull is how long after it was told a member that is idle counts: one that has just been told may not know.
const lull = 2 * time.Second

// Plan is what to do now.
type Plan struct {
	// Tell says that the members are to be told.
	Tell bool
	// Round is what is known of the round after this look, of those that were told.
	Round Round
}

// Decide says whether members are to be told, or who is done.
func Decide(w World, now time.Time) Plan {
	if !w.Told() {
		return Plan{Tell: true}
	}
	round := Round{Told: w.Round.Told, Done: slices.Clone(w.Round.Done)}
	var why []string
	for _, member := range w.Members {
		if slices.Contains(round.Done, member.Name) {
			continue
		}
		switch busy := member.busy(); {
		case busy != "":
			why = append(why, member.Name+" "+busy)
		case now.Sub(round.Told) < lull:
			why = append(why, member.Name+" has just been told to send what it missed")
		default:
			round.Done = append(round.Done, member.Name)
		}
	}
	round.Why = msgfmt.Reasons(why)
	return Plan{Round: round}
}

// busy says what keeps the member from being done.
func (m Member) busy() string {
	workers, known := m.Workers.Get()
	if !known {
		return "does not say whether it has sent what it missed: " + m.Workers.Why()
	}
	tables := adminapi.SyncWorkers(workers)
	for _, w := range tables {
		switch {
		case w.LastError != nil && w.ConsecutiveErrors > 0:
			return "fails to send what it missed: " + w.LastError.Message
		case w.Sends():
			return "is sending what it missed"
		}
	}
	if len(tables) == 0 {
		return "names no worker that would send what it missed"
	}
	return ""
}
