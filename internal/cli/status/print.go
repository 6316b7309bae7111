package status

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// maxProblems limits the problems that are printed per kind.
const maxProblems = 5

var healthColors = map[Health]view.Color{
	Healthy: view.Green, Changing: view.Cyan, Degraded: view.Yellow, Unavailable: view.Red, Unknown: view.Yellow,
}

// Print writes the report for people.
func (r *Report) Print(p *view.Printer) {
	for _, cluster := range r.Clusters {
		cluster.print(p)
	}
	for _, schedule := range r.Schedules {
		schedule.print(p)
	}
	if len(r.Transfers) > 0 {
		p.Heading("Backups and restores")
	}
	for _, transfer := range r.Transfers {
		transfer.print(p)
	}
	if len(r.Resources) > 0 {
		p.Heading("Resources")
		rows := [][]string{{"KIND", "READY"}}
		for _, kind := range r.Resources {
			rows = append(rows, []string{kind.Kind, fmt.Sprintf("%d/%d", kind.Total-len(kind.NotReady), kind.Total)})
		}
		p.Table(rows)
	}
	for _, kind := range r.Resources {
		kind.printProblems(p, "Not ready", kind.NotReady)
		kind.printProblems(p, "Warning", kind.Warnings)
		for _, origin := range kind.Origins[:min(len(kind.Origins), maxProblems)] {
			p.Field(view.Plain, "Replicates", kind.Kind+" "+origin)
		}
	}
	if len(r.Denied) > 0 {
		p.Heading("Not shown, because RBAC denies access: " + msgfmt.Names(r.Denied))
	}
}

func (r Resources) printProblems(p *view.Printer, label string, all []string) {
	var lines []line
	for _, problem := range all {
		name, _, _ := strings.Cut(problem, ": ")
		lines = append(lines, line{name, problem})
	}
	problems := mergeLines(lines)
	for _, problem := range problems[:min(len(problems), maxProblems)] {
		p.Field(view.Yellow, label, r.Kind+" "+problem)
	}
	if len(problems) > maxProblems {
		p.Field(view.Plain, "", fmt.Sprintf("and %d more; -o yaml lists all", len(problems)-maxProblems))
	}
}

func (c *Cluster) print(p *view.Printer) {
	p.Heading(c.Kind + " " + c.Namespace + "/" + c.Name)
	summary := cmp.Or(c.Summary, "no status yet")
	for _, operation := range c.Operations {
		for _, cause := range operation.Causes {
			summary = strings.TrimSuffix(summary, "; "+cause)
		}
	}
	p.Field(healthColors[c.Health], string(c.Health), summary)
	p.Field(view.Plain, "Endpoint", c.Endpoint)
	for _, operation := range c.Operations {
		operation.print(p)
	}
	rows := [][]string{{"MEMBER", "READY", "ACTIVITY", "ROLE", "VERSION", "ZONE", "CAPACITY", "DISK USED", "NODE"}}
	for _, m := range c.Members {
		ready := map[bool]string{true: "yes", false: "no"}[m.Ready]
		rows = append(rows, []string{m.Name, ready, m.Activity, m.Role, m.Version, m.Zone, m.Capacity, m.Used, m.Node})
	}
	for _, problem := range c.problems() {
		p.Field(view.Yellow, "Not ready", problem)
	}
	for _, warning := range c.Warnings {
		p.Field(view.Yellow, "Warning", warning)
	}
	c.PrintNext(p)
	if len(c.Members) > 0 {
		p.Line("")
		p.Table(rows)
	}
}

// problems explains the members that have failed, unless an operation does.
func (c *Cluster) problems() []string {
	var lines []line
	for _, m := range c.Members {
		switch {
		case !m.hasFailed() || m.Problem == "" || m.explained:
		case c.subject(m.Problem) == m.Name:
			lines = append(lines, line{m.Name, m.Problem})
		default:
			lines = append(lines, line{m.Name, m.Name + ": " + m.Problem})
		}
	}
	return mergeLines(lines)
}

// PrintNext writes the advice, with each command on a line of its own.
func (c *Cluster) PrintNext(p *view.Printer) {
	label := "Next"
	for _, advice := range c.Next {
		p.Field(view.Bold, label, advice.Text)
		p.Field(view.Plain, "", advice.Command)
		label = ""
	}
}

func (o Operation) print(p *view.Printer) {
	label := "Waiting"
	if o.Blocked {
		label = "Cause"
		p.Field(view.Red, "Action needed", o.title())
	} else {
		p.Field(view.Cyan, "Running", o.title())
	}
	p.Field(view.Plain, "", o.Message)
	for _, cause := range o.Causes {
		p.Field(view.Plain, label, cause)
	}
}

func (o Operation) title() string {
	if o.Total == 0 {
		return msgfmt.Because(o.Name, o.Step)
	}
	return fmt.Sprintf("%s %s %s", o.Name, view.Bar(o.Done, o.Total), o.Step)
}

func printWaits(p *view.Printer, waits common.Waits) {
	p.Field(view.Yellow, "Waiting", wait.Message(waits))
}
