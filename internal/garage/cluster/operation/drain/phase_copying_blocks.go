package drain

import (
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/blocksync"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// GateCopied waits for every remaining node to finish a block repair. The first one fetches its blocks, and the second
// one verifies them.
var GateCopied = wait.Gate{Name: "DestinationsCopied", Patience: wait.Measured}

// retryDelay is the minimum time between the start of a failed repair or scan and the next attempt.
const retryDelay = time.Minute

// copyBlocks makes every destination fetch its missing blocks while the source still has them.
func copyBlocks(p *proof) stepResult {
	copies, result := p.repairAll(p.journal.Copies, func(*Member) string { return "" })
	p.journal.Copies = copies
	return result
}

// repairAll runs a block repair on every destination, and returns the next records. deferReason returns why a member's
// repair must not start yet, or "" if it may.
func (p *proof) repairAll(records []Repair, deferReason func(*Member) string) ([]Repair, stepResult) {
	var (
		result stepResult
		found  layout.Findings
	)
	destinations := p.destinations()
	records = slices.DeleteFunc(slices.Clone(records), func(r Repair) bool {
		return !slices.ContainsFunc(destinations, func(m *Member) bool { return m.ID == r.Node })
	})
	for _, m := range destinations {
		i := slices.IndexFunc(records, func(r Repair) bool { return r.Node == m.ID })
		if i < 0 || records[i].Incarnation != m.Incarnation {
			records = slices.DeleteFunc(records, func(r Repair) bool { return r.Node == m.ID })
			if reason := deferReason(m); reason != "" {
				found.Add(m.Name, reason)
				continue
			}
			i = len(records)
			records = append(records, Repair{Node: m.ID})
		}

		reason, launch := p.trackRepair(&records[i], m, adminapi.RepairBlocks, untilResyncIdle)
		if !launch && reason == "" {
			continue
		}

		found.Add(m.Name, reason)
		if launch {
			p.journal.FinalScan = nil
			p.journal.CompletedAt = time.Time{}
		}
		if launch && result.action == nil {
			result.action = &Action{Kind: Launch, Node: m.ID, Repair: adminapi.RepairBlocks}
		}
	}

	records = slices.DeleteFunc(records, func(r Repair) bool { return r.At.IsZero() })
	result.gates = wait.Closed(found.At(GateCopied))
	return records, result
}

// The values of needIdle, which say when a repair counts as finished.
const (
	untilRepairDone = false
	untilResyncIdle = true
)

// trackRepair updates a repair record from the member's workers. It returns what the repair is waiting for and whether
// to launch it. The record is persisted before the launch, so any repair worker with an ID above the baseline started
// later. It does not matter who launched it, or how many times.
func (p *proof) trackRepair(r *Repair, m *Member, repair adminapi.Repair, needIdle bool) (why string, launch bool) {
	state, known := m.State.Get()
	if !known {
		return m.Name + ": " + m.State.Why(), false
	}
	if r.At.IsZero() || r.Incarnation != m.Incarnation {
		p.restartRepair(r, m, state)
		return m.Name + " needs a repair", true
	}

	found := adoptWorker(r, state.Workers, repair)
	switch {
	case found == blocksync.RepairAbsent && !r.hasWorker():
		return m.Name + " needs a repair", true
	case found == blocksync.RepairAbsent:
		p.restartRepair(r, m, state)
		return m.Name + " no longer lists its repair worker", true
	case found == blocksync.RepairRunning:
		return m.Name + " is running a repair", false
	case found == blocksync.RepairFailed:
		if p.now.Sub(r.At) < retryDelay {
			return m.Name + " reported errors during its repair", false
		}
		p.restartRepair(r, m, state)
		return m.Name + " reported errors during its repair, which will be retried", true
	}

	return p.afterRepair(r, m.Name, state, needIdle), false
}

func (p *proof) restartRepair(r *Repair, m *Member, state MemberState) {
	*r = Repair{Node: m.ID, Incarnation: m.Incarnation, At: p.now, Baseline: highestWorkerID(state.Workers)}
}

// afterRepair returns what still blocks after a successful repair: block errors or, with needIdle, busy workers.
func (p *proof) afterRepair(r *Repair, name string, state MemberState, needIdle bool) string {
	if r.DoneAt.IsZero() {
		r.DoneAt = p.now
	}
	if errors := blockErrors(name, state); len(errors) > 0 {
		return msgfmt.Reasons(errors)
	}
	if needIdle {
		return p.awaitIdle(r, name, state)
	}
	return ""
}

// adoptWorker returns the state of the repair. It records the ID of its worker, and from then on accepts no other.
func adoptWorker(r *Repair, workers []adminapi.Worker, repair adminapi.Repair) blocksync.RepairState {
	if r.hasWorker() {
		workers = lists.Filter(workers, func(w adminapi.Worker) bool { return w.ID == r.Worker })
	}

	worker, state := blocksync.FindRepair(workers, repair, r.Baseline)
	if state != blocksync.RepairAbsent {
		r.Worker = worker.ID
	}
	return state
}

func highestWorkerID(workers []adminapi.Worker) (id uint64) {
	for _, w := range workers {
		id = max(id, w.ID)
	}
	return id
}

// awaitIdle blocks until each resync worker has been seen idle since the repair, which shows that it has processed the
// blocks that the repair queued.
func (p *proof) awaitIdle(r *Repair, name string, state MemberState) string {
	allSeenIdle := true
	for _, w := range adminapi.ResyncWorkers(state.Workers) {
		if w.State == adminapi.WorkerIdle && p.now.Sub(r.DoneAt) >= blocksync.IdleGrace && !slices.Contains(r.Idle, w.ID) {
			r.Idle = append(r.Idle, w.ID)
		}
		if !slices.Contains(r.Idle, w.ID) {
			allSeenIdle = false
		}
	}

	if !allSeenIdle {
		return fmt.Sprintf("%s is still resyncing blocks", name)
	}
	return ""
}

// AwaitsIdleWorker reports whether the node has finished a repair and has a busy resync worker that has not been seen
// idle since. Polling the node again shortly may catch that worker idle.
func (j *Journal) AwaitsIdleWorker(node adminapi.NodeID, workers []adminapi.Worker) bool {
	if j == nil {
		return false
	}
	return slices.ContainsFunc(slices.Concat(j.Copies, j.Checks), func(r Repair) bool {
		awaited := func(w adminapi.Worker) bool { return isBusy(w) && !slices.Contains(r.Idle, w.ID) }
		return r.Node == node && !r.DoneAt.IsZero() && slices.ContainsFunc(adminapi.ResyncWorkers(workers), awaited)
	})
}

func isBusy(w adminapi.Worker) bool { return w.State != adminapi.WorkerIdle }

func hasBlockErrors(state MemberState) bool { return len(blockErrors("", state)) > 0 }

// blockErrors returns the reasons why a member's block resync cannot be considered error-free.
func blockErrors(name string, state MemberState) []string {
	var why []string
	blocks, known := state.Statistics.Blocks.Get()
	failed := max(int(blocks.ResyncErrors), len(state.BlockErrors), adminapi.ExcessBlockErrors(state.Workers))
	switch {
	case !known && !state.SlowCount: // the list has the errors that the statistics count, and fails if the database does
		why = append(why, name+": "+state.Statistics.Blocks.Why())
	case failed > state.Dangling || adminapi.AwaitsRetry(state.Workers, state.Dangling):
		why = append(why, name+" has blocks that failed to resync")
	}

	workers := adminapi.ResyncWorkers(state.Workers)
	if len(workers) == 0 {
		why = append(why, name+" reported no resync workers")
	}
	if slices.ContainsFunc(workers, func(w adminapi.Worker) bool { return w.ConsecutiveErrors > 0 }) {
		why = append(why, name+" has a failing resync worker")
	}
	return why
}
