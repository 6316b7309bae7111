package drain

import (
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// GateQueue waits for the draining node to hand over the blocks in its resync queue.
var GateQueue = wait.Gate{Name: "SourceQueueEmpty", Patience: wait.Measured}

// flushSource repairs the source's blocks and passes when its resync queue is empty, including entries that are not yet
// due. A restart of the source repeats the phase.
func flushSource(p *proof) stepResult {
	blockOn := func(why string) stepResult { return blocked(GateQueue.Closed(why).On(p.journal.Name)) }
	state, responded := p.sourceState()
	if !responded {
		return blockOn(p.whySourceUnknown())
	}
	if p.journal.Source == nil || p.journal.Source.Incarnation != p.source.Incarnation {
		p.resetSource()
		p.journal.Source = &Repair{}
	}

	record := *p.journal.Source
	why, launch := p.trackRepair(&record, p.source, adminapi.RepairBlocks, untilRepairDone)
	p.journal.Source = &record
	if launch {
		p.resetScans()
		result := blockOn(why)
		result.action = &Action{Kind: Launch, Node: p.journal.ID, Repair: adminapi.RepairBlocks}
		return result
	}

	blocks, known := state.Statistics.Blocks.Get()
	if !known {
		return blockOn(p.journal.Name + ": " + state.Statistics.Blocks.Why())
	}
	if why == "" && blocks.ResyncQueue+adminapi.BufferedBlocks(state.Workers) > 0 {
		p.resetScans()
		why = p.journal.Name + " still has blocks in its resync queue"
	}
	if why == "" {
		return stepResult{}
	}
	return blockOn(why)
}
