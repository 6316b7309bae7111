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
	for _, fault := range AmidDrain(tier.Seed()) {
		drain, err := r.awaitDrainPhase(fault.Phase)
		if err != nil {
			r.Errorf("no drain completed %d phases: %v", fault.Phase, err)
			return
		}

		r.history.Printf("the drain has reached %s", drain.Step)
		r.disturb([]Step{fault.Step}, 0)
	}
}

// awaitDrainPhase acts as the user until a drain has completed that many phases, and returns one of its waits. It
// requests a replacement whenever no drain is under way, so that no fault is skipped.
func (r *run) awaitDrainPhase(phase int) (drain common.Wait, err error) {
	var busyAt time.Time
	err = wait.PollUntilContextTimeout(r.Context(), time.Second, recoveryLimit, true,
		func(context.Context) (bool, error) {
			r.tend()
			for key, w := range r.waits {
				if key.operation == "Drain" && w.Total > 0 && int(w.Done) >= phase {
					drain = w.Wait
					return true, nil
				}
			}

			if r.isRunning("Drain") || r.isRunning("Replacement") {
				busyAt = time.Now()
			} else if time.Since(busyAt) > hesitation {
				// The member with ordinal 1 has the damaged files, whose repair its replacement would hide.
				r.replaceMember(Step{Kind: Replace, Choice: 2 * int(tier.Seed()%2)})
				busyAt = time.Now()
			}
			return false, r.deadEnd()
		})
	return drain, err
}
