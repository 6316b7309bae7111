//go:build linux && e2e

package chaos

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// disturbDrain injects faults at chosen phases of a drain. The faults of the plan come too fast for that, because a
// drain begins only after a minute or two of health.
func (r *run) disturbDrain() {
	r.tend()
	if !r.isRunning("Drain") && !r.isRunning("Replacement") {
		r.disturb([]Step{{Kind: Replace, Choice: int(tier.Seed() % 3)}}, time.Minute)
	}

	for i, fault := range AmidDrain(tier.Seed()) {
		drain, reached := r.awaitDrainPhase(fault.Phase, i > 0)
		if !reached {
			return
		}

		r.history.Printf("the drain has reached %s", drain.Step)
		r.disturb([]Step{fault.Step}, 0)
	}
}

// awaitDrainPhase acts as the user until a drain has completed that many phases, and returns one of its waits. It
// returns false if the run is stuck, or if a drain that had begun has ended.
func (r *run) awaitDrainPhase(phase int, hasBegun bool) (drain common.Wait, reached bool) {
	err := wait.PollUntilContextTimeout(r.Context(), time.Second, recoveryLimit, true,
		func(context.Context) (bool, error) {
			r.tend()
			for key, w := range r.waits {
				if key.operation == "Drain" && w.Total > 0 && int(w.Done) >= phase {
					drain, reached = w.Wait, true
				}
			}

			hasEnded := hasBegun && !r.isRunning("Drain")
			return reached || hasEnded, r.deadEnd()
		})
	if err != nil {
		r.Errorf("no drain completed %d phases: %v", phase, err)
	}
	return drain, reached
}
