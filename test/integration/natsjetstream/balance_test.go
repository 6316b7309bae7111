//go:build integration

package natsjetstream

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/mover"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const (
	balanced    = "Holding=False/Settled No permitted move"
	moveRequest = "STREAM.MOVE."
	onSystem    = "connectionRef: {name: system}, "
	onOrders    = "connectionRef: {name: orders}, "
)

// leaderMoves counts the controller's step-down requests, without probes.
func (f *fixture) leaderMoves() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	all := strings.Join(f.subjects, " ")
	return strings.Count(all, "STEPDOWN") - strings.Count(all, "/probe")
}

func TestMoversReportUnusableConnections(t *testing.T) {
	f := start(t)
	for kind, spec := range map[string]string{
		"Balancer": "", "SystemBalancer": "", "ClusterEvacuation": "from: {cluster: a}, to: {serverTags: [b]}",
	} {
		standalone := f.create(kind, "standalone", spec)
		f.await(standalone, "Ready=False/NotClustered", "Stalled=True")
		f.await(f.create(kind, "missing", onSystem+spec), "Ready=False/ConnectionNotFound")
		f.remove(standalone)
	}
}

func TestRoleNamesExactlyTheMoveLeases(t *testing.T) {
	used := sets.New[string]()
	for i := range 1000 {
		used.Insert(mover.LeaseName(fmt.Sprint("cluster", i)))
	}
	var rules []rbacv1.PolicyRule
	content := must.Return(os.ReadFile("../../../charts/holdfast-nats/files/rules/move-leases.yaml"))(t)
	must.Succeed(t, yaml.UnmarshalStrict(content, &rules))
	gomega.NewWithT(t).Expect(rules).To(gomega.ConsistOf(
		gomega.HaveField("Verbs", []string{"create"}), gomega.HaveField("ResourceNames", gomega.ConsistOf(sets.List(used)))))
}

func TestBalancerResumesWhenAnEvacuationIsDeleted(t *testing.T) {
	const streams = 3
	f := newSupercluster(t, 3)
	for i := range streams {
		f.ok(realnats.CreateStream(t.Context(), f.js, jetstream.StreamConfig{Name: fmt.Sprint("s", i), Replicas: 3}))
	}
	f.pileLeaders(streams)
	f.run(f.user, f.intercept)

	evacuation := f.sample("jetstream-evacuation.yaml")[0] // its target does not exist
	f.await(evacuation, "Ready=False/MoveRefused")
	f.AwaitGate(evacuation.GetKind(), evacuation.GetName(), "MoveAccepted", "15m0s")

	balancer := f.create("SystemBalancer", "east", onSystem+"interval: 300ms")
	f.await(balancer, balanced)
	f.Expect(f.leaderMoves()).To(gomega.BeZero())

	f.remove(evacuation)
	f.Eventually(f.field).WithArguments(balancer, "skew.leaders").Should(gomega.BeEquivalentTo(0))
}

func TestBalancerIsNotReadyUntilAMoveWorks(t *testing.T) {
	const streams = 3
	f := newSupercluster(t, 3)
	for i := range streams {
		f.ok(realnats.CreateStream(t.Context(), f.js, jetstream.StreamConfig{Name: fmt.Sprint("s", i), Replicas: 3}))
	}
	f.pileLeaders(streams)

	// The Role for the Leases is in another namespace than the controller uses.
	release := env.Release{Chart: "holdfast-nats", Controller: "jetstream", Watched: f.watched}
	stop := f.run(f.Env.ControllerUser(t, release), f.intercept)
	balancer := f.create("Balancer", "orders", onOrders+"interval: 300ms")
	f.await(balancer, "Ready=False/MoveRefused", "cannot use the Lease", "not in NATS")
	isReady := func() bool {
		return f.Condition(balancer.GetKind(), balancer.GetName(), "Ready").Status == metav1.ConditionTrue
	}
	f.Consistently(isReady, 3*time.Second, 100*time.Millisecond).Should(gomega.BeFalse())
	f.Expect(f.leaderMoves()).To(gomega.BeZero())

	stop()
	f.run(f.user, f.intercept)
	f.await(balancer, "Ready=True/Balancing", balanced)
	f.Expect(f.streamLeaders()).To(gomega.HaveLen(streams))
}

func TestLeadersEvenOutWithFewMoves(t *testing.T) {
	tier.FullOnly(t)
	const streams, minimum = 60, 40
	f := newSupercluster(t, 3)
	for i := range streams {
		f.ok(realnats.CreateStream(t.Context(), f.js, jetstream.StreamConfig{Name: fmt.Sprint("s", i), Replicas: 3}))
	}
	f.pileLeaders(streams)
	f.run(f.user, f.intercept)

	first := f.create("SystemBalancer", "first", onSystem+"interval: 300ms, dryRun: true")
	f.await(first, "Ready=True/Balancing", "Holding=True/DryRun")
	f.Expect(f.field(first, "planned")).To(gomega.HaveLen(20))
	f.Expect(f.field(first, "lastMove")).To(gomega.BeNil())
	f.Expect(f.field(first, "capabilities.leader")).To(gomega.Equal("Full"))
	f.Expect(f.metric("balancer_leader_skew")).To(gomega.BeEquivalentTo(streams))
	f.await(f.create("SystemBalancer", "second", onSystem), "Ready=False/DuplicateBalancer")
	f.Expect(f.leaderMoves()).To(gomega.BeZero())

	f.edit(first, "dryRun: false", balanced)
	moves := f.leaderMoves()
	t.Logf("%d moves, minimum %d", moves, minimum)
	f.Expect(moves).To(gomega.BeNumerically("<=", 1.2*minimum))
	f.Expect(f.streamLeaders()).To(gomega.And(gomega.HaveLen(3), gomega.HaveEach(gomega.HaveLen(streams/3))))
	f.Eventually(f.events).Should(gomega.ContainElements("first MoveStarted", "first MoveDone"))

	f.awaitPasses(5)
	f.requests.Take()
	f.awaitPasses(10)
	f.Expect(f.requests.Take()).NotTo(gomega.HaveKey(gomega.Satisfy(env.Request.Writes)))
	f.Expect(f.leaderMoves()).To(gomega.Equal(moves))
}

func TestBalancersWaitForTheirTurn(t *testing.T) {
	tier.FullOnly(t)
	f := newSupercluster(t, 3)
	for i := range 9 {
		f.place(f.js, fmt.Sprint("s", i), 3)
	}
	f.pileLeaders(9)

	f.Must(f.servers[2].Stop())
	f.Eventually(f.stream).WithArguments("s0").
		Should(gomega.HaveField("Cluster.Replicas", gomega.ContainElement(gomega.HaveField("Offline", true))))

	f.run(f.user, f.intercept)
	account := f.create("Balancer", "account",
		onOrders+"interval: 1s, pools: [{name: bad, selector: {matchExpressions: [{key: a, operator: Near}]}}]")
	f.await(account, "Ready=False/InvalidSpec", "selector of pool bad")

	f.edit(account, "pools: null", "Holding=True/Unsettled", "east-2 is offline")
	f.await(f.create("Balancer", "second", onOrders), "Ready=False/DuplicateBalancer")

	system := f.create("SystemBalancer", "system", onOrders+"interval: 1s")
	f.await(system, "Ready=False/ReconcileFailed", "The reconcile failed")

	f.edit(system, onSystem, "Holding=True/Unsettled", "east-2 is offline")
	f.Expect(f.metric("balancer_held_passes_total")).To(gomega.BeNumerically(">=", 2))
	f.Expect(f.leaderMoves()).To(gomega.BeZero())

	// A move stays pending until the test lets its request through.
	release := make(chan struct{})
	f.inject(func(ctx context.Context, subject string, send func() ([]byte, error)) ([]byte, error) {
		if strings.Contains(subject, "STEPDOWN.s") {
			select {
			case <-release:
			case <-ctx.Done():
			}
		}
		return send()
	})

	f.edit(system, "dryRun: true", "Holding=True")
	f.edit(account, "interval: 1h, dryRun: true", "Holding=True")
	f.Must(f.servers[2].Start())
	f.await(system, "Holding=True/DryRun")

	f.edit(account, "dryRun: false", "Holding=True/MovePending")
	f.edit(system, "dryRun: false", "Holding=True/MoveLeaseHeld")
	release <- struct{}{}
	f.await(system, "Holding=True/MovePending")

	f.edit(account, "interval: 1s", "Holding=True/YieldingToSystemBalancer")
	f.Eventually(f.leaderMoves).Should(gomega.Equal(2))
	f.Expect(f.metric("balancer_pending_moves")).To(gomega.BeEquivalentTo(1))

	close(release)
	f.await(system, balanced)
	f.await(account, balanced)
}

func TestBalancersLoseNoMessages(t *testing.T) {
	tier.FullOnly(t)
	f := newSupercluster(t, 4)
	f.run(f.user, f.intercept)
	f.place(f.audit, "log", 3, "!east-3")

	for i, labels := range []string{"traffic: high", "traffic: high", "traffic: low"} {
		stream := f.ledgerStream(i)
		f.patch(stream, "metadata: {labels: {"+labels+"}}")
		if i > 0 {
			f.unpin(stream)
		}
	}

	ledger := f.startLedger(3, 0)
	f.pileLeaders(3)
	f.pileConsumerLeaders("ledger-0") // randomly placed consumer leaders could even out every pool
	balancers := f.sample("jetstream-balancers.yaml", "interval: 1m", "interval: 500ms\n  dryRun: true")
	system := balancers[0]

	account := balancers[1]
	t.Logf("leader moves: %+v", ledger.During("leaders", func() { f.edit(account, "dryRun: false", balanced) }))
	f.Expect(f.leaderMoves()).NotTo(gomega.BeZero())
	f.Expect(f.sent(moveRequest)).To(gomega.BeZero())
	t.Logf("placement moves: %+v", ledger.During("placement", func() { f.edit(system, "dryRun: false", balanced) }))

	even := gomega.BeNumerically("<=", 1)
	f.Eventually(f.field).WithArguments(system, "skew").Should(gomega.HaveEach(even))
	f.Expect(f.sent(moveRequest)).To(gomega.Equal(3))
	f.Expect(f.sent(moveRequest + f.orders.Key + ".ledger-0")).To(gomega.BeZero())
	f.Expect(f.field(system, "capabilities.leader")).To(gomega.Equal("Partial"))
	f.Expect(f.field(system, "capabilities.leaderReason")).To(gomega.HavePrefix("1 of 2 accounts"))

	f.edit(account, "pools: [{name: busy, selector: {matchLabels: {traffic: high}}}, {name: all, selector: {}}]",
		"Overlapping=True/StreamsInSeveralPools", balanced)
	pool := func(name string, streams int64) gomega.OmegaMatcher {
		return gomega.And(gomega.HaveKeyWithValue("name", name), gomega.HaveKeyWithValue("streams", streams))
	}

	f.Expect(f.field(account, "pools")).To(gomega.HaveExactElements(pool("busy", 2), pool("all", 1), pool("(default)", 0)))
	ledger.ExpectIntact()
}

// crowdEast returns a supercluster with three streams on east-0, of which only the stream large can move.
func crowdEast(t *testing.T) (f *supercluster, fill func()) {
	t.Helper()
	f = newSupercluster(t, 3, 2)
	reserve := func(name, server string) error {
		_, err := realnats.CreateStream(t.Context(), f.js, jetstream.StreamConfig{
			Name: name, MaxBytes: 600 << 20, Placement: &jetstream.Placement{Tags: []string{server}},
		})
		return err
	}

	f.Must(reserve("large", "east-0"))
	f.ok(f.js.UpdateStream(t.Context(), jetstream.StreamConfig{Name: "large", MaxBytes: 600 << 20}))
	f.ok(f.js.Publish(t.Context(), "large", nil))
	f.run(f.user, f.intercept)
	for _, name := range []string{"d", "e"} {
		f.createSynced("Stream", name, onOrders+"placement: {tags: [east-0]}")
	}

	// The reservations leave no room in east for the stream large. Servers report theirs to the meta leader with a delay.
	return f, sync.OnceFunc(func() {
		if err := cmp.Or(reserve("b", "east-1"), reserve("c", "east-2")); err != nil {
			t.Error(err)
		}
		f.Eventually(func() error {
			_, err := f.js.CreateStream(t.Context(), jetstream.StreamConfig{
				Name: "probe", MaxBytes: 600 << 20, Placement: &jetstream.Placement{Cluster: "east"},
			})
			if err == nil {
				err = f.js.DeleteStream(t.Context(), "probe")
			}
			return err
		}).Should(gomega.MatchError(gomega.ContainSubstring("no suitable peers")))
	})
}

func TestBalancersStartNoMoveThatLeavesTheCluster(t *testing.T) {
	tier.FullOnly(t)
	f, fill := crowdEast(t)

	// The room is taken between the system balancer's check and its request. A NatsBalancer cannot check at all.
	f.inject(func(_ context.Context, subject string, send func() ([]byte, error)) ([]byte, error) {
		if strings.Contains(subject, moveRequest) {
			fill()
		}
		return send()
	})

	for _, balancer := range [][2]string{{"SystemBalancer", onSystem}, {"Balancer", onOrders}} {
		o := f.create(balancer[0], "east", balancer[1]+"interval: 1s, moves: {placement: true}")
		f.await(o, "Ready=False/MoveRefused")
		f.remove(o)
		f.Expect(f.located(f.js, "large")()).To(gomega.Equal("east-0 messages=1"))
	}

	f.Expect(f.sent("CANCEL_MOVE")).To(gomega.BeZero())

	f.await(f.create("SystemBalancer", "checks", onSystem+"interval: 1s, moves: {placement: true}"), balanced)
	f.awaitPasses(3)
	f.Expect(f.sent(moveRequest)).To(gomega.Equal(1))

	f.Must(f.js.DeleteStream(t.Context(), "b"))
	f.Must(f.Client.DeleteAllOf(t.Context(), &v1beta1.NatsSystemBalancer{}, client.InNamespace(f.Namespace)))
	f.create("Balancer", "moves", onOrders+"interval: 1s, moves: {placement: true}")
	f.createSynced("Stream", "small", onOrders+"placement: {tags: [east-1]}")
	f.Eventually(f.located(f.js, "large")).Should(gomega.Equal("east-1 messages=1"))
}

func (f *supercluster) retag(server *realnats.Server, tags ...string) {
	server.Config["server_tags"] = append(tags, server.Name)
	f.Must(cmp.Or(server.Stop(), server.Write(server.Config), server.Start()))
}

func TestSystemBalancerMovesNoReplicaWithoutATagOfItsCluster(t *testing.T) {
	tier.FullOnly(t)
	f, _ := crowdEast(t)
	f.retag(f.servers[2])
	system := f.create("SystemBalancer", "system", onSystem+"interval: 1s, moves: {leader: false, placement: true}")
	f.Eventually(f.field).WithArguments(system, "waits").Should(gomega.WithTransform(
		func(waits any) string { return fmt.Sprint(waits) }, gomega.ContainSubstring("no tag sets this cluster apart")))
	f.awaitPasses(5)
	f.Expect(f.sent(moveRequest)).To(gomega.BeZero())

	f.retag(f.servers[2], "site:east")
	f.Eventually(f.located(f.js, "large")).Should(gomega.MatchRegexp("east-[12] messages=1"))
}

func TestBalancerCancelsAMoveThatLeavesTheCluster(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	t.Run("reply", func(t *testing.T) { expectMoveIsCancelled(t, replyDelivered) })
	t.Run("lost reply", func(t *testing.T) { expectMoveIsCancelled(t, replyLost) })
}

const (
	replyLost      = true
	replyDelivered = false
)

func expectMoveIsCancelled(t *testing.T, loseReply bool) {
	t.Helper()
	f, fill := crowdEast(t)

	// West has east's tag. freezeWestOnMove hides that, as if it had got the tag after the balancer's check.
	for _, server := range f.servers[3:] {
		f.retag(server, "site:west", "site:east")
	}
	thaw := f.freezeWestOnMove(loseReply, fill)

	system := f.create("SystemBalancer", "system", onSystem+"interval: 1s, moves: {placement: true}")
	f.Eventually(f.events).Should(gomega.ContainElement("system MoveCancelled"))

	thaw()
	f.await(system, "Ready=False/MoveRefused")
	f.AwaitGate(system.GetKind(), system.GetName(), "MoveAccepted", "15m0s")
	f.Eventually(f.located(f.js, "large")).Should(gomega.Equal("east-0 messages=1"))
	f.Expect(f.sent(moveRequest)).To(gomega.Equal(1))
}
