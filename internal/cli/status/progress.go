package status

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// explainAfter is how long a step may take before the log adds what it waits for.
const explainAfter = time.Minute

// idleKey is the key of the log entry for the time in which no operation runs.
const idleKey = ""

// A ProgressLog prints one line for each step of a cluster's operations. It adds the causes if a step is
// slow or has no name, and also the remedies if it is blocked. The zero value is ready to use.
type ProgressLog struct {
	entries  map[string]logEntry
	blocked  string
	progress string
}

type logEntry struct {
	title, message string
	printed        time.Time
}

// Print writes what has changed since the last call.
func (l *ProgressLog) Print(p *view.Printer, c *Cluster, now time.Time) {
	if l.entries == nil {
		l.entries = map[string]logEntry{idleKey: {printed: now}}
	}

	operations := c.Operations
	if len(operations) == 0 { // explains a long wait for the operator or for a member
		operations = []Operation{{Causes: []string{fmt.Sprintf("No operation is running. %s: %s", c.Health, c.Summary)}}}
	} else {
		l.entries[idleKey] = logEntry{printed: now}
	}

	blocked := lists.Filter(operations, func(o Operation) bool { return o.Blocked })
	if text := fmt.Sprint(blocked); text != l.blocked {
		l.blocked = text
		printOperations(p, blocked)
	}

	for _, o := range lists.Filter(operations, func(o Operation) bool { return !o.Blocked }) {
		key := o.Name + o.Step
		last := l.entries[key]
		details := slices.Concat(o.Causes, o.Progress)
		next := logEntry{title: o.logTitle(), message: strings.Join(details, "\n"), printed: now}
		stamp := now.Format(time.TimeOnly)
		switch {
		case last.title != next.title && o.needsCauses():
			for _, cause := range o.Causes {
				p.Field(view.Cyan, stamp, o.logCause(cause))
			}
			next.message = strings.Join(o.Causes, "\n")
		case last.title != next.title:
			p.Field(view.Cyan, stamp, next.title)
			next.message = "" // the causes are not printed yet
		case last.message != next.message && now.Sub(last.printed) >= explainAfter:
			for _, detail := range details {
				p.Field(view.Cyan, stamp, detail)
			}
		default:
			continue
		}
		l.entries[key] = next
	}

	if c.Progress != l.progress {
		l.progress = c.Progress
		p.Field(view.Cyan, now.Format(time.TimeOnly), c.Progress)
	}
}

// needsCauses reports whether only the causes say what the operation waits for. The title is then a bare word such as
// "Reload", or names no change at all.
func (o Operation) needsCauses() bool {
	return len(o.Causes) > 0 && (o.logTitle() == o.Name || !o.isPlanned())
}

// logCause returns a cause as a line that needs no title.
func (o Operation) logCause(cause string) string {
	switch {
	case o.isPlanned():
		return msgfmt.Because(o.Name, cause)
	case withoutWaiting(cause) != cause:
		return cause
	}
	return msgfmt.Because("Waiting", cause)
}

// logTitle returns the operation with its current step on one line.
func (o Operation) logTitle() string {
	if o.Queued {
		return o.Name + " is queued"
	}
	return msgfmt.Because(o.title(), o.Part)
}
