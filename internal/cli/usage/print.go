package usage

import (
	"strconv"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// Print writes the report for people.
func (r *Report) Print(p *view.Printer) {
	printTable(p, "Garage", r.Garage, GarageUse.cells,
		"NAMESPACE", "CLUSTER", "BUCKETS", "KEYS", "OBJECTS", "SIZE", "UPLOADS", "MAX BUCKET SIZE", "GRANTS", "AS OF")
	printTable(p, "JetStream", r.JetStream, JetStreamUse.cells,
		"NAMESPACE", "CLUSTER", "ACCOUNT", "STREAMS", "MESSAGES", "SIZE", "AS OF")
	printTable(p, "NATS accounts, with all replicas", r.Accounts, Account.cells,
		"ACCOUNT", "NAMESPACE", "CLUSTER", "STREAMS", "DISK", "MEMORY", "AS OF")
	printTable(p, "NATS grants", r.NATSGrants, NATSGrant.cells,
		"NAMESPACE", "USES", "ACCOUNTS", "USERS", "MAX DISK", "MAX MEMORY", "MAX CONNECTIONS")
	printTable(p, "Not declared by any resource", r.Undeclared, Undeclared.cells,
		"TYPE", "NAME", "NAMESPACE", "CLUSTER", "ACCOUNT", "ITEMS", "SIZE", "ORIGIN")

	if r.IsIncomplete() || len(r.Notes) > 0 {
		p.Heading("Incomplete")
	}
	for _, failure := range r.Failures {
		p.Field(view.Yellow, "Warning", failure)
	}
	for _, note := range r.Notes {
		p.Field(view.Plain, "Not shown", note)
	}
	if len(r.Unrelated) > 0 {
		p.Field(view.Plain, "Not checked", "The namespace has no resources in these clusters, which could not be "+
			"searched for data that it has left behind: "+msgfmt.Names(r.Unrelated)+".")
	}

	var denied []string
	if len(r.Unqueried) > 0 {
		denied = append(denied, "query "+msgfmt.Names(r.Unqueried))
	}
	if len(r.Denied) > 0 {
		denied = append(denied, "list these kinds in all namespaces: "+strings.Join(r.Denied, ", "))
	}
	if len(denied) > 0 {
		p.Field(view.Plain, "Not shown", "RBAC does not let you "+strings.Join(denied, ", or ")+".")
	}
}

func printTable[T any](p *view.Printer, heading string, rows []T, cells func(T) []string, header ...string) {
	if len(rows) > 0 {
		p.Heading(heading)
		p.Table(append([][]string{header}, lists.Map(rows, cells)...))
	}
}

func (u GarageUse) cells() []string {
	uploads := ""
	if u.UploadBytes > 0 {
		uploads = msgfmt.Size(u.UploadBytes)
	}
	return []string{
		u.Namespace, u.Cluster, u.Buckets.format(number), u.Keys.format(number), u.Objects.format(number),
		u.Bytes.format(msgfmt.Size), uploads, optional(u.MaxBucketBytes, msgfmt.Size), msgfmt.Names(u.Grants),
		u.describeAge(),
	}
}

func (u JetStreamUse) cells() []string {
	return []string{
		u.Namespace, u.Cluster, u.Account, number(u.Streams), number(u.Messages), msgfmt.Size(u.Bytes), u.describeAge(),
	}
}

func (a Account) cells() []string {
	name := a.Name
	if a.Removed {
		name += " (removed)"
	}
	format := (*Amount).format
	if a.Cluster == "" {
		format = func(amount *Amount, unit func(int64) string) string { return "unknown" + amount.formatLimit(unit) }
	}
	if a.FromStatus {
		format = func(amount *Amount, unit func(int64) string) string { return "at least " + amount.format(unit) }
	}
	return []string{
		name, a.Namespace, a.Cluster, format(&a.Streams, number), format(&a.Disk, msgfmt.Size),
		format(&a.Memory, msgfmt.Size), a.describeAge(),
	}
}

func (g NATSGrant) cells() []string {
	return []string{
		g.Namespace, g.Kind + " " + g.Target, g.Accounts.format(number), g.Users.format(number),
		optional(g.MaxAccountDisk, msgfmt.Size), optional(g.MaxAccountMemory, msgfmt.Size),
		optional(g.MaxAccountConnections, number),
	}
}

func (u Undeclared) cells() []string {
	if u.Type == "key" {
		return []string{u.Type, u.ID, u.Namespace, u.Cluster, "", "", "", u.Origin}
	}
	return []string{u.Type, u.Name, u.Namespace, u.Cluster, u.Account, number(u.Items), msgfmt.Size(u.Bytes), u.Origin}
}

// format returns text such as "2 of 10", or "" if a is nil.
func (a *Amount) format(unit func(int64) string) string {
	if a == nil {
		return ""
	}
	return unit(a.Used) + a.formatLimit(unit)
}

func (a *Amount) formatLimit(unit func(int64) string) string {
	if a.Limit == nil {
		return ""
	}
	return " of " + unit(*a.Limit)
}

func optional(value *int64, unit func(int64) string) string {
	if value == nil {
		return ""
	}
	return unit(*value)
}

func number(n int64) string { return strconv.FormatInt(n, 10) }

func (s Source) describeAge() string {
	switch {
	case s.ObservedTime != nil:
		return "last sync, " + view.Age(s.ObservedTime.Time) + " ago"
	case s.FromStatus:
		return "last sync"
	}
	return ""
}
