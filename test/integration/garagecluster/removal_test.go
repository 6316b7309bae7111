//go:build integration

package garagecluster

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// expectProtected checks that the admission policy refuses to delete a node.
func (l *fixture) expectProtected(node string) {
	l.Helper()
	l.awaitRefusal(func() error { return l.deleteNode(node, client.DryRunAll) })
}

// awaitRefusal waits until an admission policy refuses a request.
func (l *fixture) awaitRefusal(request func() error) {
	l.Helper()
	l.Eventually(request).Should(gomega.Satisfy(apierrors.IsForbidden))
}

func (l *fixture) deleteNode(name string, options ...client.DeleteOption) error {
	return l.Client.Delete(l.Context(), &v1beta1.GarageNode{
		ObjectMeta: metav1.ObjectMeta{Namespace: l.Namespace, Name: name},
	}, options...)
}

func (l *fixture) pvcs() map[string]corev1.PersistentVolumeClaim {
	l.Helper()
	var list corev1.PersistentVolumeClaimList
	l.Expect(l.Client.List(l.Context(), &list, client.InNamespace(l.Namespace))).To(gomega.Succeed())
	found := map[string]corev1.PersistentVolumeClaim{}
	for _, pvc := range list.Items {
		found[pvc.Name] = pvc
	}
	return found
}

// remainingObjects lists the namespace's objects of the kinds that the operator manages, except PVCs.
func (l *fixture) remainingObjects() []string {
	l.Helper()
	var found []string
	for _, list := range []client.ObjectList{
		&v1beta2.GarageClusterList{}, &v1beta1.GarageNodeList{}, &appsv1.StatefulSetList{}, &corev1.PodList{},
		&corev1.ServiceList{},
		&corev1.SecretList{}, &corev1.ConfigMapList{}, &policyv1.PodDisruptionBudgetList{},
	} {
		l.Expect(l.Client.List(l.Context(), list, client.InNamespace(l.Namespace))).To(gomega.Succeed())
		items, err := meta.ExtractList(list)
		l.Expect(err).NotTo(gomega.HaveOccurred())
		for _, item := range items {
			found = append(found, item.(client.Object).GetName())
		}
	}
	return found
}

// waitDeleted waits until only PVCs and the named objects remain.
func (l *fixture) waitDeleted(others ...string) {
	l.Helper()
	l.Eventually(func() []string { return l.remainingObjects() }).Should(gomega.ConsistOf(others))
}

// Deleting an undrained member is blocked with or without the admission policy. It keeps running, keeps its role, and
// reports what to do. TestScaleDownAndUpAgain covers a successful deletion.
func TestDeletedMember(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := start(t)
	cluster := l.cluster()
	l.awaitReady(cluster)

	if err := l.deleteNode("garage-storage-0"); !apierrors.IsForbidden(err) || !strings.Contains(err.Error(),
		"kubectl annotate garagenode garage-storage-0 -n "+l.Namespace+" garage.rajsingh.info/drain=true") {
		t.Errorf("want a rejection that names the drain command, got %v", err)
	}

	l.RemovePolicies()
	l.Expect(l.deleteNode("garage-storage-1")).To(gomega.Succeed())
	l.Eventually(func(g gomega.Gomega) {
		held := meta.FindStatusCondition(l.nodes()["garage-storage-1"].Status.Conditions, v1beta1.ConditionDrainPrepared)
		g.Expect(held).NotTo(gomega.BeNil())
		g.Expect(held.Reason).To(gomega.Equal(v1beta1.ReasonPreparationBlocked))
		g.Expect(held.Message).To(gomega.HaveSuffix("kubectl holdfast drain garage-storage-1 -n " + l.Namespace))
	}).Should(gomega.Succeed())

	// Its StatefulSet is recreated if deleted, because a stopped node cannot be drained.
	before := l.pvcs()
	set := &appsv1.StatefulSet{}
	key := l.Key("garage-storage-1")
	l.Expect(l.Client.Get(t.Context(), key, set)).To(gomega.Succeed())
	was := set.UID
	l.Expect(l.Client.Delete(t.Context(), set)).To(gomega.Succeed())

	l.Eventually(func(g gomega.Gomega) {
		g.Expect(l.Client.Get(t.Context(), key, set)).To(gomega.Succeed())
		g.Expect(set.UID).NotTo(gomega.Equal(was))
		_, err := l.admin("garage-storage-1-0").GetClusterLayout(t.Context())
		g.Expect(err).NotTo(gomega.HaveOccurred())
	}).Should(gomega.Succeed())

	l.Consistently(func(g gomega.Gomega) {
		layout, err := l.admin("garage-storage-1-0").GetClusterLayout(t.Context())
		g.Expect(err).NotTo(gomega.HaveOccurred())
		g.Expect(layout.Roles).To(gomega.HaveLen(3))
	}, 5*time.Second, time.Second).Should(gomega.Succeed())

	// Neither a manually removed role nor a forged proof releases the node.
	grown := cluster.DeepCopy()
	grown.Spec.Storage.Replicas = new(int32(4))
	l.Expect(l.Client.Patch(t.Context(), grown, client.MergeFrom(cluster))).To(gomega.Succeed())
	l.Eventually(func() bool {
		in := l.nodes()["garage-storage-3"].Status.InLayout
		return in != nil && *in
	}).
		Should(gomega.BeTrue())

	node := l.nodes()["garage-storage-1"]
	l.removeRole(adminapi.NodeID(node.Status.NodeID))
	l.Eventually(func(g gomega.Gomega) {
		held := meta.FindStatusCondition(l.nodes()["garage-storage-1"].Status.Conditions, v1beta1.ConditionDrainPrepared)
		g.Expect(held.Message).To(gomega.HavePrefix("the node had a layout role, and its data is not verified"))
	}).Should(gomega.Succeed())

	l.Eventually(func() error {
		node := l.nodes()["garage-storage-1"]
		node.Status.DrainProof = v1beta1.DrainProof{
			TransactionID: "t", NodeID: node.Status.NodeID, LayoutVersion: 3, RoleHash: "h", CompletedAt: new(metav1.Now()),
		}
		return l.Client.Status().Update(t.Context(), &node)
	}).Should(gomega.Succeed())

	l.Eventually(func() v1beta1.DrainProof { return l.nodes()["garage-storage-1"].Status.DrainProof }).
		Should(gomega.BeZero())
	if l.nodes()["garage-storage-1"].UID != node.UID {
		t.Error("garage-storage-1 was deleted")
	}
	for name, was := range before {
		if is := l.pvcs()[name]; is.UID != was.UID {
			t.Errorf("PVC %s was deleted or replaced", name)
		}
	}
}

// removeRole removes a role directly, as a user would with the Garage CLI.
func (l *fixture) removeRole(id adminapi.NodeID) {
	l.Helper()
	api := l.admin("garage-storage-0-0")
	l.Eventually(func() error {
		layout, err := api.UpdateClusterLayout(l.Context(), adminapi.LayoutChange{
			Roles: []adminapi.RoleChange{adminapi.Remove(id)},
		})
		if err != nil {
			return err
		}
		_, err = api.ApplyClusterLayout(l.Context(), layout.Version+1)
		return err
	}).Should(gomega.Succeed())
}

// Deleting a cluster removes everything except its PVCs, even with the DELETE policy installed. A new cluster with the
// same name adopts them, with the same node IDs, layout and objects.
func TestRecreatedClusterAdoptsPVCs(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	known := l.withToken()
	cluster := l.cluster(known)
	l.awaitReady(cluster)

	l.expectProtected("garage-storage-0")
	identities := l.identities()
	object := []byte(strings.Repeat("a block of its own ", 1000))

	bucket, err := realgarage.NewBucket(t.Context(), l.server(0), "bucket")
	l.Expect(err).NotTo(gomega.HaveOccurred())
	l.Eventually(func() error { return bucket.Put(t.Context(), l.server(0), "object", object) }).Should(gomega.Succeed())

	l.Expect(l.Client.Delete(t.Context(), cluster)).To(gomega.Succeed())
	l.waitDeleted("token")
	kept := l.pvcs()
	if len(kept) != 6 {
		t.Errorf("%d PVCs remain, want 6", len(kept))
	}
	for name, pvc := range kept {
		if slices.Contains(pvc.Finalizers, v1beta2.FinalizerClaim) {
			t.Errorf("PVC %s cannot be deleted: %v", name, pvc.Finalizers)
		}
	}

	// A spec that omits a retained volume is rejected: the cluster would appear healthy but lack that volume's data.
	other := l.cluster(known, func(cluster *v1beta2.GarageCluster) {
		data := cluster.Spec.Storage.Data
		data.Paths = []v1beta2.DataPath{{Path: "/data/a", Volume: v1beta2.VolumeConfig{VolumeShape: data.VolumeShape}}}
		data.VolumeShape = v1beta2.VolumeShape{}
	})

	l.Eventually(func(g gomega.Gomega) {
		g.Expect(l.Client.Get(t.Context(), client.ObjectKeyFromObject(other), other)).To(gomega.Succeed())
		ready := meta.FindStatusCondition(other.Status.Conditions, v1beta2.ConditionReady)
		g.Expect(ready).NotTo(gomega.BeNil())
		g.Expect(ready.Message).To(gomega.ContainSubstring(
			"Retained PVCs data-garage-storage-0-0, data-garage-storage-1-0, data-garage-storage-2-0"))
	}).Should(gomega.Succeed())

	l.Expect(l.nodes()).To(gomega.BeEmpty())
	l.Expect(l.Client.Delete(t.Context(), other)).To(gomega.Succeed())
	l.waitDeleted("token")

	again := l.cluster(known)
	l.awaitReady(again)
	for i := range 3 {
		if got, err := bucket.Get(t.Context(), l.server(i), "object"); err != nil || string(got) != string(object) {
			t.Errorf("node %d does not have the object: %v", i, err)
		}
	}
	if diff := cmp.Diff(identities, l.identities()); diff != "" {
		t.Errorf("identities (-before +after):\n%s", diff)
	}
	if version := *again.Status.LayoutVersion; version != 2 {
		t.Errorf("layout version = %d, want 2: only the ownership tags should change", version)
	}
	for name, pvc := range l.pvcs() {
		if kept[name].UID != pvc.UID || pvc.Annotations[v1beta2.AnnotationClusterUID] != string(again.UID) {
			t.Errorf("PVC %s was replaced or not adopted: %v", name, pvc.Annotations)
		}
	}

	// With whenDeleted: Delete nothing is left.
	dropping := again.DeepCopy()
	dropping.Spec.Storage.PVCRetentionPolicy = &v1beta2.PVCRetentionPolicy{WhenDeleted: v1beta2.RetentionDelete}
	l.Expect(l.Client.Patch(t.Context(), dropping, client.MergeFrom(again))).To(gomega.Succeed())
	l.Expect(l.Client.Delete(t.Context(), dropping)).To(gomega.Succeed())
	l.waitDeleted("token")
	l.Eventually(func() []string { return slices.Collect(maps.Keys(l.pvcs())) }).Should(gomega.BeEmpty())
}

// server returns a node's endpoints.
func (l *fixture) server(ordinal int) *realgarage.Server {
	address := "http://" + l.kubelet.Addr(fmt.Sprintf("garage-storage-%d-0", ordinal))
	return &realgarage.Server{Admin: address + ":3903", S3: address + ":3900"}
}

func (l *fixture) identities() map[string]string {
	l.Helper()
	found := map[string]string{}
	for name, node := range l.nodes() {
		found[name] = node.Status.NodeID
	}
	return found
}
