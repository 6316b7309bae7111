//go:build integration

package plugin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestPlanNamesTheUsersThatAMistypedGrantRevokes(t *testing.T) {
	tier.Exhaustive(t)
	w := newWorld(t)
	w.startOperatorMode(1)
	user := teamUser.named("team-app")
	w.deploy(authGrant, hubAccount, user)
	credentials := w.credentialsOf(user)
	mistyped := authGrant.with("from: [{group: auth.nats.mikluko.io, kind: NatsUser, namespace: TEAM-x}]")
	login := func() error {
		conn, err := w.dial(credentials)
		if err == nil {
			conn.Close()
		}
		return err
	}

	name := "NatsUser " + w.tenant.Namespace + "/team-app"
	w.expect(w.planLine(mistyped), cli.ExitLoss, "Revoke "+name, "the credentials of "+name,
		"Gain NatsUser resources in namespace "+w.tenant.Namespace+"-x")

	t.Log("Another grant in the same input keeps the user, and an unused entry can go.")
	w.expect(w.planLine(mistyped, authGrant.named("second")), 0)
	w.expect(w.planLine(authGrant.with("from: [{group: auth.nats.mikluko.io, kind: NatsUser, namespace: TEAM}]")), 0,
		"Lose NatsAccount resources")

	t.Log("The prediction is true.")
	w.Eventually(login).Should(gomega.Succeed())
	w.Must(w.submit(mistyped))
	w.Eventually(login).ShouldNot(gomega.Succeed())
}

func TestPlanNamesWhoCanUseABucket(t *testing.T) {
	tier.Exhaustive(t)
	w := newWorld(t)
	w.startExternalGarage()
	shared := ownBucket.named("shared")
	scope := teamGrant.with("limits:", "to: [{kind: GarageCluster, bucketScope: Cluster}]")
	reader := teamKey.named("team-reader").with("bucketPermissions: [{globalAlias: shared, read: true}]")
	w.deploy(scope, shared, reader)

	revoked := "Revoke GarageKey " + w.tenant.Namespace + "/team-reader"
	w.expect(w.planLine(scope.with("from: [{kind: GarageKey, namespace: TEAM-x}]")), cli.ExitLoss, revoked)
	w.expect(w.planLine(scope.with("to: [{kind: GarageCluster}]")), cli.ExitLoss, revoked)
	w.expect(w.planLine(scope.with("from: [{kind: GarageKey, namespace: TEAM}]")), 0, "Lose GarageBucket resources")
	w.expect(w.planLine(scope.with("limits: {maxKeys: 1}")), cli.ExitUnknown, "spec.limits.maxKeys is not predicted")
	w.expect(w.planLine(reader.with("bucketPermissions:")), 0, "can no longer read bucket shared")
	w.Expect(w.run(w.planLine(shared.with("website: {enabled: true}"))).String()).
		To(gomega.ContainSubstring("Gain anyone: GarageBucket " + w.Namespace + "/shared becomes public"))
}

func TestTeamIsNotAdvisedToAdoptAnotherTeamsBucket(t *testing.T) {
	tier.Exhaustive(t)
	w := newWorld(t)
	w.startExternalGarage()
	w.deploy(teamGrant, ownBucket.named("logs"))
	late := teamBucket.named("team-logs").with("globalAlias: logs")

	w.Must(w.submit(late))

	advice := w.tenant.Await("GarageBucket", late.name, "Ready", garagev1beta1.ReasonBucketConflict)
	w.Expect(advice).To(gomega.ContainSubstring("Choose another spec.globalAlias"))
	w.Expect(advice).NotTo(gomega.ContainSubstring("adopt"))

	t.Log("If the team tries anyway, the status offers no grant that would not help.")
	id := env.Get(w, "logs", &garagev1beta1.GarageBucket{}).Status.BucketID
	w.Must(w.submit(late.named("team-taken").with("bucketId: '" + id + "'")))
	w.tenant.Await("GarageBucket", "team-taken", "Ready", garagev1beta1.ReasonReferenceNotPermitted)
	w.Expect(w.run("status garagebucket/team-taken -n " + w.tenant.Namespace).stdout).
		NotTo(gomega.ContainSubstring("kind: GarageReferenceGrant"))
}

func TestSecretKeepsOtherToolsEntriesWhenItsTypeChanges(t *testing.T) {
	tier.Exhaustive(t)
	w := newWorld(t)
	w.startExternalGarage()
	key := ownKey.named("app").with("secretTemplate: {annotations: {old: a}}")
	w.deploy(key)
	w.Patch(w.Object("Secret", "app"),
		`{"metadata": {"annotations": {"tool": "a"}, "labels": {"tool": "b"}}, "stringData": {"tool": "c"}}`)

	w.deploy(key.with("secretTemplate: {type: example.com/s3}"))
	w.deploy(key.with("secretTemplate: {type: example.com/s3, labels: {later: a}}"))

	secret := env.Get(w, "app", &corev1.Secret{})
	w.Expect(secret.Type).To(gomega.BeEquivalentTo("example.com/s3"))
	w.Expect(secret.Annotations).To(gomega.HaveKeyWithValue("tool", "a"))
	w.Expect(secret.Annotations).NotTo(gomega.HaveKey("old"))
	w.Expect(secret.Labels).To(gomega.HaveKeyWithValue("tool", "b"))
	w.Expect(secret.Labels).To(gomega.HaveKey("later"))
	w.Expect(secret.Data).To(gomega.HaveKeyWithValue("tool", []byte("c")))

	t.Log("A second GarageKey for the same credentials is told which one has them.")
	w.Must(w.submit(ownKey.named("copy").with("importKey: {secretRef: {name: app}}")))
	w.Expect(w.Await("GarageKey", "copy", "Ready", garagev1beta1.ReasonKeyConflict)).
		To(gomega.ContainSubstring("GarageKey " + w.Namespace + "/app already manages"))
}

func TestConnectionWaitsForTheNatsUserThatWritesItsSecret(t *testing.T) {
	w := newWorld(t)
	w.natsURL = "nats://127.0.0.1:1" // it is never dialed
	w.runJetStreamController()
	w.Must(w.submit(ownUser.named("app")))

	w.Must(w.submit(w.connectionOf("app")))
	w.Must(w.submit(w.connectionOf("other")))

	w.Expect(w.Await("NatsConnection", "app", "Ready", "SecretNotFound")).
		To(gomega.HavePrefix("Waiting for NatsUser app to write Secret"))
	w.Expect(w.Await("NatsConnection", "other", "Ready", "SecretNotFound")).To(gomega.ContainSubstring("does not exist"))
}

func TestAnyoneHasAccessUntilEveryServerHasTheLogins(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t)
	f.CreateSecret("login", map[string]string{"password": "secret"})
	open := f.startNATS(1, ", rollout: {paused: true}")
	f.runJetStreamController()
	f.Must(f.apply(manifest("NatsConnection", "demo", "servers: ["+(&natsTeams{fixture: f}).url()+"]") +
		manifest("NatsStream", "orders", "connectionRef: {name: demo}")))
	f.Await("NatsStream", "orders", "Ready", "Synced")
	closed := withSpec(open, "staticAuth: {users: [{name: app, passwordSecretRef: {name: login, key: password}}]}")

	f.expect(f.planOf(closed), 0, "Lose anyone: can no longer use every subject", "Gain static user app")
	f.Must(f.apply(closed))

	// The controller cannot resolve a Service here, so the connection gets that address only for the plugin.
	f.Patch(f.Object("NatsConnection", "demo"), `{"spec": {"servers": ["nats://demo.`+f.Namespace+`.svc:4222"]}}`)

	f.ok(f.jetStream().Stream(t.Context(), "orders"))
	f.Expect(f.run("status natsstream/orders").String()).
		To(gomega.MatchRegexp("client - anyone .* through demo-0, until every server has the logins"))
}

func TestAdviceNamesTheLimitOfAStaticAccount(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t)
	f.CreateSecret("login", map[string]string{"password": "secret"})
	// The controller connects to a Pod IP here, and only clustered servers report the name of their NatsCluster.
	f.startNATS(3, `, staticAuth: {accounts: [{name: shop, jetstream: {maxFileStore: 1Mi},
		users: [{name: app, passwordSecretRef: {name: login, key: password}}]}]}`)
	f.runJetStreamController()
	f.Create("NatsConnection", "shop", "servers: ["+(&natsTeams{fixture: f}).url()+"]",
		"password: {username: app, secretKeyRef: {name: login}}")

	f.Create("NatsStream", "orders", "connectionRef: {name: shop}, maxBytes: 10Mi")

	f.Eventually(func() string { return fmt.Sprint(f.Waits("NatsStream", "orders")) }).WithTimeout(settleTime).
		Should(gomega.ContainSubstring("limit maxFileStore in the NatsCluster's spec.staticAuth"))
}

func TestPlanBlocksValuesThatTheAPIServerRejectsInRenderedObjects(t *testing.T) {
	f := newFixture(t)
	nats := f.startNATSController(1, "")
	f.install("holdfast-garage", "controller.image.repository=a")
	garage := manifest("GarageCluster", "garage", `replication: {factor: 1},
		storage: {replicas: 1, metadata: {size: 1Gi}, data: {size: 1Gi}}`)
	withPodField := func(field string) string { return strings.Replace(garage, "storage: {", "storage: {"+field+", ", 1) }

	f.expect(f.planOf(nats+garage), 0)
	f.expect(f.planOf(withSpec(nats, "podTemplate: {spec: {dnsConfig: {nameservers: [dns]}}}")), cli.ExitNo,
		"would reject the Pods: spec.dnsConfig.nameservers[0]")
	f.expect(
		f.planOf(withSpec(nats, "service: {type: LoadBalancer, loadBalancerClass: 'a b'}, exposeWithoutLogins: true")),
		cli.ExitNo,
		"loadBalancerClass",
	)
	f.expect(f.planOf(withPodField("tolerations: [{key: a, operator: Exist}]")), cli.ExitNo, "tolerations[0].operator")
	f.expect(f.planOf(withPodField("securityContext: {runAsUser: 0}")), cli.ExitNo, "Pod Security Standard")
}
