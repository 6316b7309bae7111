//go:build integration

package natssettled

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// This pins a defect of nats-server. See "Defects before nats-server 2.15.4" in docs/reference/nats-limits.md.
func TestLimitPerSubjectHangsAfterTheNewestMessageIsRemoved(t *testing.T) {
	tier.FullOnly(t)
	const newest = 3
	_, oldest := realnats.Oldest(t)
	t.Setenv(realnats.ProgramVariable, oldest)

	for name, test := range map[string]struct {
		retention jetstream.RetentionPolicy
		header    nats.Header
		remove    func(*testing.T, jetstream.Stream, jetstream.Consumer)
	}{
		"deleted": {remove: func(t *testing.T, stream jetstream.Stream, _ jetstream.Consumer) {
			t.Helper()
			must.Succeed(t, stream.DeleteMsg(t.Context(), newest))
		}},
		"expired": {
			header: nats.Header{jetstream.MsgTTLHeader: {"1s"}},
			remove: func(*testing.T, jetstream.Stream, jetstream.Consumer) {},
		},
		"acknowledged": {
			retention: jetstream.InterestPolicy,
			remove: func(t *testing.T, _ jetstream.Stream, consumer jetstream.Consumer) {
				t.Helper()
				var message jetstream.Msg
				for range newest {
					var err error
					message, err = consumer.Next()
					must.Succeed(t, err)
				}
				must.Succeed(t, message.DoubleAck(t.Context()))
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			g := gomega.NewWithT(t)
			var store string
			r := startWith(t, 1, 0, func(config map[string]any) {
				settings := config["jetstream"].(map[string]any)
				settings["sync_interval"] = "200ms" // each sync compacts
				store = settings["store_dir"].(string)
			})
			r.mesh()
			js := r.connect()

			// This size limit gives blocks of 32 kB, so the second large message begins a new one.
			stream, err := realnats.CreateStream(t.Context(), js, jetstream.StreamConfig{
				Name: "S", Subjects: []string{"a", "b"}, MaxBytes: 100_000, MaxMsgsPerSubject: 3,
				Retention: test.retention, AllowMsgTTL: test.header != nil,
			})
			must.Succeed(t, err)
			consumer, err := stream.CreateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: "reader"})
			must.Succeed(t, err)

			for _, message := range []*nats.Msg{
				{Subject: "a"}, {Subject: "a"}, {Subject: "a", Header: test.header, Data: realnats.Payload(newest)},
				{Subject: "b", Data: realnats.Payload(newest + 1)},
			} {
				g.Expect(js.PublishMsg(t.Context(), message)).NotTo(gomega.BeNil())
			}

			test.remove(t, stream, consumer)
			block := filepath.Join(store, "jetstream", realnats.Accounts[0], "streams", "S", "msgs", "1.blk")
			g.Eventually(func() ([]byte, error) { return os.ReadFile(block) }, timeout, pollInterval).
				Should(gomega.WithTransform(func(data []byte) int { return len(data) }, gomega.BeNumerically("<", 1000)))

			// The second publish removes the oldest message, and the third tries to remove it again.
			g.Expect(js.Publish(t.Context(), "a", nil)).NotTo(gomega.BeNil())
			g.Expect(js.Publish(t.Context(), "a", nil)).NotTo(gomega.BeNil())
			_, err = js.Publish(t.Context(), "a", nil)
			g.Expect(err).To(gomega.MatchError(context.DeadlineExceeded))
		})
	}
}
