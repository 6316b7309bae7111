package status

import (
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/verify"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

func TestExpensivePollsAreRarer(t *testing.T) {
	newScan := &verify.Result{Poll: step.WhenBusy}
	for name, tc := range map[string]struct {
		consumers    int
		report       Report
		resync, want time.Duration
	}{
		"small":        {consumers: 3000, want: time.Minute},
		"large":        {consumers: 12_000, want: 2 * time.Minute},
		"long resync":  {consumers: 12_000, resync: time.Hour, want: time.Hour},
		"busy":         {consumers: 12_000, report: Report{Verification: newScan}, want: 8 * time.Second},
		"huge":         {consumers: 100_000, report: Report{Verification: newScan}, want: 10 * time.Second},
		"new lag":      {consumers: 100_000, report: Report{ToleratesLag: true, Verification: newScan}, want: step.WhenBusy},
		"stale budget": {consumers: 100_000, report: Report{BudgetStale: true}, want: step.WhenBusy},
	} {
		r := tc.report
		r.Cluster = &v1beta1.NatsCluster{}
		r.Settled.Servers = map[string]settled.ServerFacts{"q-0": {Consumers: settled.ConsumerCounts{Replicas: tc.consumers}}}

		if got := NextPoll(r, tc.resync, time.Time{}); got != tc.want {
			t.Errorf("%s: NextPoll = %s, want %s", name, got, tc.want)
		}
	}
}
