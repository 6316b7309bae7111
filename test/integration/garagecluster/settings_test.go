//go:build integration

package garagecluster

import (
	"net/http"
	"testing"
	"time"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/sleep"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// An edit reaches existing PVCs and running workers, its removal is undone, and a setting without effect is named.
func TestEditsApplyToExistingObjectsOrWarn(t *testing.T) {
	t.Parallel()
	l := start(t)
	cluster := l.cluster(func(cluster *v1beta2.GarageCluster) {
		cluster.Spec.Storage.Replicas = new(int32(1))
		cluster.Spec.Replication.Factor = 1
		cluster.Spec.Storage.Data.Labels = map[string]string{"first": "a"}
	})

	l.awaitReady(cluster)
	pvc := func() corev1.PersistentVolumeClaim { return l.pvcs()["data-garage-storage-0-0"] }
	tranquility := func() (string, error) {
		answer, err := l.admin("garage-storage-0-0").GetWorkerVariable(t.Context(), adminapi.ResyncTranquility)
		return answer.Value, err
	}
	original, err := tranquility()
	l.Expect(err).NotTo(gomega.HaveOccurred())
	l.Expect(l.mergePatch(new(pvc()), "metadata: {labels: {manual: kept}}")).To(gomega.Succeed())

	l.Expect(l.mergePatch(cluster, `spec: {workers: {resyncTranquility: 7},
  storage: {data: {labels: {backup: "yes", first: null}, annotations: {note: b}}}}`)).To(gomega.Succeed())
	l.Eventually(pvc).Should(gomega.HaveField("Labels", gomega.HaveKeyWithValue("backup", "yes")))
	l.Expect(pvc().Labels).NotTo(gomega.HaveKey("first"))
	l.Expect(pvc().Annotations).To(gomega.HaveKeyWithValue("note", "b"))
	l.Eventually(tranquility).Should(gomega.Equal("7"))

	l.Expect(l.mergePatch(cluster, `spec: {workers: null, discovery: {kubernetes: {enabled: true}},
  storage: {data: {labels: null, annotations: null, accessModes: [ReadWriteMany]}}}`)).To(gomega.Succeed())
	l.Eventually(pvc).ShouldNot(gomega.HaveField("Labels", gomega.HaveKey("backup")))
	l.Expect(pvc().Labels).To(gomega.And(gomega.HaveKey("manual"), gomega.HaveKey(v1beta2.LabelNode)))
	l.Expect(pvc().Annotations).NotTo(gomega.HaveKey("note"))
	l.Eventually(tranquility).Should(gomega.Equal(original))

	l.waitForAdvice(cluster, "The new access mode applies only to new nodes, not to PVC data-garage-storage-0-0")
	l.waitForAdvice(cluster, "spec.discovery has no effect")
	l.waitForEventReason(corev1.EventTypeWarning, "SettingsWithoutEffect")
}

type slowTransport struct {
	http.RoundTripper
	delay time.Duration
}

func (s slowTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	if err := sleep.For(request.Context(), s.delay); err != nil {
		return nil, err
	}
	return s.RoundTripper.RoundTrip(request)
}

// startSlowController starts a controller whose initial time limit allows only five requests to the API server.
func (l *fixture) startSlowController(delay time.Duration) {
	l.startController(controllerOptions{
		stepTime:  5 * delay,
		transport: func(next http.RoundTripper) http.RoundTripper { return slowTransport{next, delay} },
	})
}

func TestSlowAPIServerDoesNotStopALargeCluster(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const nodes = 12
	l := newFixture(t)
	l.startSlowController(20 * time.Millisecond)
	cluster := l.cluster(func(cluster *v1beta2.GarageCluster) { cluster.Spec.Storage.Replicas = new(int32(nodes)) })
	l.Eventually(func() ([]appsv1.StatefulSet, error) {
		var sets appsv1.StatefulSetList
		err := l.Client.List(t.Context(), &sets, client.InNamespace(l.Namespace))
		return sets.Items, err
	}).Should(gomega.HaveLen(nodes))

	l.waitForAdvice(cluster, "0 of 12 nodes are ready")
}

func TestSlowAPIServerDoesNotStopARollout(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := startServers(t, kubelet.DefaultGarageFromEnv(t))
	l.startSlowController(100 * time.Millisecond)
	cluster := l.cluster()
	l.awaitReady(cluster)

	l.edit(cluster, func(spec *v1beta2.GarageClusterSpec) { spec.Logging.Level = "warn" })
	l.awaitReady(cluster)
}
