//go:build integration

package garagepools

import (
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestPodGetsItsLabelsBack(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t)
	f.bootstrap()

	before := f.pods()[0]
	pod := before.DeepCopy()
	for _, label := range []string{v1beta2.LabelKubernetesNode, v1beta2.LabelNode, v1beta2.LabelTier} {
		edit(f, pod, func(pod *corev1.Pod) { delete(pod.Labels, label) })
		f.round()
		f.Must(f.Client.Get(t.Context(), client.ObjectKeyFromObject(pod), pod))
		f.Expect(pod.Labels).To(gomega.HaveKeyWithValue(label, before.Labels[label]))
	}
}
