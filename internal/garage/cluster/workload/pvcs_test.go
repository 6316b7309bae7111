package workload

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/statefulset"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

func TestSharedPVCIsRejected(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := clientgoscheme.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	if err := v1beta1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}

	garageNode := func(name, claim string) *v1beta1.GarageNode {
		node := &v1beta1.GarageNode{
			ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: name},
			Spec:       v1beta1.GarageNodeSpec{Storage: &v1beta1.NodeStorage{}},
		}
		node.Spec.Storage.Metadata.ExistingClaim = claim
		return node
	}

	pod := func(node, claim string, change func(*corev1.Pod)) *corev1.Pod {
		pod := &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{
				Namespace: "ns", Name: "p", Labels: map[string]string{v1beta2.LabelNode: node}, Annotations: map[string]string{},
			},
		}
		pod.Spec.Volumes = []corev1.Volume{{Name: "config"}, {Name: "metadata", VolumeSource: corev1.VolumeSource{
			PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim},
		}}}
		pod.Spec.Containers = []corev1.Container{{VolumeMounts: []corev1.VolumeMount{{Name: "metadata"}}}}
		change(pod)
		return pod
	}

	as := func(*corev1.Pod) {}
	mounting := func(mount corev1.VolumeMount) []client.Object {
		mount.Name = "metadata"
		return []client.Object{pod("", "disk", func(p *corev1.Pod) { p.Spec.Containers[0].VolumeMounts[0] = mount })}
	}
	for name, c := range map[string]struct {
		others []client.Object
		want   string
	}{
		"own Pod":              {others: []client.Object{garageNode("a", "disk"), pod("a", "disk", as)}, want: ""},
		"different PVC":        {others: []client.Object{garageNode("b", "other"), pod("b", "other", as)}, want: ""},
		"used by another node": {others: []client.Object{garageNode("b", "disk")}, want: "GarageNode b"},
		"other node never ran": {others: []client.Object{garageNode("b", "disk")}, want: ""},
		"running Pod":          {others: []client.Object{pod("b", "disk", as)}, want: "Pod p"},
		"completed Pod": {
			others: []client.Object{pod("b", "disk", func(p *corev1.Pod) { p.Status.Phase = corev1.PodSucceeded })},
			want:   "",
		},
		"no server, restart": {others: mounting(corev1.VolumeMount{}), want: ""},
		"read-only Pod":      {others: mounting(corev1.VolumeMount{ReadOnly: true}), want: ""},
		"another directory":  {others: mounting(corev1.VolumeMount{SubPath: "garage/metal"}), want: ""},
		"parent directory":   {others: mounting(corev1.VolumeMount{SubPath: "garage"}), want: "Pod p"},
		"unknown directory":  {others: mounting(corev1.VolumeMount{SubPathExpr: "$(NAME)"}), want: "Pod p"},
	} {
		existing := fake.NewClientBuilder().WithScheme(scheme).WithObjects(c.others...).Build()
		node := garageNode("a", "disk")
		if name == "other node never ran" || name == "no server, restart" {
			node.Status.NodeID = "a"
		}

		got, err := checkUnshared(t.Context(), existing, observe.Node{GarageNode: node},
			[]render.PVC{{Name: "data-a-0"}, {Name: "disk", SubPath: "garage/meta", Existing: true}})
		must.Succeed(t, err)
		if got.Blocks() != (c.want != "") {
			t.Errorf("%s: got = %+v, want a wait: %t", name, got, c.want != "")
			continue
		}
		if want := "PVC disk of a is also used by " + c.want + ":"; got.Blocks() && !strings.Contains(got.Cause, want) {
			t.Errorf("%s: got.Cause = %q, want it to contain %q", name, got.Cause, want)
		}
	}
}

func TestSharedVolumeBlocksEveryNewPod(t *testing.T) {
	scheme := runtime.NewScheme()
	must.Succeed(t, clientgoscheme.AddToScheme(scheme))
	must.Succeed(t, v1beta1.AddToScheme(scheme))
	own := &v1beta1.GarageNode{
		ObjectMeta: metav1.ObjectMeta{Name: "a"},
		Spec:       v1beta1.GarageNodeSpec{Storage: &v1beta1.NodeStorage{}},
	}
	own.Spec.Storage.Metadata.ExistingClaim = "disk"
	rival := own.DeepCopy()
	rival.Name = "b"
	live := fake.NewClientBuilder().WithScheme(scheme).WithObjects(rival).Build()

	for name, c := range map[string]struct {
		replicas int32
		pod      *corev1.Pod
		wantWait bool
	}{
		"stopped":  {replicas: 0, pod: nil, wantWait: true},
		"stopping": {replicas: 0, pod: &corev1.Pod{}, wantWait: true},
		"running":  {replicas: 1, pod: &corev1.Pod{}, wantWait: false},
	} {
		set := &appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{Replicas: new(c.replicas)}}
		node := observe.Node{GarageNode: own, Pod: c.pod, Workload: statefulset.Workload{Set: set}}

		got, err := checkUnsharedIfDown(t.Context(), live, node)

		must.Succeed(t, err)
		if got.Blocks() != c.wantWait {
			t.Errorf("%s: got = %+v, want a wait: %t", name, got, c.wantWait)
		}
	}
}
