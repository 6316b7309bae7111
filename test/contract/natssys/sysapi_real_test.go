//go:build integration

// Package natssys tests package sysapi against real nats-servers in operator mode.
package natssys

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/testjwt"
)

const (
	timeout      = 60 * time.Second
	pollInterval = 50 * time.Millisecond
)

// peers is a cluster of real nats-servers that trust an operator.
type peers struct {
	*testing.T
	servers  []*realnats.Server
	operator *testjwt.Operator
}

func start(t *testing.T, size int) peers {
	t.Helper()
	program, err := realnats.Program()
	if err != nil {
		t.Fatal(err)
	}
	operator := testjwt.NewOperator("main")
	servers, err := realnats.Make(program, t.TempDir(), size, func(dir string) map[string]any {
		return operator.Settings(filepath.Join(dir, "resolver"))
	})
	if err != nil {
		t.Fatal(err)
	}
	p := peers{T: t, servers: servers, operator: operator}

	for _, server := range servers {
		if err := server.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := server.Kill(); err != nil {
				t.Error(err)
			}
			if log, err := os.ReadFile(server.Log()); t.Failed() && err == nil {
				t.Logf("%s:\n%s", server.Name, log)
			}
		})
	}

	var monitors []string
	for _, server := range servers {
		monitors = append(monitors, server.URL)
	}
	p.eventually("every route is there", func() bool { return realnats.Meshed(t.Context(), monitors...) })
	return p
}

func (p peers) eventually(what string, holds func() bool) {
	p.Helper()
	gomega.NewWithT(p.T).Eventually(holds).WithTimeout(timeout).WithPolling(pollInterval).Should(gomega.BeTrue(), what)
}

func (p peers) options(credentials []byte) sysapi.Options {
	options := sysapi.Options{Credentials: credentials}
	if len(p.servers) > 1 {
		options.Cluster = "demo"
	}
	for _, server := range p.servers {
		options.URLs = append(options.URLs, server.Client)
	}
	return options
}

// dial connects with exactly the documented permissions.
func (p peers) dial() *sysapi.Client {
	p.Helper()
	var client *sysapi.Client
	p.eventually("the system account takes a user", func() (ok bool) {
		var err error
		client, err = sysapi.Dial(p.Context(), p.options(p.operator.System.User("controller", testjwt.ClusterController())))
		return err == nil
	})
	p.Cleanup(client.Close)
	return client
}

// account creates a JetStream account and connects as one of its users.
func (p peers) account(name string) (testjwt.Account, *nats.Conn) {
	p.Helper()
	system := p.connect(p.operator.System)
	account := p.operator.Account(name, testjwt.WithJetStream())
	if err := testjwt.Push(p.Context(), system, len(p.servers), account); err != nil {
		p.Fatal(err)
	}
	return account, p.connect(account)
}

func (p peers) connect(account testjwt.Account) *nats.Conn {
	p.Helper()
	conn, err := nats.Connect(p.servers[0].Client, nats.UserCredentialBytes(account.User("test")))
	if err != nil {
		p.Fatal(err)
	}
	p.Cleanup(conn.Close)
	return conn
}

// $SYS and HTTP return the same data.
func TestSameAsTheMonitoringPort(t *testing.T) {
	p := start(t, 3)
	client := p.dial()

	_, conn := p.account("orders")
	js, err := jetstream.New(conn)
	if err != nil {
		t.Fatal(err)
	}

	p.eventually("a stream can be made", func() bool {
		_, err := js.CreateStream(t.Context(), jetstream.StreamConfig{
			Name: "ORDERS", Subjects: []string{"orders.>"}, Replicas: 3,
		})
		return err == nil
	})

	if _, err := js.CreateConsumer(t.Context(), "ORDERS", jetstream.ConsumerConfig{Durable: "billing"}); err != nil {
		t.Fatal(err)
	}
	var overHTTP, overSYS []settled.Target
	for _, server := range p.servers {
		overHTTP = append(overHTTP, settled.Target{Name: server.Name, At: server.URL})
		overSYS = append(overSYS, settled.Target{Name: server.Name, At: server.Name})
	}

	var a, b settled.Verdict
	p.eventually("both are settled", func() bool {
		a = settled.Check(t.Context(), monitorapi.Client{}, overHTTP, true)
		b = settled.Check(t.Context(), client, overSYS, true)
		return a.Settled && b.Settled
	})
	if diff := cmp.Diff(a, b, cmpopts.IgnoreFields(settled.ServerFacts{}, "Uptime", "MetaLog"),
		cmpopts.IgnoreFields(replicas.Contents{}, "Samples")); diff != "" {
		t.Errorf("verdicts (-HTTP +$SYS):\n%s", diff)
	}

	for _, server := range p.servers {
		byHTTP, err := monitorapi.Client{}.Jsz(t.Context(), server.URL, 0, 1024)
		if err != nil {
			t.Fatal(err)
		}

		bySYS, err := client.Jsz(t.Context(), server.Name, 0, 1024)
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(byHTTP, bySYS, cmpopts.EquateEmpty(), cmpopts.IgnoreTypes(monitorapi.MetaLog{}),
			cmpopts.IgnoreFields(monitorapi.Peer{}, "Current", "Active")); diff != "" {
			t.Errorf("JSZ of %s (-HTTP +$SYS):\n%s", server.Name, diff)
		}
		if len(bySYS.Accounts) == 0 {
			t.Errorf("JSZ of %s has no accounts", server.Name)
		}
	}
}

func TestPages(t *testing.T) {
	p := start(t, 1)
	client := p.dial()

	for _, name := range []string{"a", "b", "c"} {
		_, conn := p.account(name)
		js, err := jetstream.New(conn)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "S"}); err != nil {
			t.Fatal(err)
		}
	}

	whole, err := client.Jsz(t.Context(), "demo-0", 0, 1024)
	if err != nil {
		t.Fatalf("all accounts: err = %v, want nil", err)
	}
	if whole.Total < 3 {
		t.Fatalf("all accounts: whole.Total = %v, want at least 3", whole.Total)
	}
	if len(whole.Accounts) != whole.Total {
		t.Fatalf("all accounts: len(whole.Accounts) = %v, want %v: %+v", len(whole.Accounts), whole.Total, whole.Accounts)
	}

	var paged []monitorapi.Account
	for offset := 0; offset < whole.Total; offset += 2 {
		page, err := client.Jsz(t.Context(), "demo-0", offset, 2)
		if err != nil || len(page.Accounts) > 2 {
			t.Fatalf("page at %d: %+v, %v", offset, page, err)
		}
		paged = append(paged, page.Accounts...)
	}

	if diff := cmp.Diff(whole.Accounts, paged); diff != "" {
		t.Errorf("accounts (-at once +page by page):\n%s", diff)
	}
}

// Reload addresses one process, returns after the reload, and reports a rejected configuration.
func TestReload(t *testing.T) {
	p := start(t, 1)
	client := p.dial()

	before, err := client.Varz(t.Context(), "demo-0")
	if err != nil {
		t.Fatal(err)
	}
	server := p.servers[0]

	write := func(key string, value any) {
		config := maps.Clone(server.Config)
		config[key] = value
		if err := server.Write(config); err != nil {
			t.Fatal(err)
		}
	}

	write("server_tags", []string{"disk:fast"})
	if err := client.Reload(t.Context(), before.ID); err != nil {
		t.Fatal(err)
	}

	after, err := client.Varz(t.Context(), "demo-0")
	if err != nil {
		t.Fatal(err)
	}
	// Expect the same process with another configuration.
	if after.ID != before.ID {
		t.Errorf("after.ID = %q, want %q", after.ID, before.ID)
	}
	if after.ConfigDigest == before.ConfigDigest {
		t.Errorf("after.ConfigDigest = %q, want anything but %q", after.ConfigDigest, before.ConfigDigest)
	}
	if !after.Loaded.After(before.Loaded) {
		t.Errorf("after.Loaded.After(before.Loaded) = false, want true; before = %+v; after = %+v", before, after)
	}

	write("listen", "127.0.0.1:1")
	if err := client.Reload(t.Context(), before.ID); !errors.Is(err, sysapi.ErrRefused) {
		t.Errorf("reload with another address: %v; want a refusal", err)
	}

	write("no_such_key", true)
	if err := client.Reload(t.Context(), before.ID); !errors.Is(err, sysapi.ErrRefused) {
		t.Errorf("reload of an unknown key: %v; want a refusal", err)
	}
	if err := client.Reload(t.Context(), "NOSUCHSERVER"); err == nil || errors.Is(err, sysapi.ErrRefused) {
		t.Errorf("reload of a process that is gone: %v; want no answer", err)
	}
}

func TestQueryErrors(t *testing.T) {
	p := start(t, 1)
	client := p.dial()
	t.Run("a server that does not exist does not answer", func(t *testing.T) {
		if _, err := client.Varz(t.Context(), "demo-1"); err == nil || !strings.Contains(err.Error(), "no answer") {
			t.Errorf("error %v", err)
		}
	})
	t.Run("a name prefix does not match", func(t *testing.T) {
		if _, err := client.Varz(t.Context(), "demo"); err == nil {
			t.Error("demo-0 answered for demo")
		}
	})

	t.Run("a permissions violation is reported", func(t *testing.T) {
		var none jwt.Permissions
		none.Pub.Allow.Add("$SYS.REQ.SERVER.PING.STATSZ")
		none.Sub.Allow.Add("_INBOX.cluster-controller.>")
		err := p.queryAs(p.operator.System.User("narrow", none))
		// Expect one that names the subject and the permission.
		if err == nil {
			t.Fatal("err = nil, want an error")
		}
		if !strings.Contains(err.Error(), "$SYS.REQ.SERVER.PING.VARZ") {
			t.Errorf(`err = %q, want it to contain "$SYS.REQ.SERVER.PING.VARZ"`, err)
		}
		if !strings.Contains(strings.ToLower(err.Error()), "permission") {
			t.Errorf(`strings.ToLower(err.Error()) = %q, want it to contain "permission"`, strings.ToLower(err.Error()))
		}
	})

	t.Run("a non-system account gets no reply", func(t *testing.T) {
		account, _ := p.account("plain")
		if err := p.queryAs(account.User("plain")); err == nil {
			t.Error("an ordinary account was answered")
		}
	})

	t.Run("a user of another operator is refused, and no error has the credentials", func(t *testing.T) {
		stranger := testjwt.NewOperator("other").System.User("stranger")
		err := p.queryAs(stranger)
		token, _ := jwt.ParseDecoratedJWT(stranger)
		if err == nil {
			t.Fatal("err = nil, want an error")
		}
		if !strings.Contains(strings.ToLower(err.Error()), "authorization") {
			t.Errorf(`strings.ToLower(err.Error()) = %q, want it to contain "authorization"`, strings.ToLower(err.Error()))
		}
		if strings.Contains(err.Error(), token) {
			t.Errorf("err = %q, want it not to contain %q", err, token)
		}
	})
}

// queryAs queries the first server with other credentials.
func (p peers) queryAs(credentials []byte) error {
	client, err := sysapi.Dial(p.Context(), p.options(credentials))
	if err != nil {
		return err
	}
	defer client.Close()
	_, err = client.Varz(p.Context(), "demo-0")
	return err
}

// counted is a pool that counts its dials.
type counted struct {
	peers
	*sysapi.Pool
	now   *clocktesting.FakePassiveClock
	dials int
}

func (p peers) pool() *counted {
	c := &counted{peers: p, now: clocktesting.NewFakePassiveClock(time.Now())}
	c.Pool = &sysapi.Pool{Clock: c.now, Dial: func(ctx context.Context, o sysapi.Options) (*sysapi.Client, error) {
		c.dials++
		return sysapi.Dial(ctx, o)
	}}
	p.Cleanup(c.Close)
	return c
}

func (c *counted) get(key string, credentials []byte) *sysapi.Client {
	c.Helper()
	client, err := c.Get(c.Context(), key, c.options(credentials), nil)
	if err != nil {
		c.Fatal(err)
	}
	return client
}

// The pool reuses one connection per key while it is in use and the credentials are unchanged.
func TestPoolKeepsConnections(t *testing.T) {
	p := start(t, 1)
	p.dial() // the system account is up
	pool := p.pool()
	one := p.operator.System.User("one")
	two := p.operator.System.User("two")

	first := pool.get("a", one)
	if again := pool.get("a", one); again != first || pool.dials != 1 {
		t.Errorf("%d dials for two requests, the same connection: %t", pool.dials, again == first)
	}
	if other := pool.get("b", one); other == first || pool.dials != 2 {
		t.Errorf("%d dials; want one for each NATS cluster", pool.dials)
	}
	if changed := pool.get("a", two); changed == first || pool.dials != 3 {
		t.Errorf("%d dials; want a new connection for new credentials", pool.dials)
	}
	if _, err := first.Varz(t.Context(), "demo-0"); err == nil {
		t.Error("the connection of the old credentials is still open")
	}

	suspect := pool.get("b", one)
	suspect.MarkSuspect()
	if next := pool.get("b", one); next == suspect || pool.dials != 4 {
		t.Errorf("%d dials; want a suspect connection to be replaced", pool.dials)
	}

	// Requesting another connection closes the idle one.
	idle := pool.get("b", one)
	pool.now.SetTime(pool.now.Now().Add(time.Hour))
	pool.get("a", two)
	if _, err := idle.Varz(t.Context(), "demo-0"); err == nil {
		t.Error("a connection idle for an hour is still open")
	}
}

// A connection to a dead server is replaced.
func TestPoolConnectsAgain(t *testing.T) {
	p := start(t, 3)
	p.dial()
	pool := p.pool()
	user := p.operator.System.User("one")
	client := pool.get("a", user)

	for _, server := range p.servers {
		if err := server.Kill(); err != nil {
			t.Fatal(err)
		}
	}
	p.eventually("no server is left to ask", func() bool {
		_, err := client.Varz(t.Context(), "demo-0")
		return err != nil
	})
	if _, err := pool.Get(t.Context(), "a", p.options(user), nil); err == nil {
		t.Error("a pool without servers has a connection")
	}

	if err := p.servers[1].Start(); err != nil {
		t.Fatal(err)
	}
	p.eventually("the pool connects again", func() bool {
		_, err := pool.Get(t.Context(), "a", p.options(user), nil)
		return err == nil
	})
}

// A frozen server keeps its connections open. The pool must still move to another server quickly.
func TestPoolLeavesFrozenServer(t *testing.T) {
	p := start(t, 3)
	p.dial()
	pool := p.pool()
	options := p.options(p.operator.System.User("one"))
	first := options
	first.URLs = options.URLs[:1]
	client, err := pool.Get(t.Context(), "a", first, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := client.Varz(t.Context(), "demo-1"); err != nil {
		t.Fatal(err)
	}
	if err := p.servers[0].Freeze(); err != nil {
		t.Fatal(err)
	}

	p.eventually("another server is asked over another connection", func() bool {
		client, err := pool.Get(t.Context(), "a", options, nil)
		if err != nil {
			return false
		}
		_, err = client.Varz(t.Context(), "demo-1")
		return err == nil
	})
}

func TestPoolForgetsDeletedCluster(t *testing.T) {
	p := start(t, 1)
	p.dial()
	pool := p.pool()
	user := p.operator.System.User("one")
	deleted := pool.get("ns/a/uid", user)
	other := pool.get("ns/ab/uid", user)

	pool.Forget("ns/a/")
	if _, err := deleted.Varz(t.Context(), "demo-0"); !errors.Is(err, nats.ErrConnectionClosed) {
		t.Errorf("query on the deleted cluster's connection: %v, want it closed", err)
	}
	if pool.get("ns/ab/uid", user) != other {
		t.Error("another cluster's connection was replaced")
	}
}
