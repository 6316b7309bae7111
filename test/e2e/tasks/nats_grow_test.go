//go:build linux && e2e

package tasks_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/support/inventory"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// The test goes to three servers, down to one again, and finally back to the first disk. Its first backup lacks an
// account.
func TestGuideScalesFromAndToOneServer(t *testing.T) {
	const (
		orders, acknowledged = 10_000, 100
		streams              = 2*archivedStreams + 2 // with ORDERS and a key-value bucket
		deletion             = "Delete the server, and keep its disk"
	)
	f := start(t, "how-to/nats-scale.md")
	ctx := f.Context()
	manifests := f.page.Section("Before you begin").Blocks("yaml")
	setReplicas := func(file string, manifest, replicas int) {
		edited := strings.Replace(manifests[manifest], "replicas: 1", fmt.Sprint("replicas: ", replicas), 1)
		f.WriteFile(file, f.localize(edited))
	}
	setReplicas("demo.yaml", 0, 1)
	setReplicas("streams.yaml", 1, 1)
	f.follow("Before you begin")
	f.replace("NAME", "demo", "VOLUME", f.Run("kubectl get pvc data-demo-0-0 -o jsonpath={.spec.volumeName}"))

	logIn := func(account string) jetstream.JetStream {
		return f.connect(nats.UserInfo(account, f.secret("logins", account)))
	}
	listAccounts := func() inventory.Inventory {
		found := inventory.Inventory{}
		for _, account := range []string{"shop", "billing"} {
			f.Must(found.AddStreams(ctx, account, logIn(account)))
		}
		return found
	}

	shop := logIn("shop")
	f.publishRandom(shop, "orders.new", orders)
	f.acknowledge(must.Return(shop.Consumer(ctx, "ORDERS", "worker"))(f), acknowledged)
	settings := must.Return(shop.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "settings"}))(f)
	must.Return(settings.PutString(ctx, "a", "b"))(f)
	f.archiveStreams(shop, 1)
	f.archiveStreams(logIn("billing"), 1)
	original := listAccounts()
	f.Expect(original.Count("/position")).To(gomega.Equal(2*archivedStreams + 1))
	f.Run(fmt.Sprint("kubectl wait natscluster/demo --timeout=5m",
		" --for=jsonpath={.status.jetstream.streamCount}=", streams))

	f.Log("The reader forgets an account")
	resize := f.save("resize.yaml", "Back up the streams")
	f.WriteFile("resize.yaml", strings.Replace(resize, "      - connectionRef: {name: billing}\n", "", 1))
	f.follow("Back up the streams")
	refusal, err := f.Try(f.localize(f.page.Section(deletion).Commands()[0]))
	f.Expect(err).To(gomega.HaveOccurred())
	f.Expect(refusal).To(gomega.ContainSubstring("timed out"))
	f.Expect(inventory.Diff(original, listAccounts())).To(gomega.BeEmpty())
	f.WriteFile("resize.yaml", resize)

	recreate := func(servers int) {
		before := listAccounts()
		f.Expect(f.follow("Back up the streams")).To(gomega.ContainSubstring("is complete and verified"))
		f.follow(deletion)
		setReplicas("demo.yaml", 0, servers)
		f.follow("Create three servers", "Restore the streams")
		f.Expect(inventory.Diff(before, listAccounts())).To(gomega.BeEmpty(), "with %d servers", servers)
	}
	recreate(3)
	setReplicas("streams.yaml", 1, 3)
	f.follow("Replicate the streams")
	f.awaitStatus("natscluster/demo", "Healthy")
	f.Expect(f.follow("Check the result")).To(gomega.MatchRegexp(`Healthy +3 of 3 ready`))

	f.Log("The application continues where it was")
	shop = logIn("shop")
	f.Expect(must.Return(shop.Stream(ctx, "ORDERS"))(f).CachedInfo().Config.Replicas).To(gomega.Equal(3))
	worker := must.Return(shop.Consumer(ctx, "ORDERS", "worker"))(f)
	f.Expect(f.acknowledge(worker, 1)).To(gomega.BeEquivalentTo(acknowledged + 1))
	f.Expect(must.Return(shop.Publish(ctx, "orders.new", nil))(f).Sequence).To(gomega.BeEquivalentTo(orders + 1))

	setReplicas("streams.yaml", 1, 1)
	f.follow("Replicate the streams")
	retired := f.Run("kubectl get pvc data-demo-1-0 -o jsonpath={.spec.volumeName}")
	recreate(1)
	f.Follow(f.page.Section("Delete the old disk"), "VOLUME", retired)
	f.Run("kubectl wait --for=delete --timeout=2m pv/" + retired)

	f.follow("Go back to the old disk")
	f.Expect(inventory.Diff(original, listAccounts())).To(gomega.BeEmpty(), "on the old disk")
}
