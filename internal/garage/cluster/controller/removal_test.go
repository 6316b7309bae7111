package controller

import (
	"errors"
	"fmt"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/removal"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/metrics"
)

// A StatefulSet and a claim whose labels somebody took away are not left to run on, or with a finalizer that nobody takes off.
func TestWhatHasNoLabelsIsLetGo(t *testing.T) {
	size := resource.MustParse("1Gi")
	volume := v1beta1.NodeVolume{NodeVolumeShape: v1beta1.NodeVolumeShape{Size: &size}}
	now := metav1.Now()
	node := &v1beta1.GarageNode{
		ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "n", Finalizers: []string{v1beta2.FinalizerGarageNode}, DeletionTimestamp: &now},
		Spec: v1beta1.GarageNodeSpec{
			ClusterRef: v1beta1.ClusterReference{Name: "garage"}, Storage: &v1beta1.NodeStorage{Metadata: volume, Data: &volume},
		},
		Status: v1beta1.GarageNodeStatus{TeardownSince: &now},
	}
	node.UID = "uid"
	set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{
		Namespace: "ns", Name: "n", OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(node, v1beta1.GroupVersion.WithKind("GarageNode"))},
	}}
	claim := func(name, finalizer string) client.Object {
		return &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: name, Finalizers: []string{finalizer}}}
	}
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), v1beta1.AddToScheme(scheme), v1beta2.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	there := fake.NewClientBuilder().WithScheme(scheme).WithObjects(node, set,
		claim("data-n-0", v1beta2.FinalizerClaim), claim("metadata-n-0", "kubernetes.io/pvc-protection"), claim("data-m-0", v1beta2.FinalizerClaim)).Build()
	r := &Reconciler{Client: there, Live: there, Clock: clock.RealClock{}}
	actor := r.removalActor(client.ObjectKey{Namespace: "ns", Name: "garage"}, nil)
	for _, want := range []removal.Action{{Kind: removal.Stop, Node: "n"}, {Kind: removal.FreeClaim, Node: "n", Claim: "data-n-0"}, {Kind: removal.FreeNode, Node: "n"}} {
		if done, err := actor.Act(t.Context(), want); !done || err != nil {
			t.Fatalf("%+v: %t, %v", want, done, err)
		}
	}
	for name, want := range map[string]int{"data-n-0": 0, "metadata-n-0": 1, "data-m-0": 1} {
		var claim corev1.PersistentVolumeClaim
		if err := there.Get(t.Context(), client.ObjectKey{Namespace: "ns", Name: name}, &claim); err != nil || len(claim.Finalizers) != want {
			t.Errorf("%s: %v, %v", name, claim.Finalizers, err)
		}
	}
}

// What a GarageCluster has left behind is looked at when something of it changes, and not for ever.
func TestWhatIsGoneIsForgotten(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), v1beta1.AddToScheme(scheme), v1beta2.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	kept := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "data-gone-storage-0-0", Labels: map[string]string{v1beta2.LabelCluster: "gone"}}}
	there := fake.NewClientBuilder().WithScheme(scheme).WithObjects(kept).Build()
	r := &Reconciler{Client: there, Live: there, Clock: clock.RealClock{}, Metrics: metrics.New(prometheus.NewRegistry(), "g")}
	result, err := r.ByName().Reconcile(t.Context(), reconcile.Request{NamespacedName: client.ObjectKey{Namespace: "ns", Name: "gone"}})
	if err != nil || result.RequeueAfter != 0 {
		t.Errorf("it is looked at again after %s, %v", result.RequeueAfter, err)
	}
}

// A smaller storage.replicas is no word over disks that were not drained: only what was proved and on its way out before the GarageCluster
// goes is taken for scaled away, and everything else is kept or deleted with the store.
func TestWhichPolicyClaimsGoBy(t *testing.T) {
	at := func(second int64) *metav1.Time { return new(metav1.Unix(second, 0)) }
	proved := func(cluster *v1beta2.GarageCluster, node *v1beta1.GarageNode) {
		cluster.Status.StorageDrain = v1beta2.StorageDrain{GarageNodeName: node.Name, GarageNodeID: "id", CompletedAt: at(5)}
		node.Status.DrainProof = v1beta1.DrainProof{NodeID: "id", CompletedAt: at(5)}
	}
	for name, c := range map[string]struct {
		change func(cluster *v1beta2.GarageCluster, node *v1beta1.GarageNode)
		scaled bool
	}{
		"it is not asked for any more": {change: func(*v1beta2.GarageCluster, *v1beta1.GarageNode) {}, scaled: true},
		"it is asked for": {change: func(cluster *v1beta2.GarageCluster, _ *v1beta1.GarageNode) {
			cluster.Spec.Storage.Replicas = new(int32(4))
		}},
		"it is to be a user's": {change: func(cluster *v1beta2.GarageCluster, _ *v1beta1.GarageNode) {
			cluster.Spec.Storage.LayoutPolicy = v1beta2.LayoutPolicyManual
		}},
		"it is a user's": {change: func(_ *v1beta2.GarageCluster, node *v1beta1.GarageNode) { node.OwnerReferences = nil }},
		"the store goes in the middle of its drain": {change: func(cluster *v1beta2.GarageCluster, node *v1beta1.GarageNode) {
			cluster.DeletionTimestamp, node.DeletionTimestamp = at(10), at(9)
		}},
		"the store goes when it was proved, and stayed": {change: func(cluster *v1beta2.GarageCluster, node *v1beta1.GarageNode) {
			proved(cluster, node)
			cluster.DeletionTimestamp, node.DeletionTimestamp = at(10), at(10)
		}},
		"the store goes when it was proved, and going": {change: func(cluster *v1beta2.GarageCluster, node *v1beta1.GarageNode) {
			proved(cluster, node)
			cluster.DeletionTimestamp, node.DeletionTimestamp = at(10), at(9)
		}, scaled: true},
		"what was proved is another one": {change: func(cluster *v1beta2.GarageCluster, node *v1beta1.GarageNode) {
			proved(cluster, node)
			node.Status.NodeID = "another"
			cluster.DeletionTimestamp, node.DeletionTimestamp = at(10), at(9)
		}},
	} {
		for _, whenScaled := range []bool{true, false} {
			policy := v1beta2.PVCRetentionPolicy{WhenScaled: v1beta2.RetentionDelete, WhenDeleted: v1beta2.RetentionRetain}
			if !whenScaled {
				policy = v1beta2.PVCRetentionPolicy{WhenScaled: v1beta2.RetentionRetain, WhenDeleted: v1beta2.RetentionDelete}
			}
			cluster := &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "garage", UID: "u"}}
			cluster.Spec.Storage.Replicas, cluster.Spec.Storage.PVCRetentionPolicy = new(int32(3)), &policy
			node := &v1beta1.GarageNode{
				ObjectMeta: metav1.ObjectMeta{
					Namespace: "ns", Name: "garage-storage-3", Labels: map[string]string{v1beta2.LabelAutoNodeSlot: "3"},
					OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(cluster, v1beta2.GroupVersion.WithKind(v1beta2.KindGarageCluster))},
				},
				Spec:   v1beta1.GarageNodeSpec{ClusterRef: v1beta1.ClusterReference{Name: "garage"}},
				Status: v1beta1.GarageNodeStatus{NodeID: "id"},
			}
			c.change(cluster, node)
			got := removalNode(cluster, observe.Node{GarageNode: node}, fact.Unknown[observe.Process]("nobody was asked")).DropClaims
			if want := c.scaled == whenScaled; got != want {
				t.Errorf("%s, with %+v: claims are deleted: %t, want %t", name, policy, got, want)
			}
		}
	}
}

// A disk that was not drained and that no GarageNode has is taken up by the node that is asked for, and told of where none is.
func TestFindKept(t *testing.T) {
	claim := func(name, node, store string) client.Object {
		return &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{
			Namespace: "ns", Name: name, Labels: map[string]string{v1beta2.LabelCluster: "g", v1beta2.LabelNode: node},
			Annotations: map[string]string{v1beta2.AnnotationClusterUID: store},
		}}
	}
	there := fake.NewClientBuilder().WithObjects(
		claim("runs", "g-storage-0", "u"), claim("asked-for", "g-storage-1", "was"), claim("drained", "g-storage-2", ""),
		claim("missed", "g-storage-3", "was"), claim("also-missed", "g-storage-3", "was"),
	).Build()
	p := newPass(&Reconciler{Client: there}, &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "g", UID: "u"}})
	p.report.Wanted = []string{"g-storage-0", "g-storage-1", "g-storage-2"}
	p.nodes = observe.Nodes{{GarageNode: &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Name: "g-storage-0"}}}}
	if err := p.findKept(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(p.kept, p.report.Stranded); got != "map[g-storage-1:true] [also-missed missed]" {
		t.Error(got)
	}
}
