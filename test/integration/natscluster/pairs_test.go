//go:build integration

package natscluster

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	authv1beta1 "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/backup/streams"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	natsconnect "github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/login"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/callout"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/testjwt"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// A tlsForm is how every listener of a hub is secured.
type tlsForm struct {
	name string
	// host is the only name in the servers' certificate, or "" without TLS. Clients dial localhost.
	host                   string
	mutual, handshakeFirst bool
}

const publicName = "nats.example.com"

var tlsForms = []tlsForm{
	{name: "plaintext"},
	{name: "private CA", host: "localhost"},
	{name: "public name", host: publicName},
	{name: "mutual", host: "localhost", mutual: true},
	{name: "handshake first", host: "localhost", handshakeFirst: true},
}

// A transport is a way to connect to a hub.
type transport struct {
	name, scheme, secureScheme string
	port                       int
	isLeaf                     bool
}

var (
	asClient        = transport{name: "client", scheme: "nats", secureScheme: "tls", port: 4222}
	asWebSocket     = transport{name: "ws", scheme: "ws", secureScheme: "wss", port: 8080}
	asLeaf          = transport{name: "leaf", scheme: "nats", secureScheme: "tls", port: 7422, isLeaf: true}
	asWebSocketLeaf = transport{name: "wsleaf", scheme: "ws", secureScheme: "wss", port: 8080, isLeaf: true}

	clientTransports = []transport{asClient, asWebSocket}
	leafTransports   = []transport{asLeaf, asWebSocketLeaf}
	allTransports    = slices.Concat(clientTransports, leafTransports)
)

// An authMethod is a way to log in to one of the hubs.
type authMethod struct {
	name, hub string
	// login is the field of the NatsConnection.
	login string
	// over omits what is refused by design: a leaf node without a login or with a token, and what a user may not use.
	over []transport
	// preset is set if the user can request only that preset's subjects.
	preset authv1beta1.UserPreset
}

func loginWith(field, key string) string {
	return field + ": {secretKeyRef: {name: logins, key: " + key + "}}"
}

func passwordOf(user string) string {
	return "password: {username: " + user + ", secretKeyRef: {name: logins, key: app}}"
}

func presetMethod(preset authv1beta1.UserPreset) authMethod {
	name := string(preset)
	return authMethod{
		name: name, hub: "jwt", login: loginWith("credentials", name), over: clientTransports, preset: preset,
	}
}

// authMethods starts each hub with an unrestricted user.
var authMethods = []authMethod{
	{name: "none", hub: "open", over: clientTransports},
	{
		name: "balancer", hub: "open", login: "nkey: {secretKeyRef: {name: open-balancer-user}}",
		over: []transport{asClient}, preset: authv1beta1.PresetJetStreamController,
	},
	{name: "token", hub: "token", login: loginWith("token", "token"), over: clientTransports},
	{name: "password", hub: "static", login: passwordOf("app"), over: allTransports},
	{name: "nkey", hub: "static", login: loginWith("nkey", "seed"), over: allTransports},
	{name: "anonymous", hub: "static", over: clientTransports},
	{name: "leaf-only", hub: "static", login: passwordOf("site"), over: leafTransports},
	{name: "declared", hub: "callout", login: passwordOf("app"), over: allTransports},
	{name: "callout", hub: "callout", login: loginWith("token", "token"), over: clientTransports},
	{name: "certificate", hub: "mapped", over: allTransports},
	{name: "jwt", hub: "jwt", login: loginWith("credentials", "jwt"), over: allTransports},
	{name: "leafnode", hub: "jwt", login: loginWith("credentials", "leafnode"), over: leafTransports},
	presetMethod(authv1beta1.PresetReadonly),
	presetMethod(authv1beta1.PresetClusterController),
	presetMethod(authv1beta1.PresetJetStreamController),
	presetMethod(authv1beta1.PresetAuthController),
}

// A pairing is one cell of the table. Its name is that of its NatsConnection, its stream and its account on the edge.
type pairing struct {
	name string
	auth authMethod
	over transport
}

// Each form of TLS has one hub for each kind of authentication, and one edge with a remote for each leaf pairing.
func TestFeaturesWorkInPairs(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	for _, form := range tlsForms {
		t.Run(form.name, func(t *testing.T) {
			l := startHubs(t, form)
			pairings := l.addPairings()

			for _, p := range pairings {
				t.Log(p.name)
				l.expectConnectionStatus(p)
				switch {
				case p.auth.preset != "":
					l.expectPresetWorks(p)
				case !p.over.isLeaf:
					l.expectStreamsWork(p)
				case form.host != publicName:
					l.expectLeafWorks(p)
				}
			}

			l.expectEdgeStatus()
			l.expectMistakesAreReported()
			for _, hub := range l.hubs {
				l.expectSystemUserWorks(hub)
			}
		})
	}
}

// pairsLab has the hubs of one form of TLS.
type pairsLab struct {
	*linked
	form tlsForm
	hubs []string
}

func startHubs(t *testing.T, form tlsForm) *pairsLab {
	t.Helper()
	l := &pairsLab{linked: startLinked(t), form: form}
	site{lab: l.lab}.startJetStreamController()
	l.addLogins()
	if form.host != "" {
		l.Add(tlsSecret("server", pair(t, newAuthority(t), form.host, time.Hour)),
			tlsSecret("clients", pair(t, newAuthority(t), "app.example", time.Hour)))
	}

	const password = "passwordSecretRef: {name: logins, key: app}"
	service := callout.Service{Account: "orders", Issuer: must.Get(nkeys.CreateAccount())}
	l.addHub(withJetStream("open", 1), "")
	l.addHub(preloading(withJetStream("jwt", 1)), "")
	l.addHub(withJetStream("token", 1), `tokenSecretRef: {name: logins, key: token}`)
	l.addHub(withJetStream("static", 1), `users: [`+appUser+`, {name: guest, anonymous: true},
  {name: robot, nkeySecretRef: {name: logins, key: seed}},
  {name: site, connectionTypes: [LEAFNODE, LEAFNODE_WS], `+password+`}]`)
	l.addHub(withJetStream("callout", 1), `authCallout: {user: service, issuer: `+must.Get(service.Issuer.PublicKey())+`}
accounts: [{name: auth, users: [{name: service, `+password+`}]}, {name: orders, jetstream: {}, users: [`+appUser+`]}]`)
	if form.mutual {
		l.addHub(withJetStream("mapped", 1), `users: [{name: app, certificate: app.example}]`)
	}
	for _, hub := range l.hubs {
		l.untilSteady(hub)
	}

	asService := authMethod{hub: "callout", login: passwordOf("service")}
	l.addConnection(pairing{name: "service", auth: asService, over: asClient})
	conn := l.dial(l.endpointOf("service"))
	t.Cleanup(conn.Close)
	l.Must(service.Serve(conn))
	return l
}

func (l *pairsLab) addLogins() {
	logins := loginSecret()
	logins.Data["token"] = []byte(callout.Token)
	logins.Data["seed"] = must.Get(must.Get(nkeys.CreateUser()).Seed())
	logins.Data["jwt"] = l.app.User("app")
	for preset, account := range map[authv1beta1.UserPreset]testjwt.Account{
		authv1beta1.PresetLeafnode:            l.app,
		authv1beta1.PresetReadonly:            l.app,
		authv1beta1.PresetClusterController:   l.operator.System,
		authv1beta1.PresetJetStreamController: l.operator.System,
		authv1beta1.PresetAuthController:      l.operator.System,
	} {
		logins.Data[string(preset)] = account.Issue(func(key string) *jwt.UserClaims {
			return must.Get(claims.User(string(preset), key, "", authv1beta1.NatsUserSpec{Preset: preset}))
		})
	}
	l.Add(logins)
}

func (l *pairsLab) addHub(hub *v1beta1.NatsCluster, staticAuth string) {
	listener := &v1beta1.AdvertisedListener{}
	if l.form.host != "" {
		listener.TLS = fromSecret("server")
		hub.Spec.TLS = &v1beta1.ListenerTLS{SecretRef: listener.TLS.SecretRef}
	}
	if l.form.mutual {
		listener.TLS.ClientAuth = verified
		listener.TLS.ClientAuth.MapUsers = new(hub.Name == "mapped")
		hub.Spec.TLS.ClientAuth = listener.TLS.ClientAuth
	}
	if l.form.handshakeFirst {
		inline(`{"tls": {"handshake_first": "auto"}}`)(&hub.Spec)
	}

	if staticAuth != "" {
		hub.Spec.StaticAuth = l.staticAuth(staticAuth)
	}
	hub.Spec.WebSocket = listener
	if hub.Spec.StaticAuth != nil || hub.Spec.Auth != nil {
		hub.Spec.Leafnodes = listener
	}
	l.Add(hub)
	l.hubs = append(l.hubs, hub.Name)
}

// addPairings creates the NatsConnections, and the streams and the edge that use them.
func (l *pairsLab) addPairings() (all []pairing) {
	for _, auth := range authMethods {
		for _, over := range auth.over {
			if slices.Contains(l.hubs, auth.hub) {
				all = append(all, pairing{name: auth.name + "-" + over.name, auth: auth, over: over})
			}
		}
	}

	edge := plain("edge", 1)
	edge.Spec.StaticAuth = &v1beta1.StaticAuth{}
	for _, p := range all {
		l.addConnection(p)
		if p.over.isLeaf {
			user := v1beta1.StaticUser{Name: p.name, PasswordSecretRef: v1beta1.SecretKeyReference{Name: "logins", Key: "app"}}
			account := v1beta1.StaticAccount{Name: v1beta1.AccountName(p.name), Users: []v1beta1.StaticUser{user}}
			remote := v1beta1.LeafRemote{ConnectionRef: natsv1beta1.ObjectReference{Name: p.name}, LocalAccount: account.Name}
			edge.Spec.StaticAuth.Accounts = append(edge.Spec.StaticAuth.Accounts, account)
			edge.Spec.LeafRemotes = append(edge.Spec.LeafRemotes, remote)
		} else if p.auth.preset == "" {
			l.Create("NatsStream", p.name, "connectionRef: {name: "+p.name+"}")
		}
	}

	l.Add(edge)
	l.untilSteady("edge")
	return all
}

func (l *pairsLab) addConnection(p pairing) {
	settings := "ca: {secretKeyRef: {name: server}}"
	if l.form.host == publicName {
		settings += ", serverName: " + publicName
	}
	if l.form.mutual {
		settings += ", clientCertificate: {secretRef: {name: clients}}"
	}
	if l.form.handshakeFirst && p.over != asLeaf { // a NatsCluster's leaf node port has no such setting
		settings += ", handshakeFirst: true"
	}

	address := strings.Replace(l.kubelet.ProxyService(p.auth.hub, p.over.port), "127.0.0.1", "localhost", 1)
	spec := fmt.Sprintf(`servers: ["%s://%s"]`, p.over.scheme, address)
	if l.form.host != "" {
		spec = fmt.Sprintf(`servers: ["%s://%s"], tls: {%s}`, p.over.secureScheme, address, settings)
	}
	l.Create("NatsConnection", p.name, spec, p.auth.login)
}

func (l *pairsLab) settingsOf(connection string) login.Settings {
	return must.Get(natsconnect.Resolve(l.Context(), l.Client, env.Get(l, connection, &natsv1beta1.NatsConnection{})))
}

// endpointOf returns how an application connects with the settings of a NatsConnection.
func (l *pairsLab) endpointOf(connection string, more ...nats.Option) endpoint {
	settings := l.settingsOf(connection)
	return endpoint{url: settings.Servers[0], user: func(o *nats.Options) error {
		for _, option := range slices.Concat(must.Get(settings.Options()), more) {
			l.Must(option(o))
		}
		return nil
	}}
}

func (l *lab) untilReady(kind, name string) {
	l.Helper()
	l.Eventually(l.Condition).WithArguments(kind, name, "Ready").
		Should(gomega.HaveField("Status", metav1.ConditionTrue), func() string { return fmt.Sprint(l.Waits(kind, name)) })
}

func (l *pairsLab) expectConnectionStatus(p pairing) {
	want := natsv1beta1.ReasonConnected
	if p.over == asLeaf || slices.Equal(p.auth.over, leafTransports) {
		want = natsv1beta1.ReasonLeafnodePort
	}
	if want == natsv1beta1.ReasonLeafnodePort && l.form.host == publicName {
		l.Await("NatsConnection", p.name, "Ready", natsv1beta1.ReasonInvalidSpec)
		return
	}

	l.Await("NatsConnection", p.name, "Ready", want)
	l.untilReady("NatsConnection", p.name)
}

func (l *pairsLab) expectPresetWorks(p pairing) {
	conn := l.dial(l.endpointOf(p.name, nats.CustomInboxPrefix("_INBOX."+string(p.auth.preset))))
	defer conn.Close()

	subject := sysapi.Ping("JSZ")
	if p.auth.preset == authv1beta1.PresetReadonly {
		subject = "$JS.API.INFO"
	}
	l.Expect(conn.Request(subject, nil, time.Minute)).To(gomega.HaveField("Data", gomega.ContainSubstring(`"streams"`)))
}

// expectStreamsWork checks the JetStream controller, an application, and the client of a backup Job.
func (l *pairsLab) expectStreamsWork(p pairing) {
	l.untilReady("NatsStream", p.name)

	conn := l.dial(l.endpointOf(p.name))
	defer conn.Close()
	l.Expect(conn.Request(p.name, nil, time.Minute)).To(gomega.HaveField("Data", gomega.ContainSubstring(`"seq":1`)))

	var inJob task.Connection
	l.Must(json.Unmarshal(must.Get(json.Marshal(task.Connection{Settings: l.settingsOf(p.name)})), &inJob))
	backup, err := streams.Dial(l.Context(), inJob)
	l.Must(err)
	defer backup.Close()
	l.Expect(backup.Names(l.Context())).To(gomega.ContainElement(p.name))
}

func (l *pairsLab) expectLeafWorks(p pairing) {
	onHub := lists.FirstOrZero(authMethods, func(auth authMethod) bool { return auth.hub == p.auth.hub })
	onEdge := endpoint{url: l.clientURL("edge-0"), user: nats.UserInfo(p.name, oldPassword)}
	l.expectEcho(onEdge, l.endpointOf(onHub.name+"-"+asClient.name), 10)
}

func (l *pairsLab) expectEdgeStatus() {
	if l.form.host != publicName {
		l.untilPolled("edge", "connected", reason(v1beta1.ConditionLeafnodesConnected, v1beta1.ReasonAllRemotesConnected))
		return
	}
	l.Expect(l.Await(v1beta1.KindNatsCluster, "edge", v1beta1.ConditionLeafnodesConnected,
		v1beta1.ReasonRemotesDisconnected)).To(gomega.MatchRegexp("^0 of .*ignores tls.serverName"))
}

func (l *pairsLab) expectMistakesAreReported() {
	for _, over := range leafTransports {
		name := "stranger-" + over.name
		l.addConnection(pairing{name: name, auth: authMethod{hub: "static", login: passwordOf("stranger")}, over: over})
		l.Expect(l.Await("NatsConnection", name, "Ready", natsv1beta1.ReasonConnectionFailed)).
			To(gomega.ContainSubstring("Authorization Violation"))
	}

	if l.form.host == publicName {
		l.Patch(l.Object("NatsConnection", "none-client"), `{"spec":{"tls":{"serverName":null}}}`)
		l.Expect(l.Await("NatsConnection", "none-client", "Ready", natsv1beta1.ReasonConnectionFailed)).
			To(gomega.ContainSubstring("set spec.tls.serverName to " + publicName))
	}
}

// expectSystemUserWorks reloads a hub as the cluster controller does. A hub with a token has no system user.
func (l *pairsLab) expectSystemUserWorks(hub string) {
	cluster := l.untilSteady(hub)
	if !render.HasSystemUser(cluster.Spec) {
		return
	}

	observer := &observe.Observer{
		Cluster: cluster, Live: l.Client, Monitor: monitorapi.Client{}, Accounts: observe.Pooled(l.systemPool()),
	}
	servers := observer.Snapshot(l.Context(), l.Client).Settled.Servers
	l.Expect(servers).To(gomega.HaveLen(1), hub)
	l.Expect(observer.Reloader(1)(l.Context(), servers[hub+"-0"].ID)).To(gomega.Succeed(), hub)
}
