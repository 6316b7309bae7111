package drain

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

func tranquility(tranquility uint64) func(*Says) {
	return func(s *Says) { s.Tranquility = fact.Known(tranquility) }
}

// laggingDrain returns a drain whose first destination stays busy after its repair.
func laggingDrain(t *testing.T) *driver {
	t.Helper()
	d := advanceTo(t, PhaseCopyingBlocks)
	editAll(&d.w, tranquility(2))
	editState(&d.w, 0, busy)
	for i := range 3 {
		d.expect(0, PhaseCopyingBlocks, Launch, GateCopied)
		editState(&d.w, i, repaired(3))
	}
	d.expect(0, PhaseCopyingBlocks, "", GateCopied)
	d.expect(idleGrace, PhaseCopyingBlocks, "", GateCopied)
	d.now = d.now.Add(-idleGrace)
	return d
}

// A lagging destination is unthrottled until the drain ends.
func TestBusyDestination(t *testing.T) {
	d := laggingDrain(t)
	d.expect(unthrottleAfter-1, PhaseCopyingBlocks, "", GateCopied)
	d.expect(1, PhaseCopyingBlocks, Pace, GateCopied)
	want := []Paced{{Node: id(0), Was: 2}}
	if d.plan.Action.Node != id(0) || d.plan.Action.Tranquility != 0 || !cmp.Equal(d.plan.Journal.Paced, want) {
		t.Fatalf("%+v, %+v", d.plan.Action, d.plan.Journal.Paced)
	}
	d.expect(1, PhaseCopyingBlocks, Pace, GateCopied) // an interrupted action is repeated
	editState(&d.w, 0, tranquility(0))
	d.expect(1, PhaseCopyingBlocks, "", GateCopied)
	if !cmp.Equal(d.plan.Journal.Paced, want) {
		t.Fatalf("%+v", d.plan.Journal.Paced)
	}
	editState(&d.w, 0, func(s *Says) { s.Workers[0].State = adminapi.WorkerIdle })
	d.expect(1, PhaseWaitingForBlockGC, "", GateDelays)

	d.w.Order = nil // cancel
	d.expect(1, PhaseCancelling, GiveBack)
	editAll(&d.w, func(s *Says) {
		s.Layout = member(0).state().Layout
		s.Layout.Version, s.History.CurrentVersion = 3, 3
	})
	d.expect(1, PhaseCancelling, Pace)
	if d.plan.Action.Node != id(0) || d.plan.Action.Tranquility != 2 {
		t.Fatalf("%+v", d.plan.Action)
	}
	editState(&d.w, 0, tranquility(2))
	if d.decide(); d.plan.Journal != nil {
		t.Errorf("drain did not end: %+v", d.plan)
	}
}

func (m Member) state() Says {
	state, _ := m.Says.Get()
	return state
}

// Tranquility is restored before completion, unless the user has changed it.
func TestTranquilityIsRestored(t *testing.T) {
	for name, c := range map[string]struct {
		paced []Paced
		now   []uint64 // current tranquility of each destination
		told  []Action
	}{
		"none unthrottled":       {nil, []uint64{0, 0, 0}, nil},
		"two unthrottled":        {[]Paced{{id(0), 2}, {id(2), 5}}, []uint64{0, 0, 0}, []Action{{Kind: Pace, Node: id(0), Tranquility: 2}, {Kind: Pace, Node: id(2), Tranquility: 5}}},
		"user changed the first": {[]Paced{{id(0), 2}, {id(1), 2}}, []uint64{1, 0, 0}, []Action{{Kind: Pace, Node: id(1), Tranquility: 2}}},
		"node deleted":           {[]Paced{{id(9), 2}}, []uint64{0, 0, 0}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			d := advanceTo(t, PhaseFinalCheck)
			for i, n := range c.now {
				editState(&d.w, i, tranquility(n))
			}
			d.w.Journal.Paced = c.paced
			d.expect(0, PhaseFinalCheck, List, GateListedAgain)
			d.w.Listing = fact.Known(Listing{Token: d.plan.Action.Token})
			for _, want := range c.told {
				d.expect(1, PhaseFinalCheck, Pace)
				if !cmp.Equal(*d.plan.Action, want) {
					t.Fatalf("%+v, want %+v", *d.plan.Action, want)
				}
				for i := range 3 {
					if id(i) == want.Node {
						editState(&d.w, i, tranquility(want.Tranquility))
					}
				}
			}
			d.expect(1, PhaseFinalCheck, Complete)
			if d.plan.Journal.Paced != nil {
				t.Errorf("%+v", d.plan.Journal.Paced)
			}
		})
	}
}

func unknownTranquility(s *Says) { s.Tranquility = fact.Unknown[uint64]("no answer") }

// An unknown tranquility blocks the end of the drain, but not the restoration on other nodes.
func TestUnknownTranquilityBlocks(t *testing.T) {
	d := advanceTo(t, PhaseFinalCheck)
	editAll(&d.w, tranquility(0))
	editState(&d.w, 0, unknownTranquility)
	d.w.Journal.Paced = []Paced{{id(0), 2}, {id(2), 5}}
	d.expect(0, PhaseFinalCheck, List, GateListedAgain)
	d.w.Listing = fact.Known(Listing{Token: d.plan.Action.Token})
	d.expect(1, PhaseFinalCheck, Pace)
	if d.plan.Action.Node != id(2) {
		t.Fatalf("%+v", d.plan.Action)
	}
	editState(&d.w, 2, tranquility(5))
	for range 2 {
		d.expect(1, PhaseFinalCheck, "", GateRests)
	}
	if want := []Paced{{id(0), 2}}; !cmp.Equal(d.plan.Journal.Paced, want) || d.plan.Proved {
		t.Fatalf("%+v", d.plan.Journal.Paced)
	}
	editState(&d.w, 0, tranquility(0))
	d.expect(1, PhaseFinalCheck, Pace)
	editState(&d.w, 0, tranquility(2))
	d.expect(1, PhaseFinalCheck, Complete)

	for name, c := range map[string]struct {
		change func(*World)
		waits  bool
	}{
		"value unknown":                {func(w *World) { editState(w, 0, unknownTranquility) }, true},
		"unreachable":                  {func(w *World) { w.Members[0].Says = fact.Unknown[Says]("no answer") }, true},
		"unreachable without a role":   {func(w *World) { editAll(w, roleless); w.Members[0].Says = fact.Unknown[Says]("no answer") }, false},
		"value unknown without a role": {func(w *World) { editAll(w, roleless); editState(w, 0, unknownTranquility) }, true},
		"GarageNode deleted":           {func(w *World) { w.Members = w.Members[1:] }, false},
	} {
		d := advanceTo(t, PhaseRemovingRole)
		d.w.Order, d.w.Journal.Paced = nil, []Paced{{id(0), 2}}
		c.change(&d.w)
		if d.decide(); (d.plan.Journal != nil) != c.waits || c.waits && (d.plan.Gates[0].Name != GateRests || len(d.plan.Journal.Paced) != 1) {
			t.Errorf("%s: %+v", name, d.plan)
		}
	}
}

// roleless removes the first node's role.
func roleless(s *Says) { s.Layout.Roles = s.Layout.Roles[1:] }

// A node is unthrottled only if throttling is what delays it. Launching a repair takes priority.
func TestUnthrottleConditions(t *testing.T) {
	idle := func(s *Says) { s.Workers[0].State = adminapi.WorkerIdle }
	bad := func(s *Says) { s.BlockErrors = []adminapi.BlockError{{}} }
	for name, c := range map[string]struct {
		change func(*World)
		want   Kind
	}{
		"busy worker":                   {func(*World) {}, Pace},
		"a block has an error":          {func(w *World) { editState(w, 0, bad) }, Pace},
		"a worker fails":                {func(w *World) { editState(w, 0, func(s *Says) { s.Workers[0].ConsecutiveErrors = 1 }) }, Pace},
		"throttled worker":              {func(w *World) { editState(w, 0, func(s *Says) { s.Workers[0].State = adminapi.WorkerThrottled }) }, Pace},
		"idle until a block is retried": {func(w *World) { editState(w, 0, idle); editState(w, 0, bad) }, ""},
		"another node is throttled with an error": {func(w *World) {
			editState(w, 0, idle)
			editState(w, 1, bad)
			editState(w, 1, func(s *Says) { s.Workers[0].State = adminapi.WorkerThrottled })
		}, Pace},
		"another node restarted":        {func(w *World) { w.Members[2].Life = "pod-2/1" }, Launch},
		"unreachable":                   {func(w *World) { w.Members[0].Says = fact.Unknown[Says]("no answer") }, ""},
		"all workers idle":              {func(w *World) { editState(w, 0, idle) }, ""},
		"a finished node is busy again": {func(w *World) { editState(w, 0, idle); editState(w, 1, busy) }, ""},
		"repair still running": {func(w *World) {
			w.Journal.Copies[0].DoneAt = time.Time{}
			editState(w, 0, func(s *Says) { s.Workers[2].State = adminapi.WorkerBusy })
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			d := laggingDrain(t)
			d.now = d.now.Add(unthrottleAfter)
			c.change(&d.w)
			d.decide()
			got := Kind("")
			if d.plan.Action != nil {
				got = d.plan.Action.Kind
			}
			if got != c.want || (len(d.plan.Journal.Paced) > 0) != (c.want == Pace) {
				t.Errorf("%s, %+v", got, d.plan.Journal.Paced)
			}
		})
	}
}

func TestAllLaggingNodesAreUnthrottled(t *testing.T) {
	d := laggingDrain(t)
	editState(&d.w, 2, func(s *Says) {
		s.Workers = append(s.Workers, adminapi.Worker{ID: 8, Name: adminapi.ResyncWorker + "3", State: adminapi.WorkerBusy, QueueLength: fact.Known(uint64(1))})
	})
	for _, i := range []int{0, 2} {
		d.expect(unthrottleAfter, PhaseCopyingBlocks, Pace, GateCopied)
		if d.plan.Action.Node != id(i) {
			t.Fatalf("%+v", d.plan.Action)
		}
		editState(&d.w, i, tranquility(0))
	}
	d.expect(unthrottleAfter, PhaseCopyingBlocks, "", GateCopied)
	if want := []Paced{{id(0), 2}, {id(2), 2}}; !cmp.Equal(d.plan.Journal.Paced, want) {
		t.Errorf("%+v", d.plan.Journal.Paced)
	}
}

// After completion the journal can disappear at any time, so a changed value might never be restored.
func TestNoUnthrottlingAfterCompletion(t *testing.T) {
	d := advanceTo(t, end)
	editAll(&d.w, tranquility(2))
	editState(&d.w, 0, func(s *Says) {
		s.Workers = append(s.Workers, adminapi.Worker{ID: 8, Name: adminapi.ResyncWorker + "3", State: adminapi.WorkerBusy, QueueLength: fact.Known(uint64(1))})
	})
	d.expect(time.Hour, PhaseCopyingBlocks, "", GateCopied)
	if d.plan.Journal.CompletedAt.IsZero() || d.plan.Journal.Paced != nil {
		t.Errorf("%+v", d.plan.Journal)
	}
}

func TestUserTranquilityIsJournalled(t *testing.T) {
	d := laggingDrain(t)
	d.expect(unthrottleAfter, PhaseCopyingBlocks, Pace, GateCopied)
	editAll(&d.w, tranquility(7))
	d.expect(1, PhaseCopyingBlocks, Pace, GateCopied)
	if want := []Paced{{Node: id(0), Was: 7}}; !cmp.Equal(d.plan.Journal.Paced, want) {
		t.Errorf("%+v", d.plan.Journal.Paced)
	}
}

func TestZeroOrUnknownTranquilityIsKept(t *testing.T) {
	for name, setting := range map[string]fact.Fact[uint64]{"none": fact.Known(uint64(0)), "not known": fact.Unknown[uint64]("absent")} {
		t.Run(name, func(t *testing.T) {
			d := laggingDrain(t)
			editState(&d.w, 0, func(s *Says) { s.Tranquility = setting })
			d.expect(unthrottleAfter, PhaseCopyingBlocks, "", GateCopied)
			if d.plan.Journal.Paced != nil {
				t.Errorf("%+v", d.plan.Journal.Paced)
			}
		})
	}
}

// A lagging source is unthrottled and restored in the same way as a destination.
func TestBusySource(t *testing.T) {
	d := advanceTo(t, PhaseFlushingSource)
	editAll(&d.w, tranquility(2))
	editState(&d.w, source, busy)
	d.expect(11*time.Minute, PhaseFlushingSource, Launch, GateQueue)
	editState(&d.w, source, repaired(3))
	d.expect(1, PhaseFlushingSource, "", GateQueue)
	d.expect(unthrottleAfter, PhaseFlushingSource, Pace, GateQueue)
	if want := []Paced{{id(source), 2}}; d.plan.Action.Node != id(source) || d.plan.Action.Tranquility != 0 || !cmp.Equal(d.plan.Journal.Paced, want) {
		t.Fatalf("%+v, %+v", d.plan.Action, d.plan.Journal.Paced)
	}
	editState(&d.w, source, tranquility(0))
	d.expect(1, PhaseFlushingSource, "", GateQueue)
	editState(&d.w, source, flush)
	d.expect(1, PhaseVerifyingSourceEmpty, List, GateListed)
	d.w.Order = nil
	d.expect(1, PhaseCancelling, GiveBack)
	editAll(&d.w, func(s *Says) {
		s.Layout = member(0).state().Layout
		s.Layout.Version, s.History.CurrentVersion = 3, 3
	})
	d.expect(1, PhaseCancelling, Pace)
	if d.plan.Action.Node != id(source) || d.plan.Action.Tranquility != 2 {
		t.Errorf("%+v", d.plan.Action)
	}
}
