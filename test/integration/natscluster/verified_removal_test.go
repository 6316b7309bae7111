//go:build integration

package natscluster

import (
	"testing"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

func TestReplacementVerifiesTheReplicasFirst(t *testing.T) {
	l := startDisksUnder(t, 900, "", scrubbing)
	l.ok(nil, realnats.FlipBitAfterMiddle(l.file("demo-0", secondBlock), inPayload))
	l.annotate(v1beta1.AnnotationReplaceServer, "demo-2")
	l.untilGate("Replacement", "ReplicasVerified")
	l.untilGate("Replacement", "ReplicasRepaired")
	l.untilExamined(v1beta1.ReasonMessagesMissing, trio[:1])
	l.follow("")
	l.until("demo", "replaced", func(c *v1beta1.NatsCluster) bool {
		return len(c.Status.Removals) == 1 && c.Status.Removals[0].Phase == v1beta1.RemovalRejoining
	})
	js, end := connect(t, l.clientURL("demo-0"))
	defer end()
	l.ok(nil, realnats.ReadReplicas(t.Context(), js, "orders", 900, "demo-0", "demo-1", "demo-3"))
}
