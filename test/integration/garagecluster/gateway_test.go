//go:build integration

package garagecluster

import (
	"strings"
	"testing"

	"github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/credentials"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// startWithGateways returns a ready cluster with two storage nodes, and a bucket in it.
func startWithGateways(t *testing.T, gateways int32) (*fixture, *v1beta2.GarageCluster, realgarage.Bucket) {
	t.Helper()
	l := start(t)
	cluster := l.cluster(l.withToken(), func(cluster *v1beta2.GarageCluster) {
		cluster.Spec.Storage.Replicas = new(int32(2))
		cluster.Spec.Replication.Factor = 2
		cluster.Spec.Gateway = &v1beta2.GatewaySpec{Replicas: &gateways}
	})

	l.awaitReady(cluster)
	bucket, err := realgarage.NewBucket(l.Context(), l.server(0), "bucket")
	l.Expect(err).NotTo(gomega.HaveOccurred())
	return l, cluster, bucket
}

func (l *fixture) scaleGateways(cluster *v1beta2.GarageCluster, replicas int32) {
	l.Helper()
	l.edit(cluster, func(spec *v1beta2.GarageClusterSpec) { spec.Gateway.Replicas = &replicas })
	l.expectRoles(2, int(replicas))
	l.awaitReady(cluster)
}

// rollAndScale takes a cluster from one gateway to two, restarts both, replaces one and returns to one, under load.
func (l *fixture) rollAndScale(cluster *v1beta2.GarageCluster, bucket realgarage.Bucket, service string) {
	l.Helper()
	l.Eventually(l.endpoints).WithArguments(service).Should(gomega.HaveLen(1))

	ledger := l.startSDKLedger(bucket, service)
	l.scaleGateways(cluster, 2)
	before := l.podUIDs()
	l.edit(cluster, func(spec *v1beta2.GarageClusterSpec) { spec.Gateway.PodLabels = map[string]string{"roll": "1"} })
	l.awaitReady(cluster)
	for name, uid := range l.podUIDs() {
		l.Expect(uid != before[name]).To(gomega.Equal(strings.Contains(name, "gateway")), "restart of %s", name)
	}

	// The clients are connected to gateway 0, because gateway 1 restarted last.
	removed := cluster.Name + "-gateway-0"
	old := l.nodes()[removed].UID
	l.Expect(l.deleteNode(removed)).To(gomega.Succeed())
	l.Eventually(func() types.UID { return l.nodes()[removed].UID }).ShouldNot(gomega.Equal(old))
	l.Eventually(l.endpoints).WithArguments(service).Should(gomega.HaveLen(2))

	l.scaleGateways(cluster, 1)
	ledger.ExpectIntact()

	// Other errors are possible, because a stopping Garage cuts off the responses that are still in flight.
	l.Expect(ledger.Log()).NotTo(gomega.ContainSubstring("StatusCode: 403"))
}

func TestUnifiedGatewaysRollAndScale(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l, cluster, bucket := startWithGateways(t, 1)
	l.expectProtected("garage-storage-0")
	l.rollAndScale(cluster, bucket, "garage-gateway")
	l.Expect(cluster.Status.StorageReplicas).To(gomega.HaveValue(gomega.BeEquivalentTo(2)))
	l.Expect(cluster.Status.GatewayReadyReplicas).To(gomega.HaveValue(gomega.BeEquivalentTo(1)))
	l.Expect(l.endpoints("garage")).To(gomega.HaveLen(2))
	l.Eventually(l.pvcs).ShouldNot(gomega.HaveKey("metadata-garage-gateway-1-0"))
}

// The gateways start with the wrong replication factor, which would stop the storage nodes. Their zone has no storage,
// and every restart gives them a new node ID.
func TestEdgeGatewaysRollAndScale(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l, _, bucket := startWithGateways(t, 0)
	edge := l.cluster(func(edge *v1beta2.GarageCluster) {
		edge.Name = "edge"
		edge.Spec = v1beta2.GarageClusterSpec{
			Zone:      "edge",
			ConnectTo: &v1beta2.ConnectToSpec{ClusterRef: v1beta2.LocalClusterReference{Name: clusterName}},
			Gateway: &v1beta2.GatewaySpec{
				Replicas: new(int32(1)),
				Metadata: &v1beta2.VolumeConfig{VolumeShape: v1beta2.VolumeShape{Type: v1beta2.VolumeTypeEmptyDir}},
			},
		}
	})

	l.Eventually(func() string { return l.nodes()["edge-gateway-0"].Status.NodeID }).ShouldNot(gomega.BeEmpty())
	l.waitForReason(edge, v1beta2.ConditionGatewayConnected, v1beta2.ReasonIncompatibleCluster)
	l.edit(edge, func(spec *v1beta2.GarageClusterSpec) { spec.Replication.Factor = 2 })
	l.awaitReady(edge)

	l.waitForReason(edge, v1beta2.ConditionGatewayConnected, v1beta2.ReasonConnected)
	l.rollAndScale(edge, bucket, "edge")
	l.deleteAll(&v1beta2.GarageCluster{}, "edge")
	l.expectRoles(2, 0)
}

// The role stays in the layout, as it does when the edge is deleted together with its storage cluster.
func TestRecreatedEdgeReplacesItsOldRole(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l, storage, _ := startWithGateways(t, 0)
	asEdge := func(edge *v1beta2.GarageCluster) {
		edge.Name = "edge"
		edge.Spec = v1beta2.GarageClusterSpec{
			Replication: storage.Spec.Replication, DeletionPolicy: v1beta2.DeletionPolicyDestroy,
			ConnectTo: &v1beta2.ConnectToSpec{ClusterRef: v1beta2.LocalClusterReference{Name: clusterName}},
			Gateway:   &v1beta2.GatewaySpec{Replicas: new(int32(1))},
		}
	}

	l.awaitReady(l.cluster(asEdge))
	old := l.nodes()["edge-gateway-0"].Status.NodeID
	l.deleteAll(&v1beta2.GarageCluster{}, "edge")
	l.Eventually(l.remainingObjects).ShouldNot(gomega.ContainElement(gomega.ContainSubstring("edge")))
	l.awaitReady(l.cluster(asEdge))
	l.Expect(l.nodes()["edge-gateway-0"].Status.NodeID).NotTo(gomega.Equal(old))
	l.expectRoles(2, 1)
}

func TestDeadGatewayIsReplacedAndRemoved(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const name = "garage-gateway-0"
	l, cluster, _ := startWithGateways(t, 1)
	id := func() string { return l.nodes()[name].Status.NodeID }
	old := id()

	l.loseVolumes(name, "metadata")
	l.Eventually(id).ShouldNot(gomega.Equal(old))
	l.expectRoles(2, 1)

	l.stopForGood(name)
	_, err := realgarage.NewBucket(l.Context(), l.server(0), "another")
	l.Expect(err).NotTo(gomega.HaveOccurred())
	l.edit(cluster, func(spec *v1beta2.GarageClusterSpec) { spec.Gateway = nil })
	l.expectRoles(2, 0)
	l.awaitReady(cluster)

	api, err := adminapi.New(l.server(0).Admin, realgarage.Token, nil)
	l.Expect(err).NotTo(gomega.HaveOccurred())
	staged, err := api.UpdateClusterLayout(l.Context(), adminapi.LayoutChange{Roles: []adminapi.RoleChange{
		adminapi.Assign(adminapi.NodeID(old), adminapi.Role{
			Zone: "default", Capacity: adminapi.Gateway(), Tags: []string{v1beta2.TagClusterUID + string(cluster.UID)},
		}),
	}})
	l.Expect(err).NotTo(gomega.HaveOccurred())

	l.Expect(api.ApplyClusterLayout(l.Context(), staged.Version+1)).Error().NotTo(gomega.HaveOccurred())
	l.wake()
	l.waitForReason(cluster, v1beta2.ConditionGatewayTombstones, v1beta2.ReasonPendingRemoval)
	l.Expect(cluster.Status.PendingGatewayTombstones).To(gomega.ConsistOf(old))

	l.edit(cluster, func(spec *v1beta2.GarageClusterSpec) { spec.LayoutManagement.AutoApply = new(true) })
	l.expectRoles(2, 0)
}

// The gateway is half of the cluster, so the layout cannot sync without it.
func TestDeadEdgeGatewayOfSingleNodeIsSkippedOnRequest(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	storage := l.cluster(l.withToken(), singleNode)
	l.awaitReady(storage)

	edge := l.cluster(func(edge *v1beta2.GarageCluster) {
		edge.Name = "edge"
		edge.Spec = v1beta2.GarageClusterSpec{
			Replication: storage.Spec.Replication, LayoutPolicy: v1beta2.LayoutPolicyManual, Gateway: &v1beta2.GatewaySpec{},
			ConnectTo: &v1beta2.ConnectToSpec{
				AdminAPIEndpoint: l.server(0).Admin, AdminTokenSecretRef: storage.Spec.Admin.AdminTokenSecretRef,
				RPCSecretRef: &v1beta2.SecretKeyRef{Name: credentials.RPCName(clusterName, false)},
			},
		}
	})

	l.userNode("manual", func(spec *v1beta1.GarageNodeSpec) {
		spec.ClusterRef.Name = edge.Name
		spec.Gateway = new(true)
		spec.Capacity = nil
		spec.Storage = &v1beta1.NodeStorage{Metadata: l.nodes()[firstNode].Spec.Storage.Metadata}
	})

	l.expectRoles(1, 1)
	l.awaitReady(edge)

	l.stopForGood("manual")
	l.deleteAll(&v1beta1.GarageNode{}, "manual")
	l.Eventually(l.nodes).ShouldNot(gomega.HaveKey("manual"))

	request := []string{v1beta2.AnnotationSkipDeadNodes + "=true", v1beta2.AnnotationAllowMissingData + "=3"}
	l.wake()
	l.Eventually(func(g gomega.Gomega) {
		g.Expect(l.Client.Get(l.Context(), l.objectKey(clusterName), storage)).To(gomega.Succeed())
		g.Expect(meta.FindStatusCondition(storage.Status.Conditions, v1beta2.ConditionStorageTopologyReady)).
			To(gomega.HaveField("Message", gomega.ContainSubstring(strings.Join(request, " "))))
	}).Should(gomega.Succeed())

	l.Expect(l.annotate(&v1beta2.GarageCluster{}, clusterName, request...)).To(gomega.Succeed())
	l.expectRoles(1, 0)
	l.Expect(realgarage.NewBucket(l.Context(), l.server(0), "bucket")).Error().NotTo(gomega.HaveOccurred())
}

func TestGatewayDoesNotCountAsReplicaInDrain(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l, _ := startDrains(t, func(cluster *v1beta2.GarageCluster) {
		cluster.Spec.Storage.Replicas = new(int32(3))
		cluster.Spec.Replication.Factor = 2
		cluster.Spec.Gateway = &v1beta2.GatewaySpec{Replicas: new(int32(1))}
	})
	l.scale(l.cluster, 1)
	l.waitForReason(l.cluster, v1beta2.ConditionStorageScaleDownBlocked, v1beta2.ReasonWouldDropBelowReplicationFactor)

	l.scale(l.cluster, 2)
	l.expectRoles(2, 1)
	l.expectReadable(0, 1)
}
