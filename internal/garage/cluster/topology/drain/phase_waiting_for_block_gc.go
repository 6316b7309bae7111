package drain

import (
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/resync"
	"github.com/holdfast-dev/holdfast/internal/kit/gates"
)

// GateDelays is the gate of WaitingForBlockGC.
const GateDelays = "DelaysPassed"

// delayed is WaitingForBlockGC: everything that Garage does some time later on the source has come due.
func delayed(p *proof) sight {
	if end := p.delayEnd(); p.now.Before(end) {
		return sight{gates: []gates.Gate{{Name: GateDelays, Why: "the source looks at its last blocks until " + end.UTC().Format(time.TimeOnly)}}}
	}
	return sight{}
}

// delayEnd is when the source has looked at all blocks: the rows of the last one have gone, and what was written to it last
// is checked.
func (p *proof) delayEnd() time.Time {
	end := p.j.EmptyAt.Add(resync.Deletion)
	if written := p.j.SettledAt.Add(p.rpc()); written.After(end) {
		end = written
	}
	return end.Add(resync.Margin)
}

// rpc is how long after a write a block is checked, at the latest.
func (p *proof) rpc() time.Duration {
	longest := time.Duration(0)
	for _, m := range p.Members {
		longest = max(longest, resync.Written(m.RPCTimeout))
	}
	if len(p.at.Roles) > len(p.Members) {
		longest = max(longest, resync.Written(0))
	}
	return longest
}
