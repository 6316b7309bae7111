//go:build integration

package crd

import (
	"os"
	"os/exec"
	"testing"

	"github.com/onsi/gomega"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apimeta "k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/audit"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// A guardLab is a Kubernetes cluster of its own, in which no operator runs and no cluster resource exists.
type guardLab struct {
	env.Fixture
	// auditor may read namespaces and policies, and delete nothing.
	auditor client.Client
}

func (l *guardLab) helm(args ...string) {
	l.Helper()
	helm := exec.CommandContext(l.Context(), os.Getenv("HOLDFAST_HELM"), args...)
	helm.Env = []string{"HOME=" + l.TempDir(), "KUBECONFIG=" + env.Kubeconfig(l.TB, l.Env.Config, l.Namespace)}
	out, err := helm.CombinedOutput()
	l.Expect(err).NotTo(gomega.HaveOccurred(), string(out))
}

func (l *guardLab) install(system string, flags ...string) {
	l.Helper()
	args := []string{"upgrade", "--install", system, "../../../charts/holdfast-" + system, "--set=crds.install=false"}
	for _, key := range charts[system].valuesKeys {
		args = append(args, "--set="+key+".image.repository=registry.example.com/controller")
	}
	l.helm(append(args, flags...)...)
}

// withPVC returns a new namespace that has a PVC with the given metadata.
func (l *guardLab) withPVC(metadata metav1.ObjectMeta) *corev1.Namespace {
	l.Helper()
	in := l.In(l.Env.Namespace(l.TB))
	pvc := in.Build("PersistentVolumeClaim", "data", "accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}")
	pvc.SetLabels(metadata.Labels)
	pvc.SetAnnotations(metadata.Annotations)
	in.Add(pvc)
	return &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: in.Namespace}}
}

// awaitVerdict waits until a dry run of the deletion is refused or allowed, and checks that the audit agrees.
func (l *guardLab) awaitVerdict(namespace *corev1.Namespace, group string, isRefused bool) {
	l.Helper()
	l.Eventually(func() bool { return l.Client.Delete(l.Context(), namespace, client.DryRunAll) != nil }).
		Should(gomega.Equal(isRefused))
	for _, user := range []client.Client{l.Client, l.auditor} {
		l.Expect(audit.IsNamespaceGuarded(l.Context(), user, namespace.Name, group)).To(gomega.Equal(isRefused))
	}
}

func TestNamespaceGuard(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	const natsGroup, garageGroup = "nats.mikluko.io", "garage.rajsingh.info"
	e := env.StartAnotherWithoutPolicies(t)
	if err := e.Client.List(t.Context(), &admissionv1.ValidatingAdmissionPolicyList{}); apimeta.IsNoMatchError(err) {
		return // "make compat" also runs versions that serve no policies
	}
	l := &guardLab{Fixture: env.Fixture{Test: env.NewTest(t, wait), Env: e, Client: e.Client, Namespace: e.Namespace(t)}}
	var err error
	l.auditor, err = client.New(e.UserWithRole(t, &rbacv1.ClusterRole{Rules: []rbacv1.PolicyRule{
		{APIGroups: []string{"", admissionv1.GroupName}, Resources: []string{"*"}, Verbs: []string{"get"}},
	}}), client.Options{})
	l.Must(err)
	natsVolume := metav1.ObjectMeta{Labels: map[string]string{natscluster.LabelCluster: "demo"}}
	nats := l.withPVC(natsVolume)
	garage := l.withPVC(metav1.ObjectMeta{Labels: map[string]string{v1beta2.LabelCluster: "objects"}})
	adopted := l.withPVC(metav1.ObjectMeta{Annotations: map[string]string{v1beta2.AnnotationDiskSettings: "{}"}})

	t.Log("Without the charts, nothing protects a namespace.")
	l.awaitVerdict(nats, natsGroup, false /* isRefused */)

	l.install("nats")
	l.install("garage")
	l.awaitVerdict(nats, natsGroup, true /* isRefused */)
	l.awaitVerdict(garage, garageGroup, true /* isRefused */)
	l.awaitVerdict(adopted, garageGroup, true /* isRefused */)
	l.Expect(l.Client.Delete(t.Context(), nats)).To(gomega.MatchError(gomega.And(
		gomega.ContainSubstring("NatsCluster demo, for example on PVC data"),
		gomega.ContainSubstring("--overwrite "+common.AnnotationDeleteData+"="+nats.Name))))
	l.Must(l.Client.Delete(t.Context(), l.withPVC(metav1.ObjectMeta{})))
	l.Must(l.Client.Delete(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: e.Namespace(t)}}))

	t.Log("Only the namespace's own name is a consent.")
	l.Patch(garage, `{"metadata":{"annotations":{"`+common.AnnotationDeleteData+`":"true"}}}`)
	l.Expect(l.Client.Delete(t.Context(), garage)).To(gomega.MatchError(gomega.ContainSubstring("has no effect")))
	l.Patch(garage, `{"metadata":{"annotations":{"`+common.AnnotationDeleteData+`":"`+garage.Name+`"}}}`)
	l.awaitVerdict(garage, garageGroup, false /* isRefused */)
	l.Must(l.Client.Delete(t.Context(), garage))

	t.Log("The chart value allows everything, and leaves the binding.")
	l.install("nats", "--set=policies.allowNamespaceDeletion=true")
	l.awaitVerdict(nats, natsGroup, false /* isRefused */)
	l.install("nats", "--set=policies.allowNamespaceDeletion=false")
	l.awaitVerdict(nats, natsGroup, true /* isRefused */)

	t.Log("The API server still sees new and deleted PVCs after an uninstall, and after a reinstall.")
	l.install("garage", "--set=policies.install=false")
	l.helm("uninstall", "nats", "garage")
	l.Consistently(func() error { return l.Client.Delete(t.Context(), adopted, client.DryRunAll) }, "3s").
		ShouldNot(gomega.Succeed(), "the API server refreshes its policies once a second")
	l.awaitVerdict(l.withPVC(natsVolume), natsGroup, true /* isRefused */)
	l.install("nats")
	l.awaitVerdict(l.withPVC(natsVolume), natsGroup, true /* isRefused */)

	pvc := l.In(nats.Name).Object("PersistentVolumeClaim", "data")
	l.Patch(pvc, `{"metadata":{"finalizers":null}}`)
	l.Must(l.Client.Delete(t.Context(), pvc))
	l.Eventually(func() error { return l.Client.Delete(t.Context(), nats) }).Should(gomega.Succeed())
}
