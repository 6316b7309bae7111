package replicationfactor

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

func replicas(n int32) change { return func(in *Input) { in.Cluster.Spec.Storage.Replicas = &n } }

func contents(data, metadata uint64) change {
	return func(in *Input) { in.Contents = fact.Known(Contents{Data: data, Metadata: metadata}) }
}

// growing makes b and c new nodes, which run and are connected but have no role.
func growing(in *Input) {
	connected := layout.View{Status: adminapi.ClusterStatus{Nodes: []adminapi.NodeStatus{
		{ID: "a", Up: true}, {ID: "b", Up: true}, {ID: "c", Up: true},
	}}}
	for name, response := range in.Processes {
		process, _ := response.Get()
		process.Layout.Roles = process.Layout.Roles[:1]
		process.Info.Version = adminapi.ParseVersion("2.5.0")
		in.Processes[name] = fact.Known(process)
	}

	for _, node := range in.Nodes[1:] {
		node.GarageNode.Status.EverInLayout = nil
		in.Layout.Deferred = append(in.Layout.Deferred,
			layout.Node{Name: node.Name(), ID: adminapi.NodeID(node.Name()), View: fact.Known(connected)})
	}
}

// newNode changes what the layout plan knows about node b.
func newNode(edit func(*layout.Node)) change { return func(in *Input) { edit(&in.Layout.Deferred[0]) } }

// newNodeReports changes the response of node b.
func newNodeReports(edit func(*observe.Process)) change {
	return func(in *Input) {
		process, _ := in.Processes["b"].Get()
		edit(&process)
		in.Processes["b"] = fact.Known(process)
	}
}

func TestNewNodesAreCheckedBeforeAnyNodeStops(t *testing.T) {
	newSpace := func(available uint64) change {
		return newNodeReports(func(p *observe.Process) {
			p.Info.Data = fact.Known(adminapi.Space{Available: available, Total: 900})
		})
	}
	database := contents(0, 150)
	requested := func(in *Input) { in.SnapshotRequested = map[string]bool{"a": true} }
	twoZones := func(in *Input) { in.Cluster.Spec.Replication.ZoneRedundancyMinZones = 2 }
	minHealthy := func(n int32) change {
		return func(in *Input) { in.Cluster.Spec.LayoutManagement.MinNodesHealthy = &n }
	}
	silent := newNode(func(n *layout.Node) { n.View = fact.Fact[layout.View]{} })
	alone := newNode(func(n *layout.Node) { n.View = fact.Known(layout.View{}) })
	seesOnlyItself := newNode(func(n *layout.Node) {
		n.View = fact.Known(layout.View{Status: adminapi.ClusterStatus{Nodes: []adminapi.NodeStatus{{ID: "b", Up: true}}}})
	})
	tooOld := reports(func(p *observe.Process) { p.Health.IsFrom20 = true })
	older := newNodeReports(func(p *observe.Process) { p.Info.Version = adminapi.ParseVersion("2.4.1") })

	for name, c := range map[string]struct {
		change change
		gate   string
	}{
		"ready":                 {change: all()},
		"no ID":                 {change: newNode(func(n *layout.Node) { n.ID = "" }), gate: "RolesAssigned"},
		"no response":           {change: silent, gate: "RolesAssigned"},
		"not connected":         {change: alone, gate: "RolesAssigned"},
		"sees only itself":      {change: seesOnlyItself, gate: "RolesAssigned"},
		"identity conflict":     {change: newNode(func(n *layout.Node) { n.Blocked = "duplicate" }), gate: "RolesAssigned"},
		"small PVC":             {change: newNode(func(n *layout.Node) { n.Undersized = "small" }), gate: "RolesAssigned"},
		"not deferred":          {change: func(in *Input) { in.Layout.Deferred = nil }, gate: "RolesAssigned"},
		"another version":       {change: older, gate: "RolesAssigned"},
		"Garage 2.0":            {change: tooOld, gate: "FactorSupported"},
		"one zone":              {change: twoZones, gate: "EnoughNodes"},
		"adds a zone":           {change: all(twoZones, newNode(func(n *layout.Node) { n.Role.Zone = "other" }))},
		"enough healthy":        {change: minHealthy(3)},
		"too few healthy":       {change: minHealthy(4), gate: "MinNodesHealthy"},
		"data just fits":        {change: all(space(100, 900), newSpace(800))},
		"data does not fit":     {change: all(space(100, 900), newSpace(799)), gate: "EnoughSpace"},
		"snapshot just fits":    {change: all(database, space(150, 900), newSpace(800))},
		"snapshot does not fit": {change: all(database, space(149, 900), newSpace(800)), gate: "EnoughSpace"},
		"snapshot is written":   {change: all(database, requested, space(149, 900), newSpace(800))},
	} {
		plan := Decide(inputIn(v1beta2.FactorValidating, growing, c.change))

		if got := fmt.Sprint(wait.Names(plan.Gates)); got != "["+c.gate+"]" {
			t.Errorf("%s: gates = %s, want [%s]", name, got, c.gate)
		}
		if got := plan.Record.Running(); got != (c.gate == "") {
			t.Errorf("%s: Running() = %t, want %t", name, got, c.gate == "")
		}
	}
}

func TestOnlyNodesWithTheOldFactorArePurged(t *testing.T) {
	neverRan := func(in *Input) { in.Nodes[2].GarageNode.Status.NodeID = "" }
	in := inputIn(v1beta2.FactorPurging, growing, stopped, neverRan)

	actions := fmt.Sprint(Decide(in).Actions)

	if want := fmt.Sprintf("[{StartTask a %[1]s} {StartTask b %[1]s}]", render.TaskPurgeLayout); actions != want {
		t.Errorf("actions = %s, want %s", actions, want)
	}
	for i, want := range []bool{true, true, false} {
		if got := PromisesRole(in.Cluster, in.Nodes[i]); got != want {
			t.Errorf("%s: PromisesRole() = %t, want %t", in.Nodes[i].Name(), got, want)
		}
	}
}

func TestNewNodeIsPromisedNoRoleBeforeThePurge(t *testing.T) {
	in := inputIn(v1beta2.FactorScalingDown, growing, ran(render.TaskProbeMetadata, "id", corev1.PodSucceeded))

	if PromisesRole(in.Cluster, in.Nodes[1]) {
		t.Error("PromisesRole() = true, want false")
	}
	if got := Decide(in).Record.Phase; got != v1beta2.FactorPurging {
		t.Errorf("phase = %s, want Purging", got)
	}
}

func TestNodeThatStartsAfterThePurgeIsNoMember(t *testing.T) {
	in := inputIn(v1beta2.FactorConverging, growing)

	if got := len(members(in.Snapshot)); got != 1 {
		t.Errorf("members = %d, want 1", got)
	}
}

func TestRemovingANewNodeCancelsBeforeThePurge(t *testing.T) {
	deleted := func(in *Input) { in.Nodes[1].GarageNode.DeletionTimestamp = &metav1.Time{} }
	in := inputIn(v1beta2.FactorScalingDown, growing, ran(render.TaskProbeMetadata, "id", corev1.PodSucceeded), deleted)

	if got := Decide(in).Record.Phase; got != "" {
		t.Errorf("phase = %s, want none", got)
	}
}

func TestReadOnlyLayoutIsRefusedBeforeThePurge(t *testing.T) {
	readOnly := func(in *Input) { in.Cluster.Spec.LayoutManagement.ReadOnly = new(true) }

	for _, phase := range []v1beta2.FactorMigrationPhase{v1beta2.FactorValidating, v1beta2.FactorScalingDown} {
		if record := Decide(inputIn(phase, readOnly)).Record; record.Running() {
			t.Errorf("%s: the migration is in phase %s, want it not to run", phase, record.Phase)
		}
	}
	in := inputIn(v1beta2.FactorValidating, readOnly)
	steps := Preview(t.Context(), step.Env{}, in.Snapshot, in.Layout)
	if !strings.Contains(fmt.Sprint(steps), layout.ReadOnlyReason) {
		t.Errorf("Preview() = %v, want it to name readOnly", steps)
	}
}

func TestNewNodesNeedRoomForDataAndMetadata(t *testing.T) {
	disk := func(available, total uint64) fact.Fact[adminapi.Space] {
		return fact.Known(adminapi.Space{Available: available, Total: total})
	}
	newDisks := newNodeReports(func(p *observe.Process) {
		p.Info.Data = disk(500, 900)
		p.Info.Metadata = disk(50, 90)
	})
	shared := func(used uint64) change {
		return reports(func(p *observe.Process) {
			p.Info.Data = disk(9000-used, 9000)
			p.Info.Metadata = p.Info.Data
		})
	}
	ownMetadataPVC := func(in *Input) {
		node := &in.Nodes[0]
		size := resource.MustParse("9000")
		node.GarageNode.Spec.Storage = &v1beta1.NodeStorage{}
		node.GarageNode.Spec.Storage.Metadata.Size = &size
		node.GarageNode.Status.MetadataPartition = &v1beta1.Partition{Total: &size, Available: &resource.Quantity{}}
		pvc := corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: render.MetadataPVCOf(node.GarageNode)}}
		pvc.Status.Capacity = corev1.ResourceList{corev1.ResourceStorage: size}
		node.PVCs = append(node.PVCs, pvc)
	}
	withData := func(in *Input) {
		in.Rendered["a"] = render.Node{
			StatefulSet: in.Rendered["a"].StatefulSet, PVCs: []render.PVC{{Name: in.Nodes[0].PVCs[0].Name, Data: true}},
		}
	}
	besideData := func(in *Input) {
		in.Rendered["a"] = render.Node{StatefulSet: in.Rendered["a"].StatefulSet, PVCs: []render.PVC{{Name: "data"}}}
	}

	for name, c := range map[string]struct {
		change change
		want   string
	}{
		"both fit":             {change: all(shared(8000), contents(500, 50))},
		"too much data":        {change: all(shared(8000), contents(501, 50)), want: "space on its data volume"},
		"too much metadata":    {change: all(shared(8000), contents(500, 51)), want: "space on its metadata volume"},
		"compressed data":      {change: all(shared(500), contents(5000, 50))},
		"usage not reported":   {change: contents(501, 50), want: "space on its data volume"},
		"buckets not counted":  {change: shared(8000), want: "the size of the data is unknown"},
		"whole disk would fit": {change: shared(50)},
		"nothing is known":     {change: all(), want: "the size of the data is unknown"},
		"measured database":    {change: all(shared(51), contents(1, 1), ownMetadataPVC), want: "its metadata volume"},
		"a PVC for each": {
			change: all(shared(51), contents(1, 1), ownMetadataPVC, besideData),
			want:   "its metadata volume",
		},
		"one PVC for both": {change: all(shared(51), contents(1, 1), ownMetadataPVC, withData)},
	} {
		record := Decide(inputIn(v1beta2.FactorValidating, growing, newDisks, c.change)).Record

		if record.Running() != (c.want == "") || !strings.Contains(record.Message, c.want) {
			t.Errorf("%s: phase %s with message %q, want %q", name, record.Phase, record.Message, c.want)
		}
	}
}
