package step

import (
	"context"
	"errors"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/statefulset"
)

func TestRereadChecksClusterLast(t *testing.T) {
	scheme := runtime.NewScheme()
	builder := runtime.NewSchemeBuilder(clientgoscheme.AddToScheme, v1beta1.AddToScheme, v1beta2.AddToScheme)
	if err := builder.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	cluster := &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "g"}}
	node := &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "n"}}
	node.Spec.ClusterRef.Name = "g"
	api := fake.NewClientBuilder().WithScheme(scheme).WithObjects(cluster, node).Build()
	env, stale := Env{Live: api, Backing: statefulset.Backing{}}, observe.Snapshot{Cluster: cluster}

	got, nodes, err := Reread(t.Context(), env, stale, func(_ context.Context, live observe.Snapshot) (int, error) {
		return len(live.Nodes), nil
	})
	if got != 1 || len(nodes) != 1 || err != nil {
		t.Errorf("got %d, %v, %v; want the live node", got, nodes, err)
	}

	got, nodes, err = Reread(t.Context(), env, stale, func(ctx context.Context, _ observe.Snapshot) (int, error) {
		return 1, api.Update(ctx, cluster.DeepCopy())
	})
	if got != 0 || nodes != nil || !errors.Is(err, ErrClusterChanged) {
		t.Errorf("got %d, %v, %v after a concurrent update; want no input", got, nodes, err)
	}
}
