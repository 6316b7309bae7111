//go:build integration

package chart

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/onsi/gomega"
	authenticationv1 "k8s.io/api/authentication/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/client-go/util/cert"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/ports"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// wait is the timeout of every asynchronous assertion.
const wait = 3 * time.Minute

// An installation is an applied chart with a kubeconfig for its ServiceAccount.
type installation struct {
	env.Test
	chart
	env        *env.Env
	namespace  string
	objects    objects
	binary     string
	kubeconfig string
	// webhook is the address of the webhook server. If it is empty, each replica gets its own.
	webhook string
}

// install applies the chart and builds its program.
func install(tb testing.TB, c chart, namespace string, values map[string]any) *installation {
	tb.Helper()
	return installObjects(tb, c, namespace, c.withCRDs().rendered(tb, namespace, values))
}

func newInstallation(tb testing.TB, c chart, namespace string) *installation {
	tb.Helper()
	in := &installation{
		Test: env.Test{TB: tb, WithT: gomega.NewWithT(tb)}, chart: c, env: env.Start(tb), namespace: namespace,
	}
	in.SetDefaultEventuallyTimeout(wait)
	in.SetDefaultEventuallyPollingInterval(200 * time.Millisecond)
	return in
}

func installObjects(tb testing.TB, c chart, namespace string, found objects) *installation {
	tb.Helper()
	in := newInstallation(tb, c, namespace)
	in.objects = found

	for _, object := range in.objects {
		if object.GetAnnotations()["helm.sh/hook"] != "" {
			continue
		}
		if err := in.env.Client.Apply(tb.Context(), client.ApplyConfigurationFromUnstructured(object.DeepCopy()),
			client.ForceOwnership, client.FieldOwner("helm")); err != nil {
			tb.Fatalf("%s %s: in.env.Client.Apply() error = %v, want nil", object.GetKind(), object.GetName(), err)
		}
	}

	in.build()
	return in
}

// build compiles the program and writes its kubeconfig.
func (in *installation) build() {
	in.Helper()
	dir := in.TempDir()
	in.binary = filepath.Join(dir, in.program)

	// As in a release, the binary has no debug information.
	build := exec.CommandContext(in.Context(), "go", "build", "-ldflags=-s -w", "-o", in.binary,
		"../../../cmd/"+in.program)
	if output, err := build.CombinedOutput(); err != nil {
		in.Fatalf("%v\n%s", err, output)
	}
	in.kubeconfig = filepath.Join(dir, "kubeconfig")
	in.writeKubeconfig(in.env.Config.Host, in.env.Config.CAData)
}

// token returns a ServiceAccount token that is valid for one hour.
func (in *installation) token(account *corev1.ServiceAccount) string {
	in.Helper()
	request := &authenticationv1.TokenRequest{
		Spec: authenticationv1.TokenRequestSpec{ExpirationSeconds: ptr.To[int64](3600)},
	}
	in.Must(in.env.Client.SubResource("token").Create(in.Context(), account, request))
	return request.Status.Token
}

// writeKubeconfig writes a kubeconfig for the chart's ServiceAccount.
func (in *installation) writeKubeconfig(server string, authority []byte) {
	in.Helper()
	config := clientcmdapi.NewConfig()
	config.Clusters["c"] = &clientcmdapi.Cluster{Server: server, CertificateAuthorityData: authority}
	config.AuthInfos["a"] = &clientcmdapi.AuthInfo{Token: in.token(only[*corev1.ServiceAccount](in.TB, in.objects))}
	config.Contexts["x"] = &clientcmdapi.Context{Cluster: "c", AuthInfo: "a"}
	config.CurrentContext = "x"
	in.Must(clientcmd.WriteToFile(*config, in.kubeconfig))
}

// A replica is one process of the controller.
type replica struct {
	in              *installation
	cmd             *exec.Cmd
	output          bytes.Buffer
	metrics, health string
	authority       []byte // CA of the metrics certificate
	ended           bool
}

// run starts a replica with the Deployment's flags, plus local addresses, a metrics certificate and the Lease
// namespace.
func (in *installation) run() *replica {
	in.Helper()
	r := &replica{in: in, metrics: ports.Address(in.TB), health: ports.Address(in.TB)}
	certificates := in.TempDir()
	certificate, private, err := cert.GenerateSelfSignedCertKey("127.0.0.1", nil, nil)
	in.Must(err)
	in.Must(os.WriteFile(filepath.Join(certificates, "tls.crt"), certificate, 0o600))
	in.Must(os.WriteFile(filepath.Join(certificates, "tls.key"), private, 0o600))
	r.authority = certificate
	flags := append(args(in.TB, in.objects), "--metrics-cert-dir="+certificates, "--metrics-bind-address="+r.metrics,
		"--health-probe-bind-address="+r.health,
		"--leader-election-namespace="+in.namespace)
	if slices.Contains(flags, "--webhook-bind-address=:9443") {
		flags = append(flags, "--webhook-bind-address="+cmp.Or(in.webhook, ports.Address(in.TB)))
	}
	r.cmd = exec.Command(in.binary, flags...)

	// Do not inherit the environment: GOGC would distort the memory benchmarks.
	r.cmd.Env = append(environment(in.TB, in.objects), "KUBECONFIG="+in.kubeconfig, "POD_NAMESPACE="+in.namespace)
	r.cmd.Stdout = &r.output
	r.cmd.Stderr = &r.output
	r.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}

	in.Must(r.cmd.Start())
	in.Cleanup(func() {
		r.stop(syscall.SIGTERM)
		output := r.output.String()
		if in.Failed() {
			in.Logf("%v wrote:\n%s", r.cmd.Args, output)
		}

		// An API server without WatchList uses the same word, and the client then falls back to a plain list.
		if strings.Contains(strings.ReplaceAll(output, "sendInitialEvents is forbidden", ""), "forbidden") {
			in.Errorf("the controller lacks RBAC permissions:\n%s", output)
		}
	})

	in.Eventually(func() error { return checkStatusOK("http://" + r.health + "/readyz") }).Should(gomega.Succeed())
	return r
}

func (r *replica) stop(signal syscall.Signal) {
	if !r.ended {
		r.ended = true
		_ = r.cmd.Process.Signal(signal)
		_ = r.cmd.Wait()
	}
}

func checkStatusOK(url string) error {
	response, err := http.Get(url)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s returned %s", url, response.Status)
	}
	return nil
}

// expectReconciled creates a resource and waits for its status, which exercises the RBAC permissions for creation.
func (in *installation) expectReconciled(namespace, name string) {
	in.Helper()
	in.expectReasons(in.newResource(namespace, name), in.reasons...)
}

// expectReasons creates object and waits until its conditions have the given reasons.
func (in *installation) expectReasons(object client.Object, reasons ...string) {
	in.Helper()
	in.Must(in.env.Client.Create(in.Context(), object))
	in.Eventually(func() ([]string, error) { return in.conditionReasons(object) }).Should(gomega.ContainElements(reasons))
}

// expectCondition creates object, and waits for a condition with the type and reason whose message contains cause.
func (in *installation) expectCondition(object client.Object, conditionType, reason, cause string) {
	in.Helper()
	in.Must(in.env.Client.Create(in.Context(), object))
	in.Eventually(func() ([]any, error) { return in.conditionsOf(object) }).Should(gomega.ContainElement(gomega.And(
		gomega.HaveKeyWithValue("type", conditionType),
		gomega.HaveKeyWithValue("reason", reason),
		gomega.HaveKeyWithValue("message", gomega.ContainSubstring(cause)),
	)))
}

// conditionsOf returns object's current conditions.
func (in *installation) conditionsOf(object client.Object) ([]any, error) {
	in.Helper()
	gvk, err := in.env.Client.GroupVersionKindFor(object)
	in.Must(err)
	seen := &unstructured.Unstructured{}
	seen.SetGroupVersionKind(gvk)
	if err := in.env.Client.Get(in.Context(), client.ObjectKeyFromObject(object), seen); err != nil {
		return nil, err
	}
	conditions, _, err := unstructured.NestedSlice(seen.Object, "status", "conditions")
	return conditions, err
}

// conditionReasons returns the reasons of object's current conditions.
func (in *installation) conditionReasons(object client.Object) (reasons []string, err error) {
	in.Helper()
	conditions, err := in.conditionsOf(object)
	for _, condition := range conditions {
		reason, _, _ := unstructured.NestedString(condition.(map[string]any), "reason")
		reasons = append(reasons, reason)
	}
	return reasons, err
}

func (in *installation) leader() string {
	in.Helper()
	var leases coordinationv1.LeaseList
	in.Must(in.env.Client.List(in.Context(), &leases, client.InNamespace(in.namespace)))
	if len(leases.Items) != 1 || !slices.ContainsFunc(args(in.TB, in.objects), func(arg string) bool {
		return arg == "--leader-election-id="+leases.Items[0].Name
	}) {
		return ""
	}
	return ptr.Deref(leases.Items[0].Spec.HolderIdentity, "")
}

// TestTwoReplicas checks leader failover and metrics authorization with the default values.
func TestTwoReplicas(t *testing.T) {
	tier.FullOnly(t)
	forEachChart(t, expectFailover)
}

func expectFailover(t *testing.T, c chart) {
	t.Helper()
	e := env.Start(t)
	in := install(t, c, e.Namespace(t), map[string]any{})
	first := in.run()
	in.Eventually(in.leader).ShouldNot(gomega.BeEmpty())

	led := in.leader()
	second := in.run()
	in.expectReconciled(e.Namespace(t), "one")

	c.everywhere(in)
	if now := in.leader(); now != led {
		t.Errorf("leader changed from %s to %s", led, now)
	}

	stranger := in.account("stranger")
	reader := in.scraper()
	for who, bearer := range map[string]string{"anonymous": "", "unauthorized": in.token(stranger)} {
		if status, _ := in.scrape(first, bearer); status != http.StatusUnauthorized && status != http.StatusForbidden {
			t.Errorf("%s metrics request returned %d, want 401 or 403", who, status)
		}
	}
	if status, body := in.scrape(first, in.token(reader)); status != http.StatusOK || !strings.Contains(body, in.metric) {
		t.Errorf("%d %s", status, body)
	}

	first.stop(syscall.SIGKILL)
	in.Eventually(in.leader).ShouldNot(gomega.Or(gomega.Equal(led), gomega.BeEmpty()))
	in.expectReconciled(e.Namespace(t), "two")
	second.stop(syscall.SIGTERM)
	if code := second.cmd.ProcessState.ExitCode(); code != 0 || in.leader() != "" {
		t.Errorf("exit code %d and leader %q, want 0 and a released Lease", code, in.leader())
	}
}

func (in *installation) account(name string) *corev1.ServiceAccount {
	in.Helper()
	account := &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Namespace: in.namespace, Name: name}}
	in.Must(in.env.Client.Create(in.Context(), account))
	return account
}

// scraper creates a ServiceAccount that may get /metrics.
func (in *installation) scraper() *corev1.ServiceAccount {
	in.Helper()
	account := in.account("scraper")
	role := &rbacv1.ClusterRole{
		ObjectMeta: metav1.ObjectMeta{GenerateName: "scraper-"},
		Rules:      []rbacv1.PolicyRule{{NonResourceURLs: []string{"/metrics"}, Verbs: []string{"get"}}},
	}
	in.Must(in.env.Client.Create(in.Context(), role))
	in.Must(in.env.Client.Create(in.Context(), &rbacv1.ClusterRoleBinding{
		ObjectMeta: metav1.ObjectMeta{GenerateName: "scraper-"},
		RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: role.Name},
		Subjects:   []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Namespace: account.Namespace, Name: account.Name}},
	}))
	return account
}

// scrape requests the replica's metrics.
func (in *installation) scrape(r *replica, bearer string) (status int, body string) {
	in.Helper()
	request, err := http.NewRequestWithContext(in.Context(), http.MethodGet, "https://"+r.metrics+"/metrics", nil)
	in.Must(err)
	if bearer != "" {
		request.Header.Set("Authorization", "Bearer "+bearer)
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(r.authority)
	httpClient := &http.Client{
		Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12}},
	}
	response, err := httpClient.Do(request)
	in.Must(err)
	defer func() { _ = response.Body.Close() }()
	content, err := io.ReadAll(response.Body)
	in.Must(err)
	return response.StatusCode, string(content)
}

// TestWatchedNamespaces checks that a controller limited to two namespaces reconciles them and ignores a third.
func TestWatchedNamespaces(t *testing.T) {
	tier.FullOnly(t)
	forEachChart(t, expectWatchedNamespaces)
}

func expectWatchedNamespaces(t *testing.T, c chart) {
	t.Helper()
	e := env.Start(t)
	one := e.Namespace(t)
	other := e.Namespace(t)
	elsewhere := e.Namespace(t)
	values := c.variants(one, other)["customized"] // exercises the non-default flags
	values["watchNamespaces"] = []any{one, other}
	in := install(t, c, e.Namespace(t), values)
	stranger := c.newResource(elsewhere, "stranger")
	in.Must(e.Client.Create(t.Context(), stranger))

	in.run()
	in.expectReconciled(one, "one")
	in.expectReconciled(other, "two")

	c.watching(in, one, other, elsewhere)
	output, err := in.conditionReasons(stranger)
	if err != nil {
		t.Fatalf("in.conditionReasons() error = %v, want nil", err)
	}
	if len(output) > 0 {
		t.Errorf("len(output) = %v, want 0: %q", len(output), output)
	}
}
