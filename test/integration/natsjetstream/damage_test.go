//go:build integration

package natsjetstream

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	clusterv1beta1 "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestDamagedStreamKeepsItsReplicas(t *testing.T) {
	f, orders := startQuickstart(t)
	cluster := &clusterv1beta1.NatsCluster{
		ObjectMeta: metav1.ObjectMeta{Namespace: orders.GetNamespace(), Name: "demo"},
		Spec:       clusterv1beta1.NatsClusterSpec{Version: "2.15.3", Replicas: 3},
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
