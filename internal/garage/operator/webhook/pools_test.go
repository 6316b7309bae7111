package webhook

import (
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
)

func clusterWithPool() *v1beta2.GarageCluster {
	cluster := &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Name: "g", UID: "live"}}
	cluster.Spec.Storage.RPCPublicAddr = "shared:3901"

	cluster.Spec.Storage.NodeLocalPools = []v1beta2.NodeLocalPoolSpec{{
		Name: "a", Capacity: new(resource.MustParse("1Gi")),
		Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"pool": "a"}},
		Metadata: v1beta2.HostPathVolume{HostPath: "/m"},
		Data:     v1beta2.HostPathVolume{HostPath: "/d", HostPathType: v1beta2.HostPathDirectoryOrCreate},
	}}
	return cluster
}

func TestPoolChangesAreValidatedAndExplained(t *testing.T) {
	type pool = v1beta2.NodeLocalPoolSpec
	for want, change := range map[string]func(*pool){
		"[] <nil>":                       func(*pool) {},
		"pool a: all its members":        func(p *pool) { p.Name = "b" },
		"pool b: DirectoryOrCreate":      func(p *pool) { p.Name = "b" },
		"pool b: rpcPublicAddr does not": func(p *pool) { p.Name = "b" },
		"new selector":                   func(p *pool) { p.Selector.MatchLabels["pool"] = "b" },
		"new capacity":                   func(p *pool) { p.Capacity = new(resource.MustParse("2Gi")) },
		"members will restart":           func(p *pool) { p.Data.HostPathType = v1beta2.HostPathDirectory },
		"[a]: hostPath /m/d overlaps /m": func(p *pool) { p.Data.HostPath = "/m/d" },
		"[a].selector: keys that start":  func(p *pool) { p.Selector.MatchLabels[v1beta2.NodeKeyPrefix+"x"] = "true" },
		"[a].capacity: exceeds the 2048 ": func(p *pool) {
			p.DataPaths = []v1beta2.NodeLocalDataPath{
				{Path: "/data/data", HostPathVolume: p.Data, Capacity: new(resource.MustParse("2Ki"))},
			}
		},
	} {
		next := clusterWithPool()
		change(&next.Spec.Storage.NodeLocalPools[0])
		got := fmt.Sprint(clusterValidator(fake.NewFakeClient()).ValidateUpdate(t.Context(), clusterWithPool(), next))
		if !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestPoolMemberNeedsLiveOwner(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := v1beta2.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	validate := nodeValidator(fake.NewClientBuilder().WithScheme(scheme).WithObjects(clusterWithPool()).Build()).check
	node := &v1beta1.GarageNode{Spec: v1beta1.GarageNodeSpec{
		ClusterRef: v1beta1.ClusterReference{Name: "g"},
		Backing:    v1beta1.BackingNodeLocalPool, NodeLocalPoolName: "a", KubernetesNodeName: "n",
	}}
	node.Name = "g-node-local-a-n"
	node.OwnerReferences = []metav1.OwnerReference{{UID: "live", Controller: new(true)}}
	if err := validate(t.Context(), node); err != nil {
		t.Error(err)
	}

	node.OwnerReferences[0].UID = "forged"
	if validate(t.Context(), node) == nil {
		t.Error("a forged owner reference was accepted")
	}
}

func TestWarnsAboutPodSettingsThatNoNodeInherits(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := v1beta1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	cluster := clusterWithPool()
	cluster.Spec.Storage.Replicas = new(int32(0))
	cluster.Spec.Storage.PriorityClassName = "high"
	own := &v1beta1.GarageNode{Spec: v1beta1.GarageNodeSpec{Storage: &v1beta1.NodeStorage{}}}
	own.Namespace = cluster.Namespace
	own.Name = "own"

	for reference, want := range map[string]bool{"another": true, cluster.Name: false} {
		own.Spec.ClusterRef.Name = reference
		reader := fake.NewClientBuilder().WithScheme(scheme).WithObjects(own.DeepCopy()).Build()
		got := fmt.Sprint(clusterValidator(reader).ValidateCreate(t.Context(), cluster))
		if strings.Contains(got, "spec.storage.priorityClassName has no effect") != want {
			t.Errorf("with a node of cluster %s: got %s", reference, got)
		}
	}
}
