package plan

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
)

func TestUnchangedClusterIsUnknownWithoutAccessIfOneOfItsNodesChanges(t *testing.T) {
	cluster := &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "demo", Name: "garage"}}
	stored := &garagev1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Namespace: "demo", Name: "a", Generation: 1}}
	stored.Spec.ClusterRef.Name = cluster.Name
	api := fake.NewClientBuilder().WithScheme(kube.Scheme).WithObjects(stored).Build()

	for name, edit := range map[string]func(*garagev1beta1.GarageNode){
		"unchanged": func(*garagev1beta1.GarageNode) {},
		"new":       func(n *garagev1beta1.GarageNode) { n.Name = "b" },
		"edited":    func(n *garagev1beta1.GarageNode) { n.Generation++ },
		"annotated": func(n *garagev1beta1.GarageNode) { n.Annotations = map[string]string{"a": "b"} },
	} {
		node := stored.DeepCopy()
		edit(node)
		p := Planner{Session: &kube.Session{Client: api}, commit: newCommit(api)}
		p.commit.add(node)

		object := &Object{stored: cluster}
		p.predictFromResources(t.Context(), object, cluster, []string{"list pods"})
		if object.Steps.Has(preview.Unknown) != (name != "unchanged") {
			t.Errorf("%s: got %v", name, object.Steps)
		}
	}
}
