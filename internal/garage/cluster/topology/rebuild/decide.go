// Package rebuild restores lost replicas from the surviving ones and verifies the result.
//
// A settled layout is no evidence of that. A quorum of the old nodes settles it, and Garage fetches a block only ten
// minutes after its metadata arrives, or never if only the block file was lost. So every storage node first pushes its
// tables and then repairs its blocks. Both are repeated after a quiet period, which covers writes that were in flight
// and resync workers that missed a wake-up.
//
// Progress is kept in memory, because repeating a repair is harmless. It is discarded when a process restarts or the
// layout changes. A member whose state is unknown has not finished.
package rebuild

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/resync"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// rounds are the repairs in order. The quiet period precedes the round at index secondPass.
var rounds = []adminapi.Repair{
	adminapi.RepairTables, adminapi.RepairBlocks, adminapi.RepairTables, adminapi.RepairBlocks,
}

const (
	secondPass  = 2
	quietPeriod = resync.DeletionDelay + resync.Margin
	// startDelay is how long an idle or absent worker may simply not have started yet.
	startDelay = 30 * time.Second
)

// A Member is a storage node and its responses.
type Member struct {
	Name    string
	ID      adminapi.NodeID
	Workers fact.Fact[[]adminapi.Worker]
	// FailedBlocks counts the blocks whose resync has failed. It must be read after Workers.
	FailedBlocks int
}

// Progress is the state of one cluster's verification. The zero value has not started.
type Progress struct {
	// subject identifies the losses, layout and processes that the evidence is valid for.
	subject   string
	round     int
	notBefore time.Time
	repairs   map[adminapi.NodeID]*repair
}

// FirstPass reports whether every member has finished the first table repair and the first block repair.
func (p *Progress) FirstPass() (tables, blocks bool) { return p.round > 0, p.round >= secondPass }

// A repair is one member's part of the current round.
type repair struct {
	startedAt, doneAt time.Time
	// baseline is the highest worker ID before the launch.
	baseline uint64
	// idle holds the workers that were seen idle afterwards. Under load, they are never all idle at once.
	idle map[uint64]bool
}

// launched records that the member has accepted the current round's repair.
func (p *Progress) launched(m Member, now time.Time) {
	r := &repair{startedAt: now, idle: map[uint64]bool{}}
	workers, _ := m.Workers.Get()
	for _, worker := range workers {
		r.baseline = max(r.baseline, worker.ID)
	}
	if p.repairs == nil {
		p.repairs = map[adminapi.NodeID]*repair{}
	}
	p.repairs[m.ID] = r
}

// interrupt repeats a table round, because a table sync succeeds without a peer that is disconnected.
func (p *Progress) interrupt() {
	if p.round < len(rounds) && rounds[p.round] == adminapi.RepairTables {
		p.repairs = nil
	}
}

// observe returns the members that need the current repair launched, and what the round waits for. If it waits for
// nothing, the next round begins.
func (p *Progress) observe(members []Member, now time.Time) (launch []Member, waiting []string) {
	for _, m := range members {
		why, start := p.check(m, now)
		if why != "" {
			waiting = append(waiting, m.Name+" "+why)
		}
		if start {
			launch = append(launch, m)
		}
	}
	if len(waiting) == 0 {
		p.round, p.repairs = p.round+1, nil
		if p.round == secondPass {
			p.notBefore = now.Add(quietPeriod)
		}
	}
	return launch, waiting
}

func (p *Progress) check(m Member, now time.Time) (why string, launch bool) {
	workers, known := m.Workers.Get()
	switch r := p.repairs[m.ID]; {
	case !known:
		return "did not report its workers: " + m.Workers.Why(), false
	case r == nil || now.Sub(r.startedAt) < startDelay:
		return "is starting a " + string(rounds[p.round]) + " repair", r == nil
	case rounds[p.round] == adminapi.RepairBlocks:
		return r.checkBlocks(workers, m.FailedBlocks, now)
	case !r.allSeenIdle(adminapi.SyncWorkers(workers), adminapi.Worker.Syncing):
		return "is syncing tables", false
	}
	return "", false
}

func (r *repair) checkBlocks(workers []adminapi.Worker, failed int, now time.Time) (why string, launch bool) {
	name, _ := adminapi.RepairBlocks.Worker()
	at := slices.IndexFunc(workers, func(w adminapi.Worker) bool { return w.Name == name && w.ID > r.baseline })
	switch {
	case at >= 0 && workers[at].State != adminapi.WorkerDone:
		return "is running a blocks repair", false
	case at < 0 || workers[at].Errors > 0:
		return "failed its blocks repair", true
	case r.doneAt.IsZero():
		r.doneAt = now
	}
	busy := func(w adminapi.Worker) bool { return w.State != adminapi.WorkerIdle }
	switch {
	case failed > 0:
		return "is retrying blocks that it cannot fetch (if this persists, run /garage block list-errors there)", false
	case now.Sub(r.doneAt) < startDelay || !r.allSeenIdle(adminapi.ResyncWorkers(workers), busy):
		return "is fetching blocks", false
	}
	return "", false
}

func (r *repair) allSeenIdle(workers []adminapi.Worker, busy func(adminapi.Worker) bool) bool {
	all := len(workers) > 0
	for _, worker := range workers {
		r.idle[worker.ID] = r.idle[worker.ID] || !busy(worker) && worker.ConsecutiveErrors == 0
		all = all && r.idle[worker.ID]
	}
	return all
}
