package controller

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/clock"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/status"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/drain"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// withMarked is a pass over a GarageCluster, and a node of it that a person has marked to be taken away.
func withMarked(t *testing.T) (*pass, observe.Node) {
	t.Helper()
	cluster := &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "garage"}}
	cluster.Spec.Replication.Factor = 3
	p := newPass(&Reconciler{Clock: clock.RealClock{}}, cluster)
	var err error
	if p.plan, err = render.NewPlan(render.Input{Cluster: cluster, DefaultImage: "dxflrs/garage:v2.3.0", RPC: render.SecretKey{Name: "s", Key: "k"}, Admin: render.SecretKey{Name: "s", Key: "k"}}); err != nil {
		t.Fatal(err)
	}
	size := resource.MustParse("1Gi")
	node := observe.Node{GarageNode: &v1beta1.GarageNode{
		ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "n", Annotations: map[string]string{v1beta2.AnnotationDrain: "true"}},
		Spec: v1beta1.GarageNodeSpec{
			ClusterRef: v1beta1.ClusterReference{Name: "garage"}, Zone: "z", Capacity: &size, NodeID: "0a", External: &v1beta1.ExternalNode{Address: "n"},
		},
	}}
	return p, node
}

// A node that a person has marked before it had a role gets none: it could not be deleted any more.
func TestAMarkedNodeGetsNoRole(t *testing.T) {
	p, node := withMarked(t)
	for label, c := range map[string]struct {
		change func(*v1beta1.GarageNode)
		goes   bool
		since  uint64
	}{
		"it never had a role": {func(*v1beta1.GarageNode) {}, true, 0},
		"it has had one":      {func(n *v1beta1.GarageNode) { n.Status.RoleVersion = 3 }, true, 3},
		"no mark":             {func(n *v1beta1.GarageNode) { n.Annotations = nil }, false, 0},
	} {
		one := observe.Node{GarageNode: node.GarageNode.DeepCopy()}
		c.change(one.GarageNode)
		if got := p.layoutNode(one, fact.Unknown[observe.Process]("silent"), ""); got.Held != "" || got.Goes != c.goes || got.Since != c.since {
			t.Errorf("%s: %+v", label, got)
		}
	}
}

// A node whose role went in the middle of a drain, and then its whole GarageCluster, is given none as if it were new: the others have not
// copied yet what they lack.
func TestARoleOfAStoreBefore(t *testing.T) {
	for name, c := range map[string]struct {
		store    string
		recorded int64
		want     int64
		older    bool
	}{
		"its claims are new":                            {store: ""},
		"they are this store's":                         {store: "u"},
		"they were kept of another one":                 {store: "was", want: 1},
		"they were, and its role is on record":          {store: "was", recorded: 3, want: 3},
		"they are this store's, and so the role":        {store: "u", recorded: 3, want: 3},
		"they are of a GarageNode that was not drained": {store: "u", older: true, want: 1},
		"they are of one that was":                      {store: "", older: true},
	} {
		size := resource.MustParse("1Gi")
		volume := v1beta1.NodeVolume{NodeVolumeShape: v1beta1.NodeVolumeShape{Size: &size}}
		node := observe.Node{GarageNode: &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Name: "n"}, Spec: v1beta1.GarageNodeSpec{
			Storage: &v1beta1.NodeStorage{Metadata: volume, Data: &volume},
		}}}
		node.GarageNode.Status.RoleVersion = c.recorded
		made := metav1.NewTime(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC))
		if c.older {
			node.GarageNode.CreationTimestamp = metav1.NewTime(made.Add(time.Second))
		}
		for _, claim := range render.OwnClaims(node.GarageNode) {
			node.Claims = append(node.Claims, corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{
				Name: claim, Annotations: map[string]string{v1beta2.AnnotationClusterUID: c.store}, CreationTimestamp: made,
			}})
		}
		cluster := &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Name: "g", UID: "u"}}
		if got := status.RoleVersion(cluster, node); got != c.want || len(node.Claims) != 2 {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
		next := status.Report{Cluster: cluster, Nodes: &observe.Nodes{node}}.Node(node, time.Time{})
		if next.RoleVersion != c.want || status.NeverInLayout(next) != (c.want == 0) {
			t.Errorf("%s: its status is %+v", name, next)
		}
	}
}

// A node that is not asked for any more is deleted once its proof is on record, which it is at the end of the pass that has seen it: the
// next pass comes soon. One that a person has marked is for the person to delete, and then waits no longer.
func TestAProvedNodeDoesNotWait(t *testing.T) {
	for name, c := range map[string]struct {
		replicas int32
		deleted  *metav1.Time
		soon     bool
	}{
		"it is not asked for": {replicas: 3, soon: true},
		"it is marked":        {replicas: 4},
		"it is deleted":       {4, &metav1.Time{Time: time.Unix(1, 0)}, true},
	} {
		cluster := &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Name: "g", UID: "u"}}
		cluster.Spec.Storage.Replicas = &c.replicas
		cluster.Status.Phase = v1beta2.PhaseRunning
		source := render.NodeName("g", 3)
		node := &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{
			Name: source, DeletionTimestamp: c.deleted, Labels: map[string]string{v1beta2.LabelAutoNodeSlot: "3"}, OwnerReferences: []metav1.OwnerReference{{UID: "u", Controller: new(true)}},
		}}
		node.Spec.ClusterRef.Name = "g"
		node.Status.NodeID, node.Status.InLayout, node.Status.EverInLayout = "id", new(false), new(true)
		p := newPass(&Reconciler{}, cluster)
		p.nodes = observe.Nodes{{GarageNode: node}}
		plan := drain.Plan{Step: drain.PhaseFinalCheck, Proved: true, Wake: whenSettled, Journal: &drain.Journal{Name: source}}
		p.report.Drain, p.report.Layout = &status.Drain{Plan: plan}, &layout.Plan{Settled: true}
		if out := p.dismiss(t.Context(), nil, plan); out.Stops() {
			t.Fatalf("%s: %v", name, out)
		}
		if wake := p.wake(); (wake == whenActed) != c.soon {
			t.Errorf("%s: the next pass comes after %s", name, wake)
		}
	}
}

// TestCalmWorkers holds that a worker which our own questions keep busy is looked at again, and for how long.
func TestCalmWorkers(t *testing.T) {
	const id = adminapi.NodeID("a")
	done := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	broken := errors.New("no answer")
	waits := &drain.Journal{Copies: []drain.Repair{{Node: id, DoneAt: done}}}
	for name, c := range map[string]struct {
		journal *drain.Journal
		states  []adminapi.WorkerState // one each look; an error after that
		looks   int
		last    adminapi.WorkerState
		err     error
	}{
		"it is idle":                 {waits, []adminapi.WorkerState{adminapi.WorkerIdle}, 1, adminapi.WorkerIdle, nil},
		"it is idle a moment later":  {waits, []adminapi.WorkerState{adminapi.WorkerBusy, adminapi.WorkerThrottled, adminapi.WorkerIdle}, 3, adminapi.WorkerIdle, nil},
		"it is at work all the time": {waits, slices.Repeat([]adminapi.WorkerState{adminapi.WorkerBusy}, 9), calmLooks, adminapi.WorkerBusy, nil},
		"it does not answer again":   {waits, []adminapi.WorkerState{adminapi.WorkerBusy}, 2, "", broken},
		"there is no drain":          {nil, []adminapi.WorkerState{adminapi.WorkerBusy}, 1, adminapi.WorkerBusy, nil},
		"its repair goes on":         {&drain.Journal{Copies: []drain.Repair{{Node: id}}}, []adminapi.WorkerState{adminapi.WorkerBusy}, 1, adminapi.WorkerBusy, nil},
		"it was seen idle":           {&drain.Journal{Checks: []drain.Repair{{Node: id, DoneAt: done, Idle: []uint64{1}}}}, []adminapi.WorkerState{adminapi.WorkerBusy}, 1, adminapi.WorkerBusy, nil},
		"another one is waited for":  {&drain.Journal{Checks: []drain.Repair{{Node: "b", DoneAt: done}}}, []adminapi.WorkerState{adminapi.WorkerBusy}, 1, adminapi.WorkerBusy, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				looks := 0
				found, err := calmWorkers(t.Context(), func(context.Context) (adminapi.Answer[[]adminapi.Worker], error) {
					looks++
					if looks > len(c.states) {
						return adminapi.Answer[[]adminapi.Worker]{}, broken
					}
					worker := adminapi.Worker{ID: 1, Name: adminapi.ResyncWorker + "1", State: c.states[looks-1], QueueLength: fact.Known(uint64(1))}
					return adminapi.Answer[[]adminapi.Worker]{Node: id, Value: []adminapi.Worker{worker}}, nil
				}, func(found []adminapi.Worker) bool { return c.journal.Awaits(id, found) })
				var last adminapi.WorkerState
				if len(found.Value) > 0 {
					last = found.Value[0].State
				}
				if looks != c.looks || last != c.last || !errors.Is(err, c.err) {
					t.Errorf("%d looks, then %q, %v; want %d, %q, %v", looks, last, err, c.looks, c.last, c.err)
				}
			})
		})
	}
}

// The source of a drain is gone when there is no GarageNode of its name, or another one. One that has not said who it is may be either.
func TestASourceThatIsGone(t *testing.T) {
	named := func(name string, id adminapi.NodeID) observe.Nodes {
		node := &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Name: name}}
		node.Status.NodeID = string(id)
		return observe.Nodes{{GarageNode: node}}
	}
	journal := &drain.Journal{Name: "g-3", ID: "a"}
	for label, c := range map[string]struct {
		nodes   observe.Nodes
		journal *drain.Journal
		gone    bool
	}{
		"it is there":                 {named("g-3", "a"), journal, false},
		"there are others":            {named("g-2", "b"), journal, true},
		"another one has its name":    {named("g-3", "b"), journal, true},
		"who has its name is unknown": {named("g-3", ""), journal, false},
		"there is no drain":           {nil, nil, false},
	} {
		if got := gone(c.nodes, c.journal); got != c.gone {
			t.Errorf("%s: gone %t", label, got)
		}
	}
}

// Events name nodes as people do.
func TestEventsNameNodes(t *testing.T) {
	const id = adminapi.NodeID("0123456789abcdef0123")
	p := newPass(&Reconciler{}, &v1beta2.GarageCluster{})
	plan := drain.Plan{Step: drain.PhaseCopyingBlocks, Journal: &drain.Journal{Name: "g-3"}}
	launch := drain.Action{Kind: drain.Launch, Node: id}
	if got, want := p.toldOfDrain("g-3", launch, plan), "step CopyingBlocks for g-3: node 0123456789abcdef repairs"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
	node := &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Name: "g-0"}}
	node.Status.NodeID = string(id)
	p.nodes = observe.Nodes{{GarageNode: node}}
	if got, want := p.toldOfDrain("g-3", launch, plan), "step CopyingBlocks for g-3: g-0 repairs"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}
