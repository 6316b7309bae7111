package jobs

import (
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
)

func TestJobGetsThePodDefaults(t *testing.T) {
	g := gomega.NewWithT(t)
	backup := &v1alpha1.HoldfastBackup{}
	r := Runner{Agent: Agent{Image: "holdfast/agent"}}
	r.Owner = backup
	r.Status = &backup.Status.OperationStatus
	g.Expect(r.Defaults.Parse(`{registry: a.example, imagePullSecrets: [{name: shared}], assignedUIDs: true,
  resources: {limits: {cpu: 1, memory: 1Gi}}}`)).To(gomega.Succeed())

	own := []corev1.LocalObjectReference{{Name: "own"}}
	pod := r.render(Spec{Template: v1alpha1.JobTemplate{ImagePullSecrets: own}}).Spec.Template.Spec
	g.Expect(pod.Containers[0].Image).To(gomega.Equal("a.example/holdfast/agent"))
	g.Expect(pod.Containers[0].Resources.Limits).To(gomega.HaveLen(2))
	g.Expect(pod.ImagePullSecrets).To(gomega.Equal([]corev1.LocalObjectReference{{Name: "own"}, {Name: "shared"}}))
	g.Expect(pod.SecurityContext.RunAsUser).To(gomega.BeNil())
}

func TestAutoscalersKeepTheNodeOfAJobUnlessTheUserObjects(t *testing.T) {
	g := gomega.NewWithT(t)
	backup := &v1alpha1.HoldfastBackup{}
	var r Runner
	r.Owner = backup
	r.Status = &backup.Status.OperationStatus

	g.Expect(r.render(Spec{}).Spec.Template.Annotations).To(gomega.Equal(map[string]string{
		"karpenter.sh/do-not-disrupt": "true", "cluster-autoscaler.kubernetes.io/safe-to-evict": "false",
	}))

	template := v1alpha1.JobTemplate{PodAnnotations: map[string]string{"karpenter.sh/do-not-disrupt": "false"}}
	g.Expect(r.render(Spec{Template: template}).Spec.Template.Annotations).
		To(gomega.HaveKeyWithValue("karpenter.sh/do-not-disrupt", "false"))
}
