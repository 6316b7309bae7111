//go:build integration

package natscluster

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	mqtt "github.com/eclipse/paho.mqtt.golang"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	clustercontroller "github.com/holdfast-dev/holdfast/internal/nats/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/callout"
	"github.com/holdfast-dev/holdfast/test/support/process"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func extraConfigSecret(cluster *v1beta1.NatsCluster, text string) *corev1.Secret {
	cluster.Spec.ExtraConfig.SecretKeyRef = v1beta1.SecretKeyReference{Name: "extra", Key: "config.yaml"}
	secret := secretNamed("extra")
	secret.Data = map[string][]byte{"config.yaml": []byte(text)}
	return secret
}

const staticUser = `authorization: {timeout: 60, users: [{user: app, password: "$s3cret"}]}`

func TestWebSocketMQTTAndStaticUsers(t *testing.T) {
	t.Parallel()
	l := start(t)
	cluster := withJetStream("demo", 1)
	cluster.Spec.WebSocket = &v1beta1.AdvertisedListener{}
	cluster.Spec.MQTT = &v1beta1.Listener{}
	cluster.Spec.MaxPayload = new(resource.MustParse("4Mi"))
	cluster.Spec.Service = &v1beta1.ServiceTemplate{Type: corev1.ServiceTypeLoadBalancer}
	cluster.Spec.ExtraConfig.Inline = &runtime.RawExtension{Raw: []byte(`{"mappings": {"sensors.a": "mapped"}}`)}

	l.Add(extraConfigSecret(cluster, staticUser), cluster)
	l.untilSteady("demo")
	l.Expect(env.Get(l, "demo", &corev1.Service{}).Spec.Type).To(gomega.Equal(corev1.ServiceTypeLoadBalancer))
	l.Expect(l.config("demo-0")).NotTo(gomega.HaveKey("authorization"))

	ip := l.kubelet.Addr("demo-0-0")
	app := endpoint{l.clientURL("demo-0"), nats.UserInfo("app", "$s3cret")}
	_, err := nats.Connect(app.url, nats.Timeout(time.Minute))
	l.Expect(err).To(gomega.MatchError(gomega.ContainSubstring("Authorization Violation")))
	l.expectEcho(endpoint{"ws://" + ip + ":8080", app.user}, app, 2<<20)

	subscriber := l.dial(app)
	defer subscriber.Close()
	received, err := subscriber.SubscribeSync("mapped")
	l.Expect(errors.Join(err, subscriber.FlushTimeout(wait))).To(gomega.Succeed())

	device := mqtt.NewClient(mqtt.NewClientOptions().AddBroker("tcp://" + ip + ":1883").SetClientID("device").
		SetUsername("app").SetPassword("$s3cret").SetConnectRetry(true).SetConnectRetryInterval(time.Second))
	defer device.Disconnect(0)
	l.Expect(device.Connect().WaitTimeout(wait)).To(gomega.BeTrue())

	device.Publish("sensors/a", 1, false, "21.5")
	l.Expect(received.NextMsg(wait)).To(gomega.HaveField("Data", []byte("21.5")))
}

// An auth callout service decides which clients can connect.
func TestAuthCallout(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	cluster := plain("demo", 1)
	signer, err := nkeys.CreateAccount()
	l.Expect(err).NotTo(gomega.HaveOccurred())
	issuer, _ := signer.PublicKey()
	l.Add(extraConfigSecret(cluster, `authorization: {timeout: 60, users: [{user: auth, password: auth}],
  auth_callout: {issuer: `+issuer+`, auth_users: [auth]}}`), cluster)

	l.untilSteady("demo")
	service := l.dial(endpoint{l.clientURL("demo-0"), nats.UserInfo("auth", "auth")})
	defer service.Close()
	l.Expect(callout.Service{Issuer: signer, Account: "$G"}.Serve(service)).To(gomega.Succeed())

	app := endpoint{l.clientURL("demo-0"), nats.Token(callout.Token)}
	l.expectEcho(app, app, 10)

	_, err = nats.Connect(app.url, nats.Token("wrong"), nats.Timeout(time.Minute))
	l.Expect(err).To(gomega.MatchError(gomega.ContainSubstring("Authorization Violation")))
}

// A running cluster gets a JetStream domain, as it must before it becomes a leaf node, and keeps its streams.
func TestDomainCanBeAdded(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	p := startPopulated(t, 3)
	p.change("demo", func(s *v1beta1.NatsClusterSpec) { s.JetStream.Domain = "edge" })
	p.untilThreeServers(wait)

	js := p.connect(p.user)
	defer js.Conn().Close()
	p.Eventually(js.AccountInfo).WithArguments(t.Context()).Should(gomega.HaveField("Domain", "edge"))
}

func TestBadExtraConfigStopsOneServer(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := startLinked(t)
	cluster := preloading(plain("relay", 3))
	cluster.Spec.Auth.Resolver = v1beta1.ResolverCache
	secret := extraConfigSecret(cluster, "max_connections: 100")
	l.Add(secret, cluster)

	l.untilSteady("relay")
	from := l.mark()
	l.change("relay", func(s *v1beta1.NatsClusterSpec) { s.MaxPayload = new(resource.MustParse("4Mi")) })
	l.untilSteady("relay")
	l.expectEcho(l.as(l.app, "relay-0"), l.as(l.app, "relay-1"), 2<<20)
	l.Expect(l.stops(from)).To(gomega.BeEmpty())

	write := func(text string) {
		l.edit(secret, func(client.Object) { secret.Data["config.yaml"] = []byte(text) })
		l.poke("relay")
	}
	write("max_connections: many")

	l.until("relay", "stuck", func(c *v1beta1.NatsCluster) bool {
		return strings.Contains(condition(c, v1beta1.ConditionProgressing).Message, "CrashLoopBackOff")
	})
	l.Expect(l.stops(from)).To(gomega.Equal([]string{"relay-2"}))

	// A server that loses its Pod meanwhile starts with the previous settings.
	old := l.processes()["relay-0"]
	l.delete(env.Get(l.lab, "relay-0-0", &corev1.Pod{}))
	l.Eventually(func() int { return l.processes()["relay-0"] }).ShouldNot(gomega.BeElementOf(0, old))
	l.expectEcho(l.as(l.app, "relay-0"), l.as(l.app, "relay-1"), 10)

	write("max_connections: 100")
	l.untilSteady("relay")
	l.Expect(l.stops(from)).NotTo(gomega.ContainElement("relay-1"))
}

// startCertManager installs cert-manager's CRDs and runs its controllers with the CA Issuer "ca".
func (l *lab) startCertManager() {
	l.Helper()
	program := os.Getenv("HOLDFAST_CERT_MANAGER")
	l.Expect(program).NotTo(gomega.BeEmpty(), "HOLDFAST_CERT_MANAGER is not set; run make test-full")

	text, err := exec.CommandContext(l.Context(), "go", "-C", "../../../tools/cert-manager/1.21.3", "mod", "download",
		"-json", "github.com/cert-manager/cert-manager").Output()
	var module struct{ Dir string }
	l.Expect(errors.Join(err, json.Unmarshal(text, &module))).To(gomega.Succeed())
	l.installCRDs(filepath.Join(module.Dir, "deploy", "crds"))

	dir := l.TempDir()
	api := l.Env.Config
	l.Expect(clientcmd.WriteToFile(clientcmdapi.Config{
		Clusters: map[string]*clientcmdapi.Cluster{"test": {Server: api.Host, CertificateAuthorityData: api.CAData}},
		AuthInfos: map[string]*clientcmdapi.AuthInfo{
			"test": {ClientCertificateData: api.CertData, ClientKeyData: api.KeyData},
		},
		Contexts: map[string]*clientcmdapi.Context{"test": {Cluster: "test", AuthInfo: "test"}}, CurrentContext: "test",
	}, dir+"/kubeconfig")).To(gomega.Succeed())

	var manager process.Process
	l.Expect(manager.Start("cert-manager", dir+"/log", program, dir+"/kubeconfig", l.Namespace)).To(gomega.Succeed())
	l.Cleanup(func() {
		_ = manager.Kill()
		output, _ := os.ReadFile(dir + "/log")
		if l.Failed() {
			l.Logf("cert-manager wrote:\n%s", output)
		}
	})

	for _, manifest := range []string{
		`{kind: Issuer, metadata: {name: root}, spec: {selfSigned: {}}}`,
		`{kind: Certificate, metadata: {name: ca},
		  spec: {isCA: true, commonName: ca, secretName: ca, issuerRef: {name: root}}}`,
		`{kind: Issuer, metadata: {name: ca}, spec: {ca: {secretName: ca}}}`,
	} {
		object := &unstructured.Unstructured{}
		l.Expect(yaml.Unmarshal([]byte(manifest), &object.Object)).To(gomega.Succeed())
		object.SetAPIVersion("cert-manager.io/v1")
		l.Add(object)
	}
}

func (l *lab) installCRDs(path string) {
	l.Helper()
	_, err := envtest.InstallCRDs(l.Env.Config, envtest.CRDInstallOptions{
		Paths: []string{path}, ErrorIfPathMissing: true, MaxTime: wait,
	})
	l.Expect(err).NotTo(gomega.HaveOccurred())
}

// expiries returns the expiry times of the six certificates that a server has loaded.
func (l *lab) expiries(server string) []time.Time {
	varz := l.varz(server)
	all := append(slices.Collect(maps.Values(varz.ListenerExpiry())), varz.CertificateNotAfter,
		varz.Cluster.CertificateNotAfter)
	l.Expect(all).To(gomega.HaveLen(6))
	return all
}

func TestCertManager(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := startLinked(t)
	cluster := preloading(withJetStream("demo", 2))

	request := func(renewBefore string) func(*v1beta1.NatsClusterSpec) {
		return func(s *v1beta1.NatsClusterSpec) {
			from := &v1beta1.CertManager{
				IssuerRef: v1beta1.IssuerReference{Name: "ca"}, Duration: "1h", RenewBefore: renewBefore,
			}
			listener := v1beta1.AdvertisedListener{Listener: v1beta1.Listener{TLS: v1beta1.CertificateSource{CertManager: from}}}
			s.TLS = &v1beta1.ListenerTLS{CertManager: from}
			s.Routes.TLS.CertManager = from
			s.Leafnodes = &listener
			s.WebSocket = &listener
			s.MQTT = &listener.Listener
			s.Gateway = l.gateway("demo", v1beta1.DiscoveryExplicit)
			s.Gateway.TLS = listener.TLS
			s.Gateway.Remotes = s.Gateway.Remotes[:1]
		}
	}

	request("")(&cluster.Spec)
	l.Add(cluster)
	l.until("demo", "waiting", func(c *v1beta1.NatsCluster) bool {
		return strings.Contains(condition(c, v1beta1.ConditionProgressing).Message, "cert-manager is not installed")
	})

	l.startCertManager()
	l.untilSteady("demo")

	before := l.processes()
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(env.Get(l.lab, "ca", &corev1.Secret{}).Data[corev1.TLSCertKey])

	expectRenewal := func() {
		issuedNow := time.Now().Add(time.Hour)
		l.untilPolled("demo", "renewed", func(*v1beta1.NatsCluster) bool {
			return !slices.ContainsFunc(append(l.expiries("demo-0"), l.expiries("demo-1")...), issuedNow.After)
		})

		connection, err := nats.Connect(l.clientURL("demo-0"), l.as(l.app, "demo-0").user, nats.Timeout(time.Minute),
			nats.Secure(&tls.Config{RootCAs: roots, ServerName: l.serviceHost("demo")}))
		l.Expect(err).NotTo(gomega.HaveOccurred())
		defer connection.Close()

		state, _ := connection.TLSConnectionState()
		l.Expect(state.PeerCertificates[0].NotAfter).To(gomega.BeTemporally(">", issuedNow))
	}

	l.change("demo", request("59m45s")) // due 15 seconds after each issuance
	expectRenewal()

	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.Auth.TrustRef.Name = "missing" })
	l.until("demo", "blocked", blockedBy(v1beta1.ReasonReferenceNotFound, "/missing does not exist"))
	expectRenewal()

	l.change("demo", request(""))
	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.Auth.TrustRef.Name = "main" })
	l.untilSteady("demo")
	l.Expect(l.processes()).To(gomega.Equal(before))
	l.expectApplied(render.ManagedCertificates(l.cluster("demo"))[0].Object)
}

func TestPodMonitor(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := newLab(t)
	cluster := plain("demo", 1)
	l.startController(controllerOptions{})
	cluster.Spec.Exporter.PodMonitor = &v1beta1.PodMonitor{Labels: map[string]string{"release": "prometheus"}}

	l.Add(cluster)
	l.until("demo", "warned", reason(v1beta1.ConditionMonitoringReady, v1beta1.ReasonPodMonitorUnavailable))

	env.Get(l, "demo-0", &appsv1.StatefulSet{})

	l.installCRDs("testdata/podmonitor-crd.yaml")
	cluster = l.untilPolled("demo", "monitored", reason(v1beta1.ConditionMonitoringReady, v1beta1.ReasonPodMonitorApplied))
	live := env.Get(l, "demo", render.PodMonitor(cluster))
	l.Expect(live.GetLabels()).To(gomega.HaveKeyWithValue("release", "prometheus"))
	l.expectApplied(render.PodMonitor(cluster))

	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.Exporter.PodMonitor = nil })
	l.Eventually(func() bool { return apierrors.IsNotFound(l.Client.Get(t.Context(), l.Key("demo"), live)) }).
		Should(gomega.BeTrue())
}

// expectApplied checks that the controller of the cluster demo would not write the object again.
func (l *lab) expectApplied(wanted *unstructured.Unstructured) {
	l.Helper()
	applier := apply.Applier{
		Client: l.Client, Owner: clustercontroller.Owner, DigestAnnotation: v1beta1.AnnotationSpecDigest,
	}
	l.Expect(applier.Matches(l.cluster("demo"), wanted, env.Get(l, wanted.GetName(), wanted.DeepCopy()))).
		To(gomega.BeTrue())
}
