//go:build integration

package natscluster

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

// The stream orders is left without a block, and jobs with only its first. The rollout is paused at first, to show that
// the servers do not recover by themselves. demo-0 restarts first, but has missed a write, and cannot be elected.
func TestPowerCutAfterTheLastBlockWasRemoved(t *testing.T) {
	l := startDisks(t, 5)
	l.use(func(js jetstream.JetStream) error {
		l.ok(js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "jobs", Replicas: 3, MaxBytes: 120_000}))
		for range 5 { // three to a block
			l.ok(js.Publish(t.Context(), "jobs", make([]byte, 10_000)))
		}
		return nil
	})
	l.roll() // each server takes a snapshot as it stops
	l.change("demo", func(spec *v1beta1.NatsClusterSpec) { spec.Rollout.Paused = new(true) })
	l.untilSteady("demo")
	l.untilMeshed(trio...)

	flushed := l.streamFiles("*.blk")
	l.use(func(js jetstream.JetStream) error {
		orders, err := realnats.Lead(t.Context(), js, "orders", "demo-1")
		l.ok(nil, err)
		jobs, err := realnats.Lead(t.Context(), js, "jobs", "demo-1")
		l.ok(nil, err)
		l.ok(nil, orders.Purge(t.Context()))
		l.ok(nil, jobs.DeleteMsg(t.Context(), 4))
		l.ok(nil, jobs.DeleteMsg(t.Context(), 5))
		l.ok(nil, realnats.Publish(t.Context(), js, "jobs", 6, 7))
		return realnats.Publish(t.Context(), js, "orders", 6, 7)
	})
	l.Eventually(l.streamFiles).WithArguments("*.blk").
		ShouldNot(gomega.ContainElement(gomega.MatchRegexp("(orders/msgs/1|jobs/msgs/2).blk")))
	l.cutPower(flushed, func(js jetstream.JetStream) {
		l.ok(nil, realnats.Publish(t.Context(), js, "jobs", 8, 8))
		l.ok(nil, realnats.Publish(t.Context(), js, "orders", 8, 8))
	})
	l.untilGate("Health", "StreamsElectable")
	l.Eventually(l.command).WithArguments("StreamsElectable").Should(gomega.ContainSubstring("delete pod demo-0-0"))

	from := l.mark()
	l.change("demo", func(spec *v1beta1.NatsClusterSpec) { spec.Rollout.Paused = nil })
	l.untilSteady("demo")
	l.untilMeshed(trio...)
	l.Expect(len(l.stops(from))).To(gomega.BeNumerically(">", 1))

	for _, server := range trio {
		l.expectSequences(server, "orders", 6, 7, 8)
		l.expectSequences(server, "jobs", 1, 2, 3, 6, 7, 8)
		l.Eventually(func() any { return env.Get(l, server+"-config", &corev1.ConfigMap{}).BinaryData }).
			Should(gomega.BeEmpty())
	}
}

// streamFiles returns the matching files of every replica.
func (l *disks) streamFiles(pattern string) (paths []string) {
	for _, server := range trio {
		found, err := filepath.Glob(l.kubelet.Dir(server+"-0", "/data/jetstream") + "/jetstream/$G/streams/*/msgs/" + pattern)
		l.ok(nil, err)
		paths = append(paths, found...)
	}
	return paths
}

// cutPower kills the servers, and empties the streams' unflushed files. demo-0 stops before lastWrites.
func (l *disks) cutPower(flushed []string, lastWrites func(jetstream.JetStream)) {
	js, end := connect(l.TB, l.clientURL("demo-1"))
	defer end()
	thaws := []func(){l.kubelet.Halt("demo-0-0")}
	lastWrites(js)
	thaws = append(thaws, l.kubelet.Halt("demo-1-0"), l.kubelet.Halt("demo-2-0"))

	for _, path := range l.streamFiles("*") {
		if !slices.Contains(flushed, path) {
			l.ok(nil, os.Truncate(path, 0))
		}
	}
	for i, server := range trio {
		l.kubelet.Kill(server + "-0")
		thaws[i]()
	}
}

// expectSequences checks that the server's replica has exactly these messages.
func (l *disks) expectSequences(server, name string, sequences ...uint64) {
	l.use(func(js jetstream.JetStream) error {
		stream, err := realnats.Lead(l.Context(), js, name, server)
		l.ok(nil, err)
		l.Expect(stream.CachedInfo().State.Msgs).To(gomega.BeEquivalentTo(len(sequences)), "%s on %s", name, server)
		for _, sequence := range sequences {
			l.ok(stream.GetMsg(l.Context(), sequence))
		}
		return nil
	})
}
