package audit

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// maxShown is how many findings fit on a screen with their fixes.
const maxShown = 4

// verdictOrder has the verdicts of findings, worst first.
var verdictOrder = []Verdict{Failed, Unknown, Warning}

// checkOrder ranks the checks of one verdict: an outage, the loss of data, open access, and then all others.
var checkOrder = []string{
	"health", "persistence", "verification", "durability", "backups", "replicas", "streams", "retain", "autoscaler",
	"authentication", "security-fixes", "network", "tls",
}

// A finding has the results of one check that have the same verdict.
type finding []Result

// findings returns the results with a problem, worst first.
func (r *Report) findings() (all []finding) {
	for _, result := range lists.Filter(r.Results, func(result Result) bool { return result.Problem != "" }) {
		isSame := func(f finding) bool { return f[0].Check == result.Check && f[0].Verdict == result.Verdict }
		if known := lists.Find(all, isSame); known != nil {
			*known = append(*known, result)
		} else {
			all = append(all, finding{result})
		}
	}

	slices.SortStableFunc(all, func(a, b finding) int {
		return cmp.Or(rank(verdictOrder, a[0].Verdict)-rank(verdictOrder, b[0].Verdict),
			rank(checkOrder, a[0].Check)-rank(checkOrder, b[0].Check))
	})
	return all
}

// rank returns the position of an item. One that is not listed comes last.
func rank[T comparable](order []T, item T) int {
	if i := slices.Index(order, item); i >= 0 {
		return i
	}
	return len(order)
}

// Print writes the worst findings with their fixes, and names the others.
func (r *Report) Print(p *view.Printer) {
	findings := r.findings()
	count := func(verdict Verdict) int { return len(checksWith(findings, verdict)) }
	p.Heading(fmt.Sprintf("Failed: %d, unknown: %d, warnings: %d, passed: %d, skipped: %d",
		count(Failed), count(Unknown), count(Warning), r.countClean(Passed), r.countClean(Skipped)))

	shown := len(findings)
	if !r.All {
		shown = min(shown, maxShown)
	}
	for _, f := range findings[:shown] {
		f.print(p)
	}

	if rest := findings[shown:]; len(rest) > 0 {
		p.Heading("For the details of these findings, add --all:")
		for _, verdict := range verdictOrder {
			p.Field(colorOf(verdict), string(verdict), strings.Join(checksWith(rest, verdict), ", "))
		}
	}
	p.Line("The production checklist has the items that this command cannot check.")
}

// countClean returns the number of checks that have the verdict for every object.
func (r *Report) countClean(verdict Verdict) int {
	checks := lists.Unique(lists.Map(r.Results, func(result Result) string { return result.Check }))
	return lists.Count(checks, func(check string) bool {
		return lists.All(r.Results, func(result Result) bool { return result.Check != check || result.Verdict == verdict })
	})
}

func checksWith(findings []finding, verdict Verdict) []string {
	matching := lists.Filter(findings, func(f finding) bool { return f[0].Verdict == verdict })
	return lists.Map(matching, func(f finding) string { return f[0].Check })
}

// print writes each distinct problem with the objects that have it, and then each distinct fix.
func (f finding) print(p *view.Printer) {
	label := string(f[0].Verdict)
	text := f[0].Check + ": "
	for i, result := range f {
		isSame := func(other Result) bool { return other.Problem == result.Problem }
		if slices.IndexFunc(f, isSame) == i {
			objects := lists.Map(lists.Filter(f, isSame), func(same Result) string { return same.Object })
			p.Field(colorOf(result.Verdict), label, text+result.Problem+" ("+msgfmt.Names(objects)+")")
			label = ""
			text = ""
		}
	}

	for i, result := range f {
		if slices.IndexFunc(f, func(other Result) bool { return other.Fix == result.Fix }) == i {
			p.Field(view.Plain, "  Fix", result.Fix)
		}
	}
}

func colorOf(verdict Verdict) view.Color {
	if verdict == Failed {
		return view.Red
	}
	return view.Yellow
}
