package observe

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
)

func TestOutdatedRPCTimeoutIsThatOfTheSlowestPod(t *testing.T) {
	cache := fake.NewClientBuilder()
	for name, text := range map[string]string{
		"desired": "rpc_timeout_msec = 7200000",
		"short":   "rpc_timeout_msec = 10000",
		"long":    "rpc_timeout_msec = 3600000",
		"unset":   "replication_factor = 3",
	} {
		cache.WithObjects(&corev1.ConfigMap{
			ObjectMeta: metav1.ObjectMeta{Name: name}, Data: map[string]string{render.ConfigKey: text},
		})
	}
	reader := cache.Build()

	for name, tc := range map[string]struct {
		configs []string
		want    time.Duration
	}{
		"rolled out":       {configs: []string{"desired", "desired"}, want: 0},
		"one Pod is left":  {configs: []string{"desired", "short"}, want: 10 * time.Second},
		"two revisions":    {configs: []string{"long", "short"}, want: time.Hour},
		"Garage's default": {configs: []string{"short", "unset"}, want: adminapi.DefaultRPCTimeout},
		"unreadable":       {configs: []string{"missing"}, want: adminapi.DefaultRPCTimeout},
	} {
		snap := Snapshot{Rendered: map[string]render.Node{"": {ConfigHash: "desired"}}}
		for _, config := range tc.configs {
			source := &corev1.ConfigMapVolumeSource{LocalObjectReference: corev1.LocalObjectReference{Name: config}}
			pod := &corev1.Pod{}
			pod.Annotations = map[string]string{v1beta2.AnnotationConfigHash: config}
			pod.Spec.Volumes = []corev1.Volume{{Name: "config", VolumeSource: corev1.VolumeSource{ConfigMap: source}}}
			snap.Nodes = append(snap.Nodes, Node{GarageNode: &v1beta1.GarageNode{}, Pod: pod})
		}

		if got := ReadOutdatedRPCTimeout(t.Context(), reader, snap); got != tc.want {
			t.Errorf("%s: timeout = %s, want %s", name, got, tc.want)
		}
	}
}
