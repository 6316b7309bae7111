package rollout

import (
	"testing"

	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

func TestLaterGatesCoverTheServersThatAreNotNext(t *testing.T) {
	in := newInput(func(in *Input) { in.Ephemeral = true })
	if gates := laterGates(in, Decide(in, now).Next); len(gates) > 0 {
		t.Errorf("gates of a healthy cluster = %v, want none", gates)
	}

	last := in.Settled.Servers["demo-0"]
	last.Unreplicated = loss.Loss{loss.Exactly("stream", "$G/KEEP", 1, "message")}
	in.Settled.Servers["demo-0"] = last
	plan := Decide(in, now)

	if later := laterGates(in, plan.Next); len(plan.Gates) > 0 || !wait.Has(later, GateEvacuated) {
		t.Errorf("gates = %v and later %v, want only a later %s", plan.Gates, later, GateEvacuated.Name)
	}
}
