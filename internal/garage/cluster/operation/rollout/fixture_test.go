package rollout

import (
	"fmt"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/scheduling"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

var (
	now           = time.Date(2026, 11, 30, 12, 0, 0, 0, time.UTC)
	before, after = Revision{"c1", "p1"}, Revision{"c2", "p2"}
)

func id(i int) adminapi.NodeID { return adminapi.NodeID(strings.Repeat(fmt.Sprintf("%02x", i+1), 32)) }

// three returns a healthy, up-to-date cluster with nodes a, b and c.
func three() *Input {
	in := &Input{HealthySince: now.Add(-health.StablePeriod)}
	report := health.Report{
		Health: adminapi.ClusterHealth{
			Status: adminapi.Healthy, StorageNodes: 3, StorageNodesUp: 3, Partitions: 256, PartitionsQuorum: 256,
			PartitionsAllOK: 256,
		},
		Layout:  adminapi.Layout{Version: 1},
		History: adminapi.LayoutHistory{CurrentVersion: 1, MinAck: 1},
	}

	for i := range 3 {
		report.Layout.Roles = append(report.Layout.Roles, adminapi.NodeRole{ID: id(i)})
		report.Status.Nodes = append(report.Status.Nodes, adminapi.NodeStatus{ID: id(i), Up: true})
	}

	for i, name := range []string{"a", "b", "c"} {
		in.Nodes = append(in.Nodes, Node{
			Name: name, UID: types.UID("node-" + name), ID: id(i), Rendered: after, Current: true, Reachable: true, Seen: true,
			Workload: &Workload{UID: types.UID("set-" + name), Revision: after, Rendered: true},
			Pod:      &Pod{UID: types.UID("pod-" + name), Owner: types.UID("set-" + name), Revision: after, Ready: true},
			PVCs:     []v1beta2.KeptClaim{{Name: "data-" + name, UID: types.UID("claim-" + name)}},
		})
		in.Members = append(in.Members, health.Member{Name: name, ID: id(i), Report: fact.Known(report)})
	}
	return in
}

func (in *Input) node(name string) *Node { return &in.Nodes[strings.Index("abc", name)] }

// outdate puts the nodes on the previous revision.
func (in *Input) outdate(names ...string) {
	for _, name := range names {
		node := in.node(name)
		node.Workload.Revision = before
		node.Workload.Rendered = false
		node.Pod.Revision = before
	}
}

// fail makes a node unready and unreachable.
func (in *Input) fail(name string) {
	node := in.node(name)
	node.Reachable = false
	node.Seen = false
	node.Current = false
	if node.Pod != nil {
		node.Pod.Ready = false
	}
	in.Members[strings.Index("abc", name)].Report = fact.Unknown[health.Report]("no answer")
}

func (in *Input) scaleToZero(name string) {
	in.fail(name)
	in.node(name).Pod = nil
	in.node(name).Workload.Rendered = false
}

// strand gives the node a revision whose Pod could not be scheduled.
func (in *Input) strand(name string) {
	in.outdate(name)
	in.node(name).Unschedulable = scheduling.GateFits.Closed("no room").With(wait.EditSpec("Revert"))
}

func (in *Input) suspend(name string) { in.node(name).Suspended = "suspended" }

// add appends node d, which has no ID.
func (in *Input) add(node Node) {
	node.Name = "d"
	node.Rendered = after
	node.Workload = &Workload{Revision: after, Rendered: true}
	in.Nodes = append(in.Nodes, node)
}

func (in *Input) clearLayout(names ...string) {
	for _, name := range names {
		in.Members[strings.Index("abc", name)].Report = fact.Known(health.Report{})
	}
}

// hang makes a node unresponsive while its Pod stays ready.
func (in *Input) hang(name string) {
	in.fail(name)
	in.node(name).Pod.Ready = true
	in.HealthySince = time.Time{}
}

// begun journals a step for the node.
func (in *Input) begun(name string) {
	node := in.node(name)
	in.Journal = &v1beta2.StorageRollout{
		GarageNodeName: name, GarageNodeUID: node.UID, GarageNodeID: string(node.ID), PreviousPodUID: NoPod,
		WorkloadUID:       node.Workload.UID,
		DesiredConfigHash: after.Config, DesiredPodSpecHash: after.PodSpec, PersistentVolumeClaims: node.PVCs,
	}
	if node.Pod != nil {
		in.Journal.PreviousPodUID = node.Pod.UID
	}
}

// replaced journals a step for the node and gives it a new Pod.
func (in *Input) replaced(name string) {
	in.begun(name)
	in.node(name).Pod.UID = "new"
}
