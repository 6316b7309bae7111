//go:build integration

package natscluster

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

// nats-server 2.15.4 skips a purge with keep when it replays its Raft log after a crash. Its main branch has a fix in
// commit 4586b5476, with which this test no longer finds a difference.
func TestPurgedMessagesThatACrashBringsBackAreRemoved(t *testing.T) {
	t.Parallel()

	for name, isObserved := range map[string]bool{"new stream": false, "observed stream": true} {
		t.Run(name, func(t *testing.T) { expectPurgeToHold(t, isObserved) })
	}
}

func expectPurgeToHold(t *testing.T, isObserved bool) {
	t.Helper()
	const published, kept, later = 100, 10, 5
	controller := controllerOptions{storeCheckImage: "controller:1"}
	if isObserved {
		controller.resync = time.Second
	}
	l := startDisksUnder(t, published, "", controller)
	if isObserved {
		suspected := func() any { return l.cluster("demo").Status.SuspectedStreams }
		l.Consistently(suspected, 5*time.Second).Should(gomega.BeEmpty())
	}

	l.use(func(js jetstream.JetStream) error {
		stream, err := js.Stream(t.Context(), "orders")
		l.ok(nil, err)
		l.ok(nil, stream.Purge(t.Context(), jetstream.WithPurgeKeep(kept)))
		return realnats.Publish(t.Context(), js, "orders", published+1, published+later)
	})

	l.kubelet.Kill("demo-1-0")

	seen := l.until("demo", "suspected", reason(v1beta1.ConditionReplicasAgree, v1beta1.ReasonDamageSuspected))
	entry := seen.Status.SuspectedStreams[0]
	l.Log(entry.Message)
	l.Expect(entry.Reason).To(gomega.Equal(v1beta1.ReasonPurgeMissed))
	l.Expect(entry.Damaged).To(gomega.HaveExactElements("demo-1"))
	l.Expect(seen.Status.DamagedStreams).To(gomega.BeEmpty())

	// These are the annotations of the repair command in the status.
	l.annotate(v1beta1.AnnotationAcceptKeptReplica, damage.Keep(seen, entry, entry.Intact[0]).Token)
	l.annotate(v1beta1.AnnotationRepairServer, "demo-1")
	l.until("demo", "repaired", isRepaired)
	l.untilSteady("demo")
	l.untilMeshed(trio...)

	l.use(func(js jetstream.JetStream) error {
		for _, server := range trio {
			stream, err := realnats.Lead(t.Context(), js, "orders", server)
			l.ok(nil, err)
			l.Expect(stream.Info(t.Context())).To(gomega.HaveField("State.Msgs", gomega.BeEquivalentTo(kept+later)), server)
			l.Expect(stream.GetMsg(t.Context(), 1)).Error().To(gomega.MatchError(jetstream.ErrMsgNotFound), server)
		}
		return nil
	})
}
