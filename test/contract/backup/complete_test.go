//go:build integration

package backup

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/inventory"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func (a *account) inventory(t *testing.T) inventory.Inventory {
	t.Helper()
	var found inventory.Inventory
	gomega.NewWithT(t).Eventually(func() error { // a server that the test has killed may still be starting
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		found = inventory.Inventory{}
		return found.AddStreams(ctx, "app", a)
	}, 2*time.Minute).Should(gomega.Succeed())
	return found
}

// fillWithConsumers creates a stream of 20 MB with consumers of several kinds, which are at different positions.
func (a *account) fillWithConsumers(config jetstream.StreamConfig) {
	ctx := context.Background()
	stream := must.Get(realnats.CreateStream(ctx, a, config))
	var consumers []jetstream.Consumer
	for _, consumer := range []jetstream.ConsumerConfig{
		{Durable: "all"},
		{Durable: "new", DeliverPolicy: jetstream.DeliverNewPolicy},
		{Durable: "limited", MaxDeliver: 5, InactiveThreshold: time.Hour},
		{Durable: "memory", MemoryStorage: true},
	} {
		consumers = append(consumers, must.Get(stream.CreateConsumer(ctx, consumer)))
	}

	a.publish(2000, func(int) (string, []byte) { return config.Name, random(10_000) })
	for i, consumer := range consumers {
		for range 3 + i {
			must.Do(must.Get(consumer.Next()).DoubleAck(ctx))
		}
	}
}

// halfway runs an action, and calls interrupt once when the target has half of the stream. The download stands still
// until interrupt returns.
func (g *garage) halfway(target *account, stream string, interrupt, action func()) {
	var once sync.Once
	isBeingRestored := func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		found, err := target.Stream(ctx, stream)
		return err == nil && found.CachedInfo().State.Msgs > 0
	}

	g.during(func(w http.ResponseWriter, r *http.Request, forward func()) {
		if r.Method != http.MethodGet || !strings.HasSuffix(r.URL.Path, "stream.arc.s2") {
			forward()
			return
		}
		g.forwardTo(&pausedResponse{ResponseWriter: w, left: 15 << 20, pause: func() {
			if isBeingRestored() {
				once.Do(interrupt)
			}
		}}, r)
	}, action)
}

// A pausedResponse calls pause when some bytes have been written.
type pausedResponse struct {
	http.ResponseWriter
	left  int
	pause func()
}

func (w *pausedResponse) Write(p []byte) (int, error) {
	if w.left > 0 && w.left <= len(p) {
		w.pause()
	}
	w.left -= len(p)
	return w.ResponseWriter.Write(p)
}

func (a *account) hasLogged(text string) bool {
	return slices.ContainsFunc(a.servers, func(server *realnats.Server) bool {
		return strings.Contains(string(must.Get(os.ReadFile(server.Log()))), text)
	})
}

// Each server of a cluster searches for orphans 30 seconds after its start, and takes the consumers of a running
// restore for such. An Interest stream then loses its messages too.
func TestRestoreOutlastsTheSearchForOrphans(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	source := startNATS(t, "", 3)[0]
	source.fillWithConsumers(jetstream.StreamConfig{Name: "ORDERS", Replicas: 3, Retention: jetstream.InterestPolicy})
	g := startGarage(t)
	s := schedule{Destination: g.bucket("backups").asDestination(""), nats: source.asSource()}
	expectSuccess(t, s.task(task.Backup, 1))

	target := startNATS(t, "", 3)[0]
	must.Get(realnats.CreateStream(t.Context(), target, jetstream.StreamConfig{Name: "ORDERS", Replicas: 3}))
	var isAbandoned atomic.Bool
	g.halfway(target, "ORDERS", func() {
		for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline) && !isAbandoned.Load(); {
			<-time.After(100 * time.Millisecond)
			isAbandoned.Store(target.hasLogged("Restore failed"))
		}
	}, func() { expectSuccess(t, s.restoreStreams(1, target, "ORDERS")) })

	expectEqual(t, "a server has deleted the consumers", target.hasLogged("Detected orphaned durable consumer"), true)
	expectEqual(t, "differences", inventory.Diff(source.inventory(t), target.inventory(t)), "")
	expectEqual(t, "the transfer was abandoned at once", isAbandoned.Load(), true)
}

func TestRestoreOutlastsTheRestartOfAServer(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	for name, c := range map[string]struct {
		servers, replicas int
		killsFollower     bool
	}{
		"standalone":   {servers: 1, replicas: 1},
		"only replica": {servers: 3, replicas: 1},
		"leader":       {servers: 3, replicas: 3},
		"follower":     {servers: 3, replicas: 3, killsFollower: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			source := startNATS(t, "", c.servers)[0]
			source.fillWithConsumers(jetstream.StreamConfig{Name: "ORDERS", Replicas: c.replicas})
			g := startGarage(t)
			s := schedule{Destination: g.bucket("backups").asDestination(""), nats: source.asSource()}
			expectSuccess(t, s.task(task.Backup, 1))

			target := startNATS(t, "", c.servers)[0]
			var restart sync.WaitGroup
			var killed *realnats.Server
			g.halfway(target, "ORDERS", func() {
				killed = target.servers[0]
				if c.servers > 1 {
					leader := target.info("ORDERS").Cluster.Leader
					isChosen := func(s *realnats.Server) bool { return (s.Name != leader) == c.killsFollower }
					killed = target.servers[slices.IndexFunc(target.servers, isChosen)]
				}
				must.Do(killed.Kill())
				restart.Go(func() {
					<-time.After(10 * time.Second) // as long as a kubelet waits
					must.Do(killed.Start())
				})
			}, func() {
				defer restart.Wait()
				expectSuccess(t, s.restoreStreams(1, target, "ORDERS"))
			})

			expectEqual(t, "a server was killed", killed != nil, true)
			expectEqual(t, "differences", inventory.Diff(source.inventory(t), target.inventory(t)), "")
		})
	}
}

func TestRestoreThatLacksAConsumerFailsAndTheNextCompletesIt(t *testing.T) {
	tier.FullOnly(t) // the agent transfers the stream five times
	t.Parallel()
	accounts := startNATS(t, "", 1)
	source := accounts[0]
	target := accounts[1]
	fillOrders(source, 1)
	s := schedule{Destination: directory(t, ""), nats: source.asSource()}
	expectSuccess(t, s.task(task.Backup, 1))

	// The agent's requests pass through a relay, which deletes the consumer before each comparison.
	relay := must.Get(target.Conn().Subscribe("$JS.relay.API.>", func(m *nats.Msg) {
		if strings.Contains(m.Subject, ".CONSUMER.") {
			_ = target.DeleteConsumer(t.Context(), "ORDERS", "billing") // it may be gone already
		}
		must.Do(target.Conn().PublishRequest(strings.Replace(m.Subject, ".relay", "", 1), m.Reply, m.Data))
	}))
	must.Do(target.Conn().Flush())
	restore := s.restoreStreams(1, target, "ORDERS")
	restore.NATS[0].Connection.JetStreamDomain = "relay"
	expectFailure(t, restore, task.Differs, "lacks consumer billing")
	must.Do(relay.Unsubscribe())
	later := schedule{Destination: s.Destination, nats: target.asSource()}
	expectFailure(t, later.task(task.Backup, 2), task.NotRestored, "backup.holdfast.dev/incomplete")

	expectSuccess(t, s.restoreStreams(1, target, "ORDERS"))
	expectEqual(t, "differences", inventory.Diff(source.inventory(t), target.inventory(t)), "")
	later.expectVerifiedBackup(t, 3)
}

// A standalone server keeps the messages that it has received when the Job is killed.
func TestCopyOfAHalfRestoredStreamIsNotPreferred(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	a := startNATS(t, "", 1)[0]
	a.fillWithConsumers(jetstream.StreamConfig{Name: "ORDERS"})
	want := a.inventory(t)
	g := startGarage(t)
	s := schedule{Destination: g.bucket("backups").asDestination(""), nats: a.asSource()}
	s.expectVerifiedBackup(t, 1)
	must.Do(a.DeleteStream(t.Context(), "ORDERS"))
	job := command(t, s.restoreStreams(1, a, "ORDERS"))
	g.halfway(a, "ORDERS", func() { must.Do(job.Process.Kill()) }, func() {
		expectEqual(t, "the Job was killed", job.Run() != nil, true)
	})
	gomega.NewWithT(t).Eventually(a.hasLogged, time.Minute).WithArguments("Restore failed").Should(gomega.BeTrue())

	expectFailure(t, s.task(task.Backup, 2), task.NotRestored, "its restore has not finished")
	expectSuccess(t, s.task(task.Verify, 2))
	chosen := expectSuccess(t, s.task(task.Inspect, 0)).Items[0]
	expectEqual(t, "the run to restore", chosen.Run, runName(1))
	expectEqual(t, "doubts", chosen.Problem, "")

	expectSuccess(t, s.restoreStreams(1, a, "ORDERS"))
	expectEqual(t, "differences", inventory.Diff(want, a.inventory(t)), "")
	s.expectVerifiedBackup(t, 3)
}

func TestRepeatedRestoreAsksOnlyAboutWhatClientsHaveUsed(t *testing.T) {
	t.Parallel()
	accounts := startNATS(t, "", 1)
	ctx := t.Context()
	source := accounts[0]
	target := accounts[1]
	names := []string{"CANCELLED", "CONSUMED", "EDITED", "INCOMPLETE", "INTACT", "PUBLISHED", "RECREATED"}
	for _, name := range names {
		stream := source.fill(jetstream.StreamConfig{Name: name}, 5)
		consumer := must.Get(stream.CreateConsumer(ctx, jetstream.ConsumerConfig{Durable: "billing"}))
		must.Do(must.Get(consumer.Next()).DoubleAck(ctx))
	}
	s := schedule{Destination: directory(t, ""), nats: source.asSource()}
	expectSuccess(t, s.task(task.Backup, 1))
	expectSuccess(t, s.restoreStreams(1, target, names...))

	must.Do(target.DeleteConsumer(ctx, "INCOMPLETE", "billing"))
	must.Do(target.DeleteConsumer(ctx, "RECREATED", "billing"))
	atTheEnd := jetstream.ConsumerConfig{Durable: "billing", DeliverPolicy: jetstream.DeliverNewPolicy}
	must.Get(target.CreateConsumer(ctx, "RECREATED", atTheEnd))
	edited := target.info("EDITED").Config
	edited.MaxMsgs = 100
	must.Get(target.UpdateStream(ctx, edited))
	created := target.info("INTACT").Created
	expectSuccess(t, s.restoreStreams(1, target, names...))
	expectEqual(t, "differences", inventory.Diff(source.inventory(t), target.inventory(t)), "")
	expectEqual(t, "creation of the intact stream", target.info("INTACT").Created, created)

	target.add("PUBLISHED", 1)
	cancelled := target.info("CANCELLED").Config
	cancelled.Metadata["backup.holdfast.dev/restoring"] = "a restore that was cancelled after its transfer"
	must.Get(target.UpdateStream(ctx, cancelled))
	for _, name := range []string{"CANCELLED", "CONSUMED"} {
		must.Do(must.Get(must.Get(target.Consumer(ctx, name, "billing")).Next()).DoubleAck(ctx))
	}
	used := target.inventory(t)
	result := expectFailure(t, s.restoreStreams(1, target, names...), task.WouldOverwrite, "CANCELLED")
	expectEqual(t, "conflicts", effects(result),
		[]string{"CANCELLED Overwrite", "CONSUMED Overwrite", "PUBLISHED Overwrite"})
	expectEqual(t, "changes without consent", inventory.Diff(used, target.inventory(t)), "")

	changed := strings.Count(inventory.Diff(source.inventory(t), used), "changed ")
	expectEqual(t, "the positions and messages that the inventory shows as changed", changed, 4)
}

func TestRestoreIntoAnEmptyTargetDownloadsTheArchiveOnce(t *testing.T) {
	t.Parallel()
	accounts := startNATS(t, "", 1)
	accounts[0].fill(jetstream.StreamConfig{Name: "ORDERS"}, 5)
	g := startGarage(t)
	s := schedule{Destination: g.bucket("backups").asDestination(""), nats: accounts[0].asSource()}
	expectSuccess(t, s.task(task.Backup, 1))

	archive := fmt.Sprintf("/backups/%s/runs/%s/streams/app/ORDERS/stream.arc", s.Path, runName(1))
	downloads := g.count(http.MethodGet, archive, func() { expectSuccess(t, s.restoreStreams(1, accounts[1], "ORDERS")) })
	expectEqual(t, "downloads", downloads, 1)
}

func TestDamagedArchiveLeavesNoPartOfAStream(t *testing.T) {
	t.Parallel()
	accounts := startNATS(t, "", 1)
	accounts[0].fillWithConsumers(jetstream.StreamConfig{Name: "ORDERS"})
	s := schedule{Destination: directory(t, ""), nats: accounts[0].asSource()}
	expectSuccess(t, s.task(task.Backup, 1))

	damage(t, s, 1, "streams/app/ORDERS/stream.arc.s2", flip)
	expectFailure(t, s.restoreStreams(1, accounts[1], "ORDERS"), task.Corrupt, "ORDERS")
	expectEqual(t, "the target", accounts[1].inventory(t), inventory.Inventory{})
}

func TestStreamWithFiveReplicasIsRestoredOnThreeServers(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	source := startNATS(t, "", 5)[0]
	fillOrders(source, 5)
	s := schedule{Destination: directory(t, ""), nats: source.asSource()}
	expectSuccess(t, s.task(task.Backup, 1))

	target := startNATS(t, "", 3)[0]
	expectSuccess(t, s.restoreStreams(1, target, "ORDERS"))
	expectOrders(t, source, target)
	expectEqual(t, "replicas", target.info("ORDERS").Config.Replicas, 3)
}
