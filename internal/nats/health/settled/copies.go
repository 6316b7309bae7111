package settled

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// A Copy is a stream replica that lacks messages of its leader.
type Copy struct {
	Group Group
	// Title names the stream, and Server and Leader are where it is copied to and from.
	Title, Server, Leader string
	// Position is the replica's last sequence, and Target the leader's.
	Position, Target uint64
	// Backlog is true if the position is that of a catch-up. Client writes do not move it, as they do for a follower
	// that only lags.
	Backlog bool
	// Sources lists the other followers that are current, and count no fewer messages than the leader.
	Sources []string
}

// CopyByLag returns a copy that is known only from the leader's stream info.
func CopyByLag(title, server, leader string, last, lag uint64) Copy {
	return Copy{Title: title, Server: server, Leader: leader, Position: last - min(lag, last), Target: last}
}

// Item names the copy in a wait.
func (c Copy) Item() string { return c.Title + " on " + c.Server }

func (c Copy) missing() uint64 { return c.Target - c.Position }

// Copies are the copies in progress.
type Copies []Copy

// Measure returns a reading for a wait. It names the copy that lacks the most.
func (copies Copies) Measure() wait.Measure {
	if len(copies) == 0 {
		return wait.Measure{}
	}

	// This keeps the sums in range, whatever a server reports.
	limit := uint64(math.MaxInt64 / len(copies))
	var missing, received int64
	for _, c := range copies {
		missing += int64(min(c.missing(), limit))
		if c.Backlog {
			received += int64(min(c.Position, limit))
		}
	}

	// The sums start over when their largest part begins or ends. The end of another part lowers the count instead.
	largest := slices.MaxFunc(copies, func(a, b Copy) int { return cmp.Compare(a.Target, b.Target) })
	receivers := lists.Unique(lists.Map(copies, func(c Copy) string { return c.Server }))
	slowest := copies.Slowest()
	return wait.Measure{
		Item:     slowest.Item(),
		Position: fmt.Sprintf("sequence %d of %d", slowest.Position, slowest.Target),
		// The last amount shows a catch-up that is slower than the publishers.
		Left:    []int64{int64(len(copies)), missing, -received},
		Attempt: fmt.Sprint(largest.Title, receivers),
	}
}

// Slowest returns the copy that lacks the most messages. There must be one.
func (copies Copies) Slowest() Copy {
	return slices.MaxFunc(copies, func(a, b Copy) int { return cmp.Compare(a.missing(), b.missing()) })
}

// findCopies fills Copies. If any replica is catching up, it leaves out those that only lag, which come and go under
// load.
func (v *Verdict) findCopies(groups []merged, answers []answering) {
	for _, g := range groups {
		if g.Contents == nil || !g.hasOneLeader() {
			continue
		}
		for _, member := range g.Members {
			if c := v.copyTo(member, g, answers); c.Position < c.Target {
				v.Copies = append(v.Copies, c)
			}
		}
	}

	if catchUps := lists.Filter(v.Copies, func(c Copy) bool { return c.Backlog }); len(catchUps) > 0 {
		v.Copies = catchUps
	}
}

// copyTo returns how far a member has copied a stream, or the zero value if it lacks nothing or cannot be compared.
func (v *Verdict) copyTo(member Member, g merged, answers []answering) Copy {
	if member.Offline || member.Name == g.leader {
		return Copy{}
	}

	if g.LastSeq == 0 { // an account sees only the leaders
		if member.Current {
			return Copy{}
		}
		c := CopyByLag(g.title(), member.Name, g.leader, g.Contents.Last.Max, member.Lag)
		c.Group = g.Group
		return c
	}
	if !g.missesMessages(member.Name, answers) {
		return Copy{}
	}

	c := Copy{Group: g.Group, Title: g.title(), Server: member.Name, Leader: g.leader, Target: g.LastSeq}
	var problem string
	for _, h := range g.holders {
		if h.name == member.Name {
			c.Position = h.LastSeq
			problem = v.Servers[h.name].Health.Groups[g.Group]
		} else if v.canReplaceLeader(h, g) {
			c.Sources = append(c.Sources, h.name)
		}
	}

	// Without the health checks, a replica is catching up if it stays behind although Raft calls it current.
	staysBehind := member.Current && g.Contents.Samples > 1
	c.Backlog = strings.HasSuffix(problem, "catching up") || staysBehind
	return c
}

// canReplaceLeader reports whether a follower has all that the leader of a stream has.
func (v *Verdict) canReplaceLeader(h holder, g merged) bool {
	isCurrent := slices.ContainsFunc(g.Members, func(m Member) bool { return m.Name == h.name && m.Current && !m.Offline })
	health := v.Servers[h.name].Health
	if !isCurrent || h.name == g.leader || h.Contents == nil || health.WriteFailed || health.Groups[g.Group] != "" {
		return false
	}
	return h.LastSeq >= g.LastSeq && h.Contents.Messages.Max >= g.Contents.Messages.Min
}
