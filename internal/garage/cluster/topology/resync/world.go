package resync

import (
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// A Member is a node that may have blocks.
type Member struct {
	Name string
	// Life names one life of its process.
	Life string
	// RPCTimeout is the rpc_timeout_msec of its config; 0 where that has none, or is not ours.
	RPCTimeout time.Duration
	Says       fact.Fact[Says]
}

// Says is what its process says.
type Says struct {
	Workers []adminapi.Worker
	// Kept are blocks that nothing on the node needs any more, and that it could not give to whoever does.
	Kept int
}

// Rest is what was seen of each member since a version of the layout was taken over.
type Rest map[string]*seen

// seen is what was seen of one life of a member's process.
type seen struct {
	life  string
	since time.Time
	// given is when it was first seen to have given its rows away.
	given time.Time
	// idle are the workers that were seen with nothing to do when all had come due.
	idle map[uint64]bool
	// done says that it was seen to have no block to move.
	done bool
}

// Done says that the member was seen to have no block to move.
func (r Rest) Done(name string) bool { return r[name] != nil && r[name].done }

// Due says that a look at the member is worth some patience: its workers are to be seen idle.
func (r Rest) Due(m Member, now time.Time) bool {
	s := r[m.Name]
	return s != nil && s.life == m.Life && !s.given.IsZero() && !now.Before(s.given.Add(m.due()))
}
