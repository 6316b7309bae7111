package env

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
)

// A DeployTool applies manifests in the fixture's namespace.
type DeployTool func(f *Fixture, manifests ...*unstructured.Unstructured)

// DeployTools has the ways in which users apply manifests. Argo CD runs the code of kubectl with these flags. Helm 4
// sends a plain server-side apply.
var DeployTools = map[string]DeployTool{
	"kubectl":             kubectlApply(),
	"kubectl server-side": kubectlApply("--server-side"),
	"Argo CD":             kubectlApply("--server-side", "--field-manager=argocd-controller", "--force-conflicts"),
	"plain server-side": func(f *Fixture, manifests ...*unstructured.Unstructured) {
		for _, manifest := range manifests {
			f.Must(f.Client.Apply(f.Context(), client.ApplyConfigurationFromUnstructured(manifest.DeepCopy()),
				client.FieldOwner("helm")))
		}
	},
}

func kubectlApply(flags ...string) DeployTool {
	return func(f *Fixture, manifests ...*unstructured.Unstructured) {
		f.Helper()
		f.KubectlWith(manifests, append([]string{"apply", "--validate=false"}, flags...)...)
	}
}

// KubectlWith runs the real kubectl as cluster administrator, with the manifests as its file.
func (f *Fixture) KubectlWith(manifests []*unstructured.Unstructured, args ...string) {
	f.Helper()
	var input bytes.Buffer
	for _, manifest := range manifests {
		text, err := manifest.MarshalJSON()
		f.Must(err)
		input.Write(text)
	}

	kubectl := exec.CommandContext(f.Context(), filepath.Join(os.Getenv(assetsVariable), "kubectl"), args...)
	kubectl.Args = append(kubectl.Args, "--filename=-", "--cache-dir="+filepath.Join(wrapperDir, "kubectl-cache"),
		"--kubeconfig="+Kubeconfig(f.TB, f.Env.Config, f.Namespace))
	kubectl.Stdin = &input
	out, err := kubectl.CombinedOutput()
	f.Expect(err).NotTo(gomega.HaveOccurred(), string(out))
}

// DeleteNamespace starts the deletion of the namespace, with the consent that the namespace guard needs.
func (f *Fixture) DeleteNamespace() {
	f.Helper()
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: f.Namespace}}
	f.Patch(namespace, fmt.Sprintf(`{"metadata":{"annotations":{%q:%q}}}`, common.AnnotationDeleteData, f.Namespace))
	f.Must(f.Client.Delete(f.Context(), namespace))
}

// AwaitSuccessor waits until the object has been created again, after its predecessor was read.
func (f *Fixture) AwaitSuccessor(kind string, predecessor client.Object) {
	f.Helper()
	f.Eventually(func(g gomega.Gomega) {
		next := f.Object(kind, predecessor.GetName())
		g.Expect(f.Client.Get(f.Context(), client.ObjectKeyFromObject(next), next)).To(gomega.Succeed())
		g.Expect(next.GetUID()).NotTo(gomega.Equal(predecessor.GetUID()))
	}).Should(gomega.Succeed(), "%s %s was not created again", kind, predecessor.GetName())
}
