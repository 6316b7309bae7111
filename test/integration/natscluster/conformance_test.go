//go:build integration

package natscluster

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	authv1beta1 "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	jsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/integration/env/natsenv"
	"github.com/holdfast-dev/holdfast/test/support/ports"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// These tests follow the stories of the NATS design, with their permissions and the status that they show. The index
// of all scenarios is in test/conformance.

const (
	// onlyJetStream is the permission of the user as whom the JetStream controller acts in an account.
	onlyJetStream = `permissions: {publish: {allow: ["$JS.API.>"]}, subscribe: {allow: ["_INBOX.>"]}}`
	// storyTimeout bounds each wait of a story whose servers already run.
	storyTimeout = 2 * time.Minute
)

var (
	atRest = env.Conditions(
		"Ready=True/AllServersReady", "Settled=True/AllGroupsCurrent", "Progressing=False/UpToDate")
	matchesSpec = env.Conditions("Ready=True/Synced", "Synced=True/MatchesSpec")
	balancing   = env.Conditions("Ready=True/Balancing", "Holding=False/Settled")
)

func TestStory1Quickstart(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	s := site{lab: start(t), name: "demo"}
	s.startJetStreamController()

	s.kubelet.MarkUnschedulable("demo-2-0")
	s.Add(withJetStream("demo", 3))
	s.until("demo", "waiting for the Pod", blockedBy(v1beta1.ReasonCreating, "Pod demo-2-0"))

	s.kubelet.MarkSchedulable("demo-2-0")
	s.AwaitStatus("NatsCluster", "demo", atRest, "readyReplicas: 3, config: {appliedBy: Restart}",
		"jetstream: {metaLeader: '*', limits: {maxMemoryStore: 3Gi, maxFileStore: 19Gi}}",
		"servers: [{name: demo-0, ready: true}, {name: demo-1, ready: true}, {name: demo-2, ready: true}]")

	s.change("demo", moreMemory)
	s.AwaitStatus("NatsCluster", "demo", env.Conditions("Ready=True/QuorumAvailable", "Progressing=True/RollingRestart"),
		"config: {restartReason: the StatefulSet spec is restart-only}",
		"rollout: {targetRevision: '*', current: '*', gate: {waitingFor: '*', since: '*'}}")
	s.AwaitStatus("NatsCluster", "demo", atRest, "observedGeneration: 2, rollout: null")
	for _, server := range trio {
		limits := env.Get(s.lab, server+"-0", &corev1.Pod{}).Spec.Containers[0].Resources.Limits
		s.Expect(limits.Memory().String()).To(gomega.Equal("8Gi"), server)
	}

	s.Create("NatsConnection", "demo", fmt.Sprintf("servers: [%q]", s.clientURL("demo-0")))
	s.Create("NatsStream", "orders", "connectionRef: {name: demo}, name: ORDERS, subjects: [orders.>], replicas: 3",
		"storage: File, retention: Limits, maxAge: 72h, maxBytes: 5Gi")
	s.AwaitStatus("NatsStream", "orders", matchesSpec,
		fmt.Sprintf("ownership: {origin: Created, uid: %q}", env.Get(s.lab, "orders", &jsv1beta1.NatsStream{}).UID),
		"server: {created: '*', leader: '*', replicas: [{current: true}, {current: true}], messages: null}")

	s.Delete("NatsCluster", "demo")
	s.AwaitStatus("NatsCluster", "demo", env.Conditions("Deleting=True/JetStreamDataRemains"))
	s.Patch(s.Object("NatsCluster", "demo"), `{"metadata":{"annotations":{"`+v1beta1.AnnotationForceDelete+`":"true"}}}`)
	s.AwaitGone("NatsCluster", "demo")
	s.Expect(env.Get(s.lab, "data-demo-0-0", &corev1.PersistentVolumeClaim{}).DeletionTimestamp).To(gomega.BeNil())
}

// The stories build on each other, so they share one NatsCluster under an auth plane.
func TestStoriesOfOnePlatform(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	home := site{lab: start(t), name: "demo"}
	payments := home.Env.Namespace(t)
	stranger := home.Env.Namespace(t)
	auth := natsenv.NewAuth(
		&home.Fixture,
		natsenv.SystemConnection(&home.Fixture, "auth-controller"),
		"--resync-period=1h",
	)
	natsenv.Run(&home.Fixture, auth, home.Namespace, payments, stranger)
	natsenv.Run(&home.Fixture, natsenv.NewJetStream(&home.Fixture, "--resync-period=10s"), home.Namespace, payments)

	if !t.Run("2 auth plane", func(t *testing.T) { expectAuthPlane(home.within(t, home.Namespace)) }) {
		return
	}
	t.Run("4 team self-service", func(t *testing.T) {
		expectSelfService(home.within(t, home.Namespace), home.within(t, payments), home.within(t, stranger))
	})
	t.Run("5 account wiring", func(t *testing.T) { expectAccountWiring(home.within(t, home.Namespace)) })
	t.Run("7 balancing", func(t *testing.T) { expectBalancing(home.within(t, home.Namespace), home.within(t, payments)) })
	t.Run("3 consumers and buckets", func(t *testing.T) { expectConsumersAndBuckets(home.within(t, payments)) })
	t.Run("10 leaf nodes", func(t *testing.T) { expectLeafNode(home.within(t, home.Namespace)) })

	home.ExpectManagedBy(nil, "Secret", "ConfigMap", "Service", "StatefulSet", "Pod", "PersistentVolumeClaim")
}

// within returns the site for a subtest that works in the given namespace.
func (s site) within(t *testing.T, namespace string) site {
	t.Helper()
	s.lab = &lab{Fixture: env.NewFixtureIn(t, storyTimeout, namespace), kubelet: s.kubelet}
	return s
}

// addUser creates a NatsUser of a NatsAccount in the given namespace.
func (s site) addUser(name, namespace, account string, fields ...string) {
	s.Helper()
	reference := fmt.Sprintf("accountRef: {kind: NatsAccount, namespace: %s, name: %s}", namespace, account)
	s.Create("NatsUser", name, append(fields, reference)...)
}

// endpointOf returns the endpoint of a NatsUser at the site's first server.
func (s site) endpointOf(user string) endpoint {
	s.Helper()
	return endpoint{s.clientURL(s.name + "-0"), nats.UserCredentialBytes(s.creds(user))}
}

func expectAuthPlane(s site) {
	key, err := nkeys.CreateUser()
	s.Must(err)
	public, err := key.PublicKey()
	s.Must(err)
	cluster := trusting(withJetStream("demo", 3))
	cluster.Spec.Auth.SystemCredentials.SecretKeyRef.Name = "cluster-controller-creds"
	cluster.Spec.Leafnodes = &v1beta1.AdvertisedListener{}

	s.Add(cluster)
	s.Create("NatsOperator", "demo", "systemAccountRef: {name: sys}")
	s.Create("NatsSystemAccount", "sys", "operatorRef: {name: demo}")
	s.Create("NatsOperatorTrust", "main", "operatorRef: {name: demo}")
	s.Create("NatsAccount", "orders", "operatorRef: {name: demo}, jwtTTL: 48h",
		"limits: {connections: 500, subscriptions: 10000, payload: 1Mi, "+
			"jetstream: {memoryStorage: 1Gi, diskStorage: 50Gi, streams: 20, consumers: 200}}")
	s.addUser("orders-batch", s.Namespace, "orders", "publicKey: "+public, "permissions: {publish: {allow: [orders.>]}}")
	s.addUser("orders-jetstream", s.Namespace, "orders", onlyJetStream)
	for _, preset := range []string{"cluster-controller", "auth-controller", "jetstream-controller"} {
		s.Create("NatsUser", preset, "accountRef: {kind: NatsSystemAccount, name: sys}, preset: "+preset)
	}

	// No connection to the servers exists yet.
	s.AwaitStatus("NatsOperator", "demo", env.Conditions("Ready=True/Signed"), "publicKey: '*', signingKeys: ['*']",
		"seedSecrets: {identity: demo-operator-identity, signing: [demo-operator-signing-1]}",
		"jwt: '*', systemAccount: {name: sys, publicKey: '*', jwt: '*'}")
	s.AwaitStatus("NatsOperatorTrust", "main", env.Conditions("Ready=True/Mirrored"))
	s.AwaitStatus("NatsUser", "orders-batch", env.Conditions("Ready=True/Signed"), "jwt: '*', publicKey: "+public)
	s.Expect(s.Exists("Secret", "orders-batch-creds")).To(gomega.BeFalse())
	s.AwaitStatus("NatsCluster", "demo", atRest)

	s.connectAs("auth-controller")
	s.connectAs("orders-jetstream")
	s.Create("NatsStream", "orders", "connectionRef: {name: orders-jetstream}, name: ORDERS, replicas: 3")
	s.AwaitStatus("NatsStream", "orders", matchesSpec)

	running := s.processes()
	s.Patch(s.Object("NatsAccount", "orders"), `{"spec":{"limits":{"connections":1000}}}`)
	s.AwaitStatus("NatsAccount", "orders", env.Conditions("Ready=True/Distributed", "Distributed=True/AllServersCurrent"),
		"observedGeneration: 2, publicKey: '*', jwtHash: '*', distribution: {servers: 3, current: 3, lastPushTime: '*'}")
	s.Expect(s.processes()).To(gomega.Equal(running))
}

func expectSelfService(platform, team, stranger site) {
	platform.Create("NatsAccount", "payments", "operatorRef: {name: demo}, exports: [{preset: jetstream-stepdown}]",
		"limits: {connections: 200, jetstream: {memoryStorage: 512Mi, diskStorage: 100Gi, streams: 10, consumers: 100}}")
	platform.Create("NatsReferenceGrant", "payments-users",
		"from: [{group: auth.nats.mikluko.io, kind: NatsUser, namespace: "+team.Namespace+"}]",
		"to: [{group: auth.nats.mikluko.io, kind: NatsAccount, name: payments}]")

	team.addUser("payments-jetstream", platform.Namespace, "payments", onlyJetStream)
	team.connectAs("payments-jetstream")
	team.Create("NatsStream", "payments", "connectionRef: {name: payments-jetstream}, name: PAYMENTS",
		"subjects: [payments.>], storage: File, replicas: 3, maxAge: 720h")
	stranger.addUser("payments-reader", platform.Namespace, "payments")

	team.AwaitStatus("NatsStream", "payments", matchesSpec)
	stranger.AwaitStatus("NatsUser", "payments-reader",
		env.Conditions("Ready=False/ReferenceNotPermitted", "ReferencesResolved=False/NoGrant"))
	stranger.Expect(stranger.Exists("Secret", "payments-reader-creds")).To(gomega.BeFalse())
}

func expectAccountWiring(s site) {
	const exporter = "accountRef: {kind: NatsAccount, name: monitoring}"
	s.Create("NatsAccount", "monitoring", "operatorRef: {name: demo}",
		"exports: [{name: results, type: Stream, subject: results.>}, {name: execute, type: Service, subject: echo, "+
			"responseType: Singleton, access: Private, importers: [{kind: NatsAccount, name: core}]}]")
	s.Create("NatsAccount", "core", "operatorRef: {name: demo}",
		"imports: [{"+exporter+", export: results, localSubject: upstream.>}, {"+exporter+", export: execute}]")
	s.addUser("monitoring", s.Namespace, "monitoring")
	s.addUser("core", s.Namespace, "core")

	s.AwaitStatus("NatsAccount", "core",
		env.Conditions("Ready=True/Distributed", "ReferencesResolved=True/AllImportsResolved"),
		"imports: [{export: monitoring/execute, subject: echo, localSubject: echo, type: Service, activation: Signed}, "+
			"{export: monitoring/results, subject: results.>, localSubject: upstream.>, type: Stream}]",
		"distribution: {servers: 3, current: 3}")
	s.expectEcho(s.endpointOf("core"), s.endpointOf("monitoring"), 10)

	// An account without JetStream limits has no JetStream.
	connection := s.dial(s.endpointOf("core"))
	defer connection.Close()
	js, err := jetstream.New(connection)
	s.Must(err)
	s.Expect(js.AccountInfo(s.Context())).Error().To(gomega.MatchError(jetstream.ErrJetStreamNotEnabledForAccount))
}

func expectBalancing(platform, team site) {
	team.Create("NatsStream", "req-07", "connectionRef: {name: payments-jetstream}, name: REQ_07, replicas: 3")
	team.Patch(team.Object("NatsStream", "req-07"), `{"metadata":{"labels":{"traffic":"requests"}}}`)
	team.Create("NatsBalancer", "payments", "connectionRef: {name: payments-jetstream}, interval: 2s",
		"pools: [{name: requests, selector: {matchLabels: {traffic: requests}}}, "+
			"{name: responses, selector: {matchLabels: {traffic: responses}}}]")
	team.AwaitStatus("NatsBalancer", "payments",
		env.Conditions("Ready=True/Balancing", "Holding=False/Settled", "Overlapping=False/PoolsDisjoint"),
		"pools: [{name: requests, streams: 1, leaderSkew: 1}, {name: responses, streams: 0}, "+
			"{name: (default), streams: 1, leaderSkew: 1}], lastMove: null",
		"account: "+env.Get(platform.lab, "payments", &authv1beta1.NatsAccount{}).Status.PublicKey)

	// With all three streams in one pool, and led by one server, the same user moves the leaders apart.
	team.Create("NatsStream", "req-08", "connectionRef: {name: payments-jetstream}, name: REQ_08, replicas: 3")
	team.AwaitStatus("NatsStream", "req-08", matchesSpec)
	team.Patch(team.Object("NatsBalancer", "payments"), `{"spec":{"pools":null,"dryRun":true}}`)
	team.Await("NatsBalancer", "payments", jsv1beta1.ConditionHolding, jsv1beta1.ReasonDryRun)
	connection := team.dial(team.endpointOf("payments-jetstream"))
	defer connection.Close()
	team.Eventually(func(g gomega.Gomega) {
		for _, stream := range []string{"PAYMENTS", "REQ_07", "REQ_08"} {
			info, err := jsapi.Client{Transport: jswire.Over(connection)}.Get(team.Context(), stream)
			g.Expect(err).NotTo(gomega.HaveOccurred())
			if info.Cluster.Leader != "demo-0" {
				_ = jsapi.Mover{Transport: jswire.Over(connection)}.StepDown(team.Context(), stream, "", "demo-0")
			}
			g.Expect(info.Cluster.Leader).To(gomega.Equal("demo-0"))
		}
	}).WithPolling(time.Second).Should(gomega.Succeed())
	team.Patch(team.Object("NatsBalancer", "payments"), `{"spec":{"dryRun":null}}`)
	team.AwaitStatus("NatsBalancer", "payments", balancing,
		"pools: [{streams: 3, leaderSkew: 0}], lastMove: {kind: Leader}")

	// Only payments has the export for leader moves.
	platform.connectAs("jetstream-controller")
	platform.Create("NatsSystemBalancer", "demo", "connectionRef: {name: jetstream-controller}, interval: 2s",
		"moves: {placement: true, leader: true}")
	platform.AwaitStatus("NatsSystemBalancer", "demo", balancing, "pending: [], skew: {leaders: 1, replicas: 0}",
		"capabilities: {placement: true, leader: Partial, leaderReason: '*'}",
		"servers: [{name: demo-0, replicas: 4}, {name: demo-1, replicas: 4}, {name: demo-2, replicas: 4}]")
}

func expectConsumersAndBuckets(team site) {
	const connection = "connectionRef: {name: payments-jetstream}"
	team.Create("NatsConsumer", "audit", connection, "stream: PAYMENTS, deliverPolicy: All, ackPolicy: Explicit")
	team.Create("NatsConsumer", "settlement", "streamRef: {name: payments}, adoptionPolicy: AdoptOrCreate",
		"ackPolicy: Explicit, ackWait: 30s, maxDeliver: 10, filterSubjects: [payments.settled.>]")
	team.Create("NatsKeyValue", "sessions", connection, "adoptionPolicy: AdoptOrCreate, history: 5, ttl: 24h",
		"maxValueSize: 64Ki, maxBytes: 1Gi, storage: File, replicas: 3")
	team.Create("NatsObjectStore", "receipts", connection, "ttl: 2160h, maxBytes: 5Gi, replicas: 3, compression: true")

	team.AwaitStatus("NatsConsumer", "audit", matchesSpec)
	team.AwaitStatus("NatsConsumer", "settlement", matchesSpec)
	team.AwaitStatus("NatsKeyValue", "sessions", matchesSpec)
	team.AwaitStatus("NatsObjectStore", "receipts", matchesSpec)
}

func expectLeafNode(s site) {
	s.Create("NatsAccount", "telemetry", "operatorRef: {name: demo}")
	s.addUser("collector", s.Namespace, "telemetry")
	s.addUser("edge", s.Namespace, "telemetry", "connectionTypes: [LEAFNODE]",
		"permissions: {publish: {allow: [telemetry.>]}, subscribe: {allow: [telemetry.>, _INBOX.>]}}")
	s.AwaitStatus("NatsAccount", "telemetry", env.Conditions("Ready=True/Distributed"))
	s.Create("NatsConnection", "hub", "servers: ['nats://"+s.kubelet.Addr("demo-0-0")+":7422']",
		"credentials: {secretKeyRef: {name: edge-creds}}")
	s.Create("NatsCluster", "edge", "version: "+version, "replicas: 1, leafRemotes: [{connectionRef: {name: hub}}]",
		"jetstream: {domain: edge, volumeClaimTemplate: {spec: {resources: {requests: {storage: 20Gi}}}}}")

	s.AwaitStatus("NatsCluster", "edge",
		env.Conditions("Ready=True/AllServersReady", "LeafnodesConnected=True/AllRemotesConnected"),
		fmt.Sprintf("leafRemotes: [{connectionNamespace: %s, connectionName: hub, connected: 1, account: %s}]",
			s.Namespace, env.Get(s.lab, "telemetry", &authv1beta1.NatsAccount{}).Status.PublicKey))

	hub := s.dial(s.endpointOf("collector"))
	defer hub.Close()
	edge := s.dial(endpoint{url: s.clientURL("edge-0")})
	defer edge.Close()
	received, err := hub.SubscribeSync("telemetry.>")
	s.Must(err)
	s.Eventually(func() (*nats.Msg, error) {
		s.Must(edge.Publish("telemetry.cpu", nil))
		return received.NextMsg(time.Second)
	}).Should(gomega.HaveField("Subject", "telemetry.cpu"))

	asClient := s.endpointOf("edge")
	s.Expect(nats.Connect(asClient.url, asClient.user)).Error().To(gomega.MatchError(nats.ErrAuthorization))
}

func TestStoriesOfASupercluster(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	east := site{lab: newLab(t), name: "east", replicas: 3}
	west := site{lab: newLab(t), name: "west", replicas: 3}

	t.Log("Story 6: the second site has only copies of the trust and of the controllers' credentials.")
	startSites(t, east, west)
	west.AwaitStatus("NatsCluster", "west", env.Conditions("Ready=True/AllServersReady", "Settled=True/AllGroupsCurrent",
		"GatewaysConnected=True/AllMembersReachable"),
		"gateways: [{name: east, connected: true, inbound: 3, outbound: 3}]",
		"endpoints: {gateway: '"+west.cluster("west").Spec.Gateway.Advertise+"'}")

	east.addUser("confined", east.Namespace, "orders", onlyJetStream)
	east.connectAs("confined")
	east.Create("NatsStream", "orders", "connectionRef: {name: confined}, replicas: 3, placement: {cluster: east}")
	east.Create("NatsConsumer", "shipping", "streamRef: {name: orders}")
	east.AwaitStatus("NatsConsumer", "shipping", matchesSpec)
	connection := east.dial(east.endpointOf("orders"))
	defer connection.Close()
	js, err := jetstream.New(connection)
	east.Must(err)
	const messages = 200
	for range messages {
		east.Expect(js.Publish(t.Context(), "orders", make([]byte, 64<<10))).Error().To(gomega.Succeed())
	}
	audit := jetstream.StreamConfig{Name: "audit", Placement: &jetstream.Placement{Cluster: "east"}}
	east.Expect(js.CreateStream(t.Context(), audit)).Error().To(gomega.Succeed())

	t.Log("Story 11: an evacuation moves the stream without a resource, and leaves the pinned one to its owner.")
	east.Create("NatsClusterEvacuation", "east", "connectionRef: {name: jetstream-controller}",
		"from: {cluster: east}, to: {serverTags: ['site:west']}")
	east.AwaitStatus("NatsClusterEvacuation", "east",
		env.Conditions("Ready=False/PinnedObjects", "Progressing=False/NothingMovable"), "moved: 1, inFlight: 0",
		"pinned: [{kind: NatsStream, namespace: "+east.Namespace+", name: orders}]",
		"stalePlacement: [{account: '*', name: audit}]")

	t.Log("Story 8: the owner moves the stream by editing its placement.")
	east.Patch(east.Object("NatsStream", "orders"), `{"spec":{"placement":{"cluster":"west"}}}`)
	east.AwaitStatus("NatsStream", "orders", matchesSpec, "observedGeneration: 2, transfer: null",
		fmt.Sprintf("server: {messages: %d}", messages))
	east.Expect(env.Get(east.lab, "orders", &jsv1beta1.NatsStream{}).Status.Server.Leader).To(gomega.HavePrefix("west-"))
	east.AwaitStatus("NatsClusterEvacuation", "east", env.Conditions("Ready=True/Evacuated"))
}

func TestStory6CertificateWithoutAHost(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	l.startController(controllerOptions{})

	l.Create("NatsCluster", "west", "version: "+version, "replicas: 3", "gateway: {discovery: Explicit, "+
		"remotes: [{name: east, url: 'tls://east.example:7222'}], tls: {certManager: {issuerRef: {name: ca}}}}")

	l.AwaitStatus("NatsCluster", "west", env.Conditions("Progressing=True/GatewayCertificateNotReady"))
	l.Expect(l.Condition("NatsCluster", "west", "Progressing").Message).To(gomega.ContainSubstring("host name"))
	l.Expect(l.Exists("StatefulSet", "west-0")).To(gomega.BeFalse())
}

// Requests that fail stand for an egress policy that keeps the controllers from a namespace.
func TestStory12BlockedNamespace(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	s := site{lab: newLab(t)}
	s.startKubelet()
	blocked := &http.Transport{Proxy: func(*http.Request) (*url.URL, error) { return nil, errors.New("blocked") }}
	s.startController(controllerOptions{monitor: &monitorapi.Client{HTTP: &http.Client{Transport: blocked}}})
	s.startJetStreamController()

	s.Create("NatsCluster", "outside", "version: "+version, "replicas: 1, systemUser: {enabled: false}")
	s.Create("NatsConnection", "outside", "servers: ['nats://"+ports.Address(t)+"']")

	s.AwaitStatus("NatsCluster", "outside", "replicas: 1, readyReplicas: 1",
		env.Conditions("Ready=True/AllServersReady", "Settled=Unknown/ObservationFailed"))
	s.AwaitStatus("NatsConnection", "outside", env.Conditions("Ready=False/ConnectionFailed"))
}
