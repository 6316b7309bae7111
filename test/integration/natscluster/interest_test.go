//go:build integration

package natscluster

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	k8swait "k8s.io/apimachinery/pkg/util/wait"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/sim/steadystate"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// startPublisher publishes until stop is called, which returns the number of acknowledged messages.
func startPublisher(ctx context.Context, js jetstream.JetStream, subject string) (stop func() int) {
	ctx, cancel := context.WithCancel(ctx)
	var acknowledged int
	var publisher sync.WaitGroup
	publisher.Go(func() {
		k8swait.UntilWithContext(ctx, func(ctx context.Context) {
			if _, err := js.Publish(ctx, subject, nil); err == nil {
				acknowledged++
			}
		}, 5*time.Millisecond)
	})

	return func() int {
		cancel()
		publisher.Wait()
		return acknowledged
	}
}

// See TestMoveOfAnInterestStreamDropsMessages and TestSlowEvacuationOfInterestStreamsDropsMessages.
func TestScaleDownWaitsForABusyInterestStream(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	for _, replicas := range []int{1, 3} {
		t.Run(fmt.Sprint(replicas, " replicas"), func(t *testing.T) {
			t.Parallel()
			expectScaleDownKeepsInterestMessages(t, replicas)
		})
	}
}

func expectScaleDownKeepsInterestMessages(t *testing.T, replicas int) {
	t.Helper()
	p := startPopulated(t, 4)
	js := p.connect(p.user)
	defer js.Conn().Close()

	var stream jetstream.Stream
	p.Eventually(func() []string {
		stream, _ = js.Stream(t.Context(), p.addStream(replicas).Config.Name)
		placed := stream.CachedInfo().Cluster
		servers := []string{placed.Leader}
		for _, follower := range placed.Replicas {
			servers = append(servers, follower.Name)
		}
		return servers
	}).WithPolling(time.Second).Should(gomega.ContainElement("demo-3"))
	config := stream.CachedInfo().Config
	config.Retention = jetstream.InterestPolicy
	p.Expect(js.UpdateStream(t.Context(), config)).NotTo(gomega.BeNil())
	stop := startPublisher(t.Context(), js, config.Name)
	defer stop()

	p.change("demo", toThreeServers)
	blocked := p.until("demo", "blocked", func(c *v1beta1.NatsCluster) bool {
		return len(c.Status.Waits) > 0 && c.Status.Waits[0].Gate == "InterestStreamIdle"
	}).Status.Waits[0]
	t.Logf("%+v", blocked)
	p.Expect(blocked.Cause).To(gomega.ContainSubstring(config.Name))
	p.Expect(blocked.Remedies).To(gomega.ContainElement(
		gomega.HaveField("Command", []string{"nats", "stream", "edit", "--retention", "limits", "--", config.Name})))

	t.Log("With Limits retention, the stream moves under load.")
	config.Retention = jetstream.LimitsPolicy
	p.Expect(js.UpdateStream(t.Context(), config)).NotTo(gomega.BeNil())
	p.until("demo", "scaled down", steadystate.NATSReached)
	acknowledged := messages + stop()

	config.Retention = jetstream.InterestPolicy
	p.Expect(js.UpdateStream(t.Context(), config)).NotTo(gomega.BeNil())
	info, err := stream.Info(t.Context())
	p.Expect(err).NotTo(gomega.HaveOccurred())
	p.Expect(info.Cluster.Leader).To(gomega.BeElementOf(trio))
	p.Expect(info.State.Msgs).To(gomega.And(gomega.Equal(info.State.LastSeq), gomega.BeNumerically(">=", acknowledged)))
}

// A scale-up from one replica always gives the consumers to the new replicas late. So does a slow evacuation.
func TestCopyThatHasDroppedMessagesOfAnInterestStreamIsReported(t *testing.T) {
	l := startDisksUnder(t, 1, "", scrubbing)
	js, end := connect(t, l.clientURL(trio...))
	defer end()
	config := jetstream.StreamConfig{Name: "events", Retention: jetstream.InterestPolicy}
	stream, err := realnats.CreateStream(t.Context(), js, config)
	l.Must(err)
	source := stream.CachedInfo().Cluster.Leader
	l.ok(stream.CreateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: "idle"}))
	stop := startPublisher(t.Context(), js, config.Name)
	defer stop()
	l.Expect(l.untilVerified("before").Verification.Result).To(gomega.Equal(common.Verified))

	config.Replicas = 3
	l.ok(js.UpdateStream(t.Context(), config))
	l.Eventually(func(g gomega.Gomega) {
		for _, server := range trio {
			g.Expect(l.stateOf(server, config.Name).Consumers).To(gomega.Equal(1))
		}
	}).Should(gomega.Succeed())
	stop()
	for _, server := range trio {
		t.Logf("%s: %+v", server, l.stateOf(server, config.Name))
	}

	d := l.until("demo", "examined", func(c *v1beta1.NatsCluster) bool {
		return len(c.Status.SuspectedStreams) > 0 && c.Status.SuspectedStreams[0].Examination != ""
	}).Status.SuspectedStreams[0]
	t.Log(l.plugin("status demo"))
	l.Expect(d.Intact).To(gomega.ContainElement(source))

	t.Log("The consumer does not stay with a leader that would skip messages.")
	l.Eventually(func() error {
		body := fmt.Appendf(nil, `{"placement":{"preferred":%q}}`, d.Damaged[0])
		_, err := js.Conn().Request("$JS.API.CONSUMER.LEADER.STEPDOWN.events.idle", body, time.Second)
		return err
	}).Should(gomega.Succeed())
	leader := func() (string, error) {
		consumer, err := js.Consumer(t.Context(), config.Name, "idle")
		if err != nil {
			return "", err
		}
		return consumer.CachedInfo().Cluster.Leader, nil
	}
	l.Eventually(leader).WithPolling(time.Second).MustPassRepeatedly(5).Should(gomega.BeElementOf(d.Intact))
	l.Expect(l.allowedEvictions()).To(gomega.Equal(1))
	l.Expect(l.untilVerified("after").Verification.Result).To(gomega.Equal(common.Differs))
}
