// Package health decides whether a Garage cluster is healthy enough to disrupt one node.
//
// A member keeps reporting "healthy" for about a second after a peer dies, which is long enough to restart a second
// node and lose quorum. Every member is therefore queried directly, must see every node of the layout, and must agree
// on the layout. Callers require two healthy observations a few seconds apart. An unreachable member makes the cluster
// unhealthy.
package health

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// StablePeriod is the minimum time between the two healthy observations that a disruptive action requires. It exceeds
// the time for which a member keeps reporting a dead peer as up.
const StablePeriod = 3 * time.Second

// GateHealthy waits for every member to report that all storage nodes are up.
var GateHealthy = wait.Gate{Name: "ClusterHealthy", Patience: wait.Startup}

// GateFit waits for every member to have complete metadata before a drain or a migration, which repair blocks.
var GateFit = wait.Gate{Name: "MetadataComplete", Patience: wait.Delegated}

// Wait blocks unless the result of Why or ObserveStability is empty. A layout that is syncing can take any time, and
// the layout change reports the nodes that are down meanwhile.
func Wait(advisor layout.Advisor, why string, syncing bool) wait.Wait {
	if syncing {
		return layout.GateSettled.If(why != "", why)
	}
	return advisor.Inspect(GateHealthy.If(why != "", why))
}

// Member is one node in the health check.
type Member struct {
	// Name is the name of the GarageNode.
	Name string
	ID   adminapi.NodeID
	// External reports whether the node is unmanaged. It is not queried, but the other members must see it as up.
	External bool
	// Report is the node's view of the cluster. It is unknown if the node is unreachable or replied with another ID.
	Report fact.Fact[Report]
}

// Report is one member's view of the cluster.
type Report struct {
	Health  adminapi.ClusterHealth
	Status  adminapi.ClusterStatus
	Layout  adminapi.Layout
	History adminapi.LayoutHistory
}

// Why returns why the cluster is unhealthy or its layout is unsettled, or "" if neither applies. without optionally
// names a member to ignore, such as one that the operator is restarting. The remaining members must still respond,
// agree on the layout and see each other.
func Why(members []Member, without string) string {
	var why []string
	var first *Member
	for i := range members {
		member := &members[i]
		if member.External || member.Name == without {
			continue
		}

		report, known := member.Report.Get()
		if !Counts(members, *member) {
			continue
		}
		if !known {
			why = append(why, member.Name+" did not report its status: "+member.Report.Why())
			continue
		}
		if first == nil {
			first = member
		}
		why = append(why, problems(members, *member, report, *first, without)...)
	}

	if first == nil && len(why) == 0 {
		why = append(why, "cluster health is unknown: no node reported its status")
	}
	return msgfmt.Reasons(why)
}

// WhyUnhealthy is Why for all members.
func WhyUnhealthy(members []Member) string {
	const noMember = ""
	return Why(members, noMember)
}

// Counts reports whether a member affects cluster health, which it does if it responds or may have a role. An
// unreachable member without a role may be permanently lost and is ignored.
func Counts(members []Member, one Member) bool {
	if _, responds := one.Report.Get(); responds || one.ID == "" {
		return true
	}
	var shown []adminapi.Layout
	for _, member := range members {
		if report, known := member.Report.Get(); known {
			shown = append(shown, report.Layout)
		}
	}
	return layout.MayHave(shown, one.ID)
}

// problems lists the health problems in one member's report, comparing its layout with that of first.
func problems(members []Member, member Member, report Report, first Member, without string) []string {
	var why []string
	other, _ := first.Report.Get()
	switch {
	case report.Layout.Version == 0:
		why = append(why, member.Name+" has no layout")
	case report.Layout.Version != other.Layout.Version:
		why = append(why, fmt.Sprintf("%s reports layout version %d, but %s reports version %d", member.Name,
			report.Layout.Version, first.Name, other.Layout.Version))
	case !layout.SameRoles(report.Layout, other.Layout):
		why = append(why, fmt.Sprintf("%s reports different roles in layout version %d than %s", member.Name,
			report.Layout.Version, first.Name))
	case !layout.Settled(report.History):
		why = append(why, fmt.Sprintf("%s reports that layout version %d is still syncing", member.Name,
			report.Layout.Version))
	}

	if missing := unseenNodes(members, report, without); len(missing) > 0 {
		why = append(why, fmt.Sprintf("%s does not see %s", member.Name, msgfmt.Names(missing)))
	}
	if without == "" && !healthy(report.Health) {
		why = append(why, fmt.Sprintf("%s reports %s: %d of %d storage nodes up, %d of %d partitions fully available",
			member.Name, report.Health.Status,
			report.Health.StorageNodesUp, report.Health.StorageNodes, report.Health.PartitionsAllOK, report.Health.Partitions))
	}
	return why
}

func healthy(h adminapi.ClusterHealth) bool {
	allNodesUp := h.StorageNodes > 0 && h.StorageNodesUp == h.StorageNodes
	allPartitionsAvailable := h.Partitions > 0 && h.PartitionsAllOK == h.Partitions && h.PartitionsQuorum == h.Partitions
	return h.Status == adminapi.Healthy && allNodesUp && allPartitionsAvailable
}

// unseenNodes returns the display names of the layout's storage nodes that the report does not list as up.
func unseenNodes(members []Member, report Report, without string) []string {
	down := map[adminapi.NodeID]string{}
	for _, role := range report.Layout.Roles {
		if role.Stores() && !report.Status.IsUp(role.ID) {
			down[role.ID] = fmt.Sprintf("node %.16s", role.ID)
		}
	}

	for _, member := range members {
		if _, isDown := down[member.ID]; isDown {
			down[member.ID] = member.Name
		}
		if member.Name == without {
			delete(down, member.ID)
		}
	}
	return slices.Sorted(maps.Values(down))
}

// Memory tracks how long one cluster has been continuously healthy with the same processes. It is lost when the
// operator restarts, after which two observations are needed again. The zero value is ready to use.
type Memory struct {
	processes string
	since     time.Time
}

// Observe records an observation and returns the time since which the cluster has been healthy, or zero if it is
// unhealthy. processes is a fingerprint of the running Garage processes; a change resets the time.
func (m *Memory) Observe(processes string, isHealthy bool, now time.Time) time.Time {
	if !isHealthy {
		*m = Memory{}
	} else if m.since.IsZero() || m.processes != processes {
		*m = Memory{processes: processes, since: now}
	}
	return m.since
}
