//go:build integration

package garagecluster

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// One manifest yields three node IDs, a single layout version, and an S3 Service with every Pod.
func TestClusterBootstraps(t *testing.T) {
	t.Parallel()
	l := start(t)
	cluster := l.cluster()
	begun := time.Now()
	l.awaitReady(cluster)
	t.Logf("ready in %s", time.Since(begun).Round(100*time.Millisecond))
	if version := cluster.Status.LayoutVersion; version == nil || *version != 1 {
		t.Errorf("layout version = %v, want all roles assigned in version 1", version)
	}

	identities := map[string]bool{}
	for name, node := range l.nodes() {
		identities[node.Status.NodeID] = true
		if node.Status.InLayout == nil {
			t.Errorf("%s: node.Status.InLayout = nil, want a value", name)
			continue
		}
		if !*node.Status.InLayout {
			t.Errorf("%s: node.Status.InLayout = false, want true", name)
		}
		if node.Status.Zone != "default" {
			t.Errorf(`%s: node.Status.Zone = %q, want "default"`, name, node.Status.Zone)
		}
		if node.Status.ObservedPodUID == "" {
			t.Errorf("%s: node.Status.ObservedPodUID is empty, want a value", name)
		}
	}

	if len(identities) != 3 {
		t.Errorf("%d identities", len(identities))
	}

	l.Eventually(func(g gomega.Gomega) {
		var pods corev1.PodList
		g.Expect(l.Client.List(t.Context(), &pods, client.InNamespace(l.Namespace),
			client.MatchingLabels{v1beta2.LabelS3Member: "true"})).To(gomega.Succeed())
		g.Expect(pods.Items).To(gomega.HaveLen(3))
	}).Should(gomega.Succeed())
}

// A reconcile ends early when it reclaims an object, or updates the records on the disks. It does the latter whenever
// the amount of data has doubled.
func TestClusterStaysReadyWhenAReconcileEndsEarly(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	cluster := l.cluster()
	l.awaitReady(cluster)

	readiness := func() metav1.Condition { return l.Condition("GarageCluster", cluster.Name, v1beta2.ConditionReady) }
	ready := readiness()
	l.Consistently(readiness, 3*time.Second).Should(gomega.Equal(ready))

	pvc := l.pvcs()[render.MetadataPVCName("garage-storage-0")]
	l.Patch(&pvc, fmt.Sprintf(`{"metadata":{"annotations":{%q:null}}}`, v1beta2.AnnotationDiskSettings))
	l.Eventually(func() map[string]string { return l.pvcs()[pvc.Name].Annotations }).
		Should(gomega.HaveKey(v1beta2.AnnotationDiskSettings))
	l.Consistently(readiness, 3*time.Second).Should(gomega.Equal(ready))

	l.Patch(env.Get(l, cluster.Name, &corev1.Service{}), `{"metadata":{"ownerReferences":null}}`)
	l.Eventually(func() []metav1.OwnerReference { return env.Get(l, cluster.Name, &corev1.Service{}).OwnerReferences }).
		ShouldNot(gomega.BeEmpty())
	l.Consistently(readiness, 3*time.Second).Should(gomega.Equal(ready))
}

// Six new nodes must join in few layout versions, because Garage searches only the last five for blocks that have not
// moved yet. With replication factor 1, too many versions would make objects unreadable.
func TestManyNodesJoin(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	cluster := l.cluster(l.withToken(), func(cluster *v1beta2.GarageCluster) {
		cluster.Spec.Replication.Factor = 1
		cluster.Spec.Storage.Replicas = new(int32(1))
		cluster.Spec.Network = &v1beta2.NetworkSpec{RPCTimeout: "1m"} // Garage fetches a block after twice this timeout
	})

	l.awaitReady(cluster)
	bucket, err := realgarage.NewBucket(t.Context(), l.server(0), "bucket")
	l.Expect(err).NotTo(gomega.HaveOccurred())
	objects := map[string][]byte{}
	for i := range 40 {
		name := fmt.Sprintf("object-%d", i)
		objects[name] = []byte(strings.Repeat(name+" is no row of a table ", 500))
		l.Expect(bucket.Put(t.Context(), l.server(0), name, objects[name])).To(gomega.Succeed())
	}

	l.edit(cluster, func(spec *v1beta2.GarageClusterSpec) { spec.Storage.Replicas = new(int32(7)) })
	l.awaitReady(cluster)
	if version := *cluster.Status.LayoutVersion; version > 4 || *cluster.Status.ReadyReplicas != 7 {
		t.Errorf("version %d with %d nodes, want no more than 4 with 7", version, *cluster.Status.ReadyReplicas)
	}

	readable := func() {
		t.Helper()
		for name, want := range objects {
			if got, err := bucket.Get(t.Context(), l.server(6), name); err != nil || !bytes.Equal(got, want) {
				t.Errorf("%s: %d bytes, want %d, %v", name, len(got), len(want), err)
			}
		}
	}

	readable()

	// With replication factor 1, the next layout change waits until the blocks have moved.
	l.edit(cluster, func(spec *v1beta2.GarageClusterSpec) { spec.Storage.Replicas = new(int32(8)) })
	l.Eventually(func(g gomega.Gomega) {
		g.Expect(l.Client.Get(t.Context(), client.ObjectKeyFromObject(cluster), cluster)).To(gomega.Succeed())
		g.Expect(meta.FindStatusCondition(cluster.Status.Conditions, v1beta2.ConditionStorageTopologyReady).Message).
			To(gomega.ContainSubstring("may have blocks to move until"))
	}).Should(gomega.Succeed())
	l.awaitReady(cluster)

	readable()
}

// An unschedulable new node blocks neither a rollout nor the scale-down that removes it.
func TestANodeThatNeverStarts(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	cluster := l.cluster()
	l.awaitReady(cluster)

	l.kubelet.MarkUnschedulable(render.PodName(render.NodeName(cluster.Name, 3)))
	l.edit(cluster, func(spec *v1beta2.GarageClusterSpec) { spec.Storage.Replicas = new(int32(4)) })

	l.Eventually(func(g gomega.Gomega) {
		g.Expect(l.nodes()).To(gomega.HaveLen(4))
		g.Expect(l.Client.Get(t.Context(), client.ObjectKeyFromObject(cluster), cluster)).To(gomega.Succeed())
		ready := meta.FindStatusCondition(cluster.Status.Conditions, v1beta2.ConditionReady)
		g.Expect(ready.Reason).To(gomega.Equal(v1beta2.ReasonNotAllReplicasReady))
		g.Expect(l.rolloutCondition(cluster)).To(gomega.HavePrefix("True Converged"))
	}).Should(gomega.Succeed())

	old := l.uids()
	l.edit(cluster, func(spec *v1beta2.GarageClusterSpec) { spec.Logging.Level = "debug" })

	l.Eventually(func(g gomega.Gomega) {
		g.Expect(l.rolloutCondition(cluster)).To(gomega.HavePrefix("True Converged"))
		for name, uid := range l.uids() {
			g.Expect(uid).NotTo(gomega.Equal(old[name]), name)
		}
	}).Should(gomega.Succeed())

	l.edit(cluster, func(spec *v1beta2.GarageClusterSpec) { spec.Storage.Replicas = new(int32(3)) })
	l.Eventually(l.nodes).Should(gomega.HaveLen(3))
	l.awaitReady(cluster)
	if version := *cluster.Status.LayoutVersion; version != 1 {
		t.Errorf("layout version = %d, want 1", version)
	}
}
