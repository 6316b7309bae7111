//go:build integration

package garage

import (
	"errors"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// drainRows follows a node from the removal of its role to the deletion of its blocks.
func drainRows() []group {
	return []group{
		{name: "a drain begins", setup: setup{nodes: 4, laidOut: true, objects: 40}, rows: []row{
			{name: "the layout settles before any block is deleted", run: settlesWithBlocksLeft},
			{name: "a clean repair and idle workers prove nothing", pitfalls: []int{2}, run: idleWithBlocksLeft},
		}},
		{name: "a drain", slow: true, setup: setup{nodes: 4, laidOut: true, objects: 40}, rows: []row{
			{name: "the blocks are deleted and the queue empties", run: blocksAreDeleted},
		}},
		{
			name: "a drain whose destination is dead", slow: true,
			setup: setup{nodes: 3, factor: 2, laidOut: true, objects: 12}, rows: []row{
				{name: "the source keeps its blocks and reports errors", run: drainWithoutDestination},
			},
		},
		{
			name: "a drain with a repair of its destination", slow: true,
			setup: setup{nodes: 2, factor: 1, laidOut: true, objects: 12}, rows: []row{
				{name: "the destination copies while the source still has everything", run: destinationCopies},
			},
		},
	}
}

// removeLast removes the last node.
func (l fixture) removeLast() (last int) {
	l.Helper()
	last = l.nodes - 1
	l.stage(0, adminapi.Remove(l.node(last)))
	version := l.apply(0).Layout.Version
	l.agreed(version, l.all()...)
	return last
}

func (l fixture) idle(i int) bool {
	l.Helper()
	worker := l.workers(i)[adminapi.ResyncWorker+"1"]
	return worker.State == adminapi.WorkerIdle && worker.Errors == 0
}

// untilEmpty waits until a removed node has offloaded its rows. After an RPC timeout on a busy host, Garage would wait
// ten minutes to retry, so this triggers table repairs.
func (l fixture) untilEmpty(i int) {
	l.Helper()
	lastRepair := l.now()
	l.within(5*time.Minute, "no row refers to a block", func() bool {
		rows, _ := l.rows(i)
		if rows > 0 && l.now().Sub(lastRepair) > 15*time.Second {
			must.Return(l.client(i).LaunchRepairOperation(l.Context(), adminapi.RepairTables))(l)
			lastRepair = l.now()
		}
		return rows == 0
	})
}

func settlesWithBlocksLeft(l fixture) {
	has := l.onDisk(3)
	if has == 0 {
		l.Fatal("the node has no blocks")
	}

	l.removeLast()
	l.settled(l.all()...)
	node, _ := l.seen(0, l.node(3))
	if node.Draining {
		l.Error("node.Draining = true, want false")
	}
	if node.Role != nil {
		l.Errorf("node.Role = %+v, want nil", node.Role)
	}
	health := l.health(0)
	if health.Status != adminapi.Healthy {
		l.Errorf("health.Status = %q, want %q", health.Status, adminapi.Healthy)
	}
	if health.StorageNodes != 3 {
		l.Errorf("health.StorageNodes = %v, want 3", health.StorageNodes)
	}
	if got := l.onDisk(3); got != has {
		l.Errorf("the layout is settled, and %d of %d blocks are left", got, has)
	}
}

// idleWithBlocksLeft shows a clean repair and an idle worker ten minutes before the first block is deleted.
func idleWithBlocksLeft(l fixture) {
	has := l.onDisk(3)
	l.untilEmpty(3)
	worker := l.repaired(3, adminapi.RepairBlocks)
	if worker.Errors > 0 {
		l.Errorf("worker.Errors = %v, want 0", worker.Errors)
	}
	if worker.LastError != nil {
		l.Errorf("worker.LastError = %+v, want nil", worker.LastError)
	}
	l.eventually("the worker is idle", func() bool { return l.idle(3) })
	if _, queue := l.rows(3); queue == 0 || l.onDisk(3) != has {
		l.Errorf("after a clean repair, with an idle worker: %d in the queue, %d of %d blocks", queue, l.onDisk(3), has)
	}

	l.always(3*time.Second, "all blocks stay", func() bool { return l.onDisk(3) == has })
}

func blocksAreDeleted(l fixture) {
	if l.onDisk(3) == 0 {
		l.Fatal("the node has no blocks")
	}

	l.removeLast()
	l.settled(l.all()...)
	l.untilEmpty(3)

	empty := l.now()
	block, pull := l.delays()
	l.within(block+pull+30*time.Second, "the blocks are deleted", func() bool { return l.onDisk(3) == 0 })
	l.Logf("the blocks were gone %s after the rows", l.now().Sub(empty).Round(time.Second))

	l.within(block+pull, "the queue is empty", func() bool {
		_, queue := l.rows(3)
		return queue == 0
	})
	if failed := must.Return(l.client(3).ListBlockErrors(l.Context()))(l).
		Value; len(failed) > 0 {
		l.Errorf("len(failed) = %v, want 0: %+v", len(failed), failed)
	}
	for i := range 3 {
		if got := l.onDisk(i); got != 40 {
			l.Errorf("node %d has %d blocks, want 40", i, got)
		}
	}
}

// drainWithoutDestination kills one of the two remaining nodes after the metadata has moved.
func drainWithoutDestination(l fixture) {
	last := l.removeLast()
	l.settled(l.all()...)
	l.untilEmpty(last)

	has := l.onDisk(last)
	must.Succeed(l, l.kill(0))
	block, pull := l.delays()
	var failed []adminapi.BlockError
	l.within(block+pull+30*time.Second, "all blocks fail", func() bool {
		failed = must.Return(l.client(last).ListBlockErrors(l.Context()))(l).Value
		return len(failed) == has
	})

	for _, e := range failed {
		if e.References != 0 {
			l.Errorf("e.References = %v, want 0", e.References)
		}
		if e.Errors == 0 {
			l.Errorf("e.Errors = %v, want anything but 0", e.Errors)
		}
		if e.NextTryIn > time.Minute<<6 {
			l.Errorf("e.NextTryIn = %v, want at most %v", e.NextTryIn, time.Minute<<6)
		}
	}
	if got := l.onDisk(last); got != has {
		l.Errorf("%d of %d blocks are left", got, has)
	}

	value := must.Return(l.client(last).GetNodeStatistics(l.Context()))(l).Value
	blocks, known := value.Blocks.Get()
	if !known {
		l.Fatal("known = false, want true")
	}
	if blocks.ResyncErrors != uint64(has) {
		l.Errorf("blocks.ResyncErrors = %v, want %v", blocks.ResyncErrors, uint64(has))
	}

	_, err := l.client(0).GetNodeInfo(l.Context())
	e, ok := errors.AsType[*adminapi.Error](err)
	if !ok {
		l.Fatalf("errors.AsType[*adminapi.Error]() ok = false, want true; err = %v", err)
	}
	if e.Class != adminapi.Unavailable {
		l.Errorf("e.Class = %q, want %q; err = %v", e.Class, adminapi.Unavailable, err)
	}
}

func destinationCopies(l fixture) {
	has := l.onDisk(1)
	if has == 0 || has == 12 {
		l.Fatalf("the source has %d of 12 blocks", has)
	}

	l.removeLast()
	l.settled(0, 1)
	l.untilEmpty(1)

	l.repaired(0, adminapi.RepairBlocks)
	l.eventually("the destination has all", func() bool { return l.onDisk(0) == 12 })
	if got := l.onDisk(1); got != has {
		l.Errorf("the source has %d of %d blocks", got, has)
	}
	if got := l.workers(0)[adminapi.ResyncWorker+"1"].State; !slices.Contains(
		[]adminapi.WorkerState{adminapi.WorkerIdle, adminapi.WorkerBusy, adminapi.WorkerThrottled},
		got,
	) {
		l.Errorf(`l.workers(0)[adminapi.ResyncWorker+"1"].State = %q, want one of %q; l.workers(0) = %+v`,
			got, []adminapi.WorkerState{adminapi.WorkerIdle, adminapi.WorkerBusy, adminapi.WorkerThrottled}, l.workers(0))
	}
}
