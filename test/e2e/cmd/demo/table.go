//go:build linux

package main

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/holdfast-dev/holdfast/test/ledger"
)

// reportNATS prints the result tables and returns an error if any check failed.
func reportNATS(out io.Writer, report ledger.Report, changes []*natsChange) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprint(table, "\nCHANGE\tSERVER\tSECONDS\tVERSION\tPOD BEFORE\tPOD AFTER\tCREATED\n")
	var problems []string
	for _, a := range changes {
		problems = append(problems, a.rows(table)...)
	}
	fmt.Fprintln(table)
	if err := table.Flush(); err != nil {
		return err
	}
	for _, a := range changes {
		if a.lost != nil {
			fmt.Fprintf(out, "%s: %s; the rollout waited for it\n\n", a.name, a.lost)
		}
	}
	if err := ledger.WriteTable(out, report); err != nil {
		return err
	}
	return asError(append(problems, checkReport(report, len(changes), minimum)...))
}

// asError returns the failed checks as one error, or nil if there are none.
func asError(problems []string) error {
	if len(problems) == 0 {
		return nil
	}
	return errors.New(strings.Join(problems, "; "))
}

// checkReport returns the ledger's findings, and checks the number of changes and of writes during each.
func checkReport(report ledger.Report, changes int, least uint64) []string {
	problems := slices.Clone(report.Reasons)
	for _, change := range report.Changes {
		if change.Acknowledged < least {
			problems = append(problems, fmt.Sprintf("%d %s were acknowledged during %s, fewer than the %d required",
				change.Acknowledged, report.Unit, change.Name, least))
		}
	}
	if len(report.Changes) != changes {
		problems = append(problems, fmt.Sprintf("%d changes were marked, want %d", len(report.Changes), changes))
	}
	return problems
}

// rows prints one line per server and returns the failed checks.
func (a *natsChange) rows(table io.Writer) (problems []string) {
	for _, name := range slices.Sorted(maps.Keys(a.before)) {
		took := "-"
		if i := slices.IndexFunc(a.restarts, func(s step) bool { return s.server == name }); i >= 0 {
			took = fmt.Sprintf("%.0f", a.restarts[i].duration(time.Now()).Seconds())
		}
		old := a.before[name]
		restarted := a.after[name]
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", a.name, name, took, restarted.version, brief(old.pod),
			brief(restarted.pod), restarted.created.Format(time.TimeOnly))
		if old.pod == restarted.pod || !restarted.created.After(old.created) {
			problems = append(problems, fmt.Sprintf("%s: %s was not restarted", a.name, name))
		}
		if restarted.version != a.version {
			problems = append(problems, fmt.Sprintf("%s: %s runs %s, want %s", a.name, name, restarted.version, a.version))
		}
	}

	if a.lost != nil && a.lost.end.IsZero() {
		problems = append(problems, a.name+": no node was lost during the rollout")
	}
	return problems
}

// brief abbreviates an ID.
func brief(id string) string { return id[:min(len(id), 10)] }
