package status

import (
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/removal"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

const (
	oldDisk = "AAAAAAAAAAAAAAAA"
	newDisk = "BBBBBBBBBBBBBBBB"
)

type reportEdit = func(*Report)

func firstServer(r *Report) *observe.Server { return &r.snapshot().Known()[0] }

// onDisk gives demo-0 a PVC, and the disk with the ID. Without an ID, its Pod has no init container.
func onDisk(pvc types.UID, id string) reportEdit {
	return func(r *Report) {
		s := firstServer(r)
		s.StatefulSet.Spec.VolumeClaimTemplates = make([]corev1.PersistentVolumeClaim, 1)
		s.PVC = &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{UID: pvc}}

		if id != "" {
			exit := &corev1.ContainerStateTerminated{Message: "0 / extended disk=" + id}
			s.Pod.Status.InitContainerStatuses = []corev1.ContainerStatus{
				{Name: storecheck.Command, State: corev1.ContainerState{Terminated: exit}},
			}
		}
	}
}

func inPod(uid types.UID) reportEdit { return func(r *Report) { firstServer(r).Pod.UID = uid } }

func storingStreamOne(r *Report) {
	process := r.Settled.Servers["demo-0"]
	process.Unreplicated = loss.Loss{loss.Whole("stream", "A/ONE")}
	r.Settled.Servers["demo-0"] = process
}

func recreating(stream string) reportEdit {
	return func(r *Report) {
		process := r.Settled.Servers["demo-0"]
		process.PredatingStreams = []string{stream}
		r.Settled.Servers["demo-0"] = process
	}
}

func following(status v1beta1.NatsClusterStatus) reportEdit {
	return func(r *Report) { r.Cluster.Status = *status.DeepCopy() }
}

func inRemovalPhase(phase v1beta1.RemovalPhase) reportEdit {
	return func(r *Report) { r.Cluster.Status.Removals = []v1beta1.RemovalStatus{{Name: "demo-0", Phase: phase}} }
}

func TestOnlyAnUnplannedChangeOfDiskIsReported(t *testing.T) {
	identified := onDisk("pvc", oldDisk)
	restarting := func(r *Report) { r.Cluster.Status.Rollout = &v1beta1.RolloutStatus{Current: "demo-0"} }
	provisioned := func(r *Report) {
		firstServer(r).PVC.Annotations = map[string]string{"volume.kubernetes.io/storage-provisioner": "local"}
		firstServer(r).Pod.Status = corev1.PodStatus{}
		delete(r.Settled.Servers, "demo-0")
	}
	withoutStatus := func(r *Report) {
		withRecordedDisk(r)
		r.Cluster.Status = v1beta1.NatsClusterStatus{}
	}

	for name, tc := range map[string]struct {
		before     reportEdit
		after      []reportEdit
		hasChanged bool
		isLost     bool
	}{
		"restart":           {before: identified, after: []reportEdit{identified, inPod("new")}},
		"first ID":          {before: onDisk("pvc", ""), after: []reportEdit{identified}},
		"check removed":     {before: identified, after: []reportEdit{onDisk("pvc", "")}},
		"restored to a PVC": {before: identified, after: []reportEdit{onDisk("new", oldDisk)}},
		"status lost":       {before: identified, after: []reportEdit{identified, withoutStatus}},
		"emptyDir, rollout": {before: inPod("old"), after: []reportEdit{inPod("new"), restarting}},
		"emptyDir, evicted": {before: inPod("old"), after: []reportEdit{inPod("new")}, hasChanged: true},
		"replacement": {
			before: identified, after: []reportEdit{onDisk("new", newDisk), inRemovalPhase(v1beta1.RemovalRejoining)},
		},

		"erased": {before: identified, after: []reportEdit{onDisk("pvc", newDisk)}, hasChanged: true, isLost: true},
		"erased in a rollout": {
			before: identified, after: []reportEdit{onDisk("pvc", newDisk), restarting}, hasChanged: true, isLost: true,
		},
		"erased, and restarted at once": {
			before: identified, after: []reportEdit{onDisk("pvc", newDisk), afterContainerRestart},
			hasChanged: true, isLost: true,
		},
		"erased without a status": {
			before: identified, after: []reportEdit{onDisk("pvc", newDisk), withoutStatus, recreating("A/ONE")},
			hasChanged: true, isLost: true,
		},
		"PVC deleted": {
			before: onDisk("pvc", ""), after: []reportEdit{onDisk("new", "")}, hasChanged: true, isLost: true,
		},
		"PVC deleted, Pod pending": {
			before: identified, after: []reportEdit{onDisk("new", ""), provisioned}, hasChanged: true, isLost: true,
		},
		"PVC deleted in an evacuation": {
			before: identified, after: []reportEdit{onDisk("new", newDisk), inRemovalPhase(v1beta1.RemovalEvacuating)},
			hasChanged: true, isLost: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			g := gomega.NewWithT(t)
			before := Build(healthy(tc.before, storingStreamOne), now)
			r := healthy(append([]reportEdit{following(before)}, tc.after...)...)

			after := Build(r, now.Add(time.Minute))

			g.Expect(HasChangedDisk(r.Cluster, after.Servers[0])).To(gomega.Equal(tc.hasChanged))
			if !tc.isLost {
				g.Expect(after.MessageLoss).To(gomega.BeZero())
				return
			}

			g.Expect(after.MessageLoss.Disks).To(gomega.ConsistOf(
				v1beta1.LostDisk{Server: "demo-0", Streams: []string{"A/ONE"}}))
			g.Expect(wait.Message(after.Waits)).To(gomega.ContainSubstring("the only replica of stream A/ONE"))
		})
	}
}

func TestCopyOnANewPVCIsLostOnlyIfItLacksData(t *testing.T) {
	standalone := func(r *Report) { r.Cluster.Spec.Replicas = 1 }
	copied := onDisk("new", oldDisk+" "+storecheck.UsedRecord)
	compared := func(result string) reportEdit { return onDisk("new", oldDisk+" "+storecheck.UsedRecord+result) }
	loading := editProcess(func(process *settled.ServerFacts) { process.Health.Unlisted = "it is starting" })
	unchecked := func(r *Report) {
		onDisk("new", "")(r)
		firstServer(r).Pod.Spec.InitContainers = []corev1.Container{{Name: storecheck.Command, Image: "controller"}}
		firstServer(r).Pod.Status = corev1.PodStatus{}
	}
	pending := func(r *Report) {
		firstServer(r).PVC.Annotations = map[string]string{
			"volume.kubernetes.io/storage-provisioner": "local", v1beta1.AnnotationHistory: `{"adopted":true}`,
		}
		delete(r.Settled.Servers, "demo-0")
	}

	for name, tc := range map[string]struct {
		found  []reportEdit
		isLost bool
	}{
		"complete":         {found: []reportEdit{copied, storingStreamOne, inProcess("new", fiveValues)}},
		"messages expired": {found: []reportEdit{copied, storingStreamOne, inProcess("new", written(6, 5, markedAt))}},

		"older": {found: []reportEdit{copied, storingStreamOne, inProcess("new", written(1, 4, markedAt))}, isLost: true},
		"empty": {found: []reportEdit{onDisk("new", newDisk), inProcess("new")}, isLost: true},

		"older, loading": {found: []reportEdit{copied, inProcess("new", written(1, 4, markedAt)), loading}, isLost: true},
		"lacks a stream": {found: []reportEdit{copied, inProcess("new"), recreating("A/TWO")}, isLost: true},

		"found complete, loading": {found: []reportEdit{compared(storecheck.CompleteRecord), inProcess("new"), loading}},
		"found partial, then written": {
			found:  []reportEdit{compared(storecheck.PartialRecord), storingStreamOne, inProcess("new", fiveValues)},
			isLost: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			g := gomega.NewWithT(t)
			status := Build(healthy(standalone, onDisk("pvc", oldDisk), storingStreamOne, inProcess("old", fiveValues)), now)
			observeNext := func(edits ...reportEdit) {
				status = Build(healthy(append([]reportEdit{standalone, following(status)}, edits...)...), now)
			}

			observeNext(unchecked, pending)
			observeNext(unchecked, inProcess("new"))
			observeNext(copied, inProcess("new"), loading)
			g.Expect(status.MessageLoss).To(gomega.BeZero(), "the contents are unknown")

			observeNext(tc.found...)
			g.Expect(status.Servers[0].Disk.VolumeUID).To(gomega.Equal("new"))
			if tc.isLost {
				g.Expect(status.MessageLoss.Disks).To(gomega.ConsistOf(gomega.HaveField("Streams", []string{"A/ONE"})))
			} else {
				g.Expect(status.MessageLoss).To(gomega.BeZero())
			}
		})
	}
}

func TestLostStreamsAreCollectedDuringTheRefillAndStayUntilAccepted(t *testing.T) {
	g := gomega.NewWithT(t)
	refilled := onDisk("pvc", newDisk)
	status := Build(healthy(onDisk("pvc", oldDisk)), now)

	status = Build(healthy(following(status), refilled), now)
	g.Expect(status.MessageLoss).To(gomega.BeZero())

	status = Build(healthy(following(status), refilled, recreating("A/UNSEEN")), now)
	lost := status.MessageLoss
	g.Expect(lost.Disks).To(gomega.ConsistOf(v1beta1.LostDisk{Server: "demo-0", Streams: []string{"A/UNSEEN"}}))

	status = Build(healthy(following(status), refilled, recreating("A/MOVED-HERE")), now.Add(time.Hour))
	g.Expect(status.MessageLoss).To(gomega.Equal(lost))

	accepted := healthy(following(status), refilled, recreating("A/UNSEEN"))
	accepted.Cluster.Annotations = map[string]string{v1beta1.AnnotationDismissLostMessages: lost.ID}
	g.Expect(Build(accepted, now.Add(time.Hour)).MessageLoss).To(gomega.BeZero())
}

func TestLossesOfSeveralServersAreKeptApart(t *testing.T) {
	earlier := v1beta1.LostDisk{Server: "demo-1", Streams: []string{"A/TWO"}}
	before := Build(healthy(onDisk("pvc", oldDisk), storingStreamOne), now)
	before.MessageLoss = v1beta1.MessageLoss{ID: "earlier", Disks: []v1beta1.LostDisk{earlier}}

	after := Build(healthy(following(before), onDisk("pvc", newDisk)), now)

	gomega.NewWithT(t).Expect(after.MessageLoss.Disks).
		To(gomega.ConsistOf(earlier, v1beta1.LostDisk{Server: "demo-0", Streams: []string{"A/ONE"}}))
}

func TestStreamsOfADiskThatReturnsAreNotLost(t *testing.T) {
	returned := onDisk("pvc", oldDisk+" "+storecheck.UsedRecord)
	status := Build(healthy(onDisk("pvc", newDisk)), now)

	for range 2 {
		status = Build(healthy(following(status), returned, recreating("A/INTACT")), now)
	}

	gomega.NewWithT(t).Expect(status.MessageLoss).To(gomega.BeZero())
}

func TestOnlyAnAutomaticReplacementReportsWhatItDiscards(t *testing.T) {
	for scope, losses := range map[string]int{removal.ScopeAutomatic: 1, "0123456789": 0} {
		before := Build(healthy(onDisk("pvc", oldDisk), storingStreamOne), now)
		r := healthy(following(before), onDisk("pvc", oldDisk), inRemovalPhase(v1beta1.RemovalRemoved))
		deleting := v1beta1.RemovalStatus{Name: "demo-0", Phase: v1beta1.RemovalDeleting, Scope: scope}
		r.Removal = &removal.Plan{Journal: []v1beta1.RemovalStatus{deleting}}

		gomega.NewWithT(t).Expect(Build(r, now).MessageLoss.Disks).To(gomega.HaveLen(losses), scope)
	}
}

func TestStandaloneServerMayHaveLostMoreThanWasListed(t *testing.T) {
	standalone := func(r *Report) { r.Cluster.Spec.Replicas = 1 }
	before := Build(healthy(standalone, onDisk("pvc", oldDisk), storingStreamOne), now)

	after := Build(healthy(standalone, following(before), onDisk("pvc", newDisk)), now)

	gomega.NewWithT(t).Expect(wait.Message(after.Waits)).To(gomega.ContainSubstring("stream A/ONE, and possibly more"))
}

func TestEarlierDisksOfMostServersAreNotOfferedForErasing(t *testing.T) {
	for name, tc := range map[string]struct {
		refusing      int
		offersErasing bool
	}{
		"one of three": {refusing: 1, offersErasing: true},
		"two of three": {refusing: 2},
	} {
		t.Run(name, func(t *testing.T) {
			g := gomega.NewWithT(t)
			refusal := corev1.ContainerStatus{Name: storecheck.Command}
			refusal.State.Terminated = &corev1.ContainerStateTerminated{ExitCode: 1, Message: storecheck.RetiredRecord}

			servers := make(observe.Servers, 3)
			for i := range tc.refusing {
				servers[i].PVC = &corev1.PersistentVolumeClaim{}
				servers[i].Pod = &corev1.Pod{Status: corev1.PodStatus{InitContainerStatuses: []corev1.ContainerStatus{refusal}}}
			}
			r := Report{}
			r.Cluster = &v1beta1.NatsCluster{Spec: v1beta1.NatsClusterSpec{Replicas: 3}}
			r.Servers = fact.Known(servers)

			remedies := retiredDiskRemedies(r, servers[0])

			erasing := gomega.ContainElement(gomega.HaveField("Loss", gomega.ContainElement(
				loss.Whole("the earlier disk of server", ""))))
			g.Expect(erasing.Match(remedies)).To(gomega.Equal(tc.offersErasing))
			g.Expect(remedies).To(gomega.ContainElement(gomega.HaveField("Command", gomega.ContainElement("annotate"))))
		})
	}
}
