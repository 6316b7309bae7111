//go:build integration

package garageresources

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/integration/env/garageenv"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/ports"
	"github.com/holdfast-dev/holdfast/test/support/process"
	"github.com/holdfast-dev/holdfast/test/support/testca"
)

const traefikWait = 3 * time.Minute

// traefikClasses makes Traefik serve the IngressClass and the Gateway "public". It takes the namespace and the port.
const traefikClasses = `
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata: {name: public}
spec: {controller: traefik.io/ingress-controller}
---
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: public}
spec: {controllerName: traefik.io/gateway-controller}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: public, namespace: %s}
spec:
  gatewayClassName: public
  listeners: [{name: https, protocol: HTTPS, port: %d, tls: {certificateRefs: [{name: tls}]}}]
`

// A traefikFixture is a GarageCluster of one node, its operator, and Traefik.
type traefikFixture struct {
	env.Fixture
	// outside reaches Traefik under every host name, and verifies its certificate.
	outside *http.Client
}

func startBehindTraefik(t *testing.T) *traefikFixture {
	t.Helper()
	e := env.StartAnother(t) // other tests need an API server without the Gateway API
	f := &traefikFixture{Fixture: env.Fixture{
		Test: env.NewTest(t, traefikWait), Env: e, Client: e.Client, Namespace: e.Namespace(t),
	}}
	f.startTraefik()

	kubelet.Start(t, f.Env.Config, kubelet.Options{
		Namespace: f.Namespace, Servers: kubelet.DefaultGarageFromEnv(t), Job: garageenv.RunTask,
	})

	garageenv.Run(&f.Fixture, garageenv.NewProgram(t, "--resync-period=1s", "--drift-period=1s"))

	f.Create(v1beta2.KindGarageCluster, "garage",
		"storage: {replicas: 1, metadata: {size: 1Gi}, data: {size: 1Gi}}, replication: {factor: 1}",
		"s3Api: {rootDomain: .s3.example}, webApi: {rootDomain: .web.example}")
	f.Await(v1beta2.KindGarageCluster, "garage", v1beta1.ConditionReady, v1beta2.ReasonClusterReady)

	f.publishEndpoints("garage")
	return f
}

func (f *traefikFixture) startTraefik() {
	program := os.Getenv("HOLDFAST_TRAEFIK")
	crds := os.Getenv("HOLDFAST_GATEWAY_API")
	f.Expect([]string{program, crds}).NotTo(gomega.ContainElement(""), "set HOLDFAST_TRAEFIK and HOLDFAST_GATEWAY_API")
	_, err := envtest.InstallCRDs(f.Env.Config, envtest.CRDInstallOptions{Paths: []string{crds}, MaxTime: traefikWait})
	f.Must(err)

	from := time.Now().Add(-time.Hour)
	to := time.Now().Add(time.Hour)
	ca, err := testca.New("ingress", from, to)
	f.Must(err)
	pair, err := ca.Issue(from, to, "s3.example", "*.s3.example", "*.web.example", "www.example")
	f.Must(err)
	f.Add(&corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "tls"}, Type: corev1.SecretTypeTLS, Data: pair})

	port := ports.Reserve(f.TB, 1)[0]
	for _, object := range env.Decode(f.TB, fmt.Appendf(nil, traefikClasses, f.Namespace, port)) {
		f.Must(f.Client.Create(f.Context(), object))
	}

	address := net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
	f.run(exec.Command(program, "--entryPoints.https.address="+address, "--entryPoints.https.http.tls=true",
		"--entryPoints.https.http.sanitizePath=false", // as in docs/how-to/garage-ingress.md
		"--providers.kubernetesIngress", "--providers.kubernetesGateway", "--global.checkNewVersion=false", "--accessLog"))

	f.outside = &http.Client{Transport: &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: ca.Pool(), MinVersion: tls.VersionTLS12},
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, address)
		},
	}}
}

// run runs a program as a client of the API server until the test ends, and shows its output after a failure.
func (f *traefikFixture) run(cmd *exec.Cmd) {
	log, err := os.Create(filepath.Join(f.TempDir(), "log"))
	f.Must(err)
	cmd.Env = []string{"KUBECONFIG=" + env.Kubeconfig(f.TB, f.Env.Config, f.Namespace)}
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.SysProcAttr = process.DieWithParent()
	f.Must(cmd.Start())
	f.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have exited
		_ = cmd.Wait()
		_ = log.Close()
		if f.Failed() {
			output, _ := os.ReadFile(log.Name())
			f.Logf("%s", output)
		}
	})
}

// publishEndpoints does once what the EndpointSlice controller does for a Service with one Pod. That controller cannot
// run here, because the API server accepts the Pod's loopback address only as a name.
func (f *traefikFixture) publishEndpoints(name string) {
	service := env.Get(f, name, &corev1.Service{})
	var pods corev1.PodList
	f.Must(f.Client.List(f.Context(), &pods, client.InNamespace(f.Namespace),
		client.MatchingLabels(service.Spec.Selector)))
	f.Expect(pods.Items).To(gomega.HaveLen(1))
	pod := pods.Items[0]

	slice := &discoveryv1.EndpointSlice{
		ObjectMeta:  metav1.ObjectMeta{Name: name, Labels: map[string]string{discoveryv1.LabelServiceName: name}},
		AddressType: discoveryv1.AddressTypeFQDN,
		Endpoints: []discoveryv1.Endpoint{{
			Addresses:  []string{pod.Status.PodIP},
			Conditions: discoveryv1.EndpointConditions{Ready: new(true), Serving: new(true)},
		}},
	}

	for _, port := range service.Spec.Ports {
		isTarget := func(p corev1.ContainerPort) bool { return p.Name == port.TargetPort.StrVal }
		target := lists.FirstOrZero(pod.Spec.Containers[0].Ports, isTarget)
		slice.Ports = append(slice.Ports, discoveryv1.EndpointPort{Name: &port.Name, Port: &target.ContainerPort})
	}
	f.Add(slice)
}
