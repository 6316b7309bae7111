package controller

import (
	"errors"
	"testing"

	"github.com/onsi/gomega"
	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	clientevents "k8s.io/client-go/tools/events"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/metrics"
)

// newFakeReconciler returns a Reconciler whose API server has the objects.
func newFakeReconciler(t *testing.T, objects ...client.Object) *Reconciler {
	t.Helper()
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), v1beta1.AddToScheme(scheme),
		v1beta2.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}

	api := fake.NewClientBuilder().WithScheme(scheme).WithObjects(objects...).
		WithStatusSubresource(&v1beta2.GarageCluster{}).Build()
	return &Reconciler{
		Client:  api,
		Live:    api,
		Clock:   clock.RealClock{},
		Events:  events.Recorder{Events: &clientevents.FakeRecorder{}},
		Metrics: metrics.New(prometheus.NewRegistry(), "g"),
	}
}

func TestDeletedClusterIsForgotten(t *testing.T) {
	kept := &corev1.PersistentVolumeClaim{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: "ns", Name: "data-gone-storage-0-0", Labels: map[string]string{v1beta2.LabelCluster: "gone"},
		},
	}
	r := newFakeReconciler(t, kept)
	r.memoryOf(&v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "gone"}})

	result, err := r.ByName().Reconcile(t.Context(), reconcile.Request{
		NamespacedName: client.ObjectKey{Namespace: "ns", Name: "gone"},
	})
	if err != nil || result.RequeueAfter != 0 {
		t.Errorf("requeued after %s, %v", result.RequeueAfter, err)
	}

	for key := range r.memories.Range {
		t.Errorf("in-memory state outlives the cluster: %v", key)
	}
}

func TestClusterReturnsOnlyIfItWasAppliedWhileItsPoolsStopped(t *testing.T) {
	for _, isApplied := range []bool{true, false} {
		g := gomega.NewWithT(t)
		cluster := &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{
			Namespace:         "ns",
			Name:              "garage",
			UID:               "first",
			DeletionTimestamp: new(metav1.Now()),
			Finalizers:        []string{v1beta2.FinalizerGarageCluster},
			Annotations:       map[string]string{corev1.LastAppliedConfigAnnotation: "{}"},
		}}
		owner := metav1.NewControllerRef(cluster, v1beta2.GroupVersion.WithKind(v1beta2.KindGarageCluster))
		member := &v1beta1.GarageNode{
			ObjectMeta: metav1.ObjectMeta{
				Namespace:       "ns",
				Name:            render.MemberName("garage", "pool", "node"),
				OwnerReferences: []metav1.OwnerReference{*owner},
			},
			Spec: v1beta1.GarageNodeSpec{
				ClusterRef:         v1beta1.ClusterReference{Name: "garage"},
				Backing:            v1beta1.BackingNodeLocalPool,
				NodeLocalPoolName:  "pool",
				KubernetesNodeName: "node",
			},
		}
		r := newFakeReconciler(t, cluster, member)
		read := func() error { return r.Client.Get(t.Context(), client.ObjectKeyFromObject(cluster), cluster) }

		g.Expect(read()).To(gomega.Succeed())
		g.Expect(r.Reconcile(t.Context(), cluster)).Error().NotTo(gomega.HaveOccurred())
		g.Expect(read()).To(gomega.Succeed())
		g.Expect(cluster.Status.Waits).NotTo(gomega.BeEmpty())

		if isApplied {
			cluster.Annotations[corev1.LastAppliedConfigAnnotation] = "{}"
			g.Expect(r.Client.Update(t.Context(), cluster)).To(gomega.Succeed())
		}
		g.Expect(r.Client.Delete(t.Context(), member)).To(gomega.Succeed())
		g.Expect(r.Reconcile(t.Context(), cluster)).Error().NotTo(gomega.HaveOccurred())

		if isApplied {
			g.Expect(read()).To(gomega.Succeed())
			g.Expect(cluster.DeletionTimestamp).To(gomega.BeNil())
		} else {
			g.Expect(read()).To(gomega.MatchError(apierrors.IsNotFound, "IsNotFound"))
		}
	}
}

func TestRecreatedClusterStartsWithEmptyMemory(t *testing.T) {
	var r Reconciler
	cluster := &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Name: "g", UID: "old"}}
	old := r.memoryOf(cluster)
	if r.memoryOf(cluster) != old {
		t.Error("memory was lost between reconciles")
	}
	if r.memoryOf(&v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Name: "h", UID: "other"}}) == old {
		t.Error("two clusters share their memory")
	}

	cluster.UID = "new"
	if r.memoryOf(cluster) == old {
		t.Error("the previous cluster's memory was reused")
	}
	for _, memory := range r.memories.Range {
		if memory == old {
			t.Error("the previous cluster's memory was kept")
		}
	}
}
