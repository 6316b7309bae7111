//go:build integration

package natsjetstream

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"
	eventsv1 "k8s.io/api/events/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	authv1beta1 "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/test/support/ledgerproc"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/testjwt"
)

// A supercluster has the NATS clusters east and, optionally, west. Each server is tagged with its name and with
// site:<cluster>. The NatsConnections "system" and "orders" reach east-0 with the documented permissions.
type supercluster struct {
	*fixture

	// The account orders, which f.js uses, has the jetstream-stepdown export. The account of audit does not.
	orders testjwt.Account
	audit  jetstream.JetStream
	system *nats.Conn

	operator *testjwt.Operator
}

// newSupercluster starts the servers, but no controller.
func newSupercluster(tb testing.TB, sizes ...int) *supercluster {
	tb.Helper()
	f := &supercluster{fixture: newFixture(tb, 1)}
	operator := testjwt.NewOperator("test")
	orders := operator.Account("orders", testjwt.WithJetStream())
	audit := operator.Account("audit", testjwt.WithJetStream())
	imports := claims.StepdownImports(orders.Key)
	operator.System = operator.Amend(operator.System, func(c *jwt.AccountClaims) { c.Imports = imports })
	f.orders = operator.Amend(orders, func(c *jwt.AccountClaims) {
		for _, imported := range imports {
			c.Exports.Add(&jwt.Export{Subject: imported.Subject, Type: imported.Type})
		}
	})
	f.operator = operator
	f.SetDefaultEventuallyTimeout(5 * wait) // one wait can span dozens of moves
	f.serveSites(sizes, trusting(operator, f.orders, audit))
	dial := func(a testjwt.Account) jetstream.JetStream {
		return f.dial(nats.UserCredentialBytes(a.User("test")))
	}
	f.js = dial(orders)
	f.audit = dial(audit)
	f.system = dial(operator.System).Conn()
	f.electFirstServer()
	f.Cleanup(f.logEvents)

	guide, err := os.ReadFile("../../../docs/how-to/jetstream-balancing.md")
	f.Must(err)
	permissions := f.documentedPermissions()
	permissions.Pub.Allow.Add(regexp.MustCompile(`(?m)^\$\S+`).FindAllString(string(guide), -1)...)

	for name, creds := range map[string][]byte{
		"orders": orders.User("controller", permissions),
		"system": operator.System.User("controller", f.presetPermissions(operator.System.Key)),
	} {
		f.setSecret(name, map[string][]byte{"user.creds": creds})
		f.create("Connection", name,
			fmt.Sprintf("servers: [%q], credentials: {secretKeyRef: {name: %s}}", f.servers[0].Client, name))
	}
	return f
}

// logEvents logs the history of the moves if the test failed.
func (f *supercluster) logEvents() {
	if !f.Failed() {
		return
	}
	var list eventsv1.EventList
	f.Must(f.Client.List(context.Background(), &list, client.InNamespace(f.Namespace)))
	for _, e := range list.Items {
		f.Log(e.EventTime.Format(time.TimeOnly), e.Regarding.Name, e.Reason, e.Note)
	}
}

func (f *supercluster) presetPermissions(account string) jwt.Permissions {
	pair, err := nkeys.CreateUser()
	f.Must(err)
	key, err := pair.PublicKey()
	f.Must(err)
	spec := authv1beta1.NatsUserSpec{Preset: authv1beta1.PresetJetStreamController}
	user, err := claims.User("controller", key, account, spec)
	f.Must(err)
	return user.Permissions
}

func (f *supercluster) serveSites(sizes []int, settings map[string]any) {
	program, err := realnats.Program()
	f.Must(err)
	gateways := make([]any, len(sizes))
	monitors := make([][]string, len(sizes))

	for site, name := range []string{"east", "west"}[:len(sizes)] {
		servers, err := realnats.Make(program, f.TempDir(), sizes[site], func(string) map[string]any { return settings })
		f.Must(err)
		var urls []string
		for i, s := range servers {
			address := strings.Replace(s.Config["listen"].(string), ":4222", ":7222", 1)
			s.Name = fmt.Sprintf("%s-%d", name, i)
			s.Config["server_name"] = s.Name
			s.Config["server_tags"] = []string{s.Name, "site:" + name}
			s.Config["cluster"].(map[string]any)["name"] = name
			s.Config["jetstream"].(map[string]any)["max_file_store"] = 1 << 30
			if len(sizes) > 1 {
				s.Config["gateway"] = map[string]any{"name": name, "listen": address, "gateways": gateways}
			}
			urls = append(urls, "nats://"+address)
			monitors[site] = append(monitors[site], s.URL)
		}

		gateways[site] = map[string]any{"name": name, "urls": urls}
		f.servers = append(f.servers, servers...)
	}

	for _, s := range f.servers {
		f.Must(s.Write(s.Config))
		f.Must(s.Start())
		f.Cleanup(func() { _ = s.Kill() })
	}

	for _, site := range monitors {
		f.Eventually(func() bool { return realnats.Meshed(f.Context(), site...) }).Should(gomega.BeTrue())
	}
}

// electFirstServer makes east-0 the meta leader, so that tests can stop the other servers without an election.
func (f *supercluster) electFirstServer() {
	f.Eventually(func(g gomega.Gomega) {
		page, err := monitorapi.Client{}.Jsz(f.Context(), f.servers[0].URL, 0, 1)
		g.Expect(err).NotTo(gomega.HaveOccurred())
		g.Expect(page.Meta).NotTo(gomega.BeNil())

		if page.Meta.Leader != "east-0" {
			_, _ = f.system.Request("$JS.API.META.LEADER.STEPDOWN", []byte(`{"placement":{"preferred":"east-0"}}`), time.Second)
		}
		g.Expect(page.Meta.Leader).To(gomega.Equal("east-0"))
		g.Expect(page.Meta.Replicas).
			To(gomega.And(gomega.HaveLen(len(f.servers)-1), gomega.HaveEach(gomega.HaveField("Current", true))))
	}).Should(gomega.Succeed())
}

// place creates a stream with one message in east, on servers with the tags. It then removes the declared placement.
func (f *supercluster) place(js jetstream.JetStream, name string, replicas int, tags ...string) {
	f.Helper()
	config := jetstream.StreamConfig{
		Name: name, Replicas: replicas, Placement: &jetstream.Placement{Cluster: "east", Tags: tags},
	}
	f.ok(realnats.CreateStream(f.Context(), js, config))
	config.Placement = nil
	f.ok(js.UpdateStream(f.Context(), config))
	f.ok(js.Publish(f.Context(), name, nil, jetstream.WithRetryAttempts(100)))
}

// located returns a function for Eventually that formats a stream's leader and message count, once it is not moving.
func (f *supercluster) located(js jetstream.JetStream, name string) func() (string, error) {
	return func() (string, error) {
		info, err := jsapi.Client{Transport: jswire.Over(js.Conn())}.Get(f.Context(), name)
		if info == nil || info.Cluster.Desired != nil {
			return "", err
		}
		return fmt.Sprintf("%s messages=%d", info.Cluster.Leader, info.State.Messages), nil
	}
}

// streamLeaders returns the streams of the account orders by their leader.
func (f *supercluster) streamLeaders() map[string][]string {
	leaders := map[string][]string{}
	list := f.js.ListStreams(f.Context())
	for info := range list.Info() {
		leaders[info.Cluster.Leader] = append(leaders[info.Cluster.Leader], info.Config.Name)
	}
	f.Must(list.Err())
	return leaders
}

// pileLeaders makes east-0 the leader of all n streams of the account orders.
func (f *supercluster) pileLeaders(n int) {
	f.Helper()
	f.Eventually(func() []string {
		leaders := f.streamLeaders()
		for _, name := range slices.Concat(leaders["east-1"], leaders["east-2"]) {
			_ = jsapi.Mover{Transport: jswire.Over(f.js.Conn())}.StepDown(f.Context(), name, "", "east-0")
		}
		return leaders["east-0"]
	}).WithPolling(time.Second).Should(gomega.HaveLen(n))
}

// pileConsumerLeaders makes east-0 the leader of the stream's consumers, of which there must be at least one.
func (f *supercluster) pileConsumerLeaders(name string) {
	f.Helper()
	stream, err := f.js.Stream(f.Context(), name)
	f.Must(err)
	f.Eventually(func() (leaders []string) {
		for info := range stream.ListConsumers(f.Context()).Info() {
			leaders = append(leaders, info.Cluster.Leader)
			if info.Cluster.Leader != "east-0" {
				_ = jsapi.Mover{Transport: jswire.Over(f.js.Conn())}.StepDown(f.Context(), name, info.Name, "east-0")
			}
		}
		return leaders
	}).WithPolling(time.Second).Should(gomega.And(gomega.Not(gomega.BeEmpty()), gomega.HaveEach("east-0")))
}

// startLedger publishes to the streams ledger-0, ledger-1 and so on, through east-0.
func (f *supercluster) startLedger(streams, counters int) *ledgerproc.Ledger {
	dir := f.TempDir()
	f.Must(os.WriteFile(filepath.Join(dir, "user.creds"), f.orders.User("ledger"), 0o600))
	return ledgerproc.Start(f.TB, ledgerproc.Build(f.TB), "--url", f.servers[0].Client, "--access", dir,
		"--streams", strconv.Itoa(streams), "--counters", strconv.Itoa(counters), "--minimum", "1")
}

// freezeWestOnMove suspends west just before the first placement move, so that a move to it cannot finish.
func (f *supercluster) freezeWestOnMove(loseReply bool, before ...func()) (thaw func()) {
	signal := func(send func(*realnats.Server) error) {
		for _, s := range f.servers {
			if strings.HasPrefix(s.Name, "west") && send(s) != nil {
				f.Errorf("cannot signal %s", s.Name)
			}
		}
	}

	freeze := sync.OnceFunc(func() { signal((*realnats.Server).Freeze) })
	f.inject(func(_ context.Context, subject string, send func() ([]byte, error)) ([]byte, error) {
		if !strings.Contains(subject, moveRequest) {
			reply, err := send()
			return bytes.ReplaceAll(reply, []byte(`"site:west","site:east"`), []byte(`"site:west"`)), err
		}
		for _, do := range before {
			do()
		}
		freeze()
		reply, err := send()
		if loseReply {
			return nil, nats.ErrTimeout
		}
		return reply, err
	})
	return func() { signal((*realnats.Server).Thaw) }
}

// field refreshes o and returns the status field at a dotted path.
func (f *fixture) field(o object, path string) any {
	f.status(o)
	value, _, err := unstructured.NestedFieldNoCopy(o.Object, strings.Split("status."+path, ".")...)
	f.Must(err)
	return value
}

// metric returns the sum of all series of a gauge or counter, which must exist.
func (f *fixture) metric(name string) (sum float64) {
	families, err := f.registry.Gather()
	f.Must(err)
	for _, family := range families {
		if family.GetName() == "nats_operator_"+name {
			for _, series := range family.GetMetric() {
				sum += series.GetGauge().GetValue() + series.GetCounter().GetValue()
			}
			return sum
		}
	}

	f.Fatalf("metric %s does not exist", name)
	return 0
}

func (f *fixture) awaitPasses(n int) {
	f.Helper()
	const part = "STATSZ"
	f.Eventually(f.sent).WithArguments(part).Should(gomega.BeNumerically(">=", f.sent(part)+n))
}
