//go:build linux && e2e

package tasks_test

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/support/must"
)

func TestGuideConnectsALeafNodeAndMirrorsAStream(t *testing.T) {
	const orders = publishBatch
	f := start(t, "how-to/nats-supercluster.md")
	_, load := f.startAccounts(1)
	f.copySamples("leaf-node.yaml", "leaf-mirror.yaml")

	f.follow("Connect a leaf node", "Mirror a hub's stream on a leaf node")
	f.UpToDate(15 * time.Minute)
	f.Run("kubectl wait natscluster edge --for=condition=LeafnodesConnected --timeout=5m")

	f.Log("What a client publishes at the edge is stored on the hub, and returns to the mirror")
	edge := f.connectTo("edge")
	f.publishRandom(edge, "orders.new", orders)
	mirror := must.Return(edge.Stream(f.Context(), "edge-orders"))(f)
	f.Eventually(mirror.Info, 5*time.Minute, 2*time.Second).WithArguments(f.Context()).
		Should(gomega.HaveField("State.Msgs", gomega.BeEquivalentTo(orders)))
	f.ExpectLoadIntact(load)

	f.Log("The hub deletes the leaf node's user")
	f.Run("kubectl delete natsuser edge")
	f.Run("kubectl wait natscluster edge --for=condition=LeafnodesConnected=False --timeout=5m")
	f.awaitStatus("natscluster/edge", "Degraded.*not connected to a hub")
	f.Expect(must.Return(mirror.Info(f.Context()))(f).State.Msgs).To(gomega.BeEquivalentTo(orders))
}

func TestGuideCreatesASuperclusterAndRemovesAMember(t *testing.T) {
	f := start(t, "how-to/nats-supercluster.md")
	f.Input = "yes"
	f.copySamples("supercluster.yaml", "supercluster-evacuation.yaml")
	f.follow("Create a supercluster")

	f.Log("Both streams start in east: one has a resource, and an application has created the other")
	f.replace("nats://demo:", "nats://west:", "ORDERS", "ledger-0", "orders.>", "ledger.ledger.0",
		"  replicas: 3", "  replicas: 3\n  placement: {cluster: east}")
	f.copySamples("quickstart-stream.yaml")
	f.Run("kubectl apply -f config/samples/quickstart-stream.yaml")
	f.Run("kubectl wait natsstream orders --for=condition=Synced --timeout=5m")
	must.Return(f.connectTo("east").CreateStream(f.Context(), jetstream.StreamConfig{
		Name: "ledger-1", Subjects: []string{"ledger.ledger.1"}, Replicas: 3, Duplicates: 5 * time.Minute,
	}))(f)
	load := must.Return(f.RunLedger(f.Context(), f.Namespace, "ledger.yaml", []string{"--rate=2", "--counters=0"},
		"--streams=5", "--streams=2", "nats://demo:", "nats://west:"))(f)
	inCluster := func(name string) gomega.OmegaMatcher {
		return gomega.HaveField("Replicas", gomega.Equal(map[string]int{name + "-0": 2, name + "-1": 2, name + "-2": 2}))
	}
	f.awaitPlacement(f.connectTo("west")).Should(inCluster("east"))

	f.follow("Move a stream to another NATS cluster", "Remove a member")

	f.Run("kubectl wait natscluster west --for=condition=Progressing=False --timeout=15m")
	f.awaitStatus("natscluster/west", "Healthy +3 of 3 ready")
	f.awaitPlacement(f.connectTo("west")).Should(inCluster("west"))
	f.ExpectLoadIntact(load)
}
