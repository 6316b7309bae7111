//go:build integration

package backup

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestUnavailableConsumerDoesNotPreventABackup(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	a := startNATS(t, "", 3)[0]
	stream := a.fill(jetstream.StreamConfig{Name: "A", Subjects: []string{"A", "B"}, Replicas: 3}, 0)

	// The server chooses where a consumer runs. The test needs one that is not on its own server.
	var host string
	gomega.NewWithT(t).Eventually(func() string {
		_ = stream.DeleteConsumer(t.Context(), "lonely") // it does not exist at first
		config := jetstream.ConsumerConfig{Durable: "lonely", FilterSubject: "A", Replicas: 1}
		host = must.Get(stream.CreateConsumer(t.Context(), config)).CachedInfo().Cluster.Leader
		return host
	}, time.Minute).ShouldNot(gomega.BeElementOf(a.servers[0].Name, a.info("A").Cluster.Leader))

	a.add("A", 5)
	a.add("B", 3)

	// The other consumer has acknowledged message 6, and has only received message 7.
	healthy := must.Get(
		stream.CreateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: "healthy", FilterSubject: "B"}),
	)
	must.Do(must.Get(healthy.Next()).DoubleAck(t.Context()))
	must.Get(healthy.Next())

	want := a.messages("A")
	for _, server := range a.servers {
		if server.Name == host {
			must.Do(server.Kill())
		}
	}

	gomega.NewWithT(t).Eventually(func() (names []string) { // the server may have led a Raft group
		ctx, cancel := context.WithTimeout(t.Context(), 6*time.Second)
		defer cancel()
		for info := range stream.ListConsumers(ctx).Info() {
			names = append(names, info.Name)
		}
		return names
	}, time.Minute).Should(gomega.ContainElement("healthy"))

	s := schedule{Destination: directory(t, ""), nats: a.asSource()}
	result := expectFailure(t, s.task(task.Backup, 1), task.SourceFailed, "consumer lonely")
	expectEqual(t, "copies", len(result.Items), 1)
	expectSuccess(t, s.task(task.Verify, 1))

	target := startNATS(t, "", 3)[0]
	expectFailure(t, s.restoreStreams(1, target, "A"), task.Differs, "consumer lonely")
	expectEqual(t, "messages", target.messages("A"), want)
	expectEqual(t, "the consumer's next message", nextSequence(t, target, "A", "healthy"), 7)
}

func TestUnavailableEphemeralConsumerLeavesABackupComplete(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	g := gomega.NewWithT(t)
	a := startNATS(t, "", 3)[0]
	stream := a.fill(jetstream.StreamConfig{Name: "A", Subjects: []string{"A"}, Replicas: 3}, 0)
	must.Get(stream.CreateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: "healthy"}))
	a.add("A", 5)

	var host string
	g.Eventually(func() string {
		watcher := jetstream.ConsumerConfig{Replicas: 1, InactiveThreshold: time.Hour}
		host = must.Get(stream.CreateConsumer(t.Context(), watcher)).CachedInfo().Cluster.Leader
		return host
	}, time.Minute).ShouldNot(gomega.BeElementOf(a.servers[0].Name, a.info("A").Cluster.Leader))

	for _, server := range a.servers {
		if server.Name == host {
			must.Do(server.Kill())
		}
	}

	const offline = "" // the name under which such a consumer is listed
	g.Eventually(func() (names []string) {
		ctx, cancel := context.WithTimeout(t.Context(), 6*time.Second)
		defer cancel()
		for info := range stream.ListConsumers(ctx).Info() {
			names = append(names, info.Name)
		}
		return names
	}, 4*time.Minute).Should(gomega.ContainElements("healthy", offline))

	s := schedule{Destination: directory(t, ""), nats: a.asSource()}
	expectEqual(t, "messages", s.expectVerifiedBackup(t, 1).Items[0].Entries, 5)
}

func TestConsumersThatComeAndGoLeaveABackupComplete(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	a := startNATS(t, "", 3)[0]
	config := jetstream.StreamConfig{Name: "A", Subjects: []string{"A"}, Replicas: 3, Retention: jetstream.InterestPolicy}
	stream := a.fill(config, 0)
	must.Get(stream.CreateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: "healthy"}))
	a.add("A", 5)

	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer cancel()

	for range 4 {
		clients.Go(func() {
			for ctx.Err() == nil {
				if watcher, err := stream.CreateConsumer(ctx, jetstream.ConsumerConfig{}); err == nil {
					_ = stream.DeleteConsumer(ctx, watcher.CachedInfo().Name)
				}
			}
		})
	}

	s := schedule{Destination: directory(t, ""), nats: a.asSource()}
	expectEqual(t, "messages", s.expectVerifiedBackup(t, 1).Items[0].Entries, 5)
}

func TestConsumerBehindTheStreamsLimitIsRestored(t *testing.T) {
	t.Parallel()
	accounts := startNATS(t, "", 1)
	source := accounts[0]
	stream := source.fill(jetstream.StreamConfig{Name: "A", MaxMsgs: 5}, 5)
	consumer := must.Get(stream.CreateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: "slow"}))
	must.Do(must.Get(consumer.Next()).DoubleAck(t.Context()))
	source.add("A", 5)
	s := schedule{Destination: directory(t, ""), nats: source.asSource()}
	s.expectVerifiedBackup(t, 1)

	expectSuccess(t, s.restoreStreams(1, accounts[1], "A"))

	expectEqual(t, "stream", accounts[1].contentsOf("A"), source.contentsOf("A"))
	expectEqual(t, "the consumer's next message", nextSequence(t, accounts[1], "A", "slow"), 6)
}
