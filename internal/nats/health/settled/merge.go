package settled

import (
	"slices"

	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// Merge returns o with members marked current if they were current in earlier, and with each leader's last sequence
// lowered to its earlier value. Under load, healthy members are rarely all current at one instant, while a member that
// is catching up never is. Nothing carries over across a member restart or a leader change.
func (o Observation) Merge(earlier Observation) Observation {
	before := processes(earlier)
	now := processes(o)
	same := func(server string) bool { return now[server].ID != "" && now[server].ID == before[server].ID }
	reported := reports(earlier)
	both := o
	both.Servers = slices.Clone(o.Servers)
	if o.RemoteMeta != nil && earlier.RemoteMeta != nil && o.RemoteMeta.Leader == earlier.RemoteMeta.Leader {
		both.RemoteMeta = new(o.RemoteMeta.merge(*earlier.RemoteMeta, same))
	}

	for i, server := range both.Servers {
		answer, ok := server.Answer.Get()
		if !ok || !same(server.Name) {
			continue
		}
		// Check repeats the health checks only if they ended early, so a complete result must carry over.
		if health := before[server.Name].Health; !health.endedEarly() {
			answer.Health = health
		}

		answer.Reports = slices.Clone(answer.Reports)
		for r, report := range answer.Reports {
			if was := reported[membership{group: report.Group, server: server.Name}]; was != nil {
				answer.Reports[r] = report.mergeOwn(*was, server.Name, same)
			}
		}
		both.Servers[i].Answer = fact.Known(answer)
	}
	return both
}

// membership identifies one server in one group.
type membership struct {
	group  Group
	server string
}

// processes maps each responding server to its process.
func processes(o Observation) map[string]ServerFacts {
	found := make(map[string]ServerFacts, len(o.Servers))
	for _, server := range o.Servers {
		if answer, ok := server.Answer.Get(); ok {
			found[server.Name] = answer.ServerFacts
		}
	}
	return found
}

// reports indexes the reports of all servers.
func reports(o Observation) map[membership]*Report {
	found := map[membership]*Report{}
	for _, server := range o.Servers {
		answer, ok := server.Answer.Get()
		if !ok {
			continue
		}
		for i, report := range answer.Reports {
			found[membership{group: report.Group, server: server.Name}] = &answer.Reports[i]
		}
	}
	return found
}

// mergeOwn combines any server's report with its earlier one.
func (r Report) mergeOwn(was Report, server string, same func(server string) bool) Report {
	r.Position = min(r.Position, was.Position)
	if r.Contents != nil && was.Contents != nil {
		r.Contents = new(r.Contents.Join(*was.Contents))
	}
	if r.claimedBy(server) && was.claimedBy(server) {
		return r.merge(was, same)
	}
	return r
}

// merge combines a leader's report with its earlier one, for members that have not restarted.
func (r Report) merge(was Report, same func(server string) bool) Report {
	r.Members = slices.Clone(r.Members)
	for i, member := range r.Members {
		before := slices.ContainsFunc(was.Members, func(m Member) bool { return m.Current && m.Name == member.Name })
		r.Members[i].Current = member.Current || (before && same(member.Name))
	}
	if was.LastSeq > 0 {
		r.LastSeq = min(r.LastSeq, was.LastSeq)
	}
	return r
}
