//go:build integration

package plugin

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli"
	"github.com/holdfast-dev/holdfast/internal/cli/letters"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/integration/env/natsenv"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/testjwt"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// billing is the consumer of that name on the stream orders, with the JetStream controller at its default settings.
type billing struct {
	*fixture
	js             jetstream.JetStream
	stopController func()
}

type billingOptions struct {
	servers          int
	hasJWT           bool
	stream, consumer string
}

func startBilling(t *testing.T, o billingOptions) *billing {
	t.Helper()
	b := &billing{fixture: newFixture(t)}
	b.SetDefaultEventuallyTimeout(3 * time.Minute)
	settings := func(string) map[string]any { return map[string]any{} }
	login := ""
	var options []nats.Option
	if o.hasJWT {
		operator := testjwt.NewOperator("main")
		account := operator.Account("shop", testjwt.WithJetStream())
		settings = func(dir string) map[string]any {
			all := operator.Settings(dir)
			all["resolver_preload"] = map[string]string{operator.System.Key: operator.System.JWT, account.Key: account.JWT}
			return all
		}
		credentials := account.User("admin")
		b.CreateSecret("login", map[string]string{"user.creds": string(credentials)})
		login = "credentials: {secretKeyRef: {name: login}}"
		options = append(options, nats.UserCredentialBytes(credentials))
	}

	servers := natsenv.NewServers(b.Test, max(o.servers, 1), settings)
	for _, server := range servers {
		natsenv.Start(b.Test, server)
	}
	b.js = b.connectTo(servers[0], options...)
	b.Create("NatsConnection", "demo", fmt.Sprintf("servers: [%q]", servers[0].Client), login)
	b.startController()
	b.Create("NatsStream", "orders", `connectionRef: {name: demo}, subjects: ["orders.>"]`,
		fmt.Sprint("replicas: ", len(servers)), o.stream)
	b.createConsumer(o.consumer)
	return b
}

func (b *billing) startController() {
	b.stopController = natsenv.Run(&b.Fixture, natsenv.NewJetStream(&b.Fixture), b.Namespace)
}

func (b *billing) createConsumer(spec string) {
	b.Create("NatsConsumer", "billing", "streamRef: {name: orders}", spec)
	b.Await("NatsConsumer", "billing", "Ready", natsjetstream.ReasonSynced)
}

func (b *billing) status() natsjetstream.ConsumerStatus {
	return env.Get(b, "billing", &natsjetstream.NatsConsumer{}).Status.Consumer
}

// publish stores the messages 1 to count, whose payloads are their numbers.
func (b *billing) publish(count int) {
	for i := range count {
		b.ok(b.js.PublishAsync("orders.new", []byte(strconv.Itoa(i+1)), jetstream.WithMsgID(strconv.Itoa(i+1))))
	}
	<-b.js.PublishAsyncComplete()
}

// work runs a worker until the consumer has nothing left, and returns the payloads that it has processed.
func (b *billing) work(failsOn ...string) (processed []string) {
	consumer := must.Return(b.js.Consumer(b.Context(), "orders", "billing"))(b)
	b.Eventually(func() uint64 {
		for message := range must.Return(consumer.Fetch(200, jetstream.FetchMaxWait(200*time.Millisecond)))(b).Messages() {
			if payload := string(message.Data()); slices.Contains(failsOn, payload) {
				b.Must(message.Nak())
			} else {
				processed = append(processed, payload)
				b.Must(message.Ack())
			}
		}
		info := must.Return(consumer.Info(b.Context()))(b)
		return info.NumPending + uint64(info.NumAckPending)
	}).Should(gomega.BeZero())
	return processed
}

func (b *billing) next() jetstream.Msg {
	return must.Return(must.Return(b.js.Consumer(b.Context(), "orders", "billing"))(b).Next())(b)
}

func (b *billing) stored(stream string) uint64 {
	return must.Return(b.js.Stream(b.Context(), stream))(b).CachedInfo().State.Msgs
}

func (b *billing) listed() (sequences []uint64) {
	var listing letters.Listing
	b.Must(json.Unmarshal([]byte(b.run("dead-letters list billing -o json").stdout), &listing))
	for _, letter := range listing.Letters {
		sequences = append(sequences, letter.Sequence)
	}
	return sequences
}

func TestCorrectedWorkerProcessesExactlyTheDeadLetters(t *testing.T) {
	const consumer = "maxDeliver: 5, deadLetters: {}"
	for name, c := range map[string]struct {
		options          billingOptions
		isControllerDown bool
		wantStored       uint64
	}{
		"one server":      {wantStored: 1003},
		"work queue":      {options: billingOptions{stream: "retention: WorkQueue"}},
		"replicated":      {options: billingOptions{servers: 3, stream: "retention: WorkQueue"}},
		"JWT accounts":    {options: billingOptions{hasJWT: true}, wantStored: 1003},
		"controller down": {isControllerDown: true, wantStored: 1003},
	} {
		t.Run(name, func(t *testing.T) {
			if name != "one server" {
				tier.Exhaustive(t)
			}
			c.options.consumer = consumer
			b := startBilling(t, c.options)
			if c.isControllerDown {
				b.stopController()
			}

			b.publish(1000)
			b.Expect(b.work("7", "500", "993")).To(gomega.HaveLen(997))
			b.Eventually(b.listed).Should(gomega.Equal([]uint64{7, 500, 993}))
			if c.isControllerDown {
				b.startController()
			}

			b.await("status", cli.ExitNo, "NatsConsumer 1/1", "3 messages were given up, of which the oldest is message 7",
				"kubectl holdfast dead-letters replay billing")
			b.expect("dead-letters replay natsconsumer/billing <<< y", 0, "by no other consumer", "Published 3 messages again")

			b.Expect(b.work()).To(gomega.Equal([]string{"7", "500", "993"}))
			b.Expect(b.listed()).To(gomega.BeEmpty())
			b.Eventually(b.stored).WithArguments("orders").Should(gomega.Equal(c.wantStored))
			b.Await("NatsConsumer", "billing", "Failing", natsjetstream.ReasonNoRecentFailure)
			b.expect("status", 0)
		})
	}
}

func TestReplaySaysWhatItDoesAndKeepsWhatItCannotPublish(t *testing.T) {
	tier.Exhaustive(t)
	b := startBilling(t, billingOptions{stream: "allowRollup: true", consumer: "deadLetters: {}"})
	ctx := t.Context()
	b.ok(b.js.CreateConsumer(ctx, "orders", jetstream.ConsumerConfig{Durable: "mailer", FilterSubject: "orders.*"}))
	b.ok(b.js.CreateConsumer(ctx, "orders", jetstream.ConsumerConfig{Durable: "refunds", FilterSubject: "orders.old"}))
	b.ok(b.js.PublishMsg(ctx, &nats.Msg{Subject: "orders.new", Data: []byte("a\x1b[2J\r\nb"), Header: nats.Header{
		"Nats-Msg-Id": {"1"}, "Nats-Expected-Last-Sequence": {"0"}, "Nats-Rollup": {"all"}, "Trace": {"x\x1b"},
	}}))
	b.ok(b.js.Publish(ctx, "orders.new", []byte("2")))
	b.Must(b.next().TermWithReason("bad\x1b[31m"))
	b.Must(b.next().Term())
	b.Eventually(b.listed).Should(gomega.HaveLen(2))
	planned := func(name, limit string) string {
		return "plan -f " + b.file(manifest("NatsConsumer", name, "streamRef: {name: orders}, deadLetters: {"+limit+"}"))
	}
	b.expect(planned("billing", "maxMessages: 1"), cli.ExitLoss, "1 dead letter of stream DEADLETTERS_orders_billing")
	b.expect(planned("other", ""), 0, "for the dead letters")
	orders := must.Return(b.js.Stream(ctx, "orders"))(b)
	b.Must(orders.DeleteMsg(ctx, 2))

	b.expect("dead-letters list billing", 0, `terminated: bad\x1b[31m`, "gone terminated")
	b.expect("dead-letters show billing 1", 0, `a\x1b[2J\r b`, `Trace: x\x1b`)
	b.expect("dead-letters show billing 2", cli.ExitError, "the payload is gone")
	b.expect("dead-letters replay billing 3 --yes", cli.ExitError, "message 3 is not a dead letter")
	declined := b.expect("dead-letters replay billing <<< n", cli.ExitNo, "by consumer mailer", "2: the payload is gone")
	b.Expect(declined.stdout).NotTo(gomega.ContainSubstring("refunds"))

	// Pruning keeps the list. Only the stream's own acknowledgement counts.
	b.Delete("NatsConsumer", "billing")
	b.AwaitGone("NatsConsumer", "billing")
	b.createConsumer("deadLetters: {}")
	b.ok(b.js.Conn().Subscribe("orders.>", func(m *nats.Msg) { _ = m.Respond([]byte(`{"stream":"other","seq":1}`)) }))
	resource := env.Get(b, "orders", &natsjetstream.NatsStream{})
	limit := func(bytes int32) {
		b.Patch(resource, fmt.Sprintf(`{"spec":{"maxMsgSize":%d}}`, bytes))
		b.Await("NatsStream", "orders", "Synced", natsjetstream.ReasonMatchesSpec)
	}
	limit(2)
	b.expect("dead-letters replay billing 1 --yes", cli.ExitError, "stays on the list")
	b.Expect(b.listed()).To(gomega.Equal([]uint64{1, 2}))

	limit(1000)
	b.expect("dead-letters replay billing --yes", cli.ExitNo, "Published 1 message again")
	b.Expect(must.Return(orders.GetMsg(ctx, 3))(b).Header).To(gomega.Equal(nats.Header{"Trace": {"x\x1b"}}))
	b.Expect(b.stored("orders")).To(gomega.BeEquivalentTo(2), "the repeated message is no rollup")
	b.expect("dead-letters drop billing --yes", 0, "Dropped 1 message")

	list := b.status().DeadLetters.Stream
	b.expect("export natsconnection/demo", 0, "spec.deadLetters of its NatsConsumer manages it")
	b.Patch(b.Object("NatsConsumer", "billing"), `{"spec":{"deadLetters":null}}`)
	b.Eventually(func() error {
		_, err := b.js.Stream(ctx, list)
		return err
	}).Should(gomega.MatchError(jetstream.ErrStreamNotFound))
}

func TestReplayOnAFullStreamNeedsConsentToTheLoss(t *testing.T) {
	tier.Exhaustive(t)
	b := startBilling(t, billingOptions{stream: "maxMsgs: 3", consumer: "maxDeliver: 1, deadLetters: {}"})
	b.publish(3)
	b.work("1", "3")
	b.Eventually(b.listed).Should(gomega.Equal([]uint64{1, 3}))

	b.expect("dead-letters replay billing 3 --yes", cli.ExitNo, "reaches maxMsgs", "--accept-loss billing")
	b.expect("dead-letters show billing 1", 0)

	b.expect("dead-letters replay billing 3 --yes --accept-loss billing", 0, "Published 1 message again")
	b.expect("dead-letters show billing 1", cli.ExitError, "the payload is gone")
}

func TestStatusNamesAPoisonMessageAndSkipAffectsOnlyThat(t *testing.T) {
	tier.FullOnly(t) // the controller needs two minutes to see it
	b := startBilling(t, billingOptions{consumer: "maxAckPending: 1, filterSubject: orders.new, deadLetters: {}"})
	for i, subject := range []string{"orders.new", "orders.old", "orders.new", "orders.new"} {
		b.ok(b.js.Publish(t.Context(), subject, []byte(strconv.Itoa(i+1))))
	}
	b.Must(b.next().DoubleAck(t.Context()))

	b.Eventually(func() string {
		b.Must(b.next().Nak())
		return b.Condition("NatsConsumer", "billing", "Failing").Reason
	}).WithPolling(time.Second).Should(gomega.Equal(natsjetstream.ReasonNotAdvancing))
	b.expect("status", cli.ExitNo, "NatsConsumer 1/1", "keeps failing on message 3", "dead-letters skip billing 3")
	b.asTeam(b.Namespace).expect("status natsconsumer/billing", cli.ExitNo, "on message 3", "Backlog 1 not delivered")

	b.expect("dead-letters skip billing 3 --yes", 0, "Skipped 1 message")
	b.Expect(b.work()).To(gomega.Equal([]string{"4"}))
	b.Await("NatsConsumer", "billing", "Failing", natsjetstream.ReasonMessagesGivenUp)
}

func TestMessageThatTheStreamReplacesIsNoFailure(t *testing.T) {
	tier.Exhaustive(t)
	b := startBilling(t, billingOptions{stream: "maxMsgsPerSubject: 1", consumer: "deadLetters: {}"})
	b.ok(b.js.Publish(t.Context(), "orders.new", []byte("old")))
	b.next()

	b.ok(b.js.Publish(t.Context(), "orders.new", []byte("new")))

	b.Eventually(b.status).Should(gomega.HaveField("DeadLetters.Messages", gomega.BeEquivalentTo(1)))
	b.Expect(b.status().GivenUp.Messages).To(gomega.BeZero())

	t.Log("Nor does such a message hide an earlier failure.")
	b.stopController()
	b.Must(b.next().Term())
	b.Eventually(b.listed).Should(gomega.HaveLen(2))
	b.ok(b.js.Publish(t.Context(), "orders.other", []byte("old")))
	b.next()
	b.ok(b.js.Publish(t.Context(), "orders.other", []byte("new")))
	b.Eventually(b.listed).Should(gomega.HaveLen(3))

	b.startController()

	b.Await("NatsConsumer", "billing", "Failing", natsjetstream.ReasonMessagesGivenUp)
}

func TestSkipIgnoresAMessageThatTheConsumerLeavesOut(t *testing.T) {
	tier.Exhaustive(t)
	b := startBilling(t, billingOptions{})
	b.Delete("NatsConsumer", "billing")
	b.AwaitGone("NatsConsumer", "billing")
	for _, subject := range []string{"orders.a", "orders.b", "orders.b"} {
		b.ok(b.js.Publish(t.Context(), subject, nil))
	}
	b.createConsumer(`deliverPolicy: LastPerSubject, filterSubject: "orders.>", maxAckPending: 1`)
	b.Must(b.next().DoubleAck(t.Context()))
	b.next()

	b.expect("dead-letters skip billing 3 --yes", 0, "Skipped 1 message")

	b.Expect(b.work()).To(gomega.BeEmpty())
}

func TestSkipTerminatesOnlyTheOldestMessage(t *testing.T) {
	for _, policy := range []string{"Explicit", "All"} {
		t.Run(policy, func(t *testing.T) {
			tier.Exhaustive(t)
			b := startBilling(t, billingOptions{consumer: "deadLetters: {}, ackPolicy: " + policy})
			b.publish(3)
			b.expect("dead-letters skip billing --yes", cli.ExitNo, "awaits no acknowledgement")
			b.next()
			second := b.next()

			b.expect("dead-letters skip billing 2 --yes", cli.ExitNo, "which is 1")
			b.expect("dead-letters skip billing --yes", 0, "message 1 of stream orders")

			b.Must(second.Nak())
			b.Expect(b.work()).To(gomega.ConsistOf("2", "3"))
			b.Expect(b.listed()).To(gomega.Equal([]uint64{1}))
		})
	}
}

func TestSkipOnAWorkQueueNeedsConsentToTheLoss(t *testing.T) {
	tier.Exhaustive(t)
	b := startBilling(t, billingOptions{stream: "retention: WorkQueue"})
	b.publish(2)
	b.next()

	b.expect("dead-letters list billing", cli.ExitError, "set spec.deadLetters")
	b.expect("dead-letters skip billing --yes", cli.ExitNo, "Lost The stream deletes", "--accept-loss billing")
	b.Expect(b.stored("orders")).To(gomega.BeEquivalentTo(2))
	b.expect("dead-letters skip billing <<< billing", 0, "Skipped 1 message")

	b.Expect(b.work()).To(gomega.Equal([]string{"2"}))
}
