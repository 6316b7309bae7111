package workload

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

func TestSharedVolumeBlocksEveryNewPod(t *testing.T) {
	const pvc = "data-demo-0-0"
	foreign := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "old"}, Spec: corev1.PodSpec{
		Containers: []corev1.Container{{Name: "nats", VolumeMounts: []corev1.VolumeMount{{Name: "data"}}}},
		Volumes: []corev1.Volume{{Name: "data", VolumeSource: corev1.VolumeSource{
			PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: pvc},
		}}},
	}}
	env := step.Env{Live: fake.NewClientBuilder().WithObjects(foreign).Build()}
	cluster := &v1beta1.NatsCluster{ObjectMeta: metav1.ObjectMeta{Name: "demo"}}
	scaledTo := func(replicas int32) *appsv1.StatefulSet {
		return &appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{Replicas: &replicas}}
	}

	for name, c := range map[string]struct {
		set       *appsv1.StatefulSet
		pod       *corev1.Pod
		wantWaits int
	}{
		"stopped":             {set: scaledTo(0), pod: nil, wantWaits: 1},
		"stopping":            {set: scaledTo(0), pod: &corev1.Pod{}, wantWaits: 1},
		"StatefulSet deleted": {set: nil, pod: &corev1.Pod{}, wantWaits: 1},
		"running":             {set: scaledTo(1), pod: &corev1.Pod{}, wantWaits: 0},
	} {
		server := observe.Server{
			Name: "demo-0", StatefulSet: c.set, Pod: c.pod,
			PVC: &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: pvc}},
		}

		waits, err := checkVolumesUnshared(t.Context(), env, cluster, server)

		must.Succeed(t, err)
		if len(waits) != c.wantWaits {
			t.Errorf("%s: waits = %+v, want %d", name, waits, c.wantWaits)
		}
	}
}
