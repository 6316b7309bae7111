// Package progress tells the user of a long command which step it is at. It prints plain lines, so it also works
// without a terminal:
//
//	[2/6 1:40] downloading and compiling
package progress

import (
	"fmt"
	"io"
	"sync"
	"time"
)

// Interval is the longest time between two progress lines.
const Interval = 20 * time.Second

// A Reporter prints the steps of a command, and repeats the current one while nothing else is reported. It is safe for
// concurrent use.
type Reporter struct {
	out     io.Writer
	started time.Time
	total   int

	mu       sync.Mutex
	step     int
	name     string
	paused   bool
	reminder *time.Timer
}

// New returns the Reporter of a command that began at started and has finished done of its total steps.
func New(out io.Writer, started time.Time, done, total int) *Reporter {
	return &Reporter{out: out, started: started, step: done, total: total}
}

// Step announces the next step, such as "starting Kubernetes".
func (r *Reporter) Step(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.step++
	r.name = name
	r.paused = false
	r.print(name)
}

// Printf reports an event of the current step.
func (r *Reporter) Printf(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.print(fmt.Sprintf(format, args...))
}

// Pause stops the reminders until Resume or the next Step. Call it before something else takes over the output.
func (r *Reporter) Pause() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.paused = true
}

// Resume ends a Pause.
func (r *Reporter) Resume() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.paused = false
	r.scheduleReminder()
}

// String returns the line of the current step, with the time elapsed so far.
func (r *Reporter) String() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.line(r.name)
}

func (r *Reporter) line(text string) string {
	seconds := int(time.Since(r.started).Seconds())
	return fmt.Sprintf("[%d/%d %d:%02d] %s", r.step, r.total, seconds/60, seconds%60, text)
}

func (r *Reporter) print(text string) {
	fmt.Fprintln(r.out, r.line(text))
	r.scheduleReminder()
}

func (r *Reporter) scheduleReminder() {
	if r.reminder == nil {
		r.reminder = time.AfterFunc(Interval, r.remind)
		return
	}
	r.reminder.Reset(Interval)
}

func (r *Reporter) remind() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.paused {
		r.print("still " + r.name)
	}
}
