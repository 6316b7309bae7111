package health

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

func id(i int) adminapi.NodeID { return adminapi.NodeID(strings.Repeat(fmt.Sprintf("%02x", i+1), 32)) }

// healthyCluster returns n connected members at layout version 2, applying change to each report.
func healthyCluster(n int, change func(i int, report *Report)) []Member {
	var members []Member
	for i := range n {
		report := Report{
			Health: adminapi.ClusterHealth{
				Status: adminapi.Healthy, StorageNodes: 3, StorageNodesUp: 3, Partitions: 256, PartitionsQuorum: 256,
				PartitionsAllOK: 256,
			},
			Layout:  adminapi.Layout{Version: 2},
			History: adminapi.LayoutHistory{CurrentVersion: 2},
		}

		for j := range n {
			report.Layout.Roles = append(report.Layout.Roles, adminapi.NodeRole{ID: id(j)})
			report.Status.Nodes = append(report.Status.Nodes, adminapi.NodeStatus{ID: id(j), Up: true})
		}
		if change != nil {
			change(i, &report)
		}
		members = append(members, Member{Name: fmt.Sprintf("g-%d", i), ID: id(i), Report: fact.Known(report)})
	}
	return members
}

func silence(members []Member, i int) []Member {
	members[i].Report = fact.Unknown[Report]("no answer")
	return members
}

func TestWhy(t *testing.T) {
	second := func(change func(*Report)) []Member {
		return healthyCluster(3, func(i int, report *Report) {
			if i == 1 {
				change(report)
			}
		})
	}

	away := func(report *Report) { report.Status.Nodes[2].Up = false }
	for name, c := range map[string]struct {
		members []Member
		without string
		want    string
	}{
		"healthy":    {members: healthyCluster(3, nil)},
		"no members": {want: "cluster health is unknown: no node reported its status"},
		"only external members": {
			members: []Member{{Name: "x", External: true}}, want: "cluster health is unknown: no node reported its status",
		},
		"member unreachable": {
			members: silence(healthyCluster(3, nil), 0), want: "g-0 did not report its status: no answer",
		},
		"unreachable members with and without a role": {
			members: silence(silence(healthyCluster(4, func(_ int, s *Report) { s.Layout.Roles = s.Layout.Roles[1:] }), 0),
				1), want: "g-1 did not report its status: no answer",
		},
		"ignored member and unreachable member": {
			members: silence(healthyCluster(3, nil), 1), without: "g-0", want: "g-1 did not report its status: no answer",
		},
		"unreachable member without a role": {
			members: silence(healthyCluster(4, func(_ int, s *Report) { s.Layout.Roles = s.Layout.Roles[:3] }), 3),
		},
		"unreachable member without an ID": {
			members: append(healthyCluster(3, nil), Member{Name: "g-3", Report: fact.Unknown[Report]("no answer")}),
			want:    "g-3 did not report its status: no answer",
		},
		"unreachable member before the first layout": {
			members: silence(healthyCluster(2, func(_ int, s *Report) { s.Layout = adminapi.Layout{} }), 0),
			want:    "g-0 did not report its status: no answer; g-1 has no layout",
		},
		"member without layout": {
			members: second(func(s *Report) { s.Layout = adminapi.Layout{} }), want: "g-1 has no layout",
		},
		"layout versions differ": {
			members: second(func(s *Report) { s.Layout.Version = 1 }),
			want:    "g-1 reports layout version 1, but g-0 reports version 2",
		},
		"roles differ": {
			members: second(func(s *Report) { s.Layout.Roles = s.Layout.Roles[:2] }),
			want:    "g-1 reports different roles in layout version 2 than g-0",
		},
		"layout still syncing": {
			members: second(func(s *Report) {
				s.History.Trackers = map[adminapi.NodeID]adminapi.Tracker{id(0): {Sync: 1}}
			}),
			want: "g-1 reports that layout version 2 is still syncing",
		},
		"peer down": {members: second(away), want: "g-1 does not see g-2"},
		"peer unknown": {
			members: second(func(s *Report) { s.Status.Nodes = s.Status.Nodes[:2] }), want: "g-1 does not see g-2",
		},
		"degraded": {
			members: second(func(s *Report) { s.Health.Status = adminapi.Degraded }),
			want:    "g-1 reports degraded: 3 of 3 storage nodes up, 256 of 256 partitions fully available",
		},
		"one storage node is missing": {
			members: second(func(s *Report) { s.Health.StorageNodesUp = 2 }),
			want:    "g-1 reports healthy: 2 of 3 storage nodes up, 256 of 256 partitions fully available",
		},
		"there are no storage nodes": {
			members: second(func(s *Report) {
				s.Health.StorageNodes = 0
				s.Health.StorageNodesUp = 0
			}),
			want: "g-1 reports healthy: 0 of 0 storage nodes up, 256 of 256 partitions fully available",
		},
		"partition not fully available": {
			members: second(func(s *Report) { s.Health.PartitionsAllOK = 255 }),
			want:    "g-1 reports healthy: 3 of 3 storage nodes up, 255 of 256 partitions fully available",
		},
		"a partition has no quorum": {
			members: second(func(s *Report) { s.Health.PartitionsQuorum = 255 }),
			want:    "g-1 reports healthy: 3 of 3 storage nodes up, 256 of 256 partitions fully available",
		},
		"there are no partitions": {
			members: second(func(s *Report) {
				s.Health.Partitions = 0
				s.Health.PartitionsAllOK = 0
				s.Health.PartitionsQuorum = 0
			}),
			want: "g-1 reports healthy: 3 of 3 storage nodes up, 0 of 0 partitions fully available",
		},
		"external member down": {
			members: func() []Member {
				members := second(away)
				members[2].External = true
				return members
			}(),
			want: "g-1 does not see g-2",
		},
		"unmanaged node in the layout down": {
			members: second(func(s *Report) { s.Layout.Roles = append(s.Layout.Roles, adminapi.NodeRole{ID: id(8)}) }),
			want:    "g-1 reports different roles in layout version 2 than g-0; g-1 does not see node 0909090909090909",
		},
		"ignored member down": {
			members: silence(healthyCluster(3, func(_ int, s *Report) {
				away(s)
				s.Health.Status = adminapi.Degraded
			}), 2),
			without: "g-2",
		},
		"ignored member and peer down": {
			members: silence(second(func(s *Report) { s.Status.Nodes[0].Up = false }), 2), without: "g-2",
			want: "g-1 does not see g-0",
		},
		"unreachable and degraded members": {
			members: silence(second(func(s *Report) { s.Health.Status = adminapi.Degraded }), 0),
			want: "g-0 did not report its status: no answer; g-1 reports degraded: 3 of 3 storage nodes up, 256 " +
				"of 256 partitions fully available",
		},
		"external and degraded members": {
			members: func() []Member {
				members := second(func(s *Report) { s.Health.Status = adminapi.Degraded })
				members[0].External = true
				return members
			}(),
			want: "g-1 reports degraded: 3 of 3 storage nodes up, 256 of 256 partitions fully available",
		},
		"only member is ignored": {
			members: silence(healthyCluster(1, nil), 0), without: "g-0",
			want: "cluster health is unknown: no node reported its status",
		},
	} {
		if got := Why(c.members, c.without); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestMemory(t *testing.T) {
	var m Memory
	at := func(seconds int) time.Time { return time.Unix(int64(seconds), 0) }
	for _, step := range []struct {
		lives string
		whole bool
		now   int
		want  time.Time
	}{
		{lives: "1", whole: false, now: 0, want: time.Time{}},
		{lives: "1", whole: true, now: 1, want: at(1)},
		{lives: "1", whole: true, now: 5, want: at(1)},
		{lives: "2", whole: true, now: 6, want: at(6)},
		{lives: "2", whole: false, now: 7, want: time.Time{}},
		{lives: "2", whole: true, now: 8, want: at(8)},
	} {
		if got := m.Observe(step.lives, step.whole, at(step.now)); !got.Equal(step.want) {
			t.Errorf("%+v: since %v", step, got)
		}
	}
}
