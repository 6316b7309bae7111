package deletion

import (
	"context"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
)

func TestFinalizePVCRemovesRolloutFinalizer(t *testing.T) {
	held := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{
		Namespace: "ns", Name: "data-b",
		Finalizers: []string{v1beta2.FinalizerClaim, v1beta2.FinalizerStorageRollout, "example.com/other"},
	}}

	api := fake.NewClientBuilder().WithObjects(held).Build()
	key := client.ObjectKeyFromObject(held)
	actor := Actor{
		Applier: &apply.Applier{Client: api, Reader: api, Owner: "test"},
		Reread: func(ctx context.Context) (Observed, error) {
			var claim corev1.PersistentVolumeClaim
			err := api.Get(ctx, key, &claim)
			in := Input{
				Nodes: []Node{
					{Name: "b", Guarded: true, Deleting: true, Marked: true, PVCs: []PVC{{Name: "data-b", Guarded: true}}},
				},
			}
			node := observe.Node{
				GarageNode: &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Name: "b"}},
				PVCs:       []corev1.PersistentVolumeClaim{claim},
			}
			return Observed{Input: in, Objects: Objects{Nodes: observe.Nodes{node}}}, err
		},
	}

	if err := actor.Act(t.Context(), Action{Kind: FinalizePVC, Node: "b", PVC: "data-b"}); err != nil {
		t.Fatal(err)
	}
	var claim corev1.PersistentVolumeClaim
	err := api.Get(t.Context(), key, &claim)
	if err != nil {
		t.Fatalf("api.Get() error = %v, want nil", err)
	}
	if len(claim.Finalizers) != 1 {
		t.Fatalf("len(claim.Finalizers) = %v, want 1: %q", len(claim.Finalizers), claim.Finalizers)
	}
	if claim.Finalizers[0] != "example.com/other" {
		t.Errorf(`claim.Finalizers[0] = %q, want "example.com/other"`, claim.Finalizers[0])
	}
}

func TestDrainedPVCLosesClusterAnnotation(t *testing.T) {
	for proof, want := range map[adminapi.NodeID]string{id("b"): "", "": "u"} {
		claim := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{
			Namespace: "ns", Name: "data-b", Finalizers: []string{v1beta2.FinalizerClaim},
			Annotations: map[string]string{v1beta2.AnnotationClusterUID: "u", "a": "b"},
		}}
		there := fake.NewClientBuilder().WithObjects(claim).Build()
		if err := there.Get(t.Context(), client.ObjectKeyFromObject(claim), claim); err != nil {
			t.Fatal(err)
		}

		in := twoMembers(func(in *Input) {
			in.Cluster.Deleting = true
			b := &in.Nodes[1]
			in.Nodes = in.Nodes[1:]
			b.Deleting = true
			b.Marked = true
			b.HasWorkload = false
			b.HasPod = false
			b.Proof = proof
		})

		actor := Actor{
			Applier: &apply.Applier{Client: there, Reader: there, Owner: "test"},
			Reread: func(context.Context) (Observed, error) {
				node := observe.Node{
					GarageNode: &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Name: "b"}},
					PVCs:       []corev1.PersistentVolumeClaim{*claim},
				}
				return Observed{Input: in, Objects: Objects{Nodes: observe.Nodes{node}}}, nil
			},
		}

		if err := actor.Act(t.Context(), Action{Kind: FinalizePVC, Node: "b", PVC: "data-b"}); err != nil {
			t.Fatal(err)
		}
		err := there.Get(t.Context(), client.ObjectKeyFromObject(claim), claim)
		if err != nil {
			t.Errorf("with proof %q: there.Get() error = %v, want nil", proof, err)
			continue
		}
		if claim.Annotations[v1beta2.AnnotationClusterUID] != want {
			t.Errorf("with proof %q: claim.Annotations[v1beta2.AnnotationClusterUID] = %q, want %q",
				proof, claim.Annotations[v1beta2.AnnotationClusterUID], want)
		}
		if claim.Annotations["a"] != "b" {
			t.Errorf(`with proof %q: claim.Annotations["a"] = %q, want "b"`, proof, claim.Annotations["a"])
		}
	}
}
