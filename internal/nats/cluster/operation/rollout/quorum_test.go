package rollout

import (
	"testing"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
)

func TestRestartKeepsTheQuorumOfASupercluster(t *testing.T) {
	both := []string{"far-0", "far-1"}
	force := func(in *Input) { in.Force = "demo-2" }
	begun := journalled(v1beta1.RolloutStatus{TargetRevision: revisionNew, Current: "demo-2"})
	for name, tc := range map[string]struct {
		in               Input
		offline          []string
		closed, restarts bool
	}{
		"all are online":  {in: newInput(), restarts: true},
		"one to spare":    {in: newInput(), offline: []string{"far-0"}, restarts: true},
		"bare majority":   {in: newInput(), offline: both, closed: true},
		"only journalled": {in: newInput(begun), offline: both, closed: true},
		"forced":          {in: newInput(force), offline: both, closed: true, restarts: true},
		"a crashing server gets its fix": {
			in:      newInput(with(server(0, revisionOld), server(1, revisionOld), server(2, revisionOld, crashes))),
			offline: both, restarts: true,
		},
		"the last step completes": {
			in:      newInput(begun, with(server(0, revisionNew), server(1, revisionNew), server(2, revisionNew))),
			offline: both,
		},
	} {
		tc.in.Settled.MetaMembers = []string{"demo-0", "demo-1", "demo-2", "far-0", "far-1"}
		tc.in.Settled.MetaOffline = tc.offline

		plan := Decide(tc.in, now)

		if got := wait.Has(plan.Gates, observe.GateQuorum); got != tc.closed {
			t.Errorf("%s: closed = %v, want %v", name, got, tc.closed)
		}
		if got := plan.Step != nil; got != tc.restarts {
			t.Errorf("%s: restarts = %v, want %v", name, got, tc.restarts)
		}
	}
}
