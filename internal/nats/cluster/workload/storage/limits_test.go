package storage

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// reporting returns a server whose Pod has a 200Mi volume and, from a LimitRange, 200Mi of memory.
func reporting(memory, file settled.Store) (observe.Servers, settled.Verdict) {
	size := resource.MustParse("200Mi")
	pod := &corev1.Pod{Spec: corev1.PodSpec{
		Containers: []corev1.Container{{
			Name: observe.Container, Resources: corev1.ResourceRequirements{Limits: corev1.ResourceList{"memory": size}},
		}},
		Volumes: []corev1.Volume{
			{Name: "data", VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{SizeLimit: &size}}},
		},
	}}
	return observe.Servers{{Name: "q-0", Pod: pod, StatefulSet: &appsv1.StatefulSet{}}},
		settled.Verdict{Servers: map[string]settled.ServerFacts{"q-0": {Memory: memory, File: file}}}
}

func mebibytes(used, reserved, limit int64) settled.Store {
	return settled.Store{Used: used << 20, Reserved: reserved << 20, Limit: limit << 20}
}

func TestCheckLimits(t *testing.T) {
	for name, tc := range map[string]struct {
		memory, file settled.Store
		limit, want  string
	}{
		"below usage":       {file: mebibytes(10, 0, 100), limit: "4Mi", want: "would be 4Mi, but q-0 stores 10Mi"},
		"below reservation": {memory: mebibytes(1, 10, 100), limit: "4Mi", want: "q-0 has reserved 10Mi"},
		"below accounts":    {file: settled.Store{Accounts: 8 << 20, Limit: 9 << 20}, limit: "4Mi", want: "needs 8Mi"},
		"equal to usage":    {file: mebibytes(10, 10, 100), limit: "10Mi"},
		"already exceeded":  {file: mebibytes(101, 0, 100), limit: "100Mi"},
		"above the Pod's":   {memory: mebibytes(0, 0, 100), limit: "1Gi", want: "limits the memory of q-0 to 200Mi"},
		"no response":       {limit: "1Gi"},
	} {
		servers, verdict := reporting(tc.memory, tc.file)
		limit := resource.MustParse(tc.limit)
		limits := v1beta1.JetStreamEffectiveLimits{MaxMemoryStore: &limit, MaxFileStore: &limit}
		rendered := render.Output{Servers: []render.Server{{Name: "q-0", Limits: limits}}}
		got := CheckLimits(v1beta1.NatsClusterSpec{}, rendered, servers, verdict)

		if got.Blocks() != (tc.want != "") || got.Blocks() && !strings.Contains(wait.Describe(got), tc.want) {
			t.Errorf("%s: got %+v, want %q", name, got, tc.want)
		}
	}
}

func TestPressure(t *testing.T) {
	for name, tc := range map[string]struct {
		memory, file   settled.Store
		previous, want string
	}{
		"enough space":    {file: mebibytes(82, 0, 100)},
		"near the limit":  {file: mebibytes(86, 0, 100), want: "q-0 uses over 80% of its maxFileStore of 100Mi"},
		"barely relieved": {file: mebibytes(82, 0, 100), previous: v1beta1.ReasonAlmostFull, want: "over 80%"},
		"relieved":        {file: mebibytes(79, 0, 100), previous: v1beta1.ReasonAlmostFull},
		"volume fills":    {file: mebibytes(190, 0, 1024), want: "over 80% of its volume of 200Mi"},
		"overcommitted":   {memory: mebibytes(0, 0, 1024), want: "maxMemoryStore of 1Gi but a memory limit of 200Mi"},
	} {
		servers, verdict := reporting(tc.memory, tc.file)
		got := Pressure(servers, verdict, &metav1.Condition{Reason: tc.previous})
		if (got == nil) != (tc.want == "") || got != nil && !strings.Contains(got.Message, tc.want) {
			t.Errorf("%s: got %+v, want %q", name, got, tc.want)
		}
	}
}
