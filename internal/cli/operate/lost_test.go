package operate

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/status"
)

func TestLostMemberWarnsThatItsNewVolumeCanBeOnTheSameDisk(t *testing.T) {
	for name, tc := range map[string]struct {
		key, node       string
		cordoned, warns bool
	}{
		"a local volume":  {key: corev1.LabelHostname, node: "a", warns: true},
		"a cordoned Node": {key: corev1.LabelHostname, node: "a", cordoned: true},
		"a deleted Node":  {key: corev1.LabelHostname, node: "b"},
		"a zonal volume":  {key: corev1.LabelTopologyZone, node: "a"},
	} {
		t.Run(name, func(t *testing.T) {
			term := corev1.NodeSelectorTerm{MatchExpressions: []corev1.NodeSelectorRequirement{
				{Key: tc.key, Operator: corev1.NodeSelectorOpIn, Values: []string{"a"}},
			}}
			volume := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "pv"}}
			volume.Spec.ClaimRef = &corev1.ObjectReference{UID: "uid"}
			volume.Spec.NodeAffinity = &corev1.VolumeNodeAffinity{
				Required: &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{term}},
			}
			pvc := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: "data-q-1-0", UID: "uid"}}
			pvc.Spec.VolumeName = volume.Name
			node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: tc.node}}
			node.Spec.Unschedulable = tc.cordoned
			api := fake.NewClientBuilder().WithObjects(volume, pvc, node).Build()

			nats := &v1beta1.NatsCluster{ObjectMeta: metav1.ObjectMeta{Name: "q"}}
			nats.Spec.Replicas = 3
			nats.Spec.JetStream = &v1beta1.JetStream{}
			server := &Request{Cluster: &status.Cluster{Object: nats, Members: make([]status.Member, 3)}}
			if _, err := server.replaceLostServer(t.Context(), api, &status.Member{Name: "q-1"}); err != nil {
				t.Fatal(err)
			}

			garageNode := &garagev1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Name: "q-1"}}
			garageNode.Status.NodeID = "id"
			garageNode.Spec.Storage = &garagev1beta1.NodeStorage{}
			member := &Request{Cluster: &status.Cluster{Object: &v1beta2.GarageCluster{}}}
			if _, err := member.declareLost(t.Context(), api, garageNode); err != nil {
				t.Fatal(err)
			}

			for _, r := range []*Request{server, member} {
				if warns := strings.Contains(r.Danger, "on Node a again"); warns != tc.warns {
					t.Errorf("%T: Danger = %q, want the warning: %t", r.Cluster.Object, r.Danger, tc.warns)
				}
			}
		})
	}
}
