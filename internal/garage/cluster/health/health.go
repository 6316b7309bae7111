// Package health is the verdict that a Garage store has everything: every node of the layout is up, and every one of them says
// so itself (holdfast decisions, Garage: health is asked of every member; the drain proof, "Whole").
//
// One member's "healthy" is stale for about a second after a neighbour died, which is long enough to take the next one away and
// lose the quorum. So every member is asked at its own address, each has to see every other one, all have to agree on the
// layout, and whoever acts on the verdict asks for it twice, some seconds apart. A member that does not answer is unknown, and
// then the store is not whole. The verdict is pure; Unknown is a value.
package health

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// Apart is how far apart the two readings of somebody who acts have to be: longer than a member may go on calling a dead
// neighbour up (Garage lab, Health right after a restart lies).
const Apart = 3 * time.Second

// A Member is a node that can be asked, or that has to be seen.
type Member struct {
	// Name is the GarageNode's.
	Name string
	ID   adminapi.NodeID
	// External says that it cannot be asked: the others have to see it.
	External bool
	// Says is what it says of the store. Unknown also when what answered is not ID.
	Says fact.Fact[Says]
}

// Says is how one member sees the store.
type Says struct {
	Health  adminapi.ClusterHealth
	Status  adminapi.ClusterStatus
	Layout  adminapi.Layout
	History adminapi.LayoutHistory
}

// Why says what the store lacks to be whole and at rest; empty when it is both. without is the name of a member whose own
// state does not count, since it is already away by our hand; empty for none. While one is looked away from, the others still
// have to answer, agree and see each other.
func Why(members []Member, without string) string {
	var why []string
	var first *Member
	for i := range members {
		member := &members[i]
		if member.External || member.Name == without {
			continue
		}
		says, known := member.Says.Get()
		if !Counts(members, *member) {
			continue
		}
		if !known {
			why = append(why, member.Name+" does not say: "+member.Says.Why())
			continue
		}
		if first == nil {
			first = member
		}
		why = append(why, lacks(members, *member, says, *first, without)...)
	}
	if first == nil && len(why) == 0 {
		why = append(why, "nobody says how the store is")
	}
	return msgfmt.Reasons(why)
}

// Counts says that the member answers, or may have a role. One that is silent and has none any more may be lost for good, and nothing waits for it.
func Counts(members []Member, one Member) bool {
	if _, answers := one.Says.Get(); answers || one.ID == "" {
		return true
	}
	var shown []adminapi.Layout
	for _, member := range members {
		if says, known := member.Says.Get(); known {
			shown = append(shown, says.Layout)
		}
	}
	return layout.MayHave(shown, one.ID)
}

// lacks is what is missing by the word of one member.
func lacks(members []Member, member Member, says Says, first Member, without string) []string {
	var why []string
	other, _ := first.Says.Get()
	switch {
	case says.Layout.Version == 0:
		why = append(why, member.Name+" has no layout")
	case says.Layout.Version != other.Layout.Version:
		why = append(why, fmt.Sprintf("%s shows version %d of the layout and %s version %d", member.Name, says.Layout.Version, first.Name, other.Layout.Version))
	case !layout.SameRoles(says.Layout, other.Layout):
		why = append(why, fmt.Sprintf("%s shows other roles in version %d of the layout than %s", member.Name, says.Layout.Version, first.Name))
	case !layout.Settled(says.History):
		why = append(why, fmt.Sprintf("%s sees version %d of the layout still being taken over", member.Name, says.Layout.Version))
	}
	if missing := unseen(members, says, without); len(missing) > 0 {
		why = append(why, fmt.Sprintf("%s does not see %s", member.Name, msgfmt.Names(missing)))
	}
	if without == "" && !healthy(says.Health) {
		why = append(why, fmt.Sprintf("%s says %s: %d of %d storage nodes, %d of %d partitions", member.Name, says.Health.Status,
			says.Health.StorageNodesUp, says.Health.StorageNodes, says.Health.PartitionsAllOK, says.Health.Partitions))
	}
	return why
}

func healthy(h adminapi.ClusterHealth) bool {
	return h.Status == adminapi.Healthy && h.StorageNodes > 0 && h.StorageNodesUp == h.StorageNodes &&
		h.Partitions > 0 && h.PartitionsAllOK == h.Partitions && h.PartitionsQuorum == h.Partitions
}

// unseen are the nodes of the layout that the member is not connected to, by what to call them.
func unseen(members []Member, says Says, without string) []string {
	wanted := map[adminapi.NodeID]string{}
	for _, role := range says.Layout.Roles {
		wanted[role.ID] = fmt.Sprintf("node %.16s", role.ID)
	}
	for _, member := range members {
		if _, in := wanted[member.ID]; in {
			wanted[member.ID] = member.Name
		}
		if member.Name == without {
			delete(wanted, member.ID)
		}
	}
	for _, seen := range says.Status.Nodes {
		if seen.Up {
			delete(wanted, seen.ID)
		}
	}
	return slices.Sorted(maps.Values(wanted))
}

// Memory is since when each look at a store has found it whole. It outlives no controller: after a restart a store has to be
// looked at twice again. The zero Memory is ready for use.
type Memory struct {
	mu    sync.Mutex
	found map[types.UID]run
}

// run is an unbroken run of looks at the same processes that found the store whole.
type run struct {
	lives string
	since time.Time
}

// Look notes a look at the store of that GarageCluster and returns when the run began that it belongs to; zero while the store
// is not whole. lives are the processes that were asked: with another one the run begins anew.
func (m *Memory) Look(cluster types.UID, lives string, isWhole bool, now time.Time) time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !isWhole {
		delete(m.found, cluster)
		return time.Time{}
	}
	if was, found := m.found[cluster]; found && was.lives == lives {
		return was.since
	}
	if m.found == nil {
		m.found = map[types.UID]run{}
	}
	m.found[cluster] = run{lives: lives, since: now}
	return now
}
