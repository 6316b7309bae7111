//go:build linux && e2e

package hardened_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/test/cluster"
	"github.com/holdfast-dev/holdfast/test/cluster/images"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
)

// expectPlatformRefuses shows that each rule of the profile stops a Pod that ignores it.
func expectPlatformRefuses(u user) {
	acceptable := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: u.Namespace, Name: "no-pull-secret"},
		Spec: corev1.PodSpec{
			SecurityContext: podspec.Unprivileged(cluster.AssignedUID(u.Namespace)),
			Containers: []corev1.Container{{
				Name: "main", Image: cluster.InRegistry(images.BackupAgent), SecurityContext: podspec.Restricted(),
				Resources: corev1.ResourceRequirements{Limits: podspec.Resources("10m", "64Mi")},
			}},
		},
	}

	for refusal, change := range map[string]func(*corev1.PodSpec){
		"runAsUser and fsGroup": func(pod *corev1.PodSpec) { pod.SecurityContext.RunAsUser = new(int64(1000)) },
		"must specify limits":   func(pod *corev1.PodSpec) { pod.Containers[0].Resources.Limits = nil },
		"violates PodSecurity":  func(pod *corev1.PodSpec) { pod.SecurityContext.SeccompProfile = nil },
	} {
		pod := acceptable.DeepCopy()
		change(&pod.Spec)
		u.expect(u.Client.Create(u.Context(), pod, client.DryRunAll)).To(gomega.MatchError(gomega.ContainSubstring(refusal)))
	}

	u.Must(u.Client.Create(u.Context(), acceptable))
	u.Must(framework.Until(u.Context(), time.Minute, "the pull to fail", func(ctx context.Context) (bool, string) {
		err := u.Client.Get(ctx, client.ObjectKeyFromObject(acceptable), acceptable)
		return err == nil && pods.Stuck(acceptable), fmt.Sprint(acceptable.Status, err)
	}))
	u.expect(fmt.Sprint(acceptable.Status)).To(gomega.MatchRegexp("(?i)authoriz|ImagePullBackOff"))
	u.kubectl("delete pod " + acceptable.Name)
}

// expectAdmitted shows that the platform has changed the servers and their PVCs.
func expectAdmitted(u user) {
	var running corev1.PodList
	u.Must(u.Client.List(u.Context(), &running, client.InNamespace(u.Namespace)))
	u.expect(running.Items).NotTo(gomega.BeEmpty())

	for _, pod := range running.Items {
		u.expect(pod.Spec.Containers[0].Name).To(gomega.Equal(cluster.InjectedSidecar))
		u.expect(pod.Spec.Containers[1].Image).To(gomega.HavePrefix(cluster.Registry + "/approved/"))
		u.expect(*pod.Spec.SecurityContext.RunAsUser).To(gomega.Equal(cluster.AssignedUID(u.Namespace)))
	}

	var pvcs corev1.PersistentVolumeClaimList
	u.Must(u.Client.List(u.Context(), &pvcs, client.InNamespace(u.Namespace)))
	u.expect(pvcs.Items).NotTo(gomega.BeEmpty())
	for _, pvc := range pvcs.Items {
		u.expect(*pvc.Spec.StorageClassName).To(gomega.Equal(cluster.AdmittedClass))
		u.expect(pvc.Labels).To(gomega.HaveKeyWithValue(cluster.AdmittedLabel, "platform"))
	}
}

// expectSteadyState watches the audit log, which also has the requests that change nothing.
func expectSteadyState(u user) {
	// The Garage operator learns of the backup's blocks at its next count, and then updates the record on the
	// destination's PVCs. So the earlier steps are over only after that count, and a whole resync period without a write.
	const lull = 75 * time.Second
	const nextCount = 5*time.Minute + lull
	const quiet = 5 * time.Minute

	start := time.Now()
	u.step("settling")
	u.kubectl("wait garagecluster/garage --for=condition=FullyReplicated --timeout=10m")

	// A bucket's status learns of new objects only every ten minutes, or when the GarageBucket is edited.
	u.kubectl("annotate garagebuckets --all example.com/refresh=1")
	u.kubectl(fmt.Sprint("wait garagebucket/data --timeout=2m --for=jsonpath={.status.quotaUsage.objectCount}=", objects))

	var count int
	var since time.Time
	u.Must(framework.Until(u.Context(), 9*time.Minute, "the last writes", func(context.Context) (bool, string) {
		writes := u.writes()
		if len(writes) != count {
			count = len(writes)
			since = time.Now()
		}
		isCounted := time.Since(start) > nextCount
		return count > 0 && isCounted && time.Since(since) > lull, fmt.Sprint(writes[max(0, count-10):])
	}))

	u.step("steady state")
	before := u.Versions()
	gomega.NewWithT(u.T).Consistently(func() []string { return u.writes()[count:] }, quiet, 5*time.Second).
		Should(gomega.BeEmpty())
	u.expect(u.Versions()).To(gomega.Equal(before))
	u.step("done")
}

// writes returns the operators' write requests. It leaves out the status of GarageNodes, whose disk usage is that of
// the host. Versions compares their other fields.
func (u user) writes() []string {
	u.Helper()
	log, err := os.ReadFile(u.Cluster.AuditLog())
	u.Must(err)

	var writes []string
	for line := range bytes.Lines(log) {
		if !bytes.HasSuffix(line, []byte("\n")) {
			break // the API server is still writing it
		}

		var request struct {
			Verb, RequestURI string
			ObjectRef        struct{ Resource, Subresource string }
		}
		u.Must(json.Unmarshal(line, &request))
		if request.ObjectRef.Resource != "garagenodes" || request.ObjectRef.Subresource != "status" {
			writes = append(writes, request.Verb+" "+request.RequestURI)
		}
	}
	return writes
}
