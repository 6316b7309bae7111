package status

import (
	"cmp"
	"fmt"

	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// maxProblems limits the unready objects that are printed per kind.
const maxProblems = 5

var healthColors = map[Health]view.Color{
	Healthy: view.Green, Degraded: view.Yellow, Unavailable: view.Red, Unknown: view.Yellow,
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
		for _, problem := range kind.NotReady[:min(len(kind.NotReady), maxProblems)] {
			p.Field(view.Yellow, "Not ready", kind.Kind+" "+problem)
		}
		for _, origin := range kind.Origins[:min(len(kind.Origins), maxProblems)] {
			p.Field(view.Plain, "Replicates", kind.Kind+" "+origin)
		}
	}
	if len(r.Denied) > 0 {
		p.Heading("Not shown, because RBAC denies access: " + msgfmt.Names(r.Denied))
	}
}

func (c *Cluster) print(p *view.Printer) {
	p.Heading(c.Kind + " " + c.Namespace + "/" + c.Name)
	p.Field(healthColors[c.Health], string(c.Health), cmp.Or(c.Summary, "no status yet"))
	p.Field(view.Plain, "Endpoint", c.Endpoint)
	for _, operation := range c.Operations {
		operation.print(p)
	}
	rows := [][]string{{"MEMBER", "READY", "ACTIVITY", "ROLE", "VERSION", "ZONE", "CAPACITY", "DISK USED", "NODE"}}
	for _, m := range c.Members {
		ready := map[bool]string{true: "yes", false: "no"}[m.Ready]
		rows = append(rows, []string{m.Name, ready, m.Activity, m.Role, m.Version, m.Zone, m.Capacity, m.Used, m.Node})
		if m.Problem != "" && m.Activity == "" {
			p.Field(view.Yellow, "Not ready", m.Name+": "+m.Problem)
		}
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

// PrintNext writes the suggested commands.
func (c *Cluster) PrintNext(p *view.Printer) {
	for _, command := range c.Next {
		p.Field(view.Bold, "Next", command)
	}
}

func (o Operation) print(p *view.Printer) {
	if o.Blocked {
		p.Field(view.Red, "Action needed", o.title())
	} else {
		p.Field(view.Cyan, "Running", o.title())
	}
	p.Field(view.Plain, "", o.Message)
}

func (o Operation) title() string {
	if o.Total == 0 {
		return msgfmt.Because(o.Name, o.Step)
	}
	return fmt.Sprintf("%s %s %s", o.Name, view.Bar(o.Done, o.Total), o.Step)
}
