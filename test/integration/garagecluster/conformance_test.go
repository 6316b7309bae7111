//go:build integration

package garagecluster

import (
	"testing"
	"time"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// These tests follow scenarios of garage-operator. The index of all scenarios is in test/conformance.

const joined = "connected: true, inLayout: true"

func TestAutoModeNodes(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	f, cluster, _ := startWithGateways(t, 1)

	f.Expect(f.nodes()).To(gomega.HaveLen(3))
	for _, name := range []string{"garage-storage-0", "garage-storage-1", "garage-gateway-0"} {
		f.AwaitStatus("GarageNode", name, joined)
		node := f.nodes()[name]
		f.Expect(metav1.IsControlledBy(&node, cluster)).To(gomega.BeTrue(), name)
		f.Expect(node.Labels).To(gomega.HaveKeyWithValue("app.kubernetes.io/managed-by", "operator"), name)
		f.Expect(f.Exists("StatefulSet", name)).To(gomega.BeTrue(), name)
	}
	f.Expect(f.Exists("StatefulSet", clusterName)).To(gomega.BeFalse())
	f.Expect(f.pvcs()).To(gomega.HaveEach(gomega.HaveField("Labels",
		gomega.HaveKeyWithValue("app.kubernetes.io/managed-by", "garage-operator"))))
	f.ExpectManagedBy([]string{"token"}, "Secret", "ConfigMap", "Service", "StatefulSet", "Pod")
	f.AwaitStatus("GarageCluster", clusterName,
		"phase: Running, endpoints: {s3: 'http://garage."+f.Namespace+".svc:3900'}")

	f.scale(cluster, 3)
	f.AwaitStatus("GarageNode", "garage-storage-2", joined)
	f.awaitReady(cluster)

	f.suspend(firstNode, nodeSuspended)
	f.Await("GarageNode", firstNode, v1beta2.ConditionSuspended, v1beta2.ReasonMaintenanceSuspended)
	f.Delete("StatefulSet", firstNode)
	f.AwaitGone("StatefulSet", firstNode)
	f.Consistently(f.Exists, 10*time.Second).WithArguments("StatefulSet", firstNode).Should(gomega.BeFalse())
	f.suspend(firstNode, nodeResumed)
	f.Eventually(f.Exists).WithArguments("StatefulSet", firstNode).Should(gomega.BeTrue())
}

func TestManualModeNodes(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	f := start(t)
	cluster := f.cluster(f.withToken(), func(cluster *v1beta2.GarageCluster) {
		cluster.Spec.LayoutPolicy = v1beta2.LayoutPolicyManual
		cluster.Spec.Replication.Factor = 2
		cluster.Spec.Storage = v1beta2.StorageSpec{DataFsync: new(false), MetadataFsync: new(false)}
	})
	const node = "clusterRef: {name: garage}, capacity: 1Gi"
	f.userPVC("own-data")
	f.Create("GarageNode", "a", node, "zone: zone-a",
		"storage: {metadata: {size: 1Gi, selector: {matchLabels: {disk: meta}}}, data: {size: 1Gi}}")
	f.Create("GarageNode", "b", node, "zone: zone-b, storage: {metadata: {size: 1Gi}, data: {existingClaim: own-data}}")

	f.awaitReady(cluster)
	f.AwaitStatus("GarageNode", "a", joined)
	f.AwaitStatus("GarageNode", "b", joined)
	f.AwaitStatus("GarageCluster", clusterName, "health: {status: healthy, storageNodes: 2}")
	f.Expect(f.roles("a-0")).To(gomega.ConsistOf(gomega.HaveField("Zone", "zone-a"), gomega.HaveField("Zone", "zone-b")))
	f.Expect(f.Exists("StatefulSet", clusterName)).To(gomega.BeFalse())

	t.Log("A selector reaches the PVC, which keeps it after an edit.")
	pods := f.podUIDs()
	f.Must(f.mergePatch(f.Object("GarageNode", "a"), "spec: {storage: {metadata: {selector: {matchLabels: {disk: x}}}}}"))
	f.waitForAdvice(cluster, "metadata-a-0")
	f.Expect(f.pvcs()["metadata-a-0"].Spec.Selector.MatchLabels).To(gomega.Equal(map[string]string{"disk": "meta"}))

	t.Log("A node on the user's own PVC is not cycled.")
	f.Must(f.annotate(&v1beta1.GarageNode{}, "b", v1beta2.AnnotationCycle+"=true"))
	f.Eventually(func() any { return f.nodes()["b"].Status.Conditions }).
		Should(gomega.ContainElement(gomega.HaveField("Reason", "CycleBlocked")))
	f.Expect(f.nodes()).To(gomega.HaveLen(2))
	f.Expect(f.podUIDs()).To(gomega.Equal(pods))
	f.Patch(f.Object("GarageNode", "b"), `{"metadata":{"annotations":{"`+v1beta2.AnnotationCycle+`":null}}}`)

	t.Log("The settings of one node reach its Service, its configuration and its Pod.")
	f.Expect(f.mountedConfig("a")).NotTo(gomega.ContainSubstring("metadata_fsync = true"))
	f.Must(f.mergePatch(f.Object("GarageNode", "a"), `spec: {imagePullPolicy: Always, storage: {metadataFsync: true},
		network: {rpcPublicAddr: "`+"a-0.garage-headless."+f.Namespace+`.svc:3901"},
		publicEndpoint: {type: NodePort, nodePort: {externalAddresses: [203.0.113.10], basePort: 31901}}}`))
	f.Eventually(f.mountedConfig).WithArguments("a").Should(gomega.And(
		gomega.MatchRegexp(`rpc_public_addr = .a-0\.garage-headless`), gomega.ContainSubstring("metadata_fsync = true")))
	f.Expect(env.Get(f, "a", &appsv1.StatefulSet{}).Spec.Template.Spec.Containers[0].ImagePullPolicy).
		To(gomega.Equal(corev1.PullAlways))
	f.Eventually(f.Exists).WithArguments("Service", "a-rpc").Should(gomega.BeTrue())
	f.Expect(env.Get(f, "a-rpc", &corev1.Service{}).Spec.Ports).To(gomega.ConsistOf(
		gomega.And(gomega.HaveField("Port", int32(3901)), gomega.HaveField("NodePort", int32(31901)))))
}

// mountedConfig returns the garage.toml of a node's StatefulSet, whose ConfigMap must be immutable.
func (l *fixture) mountedConfig(node string) string {
	l.Helper()
	name := env.Get(l, node, &appsv1.StatefulSet{}).Spec.Template.Spec.Volumes[0].ConfigMap.Name
	config := env.Get(l, name, &corev1.ConfigMap{})
	l.Expect(config.Immutable).To(gomega.HaveValue(gomega.BeTrue()))
	return config.Data[render.ConfigKey]
}

func TestExternalGatewayGetsAndLosesItsRole(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	f, cluster, bucket := startWithGateways(t, 0)
	secret := env.Get(f, render.RPCSecretName(clusterName), &corev1.Secret{})
	program, err := realgarage.Default()
	f.Must(err)
	outside := f.startExternalWith(program, map[string]any{
		"rpc_secret": string(secret.Data[render.KeyRPCSecret]), "bootstrap_peers": []string{}, "replication_factor": 2,
	})
	id, err := outside.ID()
	f.Must(err)

	f.userNode("elsewhere", func(spec *v1beta1.GarageNodeSpec) {
		runsAt(outside, id)(spec)
		spec.Gateway = new(true)
		spec.Capacity = nil
	})
	f.AwaitStatus("GarageNode", "elsewhere", joined, env.Conditions("Ready=True/NodeReady"))
	f.Eventually(f.roles).WithArguments(render.PodName(firstNode)).Should(gomega.ContainElement(
		gomega.And(gomega.HaveField("ID", adminapi.NodeID(id)), gomega.HaveField("Capacity", adminapi.Gateway()))))
	f.AwaitStatus("GarageCluster", clusterName, "gatewayReadyReplicas: 1, waits: []",
		env.Conditions("Ready=True/ClusterReady"))
	f.Eventually(bucket.Put).WithArguments(t.Context(), outside, "object", []byte("content")).Should(gomega.Succeed())

	f.expectProtected(firstNode)
	f.Must(f.deleteNode("elsewhere"))
	f.AwaitGone("GarageNode", "elsewhere")
	f.expectRoles(2, 0)
	f.awaitReady(cluster)
}
