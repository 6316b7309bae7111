//go:build integration

package natscluster

import (
	"testing"
	"time"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// shortest returns the NatsCluster demo with jetstream: {}.
func shortest(replicas int32) *v1beta1.NatsCluster {
	cluster := plain("demo", replicas)
	cluster.Spec.JetStream = &v1beta1.JetStream{}
	return cluster
}

func (l *lab) firstPVC() *corev1.PersistentVolumeClaim {
	return env.Get(l, "data-demo-0-0", &corev1.PersistentVolumeClaim{})
}

func TestDefaultStorageOutlivesThePod(t *testing.T) {
	t.Parallel()
	l := start(t)
	l.Add(shortest(1))
	cluster := l.untilSteady("demo")
	fill(t, l.clientURL("demo-0"), 1)

	l.delete(env.Get(l, "demo-0-0", &corev1.Pod{}))
	l.Eventually(func() bool {
		pod := &corev1.Pod{}
		return l.Client.Get(t.Context(), l.Key("demo-0-0"), pod) == nil &&
			len(pod.Status.ContainerStatuses) > 0 && pod.Status.ContainerStatuses[0].Ready
	}).Should(gomega.BeTrue())

	expectStoredMessages(t, l.clientURL("demo-0"))
	l.Expect(l.firstPVC().Spec.Resources.Requests.Storage().String()).To(gomega.Equal("10Gi"))
	l.Expect(cluster.Status.JetStream.Limits.MaxFileStore.String()).To(gomega.Equal("9728Mi"))
	l.Expect(l.config("demo-0")["jetstream"]).To(gomega.HaveKeyWithValue("sync_interval", "always"))
	l.Expect(cluster.Spec.JetStream).To(gomega.Equal(&v1beta1.JetStream{}))
	l.Expect(condition(cluster, v1beta1.ConditionEphemeralStorage)).To(gomega.BeZero())
}

// The default PVC grows in place, keeps that size without the template, and serves a recreated cluster.
func TestDefaultStorageGrowsAndIsFoundAgain(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := start(t)
	l.Add(shortest(1))
	l.untilSteady("demo")
	fill(t, l.clientURL("demo-0"), 1)

	class := &storagev1.StorageClass{
		ObjectMeta: metav1.ObjectMeta{Name: l.Namespace}, Provisioner: "example.com/disk", AllowVolumeExpansion: new(true),
	}
	l.Must(l.Client.Create(t.Context(), class))
	l.Patch(l.firstPVC(), `{"spec":{"storageClassName":"`+class.Name+`"}}`) // as Kubernetes assigns a default class
	volume := l.firstPVC().UID
	expectVolume := func() {
		t.Helper()
		l.Eventually(func() string { return l.untilSteady("demo").Status.JetStream.Limits.MaxFileStore.String() }).
			Should(gomega.Equal("19Gi"))
		l.Expect(l.firstPVC().UID).To(gomega.Equal(volume))
		l.Expect(l.firstPVC().Status.Capacity.Storage().String()).To(gomega.Equal("20Gi"))
		expectStoredMessages(t, l.clientURL("demo-0"))
	}

	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.JetStream = withJetStream("demo", 1).Spec.JetStream })
	expectVolume()

	processes := l.processes()
	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.JetStream.VolumeClaimTemplate = nil })
	expectVolume()
	l.Expect(l.processes()).To(gomega.Equal(processes))

	l.forceDelete("demo")
	l.Eventually(l.processes).Should(gomega.BeEmpty())
	l.Add(shortest(1))
	expectVolume()
}

// startOnEmptyDirs returns servers on emptyDirs, with a stream of one replica. The NatsCluster is then recreated with
// jetstream: {} and without a status. No server may restart.
func startOnEmptyDirs(t *testing.T) *lab {
	t.Helper()
	l := start(t)
	earlier := shortest(3)
	earlier.Spec.JetStream.Ephemeral = new(true)
	l.Add(earlier)
	l.Expect(condition(l.untilSteady("demo"), v1beta1.ConditionEphemeralStorage)).To(gomega.BeZero())
	l.untilMeshed("demo-0", "demo-1", "demo-2")
	fill(t, l.clientURL("demo-0"), 1)

	processes := l.processes()
	l.orphan()
	l.Add(shortest(3))
	l.untilTakenBack(processes)
	return l
}

func TestClusterOnEmptyDirsStays(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := startOnEmptyDirs(t)

	l.Eventually(l.waitMessage).Should(gomega.ContainSubstring("would lose the only replica of $G/"))
	l.Eventually(l.evictionLimit).Should(gomega.BeZero())
	budget := env.Get(l, "demo", &policyv1.PodDisruptionBudget{})
	l.Expect(budget.Spec.Selector.MatchExpressions).To(gomega.BeEmpty(), "the budget must cover every Pod")
	l.Expect(condition(l.cluster("demo"), v1beta1.ConditionEphemeralStorage).Message).
		To(gomega.ContainSubstring("set spec.jetstream.ephemeral to false"))
	expectStoredMessages(t, l.clientURL("demo-0"))

	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.JetStream.Ephemeral = new(true) })

	l.Eventually(l.evictionLimit).Should(gomega.Equal(1))
	l.Eventually(l.waitMessage).Should(gomega.BeEmpty())
}

func TestClusterMovesFromEmptyDirsToPVCs(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	l := startOnEmptyDirs(t)

	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.JetStream.Ephemeral = new(false) })

	const twoReadmissions = 20 * time.Minute // NATS refuses each replaced server for five minutes
	l.Eventually(func(g gomega.Gomega) {
		var pvcs corev1.PersistentVolumeClaimList
		g.Expect(l.Client.List(t.Context(), &pvcs, client.InNamespace(l.Namespace))).To(gomega.Succeed())
		g.Expect(lists.Map(pvcs.Items, func(pvc corev1.PersistentVolumeClaim) string { return pvc.Name })).
			To(gomega.ConsistOf("data-demo-0-0", "data-demo-1-0", "data-demo-2-0"))
	}, twoReadmissions, time.Second).Should(gomega.Succeed(), func() string { return conditionsOf(l.cluster("demo")) })
	expectStoredMessages(t, l.clientURL("demo-0", "demo-1", "demo-2"))
	l.Expect(condition(l.cluster("demo"), v1beta1.ConditionEphemeralStorage)).To(gomega.BeZero())
}

func TestMissingDefaultStorageClassIsReported(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	for name, wayOut := range map[string]func(*v1beta1.NatsClusterSpec){
		"ephemeral": func(s *v1beta1.NatsClusterSpec) { s.JetStream.Ephemeral = new(true) },
		"named class": func(s *v1beta1.NatsClusterSpec) {
			s.JetStream.VolumeClaimTemplate = &v1beta1.VolumeClaimTemplate{Spec: corev1.PersistentVolumeClaimSpec{
				StorageClassName: new("fast"),
				Resources: corev1.VolumeResourceRequirements{
					Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")},
				},
			}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLab(t)
			l.startController(controllerOptions{})
			l.Add(shortest(1))
			pod := l.addUnboundPod("demo-0")

			l.until("demo", "explained", blockedBy(v1beta1.ReasonCreating, "Kubernetes has no default StorageClass"))

			l.change("demo", wayOut)
			l.Eventually(func() *metav1.Time { return l.firstPVC().DeletionTimestamp }).ShouldNot(gomega.BeNil())
			l.delete(pod)
			l.startKubelet()
			l.untilSteady("demo")
		})
	}
}

// addUnboundPod creates the PVC and the Pod of a server as Kubernetes would without a default StorageClass.
func (l *lab) addUnboundPod(server string) *corev1.Pod {
	l.Helper()
	set := &appsv1.StatefulSet{}
	l.Eventually(func() error { return l.Client.Get(l.Context(), l.Key(server), set) }).Should(gomega.Succeed())

	pvc := set.Spec.VolumeClaimTemplates[0].DeepCopy()
	pvc.Name = "data-" + server + "-0"
	pod := &corev1.Pod{ObjectMeta: set.Spec.Template.ObjectMeta, Spec: set.Spec.Template.Spec}
	pod.Name = server + "-0"
	pod.OwnerReferences = []metav1.OwnerReference{
		*metav1.NewControllerRef(set, appsv1.SchemeGroupVersion.WithKind("StatefulSet")),
	}
	pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{Name: "data", VolumeSource: corev1.VolumeSource{
		PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: pvc.Name},
	}})
	l.Add(pvc, pod)
	l.Must(l.Client.Status().Patch(l.Context(), set,
		client.RawPatch(types.MergePatchType, []byte(`{"status":{"observedGeneration":1}}`))))
	l.reportUnschedulable(pod.Name)
	return pod
}
