package wait

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/redact"
)

const (
	// Standstill is how long work may go without advancing before it needs the user.
	Standstill = 10 * time.Minute
	// MeasureInterval is the least time between two changes of a wait's progress, each of which is a status write.
	MeasureInterval = time.Minute
)

// A Measure is one reading of long work. The zero value means that the reading failed, and does not count as progress.
type Measure struct {
	// Item is what the work is busy with, such as a stream, and Position how far it has come. They are only shown.
	Item, Position string
	// Left has the amounts of work that remain. Negate a counter that rises.
	//
	// The work advances when any amount falls below its lowest earlier value, so a queue that client writes raise and
	// lower does not count. If one queue drains into another, list it first: while an amount falls, the later amounts
	// may grow, and their lowest values are forgotten.
	//
	// No series of readings can therefore imitate progress for ever.
	Left []int64
	// Attempt changes when the amounts start over, as after a restart of the process. That alone is not progress.
	Attempt string
	// Stage counts the parts of the work that have ended, if it has parts with amounts of their own. The work advances
	// when the count exceeds what it has been since the last advance, so repeating a part does not count.
	Stage int
	// Active is true if the server itself reports that it has just done some of the work.
	Active bool
	// Timer, if set, is a time before which the work need not advance. It must not follow the clock.
	Timer time.Time
}

// Measuring returns a copy of the wait with a reading. It keeps the timer, attempt and stage that the wait already has.
func (w Wait) Measuring(m Measure) Wait {
	m.Attempt = w.Measure.Attempt + m.Attempt
	m.Stage += w.Measure.Stage
	timer := w.Measure.Timer
	w.Measure = m
	return w.Until(timer)
}

// Until returns a copy of the wait with a known timer. Of several, the latest counts.
func (w Wait) Until(timer time.Time) Wait {
	if timer.After(w.Measure.Timer) {
		w.Measure.Timer = timer
	}
	return w
}

// Track returns the record of some work after a reading. previous is nil if the work has just begun. The record changes
// at most once in a MeasureInterval, and not at all while the work stands still.
func Track(previous *common.Progress, m Measure, now time.Time) *common.Progress {
	stamp := metav1.NewTime(now.Truncate(time.Second))
	if previous == nil {
		first := common.Progress{AdvancedAt: stamp, MeasuredAt: stamp}
		first.Checkpoint = checkpoint{Stage: m.Stage}.startingAt(m).String()
		describe(&first, m)
		return &first
	}
	if now.Sub(previous.MeasuredAt.Time) < MeasureInterval {
		return previous
	}

	next := *previous
	checkpoint, advanced := parseCheckpoint(previous.Checkpoint).after(m)
	next.Checkpoint = checkpoint.String()
	describe(&next, m)
	if advanced {
		next.AdvancedAt = stamp
	}

	// Client writes can change the item and the position, so those are no reason for a write.
	if !advanced && next.Checkpoint == previous.Checkpoint && next.Timer.Equal(previous.Timer) {
		return previous
	}
	next.MeasuredAt = stamp
	return &next
}

// resumeTime allows for two readings that can be compared. The first can take a minute, and Track can skip one.
const resumeTime = 4 * MeasureInterval

// resume returns the record of work that could not be watched for a while, with enough time left to show an advance.
// The work gets that time once after each advance, so that it still needs the user if it keeps failing.
func resume(record *common.Progress, now time.Time) *common.Progress {
	end := now.Add(resumeTime)
	checkpoint := parseCheckpoint(record.Checkpoint)
	if checkpoint.Resumed || !StallsAt(record).Before(end) {
		return record
	}

	checkpoint.Resumed = true
	next := *record
	next.Checkpoint = checkpoint.String()
	describe(&next, Measure{Timer: end.Add(-Standstill)})
	return &next
}

// wasUnobserved reports whether the operator was down when the wait became due, and the reading does not tell whether
// the work advanced meanwhile. A running operator marks a standstill on time.
func wasUnobserved(w common.Wait, m Measure, now time.Time) bool {
	if w.NeedsUser || !IsMeasured(w) || now.Sub(StallsAt(w.Progress)) < MeasureInterval {
		return false
	}

	before := parseCheckpoint(w.Progress.Checkpoint)
	return len(before.Lows) > 0 && !before.isComparable(m)
}

// describe copies what the reading knows. A timer stays after its end, because the standstill counts from there.
func describe(p *common.Progress, m Measure) {
	if m.Item != "" {
		p.Item = msgfmt.Truncate(redact.Text(m.Item), maxName)
		p.Position = msgfmt.Truncate(redact.Text(m.Position), maxName)
	}

	timer := m.Timer.Truncate(time.Second)
	if timer.After(standingSince(p)) {
		p.Timer = &metav1.Time{Time: timer}
	}
}

// standingSince returns the start of the present standstill. It is in the future while a timer runs.
func standingSince(p *common.Progress) time.Time {
	if p.Timer != nil && p.Timer.After(p.AdvancedAt.Time) {
		return p.Timer.Time
	}
	return p.AdvancedAt.Time
}

// StallsAt returns when the work starts to need the user, unless it advances.
func StallsAt(p *common.Progress) time.Time { return standingSince(p).Add(Standstill) }

// DescribeProgress returns the item and its position, or "" if the wait has none.
func DescribeProgress(w common.Wait) string {
	if w.Progress == nil || w.Progress.Item == "" {
		return ""
	}
	return w.Progress.Item + " is at " + w.Progress.Position
}

// Cause returns the cause of a wait. For work that stands still, it adds since when and where.
func Cause(w common.Wait) string {
	cause := cmp.Or(w.Cause, w.Gate)
	if !w.NeedsUser || w.Progress == nil {
		return cause
	}

	standstill := "no progress since " + w.Progress.AdvancedAt.UTC().Format(time.RFC3339)
	return strings.TrimSuffix(cause, ".") + "; " + msgfmt.Because(standstill, DescribeProgress(w))
}

// A checkpoint has what a reading must improve on to show an advance. The zero value has seen no reading.
type checkpoint struct {
	// Lows are the values that the amounts of the Attempt must fall below.
	Attempt string  `json:"attempt,omitempty"`
	Lows    []int64 `json:"lows,omitempty"`
	// Firm is the number of leading lows that can only fall. The next reading replaces the others, because a queue
	// still grows shortly after the work begins, and after its source has ended.
	Firm  int `json:"firm,omitempty"`
	Stage int `json:"stage,omitempty"`
	// Resumed is true if the work has had its resumeTime since it last advanced.
	Resumed bool `json:"resumed,omitempty"`
	// Gate is that of the work, while the wait for a failure keeps its record.
	Gate string `json:"gate,omitempty"`
}

func attemptOf(m Measure) string {
	const digits = 8
	return digest.Of(m.Attempt)[:digits]
}

// startingAt returns the checkpoint with the amounts of a first reading, if that has any.
func (c checkpoint) startingAt(m Measure) checkpoint {
	if len(m.Left) > 0 {
		c.Attempt = attemptOf(m)
		c.Lows = m.Left
		c.Firm = 0
	}
	return c
}

func (c checkpoint) hasReading() bool { return len(c.Lows) > 0 || c.Stage > 0 }

func (c checkpoint) isComparable(m Measure) bool {
	return len(m.Left) > 0 && len(m.Left) == len(c.Lows) && attemptOf(m) == c.Attempt
}

// after returns the checkpoint after a reading, and whether that shows an advance.
func (c checkpoint) after(m Measure) (checkpoint, bool) {
	next, fell := c.afterAmounts(m)
	advanced := fell || m.Active || m.Stage > c.Stage
	if advanced {
		next.Stage = m.Stage
		next.Resumed = false
	}
	return next, advanced
}

// afterAmounts returns the checkpoint with the next lows, and whether an amount has fallen.
func (c checkpoint) afterAmounts(m Measure) (checkpoint, bool) {
	if !c.isComparable(m) {
		return c.startingAt(m), false
	}

	next := c
	kept := c.Firm
	next.Firm = len(c.Lows)
	fell := false
	for i, left := range m.Left {
		if left < c.Lows[i] {
			kept = min(c.Firm, i)
			next.Firm = i + 1
			fell = true
			break
		}
	}

	next.Lows = slices.Concat(c.Lows[:kept], m.Left[kept:])
	return next, fell
}

// String encodes the checkpoint for the status. The zero value is "".
func (c checkpoint) String() string {
	encoded, _ := json.Marshal(c) // cannot fail for numbers and strings
	if string(encoded) == "{}" {
		return ""
	}
	return string(encoded)
}

// parseCheckpoint is the inverse of String. It returns the zero value for any other text.
func parseCheckpoint(text string) checkpoint {
	var c checkpoint
	if err := json.Unmarshal([]byte(text), &c); err != nil || c.Firm < 0 || c.Firm > len(c.Lows) {
		return checkpoint{}
	}
	return c
}

// withGate returns a copy of the record with checkpoint.Gate.
func withGate(record *common.Progress, gate string) *common.Progress {
	checkpoint := parseCheckpoint(record.Checkpoint)
	checkpoint.Gate = gate
	next := *record
	next.Checkpoint = checkpoint.String()
	return &next
}
