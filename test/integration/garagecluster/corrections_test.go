//go:build integration

package garagecluster

import (
	"testing"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	kitwait "github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/test/integration/env/garageenv"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const firstNode = "garage-storage-0"

func singleNode(cluster *v1beta2.GarageCluster) {
	cluster.Spec.Replication.Factor = 1
	cluster.Spec.Storage.Replicas = new(int32(1))
}

func (l *fixture) objectKey(name string) client.ObjectKey {
	return l.Key(name)
}

// waitForAdvice waits until the message of the Ready condition contains text.
func (l *fixture) waitForAdvice(cluster *v1beta2.GarageCluster, text string) {
	l.Helper()
	l.Eventually(func(g gomega.Gomega) {
		g.Expect(l.Client.Get(l.Context(), client.ObjectKeyFromObject(cluster), cluster)).To(gomega.Succeed())
		ready := meta.FindStatusCondition(cluster.Status.Conditions, v1beta2.ConditionReady)
		g.Expect(ready).NotTo(gomega.BeNil())
		g.Expect(ready.Message).To(gomega.ContainSubstring(text))
	}).Should(gomega.Succeed())
}

// waitForEventReason waits for an event of the given type and reason.
func (l *fixture) waitForEventReason(kind, reason string) {
	l.Helper()
	l.Eventually(func() ([]corev1.Event, error) {
		var list corev1.EventList
		err := l.Client.List(l.Context(), &list, client.InNamespace(l.Namespace),
			client.MatchingFields{"type": kind, "reason": reason})
		return list.Items, err
	}).ShouldNot(gomega.BeEmpty())
}

// The status quotes why a Pod is refused. After a mistyped StorageClass is corrected, the unbound PVC is replaced.
func TestMistypedStorageClassIsCorrected(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := newFixture(t) // without the simulated kubelet at first, because it binds every PVC
	l.startController(controllerOptions{})
	cluster := l.cluster(singleNode, func(c *v1beta2.GarageCluster) { c.Spec.Storage.Data.StorageClassName = new("locl") })
	var set appsv1.StatefulSet
	l.Eventually(func() error { return l.Client.Get(t.Context(), l.objectKey(firstNode), &set) }).Should(gomega.Succeed())

	l.Expect(l.Client.Create(t.Context(), &corev1.Event{
		ObjectMeta:     metav1.ObjectMeta{Namespace: l.Namespace, Name: "refusal"},
		InvolvedObject: corev1.ObjectReference{Namespace: l.Namespace, UID: set.UID},
		Type:           corev1.EventTypeWarning, Reason: "FailedCreate", Message: "failed quota: cpu",
	})).To(gomega.Succeed())
	for _, pvc := range set.Spec.VolumeClaimTemplates {
		pvc.Namespace = l.Namespace
		pvc.Name = render.PVCName(pvc.Name, firstNode)
		l.Expect(l.Client.Create(t.Context(), &pvc)).To(gomega.Succeed())
	}

	l.waitForAdvice(cluster, "The Pod of garage-storage-0 is not running: failed quota: cpu")
	l.Eventually(func() int { return len(l.nodes()[firstNode].Status.ManagedPVCs) }).Should(gomega.Equal(2))

	data := render.PVCName("data", firstNode)
	metadata := render.PVCName("metadata", firstNode)
	before := l.pvcs()

	l.edit(cluster, func(spec *v1beta2.GarageClusterSpec) { spec.Storage.Data.StorageClassName = new("local") })
	l.Eventually(func() *metav1.Time { return l.pvcs()[data].DeletionTimestamp }).ShouldNot(gomega.BeNil())

	l.kubelet = kubelet.Start(t, l.Env.Config, kubelet.Options{
		Namespace: l.Namespace, Servers: kubelet.DefaultGarageFromEnv(t), Job: garageenv.RunTask,
	})
	l.awaitReady(cluster)
	l.Expect(l.pvcs()[data].Spec.StorageClassName).To(gomega.HaveValue(gomega.Equal("local")))
	l.Expect(l.pvcs()[metadata].UID).To(gomega.Equal(before[metadata].UID))

	before = l.pvcs()
	l.edit(cluster, func(spec *v1beta2.GarageClusterSpec) { spec.Storage.Data.StorageClassName = new("fast") })
	l.waitForAdvice(cluster, "The new StorageClass applies only to new nodes, not to PVC "+data)
	l.expectSamePVCs(before)
}

func TestReplicationFactorIsCorrectedBeforeFirstLayout(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	cluster := l.cluster(l.withToken(), func(c *v1beta2.GarageCluster) { c.Spec.Storage.Replicas = new(int32(2)) })
	l.Eventually(l.identities).Should(gomega.And(gomega.HaveLen(2), gomega.Not(gomega.ContainElement(""))))

	l.waitForAdvice(cluster, "Add nodes or lower spec.replication.factor")
	l.Eventually(func() string {
		l.Expect(l.Client.Get(t.Context(), client.ObjectKeyFromObject(cluster), cluster)).To(gomega.Succeed())
		return kitwait.Reason(kitwait.ForUser(cluster.Status.Waits))
	}).Should(gomega.Equal(layout.GateEnoughNodes.Name))

	l.edit(cluster, func(spec *v1beta2.GarageClusterSpec) { spec.Replication.Factor = 2 })
	l.awaitReady(cluster)
	l.Expect(l.roles(render.PodName(firstNode))).To(gomega.HaveLen(2))
}

// EmptyDirs need no size. Deleting the Pod, as the status advises, yields an empty cluster with the new settings.
func TestEphemeralClusterRestartsEmpty(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := start(t)
	cluster := l.cluster(singleNode, l.withToken(), func(cluster *v1beta2.GarageCluster) {
		ephemeral := v1beta2.VolumeShape{Type: v1beta2.VolumeTypeEmptyDir}
		cluster.Spec.Storage.Metadata.VolumeShape = ephemeral
		cluster.Spec.Storage.Data.VolumeShape = ephemeral
	})

	l.awaitReady(cluster)
	l.Expect(l.nodes()[firstNode].Spec.Capacity.String()).To(gomega.Equal("10Gi"))
	l.Expect(l.pvcs()).To(gomega.BeEmpty())

	l.edit(cluster, func(spec *v1beta2.GarageClusterSpec) { spec.Logging.Level = "warn" })
	l.waitForAdvice(cluster, "delete all Garage Pods together")
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: l.Namespace, Name: render.PodName(firstNode)}}
	l.Expect(l.Client.Delete(t.Context(), pod)).To(gomega.Succeed())

	l.waitForEventReason(corev1.EventTypeWarning, "EphemeralDataLost")
	l.awaitReady(cluster)
	l.Eventually(func() (map[string]string, error) {
		err := l.Client.Get(t.Context(), client.ObjectKeyFromObject(pod), pod)
		return pod.Labels, err
	}).Should(gomega.HaveKey(v1beta2.LabelS3Member))
	l.Expect(pod.Spec.Containers[0].Env).To(gomega.ContainElement(corev1.EnvVar{Name: "RUST_LOG", Value: "warn"}))

	bucket, err := realgarage.NewBucket(t.Context(), l.server(0), "bucket")
	l.Expect(err).NotTo(gomega.HaveOccurred())
	l.Expect(bucket.Put(t.Context(), l.server(0), "object", []byte("content"))).To(gomega.Succeed())
}

// A mistyped Secret name can be corrected, a base64 token works, and the Admin API port can change.
func TestCredentialsAndAdminPortCanBeEdited(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	l.Expect(l.Client.Create(t.Context(), &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: l.Namespace, Name: "token"},
		StringData: map[string]string{"admin-token": "q+7Zr/0c1m5eXk9T2w8uV3yB6nH4sJdLfGaPoIiUyE0=\n"},
	})).To(gomega.Succeed())
	cluster := l.cluster(singleNode, func(cluster *v1beta2.GarageCluster) {
		cluster.Spec.Admin = &v1beta2.AdminSpec{AdminTokenSecretRef: &v1beta2.SecretKeyRef{Name: "token"}}
		cluster.Spec.Network = &v1beta2.NetworkSpec{RPCSecretRef: &v1beta2.SecretKeyRef{Name: "typo"}}
	})
	l.waitForAdvice(cluster, "Secret typo does not exist")

	l.edit(cluster, func(spec *v1beta2.GarageClusterSpec) { spec.Network = nil })
	l.awaitReady(cluster)

	before := l.uids()
	l.edit(cluster, func(spec *v1beta2.GarageClusterSpec) { spec.Admin.BindPort = 4903 })
	l.awaitReady(cluster)
	l.Expect(l.uids()).NotTo(gomega.Equal(before))
}

func TestRolloutDoesNotHideARefusedPod(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := newFixture(t)
	l.startController(controllerOptions{})
	l.kubelet = kubelet.Start(t, l.Env.Config, kubelet.Options{
		Namespace: l.Namespace, Servers: kubelet.DefaultGarageFromEnv(t), Job: garageenv.RunTask,
	})
	cluster := l.cluster(singleNode)
	l.awaitReady(cluster)

	lift := l.RefusePod(firstNode)
	l.edit(cluster, func(spec *v1beta2.GarageClusterSpec) { spec.Storage.PodAnnotations = map[string]string{"a": "b"} })
	l.AwaitRefusal(v1beta2.KindGarageCluster, cluster.Name)
	t.Log(l.Waits(v1beta2.KindGarageCluster, cluster.Name))

	lift()
	l.awaitReady(cluster)
	l.Expect(l.Waits(v1beta2.KindGarageCluster, cluster.Name)).NotTo(gomega.ContainElement(
		gomega.HaveField("Gate", "PodAdmitted")))
}
