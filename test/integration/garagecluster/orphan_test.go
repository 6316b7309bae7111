//go:build integration

package garagecluster

import (
	"slices"
	"testing"
	"time"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const onlyNode = "garage-storage-0"

var orphan = client.PropagationPolicy(metav1.DeletePropagationOrphan)

// deletingCluster creates a one-node cluster with whenDeleted: Delete, and waits until the operator manages its PVCs.
// No Pod runs.
func (l *fixture) deletingCluster() *v1beta2.GarageCluster {
	l.Helper()
	cluster := l.cluster(func(c *v1beta2.GarageCluster) {
		c.Spec.Storage.Replicas = new(int32(1))
		c.Spec.Replication.Factor = 1
		c.Spec.Storage.PVCRetentionPolicy = &v1beta2.PVCRetentionPolicy{WhenDeleted: v1beta2.RetentionDelete}
	})

	var set appsv1.StatefulSet
	l.Eventually(func() error {
		return l.Client.Get(l.Context(), l.Key(onlyNode), &set)
	}).Should(gomega.Succeed())

	for _, pvc := range set.Spec.VolumeClaimTemplates {
		pvc.Namespace = l.Namespace
		pvc.Name = render.PVCName(pvc.Name, onlyNode)
		l.Expect(l.Client.Create(l.Context(), &pvc)).To(gomega.Succeed())
	}

	l.Eventually(func() []v1beta1.ManagedPVC { return l.nodes()[onlyNode].Status.ManagedPVCs }).Should(gomega.HaveLen(2))
	return cluster
}

func (l *fixture) addPodOfOnlyNode() *corev1.Pod {
	l.Helper()
	set := env.Get(l, onlyNode, &appsv1.StatefulSet{})
	pod := &corev1.Pod{ObjectMeta: set.Spec.Template.ObjectMeta, Spec: set.Spec.Template.Spec}
	pod.Name = onlyNode + "-0"
	pod.OwnerReferences = []metav1.OwnerReference{
		*metav1.NewControllerRef(set, appsv1.SchemeGroupVersion.WithKind("StatefulSet")),
	}
	for _, pvc := range set.Spec.VolumeClaimTemplates {
		claim := &corev1.PersistentVolumeClaimVolumeSource{ClaimName: render.PVCName(pvc.Name, onlyNode)}
		pod.Spec.Volumes = append(pod.Spec.Volumes,
			corev1.Volume{Name: pvc.Name, VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: claim}})
	}
	l.Add(pod)
	return pod
}

// orphanDependents does what the garbage collector does for an owner that was deleted with orphan propagation.
func (l *fixture) orphanDependents(owner client.Object) {
	l.Helper()
	for _, list := range []client.ObjectList{
		&v1beta1.GarageNodeList{}, &appsv1.StatefulSetList{}, &corev1.ServiceList{}, &corev1.SecretList{},
	} {
		l.Expect(l.Client.List(l.Context(), list, client.InNamespace(l.Namespace))).To(gomega.Succeed())
		l.Expect(meta.EachListItem(list, func(item runtime.Object) error {
			if !metav1.IsControlledBy(item.(client.Object), owner) {
				return nil
			}
			return l.mergePatch(item.(client.Object), "metadata: {ownerReferences: null}")
		})).To(gomega.Succeed())
	}

	l.Expect(l.Client.Get(l.Context(), client.ObjectKeyFromObject(owner), owner)).To(gomega.Succeed())
	l.Expect(controllerutil.RemoveFinalizer(owner, metav1.FinalizerOrphanDependents)).To(gomega.BeTrue())

	l.Expect(l.Client.Update(l.Context(), owner)).To(gomega.Succeed())
}

// The operator is down during both the deletion and the apply, or only during the apply.
func TestApplyingAgainKeepsThePVCsOfADeletedCluster(t *testing.T) {
	for name, c := range map[string]struct {
		tool     string
		isMarked bool
	}{
		"unchanged, after the teardown began": {tool: "kubectl", isMarked: true},
		"changed, client-side":                {tool: "kubectl"},
		"changed, server-side":                {tool: "Argo CD"},
	} {
		t.Run(name, func(t *testing.T) {
			tier.Exhaustive(t)
			t.Parallel()
			l := newFixture(t)
			stop := l.startController(controllerOptions{})
			cluster := l.deletingCluster()
			manifest := l.Object(v1beta2.KindGarageCluster, cluster.Name)
			manifest.Object["spec"] = env.Get(l, cluster.Name, manifest.DeepCopy()).Object["spec"]
			env.DeployTools[c.tool](&l.Fixture, manifest)
			if c.isMarked {
				pod := l.addPodOfOnlyNode() // the teardown waits for it
				l.Delete(v1beta2.KindGarageCluster, cluster.Name)
				l.AwaitGone("StatefulSet", onlyNode)
				stop()
				l.Must(l.Client.Delete(t.Context(), pod, client.GracePeriodSeconds(0)))
			} else {
				stop()
				l.Delete(v1beta2.KindGarageCluster, cluster.Name)
				deleted := env.Get(l, cluster.Name, manifest.DeepCopy()).GetDeletionTimestamp()
				l.Eventually(time.Since).WithArguments(deleted.Time).Should(gomega.BeNumerically(">", time.Second))
				manifest.SetLabels(map[string]string{"revision": "2"})
			}

			env.DeployTools[c.tool](&l.Fixture, manifest)
			l.startController(controllerOptions{})

			l.AwaitSuccessor(v1beta2.KindGarageCluster, cluster)
			l.Expect(l.pvcs()).To(gomega.And(gomega.HaveLen(2), gomega.HaveEach(
				gomega.HaveField("DeletionTimestamp", gomega.BeNil()))))
		})
	}
}

// An orphan deletion keeps the workload and the PVCs, whether the operator or the garbage collector sees it first.
func TestOrphanDeletionKeepsData(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ node, collected, background bool }{
		"cluster":            {},
		"cluster, collected": {collected: true},
		"node":               {node: true},
		"node, collected":    {node: true, collected: true},
		"background":         {background: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newFixture(t)
			stop := l.startController(controllerOptions{})
			owner := client.Object(l.deletingCluster())
			propagation := orphan
			stop()
			if c.node {
				owner = new(l.nodes()[onlyNode])
			}
			if c.background {
				propagation = client.PropagationPolicy(metav1.DeletePropagationBackground)
			}
			l.Expect(l.Client.Delete(t.Context(), owner, propagation)).To(gomega.Succeed())
			if c.collected {
				l.orphanDependents(owner)
			}

			l.startController(controllerOptions{})
			l.Eventually(func() bool {
				err := l.Client.Get(t.Context(), client.ObjectKeyFromObject(owner), owner)
				return apierrors.IsNotFound(err) || owner.GetDeletionTimestamp() == nil || // recreated
					slices.Equal(owner.GetFinalizers(), []string{metav1.FinalizerOrphanDependents})
			}).Should(gomega.BeTrue(), "the operator must remove its finalizer")

			kept := 0
			for _, pvc := range l.pvcs() {
				if pvc.DeletionTimestamp == nil {
					kept++
				}
			}

			err := l.Client.Get(t.Context(), l.Key(onlyNode), &appsv1.StatefulSet{})
			if c.background != (kept == 0) {
				t.Errorf("kept = %v, want 0: %t", kept, c.background)
			}
			if c.background != (kept < 2) {
				t.Errorf("kept = %v, want less than 2: %t", kept, c.background)
			}
			if c.background != (err != nil) {
				t.Errorf("err = %v, want an error: %t", err, c.background)
			}
		})
	}
}

// With whenDeleted: Retain, deleting the cluster does not release a PVC that was deleted by mistake.
func TestClusterDeletionKeepsDeletedPVCUntilConfirmed(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	for _, consent := range []string{"annotation", "namespace"} {
		t.Run(consent, func(t *testing.T) {
			t.Parallel()
			l := newFixture(t)
			l.startController(controllerOptions{})
			cluster := l.deletingCluster()
			name := render.MetadataPVCName(onlyNode)
			l.Expect(l.mergePatch(cluster, "spec: {storage: {pvcRetentionPolicy: null}}")).To(gomega.Succeed())
			l.Expect(l.Client.Status().Patch(t.Context(), new(l.nodes()[onlyNode]),
				client.RawPatch(types.MergePatchType, []byte(`{"status": {"everInLayout": true}}`)))).To(gomega.Succeed())
			l.Expect(l.Client.Delete(t.Context(), new(l.pvcs()[name]))).To(gomega.Succeed())

			pvc := l.pvcs()[name]
			l.Eventually(time.Now).Should(gomega.BeTemporally(">", pvc.DeletionTimestamp.Add(time.Second)))

			l.Expect(l.Client.Delete(t.Context(), cluster)).To(gomega.Succeed())
			get := func() error { return l.Client.Get(t.Context(), client.ObjectKeyFromObject(cluster), cluster) }
			annotation := v1beta2.AnnotationAllowMissingData + "=" + string(pvc.UID)
			l.Eventually(func() ([]metav1.Condition, error) {
				err := get()
				return cluster.Status.Conditions, err
			}).
				Should(gomega.ContainElement(gomega.HaveField("Message", gomega.HaveSuffix(annotation))))
			l.Expect(l.pvcs()[name].Finalizers).To(gomega.ContainElement(v1beta2.FinalizerClaim))

			if consent == "namespace" {
				l.DeleteNamespace()
				annotation = "example.com/reconcile=now"
			}

			l.Expect(l.annotate(&v1beta1.GarageNode{}, onlyNode, annotation)).To(gomega.Succeed())
			l.Eventually(get).Should(gomega.Satisfy(apierrors.IsNotFound))
			l.Expect(l.pvcs()[name].Finalizers).NotTo(gomega.ContainElement(v1beta2.FinalizerClaim))
		})
	}
}
