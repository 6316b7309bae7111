//go:build integration

// Package natssettled tests package settled against real nats-servers.
package natssettled

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

const (
	timeout      = 60 * time.Second
	pollInterval = 50 * time.Millisecond
)

// peers is a cluster of real nats-servers.
type peers struct {
	*testing.T
	servers []*realnats.Server
}

// start starts real nats-servers, which end with the test.
func start(t *testing.T, size, moreAccounts int) peers {
	t.Helper()
	return startWith(t, size, moreAccounts, func(map[string]any) {})
}

// startWith is like start, and lets configure change the configuration of each server.
func startWith(t *testing.T, size, moreAccounts int, configure func(map[string]any)) peers {
	t.Helper()
	program, err := realnats.Program()
	if err != nil {
		t.Fatal(err)
	}
	servers, err := realnats.New(program, t.TempDir(), size, moreAccounts)
	if err != nil {
		t.Fatal(err)
	}

	for _, server := range servers {
		configure(server.Config)
		if err := server.Write(server.Config); err != nil {
			t.Fatal(err)
		}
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
	return peers{T: t, servers: servers}
}

// wait polls until wanted returns true and returns that verdict. Any single observation can time out on a busy host.
func (r peers) wait(why string, wanted func(settled.Observation, settled.Verdict) bool) (v settled.Verdict) {
	r.Helper()
	var targets []settled.Target
	for _, server := range r.servers {
		targets = append(targets, settled.Target{Name: server.Name, At: server.URL})
	}

	gomega.NewWithT(r.T).Eventually(func() bool {
		o := settled.Observe(r.Context(), monitorapi.Client{}, targets, true)
		v = settled.Judge(o)
		return wanted(o, v)
	}).WithTimeout(timeout).WithPolling(pollInterval).Should(gomega.BeTrue(), func() string {
		return fmt.Sprintf("waiting for %s; last seen %+v", why, v)
	})
	return v
}

func healthy(_ settled.Observation, v settled.Verdict) bool {
	return v.Settled && len(v.OutsideMeta) == 0
}

// mesh waits until streams can be placed.
func (r peers) mesh() {
	r.Helper()
	var monitors []string
	for _, server := range r.servers {
		monitors = append(monitors, server.URL)
	}

	gomega.NewWithT(r.T).Eventually(func() bool { return realnats.Meshed(r.Context(), monitors...) }).
		WithTimeout(timeout).WithPolling(pollInterval).Should(gomega.BeTrue(), "every route is there")

	// A server opens its client port last, and one without routes gives no other sign of that.
	gomega.NewWithT(r.T).Eventually(func() error {
		conn, err := nats.Connect(r.servers[0].Client, nats.UserInfo(realnats.Accounts[0], realnats.Accounts[0]))
		conn.Close()
		return err
	}).WithTimeout(timeout).WithPolling(pollInterval).Should(gomega.Succeed())
}

// fill creates a replicated and an R1 stream, each with consumers, in every account.
func (r peers) fill(copies int) {
	r.Helper()
	r.mesh()

	for _, account := range realnats.Accounts {
		conn, err := nats.Connect(r.servers[0].Client, nats.UserInfo(account, account))
		if err != nil {
			r.Fatal(err)
		}
		defer conn.Close()

		js, err := jetstream.New(conn)
		if err != nil {
			r.Fatal(err)
		}

		for name, replicas := range map[string]int{"ORDERS": copies, "NOTES": 1} {
			stream, err := realnats.CreateStream(r.Context(), js, jetstream.StreamConfig{Name: name, Replicas: replicas})
			if err != nil {
				r.Fatal(err)
			}

			for _, consumer := range []jetstream.ConsumerConfig{
				{Durable: "all"}, {Durable: "one", Replicas: 1}, {Name: "fleeting", InactiveThreshold: time.Hour},
			} {
				consumer.AckPolicy = jetstream.AckExplicitPolicy
				if _, err := stream.CreateConsumer(r.Context(), consumer); err != nil {
					r.Fatal(err)
				}
			}
		}
	}
}

func TestClusterLosesAServerAndGetsItBack(t *testing.T) {
	r := start(t, 3, 0)
	r.wait("the meta group", healthy)
	r.fill(3)
	before := r.wait("the streams", healthy)
	if _, ok := before.Servers[before.MetaLeader]; !ok || len(before.Servers) != 3 {
		t.Errorf("the meta leader is %q of %v", before.MetaLeader, before.Servers)
	}

	lost := r.servers[2]
	if err := lost.Kill(); err != nil {
		t.Fatal(err)
	}

	r.wait("the leaders to notice", func(_ settled.Observation, v settled.Verdict) bool {
		return v.Reason == v1beta1.ReasonServersSilent && v.Message == lost.Name+" does not answer" && v.MetaLeader != "" &&
			slices.ContainsFunc(v.Groups, func(g settled.Unsettled) bool {
				return g.Group == "stream ALPHA/ORDERS" && g.Reason != v1beta1.ReasonGroupsLeaderless &&
					slices.Equal(g.Servers, []string{lost.Name})
			})
	})

	if err := lost.Start(); err != nil {
		t.Fatal(err)
	}
	after := r.wait("the server to be back", healthy)
	if after.Servers[lost.Name].ID == before.Servers[lost.Name].ID {
		t.Errorf("%s still has the ID %s", lost.Name, before.Servers[lost.Name].ID)
	}
}

// The streams belong to accounts on the second page.
func TestMoreAccountsThanAPageHas(t *testing.T) {
	r := start(t, 3, 1100)
	r.wait("the meta group", healthy)
	r.fill(3)

	want := map[settled.Group]int{{}: 3}
	for _, account := range realnats.Accounts {
		for stream, copies := range map[string]int{"ORDERS": 3, "NOTES": 1} {
			want[settled.Group{Account: account, Stream: stream}] = copies
			want[settled.Group{Account: account, Stream: stream, Consumer: "all"}] = copies
			want[settled.Group{Account: account, Stream: stream, Consumer: "one"}] = 1
		}
	}

	var got map[settled.Group]int
	defer func() {
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("replicas of each group: -want +got\n%s", diff)
		}
	}()

	r.wait("all streams to be seen", func(o settled.Observation, v settled.Verdict) bool {
		got = map[settled.Group]int{}
		for _, server := range o.Servers {
			answer, _ := server.Answer.Get()
			for _, report := range answer.Reports {
				got[report.Group]++
			}
		}
		return healthy(o, v) && cmp.Equal(want, got)
	})
}

func TestStandaloneServer(t *testing.T) {
	r := start(t, 1, 0)
	r.wait("the server", healthy)
	r.fill(1)
	v := r.wait("the streams", healthy)
	if v.Message != "the server answers and its JetStream is up" || v.MetaLeader != "" {
		t.Errorf("got %+v", v)
	}
}

// A scaled-up stream is Settled only when the new replicas have every message. nats-server lists them as current
// earlier, and removing the original replica at that point would lose data.
func TestNewReplicaIsUnsettledUntilSynced(t *testing.T) {
	const messages = 300_000
	r := start(t, 3, 0)
	r.wait("the meta group", healthy)
	js := r.publish(jetstream.StreamConfig{Name: "MANY", Subjects: []string{"many"}, Replicas: 1}, messages)
	if _, err := js.UpdateStream(t.Context(), jetstream.StreamConfig{
		Name: "MANY", Subjects: []string{"many"}, Replicas: 3,
	}); err != nil {
		t.Fatal(err)
	}

	r.wait("the replicas", healthy)
	for _, server := range r.servers {
		if copied := r.messages(server); copied != messages {
			t.Errorf("it is settled, and %s has %d of %d messages", server.Name, copied, messages)
		}
	}
}

// publish creates a stream and fills it.
func (r peers) publish(config jetstream.StreamConfig, messages int) jetstream.JetStream {
	r.Helper()
	r.mesh()
	account := realnats.Accounts[0]
	conn, err := nats.Connect(r.servers[0].Client, nats.UserInfo(account, account))
	if err != nil {
		r.Fatal(err)
	}
	r.Cleanup(conn.Close)
	js, err := jetstream.New(conn, jetstream.WithPublishAsyncMaxPending(1000))
	if err != nil {
		r.Fatal(err)
	}
	if _, err := realnats.CreateStream(r.Context(), js, config); err != nil {
		r.Fatal(err)
	}

	payload := make([]byte, 1024)
	for range messages {
		if _, err := js.PublishAsync(config.Subjects[0], payload, jetstream.WithStallWait(timeout)); err != nil {
			r.Fatal(err)
		}
	}

	<-js.PublishAsyncComplete()
	return js
}

// messages returns the number of messages stored on the server.
func (r peers) messages(server *realnats.Server) (found int) {
	r.Helper()
	page, err := monitorapi.Client{}.Jsz(r.Context(), server.URL, 0, 1024)
	if err != nil {
		r.Fatal(err)
	}
	for _, of := range page.Accounts {
		for _, stream := range of.Streams {
			found += int(stream.State.Messages)
		}
	}
	return found
}
