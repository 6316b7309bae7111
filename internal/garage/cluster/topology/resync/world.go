package resync

import (
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// A Member is a node that may store blocks.
type Member struct {
	Name string
	// Incarnation identifies one run of the Garage process.
	Life string
	// RPCTimeout is the node's rpc_timeout_msec, or 0 if the operator does not set it.
	RPCTimeout time.Duration
	Says       fact.Fact[Says]
}

// MemberState is the resync state that a node reports.
type Says struct {
	Workers []adminapi.Worker
	// Untransferred is the number of blocks that the node no longer references but failed to send to their new owners.
	Kept int
}

// Progress records, by member name, what has been observed since a layout version settled.
type Rest map[string]*seen

// memberProgress covers one run of a member's process.
type seen struct {
	life  string
	since time.Time
	// offloadedAt is when the member was first seen with no rows to offload.
	given time.Time
	// idle holds the workers seen idle after the delay.
	idle map[uint64]bool
	done bool
}

// Done reports whether the member was seen with no blocks left to move.
func (r Rest) Done(name string) bool { return r[name] != nil && r[name].done }

// Due reports whether the member's delay has elapsed, so that polling it for idle workers is worthwhile.
func (r Rest) Due(m Member, now time.Time) bool {
	s := r[m.Name]
	return s != nil && s.life == m.Life && !s.given.IsZero() && !now.Before(s.given.Add(m.due()))
}
