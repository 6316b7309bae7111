//go:build integration

package garagecluster

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// With an empty metadata volume, Garage silently generates a new node ID. That process must get no role and no
// requests, and the recorded ID must not change.
func TestEmptyMetadataVolumeBlocksNode(t *testing.T) {
	t.Parallel()
	l := start(t)
	cluster := l.cluster()
	l.awaitReady(cluster)

	before := l.nodes()["garage-storage-1"]
	l.kubelet.EmptyClaim("metadata-garage-storage-1-0")
	l.Expect(l.Client.Delete(t.Context(), &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: l.Namespace, Name: "garage-storage-1-0"},
	})).To(gomega.Succeed())

	l.Eventually(func(g gomega.Gomega) {
		node := l.nodes()["garage-storage-1"]
		ready := meta.FindStatusCondition(node.Status.Conditions, v1beta1.ConditionReady)
		g.Expect(ready).NotTo(gomega.BeNil())
		g.Expect(ready.Reason).To(gomega.Equal(v1beta1.ReasonReconcileFailed))
		g.Expect(ready.Message).To(gomega.HavePrefix("its metadata volume has changed"))
		g.Expect(node.Status.NodeID).To(gomega.Equal(before.Status.NodeID))
	}).Should(gomega.Succeed())

	var pod corev1.Pod
	l.Expect(l.Client.Get(t.Context(), l.Key("garage-storage-1-0"), &pod)).
		To(gomega.Succeed())
	if pod.Labels[v1beta2.LabelS3Member] != "" {
		t.Error("a process without a role is in the S3 Service")
	}

	layout, err := l.admin("garage-storage-0-0").GetClusterLayout(t.Context())
	if err != nil {
		t.Fatalf("err = %v, want nil", err)
	}
	if layout.Version != 1 {
		t.Errorf("layout.Version = %v, want 1", layout.Version)
	}
	if len(layout.Roles) != 3 {
		t.Errorf("len(layout.Roles) = %v, want 3: %+v", len(layout.Roles), layout.Roles)
	}
	if len(layout.Staged) != 0 {
		t.Errorf("len(layout.Staged) = %v, want 0: %+v", len(layout.Staged), layout.Staged)
	}
}

// Foreign staged changes are reported, never applied or reverted, and block the operator's own layout change.
func TestForeignStagingBlocksLayoutChange(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := start(t)
	cluster := l.cluster()
	l.awaitReady(cluster)

	api := l.admin("garage-storage-2-0")
	theirs := adminapi.Assign(adminapi.NodeID("ee00000000000000000000000000000000000000000000000000000000000000"),
		adminapi.Role{Zone: "theirs", Capacity: adminapi.Bytes(1 << 30)})
	if _, err := api.UpdateClusterLayout(t.Context(), adminapi.LayoutChange{
		Roles: []adminapi.RoleChange{theirs},
	}); err != nil {
		t.Fatal(err)
	}

	moved := cluster.DeepCopy()
	moved.Spec.Zone = "elsewhere"
	l.Expect(l.Client.Patch(t.Context(), moved, client.MergeFrom(cluster))).To(gomega.Succeed())
	l.Eventually(func(g gomega.Gomega) {
		g.Expect(l.Client.Get(t.Context(), client.ObjectKeyFromObject(cluster), cluster)).To(gomega.Succeed())
		g.Expect(cluster.Status.LayoutDiagnosis).
			To(gomega.ContainSubstring("node ee00000000000000 with 1073741824 bytes in zone theirs"))
	}).Should(gomega.Succeed())

	l.Consistently(func(g gomega.Gomega) {
		layout, err := api.GetClusterLayout(t.Context())
		g.Expect(err).NotTo(gomega.HaveOccurred())
		g.Expect(layout.Version).To(gomega.Equal(uint64(1)))
		g.Expect(layout.Staged).To(gomega.HaveLen(1))
	}, 10*time.Second, time.Second).Should(gomega.Succeed())

	if _, err := api.RevertClusterLayout(t.Context()); err != nil {
		t.Fatal(err)
	}
	l.Eventually(func(g gomega.Gomega) {
		for _, node := range l.nodes() {
			g.Expect(node.Status.Zone).To(gomega.Equal("elsewhere"))
		}
	}).Should(gomega.Succeed())

	layout, err := api.GetClusterLayout(t.Context())
	if err != nil {
		t.Fatalf("err = %v, want nil", err)
	}
	if layout.Version != 2 {
		t.Errorf("layout.Version = %v, want 2", layout.Version)
	}
	if len(layout.Roles) != 3 {
		t.Errorf("len(layout.Roles) = %v, want 3: %+v", len(layout.Roles), layout.Roles)
	}
}

// In steady state the only writes are updates of disk usage.
func TestSteadyStateWritesNothing(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	cluster := l.cluster(func(cluster *v1beta2.GarageCluster) {
		cluster.Spec.Workers = v1beta2.WorkersSpec{
			ResyncWorkerCount: 3, ResyncTranquility: new(int32(0)), ScrubTranquility: new(int32(9)),
		}
	})

	l.awaitReady(cluster)
	for i := range 3 {
		api := l.admin(fmt.Sprintf("garage-storage-%d-0", i))
		for variable, want := range map[string]string{
			"resync-worker-count": "3", "resync-tranquility": "0", "scrub-tranquility": "9",
		} {
			l.Eventually(func(g gomega.Gomega) {
				answer, err := api.GetWorkerVariable(t.Context(), variable)
				g.Expect(err).NotTo(gomega.HaveOccurred())
				g.Expect(answer.Value).To(gomega.Equal(want))
			}).Should(gomega.Succeed())
		}
	}

	l.Eventually(func(g gomega.Gomega) {
		var serving corev1.PodList
		g.Expect(l.Client.List(t.Context(), &serving, client.InNamespace(l.Namespace),
			client.HasLabels{v1beta2.LabelS3Member})).To(gomega.Succeed())
		g.Expect(serving.Items).To(gomega.HaveLen(3))
	}).Should(gomega.Succeed())

	// Hostnames and addresses spread by gossip, so they can reach the status a minute later.
	l.Eventually(func(g gomega.Gomega) {
		for _, node := range l.nodes() {
			g.Expect(node.Status.Hostname).NotTo(gomega.BeEmpty())
			g.Expect(node.Status.Address).NotTo(gomega.BeEmpty())
		}
	}).Should(gomega.Succeed())

	l.Eventually(func() int {
		l.requests.Take()
		<-time.After(15 * time.Second)
		return l.writes()
	}).Should(gomega.BeZero())

	before := l.nodes()
	l.requests.Take()
	<-time.After(75 * time.Second) // covers one periodic reconcile

	disks := 0
	after := l.nodes()
	for name, was := range before {
		is := after[name]
		if !reflect.DeepEqual(was.Status.DataPartition, is.Status.DataPartition) ||
			!reflect.DeepEqual(was.Status.MetadataPartition, is.Status.MetadataPartition) {
			disks++
		}
	}

	if n := l.writes(); n != disks {
		t.Errorf("%d writes in steady state, want %d for disk usage:\n%s", n, disks, cmp.Diff(before, after))
	}

	// A disabled PodDisruptionBudget must be deleted, or it would keep blocking evictions.
	budget := &policyv1.PodDisruptionBudget{
		ObjectMeta: metav1.ObjectMeta{Namespace: l.Namespace, Name: render.BudgetName(clusterName)},
	}
	l.Expect(l.Client.Get(t.Context(), client.ObjectKeyFromObject(budget), budget)).To(gomega.Succeed())
	without := cluster.DeepCopy()
	without.Spec.Storage.PodDisruptionBudget = &common.PodDisruptionBudget{Enabled: new(false)}

	l.Expect(l.Client.Patch(t.Context(), without, client.MergeFrom(cluster))).To(gomega.Succeed())
	l.Eventually(func() bool {
		return apierrors.IsNotFound(l.Client.Get(t.Context(), client.ObjectKeyFromObject(budget), budget))
	}).Should(gomega.BeTrue())
}

// writes counts the controller's writes since the last call, excluding events.
func (l *fixture) writes() int {
	n := 0
	for request, times := range l.requests.Take() {
		if request.Writes() && request.Resource != "events" {
			n += times
			l.Logf("%d times %v", times, request)
		}
	}
	return n
}

// A foreign PVC blocks a new node, but the existing nodes are still reconciled: a deleted ConfigMap is recreated and a
// replaced Pod rejoins the S3 Service.
func TestForeignPVCBlocksOnlyTheNewNode(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	cluster := l.cluster()
	l.awaitReady(cluster)

	theirs := &corev1.PersistentVolumeClaim{
		ObjectMeta: metav1.ObjectMeta{Namespace: l.Namespace, Name: "data-garage-storage-3-0"},
		Spec: corev1.PersistentVolumeClaimSpec{
			AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
			Resources: corev1.VolumeResourceRequirements{
				Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")},
			},
		},
	}

	l.Expect(l.Client.Create(t.Context(), theirs)).To(gomega.Succeed())
	more := cluster.DeepCopy()
	more.Spec.Storage.Replicas = new(int32(4))
	l.Expect(l.Client.Patch(t.Context(), more, client.MergeFrom(cluster))).To(gomega.Succeed())

	l.Eventually(func(g gomega.Gomega) {
		g.Expect(l.Client.Get(t.Context(), client.ObjectKeyFromObject(cluster), cluster)).To(gomega.Succeed())
		g.Expect(meta.FindStatusCondition(cluster.Status.Conditions, v1beta2.ConditionReady).Message).
			To(gomega.HavePrefix("Name conflict with existing objects that do not belong to this GarageCluster: " +
				"PersistentVolumeClaim data-garage-storage-3-0."))
		g.Expect(cluster.Status.Phase).To(gomega.Equal(v1beta2.PhaseFailed))
	}).Should(gomega.Succeed())

	l.Expect(l.Client.DeleteAllOf(t.Context(), &corev1.ConfigMap{}, client.InNamespace(l.Namespace),
		client.HasLabels{v1beta2.LabelCluster})).To(gomega.Succeed())
	replaced := l.Key("garage-storage-1-0")
	var before, after corev1.Pod
	l.Expect(l.Client.Get(t.Context(), replaced, &before)).To(gomega.Succeed())

	l.Expect(l.Client.Delete(t.Context(), before.DeepCopy())).To(gomega.Succeed())
	l.Eventually(func(g gomega.Gomega) {
		g.Expect(l.Client.Get(t.Context(), replaced, &after)).To(gomega.Succeed())
		g.Expect(after.UID).NotTo(gomega.Equal(before.UID))
		g.Expect(after.Labels[v1beta2.LabelS3Member]).To(gomega.Equal("true"))
	}).Should(gomega.Succeed())
}
