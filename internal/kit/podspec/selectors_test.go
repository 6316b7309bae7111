package podspec_test

import (
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

func TestOnlyMissingSelectorsAreCompleted(t *testing.T) {
	g := gomega.NewWithT(t)
	peers := &metav1.LabelSelector{MatchLabels: map[string]string{"cluster": "a"}}
	everyPod := &metav1.LabelSelector{}
	declared := corev1.PodSpec{
		TopologySpreadConstraints: []corev1.TopologySpreadConstraint{{}, {LabelSelector: everyPod}},
		Affinity: &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{
			RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{{}},
		}},
	}
	original := declared.DeepCopy()

	pod := declared
	podspec.CompleteSelectors(&pod, peers)

	g.Expect(pod.TopologySpreadConstraints).To(
		gomega.Equal([]corev1.TopologySpreadConstraint{{LabelSelector: peers}, {LabelSelector: everyPod}}))
	g.Expect(pod.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution).To(
		gomega.Equal([]corev1.PodAffinityTerm{{LabelSelector: peers}}))
	g.Expect(&declared).To(gomega.Equal(original))
}
