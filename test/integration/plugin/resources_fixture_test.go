//go:build integration

package plugin

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/integration/env/garageenv"
	"github.com/holdfast-dev/holdfast/test/integration/env/natsenv"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
)

// fields has the top-level fields of a spec, as YAML.
type fields map[string]string

// A declared resource is one manifest. Its name starts with "team-" if it is in the tenant's namespace.
type declared struct {
	kind, name string
	fields     fields
}

// with returns a copy with one field, such as "maxMsgs: 5", set. A field without a value is removed.
func (d declared) with(settings ...string) declared {
	d.fields = maps.Clone(d.fields)
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, ":")
		d.fields[name] = value
		if value == "" {
			delete(d.fields, name)
		}
	}
	return d
}

func (d declared) named(name string) declared {
	d.name = name
	return d
}

func (d declared) as(kind string) declared {
	d.kind = kind
	return d
}

func declare(kind, name string, settings ...string) declared {
	return declared{kind: kind, name: name, fields: fields{}}.with(settings...)
}

// A world is a namespace with real servers outside Kubernetes, their controllers, and a tenant's namespace.
type world struct {
	*fixture
	tenant *env.Fixture
	// natsURL and garage are set once those servers run.
	natsURL string
	garage  *adminapi.Client
}

func newWorld(t *testing.T) *world {
	t.Helper()
	f := newFixture(t)
	return &world{fixture: f, tenant: f.In(f.Env.Namespace(t))}
}

func (w *world) home(d declared) *env.Fixture {
	if strings.HasPrefix(d.name, "team-") {
		return w.tenant
	}
	return &w.Fixture
}

// text returns the manifests. HOME and TEAM in a spec stand for the two namespaces.
func (w *world) text(resources ...declared) (all string) {
	for _, d := range resources {
		var spec []string
		for _, name := range slices.Sorted(maps.Keys(d.fields)) {
			spec = append(spec, name+":"+d.fields[name])
		}
		all += manifest(d.kind, d.name+", namespace: "+w.home(d).Namespace, strings.Join(spec, ", "))
	}
	return strings.NewReplacer("HOME", w.Namespace, "TEAM", w.tenant.Namespace).Replace(all)
}

// planLine returns the command that plans what submit applies.
func (w *world) planLine(resources ...declared) string {
	return "plan --server-side --field-manager user -f " + w.file(w.text(resources...))
}

func (w *world) submit(d declared) error {
	object := env.Decode(w.TB, []byte(w.text(d)))[0]
	return w.Client.Apply(w.Context(), client.ApplyConfigurationFromUnstructured(object), client.FieldOwner("user"))
}

// deploy applies resources, and waits until they work.
func (w *world) deploy(resources ...declared) {
	w.Helper()
	for _, d := range resources {
		w.Must(w.submit(d))
	}
	for _, d := range resources {
		if !strings.HasSuffix(d.kind, "Grant") {
			w.Eventually(w.obstacle).WithArguments(d).WithTimeout(settleTime).Should(gomega.BeZero(), w.text(d))
		}
	}
}

// settleTime bounds the wait for one resource.
const settleTime = 90 * time.Second

// obstacle returns the condition that shows that the present spec is not in effect, or the zero value.
func (w *world) obstacle(d declared) metav1.Condition {
	types := []string{"Ready"}
	switch d.kind {
	case "NatsStream", "NatsConsumer", "NatsKeyValue", "NatsObjectStore":
		types = []string{"Synced", "Ready"}
	case "NatsAccount":
		types = []string{"Ready", "Distributed"}
	}

	for _, conditionType := range types {
		found := w.home(d).Condition(d.kind, d.name, conditionType)
		if found.Status != metav1.ConditionTrue {
			found.Type = conditionType
			return found
		}
	}
	return metav1.Condition{}
}

// startOperatorMode starts NATS servers that trust the NatsOperator demo.
func (w *world) startOperatorMode(size int) {
	auth := natsenv.NewAuth(&w.Fixture, natsenv.SystemConnection(&w.Fixture, "auth"), "--resync-period=1h")
	natsenv.Run(&w.Fixture, auth, w.Namespace, w.tenant.Namespace)
	w.Create("NatsOperator", "demo", "systemAccountRef: {name: sys}")
	w.Create("NatsSystemAccount", "sys", "operatorRef: {name: demo}")
	w.Create("NatsOperatorTrust", "demo", "operatorRef: {name: demo}")
	w.Create("NatsUser", "auth", "accountRef: {kind: NatsSystemAccount, name: sys}", "preset: auth-controller")
	w.Eventually(w.Exists).WithArguments("Secret", "auth-creds").Should(gomega.BeTrue())
	w.Await("NatsOperatorTrust", "demo", "Ready", "Mirrored")

	servers := natsenv.NewServers(w.Test, size, func(dir string) map[string]any {
		return map[string]any{
			"resolver":      map[string]any{"type": "full", "dir": dir + "/jwt", "allow_delete": true},
			"authorization": map[string]any{"timeout": 60},
		}
	})
	natsenv.StartTrusting(&w.Fixture, "demo", servers...)
	w.natsURL = servers[0].Client
	w.Must(w.submit(w.connectionOf("auth")))
}

func (w *world) connectionOf(user string) declared {
	return declare("NatsConnection", user, fmt.Sprintf("servers: [%q]", w.natsURL),
		"credentials: {secretKeyRef: {name: "+user+"-creds}}")
}

// startJetStream starts three servers, the account, its NatsConnection app and the JetStream controller.
func (w *world) startJetStream(account declared) jetstream.JetStream {
	w.startOperatorMode(3)
	w.runJetStreamController()
	user := declare("NatsUser", "app", "accountRef: {kind: NatsAccount, name: "+account.name+"}")
	w.deploy(account, user)
	w.deploy(w.connectionOf("app"))

	conn, err := w.dial(w.credentialsOf(user))
	w.Must(err)
	w.Cleanup(conn.Close)
	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(10*time.Second))
	w.Must(err)
	w.Eventually(func() error {
		_, err := js.AccountInfo(w.Context())
		return err
	}).Should(gomega.Succeed())
	return js
}

// credentialsOf returns the content of a user's Secret.
func (w *world) credentialsOf(user declared) []byte {
	object := w.home(user).Object(user.kind, user.name)
	w.home(user).Get(user.name, object)
	name, _, _ := unstructured.NestedString(object.Object, "status", "secretRef", "name")
	return env.Get(w.home(user), name, &corev1.Secret{}).Data["user.creds"]
}

func (w *world) dial(credentials []byte) (*nats.Conn, error) {
	return nats.Connect(w.natsURL, nats.UserCredentialBytes(credentials), nats.Timeout(time.Minute), nats.NoReconnect())
}

// startExternalGarage starts a server, its management handle garage and the controllers.
func (w *world) startExternalGarage() {
	server := garageenv.StartServer(w.Test, nil)
	var err error
	w.garage, err = adminapi.New(server.Admin, realgarage.Token, nil)
	w.Must(err)

	w.CreateSecret("token", map[string]string{"admin-token": realgarage.Token})
	garageenv.Run(&w.Fixture, garageenv.NewProgram(w.TB), w.Namespace, w.tenant.Namespace)
	w.deploy(declare("GarageCluster", "garage", "webApi: {enabled: false}",
		fmt.Sprintf("connectTo: {adminApiEndpoint: %q, adminTokenSecretRef: {name: token}}", server.Admin)))
}

// The resources that the tests start from.
var (
	shopAccount = declare("NatsAccount", "shop", "operatorRef: {name: demo}",
		"limits: {jetstream: {diskStorage: 1Gi, memoryStorage: 64Mi, streams: 8}}")
	anyStream    = declare("NatsStream", "", "connectionRef: {name: app}", "deletionPolicy: Delete")
	ordersStream = anyStream.named("orders").with(`subjects: ["orders.>"]`)
	jobsStream   = anyStream.named("jobs").with(`subjects: ["jobs.>"]`, "retention: WorkQueue", "maxConsumers: 3")
	jobsWorker   = declare("NatsConsumer", "worker", "streamRef: {name: jobs}", "filterSubject: jobs.a",
		"deletionPolicy: Delete")

	ownBucket  = declare("GarageBucket", "", "clusterRef: {name: garage}", "deletionPolicy: Delete")
	teamBucket = ownBucket.with("clusterRef: {name: garage, namespace: HOME}")
	ownKey     = declare("GarageKey", "", "clusterRef: {name: garage}")
	teamKey    = ownKey.with("clusterRef: {name: garage, namespace: HOME}")
	teamGrant  = declare("GarageReferenceGrant", "tenants",
		"from: [{kind: GarageBucket, namespace: TEAM}, {kind: GarageKey, namespace: TEAM}]", "to: [{kind: GarageCluster}]",
		"limits: {maxBuckets: 2, maxKeys: 2, bucketQuotas: {maxSize: 200Mi}}")

	ownAccount  = declare("NatsAccount", "", "operatorRef: {name: demo}")
	teamAccount = ownAccount.with("operatorRef: {name: demo, namespace: HOME}")
	hubAccount  = ownAccount.named("hub").with("roles: [{name: reader}, {name: spare}]",
		`exports: [{name: news, type: Stream, subject: "news.>"}]`)
	ownUser   = declare("NatsUser", "", "accountRef: {kind: NatsAccount, name: hub}")
	teamUser  = ownUser.with("accountRef: {kind: NatsAccount, name: hub, namespace: HOME}")
	authGrant = declare("NatsReferenceGrant", "tenants",
		"limits: {maxAccounts: 1, maxUsers: 1, accountDiskStorage: 100Mi}",
		`from: [{group: auth.nats.mikluko.io, kind: NatsAccount, namespace: TEAM},
			{group: auth.nats.mikluko.io, kind: NatsUser, namespace: TEAM}]`,
		"to: [{group: auth.nats.mikluko.io, kind: NatsOperator}, {group: auth.nats.mikluko.io, kind: NatsAccount}]")
)
