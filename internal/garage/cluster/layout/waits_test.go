package layout

import (
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

func TestPublishedWaits(t *testing.T) {
	tooFew := func(f *fixture) { f.Factor = 3 }
	starting := func(f *fixture) {
		for i, node := range f.Nodes {
			f.node(i).ID = ""
			f.silent[node.Name] = "no Pod"
		}
	}

	syncs := func(behind adminapi.NodeID) func(*fixture) {
		return func(f *fixture) {
			f.history.Versions = append(f.history.Versions, adminapi.LayoutVersion{Version: 3, Status: adminapi.Draining})
			f.history.Trackers = map[adminapi.NodeID]adminapi.Tracker{behind: {Ack: 4, Sync: 3}}
		}
	}

	staged := func(f *fixture) { f.layout.Staged = []adminapi.RoleChange{adminapi.Remove(id(1))} }
	cluster := consent.Object("GarageCluster", "ns", "g", nil)
	for name, c := range map[string]struct {
		fixture *fixture
		change  func(*fixture)
		// want has the gates, and whether they need the user at once and after a day.
		want string
	}{
		"steady state":  {fixture: settled(3), change: func(*fixture) {}, want: "[] false/false"},
		"too few nodes": {fixture: fresh(2), change: tooFew, want: "[EnoughNodes] true/true"},
		"too few nodes are starting": {
			fixture: fresh(2),
			change: func(f *fixture) {
				tooFew(f)
				starting(f)
			},
			want: "[EnoughNodes] true/true",
		},
		"enough nodes are starting": {fixture: fresh(3), change: starting, want: "[NodesIdentified] false/true"},
		"more nodes may be created": {
			fixture: fresh(2),
			change: func(f *fixture) {
				tooFew(f)
				f.OpenEnded = true
			},
			want: "[NodesIdentified] false/true",
		},
		"sync without progress": {fixture: settled(3), change: syncs(id(1)), want: "[LayoutSettled] false/true"},
		"sync with a dead node": {
			fixture: settled(3),
			change:  syncs(id(9)),
			want:    "[LayoutSettled SyncingNodesUp] false/true",
		},
		"foreign staging": {fixture: settled(3), change: staged, want: "[StagingOwn] true/true"},
		"staging of another site": {
			fixture: settled(3),
			change: func(f *fixture) {
				staged(f)
				f.Shared = true
			},
			want: "[SharedStagingOwn] false/true",
		},
	} {
		c.change(c.fixture)
		waits := Decide(c.fixture.input()).Waits()
		now := time.Unix(1e9, 0)
		first := wait.Publish(cluster, nil, now, waits, nil)
		later := wait.Publish(cluster, first, now.Add(24*time.Hour), waits, nil)

		if got := fmt.Sprint(wait.Names(waits), wait.NeedsUser(first), "/", wait.NeedsUser(later)); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}

		const advice = "2 nodes are fewer than the replication factor of 3. Add nodes or lower spec.replication.factor: " +
			"kubectl edit garagecluster g -n ns"
		if wait.Has(waits, GateEnoughNodes) && wait.Stalled(first)[0].Message != advice {
			t.Errorf("%s: stalled = %v, want the message %q first", name, wait.Stalled(first), advice)
		}
	}
}
