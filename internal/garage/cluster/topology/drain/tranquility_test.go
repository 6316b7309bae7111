package drain

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

func rests(tranquility uint64) func(*Says) {
	return func(s *Says) { s.Tranquility = fact.Known(tranquility) }
}

// laggingDrain returns a drain whose first destination stays busy after its repair.
func follows(t *testing.T) *drive {
	t.Helper()
	d := to(t, PhaseCopyingBlocks)
	everybody(&d.w, rests(2))
	says(&d.w, 0, busy)
	for i := range 3 {
		d.goes(0, PhaseCopyingBlocks, Launch, GateCopied)
		says(&d.w, i, repaired(3))
	}
	d.goes(0, PhaseCopyingBlocks, "", GateCopied)
	d.goes(lull, PhaseCopyingBlocks, "", GateCopied)
	d.now = d.now.Add(-lull)
	return d
}

// A lagging destination is unthrottled until the drain ends.
func TestBusyDestination(t *testing.T) {
	d := follows(t)
	d.goes(patience-1, PhaseCopyingBlocks, "", GateCopied)
	d.goes(1, PhaseCopyingBlocks, Pace, GateCopied)
	want := []Paced{{Node: id(0), Was: 2}}
	if d.plan.Action.Node != id(0) || d.plan.Action.Tranquility != 0 || !cmp.Equal(d.plan.Journal.Paced, want) {
		t.Fatalf("%+v, %+v", d.plan.Action, d.plan.Journal.Paced)
	}
	d.goes(1, PhaseCopyingBlocks, Pace, GateCopied) // an interrupted action is repeated
	says(&d.w, 0, rests(0))
	d.goes(1, PhaseCopyingBlocks, "", GateCopied)
	if !cmp.Equal(d.plan.Journal.Paced, want) {
		t.Fatalf("%+v", d.plan.Journal.Paced)
	}
	says(&d.w, 0, func(s *Says) { s.Workers[0].State = adminapi.WorkerIdle })
	d.goes(1, PhaseWaitingForBlockGC, "", GateDelays)

	d.w.Order = nil // cancel
	d.goes(1, PhaseCancelling, GiveBack)
	everybody(&d.w, func(s *Says) {
		s.Layout = member(0).says().Layout
		s.Layout.Version, s.History.CurrentVersion = 3, 3
	})
	d.goes(1, PhaseCancelling, Pace)
	if d.plan.Action.Node != id(0) || d.plan.Action.Tranquility != 2 {
		t.Fatalf("%+v", d.plan.Action)
	}
	says(&d.w, 0, rests(2))
	if d.decide(); d.plan.Journal != nil {
		t.Errorf("drain did not end: %+v", d.plan)
	}
}

func (m Member) says() Says {
	says, _ := m.Says.Get()
	return says
}

// Tranquility is restored before completion, unless the user has changed it.
func TestRestsComeBack(t *testing.T) {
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
			d := to(t, PhaseFinalCheck)
			for i, n := range c.now {
				says(&d.w, i, rests(n))
			}
			d.w.Journal.Paced = c.paced
			d.goes(0, PhaseFinalCheck, List, GateListedAgain)
			d.w.Listing = fact.Known(Listing{Token: d.plan.Action.Token})
			for _, want := range c.told {
				d.goes(1, PhaseFinalCheck, Pace)
				if !cmp.Equal(*d.plan.Action, want) {
					t.Fatalf("%+v, want %+v", *d.plan.Action, want)
				}
				for i := range 3 {
					if id(i) == want.Node {
						says(&d.w, i, rests(want.Tranquility))
					}
				}
			}
			d.goes(1, PhaseFinalCheck, Complete)
			if d.plan.Journal.Paced != nil {
				t.Errorf("%+v", d.plan.Journal.Paced)
			}
		})
	}
}

func silentWorkers(s *Says) { s.Tranquility = fact.Unknown[uint64]("no answer") }

// An unknown tranquility blocks the end of the drain, but not the restoration on other nodes.
func TestUnknownRestsAreWaitedFor(t *testing.T) {
	d := to(t, PhaseFinalCheck)
	everybody(&d.w, rests(0))
	says(&d.w, 0, silentWorkers)
	d.w.Journal.Paced = []Paced{{id(0), 2}, {id(2), 5}}
	d.goes(0, PhaseFinalCheck, List, GateListedAgain)
	d.w.Listing = fact.Known(Listing{Token: d.plan.Action.Token})
	d.goes(1, PhaseFinalCheck, Pace)
	if d.plan.Action.Node != id(2) {
		t.Fatalf("%+v", d.plan.Action)
	}
	says(&d.w, 2, rests(5))
	for range 2 {
		d.goes(1, PhaseFinalCheck, "", GateRests)
	}
	if want := []Paced{{id(0), 2}}; !cmp.Equal(d.plan.Journal.Paced, want) || d.plan.Proved {
		t.Fatalf("%+v", d.plan.Journal.Paced)
	}
	says(&d.w, 0, rests(0))
	d.goes(1, PhaseFinalCheck, Pace)
	says(&d.w, 0, rests(2))
	d.goes(1, PhaseFinalCheck, Complete)

	for name, c := range map[string]struct {
		change func(*World)
		waits  bool
	}{
		"value unknown":                {func(w *World) { says(w, 0, silentWorkers) }, true},
		"unreachable":                  {func(w *World) { w.Members[0].Says = fact.Unknown[Says]("no answer") }, true},
		"unreachable without a role":   {func(w *World) { everybody(w, roleless); w.Members[0].Says = fact.Unknown[Says]("no answer") }, false},
		"value unknown without a role": {func(w *World) { everybody(w, roleless); says(w, 0, silentWorkers) }, true},
		"GarageNode deleted":           {func(w *World) { w.Members = w.Members[1:] }, false},
	} {
		d := to(t, PhaseRemovingRole)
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
func TestWhoIsHurried(t *testing.T) {
	idle := func(s *Says) { s.Workers[0].State = adminapi.WorkerIdle }
	bad := func(s *Says) { s.BlockErrors = []adminapi.BlockError{{}} }
	for name, c := range map[string]struct {
		change func(*World)
		want   Kind
	}{
		"busy worker":                   {func(*World) {}, Pace},
		"a block has an error":          {func(w *World) { says(w, 0, bad) }, Pace},
		"a worker fails":                {func(w *World) { says(w, 0, func(s *Says) { s.Workers[0].ConsecutiveErrors = 1 }) }, Pace},
		"throttled worker":              {func(w *World) { says(w, 0, func(s *Says) { s.Workers[0].State = adminapi.WorkerThrottled }) }, Pace},
		"idle until a block is retried": {func(w *World) { says(w, 0, idle); says(w, 0, bad) }, ""},
		"another node is throttled with an error": {func(w *World) {
			says(w, 0, idle)
			says(w, 1, bad)
			says(w, 1, func(s *Says) { s.Workers[0].State = adminapi.WorkerThrottled })
		}, Pace},
		"another node restarted":        {func(w *World) { w.Members[2].Life = "pod-2/1" }, Launch},
		"unreachable":                   {func(w *World) { w.Members[0].Says = fact.Unknown[Says]("no answer") }, ""},
		"all workers idle":              {func(w *World) { says(w, 0, idle) }, ""},
		"a finished node is busy again": {func(w *World) { says(w, 0, idle); says(w, 1, busy) }, ""},
		"repair still running": {func(w *World) {
			w.Journal.Copies[0].DoneAt = time.Time{}
			says(w, 0, func(s *Says) { s.Workers[2].State = adminapi.WorkerBusy })
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			d := follows(t)
			d.now = d.now.Add(patience)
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

func TestAllAreHurried(t *testing.T) {
	d := follows(t)
	says(&d.w, 2, func(s *Says) {
		s.Workers = append(s.Workers, adminapi.Worker{ID: 8, Name: adminapi.ResyncWorker + "3", State: adminapi.WorkerBusy, QueueLength: fact.Known(uint64(1))})
	})
	for _, i := range []int{0, 2} {
		d.goes(patience, PhaseCopyingBlocks, Pace, GateCopied)
		if d.plan.Action.Node != id(i) {
			t.Fatalf("%+v", d.plan.Action)
		}
		says(&d.w, i, rests(0))
	}
	d.goes(patience, PhaseCopyingBlocks, "", GateCopied)
	if want := []Paced{{id(0), 2}, {id(2), 2}}; !cmp.Equal(d.plan.Journal.Paced, want) {
		t.Errorf("%+v", d.plan.Journal.Paced)
	}
}

// After completion the journal can disappear at any time, so a changed value might never be restored.
func TestNobodyIsHurriedAfterTheProof(t *testing.T) {
	d := to(t, end)
	everybody(&d.w, rests(2))
	says(&d.w, 0, func(s *Says) {
		s.Workers = append(s.Workers, adminapi.Worker{ID: 8, Name: adminapi.ResyncWorker + "3", State: adminapi.WorkerBusy, QueueLength: fact.Known(uint64(1))})
	})
	d.goes(time.Hour, PhaseCopyingBlocks, "", GateCopied)
	if d.plan.Journal.CompletedAt.IsZero() || d.plan.Journal.Paced != nil {
		t.Errorf("%+v", d.plan.Journal)
	}
}

func TestAnotherChoiceIsGivenBack(t *testing.T) {
	d := follows(t)
	d.goes(patience, PhaseCopyingBlocks, Pace, GateCopied)
	everybody(&d.w, rests(7))
	d.goes(1, PhaseCopyingBlocks, Pace, GateCopied)
	if want := []Paced{{Node: id(0), Was: 7}}; !cmp.Equal(d.plan.Journal.Paced, want) {
		t.Errorf("%+v", d.plan.Journal.Paced)
	}
}

func TestNothingToPace(t *testing.T) {
	for name, rests := range map[string]fact.Fact[uint64]{"none": fact.Known(uint64(0)), "not known": fact.Unknown[uint64]("absent")} {
		t.Run(name, func(t *testing.T) {
			d := follows(t)
			says(&d.w, 0, func(s *Says) { s.Tranquility = rests })
			d.goes(patience, PhaseCopyingBlocks, "", GateCopied)
			if d.plan.Journal.Paced != nil {
				t.Errorf("%+v", d.plan.Journal.Paced)
			}
		})
	}
}

// A lagging source is unthrottled and restored in the same way as a destination.
func TestBusySource(t *testing.T) {
	d := to(t, PhaseFlushingSource)
	everybody(&d.w, rests(2))
	says(&d.w, source, busy)
	d.goes(11*time.Minute, PhaseFlushingSource, Launch, GateQueue)
	says(&d.w, source, repaired(3))
	d.goes(1, PhaseFlushingSource, "", GateQueue)
	d.goes(patience, PhaseFlushingSource, Pace, GateQueue)
	if want := []Paced{{id(source), 2}}; d.plan.Action.Node != id(source) || d.plan.Action.Tranquility != 0 || !cmp.Equal(d.plan.Journal.Paced, want) {
		t.Fatalf("%+v, %+v", d.plan.Action, d.plan.Journal.Paced)
	}
	says(&d.w, source, rests(0))
	d.goes(1, PhaseFlushingSource, "", GateQueue)
	says(&d.w, source, flush)
	d.goes(1, PhaseVerifyingSourceEmpty, List, GateListed)
	d.w.Order = nil
	d.goes(1, PhaseCancelling, GiveBack)
	everybody(&d.w, func(s *Says) {
		s.Layout = member(0).says().Layout
		s.Layout.Version, s.History.CurrentVersion = 3, 3
	})
	d.goes(1, PhaseCancelling, Pace)
	if d.plan.Action.Node != id(source) || d.plan.Action.Tranquility != 2 {
		t.Errorf("%+v", d.plan.Action)
	}
}
