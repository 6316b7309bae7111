// Package resync determines whether blocks may still be moving between Garage nodes after a layout change.
//
// Garage moves a block ten minutes after its metadata rows. The old owner offers the block to the current owners, and
// deletes it if none needs it. If the layout changes again in between, the rows may be in transit when the offer
// arrives, so the block is declined and deleted. This loses data when all replicas of a partition moved at once: after
// any change with replication factor 1, or when as many nodes as the replication factor joined recently. Only then must
// the next layout change wait.
//
// A node is done when it has offloaded its rows and its resync queue is empty. Under write load the queue never
// empties, so a node is also done when each resync worker has been seen idle after the delay. The result is remembered
// per layout version. A node whose state is unknown is not done.
package resync

import (
	"cmp"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// A Member is a node that may store blocks.
type Member struct {
	Name string
	// Incarnation identifies one run of the Garage process.
	Incarnation string
	// RPCTimeout is the node's rpc_timeout_msec, or 0 if the operator does not set it.
	RPCTimeout time.Duration
	State      fact.Fact[MemberState]
}

// MemberState is the resync state that a node reports.
type MemberState struct {
	Workers []adminapi.Worker
	// Untransferred is the number of blocks that the node no longer references but failed to send to their new owners.
	Untransferred int
}

// Progress records, by member name, what has been observed since a layout version settled.
type Progress map[string]*memberProgress

// memberProgress covers one run of a member's process.
type memberProgress struct {
	incarnation string
	since       time.Time
	// offloadedAt is when the member was first seen with no rows to offload.
	offloadedAt time.Time
	// idle holds the workers seen idle after the delay.
	idle map[uint64]bool
	done bool
}

// Done reports whether the member was seen with no blocks left to move.
func (r Progress) Done(name string) bool { return r[name] != nil && r[name].done }

// Due reports whether the member's delay has elapsed, so that polling it for idle workers is worthwhile.
func (r Progress) Due(m Member, now time.Time) bool {
	s := r[m.Name]
	return s != nil && s.incarnation == m.Incarnation && !s.offloadedAt.IsZero() && !now.Before(s.offloadedAt.Add(m.due()))
}

const (
	// startupGrace is how long idle table workers are ignored. They idle for 20 seconds after startup, even with rows
	// to offload.
	startupGrace = 30 * time.Second
	// DeletionDelay is how long Garage waits to resync a block after the node loses its last reference to it.
	DeletionDelay = 610 * time.Second
	// Margin allows time for the resync itself.
	Margin = 30 * time.Second
	// defaultRPCTimeout is assumed when the operator does not set a node's RPC timeout.
	defaultRPCTimeout = 300 * time.Second
)

// WriteCheckDelay returns how long Garage waits to resync a block after the node gains a reference to it. An rpcTimeout
// of 0 means Garage's default.
func WriteCheckDelay(rpcTimeout time.Duration) time.Duration {
	return 2 * cmp.Or(rpcTimeout, defaultRPCTimeout)
}

// Decide returns a message naming the members that may still have blocks to move, or "" if none has. It records its
// observations in progress.
func Decide(members []Member, progress Progress, now time.Time) string {
	var why []string
	for _, member := range members {
		if progress.Done(member.Name) {
			continue
		}
		if _, known := member.State.Get(); !known {
			why = append(why, member.Name+" did not report whether it has blocks to move: "+member.State.Why())
			continue
		}
		s := progress[member.Name]
		if s == nil || s.incarnation != member.Incarnation {
			s = &memberProgress{incarnation: member.Incarnation, since: now, idle: map[uint64]bool{}}
			progress[member.Name] = s
		}
		pending := member.pendingWork(s, now)
		s.done = pending == ""
		if !s.done {
			why = append(why, member.Name+" "+pending)
		}
	}
	return msgfmt.Reasons(why)
}

// due returns the delay after which every block affected by the moved rows is due for resync.
func (m Member) due() time.Duration {
	return max(DeletionDelay, WriteCheckDelay(m.RPCTimeout)) + Margin
}

func (m Member) pendingWork(s *memberProgress, now time.Time) string {
	state, _ := m.State.Get() // the caller has checked that it is known
	if s.offloadedAt.IsZero() && !adminapi.TableSyncPending(state.Workers) && now.Sub(s.since) >= startupGrace {
		s.offloadedAt = now
	}
	workers := adminapi.ResyncWorkers(state.Workers)
	end := s.offloadedAt.Add(m.due())
	switch {
	case s.offloadedAt.IsZero():
		return "is offloading metadata or has just started"
	case state.Untransferred > 0:
		return "failed to transfer blocks that may have no other replica. Expand the other nodes' volumes if they " +
			"are full. Garage retries within " +
			"about an hour; to retry now, run /garage block retry-now --all in its Pod"
	case len(workers) == 0:
		return "reported no resync workers"
	case queueEmpty(workers):
		return ""
	case now.Before(end):
		return "may have blocks to move until " + end.UTC().Format(time.TimeOnly)
	case !s.allSeenIdle(workers):
		return "is still resyncing blocks"
	}
	return ""
}

// queueEmpty reports whether the resync queue, which all workers share, has no entries, due or not.
func queueEmpty(workers []adminapi.Worker) bool {
	for _, worker := range workers {
		if queue, _ := worker.QueueLength.Get(); queue > 0 { // ResyncWorkers returns only workers with a known length
			return false
		}
	}
	return true
}

// allSeenIdle reports whether each worker has been seen idle at some point. Under write load they are never all idle at
// once.
func (s *memberProgress) allSeenIdle(workers []adminapi.Worker) bool {
	all := true
	for _, worker := range workers {
		s.idle[worker.ID] = s.idle[worker.ID] || worker.State == adminapi.WorkerIdle
		all = all && s.idle[worker.ID]
	}
	return all
}

// Memory keeps each cluster's Progress between reconciles. It is not persisted, so observation starts over when the
// operator restarts. The zero value is ready to use.
type Memory struct {
	mu    sync.Mutex
	found map[types.UID]version
}

type version struct {
	number   uint64
	progress Progress
}

// Progress returns the cluster's progress for a layout version, which the caller updates in place. A different version
// starts empty. Only one reconcile at a time may use the result.
func (m *Memory) Progress(cluster types.UID, number uint64) Progress {
	m.mu.Lock()
	defer m.mu.Unlock()
	if was, found := m.found[cluster]; found && was.number == number {
		return was.progress
	}
	if m.found == nil {
		m.found = map[types.UID]version{}
	}
	progress := Progress{}
	m.found[cluster] = version{number, progress}
	return progress
}
