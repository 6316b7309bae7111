package verify

import (
	"slices"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

func TestUnverifiedStreamAffectsOnlyItself(t *testing.T) {
	queue := []scrub.Stream{{StreamID: scrub.StreamID{Account: "A", Name: "QUEUE"}, Unverified: "it has no index"}}
	partial := &scrub.Report{Streams: queue}
	tooMany := &scrub.Report{Streams: slices.Repeat(queue, v1beta1.MaxUnverifiedStreams+1)}
	const before, removal, after = 9, 10, 11

	for name, tc := range map[string]struct {
		result               common.VerificationResult
		report               *scrub.Report
		started              int64
		wantQueue, wantOther bool
	}{
		"one stream":  {result: common.Unverified, report: partial, started: after, wantOther: true},
		"too early":   {result: common.Unverified, report: partial, started: before},
		"too many":    {result: common.Unverified, report: tooMany, started: after},
		"failed scan": {result: common.Unverified, started: after},
		"damage":      {result: common.Damaged, report: partial, started: after},
		"all intact":  {result: common.Verified, report: &scrub.Report{}, started: after, wantQueue: true, wantOther: true},
	} {
		earlier := withPartialScan(nil, "q-0", common.Unverified, partial)
		status := v1beta1.NatsClusterStatus{
			PartialScans: withPartialScan(earlier, "q-0", tc.result, tc.report),
			Removals: []v1beta1.RemovalStatus{
				{Name: "q-1", Phase: v1beta1.RemovalEvacuating, Since: metav1.Unix(removal, 0)},
			},
		}
		status.Verification.Members = []common.MemberVerification{
			{Name: "q-0", Result: tc.result, StartedAt: new(metav1.Unix(tc.started, 0))},
		}

		need := DuringEvacuation(status, settled.Verdict{})

		if got := need.IsIntact("q-0", settled.Group{Account: "A", Stream: "QUEUE"}); got != tc.wantQueue {
			t.Errorf("%s: the queue is intact = %t, want %t", name, got, tc.wantQueue)
		}
		if got := need.IsIntact("q-0", settled.Group{Account: "A", Stream: "OTHER"}); got != tc.wantOther {
			t.Errorf("%s: another stream is intact = %t, want %t", name, got, tc.wantOther)
		}
	}
}
