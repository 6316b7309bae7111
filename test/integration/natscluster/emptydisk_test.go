//go:build integration

package natscluster

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
)

// A server starts before its disk is mounted, while no controller runs. The disk is there at its next start.
func TestEmptyDiskIsReportedAndTheEarlierOneIsRefused(t *testing.T) {
	options := controllerOptions{storeCheckImage: "controller:1"}
	l := pinVolumes(startDisksUnder(t, orderCount, "", options))
	l.stopControllers()
	holder := l.addSingleReplicaStream()
	l.use(func(js jetstream.JetStream) error {
		l.addConsumerOn(js, holder, jetstream.ConsumerConfig{Durable: "audit", Replicas: 1})
		return nil
	})
	restart := func() { l.delete(env.Get(l, holder+"-0", &corev1.Pod{})) }

	first := observe.LastSeen(l.cluster("demo"), holder).Disk.ID
	l.Expect(first).NotTo(gomega.BeEmpty())

	mount := l.kubelet.EmptyClaim(l.pvc(holder).Name)
	restart()
	l.startController(options)
	l.Eventually(func() []v1beta1.LostDisk { return l.cluster("demo").Status.MessageLoss.Disks }).Should(gomega.ConsistOf(
		v1beta1.LostDisk{Server: holder, Streams: []string{"$G/single"}, Consumers: []string{"$G/orders/audit"}}))
	l.Eventually(l.log.reasons).Should(gomega.ContainElement("DiskLost"))
	l.untilSteady("demo")
	l.expectOrders()

	t.Log("The earlier disk is refused")
	retired := func() string {
		return string(env.Get(l, holder+"-config", &corev1.ConfigMap{}).BinaryData[storecheck.RetiredKey])
	}
	l.Eventually(retired).Should(gomega.Equal(first))

	unmount := l.kubelet.EmptyClaim(l.pvc(holder).Name)
	mount()
	restart()
	l.Expect(l.remedy(observe.GateSettled.Name, "kubectl annotate pvc").Discards).To(gomega.BeTrue())

	t.Log("The server returns to its new disk, and the user accepts the loss")
	unmount()
	restart()
	lost := l.untilSteady("demo").Status.MessageLoss
	l.Expect(lost.Disks).To(gomega.HaveLen(1))

	l.annotate(v1beta1.AnnotationDismissLostMessages, lost.ID)
	l.until("demo", "without a wait", func(c *v1beta1.NatsCluster) bool { return len(c.Status.Waits) == 0 })
	l.expectFirstVolumes()
}

// untilMarked waits until the status has a marker from the server's present process, and returns that process.
func (l *localDisks) untilMarked(server, earlierProcess string) string {
	l.Helper()
	marker := func(c *v1beta1.NatsCluster) v1beta1.DiskMarker { return observe.LastSeen(c, server).Disk.Marker }
	return marker(l.untilPolled("demo", "aware of a message", func(c *v1beta1.NatsCluster) bool {
		return marker(c).ProcessID != "" && marker(c).ProcessID != earlierProcess
	})).ProcessID
}

func (l *localDisks) untilSingleReplicaStreamIsLost(server string) {
	l.Helper()
	l.Eventually(func() []v1beta1.LostDisk { return l.cluster("demo").Status.MessageLoss.Disks }).
		Should(gomega.ConsistOf(v1beta1.LostDisk{Server: server, Streams: []string{"$G/single"}}))
	l.untilSteady("demo")
	l.expectOrders()
}

// The Pods have no init container, so nothing reports the ID of a disk.
func TestEmptyDiskIsReportedWithoutADiskID(t *testing.T) {
	l := pinVolumes(startDisksUnder(t, orderCount, "", controllerOptions{}))
	holder := l.addSingleReplicaStream()
	process := l.untilMarked(holder, "")

	t.Log("A crash is no change of disk")
	l.kubelet.Kill(holder + "-0")
	l.untilMarked(holder, process)
	l.Expect(l.untilSteady("demo").Status.MessageLoss).To(gomega.BeZero())

	l.stopControllers()
	l.kubelet.EmptyClaim(l.pvc(holder).Name)
	l.delete(env.Get(l, holder+"-0", &corev1.Pod{}))
	l.untilMeshed(trio...)
	l.startController(controllerOptions{})
	l.untilSingleReplicaStreamIsLost(holder)
}

// The init container does not run again when only the nats container restarts.
func TestServerDoesNotStartOnADiskThatChangedUnderItsPod(t *testing.T) {
	options := controllerOptions{storeCheckImage: "controller:1"}
	l := pinVolumes(startDisksUnder(t, orderCount, "", options))
	holder := l.addSingleReplicaStream()
	l.untilRecorded(holder)
	pod := func() *corev1.Pod { return env.Get(l, holder+"-0", &corev1.Pod{}) }
	first := pod()

	// mount crashes the server, and exchanges the contents of its volume with those of another disk.
	mount := func(disk string) (previous string) {
		previous = t.TempDir()
		volume := l.kubelet.Dir(first.Name, "/data")
		l.kubelet.Halt(first.Name)
		l.moveContents(volume, previous)
		l.moveContents(disk, volume)
		l.kubelet.Kill(first.Name)
		return previous
	}

	t.Log("A crash on the same disk needs no controller, and no new Pod")
	l.stopControllers()
	from := l.mark()
	l.kubelet.Kill(first.Name)
	l.Eventually(l.since).WithArguments(from).Should(gomega.ContainElement(gomega.HaveField("Kind", kubelet.Ready)))

	t.Log("The server waits for its disk")
	volume := l.kubelet.Dir(first.Name, "/data")
	earlier := mount(t.TempDir())
	l.Eventually(func() bool { return observe.Server{Pod: pod()}.FoundOtherDisk() }).Should(gomega.BeTrue())
	l.Expect(os.ReadDir(volume)).To(gomega.BeEmpty())

	t.Log("The controller replaces the Pod, which checks the disk")
	l.startController(options)
	l.untilSingleReplicaStreamIsLost(holder)
	l.Expect(pod().UID).NotTo(gomega.Equal(first.UID))
	l.Eventually(func() map[string][]byte { return env.Get(l, holder+"-config", &corev1.ConfigMap{}).BinaryData }).
		Should(gomega.HaveKey(storecheck.RetiredKey))

	t.Log("The server does not start on its earlier disk, in this Pod or in the next")
	mount(earlier)
	l.Expect(l.remedy(observe.GateSettled.Name, "kubectl annotate pvc").Discards).To(gomega.BeTrue())
}

func (l *localDisks) moveContents(from, to string) {
	l.Helper()
	entries, err := os.ReadDir(from)
	l.Must(err)
	for _, entry := range entries {
		l.Must(os.Rename(filepath.Join(from, entry.Name()), filepath.Join(to, entry.Name())))
	}
}

func TestPolicyNamesUnreplicatedDataBeforeAndAfterItsLoss(t *testing.T) {
	l := startLocalDisks(t, true)
	holder := l.addSingleReplicaStream()
	obstacles := func() []string { return l.cluster("demo").Status.AutomaticRecovery.Obstacles }
	l.untilRecorded(holder)
	l.Eventually(obstacles).Should(gomega.ConsistOf(gomega.ContainSubstring("stream $G/single")))

	l.change("demo", func(spec *v1beta1.NatsClusterSpec) { spec.AutomaticRecovery.DiscardUnreplicated = new(true) })
	l.Eventually(obstacles).Should(gomega.BeEmpty())

	l.use(func(js jetstream.JetStream) error {
		l.ok(js.CreateConsumer(l.Context(), "orders", jetstream.ConsumerConfig{Durable: "pair", Replicas: 2}))
		l.Eventually(obstacles).Should(gomega.ConsistOf(gomega.ContainSubstring("$G/orders/pair")))
		return js.DeleteConsumer(l.Context(), "orders", "pair")
	})
	l.Eventually(obstacles).Should(gomega.BeEmpty())

	l.drain(holder)
	l.deleteNode(holder)
	l.until("demo", "rejoining", inPhase(v1beta1.RemovalRejoining))
	l.untilReplaced(holder)

	l.Expect(l.cluster("demo").Status.MessageLoss.Disks).
		To(gomega.ConsistOf(v1beta1.LostDisk{Server: holder, Streams: []string{"$G/single"}}))
	l.expectOrders()
}

func TestPolicyNamesAStaticVolumeWithoutASpare(t *testing.T) {
	l := startLocalDisks(t, true)
	obstacles := func() []string { return l.cluster("demo").Status.AutomaticRecovery.Obstacles }

	l.Patch(l.pvc("demo-1"), `{"spec":{"storageClassName":"`+l.Namespace+`"}}`)
	l.Eventually(obstacles).Should(gomega.ConsistOf(gomega.HavePrefix("A successor of demo-1 would get no volume")))

	spare := &corev1.PersistentVolume{Spec: env.Get(l, l.volumes["demo-1"], &corev1.PersistentVolume{}).Spec}
	spare.Name = l.Namespace + "-spare"
	spare.Spec.ClaimRef = nil
	spare.Spec.NodeAffinity.Required.NodeSelectorTerms[0].MatchExpressions[0].Values = []string{spare.Name}
	spare.Spec.StorageClassName = l.Namespace
	l.Must(l.Client.Create(l.Context(), spare))
	spare.Status.Phase = corev1.VolumeAvailable
	l.Must(l.Client.Status().Update(l.Context(), spare))

	// A healthy cluster reads the volumes again only after ten minutes, or when a PVC changes.
	l.Patch(l.pvc("demo-1"), `{"metadata":{"annotations":{"example.com/changed":"true"}}}`)
	l.Eventually(obstacles).Should(gomega.BeEmpty())
}
