//go:build integration

package natsjetstream

import (
	"encoding/json"
	"os"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// startQuickstart applies the quickstart stream to three servers.
func startQuickstart(t *testing.T) (*fixture, object) {
	t.Helper()
	tier.FullOnly(t)

	f := newFixture(t, 1)
	f.serve(3, nil)
	f.run(f.user, f.intercept)
	orders := f.sample("quickstart-stream.yaml", "nats://demo:4222", f.servers[0].Client)[1]
	f.await(orders, "Ready=True/Synced", synced)
	return f, orders
}

func (f *fixture) awaitFollowers(o object, n int) {
	f.Helper()
	followers := gomega.And(gomega.HaveLen(n), gomega.Not(gomega.ContainElement(gomega.HaveField("Current", new(false)))))
	f.Eventually(f.status).WithArguments(o).Should(gomega.And(
		gomega.HaveField("Server.Leader", gomega.HavePrefix("demo-")), gomega.HaveField("Server.Replicas", followers)))
}

func TestSamplesWorkOnACluster(t *testing.T) {
	f, orders := startQuickstart(t)
	f.awaitFollowers(orders, 2)
	f.Expect(f.status(orders).Ownership).
		To(gomega.Equal(v1beta1.Ownership{Origin: "Created", UID: string(orders.GetUID())}))
	f.Expect(orders.Object["status"]).To(gomega.HaveKeyWithValue("server", gomega.Not(gomega.HaveKey("messages"))))

	objects := slices.Concat(
		f.sample("jetstream-consumers.yaml"), f.sample("jetstream-buckets.yaml"), f.sample("jetstream-mirror.yaml"))
	for _, o := range objects {
		f.await(o, synced)
	}

	f.ok(f.js.Publish(t.Context(), "orders.paid", nil))
	for _, o := range objects[4:] {
		f.Eventually(f.status).WithArguments(o).Should(gomega.HaveField("Server.Messages", int64(1)))
	}

	f.edit(objects[0], `pauseUntil: "2100-01-01T00:00:00Z"`, synced)
	f.Eventually(f.consumer).WithArguments("ORDERS", "billing").Should(gomega.HaveField("Paused", true))

	f.edit(objects[0], "recreateOnImmutableChange: true, flowControl: true", "Terminal=True/Rejected")
	f.Expect(f.sent("DELETE")).To(gomega.BeZero())

	f.edit(objects[0], "flowControl: null, deliverPolicy: New", synced)

	// A cluster reports a stable creation time, which identifies the stream after its marker is removed.
	f.ok(f.js.UpdateStream(t.Context(), jetstream.StreamConfig{Name: "ORDERS", Replicas: 3}))
	f.Eventually(f.events).Should(gomega.ContainElement("orders DriftCorrected"))
}

// natsCLI runs the nats command, and returns its output.
func (f *fixture) natsCLI(args ...string) []byte {
	f.Helper()
	cli := os.Getenv("HOLDFAST_NATS_CLI")
	f.Expect(cli).NotTo(gomega.BeEmpty(), "HOLDFAST_NATS_CLI is not set; run the test through make")

	cmd := exec.CommandContext(f.Context(), cli, append([]string{"-s", f.servers[0].Client, "--timeout=30s"}, args...)...)
	cmd.Env = []string{"HOME=" + f.TempDir()}
	cmd.Stderr = f.Output()
	out, err := cmd.Output()
	f.Must(err)
	return out
}

func TestCLIShowsDeclaredConfig(t *testing.T) {
	f, _ := startQuickstart(t)
	out := f.natsCLI("stream", "info", "ORDERS", "-j")
	var shown jetstream.StreamInfo
	f.Must(json.Unmarshal(out, &shown))
	f.Expect(shown.Config).To(gomega.And(
		gomega.HaveField("Subjects", []string{"orders.>"}), gomega.HaveField("Replicas", 3),
		gomega.HaveField("MaxAge", 72*time.Hour), gomega.HaveField("Duplicates", 5*time.Minute)))
}

func TestPlacementAndReplicasChangeInOneEdit(t *testing.T) {
	f, orders := startQuickstart(t)
	f.ok(f.js.Publish(t.Context(), "orders.paid", nil))
	f.edit(orders, "replicas: 1, placement: {tags: [demo-2]}", synced)
	f.Eventually(f.status).WithArguments(orders).Should(gomega.HaveField("Server.Leader", "demo-2"))
	f.awaitFollowers(orders, 0)

	f.edit(orders, "replicas: 3, placement: {tags: [any]}", synced)
	f.awaitFollowers(orders, 2)
	f.Expect(f.stream("ORDERS")).To(gomega.And(
		gomega.HaveField("State.Msgs", uint64(1)), gomega.HaveField("Config.Placement.Tags", []string{"any"})))

	f.edit(orders, "placement: {tags: [missing]}", "Ready=False/ReconcileFailed", "no suitable peers")
}
