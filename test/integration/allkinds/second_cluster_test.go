//go:build integration

package allkinds

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/integration/env/garageenv"
	"github.com/holdfast-dev/holdfast/test/integration/env/natsenv"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const siteResync = 2 * time.Second

// A site is a namespace in one of the Kubernetes clusters.
type site struct {
	*env.Fixture
	id owner.Cluster
}

func newSite(t *testing.T, e *env.Env, namespace string) site {
	t.Helper()
	f := &env.Fixture{Test: env.NewTest(t, 90*time.Second), Env: e, Client: e.Client, Namespace: namespace}
	f.Must(e.Client.Create(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace}}))
	id, err := owner.ReadCluster(t.Context(), e.Client)
	f.Must(err)
	return site{f, id}
}

func (s site) annotate(kind, name, key, value string) {
	s.Patch(s.Object(kind, name), fmt.Sprintf(`{"metadata":{"annotations":{%q:%q}}}`, key, value))
}

func (s site) awaitReady(name string, kinds ...string) {
	s.Helper()
	for _, kind := range kinds {
		s.Eventually(s.Condition).WithArguments(kind, name, "Ready").
			Should(gomega.HaveField("Status", metav1.ConditionTrue), kind)
	}
}

// expectRefused waits for the resources to name the holder and the consent, and then deletes them.
func (s site) expectRefused(holder site, name string, kinds ...string) {
	s.Helper()
	for _, kind := range kinds {
		s.Expect(s.Await(kind, name, "Ready", owner.ReasonOwnedByOtherCluster)).
			To(gomega.HaveSuffix("%s=%s", owner.AnnotationPreviousCluster, holder.id))
	}
	s.Expect(s.Exists("Secret", name)).To(gomega.BeFalse())
	s.remove(name, kinds...)
}

func (s site) remove(name string, kinds ...string) {
	s.Helper()
	for _, kind := range kinds {
		s.Delete(kind, name)
		s.AwaitGone(kind, name)
	}
}

// handOver gives the consent on the object "shared", and deletes the displaced resources "shop".
func (s site) handOver(next site, via string, kinds ...string) {
	s.Helper()
	next.annotate(via, "shared", owner.AnnotationPreviousCluster, string(s.id))
	next.awaitReady("shop", kinds...)
	for _, kind := range kinds {
		s.Await(kind, "shop", "Ready", "Displaced")
	}
	s.remove("shop", kinds...)
}

func TestSecondClusterTakesNothingWithoutConsent(t *testing.T) {
	tier.FullOnly(t)
	first := env.Start(t)
	second := env.StartAnother(t)
	for name, check := range map[string]func(prod, staging site){
		"garage":    expectGarageUntouched,
		"jetstream": expectJetStreamUntouched,
		"accounts":  expectAccountsUntouched,
		"local":     expectOwnServers,
	} {
		t.Run(name, func(t *testing.T) { check(newSite(t, first, name), newSite(t, second, name)) })
	}
}

func expectGarageUntouched(prod, staging site) {
	const cluster = "clusterRef: {name: shared}, deletionPolicy: Delete"
	server := garageenv.StartServer(prod.Test, nil)
	kinds := []string{"GarageKey", "GarageBucket"}
	for _, s := range []site{prod, staging} {
		garageenv.Run(s.Fixture, garageenv.NewProgram(s.TB, "--drift-period="+siteResync.String()), s.Namespace)
		s.CreateSecret("token", map[string]string{"admin-token": realgarage.Token})
		s.Create("GarageCluster", "shared",
			fmt.Sprintf("connectTo: {adminApiEndpoint: %q, adminTokenSecretRef: {name: token}}", server.Admin))
		if s == prod {
			applyShop(prod, "prod")
			prod.awaitReady("shop", kinds...)
		}
	}

	secret := env.Get(prod, "shop", &corev1.Secret{}).Data
	app := realgarage.Bucket{
		Name: "shop-prod", AccessKey: string(secret["access-key-id"]), SecretKey: string(secret["secret-access-key"]),
	}

	applyShop(staging, "staging")
	staging.expectRefused(prod, "shop", kinds...)

	staging.Create("GarageBucket", "adopter", cluster,
		fmt.Sprintf("bucketId: %q", env.Get(prod, "shop", &garagev1beta1.GarageBucket{}).Status.BucketID))
	staging.Create("GarageKey", "adopter", cluster,
		fmt.Sprintf("importKey: {accessKeyId: %q, secretAccessKey: %q}", app.AccessKey, app.SecretKey))
	staging.expectRefused(prod, "adopter", kinds...)

	staging.Create("GarageKey", "alias", cluster, "bucketPermissions: [{globalAlias: shop-prod, read: true}]")
	staging.expectRefused(prod, "alias", "GarageKey")

	staging.Create("GarageKey", "all", cluster, "allBuckets: {read: true}")
	staging.awaitReady("all", "GarageKey")
	staging.Expect(env.Get(staging, "all", &garagev1beta1.GarageKey{}).Status.Buckets).To(gomega.BeEmpty())

	prod.Must(app.Put(prod.Context(), server, "order", []byte("1")))

	applyShop(staging, "prod")
	prod.handOver(staging, "GarageCluster", kinds...)
	prod.Expect(env.Get(staging, "shop", &corev1.Secret{}).Data).To(gomega.Equal(secret))
	prod.Expect(app.List(prod.Context(), server)).To(gomega.HaveLen(1))
}

func applyShop(s site, stage string) {
	s.Create("GarageBucket", "shop", "clusterRef: {name: shared}, deletionPolicy: Delete, globalAlias: shop-"+stage)
	s.Create("GarageKey", "shop", "clusterRef: {name: shared}",
		"bucketPermissions: [{bucketRef: {name: shop}, read: true, write: true}]")
}

func expectJetStreamUntouched(prod, staging site) {
	const common = "connectionRef: {name: shared}, deletionPolicy: Delete"
	server := natsenv.NewServers(prod.Test, 1, func(string) map[string]any { return nil })[0]
	natsenv.Start(prod.Test, server)
	for _, s := range []site{prod, staging} {
		natsenv.Run(s.Fixture, natsenv.NewJetStream(s.Fixture, "--resync-period="+siteResync.String()), s.Namespace)
		s.Create("NatsConnection", "shared", fmt.Sprintf("servers: [%q]", server.Client))
	}
	kinds := []string{"NatsConsumer", "NatsStream", "NatsKeyValue", "NatsObjectStore"}

	apply := func(s site, stage string) {
		s.Create("NatsStream", "shop", common, "subjects: [shop."+stage+"]")
		s.Create("NatsConsumer", "shop", common, "stream: shop")
		s.Create("NatsKeyValue", "shop", common)
		s.Create("NatsObjectStore", "shop", common)
	}

	apply(prod, "prod")
	prod.awaitReady("shop", kinds...)

	conn, err := nats.Connect(server.Client)
	prod.Must(err)
	defer conn.Close()
	js, err := jetstream.New(conn)
	prod.Must(err)
	publish := func(sequence uint64) {
		prod.Expect(js.Publish(prod.Context(), "shop.prod", nil)).To(gomega.HaveField("Sequence", sequence))
	}
	publish(1)

	apply(staging, "staging")
	staging.expectRefused(prod, "shop", kinds...)

	staging.Create("NatsStream", "adopter", common, "name: shop, adoptionPolicy: Adopt")
	staging.expectRefused(prod, "adopter", "NatsStream")

	publish(2)
	apply(staging, "prod")
	prod.handOver(staging, "NatsConnection", kinds...)
	publish(3)
}

func expectAccountsUntouched(prod, staging site) {
	server := natsenv.NewServers(prod.Test, 1, func(dir string) map[string]any {
		return map[string]any{"resolver": map[string]any{"type": "full", "dir": dir + "/jwt", "allow_delete": true}}
	})[0]
	const operator = "operatorRef: {name: demo}"

	apply := func(s site) {
		s.Create("NatsOperator", "demo", "systemAccountRef: {name: sys}")
		s.Create("NatsSystemAccount", "sys", operator)
		s.Create("NatsOperatorTrust", "demo", operator)
		s.Create("NatsAccount", "shop", operator)
		s.Create("NatsUser", "auth", "accountRef: {kind: NatsSystemAccount, name: sys}, preset: auth-controller")
		s.Create("NatsConnection", "shared",
			fmt.Sprintf("servers: [%q], credentials: {secretKeyRef: {name: auth-creds}}", server.Client))
		auth := natsenv.NewAuth(
			s.Fixture,
			natsenv.SystemConnection(s.Fixture, "shared"),
			"--resync-period="+siteResync.String(),
		)
		natsenv.Run(s.Fixture, auth, s.Namespace)
	}

	apply(prod)
	prod.awaitReady("demo", "NatsOperatorTrust")

	natsenv.StartTrusting(prod.Fixture, "demo", server)
	prod.Await("NatsAccount", "shop", "Ready", "Distributed")

	var secrets corev1.SecretList
	prod.Must(prod.Client.List(prod.Context(), &secrets, client.InNamespace(prod.Namespace)))

	for _, secret := range secrets.Items {
		if secret.Data["seed"] != nil {
			secret.ObjectMeta = metav1.ObjectMeta{Name: secret.Name, Annotations: secret.Annotations}
			staging.Add(&secret)
		}
	}

	apply(staging)
	staging.Await("NatsSystemAccount", "sys", "Ready", owner.ReasonOwnedByOtherCluster)
	staging.expectRefused(prod, "shop", "NatsAccount")

	prod.Create("NatsUser", "app", "accountRef: {kind: NatsAccount, name: shop}")
	prod.awaitReady("app", "NatsUser")

	login := nats.UserCredentialBytes(env.Get(prod, "app-creds", &corev1.Secret{}).Data["user.creds"])
	conn, err := nats.Connect(server.Client, login, nats.NoReconnect())
	prod.Must(err)
	defer conn.Close()

	staging.Create("NatsAccount", "shop", operator)
	prod.handOver(staging, "NatsConnection", "NatsAccount")
	staging.Await("NatsSystemAccount", "sys", "Ready", "Distributed")
	prod.Must(conn.Flush())
}

// expectOwnServers covers the addresses that need no consent. There is no DNS here, so nothing connects to them.
func expectOwnServers(prod, rebuilt site) {
	rebuilt.Create("NatsCluster", "demo", "version: 2.15.4, replicas: 3")
	rebuilt.Create("NatsCluster", "leaf", "version: 2.15.4, replicas: 3, leafRemotes: [{connectionRef: {name: hub}}]")

	live, err := client.New(rebuilt.ChartUser("holdfast-nats", "jetstream"), client.Options{})
	rebuilt.Must(err)
	for spec, want := range map[string]bool{
		"['nats://demo.local.svc:4222']": true, "['tls://demo-0-0.demo-headless.local.svc.cluster.local']": true,
		"['nats://demo.local.svc.clusterset.local']": false, "['nats://demo.local.svc', 'nats://nats.example.com']": false,
		"['nats://other.local.svc']": false, "['nats://leaf.local.svc']": false,
		"['nats://demo.local.svc'], jetStreamDomain: hub": false,
	} {
		rebuilt.Create("NatsConnection", "own", "servers: "+spec)
		found, err := connect.Site(rebuilt.Context(), rebuilt.Client, live, rebuilt.Key("own"),
			owner.Site{Cluster: rebuilt.id}, prod.id)
		rebuilt.Expect(found.Admits(prod.id), err).To(gomega.Equal(want), spec)
		rebuilt.Delete("NatsConnection", "own")
	}
}
