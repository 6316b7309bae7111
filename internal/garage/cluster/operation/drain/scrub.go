package drain

import (
	"slices"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/redundancy"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

var (
	// GateScrubEnabled waits for the user to enable scrubs, without which a drain cannot check the contents of blocks.
	GateScrubEnabled = wait.Gate{Name: "ScrubEnabled", Reason: v1beta2.ReasonUnsupportedStorage}
	// GateReadable waits for the user to repair the disk of a remaining node whose scrub could not read a block.
	GateReadable = wait.Gate{Name: "BlocksReadable"}
	// GateScrubbed waits for every storage node to check the contents of its blocks before a drain.
	GateScrubbed = wait.Gate{Name: "BlocksScrubbed", Patience: wait.Measured}
)

// leavesOneReplica reports whether a block may have at most one replica outside the source and the retiring nodes.
func leavesOneReplica(data redundancy.Group, retiring []adminapi.NodeID) bool {
	// Remaining leaves out the unavailable members and those on the given Kubernetes node. The placeholder keeps a member
	// without a Kubernetes node from matching "".
	for i, member := range data.Members {
		data.Members[i].Node = "stays"
		data.Members[i].Unavailable = slices.Contains(retiring, adminapi.NodeID(member.ID))
	}
	return min(data.Replicas-1, data.Remaining("")) <= 1
}

// toScrub returns the members that must complete a scrub before the source loses its role.
func (p *proof) toScrub() []*Member {
	if !p.NeedsScrub || p.source == nil || !adminapi.HasRole(p.latest.Roles, p.journal.ID) {
		return nil
	}
	return append(p.destinations(), p.source)
}

func checkScrubEnabled(p *proof) wait.Wait {
	var found layout.Findings
	for _, m := range p.toScrub() {
		if state, known := m.State.Get(); known && !state.Scrub.Enabled {
			found.Add(m.Name, m.Name+" has scrubs disabled, but a block could be left with one unchecked replica")
		}
	}
	return found.At(GateScrubEnabled).With(wait.EditSpec("Unset spec.blocks.disableScrub; the drain starts after the " +
		"rollout. If it has already started, cancel it first"))
}

// scrub passes once every storage node has completed a scrub during this drain. Garage replaces a corrupt block from
// another replica, or else reports a block error. The preflight checks must have passed.
func (p *proof) scrub() stepResult {
	// The baseline is the end of the last scrub and not the current time, because Garage's clocks may differ from the
	// operator's.
	hasBaseline := p.journal.ScrubAfter != 0
	if !hasBaseline {
		for _, m := range p.toScrub() {
			state, _ := m.State.Get()
			// At least 1, because 0 means that the time is not recorded.
			p.journal.ScrubAfter = max(p.journal.ScrubAfter, state.Scrub.CompletedAt.UnixMilli(), 1)
		}
	}

	var result stepResult
	var found, unreadable layout.Findings
	for _, m := range p.toScrub() {
		state, _ := m.State.Get()
		scrub := state.Scrub
		switch {
		case scrub.ReadError != nil && !p.leaves(m.ID): // a restart forgets the error, so this scrub must never count
			unreadable.Add(m.Name, m.Name+" could not read a block: "+scrub.ReadError.Message)
			p.journal.ScrubAfter = max(p.journal.ScrubAfter, scrub.CompletedAt.UnixMilli())
			if scrub.Running {
				result.action = &Action{Kind: Launch, Node: m.ID, Repair: adminapi.ScrubCancel}
			}
		case scrub.CompletedAt.UnixMilli() <= p.journal.ScrubAfter:
			found.Add(m.Name, m.Name+" is checking the contents of its blocks")
			if !scrub.Running {
				result.action = &Action{Kind: Launch, Node: m.ID, Repair: adminapi.ScrubStart}
			}
		}
	}

	result.gates = wait.Closed(found.At(GateScrubbed), unreadable.At(GateReadable).With(
		wait.Do("Repair that disk and restart its Pod, which repeats the scrub")))
	return result
}
