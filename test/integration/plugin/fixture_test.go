//go:build integration

package plugin

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/sim/steadystate"
)

func TestMain(m *testing.M) {
	runAsPlugin()
	env.Parallel(m, 6)
}

const (
	timeout     = 10 * time.Minute
	garageImage = "dxflrs/garage:v2.5.0"
)

type fixture struct {
	env.Fixture
	kubeconfig string
	kubelet    *kubelet.Kubelet
	// unreachable makes port forwarding fail. The Pod IPs stay reachable, which the plugin must not use.
	unreachable atomic.Bool
}

// newFixture returns a namespace and a user with the plugin's documented ClusterRole.
func newFixture(t *testing.T) *fixture {
	t.Helper()
	t.Parallel()
	return newSerialFixture(t)
}

func newSerialFixture(tb testing.TB) *fixture {
	tb.Helper()
	f := &fixture{Fixture: env.NewFixture(tb, timeout)}
	role, err := os.ReadFile("../../../config/rbac/kubectl-holdfast.yaml")
	f.Must(err)
	f.become(env.Decode(tb, role)[0])
	return f
}

// become runs later commands as a user with the role, which must allow listing Pods.
func (f *fixture) become(role client.Object) {
	user := f.Env.UserWithRole(f.TB, role)
	f.kubeconfig = env.Kubeconfig(f.TB, user, f.Namespace)
	f.Eventually(func() error {
		_, err := kubernetes.NewForConfigOrDie(user).CoreV1().Pods(f.Namespace).List(f.Context(), metav1.ListOptions{})
		return err
	}).Should(gomega.Succeed())
}

func (f *fixture) ok(_ any, err error) {
	f.Helper()
	f.Must(err)
}

type result struct {
	code           int
	stdout, stderr string
}

// String returns all output with the line wrapping and alignment removed.
func (r result) String() string {
	return strings.Join(strings.Fields(fmt.Sprintf("exit %d: %s %s", r.code, r.stdout, r.stderr)), " ")
}

// run executes a command line. Text after " <<< " is its input.
func (f *fixture) run(line string) result {
	ctx, cancel := context.WithTimeout(f.Context(), timeout)
	defer cancel()
	line, input, _ := strings.Cut(line, " <<< ")
	streams, in, out, errOut := genericiooptions.NewTestIOStreams()
	in.WriteString(input)
	code := cli.Run(ctx, slices.Insert(strings.Fields(line), 1, "--kubeconfig="+f.kubeconfig), streams)
	return result{code: code, stdout: out.String(), stderr: errOut.String()}
}

func exitWith(code int, parts ...string) gomega.OmegaMatcher {
	all := []gomega.OmegaMatcher{gomega.HavePrefix("exit %d:", code)}
	for _, part := range parts {
		all = append(all, gomega.ContainSubstring(part))
	}
	return gomega.And(all...)
}

// expect runs a command once.
func (f *fixture) expect(line string, code int, parts ...string) result {
	f.Helper()
	r := f.run(line)
	f.Logf("$ kubectl holdfast %s\n%s%s", line, r.stdout, r.stderr)
	f.Expect(r.String()).To(exitWith(code, parts...))
	return r
}

// await repeats a read-only command until the cluster has reached the state that it should report.
func (f *fixture) await(line string, code int, parts ...string) (last result) {
	f.Helper()
	f.Eventually(func() string {
		r := f.run(line)
		if r != last {
			f.Logf("$ kubectl holdfast %s\n%s%s", line, r.stdout, r.stderr)
		}
		last = r
		return r.String()
	}).WithPolling(2 * time.Second).Should(exitWith(code, parts...))
	return last
}

func (f *fixture) file(content string) string {
	name := filepath.Join(f.TempDir(), "manifest.yaml")
	f.Must(os.WriteFile(name, []byte(content), 0o600))
	return name
}

func manifest(kind, name, spec string) string {
	kinds := kube.Kinds()
	i := slices.IndexFunc(kinds, func(k schema.GroupVersionKind) bool { return k.Kind == kind })
	return fmt.Sprintf("---\napiVersion: %s\nkind: %s\nmetadata: {name: %s}\nspec: {%s}\n",
		kinds[i].GroupVersion(), kind, name, strings.Join(strings.Fields(spec), " "))
}

// apply applies manifests, and records them in the annotation that kubectl uses.
func (f *fixture) apply(manifests string) (err error) {
	for _, object := range env.Decode(f.TB, []byte(manifests)) {
		object.SetNamespace(f.Namespace)
		object.SetAnnotations(map[string]string{})
		text, _ := object.MarshalJSON()
		object.SetAnnotations(map[string]string{corev1.LastAppliedConfigAnnotation: string(text)})
		err = errors.Join(err, f.Client.Apply(f.Context(), client.ApplyConfigurationFromUnstructured(object),
			client.FieldOwner("user")))
	}
	return err
}

// install creates the chart's Deployments, from which the plugin reads the operators' flags. They run no Pods.
func (f *fixture) install(chart, values string) {
	text, err := exec.CommandContext(f.Context(), os.Getenv("HOLDFAST_HELM"), "template", chart, "../../../charts/"+chart,
		"--namespace", f.Namespace, "--set", "watchNamespaces={"+f.Namespace+"},"+values).CombinedOutput()
	f.Expect(err).NotTo(gomega.HaveOccurred(), string(text))
	for _, object := range env.Decode(f.TB, text) {
		if object.GetKind() == "Deployment" {
			f.Must(f.Client.Create(f.Context(), object))
			f.Must(f.Client.Status().Patch(f.Context(), object, client.RawPatch(types.MergePatchType,
				[]byte(`{"status":{"replicas":1,"readyReplicas":1,"availableReplicas":1}}`))))
		}
	}
}

// awaitIdle waits until the cluster is healthy and up to date.
func (f *fixture) awaitIdle(name string) {
	f.Helper()
	f.Eventually(func(g gomega.Gomega) {
		if name == "garage" {
			c := env.Get(f, name, &v1beta2.GarageCluster{})
			g.Expect(steadystate.GarageReached(c)).To(gomega.BeTrue(), "%v", c.Status.Conditions)
			return
		}

		c := env.Get(f, name, &natscluster.NatsCluster{})
		g.Expect(c.Status.ObservedGeneration).To(gomega.Equal(c.Generation))
		g.Expect(steadystate.NATSReached(c)).To(gomega.BeTrue(), "%v", c.Status.Conditions)
	}).Should(gomega.Succeed())
}
