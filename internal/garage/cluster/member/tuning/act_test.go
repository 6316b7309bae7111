package tuning

import (
	"errors"
	"strings"
	"testing"
	"time"

	clocktesting "k8s.io/utils/clock/testing"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi/garagefake"
)

// alone is a store of one node, a, which can be asked.
func alone(t *testing.T) (*garagefake.Cluster, func(node string) (API, error)) {
	t.Helper()
	clock := clocktesting.NewFakeClock(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC))
	cluster, err := garagefake.New(garagefake.Options{Version: "2.4.1", Nodes: 1, ReplicationFactor: 1, Clock: clock, DisableScrub: true})
	if err != nil {
		t.Fatal(err)
	}
	return cluster, func(node string) (API, error) {
		if node != "a" {
			return nil, errors.New("no address")
		}
		return adminapi.New(cluster.Admin(0), garagefake.Token, cluster)
	}
}

// What is set is what is read afterwards; what is refused, and who cannot be told, stops nobody else.
func TestActAndRead(t *testing.T) {
	cluster, of := alone(t)
	wanted := map[string]string{"resync-worker-count": "4", "resync-tranquility": "0", "scrub-tranquility": "1"}
	api, err := of("a")
	if err != nil {
		t.Fatal(err)
	}
	read := func(id string) World {
		return World{Wanted: wanted, Members: []Member{{Name: "a", Has: Read(t.Context(), api, adminapi.NodeID(id), wanted)}}}
	}
	plan := Decide(read(cluster.ID(0)))
	if len(plan.Set) != 2 || len(plan.Unknown) != 1 || !strings.HasPrefix(plan.Unknown[0], "scrub-tranquility of a is not known: ") {
		t.Fatalf("%+v", plan)
	}
	plan.Set = append([]Setting{{Node: "b", Variable: "resync-tranquility", Value: "0"}, {Node: "a", Variable: "scrub-tranquility", Value: "1"}}, plan.Set...)
	done, err := Act(t.Context(), of, plan)
	if len(done) != 2 || err == nil || !strings.HasPrefix(err.Error(), "resync-tranquility of b: no address\nscrub-tranquility of a: ") {
		t.Errorf("%+v, %v", done, err)
	}
	again, another := Decide(read(cluster.ID(0))), Decide(read(strings.Repeat("0", 64)))
	if len(again.Set) != 0 || len(another.Set) != 0 || len(another.Unknown) != 3 {
		t.Errorf("%+v, and of another process %+v", again, another)
	}
}
