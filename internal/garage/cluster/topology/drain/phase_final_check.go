package drain

import (
	"slices"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/gates"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// Gates of the FinalCheck phase.
const (
	GateListedAgain = "DirectoriesStillEmpty"
	GatePartitions  = "DisksPresent"
)

// finalCheck passes when a second disk scan is empty, every member reports its disks, and the cluster is healthy. All
// earlier steps have just passed on the same observation.
func finalCheck(p *proof) stepResult {
	var (
		found ScanResult
		seen  stepResult
	)
	if !p.sourceIsExternal() {
		found, seen = p.scan(GateListedAgain, &p.j.FinalScan)
	}
	if seen.passed() && found.Blocks > 0 {
		p.resetSource()
		seen.gates = append(seen.gates, gates.Gate{Name: GateListedAgain, Why: "new block files appeared on " + p.j.Name})
	}
	if why := p.missingDisks(); why != "" {
		seen.gates = append(seen.gates, gates.Gate{Name: GatePartitions, Why: why})
	}
	if why, blocked := checkHealthy(p); blocked {
		seen.gates = append(seen.gates, gates.Gate{Name: GateHealthy, Why: why})
	}
	return seen
}

func (p *proof) missingDisks() string {
	var why []string
	for _, m := range p.members() {
		state, _ := m.State.Get()
		has := slices.ContainsFunc(state.Status.Nodes, func(n adminapi.NodeStatus) bool {
			_, data := n.Data.Get()
			_, metadata := n.Metadata.Get()
			return n.ID == m.ID && data && metadata
		})
		if !has {
			why = append(why, m.Name+" does not report both its data and metadata volumes")
		}
	}
	return msgfmt.Reasons(why)
}
