package status

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
)

func TestReadyNeedsAnEndpointInEachService(t *testing.T) {
	pod := func(ready corev1.ConditionStatus, member string) *corev1.Pod {
		p := &corev1.Pod{}
		p.Labels = map[string]string{v1beta2.LabelS3Member: member}
		p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: ready}}
		return p
	}
	serves := pod(corev1.ConditionTrue, "true")
	unready := pod(corev1.ConditionFalse, "true")
	outside := pod(corev1.ConditionTrue, "")

	for name, tc := range map[string]struct {
		pods                 []*corev1.Pod
		lastIsGateway, isNew bool
		empty                bool
		phase                v1beta2.Phase
	}{
		"one Pod is enough":  {pods: []*corev1.Pod{unready, outside, serves}, phase: v1beta2.PhaseRunning},
		"nodes without Pods": {phase: v1beta2.PhaseRunning},
		"no Pod is Ready":    {pods: []*corev1.Pod{unready, unready, unready}, empty: true, phase: v1beta2.PhaseDegraded},
		"no Pod was added":   {pods: []*corev1.Pod{outside, outside, outside}, empty: true, phase: v1beta2.PhaseDegraded},
		"a new cluster": {
			pods: []*corev1.Pod{outside, outside, outside}, isNew: true, empty: true, phase: v1beta2.PhasePending,
		},
		"only a gateway serves": {
			pods: []*corev1.Pod{outside, unready, serves}, lastIsGateway: true, empty: true, phase: v1beta2.PhaseDegraded,
		},
		"no gateway serves": {
			pods: []*corev1.Pod{serves, serves, unready}, lastIsGateway: true, empty: true, phase: v1beta2.PhaseRunning,
		},
	} {
		r := healthyReport()
		for i, p := range tc.pods {
			(*r.Nodes)[i].Pod = p
		}
		if tc.lastIsGateway {
			(*r.Nodes)[2].GarageNode.Spec.Gateway = new(true)
			r.Wanted = r.Wanted[:2]
		}
		if !tc.isNew {
			r.Cluster.Status.Phase = v1beta2.PhaseRunning
		}
		want := v1beta2.ReasonClusterReady
		if tc.empty {
			want = v1beta2.ReasonNoServiceEndpoints
		}

		got, _ := r.all()

		if ready := meta.FindStatusCondition(got.Conditions, v1beta2.ConditionReady); ready.Reason != want {
			t.Errorf("%s: Ready = %+v, want %s", name, ready, want)
		}
		if got.Phase != tc.phase {
			t.Errorf("%s: phase = %s, want %s", name, got.Phase, tc.phase)
		}
	}
}
