//go:build e2e && linux

package install

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/clients"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// expectStreamDelivers publishes a message to the sample's stream, and consumes it.
func expectStreamDelivers(t *testing.T, env *framework.Env) {
	t.Helper()
	ctx := t.Context()
	dial := func(network, address string) (net.Conn, error) { return env.Cluster.Dial(ctx, network, address) }
	conn := must.Return(nats.Connect("demo.default.svc.cluster.local", nats.SetCustomDialer(clients.Dialer(dial)),
		nats.SkipHostLookup(), nats.NoReconnect(), nats.Timeout(time.Minute)))(t)
	defer conn.Close()
	js := must.Return(jetstream.New(conn, jetstream.WithDefaultTimeout(time.Minute)))(t)

	consumer := must.Return(js.CreateConsumer(ctx, "ORDERS", jetstream.ConsumerConfig{Durable: "worker"}))(t)
	must.Return(js.Publish(ctx, "orders.new", []byte("order 1")))(t)

	// The client's server can learn of a new consumer's subscription later than the client learns of the consumer.
	g := gomega.NewWithT(t)
	var message jetstream.Msg
	g.Eventually(func() (err error) {
		message, err = consumer.Next()
		return err
	}, time.Minute, time.Second).Should(gomega.Succeed())
	g.Expect(string(message.Data())).To(gomega.Equal("order 1"))
	g.Expect(message.DoubleAck(ctx)).To(gomega.Succeed())
}

// expectBucketStores uploads an object with the sample's key, and downloads it.
func expectBucketStores(t *testing.T, env *framework.Env) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	application := clients.Clients{Test: &framework.Test{T: t, Env: env, Namespace: "default"}, KeySecret: "app"}

	// The Service's route to a node can follow that node's readiness by a moment.
	gomega.NewWithT(t).Eventually(ctx, application.UseS3).WithPolling(time.Second).Should(gomega.Succeed())
}
