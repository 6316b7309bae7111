package drain

import (
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// retiringSite returns a driver in which nodes 2 and 3 retire, and nodes 0 and 1 belong to another site.
func retiringSite(t *testing.T) *driver {
	t.Helper()
	d := &driver{T: t, w: newInput(), now: start}
	d.w.Factor = 2
	d.w.AssumeConsistent = true
	d.w.Retiring = []adminapi.NodeID{id(2), id(source)}
	d.w.Members[0].Remote = true
	d.w.Members[1].Remote = true
	d.w.Members[0].Relayed = true
	d.w.Members[1].Relayed = true
	return d
}

func TestPreflightCoversTheRetiringSite(t *testing.T) {
	for gate, change := range map[wait.Gate]func(*Input){
		GatePeers:             func(w *Input) { w.AssumeConsistent = false },
		GateSurvivors:         func(w *Input) { w.Factor = 3 },
		layout.GateMinHealthy: func(w *Input) { w.MinHealthy = 3 },
		layout.GateSites:      func(w *Input) { w.SiteProblem = "timeout" },
		layout.GateWritable:   func(w *Input) { w.ReadOnly = true },
		GateFreeSpace: func(w *Input) {
			editAll(w, func(s *MemberState) { s.Status.Nodes[0].Data = fact.Known(adminapi.Space{Total: 2}) })
		},
	} {
		t.Run(gate.Name, func(t *testing.T) {
			d := retiringSite(t)
			change(&d.w)
			d.expect(0, PhasePreflight, "", gate)
		})
	}
}

func TestSiteLeavesAndReturnsInOneVersion(t *testing.T) {
	d := retiringSite(t)
	d.expect(0, PhaseRemovingRole, "")
	d.w.Members[2].Serves = true
	d.expect(0, PhaseRemovingRole, "", GateServes)
	d.w.Members[2].Serves = false
	d.expect(0, PhaseRemovingRole, Remove)
	removed := d.plan.Action.Change.Roles

	d.w.Request = nil
	d.w.Retiring = nil
	editAll(&d.w, func(s *MemberState) { s.Layout.Staged = removed })
	d.expect(0, PhaseCancelling, Withdraw)

	editAll(&d.w, func(s *MemberState) {
		applied(s)
		s.Layout.Roles = s.Layout.Roles[:2]
		s.Layout.Staged = nil
	})

	d.w.Returning = []Request{{ID: id(2), Role: role}}
	d.expect(time.Second, PhaseCancelling, "", GateEmpty)

	editState(&d.w, 2, empty)
	editState(&d.w, source, empty)
	d.expect(time.Second, PhaseCancelling, "", GateDelays)
	d.expect(fetchDelay, PhaseCancelling, "", GateQueue)

	for _, i := range []int{2, source} {
		editState(&d.w, i, func(s *MemberState) { s.Statistics.Blocks = fact.Known(adminapi.BlockStatistics{}) })
	}

	for i := range 2 {
		d.expect(time.Second, PhaseCancelling, Launch, GateCopied)
		editState(&d.w, i, repaired(3))
	}
	d.expect(time.Second, PhaseCancelling, "", GateCopied)
	d.expect(idleGrace, PhaseCancelling, RestoreRole)
	if restored := d.plan.Action.Change.Roles; len(removed) != 2 || len(restored) != 2 {
		t.Errorf("removed %v and restored %v, want both nodes each time", removed, restored)
	}
}

func TestUnconfirmedLayoutBlocksTheProof(t *testing.T) {
	d := advanceTo(t, PhaseFinalCheck)
	d.w.SiteProblem = "site west has different roles in layout version 2"
	d.expect(0, PhaseRemovingRole, "", layout.GateSites)
}

func TestRestartOfRelayedDestinationRepeatsBothRepairs(t *testing.T) {
	d := advanceTo(t, PhaseFinalCheck)
	editState(&d.w, 0, func(s *MemberState) { s.Workers = s.Workers[:2] })
	d.expect(time.Second, PhaseCopyingBlocks, Launch, GateCopied)
	editState(&d.w, 0, repaired(3))
	d.expect(time.Second, PhaseCopyingBlocks, "", GateCopied)
	d.expect(idleGrace, PhaseVerifyingDestinations, "", GateCopied)
	d.expect(repairGap, PhaseVerifyingDestinations, Launch, GateCopied)
}
