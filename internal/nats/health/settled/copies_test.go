package settled

import (
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

func TestCopiesAdvanceOnlyWhileMessagesArrive(t *testing.T) {
	at := func(title string, position, target uint64) Copy {
		return Copy{Title: title, Server: "x", Position: position, Target: target, Backlog: true}
	}
	for name, c := range map[string]struct {
		copies func(minute uint64) Copies
		stalls bool
	}{
		"only clients write":      {copies: func(m uint64) Copies { return Copies{at("A", 627, 1500+m)} }, stalls: true},
		"slower than the clients": {copies: func(m uint64) Copies { return Copies{at("A", m, 1500+9*m)} }, stalls: false},
		"a small one follows a large one": {
			copies: func(m uint64) (copies Copies) {
				if m < 5 {
					copies = append(copies, at("A", 9_995_999+1000*m, 10_000_000))
				}
				if m >= 3 {
					copies = append(copies, at("B", 100*m, 1_000_000))
				}
				return copies
			},
			stalls: false,
		},
		"many take turns": {
			copies: func(m uint64) (copies Copies) {
				for i := m; i < 99; i++ {
					copies = append(copies, at(string(rune('A'+i)), 0, 10+i))
				}
				return copies
			},
			stalls: false,
		},
	} {
		var record *common.Progress
		stalls := false
		for minute := range uint64(60) {
			now := time.Unix(int64(60*minute), 0)
			record = wait.Track(record, c.copies(minute).Measure(), now)
			stalls = stalls || !now.Before(wait.StallsAt(record))
		}

		if stalls != c.stalls {
			t.Errorf("%s: stalls is %t", name, stalls)
		}
	}
}
