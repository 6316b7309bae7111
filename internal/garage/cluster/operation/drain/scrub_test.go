package drain

import (
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/redundancy"
)

func TestRoleStaysUntilEveryNodeHasScrubbed(t *testing.T) {
	d := &driver{T: t, w: newInput(), now: start}
	d.w.NeedsScrub = true
	d.expect(0, PhasePreflight, "", GateScrubEnabled)

	earlier := start.Add(time.Hour) // Garage's clocks are ahead
	editAll(&d.w, func(s *MemberState) { s.Scrub = adminapi.Scrub{Enabled: true, CompletedAt: earlier} })
	d.decide()
	d.expect(0, PhaseRemovingRole, Launch, GateScrubbed)

	editAll(&d.w, func(s *MemberState) { s.Scrub.Running = true })
	for i := range d.w.Members {
		d.expect(time.Hour, PhaseRemovingRole, "", GateScrubbed)
		editState(&d.w, i, func(s *MemberState) { s.Scrub.Running = false }) // cancelled
		d.expect(0, PhaseRemovingRole, Launch, GateScrubbed)
		editState(&d.w, i, func(s *MemberState) { s.Scrub.CompletedAt = earlier.Add(time.Millisecond) })
	}

	failure := &adminapi.WorkerError{SecondsAgo: 86400}
	editState(&d.w, source, func(s *MemberState) { s.Scrub.ReadError = failure })
	d.expect(0, PhaseRemovingRole, Remove)

	editState(&d.w, 2, func(s *MemberState) { s.Scrub.ReadError = failure })
	d.expect(0, PhaseRemovingRole, Launch, GateScrubbed, GateReadable)

	editAll(&d.w, func(s *MemberState) { s.Scrub.Running = true })
	d.decide()
	if d.plan.Action == nil || d.plan.Action.Repair != adminapi.ScrubCancel {
		t.Errorf("got %+v, want the failed scrub cancelled", d.plan.Action)
	}

	editState(&d.w, 2, func(s *MemberState) {
		s.Scrub.ReadError = nil
		s.Scrub.Running = false
	}) // restarted
	d.expect(0, PhaseRemovingRole, Launch, GateScrubbed)

	editState(&d.w, 0, func(s *MemberState) { s.BlockErrors = []adminapi.BlockError{{References: 1}} })
	d.expect(0, PhaseRemovingRole, "", layout.GateErrors)
}

func TestIncompleteMetadataGetsNoBlockRepair(t *testing.T) {
	d := &driver{T: t, w: newInput(), now: start}
	d.w.Members[0].Unfit = "is empty"
	d.expect(0, PhasePreflight, "", health.GateFit)

	d.w.Members[0].Unfit = ""
	d.decide()
	editAll(&d.w, applied)
	editState(&d.w, source, empty)
	d.expect(0, PhaseCopyingBlocks, Launch, GateCopied)

	d.w.Members[0].Unfit = "is empty"
	d.expect(0, PhaseCopyingBlocks, "", GateCopied, health.GateFit)
}

func TestScrubIsNeededIfOneReplicaStays(t *testing.T) {
	site := []adminapi.NodeID{"a", "b"}
	for _, c := range []struct {
		factor, zones int
		retiring      []adminapi.NodeID
		want          bool
	}{
		{factor: 1, zones: 1, want: true},
		{factor: 2, zones: 2, want: true},
		{factor: 3, zones: 1, want: false},
		{factor: 3, zones: 2, retiring: site, want: true},
		{factor: 3, zones: 3, retiring: site, want: false},
	} {
		data := redundancy.Group{Replicas: c.factor, MinZones: c.zones, Members: []redundancy.Member{
			{ID: "a", Zone: "x"}, {ID: "b", Zone: "x"}, {ID: "c", Zone: "y"}, {ID: "d", Zone: "z", Unavailable: true},
		}}
		if got := leavesOneReplica(data, c.retiring); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
