//go:build linux && e2e

package tasks_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/ledger"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// The moves follow each other quickly, so that the test need not wait a minute for each.
var quickMoves = []string{"interval: 1m", "interval: 2s"}

func TestGuideBalancesLeadersAndReplicas(t *testing.T) {
	const streams, replicas = 12, 3
	f := start(t, "how-to/jetstream-balancing.md")
	f.replace(quickMoves...)
	f.copySamples("quickstart.yaml", "quickstart-stream.yaml")
	f.Run("kubectl apply -f config/samples/quickstart.yaml")
	f.UpToDate(10 * time.Minute)
	f.Must(f.DeclareLedgerStream(f.Context(), f.Namespace))
	load := must.Return(f.RunLedger(f.Context(), f.Namespace, "ledger.yaml", []string{"--rate=1", "--counters=0"},
		"--streams=5", fmt.Sprint("--streams=", streams)))(f)
	js := f.connect()
	f.Must(framework.PileLeaders(f.Context(), js.Conn(), "demo-0"))
	f.Expect(f.placement(js).Leaders).To(gomega.Equal(map[string]int{"demo-0": streams}))

	f.Must(load.Mark(f.Context(), "leaders"))
	f.save("balancer.yaml", "Even out the leaders of one account")
	f.Expect(f.follow("Even out the leaders of one account")).To(gomega.ContainSubstring("planned:"))
	f.awaitPlacement(js).Should(gomega.HaveField("Leaders", evenly(3, streams)))
	f.Must(load.EndAfterMinimumWrites(f.Context()))

	f.Must(load.Mark(f.Context(), "replicas"))
	f.save("system-balancer.yaml", "Give a new server its share of the replicas")
	f.follow("Give a new server its share of the replicas")
	f.awaitPlacement(js).Should(gomega.And(
		gomega.HaveField("Replicas", evenly(4, streams*replicas)), gomega.HaveField("Leaders", evenly(4, streams))))
	f.Must(load.EndAfterMinimumWrites(f.Context()))

	f.Run("kubectl wait natsbalancer/demo natssystembalancer/demo --for=condition=Ready")
	f.ExpectLoadIntact(load)
}

func TestGuideBalancesJWTAccounts(t *testing.T) {
	const streams = 6 // with the sample's
	f := start(t, "how-to/jetstream-balancing.md")
	f.replace(quickMoves...)
	js, load := f.startAccounts(streams - 1)
	f.Must(framework.PileLeaders(f.Context(), js.Conn(), "demo-0"))

	f.copySamples("jetstream-system-login.yaml", "jetstream-balancers.yaml")
	f.follow("Balance a cluster with JWT accounts")

	f.awaitPlacement(js).Should(gomega.HaveField("Leaders", evenly(3, streams)))
	f.Run("kubectl wait natsbalancer/orders natssystembalancer/demo --for=condition=Ready")
	f.ExpectLoadIntact(load)
}

// startAccounts applies auth-managed.yaml, and starts a load on further streams of its account.
func (f *fixture) startAccounts(streams int) (jetstream.JetStream, *ledger.Client) {
	f.Helper()
	f.copySamples("auth-managed.yaml")
	f.Run("kubectl apply -f config/samples/auth-managed.yaml")
	f.Run("kubectl wait natsstream/orders --for=condition=Ready --timeout=10m")
	f.UpToDate(10 * time.Minute)

	credentials := f.secret("orders-admin-creds", "user.creds")
	f.WriteFile("user.creds", credentials)
	f.Run("kubectl create secret generic ledger --from-file=user.creds")
	load := must.Return(f.RunLedger(f.Context(), f.Namespace, "ledger.yaml", []string{"--rate=1", "--counters=0"},
		"--streams=5", fmt.Sprint("--streams=", streams)))(f)
	return f.connect(nats.UserCredentialBytes([]byte(credentials))), load
}

func (f *fixture) placement(js jetstream.JetStream) framework.Placement {
	f.Helper()
	return must.Return(framework.ReadPlacement(f.Context(), js))(f)
}

func (f *fixture) awaitPlacement(js jetstream.JetStream) gomega.AsyncAssertion {
	return f.Eventually(framework.ReadPlacement, 15*time.Minute, 5*time.Second).WithArguments(f.Context(), js)
}

// evenly matches the counts of servers that each have their share of a total, give or take one.
func evenly(servers, total int) gomega.OmegaMatcher {
	return gomega.And(gomega.HaveLen(servers), gomega.HaveEach(gomega.BeNumerically("~", total/servers, 1)))
}
