package retiresite

import (
	"fmt"
	"slices"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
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
	in.Record, in.Drain = nil, v1beta2.StorageDrain{}
	addRole(&in, "A")
	addRole(&in, "B")
	return in
}

func completed() Input {
	in := lastDrainDone()
	in.Record, in.Drain = Decide(in, earlier.Time).Record, v1beta2.StorageDrain{}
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
		{"starts", notStarted, func(*Input) {}, "[] [a b]"},
		{"not requested", notStarted, func(in *Input) { in.Requested = false }, "none"},
		{"refused", notStarted, func(in *Input) { in.Refusal = "read-only" }, "none"},
		{"another drain runs", notStarted, func(in *Input) { in.Others.Draining = "a" }, "none"},
		{"too few survivors", notStarted, func(in *Input) { in.Factor = 3 }, "none"},
		{
			"gateways are no survivors", notStarted,
			func(in *Input) { in.Layout.Roles[0].Capacity = adminapi.Gateway() }, "none",
		},
		{"no layout", notStarted, func(in *Input) { in.Layout.Version = 0 }, "none"},

		{"completes", lastDrainDone, func(*Input) {}, "[A B] [] close complete at 2"},
		{"in any order", lastDrainDone, func(in *Input) { slices.Reverse(in.Nodes) }, "[B A] [] close complete at 2"},
		{"drain unfinished", lastDrainDone, func(in *Input) { in.Drain.CompletedAt = nil }, "[A] [b]"},
		{"drain of another ID", lastDrainDone, func(in *Input) { in.Nodes[1].ID = "C" }, "[A] [b]"},
		{"drain in an older layout", lastDrainDone, func(in *Input) { in.Layout.Version = 6 }, "[A] [b]"},
		{"other node not drained", lastDrainDone, func(in *Input) { in.Record.DrainedNodeIDs = nil }, "[B] [a] close"},
		{"node without an ID", lastDrainDone, func(in *Input) { in.Nodes[0].ID = "" }, "[B] [a] close"},
		{"unrecorded role", lastDrainDone, func(in *Input) { addRole(in, "N") }, "[A B] [new] close"},
		{"gateway role remains", lastDrainDone, func(in *Input) { addRole(in, "G") }, "[A B] [] close"},
		{"role without a GarageNode", lastDrainDone, func(in *Input) { addRole(in, "Z", "ours") }, "[A B] [] close"},
		{"first role is local", lastDrainDone, func(in *Input) { in.Layout.Roles[0].ID = "G" }, "[A B] [] close"},
		{"source disappeared", lastDrainDone, func(in *Input) { in.Nodes = in.Nodes[:1] }, "[A] []"},
		{"layout unknown", lastDrainDone, func(in *Input) { in.Layout = adminapi.Layout{} }, "[A] []"},
		{"layout outdated", lastDrainDone, func(in *Input) { in.Record.LayoutVersion = 6 }, "[A] []"},

		{"stays complete", completed, func(in *Input) { in.Refusal = "unreachable" }, "[A B] [] complete at 1"},
		{"next layout version", completed, func(in *Input) { in.Layout.Version = 6 }, "[A B] [] complete at 1"},
		{"missed a layout version", completed, func(in *Input) { in.Layout.Version = 7 }, "[] [a b]"},
		{"role returns", completed, func(in *Input) { addRole(in, "A") }, "[B] [a]"},
		{"cancelled", completed, func(in *Input) { in.Requested = false }, "none"},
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
