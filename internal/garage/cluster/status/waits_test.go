package status

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/drain"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// store saves the statuses at the given time, as a reconcile does, and reports whether the cluster's has changed.
func (r Report) store(at time.Time) bool {
	nodes := map[string]v1beta1.GarageNodeStatus{}
	for _, node := range r.nodes() {
		node.GarageNode.Status = r.Node(node, at)
		nodes[node.Name()] = node.GarageNode.Status
	}
	before := r.Cluster.Status
	r.Cluster.Status = r.Build(nodes, at)
	return !equality.Semantic.DeepEqual(before, r.Cluster.Status)
}

// expectWaits takes "Operation/Gate" for each wait, followed by "!" if it needs the user.
func (r Report) expectWaits(t *testing.T, want string) {
	t.Helper()
	var got []string
	for _, w := range r.Cluster.Status.Waits {
		got = append(got, w.Operation+"/"+w.Gate+map[bool]string{true: "!"}[w.NeedsUser])
	}

	stalled := meta.IsStatusConditionTrue(r.Cluster.Status.Conditions, common.ConditionStalled)
	if strings.Join(got, " ") != want || stalled != strings.Contains(want, "!") {
		t.Fatalf("got %q and Stalled=%t, want %q", got, stalled, want)
	}
}

func (r Report) expectEdit(t *testing.T) {
	t.Helper()
	got := formatCondition(r.Cluster.Status.Conditions, common.ConditionStalled)
	if !strings.HasSuffix(got, "kubectl edit garagecluster g -n ns") {
		t.Errorf("Stalled is %q", got)
	}
}

func TestRefusedScaleDownIsStalled(t *testing.T) {
	r := healthyReport()
	r.store(now)
	r.expectWaits(t, "")

	for _, node := range r.nodes() {
		node.GarageNode.OwnerReferences = []metav1.OwnerReference{{Controller: new(true)}}
	}
	r.Cluster.Spec.Storage.Replicas = new(int32(2))
	r.Wanted = r.Wanted[:2]
	r.ScaleDown = drain.ScaleDownBlocker(r.snapshot())
	r.Drain = &Drain{}

	r.store(now)
	r.expectWaits(t, "Scaling/ScaleDownSafe!")
	r.expectEdit(t)

	r.Expected = 1 // a pool takes over
	r.store(now)
	r.expectWaits(t, "Scaling/NodesAdded")
}

func TestQueuedScaleDownHasAWait(t *testing.T) {
	r := healthyReport()
	r.Workload.Surplus = []string{name(2)}
	r.Drain = &Drain{Source: name(0)}
	r.store(now)
	r.expectWaits(t, "Scaling/ScaleDownTurn")

	r.Drain = &Drain{} // nothing explains the delay, so the wait must be able to become overdue
	r.store(now)
	r.expectWaits(t, "Health/NextStep")
}

func TestTooFewNodesAreStalledAtOnce(t *testing.T) {
	r := healthyReport()
	*r.Nodes = (*r.Nodes)[:2]
	r.Wanted = r.Wanted[:2]

	in := layout.Input{Factor: 3}
	for i := range 2 {
		editProcess(r, i, func(p *observe.Process) {
			p.Layout = adminapi.Layout{}
			p.History = adminapi.LayoutHistory{}
		})
		in.Nodes = append(in.Nodes, layout.Node{
			Name: name(i), ID: id(i), View: fact.Known(layout.View{}), Role: adminapi.Role{Capacity: adminapi.Bytes(1 << 30)},
		})
	}

	r.Layout = new(layout.Decide(in))
	r.store(now)
	r.expectWaits(t, "LayoutChange/EnoughNodes!")
	r.expectEdit(t)
}

func TestNodeThatStaysDownCausesOneMoreWrite(t *testing.T) {
	r := healthyReport()
	r.store(now)
	makeUnreachable(r, 1)
	r.Identity.Current[name(1)] = false

	r.store(now)
	r.expectWaits(t, "Health/NodesReady")
	for minute := range 30 {
		if changed := r.store(now.Add(time.Duration(minute) * time.Minute)); changed != (minute == 10) {
			t.Errorf("changed in minute %d: %t", minute, changed)
		}
	}
	r.expectWaits(t, "Health/NodesReady!")
}

func TestSkippedOperationKeepsItsWaitUntilItMayBeObsolete(t *testing.T) {
	for want, change := range map[string]func(*Report){
		"RollingRestart/PodsReady!": func(*Report) {},
		"Health/NextStep":           func(r *Report) { r.Cluster.Generation++ },
		"Reconcile/SpecValid!":      func(r *Report) { r.Failures = step.RejectSpec("invalid").Waits },
		"Maintenance/Resumed!":      func(r *Report) { r.Cluster.Spec.Maintenance.Suspended = new(true) },
	} {
		r := healthyReport()
		r.Identity.Current[name(1)] = false // the rollout accounts for it
		r.Rollout = &rollout.Plan{Behind: r.Wanted, Gates: wait.Closed(rollout.GatePods.Closed("down").On(name(1)))}
		r.store(now)
		r.expectWaits(t, "RollingRestart/PodsReady")

		r.Rollout = nil
		r.Processes = nil
		change(&r)
		r.store(now.Add(time.Hour))
		r.expectWaits(t, want)
	}
}

func TestWarningsSurviveAnEarlyStop(t *testing.T) {
	r := healthyReport()
	r.Complete = true
	r.Warnings = []string{"no effect"}
	r.Stranded = []string{"data-3"}
	r.store(now)
	r.Warnings = nil
	r.Stranded = nil

	for i, want := range []int{2, 0} {
		r.Complete = i == 1
		r.store(now)
		if len(r.Cluster.Status.Warnings) != want {
			t.Errorf("complete %t: got %q", r.Complete, r.Cluster.Status.Warnings)
		}
	}
}

func TestNodeJoinsOnlyUntilItsFirstRole(t *testing.T) {
	var before v1beta1.GarageNodeStatus
	for i, inLayout := range []bool{false, false, true, false} {
		next := v1beta1.GarageNodeStatus{EverInLayout: new(true), InLayout: &inLayout}
		if next.Joining = joining(before, next); (next.Joining != nil) != (i < 2) {
			t.Errorf("status %d: joining is %v", i, next.Joining)
		}
		before = next
	}
}

func TestWarningsStateWhatAPowerCutCanLose(t *testing.T) {
	r := healthyReport()
	r.Complete = true
	r.Cluster.Spec.Storage.MetadataFsync = new(false)
	(*r.Nodes)[1].GarageNode.Spec.Storage = &v1beta1.NodeStorage{DataFsync: new(false)}
	r.store(now)

	got := r.Cluster.Status.Warnings
	if len(got) != 2 {
		t.Fatalf("len(got) = %v, want 2: %q", len(got), got)
	}
	if !strings.Contains(got[0], "metadataFsync") {
		t.Errorf(`got[0] = %q, want it to contain "metadataFsync"`, got[0])
	}
	if !strings.Contains(got[1], name(1)) {
		t.Errorf("got[1] = %q, want it to contain name(1)", got[1])
	}
}

func TestStoragePressureComesBeforeSnapshotsFillTheDataVolume(t *testing.T) {
	size := func(text string) *resource.Quantity { return new(resource.MustParse(text)) }
	for _, c := range []struct {
		free, interval string
		want           bool
	}{
		{free: "9Gi", want: true},
		{free: "11Gi", want: false},
		{free: "9Gi", interval: "never", want: false},
	} {
		r := healthyReport()
		node := &(*r.Nodes)[0]
		node.GarageNode.Spec.Storage = &v1beta1.NodeStorage{MetadataAutoSnapshotInterval: c.interval}
		node.GarageNode.Status.MetadataPartition = &v1beta1.Partition{Total: size("10Gi"), Available: size("5Gi")}
		pvc := corev1.PersistentVolumeClaim{}
		pvc.Name = render.MetadataPVCOf(node.GarageNode)
		pvc.Status.Capacity = corev1.ResourceList{"storage": *size("10Gi")}
		node.PVCs = append(node.PVCs[:0], pvc)

		got := r.storagePressure(map[string]v1beta1.GarageNodeStatus{
			node.Name(): {DataPartition: &v1beta1.Partition{Total: size("20Gi"), Available: size(c.free)}},
		})
		if strings.Contains(got.Message, "snapshots may not fit") != c.want {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}

func TestWaitOfAnOperationNamesWhyAPodDoesNotRun(t *testing.T) {
	r := Report{PodProblems: map[string]string{name(1): "the volume cannot be attached"}}
	w := wait.Gate{Name: "Ready", Patience: time.Minute}.Closed("It is not ready.").On(name(0), name(1))
	want := "It is not ready; the Pod of " + name(1) + " is not running: the volume cannot be attached"

	once := r.withPodProblems(w)
	if twice := r.withPodProblems(once); once.Cause != want || twice.Cause != want {
		t.Errorf("got %q, and then %q", once.Cause, twice.Cause)
	}
}
