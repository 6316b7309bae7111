package verify

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/blocksync"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
)

// The limits of the status.
const (
	subjectLength = 16
	processLength = 10
	maxProcesses  = 256
)

// Reset discards the progress. A later Load does not bring it back.
func (p *Progress) Reset() { *p = Progress{loaded: true} }

// Load continues from the record of an earlier leader. Only the first call has an effect.
func (p *Progress) Load(record v1beta2.RebuildStatus) {
	if p.loaded {
		return
	}

	p.Reset()
	p.subject = record.Check.Subject
	p.round = int(record.Check.FinishedRounds)
	if due := record.Check.BlocksDueAt; due != nil {
		p.notBefore = due.Time
	}

	p.started = map[string]int{}
	for _, entry := range record.Processes {
		process, count, _ := strings.Cut(entry, "/")
		p.started[process], _ = strconv.Atoi(count) // anything else counts as no repair
	}
}

// Record returns the progress for the status. It is zero before the verification has started.
func (p *Progress) Record() v1beta2.RebuildStatus {
	record := v1beta2.RebuildStatus{Check: v1beta2.ReplicaCheck{Subject: p.subject, FinishedRounds: int32(p.round)}}
	if !p.notBefore.IsZero() {
		record.Check.BlocksDueAt = new(metav1.NewTime(p.notBefore))
	}

	processes := slices.Sorted(maps.Keys(p.started))
	for _, process := range processes[:min(len(processes), maxProcesses)] { // the others count as restarted
		record.Processes = append(record.Processes, fmt.Sprintf("%s/%d", process, p.started[process]))
	}
	return record
}

// AwaitsBlocks reports whether both table syncs have ended, for the layout and the processes in the snapshot.
func (p *Progress) AwaitsBlocks(snap observe.Snapshot, task Task) bool {
	p.resume(snap, task)
	return p.SyncedTwice()
}

// HasRepaired reports whether the verification has passed, and included both block repairs on this process.
func (p *Progress) HasRepaired(id adminapi.NodeID, incarnation string) bool {
	return p.round == len(rounds) && p.started[processDigest(id, incarnation)] == blockRepairsBy(lastRound)
}

func processDigest(id adminapi.NodeID, incarnation string) string {
	return digest.Of([]string{string(id), incarnation})[:processLength]
}

// blockRepairsBy returns the number of block repairs up to and including the round.
func blockRepairsBy(round int) int { return (round + 1) / 2 }

// resume discards the evidence that is not about the current losses, layout and storage processes.
func (p *Progress) resume(snap observe.Snapshot, task Task) {
	current := snap.Newest().Layout
	processes := map[adminapi.NodeID]string{}
	longestTimeout := snap.RPCTimeout()
	for _, id := range storageNodes(current) {
		var process observe.Process // stays zero for a node whose restarts the operator cannot see
		node, exists := snap.Nodes.WithID(id)
		if exists {
			process, _ = snap.Processes.Of(node.Name()).Get()
		}
		if !exists || node.External() { // the operator does not know its configuration
			longestTimeout = max(longestTimeout, adminapi.DefaultRPCTimeout)
		}
		processes[id] = processDigest(id, process.Incarnation())
	}

	p.resumeWith(task, current, processes)
	p.rpcTimeout = max(p.rpcTimeout, longestTimeout)
}

func (p *Progress) resumeWith(task Task, current adminapi.Layout, processes map[adminapi.NodeID]string) {
	lossless := len(task.Losses) == 0
	about := []any{current.Version, task.Losses}
	if lossless { // a node that restarts misses writes, which is what this verification is about
		about = append(about, processes)
	}

	if subject := digest.Of(about)[:subjectLength]; subject != p.subject {
		p.Reset()
		p.subject = subject
	}

	p.lossless = lossless
	p.hasMoved = task.HasMoved
	p.processes = processes
	if p.ended == 0 { // the record does not have it
		p.ended = p.round * len(processes)
	}
	if !lossless {
		p.trackRestarts(task.participants(current, lastRound))
	}
}

// trackRestarts returns to the first round if a restarted node has yet to send its rows, or is one of those that
// repair their blocks. The other nodes keep their block repairs.
func (p *Progress) trackRestarts(repairing []adminapi.NodeID) {
	started := map[string]int{}
	for id, process := range p.processes {
		count, isSame := p.started[process]
		started[process] = count
		if !isSame && (!p.SyncedTwice() || slices.Contains(repairing, id)) {
			p.round = 0
			p.ended = 0
			p.repairs = nil
			p.notBefore = time.Time{}
		}
	}
	p.started = started
}

// followBlockRepair records that the current round's block repair has appeared on the node. If it had before, and the
// launch is forgotten, it adopts the node's newest block repair, which is that one or a later one.
func (p *Progress) followBlockRepair(id adminapi.NodeID, workers []adminapi.Worker) {
	process, isTracked := p.processes[id]
	if !isTracked || p.lossless || rounds[p.round] != adminapi.RepairBlocks {
		return
	}

	due := blockRepairsBy(p.round)
	if r := p.repairs[id]; r != nil {
		if _, state := blocksync.FindRepair(workers, adminapi.RepairBlocks, r.baseline); state != blocksync.RepairAbsent {
			p.started[process] = max(p.started[process], due)
		}
		return
	}

	if newest := newestBlockRepair(workers); newest != nil && p.started[process] >= due {
		p.setRepair(id, newest)
	}
}

// newestBlockRepair returns a repair that follows the node's newest block repair worker, or nil.
func newestBlockRepair(workers []adminapi.Worker) (newest *repair) {
	name, _ := adminapi.RepairBlocks.Worker()
	for _, worker := range workers {
		if worker.Name == name && (newest == nil || worker.ID > newest.baseline) {
			newest = &repair{baseline: worker.ID - 1}
		}
	}
	return newest
}
