//go:build integration

package resourcekinds

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	kstatus "github.com/fluxcd/cli-utils/pkg/kstatus/status"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"
	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"
	ctrlmetrics "sigs.k8s.io/controller-runtime/pkg/metrics"

	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	backupcontroller "github.com/holdfast-dev/holdfast/internal/backup/controller"
	garagecontroller "github.com/holdfast-dev/holdfast/internal/garage/cluster/controller"
	garageoperator "github.com/holdfast-dev/holdfast/internal/garage/operator"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/kit/metrics"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/claims"
	authcontroller "github.com/holdfast-dev/holdfast/internal/nats/auth/controller"
	jetstreamcontroller "github.com/holdfast-dev/holdfast/internal/nats/jetstream/controller"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

const wait, resync = 90 * time.Second, time.Second

// A fixture is a namespace with the Garage, JetStream and auth controllers, one Garage node and two NATS servers.
type fixture struct {
	*testing.T
	env         *env.Env
	namespace   string
	apiVersions map[string]string
	servers     []*realnats.Server

	requests     env.Requests
	mu           sync.Mutex
	serverWrites []string
}

// apiVersions returns the stored API version of every CRD, by kind.
func apiVersions(t *testing.T) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, file := range env.CRDs(t) {
		crd, _ := env.CRD(t, file)
		kind, _, _ := unstructured.NestedString(crd.Object, "spec", "names", "kind")
		spec := crd.Object["spec"].(map[string]any)
		for _, version := range spec["versions"].([]any) {
			if version := version.(map[string]any); version["storage"] == true {
				all[kind] = fmt.Sprint(spec["group"], "/", version["name"])
			}
		}
	}
	return all
}

func start(t *testing.T) *fixture {
	t.Helper()
	f := &fixture{T: t, env: env.Start(t), apiVersions: apiVersions(t)}
	f.namespace = f.env.Namespace(t)
	f.startGarage()
	f.startNATS()
	f.createSecret("vault", map[string]string{"access-key-id": "a", "secret-access-key": "b"})
	backups := &backupcontroller.Controller{
		ResyncPeriod: resync, Registry: prometheus.NewRegistry(), Clock: clock.RealClock{},
	}
	backups.Agent.Image = "agent"
	f.run("holdfast-backup", []string{"controller"}, backupcontroller.ManagerOptions(), backups.Setup)
	return f
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

// run starts a controller under the given rules of its chart.
func (f *fixture) run(
	chart string, rules []string, options manager.Options, setup func(ctrlmanager.Manager, controller.Options) error,
) {
	role := &rbacv1.ClusterRole{}
	for _, name := range rules {
		namespaced, clusterWide := env.ControllerRules(f.T, chart, name)
		role.Rules = slices.Concat(role.Rules, namespaced, clusterWide)
	}
	user := rest.CopyConfig(f.env.UserWithRole(f.T, role))
	user.Wrap(f.requests.Through)
	env.Run(f.T, user, options, setup)
}

func (f *fixture) startGarage() {
	program, err := realgarage.ShortDelay()
	f.must(err)
	server := realgarage.StartSingle(f.T, program, nil)
	f.createSecret("token", map[string]string{"admin-token": realgarage.Token})
	// A GarageAdminToken is Ready only if the server accepts its token, so it adopts the one that the server has.
	f.must(f.env.Client.Create(f.Context(), &corev1.Secret{
		StringData: map[string]string{"admin-token": realgarage.Token}, ObjectMeta: metav1.ObjectMeta{
			Namespace: f.namespace, Name: "generated-token",
			Annotations: map[string]string{owner.AnnotationAdopt: "GarageAdminToken/valid"},
		},
	}))
	const handle = "connectTo: {adminApiEndpoint: %q, adminTokenSecretRef: {name: %s}}"
	f.must(f.create("GarageCluster", "demo", fmt.Sprintf(handle, server.Admin, "token")))
	f.must(f.create("GarageCluster", "with-token", fmt.Sprintf(handle, server.Admin, "generated-token")))
	options := manager.Options{FieldOwner: garagecontroller.Owner, Cached: garageoperator.Cached()}
	f.run("holdfast-garage", []string{""}, options, func(mgr ctrlmanager.Manager, o controller.Options) error {
		clusters := &garagecontroller.Reconciler{
			Client: mgr.GetClient(), Live: mgr.GetAPIReader(), Clock: clock.RealClock{}, Transport: f,
			Events:  events.Recorder{Events: mgr.GetEventRecorder(garagecontroller.Owner)},
			Metrics: metrics.New(prometheus.NewRegistry(), "garage_operator"),
		}
		// The drift period is also the longest interval between reconciles.
		return errors.Join(clusters.Setup(mgr, o), garageoperator.SetupResources(f.Context(), mgr, o, clusters, resync))
	})
}

func (f *fixture) startNATS() {
	program, err := realnats.Program()
	f.must(err)
	f.servers, err = realnats.Make(program, f.TempDir(), 2, func(dir string) map[string]any {
		return map[string]any{
			"resolver":    map[string]any{"type": "full", "dir": dir + "/jwt", "allow_delete": true},
			"server_tags": []string{"here"},
		}
	})
	f.must(err)
	f.createSecret("seeds", map[string]string{
		"operator": f.newSeed(nkeys.PrefixByteOperator), "account": f.newSeed(nkeys.PrefixByteAccount),
	})
	const systemUser = "accountRef: {kind: NatsSystemAccount, name: demo}, preset: "
	for _, object := range [][3]string{
		{"NatsOperator", "demo", "systemAccountRef: {name: demo}"},
		{"NatsOperator", "second", "systemAccountRef: {name: invalid}"},
		{"NatsSystemAccount", "demo", operator},
		{"NatsOperatorTrust", "demo", operator},
		{"NatsAccount", "orders", operator + "limits: {jetstream: {diskStorage: 10Mi}}"},
		{"NatsUser", "demo", "accountRef: {kind: NatsAccount, name: orders}"},
		{"NatsUser", "system", systemUser + "jetstream-controller"},
		{"NatsUser", "auth", systemUser + "auth-controller"},
	} {
		f.must(f.create(object[0], object[1], object[2]))
		if name := object[1]; object[0] == "NatsUser" {
			f.must(f.create("NatsConnection", name, "servers: [SERVER], credentials: {secretKeyRef: {name: "+name+"-creds}}"))
		}
	}
	options := manager.Options{FieldOwner: authcontroller.Owner, Cached: authcontroller.Cached()}
	f.run("holdfast-nats", []string{"auth"}, options, func(mgr ctrlmanager.Manager, o controller.Options) error {
		return authcontroller.Setup(f.Context(), mgr, o, authcontroller.Options{
			SystemConnection: client.ObjectKey{Namespace: f.namespace, Name: "auth"}, Registry: prometheus.NewRegistry(),
			ResyncPeriod: resync, RetryPeriod: resync, PollPeriod: resync,
		})
	})
	f.startServers()
	registry := prometheus.NewRegistry()
	jetstream := &jetstreamcontroller.Controller{
		Registry: registry, Metrics: metrics.New(registry, "nats_operator"), LeaseNamespace: f.namespace,
		ResyncPeriod: resync, Transport: f.jetStreamTransport,
	}
	f.run("holdfast-nats", []string{"jetstream", "move-leases"}, jetstreamcontroller.ManagerOptions(),
		func(mgr ctrlmanager.Manager, o controller.Options) error { return jetstream.Setup(f.Context(), mgr, o) })
}

// startServers starts the NATS servers once the auth controller has signed what they must trust.
func (f *fixture) startServers() {
	g := env.NewGomega(f.T, wait)
	f.await(g, "NatsOperatorTrust", "demo", kstatus.CurrentStatus)
	var trust natsv1beta1.NatsOperatorTrust
	f.must(f.env.Client.Get(f.Context(), client.ObjectKey{Namespace: f.namespace, Name: "demo"}, &trust))
	system := claims.Header(trust.Status.SystemAccountJWT).Subject
	for _, server := range f.servers {
		server.Config["operator"], server.Config["system_account"] = trust.Status.OperatorJWT, system
		server.Config["resolver_preload"] = map[string]string{system: trust.Status.SystemAccountJWT}
		f.must(errors.Join(server.Write(server.Config), server.Start()))
		f.Cleanup(func() { f.must(server.Kill()) })
	}
	g.Eventually(func() any {
		account := f.object("NatsAccount", "orders")
		f.must(f.env.Client.Get(f.Context(), client.ObjectKeyFromObject(account), account))
		conditions, _, _ := unstructured.NestedSlice(account.Object, "status", "conditions")
		return conditions
	}).Should(gomega.ContainElement(gomega.HaveKeyWithValue("reason", "Distributed")))
}

func (f *fixture) newSeed(prefix nkeys.PrefixByte) string {
	pair, err := nkeys.CreatePair(prefix)
	f.must(err)
	seed, err := pair.Seed()
	f.must(err)
	return string(seed)
}

func (f *fixture) createSecret(name string, data map[string]string) {
	f.must(f.env.Client.Create(f.Context(), &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: f.namespace, Name: name}, StringData: data,
	}))
}

func (f *fixture) object(kind, name string) *unstructured.Unstructured {
	return &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": f.apiVersions[kind], "kind": kind, "metadata": map[string]any{"namespace": f.namespace, "name": name},
	}}
}

// create replaces SERVER in the spec with the URL of a NATS server.
func (f *fixture) create(kind, name, spec string) error {
	if len(f.servers) > 0 {
		spec = strings.ReplaceAll(spec, "SERVER", fmt.Sprintf("%q", f.servers[0].Client))
	}
	object := f.object(kind, name)
	maps.Copy(object.Object, env.Decode(f.T, []byte("spec: {"+spec+"}"))[0].Object)
	return f.env.Client.Create(f.Context(), object, client.FieldValidation(metav1.FieldValidationStrict))
}

// await waits until the controller has reported on the object, and kstatus computes the given status. Any object
// without a report is InProgress or Current.
func (f *fixture) await(g gomega.Gomega, kind, name string, want kstatus.Status) {
	g.Eventually(func(g gomega.Gomega) {
		object := f.object(kind, name)
		g.Expect(f.env.Client.Get(f.Context(), client.ObjectKeyFromObject(object), object)).To(gomega.Succeed())
		conditions, _, _ := unstructured.NestedSlice(object.Object, "status", "conditions")
		g.Expect(conditions).To(gomega.ContainElement(gomega.HaveKeyWithValue("type", "Ready")), "%s %s", kind, name)
		g.Expect(kstatus.Compute(object)).To(gomega.HaveField("Status", want), "%s %s: %v", kind, name, conditions)
	}).Should(gomega.Succeed())
}

// count returns the number of objects of a kind.
func (f *fixture) count(kind string) int {
	list := &unstructured.UnstructuredList{Object: f.object(kind, "").Object}
	f.must(f.env.Client.List(f.Context(), list, client.InNamespace(f.namespace)))
	return len(list.Items)
}

// countReconciles returns the number of finished reconciles by controller.
func (f *fixture) countReconciles() map[string]int {
	families, err := ctrlmetrics.Registry.Gather()
	f.must(err)
	counts := map[string]int{}
	for _, family := range families {
		if family.GetName() == "controller_runtime_reconcile_total" {
			for _, metric := range family.GetMetric() {
				counts[metric.GetLabel()[0].GetValue()] += int(metric.GetCounter().GetValue())
			}
		}
	}
	return counts
}

// RoundTrip records the writes to Garage.
func (f *fixture) RoundTrip(request *http.Request) (*http.Response, error) {
	if request.Method != http.MethodGet {
		f.recordWrite(request.URL.Path)
	}
	return http.DefaultTransport.RoundTrip(request)
}

var jetStreamWrite = regexp.MustCompile(`\.(CREATE|UPDATE|DELETE|MOVE|EVACUATE|STEPDOWN)\b`)

func (f *fixture) jetStreamTransport(conn *nats.Conn) jsapi.Transport {
	return func(ctx context.Context, subject string, body []byte) ([]byte, error) {
		// A balancer tests its permissions with a stream name that cannot exist.
		if jetStreamWrite.MatchString(subject) && !strings.HasSuffix(subject, ".holdfast/probe") {
			f.recordWrite(subject)
		}
		return jsapi.Over(conn)(ctx, subject, body)
	}
}

func (f *fixture) recordWrite(what string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.serverWrites = append(f.serverWrites, what)
}

// takeWrites returns the writes to Kubernetes, Garage and JetStream since the last call.
func (f *fixture) takeWrites() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	writes := f.serverWrites
	f.serverWrites = nil
	for request := range f.requests.Take() {
		if request.Writes() {
			writes = append(writes, request.Verb+" "+request.Resource)
		}
	}
	return writes
}
