package drain

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/statefulset"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

func annotatedNodeSnapshot(t *testing.T) (observe.Snapshot, observe.Node) {
	t.Helper()
	cluster := &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "garage"}}
	cluster.Spec.Replication.Factor = 3
	snap := observe.Snapshot{Cluster: cluster}
	var err error
	snap.Plan, err = render.NewPlan(render.Input{
		Cluster: cluster, DefaultImage: "dxflrs/garage:v2.3.0", RPC: render.SecretKey{Name: "s", Key: "k"},
		Admin: render.SecretKey{Name: "s", Key: "k"},
	})
	if err != nil {
		t.Fatal(err)
	}

	size := resource.MustParse("1Gi")
	node := observe.Node{GarageNode: &v1beta1.GarageNode{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: "ns", Name: "n", Annotations: map[string]string{v1beta2.AnnotationDrain: "true"},
		},
		Spec: v1beta1.GarageNodeSpec{
			ClusterRef: v1beta1.ClusterReference{Name: "garage"}, Zone: "z", Capacity: &size, NodeID: "0a",
			External: &v1beta1.ExternalNode{Address: "n"},
		},
	}}

	snap.Nodes = observe.Nodes{node}
	return snap, node
}

func TestSuspensionBlocksOnlyNewDrains(t *testing.T) {
	const why = "spec.maintenance.suspended of GarageNode n is true"
	snap, node := annotatedNodeSnapshot(t)
	node.GarageNode.Status = v1beta1.GarageNodeStatus{NodeID: "0a", EverInLayout: new(true)}

	for _, suspended := range []bool{false, true} {
		node.GarageNode.Spec.Maintenance.Suspended = &suspended
		for _, stored := range []v1beta2.StorageDrain{{}, {GarageNodeName: "n", GarageNodeID: "0a"}} {
			snap.Cluster.Status.StorageDrain = stored
			in := Requests(snap, nil, nil)
			in.Busy = fact.Known("")
			in = WithSources(t.Context(), step.Env{}, snap, in)
			busy, known := in.Busy.Get()

			want := suspended && stored.GarageNodeName == ""
			if in.Request == nil {
				t.Errorf("suspended %t, journal %+v: in.Request = nil, want a value", suspended, in.Journal)
			}
			if !known {
				t.Errorf("suspended %t, journal %+v: known = false, want true", suspended, in.Journal)
				continue
			}
			if (busy == why) != want {
				t.Errorf("suspended %t, journal %+v: busy = %q, want %q: %t", suspended, in.Journal, busy, why, want)
			}
		}
	}
}

func TestCycleDeletesWhicheverOfItsNodesIsDrained(t *testing.T) {
	for name, c := range map[string]struct {
		link, otherLink string
		manual          bool
		cancel          string
	}{
		"no cycle":                     {link: "", manual: true, cancel: "withdraw the request"},
		"requested during the drain":   {link: "", manual: true, cancel: "request to replace"},
		"sibling of a finished cycle":  {link: "gone", manual: true, cancel: "withdraw the request"},
		"sibling of a cancelled cycle": {link: "other", manual: false, cancel: "request the cycle of other again"},
		"source without its request":   {link: "", otherLink: "n", manual: false, cancel: "withdraw the request"},
	} {
		snap, node := annotatedNodeSnapshot(t)
		node.GarageNode.Status = v1beta1.GarageNodeStatus{NodeID: "0a", EverInLayout: new(true)}
		other := observe.Node{GarageNode: node.GarageNode.DeepCopy()}
		other.GarageNode.ObjectMeta = metav1.ObjectMeta{
			Name: "other", UID: "other", Labels: map[string]string{v1beta2.LabelCycleSibling: c.otherLink},
		}
		node.GarageNode.Annotations[v1beta2.AnnotationCycle] = fmt.Sprint(strings.HasPrefix(name, "requested"))
		node.GarageNode.UID = "n"
		node.GarageNode.Labels = map[string]string{v1beta2.LabelCycleSibling: c.link}
		snap.Nodes = append(snap.Nodes, other)

		in := WithSources(t.Context(), step.Env{}, snap, Requests(snap, nil, nil))
		if in.Manual != c.manual || !strings.Contains(in.Cancel.Text, c.cancel) {
			t.Errorf("%s: manual %t, %q", name, in.Manual, in.Cancel.Text)
		}
	}
}

// A node that does not respond is missing from the lost roles, but may still have the only copy of a block.
func TestRolelessNodesNeedNotRespond(t *testing.T) {
	snap := scaledSnapshot(5)
	snap.Nodes[0].GarageNode.Status.EverInLayout = nil
	snap.Nodes[1].GarageNode.Status.NodeID = ""
	if got := rolelessNodes(snap); len(got) != 3 || got[0] != "2" {
		t.Errorf("the nodes without a role are %q", got)
	}
}

// scaledSnapshot returns five layout members with replication factor 3.
func scaledSnapshot(replicas int32) observe.Snapshot {
	snap := observe.Snapshot{Cluster: &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Name: "g", UID: "u"}}}
	snap.Cluster.Spec.Storage.Replicas = &replicas
	snap.Cluster.Spec.Replication.Factor = 3

	for i := range 5 {
		node := &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{
			Name: render.NodeName("g", i), Labels: map[string]string{v1beta2.LabelAutoNodeSlot: strconv.Itoa(i)},
			OwnerReferences: []metav1.OwnerReference{{UID: "u", Controller: new(true)}},
		}}
		node.Spec.ClusterRef.Name = "g"
		node.Status.NodeID = strconv.Itoa(i)
		node.Status.EverInLayout = new(true)
		snap.Nodes = append(snap.Nodes, observe.Node{GarageNode: node})
	}
	return snap
}

func TestNodesToDrain(t *testing.T) {
	for name, c := range map[string]struct {
		replicas  int32
		annotated bool
		journal   *Journal
		want      []string
	}{
		"no scale-down":                {replicas: 5},
		"highest ordinal first":        {replicas: 3, want: []string{"4", "3"}},
		"annotated node first":         {replicas: 4, annotated: true, want: []string{"0", "4"}},
		"below the replication factor": {replicas: 2},
		"only the running drain":       {replicas: 3, journal: &Journal{ID: "3"}, want: []string{"3"}},
		"lowered further meanwhile":    {replicas: 2, journal: &Journal{ID: "4"}, want: []string{"4"}},
		"request withdrawn":            {replicas: 4, journal: &Journal{ID: "3"}},
	} {
		snap := scaledSnapshot(c.replicas)
		snap.Nodes[0].GarageNode.Annotations = map[string]string{v1beta2.AnnotationDrain: strconv.FormatBool(c.annotated)}
		var got []string
		for _, node := range nodesToDrain(snap, c.journal) {
			got = append(got, node.GarageNode.Status.NodeID)
		}

		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestMayDelete(t *testing.T) {
	type object = v1beta1.GarageNode
	completed := new(metav1.Unix(5, 0))
	for name, c := range map[string]struct {
		change func(*Plan, *object)
		want   bool
	}{
		"proof persisted and confirmed": {change: func(*Plan, *object) {}, want: true},
		"proof not confirmed":           {change: func(p *Plan, _ *object) { p.Proved = false }, want: false},
		"proof not persisted": {
			change: func(_ *Plan, n *object) { n.Status.DrainProof.NodeID = "" },
			want:   false,
		},
		"plan for another node": {change: func(p *Plan, _ *object) { p.Journal.Name = "other" }, want: false},
		"proof for another ID":  {change: func(_ *Plan, n *object) { n.Status.NodeID = "other" }, want: false},
		"no ID and no proof": {
			change: func(_ *Plan, n *object) {
				n.Status.NodeID = ""
				n.Status.DrainProof.NodeID = ""
			},
			want: false,
		},
		"user-created":       {change: func(_ *Plan, n *object) { n.OwnerReferences = nil }, want: false},
		"suspended":          {change: func(_ *Plan, n *object) { n.Spec.Maintenance.Suspended = new(true) }, want: false},
		"never started":      {change: func(_ *Plan, n *object) { n.Status = v1beta1.GarageNodeStatus{} }, want: true},
		"membership unknown": {change: func(_ *Plan, n *object) { n.Status.EverInLayout = nil }, want: false},
		"never a member": {
			change: func(_ *Plan, n *object) {
				n.Status.EverInLayout = nil
				n.Status.InLayout = new(false)
			},
			want: true,
		},
	} {
		snap := scaledSnapshot(4)
		node := snap.Nodes[4]
		snap.Cluster.Status.StorageDrain = v1beta2.StorageDrain{GarageNodeID: "4", CompletedAt: completed}
		node.GarageNode.Status.DrainProof = v1beta1.DrainProof{NodeID: "4", CompletedAt: completed}
		plan := Plan{Proved: true, Journal: &Journal{Name: node.Name()}}
		c.change(&plan, node.GarageNode)

		if got := mayDelete(snap.Cluster, plan, node); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}

func TestProvedNodeIsDeletedPromptly(t *testing.T) {
	for name, c := range map[string]struct {
		replicas int32
		deleted  *metav1.Time
		soon     bool
	}{
		"surplus":        {replicas: 3, soon: true},
		"annotated only": {replicas: 4},
		"deleted":        {replicas: 4, deleted: &metav1.Time{Time: time.Unix(1, 0)}, soon: true},
	} {
		cluster := &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Name: "g", UID: "u"}}
		cluster.Spec.Storage.Replicas = &c.replicas
		cluster.Status.Phase = v1beta2.PhaseRunning
		source := render.NodeName("g", 3)
		node := &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{
			Name: source, DeletionTimestamp: c.deleted, Labels: map[string]string{v1beta2.LabelAutoNodeSlot: "3"},
			OwnerReferences: []metav1.OwnerReference{{UID: "u", Controller: new(true)}},
		}}
		node.Spec.ClusterRef.Name = "g"
		node.Status.NodeID = "id"
		node.Status.InLayout = new(false)
		node.Status.EverInLayout = new(true)
		snap := observe.Snapshot{Cluster: cluster}
		snap.Nodes = observe.Nodes{{GarageNode: node}}
		plan := Plan{Phase: PhaseFinalCheck, Proved: true, RequeueAfter: step.WhenSettled, Journal: &Journal{Name: source}}
		out := deleteSurplus(t.Context(), step.Env{}, snap, plan, nil)

		if out.Stops() {
			t.Fatalf("%s: out.Stops() = true, want false; out = %v", name, out)
		}
		if out.Acted != c.soon {
			t.Errorf("%s: prompt requeue is %t, want %t", name, out.Acted, c.soon)
		}
	}
}

func TestBusyWorkersArePolledAgain(t *testing.T) {
	const id = adminapi.NodeID("a")
	done := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	broken := errors.New("no answer")
	waits := &Journal{Copies: []Repair{{Node: id, DoneAt: done}}}

	for name, c := range map[string]struct {
		journal *Journal
		states  []adminapi.WorkerState // one per poll; an error after that
		polls   int
		last    adminapi.WorkerState
		err     error
	}{
		"idle": {journal: waits, states: []adminapi.WorkerState{adminapi.WorkerIdle}, polls: 1, last: adminapi.WorkerIdle},
		"idle on a later poll": {
			journal: waits,
			states:  []adminapi.WorkerState{adminapi.WorkerBusy, adminapi.WorkerThrottled, adminapi.WorkerIdle},
			polls:   3,
			last:    adminapi.WorkerIdle,
		},
		"always busy": {
			journal: waits,
			states:  slices.Repeat([]adminapi.WorkerState{adminapi.WorkerBusy}, 9),
			polls:   4,
			last:    adminapi.WorkerBusy,
		},
		"second poll fails": {journal: waits, states: []adminapi.WorkerState{adminapi.WorkerBusy}, polls: 2, err: broken},
		"no drain": {
			journal: nil,
			states:  []adminapi.WorkerState{adminapi.WorkerBusy},
			polls:   1,
			last:    adminapi.WorkerBusy,
		},
		"repair still running": {
			journal: &Journal{Copies: []Repair{{Node: id}}},
			states:  []adminapi.WorkerState{adminapi.WorkerBusy},
			polls:   1,
			last:    adminapi.WorkerBusy,
		},
		"already seen idle": {
			journal: &Journal{Checks: []Repair{{Node: id, DoneAt: done, Idle: []uint64{1}}}},
			states:  []adminapi.WorkerState{adminapi.WorkerBusy},
			polls:   1,
			last:    adminapi.WorkerBusy,
		},
		"waiting for another node": {
			journal: &Journal{Checks: []Repair{{Node: "b", DoneAt: done}}},
			states:  []adminapi.WorkerState{adminapi.WorkerBusy},
			polls:   1,
			last:    adminapi.WorkerBusy,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				polls := 0
				found, err := observe.PollWorkers(t.Context(), func(context.Context) (adminapi.Answer[[]adminapi.Worker], error) {
					polls++
					if polls > len(c.states) {
						return adminapi.Answer[[]adminapi.Worker]{}, broken
					}
					worker := adminapi.Worker{
						ID: 1, Name: adminapi.ResyncWorker + "1", State: c.states[polls-1], QueueLength: fact.Known(uint64(1)),
					}
					return adminapi.Answer[[]adminapi.Worker]{Node: id, Value: []adminapi.Worker{worker}}, nil
				}, func(found []adminapi.Worker) bool { return c.journal.AwaitsIdleWorker(id, found) })

				var last adminapi.WorkerState
				if len(found.Value) > 0 {
					last = found.Value[0].State
				}
				if polls != c.polls {
					t.Errorf("polls = %v, want %v", polls, c.polls)
				}
				if last != c.last {
					t.Errorf("last = %q, want %q", last, c.last)
				}
				if !errors.Is(err, c.err) {
					t.Errorf("err = %v, want %v", err, c.err)
				}
			})
		})
	}
}

func TestIsSourceGone(t *testing.T) {
	named := func(name string, id adminapi.NodeID) observe.Nodes {
		node := &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Name: name}}
		node.Status.NodeID = string(id)
		return observe.Nodes{{GarageNode: node}}
	}
	journal := &Journal{Name: "g-3", ID: "a"}

	for label, c := range map[string]struct {
		nodes   observe.Nodes
		journal *Journal
		gone    bool
	}{
		"exists":                    {nodes: named("g-3", "a"), journal: journal, gone: false},
		"deleted":                   {nodes: named("g-2", "b"), journal: journal, gone: true},
		"recreated with another ID": {nodes: named("g-3", "b"), journal: journal, gone: true},
		"recreated without an ID":   {nodes: named("g-3", ""), journal: journal, gone: false},
		"no drain":                  {nodes: nil, gone: false},
	} {
		if got := isSourceGone(c.nodes, c.journal); got != c.gone {
			t.Errorf("%s: gone %t", label, got)
		}
	}
}

func TestEventsUseGarageNodeNames(t *testing.T) {
	const id = adminapi.NodeID("0123456789abcdef0123")
	var nodes observe.Nodes
	plan := Plan{Phase: PhaseCopyingBlocks, Journal: &Journal{Name: "g-3"}}
	launch := Action{Kind: Launch, Node: id}
	if got, want := eventNote(nodes, "g-3", launch, plan),
		"Draining g-3 (CopyingBlocks): started a repair on node 0123456789abcdef"; got != want {
		t.Errorf("%q, want %q", got, want)
	}

	node := &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Name: "g-0"}}
	node.Status.NodeID = string(id)
	nodes = observe.Nodes{{GarageNode: node}}
	if got, want := eventNote(nodes, "g-3", launch, plan),
		"Draining g-3 (CopyingBlocks): started a repair on g-0"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestSourceServesWhileItsNextPodWould(t *testing.T) {
	set := &appsv1.StatefulSet{}
	node := observe.Node{Workload: statefulset.Workload{Set: set}}
	for _, serves := range []bool{true, false} {
		render.Rejoin{Serve: serves}.SetIn(&set.Spec.Template)
		if got := mayServe(node); got != serves {
			t.Errorf("got %t, want %t", got, serves)
		}
	}
}
