//go:build integration

package natssettled

import (
	"context"
	"crypto/rand"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

func TestGroupsThatComeAndGoDoNotUnsettleACluster(t *testing.T) {
	g := gomega.NewWithT(t)
	r := start(t, 3, 0)
	r.wait("the meta group", healthy)
	r.mesh()
	conn, err := nats.Connect(r.servers[0].Client, nats.UserInfo(realnats.Accounts[0], realnats.Accounts[0]))
	g.Expect(err).NotTo(gomega.HaveOccurred())
	defer conn.Close()
	js, err := jetstream.New(conn)
	g.Expect(err).NotTo(gomega.HaveOccurred())

	for _, config := range []jetstream.StreamConfig{
		{Name: "ORDERS", Replicas: 3},
		{Name: "PAIR", Replicas: 2},
		{Name: "MEMORY", Replicas: 3, Storage: jetstream.MemoryStorage},
		{Name: "FULL", Replicas: 3, MaxMsgs: 1, Discard: jetstream.DiscardNew},
	} {
		g.Expect(realnats.CreateStream(t.Context(), js, config)).NotTo(gomega.BeNil())
	}

	paused := jetstream.ConsumerConfig{Durable: "paused", PauseUntil: new(time.Now().Add(time.Hour))}
	g.Expect(js.CreateConsumer(t.Context(), "ORDERS", paused)).NotTo(gomega.BeNil())

	r.wait("the streams", healthy)

	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer cancel()
	for range 4 {
		clients.Go(func() { createAndDeleteGroups(ctx, js, "ORDERS") })
	}
	publish := func(context.Context) {
		for _, subject := range []string{"ORDERS", "PAIR", "MEMORY", "FULL"} {
			_, _ = js.Publish(ctx, subject, nil)
		}
	}
	clients.Go(func() { wait.UntilWithContext(ctx, publish, 10*time.Millisecond) })

	var targets []settled.Target
	for _, server := range r.servers {
		targets = append(targets, settled.Target{Name: server.Name, At: server.URL})
	}
	var alarms []string
	checks := 0
	for begin := time.Now(); time.Since(begin) < 15*time.Second; checks++ {
		if v := settled.Check(ctx, monitorapi.Client{}, targets, settled.WithJetStream); !v.Settled {
			alarms = append(alarms, fmt.Sprint(v.Message, v.Groups))
		}
	}
	t.Logf("%d checks", checks)

	g.Expect(alarms).To(gomega.BeEmpty())
}

// createAndDeleteGroups creates and deletes streams, and consumers of the given stream, until ctx ends.
func createAndDeleteGroups(ctx context.Context, js jetstream.JetStream, stream string) {
	var clients sync.WaitGroup
	defer clients.Wait()
	repeat := func(step func(name string)) {
		clients.Go(func() { wait.UntilWithContext(ctx, func(context.Context) { step(rand.Text()) }, 10*time.Millisecond) })
	}

	repeat(func(name string) {
		_, _ = js.CreateStream(ctx, jetstream.StreamConfig{Name: name, Replicas: 3})
		_, _ = js.Publish(ctx, name, nil)
		_ = js.DeleteStream(ctx, name)
	})
	repeat(func(name string) {
		_, _ = js.CreateConsumer(ctx, stream, jetstream.ConsumerConfig{Durable: name})
		_ = js.DeleteConsumer(ctx, stream, name)
	})
}
