package progress

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

func repairAt(id uint64, progress, phase string) adminapi.Worker {
	name, _ := adminapi.RepairBlocks.Worker()
	return adminapi.Worker{ID: id, Name: name, Progress: fact.Known(progress), Freeform: []string{phase}}
}

// repairing returns a block repair that reads its table for 30 minutes, and then its files for 30 more.
func repairing(minute uint64) adminapi.Worker {
	if minute < 30 {
		return repairAt(9, "0.00%", fmt.Sprintf("Currently in phase 1, iterator position: %08x", minute<<27))
	}

	w := repairAt(9, fmt.Sprintf("%.2f%%", float64(min(minute, 60)-30)/100), "Currently in phase 2")
	if minute >= 60 {
		w.State = adminapi.WorkerDone
	}
	return w
}

func syncing(partitions uint64) adminapi.Worker {
	return adminapi.Worker{Name: "block_ref" + adminapi.SyncWorker, QueueLength: fact.Known(partitions)}
}

func scrubbing(minute uint64) adminapi.Worker {
	return adminapi.Worker{Name: adminapi.ScrubWorker, Progress: fact.Known(fmt.Sprintf("0.%02d%%", minute/2))}
}

func TestWorkersShowWhetherWorkAdvances(t *testing.T) {
	for name, c := range map[string]struct {
		// node has the workers of node b. Those of node a follow client writes.
		node    func(minute uint64) workers
		isScrub bool
		// want is the minute of the standstill and what its message names, or "".
		want string
	}{
		"the queue shrinks": {node: func(m uint64) workers { return busy(9000 - m) }},
		"a repair fills the queue first": {node: func(m uint64) workers {
			return busy(1000*min(m, 60)+9000-m, repairing(m))
		}},
		"a table sync fills it first": {node: func(m uint64) workers {
			return busy(1000*min(m, 64)+9000-m, syncing(256-4*min(m, 64)))
		}},
		"a mass deletion adds a backlog": {node: func(m uint64) workers {
			return busy(9000 + 500_000*min(m/20, 1) - 100*m)
		}},
		"the worker hangs after that": {
			node: func(m uint64) workers { return busy(9000 + 500_000*min(m/20, 1) - 100*min(m, 40)) }, want: "50 b is at",
		},
		"clients keep up with the worker": {
			node: func(m uint64) workers { return busy(9000 - 100*(m%steadyReadings)) }, want: "b is at",
		},
		"a worker hangs":          {node: func(m uint64) workers { return busy(9000 + m) }, want: "12 b is at 9003 queued"},
		"it hangs beside a scrub": {node: func(m uint64) workers { return busy(9000, scrubbing(m)) }, want: "12 b is at"},
		"a repair hangs": {
			node: func(m uint64) workers { return busy(9000, repairing(min(m, 20))) }, want: "32 b is at",
		},
		"a partition keeps failing": {node: func(uint64) workers { return busy(0, syncing(1)) }, want: "with 1 of its"},
		"a scrub advances":          {node: func(m uint64) workers { return busy(0, scrubbing(m)) }, isScrub: true},
		"a scrub is paused": {
			node: func(m uint64) workers { return busy(9000-m, scrubbing(8)) }, isScrub: true, want: "10 b is at 0.04%",
		},
	} {
		var waits common.Waits
		var previous Reading
		got := ""
		for minute := uint64(0); minute < 120 && got == ""; minute++ {
			reading := Reading{advisor: layout.Advisor{Namespace: "ns", Pods: map[string]string{"b": "b-0"}}}
			reading.add("a", true, busy(500+30*(minute%2)))
			reading.add("b", true, c.node(minute))
			reading.compare(previous)
			previous = reading

			w := reading.MeasureResync(layout.GateBlocks.Closed("moving").On("b"))
			if c.isScrub {
				w = reading.MeasureScrub(layout.GateBlocks.Closed("scrubbing"))
			}

			waits = wait.Publish(nil, waits, time.Unix(int64(60*minute), 0), []wait.Wait{w}, nil)
			if wait.NeedsUser(waits) {
				got = fmt.Sprint(minute, " ", wait.DescribeProgress(waits[0]))
			}
		}

		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
		if got != "" && !strings.Contains(wait.Message(waits), "kubectl delete pod b-0 -n ns") {
			t.Errorf(`%s: wait.Message(waits) = %q, want it to contain "kubectl delete pod b-0 -n ns" when got != ""`,
				name, wait.Message(waits))
		}
	}
}

// deleting returns the workers of a node whose queue clients fill with deletions every four minutes.
func deleting(minute uint64, others ...adminapi.Worker) workers {
	return busy(4000-1000*(minute%4), others...)
}

func TestOnlyTheAwaitedBacklogIsProgress(t *testing.T) {
	hanging := func(uint64) workers { return busy(500) }
	clearing := func(m uint64) workers { return busy(9000 + 500_000*min(m/20, 1) - 100*m) }
	for name, c := range map[string]struct {
		// a has the workers of node a. Node b is always deleting.
		a          func(minute uint64) workers
		awaited    []string
		isForRows  bool
		wantsStall bool
	}{
		"rows stay on a": {
			a: func(uint64) workers { return busy(0, syncing(1)) }, awaited: []string{"a"}, isForRows: true, wantsStall: true,
		},
		"rows stay while its own queue cycles": {
			a: func(m uint64) workers { return deleting(m) }, awaited: []string{"a"}, isForRows: true, wantsStall: true,
		},
		"its table sync hangs while its own queue cycles": {
			a: func(m uint64) workers { return deleting(m, syncing(1)) }, awaited: []string{"a"}, wantsStall: true,
		},
		"its repair hangs while its own queue cycles": {
			a: func(m uint64) workers { return deleting(m, repairing(5)) }, awaited: []string{"a"}, wantsStall: true,
		},
		"the queue of a hangs":       {a: hanging, awaited: []string{"a"}, wantsStall: true},
		"both queues are awaited":    {a: hanging, awaited: []string{"a", "b"}, wantsStall: true},
		"no queue is awaited":        {a: hanging, wantsStall: true},
		"a does not respond":         {a: func(uint64) workers { return nil }, awaited: []string{"a"}, wantsStall: true},
		"a clears a backlog":         {a: clearing, awaited: []string{"a"}},
		"both nodes clear a backlog": {a: clearing, awaited: []string{"a", "b"}},
	} {
		var waits common.Waits
		var previous Reading
		stalledMinutes := 0
		for minute := range uint64(120) {
			reading := Reading{Rows: 100}
			reading.add("a", true, c.a(minute))
			reading.add("b", true, deleting(minute))
			reading.compare(previous)
			previous = reading

			closed := layout.GateBlocks.Closed("moving").On(c.awaited...)
			w := reading.MeasureResync(closed)
			if c.isForRows {
				w = reading.Measure(closed)
			}

			waits = wait.Publish(nil, waits, time.Unix(int64(60*minute), 0), []wait.Wait{w}, nil)
			if minute >= 20 && wait.NeedsUser(waits) {
				stalledMinutes++
			}
		}

		want := 0
		if c.wantsStall {
			want = 100
		}
		if stalledMinutes != want {
			t.Errorf("%s: stalled for %d of the last 100 minutes, want %d", name, stalledMinutes, want)
		}
	}
}
