//go:build integration

package natsjetstream

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/testjwt"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const (
	// noResync is a resync period whose end falls into no test.
	noResync = 365 * 24 * time.Hour
	// soon is below the minute after which the controller checks a new stream in any case.
	soon = 20 * time.Second
)

// startWithoutResync starts servers, and a controller that has the documented permissions.
func startWithoutResync(t *testing.T, size int) *fixture {
	t.Helper()
	f := newFixture(t, 1)
	f.period = noResync
	operator := testjwt.NewOperator("main")
	account := operator.Account("a", testjwt.WithJetStream())
	f.serve(size, trusting(operator, account), nats.UserCredentialBytes(account.User("app")))
	f.setSecret("creds", map[string][]byte{"user.creds": account.User("controller", f.documentedPermissions())})
	f.create("Connection", "demo",
		fmt.Sprintf("servers: [%q], credentials: {secretKeyRef: {name: creds}}", f.servers[0].Client))
	f.run(f.user, f.intercept)
	return f
}

func (f *fixture) awaitSoon(o object, part string) {
	f.Helper()
	f.Eventually(f.conditions).WithArguments(o).WithTimeout(soon).Should(gomega.ContainSubstring(part))
}

func TestChangesByClientsAreNoticedWithoutAResync(t *testing.T) {
	tier.Exhaustive(t)
	f := startWithoutResync(t, 3)
	stream := f.createSynced("Stream", "s", "replicas: 3, description: ours")
	consumer := f.createSynced("Consumer", "c", "streamRef: {name: s}")
	f.publish("s", 1)
	f.edit(stream, "maxMsgs: 100", synced) // records the message, after which only the resync checks the stream

	f.Must(f.js.DeleteConsumer(t.Context(), "s", "c"))
	f.awaitSoon(consumer, "Synced=False/DriftCorrected")

	edited := f.stream("s").Config
	edited.Description = "theirs"
	f.ok(f.js.UpdateStream(t.Context(), edited))
	f.awaitSoon(stream, "Synced=False/DriftCorrected")
	f.Expect(f.stream("s").Config.Description).To(gomega.Equal("ours"))

	f.Must(f.js.DeleteStream(t.Context(), "s"))
	f.awaitSoon(stream, "Ready=False/DataLossSuspected")
}

func TestEditOfAConsumerIsNoticedWithoutAResync(t *testing.T) {
	tier.Exhaustive(t)
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprint(size, " servers"), func(t *testing.T) {
			f := startWithoutResync(t, size)
			f.foreignStream("s")
			consumer := f.createSynced("Consumer", "c", "stream: s, filterSubject: s, maxDeliver: 5")

			edited := f.consumer("s", "c").Config
			edited.MaxDeliver = 1
			f.Must(realnats.UpdateConsumer(t.Context(), f.js, "s", edited))

			f.awaitSoon(consumer, "Synced=False/DriftCorrected")
			f.Expect(f.consumer("s", "c").Config.MaxDeliver).To(gomega.Equal(5))
		})
	}
}

func TestAdvisoriesOutlastAReconnection(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t, 1)
	f.period = noResync
	f.serve(1, nil)
	f.connect()
	f.run(f.user, f.intercept)
	f.foreignStream("s")
	consumer := f.createSynced("Consumer", "c", "stream: s")
	reads := f.sent("CONSUMER.INFO")

	f.restartServer()
	f.Eventually(f.sent).WithArguments("CONSUMER.INFO").Should(gomega.BeNumerically(">", reads))
	f.await(consumer, synced)
	f.Must(f.js.DeleteStream(t.Context(), "s"))

	f.awaitSoon(consumer, "Ready=False/StreamNotFound")
}

func TestFloodOfAdvisoriesWritesNothingAndKeepsTheConnection(t *testing.T) {
	tier.Exhaustive(t)
	f := startWithoutResync(t, 1)
	f.foreignStream("s")
	consumer := f.createSynced("Consumer", "c", "stream: s")
	f.requests.Take()
	reads := f.sent("CONSUMER.INFO")

	const flood = 20_000
	for range flood {
		f.Must(f.js.Conn().Publish("$JS.EVENT.ADVISORY.CONSUMER.DELETED.s.c", []byte("{}")))
	}
	f.Must(f.js.Conn().Flush())
	f.Eventually(f.sent).WithArguments("CONSUMER.INFO").Should(gomega.BeNumerically(">", reads))

	// The subscription is used up, and is renewed within ten seconds.
	reads = f.sent("CONSUMER.INFO")
	f.Eventually(func() int {
		f.Must(f.js.Conn().Publish("$JS.EVENT.ADVISORY.CONSUMER.DELETED.s.c", nil))
		return f.sent("CONSUMER.INFO")
	}).Should(gomega.BeNumerically(">", reads+1))

	f.Expect(f.requests.Take()).NotTo(gomega.HaveKey(gomega.Satisfy(env.Request.Writes)))
	f.Expect(f.sent("$JS.API.INFO")).To(gomega.Equal(1), "each new connection reads the account")
	f.Expect(f.conditions(consumer)).To(gomega.ContainSubstring(synced))
}

// startSubscribingTo starts a server, and a controller that may subscribe only to the subjects.
func startSubscribingTo(t *testing.T, subjects ...string) (f *fixture, connection object) {
	t.Helper()
	f = newFixture(t, 1)
	restricted := map[string]any{"subscribe": subjects}
	users := []any{map[string]any{"user": "own", "password": "own", "permissions": restricted}}
	f.serve(1, map[string]any{
		"accounts":     map[string]any{"OWN": map[string]any{"jetstream": "enabled", "users": users}},
		"no_auth_user": "own",
	})
	connection = f.connect()
	f.run(f.user, f.intercept)
	return f, connection
}

func TestDeniedInboxIsReportedAlthoughAdvisoriesAreDeniedToo(t *testing.T) {
	tier.Exhaustive(t)
	f, _ := startSubscribingTo(t, "_INBOX.*.*") // the inbox of the test's client

	f.await(f.create("Stream", "s", ""), "Ready=False", "_INBOX.jetstream-controller")
}

func TestLoginWithoutAdvisoriesFallsBackToTheResync(t *testing.T) {
	f, connection := startSubscribingTo(t, "_INBOX.*.*", "_INBOX.*.*.*")
	stream := f.createSynced("Stream", "s", "description: ours")

	f.ok(f.js.UpdateStream(t.Context(), jetstream.StreamConfig{Name: "s", Metadata: f.stream("s").Config.Metadata}))

	f.Eventually(f.stream).WithArguments("s").Should(gomega.HaveField("Config.Description", "ours"))
	f.await(stream, synced)
	f.await(connection, "Ready=True/Connected")
	f.Expect(f.notes()).NotTo(gomega.MatchRegexp("(?i)permission|violation|disconnected"))
}
