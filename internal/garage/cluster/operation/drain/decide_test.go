package drain

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/blocksync"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

func id(i int) adminapi.NodeID { return adminapi.NodeID(strings.Repeat(fmt.Sprintf("%02x", i+1), 32)) }

var (
	start = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	role  = adminapi.Role{Zone: "a", Capacity: adminapi.Bytes(1 << 30)}
)

// source is the index of the node being drained.
const source = 3

// member returns a healthy member of a four-node layout at version 1.
func member(i int) Member {
	state := MemberState{
		Info:    adminapi.NodeInfo{Version: fact.Known(adminapi.Version{Major: 2, Minor: 3}), DBEngine: "LMDB (using Heed)"},
		Layout:  adminapi.Layout{Version: 1},
		History: adminapi.LayoutHistory{CurrentVersion: 1},
		Statistics: adminapi.NodeStatistics{
			Tables: fact.Known(map[string]adminapi.TableStatistics{"object": {Items: 5}, "block_ref": {Items: 7}}),
			Blocks: fact.Known(adminapi.BlockStatistics{RCEntries: 7, ResyncQueue: 3}),
		},
		Workers: []adminapi.Worker{
			{ID: 1, Name: adminapi.ResyncWorker + "1", State: adminapi.WorkerIdle, QueueLength: fact.Known(uint64(3))},
			{ID: 2, Name: adminapi.ResyncWorker + "2", State: adminapi.WorkerIdle}, // not enabled
		},
	}

	space := fact.Known(adminapi.Space{Available: 1, Total: 2})
	for n := range 4 {
		state.Layout.Roles = append(state.Layout.Roles, adminapi.NodeRole{ID: id(n), Role: role})
		state.Status.Nodes = append(state.Status.Nodes, adminapi.NodeStatus{
			ID: id(n), Up: true, Data: space, Metadata: space,
		})
	}
	return Member{
		Name: fmt.Sprintf("g-%d", i), ID: id(i), Incarnation: fmt.Sprintf("pod-%d/0", i),
		RPCTimeout: 300 * time.Second, State: fact.Known(state),
	}
}

func newInput() Input {
	w := Input{
		Advisor: layout.Advisor{Namespace: "ns", Cluster: "g"},
		Request: &Request{Name: "g-3", ID: id(source)}, Mode: "consistent", Factor: 3, Unhealthy: fact.Known(""),
		Busy:        fact.Known(""),
		Directories: fact.Known([]string{"/data"}), Scan: fact.Unknown[ScanResult]("there is none"),
	}

	for i := range 4 {
		w.Members = append(w.Members, member(i))
	}
	return w
}

func editState(w *Input, i int, change func(*MemberState)) {
	reported, _ := w.Members[i].State.Get()
	reported.Workers = slices.Clone(reported.Workers)
	reported.Layout.Roles = slices.Clone(reported.Layout.Roles)
	reported.Status.Nodes = slices.Clone(reported.Status.Nodes)
	change(&reported)
	w.Members[i].State = fact.Known(reported)
}

func editAll(w *Input, change func(*MemberState)) {
	for i := range w.Members {
		editState(w, i, change)
	}
}

// applied removes the source's role in layout version 2.
func applied(s *MemberState) {
	s.Layout.Version = 2
	s.History.CurrentVersion = 2
	s.Layout.Roles = s.Layout.Roles[:3]
}

func empty(s *MemberState) {
	s.Statistics.Tables = fact.Known(map[string]adminapi.TableStatistics{"object": {}, "block_ref": {}})
}

// repaired adds a finished repair worker with the given ID.
func repaired(number uint64) func(*MemberState) {
	return func(s *MemberState) {
		s.Workers = append(s.Workers, adminapi.Worker{ID: number, Name: "Block repair worker", State: adminapi.WorkerDone})
	}
}

func flush(s *MemberState) {
	s.Statistics.Blocks = fact.Known(adminapi.BlockStatistics{RCEntries: 5})
	s.Workers[0].QueueLength = fact.Known(uint64(0))
}

// A driver steps a drain through simulated time.
type driver struct {
	*testing.T
	w    Input
	now  time.Time
	plan Plan
	// standsStill makes publishFor report no progress for long work.
	standsStill bool
}

func (d *driver) decide() {
	d.plan = Decide(d.w, d.now)
	d.w.Journal = d.plan.Journal
}

// expect advances the clock, decides, and checks the phase, the action and the blocking gates.
func (d *driver) expect(after time.Duration, step Phase, kind Kind, names ...wait.Gate) {
	d.Helper()
	d.now = d.now.Add(after)
	d.decide()
	got := Kind("")
	if d.plan.Action != nil {
		got = d.plan.Action.Kind
	}
	var closed []wait.Gate
	for _, gate := range d.plan.Gates {
		closed = append(closed, gate.Gate)
	}

	if d.plan.Phase != step {
		d.Fatalf("after %s: d.plan.Phase = %q, want %q", d.now.Sub(start), d.plan.Phase, step)
	}
	if got != kind {
		d.Fatalf("after %s: got %q, want %q", d.now.Sub(start), got, kind)
	}
	if !slices.Equal(closed, names) {
		d.Fatalf("after %s: closed = %+v, want %+v", d.now.Sub(start), closed, names)
	}
}

// advanceTo runs a fault-free drain to the start of the given phase.
func advanceTo(t *testing.T, step Phase) *driver {
	t.Helper()
	d := &driver{T: t, w: newInput(), now: start}
	for _, stage := range []struct {
		step Phase
		pass func()
	}{
		{step: PhasePreflight, pass: func() { d.expect(0, PhaseRemovingRole, "") }},
		{
			step: PhaseRemovingRole,
			pass: func() {
				d.expect(0, PhaseRemovingRole, Remove)
				editAll(&d.w, applied)
			},
		},
		{step: PhaseSettlingLayout, pass: func() {}},
		{
			step: PhaseMovingMetadata,
			pass: func() {
				d.expect(time.Second, PhaseMovingMetadata, "", GateEmpty)
				editState(&d.w, source, empty)
			},
		},
		{
			step: PhaseCopyingBlocks,
			pass: func() {
				for i := range 3 {
					d.expect(time.Second, PhaseCopyingBlocks, Launch, GateCopied)
					if d.plan.Action.Node != id(i) {
						t.Fatalf("repair launched on the wrong node %s", d.plan.Action.Node)
					}
					editState(&d.w, i, repaired(3))
				}
				d.expect(time.Second, PhaseCopyingBlocks, "", GateCopied)
			},
		},
		{step: PhaseWaitingForBlockGC, pass: func() { d.expect(idleGrace, PhaseWaitingForBlockGC, "", GateDelays) }},
		{
			step: PhaseFlushingSource,
			pass: func() {
				d.expect(11*time.Minute, PhaseFlushingSource, Launch, GateQueue)
				editState(&d.w, source, repaired(3))
				d.expect(time.Second, PhaseFlushingSource, "", GateQueue)
				editState(&d.w, source, flush)
			},
		},
		{
			step: PhaseVerifyingSourceEmpty,
			pass: func() {
				d.expect(time.Second, PhaseVerifyingSourceEmpty, Scan, GateListed)
				d.w.Scan = fact.Known(ScanResult{Token: d.plan.Action.Token})
			},
		},
		{
			step: PhaseVerifyingDestinations,
			pass: func() {
				for i := range 3 {
					d.expect(time.Second, PhaseVerifyingDestinations, Launch, GateCopied)
					editState(&d.w, i, repaired(4))
				}
				d.expect(time.Second, PhaseVerifyingDestinations, "", GateCopied)
				d.now = d.now.Add(idleGrace)
			},
		},
		{
			step: PhaseFinalCheck,
			pass: func() {
				d.expect(0, PhaseFinalCheck, Scan, GateListedAgain)
				d.w.Scan = fact.Known(ScanResult{Token: d.plan.Action.Token})
				d.expect(time.Second, PhaseFinalCheck, Complete)
				journal := *d.plan.Journal
				journal.CompletedAt = d.now
				d.w.Journal = &journal
				d.expect(time.Second, PhaseFinalCheck, "")
			},
		},
	} {
		if stage.step == step {
			return d
		}
		stage.pass()
	}
	return d
}

const end Phase = "end"

func TestDrainCompletes(t *testing.T) {
	d := advanceTo(t, end)
	if !d.plan.Proved {
		t.Error("drain is not proved")
	}
	if !d.plan.Earliest.IsZero() || d.plan.Progress.Nodes != nil {
		t.Errorf("a complete drain has the earliest end %s and the work %v", d.plan.Earliest, d.plan.Progress)
	}

	fresh := Decide(d.w, d.now.Add(time.Hour))
	if diff := cmp.Diff(d.w.Journal, fresh.Journal, cmpopts.EquateComparable(adminapi.Capacity{})); diff != "" {
		t.Errorf("journal changed in steady state:\n%s", diff)
	}
}

func TestPreflightBlocks(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Input)
		gates  []wait.Gate
	}{
		"nothing is known": {
			change: func(w *Input) { *w = Input{Request: w.Request, Journal: w.Journal} },
			gates: []wait.Gate{
				layout.GateAnswers, GateMode, GateTurn, GateSurvivors, GateDirectories, health.GateHealthy,
			},
		},
		"member unreachable": {
			change: func(w *Input) { w.Members[1].State = fact.Unknown[MemberState]("no answer") },
			gates:  []wait.Gate{layout.GateAnswers},
		},
		"external source": {change: func(w *Input) { w.Members[source].External = true }, gates: []wait.Gate{GatePeers}},
		"degraded":        {change: func(w *Input) { w.Mode = "degraded" }, gates: []wait.Gate{GateMode}},
		"unmanaged node in the layout": {
			change: func(w *Input) {
				editAll(w, func(s *MemberState) {
					s.Layout.Roles = append(s.Layout.Roles, adminapi.NodeRole{ID: id(9), Role: role})
				})
			},
			gates: []wait.Gate{GatePeers},
		},
		"a rollout": {
			change: func(w *Input) { w.Busy = fact.Known("a rollout is under way") },
			gates:  []wait.Gate{GateTurn},
		},
		"no version": {
			change: func(w *Input) { editState(w, 2, version("git:abc")) },
			gates:  []wait.Gate{GateVersions},
		},
		"mixed versions": {change: func(w *Input) { editState(w, 2, version("2.4.1")) }, gates: []wait.Gate{GateVersions}},
		"inexact counts": {
			change: func(w *Input) { editState(w, source, func(s *MemberState) { s.Info.DBEngine = "Fjall" }) },
			gates:  []wait.Gate{GateEngine},
		},
		"below the replication factor": {change: func(w *Input) { w.Factor = 4 }, gates: []wait.Gate{GateSurvivors}},
		"below minNodesHealthy": {
			change: func(w *Input) { w.MinHealthy = 4 },
			gates:  []wait.Gate{layout.GateMinHealthy},
		},
		"gateway source": {
			change: func(w *Input) {
				editAll(w, func(s *MemberState) { s.Layout.Roles[source].Capacity = adminapi.Gateway() })
			},
			gates: []wait.Gate{GateSurvivors},
		},
		"no record of directories": {
			change: func(w *Input) { w.Directories = fact.Known[[]string](nil) },
			gates:  []wait.Gate{GateDirectories},
		},
		"foreign staging": {
			change: func(w *Input) {
				editState(w, 0, func(s *MemberState) { s.Layout.Staged = []adminapi.RoleChange{adminapi.Remove(id(2))} })
			},
			gates: []wait.Gate{layout.GateStaging},
		},
		"own and foreign staging": {
			change: func(w *Input) {
				editState(w, 0, func(s *MemberState) {
					s.Layout.Staged = []adminapi.RoleChange{adminapi.Remove(id(2)), adminapi.Remove(id(3))}
				})
			},
			gates: []wait.Gate{layout.GateStaging},
		},
		"layout still syncing": {
			change: func(w *Input) {
				editState(w, 0, func(s *MemberState) { s.History.Trackers = map[adminapi.NodeID]adminapi.Tracker{id(0): {}} })
			},
			gates: []wait.Gate{layout.GateSettled},
		},
		"a member is behind": {
			change: func(w *Input) { editState(w, 1, func(s *MemberState) { s.Layout.Version = 0 }) },
			gates:  []wait.Gate{layout.GateAgrees},
		},
		"a block with an error": {
			change: func(w *Input) {
				editState(w, 1, func(s *MemberState) { s.BlockErrors = []adminapi.BlockError{{}} })
			},
			gates: []wait.Gate{layout.GateErrors},
		},
		"resync errors": {
			change: func(w *Input) {
				editState(w, 1, func(s *MemberState) {
					s.Statistics.Blocks = fact.Known(adminapi.BlockStatistics{ResyncErrors: 1})
				})
			},
			gates: []wait.Gate{layout.GateErrors},
		},
		"resync errors unknown": {
			change: func(w *Input) {
				editState(w, 1, func(s *MemberState) { s.Statistics.Blocks = fact.Unknown[adminapi.BlockStatistics]("absent") })
			},
			gates: []wait.Gate{layout.GateErrors},
		},
		"a worker that fails": {
			change: func(w *Input) { editState(w, 1, func(s *MemberState) { s.Workers[0].ConsecutiveErrors = 1 }) },
			gates:  []wait.Gate{layout.GateErrors},
		},
		"no worker": {
			change: func(w *Input) { editState(w, 1, func(s *MemberState) { s.Workers = nil }) },
			gates:  []wait.Gate{layout.GateErrors},
		},
		"cluster unhealthy": {
			change: func(w *Input) { w.Unhealthy = fact.Known("g-1 does not see g-2") },
			gates:  []wait.Gate{health.GateHealthy},
		},
	} {
		t.Run(name, func(t *testing.T) {
			for _, begun := range []bool{false, true} {
				d := &driver{T: t, w: newInput(), now: start}
				step := PhasePreflight
				if begun {
					d.expect(0, PhaseRemovingRole, "")
					step = PhaseRemovingRole
				}
				c.change(&d.w)

				journal := d.w.Journal
				d.expect(time.Second, step, "", c.gates...)
				if d.plan.Journal == nil != (journal == nil) {
					t.Errorf("begun %t: journal %+v", begun, d.plan.Journal)
				}
			}
		})
	}
}

func version(name string) func(*MemberState) {
	return func(s *MemberState) { s.Info.Version = adminapi.ParseVersion(name) }
}

func TestIdleWithoutRequest(t *testing.T) {
	w := newInput()
	w.Request = nil
	got := Decide(w, start)
	if got.Phase != "" {
		t.Errorf("got.Phase = %q, want it empty", got.Phase)
	}
	if got.Action != nil {
		t.Errorf("got.Action = %+v, want nil", got.Action)
	}
	if got.Journal != nil {
		t.Errorf("got.Journal = %+v, want nil", got.Journal)
	}
	if got.Gates != nil {
		t.Errorf("got.Gates = %+v, want nil", got.Gates)
	}
}

func TestAssumeConsistent(t *testing.T) {
	d := &driver{T: t, w: newInput(), now: start}
	editAll(&d.w, func(s *MemberState) {
		s.Layout.Roles = append(s.Layout.Roles, adminapi.NodeRole{ID: id(9), Role: role})
	})

	d.w.AssumeConsistent = true
	d.expect(0, PhaseRemovingRole, "")
	if d.plan.Journal == nil {
		t.Error("drain did not start")
	}
}

// A source whose role is already gone can be drained. Cancelling assigns it the role from its spec.
func TestRoleIsGone(t *testing.T) {
	d := &driver{T: t, w: newInput(), now: start}
	editAll(&d.w, applied)
	d.expect(0, PhasePreflight, "", GateSurvivors) // no role to restore on cancellation

	d.w.Request.Role = adminapi.Role{Zone: "b", Capacity: adminapi.Bytes(1 << 20)}
	d.w.Factor = 4
	d.expect(0, PhasePreflight, "", GateSurvivors)

	d.w.Factor = 3
	d.expect(0, PhaseRemovingRole, "")
	d.expect(time.Second, PhaseMovingMetadata, "", GateEmpty)

	d.w.Request = nil
	d.expect(time.Second, PhaseCancelling, Launch, GateCopied)

	for i := range 3 {
		editState(&d.w, i, repaired(3))
		d.expect(time.Second, PhaseCancelling, map[int]Kind{0: Launch, 1: Launch}[i], GateCopied)
	}
	d.expect(idleGrace, PhaseCancelling, RestoreRole)
	back, _ := d.plan.Action.Change.Roles[0].Role()
	if back.Zone != "b" {
		t.Errorf(`back.Zone = %q, want "b"`, back.Zone)
	}
	if d.plan.Action.Version != 3 {
		t.Errorf("d.plan.Action.Version = %v, want 3", d.plan.Action.Version)
	}
}

// A role lost without a drain is restored once all members respond, ahead of any requested drain.
func TestLostRole(t *testing.T) {
	d := &driver{T: t, w: newInput(), now: start}
	editAll(&d.w, applied)
	d.w.Request.ID = id(1)
	d.w.Request.Name = "g-1"
	d.w.Lost = &Request{Name: "g-3", ID: id(source), Role: role}

	d.w.Members[1].State = fact.Unknown[MemberState]("no answer")
	d.expect(0, PhaseCancelling, "", layout.GateAnswers)

	d.w.Members[1] = member(1)
	d.expect(time.Second, PhaseCancelling, "", layout.GateAgrees)

	editState(&d.w, 1, applied)
	if d.w.Journal != nil {
		t.Fatalf("journal opened too early: %+v", d.w.Journal)
	}
	d.expect(time.Second, PhaseCancelling, "")
	if want := (&Journal{
		Name: "g-3", ID: id(source), Role: role, Version: 2, Hash: layout.Hash(removal(id(source))),
		StartedAt: d.now, Cancelled: true,
	}); !cmp.Equal(want, d.plan.Journal) {
		t.Fatalf("d.plan.Journal = %+v, want %+v; cmp.Diff(want, d.plan.Journal) = %v",
			d.plan.Journal, want, cmp.Diff(want, d.plan.Journal))
	}

	d.w.Lost = nil // the journal now tracks the node
	d.expect(time.Second, PhaseCancelling, Launch, GateCopied)

	for i := range 3 {
		editState(&d.w, i, repaired(3))
		d.expect(time.Second, PhaseCancelling, map[int]Kind{0: Launch, 1: Launch}[i], GateCopied)
	}
	d.expect(idleGrace, PhaseCancelling, RestoreRole)
	back, _ := d.plan.Action.Change.Roles[0].Role()
	if !back.Equal(role) {
		t.Errorf("back = %+v, want %+v", back, role)
	}
	if d.plan.Action.Version != 3 {
		t.Errorf("d.plan.Action.Version = %v, want 3", d.plan.Action.Version)
	}

	editAll(&d.w, func(s *MemberState) {
		s.Layout.Version = 3
		s.History.CurrentVersion = 3
		s.Layout.Roles = s.Layout.Roles[:2]
	})

	d.expect(time.Second, PhaseCancelling, Launch, GateCopied) // a new layout assigns different blocks
	if len(d.plan.Journal.Copies) != 2 {
		t.Fatalf("len(d.plan.Journal.Copies) = %v, want 2: %+v", len(d.plan.Journal.Copies), d.plan.Journal.Copies)
	}
	if d.plan.Journal.Copies[0].Baseline != 3 {
		t.Errorf("d.plan.Journal.Copies[0].Baseline = %v, want 3", d.plan.Journal.Copies[0].Baseline)
	}
	if d.plan.Journal.Seen != 3 {
		t.Errorf("d.plan.Journal.Seen = %v, want 3", d.plan.Journal.Seen)
	}

	for gate, change := range map[wait.Gate]func(*MemberState){
		layout.GateStaging: stagedForeign,
		layout.GateErrors:  func(s *MemberState) { s.BlockErrors = []adminapi.BlockError{{Hash: "b"}} },
	} {
		d = &driver{T: t, w: newInput(), now: start}
		d.w.Request = nil
		d.w.Lost = &Request{Name: "g-3", ID: id(source), Role: role}
		editAll(&d.w, applied)

		editState(&d.w, 1, change)
		d.expect(0, PhaseCancelling, "", gate)
		if d.plan.Journal != nil {
			t.Errorf("%s: journal opened despite the gate", gate.Name)
		}
	}

	d = &driver{T: t, w: newInput(), now: start}
	d.w.Request = nil
	d.w.Lost = &Request{Name: "g-3", ID: id(source), Role: role}
	d.expect(0, "", "") // the node still has its role
	if d.plan.Journal != nil {
		t.Errorf("d.plan.Journal = %+v, want nil", d.plan.Journal)
	}
}

func TestSourceRestartInvalidatesScan(t *testing.T) {
	d := advanceTo(t, PhaseVerifyingSourceEmpty)
	d.expect(0, PhaseVerifyingSourceEmpty, Scan, GateListed)
	d.w.Scan = fact.Known(ScanResult{Token: d.plan.Action.Token})
	d.w.Members[source].Incarnation = "pod-3/1"
	d.expect(time.Millisecond, PhaseFlushingSource, Launch, GateQueue)
	editState(&d.w, source, repaired(4))
	d.expect(time.Millisecond, PhaseVerifyingSourceEmpty, Scan, GateListed)
}

// An unreachable member blocks every phase and leaves the journal unchanged.
func TestUnknownPauses(t *testing.T) {
	for step, gate := range map[Phase]wait.Gate{
		PhaseMovingMetadata: GateShown, PhaseCopyingBlocks: GateShown, PhaseWaitingForBlockGC: GateShown,
		PhaseFlushingSource: GateShown, PhaseVerifyingSourceEmpty: GateShown, PhaseVerifyingDestinations: GateShown,
		PhaseFinalCheck: GateShown, end: GateShown,
	} {
		for i := range 4 {
			d := advanceTo(t, step)
			before := d.w.Journal
			d.w.Members[i].State = fact.Unknown[MemberState]("no answer")
			d.expect(time.Minute, PhaseRemovingRole, "", gate)
			if diff := cmp.Diff(before, d.plan.Journal, cmpopts.EquateComparable(adminapi.Capacity{})); diff != "" {
				t.Errorf("at %s, member %d:\n%s", step, i, diff)
			}
			if d.plan.Proved {
				t.Errorf("proved in phase %s", step)
			}
		}
	}
}

func TestPhasesBlock(t *testing.T) {
	for name, c := range map[string]struct {
		at, step Phase
		change   func(*driver)
		kind     Kind
		gate     wait.Gate
	}{
		"still in the Service": {
			at:     PhaseRemovingRole,
			step:   PhaseRemovingRole,
			change: func(d *driver) { d.w.Members[source].Serves = true },
			gate:   GateServes,
		},
		"refused": {
			at:     PhaseRemovingRole,
			step:   PhaseRemovingRole,
			change: func(d *driver) { d.w.Journal.Refused = "too few zones" },
			gate:   layout.GateAccepted,
		},
		"member on the old layout": {
			at:     PhaseMovingMetadata,
			step:   PhaseRemovingRole,
			change: func(d *driver) { d.w.Members[1] = member(1) },
			gate:   GateShown,
		},
		"source on the old layout": {
			at:     PhaseMovingMetadata,
			step:   PhaseRemovingRole,
			change: func(d *driver) { d.w.Members[source] = member(source) },
			gate:   GateShown,
		},
		"consistency mode changed": {
			at:     PhaseMovingMetadata,
			step:   PhaseRemovingRole,
			change: func(d *driver) { d.w.Mode = "degraded" },
			gate:   GateMode,
		},
		"unmanaged node joined": {
			at:   end,
			step: PhaseRemovingRole,
			change: func(d *driver) {
				editAll(&d.w, func(s *MemberState) {
					s.Layout.Version = 3
					s.Layout.Roles = append(s.Layout.Roles, adminapi.NodeRole{ID: id(9), Role: role})
				})
			},
			gate: GatePeers,
		},
		"layout predates the drain": {
			at:   end,
			step: PhaseRemovingRole,
			change: func(d *driver) {
				for i := range d.w.Members {
					d.w.Members[i] = member(i)
				}
				editState(&d.w, source, empty)
			},
			gate: GateShown,
		},
		"something is staged": {
			at:     PhaseWaitingForBlockGC,
			step:   PhaseRemovingRole,
			change: func(d *driver) { editState(&d.w, 0, stagedForeign) },
			gate:   layout.GateStaging,
		},
		"an older version is in use": {
			at:     PhaseMovingMetadata,
			step:   PhaseSettlingLayout,
			change: func(d *driver) { editState(&d.w, 1, draining) },
			gate:   GateOneVersion,
		},
		"insert queue not empty": {
			at:   PhaseCopyingBlocks,
			step: PhaseMovingMetadata,
			change: func(d *driver) {
				editState(&d.w, source, table(adminapi.TableStatistics{InsertQueue: 1}))
			},
			gate: GateEmpty,
		},
		"Merkle queue not empty": {
			at:   PhaseCopyingBlocks,
			step: PhaseMovingMetadata,
			change: func(d *driver) {
				editState(&d.w, source, table(adminapi.TableStatistics{MerkleQueue: 1}))
			},
			gate: GateEmpty,
		},
		"no counts": {
			at:   PhaseCopyingBlocks,
			step: PhaseMovingMetadata,
			change: func(d *driver) {
				editState(&d.w, source, func(s *MemberState) {
					s.Statistics.Tables = fact.Unknown[map[string]adminapi.TableStatistics]("absent")
				})
			},
			gate: layout.GateAnswers,
		},
		"no tables": {
			at:   PhaseCopyingBlocks,
			step: PhaseMovingMetadata,
			change: func(d *driver) {
				editState(&d.w, source, func(s *MemberState) {
					s.Statistics.Tables = fact.Known(map[string]adminapi.TableStatistics{})
				})
			},
			gate: layout.GateAnswers,
		},
		"destination still resyncing": {
			at:   PhaseWaitingForBlockGC,
			step: PhaseCopyingBlocks,
			change: func(d *driver) {
				d.w.Journal.Copies[1].Idle = nil
				editState(&d.w, 1, busy)
			},
			gate: GateCopied,
		},
		"repair failed": {
			at:   PhaseWaitingForBlockGC,
			step: PhaseCopyingBlocks,
			change: func(d *driver) {
				d.w.Journal.Copies[1].DoneAt = time.Time{}
				editState(&d.w, 1, failed)
			},
			gate: GateCopied,
		},
		"failed repair is retried": {
			at:   PhaseWaitingForBlockGC,
			step: PhaseCopyingBlocks,
			change: func(d *driver) {
				editState(&d.w, 1, failed)
				d.now = d.now.Add(retryDelay)
			},
			kind: Launch,
			gate: GateCopied,
		},
		"repair worker disappeared": {
			at:   PhaseWaitingForBlockGC,
			step: PhaseCopyingBlocks,
			change: func(d *driver) {
				editState(&d.w, 1, func(s *MemberState) { s.Workers = s.Workers[:2] })
			},
			kind: Launch,
			gate: GateCopied,
		},
		"a destination has an error": {
			at:   PhaseWaitingForBlockGC,
			step: PhaseCopyingBlocks,
			change: func(d *driver) {
				editState(&d.w, 1, func(s *MemberState) { s.BlockErrors = []adminapi.BlockError{{}} })
			},
			gate: GateCopied,
		},
		"longer RPC timeout": {
			at:   PhaseWaitingForBlockGC,
			step: PhaseWaitingForBlockGC,
			change: func(d *driver) {
				d.w.Members[2].RPCTimeout = 400 * time.Second
				d.now = d.w.Journal.SettledAt.Add(800*time.Second + blocksync.Margin - 2*time.Second)
			},
			gate: GateDelays,
		},
		"source queue not empty": {
			at:   PhaseVerifyingSourceEmpty,
			step: PhaseFlushingSource,
			change: func(d *driver) {
				editState(&d.w, source, func(s *MemberState) {
					s.Statistics.Blocks = fact.Known(adminapi.BlockStatistics{ResyncQueue: 1})
				})
			},
			gate: GateQueue,
		},
		"source has blocks that are not queued yet": {
			at:   PhaseVerifyingSourceEmpty,
			step: PhaseFlushingSource,
			change: func(d *driver) {
				editState(&d.w, source, func(s *MemberState) {
					s.Workers = append(s.Workers, adminapi.Worker{Name: adminapi.ResyncBuffer, QueueLength: fact.Known[uint64](1)})
				})
			},
			gate: GateQueue,
		},
		"moved blocks are not due yet": {
			at:   PhaseVerifyingDestinations,
			step: PhaseVerifyingDestinations,
			change: func(d *driver) {
				d.w.Members[2].RPCTimeout = time.Hour
				d.w.Journal.SettledAt = start.Add(-2 * time.Hour)
			},
			gate: GateCopied,
		},
		"scan token mismatch": {
			at:     PhaseVerifyingDestinations,
			step:   PhaseVerifyingSourceEmpty,
			change: func(d *driver) { d.w.Scan = fact.Known(ScanResult{Token: "other", Blocks: 7}) },
			kind:   Scan,
			gate:   GateListed,
		},
		"scan failed": {
			at:   PhaseFinalCheck,
			step: PhaseFinalCheck,
			change: func(d *driver) {
				d.expect(0, PhaseFinalCheck, Scan, GateListedAgain)
				d.w.Scan = fact.Known(ScanResult{Token: d.plan.Action.Token, Failed: "the Pod was evicted"})
			},
			gate: GateListedAgain,
		},
		"a member without a disk": {
			at:   end,
			step: PhaseFinalCheck,
			change: func(d *driver) {
				editState(&d.w, 1, func(s *MemberState) { s.Status.Nodes[1].Data = fact.Unknown[adminapi.Space]("absent") })
			},
			gate: GatePartitions,
		},
		"a destination was full": {
			at:     end,
			step:   PhaseFinalCheck,
			change: func(d *driver) { d.w.Members[1].WasFull = true },
			gate:   GateRoomForScrub,
		},
		"a destination that was full is scrubbing": {
			at:   end,
			step: PhaseFinalCheck,
			change: func(d *driver) {
				d.w.Members[1].WasFull = true
				editState(&d.w, 1, func(s *MemberState) { s.Scrub.Running = true })
			},
			gate: GateRescrubbed,
		},
		"cluster unhealthy at the end": {
			at:     end,
			step:   PhaseFinalCheck,
			change: func(d *driver) { d.w.Unhealthy = fact.Known("g-1 does not see g-2") },
			gate:   health.GateHealthy,
		},
		"health unknown": {
			at:     end,
			step:   PhaseFinalCheck,
			change: func(d *driver) { d.w.Unhealthy = fact.Fact[string]{} },
			gate:   health.GateHealthy,
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := advanceTo(t, c.at)
			journal := *d.w.Journal
			d.w.Journal = &journal
			c.change(d)
			d.expect(time.Second, c.step, c.kind, c.gate)
			if d.plan.Proved {
				t.Error("proved despite a blocking gate")
			}
		})
	}
}

func stagedForeign(s *MemberState) { s.Layout.Staged = []adminapi.RoleChange{adminapi.Remove(id(2))} }

func draining(s *MemberState) {
	s.History.Trackers = map[adminapi.NodeID]adminapi.Tracker{id(0): {Ack: 2, Sync: 2, SyncAck: 1}}
}

func busy(s *MemberState) { s.Workers[0].State = adminapi.WorkerBusy }

func failed(s *MemberState) { s.Workers[len(s.Workers)-1].Errors = 1 }

func table(t adminapi.TableStatistics) func(*MemberState) {
	return func(s *MemberState) {
		s.Statistics.Tables = fact.Known(map[string]adminapi.TableStatistics{"object": {}, "k2v_item": t})
	}
}

// invalidations are observations that contradict evidence, with the evidence that must survive each.
var invalidations = map[string]struct {
	change func(*driver)
	step   Phase
	kind   Kind
	kept   func(Journal) bool
}{
	"another version": {
		change: func(d *driver) { editAll(&d.w, func(s *MemberState) { s.Layout.Version = 3 }) },
		step:   PhaseCopyingBlocks,
		kind:   Launch,
		kept: func(j Journal) bool {
			return j.Seen == 3 && j.EmptyAt.After(start.Add(time.Minute)) && len(j.Checks) == 0 && j.Source == nil
		},
	},
	"other roles": {
		change: func(d *driver) { editAll(&d.w, func(s *MemberState) { s.Layout.Roles[0].Tags = []string{"x"} }) },
		step:   PhaseCopyingBlocks,
		kind:   Launch,
		kept: func(j Journal) bool {
			return j.EmptyAt.After(start.Add(time.Minute)) && len(j.Checks) == 0
		},
	},
	"an older version again": {
		change: func(d *driver) { editState(&d.w, 0, draining) },
		step:   PhaseSettlingLayout,
		kept:   func(j Journal) bool { return j.Seen == 0 && j.SettledAt.IsZero() },
	},
	"a role again": {
		change: func(d *driver) {
			editAll(&d.w, func(s *MemberState) {
				s.Layout.Version = 3
				s.Layout.Roles = append(s.Layout.Roles, adminapi.NodeRole{ID: id(source), Role: role})
			})
		},
		step: PhaseRemovingRole,
		kind: Remove,
		kept: func(j Journal) bool { return j.Version == 4 && j.Seen == 0 && j.EmptyAt.IsZero() },
	},
	"a row": {
		change: func(d *driver) { editState(&d.w, source, table(adminapi.TableStatistics{Items: 1})) },
		step:   PhaseMovingMetadata,
		kept: func(j Journal) bool {
			return j.EmptyAt.IsZero() && !j.SettledAt.IsZero() && j.Copies == nil && j.Checks == nil && j.Source == nil
		},
	},
	"source restarted": {
		change: func(d *driver) { d.w.Members[source].Incarnation = "pod-3/1" },
		step:   PhaseFlushingSource,
		kind:   Launch,
		kept: func(j Journal) bool {
			return !j.EmptyAt.IsZero() && len(j.Copies) == 3 && len(j.Checks) == 3 && j.FirstScan == nil &&
				j.FinalScan == nil && j.Source.Baseline == 3
		},
	},
	"destination restarted": {
		change: func(d *driver) { d.w.Members[1].Incarnation = "pod-1/1" },
		step:   PhaseCopyingBlocks,
		kind:   Launch,
		kept: func(j Journal) bool {
			return len(j.Checks) == 3 && j.Source != nil && j.FirstScan != nil && j.FinalScan == nil
		},
	},
	"final scan finds a block": {
		change: func(d *driver) {
			d.w.Journal.FinalScan = nil
			d.w.Journal.CompletedAt = time.Time{}
			d.expect(0, PhaseFinalCheck, Scan, GateListedAgain)
			d.w.Scan = fact.Known(ScanResult{Token: d.plan.Action.Token, Blocks: 1})
		},
		step: PhaseFinalCheck,
		kept: func(j Journal) bool { return j.Source == nil && j.FirstScan == nil && len(j.Checks) == 3 },
	},
}

func TestOnlyContradictedEvidenceIsDiscarded(t *testing.T) {
	for name, c := range invalidations {
		t.Run(name, func(t *testing.T) {
			d := advanceTo(t, end)
			journal := *d.w.Journal
			d.w.Journal = &journal
			c.change(d)
			d.now = d.now.Add(time.Second)
			d.decide()
			kind := Kind("")
			if d.plan.Action != nil {
				kind = d.plan.Action.Kind
			}

			if d.plan.Phase != c.step {
				t.Errorf("d.plan.Phase = %q, want %q", d.plan.Phase, c.step)
			}
			if kind != c.kind {
				t.Errorf("kind = %q, want %q", kind, c.kind)
			}
			if !c.kept(*d.plan.Journal) {
				t.Errorf("c.kept(*d.plan.Journal) = false, want true; d.plan.Journal = %+v", d.plan.Journal)
			}
			if !d.plan.Journal.CompletedAt.IsZero() {
				t.Errorf("d.plan.Journal.CompletedAt.IsZero() = false, want true; d.plan.Journal = %+v", d.plan.Journal)
			}
			if d.plan.Proved {
				t.Error("d.plan.Proved = true, want false")
			}
		})
	}
}

// The ten minutes between repairs also apply to a destination that restarted.
func TestSecondRepairWaits(t *testing.T) {
	d := advanceTo(t, PhaseVerifyingDestinations)
	d.w.Members[1].Incarnation = "pod-1/1"
	editState(&d.w, 1, func(s *MemberState) { s.Workers = s.Workers[:2] })
	d.expect(time.Second, PhaseCopyingBlocks, Launch, GateCopied)

	editState(&d.w, 1, repaired(3))
	d.expect(time.Second, PhaseCopyingBlocks, "", GateCopied)
	d.expect(idleGrace, PhaseVerifyingDestinations, Launch, GateCopied)
	if d.plan.Action.Node != id(0) {
		t.Fatalf("repair launched on the wrong node %s", d.plan.Action.Node)
	}

	for _, i := range []int{0, 2} {
		editState(&d.w, i, repaired(4))
		d.expect(time.Second, PhaseVerifyingDestinations, map[int]Kind{0: Launch}[i], GateCopied)
	}
	d.expect(9*time.Minute, PhaseVerifyingDestinations, "", GateCopied)
	d.expect(time.Minute, PhaseVerifyingDestinations, Launch, GateCopied)
}

// Leftover files cause one recount and a new delay. If they remain, the drain blocks until the user removes them.
func TestLeftoverFilesBlock(t *testing.T) {
	d := advanceTo(t, PhaseVerifyingSourceEmpty)
	d.expect(0, PhaseVerifyingSourceEmpty, Scan, GateListed)

	d.w.Scan = fact.Known(ScanResult{Token: d.plan.Action.Token, Blocks: 2, Corrupted: []string{"x.corrupted"}})
	d.expect(time.Second, PhaseVerifyingSourceEmpty, Launch, GateRecounted)
	if d.plan.Action.Repair != adminapi.RepairBlockRC {
		t.Fatalf("d.plan.Action.Repair = %q, want %q", d.plan.Action.Repair, adminapi.RepairBlockRC)
	}
	if d.plan.Action.Node != id(source) {
		t.Fatalf("d.plan.Action.Node = %q, want %q", d.plan.Action.Node, id(source))
	}

	editState(&d.w, source, func(s *MemberState) {
		s.Workers = append(s.Workers, adminapi.Worker{
			ID: 4, Name: "Block refcount repair worker", State: adminapi.WorkerDone,
		})
	})

	d.expect(time.Second, PhaseVerifyingSourceEmpty, "", GateRecounted)
	d.expect(blocksync.DeletionDelay, PhaseWaitingForBlockGC, "", GateDelays)
	d.expect(blocksync.Margin, PhaseFlushingSource, Launch, GateQueue)

	editState(&d.w, source, repaired(5))
	d.expect(time.Second, PhaseVerifyingSourceEmpty, Scan, GateListed)

	d.w.Scan = fact.Known(ScanResult{Token: d.plan.Action.Token, Blocks: 2})
	d.expect(time.Second, PhaseVerifyingSourceEmpty, "", GateFiles)
	d.expect(rescanInterval, PhaseVerifyingSourceEmpty, "", GateFiles)
	d.expect(time.Second, PhaseVerifyingSourceEmpty, Scan, GateListed)

	d.w.Scan = fact.Known(ScanResult{Token: d.plan.Action.Token})
	d.expect(time.Second, PhaseVerifyingDestinations, Launch, GateCopied)
}

func TestRejectedRestoreWaitsForNewLayout(t *testing.T) {
	d := advanceTo(t, PhaseFlushingSource)
	d.w.Request = nil
	d.w.Journal.Refused = "the removal was refused once"
	d.expect(time.Second, PhaseCancelling, RestoreRole)

	d.w.Journal.Refused = "too many roles"
	d.expect(time.Second, PhaseCancelling, "", layout.GateAccepted)

	editAll(&d.w, func(s *MemberState) {
		s.Layout.Version = 3
		s.History.CurrentVersion = 3
	})
	d.expect(time.Second, PhaseCancelling, Launch, GateCopied)
	if d.plan.Journal.Refused != "" {
		t.Error("rejection survived a layout change")
	}
}

func TestCancel(t *testing.T) {
	ours := func(s *MemberState) { s.Layout.Staged = []adminapi.RoleChange{adminapi.Remove(id(source))} }
	for name, c := range map[string]struct {
		at     Phase
		change func(*driver)
		kind   Kind
		gates  []wait.Gate
		open   bool
	}{
		"nothing was staged": {at: PhaseRemovingRole},
		"removal staged": {
			at:     PhaseRemovingRole,
			change: func(d *driver) { editState(&d.w, 0, ours) },
			kind:   Withdraw,
			open:   true,
		},
		"removal staged with a foreign change": {
			at: PhaseRemovingRole,
			change: func(d *driver) {
				editState(&d.w, 0, func(s *MemberState) {
					ours(s)
					s.Layout.Staged = append(s.Layout.Staged, adminapi.Remove(id(2)))
				})
			},
			gates: []wait.Gate{layout.GateStaging},
			open:  true,
		},
		"only a foreign change staged": {
			at:     PhaseRemovingRole,
			change: func(d *driver) { editState(&d.w, 0, stagedForeign) },
			open:   false,
		},
		"member unreachable": {
			at:     PhaseRemovingRole,
			change: func(d *driver) { d.w.Members[0].State = fact.Unknown[MemberState]("no answer") },
			open:   false,
		},
		"removal staged and member unreachable": {
			at: PhaseRemovingRole,
			change: func(d *driver) {
				editState(&d.w, 0, ours)
				d.w.Members[1].State = fact.Unknown[MemberState]("no answer")
			},
			gates: []wait.Gate{layout.GateAnswers},
			open:  true,
		},
		"removal applied and member unreachable": {
			at:     PhaseFlushingSource,
			change: func(d *driver) { d.w.Members[1].State = fact.Unknown[MemberState]("no answer") },
			gates:  []wait.Gate{layout.GateAnswers},
			open:   true,
		},
		"all members unreachable": {
			at: PhaseRemovingRole,
			change: func(d *driver) {
				for i := range d.w.Members {
					d.w.Members[i].State = fact.Unknown[MemberState]("no answer")
				}
			},
			gates: []wait.Gate{layout.GateAnswers},
			open:  true,
		},
		"removal applied": {at: PhaseFlushingSource, change: func(*driver) {}, kind: RestoreRole, open: true},
		"drain completed": {at: end, change: func(*driver) {}, kind: RestoreRole, open: true},
		"site became read-only": {
			at:     PhaseFlushingSource,
			change: func(d *driver) { d.w.ReadOnly = true },
			gates:  []wait.Gate{layout.GateWritable},
			open:   true,
		},
		"layout still syncing": {
			at: PhaseMovingMetadata,
			change: func(d *driver) {
				editAll(&d.w, func(s *MemberState) { s.History.Trackers = map[adminapi.NodeID]adminapi.Tracker{id(0): {Sync: 1}} })
			},
			gates: []wait.Gate{layout.GateSettled},
			open:  true,
		},
		"the destinations have not copied": {
			at:     PhaseCopyingBlocks,
			change: func(*driver) {},
			kind:   Launch,
			gates:  []wait.Gate{GateCopied},
			open:   true,
		},
		"role assignment staged": {
			at: PhaseFlushingSource,
			change: func(d *driver) {
				editState(&d.w, 0, func(s *MemberState) {
					s.Layout.Staged = []adminapi.RoleChange{adminapi.Assign(id(source), role)}
				})
			},
			kind: RestoreRole,
			open: true,
		},
		"foreign change staged after the removal": {
			at:     PhaseFlushingSource,
			change: func(d *driver) { editState(&d.w, 0, stagedForeign) },
			gates:  []wait.Gate{layout.GateStaging},
			open:   true,
		},
		"role restored": {
			at: PhaseFlushingSource,
			change: func(d *driver) {
				d.w.Request = nil
				d.expect(0, PhaseCancelling, RestoreRole)
				editAll(&d.w, func(s *MemberState) {
					s.Layout.Version = 3
					s.Layout.Roles = append(s.Layout.Roles, adminapi.NodeRole{ID: id(source), Role: role})
				})
				d.w.Request = newInput().Request // a new request does not interrupt the cancellation
			},
			open: false,
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := advanceTo(t, c.at)
			d.w.Request = nil
			if c.change != nil {
				c.change(d)
			}
			step := PhaseCancelling
			if !c.open {
				step = ""
			}

			d.expect(time.Second, step, c.kind, c.gates...)
			switch {
			case c.open != (d.plan.Journal != nil):
				t.Errorf("journal %+v", d.plan.Journal)
			case c.kind == RestoreRole &&
				(d.plan.Action.Version != 3 || d.plan.Action.Hash != layout.Hash(d.plan.Action.Change) ||
					!d.plan.Journal.CompletedAt.IsZero() || d.plan.Journal.Checks != nil || d.plan.Journal.Source != nil):
				t.Errorf("action %+v, journal %+v", d.plan.Action, d.plan.Journal)
			}
		})
	}
}

func TestNoCancelAfterDelete(t *testing.T) {
	d := advanceTo(t, end)
	d.w.Request = nil
	d.w.Deleted = true
	d.expect(time.Second, PhaseFinalCheck, "")
	if !d.plan.Proved {
		t.Error("drain is no longer proved")
	}
}

func TestRequestForAnotherNodeCancels(t *testing.T) {
	d := advanceTo(t, PhaseFlushingSource)
	d.w.Request = &Request{Name: "g-2", ID: id(2)}
	d.expect(time.Second, PhaseCancelling, RestoreRole)
}

func TestProgress(t *testing.T) {
	d := advanceTo(t, PhaseVerifyingDestinations)
	d.expect(0, PhaseVerifyingDestinations, Launch, GateCopied)

	rows := d.plan.Progress.Rows
	nodes := len(d.plan.Progress.Nodes)
	files, listed := d.plan.Progress.Files.Get()
	if rows != 0 {
		t.Errorf("rows = %v, want 0", rows)
	}
	if nodes != 3 {
		t.Errorf("nodes = %v, want 3", nodes)
	}
	if files != 0 {
		t.Errorf("files = %v, want 0", files)
	}
	if !listed {
		t.Fatal("listed = false, want true")
	}
	if d.plan.Progress.Destinations != 3 {
		t.Errorf("d.plan.Progress.Destinations = %v, want 3", d.plan.Progress.Destinations)
	}

	d = advanceTo(t, PhaseCopyingBlocks)
	d.expect(0, PhaseCopyingBlocks, Launch, GateCopied)

	editState(&d.w, source, table(adminapi.TableStatistics{Items: 4}))
	d.expect(0, PhaseMovingMetadata, "", GateEmpty)

	rows = d.plan.Progress.Rows
	nodes = len(d.plan.Progress.Nodes)
	switch _, listed := d.plan.Progress.Files.Get(); {
	case rows != 4:
		t.Errorf("rows = %v, want 4", rows)
	case nodes != 3:
		t.Errorf("nodes = %v, want 3", nodes)
	case listed:
		t.Error("listed = true, want false")
	case d.plan.Progress.Destinations != 3:
		t.Errorf("d.plan.Progress.Destinations = %v, want 3", d.plan.Progress.Destinations)
	}
}

// An idle source with rows gets a tables repair. A source that is already offloading does not.
func TestIdleSourceGetsTablesRepair(t *testing.T) {
	d := advanceTo(t, PhaseMovingMetadata)
	table := func(state adminapi.WorkerState, errors uint64) func(*MemberState) {
		return func(s *MemberState) {
			s.Workers = append(s.Workers[:2:2], adminapi.Worker{
				ID: 9, Name: "object" + adminapi.SyncWorker, State: state, ConsecutiveErrors: errors,
			})
		}
	}

	editState(&d.w, source, table(adminapi.WorkerIdle, 0))
	d.expect(time.Second, PhaseMovingMetadata, "", GateEmpty)
	d.expect(offloadGrace-2*time.Second, PhaseMovingMetadata, "", GateEmpty)
	d.expect(2*time.Second, PhaseMovingMetadata, Launch, GateEmpty)
	if want := (Action{Kind: Launch, Node: id(source), Repair: adminapi.RepairTables}); !cmp.Equal(*d.plan.Action, want) {
		t.Errorf("%+v, want %+v", *d.plan.Action, want)
	}

	for _, change := range []func(*MemberState){table(adminapi.WorkerBusy, 0), table(adminapi.WorkerIdle, 1)} {
		editState(&d.w, source, change)
		d.expect(time.Second, PhaseMovingMetadata, "", GateEmpty)
	}

	// A tables repair does not cover this table.
	editState(&d.w, source, func(s *MemberState) {
		table(adminapi.WorkerIdle, 0)(s)
		s.Statistics.Tables = fact.Known(map[string]adminapi.TableStatistics{
			"object": {}, "bucket_object_counter": {Items: 1},
		})
	})

	d.expect(time.Second, PhaseMovingMetadata, "", GateEmpty)
	if want := "g-3 still has rows in table bucket_object_counter; " +
		"Garage offloads these rows every ten minutes"; d.plan.Gates[0].Cause != want {
		t.Errorf("%q, want %q", d.plan.Gates[0].Cause, want)
	}
}

const idleGrace = blocksync.IdleGrace
