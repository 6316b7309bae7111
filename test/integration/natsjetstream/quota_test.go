//go:build integration

package natsjetstream

import (
	"fmt"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const (
	withinQuota = "QuotaAvailable=True/WithinQuota"
	nearQuota   = "QuotaAvailable=False/QuotaNearlyReached"
	atQuota     = "QuotaAvailable=False/QuotaReached"
)

// fill publishes up to count messages of about 1 KiB, and returns the server's first refusal.
func (f *fixture) fill(subject string, count int) error {
	for range count {
		if _, err := f.js.Publish(f.Context(), subject, make([]byte, 990)); err != nil {
			return err
		}
	}
	return nil
}

func TestFullStreamIsReported(t *testing.T) {
	f := start(t)
	jobs := f.createSynced("Stream", "jobs", "retention: WorkQueue, discard: New, maxBytes: 32Ki")
	f.await(jobs, withinQuota)

	f.Must(f.fill("jobs", 29))
	f.await(jobs, nearQuota, "near its limit maxBytes of 32")
	f.Expect(f.metric("quota_usage_ratio")).To(gomega.BeNumerically("~", 0.91, 0.02))

	f.Expect(f.fill("jobs", 10)).To(gomega.MatchError(gomega.ContainSubstring("10077")))
	f.await(jobs, atQuota, "refuses new messages", "raise spec.maxBytes", "Ready=True")
	f.Eventually(f.events).Should(gomega.ContainElements("jobs QuotaNearlyReached", "jobs QuotaReached"))

	f.edit(jobs, "maxBytes: 1Mi", withinQuota)
	f.edit(jobs, "maxMsgs: 40", withinQuota)
	f.Expect(f.fill("jobs", 10)).NotTo(gomega.Succeed())
	f.await(jobs, atQuota, "maxMsgs of 40")
}

func TestFullBucketsAreReported(t *testing.T) {
	tier.Exhaustive(t)
	f := start(t)
	values := f.createSynced("KeyValue", "values", "maxBytes: 16Ki")
	files := f.createSynced("ObjectStore", "files", "maxBytes: 16Ki")

	for i := range 20 {
		_ = f.fill(fmt.Sprint("$KV.values.", i), 1)
	}
	f.Expect(f.fill("$KV.values.last", 1)).NotTo(gomega.Succeed())
	f.Expect(f.fill("$O.files.C.chunk", 20)).NotTo(gomega.Succeed())

	f.await(values, atQuota)
	f.await(files, atQuota)
}

func TestFullAccountIsReportedWhateverFillsIt(t *testing.T) {
	tier.Exhaustive(t)
	f := serveAccounts(t, 1, map[string]any{"max_file": 64 << 10, "max_mem": 64 << 10})
	orders := f.createSynced("Stream", "orders", "")
	cache := f.createSynced("Stream", "cache", "storage: Memory")
	f.await(orders, withinQuota)

	f.ok(f.js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "unmanaged"}))
	f.Must(f.fill("orders", 1))
	f.Expect(f.fill("unmanaged", 100)).NotTo(gomega.Succeed())
	f.Expect(f.fill("orders", 1)).NotTo(gomega.Succeed())

	f.await(orders, atQuota, "The account has reached its limit diskStorage")
	f.await(cache, withinQuota)

	f.Must(f.js.DeleteStream(t.Context(), "unmanaged"))
	f.await(orders, withinQuota)
}

// Streams that discard old messages are always at their limit, and so is an account that their limits add up to.
func TestStreamsThatDiscardOldMessagesRaiseNothing(t *testing.T) {
	const streams = 8
	f := serveAccounts(t, 1, map[string]any{"max_file": streams * 17 << 10})
	var all []object
	for i := range streams {
		name := fmt.Sprint("log", i)
		all = append(all, f.createSynced("Stream", name, "maxBytes: 16Ki"))
		f.Must(f.fill(name, 40))
	}

	f.awaitResyncs(3)
	for _, stream := range all {
		f.Expect(f.conditions(stream)).To(gomega.ContainSubstring(withinQuota))
	}

	f.requests.Take()
	before := f.sent("$JS.API.INFO")
	f.awaitResyncs(4)
	f.Expect(f.requests.Take()).NotTo(gomega.HaveKey(gomega.Satisfy(env.Request.Writes)))
	f.Expect(f.sent("$JS.API.INFO")-before).To(gomega.BeNumerically("<", 2*streams), "the streams share the requests")
}
