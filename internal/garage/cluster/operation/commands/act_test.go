package commands

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	clocktesting "k8s.io/utils/clock/testing"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/test/support/garagefake"
)

// fakeCluster is an in-memory Garage cluster.
type fakeCluster struct {
	*testing.T
	*garagefake.Cluster
	clock *clocktesting.FakeClock
}

func start(t *testing.T) fakeCluster {
	t.Helper()
	clock := clocktesting.NewFakeClock(now)
	cluster, err := garagefake.New(garagefake.Options{
		Version: "2.4.1", Nodes: 2, ReplicationFactor: 1, Clock: clock, DisableScrub: true,
	})
	if err != nil {
		t.Fatal(err)
	}
	return fakeCluster{T: t, Cluster: cluster, clock: clock}
}

func (s fakeCluster) of(node string) (API, error) {
	if node == "c" {
		return nil, errors.New("no address")
	}
	return s.api(node)
}

func (s fakeCluster) api(node string) (*adminapi.Client, error) {
	return adminapi.New(s.Admin(strings.Index("ab", node)), garagefake.Token, s.Cluster)
}

// workers counts the node's workers with the given name.
func (s fakeCluster) workers(node, name string) int {
	s.Helper()
	api, err := s.api(node)
	if err != nil {
		s.Fatal(err)
	}
	answer, err := api.ListWorkers(s.Context())
	if err != nil {
		s.Fatal(err)
	}
	n := 0
	for _, worker := range answer.Value {
		if worker.Name == name {
			n++
		}
	}
	return n
}

// expectOutcome executes a request and checks the error's prefix and suffix. If both are empty, it expects success.
func (s fakeCluster) expectOutcome(request Request, members, begins, ends string) {
	s.Helper()
	why := ""
	if err := Act(s.Context(), s.of, request, strings.Split(members, "")); err != nil {
		why = err.Error()
	}

	if begins+ends == "" && why != "" {
		s.Errorf(`%+v of %s: why = %q, want it empty when begins+ends == ""`, request, members, why)
	}
	if !strings.HasPrefix(why, begins) {
		s.Errorf("%+v of %s: why = %q, want it to start with %q", request, members, why, begins)
	}
	if !strings.HasSuffix(why, ends) {
		s.Errorf("%+v of %s: why = %q, want it to end with %q", request, members, why, ends)
	}
}

func TestRepairs(t *testing.T) {
	s := start(t)
	blocks, _ := adminapi.RepairBlocks.Worker()
	repair := Request{Repair: adminapi.RepairBlocks}
	s.expectOutcome(repair, "ab", "", "")

	s.clock.Step(100 * time.Millisecond)
	if a, b := s.workers("a", blocks), s.workers("b", blocks); a != 1 || b != 1 {
		t.Errorf("%d and %d repairs", a, b)
	}
	s.expectOutcome(repair, "a", "", "")
	if n := s.workers("a", blocks); n != 1 {
		t.Errorf("got %d repairs while the first is running, want 1", n)
	}

	s.clock.Step(time.Second)
	s.expectOutcome(repair, "a", "", "")

	s.clock.Step(100 * time.Millisecond)
	if n := s.workers("a", blocks); n != 2 {
		t.Errorf("got %d repairs after the first finished, want 2", n)
	}
	s.expectOutcome(Request{Repair: adminapi.ScrubStart}, "ac", "a: call LaunchRepairOperation on Garage",
		"\nc: no address")
}

func TestSnapshotAndConnect(t *testing.T) {
	s := start(t)
	s.expectOutcome(Request{Snapshot: true}, "ab", "", "")
	s.expectOutcome(Request{Peers: []string{s.ID(1) + "@" + s.RPC(1)}}, "a", "", "")
	s.expectOutcome(Request{Peers: []string{s.ID(1) + "@nowhere:1"}}, "a", "a: "+s.ID(1), "Connection refused")

	s.Stop(1)
	for _, request := range []Request{
		{Repair: adminapi.RepairBlocks}, {Repair: adminapi.RepairTables}, {Snapshot: true}, {Peers: []string{"x"}},
	} {
		s.expectOutcome(request, "b", "b: call ", "connection refused")
	}
}

// slowSnapshot is a node whose snapshot never finishes.
type slowSnapshot struct{ API }

func (slowSnapshot) CreateMetadataSnapshot(ctx context.Context) (adminapi.NodeID, error) {
	<-ctx.Done()
	return "", ctx.Err()
}

func TestLongSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		err := Act(t.Context(), func(string) (API, error) { return slowSnapshot{}, nil },
			Request{Snapshot: true}, []string{"a"})
		if err == nil {
			t.Fatal("err = nil, want an error")
		}
		if !strings.HasPrefix(err.Error(),
			"a: the snapshot is still running after 30s and continues in the background") {
			t.Errorf("err = %q, want it to start with %q",
				err, "a: the snapshot is still running after 30s and continues in the background")
		}
	})
}
