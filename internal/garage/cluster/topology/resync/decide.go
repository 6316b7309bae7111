package resync

import (
	"cmp"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

const (
	// startupGrace is how long idle table workers are ignored. They idle for 20 seconds after startup, even with rows
	// to offload.
	lull = 30 * time.Second
	// DeletionDelay is how long Garage waits to resync a block after the node loses its last reference to it.
	Deletion = 610 * time.Second
	// Margin allows time for the resync itself.
	Margin = 30 * time.Second
	// defaultRPCTimeout is assumed when the operator does not set a node's RPC timeout.
	assumed = 300 * time.Second
)

// WriteCheckDelay returns how long Garage waits to resync a block after the node gains a reference to it. An rpcTimeout
// of 0 means Garage's default.
func Written(rpcTimeout time.Duration) time.Duration { return 2 * cmp.Or(rpcTimeout, assumed) }

// Decide returns a message naming the members that may still have blocks to move, or "" if none has. It records its
// observations in progress.
func Why(members []Member, rest Rest, now time.Time) string {
	var why []string
	for _, member := range members {
		if rest.Done(member.Name) {
			continue
		}
		if _, known := member.Says.Get(); !known {
			why = append(why, member.Name+" did not report whether it has blocks to move: "+member.Says.Why())
			continue
		}
		s := rest[member.Name]
		if s == nil || s.life != member.Life {
			s = &seen{life: member.Life, since: now, idle: map[uint64]bool{}}
			rest[member.Name] = s
		}
		holds := member.holds(s, now)
		s.done = holds == ""
		if !s.done {
			why = append(why, member.Name+" "+holds)
		}
	}
	return msgfmt.Reasons(why)
}

// due returns the delay after which every block affected by the moved rows is due for resync.
func (m Member) due() time.Duration { return max(Deletion, Written(m.RPCTimeout)) + Margin }

func (m Member) holds(s *seen, now time.Time) string {
	says, _ := m.Says.Get() // the caller has checked that it is known
	if s.given.IsZero() && !adminapi.SendsRows(says.Workers) && now.Sub(s.since) >= lull {
		s.given = now
	}
	checking := adminapi.ResyncWorkers(says.Workers)
	end := s.given.Add(m.due())
	switch {
	case s.given.IsZero():
		return "is offloading metadata or has just started"
	case says.Kept > 0:
		return "failed to transfer blocks that may have no other replica. Expand the other nodes' volumes if they are full. Garage retries within " +
			"about an hour; to retry now, run /garage block retry-now --all in its Pod"
	case len(checking) == 0:
		return "reported no resync workers"
	case empty(checking):
		return ""
	case now.Before(end):
		return "may have blocks to move until " + end.UTC().Format(time.TimeOnly)
	case !s.rested(checking):
		return "is still resyncing blocks"
	}
	return ""
}

// queueEmpty reports whether the resync queue, which all workers share, has no entries, due or not.
func empty(checking []adminapi.Worker) bool {
	for _, worker := range checking {
		if queue, _ := worker.QueueLength.Get(); queue > 0 { // ResyncWorkers returns only workers with a known length
			return false
		}
	}
	return true
}

// allSeenIdle reports whether each worker has been seen idle at some point. Under write load they are never all idle at
// once.
func (s *seen) rested(checking []adminapi.Worker) bool {
	all := true
	for _, worker := range checking {
		s.idle[worker.ID] = s.idle[worker.ID] || worker.State == adminapi.WorkerIdle
		all = all && s.idle[worker.ID]
	}
	return all
}
