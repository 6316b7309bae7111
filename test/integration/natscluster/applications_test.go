//go:build integration

package natscluster

import (
	"encoding/binary"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// billing returns the state of that consumer at its leader.
func (l *disks) billing() (info *jetstream.ConsumerInfo) {
	l.use(func(js jetstream.JetStream) error {
		l.Eventually(func() error {
			consumer, err := js.Consumer(l.Context(), "orders", "billing")
			if err == nil {
				info = consumer.CachedInfo()
			}
			return err
		}).Should(gomega.Succeed())
		return nil
	})
	return info
}

// leadBilling makes the server the leader of that consumer, and returns its state there.
func (l *disks) leadBilling(server string) (info *jetstream.ConsumerInfo) {
	l.Eventually(func() string {
		l.use(func(js jetstream.JetStream) error {
			_, _ = js.Conn().Request("$JS.API.CONSUMER.LEADER.STEPDOWN.orders.billing",
				fmt.Appendf(nil, `{"placement":{"preferred":%q}}`, server), time.Second)
			return nil
		})
		info = l.billing()
		return info.Cluster.Leader
	}).Should(gomega.Equal(server))
	return info
}

// expectNext acknowledges the next messages of billing, which must start at the given sequence.
func (l *disks) expectNext(first, count int) {
	l.use(func(js jetstream.JetStream) error {
		consumer, err := js.Consumer(l.Context(), "orders", "billing")
		l.Must(err)
		for i := range count {
			message, err := consumer.Next()
			l.Must(err)
			l.Expect(message.Data()).To(gomega.Equal(realnats.Payload(first + i)))
			l.Must(message.DoubleAck(l.Context()))
		}
		return nil
	})
}

func TestImpossibleConsumerPositionIsContainedAndRepaired(t *testing.T) {
	l := startDisks(t, 20)
	l.expectNext(1, 9)

	// The file has two header bytes, and then the delivery count and the stream sequence of the ack floor.
	const stateFile = "/$G/streams/orders/obs/billing/o.dat"
	l.Eventually(os.ReadFile).WithArguments(l.kubelet.Dir("demo-1-0", "/data/jetstream/jetstream") + stateFile).
		Should(gomega.HavePrefix("\x16\x02\x09\x09"))

	l.stop("demo-1")
	file := l.stores["demo-1"] + stateFile
	state, err := os.ReadFile(file)
	l.Must(err)
	binary.PutUvarint(state[3:], 9^64)
	l.Must(os.WriteFile(file, state, 0o600))

	l.kubelet.MarkSchedulable("demo-1-0")
	l.Expect(l.untilReported(v1beta1.ReasonRaftStateCorrupt)).
		To(gomega.ContainSubstring("demo-1 has an impossible position"))

	l.untilMeshed(trio...)
	l.leadBilling("demo-1")
	l.Eventually(l.billing).ShouldNot(gomega.HaveField("Cluster.Leader", gomega.BeElementOf("demo-1", "")))
	l.expectNext(10, 1)

	l.follow("")
	l.expectRepaired(20)
	l.Expect(l.leadBilling("demo-1").AckFloor.Stream).To(gomega.BeEquivalentTo(10))
	l.expectNext(11, 10)
}

func TestFullStaticAccountIsReported(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := start(t)
	cluster := withJetStream("demo", 1)
	cluster.Spec.StaticAuth = l.staticAuth(`accounts: [{name: shop, jetstream: {maxFileStore: 32Ki}, users: [` +
		appUser + `]}]`)
	l.Add(loginSecret(), cluster)
	l.untilSteady("demo")

	js, err := jetstream.New(l.mustLogin(nats.UserInfo("app", oldPassword)))
	l.Must(err)
	_, err = js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "orders"})
	l.Must(err)
	for err == nil {
		_, err = js.Publish(t.Context(), "orders", make([]byte, 990))
	}

	l.poke("demo")
	seen := l.until("demo", "full", reason(v1beta1.ConditionStoragePressure, v1beta1.ReasonAccountAlmostFull))
	l.Expect(condition(seen, v1beta1.ConditionStoragePressure).Message).
		To(gomega.ContainSubstring("Account shop has reached its limit maxFileStore"))
}

func TestRolloutDoesNotHideARefusedPod(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	l := start(t)
	l.Add(withJetStream("demo", 1))
	l.untilSteady("demo")

	lift := l.RefusePod("demo-0")
	l.change("demo", moreMemory)
	l.AwaitRefusal(v1beta1.KindNatsCluster, "demo")
	t.Log(l.cluster("demo").Status.Waits)

	lift()
	l.Expect(l.untilSteady("demo").Status.Waits).NotTo(gomega.ContainElement(gomega.HaveField("Gate", "PodAdmitted")))
}

// filterJobs creates or updates a consumer of the work queue, and keeps its position.
func (l *disks) filterJobs(consumer, filter string) {
	l.Helper()
	l.use(func(js jetstream.JetStream) error {
		config := jetstream.ConsumerConfig{Durable: consumer, FilterSubject: filter}
		_, err := js.CreateOrUpdateConsumer(l.Context(), "jobs", config)
		return err
	})
}

// startOverlappingQueue removes the filter of the consumer "wide" of a work queue, which servers before 2.15.4 accept.
func startOverlappingQueue(t *testing.T) *disks {
	t.Helper()
	tier.FullOnly(t)
	oldest, _ := realnats.Oldest(t)
	l := startDisksUnder(t, 20, "", scrubbing, ofVersion(oldest))
	l.use(func(js jetstream.JetStream) error {
		l.ok(js.CreateStream(l.Context(), jetstream.StreamConfig{
			Name: "jobs", Subjects: []string{"jobs.*"}, Retention: jetstream.WorkQueuePolicy, Replicas: 3,
		}))
		l.ok(js.Publish(l.Context(), "jobs.eu", []byte("pending")))
		return nil
	})

	l.filterJobs("eu", "jobs.eu")
	l.filterJobs("wide", "jobs.us")
	l.filterJobs("wide", "")
	l.untilSteady("demo")
	return l
}

func (l *disks) expectJob(name, payload string) {
	l.Helper()
	js, end := connect(l.TB, l.clientURL("demo-0"))
	defer end()

	consumer, err := js.Consumer(l.Context(), "jobs", name)
	l.Must(err)
	message, err := consumer.Next()
	l.Must(err)
	l.Expect(message.Data()).To(gomega.BeEquivalentTo(payload))
}

func TestRefusedConsumerIsNamedAndItsCorrectionEndsARollout(t *testing.T) {
	l := startOverlappingQueue(t)

	from := l.mark()
	l.change("demo", moreMemory)
	l.Expect(l.command("ConsumersLoaded")).To(gomega.Equal("nats consumer report -- jobs"))
	waits := l.cluster("demo").Status.Waits
	l.Expect(waits).To(gomega.ContainElement(
		gomega.HaveField("Cause", gomega.ContainSubstring("does not load consumer $G/jobs/wide: multiple non-filtered"))))
	l.Expect(fmt.Sprint(waits)).NotTo(gomega.ContainSubstring("anyway"), "a forced restart would stop a second server")
	l.Expect(l.stops(from)).To(gomega.HaveLen(1))

	l.filterJobs("wide", "jobs.us")
	l.untilSteady("demo")
	l.Expect(l.stops(from)).To(gomega.ConsistOf(trio))
	l.expectJob("eu", "pending")
}

// The spare refuses whichever of the two consumers it receives second.
func TestRefusedConsumerIsNamedAndItsCorrectionEndsAReplacement(t *testing.T) {
	l := startOverlappingQueue(t)

	l.annotate(v1beta1.AnnotationReplaceServer, "demo-2")
	l.remedy("ConsumersLoaded", "kubectl delete pod demo-3-0")
	t.Log(l.cluster("demo").Status.Waits)

	l.filterJobs("wide", "jobs.us")
	l.delete(env.Get(l, "demo-3-0", &corev1.Pod{}))
	l.until("demo", "replaced", func(c *v1beta1.NatsCluster) bool {
		return len(c.Status.Removals) == 1 && c.Status.Removals[0].Phase == v1beta1.RemovalRejoining
	})
	l.expectJob("eu", "pending")
}

// The meta leader assigns the consumer, and keeps it although every server refuses it.
func TestConsumerWhoseCreationFailedIsNamedAndCanBeDeleted(t *testing.T) {
	l := startOverlappingQueue(t)
	l.use(func(js jetstream.JetStream) error {
		l.Must(js.DeleteConsumer(l.Context(), "jobs", "eu"))
		_, err := js.CreateConsumer(l.Context(), "jobs", jetstream.ConsumerConfig{Durable: "zz", FilterSubject: "jobs.zz"})
		l.Expect(err).To(gomega.MatchError(gomega.ContainSubstring("not unique")))
		return nil
	})

	from := l.mark()
	l.change("demo", moreMemory)
	l.remedy("ConsumersLoaded", "nats consumer rm -- jobs zz")
	t.Log(l.cluster("demo").Status.Waits)

	l.deleteLeaderless("zz")
	l.untilSteady("demo")
	l.Expect(l.stops(from)).To(gomega.ConsistOf(trio))
}

// deleteLeaderless deletes a consumer of the work queue, and does not wait for the reply, which only a leader sends.
func (l *disks) deleteLeaderless(consumer string) {
	l.use(func(js jetstream.JetStream) error {
		l.Must(js.Conn().PublishRequest("$JS.API.CONSUMER.DELETE.jobs."+consumer, nats.NewInbox(), nil))
		return js.Conn().Flush()
	})
}

func TestConsumerThatEveryServerRefusesIsCreatedAgainWithoutLoss(t *testing.T) {
	l := startOverlappingQueue(t)
	l.use(func(js jetstream.JetStream) error {
		_, err := js.Publish(l.Context(), "jobs.us", []byte("for wide"))
		return err
	})

	for _, server := range trio {
		l.stop(server)
	}
	for _, server := range trio {
		l.kubelet.MarkSchedulable(server + "-0")
	}
	l.remedy("ConsumersLoaded", "nats consumer rm -- jobs wide")
	l.untilMeshed(trio...)
	l.until("demo", "led", func(c *v1beta1.NatsCluster) bool { return c.Status.JetStream.MetaLeader != "" })

	l.deleteLeaderless("wide")
	l.untilSteady("demo")
	l.filterJobs("wide", "jobs.us")
	l.expectJob("eu", "pending")
	l.expectJob("wide", "for wide")
}
