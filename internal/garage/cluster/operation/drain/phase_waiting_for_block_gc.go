package drain

import (
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/blocksync"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// GateDelays waits for Garage's delayed block checks to become due, at the time that the cause states.
var GateDelays = wait.Gate{Name: "DelaysPassed", Patience: wait.Measured}

// waitForBlockGC passes once all of Garage's delayed work on the source is due.
func waitForBlockGC(p *proof) stepResult {
	end := p.delayEnd()
	cause := "Garage delays block deletion on the draining node until " + end.UTC().Format(time.TimeOnly) + " UTC"
	return blocked(GateDelays.If(p.now.Before(end), cause).Until(end))
}

// delayEnd returns when all delayed work on the source is due: the deletion of blocks whose rows were offloaded, and
// the check of the last block written to it.
func (p *proof) delayEnd() time.Time {
	end := p.journal.EmptyAt.Add(blocksync.DeletionDelay)
	if written := p.journal.SettledAt.Add(p.writeCheckDelay()); written.After(end) {
		end = written
	}
	return end.Add(blocksync.Margin)
}

// writeCheckDelay returns the longest delay between a write and Garage's check of the written block.
func (p *proof) writeCheckDelay() time.Duration {
	longest := time.Duration(0)
	for _, m := range p.Members {
		longest = max(longest, blocksync.WriteCheckDelay(m.RPCTimeout))
	}
	if len(p.latest.Roles) > len(p.Members) { // a node without a GarageNode is assumed to use the default
		longest = max(longest, blocksync.WriteCheckDelay(adminapi.DefaultRPCTimeout))
	}
	return longest
}
