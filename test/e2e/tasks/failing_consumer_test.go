//go:build linux && e2e

package tasks_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/support/must"
)

func TestGuideReplaysTheMessagesThatAWorkerFailedOn(t *testing.T) {
	f := start(t, "how-to/failing-consumer.md")
	f.installNATSCLI()
	f.Must(os.Symlink(filepath.Join(f.Box.Root, "config"), filepath.Join(f.Dir, "config")))
	f.Run("kubectl apply -f config/samples/quickstart.yaml -f config/samples/quickstart-stream.yaml")
	f.Run("kubectl wait natscluster/demo natsstream/orders --for=condition=Ready --timeout=10m")
	f.save("billing.yaml", "Keep dead letters")
	f.follow("Keep dead letters")
	js := f.connect()
	billing := must.Return(js.Consumer(f.Context(), "ORDERS", "billing"))(f)
	poison := []string{"order 7", "order 500", "order 993"}

	for i := range 1000 {
		must.Return(js.PublishAsync("orders.paid", fmt.Append(nil, "order ", i+1)))(f)
	}
	f.Eventually(js.PublishAsyncComplete(), 5*time.Minute).Should(gomega.BeClosed())
	f.Expect(f.work(billing, poison...)).To(gomega.HaveLen(997))

	f.Run("kubectl wait natsconsumer/billing --for=jsonpath='{.status.consumer.givenUp.messages}'=3 --timeout=1m")
	f.Run("kubectl wait natsconsumer/billing --for=condition=Failing --timeout=0")
	found := f.follow("Find the failed messages")
	f.Expect(found).To(gomega.ContainSubstring("3 messages were given up, of which the oldest is message 7."))
	f.Expect(found).To(gomega.ContainSubstring("    order 7\n"))

	f.replace("replay billing", "replay billing --yes")
	f.Expect(f.follow("Publish the messages again")).To(gomega.ContainSubstring("Published 3 messages again."))
	f.Expect(f.work(billing)).To(gomega.Equal(poison))
	f.Run("kubectl wait natsconsumer/billing --for=condition=Failing=False --timeout=1m")
	f.Expect(f.Run("kubectl holdfast run natsconnection/demo -- nats stream ls --names")).
		To(gomega.ContainSubstring("DEADLETTERS_ORDERS_billing"))
}

// work runs a worker until the consumer has nothing left, and returns the payloads that it has processed.
func (f *fixture) work(consumer jetstream.Consumer, failsOn ...string) (processed []string) {
	f.Helper()
	f.Eventually(func() uint64 {
		for message := range must.Return(consumer.Fetch(100, jetstream.FetchMaxWait(time.Second)))(f).Messages() {
			if payload := string(message.Data()); slices.Contains(failsOn, payload) {
				f.Must(message.Nak())
			} else {
				processed = append(processed, payload)
				f.Must(message.Ack())
			}
		}
		info := must.Return(consumer.Info(f.Context()))(f)
		return info.NumPending + uint64(info.NumAckPending)
	}, 5*time.Minute).Should(gomega.BeZero())
	return processed
}
