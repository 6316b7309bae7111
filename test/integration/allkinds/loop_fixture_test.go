//go:build integration

package allkinds

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	kstatus "github.com/fluxcd/cli-utils/pkg/kstatus/status"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	ctrlmetrics "sigs.k8s.io/controller-runtime/pkg/metrics"

	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	kitwait "github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/integration/env/backupenv"
	"github.com/holdfast-dev/holdfast/test/integration/env/garageenv"
	"github.com/holdfast-dev/holdfast/test/integration/env/natsenv"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

const (
	loopWait   = 90 * time.Second
	loopResync = time.Second
)

// A loopFixture is a namespace with the Garage, JetStream and auth controllers, one Garage node and two NATS
// servers.
type loopFixture struct {
	env.Fixture
	servers []*realnats.Server

	requests     env.Requests
	mu           sync.Mutex
	serverWrites []string
}

func startLoops(t *testing.T) *loopFixture {
	t.Helper()
	f := &loopFixture{Fixture: env.NewFixture(t, loopWait)}
	f.startGarage()
	f.startNATS()
	f.CreateSecret("vault", map[string]string{"access-key-id": "a", "secret-access-key": "b"})
	f.run("holdfast-backup", "", backupenv.NewProgram(t, loopResync))
	return f
}

// run runs a program under its chart's role, and records its requests.
func (f *loopFixture) run(chart, controller string, program manager.Program) {
	user := f.ChartUser(chart, controller)
	user.Wrap(f.requests.Through)
	env.Run(f.TB, user, program, env.Hooks{}, f.Namespace)
}

func (f *loopFixture) startGarage() {
	server := garageenv.StartServer(f.Test, nil)
	f.CreateSecret("token", map[string]string{"admin-token": realgarage.Token})

	// A GarageAdminToken is Ready only if the server accepts its token, so it adopts the one that the server has.
	f.Must(f.Client.Create(f.Context(), &corev1.Secret{
		StringData: map[string]string{"admin-token": realgarage.Token}, ObjectMeta: metav1.ObjectMeta{
			Namespace: f.Namespace, Name: "generated-token",
			Annotations: map[string]string{owner.AnnotationAdopt: "GarageAdminToken/valid"},
		},
	}))

	const handle = "connectTo: {adminApiEndpoint: %q, adminTokenSecretRef: {name: %s}}"
	f.Must(f.create("GarageCluster", "demo", fmt.Sprintf(handle, server.Admin, "token")))
	f.Must(f.create("GarageCluster", "with-token", fmt.Sprintf(handle, server.Admin, "generated-token")))

	// The drift period is also the longest interval between reconciles.
	garage := garageenv.NewProgram(f.TB, "--drift-period="+loopResync.String())
	garage.Clusters.Transport = f
	f.run("holdfast-garage", "", garage)
}

func (f *loopFixture) startNATS() {
	f.servers = natsenv.NewServers(f.Test, 2, func(dir string) map[string]any {
		return map[string]any{
			"resolver":    map[string]any{"type": "full", "dir": dir + "/jwt", "allow_delete": true},
			"server_tags": []string{"here"},
		}
	})

	f.CreateSecret("seeds", map[string]string{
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
		f.Must(f.create(object[0], object[1], object[2]))
		name := object[1]
		if object[0] == "NatsUser" {
			f.Must(f.create("NatsConnection", name, "servers: [SERVER], credentials: {secretKeyRef: {name: "+name+"-creds}}"))
		}
	}

	period := "--resync-period=" + loopResync.String()
	f.run("holdfast-nats", "auth", natsenv.NewAuth(&f.Fixture, period, natsenv.SystemConnection(&f.Fixture, "auth")))
	f.startServers()

	streams := natsenv.NewJetStream(&f.Fixture, period)
	streams.JetStream.Transport = f.jetStreamTransport
	f.run("holdfast-nats", "jetstream", streams)
}

// startServers starts the NATS servers once the auth controller has signed what they must trust.
func (f *loopFixture) startServers() {
	f.await(f.WithT, "NatsOperatorTrust", "demo", kstatus.CurrentStatus)
	natsenv.StartTrusting(&f.Fixture, "demo", f.servers...)

	f.Eventually(func() any {
		account := f.Object("NatsAccount", "orders")
		f.Must(f.Client.Get(f.Context(), client.ObjectKeyFromObject(account), account))
		conditions, _, _ := unstructured.NestedSlice(account.Object, "status", "conditions")
		return conditions
	}).Should(gomega.ContainElement(gomega.HaveKeyWithValue("reason", "Distributed")))
}

func (f *loopFixture) newSeed(prefix nkeys.PrefixByte) string {
	pair, err := nkeys.CreatePair(prefix)
	f.Must(err)
	seed, err := pair.Seed()
	f.Must(err)
	return string(seed)
}

// create replaces SERVER in the spec with the URL of a NATS server.
func (f *loopFixture) create(kind, name, spec string) error {
	if len(f.servers) > 0 {
		spec = strings.ReplaceAll(spec, "SERVER", fmt.Sprintf("%q", f.servers[0].Client))
	}
	object := f.Build(kind, name, spec)
	return f.Client.Create(f.Context(), object, client.FieldValidation(metav1.FieldValidationStrict))
}

// await waits until the controller has reported on the object, and kstatus and the waits show the given status.
// Any object without a report is InProgress or Current.
func (f *loopFixture) await(g gomega.Gomega, kind, name string, want kstatus.Status) {
	g.Eventually(func(g gomega.Gomega) {
		object := f.Object(kind, name)
		g.Expect(f.Client.Get(f.Context(), client.ObjectKeyFromObject(object), object)).To(gomega.Succeed())
		conditions, _, _ := unstructured.NestedSlice(object.Object, "status", "conditions")
		g.Expect(conditions).To(gomega.ContainElement(gomega.HaveKeyWithValue("type", "Ready")), "%s %s", kind, name)
		g.Expect(kstatus.Compute(object)).To(gomega.HaveField("Status", want), "%s %s: %v", kind, name, conditions)

		waits := f.Waits(kind, name)
		describe := fmt.Sprintf("%s %s: %+v", kind, name, waits)
		g.Expect(len(waits) == 0).To(gomega.Equal(want == kstatus.CurrentStatus), describe)
		g.Expect(kitwait.NeedsUser(waits)).To(gomega.Equal(want == kstatus.FailedStatus), describe)
		if name == "invalid" || name == "dangling" { // the user must act sooner or later
			g.Expect(waits).To(gomega.ContainElement(gomega.And(gomega.HaveField("Deadline", gomega.Not(gomega.BeNil())),
				gomega.HaveField("Remedies", gomega.Not(gomega.BeEmpty())))), describe)
		}
	}).Should(gomega.Succeed())
}

// count returns the number of objects of a kind.
func (f *loopFixture) count(kind string) int {
	list := &unstructured.UnstructuredList{Object: f.Object(kind, "").Object}
	f.Must(f.Client.List(f.Context(), list, client.InNamespace(f.Namespace)))
	return len(list.Items)
}

// countReconciles returns the number of finished reconciles by controller.
func (f *loopFixture) countReconciles() map[string]int {
	families, err := ctrlmetrics.Registry.Gather()
	f.Must(err)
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
func (f *loopFixture) RoundTrip(request *http.Request) (*http.Response, error) {
	if request.Method != http.MethodGet {
		f.recordWrite(request.URL.Path)
	}
	return http.DefaultTransport.RoundTrip(request)
}

var jetStreamWrite = regexp.MustCompile(`\.(CREATE|UPDATE|DELETE|MOVE|EVACUATE|STEPDOWN)\b`)

func (f *loopFixture) jetStreamTransport(conn *nats.Conn) jswire.Transport {
	return func(ctx context.Context, subject string, body []byte) ([]byte, error) {
		// A balancer tests its permissions with a stream name that cannot exist.
		if jetStreamWrite.MatchString(subject) && !strings.HasSuffix(subject, ".holdfast/probe") {
			f.recordWrite(subject)
		}
		return jswire.Over(conn)(ctx, subject, body)
	}
}

func (f *loopFixture) recordWrite(what string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.serverWrites = append(f.serverWrites, what)
}

// takeWrites returns the writes to Kubernetes, Garage and JetStream since the last call.
func (f *loopFixture) takeWrites() []string {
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
