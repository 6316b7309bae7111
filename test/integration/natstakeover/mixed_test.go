//go:build integration

package natstakeover

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/natschart"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func newMixedCluster(t *testing.T) *mixedCluster {
	t.Helper()
	t.Parallel()
	return &mixedCluster{Fixture: env.NewFixture(t, time.Minute)}
}

func TestMixedClusterWithoutAuthentication(t *testing.T) {
	tier.FullOnly(t)
	f := newMixedCluster(t)
	f.variant = natschart.Open(t)
	f.expectSameAccess("anonymous sends public to anonymous")
}

func TestMixedClusterWithPasswordsAndTLS(t *testing.T) {
	f := newMixedCluster(t)
	f.variant = natschart.Passwords(t, f.Namespace, mixedName)
	f.expectSameAccess("wrong password is refused", "nkey sends app.events.a to anonymous", "app sends events.a to reader")
}

func TestMixedClusterWithResolver(t *testing.T) {
	f := newMixedCluster(t)
	f.variant = natschart.Resolver(t, f.Namespace)
	f.release.Options.SystemCredentials.Name = natschart.SystemCredentials
	f.expectSameAccess("unknown account is refused", "app sends public to reader", "idle sends public to idle")
}

// No peer can supply the accounts here.
func TestStandaloneServerKeepsItsAccountJWTs(t *testing.T) {
	f := newMixedCluster(t)
	f.variant = natschart.Resolver(t, f.Namespace)
	f.variant.Flags = append(f.variant.Flags, "--set", "config.cluster.enabled=false")
	f.release.Options.SystemCredentials.Name = natschart.SystemCredentials
	f.expectSameAccess("idle sends public to idle")
}

func TestEveryKindOfLoginKeepsItsAccess(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const system = `"system_account":"SYS","accounts":{"SYS":{"users":[{"user":"b","password":"b"}]}}`
	const a = `{"user":"a","password":"a"}`
	for title, tc := range map[string]struct{ config, client, fact string }{
		"only a system account": {config: system, client: "anonymous", fact: "anonymous sends public to anonymous"},
		"a system account and an authorization block": {
			config: system + `,"authorization":{"users":[` + a + `]}`,
			client: "a",
			fact:   "anonymous is refused",
		},
		"token": {config: `"authorization":{"token":"t"}`, client: "token", fact: "a is refused"},
		"single user whose permissions have no effect": {
			config: `"authorization":{"user":"a","password":"a","permissions":{"publish":"none"}}`,
			client: "a",
			fact:   "a sends public to a",
		},
		"anonymous user without a password": {
			config: `"no_auth_user":"c","authorization":{"users":[` + a + `,{"user":"c","permissions":{"sub":"public"}}]}`,
			client: "a",
			fact:   "a sends public to anonymous",
		},
		"empty list of allowed subjects": {
			config: `"authorization":{"users":[` + a + `,{"user":"b","password":"b","permissions":{"pub":{"allow":[]}}}]}`,
			client: "a",
			fact:   "b sends private to a",
		},
		"replies only": {
			config: `"authorization":{"users":[` + a + `,{"user":"b","password":"b","permissions":{"allow_responses":true}}]}`,
			client: "a",
			fact:   "a sends private to b",
		},
		"mappings without users": {
			config: `"mappings":{"public":"private"}`,
			client: "anonymous",
			fact:   "anonymous sends private to anonymous",
		},
		"service import": {
			config: `"accounts":{"A":{"jetstream":{"max_streams":5},"users":[` + a + `],"exports":[{"service":"private"}]},` +
				`"B":{"users":[{"user":"b","password":"b"}],` +
				`"imports":[{"service":{"account":"A","subject":"private"},"to":"public"}]}}`,
			client: "a",
			fact:   "b sends private to a",
		},
		"encryption": {
			config: `"jetstream":{"key":"a key of thirty-two or more bytes","cipher":"aes"}`,
			client: "anonymous",
			fact:   "anonymous sends public to anonymous",
		},
	} {
		t.Run(title, func(t *testing.T) {
			f := newMixedCluster(t)
			f.variant = natschart.Open(t)
			f.variant.Flags = append(f.variant.Flags, "--set", "config.cluster.enabled=false",
				"--set-json", "config.merge={"+tc.config+"}")
			if tc.client != "anonymous" || tc.config == system { // otherwise the chart's server ignores credentials
				f.variant.Logins["a"] = []nats.Option{nats.UserInfo("a", "a")}
				f.variant.Logins["b"] = []nats.Option{nats.UserInfo("b", "b")}
				f.variant.Logins["token"] = []nats.Option{nats.Token("t")}
			}

			f.variant.Client = f.variant.Logins[tc.client]
			f.expectSameAccess(tc.fact)
		})
	}
}

// expectSameAccess replaces the servers one by one. After each, every server must give the clients the access that they
// had, the streams must be intact, and the operator must see all servers. facts are some expected results of access.
func (f *mixedCluster) expectSameAccess(facts ...string) {
	f.install()
	before := f.access(f.servers[0])
	f.Expect(before).To(gomega.ContainElements(facts))

	streams := []jetstream.StreamConfig{{Name: "replicated", Replicas: len(f.servers)}, {Name: "single"}}
	for _, stream := range streams {
		_, err := f.jetStream(f.servers[0]).CreateStream(f.Context(), stream)
		f.Must(err)
	}

	var published uint64
	publish := func(through *server) {
		published++
		js := f.jetStream(through)
		for _, stream := range streams {
			f.Eventually(func() (uint64, error) { // a leader may still be missing
				ack, err := js.Publish(f.Context(), stream.Name, nil, jetstream.WithMsgID(fmt.Sprint(published)))
				if err != nil {
					return 0, err
				}
				return ack.Sequence, nil
			}).Should(gomega.Equal(published))

			stored, err := js.Stream(f.Context(), stream.Name)
			f.Must(err)
			f.Expect(stored.CachedInfo().State.Msgs).To(gomega.Equal(published))
		}
	}

	publish(f.servers[0])
	f.convert()

	for _, replaced := range slices.Backward(f.servers) {
		f.replace(replaced)
		for _, s := range f.servers {
			f.Expect(f.access(s)).To(gomega.Equal(before), "%s, after replacing %s", s.name, replaced.name)
			publish(s)
		}

		if render.HasSystemUser(f.result.Cluster.Spec) {
			f.expectSettledThrough(replaced)
		}
	}
}

func (f *mixedCluster) jetStream(s *server) jetstream.JetStream {
	conn, err := nats.Connect(s.url(), append(slices.Clone(f.variant.Client), nats.NoReconnect())...)
	f.Must(err)
	f.Cleanup(conn.Close)
	js, err := jetstream.New(conn)
	f.Must(err)
	return js
}

// access returns which logins the server refuses, and which messages get from each login to each other.
func (f *mixedCluster) access(s *server) (facts []string) {
	subjects := []string{"public", "private", "events.a", "app.events.a"}
	conns := map[string]*nats.Conn{}
	inboxes := map[string]chan *nats.Msg{}
	ignoreDenials := nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})

	for login, options := range f.variant.Logins {
		conn, err := nats.Connect(s.url(), append(slices.Clone(options), ignoreDenials, nats.Timeout(10*time.Second))...)
		if err != nil {
			f.Expect(err).To(gomega.MatchError(gomega.ContainSubstring("Authorization Violation")), login)
			facts = append(facts, login+" is refused")
			continue
		}
		defer conn.Close()

		conns[login] = conn
		inboxes[login] = make(chan *nats.Msg, 1000)
		for _, subject := range subjects {
			_, err := conn.ChanSubscribe(subject, inboxes[login])
			f.Must(err)
		}
		f.Must(conn.Flush())
	}

	for login, conn := range conns {
		for _, subject := range subjects {
			f.Must(conn.Publish(subject, []byte(login)))
		}
		f.Must(conn.Flush())
	}

	for _, login := range slices.Sorted(maps.Keys(conns)) {
		f.Must(conns[login].Flush()) // the server has queued every message before its reply
		for len(inboxes[login]) > 0 {
			message := <-inboxes[login]
			facts = append(facts, fmt.Sprintf("%s sends %s to %s", message.Data, message.Subject, login))
		}
	}

	slices.Sort(facts)
	return facts
}

// expectSettledThrough queries all servers through one, as the operator's system user.
func (f *mixedCluster) expectSettledThrough(s *server) {
	var login nats.Options
	for _, option := range f.variant.Client {
		f.Must(option(&login))
	}

	options := sysapi.Options{URLs: []string{s.url()}, TLS: login.TLSConfig}
	if len(f.servers) > 1 {
		options.Cluster = mixedName
	}

	if auth := f.result.Cluster.Spec.Auth; auth != nil {
		ref := auth.SystemCredentials.SecretKeyRef
		options.Credentials = env.Get(f, ref.Name, &corev1.Secret{}).Data[ref.Key]
	} else {
		options.Seed = env.Get(f, render.SystemUserSecretName(mixedName), &corev1.Secret{}).Data[render.KeySeed]
	}

	system, err := sysapi.Dial(f.Context(), options)
	f.Must(err)
	defer system.Close()

	var targets []settled.Target
	for _, s := range f.servers {
		targets = append(targets, settled.Target{Name: s.name, At: s.name})
	}
	f.Eventually(func() settled.Verdict { return settled.Check(f.Context(), system, targets, true) }).Should(
		gomega.And(gomega.HaveField("Settled", true), gomega.HaveField("Servers", gomega.HaveLen(len(f.servers)))))
}
