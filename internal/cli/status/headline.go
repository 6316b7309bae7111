package status

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/reach"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/credentials/accounts"
)

// Clauses of the headline.
const (
	clientsWork = "clients can read and write"
	clientsFail = "clients cannot read or write"
	allCurrent  = "all replicas are current"
	oneReplica  = "the data has only one replica"
)

// setHeadline completes the health and the summary. The summary counts the members, says whether clients can work, and
// ends with the worst that is known about the data.
func (c *Cluster) setHeadline() {
	count, ready, missing := c.countMembers()
	switch {
	case c.isStarting():
		c.Health = Starting
		c.Summary = "clients cannot connect yet"
		count = fmt.Sprintf("0 of %d ready", len(c.Members))
	case c.Health != Healthy && c.Health != Changing:
		// Counting the members does not change a worse or unknown health.
	case missing > 0:
		c.Health = Degraded
	case slices.ContainsFunc(c.Members, isAbsent):
		c.Health = Changing
	}

	c.noteAccess()
	c.noteFull()
	c.noteFinding()
	clauses := []string{
		count,
		c.describeService(ready, missing),
		c.disconnected,
		c.room,
		c.Summary,
		c.finding,
		c.unreplicated,
	}
	c.Summary = strings.Join(lists.Filter(clauses, func(clause string) bool { return clause != "" }), "; ")
}

// countMembers describes how many members are ready. A planned absence is not a missing member.
func (c *Cluster) countMembers() (text string, ready, missing int) {
	var parts []string
	planned := map[string]int{}
	for _, m := range c.Members {
		switch {
		case m.Ready:
			ready++
		case m.planned && !isStuck(m.Pod):
			planned[m.Activity]++
		default:
			missing++
		}
	}

	if ready+missing > 0 {
		parts = append(parts, fmt.Sprintf("%d of %d ready", ready, ready+missing))
	}
	for _, activity := range slices.Sorted(maps.Keys(planned)) {
		parts = append(parts, fmt.Sprintf("%d %s", planned[activity], strings.ToLower(activity)))
	}
	return strings.Join(parts, ", "), ready, missing
}

// isAbsent reports whether a member is not ready for another reason than a drain, during which it still serves.
func isAbsent(m Member) bool { return !m.Ready && m.Activity != Draining && m.Activity != Drained }

// isStarting reports whether every member is new, and nothing keeps one from starting.
func (c *Cluster) isStarting() bool {
	isNew := func(m Member) bool { return !m.Ready && m.Activity == joining && !isStuck(m.Pod) }
	return len(c.Members) > 0 && lists.All(c.Members, isNew) && !c.outdated && !c.Blocked()
}

// describeService returns what clients can do, or "" if that is not known. The Pods are more recent than the
// operator's observation, so most of them must be ready too.
func (c *Cluster) describeService(ready, missing int) string {
	switch {
	case c.Health == Unavailable && (c.Summary == "" || c.service == clientsFail):
		return clientsFail
	case !slices.Contains([]Health{Healthy, Changing, Degraded, Full}, c.Health), missing > 0 && ready <= missing:
		return ""
	case missing > 0 && c.service == clientsWork:
		return c.service + ", but redundancy is reduced"
	}
	return c.service
}

// noteAccess keeps the headline from saying that clients work while some are shut out, and names them instead.
func (c *Cluster) noteAccess() {
	shutOut := c.waitAt(reach.GateAdmitted)
	if shutOut != nil && (c.Health == Healthy || c.Health == Changing) {
		c.Health = Degraded
	}

	switch w := cmp.Or(shutOut, c.waitAt(reach.GateApplied)); {
	case c.service == clientsFail:
	case w != nil:
		c.service = w.Cause + " (since " + w.Step + ")"
	case c.service != "" && c.waitAt(accounts.GateReloaded) != nil:
		c.service = "changed logins are not in effect on every server yet"
	}
}

// noteFinding keeps the headline from saying Healthy while a replica is known to lack data, or a link is down.
func (c *Cluster) noteFinding() {
	if c.finding == "" && len(c.damage) == 0 && c.Verification != nil {
		failed := slices.Concat(c.Verification.with(common.Damaged), c.Verification.with(common.Differs))
		if len(failed) > 0 {
			names := lists.Map(failed, func(m common.MemberVerification) string { return m.Name })
			c.finding = "the last verification found missing or damaged data on " + msgfmt.Names(names)
		}
	}

	if c.finding != "" && c.Summary == allCurrent {
		c.Summary = ""
	}
	hasFinding := c.finding != "" || c.disconnected != ""
	looksFine := c.Health == Healthy || c.Health == Changing
	if hasFinding && looksFine {
		c.withoutFinding = c.Health
		c.Health = Degraded
	}
}

// noteFull says what the members without room mean for writes. An outage or an unknown health stays the headline.
func (c *Cluster) noteFull() {
	full := c.fullMembers()
	if len(full) == 0 {
		return
	}
	if c.Health == Unavailable || c.Health == Unknown {
		c.room = "no room for writes on " + msgfmt.Names(full)
		return
	}

	c.Health = Full
	if c.service == clientsWork { // c.room is more exact
		c.service = ""
	}
	if c.Summary == allCurrent {
		c.Summary = ""
	}
}

func (c *Cluster) fullMembers() []string {
	return c.memberNames(func(m Member) bool { return m.Full })
}

func (c *Cluster) memberNames(matches func(Member) bool) []string {
	return lists.Map(lists.Filter(c.Members, matches), func(m Member) string { return m.Name })
}

// isDown reports whether the member accepts no writes for another reason than a lack of room.
func (m Member) isDown() bool { return !m.Ready && !m.Full && !m.planned }
