//go:build integration

package garageresources

import (
	"encoding/json"
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestHandleReportsItsConnection(t *testing.T) {
	t.Parallel()
	const condition = v1beta2.ConditionManagementHandleReady
	f := startHandle(t, 0)
	f.apply(clusterKind, "alias", `connectTo: {clusterRef: {name: garage}, s3Endpoint: "https://s3.example"}`)
	f.ready(bucketKind, "photos", "")
	f.ready(keyKind, "app", readWrite+"clusterRef: {name: alias}")

	f.Must(f.s3("app", "photos").write())
	f.Expect(f.secret("app")).To(gomega.HaveKeyWithValue("endpoint", "https://s3.example"))
	f.Await(clusterKind, "alias", condition, v1beta2.ReasonReconcileSuccess)
	f.Expect(env.Get(f, "garage", &v1beta2.GarageCluster{}).Status.Phase).To(gomega.Equal(v1beta2.PhaseRunning))
	f.Expect(f.Exists(v1beta1.KindGarageNode, "garage-storage-0")).To(gomega.BeFalse())

	f.apply(clusterKind, "loop", "connectTo: {clusterRef: {name: loop}}")
	f.Await(clusterKind, "loop", condition, v1beta2.ReasonReconcileFailed)
	f.apply(clusterKind, "other", "connectTo: {adminApiEndpoint: %q, adminTokenSecretRef: {name: none}}", f.server.Admin)
	f.Await(clusterKind, "other", condition, v1beta2.ReasonAdminTokenMissing)

	// While Garage is down, a key's deletion waits, and the advice in its message works.
	f.Must(f.server.Kill())
	f.Await(clusterKind, "garage", condition, v1beta2.ReasonAdminUnreachable)

	id := f.key("app").AccessKeyID
	f.Delete(keyKind, "app")
	f.Expect(f.await(keyKind, "app", v1beta1.ReasonClusterNotReady)).To(gomega.ContainSubstring("Retain"))

	f.Patch(f.Object(keyKind, "app"), `{"spec":{"deletionPolicy":"Retain"}}`)
	f.AwaitGone(keyKind, "app")
	f.Expect(f.unrevoked()).To(gomega.ConsistOf(id))
}

func TestAdminToken(t *testing.T) {
	t.Parallel()
	const kind = v1beta1.KindGarageAdminToken
	f := newFixture(t, 0)
	f.startOperator(nil, nil)
	f.Delete("Secret", "token")
	f.apply(kind, "admin", "secretTemplate: {name: token}")
	f.apply(kind, "unused", "secretTemplate: {tokenKey: bearer, includeEndpoint: false}")

	f.startCluster(1)
	f.await(kind, "admin", v1beta1.ReasonSynced)
	f.await(kind, "unused", v1beta1.ReasonTokenNotUsed)
	f.Expect(f.secret("unused")).To(gomega.And(gomega.HaveLen(1), gomega.HaveKey("bearer")))
	f.Expect(f.secret("token")["admin-endpoint"]).To(gomega.Equal("http://garage-headless." + f.Namespace + ".svc:3903"))

	api, err := adminapi.New(f.server.Admin, f.secret("token")["admin-token"], nil)
	f.Must(err)
	f.Expect(api.ListKeys(t.Context())).To(gomega.BeEmpty())

	before := f.secret("token")
	f.Delete(kind, "admin")
	f.await(kind, "admin", v1beta1.ReasonTokenInUse)
	f.cancelDeletion(kind, "admin")
	f.await(kind, "admin", v1beta1.ReasonSynced)
	f.Expect(f.secret("token")).To(gomega.Equal(before))

	f.Delete(kind, "admin")
	f.await(kind, "admin", v1beta1.ReasonTokenInUse)
	f.Delete(clusterKind, "garage")
	f.AwaitGone(kind, "admin")
}

// Foreground deletion would remove the Secret despite the finalizer, even if the servers are only unreachable.
func TestAdminTokenInUseIsNotDeletedInTheForeground(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	const kind = v1beta1.KindGarageAdminToken
	f := newFixture(t, 0)
	f.startOperator(nil, nil)
	f.apply(clusterKind, "garage", "connectTo: {adminApiEndpoint: %q, adminTokenSecretRef: {name: admin}}",
		"http://127.0.0.1:1")

	f.apply(kind, "admin", "clusterRef: {name: garage}")
	f.await(kind, "admin", v1beta1.ReasonClusterNotReady)
	f.Await(kind, "admin", v1beta1.ConditionInUse, v1beta1.ReasonTokenInUse)
	f.Eventually(f.Exists).WithArguments("Secret", "admin").Should(gomega.BeTrue())

	try := func(policy metav1.DeletionPropagation) error {
		return f.Client.Delete(t.Context(), f.Object(kind, "admin"), client.PropagationPolicy(policy), client.DryRunAll)
	}
	f.Eventually(try).WithArguments(metav1.DeletePropagationForeground).
		Should(gomega.MatchError(gomega.ContainSubstring("--cascade=background")))

	f.Must(try(metav1.DeletePropagationBackground))
	f.Must(try(metav1.DeletePropagationOrphan))

	f.Delete(clusterKind, "garage")
	f.Eventually(try).WithArguments(metav1.DeletePropagationForeground).Should(gomega.Succeed())
}

const serviceMonitorCRD = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: servicemonitors.monitoring.coreos.com}
spec:
  group: monitoring.coreos.com
  scope: Namespaced
  names: {kind: ServiceMonitor, plural: servicemonitors}
  versions:
  - name: v1
    served: true
    storage: true
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
`

func TestServiceMonitor(t *testing.T) {
	t.Parallel()
	const (
		condition = v1beta2.ConditionMonitoringReady
		base      = `storage: {replicas: 0}, admin: {metricsTokenSecretRef: {name: token, key: admin-token}}, `
	)
	var requests env.Requests
	f := newFixture(t, 0)
	f.MutateObjects() // it overrides the label team
	f.startOperator(requests.Through, nil)

	f.apply(clusterKind, "garage", base+`monitoring: {enabled: true, interval: 15s, additionalLabels: {release: main},
		metricRelabelings: [{action: drop, sourceLabels: [__name__], regex: rpc_.*}]}`)
	f.Await(clusterKind, "garage", condition, v1beta2.ReasonServiceMonitorCRDMissing)

	f.Must(f.Client.Create(t.Context(), env.Decode(t, []byte(serviceMonitorCRD))[0]))
	f.Await(clusterKind, "garage", condition, v1beta2.ReasonReconcileSuccess)

	monitor := env.Get(f, "garage", f.Object("ServiceMonitor", "garage"))
	f.Expect(monitor.GetLabels()).To(gomega.HaveKeyWithValue("release", "main"))

	f.Expect(json.Marshal(monitor.Object["spec"])).To(gomega.MatchJSON(`{
		"jobLabel": "app.kubernetes.io/name", "selector": {"matchLabels": {"garage.rajsingh.info/cluster": "garage"}},
		"endpoints": [{
			"port": "admin", "interval": "15s", "authorization": {"credentials": {"name": "token", "key": "admin-token"}},
			"relabelings": [{"action": "keep", "sourceLabels": ["__meta_kubernetes_service_name"],
				"regex": "garage-headless|garage-gateway"}],
			"metricRelabelings": [{"action": "drop", "sourceLabels": ["__name__"], "regex": "rpc_.*"}]}]}`))

	f.apply(clusterKind, "garage", base+"monitoring: {enabled: true, additionalLabels: {team: mine}}")
	f.Await(clusterKind, "garage", condition, v1beta2.ReasonReconcileSuccess)
	f.Expect(env.Get(f, "garage", monitor).GetLabels()).To(gomega.HaveKeyWithValue("team", "platform"))
	f.Expect(env.Get(f, "garage", monitor).GetLabels()).NotTo(gomega.HaveKey("release"))

	requests.Take()
	f.apply(clusterKind, "garage", base+"monitoring: {enabled: true, additionalLabels: {team: mine}}, zone: unrelated")
	f.Await(clusterKind, "garage", condition, v1beta2.ReasonReconcileSuccess)
	f.Expect(requests.Take()).NotTo(gomega.HaveKey(env.Request{Verb: "patch", Resource: "servicemonitors"}))

	f.apply(clusterKind, "garage", base)
	f.AwaitGone("ServiceMonitor", "garage")
}

func TestVolumeAttributesClassChangesWithoutRestart(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	f := newFixture(t, 0)
	f.startOperator(nil, nil)
	f.startCluster(1)
	pod := env.Get(f, "garage-storage-0-0", &corev1.Pod{}).UID

	for _, class := range []string{"fast", "slow"} {
		f.Patch(f.Object(clusterKind, "garage"), `{"spec":{"storage":{"data":{"volumeAttributesClassName":"`+class+`"}}}}`)
		f.Eventually(func() *string {
			return env.Get(f, "data-garage-storage-0-0", &corev1.PersistentVolumeClaim{}).Spec.VolumeAttributesClassName
		}).Should(gomega.HaveValue(gomega.Equal(class)))
		f.await(clusterKind, "garage", v1beta2.ReasonClusterReady)
	}

	f.Expect(env.Get(f, "garage-storage-0-0", &corev1.Pod{}).UID).To(gomega.Equal(pod))
}
