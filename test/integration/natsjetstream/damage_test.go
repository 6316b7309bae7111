//go:build integration

package natsjetstream

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	clusterv1beta1 "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestDamagedStreamKeepsItsReplicas(t *testing.T) {
	f, orders := startQuickstart(t)
	cluster := &clusterv1beta1.NatsCluster{
		ObjectMeta: metav1.ObjectMeta{Namespace: orders.GetNamespace(), Name: "demo"},
		Spec:       clusterv1beta1.NatsClusterSpec{Version: "2.15.4", Replicas: 3},
	}
	f.Must(f.Client.Create(t.Context(), cluster))

	report := func(created time.Time) {
		cluster.Status.DamagedStreams = []clusterv1beta1.DamagedStream{{
			GroupReference: clusterv1beta1.GroupReference{Stream: "ORDERS"}, Created: created.UTC().Format(time.RFC3339Nano),
			ID: "1", Reason: clusterv1beta1.ReasonMessagesMissing, Message: "damaged",
		}}
		f.Must(f.Client.Status().Update(t.Context(), cluster))
	}

	report(f.stream("ORDERS").Created)
	f.edit(orders, "description: other edits continue", synced)
	f.edit(orders, "replicas: 1", "Synced=False/StreamDamaged")
	f.Expect(f.stream("ORDERS").Config.Replicas).To(gomega.Equal(3))

	report(time.Now()) // a namesake in another account
	f.await(orders, synced)
}

func TestEvacuationLeavesADamagedStream(t *testing.T) {
	tier.FullOnly(t)
	f := newSupercluster(t, 3, 3)
	f.place(f.audit, "log", 1, "east-0")
	f.ok(realnats.CreateStream(t.Context(), f.audit,
		jetstream.StreamConfig{Name: "big", Replicas: 3, Placement: &jetstream.Placement{Cluster: "east"}}))
	f.Must(realnats.Publish(t.Context(), f.audit, "big", 1, 900))
	server := f.servers[2]
	f.Must(server.Kill())
	f.Must(realnats.FlipBit(filepath.Dir(server.Log()) + "/jetstream/jetstream/*/streams/big/msgs/2.blk"))
	f.Must(server.Start())

	f.ok(realnats.Lead(t.Context(), f.audit, "big", server.Name))
	f.Expect(realnats.ReadReplicas(t.Context(), f.audit, "big", 900, server.Name)).NotTo(gomega.Succeed())

	f.run(f.user, f.intercept)
	f.await(f.sample("jetstream-evacuation.yaml")[0], "Ready=False/StreamDamaged", "/big")
	f.Expect(f.located(f.audit, "log")()).To(gomega.MatchRegexp(inWest))
	f.Expect(f.sent(moveRequest)).To(gomega.Equal(1))
}

func TestUnnoticedDamageOfALeaderRemovesNoReplica(t *testing.T) {
	tier.FullOnly(t)
	f := newSupercluster(t, 3, 3)
	f.run(f.user, f.intercept)

	damage := map[string]func([]byte) []byte{
		"length": func(b []byte) []byte {
			b[2] ^= 0x10
			return b
		},
		"payload": func(b []byte) []byte {
			b[1000] ^= 1
			return b
		},
		"empty": func([]byte) []byte { return nil },
		"cut":   func(b []byte) []byte { return b[:binary.LittleEndian.Uint32(b)] },
	}

	payload := make([]byte, 450_000)
	f.ok(rand.Read(payload[:50_000]))
	streams := map[string]object{}
	server := f.servers[2]

	for name := range damage { // without a duplicate window, a starting server reads no old block
		retention := cmp.Or(map[string]string{"cut": "WorkQueue"}[name], "Limits")
		streams[name] = f.createSynced("Stream", name, onOrders+"replicas: 3, duplicates: 100ms, retention: "+retention)
		for range 40 { // three blocks, and more than one window of a snapshot
			f.ok(f.js.Publish(t.Context(), name, payload))
		}
	}

	f.Must(server.Stop())
	for name, change := range damage {
		file := filepath.Join(filepath.Dir(server.Log()), "jetstream/jetstream", f.orders.Key, "streams", name, "msgs/2.blk")
		block, err := os.ReadFile(file)
		f.Must(err)
		f.Must(os.WriteFile(file, change(block), 0o600))
	}

	f.Must(server.Start())
	for name := range damage {
		f.Expect(realnats.Lead(t.Context(), f.js, name, server.Name)).
			To(gomega.HaveField("CachedInfo().State.Msgs", uint64(40)), name)
	}

	f.edit(streams["cut"], "placement: {cluster: west}", "Synced=False/StreamUnchecked", "through its clients")
	for name, edit := range map[string]string{"length": "placement: {cluster: west}", "empty": "replicas: 1"} {
		f.edit(streams[name], edit, "Synced=False/StreamDamaged", "east-2 did not pass")
		f.Expect(f.stream(name).Cluster.Replicas).To(gomega.HaveLen(2))
	}

	f.await(
		f.sample("jetstream-evacuation.yaml")[0],
		"Ready=False/StreamDamaged",
		"stream payload: its replica is damaged",
	)
	f.Expect(f.sent(moveRequest)).To(gomega.BeZero())

	t.Log("A NatsCluster that appears later can still judge the inconclusive read.")
	cluster := &clusterv1beta1.NatsCluster{
		ObjectMeta: metav1.ObjectMeta{Namespace: f.Namespace, Name: "east"},
		Spec:       clusterv1beta1.NatsClusterSpec{Version: "2.15.4", Replicas: 3},
	}
	f.Must(f.Client.Create(t.Context(), cluster))
	cluster.Status.Servers = []clusterv1beta1.ServerStatus{{Name: server.Name, Ready: new(true)}}

	f.Must(f.Client.Status().Update(t.Context(), cluster))
	f.await(streams["cut"], "Synced=False/ReadingStream")

	f.Must(f.Client.Delete(t.Context(), cluster))

	t.Log("With an intact leader, each change completes.")
	for name := range damage {
		f.Must(jsapi.Mover{Transport: jswire.Over(f.js.Conn())}.StepDown(t.Context(), name, "", "east-0"))
	}
	for name := range damage {
		f.Eventually(f.located(f.js, name)).Should(gomega.MatchRegexp(`^west-\d messages=40`), name)
	}
}

func TestBalancersLeaveADamagedStream(t *testing.T) {
	tier.FullOnly(t)
	f := newSupercluster(t, 4)
	cluster := &clusterv1beta1.NatsCluster{
		ObjectMeta: metav1.ObjectMeta{Namespace: f.Namespace, Name: "east"},
		Spec:       clusterv1beta1.NatsClusterSpec{Version: "2.15.4", Replicas: 4},
	}
	f.Must(f.Client.Create(t.Context(), cluster))
	f.run(f.user, f.intercept)
	f.place(f.js, "single", 1, "east-3") // an account sees only the servers of its streams

	for i := range 3 {
		stream := f.ledgerStream(i)
		f.unpin(stream)
		cluster.Status.DamagedStreams = append(cluster.Status.DamagedStreams, clusterv1beta1.DamagedStream{
			GroupReference: clusterv1beta1.GroupReference{Stream: stream.GetName()}, ID: strconv.Itoa(i), Message: "damaged",
			Created: f.stream(stream.GetName()).Created.UTC().Format(time.RFC3339Nano),
			Reason:  clusterv1beta1.ReasonMessagesMissing,
		})
	}

	f.pileLeaders(3)
	f.Must(f.Client.Status().Update(t.Context(), cluster))
	for kind, connection := range map[string]string{"SystemBalancer": onSystem, "Balancer": onOrders} {
		f.await(f.create(kind, "east", connection+"interval: 1s, moves: {placement: true}"), balanced)
	}

	replicaMoves := func() int { return f.sent(moveRequest) + f.sent("PEER.EVACUATE") }
	f.Expect(f.leaderMoves() + replicaMoves() + f.sent("SNAPSHOT")).To(gomega.BeZero())

	f.Must(f.Client.Delete(t.Context(), cluster))
	f.Eventually(replicaMoves).ShouldNot(gomega.BeZero())
	f.Expect(f.sent("SNAPSHOT")).NotTo(gomega.BeZero())
	f.Eventually(f.leaderMoves).ShouldNot(gomega.BeZero())
}
