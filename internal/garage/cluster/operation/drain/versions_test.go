package drain

import (
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

func withoutVersionNumber(s *MemberState) {
	s.Info.GarageVersion = "git:23647ad-modified"
	s.Info.Version = adminapi.ParseVersion(s.Info.GarageVersion)
}

func TestBuildWithoutVersionNumberDrainsIfItReportsCounts(t *testing.T) {
	d := &driver{T: t, w: newInput(), now: start}
	editAll(&d.w, withoutVersionNumber)
	d.expect(0, PhaseRemovingRole, "")
}

func TestGarageBefore23DrainsUnlessItHasTheOnlyReplica(t *testing.T) {
	for name, tc := range map[string]struct {
		version func(*MemberState)
		factor  int
		refused bool
	}{
		"2.0 with two replicas":     {version: version("2.0.0"), factor: 2, refused: false},
		"2.2 with one replica":      {version: version("2.2.0"), factor: 1, refused: true},
		"a commit with one replica": {version: withoutVersionNumber, factor: 1, refused: true},
		"2.3 with one replica":      {version: version("2.3.0"), factor: 1, refused: false},
	} {
		in := newInput()
		in.Factor = tc.factor
		editAll(&in, tc.version)

		plan := Decide(in, start)

		if refused := wait.Has(plan.Gates, GateVersions); refused != tc.refused {
			t.Errorf("%s: gates = %v, want a refusal: %t", name, plan.Gates, tc.refused)
		}
	}
}

func TestUnreadableCountsBlockADrain(t *testing.T) {
	unreadable := func(s *MemberState) { s.Statistics = adminapi.NodeStatistics{} }

	before := &driver{T: t, w: newInput(), now: start}
	editState(&before.w, source, unreadable)
	before.expect(0, PhasePreflight, "", GateVersions, layout.GateErrors)

	during := advanceTo(t, PhaseFinalCheck)
	editState(&during.w, source, unreadable)
	during.expect(time.Second, PhaseMovingMetadata, "", layout.GateAnswers)
}
