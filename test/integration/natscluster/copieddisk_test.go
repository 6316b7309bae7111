//go:build integration

package natscluster

import (
	"os"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/verification"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

// moveVolume stops the server, and copies its files to a new PVC that is not adopted.
func (l *localDisks) moveVolume(server string) {
	l.Helper()
	pvc := l.pvc(server).Name
	l.suspendCluster()
	l.ScaleStatefulSet(server, 0)
	l.until("demo", "stopped", func(c *v1beta1.NatsCluster) bool {
		return observe.LastSeen(c, server).Message == "StatefulSet "+server+" is scaled to zero"
	})
	l.MovePVC(pvc, l.kubelet.ClaimDir, func() {})
	l.remedy("PVCsProvided", "kubectl annotate pvc "+pvc)
}

func (l *localDisks) adoptVolume(server string) {
	l.Helper()
	l.Patch(l.pvc(server), `{"metadata":{"annotations":{"holdfast.dev/adopt":"NatsCluster/demo"}}}`)
}

func TestCopiedDiskIsVerifiedAndAnEmptyOneIsLost(t *testing.T) {
	l := &localDisks{disks: startDisksUnder(t, orderCount, "", scrubbing)}
	l.Add(keySecret())
	l.change("demo", encrypting("old", "")) // so that the comparison needs the key
	l.untilSteady("demo")
	l.untilMeshed(trio...)
	holder := l.addSingleReplicaStream()
	before := time.Now()
	l.moveVolume(holder)

	t.Log("The controller restarts, and the cluster is resumed before the PVC is adopted")
	l.stopControllers()
	l.startController(scrubbing)
	l.change("demo", resume)
	l.delete(env.Get(l, "demo", &corev1.Service{}))
	l.Eventually(func() error { return l.Client.Get(t.Context(), l.Key("demo"), &corev1.Service{}) }).
		Should(gomega.Succeed(), "the rest of the cluster is reconciled")
	l.until("demo", "resumed", func(c *v1beta1.NatsCluster) bool { return c.Status.ObservedGeneration == c.Generation })
	l.remedy("PVCsProvided", "kubectl annotate pvc")
	l.Expect(env.Get(l, holder, &appsv1.StatefulSet{}).Spec.Replicas).To(gomega.HaveValue(gomega.BeZero()))

	t.Log("The controller sees the new Pod before it has started on the copy")
	l.kubelet.MarkUnschedulable(holder + "-0")
	l.adoptVolume(holder)
	l.Eventually(func() string { return observe.LastSeen(l.cluster("demo"), holder).Message }).
		Should(gomega.ContainSubstring("is not Ready"))
	l.kubelet.MarkSchedulable(holder + "-0")

	verified := l.untilPolled("demo", "verified", func(c *v1beta1.NatsCluster) bool {
		return verification.VerifiedAfter(c.Status.Verification, holder, before)
	})
	l.Expect(verified.Status.MessageLoss).To(gomega.BeZero())
	l.untilSteadyWithoutAlarm()
	l.Expect(l.log.reasons()).NotTo(gomega.ContainElement("DiskLost"))
	l.use(func(js jetstream.JetStream) error {
		stream, err := js.Stream(l.Context(), "single")
		l.Must(err)
		l.Expect(stream.CachedInfo().State.Msgs).To(gomega.BeEquivalentTo(orderCount))
		return nil
	})

	t.Log("The next PVC stays empty, and the user starts the server on it")
	l.moveVolume(holder)
	l.kubelet.EmptyClaim(l.pvc(holder).Name)
	l.change("demo", resume)
	l.remedy("PVCsProvided", "kubectl scale statefulset "+holder)
	l.ScaleStatefulSet(holder, 1)
	l.untilSingleReplicaStreamIsLost(holder)
}

func TestIncompleteCopyIsLostAlthoughNewMessagesOvertakeIt(t *testing.T) {
	for name, hasOlderStream := range map[string]bool{"older stream": true, "missing stream": false} {
		t.Run(name, func(t *testing.T) {
			l := &localDisks{disks: startDisksUnder(t, orderCount, "", scrubbing)}
			holder := l.addSingleReplicaStream()
			files := func() string {
				return l.kubelet.ClaimDir(l.pvc(holder).Name) + "/jetstream/jetstream/$G/streams/single"
			}
			publish := func(js jetstream.JetStream) error {
				_, err := js.Publish(t.Context(), "single", nil)
				return err
			}

			older := t.TempDir()
			l.stop(holder)
			l.Must(os.CopyFS(older, os.DirFS(files())))
			l.kubelet.MarkSchedulable(holder + "-0")
			l.untilSingleReplicaStreamAnswers()
			l.untilSteady("demo")
			l.use(publish)

			l.moveVolume(holder)
			l.Must(os.RemoveAll(files()))
			if hasOlderStream {
				l.Must(os.CopyFS(files(), os.DirFS(older)))
			}
			l.adoptVolume(holder)

			t.Log("The stream passes its last sequence before the next poll")
			l.stopControllers()
			l.ScaleStatefulSet(holder, 1)
			l.untilSingleReplicaStreamAnswers()
			l.use(func(js jetstream.JetStream) error { return realnats.Publish(t.Context(), js, "single", 1, orderCount) })
			l.use(publish)
			l.change("demo", resume)
			l.startController(scrubbing)

			l.untilSingleReplicaStreamIsLost(holder)
			l.Expect(env.Get(l, holder+"-0", &corev1.Pod{}).Status.InitContainerStatuses).To(gomega.ContainElement(
				gomega.HaveField("State.Terminated.Message", gomega.ContainSubstring(storecheck.PartialRecord))))
		})
	}
}

func (l *localDisks) untilSingleReplicaStreamAnswers() {
	l.Helper()
	l.untilMeshed(trio...)
	l.use(func(js jetstream.JetStream) error {
		l.Eventually(func() (jetstream.Stream, error) { return js.Stream(l.Context(), "single") }).ShouldNot(gomega.BeNil())
		return nil
	})
}
