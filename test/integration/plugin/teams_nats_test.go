//go:build integration

package plugin

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli"
	"github.com/holdfast-dev/holdfast/internal/cli/access"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/integration/env/natsenv"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const randomUsers = 24

var natsRefs = []string{"natsstream/orders", "natskeyvalue/config", "natsconsumer/worker", "natsuser/admin"}

// natsTeams is the NatsCluster demo with the account shop, whose user admin has no restrictions. The accounts audit,
// till and stranger each have a user of their own name.
type natsTeams struct {
	*fixture
	login func(user string) nats.Option
	admin jetstream.JetStream
}

func (n *natsTeams) url() string { return "nats://" + n.kubelet.Addr("demo-0-0") + ":4222" }

func (n *natsTeams) connect(user string) (conn *nats.Conn) {
	n.Eventually(func() (err error) {
		conn, err = nats.Connect(n.url(), n.login(user), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
		return err
	}).Should(gomega.Succeed())
	n.Cleanup(conn.Close)
	return conn
}

// declareStreams creates the probed streams, and a stream that its resource then leaves behind. It returns the
// requests of the commands before most of them exist.
func (n *natsTeams) declareStreams(credentials string) (requests map[string]int) {
	var err error
	n.admin, err = jetstream.New(n.connect("admin"), jetstream.WithDefaultTimeout(time.Minute))
	n.Must(err)
	stop := natsenv.Run(&n.Fixture, natsenv.NewJetStream(&n.Fixture), n.Namespace)

	const connection = "connectionRef: {name: shop}"
	n.Create("NatsConnection", "shop", "servers: ["+n.url()+"]", credentials)
	n.Create("NatsStream", "orders", connection, `name: ORDERS, subjects: ["orders.*.new", "orders.eu.old.>"]`,
		"allowDirect: false")
	n.Create("NatsKeyValue", "config", connection)
	n.Create("NatsStream", "old", connection, "deletionPolicy: Retain")
	n.Create("NatsConsumer", "worker", "streamRef: {name: orders}, maxAckPending: 1000")
	for _, ref := range []string{"natsstream/orders", "natskeyvalue/config", "natsstream/old", "natsconsumer/worker"} {
		n.await("status "+ref, 0)
	}
	n.ok(n.admin.Publish(n.Context(), "old", []byte("left")))
	n.Delete("NatsStream", "old")
	n.AwaitGone("NatsStream", "old")

	for _, consumer := range [][2]string{{"ORDERS", "other"}, {"KV_config", "worker"}, {"KV_config", "other"}} {
		n.ok(n.admin.CreateConsumer(n.Context(), consumer[0], jetstream.ConsumerConfig{Durable: consumer[1]}))
	}

	// The controller cannot resolve a Service here, so the connection gets that address only for the plugin.
	address := func(url string) {
		n.Patch(env.Get(n, "shop", &natsv1beta1.NatsConnection{}), `{"spec":{"servers":["`+url+`"]}}`)
	}
	service := "nats://demo." + n.Namespace + ".svc:4222"
	stop()
	address(service)
	requests = n.countRequests(natsRefs...)

	address(n.url())
	stop = natsenv.Run(&n.Fixture, natsenv.NewJetStream(&n.Fixture), n.Namespace)
	for i := range 5 {
		n.Create("NatsStream", fmt.Sprint("more-", i), connection)
		n.Await("NatsStream", fmt.Sprint("more-", i), "Ready", "Synced")
	}
	stop()
	address(service)
	return requests
}

// compare checks the access lists of the streams and users against what the clients can do.
func (n *natsTeams) compare(users ...string) {
	lists := map[string]map[string][]access.Action{}
	for _, user := range users {
		lists[user] = n.allowed("natsuser/" + user)
	}

	for _, stream := range probedStreams {
		_, name, _ := strings.Cut(stream.ref, "/")
		can := map[string][]access.Action{}
		for _, user := range users {
			p := prober{fixture: n.fixture, admin: n.admin, conn: n.connect(user), stream: stream}
			actions := p.try()
			p.conn.Close()
			n.Expect(lists[user][n.Namespace+"/"+name]).To(gomega.Equal(actions), "%s of %s", stream.ref, user)
			if len(actions) > 0 {
				can[n.Namespace+"/"+user] = actions
			}
		}
		for _, account := range []string{"audit", "till", "stranger"} {
			p := prober{fixture: n.fixture, admin: n.admin, conn: n.connect(account), stream: stream}
			if actions := p.tryFromAnotherAccount(); len(actions) > 0 {
				can[n.Namespace+"/"+account] = actions
			}
		}
		n.Expect(n.allowed(stream.ref)).To(gomega.Equal(can), stream.ref)
	}
	n.expect("status natsstream/orders", 0, "audit subscribe imports from this account", "till publish imports")
	n.expect("status natsuser/admin", 0, "Has access to")
}

// checkBacklog leaves one of three messages undelivered, and has another one delivered twice.
func (n *natsTeams) checkBacklog() {
	for range 3 {
		n.ok(n.admin.Publish(n.Context(), "orders.us.new", nil))
	}
	worker, err := n.admin.Consumer(n.Context(), "ORDERS", "worker")
	n.Must(err)
	first, err := worker.Next()
	n.Must(err)
	n.ok(worker.Next())
	n.ok(n.admin.Conn().Request(first.Reply(), []byte("-NAK"), time.Minute))
	n.ok(worker.Next())
	n.expect("status natsconsumer/worker", 0, "Backlog 1 not delivered yet", "Unacknowledged 2 of 1000", "Redelivered 1")
}

func TestAccessAndUsageOfStaticAccounts(t *testing.T) {
	f := newPlatform(t)
	n := &natsTeams{fixture: f, login: func(user string) nats.Option { return nats.UserInfo(user, "secret") }}
	f.CreateSecret("login", map[string]string{"password": "secret"})
	user := func(name, more string) string {
		return "{name: " + name + ", passwordSecretRef: {name: login, key: password}, " + more + "}"
	}

	random := rand.New(rand.NewPCG(tier.Seed(), 0))
	names := []string{"admin", "responder"}
	users := []string{user("admin", ""), user("responder", "permissions: {allowResponses: true}")}
	for i := range randomUsers {
		names = append(names, fmt.Sprint("user-", i))
		users = append(users, user(names[len(names)-1], randomPermissions(random)))
	}
	importer := func(name, kind, subject string) string {
		return fmt.Sprintf("{name: %s, users: [%s], imports: [{account: shop, type: %s, subject: %q}]}",
			name, user(name, ""), kind, subject)
	}
	f.startNATS(1, `, staticAuth: {accounts: [{name: shop, jetstream: {maxFileStore: 10Mi, maxStreams: 20},
		exports: [{type: Stream, subject: "orders.eu.>"}, {type: Service, subject: "orders.us.*"},
			{type: Stream, subject: news}],
		users: [`+strings.Join(users, ", ")+"]}, "+importer("audit", "Stream", "orders.eu.>")+", "+
		importer("till", "Service", "orders.us.*")+", "+importer("stranger", "Stream", "news")+"]}")

	before := n.declareStreams("password: {username: admin, secretKeyRef: {name: login}}")
	n.expectNoMoreRequests(before, natsRefs...)
	n.checkBacklog()
	cluster := f.Namespace + "/demo"
	f.expect("usage -A", 0, f.Namespace+" "+cluster+" shop 8 4 ", "shop "+cluster+" 8 of 20", "of 10.0 MiB",
		"stream old "+f.Namespace+" "+cluster+" shop 1 ", "left by NatsStream old")
	f.Expect(f.usage("-A").Undeclared).To(gomega.HaveLen(1))
	n.compare(names...)

	f.Must(n.admin.DeleteStream(t.Context(), "old"))
	f.Expect(f.usage("-A").Undeclared).To(gomega.BeEmpty())

	f.unreachable.Store(true)
	f.expect("usage -A", cli.ExitUnknown, "last sync", "Cannot query NatsCluster")
	f.expect("status natsconsumer/worker", 0, "not delivered yet", "As of", "Cannot query the consumer")
	f.expect("status natsstream/orders", 0, "static user "+f.Namespace+" admin", "The subjects are those of the spec")
	f.unreachable.Store(false)

	// The servers keep a removed account for its streams, and admit none of its users.
	f.Patch(f.Object("NatsCluster", "demo"), `{"spec": {"staticAuth": {"accounts": [{"name": "other"}]}}}`)
	f.await("status natsstream/orders", 0, "are unknown")
	f.expect("usage -A", 0, "shop (removed) "+cluster+" 7 ")
}

func TestAccessAndUsageOfJWTAccounts(t *testing.T) {
	tier.FullOnly(t)
	f := newPlatform(t)
	team := f.In(f.Env.Namespace(t))
	n := &natsTeams{fixture: f, login: func(user string) nats.Option {
		f.Eventually(f.Exists).WithArguments("Secret", user+"-creds").Should(gomega.BeTrue())
		return nats.UserCredentialBytes(env.Get(f, user+"-creds", &corev1.Secret{}).Data["user.creds"])
	}}
	auth := natsenv.NewAuth(&f.Fixture, natsenv.SystemConnection(&f.Fixture, "auth-controller"), "--resync-period=1h")
	natsenv.Run(&f.Fixture, auth, f.Namespace, team.Namespace)

	const operator = "operatorRef: {name: demo}"
	f.Create("NatsOperator", "demo", "systemAccountRef: {name: sys}")
	f.Create("NatsSystemAccount", "sys", operator)
	f.Create("NatsOperatorTrust", "demo", operator)
	for _, preset := range []string{"cluster-controller", "auth-controller"} {
		f.Create("NatsUser", preset, "accountRef: {kind: NatsSystemAccount, name: sys}", "preset: "+preset)
		n.login(preset)
	}
	f.Await("NatsOperatorTrust", "demo", "Ready", "Mirrored")
	f.startNATS(1, ", auth: {trustRef: {name: demo}, systemCredentials: {secretKeyRef: {name: cluster-controller-creds}}}")
	f.Create("NatsConnection", "auth-controller", "servers: ["+n.url()+"]",
		"credentials: {secretKeyRef: {name: auth-controller-creds}}")

	in := func(account string) string { return "accountRef: {kind: NatsAccount, name: " + account + "}" }
	f.Create("NatsAccount", "shop", operator, "limits: {jetstream: {diskStorage: 10Mi, streams: 20}}",
		`roles: [{name: regional, permissions: {publish: {allow: ["orders.{{name()}}.old.*"]}, subscribe: {deny: [">"]}}}]`,
		`exports: [{name: audit, type: Stream, subject: "orders.eu.>"}, {name: stranger, type: Stream, subject: news},
		{name: till, type: Service, subject: "orders.us.*", access: Private, importers: [{kind: NatsAccount, name: till}]}]`)
	for _, name := range []string{"audit", "till", "stranger"} {
		f.Create("NatsAccount", name, operator, "imports: [{"+in("shop")+", export: "+name+"}]")
		f.Create("NatsUser", name, in(name))
	}
	f.Create("NatsUser", "admin", in("shop"))
	before := n.declareStreams("credentials: {secretKeyRef: {name: admin-creds}}")

	random := rand.New(rand.NewPCG(tier.Seed(), 1))
	names := []string{"admin", "eu", "us", "viewer"}
	f.Create("NatsUser", "eu", in("shop"), "role: regional")
	f.Create("NatsUser", "us", in("shop"), "role: regional")
	f.Create("NatsUser", "viewer", in("shop"), "preset: readonly")
	for i := range randomUsers {
		names = append(names, fmt.Sprint("user-", i))
		f.Create("NatsUser", names[len(names)-1], in("shop"), randomPermissions(random))
	}
	f.Create("NatsReferenceGrant", "team", "to: [{group: auth.nats.mikluko.io, kind: NatsOperator}]",
		"from: [{group: auth.nats.mikluko.io, kind: NatsAccount, namespace: "+team.Namespace+"}]",
		"limits: {maxAccounts: 2, accountDiskStorage: 5Mi}")
	team.Create("NatsAccount", "idle", "operatorRef: {name: demo, namespace: "+f.Namespace+"}", "limits: {jetstream: {}}")
	team.Await("NatsAccount", "idle", "Ready", "Distributed")
	for _, name := range names {
		f.Await("NatsUser", name, "Ready", "Signed")
	}
	for _, name := range []string{"audit", "till", "stranger"} {
		f.Await("NatsAccount", name, "Ready", "Distributed")
	}

	n.expectNoMoreRequests(before, natsRefs...)
	n.checkBacklog()
	cluster := f.Namespace + "/demo"
	f.expect("usage -A", 0, "shop "+f.Namespace+" "+cluster+" 8 of 20", "left by NatsStream old",
		"idle "+team.Namespace+" "+cluster+" 0 0 B of 5.0 MiB", team.Namespace+" NatsOperator "+cluster+" 1 of 2 5.0 MiB")
	n.compare(names...)
	f.expect("status natsstream/orders", 0, "signed elsewhere cannot be listed", "role regional; publish: orders.eu.old.*")

	// Without Secrets and port forwarding, the resources still have the signed permissions.
	f.Expect(f.asTeam(f.Namespace).allowed("natsstream/orders")).To(gomega.Equal(f.allowed("natsstream/orders")))
	n.leave(team)
}

// leave lets a team store a message in its account idle, and then removes its grant and its resources.
func (n *natsTeams) leave(team *env.Fixture) {
	team.Create("NatsUser", "app", "accountRef: {kind: NatsAccount, name: idle}")
	team.Await("NatsUser", "app", "Ready", "Signed")
	conn, err := nats.Connect(n.url(),
		nats.UserCredentialBytes(env.Get(team, "app-creds", &corev1.Secret{}).Data["user.creds"]))
	n.Must(err)
	n.ok(conn.Request("$JS.API.STREAM.CREATE.LEFT", []byte(`{"name": "LEFT"}`), time.Minute))
	n.ok(conn.Request("LEFT", nil, time.Minute))
	conn.Close()

	n.Delete("NatsReferenceGrant", "team")
	n.Eventually(func() any { return env.Get(n, "demo", &natsauth.NatsOperator{}).Status.DeletedAccounts }).
		ShouldNot(gomega.BeEmpty())
	n.Expect(n.run("status natsuser/app -n " + team.Namespace).stdout).To(gomega.ContainSubstring("account is disabled"))
	team.Delete("NatsUser", "app")
	team.Delete("NatsAccount", "idle")
	team.AwaitGone("NatsAccount", "idle")
	n.expect("usage -n "+team.Namespace, 0, "(removed) "+team.Namespace, "stream LEFT "+team.Namespace)
}
