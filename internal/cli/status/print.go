package status

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// maxProblems limits the failing consumers, and the origins of each kind, that are printed.
const maxProblems = 5

var healthColors = map[Health]view.Color{
	Healthy:     view.Green,
	Starting:    view.Cyan,
	Changing:    view.Cyan,
	Full:        view.Red,
	Degraded:    view.Yellow,
	Unavailable: view.Red,
	Retired:     view.Cyan,
	Unknown:     view.Yellow,
}

// Print writes the report for people.
func (r *Report) Print(p *view.Printer) {
	for _, cluster := range r.Clusters {
		cluster.print(p)
	}
	for _, object := range r.Objects {
		object.print(p)
		object.Access.Print(p)
	}

	for _, schedule := range r.Schedules {
		if !schedule.quiet {
			schedule.print(p)
		}
	}
	transfers := slices.DeleteFunc(slices.Clone(r.Transfers), r.isToldBySchedule)
	if len(transfers) > 0 {
		p.Heading("Backups and restores")
	}

	for _, transfer := range transfers {
		transfer.print(p)
	}
	if len(r.Resources) > 0 {
		p.Heading("Resources")
		rows := [][]string{{"KIND", "READY"}}
		for _, kind := range r.Resources {
			rows = append(rows, []string{kind.Kind, fmt.Sprintf("%d/%d", kind.Ready, kind.Total)})
		}
		p.Table(rows)
	}

	r.printProblems(p)
	for _, kind := range r.Resources {
		for _, origin := range kind.Origins[:min(len(kind.Origins), maxProblems)] {
			p.Field(view.Plain, "Replicates", kind.Kind+" "+origin)
		}
	}

	denied := r.Denied
	if r.OnlyNamespace != "" {
		denied = append([]string{"namespaces other than " + r.OnlyNamespace}, denied...)
	}
	if len(denied) > 0 {
		p.Heading("Not shown, because RBAC denies access: " + msgfmt.Names(denied))
	}
}

// mergeProblems states once what several members have in common.
func mergeProblems(problems []Problem) (merged []Problem) {
	names := map[string][]string{}
	for _, problem := range problems {
		names[problem.Message] = append(names[problem.Message], problem.Name)
		if len(names[problem.Message]) == 1 {
			merged = append(merged, problem)
		}
	}

	for i, problem := range merged {
		merged[i].Name = msgfmt.Names(names[problem.Message])
	}
	return merged
}

func (c *Cluster) print(p *view.Printer) {
	p.Heading(c.Kind + " " + c.Namespace + "/" + c.Name)
	p.Field(healthColors[c.Health], string(c.Health), cmp.Or(c.Summary, "no status yet"))
	if c.Idle() {
		p.Field(view.Plain, "Endpoint", c.Endpoint)
	}
	p.Field(view.Plain, "Network", c.Network)
	printOperations(p, c.Operations)
	p.Field(view.Cyan, "Progress", c.Progress)
	c.printDamage(p)
	c.printVerification(p)
	c.Recovery.printRows(p)

	for _, problem := range mergeProblems(c.problems()) {
		p.Field(view.Yellow, "Not ready", problem.Name+": "+problem.Message)
	}
	for _, warning := range c.Warnings {
		p.Field(view.Yellow, "Warning", warning)
	}

	c.PrintNext(p)
	p.Field(view.Plain, "Help", c.Help)
	c.printBackup(p)
	c.printMembers(p)
	c.printStreams(p)
}

func (c *Cluster) printMembers(p *view.Printer) {
	if len(c.Members) == 0 {
		return
	}

	rows := [][]string{{
		"MEMBER", "READY", "ACTIVITY", "ROLE", "VERSION", "ZONE", "CAPACITY", "DISK USED", "NODE", "BACKLOG", "LAST SCRUB",
		"LAST SNAPSHOT",
	}}
	for _, m := range c.Members {
		ready := "no"
		if m.Ready {
			ready = "yes"
		}
		rows = append(rows, []string{
			m.Name, ready, m.Activity, m.Role, m.Version, m.Zone, m.Capacity, m.describeDisk(), m.Node, m.Backlog,
			m.Scrubbed, m.Snapshot,
		})
	}
	p.Line("")
	p.Table(rows)
}

func (m Member) describeDisk() string {
	switch {
	case m.UsedPercent == nil:
		return ""
	case m.LimitBytes == 0:
		return view.Meter(int(*m.UsedPercent))
	}
	return view.Meter(int(*m.UsedPercent)) + " of " + msgfmt.Size(m.LimitBytes)
}

// problems explains the members that have failed, unless a wait does.
func (c *Cluster) problems() (all []Problem) {
	for _, m := range c.Members {
		if m.hasFailed() && m.Problem != "" && !namesMember(c.Waits, m.Name) {
			all = append(all, Problem{Name: m.Name, Message: m.Problem})
		}
	}
	return all
}

func namesMember(waits common.Waits, name string) bool {
	return slices.ContainsFunc(waits, func(w common.Wait) bool { return slices.Contains(w.Members, name) })
}

// PrintNext writes the advice that belongs to no cause.
func (c *Cluster) PrintNext(p *view.Printer) { printRemedies(p, c.Next) }

// printRemedies writes each command on a line of its own.
func printRemedies(p *view.Printer, remedies []common.Remedy) {
	label := "Next"
	for _, remedy := range remedies {
		p.Field(view.Bold, label, wait.Instruction(remedy))
		p.Command(wait.Quote(remedy.Command))
		label = ""
	}
}
