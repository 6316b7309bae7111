package nodecheck

import (
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/redundancy"
)

// severity orders the verdicts, worst first.
var severity = []Verdict{Unsafe, Unknown, Safe}

// decide evaluates the clusters' groups. The Node gets the worst verdict of any finding.
func decide(node string, clusters []Cluster) Result {
	locateRemoteMembers(node, clusters)
	worst := slices.Index(severity, Safe)
	for i := range clusters {
		c := &clusters[i]
		for _, group := range c.groups {
			c.evaluate(node, group)
		}
		if len(c.Findings) == 0 {
			c.add(Safe, "These Pods store no replicas")
		}
		slices.SortStableFunc(c.Findings, func(a, b Finding) int {
			return slices.Index(severity, a.Verdict) - slices.Index(severity, b.Verdict)
		})
		worst = min(worst, slices.Index(severity, c.Findings[0].Verdict))
	}
	return Result{Node: node, Verdict: severity[worst], Clusters: clusters}
}

// locateRemoteMembers finds the members that another cluster runs on the Node. The clusters of a supercluster or
// federation share data, but each knows only its own Pods.
func locateRemoteMembers(node string, clusters []Cluster) {
	var members []*redundancy.Member
	onNode := map[string]bool{}
	for _, c := range clusters {
		for _, group := range c.groups {
			for i, member := range group.Members {
				members = append(members, &group.Members[i])
				onNode[member.ID] = onNode[member.ID] || member.Node == node
			}
		}
	}

	for _, member := range members {
		if member.Node == "" && member.ID != "" && onNode[member.ID] {
			member.Node = node
		}
	}
}

// evaluate adds a finding for what happens to the group without the Node, if it has a member there.
func (c *Cluster) evaluate(node string, group redundancy.Group) {
	if !slices.ContainsFunc(group.Members, redundancy.On(node)) {
		return
	}

	remaining := group.Remaining(node)
	count := fmt.Sprintf("%d of %d replicas", remaining, group.Replicas)
	down := group.Names(func(m redundancy.Member) bool { return m.Unavailable && m.Node != node })
	if len(down) > 0 {
		count += " (down or behind: " + msgfmt.Names(down) + ")"
	}

	if group.MayClearSoon && (group.Unknown != "" || remaining < group.Quorum) {
		c.mayClearSoon = true
	}

	switch {
	case len(group.Loss) > 0:
		c.add(Unsafe, "Discards data that is only in the Pod", group.Loss.Phrases()...)
	case group.Refusal != "":
		c.add(Unsafe, group.Refusal)
	case group.Unknown != "":
		c.add(Unknown, group.Unknown)
	case remaining >= group.Quorum:
		c.add(Safe, "Stays available with "+count, group.Name)
	case group.KeepsQuorum(node):
		c.add(Unsafe, "Keeps the quorum that a disruption budget protects, but some data may be left with "+count, group.Name)
	case group.Replicas == 1:
		c.add(Unsafe, "The only replica is on this Node", group.Name)
	case len(group.Members) > group.Replicas:
		c.add(Unsafe, "Can lose quorum with "+count, group.Name)
	default:
		c.add(Unsafe, "Loses quorum with "+count, group.Name)
	}
}

// add records a finding. Findings with the same message are merged.
func (c *Cluster) add(verdict Verdict, message string, affected ...string) {
	if i := slices.IndexFunc(c.Findings, func(f Finding) bool { return f.Message == message }); i >= 0 {
		c.Findings[i].Affected = append(c.Findings[i].Affected, affected...)
		return
	}
	c.Findings = append(c.Findings, Finding{Verdict: verdict, Message: message, Affected: affected})
}
