package drain

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

var (
	// GateListedAgain waits for a second disk scan of the draining node to start, or to stop failing.
	GateListedAgain = wait.Gate{Name: "DirectoriesStillEmpty", Patience: 30 * time.Minute}
	// GatePartitions waits for every member to report its data and metadata volumes.
	GatePartitions = wait.Gate{Name: "DisksPresent", Patience: wait.Startup}
	// GateRescrubbed waits for the scrub that follows a full volume on Garage before 2.3.
	GateRescrubbed = wait.Gate{Name: "ScrubbedAfterFullVolume", Patience: wait.Measured}
	// GateRoomForScrub waits for the user to make room and enable scrubs on Garage before 2.3 whose volume has been full.
	GateRoomForScrub = wait.Gate{Name: "ScrubAfterFullVolumeStarted", Patience: 5 * time.Minute}
)

// finalCheck passes when a second disk scan is empty, every member reports its disks, and the cluster is healthy. All
// earlier steps have just passed on the same observation.
func finalCheck(p *proof) stepResult {
	var (
		found  ScanResult
		result stepResult
	)

	if !p.sourceIsExternal() {
		p.journal.FinalScan = p.advanceScan(p.journal.FinalScan)
		found, result = p.scanResult(GateListedAgain, p.journal.FinalScan)
	}
	if result.passed() && found.Blocks > 0 {
		p.resetSource()
		result.gates = append(result.gates, GateListedAgain.Closed("new block files appeared on "+p.journal.Name))
	}

	result.gates = append(result.gates, wait.Closed(p.checkDisksPresent(), p.checkNoTruncatedBlocks(), checkHealthy(p))...)
	return result
}

// checkNoTruncatedBlocks blocks while a destination may have only a part of some blocks. The repairs do not notice
// that, because they check only that a file exists.
func (p *proof) checkNoTruncatedBlocks() wait.Wait {
	var scrubbing, idle layout.Findings
	for _, m := range p.destinations() {
		state, _ := m.State.Get()
		switch {
		case m.WasFull && state.Scrub.Running:
			scrubbing.Add(m.Name, m.Name+" is checking the contents of its blocks, because its volume was full")
		case m.WasFull:
			idle.Add(m.Name, m.Name+" may have truncated blocks, because its volume was full")
		}
	}

	if closed := idle.At(GateRoomForScrub); closed.Blocks() {
		return closed.With(wait.EditSpec("Expand its volume or delete objects, and a scrub then replaces those blocks. " +
			"If spec.blocks.disableScrub is set, cancel the drain and unset it"))
	}
	return scrubbing.At(GateRescrubbed)
}

func (p *proof) checkDisksPresent() wait.Wait {
	var found layout.Findings
	for _, m := range p.members() {
		state, _ := m.State.Get()
		has := slices.ContainsFunc(state.Status.Nodes, func(n adminapi.NodeStatus) bool {
			_, data := n.Data.Get()
			_, metadata := n.Metadata.Get()
			return n.ID == m.ID && data && metadata
		})
		if !has {
			found.Add(m.Name, m.Name+" does not report both its data and metadata volumes")
		}
	}

	return p.Inspect(found.At(GatePartitions))
}
