package housekeeping

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/test/support/garagefake"
)

func TestDecide(t *testing.T) {
	has := func(count, rest string) map[string]fact.Fact[string] {
		return map[string]fact.Fact[string]{"count": fact.Known(count), "rest": fact.Known(rest)}
	}
	wanted := map[string]string{"count": "4", "rest": "2"}

	for name, c := range map[string]struct {
		world workerInput
		want  workerPlan
	}{
		"no settings": {world: workerInput{Members: []workerValues{{Name: "a"}}}, want: workerPlan{}},
		"all values match": {
			world: workerInput{
				Wanted:  wanted,
				Members: []workerValues{{Name: "a", Has: has("4", "2")}, {Name: "b", Has: has("4", "2")}},
			},
			want: workerPlan{},
		},
		"some values differ": {
			world: workerInput{
				Wanted:  wanted,
				Members: []workerValues{{Name: "a", Has: has("1", "0")}, {Name: "b", Has: has("4", "3")}},
			},
			want: workerPlan{
				Set: []workerSetting{
					{Node: "a", Variable: "count", Value: "4", Was: "1"},
					{Node: "a", Variable: "rest", Value: "2", Was: "0"},
					{Node: "b", Variable: "rest", Value: "2", Was: "3"},
				},
			},
		},
		"one value unknown": {
			world: workerInput{Wanted: wanted, Members: []workerValues{{Name: "a", Has: map[string]fact.Fact[string]{
				"count": fact.Known("1"), "rest": fact.Unknown[string]("no such thing"),
			}}}},
			want: workerPlan{
				Set:     []workerSetting{{Node: "a", Variable: "count", Value: "4", Was: "1"}},
				Unknown: []string{"rest of a is not known: no such thing"},
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			if diff := cmp.Diff(c.want, decideWorkers(c.world)); diff != "" {
				t.Error(diff)
			}
		})
	}
}

// singleNode returns a fake cluster whose only node is named a.
func singleNode(t *testing.T) (*garagefake.Cluster, func(node string) (workerAPI, error)) {
	t.Helper()
	clock := clocktesting.NewFakeClock(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC))

	cluster, err := garagefake.New(garagefake.Options{
		Version: "2.4.1", Nodes: 1, ReplicationFactor: 1, Clock: clock, DisableScrub: true,
	})
	if err != nil {
		t.Fatal(err)
	}

	return cluster, func(node string) (workerAPI, error) {
		if node != "a" {
			return nil, errors.New("no address")
		}
		return adminapi.New(cluster.Admin(0), garagefake.Token, cluster)
	}
}

// Applied values can be read back. A rejected value or an unreachable node does not block other settings.
func TestActAndRead(t *testing.T) {
	cluster, clientFor := singleNode(t)
	wanted := map[string]string{"resync-worker-count": "4", "resync-tranquility": "0", "scrub-tranquility": "1"}
	api, err := clientFor("a")
	if err != nil {
		t.Fatal(err)
	}

	read := func(id string) workerInput {
		return workerInput{
			Wanted:  wanted,
			Members: []workerValues{{Name: "a", Has: readWorkers(t.Context(), api, adminapi.NodeID(id), wanted)}},
		}
	}

	plan := decideWorkers(read(cluster.ID(0)))
	if len(plan.Set) != 2 {
		t.Fatalf("len(plan.Set) = %v, want 2: %+v", len(plan.Set), plan.Set)
	}
	if len(plan.Unknown) != 1 {
		t.Fatalf("len(plan.Unknown) = %v, want 1: %q", len(plan.Unknown), plan.Unknown)
	}
	if !strings.HasPrefix(plan.Unknown[0], "scrub-tranquility of a is not known: ") {
		t.Fatalf("plan.Unknown[0] = %q, want it to start with %q", plan.Unknown[0], "scrub-tranquility of a is not known: ")
	}

	plan.Set = append([]workerSetting{
		{Node: "b", Variable: "resync-tranquility", Value: "0"}, {Node: "a", Variable: "scrub-tranquility", Value: "1"},
	}, plan.Set...)
	done, err := setWorkers(t.Context(), clientFor, plan)
	if len(done) != 2 {
		t.Errorf("len(done) = %v, want 2: %+v", len(done), done)
	}
	if err == nil {
		t.Fatal("err = nil, want an error")
	}
	if !strings.HasPrefix(err.Error(), "resync-tranquility of b: no address\nscrub-tranquility of a: ") {
		t.Errorf("err = %q, want it to start with %q", err, "resync-tranquility of b: no address\nscrub-tranquility of a: ")
	}

	again := decideWorkers(read(cluster.ID(0)))
	another := decideWorkers(read(strings.Repeat("0", 64)))
	if len(again.Set) != 0 {
		t.Errorf("len(again.Set) = %v, want 0: %+v", len(again.Set), again.Set)
	}
	if len(another.Set) != 0 {
		t.Errorf("len(another.Set) = %v, want 0: %+v", len(another.Set), another.Set)
	}
	if len(another.Unknown) != 3 {
		t.Errorf("len(another.Unknown) = %v, want 3: %q", len(another.Unknown), another.Unknown)
	}
}
