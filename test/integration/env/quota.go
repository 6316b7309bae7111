package env

import (
	"fmt"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// RefusePod adds a ResourceQuota that admits no Pod, and deletes the Pod of a StatefulSet. It records the API server's
// refusal as the StatefulSet controller does.
func (f *Fixture) RefusePod(statefulSet string) (lift func()) {
	f.Helper()
	none := corev1.ResourceList{corev1.ResourcePods: resource.MustParse("0")}
	quota := &corev1.ResourceQuota{ObjectMeta: metav1.ObjectMeta{Namespace: f.Namespace, Name: "full"}}
	quota.Spec.Hard = none
	f.Must(f.Client.Create(f.Context(), quota))
	quota.Status = corev1.ResourceQuotaStatus{Hard: none, Used: none}
	f.Must(f.Client.Status().Update(f.Context(), quota))

	f.deleteRefusedPod(statefulSet, "exceeded quota")
	return func() { f.Must(f.Client.Delete(f.Context(), quota)) }
}

const initContainerPolicy = `
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: %[1]s}
spec:
  matchConstraints:
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: %[1]s}}
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}]
  validations: [{expression: "!has(object.spec.initContainers)", message: unknown image}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: %[1]s}
spec: {policyName: %[1]s, validationActions: [Deny]}
`

// RefuseInitContainers is like RefusePod, with a policy that admits the namespace's Pods without init containers.
func (f *Fixture) RefuseInitContainers(statefulSet string) {
	f.Helper()
	for _, object := range Decode(f.TB, fmt.Appendf(nil, initContainerPolicy, f.Namespace)) {
		f.Must(f.Client.Create(f.Context(), object))
	}
	f.deleteRefusedPod(statefulSet, "unknown image")
}

func (f *Fixture) deleteRefusedPod(statefulSet, cause string) {
	f.Helper()
	pod := Get(f, statefulSet+"-0", &corev1.Pod{})
	var refusal error
	f.Eventually(func() error {
		probe := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: f.Namespace, Name: pod.Name}, Spec: pod.Spec}
		refusal = f.Client.Create(f.Context(), probe, client.DryRunAll)
		return refusal
	}).Should(gomega.MatchError(gomega.ContainSubstring(cause)))

	f.Must(f.Client.Delete(f.Context(), pod))
	f.Must(f.Client.Create(f.Context(), &corev1.Event{
		ObjectMeta:     metav1.ObjectMeta{Namespace: f.Namespace, Name: "refusal"},
		InvolvedObject: corev1.ObjectReference{Namespace: f.Namespace, UID: Get(f, statefulSet, &appsv1.StatefulSet{}).UID},
		Type:           corev1.EventTypeWarning,
		Reason:         "FailedCreate",
		Message:        fmt.Sprintf("create Pod %s in StatefulSet %s failed error: %v", pod.Name, statefulSet, refusal),
	}))
}

// AwaitRefusal waits until the object asks its user to deal with the quota of RefusePod.
func (f *Fixture) AwaitRefusal(kind, name string) {
	f.Helper()
	f.Eventually(f.Waits).WithArguments(kind, name).Should(gomega.ContainElement(gomega.And(
		gomega.HaveField("Gate", "PodAdmitted"),
		gomega.HaveField("NeedsUser", true),
		gomega.HaveField("Cause", gomega.ContainSubstring("exceeded quota")))))
}
