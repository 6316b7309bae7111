package drain

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

func tranquility(tranquility uint64) func(*MemberState) {
	return func(s *MemberState) { s.Tranquility = fact.Known(tranquility) }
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
	d.expect(1, PhaseCopyingBlocks, SetTranquility, GateCopied)

	want := []UnthrottledNode{{Node: id(0), Previous: 2}}
	if d.plan.Action.Node != id(0) {
		t.Fatalf("d.plan.Action.Node = %q, want %q", d.plan.Action.Node, id(0))
	}
	if d.plan.Action.Tranquility != 0 {
		t.Fatalf("d.plan.Action.Tranquility = %v, want 0", d.plan.Action.Tranquility)
	}
	if !cmp.Equal(d.plan.Journal.Unthrottled, want) {
		t.Fatalf("d.plan.Journal.Unthrottled = %+v, want %+v", d.plan.Journal.Unthrottled, want)
	}

	d.expect(1, PhaseCopyingBlocks, SetTranquility, GateCopied) // an interrupted action is repeated

	editState(&d.w, 0, tranquility(0))
	d.expect(1, PhaseCopyingBlocks, "", GateCopied)
	if !cmp.Equal(d.plan.Journal.Unthrottled, want) {
		t.Fatalf("d.plan.Journal.Unthrottled = %+v, want %+v", d.plan.Journal.Unthrottled, want)
	}

	editState(&d.w, 0, func(s *MemberState) { s.Workers[0].State = adminapi.WorkerIdle })
	d.expect(1, PhaseWaitingForBlockGC, "", GateDelays)

	d.w.Request = nil // cancel
	d.expect(1, PhaseCancelling, RestoreRole)

	editAll(&d.w, func(s *MemberState) {
		s.Layout = member(0).state().Layout
		s.Layout.Version = 3
		s.History.CurrentVersion = 3
	})

	d.expect(1, PhaseCancelling, SetTranquility)
	if d.plan.Action.Node != id(0) {
		t.Fatalf("d.plan.Action.Node = %q, want %q", d.plan.Action.Node, id(0))
	}
	if d.plan.Action.Tranquility != 2 {
		t.Fatalf("d.plan.Action.Tranquility = %v, want 2", d.plan.Action.Tranquility)
	}

	editState(&d.w, 0, tranquility(2))
	d.decide()
	if d.plan.Journal != nil {
		t.Errorf("drain did not end: %+v", d.plan)
	}
}

func (m Member) state() MemberState {
	state, _ := m.State.Get()
	return state
}

// Tranquility is restored before completion, unless the user has changed it.
func TestTranquilityIsRestored(t *testing.T) {
	for name, c := range map[string]struct {
		paced []UnthrottledNode
		now   []uint64 // current tranquility of each destination
		told  []Action
	}{
		"none unthrottled": {paced: nil, now: []uint64{0, 0, 0}},
		"two unthrottled": {
			paced: []UnthrottledNode{{Node: id(0), Previous: 2}, {Node: id(2), Previous: 5}},
			now:   []uint64{0, 0, 0},
			told: []Action{
				{Kind: SetTranquility, Node: id(0), Tranquility: 2},
				{Kind: SetTranquility, Node: id(2), Tranquility: 5},
			},
		},
		"user changed the first": {
			paced: []UnthrottledNode{{Node: id(0), Previous: 2}, {Node: id(1), Previous: 2}},
			now:   []uint64{1, 0, 0},
			told:  []Action{{Kind: SetTranquility, Node: id(1), Tranquility: 2}},
		},
		"node deleted": {paced: []UnthrottledNode{{Node: id(9), Previous: 2}}, now: []uint64{0, 0, 0}},
	} {
		t.Run(name, func(t *testing.T) {
			d := advanceTo(t, PhaseFinalCheck)
			for i, n := range c.now {
				editState(&d.w, i, tranquility(n))
			}

			d.w.Journal.Unthrottled = c.paced
			d.expect(0, PhaseFinalCheck, Scan, GateListedAgain)

			d.w.Scan = fact.Known(ScanResult{Token: d.plan.Action.Token})
			for _, want := range c.told {
				d.expect(1, PhaseFinalCheck, SetTranquility)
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
			if d.plan.Journal.Unthrottled != nil {
				t.Errorf("d.plan.Journal.Unthrottled = %+v, want nil", d.plan.Journal.Unthrottled)
			}
		})
	}
}

func unknownTranquility(s *MemberState) { s.Tranquility = fact.Unknown[uint64]("no answer") }

// An unknown tranquility blocks the end of the drain, but not the restoration on other nodes.
func TestUnknownTranquilityBlocks(t *testing.T) {
	d := advanceTo(t, PhaseFinalCheck)
	editAll(&d.w, tranquility(0))
	editState(&d.w, 0, unknownTranquility)
	d.w.Journal.Unthrottled = []UnthrottledNode{{Node: id(0), Previous: 2}, {Node: id(2), Previous: 5}}
	d.expect(0, PhaseFinalCheck, Scan, GateListedAgain)

	d.w.Scan = fact.Known(ScanResult{Token: d.plan.Action.Token})
	d.expect(1, PhaseFinalCheck, SetTranquility)
	if d.plan.Action.Node != id(2) {
		t.Fatalf("d.plan.Action.Node = %q, want %q", d.plan.Action.Node, id(2))
	}

	editState(&d.w, 2, tranquility(5))
	for range 2 {
		d.expect(1, PhaseFinalCheck, "", GateTranquility)
	}
	want := []UnthrottledNode{{
		Node:     id(0),
		Previous: 2,
	}}
	if !cmp.Equal(d.plan.Journal.Unthrottled, want) {
		t.Fatalf("d.plan.Journal.Unthrottled = %+v, want %+v", d.plan.Journal.Unthrottled, want)
	}
	if d.plan.Proved {
		t.Fatal("d.plan.Proved = true, want false")
	}

	editState(&d.w, 0, tranquility(0))
	d.expect(1, PhaseFinalCheck, SetTranquility)

	editState(&d.w, 0, tranquility(2))
	d.expect(1, PhaseFinalCheck, Complete)

	for name, c := range map[string]struct {
		change func(*Input)
		waits  bool
	}{
		"value unknown": {change: func(w *Input) { editState(w, 0, unknownTranquility) }, waits: true},
		"unreachable": {
			change: func(w *Input) { w.Members[0].State = fact.Unknown[MemberState]("no answer") },
			waits:  true,
		},
		"unreachable without a role": {
			change: func(w *Input) {
				editAll(w, roleless)
				w.Members[0].State = fact.Unknown[MemberState]("no answer")
			},
			waits: false,
		},
		"value unknown without a role": {
			change: func(w *Input) {
				editAll(w, roleless)
				editState(w, 0, unknownTranquility)
			},
			waits: true,
		},
		"GarageNode deleted": {change: func(w *Input) { w.Members = w.Members[1:] }, waits: false},
	} {
		d := advanceTo(t, PhaseRemovingRole)
		d.w.Request = nil
		d.w.Journal.Unthrottled = []UnthrottledNode{{Node: id(0), Previous: 2}}
		c.change(&d.w)

		d.decide()
		if (d.plan.Journal != nil) != c.waits ||
			c.waits && (d.plan.Gates[0].Gate != GateTranquility || len(d.plan.Journal.Unthrottled) != 1) {
			t.Errorf("%s: %+v", name, d.plan)
		}
	}
}

// roleless removes the first node's role.
func roleless(s *MemberState) { s.Layout.Roles = s.Layout.Roles[1:] }

// A node is unthrottled only if throttling is what delays it. Launching a repair takes priority.
func TestUnthrottleConditions(t *testing.T) {
	idle := func(s *MemberState) { s.Workers[0].State = adminapi.WorkerIdle }
	bad := func(s *MemberState) { s.BlockErrors = []adminapi.BlockError{{}} }
	for name, c := range map[string]struct {
		change func(*Input)
		want   Kind
	}{
		"busy worker":          {change: func(*Input) {}, want: SetTranquility},
		"a block has an error": {change: func(w *Input) { editState(w, 0, bad) }, want: SetTranquility},
		"a worker fails": {
			change: func(w *Input) { editState(w, 0, func(s *MemberState) { s.Workers[0].ConsecutiveErrors = 1 }) },
			want:   SetTranquility,
		},
		"throttled worker": {
			change: func(w *Input) {
				editState(w, 0, func(s *MemberState) { s.Workers[0].State = adminapi.WorkerThrottled })
			},
			want: SetTranquility,
		},
		"idle until a block is retried": {
			change: func(w *Input) {
				editState(w, 0, idle)
				editState(w, 0, bad)
			},
			want: "",
		},
		"another node is throttled with an error": {
			change: func(w *Input) {
				editState(w, 0, idle)
				editState(w, 1, bad)
				editState(w, 1, func(s *MemberState) { s.Workers[0].State = adminapi.WorkerThrottled })
			},
			want: SetTranquility,
		},
		"another node restarted": {change: func(w *Input) { w.Members[2].Incarnation = "pod-2/1" }, want: Launch},
		"unreachable": {
			change: func(w *Input) { w.Members[0].State = fact.Unknown[MemberState]("no answer") },
			want:   "",
		},
		"all workers idle": {change: func(w *Input) { editState(w, 0, idle) }, want: ""},
		"a finished node is busy again": {
			change: func(w *Input) {
				editState(w, 0, idle)
				editState(w, 1, busy)
			},
			want: "",
		},
		"repair still running": {
			change: func(w *Input) {
				w.Journal.Copies[0].DoneAt = time.Time{}
				editState(w, 0, func(s *MemberState) { s.Workers[2].State = adminapi.WorkerBusy })
			},
			want: "",
		},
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

			if got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
			if (len(d.plan.Journal.Unthrottled) > 0) != (c.want == SetTranquility) {
				t.Errorf("len(d.plan.Journal.Unthrottled) = %v, want more than 0: %t; d.plan.Journal.Unthrottled = %+v",
					len(d.plan.Journal.Unthrottled), c.want == SetTranquility, d.plan.Journal.Unthrottled)
			}
		})
	}
}

func TestAllLaggingNodesAreUnthrottled(t *testing.T) {
	d := laggingDrain(t)
	editState(&d.w, 2, func(s *MemberState) {
		s.Workers = append(s.Workers, adminapi.Worker{
			ID: 8, Name: adminapi.ResyncWorker + "3", State: adminapi.WorkerBusy, QueueLength: fact.Known(uint64(1)),
		})
	})

	for _, i := range []int{0, 2} {
		d.expect(unthrottleAfter, PhaseCopyingBlocks, SetTranquility, GateCopied)
		if d.plan.Action.Node != id(i) {
			t.Fatalf("d.plan.Action.Node = %q, want %q", d.plan.Action.Node, id(i))
		}
		editState(&d.w, i, tranquility(0))
	}

	d.expect(unthrottleAfter, PhaseCopyingBlocks, "", GateCopied)
	if want := []UnthrottledNode{
		{Node: id(0), Previous: 2},
		{Node: id(2), Previous: 2},
	}; !cmp.Equal(d.plan.Journal.Unthrottled, want) {
		t.Errorf("d.plan.Journal.Unthrottled = %+v, want %+v", d.plan.Journal.Unthrottled, want)
	}
}

// After completion the journal can disappear at any time, so a changed value might never be restored.
func TestNoUnthrottlingAfterCompletion(t *testing.T) {
	d := advanceTo(t, end)
	editAll(&d.w, tranquility(2))
	editState(&d.w, 0, func(s *MemberState) {
		s.Workers = append(s.Workers, adminapi.Worker{
			ID: 8, Name: adminapi.ResyncWorker + "3", State: adminapi.WorkerBusy, QueueLength: fact.Known(uint64(1)),
		})
	})

	d.expect(time.Hour, PhaseCopyingBlocks, "", GateCopied)
	if d.plan.Journal.CompletedAt.IsZero() {
		t.Errorf("d.plan.Journal.CompletedAt.IsZero() = true, want false; d.plan.Journal = %+v", d.plan.Journal)
	}
	if d.plan.Journal.Unthrottled != nil {
		t.Errorf("d.plan.Journal.Unthrottled = %+v, want nil", d.plan.Journal.Unthrottled)
	}
}

func TestUserTranquilityIsJournalled(t *testing.T) {
	d := laggingDrain(t)
	d.expect(unthrottleAfter, PhaseCopyingBlocks, SetTranquility, GateCopied)
	editAll(&d.w, tranquility(7))
	d.expect(1, PhaseCopyingBlocks, SetTranquility, GateCopied)
	if want := []UnthrottledNode{{Node: id(0), Previous: 7}}; !cmp.Equal(d.plan.Journal.Unthrottled, want) {
		t.Errorf("d.plan.Journal.Unthrottled = %+v, want %+v", d.plan.Journal.Unthrottled, want)
	}
}

func TestZeroOrUnknownTranquilityIsKept(t *testing.T) {
	for name, setting := range map[string]fact.Fact[uint64]{
		"none": fact.Known(uint64(0)), "not known": fact.Unknown[uint64]("absent"),
	} {
		t.Run(name, func(t *testing.T) {
			d := laggingDrain(t)
			editState(&d.w, 0, func(s *MemberState) { s.Tranquility = setting })
			d.expect(unthrottleAfter, PhaseCopyingBlocks, "", GateCopied)
			if d.plan.Journal.Unthrottled != nil {
				t.Errorf("d.plan.Journal.Unthrottled = %+v, want nil", d.plan.Journal.Unthrottled)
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
	d.expect(unthrottleAfter, PhaseFlushingSource, SetTranquility, GateQueue)
	want := []UnthrottledNode{{Node: id(source), Previous: 2}}
	if d.plan.Action.Node != id(source) {
		t.Fatalf("d.plan.Action.Node = %q, want %q", d.plan.Action.Node, id(source))
	}
	if d.plan.Action.Tranquility != 0 {
		t.Fatalf("d.plan.Action.Tranquility = %v, want 0", d.plan.Action.Tranquility)
	}
	if !cmp.Equal(d.plan.Journal.Unthrottled, want) {
		t.Fatalf("d.plan.Journal.Unthrottled = %+v, want %+v", d.plan.Journal.Unthrottled, want)
	}

	editState(&d.w, source, tranquility(0))
	d.expect(1, PhaseFlushingSource, "", GateQueue)

	editState(&d.w, source, flush)
	d.expect(1, PhaseVerifyingSourceEmpty, Scan, GateListed)

	d.w.Request = nil
	d.expect(1, PhaseCancelling, RestoreRole)

	editAll(&d.w, func(s *MemberState) {
		s.Layout = member(0).state().Layout
		s.Layout.Version = 3
		s.History.CurrentVersion = 3
	})

	d.expect(1, PhaseCancelling, SetTranquility)
	if d.plan.Action.Node != id(source) {
		t.Errorf("d.plan.Action.Node = %q, want %q", d.plan.Action.Node, id(source))
	}
	if d.plan.Action.Tranquility != 2 {
		t.Errorf("d.plan.Action.Tranquility = %v, want 2", d.plan.Action.Tranquility)
	}
}
