package drain

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/transaction"
)

// fakeAPI records the calls it receives and responds with a given node ID.
type fakeAPI struct {
	API
	as     adminapi.NodeID
	at     adminapi.Layout
	called []string
}

func (m *fakeAPI) LaunchRepairOperation(context.Context, adminapi.Repair) (adminapi.NodeID, error) {
	m.called = append(m.called, "Launch")
	return m.as, nil
}

func (m *fakeAPI) GetClusterLayout(context.Context) (adminapi.Layout, error) { return m.at, nil }

func (m *fakeAPI) UpdateClusterLayout(_ context.Context, change adminapi.LayoutChange) (adminapi.Layout, error) {
	m.called = append(m.called, "Update")
	m.at.Staged = change.Roles
	return m.at, nil
}

func (m *fakeAPI) PreviewClusterLayoutChanges(context.Context) (adminapi.Computation, error) {
	m.called = append(m.called, "Preview")
	return adminapi.Computation{}, &adminapi.Error{Class: adminapi.Refused, Message: "too few zones"}
}

func (m *fakeAPI) RevertClusterLayout(context.Context) (adminapi.Layout, error) {
	m.called = append(m.called, "Revert")
	m.at.Staged = nil
	return m.at, nil
}

// act executes the planned action after applying meanwhile to the input.
func (d *driver) act(m *fakeAPI, meanwhile func(*Input)) (Plan, bool, error) {
	d.Helper()
	w := d.w
	w.Journal = d.plan.Journal
	w.Members = slices.Clone(w.Members)
	meanwhile(&w)
	actor := Actor{
		Reread:    func(context.Context) (step.Live[Input], error) { return step.Live[Input]{Input: w}, nil },
		Now:       func() time.Time { return d.now.Add(time.Second) },
		ClientFor: func(context.Context, observe.Nodes, adminapi.NodeID) (API, error) { return m, nil },
	}

	plan, err := actor.Act(d.Context(), *d.plan.Action, nil)
	if errors.Is(err, transaction.ErrStale) {
		return plan, false, nil
	}
	return plan, true, err
}

func unchanged(*Input) {}

// An action runs only if a fresh decision still calls for it, and must reach the intended node.
func TestActDecidesAgain(t *testing.T) {
	d := advanceTo(t, PhaseCopyingBlocks)
	d.expect(time.Second, PhaseCopyingBlocks, Launch, GateCopied)

	for name, c := range map[string]struct {
		meanwhile   func(*Input)
		as          adminapi.NodeID
		calls       int
		done, fails bool
	}{
		"unchanged":           {meanwhile: unchanged, as: id(0), calls: 1, done: true, fails: false},
		"wrong node responds": {meanwhile: unchanged, as: id(1), calls: 1, done: true, fails: true},
		"repair already started": {
			meanwhile: func(w *Input) { editState(w, 0, repaired(3)) },
			as:        id(0),
			calls:     0,
			done:      false,
			fails:     false,
		},
		"member unreachable": {
			meanwhile: func(w *Input) { w.Members[1].State = fact.Unknown[MemberState]("no answer") },
			as:        id(0),
			calls:     0,
			done:      false,
			fails:     false,
		},
		"empty input": {meanwhile: func(w *Input) { *w = Input{} }, as: id(0), calls: 0, done: false, fails: false},
		"node restarted": {
			meanwhile: func(w *Input) { w.Members[0].Incarnation = "pod-0/1" },
			as:        id(0),
			calls:     1,
			done:      true,
			fails:     false,
		},
	} {
		m := &fakeAPI{as: c.as}
		_, done, err := d.act(m, c.meanwhile)
		if len(m.called) != c.calls {
			t.Errorf("%s: len(m.called) = %v, want %v: %q", name, len(m.called), c.calls, m.called)
		}
		if done != c.done {
			t.Errorf("%s: done = %t, want %t", name, done, c.done)
		}
		if failed := err != nil; failed != c.fails {
			t.Errorf("%s: err = %v, want an error: %t", name, err, c.fails)
		}
	}
}

func TestActRevertsRejectedRemoval(t *testing.T) {
	d := advanceTo(t, PhaseRemovingRole)
	d.expect(0, PhaseRemovingRole, Remove)

	state, _ := d.w.Members[0].State.Get()
	m := &fakeAPI{at: state.Layout}
	plan, _, err := d.act(m, unchanged)
	if err != nil {
		t.Fatalf("err = %v, want nil", err)
	}
	if plan.Journal.Refused != "too few zones" {
		t.Errorf(`plan.Journal.Refused = %q, want "too few zones"`, plan.Journal.Refused)
	}
	if !slices.Equal(m.called, []string{"Update", "Preview", "Revert"}) {
		t.Errorf("m.called = %q, want %q", m.called, []string{"Update", "Preview", "Revert"})
	}
}

func TestActCompletesOnFreshState(t *testing.T) {
	d := advanceTo(t, PhaseFinalCheck)
	d.expect(0, PhaseFinalCheck, Scan, GateListedAgain)

	d.w.Scan = fact.Known(ScanResult{Token: d.plan.Action.Token, Corrupted: []string{"x"}})
	d.expect(time.Second, PhaseFinalCheck, Complete)
	if files := d.plan.Progress.Corrupted; !slices.Equal(files, []string{"x"}) {
		t.Errorf("corrupted files = %v", files)
	}
	plan, done, err := d.act(&fakeAPI{}, unchanged)
	if err != nil {
		t.Fatalf("d.act() error = %v, want nil", err)
	}
	if !done {
		t.Error("done = false, want true")
	}
	if !plan.Journal.CompletedAt.Equal(d.now.Add(time.Second)) {
		t.Errorf("plan.Journal.CompletedAt = %v, want %v", plan.Journal.CompletedAt, d.now.Add(time.Second))
	}

	if plan, done, _ := d.act(&fakeAPI{}, func(w *Input) { w.Unhealthy = fact.Known("g-1 is down") }); done ||
		!plan.Journal.CompletedAt.IsZero() {
		t.Error("drain completed although the cluster was unhealthy on re-read")
	}
}

func TestActAbandons(t *testing.T) {
	d := advanceTo(t, PhaseFlushingSource)
	d.w.Gone = true
	d.w.Members = d.w.Members[:source]
	d.expect(time.Second, PhaseSourceGone, Abandon)
	plan, done, err := d.act(&fakeAPI{}, unchanged)
	if err != nil {
		t.Fatalf("d.act() error = %v, want nil", err)
	}
	if !done {
		t.Error("done = false, want true")
	}
	if plan.Journal != nil {
		t.Errorf("plan.Journal = %+v, want nil", plan.Journal)
	}
	if plan.Phase != "" {
		t.Errorf("plan.Phase = %q, want it empty", plan.Phase)
	}

	if _, done, _ := d.act(&fakeAPI{}, func(w *Input) { w.Gone = false }); done {
		t.Error("drain abandoned although the source exists")
	}
}

// A running scan is not started twice, and deleting the source ends the drain only after completion.
func TestRunningScanAndDeletedSource(t *testing.T) {
	d := advanceTo(t, PhaseVerifyingSourceEmpty)
	d.expect(time.Second, PhaseVerifyingSourceEmpty, Scan, GateListed)
	d.w.RunningScan = d.plan.Action.Token
	d.expect(time.Second, PhaseVerifyingSourceEmpty, "", GateScanning)
	d.w.RunningScan = ""
	d.expect(time.Second, PhaseVerifyingSourceEmpty, Scan, GateListed)

	d = advanceTo(t, end)
	d.w.Members = d.w.Members[:source]
	if plan := Decide(d.w, d.now); plan.Journal != nil || plan.Phase != "" {
		t.Errorf("drain did not end: %+v", plan)
	}

	d = advanceTo(t, PhaseFinalCheck)
	d.w.Members = d.w.Members[:source]
	d.expect(time.Second, PhaseRemovingRole, "", GateShown)
}
