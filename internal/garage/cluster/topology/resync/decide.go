package resync

import (
	"cmp"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

const (
	// lull is after how long a worker that is idle counts: for 20 seconds after its start it is, whatever there is to give away.
	lull = 30 * time.Second
	// Deletion is after how long a node looks at a block whose last row it has given away.
	Deletion = 610 * time.Second
	// Margin is for the look itself.
	Margin = 30 * time.Second
	// assumed is the rpc_timeout of a process whose config leaves it to Garage, or is not ours.
	assumed = 300 * time.Second
)

// Written is after how long a node looks at a block of which it was given a row, by the rpc_timeout of its config; 0 where that has none.
func Written(rpcTimeout time.Duration) time.Duration { return 2 * cmp.Or(rpcTimeout, assumed) }

// Why says which members may still have blocks to move; empty when none has. What it sees is noted in rest.
func Why(members []Member, rest Rest, now time.Time) string {
	var why []string
	for _, member := range members {
		if rest.Done(member.Name) {
			continue
		}
		if _, known := member.Says.Get(); !known {
			why = append(why, member.Name+" does not say whether it has blocks to move: "+member.Says.Why())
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

// due is after how long the member has looked at every block whose rows have come or gone.
func (m Member) due() time.Duration { return max(Deletion, Written(m.RPCTimeout)) + Margin }

func (m Member) holds(s *seen, now time.Time) string {
	says, _ := m.Says.Get() // known: nothing is noted of one that says nothing
	if s.given.IsZero() && !adminapi.SendsRows(says.Workers) && now.Sub(s.since) >= lull {
		s.given = now
	}
	checking := adminapi.ResyncWorkers(says.Workers)
	end := s.given.Add(m.due())
	switch {
	case s.given.IsZero():
		return "gives rows away, or has just begun to run"
	case says.Kept > 0:
		return "could not give away blocks that it may be the only one to have: enlarge the disks of the others if they are full; it tries again within " +
			"about an hour, or at once by /garage block retry-now --all in its Pod"
	case len(checking) == 0:
		return "names no worker that would move blocks"
	case empty(checking):
		return ""
	case now.Before(end):
		return "may have blocks to move until " + end.UTC().Format(time.TimeOnly)
	case !s.rested(checking):
		return "still checks blocks"
	}
	return ""
}

// empty says that there is no block to look at, now or later. Each worker tells of the queue that they share.
func empty(checking []adminapi.Worker) bool {
	for _, worker := range checking {
		if queue, _ := worker.QueueLength.Get(); queue > 0 { // known: it is one of these by that
			return false
		}
	}
	return true
}

// rested says that every worker was seen idle, not all at the same time: where objects are written one of several is always at work.
func (s *seen) rested(checking []adminapi.Worker) bool {
	all := true
	for _, worker := range checking {
		s.idle[worker.ID] = s.idle[worker.ID] || worker.State == adminapi.WorkerIdle
		all = all && s.idle[worker.ID]
	}
	return all
}
