package status

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/drain"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

func TestPhaseSeparatesPlannedChangesFromIncidents(t *testing.T) {
	down := func(r *Report) {
		makeUnreachable(*r, 2)
		r.Identity.Current[name(2)] = false
	}
	replace := func(r *Report) {
		down(r)
		r.Cluster.Status.StorageRollout.GarageNodeName = name(2)
	}

	unseen := func(uptime time.Duration, restarts int32, before v1beta2.Phase) func(*Report) {
		return func(r *Report) {
			r.Cluster.Status.Phase = before
			editProcess(*r, 0, func(p *observe.Process) { p.Status.Nodes[2].Up = false })
			editProcess(*r, 2, func(p *observe.Process) {
				p.Uptime = uptime
				p.Restarts = restarts
			})
		}
	}

	free := func(bytes uint64) fact.Fact[adminapi.Space] {
		return fact.Known(adminapi.Space{Available: bytes, Total: 10 << 30})
	}
	blockDrain := func(gate wait.Gate) func(*Report) {
		return func(r *Report) {
			r.Drain = &Drain{Source: name(2), Plan: drain.Plan{Phase: drain.PhasePreflight, Gates: []wait.Wait{{Gate: gate}}}}
		}
	}
	const (
		ready    = v1beta2.ConditionReady
		running  = v1beta2.PhaseRunning
		degraded = v1beta2.PhaseDegraded
	)

	for title, c := range map[string]struct {
		change          func(*Report)
		phase           v1beta2.Phase
		condition, text string
	}{
		"node is down":       {change: down, phase: degraded, condition: ready, text: "False"},
		"node is joining":    {change: join, phase: running, condition: ready, text: "False"},
		"node is restarting": {change: replace, phase: running, condition: ready, text: "False"},
		"peer does not see a new Pod": {
			change:    unseen(15*time.Second, 0, running),
			phase:     running,
			condition: ready,
			text:      "False",
		},
		"peer does not see an older Pod": {
			change:    unseen(3*time.Minute, 0, running),
			phase:     degraded,
			condition: ready,
			text:      "False",
		},
		"peer does not see a crashed node": {
			change:    unseen(15*time.Second, 1, running),
			phase:     degraded,
			condition: ready,
			text:      "False",
		},
		"peer does not see a node that was down": {
			change:    unseen(15*time.Second, 0, degraded),
			phase:     degraded,
			condition: ready,
			text:      "False",
		},
		"new Pod cannot start": {
			change: func(r *Report) {
				replace(r)
				r.PodProblems = map[string]string{name(2): "OOMKilled"}
			},
			phase:     degraded,
			condition: ready,
			text:      "The Pod of g-storage-2 is not running: OOMKilled",
		},
		"node is draining": {
			change: func(r *Report) {
				(*r.Nodes)[2].GarageNode.Status.EverInLayout = new(true)
				for i := range 3 {
					editProcess(*r, i, func(p *observe.Process) { p.Layout.Roles = p.Layout.Roles[:2] })
				}
			},
			phase:     running,
			condition: ready,
			text:      "False",
		},
		"Admin API call timed out": {
			change:    func(r *Report) { r.Failures = wait.Closed(step.GateAdminAPI.Closed("slow")) },
			phase:     running,
			condition: ready,
			text:      "slow",
		},
		"spec is invalid": {
			change:    func(r *Report) { r.Failures = step.RejectSpec("invalid").Waits },
			phase:     v1beta2.PhaseFailed,
			condition: ready,
			text:      "invalid",
		},
		"disk is nearly full": {
			change:    func(r *Report) { editProcess(*r, 1, func(p *observe.Process) { p.Info.Metadata = free(1 << 29) }) },
			phase:     running,
			condition: v1beta2.ConditionStoragePressure,
			text:      "True LowDiskSpace: At least 90% full: g-storage-1 (metadata)",
		},
		"disk is full": {
			change:    func(r *Report) { editProcess(*r, 1, func(p *observe.Process) { p.Info.Metadata = free(4096) }) },
			phase:     v1beta2.PhaseDegraded,
			condition: v1beta2.ConditionStoragePressure,
			text:      "True DiskFull: The metadata volume of g-storage-1 is full",
		},
		"disk is full before Garage 2.4": {
			change: func(r *Report) {
				editProcess(*r, 1, func(p *observe.Process) {
					p.Info = adminapi.NodeInfo{}
					p.Status.Nodes[1].Data = free(4096)
				})
			},
			phase:     degraded,
			condition: ready,
			text:      "The data volume of g-storage-1 is full",
		},
		"drain needs a newer Garage": {
			change:    blockDrain(drain.GateVersions),
			phase:     running,
			condition: v1beta2.ConditionStorageDrainReady,
			text:      v1beta2.ReasonUnsupportedVersion,
		},
		"drain cannot scan": {
			change:    blockDrain(drain.GateDirectories),
			phase:     running,
			condition: v1beta2.ConditionStorageDrainReady,
			text:      v1beta2.ReasonUnsupportedStorage,
		},
		"drain needs space": {
			change:    blockDrain(drain.GateFreeSpace),
			phase:     running,
			condition: v1beta2.ConditionStorageDrainReady,
			text:      v1beta2.ReasonInsufficientCapacity,
		},
	} {
		r := healthyReport()
		c.change(&r)
		next, _ := r.all()
		if got := formatCondition(next.Conditions, c.condition); next.Phase != c.phase || !strings.Contains(got, c.text) {
			t.Errorf("%s: got phase %s and %q, want %s and %q", title, next.Phase, got, c.phase, c.text)
		}
	}
}
