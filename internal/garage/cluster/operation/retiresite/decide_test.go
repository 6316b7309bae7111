package retiresite

import (
	"fmt"
	"slices"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
)

var earlier = new(metav1.NewTime(time.Unix(1, 0)))

func addRole(in *Input, id adminapi.NodeID, tags ...string) {
	in.Layout.Roles = append(in.Layout.Roles,
		adminapi.NodeRole{ID: id, Role: adminapi.Role{Capacity: adminapi.Bytes(1024), Tags: tags}})
}

// lastDrainDone returns a site whose node a is recorded as drained, and whose node b has just completed its drain.
func lastDrainDone() Input {
	in := Input{
		Requested: true, Factor: 2, OwnerTag: "ours", Layout: adminapi.Layout{Version: 5},
		Record: &v1beta2.SiteRetirement{LayoutVersion: 5, DrainedNodeIDs: []string{"A"}},
		Drain:  v1beta2.StorageDrain{GarageNodeName: "b", GarageNodeID: "B", SeenLayoutVersion: 5, CompletedAt: earlier},
		Nodes: []Node{
			{Name: "a", ID: "A", HadRole: true}, {Name: "b", ID: "B", HadRole: true}, {Name: "new", ID: "N"},
			{Name: "gateway", ID: "G", HadRole: true, Gateway: true},
		},
	}

	addRole(&in, "X")
	addRole(&in, "Y")
	return in
}

func notStarted() Input {
	in := lastDrainDone()
	in.Record = nil
	in.Drain = v1beta2.StorageDrain{}
	addRole(&in, "A")
	addRole(&in, "B")
	return in
}

func completed() Input {
	in := lastDrainDone()
	in.Record = Decide(in, earlier.Time).Record
	in.Drain = v1beta2.StorageDrain{}
	return in
}

func summarize(plan Plan) string {
	if plan.Record == nil {
		return "none"
	}
	summary := fmt.Sprint(plan.Record.DrainedNodeIDs, plan.Record.PendingNodes)
	if plan.CloseDrain {
		summary += " close"
	}
	if at := plan.Record.CompletedAt; at != nil {
		summary += fmt.Sprint(" complete at ", at.Unix())
	}
	return summary
}

func TestDecide(t *testing.T) {
	for _, c := range []struct {
		name   string
		from   func() Input
		change func(*Input)
		want   string
	}{
		{name: "starts", from: notStarted, change: func(*Input) {}, want: "[] [a b]"},
		{name: "not requested", from: notStarted, change: func(in *Input) { in.Requested = false }, want: "none"},
		{name: "refused", from: notStarted, change: func(in *Input) { in.Refusal = "read-only" }, want: "none"},
		{name: "another drain runs", from: notStarted, change: func(in *Input) { in.Others.Draining = "a" }, want: "none"},
		{name: "too few survivors", from: notStarted, change: func(in *Input) { in.Factor = 3 }, want: "none"},
		{
			name:   "gateways are no survivors",
			from:   notStarted,
			change: func(in *Input) { in.Layout.Roles[0].Capacity = adminapi.Gateway() },
			want:   "none",
		},
		{name: "no layout", from: notStarted, change: func(in *Input) { in.Layout.Version = 0 }, want: "none"},

		{name: "completes", from: lastDrainDone, change: func(*Input) {}, want: "[A B] [] close complete at 2"},
		{
			name:   "in any order",
			from:   lastDrainDone,
			change: func(in *Input) { slices.Reverse(in.Nodes) },
			want:   "[B A] [] close complete at 2",
		},
		{
			name:   "drain unfinished",
			from:   lastDrainDone,
			change: func(in *Input) { in.Drain.CompletedAt = nil },
			want:   "[A] [b]",
		},
		{
			name:   "drain of another ID",
			from:   lastDrainDone,
			change: func(in *Input) { in.Nodes[1].ID = "C" },
			want:   "[A] [b]",
		},
		{
			name:   "drain in an older layout",
			from:   lastDrainDone,
			change: func(in *Input) { in.Layout.Version = 6 },
			want:   "[A] [b]",
		},
		{
			name:   "other node not drained",
			from:   lastDrainDone,
			change: func(in *Input) { in.Record.DrainedNodeIDs = nil },
			want:   "[B] [a] close",
		},
		{
			name:   "node without an ID",
			from:   lastDrainDone,
			change: func(in *Input) { in.Nodes[0].ID = "" },
			want:   "[B] [a] close",
		},
		{
			name:   "unrecorded role",
			from:   lastDrainDone,
			change: func(in *Input) { addRole(in, "N") },
			want:   "[A B] [new] close",
		},
		{
			name:   "gateway role remains",
			from:   lastDrainDone,
			change: func(in *Input) { addRole(in, "G") },
			want:   "[A B] [] close",
		},
		{
			name:   "role without a GarageNode",
			from:   lastDrainDone,
			change: func(in *Input) { addRole(in, "Z", "ours") },
			want:   "[A B] [] close",
		},
		{
			name:   "first role is local",
			from:   lastDrainDone,
			change: func(in *Input) { in.Layout.Roles[0].ID = "G" },
			want:   "[A B] [] close",
		},
		{
			name:   "source disappeared",
			from:   lastDrainDone,
			change: func(in *Input) { in.Nodes = in.Nodes[:1] },
			want:   "[A] []",
		},
		{
			name:   "layout unknown",
			from:   lastDrainDone,
			change: func(in *Input) { in.Layout = adminapi.Layout{} },
			want:   "[A] []",
		},
		{
			name:   "layout outdated",
			from:   lastDrainDone,
			change: func(in *Input) { in.Record.LayoutVersion = 6 },
			want:   "[A] []",
		},

		{
			name:   "stays complete",
			from:   completed,
			change: func(in *Input) { in.Refusal = "unreachable" },
			want:   "[A B] [] complete at 1",
		},
		{
			name:   "next layout version",
			from:   completed,
			change: func(in *Input) { in.Layout.Version = 6 },
			want:   "[A B] [] complete at 1",
		},
		{
			name:   "missed a layout version",
			from:   completed,
			change: func(in *Input) { in.Layout.Version = 7 },
			want:   "[] [a b]",
		},
		{name: "role returns", from: completed, change: func(in *Input) { addRole(in, "A") }, want: "[B] [a]"},
		{name: "cancelled", from: completed, change: func(in *Input) { in.Requested = false }, want: "none"},
	} {
		t.Run(c.name, func(t *testing.T) {
			in := c.from()
			c.change(&in)
			plan := Decide(in, time.Unix(2, 0))
			if got := summarize(plan); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
			if done := !in.Requested || plan.Record != nil && plan.Record.CompletedAt != nil; done == plan.Waiting.Blocks() {
				t.Errorf("Waiting is %q", plan.Waiting.Cause)
			}
		})
	}
}
