package wait

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/redact"
)

// MaxMessage is the length of the longest condition message, in bytes.
const MaxMessage = 4096

// MaxBytes limits status.waits as JSON, so that it leaves room in etcd for the journal of an operation.
const MaxBytes = 56 << 10

// The limits of the schema. One oversized value would make the API server reject the whole status.
const (
	maxWaits     = 32
	maxMembers   = 64
	maxRemedies  = 8
	maxName      = 512
	maxText      = 2048
	maxArguments = 1024
	maxCommand   = 32768
)

// Publish returns the next status.waits of an object. Waits with the same operation, step and gate become one entry,
// which keeps its start from previous. The result therefore changes with time only when a wait becomes overdue, or when
// its work advances.
//
// skipped, which may be nil, reports whether the reconcile did not evaluate an operation. Its previous waits then stay.
func Publish(
	object Object, previous common.Waits, now time.Time, waits []Wait, skipped func(operation string) bool,
) common.Waits {
	history := previous
	if endsSuspension(previous, waits) {
		history = nil // the time that the user kept members down does not count against their start
	}

	var next common.Waits
	for _, w := range merge(waits) {
		entry := w.entry(object)
		entry.Since = startOf(entry, history, waits, now)
		if w.Gate.HasDeadline() {
			entry.Deadline = new(metav1.NewTime(entry.Since.Add(w.Gate.Patience).Truncate(time.Second)))
		}
		entry.Progress = progressOf(w, entry, history, waits, now)
		next = append(next, entry)
	}

	evaluated := next
	for _, before := range previous {
		if skipped != nil && skipped(before.Operation) && len(Of(evaluated, before.Operation)) == 0 {
			next = append(next, before)
		}
	}

	for i, entry := range next {
		due, expires := Due(entry)
		next[i].NeedsUser = patienceOf(entry) == 0 || (expires && !now.Before(due))
	}
	next = limit(next)

	// The order must not depend on which operations were skipped.
	slices.SortStableFunc(next, func(a, b common.Wait) int { return cmp.Compare(a.Operation, b.Operation) })
	return next
}

func endsSuspension(previous common.Waits, current []Wait) bool {
	isSuspended := slices.ContainsFunc(current, func(w Wait) bool { return w.Operation.Name == Maintenance })
	return len(Of(previous, Maintenance)) > 0 && !isSuspended
}

// limit drops the waits with the latest deadlines until the list fits, and then the last remedies of the one
// that remains.
func limit(waits common.Waits) common.Waits {
	fits := func() bool {
		encoded, _ := json.Marshal(waits)
		return len(waits) <= maxWaits && len(encoded) <= MaxBytes
	}
	if fits() {
		return waits
	}

	slices.SortStableFunc(waits, func(a, b common.Wait) int {
		dueA, _ := Due(a)
		dueB, _ := Due(b)
		return dueA.Compare(dueB)
	})
	waits = waits[:min(len(waits), maxWaits)]
	for len(waits) > 1 && !fits() {
		waits = waits[:len(waits)-1]
	}

	first := &waits[0]
	for len(first.Remedies) > 0 && !fits() {
		first.Remedies = first.Remedies[:len(first.Remedies)-1]
	}
	return waits
}

// startOf returns when a wait began. Outside a planned change, a timed wait also continues the one that it replaces.
// A failure that alternates between symptoms would otherwise never become overdue.
func startOf(entry common.Wait, previous common.Waits, current []Wait, now time.Time) metav1.Time {
	if before := Find(previous, entry); before != nil && !before.Since.IsZero() {
		return before.Since
	}

	for _, before := range Of(previous, Reconcile, Health) {
		sameStep := before.Operation == entry.Operation && before.Step == entry.Step
		if sameStep && isSymptom(patienceOf(before)) && !slices.Contains(Names(current), before.Gate) {
			return before.Since
		}
	}
	return metav1.NewTime(now.Truncate(time.Second))
}

// maxSymptom separates the patience of a failure from that of long work, whose age must not pass to the next wait.
const maxSymptom = 15 * time.Minute

func isSymptom(patience time.Duration) bool { return patience > 0 && patience <= maxSymptom }

// progressOf returns the record of a wait's work. A failure that interrupts the work keeps the record for it, so that
// work which fails and starts again still comes to need the user. Other work never inherits that record.
func progressOf(w Wait, entry common.Wait, previous common.Waits, current []Wait, now time.Time) *common.Progress {
	var record *common.Progress
	before := Find(previous, entry)
	if before != nil {
		record = before.Progress
	}
	replaced := lists.Filter(Of(previous, entry.Operation), func(other common.Wait) bool {
		return other.Step == entry.Step && other.Progress != nil && !slices.Contains(Names(current), other.Gate)
	})

	switch {
	case isSymptom(w.Gate.Patience):
		return cmp.Or(record, keptRecord(replaced))
	case w.Gate.Patience != Measured:
		return nil
	case record != nil && wasUnobserved(*before, w.Measure, now):
		record = resume(record, now)
	case record == nil:
		record = resumedRecord(replaced, entry.Gate, now)
	}
	return Track(record, w.Measure, now)
}

// keptRecord returns the record that a failure keeps from the waits which it replaces, or nil.
func keptRecord(replaced common.Waits) *common.Progress {
	for _, before := range replaced {
		switch {
		case !parseCheckpoint(before.Progress.Checkpoint).hasReading():
		case IsMeasured(before):
			return withGate(before.Progress, before.Gate)
		default:
			return before.Progress
		}
	}
	return nil
}

// resumedRecord returns the record that a failure has kept for the work at the gate, or nil.
func resumedRecord(replaced common.Waits, gate string, now time.Time) *common.Progress {
	for _, before := range replaced {
		if parseCheckpoint(before.Progress.Checkpoint).Gate == gate {
			return resume(withGate(before.Progress, ""), now)
		}
	}
	return nil
}

// patienceOf recovers the gate's patience from a published wait.
func patienceOf(w common.Wait) time.Duration {
	switch {
	case w.Deadline != nil:
		return w.Deadline.Sub(w.Since.Time)
	case w.Progress != nil:
		return Measured
	}
	return Delegated
}

// IsMeasured reports whether a published wait is judged by its progress.
func IsMeasured(w common.Wait) bool { return patienceOf(w) == Measured }

// Due returns when a wait starts to need the user. It returns a distant time and false if that never happens.
func Due(w common.Wait) (time.Time, bool) {
	if IsMeasured(w) {
		return StallsAt(w.Progress), true
	}
	return w.Since.Add(patienceOf(w)), w.Deadline != nil
}

// merge combines the waits of one gate in one step, such as those of several members.
func merge(waits []Wait) (merged []Wait) {
	var causes [][]string
	for _, w := range Closed(waits...) {
		i := slices.IndexFunc(merged, func(m Wait) bool { return m.Operation == w.Operation && m.Gate == w.Gate })
		if i < 0 {
			merged = append(merged, w)
			causes = append(causes, []string{w.Cause})
			continue
		}
		if !slices.Contains(causes[i], w.Cause) {
			causes[i] = append(causes[i], w.Cause)
		}
		merged[i] = merged[i].On(w.Members...).With(w.Remedies...).Until(w.Measure.Timer)
		merged[i].Cause = msgfmt.Clauses(causes[i])
	}
	return merged
}

// entry converts the wait, without its times. The object may be nil.
func (w Wait) entry(object Object) common.Wait {
	entry := common.Wait{
		Operation: cmp.Or(w.Operation.Name, Reconcile),
		Step:      msgfmt.Truncate(w.Operation.Step, maxName),
		Done:      int32(max(w.Operation.Done, 0)),
		Total:     int32(max(w.Operation.Total, 0)),
		Gate:      w.Gate.Name,
		Reason:    w.Gate.Reason,
		Cause:     w.causeWithIgnored(),
	}
	for _, member := range w.Members {
		if member != "" && len(entry.Members) < maxMembers && !slices.Contains(entry.Members, member) {
			entry.Members = append(entry.Members, msgfmt.Truncate(member, maxName))
		}
	}

	for _, remedy := range w.Remedies {
		if remedy.Text != "" && len(entry.Remedies) < maxRemedies {
			entry.Remedies = addRemedy(entry.Remedies, remedy.entry(object))
		}
	}
	return entry
}

// causeWithIgnored returns the cause, followed by the attempts at its remedies that have no effect. If the text is too
// long, it shortens the cause.
func (w Wait) causeWithIgnored() string {
	var ignored string
	for _, remedy := range w.Remedies {
		if !strings.Contains(ignored, remedy.Ignored) {
			ignored += "; " + remedy.Ignored
		}
	}
	if ignored == "" {
		return clean(w.Cause)
	}

	ignored = clean(ignored)
	return msgfmt.Truncate(strings.TrimSuffix(clean(w.Cause), "."), maxText-len(ignored)) + ignored
}

// Entries returns remedies that belong to no wait, in the form of those in the status.
func Entries(object Object, remedies []Remedy) []common.Remedy {
	return lists.Map(remedies, func(r Remedy) common.Remedy { return r.entry(object) })
}

func (r Remedy) entry(object Object) common.Remedy {
	if r.editsSpec && object != nil {
		r.Command = Kubectl("edit", object)
	}
	entry := common.Remedy{Description: clean(r.Text), Discards: len(r.Loss) > 0, Loss: clean(r.Loss.Objects())}
	entry.Command = cleanCommand(r.Command)
	entry.WithoutPlugin = cleanCommand(r.WithoutPlugin)
	return entry
}

// cleanCommand returns nil for a command that does not fit, because a shortened one would do something else.
func cleanCommand(command []string) []string {
	if len(command) == 0 || len(command) > maxArguments || len(Quote(command)) > maxCommand {
		return nil
	}
	return lists.Map(command, redact.Text)
}

func addRemedy(remedies []common.Remedy, next common.Remedy) []common.Remedy {
	if slices.ContainsFunc(remedies, func(r common.Remedy) bool { return sentence(r) == sentence(next) }) {
		return remedies
	}
	return append(remedies, next)
}

func clean(text string) string { return msgfmt.Truncate(redact.Text(text), maxText) }

// Find returns the entry with the same operation, step and gate as w, or nil.
func Find(waits common.Waits, w common.Wait) *common.Wait {
	return lists.Find(waits, func(other common.Wait) bool {
		return other.Operation == w.Operation && other.Step == w.Step && other.Gate == w.Gate
	})
}

// Of returns the waits of the operations.
func Of(waits common.Waits, operations ...string) common.Waits {
	return lists.Filter(waits, func(w common.Wait) bool { return slices.Contains(operations, w.Operation) })
}

// ForUser returns the waits that need the user.
func ForUser(waits common.Waits) common.Waits {
	return lists.Filter(waits, func(w common.Wait) bool { return w.NeedsUser })
}

// NeedsUser reports whether any wait needs the user.
func NeedsUser(waits common.Waits) bool { return len(ForUser(waits)) > 0 }

// Reason returns the condition reason of the first wait that needs the user, or else of the first wait, or else "".
func Reason(waits common.Waits) string {
	if len(waits) == 0 {
		return ""
	}
	first := waits[0]
	if forUser := ForUser(waits); len(forUser) > 0 {
		first = forUser[0]
	}
	return cmp.Or(first.Reason, first.Gate)
}

// Stalled returns the Stalled condition if a wait needs the user, and nothing otherwise.
func Stalled(waits common.Waits) []metav1.Condition {
	if !NeedsUser(waits) {
		return nil
	}
	return []metav1.Condition{{
		Type:    common.ConditionStalled,
		Status:  metav1.ConditionTrue,
		Reason:  Reason(waits),
		Message: Message(ForUser(waits)),
	}}
}

// Poll shortens the delay until the next reconcile, so that it happens when a wait becomes overdue.
func Poll(waits common.Waits, now time.Time, delay time.Duration) time.Duration {
	for _, w := range waits {
		if due, expires := Due(w); expires && !w.NeedsUser {
			delay = min(delay, max(due.Sub(now), time.Second))
		}
	}
	return delay
}

// Remedies returns the distinct remedies of the waits that need the user. Those that discard something come last.
func Remedies(waits common.Waits) []common.Remedy {
	var safe, destructive []common.Remedy
	for _, w := range ForUser(waits) {
		for _, remedy := range w.Remedies {
			if remedy.Discards {
				destructive = addRemedy(destructive, remedy)
			} else {
				safe = addRemedy(safe, remedy)
			}
		}
	}
	return append(safe, destructive...)
}

// messageReserve is the part of MaxMessage that remedies cannot use: 512 bytes for an introduction, and room for the
// sentence that refers to status.waits.
const messageReserve = 600

// Message returns the text of a condition: the causes, and then the remedies of the waits that need the user. It never
// cuts a command, and leaves 512 bytes of MaxMessage for an introduction.
func Message(waits common.Waits) string {
	var causes []string
	for _, w := range append(ForUser(waits), waits...) {
		if cause := Cause(w); !slices.Contains(causes, cause) {
			causes = append(causes, cause)
		}
	}

	message := msgfmt.Truncate(msgfmt.Clauses(causes), maxText)
	for _, remedy := range Remedies(waits) {
		message = strings.TrimSuffix(message, ".") + ". "
		if len(message)+len(sentence(remedy)) > MaxMessage-messageReserve {
			return message + "See status.waits for more remedies."
		}
		message += sentence(remedy)
	}
	return message
}

// Describe is Message for waits that are not published, as in a preview or an error. It includes all remedies.
func Describe(waits ...Wait) string {
	var entries common.Waits
	for _, w := range merge(waits) {
		entry := w.entry(nil)
		entry.NeedsUser = true
		entries = append(entries, entry)
	}
	return Message(entries)
}

// Instruction returns the text of a remedy with its loss. It ends with a colon if a command follows.
func Instruction(r common.Remedy) string {
	text := strings.TrimSuffix(r.Description, ".")
	if r.Discards {
		text += " (can discard " + cmp.Or(r.Loss, "data") + ")"
	}
	if len(r.Command) == 0 {
		return text + "."
	}
	return text + ":"
}

func sentence(r common.Remedy) string {
	return strings.TrimSpace(Instruction(r) + " " + Quote(r.Command))
}

// String returns the remedy as a sentence that ends with its command.
func (r Remedy) String() string { return sentence(r.entry(nil)) }
