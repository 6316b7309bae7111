package status

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

func editProcess(edit func(*settled.ServerFacts)) reportEdit {
	return func(r *Report) {
		process := r.Settled.Servers["demo-0"]
		edit(&process)
		r.Settled.Servers["demo-0"] = process
	}
}

// written returns stream A/ONE with the messages from first to last, which were stored at the time.
func written(first, last uint64, at time.Time) settled.StreamProgress {
	stream := settled.StreamProgress{Group: settled.Group{Account: "A", Stream: "ONE"}, Created: now.Add(-time.Hour)}
	stream.Messages = last + 1 - first
	stream.FirstSeq = first
	stream.LastSeq = last
	stream.FirstTime = at
	stream.LastTime = at
	return stream
}

func inProcess(id string, streams ...settled.StreamProgress) reportEdit {
	return editProcess(func(process *settled.ServerFacts) {
		process.ID = id
		process.Progress = streams
	})
}

// afterContainerRestart follows onDisk. The PVC has recorded oldDisk.
func afterContainerRestart(r *Report) {
	server := firstServer(r)
	server.Pod.Status.ContainerStatuses = []corev1.ContainerStatus{{
		Name: observe.Container, Ready: true,
		LastTerminationState: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{}},
	}}
	withRecordedDisk(r)
}

func withRecordedDisk(r *Report) {
	history, _ := json.Marshal(observe.History{Disk: oldDisk})
	firstServer(r).PVC.Annotations = map[string]string{v1beta1.AnnotationHistory: string(history)}
}

var (
	markedAt   = now.Add(time.Second / 2)
	fiveValues = written(1, 5, markedAt)
	recreated  = written(1, 0, time.Time{})
)

func TestErasedDiskIsNoticedWithoutAnID(t *testing.T) {
	later := now.Add(time.Minute)
	successor := recreated
	successor.Created = later

	intact := fiveValues
	intact.Group.Stream = "TWO"
	started := editProcess(func(process *settled.ServerFacts) { process.Start = later })

	standalone := func(r *Report) { r.Cluster.Spec.Replicas = 1 }
	loading := editProcess(func(process *settled.ServerFacts) { process.Health.Unlisted = "it is starting" })

	for name, tc := range map[string]struct {
		after  []reportEdit
		isLost bool
	}{
		"restart":              {after: []reportEdit{inProcess("new", fiveValues)}},
		"purged":               {after: []reportEdit{inProcess("new", written(6, 5, markedAt))}},
		"overwritten":          {after: []reportEdit{inProcess("new", written(6, 9, later))}},
		"last write is lost":   {after: []reportEdit{inProcess("new", written(1, 4, markedAt))}},
		"deleted":              {after: []reportEdit{inProcess("new")}},
		"deleted and created":  {after: []reportEdit{inProcess("new", successor)}},
		"one of two is reset":  {after: []reportEdit{inProcess("new", recreated, intact), started}},
		"restored while up":    {after: []reportEdit{inProcess("old", recreated)}},
		"standalone, deleted":  {after: []reportEdit{standalone, inProcess("old")}},
		"standalone, loading":  {after: []reportEdit{standalone, inProcess("new"), loading}},
		"standalone, has more": {after: []reportEdit{standalone, inProcess("new"), recreating("A/TWO")}},

		"erased":                  {after: []reportEdit{inProcess("new", recreated), started}, isLost: true},
		"erased, then written":    {after: []reportEdit{inProcess("new", written(5, 90, later)), started}, isLost: true},
		"erased, with a first ID": {after: []reportEdit{inProcess("new", recreated), onDisk("pvc", newDisk)}, isLost: true},
		"standalone, erased":      {after: []reportEdit{standalone, inProcess("new")}, isLost: true},
	} {
		t.Run(name, func(t *testing.T) {
			g := gomega.NewWithT(t)
			before := Build(healthy(onDisk("pvc", ""), storingStreamOne, inProcess("old", fiveValues)), now)
			r := healthy(append([]reportEdit{following(before), onDisk("pvc", "")}, tc.after...)...)

			after := Build(r, later)

			g.Expect(HasChangedDisk(r.Cluster, after.Servers[0])).To(gomega.Equal(tc.isLost))
			if tc.isLost {
				g.Expect(after.MessageLoss.Disks).To(gomega.ConsistOf(gomega.HaveField("Streams", []string{"A/ONE"})))
			} else {
				g.Expect(after.MessageLoss).To(gomega.BeZero())
			}
		})
	}
}

func TestDiskThatIsErasedUnderItsPodIsReportedOnce(t *testing.T) {
	g := gomega.NewWithT(t)
	checked := onDisk("pvc", oldDisk+" "+storecheck.UsedRecord)
	status := Build(healthy(checked, inProcess("old", fiveValues)), now)

	status = Build(healthy(following(status), checked, inProcess("new", recreated)), now)
	g.Expect(status.MessageLoss).To(gomega.BeZero(), "the Pod does not show the restart yet")

	restarted := []reportEdit{checked, afterContainerRestart, inProcess("new", recreated), recreating("A/ONE")}
	for range 2 {
		status = Build(healthy(append(restarted, following(status))...), now)
	}
	g.Expect(status.MessageLoss.Disks).To(gomega.ConsistOf(v1beta1.LostDisk{Server: "demo-0", Streams: []string{"A/ONE"}}))

	nextPod := onDisk("pvc", newDisk+" "+storecheck.UsedRecord)
	status = Build(healthy(following(status), nextPod, withRecordedDisk, inProcess("next")), now.Add(time.Hour))
	g.Expect(status.Servers[0].Disk).To(gomega.Equal(
		v1beta1.DiskStatus{ID: newDisk, VolumeUID: "pvc", ChangedAt: new(metav1.NewTime(now))}))
}

func TestReturnOfADiskBeforeItsSuccessorHasAnIDIsReported(t *testing.T) {
	checked := onDisk("pvc", oldDisk+" "+storecheck.UsedRecord)
	status := Build(healthy(checked, inProcess("old", fiveValues)), now)
	status = Build(healthy(following(status), checked, afterContainerRestart, inProcess("new", recreated)), now)

	later := now.Add(time.Hour)
	status = Build(healthy(following(status), checked, withRecordedDisk, inProcess("next", fiveValues)), later)

	gomega.NewWithT(t).Expect(status.Servers[0].Disk).To(gomega.Equal(
		v1beta1.DiskStatus{ID: oldDisk, VolumeUID: "pvc", ChangedAt: new(metav1.NewTime(later))}))
}

func TestStoreThatIsErasedAroundItsID(t *testing.T) {
	bound := onDisk("pvc", oldDisk+" "+storecheck.UsedRecord+" "+storecheck.BoundRecord)
	standalone := func(r *Report) { r.Cluster.Spec.Replicas = 1 }

	for name, tc := range map[string]struct {
		after  []reportEdit
		isLost bool
	}{
		"crash":               {after: []reportEdit{inProcess("new", fiveValues)}},
		"standalone, deleted": {after: []reportEdit{inProcess("new"), standalone}},
		"erased":              {after: []reportEdit{inProcess("new", recreated), recreating("A/ONE")}, isLost: true},
	} {
		g := gomega.NewWithT(t)
		before := Build(healthy(bound, inProcess("old", fiveValues)), now)

		after := Build(healthy(append([]reportEdit{following(before), bound, afterContainerRestart}, tc.after...)...), now)

		g.Expect(after.MessageLoss.Disks != nil).To(gomega.Equal(tc.isLost), name)
		g.Expect(after.Servers[0].Disk.ID).To(gomega.Equal(oldDisk), name)
	}
}

func TestCheckedDiskIsNotLostWithOneStream(t *testing.T) {
	checked := onDisk("pvc", oldDisk)
	longUp := editProcess(func(process *settled.ServerFacts) { process.Uptime = time.Minute })
	status := Build(healthy(checked, storingStreamOne, inProcess("old", fiveValues)), now)

	status = Build(healthy(following(status), checked, inProcess("new", recreated), longUp), now)
	status = Build(healthy(following(status), checked, afterContainerRestart, inProcess("next", recreated)), now)

	gomega.NewWithT(t).Expect(status.MessageLoss).To(gomega.BeZero())
}

func TestMarkerChangesRarely(t *testing.T) {
	loading := editProcess(func(process *settled.ServerFacts) { process.Health.Unlisted = "it is starting" })
	other := written(1, 2, markedAt)
	other.Group.Stream = "TWO"

	for name, tc := range map[string]struct {
		after []reportEdit
		want  int64
	}{
		"a little growth":           {after: []reportEdit{inProcess("old", written(1, 79, markedAt))}, want: 5},
		"much growth":               {after: []reportEdit{inProcess("old", other, written(1, 80, markedAt))}, want: 80},
		"restart":                   {after: []reportEdit{inProcess("new", written(1, 6, markedAt))}, want: 6},
		"loading":                   {after: []reportEdit{inProcess("new", other), loading}, want: 5},
		"deleted":                   {after: []reportEdit{inProcess("old", other)}, want: 2},
		"deleted, in a new process": {after: []reportEdit{inProcess("new", other)}, want: 2},
		"never written":             {after: []reportEdit{inProcess("old", written(1000, 999, time.Time{}))}, want: 0},
		"all are deleted":           {after: []reportEdit{inProcess("old")}, want: 0},
	} {
		before := Build(healthy(onDisk("pvc", ""), inProcess("old", fiveValues)), now)

		after := Build(healthy(append([]reportEdit{following(before), onDisk("pvc", "")}, tc.after...)...), now)

		gomega.NewWithT(t).Expect(after.Servers[0].Disk.Marker.Sequence).To(gomega.Equal(tc.want), name)
	}
}

func TestStandaloneServerWithoutStreamsHasNothingToLose(t *testing.T) {
	standalone := func(r *Report) { r.Cluster.Spec.Replicas = 1 }
	before := Build(healthy(standalone, onDisk("pvc", ""), inProcess("old")), now)

	after := Build(healthy(standalone, following(before), onDisk("pvc", ""), inProcess("new")), now)

	gomega.NewWithT(t).Expect(after.MessageLoss).To(gomega.BeZero())
}

func TestCopyFromBeforeTheSuspensionIsLost(t *testing.T) {
	g := gomega.NewWithT(t)
	original := onDisk("pvc", oldDisk)
	suspended := func(r *Report) { r.Cluster.Spec.Maintenance.Suspended = new(true) }
	idle := written(1, 9000, markedAt)
	idle.Group.Stream = "TWO"
	status := Build(healthy(original, storingStreamOne, inProcess("old", idle, fiveValues)), now)

	for _, last := range []uint64{6, 7} {
		process := inProcess("old", idle, written(1, last, now.Add(time.Minute)))
		status = Build(healthy(following(status), suspended, original, storingStreamOne, process), now)
	}
	g.Expect(status.Servers[0].Disk.Marker.Sequence).To(gomega.BeEquivalentTo(6), "the marker moves once")

	restored := onDisk("new", oldDisk+" "+storecheck.UsedRecord)
	status = Build(healthy(following(status), restored, storingStreamOne, inProcess("new", idle, fiveValues)), now)
	g.Expect(status.MessageLoss.Disks).To(gomega.HaveLen(1))
}
