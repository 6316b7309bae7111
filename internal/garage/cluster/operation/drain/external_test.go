package drain

import (
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// externalDrain advances the drain of an external node to FlushingSource.
func externalDrain(t *testing.T) *driver {
	t.Helper()
	d := &driver{T: t, w: newInput(), now: start}
	d.w.AssumeConsistent = true
	d.w.Directories = fact.Unknown[[]string]("it has no Pod")
	d.w.Members[source].External = true
	d.w.Members[source].Incarnation = "elsewhere"

	editState(&d.w, source, func(s *MemberState) {
		s.Layout = adminapi.Layout{}
		s.History = adminapi.LayoutHistory{}
	})
	d.expect(0, PhaseRemovingRole, "")
	d.expect(0, PhaseRemovingRole, Remove)

	for i := range source {
		editState(&d.w, i, applied)
	}
	d.expect(time.Second, PhaseMovingMetadata, "", GateEmpty)

	editState(&d.w, source, empty)
	for i := range source {
		d.expect(time.Second, PhaseCopyingBlocks, Launch, GateCopied)
		editState(&d.w, i, repaired(3))
	}

	d.expect(time.Second, PhaseCopyingBlocks, "", GateCopied)
	d.expect(idleGrace, PhaseWaitingForBlockGC, "", GateDelays)
	d.expect(11*time.Minute, PhaseFlushingSource, Launch, GateQueue)
	if d.plan.Action.Node != id(source) {
		t.Fatalf("d.plan.Action.Node = %q, want %q", d.plan.Action.Node, id(source))
	}

	editState(&d.w, source, repaired(3))
	d.expect(time.Second, PhaseFlushingSource, "", GateQueue)
	return d
}

// An external source is drained without disk scans, and only with AssumeConsistent.
func TestExternalSource(t *testing.T) {
	d := externalDrain(t)
	editState(&d.w, source, flush)
	for i := range source {
		d.expect(time.Second, PhaseVerifyingDestinations, Launch, GateCopied)
		editState(&d.w, i, repaired(4))
	}

	d.expect(time.Second, PhaseVerifyingDestinations, "", GateCopied)
	d.expect(idleGrace, PhaseFinalCheck, Complete)

	d.w.AssumeConsistent = false
	d.expect(time.Second, PhaseRemovingRole, "", GatePeers)
	d.w.AssumeConsistent = true
	d.w.Members[source].State = fact.Unknown[MemberState]("no member sees it")
	d.expect(time.Second, PhaseRemovingRole, "", GateShown)
}

// A missing repair worker reveals that an external source restarted. Its drain can be cancelled like any other.
func TestExternalSourceRestart(t *testing.T) {
	d := externalDrain(t)
	editState(&d.w, source, flush)
	editState(&d.w, source, func(s *MemberState) { s.Workers = s.Workers[:2] })
	d.expect(time.Second, PhaseFlushingSource, Launch, GateQueue)
	d.w.Request = nil
	d.expect(time.Second, PhaseCancelling, RestoreRole)
}

func TestBlockedRequestDoesNotBlockOthers(t *testing.T) {
	directories := fact.Known([]string{"/data"})
	for name, c := range map[string]struct {
		change func(*Input)
		begins string
	}{
		"first request can start": {change: func(*Input) {}, begins: "g-3"},
		"first cannot be scanned": {
			change: func(w *Input) { w.Directories = fact.Unknown[[]string]("an EmptyDir") },
			begins: "g-2",
		},
		"first is suspended": {change: func(w *Input) { w.Busy = fact.Known("suspended") }, begins: "g-2"},
		"first two are suspended": {
			change: func(w *Input) {
				w.Busy = fact.Known("suspended")
				w.Others[0].Busy = w.Busy
			},
			begins: "g-1",
		},
		"first two cannot be scanned": {
			change: func(w *Input) {
				w.Directories = fact.Unknown[[]string]("an EmptyDir")
				w.Others[0].Directories = w.Directories
			},
			begins: "g-1",
		},
		"none can start": {change: func(w *Input) { w.Mode = "degraded" }},
	} {
		w := newInput()
		idle := fact.Known("")
		w.Others = []QueuedRequest{
			{Request: Request{Name: "g-2", ID: id(2)}, Directories: directories, Busy: idle},
			{Request: Request{Name: "g-1", ID: id(1)}, Directories: directories, Busy: idle},
		}
		c.change(&w)

		plan := Decide(w, start)
		if plan.Journal == nil && (c.begins != "" || plan.Phase != PhasePreflight || len(plan.Gates) == 0) ||
			plan.Journal != nil && plan.Journal.Name != c.begins {
			t.Errorf("%s: %+v", name, plan)
		}
		if !w.MayBeSource(id(1)) {
			t.Errorf("%s: wrong source candidates: w.MayBeSource(id(1)) = false, want true", name)
		}
		if !w.MayBeSource(id(source)) {
			t.Errorf("%s: wrong source candidates: w.MayBeSource(id(source)) = false, want true", name)
		}
		if w.MayBeSource(id(0)) {
			t.Errorf("%s: wrong source candidates: w.MayBeSource(id(0)) = true, want false", name)
		}
	}
}
