package status

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// An Operation is a change in progress. It has one entry for each set of causes that share their remedies.
type Operation struct {
	Name string `json:"name"`
	// Step is the current member or phase.
	Step string `json:"step,omitempty"`
	// Done and Total count the members or phases, if the operation has a fixed number.
	Done  int `json:"done,omitempty"`
	Total int `json:"total,omitempty"`
	// Part is the operation that carries out this one at the moment, with its step.
	Part string `json:"part,omitempty"`
	// Queued is true if the operation only waits for another one to end.
	Queued bool `json:"queued,omitempty"`
	// Causes lists why the step cannot end yet.
	Causes []string `json:"causes,omitempty"`
	// Progress has the position of each piece of long work that is advancing.
	Progress []string `json:"progress,omitempty"`
	// Blocked is true if the causes need the user.
	Blocked bool `json:"blocked"`
	// Remedies are the ways to remove the causes, with the safest first.
	Remedies []common.Remedy `json:"remedies,omitempty"`

	// delegated is true if only other operations can end its causes.
	delegated bool
	// deletesCluster distinguishes that request from the deletion of a member, which has the same name.
	deletesCluster bool
}

// isPlanned reports whether the operation is a change, and not a problem outside any.
func (o Operation) isPlanned() bool { return o.Name != wait.Health && o.Name != wait.Reconcile }

// operationsOf groups the waits. Those that need the user come first, and those with the same remedies together.
func operationsOf(waits common.Waits) (all []Operation) {
	others := lists.Filter(waits, func(w common.Wait) bool { return !w.NeedsUser })
	for _, w := range slices.Concat(wait.ForUser(waits), others) {
		next := Operation{
			Name:     w.Operation,
			Step:     w.Step,
			Done:     int(w.Done),
			Total:    int(w.Total),
			Blocked:  w.NeedsUser,
			Remedies: remediesOf(common.Waits{w}),

			delegated: true,
		}

		i := slices.IndexFunc(all, func(o Operation) bool { return o.title() == next.title() && o.sharesRemedies(next) })
		if i < 0 {
			i = placeFor(next, all)
			all = slices.Insert(all, i, next)
		}
		if _, expires := wait.Due(w); expires || w.NeedsUser {
			all[i].delegated = false
		}
		if cause := wait.Cause(w); !slices.Contains(all[i].Causes, cause) {
			all[i].Causes = append(all[i].Causes, cause)
		}
		if position := describeWork(w); position != "" {
			all[i].Progress = append(all[i].Progress, position)
		}
	}
	return all
}

// remediesOf returns the remedies to show. A planned change or a recovery usually goes on by itself, so its remedies
// appear once it needs the user. What keeps an object from being reconciled is more often a mistake, such as a wrong
// host name, so those remedies appear at once, unless they discard something.
func remediesOf(waits common.Waits) []common.Remedy {
	waits = slices.Clone(waits)
	for i, w := range waits {
		if w.Operation == wait.Reconcile && w.Deadline != nil && !w.NeedsUser {
			waits[i].NeedsUser = true
			waits[i].Remedies = lists.Filter(w.Remedies, func(r common.Remedy) bool { return !r.Discards })
		}
	}
	return wait.Remedies(waits)
}

// placeFor returns the index after the last operation with the same remedies, or else the end.
func placeFor(next Operation, all []Operation) int {
	for i, o := range slices.Backward(all) {
		if o.sharesRemedies(next) {
			return i + 1
		}
	}
	return len(all)
}

func (o Operation) sharesRemedies(other Operation) bool {
	return o.Blocked == other.Blocked && reflect.DeepEqual(o.Remedies, other.Remedies)
}

// isLongWork reports whether a wait is for work that has a position, such as a copy.
func isLongWork(w common.Wait) bool { return wait.IsMeasured(w) && wait.DescribeProgress(w) != "" }

// describeWork returns the measure of a wait for long work, or "". The cause of one that needs the user includes it.
func describeWork(w common.Wait) string {
	if w.NeedsUser || !isLongWork(w) {
		return ""
	}

	position := wait.DescribeProgress(w)

	// An advance is recorded only once a minute.
	isStandingStill := time.Until(wait.StallsAt(w.Progress)) < wait.Standstill-3*wait.MeasureInterval
	if isStandingStill {
		return position + ", with no progress since " + w.Progress.AdvancedAt.UTC().Format(time.TimeOnly) + " UTC"
	}
	return position
}

// mentions reports whether a cause of any of the operations includes the text.
func mentions(operations []Operation, text string) bool {
	causes := lists.FlatMap(operations, func(o Operation) []string { return o.Causes })
	return slices.ContainsFunc(causes, func(cause string) bool { return strings.Contains(cause, text) })
}

// printOperations writes each operation with its causes, and the remedies below those. Neighbours share a heading or
// remedies that are the same.
func printOperations(p *view.Printer, all []Operation) {
	for i, o := range all {
		if i == 0 || all[i-1].heading() != o.heading() || o.Part != "" {
			o.printHeading(p)
		}
		o.printCauses(p, all[:i])
		if i == len(all)-1 || !o.sharesRemedies(all[i+1]) {
			printRemedies(p, o.Remedies)
		}
	}
}

func (o Operation) title() string {
	if o.Total == 0 {
		return msgfmt.Because(o.Name, o.Step)
	}
	return fmt.Sprintf("%s %s %s", o.Name, view.Bar(o.Done, o.Total), o.Step)
}

// heading returns the title without a step that the causes name. It is "" for a problem outside any planned change.
func (o Operation) heading() string {
	switch {
	case !o.isPlanned():
		return ""
	case o.Queued, o.Total == 0 && o.causesNameStep():
		return o.Name
	}
	return o.title()
}

// causesNameStep reports whether a cause has the step as whole words, so that osd.12 does not stand for osd.1.
func (o Operation) causesNameStep() bool {
	step := regexp.MustCompile(`(^|\s)` + regexp.QuoteMeta(o.Step) + `[.:;,]?(\s|$)`)
	return slices.ContainsFunc(o.Causes, step.MatchString)
}

func (o Operation) printHeading(p *view.Printer) {
	switch {
	case o.Blocked:
		p.Field(view.Red, "Action needed", o.heading())
	case o.Queued:
		p.Field(view.Plain, "Queued", o.heading())
	default:
		p.Field(view.Cyan, "Running", o.heading())
		p.Field(view.Cyan, "Step", o.Part)
	}
}

// printCauses omits a cause that needs no action and is part of an earlier one.
func (o Operation) printCauses(p *view.Printer, earlier []Operation) {
	for _, cause := range o.Causes {
		switch {
		case o.Blocked && o.heading() == "":
			p.Field(view.Red, "Action needed", cause)
		case o.Blocked:
			p.Field(view.Plain, "Cause", cause)
		case o.heading() != "" || !mentions(earlier, cause):
			p.Field(view.Plain, "Waiting", withoutWaiting(cause))
		}
	}
	for _, position := range o.Progress {
		p.Field(view.Cyan, "Position", position)
	}
}

// withoutWaiting removes the word that would repeat the label.
func withoutWaiting(cause string) string {
	if first, rest, found := strings.Cut(cause, " "); found && strings.EqualFold(first, "waiting") {
		return rest
	}
	return cause
}
