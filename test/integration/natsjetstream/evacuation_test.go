//go:build integration

package natsjetstream

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/test/support/crashinject"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const (
	evacuated = "Ready=True/Evacuated"
	inWest    = `^west-\d messages=1$`
)

func TestTransferAndEvacuationLoseNoMessages(t *testing.T) {
	tier.FullOnly(t)
	f := newSupercluster(t, 3, 3)
	f.run(f.user, f.intercept)
	f.place(f.audit, "log", 1)
	for name, at := range map[string]jetstream.Placement{"stale": {Cluster: "east"}, "stuck": {Tags: []string{"east-1"}}} {
		f.ok(realnats.CreateStream(t.Context(), f.audit, jetstream.StreamConfig{Name: name, Placement: &at}))
	}
	pinned := f.createSynced("Stream", "ledger-0",
		onOrders+"replicas: 3, subjects: [ledger.ledger.0], placement: {cluster: east}")
	f.createSynced("ObjectStore", "files", onOrders+"replicas: 1")
	ledger := f.startLedger(2, 1)

	wrong := f.sample("jetstream-evacuation.yaml", "site:west", "east-2")[0]
	f.await(wrong, "Ready=False/TargetTagsInSource", "Progressing=False/TargetTagsInSource")

	f.remove(wrong)
	f.await(f.sample("jetstream-evacuation.yaml", "east", "typo")[0], "Ready=False/ServersDown", "spec.from.cluster")

	evacuation := f.sample("jetstream-evacuation.yaml", "spec:", "spec:\n  dryRun: true")[0]
	f.await(evacuation, "Ready=False/DryRun", "QuorumAtRisk=True/SourceNeededForQuorum")
	f.Expect(f.field(evacuation, "planned")).To(gomega.HaveLen(6))
	f.Expect(f.sent(moveRequest)).To(gomega.BeZero())

	t.Logf("evacuation: %+v", ledger.During("evacuation", func() {
		f.patch(evacuation, "spec: {dryRun: false}")
		f.Eventually(f.field).WithArguments(evacuation, "moved").Should(gomega.BeEquivalentTo(5))
	}))
	f.await(evacuation, "Ready=False/MoveRefused", "/stuck", "Progressing=False/NothingMovable")
	f.Expect(f.metric("evacuation_remaining")).To(gomega.BeEquivalentTo(2))
	f.Expect(f.metric("evacuation_stale_placements")).To(gomega.BeEquivalentTo(1))

	f.Must(f.audit.DeleteStream(t.Context(), "stuck"))
	f.await(evacuation, "Ready=False/PinnedObjects")
	f.AwaitGate(evacuation.GetKind(), evacuation.GetName(), "NoPinnedObjects", "5m0s")
	f.Expect(f.field(evacuation, "pinned")).To(gomega.ConsistOf(gomega.HaveKeyWithValue("name", "ledger-0")))
	f.Expect(f.field(evacuation, "stalePlacement")).To(gomega.ConsistOf(gomega.HaveKeyWithValue("name", "stale")))
	f.Expect(f.stream("ledger-0").Cluster.Name).To(gomega.Equal("east"))

	t.Logf("transfer: %+v", ledger.During("transfer", func() { f.transfer(pinned) }))
	f.await(evacuation, evacuated, "Progressing=False/Evacuated")
	f.Eventually(f.located(f.audit, "log")).Should(gomega.MatchRegexp(inWest))

	for _, server := range f.servers[:3] {
		page, err := monitorapi.Client{}.Jsz(t.Context(), server.URL, 0, 10)
		f.Must(err)
		f.Expect(page.Accounts).To(gomega.HaveEach(gomega.HaveField("Streams", gomega.BeEmpty())))
	}

	f.Eventually(f.events).
		Should(gomega.ContainElements("east EvacuationRefused", "east MoveStarted", "east MoveDone", "east MoveRefused"))
	f.Expect(f.events()).To(gomega.ContainElement("east ReplicasUnverified"))
	ledger.ExpectIntact()
}

// transfer moves a stream with one consumer to west. It delays the controller until it has checked the progress.
func (f *supercluster) transfer(stream object) {
	updates := f.sent("STREAM.UPDATE")
	checked := make(chan struct{})
	f.inject(func(ctx context.Context, subject string, send func() ([]byte, error)) ([]byte, error) {
		if strings.Contains(subject, "STREAM.INFO") && f.sent("STREAM.UPDATE") > updates {
			select {
			case <-checked:
			case <-ctx.Done():
			}
		}
		return send()
	})

	f.Expect(f.edit(stream, "placement: {cluster: west}", "Ready=True", "Synced=False/Moving").Transfer).To(gomega.And(
		gomega.HaveField("From", "east"), gomega.HaveField("To", "west"), gomega.HaveField("Replicas", gomega.HaveLen(3)),
		gomega.HaveField("Consumers.Total", new(int32(1)))))

	close(checked)
	done := f.await(stream, synced)
	f.Expect(done.Transfer).To(gomega.BeZero())
	f.Expect(done.Server.Leader).To(gomega.HavePrefix("west-"))
}

func TestDeletingAnEvacuationCancelsItsMoves(t *testing.T) {
	tier.FullOnly(t)
	f := newSupercluster(t, 3, 2)
	f.place(f.audit, "log", 1, "east-1")
	thaw := f.freezeWestOnMove(false)
	f.run(f.user, f.intercept)

	evacuation := f.sample("jetstream-evacuation.yaml")[0]
	f.Eventually(f.events).Should(gomega.ContainElement("east MoveStarted"))
	f.await(evacuation, "Ready=False/ServersDown", "Progressing=False/ServersDown")
	f.Expect(f.field(evacuation, "moved")).To(gomega.BeEquivalentTo(0))
	f.Expect(f.field(evacuation, "inFlight")).To(gomega.BeEquivalentTo(1))

	f.remove(evacuation)
	thaw()
	f.Eventually(f.located(f.audit, "log")).Should(gomega.Equal("east-1 messages=1"))
	f.Eventually(f.events).Should(gomega.ContainElement("east MoveCancelled"))
}

func TestEvacuationSurvivesCrashes(t *testing.T) {
	tier.FullOnly(t)
	f := newSupercluster(t, 2, 2)
	for i, fault := range []crashinject.Ending{crashinject.Before, crashinject.After, crashinject.Lost} {
		name := fmt.Sprint("log", i)
		f.place(f.audit, name, 1)
		evacuation := f.sample("jetstream-evacuation.yaml")[0]
		f.crashUntil(fault, func() bool { return strings.Contains(f.conditions(evacuation), evacuated) })
		f.Expect(f.field(evacuation, "moved")).To(gomega.BeEquivalentTo(1))
		f.Eventually(f.located(f.audit, name)).Should(gomega.MatchRegexp(inWest))

		f.Must(f.Client.Delete(t.Context(), evacuation))
		f.crashUntil(fault, func() bool { return f.isGone(evacuation) })
	}
}

func TestEvacuationDoesNotTakeAnUnloadedAccountForEmpty(t *testing.T) {
	tier.FullOnly(t)
	f := newSupercluster(t, 3, 3)
	f.place(f.js, "hidden", 1, "east-1")

	server := f.servers[1]
	restart := func(preload map[string]string) {
		f.Must(server.Stop())
		server.Config["resolver_preload"] = preload
		f.Must(server.Write(server.Config))
		f.Must(server.Start())
	}

	all := server.Config["resolver_preload"].(map[string]string)
	without := maps.Clone(all)
	delete(without, f.orders.Key)
	restart(without)
	f.run(f.user, f.intercept)

	evacuation := f.sample("jetstream-evacuation.yaml")[0]
	f.await(evacuation, "Ready=False/SourceUnverified", "east-1", f.orders.Key)

	restart(all)
	f.await(evacuation, evacuated)
	f.Eventually(f.located(f.js, "hidden")).Should(gomega.MatchRegexp(inWest))
}

func TestEvacuationDoesNotTakeADeletedAccountForEmpty(t *testing.T) {
	tier.FullOnly(t)
	dir := t.TempDir()
	f := newSupercluster(t, 3, 2)
	f.place(f.js, "hidden", 1, "east-1")

	server := f.servers[1]
	restart := func(resolver string) { // a new resolver directory has the preloaded accounts
		f.Must(server.Stop())
		server.Config["resolver"] = map[string]any{"type": "full", "dir": dir + "/" + resolver, "allow_delete": true}
		f.Must(server.Write(server.Config))
		f.Must(server.Start())
	}

	restart("first")
	f.Eventually(f.located(f.js, "hidden")).Should(gomega.Equal("east-1 messages=1"))
	f.Eventually(func() ([]monitorapi.Account, error) {
		f.Must(f.system.Publish("$SYS.REQ.CLAIMS.DELETE", f.operator.Deletion(f.orders)))
		page, err := monitorapi.Client{}.Jsz(t.Context(), server.URL, 0, 10)
		return page.Accounts, err
	}).ShouldNot(gomega.ContainElement(gomega.HaveField("ID", f.orders.Key)))

	f.run(f.user, f.intercept)
	evacuation := f.sample("jetstream-evacuation.yaml")[0]
	f.await(evacuation, "Ready=False/SourceUnverified", "east-1", f.orders.Key+" has streams, but was deleted")
	restart("second")
	f.await(evacuation, evacuated)
	f.Eventually(f.located(f.js, "hidden")).Should(gomega.MatchRegexp(inWest))
}
