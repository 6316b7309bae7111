package settled

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
)

// Verdict is the cluster health derived from an Observation.
type Verdict struct {
	// Known is false if no server responded, so health could not be evaluated.
	Known bool
	// Settled is true if every server responded, JetStream is up on each, and every Raft group is healthy.
	Settled bool
	// Reason is the most severe reason that applies, for the Settled condition.
	Reason string
	// Message explains Reason. Its length is bounded, and it changes only when the state does.
	Message string
	// Silent names the servers that did not answer, in the order of the targets.
	Silent []string
	// Cause is a message suffix with the first non-empty Server.Cause and that server's name.
	Cause string
	// CauseOf is that server.
	CauseOf string
	// Down names the servers that answer and on which JetStream is not up, in the order of the targets.
	Down []string
	// WriteFailed names the servers that report a write error, in the order of the targets.
	WriteFailed []string
	// Unchecked names the responding servers whose health checks did not reach the streams, in the order of the targets.
	// It omits those for which the state of the meta group explains that.
	Unchecked []string
	// Groups lists the unhealthy Raft groups, sorted by severity, kind and name.
	Groups []Unsettled
	// Lagging names the groups that have a member behind as well as one offline. Groups reports only the latter. While
	// a target is silent, this alone causes no further poll, so a busy group can then be listed by mistake.
	Lagging []string
	// MetaLeader names the server that leads the meta group, which can be in another cluster, or is "".
	MetaLeader string
	// FromFollowers is true if a remote meta leader could not be queried, so that every responding server counts as a
	// current member.
	FromFollowers bool
	// MetaPeers lists the members of the meta group, in any cluster, that the servers with a gateway know of.
	MetaPeers []string
	// MetaMembers lists the servers that count for the meta group's quorum: those that its leader reports, or else the
	// MetaPeers. Without a gateway, it is empty unless some of them are not targets.
	MetaMembers []string
	// MetaOffline lists the MetaMembers with which the leader has no contact. Without the leader's report, it lists those
	// that any server reports as offline.
	MetaOffline []string
	// OutsideMeta lists the responding servers that are not members of the meta group, in target order. It is empty
	// without a meta leader. It does not affect Settled, but it does block a rollout.
	OutsideMeta []string
	// Servers holds what each answering server reported, by name.
	Servers map[string]ServerFacts
	// Replicas has the comparison of every stream, and of each consumer that is not known to be healthy. It does not
	// affect Settled.
	Replicas map[Group]replicas.Group
	// Copies lists the stream replicas that lack messages of their leaders.
	Copies Copies
}

// Unsettled describes an unhealthy Raft group.
type Unsettled struct {
	// Group is "meta", "stream ACCOUNT/STREAM" or "consumer ACCOUNT/STREAM/CONSUMER".
	Group string
	// Reason is GroupsLeaderless, MembersOffline or GroupsCatchingUp (v1beta1).
	Reason string
	// Servers lists the offline or lagging members or, for a leaderless group, every server with a replica.
	Servers []string
	// Disputed lists the Servers that report a catch-up although the leader counts them as current, and that are copying
	// no other stream. That is brief at the end of a copy, and can last after the leader has lost messages.
	Disputed []string
}

// IsPartOf reports whether the group has the title, or is a consumer of the stream with that title.
func (u Unsettled) IsPartOf(title string) bool {
	consumerPrefix := kindConsumer + strings.TrimPrefix(title, kindStream) + "/"
	return u.Group == title || strings.HasPrefix(u.Group, consumerPrefix)
}

// severity orders the reasons of a group, worst first.
var severity = []string{v1beta1.ReasonGroupsLeaderless, v1beta1.ReasonMembersOffline, v1beta1.ReasonGroupsCatchingUp}

// Judge evaluates whether the observed cluster is Settled.
func Judge(o Observation) Verdict { return judgeAfter(o, Verdict{}) }

// judgeAfter is like Judge for a later poll of the same check. earlier is the verdict of the poll before it.
func judgeAfter(o Observation, earlier Verdict) Verdict {
	v := Verdict{Servers: make(map[string]ServerFacts, len(o.Servers))}
	v.recordServers(o.Servers)
	answers := responding(o.Servers)
	if len(answers) == 0 {
		v.Reason = v1beta1.ReasonObservationFailed
		v.Message = "no server answers" + v.Cause
		return v
	}

	v.Known = true
	order := newRoster(o.Servers)
	if !o.JetStream {
		v.conclude(order, "every server answers")
		return v
	}

	// A single target without a meta group is standalone and has no Raft groups.
	clustered := o.OneAccount || len(o.Servers) > 1 || answers[0].hasMetaGroup()
	for _, answer := range answers {
		recovering := clustered && !answer.hasMetaGroup() && !o.OneAccount
		if !answer.JetStreamUp || recovering {
			v.Down = append(v.Down, answer.name)
		}
	}

	groups := o.groups(answers)
	v.compare(groups, o.Tolerances)
	if !clustered {
		v.conclude(order, "the server answers and its JetStream is up")
		return v
	}

	v.countMeta(answers, groups)
	v.judgeGroups(order, answers, groups)
	v.dropBriefProblems(earlier)
	v.findCopies(groups, answers)
	v.conclude(order, v.describeSettled())
	if v.FromFollowers {
		v.Message += " (FromFollowers: the meta leader is in another cluster and could not be queried)"
	}
	return v
}

// responding returns the servers that responded.
func responding(servers []Server) []answering {
	answers := make([]answering, 0, len(servers))
	for _, server := range servers {
		if answer, ok := server.Answer.Get(); ok {
			answers = append(answers, answering{name: server.Name, Answer: answer})
		}
	}
	return answers
}

// recordServers fills Servers, WriteFailed, Unchecked, Silent and Cause.
func (v *Verdict) recordServers(servers []Server) {
	for _, server := range servers {
		answer, ok := server.Answer.Get()
		if ok {
			v.Servers[server.Name] = answer.ServerFacts
			if answer.Health.WriteFailed {
				v.WriteFailed = append(v.WriteFailed, server.Name)
			}
			if answer.Health.Unknown {
				v.Unchecked = append(v.Unchecked, server.Name)
			}
			continue
		}
		v.Silent = append(v.Silent, server.Name)
		if server.Cause != "" && v.Cause == "" {
			v.Cause = "; " + server.Name + ": " + server.Cause
			v.CauseOf = server.Name
		}
	}
}

// NotObserved returns the unknown verdict for a cluster that could not be queried, with why as its message.
func NotObserved(why string) Verdict {
	return Verdict{Reason: v1beta1.ReasonObservationFailed, Message: why}
}

// SettledExcept reports whether the cluster is Settled when the health of exempt servers is ignored. A leaderless group
// or a failed observation always yields false.
func (v *Verdict) SettledExcept(exempt func(server string) bool) bool {
	other := func(server string) bool { return !exempt(server) }
	if !v.Known || slices.ContainsFunc(slices.Concat(v.Silent, v.Down, v.WriteFailed, v.Unchecked), other) {
		return false
	}
	return !slices.ContainsFunc(v.Groups, func(group Unsettled) bool {
		return group.Reason == v1beta1.ReasonGroupsLeaderless || slices.ContainsFunc(group.Servers, other)
	})
}

// DescribeExcept returns the most severe problem that makes SettledExcept false, or "" if there is none.
func (v *Verdict) DescribeExcept(exempt func(server string) bool) string {
	if !v.Known {
		return v.Message
	}

	rest := v.Except(exempt)
	if rest.Settled {
		return ""
	}
	return rest.Message
}

// Except returns the verdict without the problems that SettledExcept ignores.
func (v *Verdict) Except(exempt func(server string) bool) Verdict {
	if !v.Known {
		return *v
	}

	other := func(server string) bool { return !exempt(server) }
	rest := *v
	rest.Silent = lists.Filter(v.Silent, other)
	if !slices.Contains(rest.Silent, v.CauseOf) {
		rest.Cause = ""
	}
	rest.Down = lists.Filter(v.Down, other)
	rest.WriteFailed = lists.Filter(v.WriteFailed, other)
	rest.Unchecked = lists.Filter(v.Unchecked, other)
	rest.Copies = lists.Filter(v.Copies, func(c Copy) bool { return other(c.Server) })
	rest.Groups = nil
	for _, group := range v.Groups {
		group.Servers = lists.Filter(group.Servers, other)
		if group.Reason == v1beta1.ReasonGroupsLeaderless || len(group.Servers) > 0 {
			rest.Groups = append(rest.Groups, group)
		}
	}

	rest.Settled = false
	rest.conclude(roster{}, "the other servers are healthy")
	return rest
}

func (v *Verdict) isSilent(server string) bool { return slices.Contains(v.Silent, server) }

// MissingRoutes returns a message for each responding server with too few routes, ignoring the server named except.
// Without JetStream this is the only sign of a partition.
func (v *Verdict) MissingRoutes(except string) []string {
	names := lists.Filter(slices.Sorted(maps.Keys(v.Servers)), func(name string) bool { return name != except })
	var why []string
	for _, name := range names {
		if knows := v.Servers[name].Remotes; knows < len(names)-1 {
			why = append(why, fmt.Sprintf("%s has routes to %d of %d other servers", name, knows, len(names)-1))
		}
	}
	return why
}

// answering is a server that responded.
type answering struct {
	name string
	Answer
}

// hasMetaGroup reports whether the server has a meta group, with or without a leader.
func (a Answer) hasMetaGroup() bool {
	return slices.ContainsFunc(a.Reports, Report.isMeta)
}

// conclude sets Settled, Reason and Message. settled is the message for a healthy cluster.
func (v *Verdict) conclude(order roster, settled string) {
	v.Reason, v.Message = v.worst(order)
	if v.Reason == "" && len(v.Unchecked) > 0 { // only that check shows write errors and stalled catch-ups
		v.Reason = v1beta1.ReasonServersSilent
		v.Message = v.DescribeUnchecked(v.Unchecked)
	} else if v.Reason == "" {
		v.Settled = true
		v.Reason = v1beta1.ReasonAllGroupsCurrent
		v.Message = settled
	}
}

// DescribeUnchecked explains why the health of the servers is unknown. They must be among Unchecked.
func (v *Verdict) DescribeUnchecked(servers []string) string {
	return msgfmt.Names(servers) + v.Servers[servers[0]].Health.whyUnchecked()
}

// worst returns the most severe problem, or empty strings if there is none.
func (v *Verdict) worst(order roster) (reason, message string) {
	if len(v.WriteFailed) > 0 {
		return v1beta1.ReasonWriteFailed,
			msgfmt.Names(v.WriteFailed) + " cannot write: " + v.Servers[v.WriteFailed[0]].Health.Problem
	}
	if len(v.Silent) == 1 {
		return v1beta1.ReasonServersSilent, v.Silent[0] + " does not answer" + v.Cause
	}

	if len(v.Silent) > 0 {
		return v1beta1.ReasonServersSilent, msgfmt.Names(v.Silent) + " do not answer" + v.Cause
	}
	if len(v.Groups) > 0 && v.Groups[0].Reason == v1beta1.ReasonGroupsLeaderless {
		return v1beta1.ReasonGroupsLeaderless, v.summarizeGroups(order)
	}

	if len(v.Down) > 0 {
		// To its groups, a server without JetStream is offline.
		message = "JetStream is not up on " + msgfmt.Names(v.Down)
		if health := v.Servers[v.Down[0]].Health; health.AccountMissing {
			message = msgfmt.Because(message, health.Problem)
		}
		return v1beta1.ReasonMembersOffline, message
	}

	if len(v.Groups) > 0 {
		return v.Groups[0].Reason, v.summarizeGroups(order)
	}
	return "", ""
}

// Concerns reports whether the problem in Message involves the server.
func (v *Verdict) Concerns(server string) bool {
	switch {
	case v.Reason == v1beta1.ReasonWriteFailed:
		return slices.Contains(v.WriteFailed, server)
	case v.Reason == v1beta1.ReasonServersSilent:
		return slices.Contains(v.Silent, server) || (len(v.Silent) == 0 && slices.Contains(v.Unchecked, server))
	case v.Reason == v1beta1.ReasonMembersOffline && len(v.Down) > 0:
		return slices.Contains(v.Down, server)
	}
	return slices.ContainsFunc(v.Groups, func(g Unsettled) bool {
		return g.Reason == v.Reason && slices.Contains(g.Servers, server)
	})
}

// CopiesStreams reports whether undisputed lag is the only problem, and a stream is among the groups that lag.
func (v *Verdict) CopiesStreams() bool {
	return v.Reason == v1beta1.ReasonGroupsCatchingUp &&
		slices.ContainsFunc(v.Groups, func(g Unsettled) bool { return kind(g.Group) == kind(kindStream) }) &&
		!slices.ContainsFunc(v.Groups, func(g Unsettled) bool { return len(g.Disputed) > 0 })
}

// Disputes reports whether any group lists the server as Disputed.
func (v *Verdict) Disputes(server string) bool {
	return slices.ContainsFunc(v.Groups, func(g Unsettled) bool { return slices.Contains(g.Disputed, server) })
}

// LacksOnlyLeaders reports whether the named server fails health checks, but only those of groups without a leader.
// After a restart, that fails its startup probe. Such a group may need the removal of a lost server to elect one.
func (v *Verdict) LacksOnlyLeaders(name string) bool {
	failed := v.Servers[name].Health.Groups
	for id := range failed {
		group, isReported := v.Replicas[id]
		if !isReported || group.Leader != "" {
			return false
		}
	}
	return len(failed) > 0
}

// IgnoringDisputes returns the verdict for SettledExcept as the leaders see it.
func (v *Verdict) IgnoringDisputes() *Verdict {
	next := *v
	next.Groups = lists.Map(v.Groups, func(g Unsettled) Unsettled {
		g.Servers = lists.Filter(g.Servers, func(server string) bool { return !slices.Contains(g.Disputed, server) })
		return g
	})
	return &next
}

// IgnoringGroups returns the verdict for SettledExcept as if the named groups were healthy.
func (v *Verdict) IgnoringGroups(names []string) *Verdict {
	next := *v
	next.Groups = lists.Filter(v.Groups, func(g Unsettled) bool { return !slices.Contains(names, g.Group) })
	return &next
}

// IgnoringUnchecked returns the verdict for SettledExcept as if Unchecked were empty. It is for steps that restore
// redundancy, and for those that report Unchecked separately.
func (v *Verdict) IgnoringUnchecked() *Verdict {
	next := *v
	next.Unchecked = nil
	return &next
}

// summarizeGroups describes the groups that share the most severe reason.
func (v *Verdict) summarizeGroups(order roster) string {
	reason := v.Groups[0].Reason
	count := 0
	servers := map[string]bool{}
	for _, group := range v.Groups {
		if group.Reason == reason {
			count++
			for _, name := range group.Servers {
				servers[name] = true
			}
		}
	}

	groups := fmt.Sprintf("%d Raft groups have", count)
	if count == 1 {
		groups = "1 Raft group has"
	}

	names := order.sorted(slices.Collect(maps.Keys(servers)))
	on := msgfmt.Names(names)
	disputed := lists.Filter(names, v.Disputes)
	switch {
	case reason == v1beta1.ReasonGroupsLeaderless:
		return groups + " no leader"
	case reason == v1beta1.ReasonMembersOffline:
		return groups + " a member offline on " + on
	case len(disputed) > 0:
		return groups + " a member on " + on + " that is not current; a stream is catching up on " +
			msgfmt.Names(disputed) + ", although its leader reports it as current"
	default:
		return groups + " a member on " + on + " that is not current"
	}
}

// roster maps each target's name to its index.
type roster map[string]int

func newRoster(servers []Server) roster {
	r := make(roster, len(servers))
	for i, server := range servers {
		r[server.Name] = i
	}
	return r
}

// sorted sorts names in place: targets by index, then other names alphabetically.
func (r roster) sorted(names []string) []string {
	place := func(name string) int {
		if i, ok := r[name]; ok {
			return i
		}
		return len(r)
	}
	slices.SortFunc(names, func(a, b string) int {
		return cmp.Or(cmp.Compare(place(a), place(b)), cmp.Compare(a, b))
	})
	return names
}

// identify returns a copy in which every target has its name. A leader that has restarted while a member was down knows
// only that member's ID.
func (r roster) identify(members []Member) []Member {
	members = slices.Clone(members)
	for i, member := range members {
		if _, named := r[member.Name]; named {
			continue
		}
		for name := range r {
			if monitorapi.IsPeer(member.Name, name) {
				members[i].Name = name
			}
		}
	}
	return members
}

// merged combines all servers' reports of one group.
type merged struct {
	Report           // from the leader, or from any replica if there is none
	leader  string   // the server that claims to lead, if there is just one
	claims  int      // how many servers claim to lead
	holders []holder // the servers with a replica, in target order
	// fromFollowers is true if Members is assumed, because a remote leader did not report it.
	fromFollowers bool
}

// hasOneLeader reports whether exactly one server claims to lead the group.
func (g merged) hasOneLeader() bool { return g.claims == 1 }

// holder is a server with a replica of the group.
type holder struct {
	name string
	*Report
}

// merge combines the reports of all servers by group, in the order in which the groups first appear.
func merge(answers []answering) []merged {
	var groups []merged
	at := map[Group]int{}
	for _, answer := range answers {
		for r, report := range answer.Reports {
			i, known := at[report.Group]
			if !known {
				i = len(groups)
				at[report.Group] = i
				groups = append(groups, merged{Report: report})
			}
			group := &groups[i]
			group.holders = append(group.holders, holder{name: answer.name, Report: &answer.Reports[r]})
			if report.claimedBy(answer.name) {
				group.Report = report
				group.leader = answer.name
				group.claims++
			}
			if group.claims == 0 && len(group.Members) == 0 && len(report.Members) > 0 {
				group.Report = report // a server that has not loaded the Raft state lists no members
			}
		}
	}
	return groups
}

// isMeta reports whether the report is about the meta group.
func (r Report) isMeta() bool { return r.Group == Group{} }

// claimedBy reports whether the reporting server, name, leads the group. A starting server reports itself as leader
// before it runs a Raft node, which is correct only for a single replica.
func (r Report) claimedBy(name string) bool {
	return r.Leader == name && name != "" && (r.Raft || r.Replicas == 1)
}

// addEndedEarly adds the servers to Unchecked whose checks ended early, unless they are known to be unhealthy.
func (v *Verdict) addEndedEarly(order roster, answers []answering, behindInMeta []string) {
	explained := slices.Concat(behindInMeta, v.Down, v.WriteFailed)
	for _, answer := range answers {
		if answer.Health.endedEarly() && !slices.Contains(explained, answer.name) {
			v.Unchecked = order.sorted(append(v.Unchecked, answer.name))
		}
	}
}

// judgeGroups fills Groups, MetaLeader and OutsideMeta.
func (v *Verdict) judgeGroups(order roster, answers []answering, groups []merged) {
	copying := map[string]bool{}
	for _, group := range groups {
		if group.isMeta() {
			// A supercluster shares one meta group. Members from other clusters matter only to countMeta.
			group.Members = slices.DeleteFunc(slices.Clone(group.Members), func(m Member) bool {
				_, ours := order[m.Name]
				return !ours
			})
			v.readMeta(group, answers)
		}

		reason, servers := group.judge(answers)
		if reason == v1beta1.ReasonMembersOffline && len(group.behind(answers)) > 0 {
			v.Lagging = append(v.Lagging, group.title())
		}
		if group.isMeta() && reason != v1beta1.ReasonGroupsLeaderless {
			v.addEndedEarly(order, answers, servers)
		}
		var disputed []string
		for _, h := range group.holders {
			reportsCatchUp := strings.Contains(v.Servers[h.name].Health.Groups[group.Group], "stream catching up")
			hasWorseProblem := reason != "" && reason != v1beta1.ReasonGroupsCatchingUp
			if !reportsCatchUp || hasWorseProblem {
				continue
			}
			if slices.Contains(servers, h.name) { // the leader agrees
				copying[h.name] = true
				continue
			}
			reason = v1beta1.ReasonGroupsCatchingUp
			servers = append(servers, h.name)
			disputed = append(disputed, h.name)
		}
		if reason != "" {
			v.Groups = append(v.Groups,
				Unsettled{Group: group.title(), Reason: reason, Servers: order.sorted(servers), Disputed: disputed})
		}
	}

	for i, g := range v.Groups { // the health checks are older than the reports, so some of the copies have ended since
		v.Groups[i].Disputed = slices.DeleteFunc(g.Disputed, func(server string) bool { return copying[server] })
	}

	slices.SortFunc(v.Groups, func(a, b Unsettled) int {
		return cmp.Or(
			cmp.Compare(slices.Index(severity, a.Reason), slices.Index(severity, b.Reason)),
			cmp.Compare(kind(a.Group), kind(b.Group)),
			cmp.Compare(a.Group, b.Group),
		)
	})
}

// readMeta fills MetaLeader, FromFollowers and OutsideMeta, if the meta group has exactly one leader.
func (v *Verdict) readMeta(meta merged, answers []answering) {
	if !meta.hasOneLeader() {
		return
	}
	v.MetaLeader = meta.leader
	v.FromFollowers = meta.fromFollowers
	for _, answer := range answers {
		member := slices.ContainsFunc(meta.Members, func(m Member) bool { return m.Name == answer.name })
		if !member && answer.name != meta.leader {
			v.OutsideMeta = append(v.OutsideMeta, answer.name)
		}
	}
}

// judge returns the group's most severe problem and the affected servers, or "". A group with two self-reported leaders
// counts as leaderless, because an observer cannot tell which is stale.
func (g merged) judge(answers []answering) (reason string, servers []string) {
	if !g.hasOneLeader() {
		for _, holder := range g.holders {
			servers = append(servers, holder.name)
		}
		return v1beta1.ReasonGroupsLeaderless, servers
	}

	var offline []string
	for _, member := range g.Members {
		if member.Offline && member.Name != g.leader {
			offline = append(offline, member.Name)
		}
	}
	if len(offline) > 0 {
		return v1beta1.ReasonMembersOffline, offline
	}

	if behind := g.behind(answers); len(behind) > 0 {
		return v1beta1.ReasonGroupsCatchingUp, behind
	}
	return "", nil
}

// behind returns the members that are online, but not current. The leader is current by definition.
func (g merged) behind(answers []answering) (names []string) {
	if len(g.Members) == 0 && g.Replicas > 1 {
		return g.candidates(answers)
	}

	for _, member := range g.Members {
		isOnlineFollower := member.Name != g.leader && !member.Offline
		if isOnlineFollower && (!member.Current || g.missesMessages(member.Name, answers)) {
			names = append(names, member.Name)
		}
	}
	return names
}

// candidates returns every server but the leader. It is used for a scaled-up group whose new members are not listed
// yet.
func (g merged) candidates(answers []answering) []string {
	var names []string
	for _, answer := range answers {
		if answer.name != g.leader {
			names = append(names, answer.name)
		}
	}
	return names
}

// missesMessages reports whether a responding server's replica ends before the leader's. A new member copies existing
// messages outside Raft, and the leader lists it as current meanwhile. Empty streams are exempt, because the leader of
// an empty mirror advances its sequence alone.
func (g merged) missesMessages(name string, answers []answering) bool {
	if g.LastSeq == 0 || g.Empty {
		return false
	}
	for _, holder := range g.holders {
		if holder.name == name {
			return holder.LastSeq < g.LastSeq
		}
	}
	return slices.ContainsFunc(answers, func(a answering) bool { return a.name == name })
}

// The first word of a group's title.
const (
	kindMeta     = "meta"
	kindStream   = "stream"
	kindConsumer = "consumer"
)

// kinds lists the title prefixes in sort order.
var kinds = []string{kindMeta, kindStream, kindConsumer}

// kind returns the index of the title's prefix in kinds.
func kind(title string) int {
	word, _, _ := strings.Cut(title, " ")
	return slices.Index(kinds, word)
}

// title returns the group's name for Unsettled.Group.
func (r Report) title() string {
	if r.isMeta() {
		return kindMeta
	}
	stream := r.AccountName + "/" + r.Group.Stream
	if r.Group.Consumer == "" {
		return kindStream + " " + stream
	}
	return kindConsumer + " " + stream + "/" + r.Group.Consumer
}
