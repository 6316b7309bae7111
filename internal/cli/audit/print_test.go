package audit

import (
	"strings"
	"testing"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/cli/view"
)

func TestFindingsAppearOnceAndWorstFirst(t *testing.T) {
	g := gomega.NewWithT(t)
	r := &Report{Results: []Result{{Object: "a", Check: "prune", Verdict: Warning, Problem: "Pruned.", Fix: "Annotate."}}}
	for _, check := range []string{"alerts", "tls", "network", "retain", "backups"} {
		for _, object := range []string{"a", "b"} {
			r.Results = append(r.Results,
				Result{Object: object, Check: check, Verdict: Failed, Problem: "Bad.", Fix: "Mend " + check + "."})
		}
	}
	printed := func() string {
		var out strings.Builder
		r.Print(view.New(&out))
		return strings.Join(strings.Fields(out.String()), " ")
	}

	g.Expect(printed()).To(gomega.And(
		gomega.HavePrefix("Failed: 5, unknown: 0, warnings: 1"),
		gomega.ContainSubstring("0 Failed backups: Bad. (a, b) Fix Mend backups. Failed retain: Bad. (a, b)"),
		gomega.ContainSubstring("add --all: Failed alerts Warning prune The")))

	r.All = true
	g.Expect(printed()).To(gomega.ContainSubstring("Mend alerts. Warning prune: Pruned. (a) Fix Annotate. The"))
}
