//go:build linux

package main

import (
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/holdfast-dev/holdfast/test/ledger"
)

// summary collects the tables that end the demo.
type summary struct {
	stages  []stage
	results []result
}

type stage struct {
	name     string
	duration time.Duration
}

type result struct {
	system, wentThrough string
	report              ledger.Report
}

// measure announces a stage, runs it and records its duration.
func (s *summary) measure(name string, run func() error) error {
	reporter.Step(name)
	started := time.Now()
	err := run()
	s.stages = append(s.stages, stage{name, time.Since(started)})
	return err
}

func (s *summary) write(out io.Writer) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprint(table, "\nSTAGE\tTIME\n")
	var total time.Duration
	for _, stage := range s.stages {
		fmt.Fprintf(table, "%s\t%s\n", stage.name, stage.duration.Round(time.Second))
		total += stage.duration
	}
	fmt.Fprintf(table, "total\t%s\n", total.Round(time.Second))
	if len(s.results) > 0 {
		fmt.Fprint(table, "\nSYSTEM\tWENT THROUGH\tACKNOWLEDGED WRITES\tLOST\n")
	}
	for _, r := range s.results {
		fmt.Fprintf(table, "%s\t%s\t%d\t%d\n", r.system, r.wentThrough, r.report.Acknowledged, r.report.Faults[ledger.Lost])
	}
	for _, r := range s.results {
		if count := r.report.Count(ledger.LostToOverwrites); count > 0 {
			fmt.Fprintf(table, "%s also has %d %s, which is a defect of Garage.\n", r.system, count, ledger.LostToOverwrites)
		}
	}
	return table.Flush()
}
