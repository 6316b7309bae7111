//go:build integration

package natsjetstream

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	k8swait "k8s.io/apimachinery/pkg/util/wait"

	clusterv1beta1 "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/agent"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/crashinject"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// stored is the number of messages in the streams of these tests.
const stored = 21

// scanned is a supercluster in which east has a NatsCluster, Pods and sidecars.
type scanned struct {
	*supercluster
	sidecars []*httptest.Server
	// scans and ended count the scans. They do not advance while pause is locked.
	scans, ended atomic.Int32
	pause        sync.RWMutex
	// requests counts the requests to the sidecars.
	requests atomic.Int32
}

func newScanned(t *testing.T, sizes ...int) *scanned {
	t.Helper()
	tier.FullOnly(t)

	f := &scanned{supercluster: newSupercluster(t, sizes...)}
	f.SetDefaultEventuallyTimeout(wait)
	f.Add(&clusterv1beta1.NatsCluster{
		ObjectMeta: metav1.ObjectMeta{Name: "east"},
		Spec:       clusterv1beta1.NatsClusterSpec{Version: "2.15.4", Replicas: int32(sizes[0])},
	})
	for _, server := range f.servers[:sizes[0]] {
		f.addSidecar(server)
	}
	return f
}

func storeOf(server *realnats.Server) string {
	return filepath.Join(filepath.Dir(server.Log()), "jetstream/jetstream")
}

func (f *scanned) addSidecar(server *realnats.Server) {
	host, _, err := net.SplitHostPort(server.Config["listen"].(string))
	f.Must(err)

	pod := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: f.Namespace, Name: server.Name + "-0", Labels: map[string]string{clusterv1beta1.LabelCluster: "east"},
		},
		Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: agent.Command, Image: "controller:1"}}},
	}

	pod.Spec.Containers[0].SecurityContext = &corev1.SecurityContext{
		AllowPrivilegeEscalation: new(false),
		Capabilities:             &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
		RunAsNonRoot:             new(true),
		SeccompProfile:           &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
	}

	f.Must(f.Client.Create(f.Context(), pod))
	pod.Status.PodIP = host
	f.Must(f.Client.Status().Update(f.Context(), pod))

	scan := func(ctx context.Context, request scrub.Request, onProgress func(scrub.Progress)) (scrub.Report, error) {
		f.scans.Add(1)
		defer f.ended.Add(1)

		onProgress(scrub.Progress{Done: 1, Total: 2})
		f.pause.RLock()
		defer f.pause.RUnlock()
		return agent.OpenStore(storeOf(server), "", server.URL).Scan(ctx, request, onProgress)
	}
	listener, err := new(net.ListenConfig).Listen(f.Context(), "tcp", net.JoinHostPort(host, strconv.Itoa(agent.Port)))
	f.Must(err)

	slots := agent.Handler(f.Context(), string(pod.UID), "", scan)
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f.requests.Add(1)
		slots.ServeHTTP(w, r)
	})
	sidecar := &httptest.Server{
		Listener: listener,
		Config:   &http.Server{Handler: handler, ReadTimeout: wait},
	}
	sidecar.Start()
	f.Cleanup(sidecar.Close)
	f.sidecars = append(f.sidecars, sidecar)
}

// fill creates a stream in east that has messages, and no resource or declared placement.
func (f *scanned) fill(js jetstream.JetStream, name string, replicas int, tags ...string) {
	config := jetstream.StreamConfig{
		Name: name, Replicas: replicas, Placement: &jetstream.Placement{Cluster: "east", Tags: tags},
	}
	f.ok(realnats.CreateStream(f.Context(), js, config))
	f.Must(realnats.Publish(f.Context(), js, name, 1, stored))
	config.Placement = nil
	f.ok(js.UpdateStream(f.Context(), config))
}

// adopt returns the resource of a new stream with three replicas, which east-0 leads.
func (f *scanned) adopt(name string) object {
	f.fill(f.js, name, 3)
	f.ok(realnats.Lead(f.Context(), f.js, name, "east-0"))
	return f.createSynced("Stream", name, onOrders+"adoptionPolicy: Adopt, replicas: 3")
}

// flip changes a bit in the payload of message 11 on a server, or changes it back.
func (f *scanned) flip(server int, name string) {
	files, err := filepath.Glob(storeOf(f.servers[server]) + "/*/streams/" + name + "/msgs/1.blk")
	f.Must(err)
	f.Expect(files).To(gomega.HaveLen(1))
	isWritten := gomega.HaveField("Size()", gomega.BeNumerically(">", stored*len(realnats.Payload(1))))
	f.Eventually(os.Stat).WithArguments(files[0]).Should(isWritten)
	f.Must(realnats.FlipBit(files[0]))
}

// expectStored waits for a stream's replicas, and reads every message from each in turn.
func (f *scanned) expectStored(js jetstream.JetStream, name, cluster string, replicas int) {
	f.Helper()
	var members []string
	f.Eventually(func(g gomega.Gomega) {
		g.Expect(f.located(js, name)()).To(gomega.HavePrefix(cluster))
		stream, err := js.Stream(f.Context(), name)
		g.Expect(err).NotTo(gomega.HaveOccurred())
		members = []string{stream.CachedInfo().Cluster.Leader}
		for _, peer := range stream.CachedInfo().Cluster.Replicas {
			members = append(members, peer.Name)
		}

		g.Expect(members).To(gomega.And(gomega.HaveLen(replicas), gomega.HaveEach(gomega.HavePrefix(cluster))))
	}).Should(gomega.Succeed(), name)

	f.Must(realnats.ReadReplicas(f.Context(), js, name, stored, members...))
}

// suggestedOverride returns the submatches of the override in the object's waits, or nil.
func (f *scanned) suggestedOverride(o object) []string {
	pattern := regexp.MustCompile(natsv1beta1.AnnotationAcceptUnverifiedReplicas + `=([\w:.-]+)`)
	return pattern.FindStringSubmatch(fmt.Sprint(f.field(o, "waits")))
}

// override sets the annotation once the object's status suggests it.
func (f *scanned) override(o object) {
	f.Helper()
	var token []string
	f.Eventually(func() []string {
		token = f.suggestedOverride(o)
		return token
	}).ShouldNot(gomega.BeEmpty())
	f.patch(o, fmt.Sprintf("metadata: {annotations: {%s: %q}}", natsv1beta1.AnnotationAcceptUnverifiedReplicas, token[1]))
}

func TestLowerReplicasVerifiesEveryReplicaFirst(t *testing.T) {
	f := newScanned(t, 3)
	f.run(f.user, f.intercept)
	leader := f.adopt("leader")
	follower := f.adopt("follower")
	intact := f.adopt("intact")
	f.Must(realnats.Publish(t.Context(), f.js, "intact", stored+1, stored+2))
	withGap, err := f.js.Stream(t.Context(), "intact")
	f.Must(err)
	f.Must(withGap.DeleteMsg(t.Context(), stored+1))
	f.flip(0, "leader")
	f.flip(1, "follower")

	f.edit(leader, "replicas: 1", "Synced=False/StreamDamaged", "east-0 has corrupt data in 1.blk (sequence 11)")
	f.edit(follower, "replicas: 1", "Synced=False/StreamDamaged", "east-1 has corrupt data")
	f.Expect(f.stream("follower").Cluster.Replicas).To(gomega.HaveLen(2))
	f.override(follower)
	f.expectStored(f.js, "follower", "east", 1)
	f.edit(intact, "replicas: 2", synced)
	f.expectStored(f.js, "intact", "east", 2)

	t.Log("The change continues by itself once the damage is gone.")
	f.Expect(f.stream("leader").Cluster.Replicas).To(gomega.HaveLen(2))
	f.flip(0, "leader")
	f.expectStored(f.js, "leader", "east", 1)
	f.Expect(f.sent("SNAPSHOT") + f.leaderMoves()).To(gomega.BeZero())

	t.Log("A failed scan blocks the change. Without sidecars, the leader reads the stream.")
	f.sidecars[0].Close()
	f.edit(intact, "replicas: 1", "Synced=False/StreamUnchecked", "east-0: the controller cannot reach port 7778")
	f.Must(f.Client.Delete(t.Context(), env.Get(f, "east", &clusterv1beta1.NatsCluster{})))
	f.Eventually(f.events).Should(gomega.ContainElement("intact ReplicasUnverified"))
	f.expectStored(f.js, "intact", "east", 1)
	f.Expect(f.sent("SNAPSHOT")).To(gomega.Equal(1))
}

func TestRestartedControllerJoinsOnlyScansThatStillRun(t *testing.T) {
	f := newScanned(t, 3)
	stop := f.run(f.user, f.intercept)
	stream := f.adopt("joined")
	f.pause.Lock()
	f.patch(stream, "spec: {replicas: 2}")
	f.Eventually(f.scans.Load).Should(gomega.BeEquivalentTo(3))

	stop()
	requests := f.requests.Load()
	stop = f.run(f.user, f.intercept)
	const threePolls = 3 * 3
	f.Eventually(f.requests.Load).Should(gomega.BeNumerically(">", requests+threePolls))
	f.Expect(f.scans.Load()).To(gomega.BeEquivalentTo(3))

	t.Log("Results that waited for the controller are not used.")
	stop()
	f.pause.Unlock()
	f.Eventually(f.ended.Load).Should(gomega.BeEquivalentTo(3))
	f.flip(0, "joined")

	f.run(f.user, f.intercept)
	f.Eventually(f.conditions).WithArguments(stream).Should(gomega.ContainSubstring("StreamDamaged"))
	f.Expect(f.stream("joined").Config.Replicas).To(gomega.Equal(3))
}

func TestBusyStreamIsVerifiedWithoutAFalseFinding(t *testing.T) {
	f := newScanned(t, 3)
	f.run(f.user, f.intercept)
	busy := f.createSynced("Stream", "busy", onOrders+"replicas: 3, maxMsgs: 500")
	publish := func() string {
		_ = f.js.Conn().Publish("busy", nil)
		return f.conditions(busy)
	}
	for range 500 {
		f.ok(f.js.Publish(t.Context(), "busy", nil))
	}

	f.patch(busy, "spec: {replicas: 1}")
	f.Eventually(publish).WithPolling(10 * time.Millisecond).Should(gomega.MatchRegexp(synced + "|StreamDamaged"))
	f.Expect(f.conditions(busy)).NotTo(gomega.ContainSubstring("StreamDamaged"))
	f.Expect(f.scans.Load()).To(gomega.BeEquivalentTo(3))
	f.Expect(f.sent("SNAPSHOT")).To(gomega.BeZero())
}

func TestEvacuationVerifiesStreamsWithoutAResource(t *testing.T) {
	f := newScanned(t, 3, 3)
	f.run(f.user, f.intercept)
	f.edit(f.adopt("placed"), "placement: {cluster: west}", synced)
	f.Expect(f.scans.Load()).To(gomega.BeEquivalentTo(3))
	f.expectStored(f.js, "placed", "west", 3)

	f.fill(f.audit, "single", 1)
	f.fill(f.audit, "log", 3)
	f.ok(realnats.Lead(t.Context(), f.audit, "log", "east-0"))
	f.flip(0, "log")
	f.fill(f.js, "log", 3) // a namesake in another account

	evacuation := f.sample("jetstream-evacuation.yaml")[0]
	f.expectStored(f.audit, "single", "west", 1)
	f.expectStored(f.js, "log", "west", 3)
	f.await(evacuation, "Ready=False/StreamDamaged", "east-0 has corrupt data in 1.blk (sequence 11)")
	f.Expect(f.sent(moveRequest)).To(gomega.Equal(2))
	f.Expect(f.sent("SNAPSHOT")).To(gomega.BeZero())
	f.Expect(f.events()).NotTo(gomega.ContainElement("east ReplicasUnverified"))

	t.Log("The suggested override covers one stream, and a failed scan permits no move.")
	f.Expect(f.suggestedOverride(evacuation)).To(gomega.BeEmpty(), "the leader is damaged")

	f.flip(0, "log")
	f.sidecars[1].Close()
	f.ok(realnats.Lead(t.Context(), f.audit, "log", "east-2"))
	f.override(evacuation)

	f.fill(f.audit, "later", 1, "east-1")
	f.expectStored(f.audit, "log", "west", 3)
	f.Eventually(f.events).Should(gomega.ContainElement("east ReplicasUnverified"))
	f.await(evacuation, "Ready=False/StreamUnchecked", "port 7778")

	f.override(evacuation)
	f.await(evacuation, evacuated)
	f.expectStored(f.audit, "later", "west", 1)
}

// See TestMoveOfAnInterestStreamDropsMessages.
func TestBusyInterestStreamMovesOnlyUnderLimitsRetention(t *testing.T) {
	f := newScanned(t, 3, 3)
	f.run(f.user, f.intercept)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	keepBusy := func(js jetstream.JetStream, name string) {
		f.ok(js.CreateConsumer(ctx, name, jetstream.ConsumerConfig{Durable: "idle"}))
		f.ok(js.Publish(ctx, name, nil))
		go k8swait.UntilWithContext(ctx, func(ctx context.Context) { _, _ = js.Publish(ctx, name, nil) }, 10*time.Millisecond)
	}
	expectNoGap := func(js jetstream.JetStream, name string) {
		state := must.Return(js.Stream(t.Context(), name))(t).CachedInfo().State
		f.Expect(state.Msgs).To(gomega.Equal(state.LastSeq), name)
	}

	declared := f.createSynced("Stream", "declared",
		onOrders+"replicas: 1, retention: Interest, placement: {cluster: east}")
	keepBusy(f.js, "declared")
	f.edit(declared, "replicas: 3", "InterestStreamIdle")
	f.edit(declared, "replicas: 1, placement: {cluster: west}", "InterestStreamIdle")
	f.edit(declared, "retention: Limits", synced)
	f.Eventually(f.js.Stream).WithArguments(ctx, "declared").Should(gomega.HaveField("CachedInfo().Cluster.Name", "west"))
	expectNoGap(f.js, "declared")

	config := jetstream.StreamConfig{Name: "events", Retention: jetstream.InterestPolicy}
	f.ok(realnats.CreateStream(ctx, f.audit, config))
	keepBusy(f.audit, "events")
	evacuation := f.sample("jetstream-evacuation.yaml")[0]
	f.await(evacuation, "InterestStreamIdle", "stream events")
	f.Expect(f.sent(moveRequest)).To(gomega.BeZero())

	config.Retention = jetstream.LimitsPolicy
	f.ok(f.audit.UpdateStream(ctx, config))
	f.await(evacuation, evacuated)
	expectNoGap(f.audit, "events")
}

func TestBalancerMovesOnlyVerifiedStreams(t *testing.T) {
	f := newScanned(t, 4)
	f.run(f.user, f.intercept)
	names := []string{"a", "b"}
	for _, name := range names {
		f.fill(f.audit, name, 3, "site:east", "!east-3")
		f.flip(1, name)
	}

	balancer := f.create("SystemBalancer", "east", onSystem+"interval: 1s, moves: {leader: false, placement: true}")
	f.await(balancer, "Ready=False/MoveRefused", "east-1 has corrupt data", "No permitted move")
	f.Expect(f.sent(moveRequest)).To(gomega.BeZero())

	for _, name := range names {
		f.flip(1, name)
	}
	f.patch(balancer, "spec: {interval: 2s}")
	f.Eventually(f.events).Should(gomega.ContainElement("east MoveDone"))
	for _, name := range names {
		f.expectStored(f.audit, name, "east", 3)
	}
}

func TestCrashesRemoveNoUnverifiedReplica(t *testing.T) {
	f := newScanned(t, 3, 2)
	for _, fault := range []crashinject.Ending{crashinject.Before, crashinject.After, crashinject.Lost} {
		name := string(fault)
		reach := func(o object, condition string) {
			f.crashUntil(fault, func() bool { return strings.Contains(f.conditions(o), condition) })
		}

		change := func(o object, condition string, replicasBefore int) {
			damaged, err := strconv.Atoi(strings.TrimPrefix(f.stream(name).Cluster.Leader, "east-"))
			f.Must(err)
			f.flip(damaged, name)
			reach(o, "StreamDamaged")

			f.flip(damaged, name)
			f.Expect(f.located(f.js, name)()).To(gomega.HavePrefix("east"))
			f.Expect(f.stream(name).Config.Replicas).To(gomega.Equal(replicasBefore))

			reach(o, condition)
		}

		stop := f.run(f.user, f.intercept)
		stream := f.adopt(name)
		stop()
		f.patch(stream, "spec: {replicas: 2}")
		change(stream, synced, 3)
		f.expectStored(f.js, name, "east", 2)

		evacuation := f.sample("jetstream-evacuation.yaml")[0]
		change(evacuation, evacuated, 2)
		f.expectStored(f.js, name, "west", 2)
		f.Must(f.Client.Delete(t.Context(), evacuation))
		f.crashUntil(fault, func() bool { return f.isGone(evacuation) })
	}
}
