package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
)

const (
	// maxTargetBytes is enough to name every member of a large cluster.
	maxTargetBytes = 600
	// maxHeadingBytes keeps the heading of a shared note on one line.
	maxHeadingBytes = 95
	// labelAtRisk marks the data that an Unknown step may delete. CI jobs search for it, so it must not change.
	labelAtRisk = "AtRisk"
)

var (
	// severe has the actions that stop or endanger a change, and disruptive those that need attention. Both start with
	// the worst.
	severe     = []preview.Action{preview.Discard, preview.Revoke, preview.Rejected, preview.Blocked, preview.Migrate}
	disruptive = []preview.Action{
		preview.Unknown, preview.Lose, preview.Stop, preview.Replace, preview.Drain, preview.Remove, preview.Restart,
		preview.Rebalance, preview.Wait, preview.Keep, preview.Gain,
	}
	// remarks have the same meaning for every object that has them.
	remarks = []preview.Action{preview.Unknown, preview.Caution, preview.Info}
)

// A line is one labelled field of the output.
type line struct {
	color       view.Color
	label, text string
	// isRemark is true if several objects can share the line.
	isRemark bool
}

// A section is a heading and its lines.
type section struct {
	heading string
	lines   []line
	grants  string
}

// rank is lower for a section with a worse line.
func (s section) rank() int {
	order := slices.Concat(severe, disruptive)
	for i, action := range order {
		if slices.ContainsFunc(s.lines, func(l line) bool { return l.label == string(action) }) {
			return i
		}
	}
	return len(order)
}

// Print writes what changes, the worst first, and counts the other objects.
func (r *Result) Print(p *view.Printer) {
	var sections []section
	var hidden []Object
	for _, object := range r.Objects {
		if r.ShowAll || !object.isQuiet() {
			sections = append(sections, object.section())
		} else {
			hidden = append(hidden, object)
		}
	}
	if !r.ShowAll {
		sections = withRemarksOnce(sections)
	}

	slices.SortStableFunc(sections, func(a, b section) int { return cmp.Compare(a.rank(), b.rank()) })
	for _, s := range sections {
		p.Heading(s.heading)
		for _, l := range s.lines {
			p.Field(l.color, l.label, l.text)
		}
		if s.grants != "" {
			p.Field(view.Bold, "Next", "Have the owner of each namespace apply this, or add it to the change:")
			p.Manifest(s.grants)
		}
	}

	if len(hidden) > 0 {
		p.Heading(describeHidden(hidden))
	}
	r.printLoss(p)
}

// printLoss comes last, where a long plan cannot hide it.
func (r *Result) printLoss(p *view.Printer) {
	if !r.Has(preview.Discard) {
		return
	}

	p.Heading("DATA LOSS: this change discards the following without further confirmation")
	for _, object := range r.Objects {
		for _, phrase := range object.Steps.Loss().Phrases() {
			p.Field(view.Red, "Lost", phrase+" ("+object.title()+")")
		}
	}
}

// isQuiet reports whether applying the object has no effect that the plan could describe.
func (o Object) isQuiet() bool {
	hasNoEffect := func(step preview.Step) bool {
		return step.Action == preview.None || step.Action == preview.Info || step.Action == preview.Skipped
	}
	return !o.isNew && len(o.Changes) == 0 && lists.All(o.Steps, hasNoEffect)
}

func describeHidden(hidden []Object) string {
	foreign := lists.Count(hidden, func(o Object) bool { return o.isForeign })
	withNotes := lists.Count(hidden, func(o Object) bool {
		return len(o.Risks)+len(o.Ignored) > 0 || o.Steps.Has(preview.Info)
	})

	var counts []string
	unchanged := len(hidden) - foreign
	if withNotes > 0 {
		counts = append(counts, fmt.Sprintf("%d unchanged (%d with notes)", unchanged, withNotes))
	} else if unchanged > 0 {
		counts = append(counts, fmt.Sprintf("%d unchanged", unchanged))
	}
	if foreign > 0 {
		counts = append(counts, fmt.Sprintf("%d not managed by Holdfast", foreign))
	}
	return strings.Join(counts, ", ") + ". Add --all to see every object."
}

func (o Object) title() string {
	name := o.Name
	if name != "" && o.Namespace != "" {
		name = o.Namespace + "/" + name
	}
	return cmp.Or(strings.TrimSpace(o.Kind+" "+name), "Document")
}

func (o Object) section() section {
	s := section{heading: o.title(), grants: o.Grants}
	if o.File != "" && (o.Steps.Has(preview.Rejected) || o.err != nil) {
		s.heading += " in " + o.File
	}

	for _, change := range o.Changes {
		s.lines = append(s.lines, line{color: view.Plain, label: "Change", text: change})
	}
	for _, step := range o.Steps {
		s.lines = append(s.lines, lineOf(step))
		if len(step.AtRisk) > 0 {
			s.lines = append(s.lines, line{color: view.Yellow, label: labelAtRisk, text: step.AtRisk.String()})
		}
	}
	for _, risk := range o.Risks {
		s.lines = append(s.lines, line{color: view.Yellow, label: "Risk", text: risk + ".", isRemark: true})
	}
	for _, ignored := range o.Ignored {
		s.lines = append(s.lines, line{color: view.Yellow, label: "Ignored", text: ignored + ".", isRemark: true})
	}
	return s
}

// withRemarksOnce moves each remark that several objects have into a section that names those objects.
func withRemarksOnce(sections []section) []section {
	owners := map[line][]string{}
	var order []line
	for _, s := range sections {
		for _, l := range lists.Filter(s.lines, func(l line) bool { return l.isRemark }) {
			if len(owners[l]) == 0 {
				order = append(order, l)
			}
			if !slices.Contains(owners[l], s.heading) {
				owners[l] = append(owners[l], s.heading)
			}
		}
	}

	isShared := func(l line) bool { return len(owners[l]) > 1 }
	var result []section
	for _, s := range sections {
		s.lines = slices.DeleteFunc(s.lines, isShared)
		if len(s.lines) > 0 {
			result = append(result, s)
		}
	}

	var shared []section
	for _, l := range lists.Filter(order, isShared) {
		i := slices.IndexFunc(shared, func(s section) bool { return slices.Equal(owners[s.lines[0]], owners[l]) })
		if i < 0 {
			shared = append(shared, section{heading: msgfmt.Within(owners[l], maxHeadingBytes), lines: []line{l}})
		} else {
			shared[i].lines = append(shared[i].lines, l)
		}
	}
	return append(result, shared...)
}

func lineOf(step preview.Step) line {
	l := line{color: view.Green, label: string(step.Action), text: step.Reason}
	l.isRemark = slices.Contains(remarks, step.Action) && len(step.AtRisk) == 0
	if len(step.Loss) > 0 {
		l.text = step.Loss.String() + ", because " + step.Reason
	} else if len(step.Targets) > 0 {
		l.text = msgfmt.Because(msgfmt.Within(step.Targets, maxTargetBytes), step.Reason)
	}

	switch {
	case slices.Contains(severe, step.Action):
		l.color = view.Red
	case slices.Contains(disruptive, step.Action) || step.Action == preview.Caution:
		l.color = view.Yellow
	case step.Action == preview.Skipped:
		l.color = view.Cyan
	}
	return l
}

// PrintSteps writes one field per step.
func PrintSteps(p *view.Printer, steps preview.Steps) {
	for _, l := range lists.Map(steps, lineOf) {
		p.Field(l.color, l.label, l.text)
	}
}
