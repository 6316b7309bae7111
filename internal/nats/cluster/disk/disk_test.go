package disk

import (
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

const (
	oldID = "AAAAAAAAAAAAAAAA"
	newID = "BBBBBBBBBBBBBBBB"
)

// A fixture is a server of a cluster that has just started a new process.
type fixture struct {
	cluster v1beta1.NatsCluster
	server  observe.Server
	stream  settled.StreamProgress
	process settled.ServerFacts
	isDown  bool
}

type edit = func(*fixture)

// newFixture returns a server that is still on the disk with oldID, which has the marked message.
func newFixture() *fixture {
	f := &fixture{process: settled.ServerFacts{ID: "new"}}
	f.stream.Group = settled.Group{Account: "A", Stream: "ONE"}
	f.stream.LastSeq = 5
	f.stream.LastTime = time.Unix(1e9, 0)

	marker := markLast(settled.ServerFacts{ID: "old"}, f.stream)
	f.cluster.Spec = v1beta1.NatsClusterSpec{Replicas: 3, JetStream: &v1beta1.JetStream{}}
	f.cluster.Status.Servers = []v1beta1.ServerStatus{
		{Name: "a", Version: "2.15.3", Disk: v1beta1.DiskStatus{ID: oldID, VolumeUID: "pvc", Marker: marker}},
	}

	f.server = observe.Server{
		Name: "a", StatefulSet: &appsv1.StatefulSet{}, Pod: &corev1.Pod{}, PVC: &corev1.PersistentVolumeClaim{},
	}
	f.server.StatefulSet.Spec.VolumeClaimTemplates = make([]corev1.PersistentVolumeClaim, 1)
	f.server.PVC.UID = "pvc"
	f.server.PVC.Annotations = map[string]string{v1beta1.AnnotationHistory: `{"disk":"` + oldID + `"}`}
	f.server.Pod.Spec.InitContainers = []corev1.Container{{Name: storecheck.Command, Image: "controller"}}
	f.server.Pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: observe.Container, Ready: true}}
	finds(oldID, storecheck.UsedRecord)(f)
	return f
}

func (f *fixture) snapshot() observe.Snapshot {
	snap := observe.Snapshot{Cluster: &f.cluster, Servers: fact.Known(observe.Servers{f.server})}
	if !f.isDown {
		f.process.Progress = []settled.StreamProgress{f.stream}
		snap.Settled.Servers = map[string]settled.ServerFacts{"a": f.process}
	}
	return snap
}

func finds(id, records string) edit {
	return func(f *fixture) {
		check := corev1.ContainerStatus{Name: storecheck.Command}
		check.State.Terminated = &corev1.ContainerStateTerminated{Message: "0 / disk=" + id + "\n" + records}
		f.server.Pod.Status.InitContainerStatuses = []corev1.ContainerStatus{check}
	}
}

func TestDecide(t *testing.T) {
	empty := finds(newID, "")
	used := finds(newID, storecheck.UsedRecord)
	bound := finds(oldID, storecheck.UsedRecord+"\n"+storecheck.BoundRecord)
	complete := finds(oldID, storecheck.UsedRecord+storecheck.CompleteRecord)
	partial := finds(oldID, storecheck.UsedRecord+storecheck.PartialRecord)
	unchecked := func(f *fixture) { f.server.Pod.Status.InitContainerStatuses = nil }
	crashed := func(f *fixture) {
		f.server.Pod.Status.ContainerStatuses[0].LastTerminationState.Terminated = &corev1.ContainerStateTerminated{}
	}

	down := func(f *fixture) { f.isDown = true }
	loading := func(f *fixture) { f.process.Health.Unlisted = "it is starting" }
	behind := func(f *fixture) { f.stream.LastSeq = 0 }

	newPVC := func(f *fixture) {
		f.server.PVC.UID = "new"
		f.server.PVC.Annotations = map[string]string{"volume.kubernetes.io/storage-provisioner": "local"}
	}
	adopted := func(f *fixture) { f.server.PVC.Annotations[v1beta1.AnnotationHistory] = `{"adopted":true}` }

	standalone := func(f *fixture) { f.cluster.Spec.Replicas = 1 }
	noStatus := func(f *fixture) { f.cluster.Status.Servers = nil }
	neverRan := func(f *fixture) { f.cluster.Status.Servers[0].Version = "" }
	replaced := func(f *fixture) {
		f.cluster.Status.Removals = []v1beta1.RemovalStatus{{Name: "a", Phase: v1beta1.RemovalRejoining}}
	}
	awaitingID := func(f *fixture) {
		f.cluster.Status.Servers[0].Disk = v1beta1.DiskStatus{VolumeUID: "pvc", ChangedAt: &metav1.Time{}}
	}

	for name, tc := range map[string]struct {
		edits  []edit
		want   Finding
		wantID string
	}{
		"new Pod":                 {want: Same, wantID: oldID},
		"crash":                   {edits: []edit{crashed}, want: Same, wantID: oldID},
		"status lost":             {edits: []edit{noStatus}, want: Same, wantID: oldID},
		"one stream starts over":  {edits: []edit{behind}, want: Same, wantID: oldID},
		"standalone, starts over": {edits: []edit{standalone, bound, crashed, behind}, want: Same, wantID: oldID},
		"down":                    {edits: []edit{down, empty}, want: Undecided},

		"erased":                  {edits: []edit{empty}, want: Empty, wantID: newID},
		"erased, status lost":     {edits: []edit{empty, noStatus}, want: Empty, wantID: newID},
		"erased in a replacement": {edits: []edit{empty, replaced}, want: Empty, wantID: newID},
		"erased under its Pod":    {edits: []edit{crashed, behind}, want: Empty},
		"erased around its ID":    {edits: []edit{bound, crashed, behind}, want: Empty, wantID: oldID},

		"another used disk":       {edits: []edit{used}, want: Other, wantID: newID},
		"back before the next ID": {edits: []edit{awaitingID}, want: Other, wantID: oldID},
		"next ID":                 {edits: []edit{awaitingID, used}, want: Same, wantID: newID},

		"provisioned": {edits: []edit{newPVC, unchecked, down}, want: Empty},
		"adopted":     {edits: []edit{newPVC, adopted, unchecked, down}, want: Undecided},
		"replaced":    {edits: []edit{newPVC, empty, replaced}, want: Planned, wantID: newID},
		"never ran":   {edits: []edit{newPVC, empty, neverRan}, want: Planned, wantID: newID},

		"copy":                   {edits: []edit{newPVC}, want: Same, wantID: oldID},
		"copy without a report":  {edits: []edit{newPVC, unchecked}, want: Undecided},
		"copy, loading":          {edits: []edit{newPVC, loading}, want: Undecided},
		"older copy, loading":    {edits: []edit{newPVC, loading, behind}, want: Other, wantID: oldID},
		"complete copy, loading": {edits: []edit{newPVC, loading, complete}, want: Same, wantID: oldID},
		"partial copy":           {edits: []edit{newPVC, partial}, want: Other, wantID: oldID},
	} {
		f := newFixture()
		for _, edit := range tc.edits {
			edit(f)
		}

		got := Decide(f.snapshot())["a"]

		if got.Finding != tc.want {
			t.Errorf("%s: finding = %d, want %d", name, got.Finding, tc.want)
		}
		if got.Disk.ID != tc.wantID {
			t.Errorf("%s: ID = %q, want %q", name, got.Disk.ID, tc.wantID)
		}
	}
}
