//go:build integration

package backup

import (
	"github.com/onsi/gomega"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

func (f *fixture) expectServiceAccount() {
	const (
		spec = `destination: {s3: {endpoint: "https://s3.invalid", bucket: b, proxy: "http://proxy.invalid:3128"}}, ` +
			"path: a/b/c, garage: [{clusterRef: {name: demo}, buckets: {include: [photos]}}], job: {%s}"
		own = "serviceAccountName: cloud, runAsUser: 7, runAsGroup: 8, scratchVolume: {size: 1Ti, storageClassName: big}"
	)
	account := &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: "cloud"}}
	f.Add(account)

	jobs := func() (found []corev1.PodSpec) {
		var list batchv1.JobList
		f.Must(f.Client.List(f.Context(), &list, client.InNamespace(f.home)))
		for _, job := range list.Items {
			if metav1.GetControllerOf(&job).Name == "borrower" {
				found = append(found, job.Spec.Template.Spec)
			}
		}
		return found
	}

	f.create(f.home, restore, "anonymous", spec, "")
	f.await(f.home, restore, "anonymous", v1alpha1.ReasonInvalidSpec)
	f.delete(f.home, restore, "anonymous")

	f.create(f.home, restore, "borrower", spec, own)
	f.await(f.home, restore, "borrower", v1alpha1.ReasonDestinationNotReady)
	f.Expect(jobs()).To(gomega.BeEmpty())

	work := f.heldTask(task.Inspect, func() {
		f.Patch(account, `{"metadata": {"annotations": {"`+v1alpha1.AnnotationRunsJobs+`": "true"}}}`)
	})
	f.Expect(work.Destination.S3.PodIdentity).To(gomega.BeTrue())
	f.Expect(work.Destination.S3.Proxy).To(gomega.Equal("http://proxy.invalid:3128"))

	pod := jobs()[0]
	f.Expect(pod.ServiceAccountName).To(gomega.Equal("cloud"))
	f.Expect(pod.AutomountServiceAccountToken).To(gomega.HaveValue(gomega.BeFalse()))
	f.Expect(pod.Containers[0].Env).To(gomega.ContainElement(gomega.HaveField("Name", "AWS_EC2_METADATA_DISABLED")))
	security := pod.SecurityContext
	f.Expect([]int64{*security.RunAsUser, *security.RunAsGroup, *security.FSGroup}).To(gomega.Equal([]int64{7, 8, 8}))

	scratch := pod.Volumes[1].Ephemeral.VolumeClaimTemplate.Spec
	f.Expect(scratch.Resources.Requests.Storage().String()).To(gomega.Equal("1Ti"))
	f.Expect(scratch.StorageClassName).To(gomega.HaveValue(gomega.Equal("big")))
	f.Expect(work.ScratchOnNode).To(gomega.BeFalse())
	f.delete(f.home, restore, "borrower")
}
