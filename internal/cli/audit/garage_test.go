package audit

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/internal/cli/status"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

func TestGracePeriodNamesOnlyPodsWithALongOne(t *testing.T) {
	var c garageCluster
	for name, seconds := range map[string]int64{"short": 7, "long": 60} {
		c.Members = append(c.Members, status.Member{Pod: &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: corev1.PodSpec{TerminationGracePeriodSeconds: &seconds},
		}})
	}
	c.Members = append(c.Members, status.Member{Pod: &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: "ephemeral"},
		Spec: corev1.PodSpec{TerminationGracePeriodSeconds: new(int64(60)), Volumes: []corev1.Volume{
			{Name: "metadata", VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}},
		}},
	}})

	problem := must.Return(c.gracePeriod(t.Context()))(t)

	if !strings.Contains(problem, "long") {
		t.Errorf("problem = %q, want it to name the Pod long", problem)
	}
	if strings.Contains(problem, "short") {
		t.Errorf("problem = %q, want it not to name the Pod short", problem)
	}
	if strings.Contains(problem, "ephemeral") {
		t.Errorf("problem = %q, want it not to name a Pod that no rollout restarts", problem)
	}
}
